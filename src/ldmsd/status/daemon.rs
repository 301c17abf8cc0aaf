//! The responses that describe a daemon itself ([`crate::ldmsd::protocol::daemon`]).

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;

use crate::ldmsd::LdmsVersion;

/// The response to `version`. Before 4.5.2, it is not JSON and lacks the release.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct DaemonVersion {
    #[serde(rename = "LDMSD Version")]
    pub ldmsd: String,
}

/// The response to `thread_stats`, which has a list for each pool of threads.
#[derive(Debug, Default, Deserialize)]
pub struct Threads(BTreeMap<String, Value>);

impl Threads {
    pub fn workers(&self) -> Option<usize> {
        self.count("worker_threads")
    }

    pub fn storage(&self) -> Option<usize> {
        self.count("storage threads")
    }

    fn count(&self, pool: &str) -> Option<usize> {
        self.0.get(pool)?.as_array().map(Vec::len)
    }

    /// Returns the line of LDMS that has these pools. Only the development branch stores in threads of their own.
    pub(crate) fn line(&self) -> Option<LdmsVersion> {
        let pools = self.0.iter().filter(|(_, value)| value.is_array() || value.is_object());
        if self.storage().is_some() {
            Some(LdmsVersion::Main)
        } else {
            pools.map(|(name, _)| name).eq(["io_threads", "worker_threads"]).then_some(LdmsVersion::V45)
        }
    }
}
