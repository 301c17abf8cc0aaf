//! Writes the options of a daemon: memory, threads, log, default quota. Only some can be set while it runs.
//!
//! In the YAML they are keys of a `daemons` entry, beside maestro's own keys. A value becomes `option --KEY VALUE`, as
//! on the command line of ldmsd; a mapping becomes a command of its own, `KEY name=value …` (ldmsd(8),
//! ldmsd_yaml_parser(5)).

use std::collections::BTreeMap;
use std::time::Duration;

use crate::cluster::Daemon;
use crate::ldmsd::{Attribute, Command, Verb};
use crate::notation::{Interval, size, truth};
use crate::spec::daemon_options::{SHORTEST_ROTATION_US, expected};
use crate::spec::diagnostic::nearest;

/// The options of ldmsd's command line that its configuration file takes, too.
const KNOWN: [&str; 17] = [
    "banner",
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

/// Former names of some options, and names that mean the same.
const FORMER: [(&str, &str); 4] =
    [("credits", "default_quota"), ("loglevel", "log_level"), ("memory", "set_memory"), ("quota", "default_quota")];

/// The variable that tells ldmsd how much memory it has for metric sets, if no option does. All lines read it, but a
/// 4.4 daemon ends when its file has `set_memory`.
const MEMORY: &str = "LDMSD_MEM_SZ";

/// The variable, with its value, that a daemon needs in its environment to have room for many metric sets: ldmsd's own
/// 512 kB are full with some 130. `None` if the YAML says how much memory there is, or if the daemon listens on ugni,
/// which takes all of that memory from the node at once.
pub fn enough_memory(daemon: &Daemon) -> Option<(&'static str, &'static str)> {
    let is_said = ["memory", "set_memory"].iter().any(|option| daemon.options.contains_key(*option))
        || daemon.environment.contains_key(MEMORY);
    let is_dear = daemon.endpoints.iter().any(|endpoint| endpoint.xprt == "ugni");
    (!is_said && !is_dear).then_some((MEMORY, "1G"))
}

/// An option with which the daemon would not start.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum OptionError {
    #[error(
        "unknown ldmsd option `{option}`{}",
        .meant.map(|word| format!("; did you mean `{word}`?")).unwrap_or_default()
    )]
    Unknown {
        option: String,
        /// The option that was probably meant.
        meant: Option<&'static str>,
    },
    /// More than one word, where the option takes one.
    #[error("option `{option}` must be a single word, not `{value}`")]
    NotAWord { option: String, value: String },
    /// Something else than a size, a number, a level or a time.
    #[error("`{option}`: `{value}` is not {expected}")]
    NotA { option: String, value: String, expected: &'static str },
}

/// The logs that ldmsd has before any plugin is loaded. Plugins have logs of their own, such as `sampler.meminfo.mem`.
const LOGS_FROM_THE_START: [&str; 10] =
    ["config", "failover", "ldms.msg", "producer", "sampler", "store", "stream", "updater", "xprt.ldms", "xprt.zap"];

/// The time after which a daemon begins another log file. ldmsd has no such option: maestro tells it to.
const LOG_ROTATION: &str = "log_rotation";

/// For how long a daemon writes into one log file, if its configuration says so.
pub fn log_rotation_interval(options: &BTreeMap<String, String>) -> Option<Duration> {
    let interval = Interval::parse(options.get(LOG_ROTATION)?).ok()?;
    if interval.us()? >= SHORTEST_ROTATION_US { interval.duration() } else { None }
}

/// The options that ldmsd takes while it runs, as requests. One that is wrong is left out: `--check` tells of it.
pub(in crate::desired) fn while_running(options: &BTreeMap<String, String>) -> Vec<Command> {
    let commands = options.iter().filter_map(|(option, value)| commands_of(option, value).ok()).flatten();
    let taken = commands.filter(|command| {
        matches!(command.verb, Verb::LogLevel | Verb::MetricSetsDefaultAuthz | Verb::SmplrpAdd | Verb::SmplrpStart)
    });
    // In a file, all parameters are one text.
    taken.filter_map(|command| Command::from_words(command.to_string().split_whitespace()).ok()).collect()
}

/// The commands of a file, and the logs whose level it cannot set, because a plugin has to be loaded first.
pub(super) fn in_a_file(options: &BTreeMap<String, String>) -> Result<(Vec<Command>, Vec<String>), OptionError> {
    let mut commands = Vec::new();
    for (option, value) in options {
        commands.extend(commands_of(option, value)?);
    }
    let comes_late = |command: &Command| {
        let log = command.get(Attribute::Name).filter(|_| command.verb == Verb::LogLevel)?;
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
        // ldmsd takes the option alone for a yes, whatever its value, and ends where it has no such device.
        "publish_kernel" if truth::parse(value) == Ok(false) => Ok(Vec::new()),
        _ => command(option, value).map(|command| vec![command]),
    }
}

fn command(option: &str, value: &str) -> Result<Command, OptionError> {
    let known = FORMER.iter().find(|(former, _)| *former == option).map_or(option, |(_, known)| known);
    let has_parameters = !value.is_empty() && value.split_whitespace().all(|word| word.contains('='));
    if let Some(verb) = Verb::from_word(option).filter(|verb| has_parameters && !verb.only_asks()) {
        return Ok(Command::new(verb).with(Attribute::String, value));
    }
    let Some(known) = KNOWN.iter().find(|word| **word == known) else {
        return Err(OptionError::Unknown { option: option.to_owned(), meant: nearest(option, KNOWN) });
    };
    if value.is_empty() || value.contains(char::is_whitespace) {
        return Err(OptionError::NotAWord { option: option.to_owned(), value: value.to_owned() });
    }
    Ok(match *known {
        // Written as an option, `log_level` kills a 4.5 daemon, and one of the development line, whose command line has
        // `-v`.
        "log_level" => Command::new(Verb::LogLevel).with(Attribute::Level, value),
        "storage_threads" => Command::new(Verb::StorageThreads).with(Attribute::Count, value),
        "storage_queue" => Command::new(Verb::StorageQueue).with(Attribute::Depth, value),
        "default_quota" => {
            Command::new(Verb::Option).with(Attribute::String, format!("--default_quota {}", size::in_bytes(value)))
        }
        known => Command::new(Verb::Option).with(Attribute::String, format!("--{known} {value}")),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(option: &str, value: &str) -> Result<String, OptionError> {
        let commands = commands_of(option, value)?;
        Ok(commands.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))
    }

    #[test]
    fn values_are_options_and_mappings_are_commands() {
        assert_eq!(line("set_memory", "512M").unwrap(), "option --set_memory 512M");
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
    fn a_file_cannot_name_the_log_of_a_plugin_and_a_running_daemon_is_told_to_begin_another_log_file() {
        let given = [("log_levels", "store=DEBUG sampler.meminfo.mem=INFO"), ("log_rotation", "1d")];
        let given = given.map(|(option, value)| (option.to_owned(), value.to_owned())).into();
        let (commands, late) = in_a_file(&given).unwrap();
        assert_eq!(commands.iter().map(ToString::to_string).collect::<Vec<_>>(), ["log_level level=DEBUG name=store"]);
        assert_eq!((late, while_running(&given).len()), (vec!["sampler.meminfo.mem".to_owned()], 2));
        assert_eq!(log_rotation_interval(&given), Some(Duration::from_secs(86_400)));
    }

    #[test]
    fn a_running_daemon_is_sent_what_it_takes() {
        let options = [("set_memory", "1G"), ("log_level", "INFO"), ("metric_sets_default_authz", "perm=0640 uid=0")];
        let sent = while_running(&options.map(|(option, value)| (option.to_owned(), value.to_owned())).into());
        let [level, access] = sent.as_slice() else { panic!("{sent:?}") };
        assert_eq!((level.verb, level.get(Attribute::Level)), (Verb::LogLevel, Some("INFO")));
        assert_eq!((access.get(Attribute::Perm), access.get(Attribute::Uid)), (Some("0640"), Some("0")));
    }

    #[test]
    fn memory_is_given_where_the_yaml_says_none_and_it_costs_nothing() {
        let memory = |keys: &str, xprt: &str| {
            let endpoint = format!("{{ names: e, ports: 10001, xprt: {xprt} }}");
            let yaml = format!("daemons: [ {{ names: n, hosts: h, {keys} endpoints: [ {endpoint} ] }} ]");
            let cluster = crate::spec::sound(&yaml);
            enough_memory(cluster.daemons.values().next().unwrap())
        };
        for xprt in ["sock", "rdma"] {
            assert_eq!(memory("", xprt), Some(("LDMSD_MEM_SZ", "1G")));
        }
        assert_eq!(memory("", "ugni"), None);
        for said in ["memory: 2G,", "set_memory: { size: 2G },", "environment: { LDMSD_MEM_SZ: 2G },"] {
            assert_eq!(memory(said, "sock"), None, "{said}");
        }
    }

    #[test]
    fn options_with_which_no_daemon_starts_are_refused() {
        let unknown = |option: &str, meant| Err(OptionError::Unknown { option: option.to_owned(), meant });
        assert_eq!(line("worker_thread", "4"), unknown("worker_thread", Some("worker_threads")));
        assert_eq!(line("rack", "A 3"), unknown("rack", None));
        assert_eq!(line("rack", "row=3"), unknown("rack", None));
        assert!(matches!(line("log_file", "/tmp/a b"), Err(OptionError::NotAWord { .. })));
        for (option, value) in [("set_memory", "lots"), ("log_rotation", "1s"), ("worker_threads", "0")] {
            let expected = expected(option, value).unwrap();
            let error = OptionError::NotA { option: option.to_owned(), value: value.to_owned(), expected };
            assert_eq!(line(option, value), Err(error));
        }
    }
}
