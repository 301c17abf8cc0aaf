//! Takes one policy through its binding: it starts for one producer, is checked, and then gets all its producers.

use super::Attempt;
use super::containers::{Family, Place};
use super::lookups::Target;
use super::round::{Mode, Round};
use crate::config::model::{MatchField, SetMatch};
use crate::controller::facts::metric_lists::Shape;
use crate::desired::{Binding, BoostConfig, PolicyWanted};
use crate::ldmsd::observation::ObservedPolicy;
use crate::util::Name;
use crate::util::regex::Pattern;

/// A policy that must be bound to one list.
pub(super) struct Unbound<'a> {
    pub(super) wanted: &'a PolicyWanted,
    /// The configured policy.
    pub(super) origin: &'a Name,
    pub(super) family: &'a Family<'a>,
    pub(super) place: Place,
    pub(super) digest: u64,
}

impl Unbound<'_> {
    fn target(&self, set: &str) -> Target {
        Target {
            configured: self.origin.clone(),
            schema: self.family.schema.into(),
            digest: self.digest,
            set: set.into(),
        }
    }
}

impl Round<'_> {
    /// Returns the next step of a binding; `None` if the daemon should not have the policy now.
    pub(super) fn advance(&mut self, unbound: &Unbound<'_>) -> Option<Binding> {
        let name = &unbound.wanted.policy.name;
        if let Some(found) = self.observed.policies.get(name) {
            return self.check(unbound, found);
        }
        let (offers, digest) = (unbound.family.offers, unbound.digest);
        let is_steady = |producer: &Name| !self.reconnections.is_restarting(producer);
        let direct =
            offers.sources(digest).find(|(from, set)| is_steady(from) && offers.first_ready(from) == Some(set));
        let (producer, has_set) = match (direct, self.bindings.lookups.target_of(name)) {
            (Some((producer, _)), _) => (producer.clone(), true),
            (None, Some((producer, set, is_next))) => match offers.first_ready(producer) {
                _ if !is_steady(producer) => return None,
                None if is_next => (producer.clone(), false),
                Some(first) if first < set => {
                    self.bindings.lookups.retain(|_, policy| policy != name, self.now.mono);
                    self.outcome.requeue_by(self.now.mono);
                    return None;
                }
                _ => return None,
            },
            (None, None) => {
                if !self.order_first_lookups(unbound) {
                    self.reconnect_for(unbound);
                }
                return None;
            }
        };
        self.bindings.queries.awaited.producers.insert(producer.clone());
        self.bindings.attempts.insert(name.clone(), Attempt { producer: producer.clone(), digest });
        Some(Binding::Narrowed { producer, has_set })
    }

    /// Judges a policy that has been started for one producer. One that an interruption has left behind is removed.
    fn check(&mut self, unbound: &Unbound<'_>, found: &ObservedPolicy) -> Option<Binding> {
        let Attempt { producer, digest } =
            self.bindings.attempts.get(&found.name).filter(|own| own.digest == unbound.digest)?;
        let selects = !unbound.wanted.policy.metrics.is_empty();
        let has_met_set = !found.metrics.is_empty() && unbound.family.offers.first_ready(producer).is_some();
        if !has_met_set && found.running && self.bindings.lookups.is_active(producer) {
            return Some(Binding::Narrowed { producer: producer.clone(), has_set: false });
        }
        let Unbound { family, place, .. } = unbound;
        let is_contradicted = family.members.get(place).is_some_and(|own| family.contradicts(own, *digest, false));
        let may_be = |shape: Shape| selects || shape.may_have(&found.metrics, family.names);
        if is_contradicted || family.offers.bound_list(producer, may_be) != Some(*digest) {
            let first = family.offers.first_ready(producer);
            // The report says that this set has the list, so the aggregator may still hold an earlier copy.
            if let Some((_, set)) = family.offers.sources(*digest).find(|(_, set)| has_met_set && Some(*set) == first) {
                self.bindings.queries.doubt(set, self.now.mono);
            }
            return None;
        }
        self.records.first_digests.insert(found.name.clone(), *digest);
        self.bindings.lookups.on_bound(&found.name);
        Some(Binding::Verified)
    }

    /// Lets a set with the list go first on a producer whose sets are about to be looked up. Returns whether there is one.
    fn order_first_lookups(&mut self, unbound: &Unbound<'_>) -> bool {
        let (Family { offers, schema, .. }, digest) = (unbound.family, unbound.digest);
        let is_due = |producer: &Name, set: &str| {
            let matches = |SetMatch { regex, field }: &SetMatch| {
                let text = if *field == MatchField::Instance { set } else { schema };
                Pattern::new(regex).is_some_and(|pattern| pattern.is_match(text))
            };
            let fetches = |boost: &BoostConfig| boost.sets.is_empty() || boost.sets.iter().any(matches);
            self.config.boosts.iter().any(|boost| boost.producers.contains(producer) && fetches(boost))
        };
        let sources = offers.unready_sources(digest).filter(|(producer, set)| is_due(producer, set));
        let is_first = |producer: &Name, set: &str| offers.unready[producer][0].0 == set;
        let Some((producer, set)) = sources.max_by_key(|(producer, set)| is_first(producer, set)) else { return false };
        let name = &unbound.wanted.policy.name;
        if !is_first(producer, set) && self.mode == Mode::Acting && self.bindings.lookups.may_order(name, self.now.mono)
        {
            self.bindings.lookups.begin(producer, name, unbound.target(set), self.now);
            self.outcome.requeue_by(self.now.mono);
        }
        true
    }

    /// Restarts the smallest producer that has a set with the list, once that is due.
    fn reconnect_for(&mut self, unbound: &Unbound<'_>) {
        let Round { observed, view, now, .. } = *self;
        let Some(assignment) = self.assignment.filter(|_| self.mode == Mode::Acting) else { return };
        let is_stopping = |producer: &Name| self.reconnections.is_restarting(producer);
        let sources = unbound.family.offers.sources(unbound.digest).filter(|(producer, _)| {
            // A lookup that is under way has passed the names of some sets.
            assignment.started.contains(*producer)
                && !assignment.awaited.contains(*producer)
                && self.bindings.lookups.is_active(producer) == is_stopping(producer)
        });
        let cost =
            |producer: &Name| (!is_stopping(producer), observed.producers.get(producer).map(|own| own.sets.len()));
        let Some((producer, set)) = sources.min_by_key(|(producer, _)| cost(producer)) else {
            return;
        };
        let name = &unbound.wanted.policy.name;
        let need = self.bindings.lookups.need(name, now.mono);
        if now.mono < need.not_before {
            self.outcome.requeue_by(need.not_before);
        } else if view.producers.get(producer).is_none_or(|view| view.seen_at < Some(need.since)) {
            self.bindings.queries.awaited.producers.insert(producer.clone());
        } else {
            self.bindings.lookups.count_attempt(name, now.mono);
            if self.bindings.lookups.begin(producer, name, unbound.target(set), now) {
                self.reconnections.restart_for_lookup(producer.clone());
                self.outcome.reconnected_for_lookup.push(producer.clone());
            }
            self.outcome.requeue_by(now.mono);
        }
    }
}
