//! The controller's messages that an agent has not acted on yet.
//!
//! Each kind of message has one slot, in which a new message merges with the waiting one. An inbox is therefore never
//! full, and does not grow with the number of messages.

use std::collections::{BTreeSet, HashSet};

use super::{ApplyRequest, LeaseCheck, Message, Sections};
use crate::config::model::MessagingService;
use crate::util::Name;

/// An order may have to wait behind the queries for this many metric sets. Further sets go with the next probe.
const MAX_SETS_PER_PROBE: usize = 1_000;

#[derive(Debug, Default)]
pub(crate) struct Inbox {
    /// The only slot that outlives a connection.
    pub(crate) sections: Option<Sections>,
    /// The metric sets whose metric names are to be read.
    pub(crate) lookups: BTreeSet<String>,
    /// The set of `dstat` that is to be read.
    pub(crate) dstat_set: Option<String>,
    /// The services whose message counts are to be read.
    pub(crate) services: Vec<MessagingService>,
    /// The connection that `work` is meant for.
    pub(super) session: u64,
    pub(super) work: Work,
}

/// The requests that wait to be sent on one connection.
#[derive(Debug, Default)]
pub(super) struct Work {
    /// The controller gives no further order on a connection until this one is done.
    pub(super) order: Option<Box<Order>>,
    pub(super) probe: SetProbe,
    pub(super) listing: Option<SetListing>,
}

#[derive(Debug)]
pub(super) struct Order {
    pub(super) request: ApplyRequest,
    pub(super) lease: LeaseCheck,
}

/// The metric sets to query with the next probe.
#[derive(Debug, Default)]
pub(super) struct SetProbe {
    pub(super) sets: Vec<String>,
    pub(super) is_urgent: bool,
}

/// A request for all metric sets that an aggregator collects.
#[derive(Debug)]
pub(super) struct SetListing {
    pub(super) include_stores: bool,
    pub(super) include_fetches: bool,
    pub(super) senders: Vec<Name>,
}

impl Inbox {
    /// Adds a message. `lease` is checked right before any changes in the message are sent.
    pub(crate) fn push(&mut self, message: Message, lease: LeaseCheck) {
        match message {
            Message::SetSections(sections) => self.sections = Some(sections),
            Message::LookUp { set } => {
                self.lookups.insert(set);
            }
            Message::ReadWritten { set } => self.dstat_set = Some(set),
            Message::CountMessages(services) => self.services = services,
            Message::QuerySets { session, sets, is_urgent } => {
                self.add_work(session, Work { probe: SetProbe { sets, is_urgent }, ..Work::default() });
            }
            Message::ListSets { session, stores, fetches, senders } => {
                let listing = SetListing { include_stores: stores, include_fetches: fetches, senders };
                self.add_work(session, Work { listing: Some(listing), ..Work::default() });
            }
            Message::ApplyRequest(request) => {
                let session = request.session;
                self.add_work(session, Work { order: Some(Box::new(Order { request, lease })), ..Work::default() });
            }
        }
    }

    /// Keeps only the work of the newest connection, which has the highest ID.
    fn add_work(&mut self, session: u64, work: Work) {
        if session > self.session {
            (self.session, self.work) = (session, work);
        } else if session == self.session {
            self.work.merge(work);
        }
    }
}

impl Work {
    pub(super) fn merge(&mut self, newer: Work) {
        if newer.order.is_some() {
            debug_assert!(self.order.is_none(), "the controller has given two orders at once");
            self.order = newer.order;
        }
        self.probe.merge(newer.probe);
        if let Some(mut listing) = newer.listing {
            // A slow aggregator, whose counters matter most, may not have been sent the previous request.
            listing.include_fetches |= self.listing.as_ref().is_some_and(|earlier| earlier.include_fetches);
            self.listing = Some(listing);
        }
    }

    pub(super) fn has_changes(&self) -> bool {
        self.order.as_ref().is_some_and(|order| !order.request.changes.is_empty())
    }

    pub(super) fn queries_samples(&self) -> bool {
        let scope = self.order.as_ref().map(|order| &order.request.scope);
        scope.is_some_and(|scope| scope.all_samples || !scope.samples.is_empty())
    }
}

impl SetProbe {
    /// Keeps the sets of an urgent probe. A routine probe is replaced, because each response leads to a new one.
    fn merge(&mut self, mut newer: SetProbe) {
        if newer.sets.is_empty() {
            return;
        }
        if self.is_urgent {
            let waiting: HashSet<&String> = self.sets.iter().collect();
            newer.sets.retain(|set| !waiting.contains(set));
            self.sets.extend(newer.sets);
        } else {
            *self = newer;
        }
    }

    /// Removes the sets for one probe, those that have waited longest first.
    pub(super) fn take_portion(&mut self) -> Vec<String> {
        if self.sets.len() > MAX_SETS_PER_PROBE {
            self.sets.drain(..MAX_SETS_PER_PROBE).collect()
        } else {
            std::mem::take(self).sets
        }
    }
}
