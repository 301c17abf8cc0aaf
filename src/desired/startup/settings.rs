//! Finds configured options that are not active on a running daemon, because ldmsd reads them only at startup.

use std::collections::BTreeMap;

use super::options::file_commands;
use crate::config::model::Producer;
use crate::ldmsd::Observation;
use crate::util::{Name, size};

/// A configured option that is not active.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct InactiveOption {
    pub option: String,
    pub value: String,
    /// The value that the daemon has instead.
    pub present: String,
    /// The configuration file line that sets the option.
    pub line: String,
}

/// Returns the options whose configured value differs from the value that the daemon reports. `producers` are the
/// producers that the daemon may have as an aggregator.
pub(crate) fn inactive_options(
    options: &BTreeMap<String, String>,
    producers: &BTreeMap<Name, Producer>,
    observed: &Observation,
) -> Vec<InactiveOption> {
    let found = options.iter().filter_map(|(option, value)| {
        let present = match option.as_str() {
            "memory" | "set_memory" => {
                let wanted = parse_size_option(value)?;
                let kb = observed.at_start.memory_kb?;
                (wanted / 1024 != kb).then(|| format!("{kb} kB"))?
            }
            "worker_threads" => differing_count(value, observed.at_start.worker_threads)?,
            "storage_threads" => differing_count(value, observed.at_start.storage_threads)?,
            "credits" | "default_quota" | "quota" => differing_quota(parse_size_option(value)?, producers, observed)?,
            _ => return None,
        };
        let (commands, _) = file_commands(&[(option.clone(), value.clone())].into()).ok()?;
        let line = commands.first()?.to_string();
        Some(InactiveOption { option: option.clone(), value: value.clone(), present, line })
    });
    found.collect()
}

/// Parses `1G` or `size=1G` as a number of bytes.
fn parse_size_option(value: &str) -> Option<i64> {
    size::parse(value.rsplit('=').next()?)
}

fn differing_count(value: &str, present: Option<usize>) -> Option<String> {
    let wanted: usize = value.rsplit('=').next()?.parse().ok()?;
    present.filter(|present| *present != wanted).map(|present| present.to_string())
}

/// Returns the daemon's default quota if it differs from `wanted`. A producer without a quota reports the default.
fn differing_quota(wanted: i64, producers: &BTreeMap<Name, Producer>, observed: &Observation) -> Option<String> {
    let mut without = producers.values().filter(|producer| producer.quota.is_none());
    let quota = without.find_map(|producer| observed.producers.get(&producer.name)?.quota.as_ref())?;
    (size::parse(quota)? != wanted).then(|| quota.clone())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ldmsd::observation::StartupSettings;

    fn findings(option: &str, value: &str) -> Vec<String> {
        let at_start = StartupSettings { memory_kb: Some(512), worker_threads: Some(1), storage_threads: None };
        let observed = Observation { at_start, ..Observation::default() };
        let found = inactive_options(&[(option.to_owned(), value.to_owned())].into(), &BTreeMap::new(), &observed);
        found.into_iter().map(|InactiveOption { present, line, .. }| format!("{present}, not {line}")).collect()
    }

    #[test]
    fn differing_startup_option_is_found() {
        assert_eq!(findings("set_memory", "1G"), ["512 kB, not option --set_memory 1G"]);
        assert_eq!(findings("memory", "size=512k"), [""; 0]);
        assert_eq!(findings("worker_threads", "4"), ["1, not option --worker_threads 4"]);
        assert_eq!(
            [findings("worker_threads", "1"), findings("storage_threads", "4"), findings("log_file", "/l")].concat(),
            [""; 0]
        );
    }
}
