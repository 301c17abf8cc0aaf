//! Assigns daemons to members (maestro instances).

use std::collections::{BTreeMap, BTreeSet};

use crate::config::model::{Cluster, Relations};
use crate::placement::blocks_among;
use crate::util::Name;

/// Returns the daemons that member `me` connects to and configures. All daemons are distributed among the members in
/// `eligible`, which is sorted longest-running first.
///
/// A *tree* consists of groups that collect from each other. One member manages all aggregators of a tree, so that it
/// decides based on its own observations. Trees are assigned round-robin, starting with the leader. A group also
/// collects from the aggregators that advertise themselves to it.
///
/// The other daemons are split, in natural order, into one block for each of `members`. The block of a member that is
/// not in `eligible` is spread evenly over the others. The member gets its block back when it returns.
pub fn daemons_of(
    cluster: &Cluster,
    relations: &Relations,
    members: &[Name],
    eligible: &[Name],
    me: &Name,
) -> BTreeSet<Name> {
    let managed = cluster.daemons.iter().filter(|(_, daemon)| daemon.control_endpoint().is_some());
    let (aggregators, others): (Vec<Name>, Vec<Name>) =
        managed.map(|(name, _)| name.clone()).partition(|name| relations.group_of(name).is_some());
    let trees = tree_numbers_by_group(cluster, relations);
    let holder = |aggregator: &Name| {
        let tree = trees.get(relations.group_of(aggregator)?)?;
        eligible.get(tree % eligible.len().max(1))
    };
    let mut mine: BTreeSet<Name> = aggregators.into_iter().filter(|name| holder(name) == Some(me)).collect();
    // This must not depend on which member had a daemon before: a member that has just started must come to the same
    // result as all others.
    let eligible: BTreeSet<Name> = eligible.iter().cloned().collect();
    let placement = blocks_among(&others, members, &eligible);
    mine.extend(placement.into_iter().filter(|(_, member)| member == me).map(|(daemon, _)| daemon));
    mine
}

/// Returns the tree number of each group. Two groups are in the same tree if either collects from the other.
fn tree_numbers_by_group<'c>(cluster: &'c Cluster, relations: &Relations) -> BTreeMap<&'c Name, usize> {
    let mut neighbours: BTreeMap<&Name, BTreeSet<&Name>> = BTreeMap::new();
    for (above, group) in &cluster.groups {
        let advertising = relations.daemons_advertising_to(above);
        let sources = group.producers.values().map(|producer| &producer.daemon).chain(advertising);
        let below = sources.filter_map(|daemon| relations.group_of(daemon));
        for below in below.filter_map(|below| Some(cluster.groups.get_key_value(below)?.0)) {
            neighbours.entry(above).or_default().insert(below);
            neighbours.entry(below).or_default().insert(above);
        }
    }
    let mut trees = BTreeMap::new();
    let mut number = 0;
    for group in cluster.groups.keys() {
        if trees.contains_key(group) {
            continue;
        }
        let mut rest = vec![group];
        while let Some(group) = rest.pop() {
            if trees.insert(group, number).is_none() {
                rest.extend(neighbours.get(group).into_iter().flatten());
            }
        }
        number += 1;
    }
    trees
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// Samplers `s-1` …, and aggregators `a-1` … that collect from them.
    fn cluster(samplers: usize, aggregators: usize) -> Cluster {
        let daemons = |name: &str, count: usize, port: u16| {
            format!(
                "  - names: \"{name}-[1-{count}]\"\n    hosts: \"host-{name}-[1-{count}]\"\n    endpoints:\n      \
                 - {{ names: \"{name}-[1-{count}]-ep\", ports: \"[{port}]\", xprt: sock, maestro_comm: True }}\n"
            )
        };
        let yaml = format!(
            "daemons:\n{}{}aggregators:\n  - daemons: \"a-[1-{aggregators}]\"\n    peers:\n      - daemons: \
             \"s-[1-{samplers}]\"\n        endpoints: \"s-[1-{samplers}]-ep\"\n        reconnect: 1s\n        type: \
             active\n        updaters: [ {{ mode: pull, interval: 1s }} ]\n",
            daemons("s", samplers, 10001),
            daemons("a", aggregators, 10101)
        );
        let (cluster, diagnostics) = crate::config::parse::read_cluster("test.yaml", &yaml);
        cluster.unwrap_or_else(|| panic!("{}", crate::config::parse::report(&diagnostics)))
    }

    fn shards(cluster: &Cluster, members: &[Name], eligible: &[Name]) -> Vec<BTreeSet<Name>> {
        let relations = Relations::of(cluster);
        members.iter().map(|me| daemons_of(cluster, &relations, members, eligible, me)).collect()
    }

    fn shown(shards: &[BTreeSet<Name>]) -> Vec<String> {
        shards.iter().map(|shard| shard.iter().map(Name::as_str).collect::<Vec<_>>().join(" ")).collect()
    }

    fn members(count: usize) -> Vec<Name> {
        (1..=count).map(|number| Name::from(format!("node-{number}:4411"))).collect()
    }

    #[test]
    fn oldest_member_gets_the_tree_and_each_member_a_block_of_samplers() {
        let (cluster, members) = (cluster(8, 2), members(3));
        let all = shards(&cluster, &members, &members);
        assert_eq!(shown(&all), ["a-1 a-2 s-1 s-2 s-3", "s-4 s-5 s-6", "s-7 s-8"]);
        let without_second = [members[2].clone(), members[0].clone()];
        let spread = ["s-1 s-2 s-3 s-4", "", "a-1 a-2 s-5 s-6 s-7 s-8"];
        assert_eq!(shown(&shards(&cluster, &members, &without_second)), spread);
    }

    #[test]
    fn trees_are_assigned_round_robin_and_levels_stay_together() {
        let (first, second) = (cluster(4, 2), cluster(4, 1));
        let mut both = first;
        let renamed = |name: &Name| Name::from(format!("other-{name}"));
        for (name, daemon) in &second.daemons {
            both.daemons.insert(renamed(name), daemon.clone());
        }
        for (name, group) in &second.groups {
            let mut group = group.clone();
            group.aggregators = group.aggregators.iter().map(renamed).collect();
            group.producers.values_mut().for_each(|producer| producer.daemon = renamed(&producer.daemon));
            both.groups.insert(renamed(name), group);
        }
        let members = members(3);
        let aggregators = |cluster: &Cluster| -> Vec<String> {
            let of_each = shards(cluster, &members, &members).into_iter();
            let only = |shard: BTreeSet<Name>| shard.into_iter().filter(|name| name.contains("a-")).collect();
            shown(&of_each.map(only).collect::<Vec<_>>())
        };
        assert_eq!(aggregators(&both), ["a-1 a-2", "other-a-1", ""]);
        // As soon as one group collects from the other, they are one tree.
        let above = both.groups.values_mut().last().unwrap();
        let mut producer = above.producers.values().next().unwrap().clone();
        producer.daemon = "a-1".into();
        above.producers.insert("a-1-ep".into(), producer);
        assert_eq!(aggregators(&both), ["a-1 a-2 other-a-1", "", ""]);
    }

    #[test]
    fn daemons_are_unassigned_without_eligible_members() {
        let (cluster, members) = (cluster(4, 2), members(3));
        assert_eq!(shown(&shards(&cluster, &members, &[])), ["", "", ""]);
    }

    proptest! {
        #[test]
        fn each_daemon_has_exactly_one_live_member_and_a_loss_moves_only_the_lost_ones(
            samplers in 1usize..30,
            aggregators in 1usize..8,
            count in 1usize..6,
            order in Just((0..5usize).collect::<Vec<_>>()).prop_shuffle(),
            alive in 1usize..6,
            lost in 0usize..5,
        ) {
            let (cluster, members) = (cluster(samplers, aggregators), members(count));
            let eligible: Vec<Name> = order.iter().filter_map(|index| members.get(*index)).take(alive).cloned().collect();
            let now = shards(&cluster, &members, &eligible);
            let mut had = BTreeSet::new();
            for (member, shard) in members.iter().zip(&now) {
                prop_assert!(shard.is_empty() || eligible.contains(member));
                for daemon in shard {
                    prop_assert!(had.insert(daemon.clone()), "{} twice", daemon);
                }
            }
            prop_assert_eq!(had.len(), samplers + aggregators);

            // The first loss of a member moves no daemon between the members that stay.
            if eligible.len() == count && count > 1 {
                let rest: Vec<Name> = eligible.iter().filter(|name| **name != members[lost % count]).cloned().collect();
                for ((member, before), after) in members.iter().zip(&now).zip(shards(&cluster, &members, &rest)) {
                    prop_assert!(!rest.contains(member) || after.is_superset(before));
                }
            }
        }
    }
}
