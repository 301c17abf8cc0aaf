//! Gives each list of metrics under one schema a storage policy of its own.
//!
//! A policy without a decomposition *binds* to the list of the first set that it meets, and ignores all other sets
//! ([`crate::ldmsd::operations::stores`]). A schema with one list needs nothing of this module but a record of that list.
//!
//! | File | Job |
//! |---|---|
//! | [`round`], [`following`] | Go through the configured policies at each reconciliation |
//! | [`offers`] | Groups the offered sets by their lists |
//! | [`containers`] | Decides which policy and container each list gets |
//! | [`namesakes`] | Tells apart the plugins that share a schema name |
//! | [`first_schemas`], [`opening`] | Keep a list of about 200 metrics from crashing a new SOS container |
//! | [`steps`] | Binds one policy |
//! | [`lookups`] | Orders the lookups of a producer whose first set has another list |
//! | [`awaiting`], [`queries`] | Poll what a binding waits for, and read the lists that no sampler reports |

mod awaiting;
mod containers;
mod first_schemas;
mod following;
mod lookups;
mod namesakes;
mod offers;
mod opening;
mod queries;
mod round;
mod steps;

use std::collections::{BTreeMap, BTreeSet, HashSet};

use self::containers::Records;
use self::lookups::Lookups;
use self::opening::Opening;
use self::queries::Queries;
pub(crate) use self::queries::UnreportedSet;
pub(super) use self::round::Mode;
use self::round::Round;
use super::{ReconcileOutcome, Reconciler};
use crate::controller::facts::copies::Columns;
use crate::controller::facts::metric_lists::Shape;
use crate::controller::instances::report_table::ReportTable;
use crate::desired::{DaemonConfig, IndexedCluster, PolicyWanted, derived_from};
use crate::ldmsd::PluginLibrary;
use crate::ldmsd::status::{CollectedSet, SetInfo};
use crate::util::{MonoTime, Name, Now};

/// What a store may know about the lists of metrics in the cluster.
#[derive(Clone, Copy)]
pub(crate) struct ListContext<'a> {
    pub(crate) reports: &'a ReportTable,
    /// The names of the metrics that have been read, by digest.
    pub(crate) names: &'a BTreeMap<u64, Vec<String>>,
    /// The list that owns the container of each policy on another member of the group.
    pub(crate) owners_elsewhere: &'a BTreeMap<Name, u64>,
}

/// The bindings of the current process of one aggregator.
#[derive(Debug, Default)]
pub(crate) struct Bindings {
    /// By policy.
    attempts: BTreeMap<Name, Attempt>,
    lookups: Lookups,
    queries: Queries,
    /// Since when the list of each derived policy has had no set.
    unused_since: BTreeMap<Name, MonoTime>,
    /// By table.
    openings: BTreeMap<String, Opening>,
    /// The configured policies whose lists maestro follows.
    followed: BTreeMap<Name, Followed>,
}

/// A policy that has been started for one producer.
#[derive(Debug)]
struct Attempt {
    producer: Name,
    digest: u64,
}

/// The state of a configured policy, as the last reconciliation has found it.
#[derive(Debug, Default)]
pub(crate) struct Followed {
    /// The running derived policies, by name.
    pub(crate) derived: BTreeMap<Name, DerivedPolicy>,
    /// The configured policy is left out on purpose, because no set has its list.
    is_unneeded: bool,
    /// No offered set goes to the configured container.
    pub(crate) is_bypassed: bool,
    /// Another list would get a policy.
    pub(crate) can_bind: bool,
}

#[derive(Debug)]
pub(crate) struct DerivedPolicy {
    pub(crate) container: String,
    pub(crate) is_packed: bool,
    /// The plugin of its sets and that of the configured container, if they differ.
    pub(crate) plugins: Option<(Name, Name)>,
    pub(crate) sets: HashSet<String>,
}

impl Followed {
    /// Returns the derived policy that stores a set.
    pub(crate) fn policy_for(&self, set: &str) -> Option<&Name> {
        self.derived.iter().find(|(_, policy)| policy.sets.contains(set)).map(|(name, _)| name)
    }
}

impl Bindings {
    /// Returns the state for the next process of the aggregator.
    pub(super) fn after_restart(self) -> Bindings {
        Bindings { queries: self.queries.after_restart(), ..Bindings::default() }
    }

    pub(crate) fn followed(&self) -> &BTreeMap<Name, Followed> {
        &self.followed
    }

    /// Returns the shape of a set according to the aggregator's directory.
    pub(crate) fn listed_shape(&self, set: &str) -> Option<Shape> {
        self.queries.listed(set)?
    }

    pub(super) fn record_samples(&mut self, sets: &[CollectedSet]) {
        self.openings.values_mut().for_each(|opening| opening.record_samples(sets));
    }

    /// Returns whether some producers are polled by name, and none of them is reconnecting.
    pub(super) fn watches_producers(&self) -> bool {
        !self.queries.awaited.producers.is_empty() && self.lookups.producers().next().is_none()
    }

    /// Returns whether a configured policy need not run, because its sets have derived policies or do not exist.
    pub(super) fn replaces(&self, policy: &Name) -> bool {
        self.followed.get(policy).is_some_and(|own| own.is_unneeded || !own.derived.is_empty())
    }

    /// Returns whether a running policy is meant to store a set that it matches.
    pub(crate) fn is_meant_for(&self, policy: &Name, set: &str) -> bool {
        match self.followed.get(policy) {
            Some(configured) => configured.policy_for(set).is_none(),
            None => {
                self.followed.values().find_map(|own| own.derived.get(policy)).is_none_or(|own| own.sets.contains(set))
            }
        }
    }
}

impl Reconciler {
    /// Adds the derived policies to the desired state, and leaves out those that cannot be bound yet.
    pub(super) fn follow_lists(
        &mut self,
        site: &IndexedCluster,
        lists: ListContext<'_>,
        config: &mut DaemonConfig,
        mode: Mode,
        outcome: &mut ReconcileOutcome,
        now: Now,
    ) {
        self.prune_orphans(site, config);
        let configured: Vec<PolicyWanted> = config.policies.values().filter(|wanted| binds(wanted)).cloned().collect();
        let Some(group) = site.group_of(&self.target.daemon).filter(|_| !configured.is_empty()) else {
            self.stores.bindings = None;
            return;
        };
        let stores = &mut self.stores;
        let bindings = stores.bindings.get_or_insert_default();
        let round = Round {
            site,
            daemon: &self.target.daemon,
            group,
            assignment: self.assignment.as_deref(),
            observed: &self.observed,
            view: &self.view,
            last_applied: &self.last_applied,
            known: &stores.known,
            lists,
            mode,
            now,
            held: BTreeSet::new(),
            records: Records {
                first_digests: &mut stores.first_digests,
                columns: &mut stores.columns,
                row_bytes: &mut stores.row_bytes,
            },
            openings: std::mem::take(&mut bindings.openings),
            bindings,
            reconnections: &mut self.reconnections,
            config,
            outcome,
        };
        round.run(&configured);
    }

    /// Removes the derived policies of those that have left the file, or no longer bind.
    fn prune_orphans(&self, site: &IndexedCluster, config: &mut DaemonConfig) {
        let changed = config.policies.iter().filter(|(_, wanted)| !binds(wanted)).map(|(name, _)| name);
        let derived =
            config.to_prune.policies.iter().chain(changed).flat_map(|name| derived_from(name, &self.observed));
        let is_configured =
            |name: &Name| site.group_of(self.name()).is_some_and(|group| group.stores.contains_key(name));
        let orphans: Vec<Name> =
            derived.map(|(_, found)| found.name.clone()).filter(|name| !is_configured(name)).collect();
        config.to_prune.policies.extend(orphans);
    }

    /// Adds the query for what the bindings are waiting for to `outcome`, if it is due.
    pub(super) fn poll_bindings(&mut self, outcome: &mut ReconcileOutcome, now: MonoTime) {
        let Some(bindings) = &mut self.stores.bindings else { return };
        let has_changes = outcome.order.as_ref().is_some_and(|order| !order.changes.is_empty());
        let (scope, next) =
            bindings.queries.take_due(&self.observed, has_changes && !bindings.attempts.is_empty(), now);
        outcome.requeue_by(next);
        if let Some(scope) = scope {
            self.add_query(scope, outcome);
        }
    }

    /// Takes the sets without a report from a survey. Returns whether there are any.
    pub(crate) fn set_unreported(&mut self, sets: Vec<UnreportedSet>) -> bool {
        let Some(bindings) = &mut self.stores.bindings else { return false };
        let has_any = sets.iter().any(|set| set.is_advancing);
        bindings.queries.set_unreported(sets);
        has_any
    }

    pub(super) fn record_directory(&mut self, directory: Vec<SetInfo>) {
        if let Some(bindings) = &mut self.stores.bindings {
            bindings.queries.record_directory(directory, &self.observed);
        }
    }

    pub(crate) fn bindings(&self) -> Option<&Bindings> {
        self.stores.bindings.as_deref()
    }
}

fn binds(wanted: &PolicyWanted) -> bool {
    wanted.policy.follows_lists(PluginLibrary::named(&wanted.library))
}

/// Returns the list that owns the container of each policy, according to the records of some aggregators.
pub(crate) fn recorded_owners<'a>(
    site: &IndexedCluster,
    aggregators: impl Iterator<Item = (&'a Name, &'a Columns)>,
) -> BTreeMap<Name, u64> {
    let owners = aggregators.flat_map(|(aggregator, columns)| {
        let policies = site.group_of(aggregator).into_iter().flat_map(|group| group.stores.values());
        policies.filter_map(move |policy| {
            Some((policy.name.clone(), *columns.get(&site.cluster.table_of(aggregator, policy)?)?))
        })
    });
    owners.collect()
}
