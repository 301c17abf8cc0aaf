//! Computes the regular expressions that select the producers of each updater, if the YAML omits or names the
//! producers.
//!
//! By default, an updater covers the producers of its `peers` entry, or the advertised producers if it belongs to a
//! `prdcr_listen`. The producers of an entry without updaters use the updaters of the other entries. ldmsd can
//! distinguish producers only by name.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use itertools::Itertools;

use super::{AggregatorGroup, Producer, ProducerKind, Updater};
use crate::util::alternation::Population;
use crate::util::{Name, regex};

/// The regular expression for an updater's producers, if the YAML specifies none.
const ALL_PRODUCERS_PATTERN: &str = ".*";
/// Matches advertised producers, which are named after their host and port ([`crate::ldmsd::operations::advertising`]).
const ADVERTISED_PRODUCER_PATTERN: &str = ":[0-9]+$";

/// Restricts each updater that covers only some of the group's producers to those producers. An updater that covers the
/// whole group is unchanged.
pub(super) fn narrow_updaters_to_own_producers(group: &mut AggregatorGroup) {
    let known: BTreeSet<&Name> = group.updaters.iter().map(|updater| &updater.name).collect();
    let is_known = |name: &&Name| known.contains(name);
    let referenced: BTreeSet<&Name> =
        group.producers.values().flat_map(|producer| &producer.updaters).filter(is_known).collect();
    // An aggregator only connects to a bridge, which has no metric sets to update.
    let collected: Vec<&Producer> =
        group.producers.values().filter(|producer| producer.kind != ProducerKind::Bridge).collect();
    let population = LazyCell::new(|| Population::of(collected.iter().map(|producer| producer.name.as_str())));
    let mut users: BTreeMap<Option<&Name>, Vec<&Name>> = BTreeMap::new();
    for producer in &collected {
        // `None` stands for every updater.
        let updaters = producer.updaters.iter().filter(is_known).map(Some).pad_using(1, |_| None);
        updaters.for_each(|updater| users.entry(updater).or_default().push(&producer.name));
    }
    let listens = !group.listeners.is_empty();
    let producers_of = |updater: &Updater| {
        if updater.producers != [ALL_PRODUCERS_PATTERN] {
            return updater.producers.clone();
        }
        let own = [Some(&updater.name), None].into_iter().filter_map(|key| users.get(&key)).kmerge().dedup();
        let own: Vec<&str> = own.map(|name| name.as_str()).collect();
        let is_for_advertised = listens && (!referenced.contains(&updater.name) || referenced.len() == known.len());
        let is_for_all = own.len() == collected.len() && is_for_advertised == listens;
        if is_for_all || (own.is_empty() && !is_for_advertised) {
            return updater.producers.clone();
        }
        let mut expressions = population.distinguishing_patterns(&own);
        expressions.extend(is_for_advertised.then(|| ADVERTISED_PRODUCER_PATTERN.to_owned()));
        expressions
    };
    let narrowed: Vec<Vec<String>> = group.updaters.iter().map(producers_of).collect();
    for (updater, producers) in group.updaters.iter_mut().zip(narrowed) {
        updater.producers = producers;
    }
}

/// Replaces the producer names in a group's updaters with anchored expressions. ldmsd does not anchor expressions, so
/// an updater with the bare name `node-1` would also fetch from `node-10`.
pub(super) fn anchor_producer_names(AggregatorGroup { producers, updaters, .. }: &mut AggregatorGroup) {
    for text in updaters.iter_mut().flat_map(|updater| &mut updater.producers) {
        if producers.contains_key(&Name::from(text.as_str())) {
            *text = format!("^{}$", regex::escape(text));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::config::model::Cluster;
    use crate::config::parse;

    /// Returns the expressions of the updaters of an aggregator with these `peers` and these `further` keys.
    fn expressions(peers: &[&str], further: &str) -> Vec<String> {
        let peers = peers.join(", ");
        let yaml = format!(
            "daemons:
  - {{ names: 'node-[1-9]', hosts: 'node-[1-9]', endpoints: [ {{ ports: 411, maestro_comm: true }} ] }}
  - {{ names: 'gateway', hosts: gateway, endpoints: [ {{ ports: 411, maestro_comm: true }} ] }}
  - {{ names: a, hosts: a, endpoints: [ {{ ports: 412, maestro_comm: true }} ] }}
aggregators: [ {{ daemons: a, peers: [ {peers} ]{further} }} ]
"
        );
        let cluster = Arc::new(parse::parse_valid(&yaml)).resolved_for_daemons();
        let updaters = &cluster.groups[&Name::from("a")].updaters;
        updaters.iter().map(|updater| updater.producers.join(" ")).collect()
    }

    const NODES: &str = "{ daemons: 'node-[1-9]', updaters: [ { interval: 1s } ] }";
    const GATEWAY: &str = "{ daemons: gateway, updaters: [ { interval: 10s } ] }";
    const LISTENING: &str = ", prdcr_listen: [ { name: l, updaters: [ { interval: 2s } ] } ]";

    #[test]
    fn updater_covers_the_producers_of_its_entry() {
        assert_eq!(expressions(&[NODES, GATEWAY], ""), ["^node-[0-9]+-411$", "^gateway-411$"]);
        let written = "{ daemons: gateway, updaters: [ { interval: 10s, producers: [ .*way ] } ] }";
        assert_eq!(expressions(&[NODES, written], ""), ["^node-[0-9]+-411$", ".*way"]);
    }

    #[test]
    fn listener_updater_covers_advertised_producers() {
        assert_eq!(expressions(&[NODES], LISTENING), ["^node-[0-9]+-411$", ":[0-9]+$"]);
    }

    #[test]
    fn updaters_cover_all_producers_if_no_other_entry_has_any() {
        for (peers, further) in [
            (&[NODES][..], ""),
            (&[NODES, "{ daemons: gateway }"], ""),
            (&[NODES], ", prdcr_listen: [ { name: l } ]"),
            (&["{ daemons: gateway }"], LISTENING),
            (&[], LISTENING),
            (&[NODES, "{ daemons: gateway, type: bridge }"], ""),
        ] {
            assert_eq!(expressions(peers, further), [".*"], "{peers:?} {further}");
        }
    }

    #[test]
    fn producer_names_are_anchored_and_other_expressions_are_kept() {
        let yaml = "
daemons:
  - { names: 'n-[1-11]', hosts: 'n-[1-11].x', endpoints: [ { ports: 7, maestro_comm: true } ] }
  - { names: a, hosts: a, endpoints: [ { ports: 7, maestro_comm: true } ] }
aggregators:
  - daemons: a
    peers: [ { daemons: 'n-[1-11]', updaters: [ { interval: 1s, producers: [ 'n-[1-2].x-7', 'n-1', '^n-[1-2].*' ] } ] } ]
";
        let cluster = Arc::new(parse::parse_valid(yaml));
        let producers = |cluster: &Cluster| cluster.groups[&Name::from("a")].updaters[0].producers.clone();
        assert_eq!(producers(&cluster), ["n-1.x-7", "n-2.x-7", "n-1", "^n-[1-2].*"]);
        assert_eq!(producers(&cluster.resolved_for_daemons()), ["^n-1\\.x-7$", "^n-2\\.x-7$", "n-1", "^n-[1-2].*"]);
    }
}
