//! Starts, restarts or stops a loaded plugin whose `interval` or `offset` has been added, changed or removed.
//!
//! The update hints of its metric sets usually show the schedule. The record has only what they cannot show.

use super::steps::{restart, stop};
use super::{DaemonPlugins, Instance, entry, has_other_library};
use crate::desired::applied_key::AppliedKey;
use crate::desired::change::{AppliedEntry, Change};
use crate::desired::comparison::Difference;
use crate::desired::config::{DaemonConfig, PluginWanted, Schedule};
use crate::desired::last_applied::LastApplied;
use crate::desired::subject::Subject;
use crate::ldmsd::observation::{ObservedPlugin, UpdateHint};
use crate::util::{Interval, Name};

impl<'a> DaemonPlugins<'a> {
    /// Returns the change that restarts a sampler whose schedule differs, without touching its configuration.
    pub(super) fn new_schedule(&self, plugin: &Instance<'a>, found: &ObservedPlugin) -> Option<Change> {
        let schedule = plugin.wanted.schedule.as_ref()?;
        let entry = schedule_entry(&plugin.name, schedule);
        if schedule_differences(self.config, found, schedule).is_empty() && !self.last_applied.contradicts(&entry) {
            return None;
        }
        plugin.change(restart(&plugin.name, schedule), entry)
    }

    /// Returns the change that stops a sampler which has lost its `interval`.
    pub(super) fn end_of_schedule(&self, plugin: &Instance<'a>) -> Option<Change> {
        let Instance { name, wanted, .. } = plugin;
        let found = plugin.found?;
        if wanted.schedule.is_some()
            || has_other_library(wanted, found)
            || !may_be_started(name, found, self.last_applied)
        {
            return None;
        }
        plugin.change(vec![stop(name)], unscheduled_entry(name))
    }
}

/// Returns whether maestro may have started a plugin, and has not stopped it for lack of an `interval`.
fn may_be_started(name: &Name, found: &ObservedPlugin, last_applied: &LastApplied) -> bool {
    if found.is_store {
        return false;
    }
    let unscheduled = unscheduled_entry(name);
    if last_applied.has_key_of(&unscheduled) {
        return last_applied.contradicts(&unscheduled);
    }
    hints(found).next().is_some() && last_applied.knows(&Subject::Plugin(name.clone()))
}

/// Updates the record of a loaded plugin's schedule. Must precede any assumption about its configuration.
///
/// A sampler whose sets do not reveal its schedule is assumed to run on the desired one.
pub(super) fn review(
    config: &DaemonConfig,
    name: &Name,
    wanted: &PluginWanted,
    found: &ObservedPlugin,
    last_applied: &mut LastApplied,
) {
    let Some(schedule) = &wanted.schedule else {
        if !found.is_store && !may_be_started(name, found, last_applied) {
            last_applied.assume(unscheduled_entry(name));
        }
        return;
    };
    if schedule.is_adjustable || hints(found).next().is_none() {
        if last_applied.holds(&entry(name, wanted, Some(found), last_applied)) {
            last_applied.assume(schedule_entry(name, schedule));
        }
        return;
    }
    let key = AppliedKey::Schedule(name.clone());
    // A stopped plugin keeps its hints.
    let is_stopped = last_applied.keys().any(|known| *known == key)
        && [unscheduled_entry(name), stopped_entry(name)].iter().any(|entry| last_applied.remembers(entry));
    if is_stopped || !schedule_differences(config, found, schedule).is_empty() {
        return;
    }
    if hints(found).all(|hint| hint.offset_us.unwrap_or(0) == 0) {
        last_applied.forget(|known| *known == key);
    } else if schedule.offset.is_some() {
        // An omitted offset is enforced only if the configuration had one earlier.
        last_applied.enter(schedule_entry(name, schedule));
    }
}

/// Returns the [`LastApplied`] entry that records a plugin's schedule. Sets that a plugin creates after its start have
/// no update hint, so they do not reveal the schedule.
fn schedule_entry(name: &Name, schedule: &Schedule) -> AppliedEntry {
    let offset = schedule.offset.as_ref().map_or("", Interval::as_written);
    AppliedEntry::new(AppliedKey::Schedule(name.clone()), &format!("{} {offset}", schedule.interval.as_written()))
}

/// Returns the entry of a plugin without an `interval`.
fn unscheduled_entry(name: &Name) -> AppliedEntry {
    AppliedEntry::new(AppliedKey::Schedule(name.clone()), "none")
}

/// Returns the entry of a sampler that was removed but stays loaded.
pub(super) fn stopped_entry(name: &Name) -> AppliedEntry {
    AppliedEntry::new(AppliedKey::Schedule(name.clone()), "stopped")
}

fn hints(plugin: &ObservedPlugin) -> impl Iterator<Item = UpdateHint> {
    plugin.sets.iter().filter_map(|set| set.hint)
}

/// Compares the update hints of a sampler's sets with those that a start on this schedule would write.
pub(super) fn schedule_differences(
    config: &DaemonConfig,
    plugin: &ObservedPlugin,
    schedule: &Schedule,
) -> Vec<Difference> {
    if schedule.is_adjustable {
        return Vec::new();
    }
    let compare = |hint: UpdateHint| {
        let comparison = config.compare().reported_time("interval", &schedule.interval, Some(hint.interval_us));
        match &schedule.offset {
            Some(offset) => comparison.time("offset", offset, hint.offset_us).differences,
            None => comparison.differences,
        }
    };
    hints(plugin).map(compare).find(|found| !found.is_empty()).unwrap_or_default()
}
