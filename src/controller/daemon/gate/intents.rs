//! Holds a change until the checkpoint shows that it has begun ([`WriteAhead`]).
//!
//! The checkpoint is written behind, so a killed maestro leaves the record of an earlier state. An *intent* marks the change
//! as begun beforehand. The next maestro then recovers as it would from a broken connection. Earlier releases can read
//! such a record, but may unload the plugin.

use std::time::Duration;

use super::wait::{Reason, Span, Wait};
use crate::controller::facts::finding::Finding;
use crate::desired::{AppliedEntry, Change, LastApplied, Subject, WriteAhead};
use crate::report::catalog::daemon_settings::ReloadNeedsCheckpoint;
use crate::util::{MonoTime, Name};

/// How long a change waits for a write that it can do without.
const PATIENCE: Duration = Duration::from_secs(2);
/// A write that is not confirmed within this time is reported, and requested again.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);

/// The intents of one daemon. Few daemons have any.
#[derive(Debug, Default)]
pub(crate) struct Intents(Option<Box<Pending>>);

#[derive(Debug)]
struct Pending {
    /// Each with whether it is the first load of a sampler.
    entries: Vec<(AppliedEntry, bool)>,
    /// The plugins whose changes cannot do without the write.
    held: Vec<Name>,
    since: MonoTime,
    requested_at: Option<MonoTime>,
    is_saved: bool,
}

impl Intents {
    /// Keeps the intents of the changes that are still needed. A new one requires another write.
    pub(super) fn review<'c>(&mut self, changes: impl Iterator<Item = &'c Change>, now: MonoTime) {
        let (mut entries, mut held) = (Vec::new(), Vec::new());
        for change in changes.filter(|change| change.write_ahead != WriteAhead::No) {
            entries.extend(change.remember.clone().map(|entry| (entry, change.is_first_load())));
            if let (Subject::Plugin(plugin), WriteAhead::Required) = (&change.subject, change.write_ahead) {
                held.push(plugin.clone());
            }
        }
        self.0 = match self.0.take() {
            _ if entries.is_empty() => None,
            Some(earlier) if entries.iter().all(|entry| earlier.entries.contains(entry)) => {
                Some(Box::new(Pending { entries, held, ..*earlier }))
            }
            _ => Some(Box::new(Pending { entries, held, since: now, requested_at: None, is_saved: false })),
        };
    }

    /// Returns the filter for the changes in their order. Any later change may need a producer or an updater, and so
    /// waits with it. So does a storage policy with its store.
    pub(super) fn filter(&self, now: MonoTime) -> impl FnMut(&Change) -> Option<Wait> {
        let mut earlier = None;
        let mut plugins: Vec<(Name, Wait)> = Vec::new();
        move |change| {
            let own = self.wait_of(change, now);
            match (&change.subject, &own) {
                (Subject::Producer(_) | Subject::Updater(_), Some(_)) => earlier.clone_from(&own),
                (Subject::Plugin(plugin), Some(wait)) => plugins.push((plugin.clone(), wait.clone())),
                _ => {}
            }
            let of_store = || plugins.iter().find(|(plugin, _)| change.adds_policy_for(plugin)).map(|(_, wait)| wait);
            own.or_else(|| earlier.as_ref().or_else(of_store).cloned())
        }
    }

    fn wait_of(&self, change: &Change, now: MonoTime) -> Option<Wait> {
        let pending = self.unsaved()?;
        let until = match change.write_ahead {
            WriteAhead::No => return None,
            WriteAhead::IfPossible => Some(pending.since + PATIENCE).filter(|until| now < *until)?,
            WriteAhead::Required => {
                pending.next_request_at().filter(|until| now < *until).unwrap_or(now + WRITE_TIMEOUT)
            }
        };
        Some(Wait::new(Reason::Checkpoint, Span::Long, until))
    }

    /// Returns whether the daemon's record must be written now, and the write confirmed.
    pub(crate) fn take_request(&mut self, now: MonoTime) -> bool {
        let pending = self.0.as_mut().filter(|pending| !pending.is_saved);
        let due = pending.filter(|pending| pending.next_request_at().is_none_or(|time| time <= now));
        due.map(|pending| pending.requested_at = Some(now)).is_some()
    }

    /// Records that the checkpoint has the record that was requested at `requested_at`.
    pub(crate) fn on_saved(&mut self, requested_at: MonoTime) {
        if let Some(pending) = &mut self.0 {
            pending.is_saved |= requested_at >= pending.since;
        }
    }

    /// Returns the record for the checkpoint.
    pub(crate) fn apply_to(&self, mut record: LastApplied) -> LastApplied {
        for (entry, is_first_load) in self.0.iter().flat_map(|pending| &pending.entries).cloned() {
            if is_first_load { record.mark_loading(entry) } else { record.mark_begun(entry) }
        }
        record
    }

    pub(crate) fn finding(&self, now: MonoTime) -> Option<Finding> {
        let overdue = self.unsaved().filter(|pending| !pending.held.is_empty() && self.is_overdue(now))?;
        let finding = Finding::new(|all| ReloadNeedsCheckpoint { daemons: all.places, plugins: all.objects });
        Some(finding.with_objects(overdue.held.iter().cloned().collect()))
    }

    pub(crate) fn is_overdue(&self, now: MonoTime) -> bool {
        self.unsaved().is_some_and(|pending| now >= pending.since + WRITE_TIMEOUT)
    }

    fn unsaved(&self) -> Option<&Pending> {
        self.0.as_deref().filter(|pending| !pending.is_saved)
    }
}

impl Pending {
    fn next_request_at(&self) -> Option<MonoTime> {
        Some(self.requested_at? + WRITE_TIMEOUT)
    }
}
