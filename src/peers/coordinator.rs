//! Decides what this instance does among its peers: its role, its daemons, and what it tells the peers about itself.

use std::collections::BTreeSet;
use std::mem::Discriminant;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::reachability::Reachability;
use super::role::{Role, able, role};
use super::shard::daemons_of;
use crate::agent;
use crate::cluster::{Cluster, Relations};
use crate::controller::{CheckpointEntries, Event, Shard, SourceView};
use crate::facts::Facts;
use crate::facts::catalog::instances::mismatch_id;
use crate::notation::Name;
use crate::store::{Absence, LiveMember};

/// The members as etcd has them at one moment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Liveness {
    /// The etcd revision since which this instance has been alive without interruption; 0 while it is not alive.
    pub since_revision: i64,
    pub live: Vec<LiveMember>,
    /// Why another member may have taken the place of this one meanwhile; `None` as long as that cannot be.
    pub doubt: Option<Absence>,
}

/// The statement of a member about itself, for the others.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Statement {
    /// It reaches none of its daemons.
    pub blind: bool,
    pub members: Vec<Name>,
    /// The options that must be the same for all members, as they are written on a command line.
    #[serde(default)]
    pub options: String,
}

/// The steps that an instance has to take after a review.
#[derive(Debug)]
pub struct Steps {
    /// The controller has to take these events before any other.
    pub events: Vec<Event>,
    /// The other instances have to know this about this one, in its present life.
    pub statement: Option<Statement>,
    /// The checkpoint of these daemons has to be read for [`Coordinator::recall`].
    pub arrivals: Option<BTreeSet<Name>>,
}

/// How often an instance has to reach a daemon in succession, after it had reached none.
const SUCCESSES: u32 = 3;

/// The pause between two attempts to reach a daemon.
pub const TRY_INTERVAL: Duration = Duration::from_secs(2);

/// Decides what this instance does among its peers.
#[derive(Debug)]
pub struct Coordinator {
    /// All members, in counting order. So every member has the same list, whatever the order in its etcd.yaml.
    pub(super) members: Vec<Name>,
    pub(super) me: Name,
    options: String,
    pub(super) cluster: Arc<Cluster>,
    relations: Relations,
    pub(super) role: Role,
    pub(super) daemons: BTreeSet<Name>,
    /// The [`Liveness::since_revision`] to which this role and these daemons belong.
    since_revision: i64,
    /// The daemons that this instance should have, and the members among which all daemons were shared.
    shard: BTreeSet<Name>,
    shared_among: Option<Vec<Name>>,
    /// Whether the checkpoint of some daemons has to be read before this instance may have them.
    needs_notes: bool,
    pub(super) reachability: Reachability,
    /// How many attempts to reach a daemon have succeeded since the last that failed.
    successes: u32,
    /// The statement about this instance that the others have, and the revision since which it was alive then.
    stated: Option<(i64, Statement)>,
    /// The members that reach none of their daemons, as they say in etcd. This one counts as such only when the others
    /// can read it there, because only then they take its daemons.
    pub(super) blind: BTreeSet<Name>,
    pub(super) facts: Facts,
    /// The last state that the operator was told.
    pub(super) told: Told,
}

/// The last that operators were told about this instance and its peers, so that only changes are told.
#[derive(Debug, Default)]
pub(super) struct Told {
    /// `None` before the operator was told anything.
    pub(super) role: Option<Role>,
    pub(super) live: BTreeSet<Name>,
    /// The kind of [`Liveness::doubt`]. Its text may differ with each attempt to reach etcd.
    pub(super) doubt: Option<Discriminant<Absence>>,
    pub(super) is_blind: bool,
}

impl Coordinator {
    /// The coordinator of member `me` among `members`, started with these options.
    pub fn new(mut members: Vec<Name>, me: Name, options: String, facts: Facts) -> Coordinator {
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
            shared_among: None,
            needs_notes: false,
            reachability: Reachability::default(),
            successes: 0,
            stated: None,
            blind: BTreeSet::new(),
            facts,
            told: Told::default(),
        }
    }

    pub fn me(&self) -> &Name {
        &self.me
    }

    /// The event that tells the controller which daemons this instance has, and whether it is suspended. At first it
    /// may do nothing.
    pub fn standing(&self) -> Event {
        Event::Sharded(Shard { daemons: Some(self.daemons.clone()), is_suspended: self.role == Role::Suspended })
    }

    /// Takes a new configuration, which the controller knows already.
    pub fn configure(&mut self, cluster: &Arc<Cluster>) {
        self.cluster = Arc::clone(cluster);
        self.relations = Relations::of(cluster);
        self.shared_among = None;
        self.reachability.keep(|daemon| cluster.daemons.contains_key(daemon));
    }

    /// Takes note of what an agent reports about its daemon.
    pub fn note(&mut self, daemon: &Name, event: &agent::Report) {
        self.reachability.note(daemon, event);
    }

    /// Takes note whether one of the addresses to try was reached.
    pub fn tried(&mut self, is_reached: bool) {
        self.successes = if is_reached { self.successes + 1 } else { 0 };
        if self.successes == SUCCESSES {
            self.successes = 0;
            self.reachability.reach();
        }
    }

    /// The addresses of the daemons that this instance could not reach and that other instances have now. It has to try
    /// one each [`TRY_INTERVAL`], until there is none any more.
    pub fn to_try(&self) -> Vec<(String, u16)> {
        let lost = self.reachability.given_up().iter().filter(|daemon| !self.daemons.contains(*daemon));
        let address = |name: &Name| {
            let daemon = self.cluster.daemons.get(name)?;
            let endpoint = daemon.control_endpoint()?;
            Some((daemon.host_of(endpoint).to_owned(), endpoint.port))
        };
        lost.filter_map(address).collect()
    }

    /// Takes what a member says about itself in etcd, also this one; `None` if that member is gone.
    pub fn hear(&mut self, member: &Name, statement: Option<Statement>) {
        match &statement {
            Some(statement) if *member != self.me => self.tell_of_member(member, statement),
            Some(_) => {}
            None => self.facts.withdraw(mismatch_id(&self.me, member)),
        }
        if statement.is_some_and(|statement| statement.blind) {
            self.blind.insert(member.clone());
        } else {
            self.blind.remove(member);
        }
    }

    /// Takes what another member tells about a sampler, and returns the event for the controller. If that member is
    /// gone, what is known of the sampler stays until the sampler's next member tells something else.
    pub fn hear_of_sampler(&self, daemon: Name, source: Option<SourceView>) -> Option<Event> {
        let source = source.filter(|_| !self.daemons.contains(&daemon))?;
        Some(Event::PeerReport { daemon, source })
    }

    /// The statement of this instance about itself, for the others.
    pub(super) fn statement(&self) -> Statement {
        let (members, options) = (self.members.clone(), self.options.clone());
        Statement { blind: self.reachability.is_blind(), members, options }
    }

    /// Decides the role and the daemons of this instance by what etcd says now.
    ///
    /// A daemon that comes from another instance belongs to this one only after [`Coordinator::recall`] was given the
    /// daemon's checkpoint.
    pub fn review(&mut self, seen: &Liveness) -> Steps {
        let events = self.decide(seen);
        let arrivals =
            std::mem::take(&mut self.needs_notes).then(|| self.shard.difference(&self.daemons).cloned().collect());
        let now = (self.since_revision, self.statement());
        let is_news = self.role != Role::Suspended && self.stated.as_ref() != Some(&now);
        let statement = is_news.then(|| now.1.clone());
        if is_news {
            self.stated = Some(now);
        }
        Steps { events, statement, arrivals }
    }

    fn decide(&mut self, seen: &Liveness) -> Vec<Event> {
        let blind = self.blind.clone();
        let role = match seen.doubt {
            None => role(&self.members, &seen.live, &blind, &self.me),
            Some(_) => Role::Suspended,
        };
        self.tell(role, seen);
        let mut events = Vec::new();
        if role == Role::Suspended {
            // The connections stay, so that this instance sees what the daemons do and can resume at once.
            if self.role != role {
                self.role = role;
                events.push(self.standing());
            }
            return events;
        }
        if seen.since_revision != self.since_revision {
            // Other instances have had its daemons meanwhile, so this instance begins as after a restart.
            self.since_revision = seen.since_revision;
            self.shared_among = None;
            if !self.daemons.is_empty() {
                self.role = Role::Suspended;
                self.have(BTreeSet::new());
                events.push(self.standing());
            }
        }
        let has_lost_some = self.share_among(able(&self.members, &seen.live, &blind));
        let was_suspended = std::mem::replace(&mut self.role, role) == Role::Suspended;
        if has_lost_some || was_suspended {
            events.push(self.standing());
        }
        events
    }

    /// Shares the daemons among these members, unless that is done already. Returns whether this instance has lost
    /// daemons.
    fn share_among(&mut self, able: Vec<Name>) -> bool {
        if self.shared_among.as_ref() == Some(&able) {
            return false;
        }
        self.shard = daemons_of(&self.cluster, &self.relations, &self.members, &able, &self.me);
        self.shared_among = Some(able);
        self.needs_notes = !self.shard.is_subset(&self.daemons);
        let has_lost_some = !self.daemons.is_subset(&self.shard);
        if has_lost_some {
            self.have(self.daemons.intersection(&self.shard).cloned().collect());
        }
        has_lost_some
    }

    /// Takes the checkpoint of the daemons that come to this instance. From now on they belong to it.
    pub fn recall(&mut self, entries: CheckpointEntries) -> Vec<Event> {
        self.have(self.shard.clone());
        vec![Event::CheckpointRead(entries), self.standing()]
    }

    /// The [`Liveness::since_revision`] for which the controller was last told its daemons; 0 before the first time.
    pub fn since_revision(&self) -> i64 {
        self.since_revision
    }

    pub fn role(&self) -> Role {
        self.role
    }

    fn have(&mut self, daemons: BTreeSet<Name>) {
        (self.daemons, self.successes) = (daemons, 0);
        let is_aggregator = |daemon: &&Name| self.relations.group_of(daemon).is_some();
        let aggregators: BTreeSet<Name> = self.daemons.iter().filter(is_aggregator).cloned().collect();
        let telling = if aggregators.is_empty() { self.daemons.clone() } else { aggregators };
        self.reachability.have(&self.daemons, telling);
    }
}
