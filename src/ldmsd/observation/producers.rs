//! The producers and the producer listeners of a daemon.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use serde::{Deserialize, Deserializer};

use super::Observation;
use crate::ldmsd::status::field::{is_running, number, one_of, optional_text, required_number};
use crate::ldmsd::status::{SET_GROUP_SCHEMA, SetState};
use crate::util::Name;
use crate::util::shared::ShrinkToFit;

/// A producer of a daemon: an entry of `prdcr_status`. Advertisers are listed as producers too.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct ObservedProducer {
    pub name: Name,
    /// The host as it was given to `prdcr_add`.
    pub host: String,
    /// 65535 for a passive producer.
    #[serde(deserialize_with = "required_number")]
    pub port: u16,
    #[serde(rename = "transport")]
    pub xprt: String,
    /// The authentication domain, `DEFAULT` where none was given; 4.4 does not report it.
    #[serde(default, deserialize_with = "optional_text")]
    pub auth: Option<String>,
    /// The number of connections of the rail; 4.4 does not report it.
    #[serde(default, deserialize_with = "number")]
    pub rail: Option<u32>,
    /// The receive quota as the daemon writes it (`-1`, `1MB`); 4.4 does not report it.
    #[serde(default, deserialize_with = "optional_text")]
    pub quota: Option<String>,
    /// The receive rate limit, written like the quota; 4.4 does not report it.
    #[serde(default, deserialize_with = "optional_text")]
    pub rx_rate: Option<String>,
    #[serde(deserialize_with = "number")]
    pub reconnect_us: Option<u64>,
    /// The `type`. LDMS 4.4 does not say whether an advertised producer is active or passive.
    #[serde(rename = "type", deserialize_with = "kind")]
    pub kind: String,
    pub state: ProducerState,
    /// The sets of set groups are left out.
    #[serde(deserialize_with = "without_set_groups")]
    pub sets: Vec<ObservedProducerSet>,
}

fn kind<'de, D: Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
    const KINDS: [&str; 8] = [
        "active",
        "passive",
        "bridge",
        "local",
        "advertiser",
        "advertised",
        "advertised, passive",
        "advertised, active",
    ];
    one_of(deserializer, &KINDS.map(|kind| (kind, kind))).map(str::to_owned)
}

fn without_set_groups<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<ObservedProducerSet>, D::Error> {
    let mut sets = Vec::<ObservedProducerSet>::deserialize(deserializer)?;
    sets.retain(|set| *set.schema != *SET_GROUP_SCHEMA);
    Ok(sets)
}

impl ObservedProducer {
    /// Returns whether a producer listener created this producer for a daemon that advertised itself.
    pub fn is_advertised(&self) -> bool {
        self.kind.starts_with("advertised")
    }

    /// Returns whether the producer is advertised and passive, so that only its daemon connects.
    pub(crate) fn awaits_advertisements(&self) -> bool {
        self.is_advertised() && self.kind != "advertised, active"
    }

    /// Returns whether an advertised producer still has the timer of 36 minutes with which ldmsd creates it.
    pub(crate) fn has_initial_timer(&self) -> bool {
        self.reconnect_us.is_none_or(|us| us >= i32::MAX.unsigned_abs().into())
    }

    /// Returns whether the producer is connected, has at least one set, and all its sets are ready to be updated.
    pub fn is_ready(&self) -> bool {
        self.state == ProducerState::Connected
            && !self.sets.is_empty()
            && self.sets.iter().all(|set| set.state.is_ready())
    }

    /// Returns the names of the sets that are ready to be updated. Some sets never become ready: sets that no updater
    /// covers, and sets whose name the daemon already has from another producer.
    pub fn ready_sets(&self) -> impl Iterator<Item = &str> {
        let connected = self.state == ProducerState::Connected;
        self.sets.iter().filter(move |set| connected && set.state.is_ready()).map(|set| set.instance.as_str())
    }

    /// Returns whether a lookup or an update of one of the producer's sets is outstanding.
    pub(crate) fn is_fetching(&self) -> bool {
        self.sets.iter().any(|set| matches!(set.state, SetState::LookingUp | SetState::Updating))
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct ObservedProducerSet {
    #[serde(rename = "inst_name")]
    pub instance: String,
    /// The schema name, which thousands of sets share. It may be empty until the set has been looked up.
    #[serde(rename = "schema_name", deserialize_with = "shared")]
    pub schema: Arc<str>,
    pub state: SetState,
}

fn shared<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Arc<str>, D::Error> {
    String::deserialize(deserializer).map(Arc::from)
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub enum ProducerState {
    Stopped,
    Stopping,
    /// Started but not connected; the daemon keeps retrying.
    #[default]
    Disconnected,
    Connecting,
    Connected,
    /// An advertised producer that is connected and waits to be started.
    Standby,
}

impl<'de> Deserialize<'de> for ProducerState {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<ProducerState, D::Error> {
        let words = [
            ("CONNECTED", ProducerState::Connected),
            ("CONNECTING", ProducerState::Connecting),
            ("DISCONNECTED", ProducerState::Disconnected),
            ("STANDBY", ProducerState::Standby),
            ("STOPPED", ProducerState::Stopped),
            ("STOPPING", ProducerState::Stopping),
        ];
        one_of(deserializer, &words)
    }
}

impl ProducerState {
    /// Returns whether the producer has been started and not stopped since.
    pub fn is_started(self) -> bool {
        matches!(self, ProducerState::Disconnected | ProducerState::Connecting | ProducerState::Connected)
    }
}

/// A listener for producers that advertise themselves: an entry of `prdcr_listen_status`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct ObservedListener {
    pub name: Name,
    /// Whether producers may advertise themselves.
    #[serde(rename = "state", deserialize_with = "is_running")]
    pub running: bool,
    /// A regular expression that matches the advertisers' host names.
    #[serde(deserialize_with = "optional_text")]
    pub regex: Option<String>,
    /// A CIDR block of the advertisers' addresses.
    #[serde(rename = "IP range", deserialize_with = "optional_text")]
    pub ip: Option<String>,
}

impl Observation {
    /// Returns the metric sets that the started producers offer, each with its producer.
    pub(crate) fn offered_sets(&self) -> impl Iterator<Item = (&Name, &ObservedProducerSet)> {
        let started = self.producers.iter().filter(|(_, producer)| producer.state.is_started());
        started.flat_map(|(name, producer)| producer.sets.iter().map(move |set| (name, set)))
    }

    /// Indexes producers by name, and interns the schema names of their sets.
    pub fn producers_from(mut entries: Vec<ObservedProducer>) -> BTreeMap<Name, ObservedProducer> {
        let mut schemas: HashSet<Arc<str>> = HashSet::new();
        for set in entries.iter_mut().flat_map(|entry| &mut entry.sets) {
            match schemas.get(&set.schema) {
                Some(known) => set.schema = Arc::clone(known),
                None => drop(schemas.insert(Arc::clone(&set.schema))),
            }
        }
        let dense = |entry: ObservedProducer| ObservedProducer { sets: entry.sets.dense(), ..entry };
        entries.into_iter().map(|entry| (entry.name.clone(), dense(entry))).collect()
    }

    pub(crate) fn listeners_from(entries: Vec<ObservedListener>) -> BTreeMap<Name, ObservedListener> {
        entries.into_iter().map(|entry| (entry.name.clone(), entry)).collect()
    }
}
