//! Validates the ldmsd options whose values maestro understands, so that an invalid value is reported before it keeps a
//! daemon from starting.

use crate::util::{Interval, size};

/// The log levels, and `DEFAULT`, which resets a log to the level of the daemon.
const LEVELS: [&str; 7] = ["QUIET", "DEBUG", "INFO", "WARNING", "ERROR", "CRITICAL", "DEFAULT"];
const LOG_LEVEL_DESCRIPTION: &str = "a log level (QUIET, DEBUG, INFO, WARNING, ERROR or CRITICAL)";

/// The option whose value is a list of `name=… perm=…`, each of which is a command of its own.
pub(crate) const COMMAND_PERM: &str = "command_perm";
pub(crate) const COMMAND_SEPARATOR: &str = "; ";
const COMMAND_PERMS: [&str; 6] = ["none", "user", "ug", "all", "user_noroot", "ug_noroot"];

/// The minimum interval of log rotation.
pub(crate) const SHORTEST_ROTATION_US: i64 = 60_000_000;

/// Returns a description of the expected value if `value` is invalid. Returns `None` if the value is valid or only the
/// daemon can validate it.
pub(crate) fn expected(option: &str, value: &str) -> Option<&'static str> {
    let (is_valid, expected) = match option {
        _ if value.contains('$') => return None,
        "log_level" | "loglevel" if !value.contains('=') => (is_level(value), LOG_LEVEL_DESCRIPTION),
        "log_levels" => {
            let is_set =
                |word: &str| word.split_once('=').is_some_and(|(log, level)| !log.is_empty() && is_level(level));
            (value.split_whitespace().all(is_set), "a mapping of log names to levels, such as `{ store: DEBUG }`")
        }
        COMMAND_PERM => (
            value.split(COMMAND_SEPARATOR).all(is_command_perm),
            "a list of mappings with `name` and `perm` (none, user, ug, all, user_noroot or ug_noroot)",
        ),
        "log_rotation" => {
            let us = Interval::parse(value).ok().and_then(|interval| interval.us());
            (us.is_some_and(|us| us >= SHORTEST_ROTATION_US), "a duration of at least 1 minute, such as `1d`")
        }
        "credits" | "default_quota" | "memory" | "quota" | "set_memory" if !value.contains('=') => {
            (size::parse(value).is_some(), "a size, such as `64k` or `1.5M`")
        }
        "storage_threads" | "worker_threads" if !value.contains('=') => {
            (value.parse::<u32>().is_ok_and(|count| count > 0), "a positive number of threads")
        }
        "storage_queue" if !value.contains('=') => (value.parse::<i32>().is_ok(), "a number of metric sets"),
        _ => return None,
    };
    (!is_valid).then_some(expected)
}

fn is_command_perm(words: &str) -> bool {
    let Some((names, perm)) = words.strip_prefix("name=").and_then(|rest| rest.split_once(" perm=")) else {
        return false;
    };
    !names.is_empty() && !names.contains(char::is_whitespace) && COMMAND_PERMS.contains(&perm)
}

/// Returns whether a value is a log level or a comma-separated list of levels.
fn is_level(value: &str) -> bool {
    value.split(',').all(|word| LEVELS.iter().any(|level| level.eq_ignore_ascii_case(word)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_that_prevent_startup_are_invalid() {
        for (option, value) in [
            ("log_level", "loud"),
            ("log_levels", "store"),
            ("log_levels", "store=loud"),
            ("log_rotation", "1s"),
            ("command_perm", "name=env perm=0600"),
            ("command_perm", "name=env perm=all; perm=none"),
            ("set_memory", "lots"),
            ("default_quota", "1.2.3"),
            ("worker_threads", "0"),
            ("storage_threads", "some"),
            ("storage_queue", "long"),
        ] {
            assert!(expected(option, value).is_some(), "{option}: {value}");
        }
        for (option, value) in [
            ("log_level", "error,critical"),
            ("log_level", "level=INFO name=store"),
            ("log_levels", "store=DEBUG sampler.meminfo.mem=INFO"),
            ("log_rotation", "1d"),
            ("set_memory", "size=2G"),
            ("default_quota", "${QUOTA}"),
            ("worker_threads", "4"),
            ("log_file", "lots"),
        ] {
            assert_eq!(expected(option, value), None, "{option}: {value}");
        }
    }
}
