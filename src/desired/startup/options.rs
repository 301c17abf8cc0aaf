//! Converts daemon options (memory, threads, log, default quota) to commands. Only some can be set at run time.
//!
//! In the YAML file, the options are keys of a `daemons` entry, next to maestro's own keys. A scalar becomes `option
//! --KEY VALUE`, as on the ldmsd command line. A mapping becomes a command of its own, `KEY name=value …` (ldmsd(8),
//! ldmsd_yaml_parser(5)).

use std::collections::BTreeMap;
use std::time::Duration;

use crate::config::model::Daemon;
use crate::config::parse::daemon_options::{COMMAND_PERM, COMMAND_SEPARATOR, SHORTEST_ROTATION_US, expected};
use crate::config::yaml::diagnostic::nearest;
use crate::ldmsd::{Attribute, Command, Verb};
use crate::util::{Interval, boolean, size};

/// The ldmsd command-line options that a configuration file also accepts.
const KNOWN_OPTIONS: [&str; 18] = [
    "banner",
    COMMAND_PERM,
    "daemon_name",
    "default_auth",
    "default_auth_args",
    "default_quota",
    "kernel_file",
    "log_config",
    "log_file",
    "log_level",
    "log_levels",
    LOG_ROTATION,
    "pid_file",
    "publish_kernel",
    "set_memory",
    "storage_queue",
    "storage_threads",
    "worker_threads",
];

/// Old names and synonyms of options, each with the canonical name.
const ALIASES: [(&str, &str); 4] =
    [("credits", "default_quota"), ("loglevel", "log_level"), ("memory", "set_memory"), ("quota", "default_quota")];

/// The environment variable that sets the memory for metric sets, if no option does. All LDMS releases read it, whereas
/// 4.4 exits if its file contains `set_memory`.
const MEMORY_VARIABLE: &str = "LDMSD_MEM_SZ";

/// Returns the environment variable and value that give a daemon room for many metric sets. The ldmsd default of 512 kB
/// holds only about 130. Returns `None` if the YAML file specifies the memory, or if the daemon listens on ugni, which
/// allocates all of that memory immediately.
pub(crate) fn default_memory_variable(daemon: &Daemon) -> Option<(&'static str, &'static str)> {
    let is_configured = ["memory", "set_memory"].iter().any(|option| daemon.options.contains_key(*option))
        || daemon.environment.contains_key(MEMORY_VARIABLE);
    let uses_ugni = daemon.endpoints.iter().any(|endpoint| endpoint.xprt == "ugni");
    (!is_configured && !uses_ugni).then_some((MEMORY_VARIABLE, "1G"))
}

/// An option with which the daemon would not start.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum OptionError {
    #[error(
        "unknown ldmsd option `{option}`{}",
        .meant.map_or_default(|word| format!("; did you mean `{word}`?"))
    )]
    Unknown {
        option: String,
        /// The option that was probably intended.
        meant: Option<&'static str>,
    },
    /// More than one word, where the option takes one.
    #[error("option `{option}` must be a single word, not `{value}`")]
    NotAWord { option: String, value: String },
    /// The value is not the expected size, number, level or duration.
    #[error("`{option}`: `{value}` is not {expected}")]
    NotA { option: String, value: String, expected: &'static str },
}

/// The logs that ldmsd has before any plugin is loaded. Plugins have logs of their own, such as `sampler.meminfo.mem`.
const LOGS_FROM_THE_START: [&str; 10] =
    ["config", "failover", "ldms.msg", "producer", "sampler", "store", "stream", "updater", "xprt.ldms", "xprt.zap"];

/// The option for the log rotation interval. ldmsd has no such option: maestro sends the rotation command.
const LOG_ROTATION: &str = "log_rotation";

/// Returns the log rotation interval, if the options specify a valid one.
pub(crate) fn log_rotation_interval(options: &BTreeMap<String, String>) -> Option<Duration> {
    let interval = Interval::parse(options.get(LOG_ROTATION)?).ok()?;
    if interval.us()? >= SHORTEST_ROTATION_US { interval.duration() } else { None }
}

/// Returns the requests for the options that a running ldmsd accepts. Skips invalid options, which `check` reports.
pub(crate) fn runtime_commands(options: &BTreeMap<String, String>) -> Vec<Command> {
    let commands = options.iter().filter_map(|(option, value)| commands_of(option, value).ok()).flatten();
    let taken = commands.filter(|command| {
        matches!(command.verb, Verb::LogLevel | Verb::MetricSetsDefaultAuthz | Verb::SmplrpAdd | Verb::SmplrpStart)
    });
    // In a file, all parameters are one text.
    taken.filter_map(|command| Command::from_words(command.to_string().split_whitespace()).ok()).collect()
}

/// Returns whether maestro gives a running ldmsd the new value of an option, or takes the option away if that is `None`.
pub(crate) fn applies_at_run_time(option: &str, value: Option<&String>) -> bool {
    let commands = runtime_commands(&value.map(|value| (option.to_owned(), value.clone())).into_iter().collect());
    // A daemon keeps its first sampler policy.
    [LOG_ROTATION, "log_levels"].contains(&option) || commands.iter().any(|command| command.verb != Verb::SmplrpAdd)
}

/// Returns the commands for a configuration file, and the logs whose level a file cannot set because their plugin must
/// be loaded first.
pub(super) fn file_commands(options: &BTreeMap<String, String>) -> Result<(Vec<Command>, Vec<String>), OptionError> {
    let mut commands = Vec::new();
    for (option, value) in options {
        commands.extend(commands_of(option, value)?);
    }
    let comes_late = |command: &Command| {
        if command.verb != Verb::LogLevel {
            return None;
        }
        let log = command.get(Attribute::Name)?;
        (!LOGS_FROM_THE_START.contains(&log)).then(|| log.to_owned())
    };
    let late = commands.iter().filter_map(comes_late).collect();
    commands.retain(|command| comes_late(command).is_none());
    Ok((commands, late))
}

fn commands_of(option: &str, value: &str) -> Result<Vec<Command>, OptionError> {
    if let Some(expected) = expected(option, value) {
        return Err(OptionError::NotA { option: option.to_owned(), value: value.to_owned(), expected });
    }
    match option {
        "log_levels" => {
            let levels = value.split_whitespace().filter_map(|word| word.split_once('='));
            let level =
                |(log, level)| Command::new(Verb::LogLevel).with(Attribute::Level, level).with(Attribute::Name, log);
            Ok(levels.map(level).collect())
        }
        LOG_ROTATION => Ok(Vec::new()),
        COMMAND_PERM => value.split(COMMAND_SEPARATOR).map(|entry| command(option, entry)).collect(),
        // ldmsd enables this option whatever its value, and exits if the kernel device does not exist.
        "publish_kernel" if boolean::parse(value) == Ok(false) => Ok(Vec::new()),
        _ => command(option, value).map(|command| vec![command]),
    }
}

fn command(option: &str, value: &str) -> Result<Command, OptionError> {
    let known = ALIASES.iter().find(|(alias, _)| *alias == option).map_or(option, |(_, known)| known);
    let has_parameters = !value.is_empty() && value.split_whitespace().all(|word| word.contains('='));
    if let Some(verb) = Verb::from_word(option).filter(|verb| has_parameters && !verb.is_query()) {
        return Ok(Command::new(verb).with(Attribute::String, value));
    }
    let Some(known) = KNOWN_OPTIONS.iter().find(|word| **word == known) else {
        return Err(OptionError::Unknown { option: option.to_owned(), meant: nearest(option, KNOWN_OPTIONS) });
    };
    if value.is_empty() || value.contains(char::is_whitespace) {
        return Err(OptionError::NotAWord { option: option.to_owned(), value: value.to_owned() });
    }
    Ok(match *known {
        // Written as an option, `log_level` crashes ldmsd 4.5, and the development branch, whose command line has `-v`.
        "log_level" => Command::new(Verb::LogLevel).with(Attribute::Level, value),
        "storage_threads" => Command::new(Verb::StorageThreads).with(Attribute::Count, value),
        "storage_queue" => Command::new(Verb::StorageQueue).with(Attribute::Depth, value),
        "default_quota" => {
            Command::new(Verb::Option).with(Attribute::String, format!("--default_quota {}", size::in_bytes(value)))
        }
        "set_memory" => {
            Command::new(Verb::Option).with(Attribute::String, format!("--set_memory {}", size::whole(value)))
        }
        known => Command::new(Verb::Option).with(Attribute::String, format!("--{known} {value}")),
    })
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    fn line(option: &str, value: &str) -> Result<String, OptionError> {
        let commands = commands_of(option, value)?;
        Ok(commands.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))
    }

    #[test]
    fn values_are_options_and_mappings_are_commands() {
        assert_eq!(line("set_memory", "512M").unwrap(), "option --set_memory 512M");
        assert_eq!(line("memory", "1.5G").unwrap(), "option --set_memory 1610612736");
        assert_eq!(
            line("default_auth_args", "conf=/etc/secret").unwrap(),
            "option --default_auth_args conf=/etc/secret"
        );
        assert_eq!(line("credits", "1M").unwrap(), "option --default_quota 1048576");
        assert_eq!(line("loglevel", "INFO").unwrap(), "log_level level=INFO");
        assert_eq!(
            line("metric_sets_default_authz", "perm=0777 uid=0").unwrap(),
            "metric_sets_default_authz perm=0777 uid=0"
        );
        assert_eq!(line("set_memory", "size=2G").unwrap(), "memory size=2G");
        assert_eq!(line("storage_threads", "4").unwrap(), "storage_threads count=4");
        assert_eq!(line("publish_kernel", "false").unwrap(), "");
        assert_eq!(line("storage_queue", "1000").unwrap(), "storage_queue depth=1000");
        let levels = "log_level level=DEBUG name=store; log_level level=error,critical name=sampler.meminfo.mem";
        assert_eq!(line("log_levels", "store=DEBUG sampler.meminfo.mem=error,critical").unwrap(), levels);
    }

    #[test]
    fn new_log_level_needs_no_restart_but_its_removal_does() {
        let changes = [("log_level", Some("DEBUG")), ("log_level", None), ("log_levels", None), ("memory", Some("1G"))];
        let applies = changes.map(|(option, value)| applies_at_run_time(option, value.map(str::to_owned).as_ref()));
        assert_eq!(applies, [true, false, true, false]);
    }

    #[test]
    fn plugin_log_levels_and_log_rotation_are_left_to_run_time() {
        let given = [("log_levels", "store=DEBUG sampler.meminfo.mem=INFO"), ("log_rotation", "1d")];
        let given = given.map(|(option, value)| (option.to_owned(), value.to_owned())).into();
        let (commands, late) = file_commands(&given).unwrap();
        assert_eq!(commands.iter().map(ToString::to_string).collect::<Vec<_>>(), ["log_level level=DEBUG name=store"]);
        assert_eq!((late, runtime_commands(&given).len()), (vec!["sampler.meminfo.mem".to_owned()], 2));
        assert_eq!(log_rotation_interval(&given), Some(Duration::from_hours(24)));
    }

    #[test]
    fn running_daemon_gets_only_run_time_options() {
        let options = [("set_memory", "1G"), ("log_level", "INFO"), ("metric_sets_default_authz", "perm=0640 uid=0")];
        let sent = runtime_commands(&options.map(|(option, value)| (option.to_owned(), value.to_owned())).into());
        let [level, access] = sent.as_slice() else { panic!("{sent:?}") };
        assert_eq!((level.verb, level.get(Attribute::Level)), (Verb::LogLevel, Some("INFO")));
        assert_eq!((access.get(Attribute::Perm), access.get(Attribute::Uid)), (Some("0640"), Some("0")));
    }

    #[test]
    fn memory_default_applies_unless_configured_or_on_ugni() {
        let memory = |keys: &str, xprt: &str| {
            let endpoint = format!("{{ names: e, ports: 10001, xprt: {xprt} }}");
            let yaml = format!("daemons: [ {{ names: n, hosts: h, {keys} endpoints: [ {endpoint} ] }} ]");
            let cluster = crate::config::parse::parse_valid(&yaml);
            default_memory_variable(cluster.daemons.values().next().unwrap())
        };
        for xprt in ["sock", "rdma"] {
            assert_eq!(memory("", xprt), Some(("LDMSD_MEM_SZ", "1G")));
        }
        assert_eq!(memory("", "ugni"), None);
        for setting in ["memory: 2G,", "set_memory: { size: 2G },", "environment: { LDMSD_MEM_SZ: 2G },"] {
            assert_eq!(memory(setting, "sock"), None, "{setting}");
        }
    }

    #[test]
    fn options_with_which_no_daemon_starts_are_refused() {
        let unknown = |option: &str, meant| Err(OptionError::Unknown { option: option.to_owned(), meant });
        assert_eq!(line("worker_thread", "4"), unknown("worker_thread", Some("worker_threads")));
        assert_eq!(line("rack", "A 3"), unknown("rack", None));
        assert_eq!(line("rack", "row=3"), unknown("rack", None));
        assert_matches!(line("log_file", "/tmp/a b"), Err(OptionError::NotAWord { .. }));
        for (option, value) in [("set_memory", "lots"), ("log_rotation", "1s"), ("worker_threads", "0")] {
            let expected = expected(option, value).unwrap();
            let error = OptionError::NotA { option: option.to_owned(), value: value.to_owned(), expected };
            assert_eq!(line(option, value), Err(error));
        }
    }
}
