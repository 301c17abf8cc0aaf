//! Keeps an alert for each cause of missing metric sets, and counts the samples that it has lost.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use super::{ArrivalMonitor, ArrivedSets};
use crate::config::model::{SetIdentity, Ticks};
use crate::controller::data_health::{Cause, GapEstimate, Missing, MissingSets};
use crate::controller::facts::update_schedule::Due;
use crate::controller::state::ClusterState;
use crate::report::catalog::events::daemons::PluginSamplesLost;
use crate::report::{ClusterEvent, Endings};
use crate::util::{MonoTime, Name, Now};

#[derive(Debug)]
pub(super) struct Alert {
    pub(super) problem: MissingSets,
    /// The group that lacks the sets, or `None` if they are not sampled at all.
    pub(super) group: Option<Name>,
    /// The samples lost from those sets of the alert that have since recovered.
    lost: GapEstimate,
    /// The samples lost up to this time are counted by the event of a takeover, and not again by this alert.
    pub(super) loss_counted_until: MonoTime,
    /// Whether samples may have been lost before this maestro instance watched the daemons.
    began_unseen: bool,
}

impl ArrivalMonitor {
    /// Replaces the active alerts. Returns how the others ended, and the losses of plugins that have not recovered.
    pub(super) fn replace_alerts(
        &mut self,
        state: &ClusterState,
        alerts: Vec<Alert>,
        arrived: &BTreeMap<&Name, ArrivedSets>,
        now: Now,
    ) -> (Endings, Vec<ClusterEvent>) {
        let previous_alerts = std::mem::take(&mut self.alerts);
        let mut unstored_since = HashMap::new();
        for missing in previous_alerts.values().flat_map(|alert| &alert.problem.sets) {
            if matches!(missing.cause, Cause::NotStored { .. }) {
                unstored_since.insert(&missing.set, missing.since);
            }
        }
        for mut alert in alerts {
            // The copy of an unstored set keeps advancing, so it does not show when the loss began.
            for missing in &mut alert.problem.sets {
                missing.since = unstored_since.get(&missing.set).copied().unwrap_or(missing.since);
            }
            let is_unseen = |missing: &Missing| missing.sampled.is_some() && missing.since <= self.unseen_until;
            alert.began_unseen = alert.problem.sets.iter().any(is_unseen);
            let condition = &mut alert.problem.condition;
            condition.since_ms = match previous_alerts.get(&condition.id()) {
                Some(previous) => previous.problem.condition.since_ms,
                None => Some(now.wall.as_millis()),
            };
            self.alerts.insert(condition.id(), alert);
        }

        let missing = self.alerts.values().flat_map(|alert| &alert.problem.sets);
        let still_missing: HashSet<Arc<str>> = missing.map(|missing| Arc::clone(&missing.set)).collect();
        // The sets recovered at some time between the last two surveys.
        let estimated_recovery = self.last_evaluated_at.midpoint(now.mono);
        let (mut endings, mut losses) = (Endings::new(), Vec::new());
        for (id, mut previous) in previous_alerts {
            let idle_plugin = plugin_without_new_samples(state, &previous.problem.sets, self.last_evaluated_at);
            let is_replaced = self.alerts.values().any(|alert| alert.group == previous.group);
            let arrives = |set: &Arc<str>| {
                !still_missing.contains(set)
                    && previous
                        .group
                        .as_ref()
                        .is_none_or(|group| arrived.get(group).is_some_and(|sets| sets.contains_key(set)))
            };
            let sets = &previous.problem.sets;
            let has_recovered =
                if sets.is_empty() { !is_replaced } else { sets.iter().any(|missing| arrives(&missing.set)) };
            previous.problem.sets.retain(|missing| !still_missing.contains(&missing.set));
            previous.count_lost_samples(state, estimated_recovery, now);
            if let Some(ongoing) = self.alerts.get_mut(&id) {
                ongoing.lost = previous.lost;
                ongoing.loss_counted_until = previous.loss_counted_until;
                ongoing.began_unseen = previous.began_unseen;
                continue;
            }
            let gap = previous.lost.gap();
            let condition = &previous.problem.condition;
            let with_loss = |event: ClusterEvent| event.with_loss(gap.clone(), previous.began_unseen);
            if let Some(plugin) = idle_plugin {
                losses.extend(gap.is_some().then(|| with_loss(PluginSamplesLost { plugin }.into())));
            } else {
                endings.insert(id, with_loss(if has_recovered { condition.resolved() } else { condition.withdrawn() }));
            }
        }
        (endings, losses)
    }
}

impl Alert {
    pub(super) fn new(problem: MissingSets, group: Option<&Name>) -> Alert {
        Alert {
            problem,
            group: group.cloned(),
            lost: GapEstimate::default(),
            loss_counted_until: MonoTime::ORIGIN,
            began_unseen: false,
        }
    }

    /// Adds the samples that the sets of this alert lost until they recovered.
    fn count_lost_samples(&mut self, state: &ClusterState, estimated_recovery: MonoTime, now: Now) {
        for set in &self.problem.sets {
            if let Some((sample_ticks, due)) = set.sampled.zip(self.due(state, set)) {
                let recovered_at = plugin_resumed_at(state, set).unwrap_or(estimated_recovery);
                let interruption = now.wall_at(set.since.max(self.loss_counted_until))..now.wall_at(recovered_at);
                self.lost.add(&set.sampler, sample_ticks, due.ticks, interruption);
            }
        }
    }

    /// Returns when the alert's group would fetch a set or, if the alert has no group, the first group that collects it.
    fn due(&self, state: &ClusterState, missing: &Missing) -> Option<Due> {
        // A set that no updater selected is counted by the one that it has now.
        if missing.due.is_some() && !matches!(missing.cause, Cause::NotFetched { .. }) {
            return missing.due;
        }
        let group = self.group.as_ref().or_else(|| state.site.relations.groups_above(&missing.sampler).next())?;
        let set = SetIdentity { name: &missing.set, schema: &missing.schema };
        state.schedule.intervals(group).due(None, set, missing.sampled.map(Ticks::interval))
    }
}

/// Returns the plugin that is the cause of these missing sets, if it has not sampled on any of their daemons since
/// `since`. An alert also ends because the daemon is down, the plugin was removed, or the diagnosis changed.
fn plugin_without_new_samples(state: &ClusterState, sets: &[Missing], since: MonoTime) -> Option<Name> {
    let Cause::Plugin { plugin, .. } = &sets.first()?.cause else { return None };
    let mut samplers = sets.iter().filter_map(|missing| state.daemons.get(&missing.sampler));
    let has_sampled = samplers.any(|sampler| sampler.sampling().has_sampled_since(plugin, since));
    if has_sampled { None } else { Some(plugin.clone()) }
}

/// Returns when the plugin of a set resumed sampling, if a stopped plugin is why the set was missing.
fn plugin_resumed_at(state: &ClusterState, missing: &Missing) -> Option<MonoTime> {
    let Cause::Plugin { plugin, .. } = &missing.cause else { return None };
    state.daemons.get(&missing.sampler)?.sampling().resumed_at(plugin, missing.since)
}
