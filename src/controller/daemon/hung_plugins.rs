//! Withholds configuration changes from sampler plugins that hang.
//!
//! `stop` and `term` wait for the current sample in a thread that also serves aggregators, so sending them to a hung plugin
//! can cost all samples of the daemon ([`crate::ldmsd::operations::blocking`]).

use std::collections::BTreeSet;
use std::time::Duration;

use litemap::LiteMap;

use super::Reconciler;
use crate::controller::finding::{Finding, FindingKind};
use crate::desired::{Change, Subject};
use crate::ldmsd::Verb;
use crate::notation::Name;
use crate::notation::time::{MonoTime, Now};

/// `stop` needs an observation that was at most this old when the change became necessary. In a large cluster, the regular
/// observations are minutes apart.
const FRESH: Duration = Duration::from_millis(100);
/// A plugin that stays in one sample for this long no longer delays the changes of other plugins, and is reported.
const CONFIRMED: Duration = Duration::from_secs(5);

/// The withheld plugin changes of one daemon.
#[derive(Debug, Default)]
pub(super) struct Withheld {
    /// The plugins with a pending `stop`, and since when it is pending.
    stops: LiteMap<Name, MonoTime>,
    /// The plugins that get no changes because they hang.
    hung: BTreeSet<Name>,
    /// The changes of all samplers wait for another observation.
    pub(super) is_undecided: bool,
}

impl Withheld {
    pub(super) fn is_empty(&self) -> bool {
        self.hung.is_empty()
    }

    pub(super) fn findings(&self) -> impl Iterator<Item = Finding> {
        // Changes without `stop` only repeat commands that the daemon has probably had.
        self.hung.iter().filter(|plugin| self.stops.contains_key(*plugin)).map(|plugin| {
            let cure = "the plugin hangs or is blocked, and changing or removing it could block the whole ldmsd. maestro \
                        applies the changes when the plugin recovers or when you restart the ldmsd";
            Finding::new(FindingKind::PluginChangesWithheld(plugin.clone()), cure)
        })
    }
}

impl Reconciler {
    /// Removes the changes that could wait for a hung plugin. Requests an observation if the last one does not tell.
    pub(super) fn withhold_from_hung_plugins(&mut self, changes: &mut Vec<Change>, now: Now) {
        let mut withheld = Withheld::default();
        for change in changes.iter() {
            let Some(plugin) = sampler_of(change) else { continue };
            if change.steps.iter().any(|step| step.command.verb == Verb::Stop) {
                let since = self.withheld.stops.get(plugin).copied().unwrap_or(now.mono);
                withheld.stops.insert(plugin.clone(), since);
                withheld.is_undecided |= self.sampling.observed_at() + FRESH < since;
            }
            let unfinished = self.sampling.unfinished_for(plugin);
            if self.sampling.runs_without_samples(plugin) || unfinished.is_some_and(|duration| duration >= CONFIRMED) {
                withheld.hung.insert(plugin.clone());
            } else {
                withheld.is_undecided |= unfinished.is_some();
            }
        }
        changes.retain(|change| {
            // All samplers wait together, because a new plugin may need the set names of one that is being removed.
            sampler_of(change).is_none_or(|plugin| !withheld.is_undecided && !withheld.hung.contains(plugin))
        });
        if withheld.is_undecided {
            self.request_set_poll(now);
        }
        self.withheld = withheld;
    }
}

/// The sampler plugin that a change is for. Every such change stops or starts the plugin.
fn sampler_of(change: &Change) -> Option<&Name> {
    let stops_or_starts = change.steps.iter().any(|step| matches!(step.command.verb, Verb::Stop | Verb::Start));
    match &change.subject {
        Subject::Plugin(plugin) if stops_or_starts => Some(plugin),
        _ => None,
    }
}
