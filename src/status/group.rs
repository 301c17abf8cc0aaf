//! Groups of aggregators, and what they do not collect.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::Status;
use crate::cluster::Exemption;
use crate::facts::Moving;
use crate::notation::{Name, NameSet, counted};
use crate::placement::Readiness;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Group {
    /// Its hostlist, as the configuration names it.
    pub name: Name,
    /// 1 for a group that collects from samplers only, 2 for one that collects from such a group, and so on.
    pub level: u32,
    /// Whether maestro has chosen an aggregator for each producer since it began. Before that, the aggregators go on as
    /// they are, and what they collect is not known.
    pub is_placed: bool,
    /// How many producers it has to collect.
    pub producers: usize,
    pub aggregators: Vec<Aggregator>,
    /// The producers that are not collected now, and why.
    pub uncollected: Vec<Uncollected>,
    pub moving: Vec<Moving>,
    /// The producers that stay where they are for some minutes, because the aggregator that should have taken them over
    /// could not collect them.
    #[serde(default, with = "counted", skip_serializing_if = "counted::is_empty")]
    pub pinned: NameSet,
    /// The aggregators that are up, and to which a downstream aggregator is not connected.
    #[serde(default, with = "counted", skip_serializing_if = "counted::is_empty")]
    pub disconnected: NameSet,
    /// The paused downstream aggregators for which handovers in the group are waiting.
    #[serde(default, with = "counted", skip_serializing_if = "counted::is_empty")]
    pub awaited_pauses: NameSet,
    /// The producers that both their aggregator and a paused one are collecting.
    #[serde(default, with = "counted", skip_serializing_if = "counted::is_empty")]
    pub collected_twice: NameSet,
    /// How old the newest samples of the producers are, as an instance tells the others.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ages: Vec<Aged>,
    #[serde(with = "counted")]
    pub stores: NameSet,
    /// Whether its aggregators do not tell which metric sets they store.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stores_unseen: bool,
    /// Whether a store of the group sends its rows to a server, so that their delivery cannot be verified.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub sends_rows: bool,
    /// The daemons that have advertised themselves, with the names that their producers have here.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub advertised: BTreeMap<Name, Name>,
}

impl Group {
    /// A group of which nothing else is known.
    pub fn new(name: Name, level: u32, aggregators: Vec<Aggregator>) -> Group {
        Group { name, level, aggregators, ..Group::default() }
    }

    /// Whether maestro has yet to find out who collects what. If all aggregators are down, there is nothing to find
    /// out.
    pub fn awaits_plan(&self) -> bool {
        !self.is_placed && !self.aggregators.iter().all(Aggregator::is_down)
    }

    /// How many producers are not collected, of those for which this holds.
    pub(super) fn missing(&self, is_meant: impl Fn(&Uncollected) -> bool) -> usize {
        self.uncollected.iter().filter(|these| is_meant(these)).map(|these| these.producers.len()).sum()
    }

    /// The aggregator that has a producer.
    pub(super) fn owner_of(&self, producer: &Name) -> Option<&Aggregator> {
        self.aggregators.iter().find(|aggregator| aggregator.producers.contains(producer))
    }

    /// The reason and the time of a producer that is not collected.
    pub(super) fn uncollected(&self, producer: &Name) -> Option<&Uncollected> {
        self.uncollected.iter().find(|these| these.producers.contains(producer))
    }
}

impl Status {
    /// Returns the readiness of a member of `group`. A pause of all daemons does not count, because it disables every
    /// move and is reported by itself.
    pub(crate) fn readiness(&self, group: &Group, aggregator: &Aggregator) -> Readiness {
        Readiness {
            is_down: aggregator.is_down(),
            is_paused: self.paused.iter().any(|pause| pause.daemons.contains(&aggregator.name)),
            cannot_store: aggregator.drained.as_ref().is_some_and(|drain| drain.is_unable),
            is_disconnected: group.disconnected.contains(&aggregator.name),
            is_returning: matches!(aggregator.state, DaemonState::Returning { .. }),
            is_drained: aggregator.drained.is_some(),
        }
    }
}

impl Group {
    /// Returns what to append to the names of the group's storage policies, if their result is unknown.
    pub(super) fn storage_caveat(&self) -> &'static str {
        if self.sends_rows {
            " (delivery not verified)"
        } else if self.stores_unseen {
            " (not verified)"
        } else {
            ""
        }
    }
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Aggregator {
    pub name: Name,
    pub state: DaemonState,
    /// Since when, in milliseconds since the epoch; `None` if it has been so since maestro started.
    pub since_ms: Option<u64>,
    /// It is to have no work.
    pub drained: Option<Drained>,
    /// How much it takes, in percent of an even share.
    pub weight_percent: u32,
    /// The producers that it collects, or is about to.
    #[serde(with = "counted")]
    pub producers: NameSet,
    /// How many metric sets of them it has.
    pub sets: usize,
    /// The weight of these sets in bytes per second, in groups that are balanced by that.
    pub load_bytes_per_s: Option<f64>,
    /// When the newest sample was taken that it has.
    pub newest: Option<Newest>,
    /// The producer whose newest sample is the oldest.
    pub stalest: Option<Newest>,
}

impl Aggregator {
    /// An aggregator without work, of which nothing else is known.
    pub fn new(name: Name, state: DaemonState) -> Aggregator {
        Aggregator {
            name,
            state,
            since_ms: None,
            drained: None,
            weight_percent: 100,
            producers: NameSet::default(),
            sets: 0,
            load_bytes_per_s: None,
            newest: None,
            stalest: None,
        }
    }

    pub(crate) fn is_down(&self) -> bool {
        matches!(self.state, DaemonState::Down { .. })
    }
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Newest {
    pub producer: Name,
    /// How old the sample was when the aggregator was asked, in milliseconds.
    pub age_ms: u64,
}

/// Producers whose newest samples are equally old.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Aged {
    pub age_s: u64,
    #[serde(with = "counted")]
    pub producers: NameSet,
}

/// Whether a daemon works. In JSON always an object, such as `{"is": "down", "reason": "…"}`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "snake_case")]
pub enum DaemonState {
    /// Nothing has been heard of it yet.
    #[default]
    Unknown,
    Up,
    /// The aggregator has come back, and gets its work when it has stayed up for so many seconds more.
    Returning {
        in_s: u64,
    },
    Down {
        reason: String,
    },
}

/// An aggregator that is to have no work.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Drained {
    /// Since when, and what an operator has said.
    #[serde(flatten)]
    pub terms: Exemption,
    /// Whether the configuration says so; else `maestro_ctrl drain` has said it.
    pub is_configured: bool,
    /// It cannot store, and another one of its group can.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_unable: bool,
    /// How many producers it has yet to hand over.
    pub left: usize,
}

/// Producers that are not collected.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Uncollected {
    pub why: Why,
    /// A more specific cause and its fix, as sentences; empty if only `why` is known.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub cause: String,
    /// The fixed identifier of `cause`, for the key of the condition. Releases without it use `cause` itself.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub cause_key: String,
    /// An operator has taken their samplers out of service.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_out_of_service: bool,
    /// The group has just started, and nothing has come of them yet.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_first: bool,
    /// The aggregator that should collect them; `None` if none is there to do so.
    pub aggregator: Option<Name>,
    /// Since when the first of them has not been collected, in milliseconds since the epoch.
    pub since_ms: u64,
    #[serde(with = "counted")]
    pub producers: NameSet,
}

/// Why producers are not collected. In JSON always an object, such as `{"is": "stale"}`.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "snake_case")]
pub enum Why {
    #[default]
    NotPlanned,
    /// The instance of maestro that looks after the group does not tell: they may well be collected.
    Unknown,
    NoAggregator,
    /// The aggregator has fallen silent together with others. Maestro may only be cut off from it, but nothing shows
    /// that it still collects.
    AggregatorSilent,
    DaemonDown {
        reason: String,
    },
    NotConnected,
    NoSets,
    NotReady,
    /// The aggregator has their metric sets, and the newest sample is older than it should be.
    Stale,
}

impl Why {
    /// Whether the daemons are down or out of reach. Of daemons that maestro does not talk to, only their aggregator
    /// can tell, and it has no connection in both cases.
    pub(super) fn is_out_of_reach(&self) -> bool {
        matches!(self, Why::DaemonDown { .. } | Why::NotConnected)
    }
}

impl fmt::Display for Why {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Why::NotPlanned => "maestro has not assigned an aggregator yet",
            Why::Unknown => "the maestro instance for its group is not responding",
            Why::NoAggregator => "no aggregator of the group is up",
            Why::AggregatorSilent => "its aggregator is unresponsive, so collection cannot be confirmed",
            Why::DaemonDown { reason } => return write!(f, "the source is down ({reason})"),
            Why::NotConnected => "the aggregator is not connected",
            Why::NoSets => "connected, but the daemon has no metric sets",
            Why::NotReady => "the aggregator has not looked up the metric sets yet",
            Why::Stale => "connected, but no new samples arrive",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scripts_find_the_same_fields_whatever_the_state() {
        for (state, is, reason) in
            [(DaemonState::Up, "up", None), (DaemonState::Down { reason: "no route".into() }, "down", Some("no route"))]
        {
            let aggregator = Aggregator { load_bytes_per_s: Some(1.5), ..Aggregator::new("agg-1".into(), state) };
            let json = serde_json::to_value(&aggregator).unwrap();
            assert_eq!((json["state"]["is"].as_str(), json["state"]["reason"].as_str()), (Some(is), reason));
            assert_eq!(json["load_bytes_per_s"], 1.5);
            assert_eq!(serde_json::from_value::<Aggregator>(json).unwrap(), aggregator);
        }
    }
}
