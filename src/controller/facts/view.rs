//! The view of a daemon: the part of its state on which decisions about other daemons may depend.
//!
//! Only a daemon's reconciler writes its view. For a daemon of another maestro instance, the view is what that instance
//! publishes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::contact::Contact;
use super::responsiveness::Responsiveness;
use crate::controller::facts::refusing_policies::RefusingPolicies;
use crate::ldmsd::Observation;
use crate::ldmsd::status::SetMemory;
use crate::placement::{Load, Weight};
use crate::report::DerivedContainer;
use crate::report::DownReason;
use crate::report::status::Subscribed;
use crate::util::time::timestamp;
use crate::util::{MonoTime, Name, NameSet, WallTime};

/// The development branch is never queried for the store statistics of more sets, which take it 0.1 ms per set.
pub(crate) const MAX_SETS_FOR_STORE_QUERY: usize = 3_000;
/// A fetch is stuck when this number of consecutive polls have seen it in progress.
const PRODUCER_STUCK_AFTER_POLLS: u32 = 2;

#[derive(Debug, Default)]
pub(crate) struct DaemonView {
    pub(crate) contact: Contact,
    /// When the daemon last went down or came up; `None` for a daemon that has been up since maestro first connected.
    pub(crate) since: Option<MonoTime>,
    /// Since when the daemon has been down, for operators. Unlike `since`, it outlasts this process, and no decision
    /// depends on it. While `contact` is unknown, it is the outage from the checkpoint.
    pub(crate) outage: Option<Outage>,
    /// Why the latest attempt to connect has failed. `source` keeps the reason of an aggregator that hung and then exited.
    pub(crate) latest_error: Option<DownReason>,
    /// The time up to which the stores had served all ticks for this aggregator's sets, at its latest failure; `None` if
    /// that is in doubt ([`crate::controller::first_fetch::served_ticks`]).
    pub(crate) served_until: Option<WallTime>,
    /// The aggregator has responded to the first probe of a new connection, and its first query is under way.
    pub(crate) is_being_queried: bool,
    pub(crate) responsiveness: Responsiveness,
    /// The daemon matched its desired state when they were last compared.
    pub(crate) in_sync: bool,
    /// The daemon has not been sent all changes since its configuration, its assignment or its connection last changed. Only for
    /// the status.
    pub(crate) is_outdated: bool,
    /// The daemon runs LDMS 4.4.
    pub(crate) is_v44: bool,
    pub(crate) source: SourceView,
    /// The configured storage policies that were not running when the daemon last had all its changes, and since when.
    pub(crate) idle_policies: BTreeMap<Name, MonoTime>,
    pub(crate) refusing_policies: RefusingPolicies,
    /// The aggregator's updaters have ceased to start fetches, and it has got no new sample since.
    pub(crate) is_stalled: bool,
    /// The producers that the daemon has started, and those that have advertised themselves to it.
    pub(crate) producers: BTreeMap<Name, ProducerView>,
    /// The message counts of the subscriptions at the last survey, for the status. No decision depends on it.
    pub(crate) subscriptions: Vec<Subscribed>,
    /// The memory for metric sets at the last survey, for the status.
    pub(crate) set_memory: Option<SetMemory>,
    /// The derived containers at the last survey, for the status.
    pub(crate) containers: Vec<DerivedContainer>,
}

impl DaemonView {
    /// Returns the view of a daemon of another maestro instance.
    pub(crate) fn remote(source: SourceView) -> DaemonView {
        let contact = source.down.as_ref().map_or(Contact::Responding, |reason| Contact::lost(reason, None));
        DaemonView { contact, source, ..DaemonView::default() }
    }

    pub(crate) fn is_silent(&self) -> bool {
        self.contact.silence().is_some()
    }

    /// Returns the storage policies for which the daemon stores nothing.
    pub(crate) fn failing_policies(&self) -> impl Iterator<Item = &Name> {
        self.idle_policies.keys().chain(self.refusing_policies.names())
    }

    /// Counts the metric sets that the started producers offer.
    pub(crate) fn offered_sets(&self) -> usize {
        self.producers.values().map(|producer| producer.offered).sum()
    }
}

/// When a daemon went down. It is stored in the checkpoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outage {
    /// When the daemon went down, in milliseconds since the Unix epoch.
    pub since_ms: u64,
    /// `since_ms` is not when the daemon failed: it was down at the first attempt to connect, or is in a crash loop.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_older: bool,
}

/// The part of a daemon's view on which its peers depend. maestro instances publish it to each other through etcd.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceView {
    /// Why the daemon is down; `None` while it is up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub down: Option<DownReason>,
    /// The daemon has reached its desired state since it came up, apart from changes that it refuses.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_configured: bool,
    /// The daemon responds, but maestro cannot read its state.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_unreadable: bool,
    /// When the daemon's stream or message service was last enabled, if aggregators may already have connected without
    /// it.
    #[serde(rename = "services_since_us", default, with = "timestamp", skip_serializing_if = "Option::is_none")]
    pub services_since: Option<WallTime>,
    /// When this aggregator last started listening for daemons that advertise themselves as its producers.
    #[serde(rename = "listening_since_us", default, with = "timestamp", skip_serializing_if = "Option::is_none")]
    pub listening_since: Option<WallTime>,
    /// When the daemon's host was last found to have lost an IP address.
    #[serde(rename = "moved_us", default, with = "timestamp", skip_serializing_if = "Option::is_none")]
    pub moved_at: Option<WallTime>,
    /// The weights of the daemon's metric sets, if groups are balanced by weight.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sets: Option<SetsView>,
    /// The daemons that have advertised themselves to this aggregator, and to which it has no connection now.
    #[serde(rename = "unheard", default, skip_serializing_if = "BTreeSet::is_empty")]
    pub disconnected_advertisers: NameSet,
    /// That list may be out of date, because the maestro instance is overloaded.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_lagging: bool,
    /// The endpoints, as `host:port`, of the aggregators in this listening aggregator's group. They include the removed
    /// aggregators that are still handing over.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub group_endpoints: BTreeSet<String>,
    /// Whether this listening aggregator runs LDMS 4.4; `None` while that is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub listens_as_v44: Option<bool>,
}

/// The state that a listening aggregator publishes for the daemons that advertise themselves to it. [`SourceView`]
/// describes the fields.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Reception {
    pub(crate) disconnected_advertisers: NameSet,
    pub(crate) is_lagging: bool,
    pub(crate) group_endpoints: BTreeSet<String>,
    pub(crate) listens_as_v44: Option<bool>,
}

impl Reception {
    pub(crate) fn in_view(source: &SourceView) -> Reception {
        let SourceView { disconnected_advertisers, is_lagging, group_endpoints, listens_as_v44, .. } = source.clone();
        Reception { disconnected_advertisers, is_lagging, group_endpoints, listens_as_v44 }
    }
}

/// What has happened to a daemon of another maestro instance between two publications of its [`SourceView`].
#[derive(Debug)]
pub(crate) struct SourceChanges {
    /// When the daemon's host lost an IP address, if the previous publication did not show that.
    pub(crate) moved_at: Option<WallTime>,
    pub(crate) has_enabled_services: bool,
    pub(crate) has_begun_listening: bool,
    pub(crate) has_returned: bool,
}

impl SourceView {
    /// Compares two publications. The services in a first publication do not count as new, because their time may be
    /// old.
    pub(crate) fn changes_since(&self, previous: Option<&SourceView>) -> SourceChanges {
        let has_moved = self.moved_at > previous.and_then(|previous| previous.moved_at);
        SourceChanges {
            moved_at: if has_moved { self.moved_at } else { None },
            has_enabled_services: previous.is_some_and(|previous| previous.services_since < self.services_since),
            has_begun_listening: previous.is_some_and(|previous| previous.listening_since < self.listening_since),
            has_returned: self.down.is_none() && previous.is_some_and(|previous| previous.down.is_some()),
        }
    }
}

/// The weights of a sampler's metric sets.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetsView {
    /// The total of all sets.
    pub load: Load,
    /// The schema and the weight of each set, by name. Empty if the sampler belongs to another maestro instance, which
    /// cannot publish that many sets.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub each: BTreeMap<String, (String, Weight)>,
}

impl SetsView {
    /// Returns whether the weights of the individual sets are known.
    pub(crate) fn is_listed(&self) -> bool {
        self.each.len() == self.load.sets
    }

    /// Returns the weight of a set, or the mean weight if the sets are not listed.
    pub(crate) fn weight_of(&self, set: &str) -> Option<Weight> {
        if self.is_listed() { Some(self.each.get(set)?.1) } else { Some(self.load.weight.scaled(1, self.load.sets)) }
    }

    /// Returns the total load of the sets that are keys of `sets`.
    pub(crate) fn load_of(&self, sets: &BTreeMap<String, String>) -> Load {
        sets.keys().filter_map(|set| self.weight_of(set)).map(Load::of).fold(Load::default(), Load::and)
    }
}

/// One producer on one aggregator.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct ProducerView {
    pub(crate) is_started: bool,
    pub(crate) is_connected: bool,
    /// When `is_connected` last changed; `None` if the producer has never been connected.
    pub(crate) connection_since: Option<MonoTime>,
    /// How long the connection had lasted, if the producer has lost one.
    pub(crate) was_connected_for: Option<Duration>,
    /// Since when [`Self::is_advertising`] has held.
    pub(crate) advertising_since: Option<MonoTime>,
    /// When [`Self::is_advertising`] has ceased to hold; `None` while it holds, or if it never has.
    pub(crate) advertised_until: Option<MonoTime>,
    /// The producer is not configured, but has advertised itself.
    pub(crate) is_advertised: bool,
    /// The producer has advertised itself, and is waiting to be started.
    pub(crate) is_waiting: bool,
    /// The producer is started, but none of its sets is ready and no updater includes it.
    pub(crate) is_idle: bool,
    /// The producer has advertised itself, and a later report showed a permanent updater that does not list it.
    pub(crate) is_left_out: bool,
    /// The number of sets that the producer offers.
    pub(crate) offered: usize,
    /// The number of sets that are ready to be fetched.
    pub(crate) ready: usize,
    /// Since when no set has been ready or, if `ready` is above 0, at least one.
    pub(crate) readiness_since: MonoTime,
    /// Since when at least `ready` sets have been ready without interruption.
    pub(crate) ready_since: MonoTime,
    /// When the aggregator last reported this producer; `None` if the only report may predate the latest commands.
    pub(crate) seen_at: Option<MonoTime>,
    /// When the latest temporary updater for this producer had done its job.
    pub(crate) boosted_until: Option<MonoTime>,
    pub(crate) flow: Flow,
}

/// Whether new samples of a producer are arriving on an aggregator ([`crate::controller::data_health::sample_flow`]).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Flow {
    /// The aggregator has fetched a new sample after this time; `None` if no new sample has been seen.
    pub(crate) fetched_after: Option<MonoTime>,
    /// When a probe or a survey last included the producer.
    pub(crate) polled_at: Option<MonoTime>,
    /// When the newest sample was first seen.
    pub(crate) since: MonoTime,
    /// The age of the newest sample at the last poll; `None` without a sample.
    pub(crate) age: Option<Duration>,
    /// The timing of the fastest set that represents the producer in probes; `None` if it is unknown.
    pub(crate) timing: Option<SetTiming>,
    /// A newer sample should have arrived.
    pub(crate) is_late: bool,
    /// When any of the producer's sets last changed, or was first seen.
    pub(crate) changed_at: MonoTime,
    /// When the next sample after `changed_at` should have arrived.
    pub(crate) overdue_at: Option<MonoTime>,
    /// A survey has shown that none of the producer's sets got the sample that was due.
    pub(crate) stands_still: bool,
    /// The next poll may show that samples have stopped, or have resumed.
    pub(crate) is_suspect: bool,
    /// Since when each poll has seen a fetch in progress.
    pub(crate) pending_since: Option<MonoTime>,
    /// The number of consecutive polls that have seen the same fetch in progress, although a fetch takes milliseconds.
    /// While the newest sample is fresh, the first three polls do not count.
    pub(crate) stuck_polls: u32,
}

/// How often the samples of a metric set reach a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SetTiming {
    /// The usual time between two arrivals: the longest interval on the way.
    pub(crate) interval: Duration,
    /// The longest time between two arrivals: the sum of the intervals on the way.
    pub(crate) at_most: Duration,
}

/// How far an aggregator is in collecting a producer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CollectionState {
    /// The producer is not started.
    Stopped,
    /// The producer is started, but no updater includes it.
    StandsBy,
    Connecting,
    /// The producer is connected, and offers no metric sets.
    NoSets,
    /// None of the producer's sets can be fetched yet.
    NotReady,
    /// New samples are arriving, as far as is known.
    Fresh,
    /// A new sample is overdue.
    Late,
    /// A fetch hangs, because the producer hangs or the connection is dead. One more poll sets `is_confirmed`.
    /// Disconnecting needs that confirmation, because disconnecting a healthy producer can crash a storing aggregator.
    Stuck {
        is_confirmed: bool,
    },
}

impl CollectionState {
    /// Returns whether the producer offers metric sets that should be collected.
    pub(crate) fn has_sets(self) -> bool {
        self == CollectionState::NotReady || self.is_ready()
    }

    /// Returns whether at least one set of the producer can be fetched.
    pub(crate) fn is_ready(self) -> bool {
        matches!(self, CollectionState::Fresh | CollectionState::Late | CollectionState::Stuck { .. })
    }
}

impl ProducerView {
    /// Returns whether the daemon of an advertised producer is connected to the aggregator.
    pub(crate) fn is_advertising(&self) -> bool {
        self.is_advertised && (self.is_connected || self.is_waiting)
    }

    /// Returns whether a fetch hangs, and the connection delivers no other set either.
    pub(crate) fn is_dead(&self) -> bool {
        self.flow.stands_still && self.state() == (CollectionState::Stuck { is_confirmed: true })
    }

    pub(crate) fn state(&self) -> CollectionState {
        if !self.is_started {
            CollectionState::Stopped
        } else if self.is_idle {
            CollectionState::StandsBy
        } else if !self.is_connected {
            CollectionState::Connecting
        } else if self.offered == 0 {
            CollectionState::NoSets
        } else if self.ready == 0 {
            CollectionState::NotReady
        } else if self.flow.stuck_polls >= PRODUCER_STUCK_AFTER_POLLS {
            CollectionState::Stuck { is_confirmed: self.flow.stuck_polls > PRODUCER_STUCK_AFTER_POLLS }
        } else if self.flow.is_late {
            CollectionState::Late
        } else {
            CollectionState::Fresh
        }
    }
}

/// Counts the metric sets that all producers offer to an aggregator.
pub(crate) fn offered_sets(observed: &Observation) -> usize {
    observed.producers.values().map(|producer| producer.sets.len()).sum()
}

/// Returns whether an aggregator reports for each metric set whether it reaches a store.
pub(crate) fn reports_stores_by_set(observed: &Observation) -> bool {
    observed.build.has_store_statistics_by_set() && offered_sets(observed) <= MAX_SETS_FOR_STORE_QUERY
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn source_view_keeps_its_published_form() {
        let json = r#"{"services_since_us":7,"moved_us":9,"unheard":["node-1"]}"#;
        let source: SourceView = serde_json::from_str(json).unwrap();
        assert_eq!(source.moved_at, Some(WallTime::from_micros(9)));
        assert_eq!(serde_json::to_string(&source).unwrap(), json);
        assert_eq!(serde_json::from_str::<SourceView>(r#"{"moved_us":0}"#).unwrap(), SourceView::default());
    }
}
