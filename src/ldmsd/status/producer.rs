//! The responses to the inexpensive queries about an aggregator's metric sets and producers
//! ([`crate::ldmsd::protocol::status_replies`]).

use serde::{Deserialize, Deserializer};

use super::field::{number, one_of};

/// The state of a metric set on an aggregator.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub enum SetState {
    /// Known only by name: no updater covers the set yet, its lookup has failed, or it has been deleted.
    #[default]
    Unready,
    /// Its metadata is being fetched.
    LookingUp,
    /// Waiting for the next update.
    Ready,
    /// Being updated. The set stays in this state if the producer hangs.
    Updating,
}

impl SetState {
    /// Returns whether the set has been looked up, so that it receives updates.
    pub fn is_ready(self) -> bool {
        matches!(self, SetState::Ready | SetState::Updating)
    }
}

impl<'de> Deserialize<'de> for SetState {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<SetState, D::Error> {
        use SetState::{LookingUp, Ready, Unready, Updating};
        let words =
            [("READY", Ready), ("UPDATING", Updating), ("START", Unready), ("LOOKUP", LookingUp), ("DELETED", Unready)];
        one_of(deserializer, &words)
    }
}

/// A collected metric set: an entry of `prdcr_set_status`.
#[derive(Debug, Clone, Deserialize, PartialEq, Eq)]
pub struct CollectedSet {
    #[serde(rename = "inst_name")]
    pub instance: String,
    #[serde(rename = "schema_name")]
    pub schema: String,
    pub state: SetState,
    pub producer: String,
    /// The seconds part of the sample's timestamp, since 1970.
    #[serde(rename = "timestamp.sec", deserialize_with = "number")]
    pub timestamp_s: Option<u64>,
    /// The microseconds part of the sample's timestamp.
    #[serde(rename = "timestamp.usec", deserialize_with = "number")]
    pub timestamp_us: Option<u32>,
}

impl CollectedSet {
    /// Returns the sample's timestamp in microseconds since 1970, or 0 if there is no sample.
    pub fn sampled_us(&self) -> u64 {
        self.timestamp_s.unwrap_or(0).saturating_mul(1_000_000).saturating_add(self.timestamp_us.unwrap_or(0).into())
    }
}

/// The response to `set_stats`: a daemon's memory for metric sets, both its own and those that it collects.
#[derive(Debug, Clone, Copy, Default, Deserialize, PartialEq)]
pub struct SetMemory {
    /// The number of metric sets.
    #[serde(rename = "active_count")]
    pub sets: u64,
    #[serde(rename = "mem_total_kb")]
    pub total_kb: f64,
    /// Unlike the free memory, this is exact enough for a daemon with gigabytes: all figures have six digits.
    #[serde(rename = "mem_used_kb")]
    pub used_kb: f64,
}

impl Eq for SetMemory {}

/// The response to `prdcr_stats`: the number of producers in each state.
#[derive(Debug, Clone, Copy, Default, Deserialize, PartialEq, Eq)]
pub struct ProducerCounts {
    #[serde(rename = "prdcr_count")]
    pub producers: u64,
    #[serde(rename = "stopped_count")]
    pub stopped: u64,
    /// Producers that are started, but not connected.
    #[serde(rename = "disconnected_count")]
    pub disconnected: u64,
    #[serde(rename = "connecting_count")]
    pub connecting: u64,
    #[serde(rename = "connected_count")]
    pub connected: u64,
    #[serde(rename = "stopping_count")]
    pub stopping: u64,
    /// Producers that advertise themselves and are not started; `None` before LDMS 4.4.5.
    #[serde(rename = "standby_count")]
    pub standby: Option<u64>,
    #[serde(rename = "set_count")]
    pub sets: u64,
}
