//! Tracks the stores of one aggregator, and explains why a store may have made it stop responding.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::Reconciler;
use super::bindings::Bindings;
use super::known_policies::KnownPolicies;
use crate::config::model::{Plugin, PolicyFilter, StoragePolicy};
use crate::controller::facts::copies::Columns;
use crate::controller::facts::finding::Finding;
use crate::controller::facts::refusing_policies::RefusedSets;
use crate::desired::{Change, DaemonConfig, IndexedCluster, Subject, Withheld, WriteAhead, record_store_change};
use crate::ldmsd::observation::ObservedPolicy;
use crate::ldmsd::{Attribute, PluginLibrary, PluginProperty, Verb};
use crate::report::DerivedContainer;
use crate::report::catalog::storage::{
    StoragePolicyCrashes, StoreChangeBlocked, StoreLocked, SuspectedPolicies, Suspicion,
};
use crate::util::{MonoTime, Name};

/// A locked container blocks ldmsd at the first row. That is noticed within two update intervals plus this margin.
const FIRST_ROW_MARGIN: Duration = Duration::from_mins(2);

#[derive(Debug, Default)]
pub(super) struct StoreState {
    /// The columns of the tables that the daemon writes to. They outlive the ldmsd process, as the containers do.
    pub(super) columns: Columns,
    /// The digest that each storage policy accepts. ldmsd keeps it for the life of the policy, and does not report it.
    pub(super) first_digests: BTreeMap<Name, u64>,
    pub(super) known: KnownPolicies,
    /// The size of the samples in each CSV file, like `columns`.
    pub(super) row_bytes: BTreeMap<String, u64>,
    /// Boxed, because nearly all daemons store nothing.
    pub(super) bindings: Option<Box<Bindings>>,
    /// Whether the last reconciliation has deferred the write meter, because its set was not known to fit.
    pub(super) meter_awaits_room: bool,
    /// The last batch of changes, if it stopped a storage policy and the daemon did not respond to it.
    unanswered: Option<Arc<[Change]>>,
    /// Until when an unresponsive daemon suggests that a container is locked.
    lock_suspected_until: Option<MonoTime>,
}

impl Reconciler {
    /// Returns whether the policies that refuse all current metrics have changed.
    pub(crate) fn set_refusing_policies(&mut self, policies: &BTreeMap<Name, RefusedSets>, now: MonoTime) -> bool {
        self.view.refusing_policies.update(policies, now)
    }

    pub(crate) fn columns(&self) -> &Columns {
        &self.stores.columns
    }

    pub(crate) fn set_columns(&mut self, columns: Columns) {
        self.stores.row_bytes.retain(|table, _| columns.contains_key(table));
        self.stores.columns = columns;
    }

    pub(crate) fn set_containers(&mut self, containers: Vec<DerivedContainer>) {
        self.view.containers = containers;
    }

    pub(crate) fn first_digest(&self, policy: &Name) -> Option<u64> {
        self.stores.first_digests.get(policy).copied()
    }

    pub(crate) fn record_first_digest(&mut self, policy: Name, digest: u64) {
        self.stores.first_digests.insert(policy, digest);
    }

    /// Requests the metrics that the storage policies have taken from their first sets.
    pub(crate) fn request_policy_poll(&mut self) {
        self.refresh.request_selection_poll(MonoTime::ORIGIN);
    }

    /// Returns the policies for which the daemon reports sent rows, by the names that the daemon knows.
    pub(crate) fn reporting_senders(&self) -> Vec<Name> {
        if !self.observed.build.has_development_verbs() {
            return Vec::new();
        }
        let policies = self.running_policies_with_property(PluginProperty::ReportsSentRows);
        let prefix = self.identity.name_prefix().unwrap_or_default();
        policies.map(|policy| format!("{prefix}{}", policy.name).into()).collect()
    }

    /// Records which policies `changes` replace, and whether they open a store container that may be locked.
    /// The daemon can block before it responds.
    pub(super) fn record_store_starts(&mut self, changes: &[Change], config: &DaemonConfig, now: MonoTime) {
        for change in changes.iter().filter(|change| change.sends(Verb::StrgpAdd) || change.sends(Verb::StrgpDel)) {
            if let Subject::StoragePolicy(policy) = &change.subject {
                self.stores.first_digests.remove(policy);
                self.stores.known.forget(policy);
            }
        }
        let opens_lockable = |change: &Change| {
            let Subject::StoragePolicy(policy) = &change.subject else { return false };
            let library = config.policies.get(policy).map(|wanted| PluginLibrary::named(&wanted.library));
            change.sends(Verb::StrgpStart) && library.is_some_and(|library| library.has(PluginProperty::LocksContainer))
        };
        if changes.iter().any(opens_lockable) {
            let interval = config.updaters.iter().filter_map(|wanted| wanted.interval.duration()).max();
            self.stores.lock_suspected_until = Some(now + 2 * interval.unwrap_or_default() + FIRST_ROW_MARGIN);
        }
    }

    /// Records which of the configured policies are not running. Returns whether that has changed.
    ///
    /// A policy does not count if its predecessor or a derived policy stores, or if maestro may not start it because of a pause.
    pub(super) fn update_idle_policies(
        &mut self,
        site: &IndexedCluster,
        withheld: &[Withheld],
        is_paused: bool,
        now: MonoTime,
    ) -> bool {
        let has_predecessor = |policy: &Name| {
            withheld.iter().any(|each| !each.loses_rows && each.subject == Subject::StoragePolicy(policy.clone()))
        };
        let configured = site.group_of(self.name()).into_iter().flat_map(|group| group.stores.keys());
        let idle = configured.filter(|policy| {
            self.observed.policies.get(*policy).is_none_or(|found| !found.running)
                && !has_predecessor(policy)
                && !self.bindings().is_some_and(|bindings| bindings.replaces(policy))
                && (!is_paused || self.view.idle_policies.contains_key(*policy))
        });
        let idle = idle.map(|policy| (policy.clone(), self.view.idle_policies.get(policy).copied().unwrap_or(now)));
        let idle = idle.collect();
        let has_changed = self.view.idle_policies != idle;
        self.view.idle_policies = idle;
        has_changed
    }

    /// Returns a finding for each policy that is withheld or on trial because of crashes.
    pub(crate) fn suspected_policies(&self, site: &IndexedCluster, suspected: &SuspectedPolicies) -> Vec<Finding> {
        let finding = |(name, &Suspicion { withholding, has_new_container, is_on_trial }): (&Name, _)| {
            let configured = site.group_of(self.name())?.stores.get(&site.configured_policy(self.name(), name))?;
            let is_derived = configured.name != *name;
            let derived_from = is_derived.then(|| configured.name.clone());
            let path = site.cluster.plugins.get(&configured.plugin).and_then(Plugin::data_path);
            let derived_in = has_new_container.then(|| path.unwrap_or("the path of its store").to_owned());
            let (policy, has_decomposition) = (name.clone(), configured.decomposition.is_some());
            let finding = Finding::new(move |all| StoragePolicyCrashes {
                is_on_trial: all.objects == all.places,
                aggregators: all.places,
                policy: policy.clone(),
                withholding,
                has_decomposition,
                derived_from: derived_from.clone(),
                derived_in: derived_in.clone(),
                unstored_sets: all.unstored_sets,
            });
            let tried_on = is_on_trial.then(|| self.name().clone()).into_iter().collect();
            // While the configured policy runs, the nodes whose sets it refuses are reported by name. Otherwise the first
            // suspect of the family counts them all.
            let mut earlier = suspected.range::<Name, _>(..name).map(|(other, _)| other);
            let is_covered = is_derived
                && (self.observed.policies.get(&configured.name).is_some_and(|found| found.running)
                    || earlier.any(|other| site.configured_policy(self.name(), other) == configured.name));
            let unstored_sets = if is_covered { 0 } else { self.count_sets_for(configured) };
            Some(finding.with_objects(tried_on).with_unstored_sets(unstored_sets).without_delay())
        };
        suspected.iter().filter_map(finding).collect()
    }

    /// Counts the metric sets that the daemon is offered, and that a policy would store. Those of its running derived
    /// policies do not count.
    fn count_sets_for(&self, policy: &StoragePolicy) -> usize {
        let filter = PolicyFilter::new(policy.schema.as_deref(), policy.regex.as_deref(), &policy.producers);
        let followed = self.bindings().and_then(|bindings| bindings.followed().get(&policy.name));
        let matching = self.observed.offered_sets().filter(|(producer, set)| filter.matches(&set.schema, producer));
        matching.filter(|(_, set)| followed.is_none_or(|own| own.policy_for(&set.instance).is_none())).count()
    }

    /// Remembers an interrupted order (a batch of changes) that stops a storage policy. Stopping can block ldmsd for
    /// minutes, after which it still executes the rest of the order.
    pub(super) fn record_unanswered(&mut self, changes: Arc<[Change]>) {
        if changes.iter().any(|change| change.sends(Verb::StrgpStop)) {
            self.stores.unanswered = Some(changes);
        }
    }

    /// Counts the batch of changes that got no response as sent, if the command counter shows that the daemon has
    /// executed all of it. Repeating it would block the daemon again.
    pub(super) fn settle_unanswered(&mut self, has_restarted: bool, cfg_cntr: Option<u64>) {
        let Some(changes) = self.stores.unanswered.take() else { return };
        let sent = || changes.iter().filter(|change| !change.is_withheld());
        let commands: usize = sent().map(|change| change.steps.len()).sum();
        if !has_restarted && self.identity.count_has_grown_by(cfg_cntr, commands as u64) {
            // A change that is written ahead stays unknown, because its `config` may have been rejected.
            for change in sent().filter(|change| change.write_ahead == WriteAhead::No) {
                record_store_change(change, None, &mut self.last_applied, self.observed.ldms_version(self.numbering));
                change.remember.iter().for_each(|entry| self.last_applied.enter(entry.clone()));
            }
            // The daemon may have rejected some of the commands.
            self.last_applied.invalidate();
        }
    }

    /// Returns the findings that may explain why the daemon has stopped responding. If there are any, a restart that
    /// follows does not count as a crash.
    pub(super) fn explain_unresponsiveness(&self, now: MonoTime) -> Vec<Finding> {
        let mut findings = Vec::new();
        if self.is_stopping_queued_policy() {
            findings.push(Finding::new(|all| StoreChangeBlocked { aggregators: all.places }));
        } else if self.stores.lock_suspected_until.is_some_and(|until| now < until) {
            findings.push(Finding::new(|all| StoreLocked { aggregators: all.places }));
        }
        findings
    }

    /// Returns whether the batch of changes that got no response stops a storage policy that first delivers its queued
    /// rows.
    fn is_stopping_queued_policy(&self) -> bool {
        let steps = self.stores.unanswered.iter().flat_map(|changes| changes.iter()).flat_map(|change| &change.steps);
        let stops = steps.filter(|step| step.command.verb == Verb::StrgpStop);
        let stopped: Vec<&str> = stops.filter_map(|step| step.command.get(Attribute::Name)).collect();
        self.running_policies_with_property(PluginProperty::StopWaitsForQueue)
            .any(|policy| stopped.contains(&policy.name.as_str()))
    }

    fn running_policies_with_property(&self, property: PluginProperty) -> impl Iterator<Item = &ObservedPolicy> {
        self.observed
            .policies
            .values()
            .filter(move |policy| policy.running && PluginLibrary::named(&policy.plugin).has(property))
    }
}
