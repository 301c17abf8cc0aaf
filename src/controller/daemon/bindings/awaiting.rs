//! Notes what a family of policies is waiting for: the sets of new connections, and the lists of these sets.

use std::collections::BTreeMap;

use super::containers::{Family, Member, Place, Step};
use super::round::{Mode, Round};
use crate::controller::facts::metric_lists::Shape;
use crate::controller::facts::view::ProducerView;
use crate::ldmsd::timing::CONNECT_TIME;

impl Round<'_> {
    /// Holds the boosts of the upstream aggregators that are about to connect, until the lists of their sets are known.
    fn await_new_connections(&mut self) {
        let group = self.site.relations.group_of(self.daemon);
        let upstream = group.and_then(|group| self.site.aggregators_below(group)).into_iter().flatten();
        for producer in upstream.filter(|producer| self.assignment.is_some_and(|own| own.started.contains(*producer))) {
            let view = self.view.producers.get(producer).filter(|view| view.is_started);
            let until = view.map_or(self.now.mono, |view| view.readiness_since) + CONNECT_TIME;
            if view.is_none_or(|view| view.offered == 0) && self.now.mono < until && self.mode == Mode::Acting {
                self.held.insert(producer.clone());
                self.bindings.queries.awaited.producers.insert(producer.clone());
                self.bindings.queries.awaited.is_urgent |= view.is_some();
                self.outcome.requeue_by(until);
            }
        }
    }

    /// Notes the queries that show when a list needs a binding, or that a policy has bound to the wrong one.
    pub(super) fn await_sets(&mut self, family: &Family<'_>, steps: &BTreeMap<Place, Step>, table: &str) {
        let (digests, offers) = (family.digests(), family.offers);
        let is_bound = |member: &Member<'_>| self.records.first_digests.contains_key(&member.found.name);
        let is_served = |digest: u64| is_served(steps, digest);
        let is_at_stake = digests.len() > 1 || self.records.columns.contains_key(table) || !steps.contains_key(&None);
        let is_unproven = is_at_stake && (family.members.is_empty() || !family.members.values().all(is_bound));
        let has_unlisted = offers.unknown().any(|set| self.bindings.queries.listed(set).is_none());

        let awaited = &mut self.bindings.queries.awaited;
        let is_open = is_unproven || !digests.iter().all(|digest| is_served(*digest));
        let is_awaited = |(_, shape): &(&str, Option<Shape>)| shape.map_or(is_open, |own| !is_served(own.digest));
        let unready = offers.unready.iter().filter(|(_, sets)| sets.iter().any(is_awaited));
        awaited.producers.extend(unready.map(|(producer, _)| (*producer).clone()));
        let lacks_binding = digests.len() > 1 && !digests.iter().all(|digest| is_served(*digest));
        if is_open {
            let is_new = |view: &ProducerView| {
                view.is_started && view.offered == 0 && (view.is_connected || view.connection_since.is_none())
            };
            let new = self.view.producers.iter().filter(|(_, view)| is_new(view));
            awaited.producers.extend(new.map(|(producer, _)| producer.clone()));
        }
        let is_silent =
            |member: &Member<'_>| member.found.running && member.found.metrics.is_empty() && !is_bound(member);
        awaited.policies |= is_at_stake && !offers.ready.is_empty() && family.members.values().any(is_silent);
        let mut ready = offers.ready.values().flatten();
        awaited.listing |= ready.any(|(set, _)| self.lists.reports.shape_of(family.schema, set).is_none());
        awaited.has_unlisted |= has_unlisted;
        if lacks_binding {
            self.await_new_connections();
        }
    }
}

fn is_served(steps: &BTreeMap<Place, Step>, digest: u64) -> bool {
    steps.values().any(|step| *step == Step::Run(Some(digest)))
}
