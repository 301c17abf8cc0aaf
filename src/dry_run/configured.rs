//! Builds the placement input of each group for a new configuration, carrying over the current placement as a running
//! maestro would.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::Scenario;
use crate::config::model::parse_share_name;
use crate::config::model::{AggregatorGroup, Cluster, FastestPlugins, Pace, Relations, Routes};
use crate::controller::match_renamed_groups;
use crate::placement::{Candidate, PlacementInput, Reach, Tolerance, Unit, Weight};
use crate::util::Name;

/// Returns the groups of `cluster`, with the remaining producers at their current placement (`now`). Groups that the
/// cluster no longer has are included, without producers.
pub fn configured(now: &BTreeMap<Name, PlacementInput>, cluster: &Cluster) -> BTreeMap<Name, Scenario> {
    let aggregators = |situation: &PlacementInput| situation.candidates.iter().map(|each| each.name.clone()).collect();
    let before: BTreeMap<&Name, Vec<Name>> =
        now.iter().map(|(name, situation)| (name, aggregators(situation))).collect();
    let predecessors =
        match_renamed_groups(cluster, before.iter().map(|(name, aggregators)| (*name, aggregators.as_slice())));
    let known: BTreeMap<&Name, &Candidate> =
        now.values().flat_map(|situation| &situation.candidates).map(|each| (&each.name, each)).collect();
    let nothing = PlacementInput::default();
    let relations = Relations::of(cluster);
    let is_elsewhere = |name: &Name| relations.group_of(name).is_some();
    let (advertisers, no_advertisers) = (advertisers(cluster, &relations), Advertisers::new());
    let fastest = FastestPlugins::of(cluster);
    let resolved = Arc::new(cluster.clone()).resolved_for_daemons();
    let routes = Routes::of(&resolved, &relations);
    let carried_over = |(name, group): (&Name, &AggregatorGroup)| {
        let previous = predecessors.get(name).and_then(|previous| now.get(*previous)).unwrap_or(&nothing);
        let advertisers = advertisers.get(name).unwrap_or(&no_advertisers);
        let mut scenario = carry_over(previous, group, advertisers, cluster, &known, &is_elsewhere);
        scenario.situation.add_routes(&routes, name);
        scenario.situation.pace = Pace::of(cluster, &relations, fastest, group);
        (name.clone(), scenario)
    };
    let kept: BTreeSet<&Name> = predecessors.values().copied().collect();
    let ended = now.iter().filter(|(name, _)| !kept.contains(name));
    let ended = ended.map(|(name, previous)| {
        (
            name.clone(),
            carry_over(previous, &AggregatorGroup::default(), &BTreeMap::new(), cluster, &known, &is_elsewhere),
        )
    });
    ended.chain(cluster.groups.iter().map(carried_over)).collect()
}

/// The daemons that advertise themselves to a group, each with the aggregators that it names.
type Advertisers<'a> = BTreeMap<&'a Name, BTreeSet<&'a Name>>;

/// Returns the advertisers by group.
fn advertisers<'a>(cluster: &'a Cluster, relations: &'a Relations) -> BTreeMap<&'a Name, Advertisers<'a>> {
    let mut by_group: BTreeMap<&Name, Advertisers<'_>> = BTreeMap::new();
    for advertiser in cluster.samplers.values().flat_map(|entry| &entry.advertisers) {
        let named = advertiser.targets.iter().filter_map(|target| relations.aggregator_at(&target.host, target.port));
        for (group, aggregator) in named.filter_map(|aggregator| Some((relations.group_of(aggregator)?, aggregator))) {
            let own = by_group.entry(group).or_default();
            advertiser.daemons.iter().for_each(|daemon| _ = own.entry(daemon).or_default().insert(aggregator));
        }
    }
    by_group
}

/// Returns the scenario for a group that succeeds the group `previous`.
fn carry_over(
    previous: &PlacementInput,
    group: &AggregatorGroup,
    advertisers: &Advertisers<'_>,
    cluster: &Cluster,
    known: &BTreeMap<&Name, &Candidate>,
    is_elsewhere: &dyn Fn(&Name) -> bool,
) -> Scenario {
    let before: BTreeSet<&Name> = previous.candidates.iter().map(|each| &each.name).collect();
    let after: BTreeSet<&Name> = group.aggregators.iter().collect();
    // A removed aggregator hands over its producers, unless it is down or has moved to another group.
    let is_lost = |name: &Name| !known.get(name).is_some_and(|known| known.is_up) || is_elsewhere(name);
    let gone: BTreeSet<Name> = before.difference(&after).map(|name| (*name).clone()).collect();
    let candidate = |name: &&Name| match known.get(*name) {
        Some(known) if after.contains(name) => (*known).clone().with(cluster.workload_of(name)),
        Some(known) if is_lost(name) => Candidate { capacity_percent: 0, ..(*known).clone() },
        Some(known) => Candidate { is_drained: true, ..(*known).clone() },
        None => Candidate { is_up: true, ..Candidate::named(name) }.with(cluster.workload_of(name)),
    };
    let candidates: Vec<Candidate> = before.union(&after).map(candidate).collect();
    let numbers: BTreeMap<&Name, u16> = candidates.iter().map(|each| &each.name).zip(0..).collect();
    let number = |before: Option<u16>| numbers.get(previous.name_of(before)?).copied();
    // A producer that was split into shares (subsets of its metric sets) stays split.
    let mut placed: BTreeMap<Name, Vec<(&Name, &Unit)>> = BTreeMap::new();
    for (name, unit) in previous.producers.iter().zip(&previous.units) {
        placed.entry(parse_share_name(name).map_or_else(|| name.clone(), |(of, _)| of)).or_default().push((name, unit));
    }
    let weights: Vec<Weight> = previous.units.iter().map(|unit| unit.weight).collect();
    let weight = if weights.is_empty() { Weight::unit() } else { Weight::average(&weights) };
    let mut units: BTreeMap<Name, Unit> = BTreeMap::new();
    // A daemon that has not advertised itself yet stands for its future producer.
    let mut producer_by_daemon = BTreeMap::new();
    let mut advertised = BTreeMap::new();
    if !group.listeners.is_empty() {
        for (daemon, targets) in advertisers {
            let producer = previous.advertisers.get(*daemon).unwrap_or(daemon);
            let targets: BTreeSet<u16> = targets.iter().filter_map(|target| numbers.get(target).copied()).collect();
            let leaving = gone.iter().filter_map(|name| numbers.get(name).copied());
            let targets: BTreeSet<u16> = targets.into_iter().chain(leaving).collect();
            advertised.insert(producer.clone(), Reach::new(targets.clone(), targets));
            producer_by_daemon.insert((*daemon).clone(), producer.clone());
        }
        let listed: BTreeSet<&Name> = previous.advertisers.values().collect();
        for (producer, reach) in previous.advertised.iter().filter(|(name, _)| !listed.contains(name)) {
            let renumber = |before: &BTreeSet<u16>| before.iter().filter_map(|index| number(Some(*index))).collect();
            advertised.insert(producer.clone(), Reach::new(renumber(&reach.targets), renumber(&reach.connected_to)));
        }
    }
    for name in group.producers.keys().chain(advertised.keys().filter(|name| !group.producers.contains_key(*name))) {
        match placed.remove(name) {
            Some(known) => units.extend(known.into_iter().map(|(name, unit)| {
                let (home, owner, standby) = (number(unit.home), number(unit.owner), number(unit.standby));
                (name.clone(), Unit { home, owner, standby, ..*unit })
            })),
            None => drop(units.insert(name.clone(), Unit { weight, ..Unit::default() })),
        }
    }
    let (producers, units) = units.into_iter().unzip();
    Scenario {
        lost: gone.iter().filter(|name| is_lost(name)).cloned().collect(),
        gone,
        new: after.difference(&before).map(|name| (*name).clone()).collect(),
        dropped: placed.into_keys().collect(),
        situation: PlacementInput {
            candidates,
            producers,
            units,
            is_weighed: previous.is_weighed,
            band: if previous.is_placed { previous.band } else { Tolerance::default() },
            advertised,
            advertisers: producer_by_daemon,
            is_placed: true,
            pace: None,
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::parse;

    #[test]
    fn only_drain_by_command_survives_a_configuration_without_drains() {
        let yaml = "
daemons:
  - { names: s-1, hosts: n-1, endpoints: [ { names: s-1-ep, ports: 1, maestro_comm: true } ] }
  - { names: 'a-[1-3]', hosts: 'h-[1-3]', endpoints: [ { names: 'a-[1-3]-ep', ports: 1, maestro_comm: true } ] }
aggregators:
  - { daemons: 'a-[1-3]', peers: [ { endpoints: s-1-ep, reconnect: 1s, updaters: [ { interval: 1s } ] } ] }
";
        let cluster = parse::parse_valid(yaml);
        let candidate = |name: &str, is_drained, is_drained_by_command| Candidate {
            is_up: true,
            is_schedulable: true,
            is_drained,
            is_drained_by_command,
            ..Candidate::named(&Name::from(name))
        };
        let candidates =
            vec![candidate("a-1", false, false), candidate("a-2", true, false), candidate("a-3", true, true)];
        let now = PlacementInput { candidates, is_placed: true, ..PlacementInput::default() };
        let groups = configured(&BTreeMap::from([(Name::from("a-[1-3]"), now)]), &cluster);
        let candidates = groups.values().flat_map(|group| &group.situation.candidates);
        let drained: Vec<&str> = candidates.filter(|each| each.is_drained).map(|each| each.name.as_str()).collect();
        assert_eq!(drained, ["a-3"]);
    }
}
