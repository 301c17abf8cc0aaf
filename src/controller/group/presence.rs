//! Keeps track of which aggregators of a group list each advertised producer.
//!
//! Every aggregator lists every sampler that advertises to the group. A plan reads one entry per producer from this
//! table instead, and a report renews only the entries of the producers that it has changed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::controller::facts::contact::Health;
use crate::controller::facts::view::ProducerView;
use crate::controller::group::plan::PlanContext;
use crate::util::{MonoTime, Name};

/// What the aggregators that are up report about one advertised producer. Numbers are positions in the group.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Presence {
    pub(super) listed_by: Vec<u16>,
    pub(super) connected_to: Arc<BTreeSet<u16>>,
    /// When the last of the other aggregators has lost its connection.
    pub(super) last_closed_at: Option<MonoTime>,
    pub(super) is_started: bool,
    /// An aggregator that lists metric sets of the producer.
    pub(super) offered_on: Option<Name>,
}

#[derive(Debug, Default)]
pub(super) struct Presences {
    by_producer: BTreeMap<Name, Presence>,
    outdated: BTreeSet<Name>,
    /// The aggregators at the last refresh. A change of health replaces all that an aggregator lists.
    members: Vec<Member>,
}

#[derive(Debug, PartialEq, Eq)]
struct Member {
    name: Name,
    health: Health,
    since: Option<MonoTime>,
}

impl Presences {
    pub(super) fn by_producer(&self) -> &BTreeMap<Name, Presence> {
        &self.by_producer
    }

    /// Records that an aggregator reports something new about these producers.
    pub(super) fn invalidate(&mut self, producers: &[Name]) {
        self.outdated.extend(producers.iter().cloned());
    }

    /// Catches up with the views of the aggregators.
    pub(super) fn refresh(&mut self, context: PlanContext<'_>) {
        let member = |name: &Name| Member {
            name: name.clone(),
            health: context.views.contact(name).health(),
            since: context.views.of(name).and_then(|view| view.since),
        };
        let members: Vec<Member> = context.group.aggregators.iter().map(member).collect();
        let outdated = std::mem::take(&mut self.outdated);
        if members == self.members {
            for producer in outdated {
                match Presence::read(context, &producer) {
                    Some(presence) => self.by_producer.insert(producer, presence),
                    None => self.by_producer.remove(&producer),
                };
            }
            debug_assert_eq!(self.by_producer, read_all(context));
        } else {
            self.by_producer = read_all(context);
            self.members = members;
        }
    }
}

impl Presence {
    fn read(context: PlanContext<'_>, producer: &Name) -> Option<Presence> {
        let report = |(index, aggregator)| {
            let view = context.views.up(aggregator)?.producers.get(producer).filter(|view| view.is_advertised)?;
            Some((index, aggregator, view))
        };
        let reports: Vec<Report<'_>> = (0..).zip(&context.group.aggregators).filter_map(report).collect();
        (!reports.is_empty()).then(|| Presence::of(&reports))
    }

    fn of(reports: &[Report<'_>]) -> Presence {
        let connected = reports.iter().filter(|(.., view)| view.is_advertising());
        Presence {
            listed_by: reports.iter().map(|(index, ..)| *index).collect(),
            connected_to: Arc::new(connected.map(|(index, ..)| *index).collect()),
            last_closed_at: reports.iter().filter_map(|(.., view)| view.advertised_until).max(),
            is_started: reports.iter().any(|(.., view)| view.is_started),
            offered_on: reports.iter().rfind(|(.., view)| view.offered > 0).map(|(_, name, _)| (*name).clone()),
        }
    }
}

/// The position and the name of an aggregator, and its view of a producer.
type Report<'a> = (u16, &'a Name, &'a ProducerView);

/// Like [`Presence::read`] for each producer, but in one pass, because a failover waits for it.
fn read_all(context: PlanContext<'_>) -> BTreeMap<Name, Presence> {
    let mut reports: Vec<(&Name, Report<'_>)> = Vec::new();
    for (index, aggregator) in (0..).zip(&context.group.aggregators) {
        let listed = context.views.up(aggregator).into_iter().flat_map(|daemon| &daemon.producers);
        let advertised = listed.filter(|(_, view)| view.is_advertised);
        reports.extend(advertised.map(|(producer, view)| (producer, (index, aggregator, view))));
    }
    // The reports of each aggregator are sorted already, so this only merges them.
    reports.sort_by_key(|(producer, _)| *producer);
    let combine = |alike: &[(&Name, Report<'_>)]| {
        (alike[0].0.clone(), Presence::of(&alike.iter().map(|(_, report)| *report).collect::<Vec<_>>()))
    };
    reports.chunk_by(|(one, _), (next, _)| one == next).map(combine).collect()
}
