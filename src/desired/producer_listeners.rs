//! Adds, starts and stops the listeners with which an aggregator accepts advertisements.
//!
//! A listener can be neither changed nor deleted ([`crate::ldmsd::operations::advertising`]). If the one with the
//! configured name may turn samplers away, a *stand-in* accepts them until the daemon restarts.

use super::advertiser_names::{listeners_for, stand_in_name};
use super::advertising::EXISTS;
use super::change::{AppliedEntry, Change, Step, with_keys, write_only_text};
use super::comparison::Difference;
use super::config::DaemonConfig;
use super::last_applied::LastApplied;
use super::subject::Subject;
use crate::config::model::ProducerListener;
use crate::ldmsd::observation::ObservedListener;
use crate::ldmsd::{Attribute, Command, Observation, Verb};
use crate::util::Name;

pub(super) fn changes(
    config: &DaemonConfig,
    observed: &Observation,
    last_applied: &LastApplied,
    changes: &mut Vec<Change>,
) {
    for (name, wanted) in &config.listeners {
        let write_only = listener_entry(name, wanted);
        let has_filter = |found: &&ObservedListener| listener_differences(config, wanted, found).is_empty();
        let found = observed.listeners.get(name);
        let is_outdated = found.is_some_and(|found| !has_filter(&found) || last_applied.contradicts(&write_only));
        // The daemon refuses to add an outdated listener again, which alerts the operator.
        let steps = if is_outdated { vec![add(name, wanted).into()] } else { steps_to_run(name, wanted, observed) };
        if !steps.is_empty() {
            changes.push(Change::recorded(Subject::ProducerListener(name.clone()), steps, write_only));
        }

        let stand_ins = || listeners_for(name, observed).skip(1);
        let needs_stand_in = is_outdated && !found.is_some_and(|found| found.running && has_filter(&found));
        let in_use = needs_stand_in.then(|| match stand_ins().find(has_filter) {
            Some(found) => found.name.clone(),
            None => stand_in_name(name, stand_ins().count() + 1),
        });
        if let Some(stand_in) = &in_use {
            let steps = steps_to_run(stand_in, wanted, observed);
            if !steps.is_empty() {
                changes.push(Change::visible(Subject::ProducerListener(stand_in.clone()), steps));
            }
        }
        changes.extend(stand_ins().filter(|found| Some(&found.name) != in_use.as_ref()).filter_map(stop));
    }
    changes.extend(config.to_prune.listeners.iter().flat_map(|name| listeners_for(name, observed)).filter_map(stop));
}

fn steps_to_run(name: &Name, wanted: &ProducerListener, observed: &Observation) -> Vec<Step> {
    let start = Command::new(Verb::PrdcrListenStart).with(Attribute::Name, name);
    match observed.listeners.get(name) {
        None => vec![Step::accepting(add(name, wanted), EXISTS), start.into()],
        Some(found) if !found.running => vec![start.into()],
        Some(_) => Vec::new(),
    }
}

fn stop(found: &ObservedListener) -> Option<Change> {
    let stop = Command::new(Verb::PrdcrListenStop).with(Attribute::Name, &found.name);
    found.running.then(|| Change::visible(Subject::ProducerListener(found.name.clone()), vec![stop.into()]))
}

/// Returns the [`LastApplied`] entry for the listener attributes that ldmsd does not report. `disable_start` is omitted
/// because maestro itself changes it.
pub(super) fn listener_entry(name: &Name, wanted: &ProducerListener) -> AppliedEntry {
    let text = write_only_text(wanted, Verb::PrdcrListenAdd, &["regex", "ip", "disable_start"], "reconnect");
    AppliedEntry::new(&Subject::ProducerListener(name.clone()), &text)
}

pub(super) fn listener_differences(
    config: &DaemonConfig,
    wanted: &ProducerListener,
    found: &ObservedListener,
) -> Vec<Difference> {
    config
        .compare()
        .text("regex", wanted.regex.as_deref(), found.regex.as_deref())
        .text("ip", wanted.ip.as_deref(), found.ip.as_deref())
        .differences
}

fn add(name: &Name, wanted: &ProducerListener) -> Command {
    with_keys(Command::new(Verb::PrdcrListenAdd).with(Attribute::Name, name), wanted)
}
