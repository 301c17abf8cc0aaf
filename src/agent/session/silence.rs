//! Decides that a daemon is silent: how long each answer may take, and what is reported when it does not come.

use std::time::Duration;

use super::{Exchange, Session, Stage};
use crate::agent::execution::takes_time;
use crate::agent::{DownReason, Report, Silence, query};
use crate::notation::MonoTime;

/// The last part of the time that a daemon has for an answer. It has to pass while this process is awake: if the
/// process has slept, or had no processor, the answer may be there but unread.
const LAST_CALL: Duration = Duration::from_millis(250);

/// An aggregator that has not answered for so long is silent. Others are asked then whether it still works.
const SILENT_AFTER: Duration = Duration::from_secs(1);

impl Session {
    /// Whether an answer has come after a [`Silence`], once for each silence.
    pub fn take_end_of_silence(&mut self) -> bool {
        std::mem::take(&mut self.has_broken_silence)
    }

    /// Returns an event if the daemon has been silent for too long at the time `now`.
    pub fn timeout(&mut self, now: MonoTime) -> Option<Report> {
        let exchange = self.exchange.as_ref()?;
        if now < self.overdue(exchange) {
            return None;
        }
        if exchange.last_call.is_none() {
            self.exchange.as_mut()?.last_call = Some(now);
            return None;
        }
        let within = self.patience(exchange);
        let awaited = exchange.awaited().map_or("dir", |command| command.verb.word());
        let text = format!("no answer to {awaited} within {}", humantime::format_duration(within));
        let silence = match (self.stage, &self.silence) {
            (Stage::Starting, _) => return Some(Report::down(DownReason::Unreachable(text))),
            (Stage::Up, None) if self.sections.aggregates => Silence::Begins,
            (Stage::Up, Some(Silence::Begins)) => Silence::Overdue(DownReason::Silent(text)),
            _ => return Some(Report::down(DownReason::Silent(text))),
        };
        self.exchange.as_mut()?.last_call = None;
        self.silence = Some(silence.clone());
        Some(Report::Silence(silence))
    }

    /// How long the daemon has been asked for what is due; 0 if nothing is.
    pub fn waits_for(&self, now: MonoTime) -> Duration {
        self.exchange.as_ref().map_or(Duration::ZERO, |exchange| now - exchange.began)
    }

    /// Takes note that an answer may be there, and that this process has not read it yet because it is short of memory or
    /// of time.
    pub fn excuse(&mut self, now: MonoTime) {
        if let Some(exchange) = &mut self.exchange {
            (exchange.heard, exchange.last_call) = (now, None);
        }
    }

    /// When the last call for an answer begins or, once it has begun, when it ends.
    pub(super) fn overdue(&self, exchange: &Exchange) -> MonoTime {
        let end = exchange.heard + self.patience(exchange);
        match exchange.last_call {
            Some(began) => end.max(began + LAST_CALL),
            None => end - LAST_CALL,
        }
    }

    /// How long the answer that is due may take until the next event says that it is late.
    fn patience(&self, exchange: &Exchange) -> Duration {
        let in_time = self.time_for(exchange);
        match &self.silence {
            _ if self.stage != Stage::Up || !self.sections.aggregates => in_time,
            None => SILENT_AFTER.min(in_time),
            Some(Silence::Begins) => in_time,
            Some(_) => self.settings.timeout,
        }
    }

    /// How long the daemon may take for the answer that is due.
    fn time_for(&self, exchange: &Exchange) -> Duration {
        let takes_time = match exchange.awaited() {
            Some(command) => takes_time(command.verb) || query::lists_everything(command),
            None => true,
        };
        if takes_time || exchange.is_patient { self.settings.timeout } else { self.settings.probe_deadline }
    }
}
