//! Translates every accepted command line of `maestro_ctrl` to one form: a command, followed by its options.

use std::ffi::OsString;
use std::path::PathBuf;

use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, FromArgMatches};

use super::action_flags::{ACTIONS, DEFAULT_ACTION};
use super::arguments::{Arguments, Command, LDMS_CONFIG};
use super::messages::MessageOptions;
use crate::cli::commands::Selection;

/// What a command line asks for.
#[derive(Debug)]
pub(super) struct Invocation {
    pub(super) command: Command,
    pub(super) selection: Selection,
    /// The `--ldms_config` that `plan` previews.
    pub(super) previewed: Option<PathBuf>,
    pub(super) messages: MessageOptions,
    /// One for each option that has no effect.
    pub(super) warnings: Vec<String>,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum Refusal {
    /// Also a request for the help or the version.
    #[error(transparent)]
    Usage(#[from] clap::Error),
    /// A preview flag beside a command that writes. Scripts rely on the exit status 1.
    #[error(
        "{flag} does not apply to `{command}`, so nothing was changed. To preview a drain, run `maestro_ctrl plan`, and \
         to preview a rollback, run `maestro_ctrl rollback --diff`"
    )]
    NoPreview { flag: String, command: String },
}

/// An option before the command.
struct LeadingOption<'a> {
    /// The option, and its value if that is a separate word.
    words: &'a [OsString],
    /// The option as it was typed, without its value.
    name: &'a str,
    /// Whether the program or the command defines the option.
    is_known: bool,
}

/// Parses `words`, which begin with the name of the program.
///
/// # Errors
/// The command line is invalid, names two actions, or requests the help or the version.
pub(super) fn parse(program: &clap::Command, words: &[OsString]) -> Result<Invocation, Refusal> {
    let (first, words) = words.split_at(words.len().min(1));
    let matches_of = |words: &[OsString]| program.clone().try_get_matches_from(first.iter().chain(words));
    let named = program.get_subcommands().filter_map(|command| {
        let (leading, rest) = split_options(program, command, words);
        let (word, trailing) = rest.split_first()?;
        (program.find_subcommand(word)?.get_name() == command.get_name()).then_some((command, leading, trailing))
    });
    // In `--reason status drain`, the command is the one that knows the option.
    let named = named.max_by_key(|(_, leading, trailing)| (leading.iter().all(|it| it.is_known), trailing.len()));
    let (command, leading, trailing) = match named {
        Some(found) => found,
        None => {
            let command = command_of_flags(program, &matches_of(words)?)?;
            let (leading, trailing) = split_options(program, command, words);
            (command, leading, trailing)
        }
    };
    let name = command.get_name();

    let (mut before, mut after) = (Vec::new(), vec![OsString::from(name)]);
    for option in leading {
        let id = find_option(program, option.name).map(|arg| arg.get_id().as_str());
        let is_flag = find_option(program, option.name).is_some_and(Arg::is_hide_set);
        let is_own = id != Some(LDMS_CONFIG) && find_option(command, option.name).is_some();
        let action = ACTIONS.iter().find(|(flag, _)| Some(*flag) == id).map(|(_, action)| *action);
        match action {
            Some(action) if action == name && !is_own => {}
            Some(action) if !is_own => return Err(two_actions(program, option.name, action, name)),
            _ if is_own => after.extend_from_slice(option.words),
            _ if is_flag => {
                let message = format!("{} does not apply to `{name}`", option.name);
                return Err(usage_error(program, ErrorKind::ArgumentConflict, message));
            }
            _ => before.extend_from_slice(option.words),
        }
    }
    invocation(program, &matches_of(&[&before, &after, trailing].concat())?)
}

/// Returns the command that the flags of a line without a command stand for.
fn command_of_flags<'p>(program: &'p clap::Command, matches: &ArgMatches) -> Result<&'p clap::Command, Refusal> {
    let action = ACTIONS.iter().find(|(flag, _)| is_given(matches, flag));
    let name = action.map_or(DEFAULT_ACTION, |(_, action)| action);
    program.find_subcommand(name).ok_or_else(|| usage_error(program, ErrorKind::InvalidSubcommand, name.to_owned()))
}

/// Splits `words` after their leading options. `command` and `program` define which options take a value.
fn split_options<'a>(
    program: &clap::Command,
    command: &clap::Command,
    mut words: &'a [OsString],
) -> (Vec<LeadingOption<'a>>, &'a [OsString]) {
    let mut options = Vec::new();
    while let Some((name, has_value)) = words.first().and_then(option_name) {
        let arg = find_option(command, name).or_else(|| find_option(program, name));
        let takes_next = !has_value && arg.is_some_and(|arg| arg.get_action().takes_values());
        let (own, rest) = words.split_at(words.len().min(1 + usize::from(takes_next)));
        options.push(LeadingOption { words: own, name, is_known: arg.is_some() });
        words = rest;
    }
    (options, words)
}

/// Returns the `--long` or `-s` with which a word begins, and whether a value follows in the same word.
fn option_name(word: &OsString) -> Option<(&str, bool)> {
    let bytes = word.as_encoded_bytes();
    let length = match bytes {
        [b'-', b'-'] => return None,
        [b'-', b'-', ..] => bytes.iter().position(|&byte| byte == b'=').unwrap_or(bytes.len()),
        [b'-', _, ..] => 2,
        _ => return None,
    };
    Some((str::from_utf8(&bytes[..length]).ok()?, length < bytes.len()))
}

fn find_option<'c>(command: &'c clap::Command, name: &str) -> Option<&'c Arg> {
    command.get_arguments().find(|arg| match name.strip_prefix("--") {
        Some(long) => arg.get_long() == Some(long) || arg.get_all_aliases().is_some_and(|all| all.contains(&long)),
        None => arg.get_short().is_some_and(|short| name.ends_with(short)),
    })
}

fn invocation(program: &clap::Command, matches: &ArgMatches) -> Result<Invocation, Refusal> {
    let Arguments { command, cluster, prefix, address, ldms_config, messages, .. } =
        Arguments::from_arg_matches(matches)?;
    let (Some(command), Some((name, own))) = (command, matches.subcommand()) else {
        return Err(usage_error(program, ErrorKind::MissingSubcommand, "no command is given".to_owned()));
    };
    let after_command = own.get_one::<PathBuf>(LDMS_CONFIG).cloned();
    let mut files = [ldms_config, after_command, command.file().cloned().flatten()].into_iter().flatten();
    let (selected, other) = (files.next(), files.last());
    if other.is_some() && other != selected && command.file().is_some() {
        let message = format!("`{name}` takes one YAML file, but two are given");
        return Err(usage_error(program, ErrorKind::ArgumentConflict, message));
    }
    if selected.is_none() && matches!(command, Command::Check(_) | Command::Diff(_) | Command::Load(_)) {
        let message = format!("`{name}` needs a YAML file, as in `maestro_ctrl {name} site.yaml`");
        return Err(usage_error(program, ErrorKind::MissingRequiredArgument, message));
    }
    let selection = Selection {
        ldms_config: selected.clone(),
        etcd_file: cluster,
        prefix,
        prefix_is_from_environment: matches.value_source("prefix") == Some(ValueSource::EnvVariable),
        address,
        ..Selection::default()
    };
    let mut warnings = Vec::new();
    for &id in unused_selection(&command, &selection) {
        if is_given(matches, id) || (id == LDMS_CONFIG && selected.is_some()) {
            warnings.push(no_effect(&format!("--{id}"), name));
        }
    }
    Ok(Invocation { command, selection, previewed: other.or(selected), messages, warnings })
}

/// Returns the IDs of the options that select a cluster, but have no effect on `command`.
fn unused_selection(command: &Command, selection: &Selection) -> &'static [&'static str] {
    const RUNNING_CLUSTER: &[&str] = &["cluster", "prefix", "address"];
    match command {
        Command::Explain(_) | Command::Import(_) => &["cluster", "prefix", "address", LDMS_CONFIG],
        Command::Check(_) => RUNNING_CLUSTER,
        Command::Diff(arguments) if arguments.options.live || arguments.options.new.is_some() => RUNNING_CLUSTER,
        // The command lines of the Python program always name etcd and the prefix.
        Command::Generate(_) if selection.ldms_config.is_some() => &["address"],
        Command::Local(_) if selection.ldms_config.is_some() => RUNNING_CLUSTER,
        // For a query, the file only chooses among the clusters that discovery finds.
        Command::Status(_)
        | Command::Nodes(_)
        | Command::Events(_)
        | Command::Report(_)
        | Command::History(_)
        | Command::Dump(_)
            if selection.specifies_etcd() || selection.address.is_some() =>
        {
            &[LDMS_CONFIG]
        }
        _ => &[],
    }
}

fn is_given(matches: &ArgMatches, id: &str) -> bool {
    matches.value_source(id) == Some(ValueSource::CommandLine)
}

fn no_effect(option: &str, command: &str) -> String {
    format!("{option} has no effect on this `{command}`, and is ignored")
}

fn two_actions(program: &clap::Command, flag: &str, action: &str, command: &str) -> Refusal {
    let writes = ["delete", "drain", "pause", "resume", "rollback", "undrain"].contains(&command);
    if writes && ["check", "diff"].contains(&action) {
        return Refusal::NoPreview { flag: flag.to_owned(), command: command.to_owned() };
    }
    let message = format!("{flag} stands for the command `{action}`, and cannot be used with `{command}`");
    usage_error(program, ErrorKind::ArgumentConflict, message)
}

fn usage_error(program: &clap::Command, kind: ErrorKind, message: String) -> Refusal {
    program.clone().error(kind, message).into()
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::super::maestro_ctrl_definition;
    use super::*;

    fn parsed(line: &str) -> Result<Invocation, Refusal> {
        let words: Vec<OsString> = format!("maestro_ctrl {line}").split(' ').map(OsString::from).collect();
        parse(&maestro_ctrl_definition(), &words)
    }

    /// Describes what a line does, apart from the place at which its file is given.
    fn effect(line: &str) -> String {
        let Invocation { command, selection, previewed, messages, .. } = parsed(line).unwrap();
        let command = format!("{command:?}").replace("file: Some(\"c.yaml\")", "file: None");
        format!("{command} {selection:?} {previewed:?} {messages:?}")
    }

    #[test]
    fn flags_and_leading_options_mean_the_same_as_the_command() {
        for (line, usual) in [
            ("--ldms_config c.yaml", "load c.yaml"),
            (
                "--cluster e -y c.yaml --prefix status --max-removed=9",
                "load c.yaml --max-removed 9 --prefix status --cluster e",
            ),
            ("--strict -yc.yaml --check", "check c.yaml --strict"),
            ("-y c.yaml --dry-run --json --exit-code --verbose", "diff c.yaml --verbose --json --exit-code"),
            ("-y c.yaml --diff --live", "diff --live -y c.yaml"),
            ("-y c.yaml --output_path d --ldms-version 4.4", "generate c.yaml --ldms-version 4.4 --output d"),
            ("-n a -l error -L f", "generate --daemon_name a -l error -L f"),
            ("--local --local_path d --ldmsd p", "local --ldmsd p --local_path d"),
            ("--ldms_config c.yaml plan", "plan --ldms_config c.yaml"),
            ("--max-removed 10 rollback", "rollback --max-removed 10"),
            ("--json --exit-code --diff rollback 2", "rollback 2 --diff --json --exit-code"),
            ("--json history", "history --json"),
            ("--verbose rollback --diff", "rollback --diff --verbose"),
            ("--reason status --wait drain a", "drain a --wait --reason status"),
            ("--down nodes", "nodes --down"),
            ("--down a plan", "plan --down a"),
        ] {
            assert_eq!(effect(line), effect(usual), "{line}");
            assert!(parsed(line).unwrap().warnings.is_empty(), "{line}");
        }
    }

    #[test]
    fn selection_that_a_command_does_not_use_gets_a_warning() {
        for (line, option, command) in [
            ("--prefix p explain", "--prefix", "explain"),
            ("check c.yaml --cluster e", "--cluster", "check"),
            ("diff --live c.yaml --address a:1", "--address", "diff"),
            ("--address a:1 -y c.yaml -n a", "--address", "generate"),
            ("status -y c.yaml --address a:1", "--ldms_config", "status"),
        ] {
            assert_eq!(parsed(line).unwrap().warnings, [no_effect(option, command)], "{line}");
        }
        for line in [
            "diff c.yaml --address a:1",
            "generate --prefix p -n a",
            "status -y c.yaml",
            "--cluster e --prefix p -y c.yaml --generate-config-path d",
        ] {
            assert!(parsed(line).unwrap().warnings.is_empty(), "{line}");
        }
    }

    #[test]
    fn two_actions_and_misplaced_options_are_usage_errors() {
        for line in [
            "-y c.yaml --check history",
            "-p d history",
            "--local status",
            "--local drain a",
            "--diff load c.yaml",
            "-y c.yaml --json",
            "-y c.yaml --json --check",
            "--json rollback",
            "rollback --exit-code",
            "--strict dump",
            "status --max-removed 10",
            "--max-removed 10 status",
            "--exit-code rollback",
            "-y c.yaml --check --verbose",
            "--ldmsd p drain a",
            "--local_path d status",
            "--ldms-version 4.4 load c.yaml",
            "--max-removed 101 status",
            "-y a.yaml load b.yaml",
            "check",
            "generate c.yaml",
        ] {
            assert_matches!(parsed(line), Err(Refusal::Usage(error)) if error.exit_code() == 2, "{line}");
        }
        assert_matches!(parsed("--dry-run drain a"), Err(Refusal::NoPreview { .. }));
    }

    #[test]
    fn plan_selects_with_one_file_and_previews_another() {
        let Invocation { selection, previewed, .. } = parsed("-y a.yaml plan --ldms_config b.yaml").unwrap();
        assert_eq!((selection.ldms_config, previewed), (Some("a.yaml".into()), Some("b.yaml".into())));
    }
}
