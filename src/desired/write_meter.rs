//! Loads and unloads the write meter: the instance of `dstat` that shows how many bytes a CSV store has written.
//!
//! An ldmsd can have only one `dstat`, so the meter yields to that of the site. Each step is tried once in a process,
//! and a refusal is not reported, because it costs only a check.

use super::change::{AppliedEntry, Change, Step};
use super::config::{DaemonConfig, PluginWanted, Schedule};
use super::inventory::instance_name;
use super::last_applied::LastApplied;
use super::plugins::steps::{CONFIGURED, configure, load_and_start, start, unload};
use super::subject::Subject;
use crate::ldmsd::observation::{Dstat, ProducerState};
use crate::ldmsd::status::SetMemory;
use crate::ldmsd::{Attribute, Numbering, Observation, Standing, Verb};
use crate::util::{Interval, Name, WallTime};

const INTERVAL_US: i64 = 1_000_000;
/// The meter's set is small, but needs contiguous memory, and the free memory may be fragmented.
const MIN_FREE_KB: f64 = 64.0;

/// Returns a new name for the meter's set. An earlier meter can leave its set behind, and `dstat` crashes the daemon if
/// the name is taken.
pub(crate) fn set_name(daemon: &Name, now: WallTime) -> String {
    format!("{daemon}/{}/{}", now.as_millis() / 1_000, Dstat::METER)
}

/// Returns whether the meter's set is known to fit. `dstat` crashes the daemon if it does not.
pub(crate) fn has_room(memory: Option<SetMemory>, observed: &Observation) -> bool {
    let is_idle = || observed.producers.values().all(|producer| producer.state == ProducerState::Stopped);
    memory.map_or_else(is_idle, |memory| memory.total_kb - memory.used_kb >= MIN_FREE_KB)
}

/// A daemon's place in the hierarchy, and its set memory.
pub(crate) struct Situation {
    /// No group collects from the daemon, which would also collect the meter's set.
    pub(crate) is_last_level: bool,
    /// `None` until the daemon has reported it.
    pub(crate) memory: Option<SetMemory>,
}

/// Puts the change of the write meter before the `changes` that lead to `config`. Returns whether it has to wait for
/// [`has_room`] instead.
pub(crate) fn add_change(
    set_name: impl Fn() -> String,
    Situation { is_last_level, memory }: Situation,
    config: &DaemonConfig,
    observed: &Observation,
    last_applied: &LastApplied,
    numbering: Numbering,
    changes: &mut Vec<Change>,
) -> bool {
    let is_wanted = is_last_level && can_use_meter(config, observed, numbering);
    let (goal, steps) = match observed.dstat.as_deref() {
        None if is_wanted => {
            let name = instance_name(&Dstat::METER.into(), Dstat::LIBRARY, numbering);
            ("running", load_and_start(&name, &meter(&set_name())))
        }
        Some(found) if is_wanted && (found.is_meter() || may_be_half_loaded(found, config, numbering)) => {
            let meter = meter(&set_name());
            let config = configure(&found.name, &meter, CONFIGURED).filter(|_| found.set.is_none());
            ("running", config.chain(meter.schedule.as_ref().map(|it| start(&found.name, it))).collect())
        }
        // `term` crashes the daemon unless the instance has accepted a configuration.
        Some(found) if found.is_meter() && found.set.is_none() => {
            ("configured", configure(&found.name, &meter(&set_name()), CONFIGURED).collect())
        }
        Some(found) if found.is_meter() => ("absent", unload(&found.name, true).collect()),
        _ => return false,
    };
    let entry = AppliedEntry::new(&Subject::WriteMeter, goal);
    if last_applied.holds(&entry) {
        return false;
    }
    if is_wanted && steps.iter().any(|step| step.command.verb == Verb::Config) && !has_room(memory, observed) {
        return true;
    }
    let loads_dstat =
        |step: &Step| step.command.verb == Verb::Load && step.command.get(Attribute::Plugin) == Some(Dstat::LIBRARY);
    for change in changes.iter_mut().filter(|change| change.steps.iter().any(loads_dstat)) {
        change.after.push(Subject::WriteMeter);
    }
    changes.insert(0, Change::recorded(Subject::WriteMeter, steps, entry));
    false
}

/// Returns whether a daemon stores CSV without a decomposition, is given no `dstat`, and may be read by a lookup.
fn can_use_meter(config: &DaemonConfig, observed: &Observation, numbering: Numbering) -> bool {
    config.policies.values().any(|wanted| is_plain_csv(&wanted.library, wanted.policy.decomposition.as_deref()))
        && config.plugins.values().all(|wanted| wanted.plugin != Dstat::LIBRARY)
        && observed.build.standing != Standing::Unread
        && !observed.ldms_version(numbering).lookup_can_leak_set()
}

/// Returns whether a storage policy writes CSV without a decomposition. Other stores crash on a full disk, or write in a
/// way that `dstat` does not count.
pub(crate) fn is_plain_csv(library: &str, decomposition: Option<&str>) -> bool {
    library == "store_csv" && decomposition.is_none()
}

/// On LDMS 4.4, only its set shows that an instance is the meter.
fn may_be_half_loaded(found: &Dstat, config: &DaemonConfig, numbering: Numbering) -> bool {
    numbering == Numbering::V44
        && found.set.is_none()
        && config.to_prune.plugins.iter().all(|removed| removed.library != Dstat::LIBRARY)
}

fn meter(set: &str) -> PluginWanted {
    let schema = Dstat::METER;
    let interval = Interval::from_us(INTERVAL_US);
    PluginWanted {
        plugin: Dstat::LIBRARY.to_owned(),
        configs: vec![format!("producer=maestro instance={set} schema={schema} io=1")],
        legacy_configs: Vec::new(),
        default_id: None,
        schedule: Some(Schedule { interval, offset: None, exclusive_thread: false, is_adjustable: false }),
    }
}
