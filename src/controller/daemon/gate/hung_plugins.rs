//! Withholds configuration changes from sampler plugins that hang.
//!
//! `stop` and `term` wait for the current sample in a thread that also serves aggregators, so sending them to a hung
//! plugin can cost all samples of the daemon ([`crate::ldmsd::operations::blocking`]).

use std::collections::BTreeSet;
use std::time::Duration;

use litemap::LiteMap;

use super::wait::{Reason, Span, Wait};
use crate::controller::facts::finding::Finding;
use crate::controller::sampling::SamplingTracker;
use crate::desired::{Change, Subject};
use crate::ldmsd::Verb;
use crate::report::catalog::daemon_settings::PluginChangeDeferred;
use crate::util::{MonoTime, Name};

/// `stop` needs an observation that was at most this old when the change became necessary. In a large cluster, the
/// regular observations are minutes apart.
const MAX_OBSERVATION_AGE: Duration = Duration::from_millis(100);
/// A plugin that stays in one sample for this long no longer delays the changes of other plugins, and is reported.
const HANG_TIMEOUT: Duration = Duration::from_secs(5);

/// Tracks the plugins of one daemon whose changes are withheld.
#[derive(Debug, Default)]
pub(crate) struct HungPluginGuard {
    /// The plugins with a pending `stop`, and since when it is pending.
    pending_stops: LiteMap<Name, MonoTime>,
    /// The plugins that get no changes because they hang.
    hung: BTreeSet<Name>,
    /// The changes of all sampler plugins wait for another observation.
    awaits_observation: bool,
}

impl HungPluginGuard {
    pub(crate) fn has_hung_plugins(&self) -> bool {
        !self.hung.is_empty()
    }

    /// Returns whether the last observation does not show if a plugin hangs. The caller must then request another.
    pub(crate) fn awaits_observation(&self) -> bool {
        self.awaits_observation
    }

    pub(crate) fn findings(&self) -> impl Iterator<Item = Finding> {
        // Changes without `stop` only repeat commands that the daemon has probably had.
        self.hung.iter().filter(|plugin| self.pending_stops.contains_key(*plugin)).map(|plugin| {
            let plugin = plugin.clone();
            Finding::new(move |all| PluginChangeDeferred { daemons: all.places, plugin: plugin.clone() })
        })
    }

    /// Finds the hung plugins among those that have changes.
    pub(super) fn review<'c>(
        &mut self,
        changes: impl Iterator<Item = &'c Change>,
        sampling: &SamplingTracker,
        now: MonoTime,
    ) {
        let previous = std::mem::take(self);
        for change in changes {
            let Some(plugin) = changed_sampler_plugin(change) else { continue };
            if change.steps.iter().any(|step| step.command.verb == Verb::Stop) {
                let since = previous.pending_stops.get(plugin).copied().unwrap_or(now);
                self.pending_stops.insert(plugin.clone(), since);
                self.awaits_observation |= sampling.last_poll() + MAX_OBSERVATION_AGE < since;
            }
            let unfinished = sampling.unfinished_sample_age(plugin);
            if sampling.runs_without_samples(plugin) || unfinished.is_some_and(|duration| duration >= HANG_TIMEOUT) {
                self.hung.insert(plugin.clone());
            } else {
                self.awaits_observation |= unfinished.is_some();
            }
        }
    }

    /// Returns the wait of a change that could block on a hung plugin.
    pub(super) fn wait_of(&self, change: &Change) -> Option<Wait> {
        let plugin = changed_sampler_plugin(change)?;
        // All sampler plugins wait together, because a new plugin may need the set names of one that is being removed.
        if self.awaits_observation {
            Some(Wait::new(Reason::PluginReport, Span::Long, None))
        } else {
            self.hung.contains(plugin).then(|| Wait::new(Reason::HungPlugin, Span::Indefinite, None))
        }
    }
}

/// Returns the sampler plugin that a change is for. Every such change stops or starts the plugin.
fn changed_sampler_plugin(change: &Change) -> Option<&Name> {
    let stops_or_starts = change.steps.iter().any(|step| matches!(step.command.verb, Verb::Stop | Verb::Start));
    match &change.subject {
        Subject::Plugin(plugin) if stops_or_starts => Some(plugin),
        _ => None,
    }
}
