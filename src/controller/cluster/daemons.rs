//! The table of all known daemons: those that this maestro instance manages, and those that other instances publish.

use std::collections::{BTreeMap, BTreeSet};

use crate::config::model::{Daemon, Producer};
use crate::controller::cluster::views::DaemonViews;
use crate::controller::daemon::{Boosts, Reconciler};
use crate::controller::facts::sampler_report::SamplerReport;
use crate::controller::facts::view::{DaemonView, SourceView};
use crate::controller::instances::report_table::ReportTable;
use crate::desired::{IndexedCluster, record_removed_objects};
use crate::ldmsd::Observation;
use crate::report::DownReason;
use crate::util::{MonoTime, Name};

#[derive(Debug, Default)]
pub(crate) struct Daemons {
    /// Boxed, because a `BTreeMap` leaves about half of its slots empty.
    managed: BTreeMap<Name, Box<Reconciler>>,
    /// The daemons of other maestro instances, as these instances publish them.
    remote: BTreeMap<Name, DaemonView>,
    reports: ReportTable,
}

impl Daemons {
    /// Returns the state of a daemon, if this maestro instance manages it.
    pub(crate) fn get(&self, name: &Name) -> Option<&Reconciler> {
        self.managed.get(name).map(Box::as_ref)
    }

    pub(crate) fn get_mut(&mut self, name: &Name) -> Option<&mut Reconciler> {
        self.managed.get_mut(name).map(Box::as_mut)
    }

    /// Like [`Self::get_mut`], together with the reports of all samplers.
    pub(crate) fn get_with_reports(&mut self, name: &Name) -> Option<(&mut Reconciler, &ReportTable)> {
        Some((self.managed.get_mut(name)?, &self.reports))
    }

    pub(crate) fn manages(&self, name: &Name) -> bool {
        self.managed.contains_key(name)
    }

    pub(crate) fn manages_any(&self) -> bool {
        !self.managed.is_empty()
    }

    /// Returns the daemons that this maestro instance manages, ordered by name.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&Name, &Reconciler)> {
        self.managed.iter().map(|(name, daemon)| (name, daemon.as_ref()))
    }

    /// Returns the names of the daemons that this maestro instance manages, in order.
    pub(crate) fn names(&self) -> impl Iterator<Item = &Name> {
        self.managed.keys()
    }

    pub(crate) fn insert(&mut self, name: Name, daemon: Reconciler) {
        self.managed.insert(name, Box::new(daemon));
    }

    /// Stops managing a daemon. If `site` still has the daemon, its last view is kept until another maestro instance
    /// publishes one. That instance may have been quicker, and then knows more than a view of an unconfigured daemon.
    pub(crate) fn release(&mut self, name: &Name, site: &IndexedCluster) {
        if site.cluster.daemons.contains_key(name) {
            self.reports.release(name);
        } else {
            self.reports.forget(name);
        }
        let Some(daemon) = self.managed.remove(name).filter(|_| site.cluster.daemons.contains_key(name)) else {
            return;
        };
        let source = &daemon.view().source;
        if source.is_configured || source.down.is_some() || !self.remote.contains_key(name) {
            self.remote.insert(name.clone(), DaemonView::remote(source.clone()));
        }
    }

    /// Records what each daemon has to delete after a change of the configuration, and forgets removed remote daemons.
    pub(crate) fn reconfigure(&mut self, before: &IndexedCluster, after: &IndexedCluster) {
        record_removed_objects(
            before,
            after,
            self.managed.iter_mut().map(|(name, daemon)| (name, daemon.to_prune_mut())),
        );
        for daemon in self.managed.values_mut() {
            daemon.reconfigure(before, after);
        }
        self.remote.retain(|name, _| after.cluster.daemons.contains_key(name));
        self.reports.retain_remote(|name| after.cluster.daemons.contains_key(name));
    }

    pub(crate) fn reports(&self) -> &ReportTable {
        &self.reports
    }

    pub(crate) fn reports_mut(&mut self) -> &mut ReportTable {
        &mut self.reports
    }

    /// Returns the producers of an aggregator whose hosts have changed address and whose daemons are down.
    pub(crate) fn moved_and_down(&self, site: &IndexedCluster, aggregator: &Name) -> BTreeSet<Name> {
        let Some(group) = site.group_of(aggregator) else { return BTreeSet::new() };
        let Some(reconciler) = self.get(aggregator) else { return BTreeSet::new() };
        let is_down = |name: &Name| group.producers.get(name).is_some_and(|producer| !self.is_up(&producer.daemon));
        reconciler.moved_producers().filter(|name| is_down(name)).cloned().collect()
    }

    /// Returns the producers of an aggregator that are waiting for their next attempt to connect, although their
    /// daemons are up. A daemon about which nothing is published counts as up.
    pub(crate) fn disconnected_and_up(&self, site: &IndexedCluster, aggregator: &Name) -> Vec<Name> {
        let Some(group) = site.group_of(aggregator) else { return Vec::new() };
        let Some(reconciler) = self.get(aggregator) else { return Vec::new() };
        let is_up = |name: &&Name| group.producers.get(*name).is_some_and(|producer| self.may_be_up(&producer.daemon));
        reconciler.disconnected_producers().filter(is_up).cloned().collect()
    }

    /// Returns the producers of an aggregator for which [`Self::is_down_and_resolved`] holds.
    pub(crate) fn down_and_resolved(&self, site: &IndexedCluster, aggregator: &Name) -> BTreeSet<Name> {
        let producers = self.get(aggregator).into_iter().flat_map(Reconciler::connecting_producers);
        let Some(group) = site.group_of(aggregator) else { return BTreeSet::new() };
        let is_resolved =
            |name: &&Name| group.producers.get(*name).is_some_and(|own| self.is_down_and_resolved(site, own));
        producers.filter(is_resolved).cloned().collect()
    }

    /// Returns whether maestro's own attempts to connect prove that the host name of a producer resolves, and the
    /// producer needs that proof.
    pub(crate) fn is_down_and_resolved(&self, site: &IndexedCluster, producer: &Producer) -> bool {
        let has_same_host = |(daemon, endpoint): (&Daemon, _)| {
            daemon.control_endpoint().is_some_and(|control| daemon.host_of(control) == daemon.host_of(endpoint))
        };
        producer.unresolved_reconnect.is_some()
            && self.of(&producer.daemon).and_then(|view| view.source.down.as_ref()).is_some_and(DownReason::has_address)
            && site.cluster.endpoint(&producer.daemon, &producer.endpoint).is_some_and(has_same_host)
    }

    /// Returns the producers of an aggregator that list no metric sets, and are aggregators that have none either. A new
    /// connection also lists none until its directory has arrived.
    pub(crate) fn empty_aggregators(&self, site: &IndexedCluster, aggregator: &Name) -> BTreeSet<Name> {
        let is_empty = |producer: &&Name| {
            let source = || self.up(&site.group_of(aggregator)?.producers.get(*producer)?.daemon);
            self.running(aggregator, producer).is_some_and(|view| view.is_connected && view.offered == 0)
                && source().is_none_or(|source| source.producers.values().all(|view| view.ready == 0))
        };
        let upstream = site.relations.group_of(aggregator).and_then(|group| site.aggregators_below(group));
        upstream.into_iter().flatten().filter(is_empty).cloned().collect()
    }

    /// Returns what another maestro instance has last published about a daemon.
    pub(crate) fn remote(&self, name: &Name) -> Option<&SourceView> {
        self.remote.get(name).map(|view| &view.source)
    }

    /// Stores what another maestro instance has published about a daemon. Returns the previous publication.
    pub(crate) fn set_remote(&mut self, name: &Name, source: SourceView, now: MonoTime) -> Option<SourceView> {
        let mut view = DaemonView::remote(source);
        if let Some(previous) = self.remote.get(name) {
            view.since = if previous.contact.health() == view.contact.health() { previous.since } else { Some(now) };
        }
        self.remote.insert(name.clone(), view).map(|previous| previous.source)
    }
}

impl DaemonViews for Daemons {
    fn of(&self, daemon: &Name) -> Option<&DaemonView> {
        self.get(daemon).map(Reconciler::view).or_else(|| self.remote.get(daemon))
    }

    fn observed(&self, daemon: &Name) -> Option<&Observation> {
        self.get(daemon).map(Reconciler::observed)
    }

    fn report(&self, daemon: &Name) -> Option<&SamplerReport> {
        self.reports.get(daemon)
    }

    fn boosts(&self, aggregator: &Name) -> Option<&Boosts> {
        self.get(aggregator).filter(|aggregator| aggregator.is_up()).map(Reconciler::boosts)
    }

    fn awaits_batch(&self, aggregator: &Name, producer: &Name) -> bool {
        self.get(aggregator).is_some_and(|aggregator| aggregator.awaits_batch(producer))
    }

    fn has_ignored_start(&self, aggregator: &Name) -> bool {
        self.get(aggregator).is_some_and(Reconciler::has_ignored_start)
    }

    fn is_undeletable(&self, aggregator: &Name, producer: &Name) -> bool {
        self.get(aggregator).is_some_and(|aggregator| aggregator.is_undeletable(producer))
    }

    fn is_starting(&self, aggregator: &Name, producer: &Name) -> bool {
        self.get(aggregator).is_some_and(|aggregator| aggregator.is_starting(producer))
    }
}

/// The daemons that this maestro instance connects to and configures, and whether it may send commands.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Shard {
    /// `None` means all daemons, as for a single maestro instance.
    pub daemons: Option<BTreeSet<Name>>,
    /// Without quorum or without etcd, a maestro instance cannot know what the others do. It observes, and sends no
    /// commands.
    pub is_suspended: bool,
}

impl Shard {
    pub fn has(&self, daemon: &Name) -> bool {
        self.daemons.as_ref().is_none_or(|daemons| daemons.contains(daemon))
    }
}
