//! The command `log_level`. The simulated daemon writes no log, so it only validates the command.

use super::request::{Attributes, Outcome, Reply, errno, regular_expression};
use super::{Daemon, LdmsVersion};
use crate::ldmsd::Attribute;

const LEVELS: [&str; 5] = ["DEBUG", "INFO", "WARNING", "ERROR", "CRITICAL"];

/// The logs that exist without any plugin, from 4.5 on.
const CORE_LOGS: [&str; 11] = [
    "config",
    "failover",
    "ldms.msg",
    "producer",
    "sampler",
    "store",
    "stream",
    "updater",
    "xprt.ldms",
    "xprt.zap",
    "xprt.zap.sock",
];

impl Daemon {
    pub(super) fn log_level(&self, attributes: &Attributes) -> Outcome {
        let level = attributes.require(Attribute::Level, "The attribute 'level' is required.")?;
        let is_among = |word: &str, words: &[&str]| words.iter().any(|known| known.eq_ignore_ascii_case(word));
        // LDMS 4.4 has one log, and ignores `name` and `regex`.
        if self.imitation == LdmsVersion::V44 {
            let text = "Invalid verbosity level, expecting DEBUG, INFO, ERROR, CRITICAL and QUIET\n";
            let is_valid = is_among(level, &LEVELS) || is_among(level, &["QUIET"]);
            return if is_valid { Ok(Reply::ok()) } else { Err(Reply::error(errno::EINVAL, text)) };
        }
        if !is_among(level, &["QUIET", "default", "reset"]) && !level.split(',').all(|word| is_among(word, &LEVELS)) {
            return Err(Reply::error(errno::EINVAL, format!("The given level {level} is invalid.")));
        }
        if let Some(text) = attributes.get(Attribute::Regex) {
            let regex = regular_expression(text)
                .map_err(|_| Reply::error(errno::EINVAL, format!("The regular expression '{text}' is invalid.")))?;
            if self.imitation != LdmsVersion::Main && !self.logs().any(|log| regex.is_match(&log)) {
                return Err(Reply::error(errno::ENOENT, "The regular expression doesn't match any logs."));
            }
        } else if let Some(name) = attributes.get(Attribute::Name)
            && !self.logs().any(|log| log == name)
        {
            if self.imitation == LdmsVersion::Main {
                return Ok(Reply::text(format!("The log '{name}' is not in use yet.")));
            }
            return Err(Reply::error(errno::ENOENT, format!("The given log {name} does not exist.")));
        }
        Ok(Reply::ok())
    }

    fn logs(&self) -> impl Iterator<Item = String> {
        let of_plugins = self.plugins.iter().map(|(instance, plugin)| {
            let kind = if plugin.is_store() { "store" } else { "sampler" };
            format!("{kind}.{}.{instance}", plugin.library_name())
        });
        CORE_LOGS.into_iter().map(str::to_owned).chain(of_plugins)
    }
}
