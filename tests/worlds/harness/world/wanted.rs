//! Computes a daemon's desired state from the configuration and the current producer assignment.

use std::collections::BTreeSet;
use std::sync::Arc;

use maestro::config::model::{UpdaterMode, parse_share_name};
use maestro::controller::DaemonEntry;
use maestro::desired::{Advertising, Assignment, DaemonConfig, IndexedCluster, Inventory, Roles, Run, SetNaming};
use maestro::ldmsd::{Numbering, Observation};
use maestro::util::Name;

use super::super::drift_check::{Fault, InspectedDaemon, faults};
use super::super::invariants::HAS_ALL_UP_TO;
use super::World;

impl World {
    /// Returns the configured cluster with all derived data.
    pub(crate) fn site(&self) -> IndexedCluster {
        IndexedCluster::of(Arc::clone(&self.cluster).resolved_for_daemons())
    }

    /// Returns a daemon's deviations from its desired state, each as an object name and a description.
    pub(crate) fn faults_of(&mut self, site: &IndexedCluster, daemon: &Name) -> Vec<Fault> {
        let config = self.wanted(site, daemon);
        faults(&config, &mut InspectedDaemon { world: self, daemon })
    }

    pub(crate) fn wanted(&self, site: &IndexedCluster, daemon: &Name) -> DaemonConfig {
        let group = site.group_of(daemon);
        let stands_by = group.is_some_and(|group| self.keeps_standbys(group));
        let is_balanced_by_sets = group.is_some_and(|group| self.is_balanced_by_sets(group));
        let owners = site.relations.group_of(daemon).and_then(|group| self.controller_of(group)?.owners(group));
        let producers = |is_own: bool| -> BTreeSet<Name> {
            let owned = owners.into_iter().flatten().filter(|(_, owner)| (*owner == daemon) == is_own);
            owned.map(|(producer, _)| producer.clone()).collect()
        };
        let assignment = Assignment {
            started: producers(true),
            stopped: producers(false),
            names_producers: stands_by,
            has_all: group.is_some_and(|group| group.aggregators.len() <= HAS_ALL_UP_TO),
            ..Assignment::default()
        };
        let mut to_prune = self.previous_objects.get(daemon).cloned().unwrap_or_default();
        to_prune.remove(&configured(site, daemon));
        let advertisers = site.advertisers.get(daemon).cloned().unwrap_or_default();
        let roles = Roles {
            assignment: Arc::new(assignment),
            to_prune,
            advertising: Some(Advertising { advertisers, auto_starts_producers: false }),
            boosts: Vec::new(),
            set_naming: match self.numbering() {
                Numbering::V44 => SetNaming::ByLibrary { except: BTreeSet::new() },
                Numbering::V45 => SetNaming::ByInstance,
            },
        };
        let mut config = site.daemon_config(daemon, &roles, &Observation::default());
        if stands_by {
            // The placement of standbys is checked separately.
            let others = config.producers.values_mut().filter(|wanted| wanted.run == Run::Stopped);
            others.for_each(|wanted| wanted.run = Run::Unchanged);
        }
        if is_balanced_by_sets {
            config.producers.clear();
            config.updaters.clear();
        }
        if self.is_development_branch() {
            let is_push = |mode| matches!(mode, UpdaterMode::Push | UpdaterMode::OnChange);
            let pushing = config.updaters.iter_mut().filter(|wanted| is_push(wanted.mode));
            pushing.for_each(|wanted| wanted.updater.mode = UpdaterMode::Pull);
        }
        if self.numbering() == Numbering::V44 {
            // LDMS 4.4 refuses subscriptions to messages.
            config.subscriptions.retain(|subscription| subscription.stream.is_some());
        }
        config
    }

    /// Records the objects of the current configuration before it is replaced. Forgets the daemons that the current
    /// configuration does not contain.
    pub(super) fn record_previous_objects(&mut self) {
        let site = self.site();
        self.previous_objects.retain(|daemon, _| site.cluster.daemons.contains_key(daemon));
        for daemon in site.cluster.daemons.keys() {
            self.previous_objects.entry(daemon.clone()).or_default().add(configured(&site, daemon));
        }
    }

    /// Resets the objects of previous configurations to those that a restarted maestro finds in the checkpoint.
    pub(super) fn restore_previous_objects(&mut self) {
        let site = self.site();
        // Shares change without a configuration change, and advertised producers cannot be deleted.
        let lasts = |name: &&Name| parse_share_name(name).is_none() && !name.contains(':');
        let noted = |(daemon, record): (&Name, &DaemonEntry)| {
            let group = site.relations.group_of(daemon);
            let parts = self.entries.producers.iter().filter(|((of, _), _)| group == Some(of));
            let producers = parts.flat_map(|(_, part)| part.names.iter().filter(lasts).cloned()).collect();
            (daemon.clone(), Inventory { producers, ..Inventory::clone(&record.has) })
        };
        self.previous_objects = self.entries.daemons.iter().map(noted).collect();
    }
}

/// Returns the objects that the configuration specifies for `daemon`.
fn configured(site: &IndexedCluster, daemon: &Name) -> Inventory {
    let producers = site.group_of(daemon).into_iter().flat_map(|group| group.producers.keys());
    Inventory { producers: producers.cloned().collect(), ..Inventory::wanted(site, daemon) }
}
