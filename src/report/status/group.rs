//! The status of aggregator groups, of their aggregators, and of the producers that they are not collecting.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::hold::Hold;
use super::{Status, Subscribed};
use crate::config::model::Exemption;
use crate::placement::Readiness;
use crate::report::Moving;
use crate::report::StatusReason;
use crate::report::catalog::collection::CollectionObstacle;
use crate::report::{DerivedContainer, MemoryUse};
use crate::util::{Name, NameSet, serde_hostlist};

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Group {
    /// The hostlist of the group's aggregators, as written in the configuration.
    pub name: Name,
    /// 1 for a group that collects from samplers only, 2 for one that collects from such a group, and so on.
    pub level: u32,
    /// Whether maestro has assigned the producers since it started. Until then, the aggregators keep running unchanged,
    /// and their producers are unknown.
    pub is_placed: bool,
    /// The number of producers that the group must collect.
    pub producers: usize,
    pub aggregators: Vec<Aggregator>,
    /// The producers that are not collected now, and why.
    pub uncollected: Vec<Uncollected>,
    pub moving: Vec<Moving>,
    /// The producers that stay on their aggregator for some minutes, because the target of their handover could not
    /// collect them.
    #[serde(default, with = "serde_hostlist", skip_serializing_if = "serde_hostlist::is_empty")]
    pub pinned: NameSet,
    /// The producers whose samples do not get through their current aggregator, so that maestro does not balance them.
    #[serde(default, with = "serde_hostlist", skip_serializing_if = "serde_hostlist::is_empty")]
    pub unreached: NameSet,
    /// The undrained aggregators whose `unreached` producers maestro is trying on other members.
    #[serde(default, with = "serde_hostlist", skip_serializing_if = "serde_hostlist::is_empty")]
    pub under_test: NameSet,
    /// The aggregators that are up, and to which a downstream aggregator is not connected.
    #[serde(default, with = "serde_hostlist", skip_serializing_if = "serde_hostlist::is_empty")]
    pub disconnected: NameSet,
    /// The aggregators that get no producers, because a storage policy works on another member but not on them.
    #[serde(default, with = "serde_hostlist", skip_serializing_if = "serde_hostlist::is_empty")]
    pub lacking_policies: NameSet,
    /// The paused downstream aggregators for which handovers in the group are waiting.
    #[serde(default, with = "serde_hostlist", skip_serializing_if = "serde_hostlist::is_empty")]
    pub awaited_pauses: NameSet,
    /// The other aggregators for which moves in the group are waiting, without a time limit.
    #[serde(default, with = "serde_hostlist", skip_serializing_if = "serde_hostlist::is_empty")]
    pub blocked_by: NameSet,
    /// The producers that both their aggregator and a paused one are collecting.
    #[serde(default, with = "serde_hostlist", skip_serializing_if = "serde_hostlist::is_empty")]
    pub collected_twice: NameSet,
    /// The slow or unresponsive aggregators that may still store what others have taken over.
    #[serde(default, with = "serde_hostlist", skip_serializing_if = "serde_hostlist::is_empty")]
    pub unstopped: NameSet,
    /// The storing aggregators that keep falling silent for longer than an interval.
    #[serde(default, with = "serde_hostlist", skip_serializing_if = "serde_hostlist::is_empty")]
    pub slow_stores: NameSet,
    /// Set by [`Status::join`].
    #[serde(default, skip_serializing_if = "Sick::is_empty")]
    pub sick: Sick,
    /// The age of each producer's newest sample. Only used between instances: [`Status::join`] moves it to
    /// [`Status::ages`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ages: Vec<AgeBucket>,
    #[serde(with = "serde_hostlist")]
    pub stores: NameSet,
    /// Whether the group has stores. No ldmsd reports the rows that they write.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stores_unseen: bool,
    /// Whether a store of the group sends its rows to a server, so that their delivery cannot be verified.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub sends_rows: bool,
    /// The producer name of each daemon that has advertised itself to the group.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub advertised: BTreeMap<Name, Name>,
}

impl Group {
    /// Creates a group with defaults for all other fields.
    pub fn new(name: Name, level: u32, aggregators: Vec<Aggregator>) -> Group {
        Group { name, level, aggregators, ..Group::default() }
    }

    /// Returns whether maestro has yet to assign the producers. If all aggregators are down, there is nothing to
    /// assign.
    pub(crate) fn awaits_plan(&self) -> bool {
        !self.is_placed && !self.aggregators.iter().all(Aggregator::is_down)
    }

    /// Counts the uncollected producers in the entries that match a predicate.
    pub(super) fn count_uncollected(&self, matches: impl Fn(&Uncollected) -> bool) -> usize {
        self.uncollected.iter().filter(|entry| matches(entry)).map(|entry| entry.producers.len()).sum()
    }

    /// Returns the aggregator to which a producer is assigned.
    pub(super) fn owner_of(&self, producer: &Name) -> Option<&Aggregator> {
        self.aggregators.iter().find(|aggregator| aggregator.producers.contains(producer))
    }

    /// Returns the entry that says why and since when a producer is not collected.
    pub(super) fn uncollected(&self, producer: &Name) -> Option<&Uncollected> {
        self.uncollected.iter().find(|entry| entry.producers.contains(producer))
    }
}

impl Status {
    /// Returns the readiness of a member of `group`. A pause of all daemons does not count, because it disables every
    /// move and is reported separately.
    pub(crate) fn readiness(&self, group: &Group, aggregator: &Aggregator) -> Readiness {
        Readiness {
            is_down: aggregator.is_down(),
            is_paused: self.paused.iter().any(|pause| pause.daemons.contains(&aggregator.name)),
            // The status lists an unresponsive aggregator as down.
            is_unresponsive: false,
            cannot_store: aggregator.drained.as_ref().is_some_and(|drain| drain.is_unable),
            lacks_policies: group.lacking_policies.contains(&aggregator.name),
            is_disconnected: group.disconnected.contains(&aggregator.name),
            is_returning: matches!(aggregator.state, DaemonState::Returning { .. }),
            is_drained: aggregator.drained.is_some(),
        }
    }
}

impl Group {
    /// Returns what to append to the names of the group's storage policies, if maestro cannot verify that they store.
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
    /// When `state` last changed, in milliseconds since the epoch; `None` if it has not changed since maestro started.
    pub since_ms: Option<u64>,
    /// Set if the aggregator is drained.
    pub drained: Option<Drained>,
    /// The aggregator's weight, as a percentage of what it would get if the group's load were divided equally.
    pub weight_percent: u32,
    /// The producers that the aggregator collects, or is about to collect.
    #[serde(with = "serde_hostlist")]
    pub producers: NameSet,
    /// The number of metric sets that the aggregator has from these producers.
    pub sets: usize,
    /// `None` unless the aggregator is up and has reported it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub set_memory: Option<MemoryUse>,
    /// The data rate of these sets, if the group is balanced by data rate.
    pub load_bytes_per_s: Option<f64>,
    /// The newest sample on the aggregator.
    pub newest: Option<Newest>,
    /// The producer whose newest sample is the oldest.
    pub stalest: Option<Newest>,
    /// The aggregator's subscriptions, with their message counts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub subscriptions: Vec<Subscribed>,
    /// The derived containers that get rows.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub containers: Vec<DerivedContainer>,
}

impl Aggregator {
    /// Returns whether the aggregator counts as down only because it does not respond.
    pub(crate) fn may_be_busy(&self) -> bool {
        matches!(&self.state, DaemonState::Down { reason } if reason.is_silent)
    }

    /// Creates an aggregator without producers, with defaults for all other fields.
    pub fn new(name: Name, state: DaemonState) -> Aggregator {
        Aggregator {
            name,
            state,
            since_ms: None,
            drained: None,
            weight_percent: 100,
            producers: NameSet::default(),
            sets: 0,
            set_memory: None,
            load_bytes_per_s: None,
            newest: None,
            stalest: None,
            subscriptions: Vec::new(),
            containers: Vec::new(),
        }
    }

    pub(crate) fn is_down(&self) -> bool {
        matches!(self.state, DaemonState::Down { .. })
    }
}

/// The newest sample of a producer.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Newest {
    pub producer: Name,
    /// The age of the sample when the aggregator was queried, in milliseconds.
    pub age_ms: u64,
}

/// Producers whose newest samples are equally old.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct AgeBucket {
    pub age_s: u64,
    #[serde(with = "serde_hostlist")]
    pub producers: NameSet,
}

/// The state of a daemon. In JSON always an object, such as `{"is": "down", "reason": "…"}`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "snake_case")]
pub enum DaemonState {
    /// maestro has no information about the daemon yet.
    #[default]
    Unknown,
    Up,
    /// The aggregator is up again, and gets its producers back if it stays up for another `in_s` seconds.
    Returning {
        in_s: u64,
    },
    Down {
        #[serde(flatten)]
        reason: StatusReason,
    },
}

/// The drain of an aggregator, which hands its producers to the rest of its group.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Drained {
    /// The start, end, author and reason of the drain.
    #[serde(flatten)]
    pub terms: Exemption,
    /// Whether the configuration specifies the drain, as opposed to `maestro_ctrl drain`.
    pub is_configured: bool,
    /// Whether maestro has drained the aggregator because it cannot store while another one in its group can.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_unable: bool,
    /// Whether the only cause of that is that the store could not keep up.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_too_slow: bool,
    /// Whether the cause is that the store wrote almost nothing of its CSV rows.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub wrote_nothing: bool,
    /// The number of producers that remain to be handed over.
    pub left: usize,
    /// Why they have not been handed over yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waits_for: Option<Hold>,
}

impl Drained {
    /// Returns what a store did, if only a trial can end its drain.
    pub(crate) fn rest_cause(&self) -> Option<&'static str> {
        self.is_too_slow.then_some("was too slow").or(self.wrote_nothing.then_some("wrote almost nothing"))
    }
}

/// The undrained samplers of a group that keep restarting, or have a plugin that is hung, blocked or stopped.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Sick {
    #[serde(with = "serde_hostlist")]
    pub samplers: NameSet,
    /// Their names in the group.
    #[serde(with = "serde_hostlist")]
    pub producers: NameSet,
}

impl Sick {
    pub(super) fn is_empty(&self) -> bool {
        self.samplers.is_empty()
    }
}

/// Producers that are not collected.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Uncollected {
    pub why: UncollectedReason,
    /// A more specific cause and its fix, as sentences; empty if only `why` is known.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub cause: String,
    /// The name of the [`CollectionObstacle`] that `cause` explains.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub cause_key: String,
    /// Whether an operator has drained the samplers of these producers.
    #[serde(rename = "is_out_of_service", default, skip_serializing_if = "std::ops::Not::not")]
    pub is_drained: bool,
    /// Whether the group has just started, and is still waiting for the first samples of these producers.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_first: bool,
    /// The aggregator that should collect the producers; `None` if no aggregator is available.
    pub aggregator: Option<Name>,
    /// When the first of the producers stopped being collected, in milliseconds since the epoch.
    pub since_ms: u64,
    #[serde(with = "serde_hostlist")]
    pub producers: NameSet,
}

impl Uncollected {
    pub(crate) fn set_cause(&mut self, obstacle: &CollectionObstacle) {
        (self.cause, self.cause_key) = (obstacle.explain(), obstacle.name().to_owned());
    }

    /// Returns the obstacle that `cause` explains. Only those on which notifications depend get their type back.
    pub(super) fn obstacle(&self) -> Option<CollectionObstacle> {
        let known = CollectionObstacle::PLUGIN_SYMPTOMS.into_iter().find(|obstacle| obstacle.name() == self.cause_key);
        (!self.cause.is_empty()).then(|| known.unwrap_or_else(|| CollectionObstacle::Published(self.cause.clone())))
    }
}

/// Why producers are not collected. In JSON always an object, such as `{"is": "stale"}`.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "snake_case")]
pub enum UncollectedReason {
    #[default]
    NotPlanned,
    /// The maestro instance that manages the group has not reported on it, or has not reached its aggregators yet. The
    /// producers may still be collected.
    Unknown,
    NoAggregator,
    /// The aggregator became unresponsive together with others. The cause may be a network partition that affects only
    /// maestro, but nothing confirms that the aggregator still collects.
    AggregatorSilent,
    DaemonDown {
        #[serde(flatten)]
        reason: StatusReason,
    },
    NotConnected,
    NoSets,
    NotReady,
    /// The aggregator has the metric sets, but their newest sample is overdue.
    Stale,
}

impl UncollectedReason {
    /// Returns whether the daemons are down or unreachable. For a daemon that maestro does not manage, the two cases
    /// look the same: its aggregator has no connection.
    pub(crate) fn is_out_of_reach(&self) -> bool {
        matches!(self, UncollectedReason::DaemonDown { .. } | UncollectedReason::NotConnected)
    }
}

impl fmt::Display for UncollectedReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            UncollectedReason::NotPlanned => "maestro has not assigned an aggregator yet",
            UncollectedReason::Unknown => "the state of its group is unknown",
            UncollectedReason::NoAggregator => "no aggregator of the group is up",
            UncollectedReason::AggregatorSilent => "its aggregator is unresponsive, so collection cannot be confirmed",
            UncollectedReason::DaemonDown { reason } => return write!(f, "the source is down ({reason})"),
            UncollectedReason::NotConnected => "the aggregator is not connected",
            UncollectedReason::NoSets => "connected, but the daemon has no metric sets",
            UncollectedReason::NotReady => "the aggregator has not looked up the metric sets yet",
            UncollectedReason::Stale => "connected, but no new samples arrive",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn aggregator_json_has_the_same_fields_in_every_state() {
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
