//! Places the producers that advertise themselves to the aggregators of a group.
//!
//! An aggregator names such a producer after the port of the sampler and what its machine calls itself, which may be
//! another spelling than that of the configuration. All aggregators of the group know it by the same name. It appears
//! connected and not started (STANDBY) on each aggregator that it advertises to. To take
//! it over, an aggregator only has to start it. When it is stopped, it connects again and waits
//! ([`crate::ldmsd::operations::advertising`]).

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::IpAddr;
use std::time::Duration;

use super::GroupPlanner;
use super::state::GroupState;
use crate::controller::plan::{PlanContext, PlanOutcome};
use crate::controller::view::{DaemonView, DaemonViews, ProducerView};
use crate::desired::Site;
use crate::notation::time::MonoTime;
use crate::notation::{Name, NameSet};
use crate::placement::{Advertised, Candidate};

/// How long the plan waits for a new producer to appear on the aggregators that do not see it yet. Advertisers connect
/// at random moments of their first second. A producer that is placed earlier would only move again.
const ARRIVAL: Duration = Duration::from_secs(2);

/// Takes note of the producers that have advertised themselves, and of where they run.
pub(super) fn note(state: &mut GroupState, c: PlanContext<'_>, changes: &mut PlanOutcome) {
    if c.group.listeners.is_empty() && state.advertised.is_empty() {
        return;
    }
    let retired = c.checkpoint.retired(c.name);
    let mut seen: BTreeMap<&Name, Option<&Name>> = BTreeMap::new();
    for (aggregator, view) in c.up() {
        let is_there =
            |name: &Name, found: &ProducerView| found.is_connected || found.is_waiting || !retired.contains(name);
        let advertised = view.producers.iter().filter(|(name, found)| {
            found.is_advertised && !c.group.producers.contains_key(*name) && is_there(name, found)
        });
        for (producer, found) in advertised {
            let runs_on = seen.entry(producer).or_default();
            *runs_on = runs_on.or(found.is_started.then_some(aggregator));
        }
    }
    // A producer whose aggregator is lost is not gone: it is an orphan, and appears again on the other aggregators.
    let is_gone = |producer: &&Name| {
        !seen.contains_key(producer) && state.owners.get(*producer).is_none_or(|owner| c.views.is_up(owner))
    };
    let gone: Vec<Name> = state.advertised.keys().filter(is_gone).cloned().collect();
    for producer in gone {
        state.advertised.remove(&producer);
        state.owners.remove(&producer);
        state.handovers.retain(|(leaving, _), _| *leaving != producer);
    }
    for (producer, runs_on) in seen {
        state.advertised.entry(producer.clone()).or_insert(c.now.mono);
        if let Some(owner) = runs_on {
            state.owners.entry(producer.clone()).or_insert_with(|| owner.clone());
        }
    }
    let arriving = state.advertised.iter().filter(|(producer, _)| !state.owners.contains_key(*producer));
    let arrived = arriving.map(|(_, since)| *since + ARRIVAL).filter(|at| *at > c.now.mono).min();
    changes.requeue_by(arrived);
}

impl GroupPlanner {
    /// Remembers which daemons have advertised themselves: without a connection, a producer may not tell.
    pub(super) fn note_advertisers(&mut self, c: PlanContext<'_>) {
        let GroupState { advertisers, advertised, .. } = &mut self.state;
        advertisers.retain(|_, producer| advertised.contains_key(producer));
        if self.state.advertisers.len() != self.state.advertised.len() {
            let known = self.advertisers(c.site, c.name, c.views).into_iter();
            self.state.advertisers = known.map(|(daemon, producer)| (daemon.clone(), producer.clone())).collect();
        }
    }

    /// The daemons that have advertised themselves to an aggregator, and to which it has no connection now.
    pub(in crate::controller) fn disconnected_advertisers(&self, aggregator: &DaemonView) -> NameSet {
        let is_unheard = |producer: &Name| {
            let found = aggregator.producers.get(producer);
            found.is_some_and(|found| found.is_advertised && !found.is_connected && !found.is_waiting)
        };
        let advertisers = self.state.advertisers.iter();
        advertisers.filter(|(_, producer)| is_unheard(producer)).map(|(daemon, _)| daemon.clone()).collect()
    }

    /// The aggregator that collects a daemon that has advertised itself, and the name of the producer.
    pub(in crate::controller) fn collector_of(&self, advertiser: &Name) -> Option<(&Name, &Name)> {
        let producer = self.state.advertisers.get(advertiser)?;
        Some((self.state.owners.get(producer)?, producer))
    }

    /// The daemons that have advertised themselves, each with the name of its producer.
    pub(in crate::controller) fn advertisers<'a>(
        &'a self,
        site: &'a Site,
        group: &Name,
        views: &dyn DaemonViews,
    ) -> BTreeMap<&'a Name, &'a Name> {
        let expected: BTreeSet<&Name> = site.relations.advertising_to(group).collect();
        // Names that several daemons share tell nothing.
        let mut by_name: HashMap<String, Option<&Name>> = HashMap::new();
        for daemon in expected.iter().filter_map(|name| site.cluster.daemons.get(*name)) {
            let names = daemon.endpoints.iter().flat_map(|endpoint| names_of(daemon.host_of(endpoint), endpoint.port));
            for name in names.chain([daemon.name.to_string()]).collect::<BTreeSet<_>>() {
                by_name.entry(name).and_modify(|of| *of = None).or_insert(Some(&daemon.name));
            }
        }
        // maestro names the sets of a plugin after the daemon.
        let by_set = |producer: &Name| {
            let found = views.observed(self.state.owners.get(producer)?)?.producers.get(producer)?;
            expected.get(&Name::from(found.sets.first()?.instance.split('/').next()?)).copied()
        };
        let remembered: BTreeMap<&Name, &Name> =
            self.state.advertisers.iter().map(|(daemon, producer)| (producer, daemon)).collect();
        let daemon_of = |producer: &Name| {
            let (host, port) = producer.rsplit_once(':')?;
            let names = || names_of(host, port.parse().unwrap_or_default());
            let remembered = || expected.get(*remembered.get(producer)?).copied();
            by_set(producer).or_else(remembered).or_else(|| names().into_iter().find_map(|name| *by_name.get(&name)?))
        };
        let found = self.state.advertised.keys().filter_map(|producer| Some((daemon_of(producer)?, producer)));
        let mut found: Vec<(&Name, &Name)> = found.collect();
        // A daemon whose host has got another name has several producers. The last one counts.
        found.sort_by_cached_key(|(_, producer)| (by_set(producer).is_some(), remembered.contains_key(producer)));
        found.into_iter().collect()
    }
}

/// The names that a daemon may have by its host and port: the address, the host alone, and the host without its domain.
pub(super) fn names_of(host: &str, port: u16) -> [String; 3] {
    let host = host.to_ascii_lowercase();
    let label = if host.parse::<IpAddr>().is_ok() { &host } else { host.split('.').next().unwrap_or(&host) };
    [format!("{host}:{port}"), host.clone(), label.to_owned()]
}

/// The advertised producers that can be placed now. A new one is placed when it has had the time to connect to all
/// aggregators.
pub(super) fn placeable(
    state: &GroupState,
    c: PlanContext<'_>,
    candidates: &[Candidate],
) -> BTreeMap<Name, Advertised> {
    let up: Vec<(u16, &DaemonView)> =
        (0..).zip(candidates).filter_map(|(number, each)| Some((number, c.views.up(&each.name)?))).collect();
    let place = |(producer, since): (&Name, &MonoTime)| {
        let there = up.iter().filter(|(_, view)| view.producers.contains_key(producer)).map(|(number, _)| *number);
        let connected_to: BTreeSet<u16> = there.collect();
        let may_still_arrive = connected_to.len() < up.len() && c.now.mono < *since + ARRIVAL;
        let owner = state.owners.get(producer);
        let number = || (0..).zip(candidates).find(|(_, each)| Some(&each.name) == owner).map(|(number, _)| number);
        let placeable = || (producer.clone(), Advertised { owner: number(), connected_to });
        (owner.is_some() || !may_still_arrive).then(placeable)
    };
    state.advertised.iter().filter_map(place).collect()
}
