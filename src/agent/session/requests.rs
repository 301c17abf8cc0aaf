//! Chooses the next batch of commands to send to the daemon.

use std::sync::Arc;

use super::exchange::{Batch, Exchange, Purpose};
use super::{Session, Stage};
use crate::agent::Scope;
use crate::agent::execution::Execution;
use crate::agent::inbox::{Order, SetListing};
use crate::agent::query::{full_scope, metric_sets, probe};
use crate::ldmsd::{Command, Verb};
use crate::util::MonoTime;

/// A batch that has been chosen but not sent.
struct Request {
    purpose: Purpose,
    commands: Vec<Command>,
}

/// A blocked aggregator answers one batch after each tick. Most of these go to its counters, which show its loss.
const READINGS_PER_PROBE: u8 = 3;
/// While a node is off, a slow aggregator always has a query of its producers waiting. That must not stop the surveys.
const MAX_ORDERS_BEFORE_LISTING: u8 = 3;
/// A failover's next command waits for each query of a boost, so many more of these may go before a survey.
const MAX_SAMPLE_QUERIES_BEFORE_LISTING: u8 = 12;

impl Session {
    /// Returns the next commands to send, or `None` if a batch is in flight or nothing is due. Call this after each
    /// input to the session.
    pub fn next_batch(&mut self, now: MonoTime) -> Option<Batch> {
        if self.exchange.is_some() {
            return None;
        }
        let Request { purpose, commands } = match self.stage {
            Stage::FirstProbe => self.probe_request(Vec::new()),
            Stage::FirstQuery => self.full_status_request(),
            Stage::Up => self.next_request(now)?,
        };
        let directory = match &purpose {
            Purpose::Status(query) | Purpose::ReadBack(query) => query.needs_directory(),
            Purpose::Probe { .. } | Purpose::SetListing | Purpose::Changes => false,
        };
        let expects_slow_responses = match &purpose {
            Purpose::ReadBack(_) => self.execution.as_ref().is_some_and(|execution| execution.has_slow_commands),
            _ => self.stage != Stage::Up,
        };
        let is_probe = matches!(purpose, Purpose::Probe { .. });
        self.batches_since_probe = if is_probe { 0 } else { self.batches_since_probe.saturating_add(1) };
        let batch = Batch { commands: commands.into(), directory };
        self.exchange = Some(Box::new(Exchange::new(purpose, batch.clone(), expects_slow_responses, now)));
        Some(batch)
    }

    /// Chooses the request for a daemon that is up. In order of priority: orders, stale state, a requested listing of
    /// metric sets, and periodic polling.
    fn next_request(&mut self, now: MonoTime) -> Option<Request> {
        if self.execution.is_none() {
            if self.is_turn_of_probe(now) {
                return Some(self.periodic_request(now));
            }
            if !self.is_turn_of_listing() {
                self.start_next_order(now);
            }
        }
        if self.execution.is_some() {
            return self.order_request();
        }
        if self.stale != Scope::default() {
            return Some(self.stale_status_request());
        }
        if let Some(listing) = self.waiting.listing.take() {
            self.orders_before_listing = 0;
            return Some(self.set_listing_request(&listing, now));
        }
        if now >= self.schedule.next_probe() {
            return Some(self.periodic_request(now));
        }
        None
    }

    /// Returns whether a probe of metric sets goes before the other queries. A slow daemon always has one of those
    /// waiting, and only the probes reveal that one of its producers hangs.
    fn is_turn_of_probe(&self, now: MonoTime) -> bool {
        let awaits_counters = self.waiting.listing.as_ref().is_some_and(|listing| listing.include_fetches);
        self.batches_since_probe >= if self.was_blocked && awaits_counters { READINGS_PER_PROBE } else { 1 }
            && !self.waiting.probe.sets.is_empty()
            && now >= self.schedule.next_probe()
            && !self.waiting.has_changes()
    }

    fn is_turn_of_listing(&self) -> bool {
        let limit =
            if self.waiting.queries_samples() { MAX_SAMPLE_QUERIES_BEFORE_LISTING } else { MAX_ORDERS_BEFORE_LISTING };
        self.orders_before_listing >= limit && !self.waiting.has_changes()
    }

    fn start_next_order(&mut self, now: MonoTime) {
        let Some(order) = self.waiting.order.take() else { return };
        self.orders_before_listing = self.orders_before_listing.saturating_add(self.waiting.listing.is_some().into());
        let Order { mut request, lease } = *order;
        let is_expired = request.within.is_some_and(|within| now > self.ordered_at + within);
        if is_expired {
            // The changes count as not attempted, so the controller requests them again.
            request.changes = Arc::default();
        }
        let mut execution = Execution::new(request, lease, &self.hazards, self.connection.numbering);
        execution.is_expired = is_expired;
        self.execution = Some(Box::new(execution));
    }

    /// Returns the next changes or the next read-back of the current order; `None` while the read-back has to wait.
    fn order_request(&mut self) -> Option<Request> {
        let limit = self.settings.max_batch_size;
        let commands = self.execution.as_mut()?.next_commands(limit);
        if !commands.is_empty() {
            return Some(Request { purpose: Purpose::Changes, commands });
        }
        if self.awaits_read_back() {
            return None;
        }
        let scope = self.execution.as_mut()?.take_read_back_scope(limit);
        let query = self.status_query(scope);
        Some(Request { commands: query.commands(), purpose: Purpose::ReadBack(query) })
    }

    /// Returns a probe. A sampler whose periodic full query (resync) is due gets that query instead, which saves a
    /// round trip.
    fn periodic_request(&mut self, now: MonoTime) -> Request {
        if !self.sections.aggregates && self.schedule.is_resync_due(now) {
            self.schedule.schedule_resync(&self.settings, self.sections, 1.0, now);
            self.schedule.schedule_probe(&self.settings, self.sections, 1.0, now);
            return self.full_status_request();
        }
        self.schedule.schedule_probe(&self.settings, self.sections, 1.0, now);
        let sets = self.waiting.probe.take_portion();
        if self.waiting.probe.is_urgent {
            self.schedule.probe_immediately();
        }
        self.probe_request(sets)
    }

    fn probe_request(&self, sets: Vec<String>) -> Request {
        let mut commands = probe::commands(self.sections);
        commands.extend(sets.iter().map(|set| metric_sets::command_for_set(set)));
        Request { purpose: Purpose::Probe { sets }, commands }
    }

    fn full_status_request(&mut self) -> Request {
        self.stale = full_scope(self.sections);
        self.stale_status_request()
    }

    fn stale_status_request(&mut self) -> Request {
        let scope = std::mem::take(&mut self.stale);
        let query = self.status_query(scope);
        Request { commands: query.commands(), purpose: Purpose::Status(query) }
    }

    fn set_listing_request(&self, listing: &SetListing, now: MonoTime) -> Request {
        let is_safe = |verb| self.hazards.check([&Command::new(verb)]).is_ok();
        let commands = metric_sets::commands_for_all(
            !self.set_memory.as_ref().is_some_and(|reading| reading.is_current(&self.fingerprint, now)),
            listing.include_stores && is_safe(Verb::StoreTimeStats),
            listing.include_fetches,
            if is_safe(Verb::StrgpPiStats) { &listing.senders } else { &[] },
        );
        Request { purpose: Purpose::SetListing, commands }
    }
}
