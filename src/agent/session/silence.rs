//! Decides that a daemon is silent: how long each answer may take, and what is reported when it does not come.

use std::time::Duration;

use super::{Exchange, Session, Stage};
use crate::agent::execution::takes_time;
use crate::agent::settings::us;
use crate::agent::{DownReason, Report, Silence, inquiry};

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

    /// Returns an event if the daemon has been silent for too long at the time `now_us`.
    pub fn timeout(&mut self, now_us: u64) -> Option<Report> {
        let exchange = self.exchange.as_ref()?;
        if now_us < self.overdue_us(exchange) {
            return None;
        }
        if exchange.last_call_us.is_none() {
            self.exchange.as_mut()?.last_call_us = Some(now_us);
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
        self.exchange.as_mut()?.last_call_us = None;
        self.silence = Some(silence.clone());
        Some(Report::Silence(silence))
    }

    /// How long the daemon has been asked for what is due; 0 if nothing is.
    pub fn waits_for_us(&self, now_us: u64) -> u64 {
        self.exchange.as_ref().map_or(0, |exchange| now_us.saturating_sub(exchange.began_us))
    }

    /// Takes note that an answer may be there, and that this process has not read it yet because it is short of memory or
    /// of time.
    pub fn excuse(&mut self, now_us: u64) {
        if let Some(exchange) = &mut self.exchange {
            (exchange.heard_us, exchange.last_call_us) = (now_us, None);
        }
    }

    /// When the last call for an answer begins or, once it has begun, when it ends.
    pub(super) fn overdue_us(&self, exchange: &Exchange) -> u64 {
        let end_us = exchange.heard_us + us(self.patience(exchange));
        match exchange.last_call_us {
            Some(began_us) => end_us.max(began_us + us(LAST_CALL)),
            None => end_us.saturating_sub(us(LAST_CALL)),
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
            Some(command) => takes_time(command.verb) || inquiry::lists_everything(command),
            None => true,
        };
        if takes_time || exchange.is_patient { self.settings.timeout } else { self.settings.probe_deadline }
    }
}
