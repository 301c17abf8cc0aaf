//! Runs a new controller up to its first decisions, and discards its commands. `diff --live` describes the result.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::agent::{Report, Sections, Target};
use crate::config::model::Cluster;
use crate::controller::daemon::{Intent, ListContext, Reconciler};
use crate::controller::facts::finding::{Finding, FindingTotals};
use crate::controller::planning::plan_context;
use crate::controller::repairs::advertisements;
use crate::controller::{Controller, Settings};
use crate::desired::IndexedCluster;
use crate::placement::PlacementInput;
use crate::report::DownReason;
use crate::report::{Condition, ConditionId};
use crate::util::{Name, Now, Shared};

/// Longer than a group waits for advertisements, or for the services of its sources.
const STARTUP_WAIT: Duration = Duration::from_secs(5);

/// A maestro that starts without a checkpoint, drains or pauses.
#[derive(Debug)]
pub struct Rehearsal {
    controller: Controller,
    now: Now,
}

impl Rehearsal {
    pub fn new(cluster: Arc<Cluster>, now: Now) -> Rehearsal {
        let mut controller = Controller::new(Settings::default());
        controller.on_configured(cluster, now);
        Rehearsal { controller, now }
    }

    /// Returns the daemons that maestro would connect to. If a group listens, all are asked for their advertisers, because
    /// it would also accept those that the file lacks.
    pub fn targets(&self) -> Vec<Shared<Target>> {
        let listens = self.site().cluster.groups.values().any(|group| !group.listeners.is_empty());
        let widen = |target: &Target| {
            let sections = Sections { advertises: listens || target.sections.advertises, ..target.sections };
            Target { sections, ..target.clone() }.into()
        };
        self.controller.state.daemons.iter().map(|(_, daemon)| widen(daemon.target())).collect()
    }

    /// Records that a daemon is up or down.
    pub fn record(&mut self, daemon: &Name, report: Report, now: Now) {
        self.now = now;
        self.controller.on_agent_report(daemon, report, now);
        self.controller.actions.clear();
    }

    pub(crate) fn site(&self) -> &IndexedCluster {
        &self.controller.state.site
    }

    pub(crate) fn unreachable(&self) -> impl Iterator<Item = (&Name, &DownReason)> {
        self.controller
            .state
            .daemons
            .iter()
            .filter_map(|(name, daemon)| Some((name, daemon.view().source.down.as_ref()?)))
    }

    pub(crate) fn unreadable(&self) -> impl Iterator<Item = &Name> {
        let daemons = self.controller.state.daemons.iter();
        daemons.filter(|(_, daemon)| daemon.view().contact.is_unreadable()).map(|(name, _)| name)
    }

    /// Adopts what the aggregators collect, and returns the input of each group's first placement.
    pub(crate) fn adopt(&mut self) -> BTreeMap<Name, PlacementInput> {
        let groups: Vec<Name> = self.controller.state.planners.keys().cloned().collect();
        // An advertised producer that is not started joins only after it has waited.
        self.discover_advertised(&groups);
        self.wait();
        self.discover_advertised(&groups);
        let controller = &mut self.controller;
        for group in groups {
            let Some(mut planner) = controller.state.planners.remove(&group) else { continue };
            if let Some(context) =
                plan_context::for_group(&controller.state, controller.plan_inputs(), &group, self.now)
            {
                planner.adopt_without_plan(context);
            }
            controller.state.planners.insert(group, planner);
        }
        self.wait();
        self.controller.placement(self.now)
    }

    fn discover_advertised(&mut self, groups: &[Name]) {
        for group in groups {
            if self.controller.discover_advertised(group, self.now) {
                self.controller.apply_advertised(std::slice::from_ref(group), self.now);
            }
        }
    }

    fn wait(&mut self) {
        self.now = Now { mono: self.now.mono + STARTUP_WAIT, wall: self.now.wall + STARTUP_WAIT };
    }

    /// Gives the aggregators of a group the assignments that they have once these producers have their new owners.
    pub(crate) fn settle(&mut self, group: &Name, new_owners: BTreeMap<Name, Name>) {
        let Controller { state, .. } = &self.controller;
        let context = plan_context::for_group(state, self.controller.plan_inputs(), group, self.now);
        let Some((planner, context)) = state.planners.get(group).zip(context) else { return };
        for (aggregator, assignment) in planner.assignments_after(new_owners, context) {
            if let Some(daemon) = self.controller.state.daemons.get_mut(&aggregator) {
                daemon.assign(Arc::new(assignment), self.now.mono);
            }
        }
    }

    /// Passes the intent for each daemon that responds to `visit`, upstream levels first. Returns the conditions that
    /// maestro would report about the settings of the daemons.
    pub(crate) fn reconcile(&mut self, mut visit: impl FnMut(&IndexedCluster, &Name, &Intent<'_>)) -> Vec<Condition> {
        let state = &mut self.controller.state;
        let mut names: Vec<Name> = state.daemons.names().cloned().collect();
        names.retain(|name| state.daemons.get(name).is_some_and(Reconciler::is_up));
        names.sort_by_cached_key(|name| {
            state.site.relations.group_of(name).map(|group| state.site.relations.level_of(group))
        });
        let mut merged: BTreeMap<ConditionId, (Finding, FindingTotals)> = BTreeMap::new();
        for name in names {
            let incompatible = advertisements::incompatible_aggregators(state, &name);
            let Some((daemon, reports)) = state.daemons.get_with_reports(&name) else { continue };
            let lists = ListContext { reports, names: &BTreeMap::new(), owners_elsewhere: &BTreeMap::new() };
            let (intent, findings) = daemon.rehearse(&state.site, &state.schedule, lists, incompatible, self.now);
            if let Some(intent) = intent {
                visit(&state.site, &name, &intent);
            }
            for finding in findings {
                let objects = finding.objects.clone();
                let (_, totals) = merged.entry(finding.id.clone()).or_insert((finding, FindingTotals::default()));
                totals.places.insert(name.clone());
                totals.objects.extend(objects.iter().cloned());
            }
        }
        merged.into_values().map(|(finding, totals)| finding.condition(totals)).collect()
    }
}
