//! The parts of the manual that the option definitions do not cover: exit statuses, signals, environment and files.

use clap::Command;

/// A titled list of terms, each with its description. Backticks mark code.
pub(super) struct Section {
    pub(super) title: &'static str,
    pub(super) terms: Vec<(String, String)>,
}

pub(super) const EXIT_STATUS: &str = "Exit status";
pub(super) const ENVIRONMENT: &str = "Environment";

type DefinitionList = &'static [(&'static str, &'static str)];

const FAILED: (&str, &str) = ("1", "The command failed. The reason is printed to standard error.");
const USAGE: (&str, &str) = ("2", "The command line is invalid.");
const USAGE_OR_CHANGES: (&str, &str) = ("2", "The command line is invalid, or `--exit-code` found changes.");

const USUAL_EXIT_STATUSES: DefinitionList = &[("0", "Success."), FAILED, USAGE];

/// Returns whether a command has only the exit statuses that `command_line.md` states once for all commands.
pub(super) fn has_usual_exit_statuses(command: &Command) -> bool {
    exit_statuses(command.get_name()) == USUAL_EXIT_STATUSES
}

fn exit_statuses(command: &str) -> DefinitionList {
    match command {
        "maestro" => &[
            ("0", "maestro was stopped by SIGTERM or SIGINT."),
            ("1", "maestro could not start or continue. The log gives the reason."),
            USAGE,
            ("101", "maestro stopped because of an internal error. Restart it and report the last log message."),
        ],
        "check" => &[("0", "The file has no errors. Without `--strict`, it may have warnings."), FAILED, USAGE],
        "status" => &[
            ("0", "OK."),
            ("1", "WARNING."),
            ("2", "CRITICAL, or no maestro instance responds within 7 s."),
            (
                "3",
                "UNKNOWN. A given name is not in the cluster, or the command line or the `--cluster` file is invalid.",
            ),
        ],
        "plan" => &[
            ("0", "No producer would move."),
            FAILED,
            ("2", "A producer would move or would be left without an aggregator, or the command line is invalid."),
        ],
        "maestro_ctrl" | "diff" | "rollback" => &[("0", "Success."), FAILED, USAGE_OR_CHANGES],
        "import" => &[
            ("0", "The YAML includes every daemon, producer, updater, storage policy and subscription of the input."),
            ("1", "The command failed, or the YAML is incomplete. The reason is printed to standard error."),
            USAGE,
        ],
        _ => USUAL_EXIT_STATUSES,
    }
}

const SIGNALS: DefinitionList = &[
    (
        "SIGHUP",
        "Reload the `--cluster` or `--ldms_config` file. With `--ldms_config`, also apply a configuration that \
         `--max-removed` has held back.",
    ),
    ("SIGTERM, SIGINT", "Stop. Every ldmsd keeps its configuration, and collection continues."),
];

const AUTH_FILE: (&str, &str) = ("LDMS_AUTH_FILE", "Secret file for `ovis` authentication, if no `conf` is given.");

fn environment(command: &str) -> DefinitionList {
    match command {
        "maestro" => &[
            ("STATE_DIRECTORY", "Default for `--state-dir`. systemd sets this variable."),
            ("XDG_STATE_HOME", "If `STATE_DIRECTORY` is not set, the state directory is `$XDG_STATE_HOME/maestro`."),
            ("PATH", "Searched for the `--notify` program, and for `ldmsd` unless `--ldmsd` is given."),
            AUTH_FILE,
        ],
        "maestro_ctrl" => &[("SUDO_USER", "Under sudo, the user name that is recorded for a load, drain or pause.")],
        "local" => &[("PATH", "Searched for `ldmsd` unless `--ldmsd` is given.")],
        "import" => &[AUTH_FILE],
        _ => &[],
    }
}

const FILES: DefinitionList = &[
    ("/etc/maestro/options", "Command-line options of `maestro.service` and `maestro-local.service`."),
    ("/etc/maestro/maestro.yaml", "Cluster configuration that the services read by default. See maestro.yaml(5)."),
    ("/etc/maestro/etcd.yaml", "Connection settings for etcd, and the list of maestro instances."),
    ("/var/lib/maestro", "State directory of `maestro.service`. See `--state-dir` in maestro(8)."),
    ("/usr/share/doc/maestro", "The full manual. Open `html/index.html`."),
];

/// Returns the non-empty sections of a program or subcommand.
pub(super) fn of(command: &Command) -> Vec<Section> {
    let name = command.get_name();
    let owned = |terms: DefinitionList| {
        terms.iter().map(|&(term, text)| (term.to_owned(), text.to_owned())).collect::<Vec<_>>()
    };
    let mut sections = vec![Section { title: EXIT_STATUS, terms: owned(exit_statuses(name)) }];
    if name == "maestro" {
        sections.push(Section { title: "Signals", terms: owned(SIGNALS) });
    }
    let mut variables: Vec<(String, String)> = command
        .get_arguments()
        .filter_map(|arg| Some((arg.get_env()?.display().to_string(), format!("Default for `--{}`.", arg.get_long()?))))
        .collect();
    variables.extend(owned(environment(name)));
    if !variables.is_empty() {
        sections.push(Section { title: ENVIRONMENT, terms: variables });
    }
    if name.starts_with("maestro") {
        sections.push(Section { title: "Files", terms: owned(FILES) });
    }
    sections
}

/// Returns the lines of the examples at the end of a command's help, without their heading.
pub(super) fn examples(command: &Command) -> Vec<String> {
    let text = command.get_after_long_help().or(command.get_after_help()).map_or_default(ToString::to_string);
    text.trim_start_matches("Examples:").trim().lines().map(|line| line.trim_start().to_owned()).collect()
}
