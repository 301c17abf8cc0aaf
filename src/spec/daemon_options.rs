//! The options of ldmsd whose values maestro understands: says what is wrong with a value, before a daemon does not start
//! with it.

use crate::notation::{Interval, size};

/// The levels of messages, and the word by which a log gets that of the daemon again.
const LEVELS: [&str; 7] = ["QUIET", "DEBUG", "INFO", "WARNING", "ERROR", "CRITICAL", "DEFAULT"];
const A_LEVEL: &str = "a log level (QUIET, DEBUG, INFO, WARNING, ERROR or CRITICAL)";

/// The shortest time that a daemon may write into one log file.
pub(crate) const SHORTEST_ROTATION_US: i64 = 60_000_000;

/// The kind of value that an option takes, if this is none; `None` if it is right, or only the daemon can tell.
pub(crate) fn expected(option: &str, value: &str) -> Option<&'static str> {
    let (is_right, expected) = match option {
        _ if value.contains('$') => return None,
        "log_level" | "loglevel" if !value.contains('=') => (is_level(value), A_LEVEL),
        "log_levels" => {
            let is_set =
                |word: &str| word.split_once('=').is_some_and(|(log, level)| !log.is_empty() && is_level(level));
            (value.split_whitespace().all(is_set), "a mapping of log names to levels, such as `{ store: DEBUG }`")
        }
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
    (!is_right).then_some(expected)
}

/// A level, or several with commas between them.
fn is_level(value: &str) -> bool {
    value.split(',').all(|word| LEVELS.iter().any(|level| level.eq_ignore_ascii_case(word)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_with_which_a_daemon_would_not_start_are_wrong() {
        for (option, value) in [
            ("log_level", "loud"),
            ("log_levels", "store"),
            ("log_levels", "store=loud"),
            ("log_rotation", "1s"),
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
