//! Decides when a survey has all the responses that it will get, and which aggregators it could not check.
//!
//! Such an aggregator keeps its previous listing, which tells the other levels where their sets come from. That listing
//! neither starts nor ends an alert.

use std::collections::{BTreeMap, BTreeSet};

use super::ArrivedSets;
use crate::agent::MAX_PATIENCE;
use crate::controller::cluster::downstream::{self, Edges};
use crate::controller::cluster::views::DaemonViews;
use crate::controller::data_health::{Cause, Missing};
use crate::controller::facts::finding::Finding;
use crate::controller::state::ClusterState;
use crate::report::catalog::metric_sets::BlindSpot;
use crate::util::{MonoTime, Name, NameSet};

#[derive(Debug, Default)]
pub(super) struct Responses {
    /// The aggregators that owe a listing, each with the time of its oldest unanswered request.
    pending: BTreeMap<Name, MonoTime>,
    /// The current survey has yet to be evaluated.
    is_open: bool,
}

impl Responses {
    pub(super) fn on_asked<'a>(&mut self, aggregators: impl Iterator<Item = &'a Name>, now: MonoTime) {
        self.pending = aggregators.map(|name| (name.clone(), self.pending.get(name).copied().unwrap_or(now))).collect();
        self.is_open = true;
    }

    pub(super) fn on_listed(&mut self, aggregator: &Name) {
        self.pending.remove(aggregator);
    }

    /// Closes the current survey if no missing response is worth waiting for. Returns whether it has done so.
    pub(super) fn try_close(&mut self, state: &ClusterState, now: MonoTime) -> bool {
        let is_awaited = |(name, asked_at): (&Name, &MonoTime)| {
            state.daemons.contact(name).answers() && now < *asked_at + MAX_PATIENCE
        };
        let is_complete = self.is_open && !self.pending.iter().any(is_awaited);
        self.is_open &= !is_complete;
        is_complete
    }

    /// Returns the aggregators that are up, and have not responded to the last survey.
    pub(super) fn unchecked(&self, state: &ClusterState) -> Unchecked {
        Unchecked(self.pending.keys().filter(|name| state.daemons.is_up(name)).cloned().collect())
    }
}

pub(super) struct Unchecked(BTreeSet<Name>);

impl Unchecked {
    pub(super) fn has(&self, aggregator: &Name) -> bool {
        self.0.contains(aggregator)
    }

    /// Returns whether the verdict on a set of a group rests on an outdated listing.
    pub(super) fn concerns(&self, state: &ClusterState, group: &Name, missing: &Missing) -> bool {
        match &missing.cause {
            Cause::NoMemory { aggregator }
            | Cause::NotReady { aggregator }
            | Cause::NotFresh { aggregator }
            | Cause::NotStored { aggregator, .. } => self.has(aggregator),
            Cause::NotDelivered { aggregator, .. } => {
                let hops = || downstream::walk(&state.site, aggregator, Edges::Planned(state), |_| true);
                !self.0.is_empty() && (self.has(aggregator) || hops().iter().any(|hop| self.has(hop.aggregator)))
            }
            Cause::NotPermitted { .. } => {
                let mut hops = downstream::hops_from(&state.site, &missing.sampler, Edges::Planned(state));
                hops.any(|hop| self.has(hop.aggregator) && state.members(group).contains(hop.aggregator))
            }
            Cause::SameName | Cause::NotFetched { .. } | Cause::Plugin { .. } | Cause::NotSampled { .. } => false,
        }
    }

    /// Returns the finding for the samplers behind the unchecked aggregators of a group.
    pub(super) fn finding(&self, state: &ClusterState, group: &Name, arrived: &ArrivedSets) -> Option<Finding> {
        let members = state.members(group).iter().filter(|name| self.has(name));
        let sets = members.filter_map(|name| state.daemons.get(name)).flat_map(|daemon| daemon.copies().all());
        let samplers: NameSet = sets.filter_map(|(set, _)| Some(arrived.get(set)?.sampler.clone())).collect();
        (!samplers.is_empty()).then(|| {
            Finding::unverified("the data on an unresponsive aggregator".to_owned(), BlindSpot::NoListing, samplers)
        })
    }
}
