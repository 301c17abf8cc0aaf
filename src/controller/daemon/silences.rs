//! Records the silences of an aggregator in its view, and keeps its boosts through them.

use super::Reconciler;
use super::returns::Returns;
use crate::agent::LATE_REPLY_AGE;
use crate::controller::facts::contact::{Contact, Suspect};
use crate::controller::facts::responsiveness::Responsiveness;
use crate::util::MonoTime;

impl Reconciler {
    /// Records that an aggregator has responded to the first probe of a connection.
    pub(crate) fn on_first_response(&mut self, now: MonoTime) {
        if let Some(silence) = self.silence_mut() {
            silence.answered_at.get_or_insert(now);
        }
        self.view.is_being_queried = true;
    }

    /// Records that an attempt to connect has failed, without counting the daemon as down.
    pub(crate) fn on_inconclusive_attempt(&mut self) {
        self.view.is_being_queried = false;
    }

    /// Records the start of a silence. A silence that has already begun keeps its times.
    pub(crate) fn on_silent(&mut self, silence: Suspect) {
        if matches!(self.view.contact, Contact::Responding) {
            self.view.contact = Contact::Silent(Box::new(silence));
        }
    }

    pub(crate) fn silence_mut(&mut self) -> Option<&mut Suspect> {
        self.view.contact.silence_mut()
    }

    /// Records that an attempt to connect has not reached the process.
    pub(crate) fn on_unreachable(&mut self) {
        if let Some(silence) = self.silence_mut() {
            silence.was_unreachable = true;
        }
    }

    /// Records that the daemon has completed a query or an order.
    pub(crate) fn on_heard(&mut self, now: MonoTime) {
        self.view.responsiveness.heard_at = now;
    }

    /// See [`Responsiveness::on_late_tick`].
    pub(crate) fn on_late_tick(&mut self, now: MonoTime) -> bool {
        self.view.responsiveness.on_late_tick(now)
    }

    /// Records a response of the same process.
    pub(crate) fn on_responding(&mut self, now: MonoTime) {
        if let Some(silence) = self.view.contact.take_silence() {
            // The network, or a delay that every response has, is not the fault of a boost.
            let may_be_overload =
                !silence.was_unreachable && !self.view.responsiveness.is_usual(&silence, LATE_REPLY_AGE, now);
            self.view.responsiveness.on_response(&silence, now);
            self.boosts.resume(now);
            if may_be_overload {
                self.boosts.slow_down(silence.since);
            }
        }
    }

    /// Forgets the boosts and the silences of a process that has ended.
    pub(super) fn forget_process(&mut self) {
        self.view.contact.take_silence();
        self.view.responsiveness = Responsiveness::default();
        self.boosts.clear();
        self.returns = Returns::default();
    }
}
