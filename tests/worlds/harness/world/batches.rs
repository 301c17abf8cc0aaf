//! Makes the controller busy, so that reports wait for it. It then takes them together, by the rules of the runtime.

use std::collections::VecDeque;

use maestro::agent::Report;
use maestro::controller::Event;
use maestro::runtime::batches::aggregators_first;
use maestro::util::Name;

use super::{SimEvent, World};

/// The reports that wait for one instance. Its timers wait with them.
#[derive(Debug)]
pub(super) struct Inbox {
    reports: Vec<(Name, Report)>,
    due_us: u64,
}

impl World {
    /// Lets each report wait up to `us` microseconds for further ones.
    pub(crate) fn batch_reports(&mut self, us: u64) {
        self.batch_us = us;
        if us > 0 {
            self.history.log(self.now_us(), || format!("*** maestro is busy, so reports wait up to {us} us"));
        }
    }

    /// Passes the report of an agent to the controller, at once or with the next batch.
    pub(crate) fn report(&mut self, daemon: Name, report: Report) {
        if self.batch_us == 0 {
            return self.deliver_event(Event::Daemon { daemon, event: report });
        }
        let due_us = self.now_us() + self.batch_us;
        if !self.has_waiting_reports(self.instance) {
            self.at(due_us, SimEvent::BatchDue);
        }
        let inbox = self.inboxes.entry(self.instance).or_insert(Inbox { reports: Vec::new(), due_us });
        inbox.reports.push((daemon, report));
    }

    pub(crate) fn has_waiting_reports(&self, instance: usize) -> bool {
        self.inboxes.contains_key(&instance)
    }

    pub(super) fn deliver_batch(&mut self) {
        // The event may be left over from an earlier process of this instance.
        if self.inboxes.get(&self.instance).is_none_or(|inbox| inbox.due_us > self.now_us()) {
            return;
        }
        let (Some(inbox), Some(controller)) = (self.inboxes.remove(&self.instance), &self.controller) else { return };
        let events: VecDeque<Event> = aggregators_first(controller, inbox.reports).collect();
        self.update_coordinator(&events);
        self.handle_all(events);
    }
}
