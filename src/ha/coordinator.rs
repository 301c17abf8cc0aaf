//! Decides the role of this instance, which daemons it manages, and what it publishes to its peers.

use std::collections::BTreeSet;
use std::mem::Discriminant;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::reachability::Reachability;
use super::role::{Role, eligible_members, role};
use super::shard::daemons_of;
use crate::config::model::{Cluster, Relations};
use crate::config_store::{Absence, LiveMember};
use crate::controller::{Bulletin, CheckpointEntries, Event, Shard};
use crate::report::EventRecorder;
use crate::report::catalog::instances::mismatch_id;
use crate::util::Name;

/// A snapshot of which maestro instances are registered in etcd.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Liveness {
    /// The etcd revision since which this instance has been alive without interruption; 0 while it is not alive.
    pub since_revision: i64,
    pub live: Vec<LiveMember>,
    /// Why this instance's registration may have lapsed, or `None` while it is certainly valid.
    pub doubt: Option<Absence>,
}

/// The record that a maestro instance publishes about itself in etcd.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberRecord {
    /// The maestro instance is isolated: it reaches none of its daemons.
    pub blind: bool,
    pub members: Vec<Name>,
    /// The options that must be the same for all members, as they are written on a command line.
    pub options: String,
    /// Always true, and never read. maestro 0.11.0 cannot parse a record without it.
    #[serde(default)]
    pub follows_advertisers: bool,
}

/// The actions that the caller must perform after [`Coordinator::review`].
#[derive(Debug)]
pub struct CoordinatorActions {
    /// Events that the controller must handle before any other.
    pub events: Vec<Event>,
    /// The record about this maestro instance to publish in etcd, under its current registration.
    pub statement: Option<MemberRecord>,
    /// Replaces any earlier read of the checkpoint that has not ended.
    pub arrivals: Option<Arrivals>,
}

/// Newly assigned daemons, whose checkpoint must be read and passed to [`Coordinator::adopt_checkpoint`].
#[derive(Debug)]
pub struct Arrivals {
    pub daemons: BTreeSet<Name>,
    /// How long to wait before the read.
    pub delay: Duration,
}

/// How long an instance that has joined waits for its daemons. Their previous owners are alive, and need this time to
/// write their last batch of checkpoint entries. Instances that start together also find each other meanwhile, so that
/// no daemon changes its owner while it is being configured.
pub const JOIN_DELAY: Duration = Duration::from_millis(1500);

/// The number of consecutive successful probes after which a maestro instance counts as reaching its daemons again.
const REQUIRED_PROBE_SUCCESSES: u32 = 3;

/// The interval between two connection probes by a maestro instance that reaches none of its daemons.
pub const PROBE_INTERVAL: Duration = Duration::from_secs(2);

/// Tracks the role and the daemons of this instance among its peers.
#[derive(Debug)]
pub struct Coordinator {
    /// All members in natural order, so that every member has the same list regardless of the order in its etcd.yaml.
    pub(super) members: Vec<Name>,
    pub(super) me: Name,
    options: String,
    pub(super) cluster: Arc<Cluster>,
    relations: Relations,
    pub(super) role: Role,
    pub(super) daemons: BTreeSet<Name>,
    /// The [`Liveness::since_revision`] to which this role and these daemons belong.
    since_revision: i64,
    /// The daemons that this instance should manage.
    shard: BTreeSet<Name>,
    /// The members among which the daemons were last split, under the current registration.
    eligible: Vec<Name>,
    is_shard_outdated: bool,
    /// Whether this instance has a new registration, and has not received its daemons yet.
    is_joining: bool,
    /// Whether the checkpoint of newly assigned daemons must be read before this instance manages them.
    needs_checkpoint: bool,
    pub(super) reachability: Reachability,
    /// The number of consecutive successful connection probes of the daemons that this instance could not reach.
    probe_successes: u32,
    /// The last published record, with the revision of the registration under which it was published.
    published: Option<(i64, MemberRecord)>,
    /// The members whose record in etcd says that they are isolated. This instance is included only once its record is
    /// visible there, because only then do the others take over its daemons.
    pub(super) blind: BTreeSet<Name>,
    pub(super) recorder: EventRecorder,
    pub(super) logged: LoggedState,
}

/// The last logged state of this instance and its peers, so that only changes are logged.
#[derive(Debug, Default)]
pub(super) struct LoggedState {
    /// `None` until the first role is logged.
    pub(super) role: Option<Role>,
    pub(super) live: BTreeSet<Name>,
    /// The variant of [`Liveness::doubt`]. Its text may differ with each attempt to reach etcd.
    pub(super) doubt: Option<Discriminant<Absence>>,
    pub(super) is_isolated: bool,
}

impl Coordinator {
    /// Creates the coordinator for member `me`. `options` are the command-line options that all members must share.
    pub fn new(mut members: Vec<Name>, me: Name, options: String, recorder: EventRecorder) -> Coordinator {
        members.sort();
        Coordinator {
            members,
            me,
            options,
            cluster: Arc::default(),
            relations: Relations::default(),
            role: Role::Suspended,
            daemons: BTreeSet::new(),
            since_revision: 0,
            shard: BTreeSet::new(),
            eligible: Vec::new(),
            is_shard_outdated: true,
            is_joining: false,
            needs_checkpoint: false,
            reachability: Reachability::default(),
            probe_successes: 0,
            published: None,
            blind: BTreeSet::new(),
            recorder,
            logged: LoggedState::default(),
        }
    }

    pub(crate) fn me(&self) -> &Name {
        &self.me
    }

    /// Returns the event that gives the controller this instance's daemons and whether it is suspended. An instance
    /// starts suspended.
    pub fn shard_event(&self) -> Event {
        Event::Sharded(Shard { daemons: Some(self.daemons.clone()), is_suspended: self.role == Role::Suspended })
    }

    /// Returns the [`Liveness::since_revision`] under which this instance may send changes; `None` while it is suspended.
    pub fn active_revision(&self) -> Option<i64> {
        (self.role != Role::Suspended).then_some(self.since_revision)
    }

    /// Sets a new configuration, which the controller must already have.
    pub fn configure(&mut self, cluster: &Arc<Cluster>) {
        self.cluster = Arc::clone(cluster);
        self.relations = Relations::of(cluster);
        self.is_shard_outdated = true;
        self.reachability.retain_configured(|daemon| cluster.daemons.contains_key(daemon));
    }

    /// Records what an event for the controller shows about the reach of this instance.
    pub fn on_event(&mut self, event: &Event) {
        match event {
            Event::Daemon { daemon, event } => self.reachability.on_report(daemon, event),
            Event::Exempted(exemptions) => self.reachability.set_drained(exemptions.drained.keys().cloned().collect()),
            Event::Published { bulletin: Bulletin::Cohort { cohort: Some(cohort), .. }, .. } => {
                self.reachability.on_peer_report(&cohort.daemons, cohort.is_up());
            }
            _ => {}
        }
    }

    /// Records the result of probing an address from [`Coordinator::probe_targets`].
    pub fn on_probe_result(&mut self, is_reached: bool) {
        self.probe_successes = if is_reached { self.probe_successes + 1 } else { 0 };
        if self.probe_successes == REQUIRED_PROBE_SUCCESSES {
            self.probe_successes = 0;
            self.reachability.end_isolation();
        }
    }

    /// Returns the addresses of the daemons that this instance could not reach and has handed over. The caller must
    /// probe one of them every [`PROBE_INTERVAL`] until the list is empty.
    pub fn probe_targets(&self) -> Vec<(String, u16)> {
        let lost = self.reachability.lost().iter().filter(|daemon| !self.daemons.contains(*daemon));
        let address = |name: &Name| {
            let daemon = self.cluster.daemons.get(name)?;
            let endpoint = daemon.control_endpoint()?;
            Some((daemon.host_of(endpoint).to_owned(), endpoint.port))
        };
        lost.filter_map(address).collect()
    }

    /// Handles the record that a member, possibly this one, has published. `None` means that the member has left.
    pub fn on_member_record(&mut self, member: &Name, statement: Option<MemberRecord>) {
        match &statement {
            Some(statement) if *member != self.me => self.report_differences(member, statement),
            Some(_) => {}
            None => self.recorder.withdraw(mismatch_id(&self.me, member)),
        }
        if statement.is_some_and(|statement| statement.blind) {
            self.blind.insert(member.clone());
        } else {
            self.blind.remove(member);
        }
    }

    /// Returns the record that this instance publishes about itself.
    pub(super) fn own_record(&self) -> MemberRecord {
        MemberRecord {
            blind: self.reachability.is_isolated(),
            members: self.members.clone(),
            options: self.options.clone(),
            follows_advertisers: true,
        }
    }

    /// Updates the role and the daemons of this instance from the current membership.
    ///
    /// A newly assigned daemon is managed only after [`Coordinator::adopt_checkpoint`] has received its checkpoint.
    pub fn review(&mut self, seen: &Liveness) -> CoordinatorActions {
        let events = self.decide(seen);
        let arrivals = std::mem::take(&mut self.needs_checkpoint).then(|| Arrivals {
            daemons: self.shard.difference(&self.daemons).cloned().collect(),
            delay: if self.is_joining { JOIN_DELAY } else { Duration::ZERO },
        });
        let now = (self.since_revision, self.own_record());
        let has_changed = self.role != Role::Suspended && self.published.as_ref() != Some(&now);
        let statement = has_changed.then(|| now.1.clone());
        if has_changed {
            self.published = Some(now);
        }
        CoordinatorActions { events, statement, arrivals }
    }

    fn decide(&mut self, seen: &Liveness) -> Vec<Event> {
        let blind = self.blind.clone();
        let role = match seen.doubt {
            None => role(&self.members, &seen.live, &blind, &self.me),
            Some(_) => Role::Suspended,
        };
        self.log_changes(role, seen);
        let mut events = Vec::new();
        if role == Role::Suspended {
            // The connections stay open, so that this instance keeps observing its daemons and can resume immediately.
            if self.role != role {
                self.role = role;
                events.push(self.shard_event());
            }
            return events;
        }
        if seen.since_revision != self.since_revision {
            // Other instances have managed these daemons meanwhile, so start over as after a restart.
            self.since_revision = seen.since_revision;
            self.eligible.clear();
            if !self.daemons.is_empty() {
                self.role = Role::Suspended;
                self.set_daemons(BTreeSet::new());
                events.push(self.shard_event());
            }
        }
        let has_lost_some = self.distribute_among(eligible_members(&self.members, &seen.live, &blind));
        let was_suspended = std::mem::replace(&mut self.role, role) == Role::Suspended;
        if has_lost_some || was_suspended {
            events.push(self.shard_event());
        }
        events
    }

    /// Distributes the daemons among the members in `eligible`, if that list has changed. Returns whether this instance
    /// lost daemons.
    fn distribute_among(&mut self, eligible: Vec<Name>) -> bool {
        if !std::mem::take(&mut self.is_shard_outdated) && self.eligible == eligible {
            return false;
        }
        // The daemons of a member that has left must not wait.
        let has_member_left = self.eligible.iter().any(|member| !eligible.contains(member));
        self.is_joining = (self.is_joining || self.eligible.is_empty()) && !has_member_left;
        self.shard = daemons_of(&self.cluster, &self.relations, &self.members, &eligible, &self.me);
        self.eligible = eligible;
        self.needs_checkpoint = !self.shard.is_subset(&self.daemons);
        let has_lost_some = !self.daemons.is_subset(&self.shard);
        if has_lost_some {
            self.set_daemons(self.daemons.intersection(&self.shard).cloned().collect());
        }
        has_lost_some
    }

    /// Accepts the checkpoint of the newly assigned daemons, and starts managing them.
    pub fn adopt_checkpoint(&mut self, entries: CheckpointEntries) -> Vec<Event> {
        self.is_joining = false;
        self.set_daemons(self.shard.clone());
        vec![Event::CheckpointRead(entries), self.shard_event()]
    }

    /// Returns the [`Liveness::since_revision`] under which the controller last received its daemons, or 0 initially.
    pub fn since_revision(&self) -> i64 {
        self.since_revision
    }

    /// Returns whether this instance has joined, and is still waiting for its daemons.
    pub(crate) fn awaits_daemons(&self) -> bool {
        self.is_joining && !self.shard.is_subset(&self.daemons)
    }

    pub fn role(&self) -> Role {
        self.role
    }

    fn set_daemons(&mut self, daemons: BTreeSet<Name>) {
        self.daemons = daemons;
        self.probe_successes = 0;
        let is_aggregator = |daemon: &&Name| self.relations.group_of(daemon).is_some();
        let aggregators: BTreeSet<Name> = self.daemons.iter().filter(is_aggregator).cloned().collect();
        let indicators = if aggregators.is_empty() { self.daemons.clone() } else { aggregators };
        self.reachability.set_daemons(&self.daemons, indicators);
    }
}
