//! Handles the daemon's responses, and turns each completed batch into a report for the controller.

use std::time::Duration;

use super::exchange::{Exchange, Purpose};
use super::set_memory::MemoryReading;
use super::{ConnectionInfo, Session, Stage};
use crate::agent::query::{Fingerprint, StatusQuery, full_scope, metric_sets, probe};
use crate::agent::{Collected, Observed, Report};
use crate::ldmsd::status::SetInfo;
use crate::ldmsd::{Response, Verb};
use crate::util::MonoTime;

impl Session {
    /// Handles the response to the next command of the batch in flight.
    pub fn on_response(&mut self, response: Response, now: MonoTime) -> Option<Report> {
        self.exchange.as_mut()?.responses.push(response);
        self.record_sign_of_life(now);
        self.finish_exchange_if_complete(now)
    }

    /// Handles the directory of metric sets that the batch in flight has requested.
    pub fn on_directory(&mut self, directory: Vec<SetInfo>, now: MonoTime) -> Option<Report> {
        if self.sections.samples {
            self.schedule.record_directory(directory.len());
        }
        self.exchange.as_mut()?.directory = Some(directory);
        self.record_sign_of_life(now);
        self.finish_exchange_if_complete(now)
    }

    fn finish_exchange_if_complete(&mut self, now: MonoTime) -> Option<Report> {
        let exchange = self.exchange.take_if(|exchange| exchange.is_complete())?;
        let Exchange { purpose, batch, responses, directory, sent_at, .. } = *exchange;
        let directory = directory.unwrap_or_default();
        let duration = now - sent_at;
        self.was_blocked = duration > self.settings.probe_deadline;
        if !matches!(purpose, Purpose::Probe { .. }) {
            self.hazards.learn(&batch.commands, &responses);
        }
        match purpose {
            Purpose::Probe { .. } if self.stage == Stage::FirstProbe => self.on_first_probe(&responses, duration, now),
            Purpose::Probe { sets } => self.on_probe(sets, &responses, duration, now),
            Purpose::SetListing => {
                let collected = metric_sets::parse_all(&batch.commands, &responses, self.connection.numbering);
                let mut collected = Collected { latency: duration, ..collected };
                if batch.commands.iter().any(|command| command.verb == Verb::SetStats) {
                    self.set_memory = Some(Box::new(MemoryReading::of(&collected, self.fingerprint.clone(), now)));
                }
                if let Some(reading) = &mut self.set_memory {
                    reading.complete(&mut collected);
                }
                Some(Report::Sets { session: self.connection.session, collected })
            }
            Purpose::Status(query) => Some(self.on_status(&query, &responses, directory, duration, now)),
            Purpose::Changes => {
                self.execution.as_mut()?.record_responses(&responses);
                None
            }
            Purpose::ReadBack(query) => match query.parse(&responses, directory) {
                Ok((observed, fingerprint)) => {
                    self.on_read_back(&query, observed, fingerprint);
                    self.finish_order_if_done(now)
                }
                Err(cause) => Some(self.on_unreadable(cause)),
            },
        }
    }

    /// Advances to the first status query. An unconfigured sampler has nothing more to show and is reported as up right
    /// away, which saves a query for each of thousands of samplers.
    fn on_first_probe(&mut self, responses: &[Response], duration: Duration, now: MonoTime) -> Option<Report> {
        self.stage = Stage::FirstQuery;
        if !probe::shows_unconfigured_sampler(responses, self.sections) {
            return self.sections.aggregates.then_some(Report::FirstResponse);
        }
        let query = self.status_query(full_scope(self.sections));
        Some(self.on_status(&query, responses, Vec::new(), duration, now))
    }

    /// Marks what needs a status query as stale. Returns a report if metric `sets` were queried with the probe.
    fn on_probe(
        &mut self,
        sets: Vec<String>,
        responses: &[Response],
        duration: Duration,
        now: MonoTime,
    ) -> Option<Report> {
        self.probe_latency = Some(duration);
        if !self.schedule.is_cooling_down(now) {
            self.mark_stale(responses, now);
        }
        if sets.is_empty() {
            return None;
        }
        let set_responses = &responses[responses.len() - sets.len()..];
        let collected = Collected { latency: duration, ..metric_sets::parse_named(sets, set_responses) };
        Some(Report::Sets { session: self.connection.session, collected })
    }

    /// Marks the parts as stale that have changed according to a probe, or whose periodic query is due.
    fn mark_stale(&mut self, probe_responses: &[Response], now: MonoTime) {
        let fingerprint = probe::parse(probe_responses, self.sections);
        self.stale.include(fingerprint.changes_since(&self.fingerprint, self.sections));
        if self.sections.aggregates && self.sections.samples && self.schedule.is_plugin_query_due(now) {
            self.stale.plugins = true;
        }
        if self.schedule.is_resync_due(now) {
            self.schedule.schedule_resync(&self.settings, self.sections, 1.0, now);
            self.stale = full_scope(self.sections);
        }
    }

    /// Returns [`Report::Up`] for the first status query, and [`Report::Observed`] for each later one.
    fn on_status(
        &mut self,
        query: &StatusQuery,
        responses: &[Response],
        directory: Vec<SetInfo>,
        duration: Duration,
        now: MonoTime,
    ) -> Report {
        let (mut observed, mut fingerprint) = match query.parse(responses, directory) {
            Ok(parsed) => parsed,
            Err(cause) => return self.on_unreadable(cause),
        };
        observed.asked_at = observed.newest.is_some().then(|| now - duration);
        self.is_startup_known |= observed.at_start.as_ref().is_some_and(|found| found.memory_kb.is_some());
        if !query.is_full() {
            // Commands since the last full query may have changed parts that this query did not cover. Keeping the old
            // counter makes the next probe notice them.
            fingerprint.cfg_cntr = self.fingerprint.cfg_cntr;
        }
        self.fingerprint = fingerprint;
        self.schedule.record_status_query(duration, now);
        if query.is_full() || observed.newest.is_some() {
            self.schedule.record_plugin_query(&self.settings, duration, now);
        }
        if self.stage == Stage::Up {
            Report::Observed { session: self.connection.session, observed: Box::new(observed) }
        } else {
            self.become_up(observed, now)
        }
    }

    /// Starts the periodic polling, and returns [`Report::Up`].
    fn become_up(&mut self, observed: Observed, now: MonoTime) -> Report {
        let ConnectionInfo { session, pid, numbering, phase, .. } = self.connection;
        self.stage = Stage::Up;
        self.schedule.schedule_resync(&self.settings, self.sections, phase, now);
        self.schedule.schedule_probe(&self.settings, self.sections, phase, now);
        let addresses = std::mem::take(&mut self.connection.addresses);
        Report::Up { session, pid, addresses, numbering, observed: Box::new(observed) }
    }

    fn on_read_back(&mut self, query: &StatusQuery, mut observed: Observed, mut fingerprint: Fingerprint) {
        let Some(execution) = &mut self.execution else { return };
        let max_expected_counter = self.fingerprint.cfg_cntr.map(|before| before + execution.command_count());
        if fingerprint.cfg_cntr > max_expected_counter && !query.is_counter_only() {
            // Another client sent the extra commands. Keeping the old counter makes the next probe notice them.
            fingerprint.cfg_cntr = None;
            if execution.is_query_only() {
                observed.cfg_cntr = None;
            }
        }
        self.fingerprint.merge(fingerprint);
        if observed.is_busy == Some(true) {
            // The first probe that gets a counter again then leads to a full query.
            self.fingerprint.cfg_cntr = None;
        }
        execution.record_read_back(observed);
    }

    /// Returns [`Report::Done`] if the current order is complete.
    fn finish_order_if_done(&mut self, now: MonoTime) -> Option<Report> {
        let execution = self.execution.take_if(|execution| execution.is_complete())?;
        if execution.is_expired {
            // Postpones the probe, so that it does not delay the changes when the controller orders them again.
            self.schedule.schedule_probe(&self.settings, self.sections, 1.0, now);
        }
        let (outcomes, observed) = execution.finish();
        Some(Report::Done { session: self.connection.session, outcomes, observed: Box::new(observed) })
    }
}
