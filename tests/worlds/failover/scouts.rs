//! After a failed search, scouts find the member with a working path, at no cost to the rest of the cluster.

use std::collections::{BTreeMap, BTreeSet};

use maestro::ldmsd::{Attribute, Verb};
use maestro::report::catalog::events::balancing::MovesStarted;
use maestro::simulation::daemon::{Conditions, LdmsVersion};
use maestro::util::Name;
use regex::Regex;

use super::blocked_paths::{CUT, SITE, UNPLUGGED, warnings};
use crate::harness::clusters::read;
use crate::harness::faults::FaultKind;
use crate::harness::scenarios::name;
use crate::harness::shape::{SHAPE, Shape, names};
use crate::harness::variants::Variant;
use crate::harness::waiting_commands::Progress;
use crate::harness::world::{MS_US, SECOND_US, Samplers, World};

const MINUTE_US: u64 = 60 * SECOND_US;
const HOUR_US: u64 = 60 * MINUTE_US;

fn unstarted(shape: Shape, samplers: Samplers) -> World {
    let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Peers, samplers.rewrite(read(&shape.yaml())));
    world.begin_samplers(samplers);
    world.skip_convergence_check();
    world
}

fn started(shape: Shape, samplers: Samplers) -> World {
    let mut world = unstarted(shape, samplers);
    shape.settle(&mut world, 13 * SECOND_US);
    world
}

fn has_rows_since(world: &World, node: &str, since_us: u64) -> bool {
    world.history.rows[&format!("{node}/meminfo")]["meminfo"].last() > Some(&since_us)
}

/// Runs until a node has a new row. Returns whether that has taken at most `us`.
fn resumes_within(world: &mut World, node: &str, us: u64) -> bool {
    let begin_us = world.now_us();
    while !has_rows_since(world, node, begin_us) && world.now_us() < begin_us + us {
        world.run_for(5 * SECOND_US);
    }
    has_rows_since(world, node, begin_us)
}

fn count_sent(world: &World, verb: Verb, since_us: u64) -> usize {
    world.history.commands_since(since_us).filter(|sent| sent.command.verb == verb).count()
}

/// Runs until the next producers have changed their owners, and returns those with their new ones.
fn next_moves(world: &mut World) -> Vec<(Name, Name)> {
    let (before, deadline_us) = (world.owners(), world.now_us() + 6 * MINUTE_US);
    while world.owners() == before {
        assert!(world.now_us() < deadline_us, "nothing moves");
        world.run_for(200 * MS_US);
    }
    let moved = world.owners().into_iter().filter(|(key, owner)| before[key] != *owner);
    moved.map(|((_, producer), owner)| (producer, owner)).collect()
}

/// Runs until a round of scouts has left, and returns them with the members that they visit.
fn next_scouts(world: &mut World) -> Vec<(Name, Name)> {
    let (_, group) = world.group_of(&name("agg-1")).unwrap();
    let homes = world.homes(&group);
    let leaving = |moves: Vec<(Name, Name)>| moves.iter().all(|(scout, to)| homes[scout] != *to).then_some(moves);
    (0..4).find_map(|_| leaving(next_moves(world))).unwrap()
}

#[test]
fn node_finds_the_only_member_that_reaches_it_after_its_outage() {
    for samplers in [Samplers::Managed, Samplers::Unmanaged] {
        for (outage_us, wait_us) in [(4 * MINUTE_US, 3 * MINUTE_US), (20 * MINUTE_US, 11 * MINUTE_US)] {
            for cut_off in [["agg-1", "agg-2"], ["agg-1", "agg-3"], ["agg-2", "agg-3"]] {
                let (mut world, node) = (started(SITE, samplers), name("node-1"));
                world.inject(UNPLUGGED, std::slice::from_ref(&node));
                world.run_for(outage_us);
                for member in cut_off {
                    world.inject(CUT, &[name(member), node.clone()]);
                }
                world.revert(UNPLUGGED, std::slice::from_ref(&node));
                assert!(resumes_within(&mut world, &node, wait_us), "{samplers:?}, {outage_us} us, {cut_off:?}");
                let resumed_us = world.now_us();
                world.run_for(7 * MINUTE_US);
                assert_eq!(world.inexact_samples(resumed_us), [""; 0]);
            }
        }
    }
}

#[test]
fn rack_reaches_a_member_whose_own_nodes_stay_off() {
    let (mut world, nodes) = (started(Shape { aggregators: 2, ..SITE }, Samplers::Unmanaged), names("node", 6));
    world.inject(FaultKind::Dead.into(), &nodes);
    world.run_for(3 * MINUTE_US);
    world.inject(CUT, &[&[name("agg-1")], &nodes[..]].concat());
    world.revert(FaultKind::Dead.into(), &nodes[..3]);
    assert!(nodes[..3].iter().all(|node| resumes_within(&mut world, node, MINUTE_US)));
}

#[test]
fn search_for_an_unmanaged_node_outlasts_the_failure_of_its_owner() {
    for cut_off in ["agg-2", "agg-3"] {
        let (mut world, node) = (started(SITE, Samplers::Unmanaged), name("node-1"));
        world.kill(&node);
        world.run_for(12 * MINUTE_US);
        world.kill(&name("agg-1"));
        world.run_for(3 * MINUTE_US);
        world.inject(CUT, &[name(cut_off), node.clone()]);
        world.restart(&node);
        assert!(resumes_within(&mut world, &node, MINUTE_US), "{cut_off}");
    }
}

#[test]
fn responding_node_waits_at_most_an_hour_behind_many_others() {
    let shape = Shape { nodes: 40, aggregators: 2, ..SHAPE };
    for node in ["node-2", "node-19"].map(name) {
        let mut world = started(shape, Samplers::Managed);
        world.inject(UNPLUGGED, &names("node", 20));
        world.run_for(11 * MINUTE_US);
        world.inject(CUT, &[name("agg-1"), node.clone()]);
        world.revert(UNPLUGGED, std::slice::from_ref(&node));
        assert!(resumes_within(&mut world, &node, HOUR_US), "{node}");
    }
}

#[test]
fn followers_leave_in_batches() {
    let (shape, rack) = (Shape { nodes: 16, aggregators: 2, ..SITE }, names("node", 8));
    let mut world = unstarted(shape, Samplers::Unmanaged);
    world.settings.max_handovers = 3;
    shape.settle(&mut world, 13 * SECOND_US);
    world.inject(FaultKind::Dead.into(), &rack);
    world.run_for(2 * MINUTE_US);
    world.inject(CUT, &[&[name("agg-1")], &rack[..]].concat());
    world.revert(FaultKind::Dead.into(), &rack);
    let begin_us = world.now_us();
    while !rack.iter().all(|node| has_rows_since(&world, node, begin_us)) {
        assert!(world.now_us() < begin_us + 90 * SECOND_US, "the rack has not followed");
        let before = world.owners();
        world.run_for(200 * MS_US);
        let left = world.owners().into_iter().filter(|(key, owner)| before[key] == "agg-1" && *owner == "agg-2");
        assert!(left.count() <= 3);
    }
}

#[test]
fn undrain_succeeds_for_an_aggregator_whose_rack_is_off_but_not_for_one_that_is_cut_off() {
    for is_cut_off in [true, false] {
        for wait_s in [0, 9, 18, 27] {
            let (mut world, member, rack) = (started(SITE, Samplers::Unmanaged), name("agg-1"), names("node", 2));
            world.inject(FaultKind::Dead.into(), &rack);
            world.run_for(2 * MINUTE_US + wait_s * SECOND_US);
            if is_cut_off {
                world.inject(CUT, &[std::slice::from_ref(&member), &rack[..]].concat());
                world.revert(FaultKind::Dead.into(), &rack);
            }
            world.request_trial(&member);
            let result = (0..if is_cut_off { 100 } else { 30 }).find_map(|_| {
                world.run_for(SECOND_US);
                Some(world.poll_undrain(&member)).filter(|progress| !matches!(progress, Progress::Waits(_)))
            });
            assert_eq!(result.map(|result| matches!(result, Progress::Fails(_))), Some(is_cut_off), "{wait_s} s");
        }
    }
}

#[test]
fn undrain_names_its_wait_for_attempts_to_connect_that_hang() {
    for is_cut_off in [true, false] {
        let (mut world, member, rack) = (started(SITE, Samplers::Unmanaged), name("agg-1"), names("node", 2));
        world.inject(FaultKind::WithoutPower.into(), &rack);
        world.run_for(70 * SECOND_US);
        if is_cut_off {
            world.inject(CUT, &[std::slice::from_ref(&member), &rack[..]].concat());
            world.revert(FaultKind::WithoutPower.into(), &rack);
        }
        world.request_trial(&member);
        let mut waits = BTreeSet::new();
        let result = (0..180).find_map(|_| {
            world.run_for(SECOND_US);
            match world.poll_undrain(&member) {
                Progress::Waits(text) => {
                    waits.insert(text);
                    None
                }
                result => Some(result),
            }
        });
        assert_eq!(result.map(|result| matches!(result, Progress::Fails(_))), Some(is_cut_off));
        assert!(waits.iter().any(|text| text.contains("whether agg-1 is cut off")), "{waits:?}");
    }
}

#[test]
fn with_standbys_only_a_connected_one_is_tried_before_the_hour_is_over() {
    let (shape, node) = (Shape { aggregators: 2, ..SITE }, [name("node-1")]);
    let mut world = unstarted(shape, Samplers::Managed);
    world.settings.standby = true;
    shape.settle(&mut world, 13 * SECOND_US);
    world.inject(UNPLUGGED, &node);
    world.run_for(5 * MINUTE_US);
    let searched_us = world.now_us();
    world.run_for(50 * MINUTE_US);
    assert_eq!(count_sent(&world, Verb::UpdtrPrdcrAdd, searched_us), 0);

    world.run_for(15 * MINUTE_US);
    assert!(count_sent(&world, Verb::UpdtrPrdcrAdd, searched_us) > 0, "the search is not repeated");
    world.inject(CUT, &["agg-1", "node-1"].map(name));
    world.revert(UNPLUGGED, &node);
    assert!(resumes_within(&mut world, "node-1", 7 * MINUTE_US));
}

#[test]
fn node_that_connects_without_delivering_gets_few_temporary_updaters() {
    let mut world = started(SITE, Samplers::Managed);
    world.set_conditions(&name("node-1"), Conditions { loses_large_responses: true, ..Conditions::default() });
    world.run_for(HOUR_US + 30 * MINUTE_US);
    let begin_us = world.now_us();
    world.run_for(HOUR_US);
    assert!(count_sent(&world, Verb::PrdcrStartRegex, begin_us) <= 6, "{:#?}", world.sent_since(begin_us));
    assert!(count_sent(&world, Verb::UpdtrPrdcrAdd, begin_us) <= 6, "{:#?}", world.sent_since(begin_us));
    assert_eq!(warnings(&mut world), [""; 0]);
}

/// Returns the time that `drain --wait` takes, and ends the drain.
fn time_drain(world: &mut World, member: &Name) -> u64 {
    let begin_us = world.now_us();
    world.drain(member);
    while !matches!(world.poll_drain(member), Progress::Succeeds(_)) {
        assert!(world.now_us() < begin_us + 2 * MINUTE_US, "the drain of {member} does not end");
        world.run_for(100 * MS_US);
    }
    let drain_us = world.now_us() - begin_us;
    world.undrain(member);
    drain_us
}

#[test]
fn scouts_delay_no_drain() {
    let shape = Shape { interval_us: SECOND_US, ..SITE };
    let usual_us = time_drain(&mut started(shape, Samplers::Unmanaged), &name("agg-1"));
    for has_returned in [false, true] {
        let mut world = started(shape, Samplers::Unmanaged);
        world.kill(&name("node-1"));
        world.run_for(3 * MINUTE_US);
        let mut moves = next_scouts(&mut world);
        if has_returned {
            moves = next_moves(&mut world);
        }
        let drain_us = time_drain(&mut world, &moves[0].1);
        assert!(drain_us <= usual_us + shape.interval_us, "{drain_us} us instead of {usual_us}");
    }
}

#[test]
fn hundred_nodes_that_are_off_cost_the_rest_of_the_cluster_nothing() {
    let shape = Shape { nodes: 120, aggregators: 8, interval_us: 10 * SECOND_US, reconnect_s: 5, ..SHAPE };
    let mut world = started(shape, Samplers::Unmanaged);
    let (running, off): (Vec<_>, Vec<_>) = (1..=shape.nodes).partition(|number| number % 6 == 0);
    let [running, off] = [running, off].map(|all| Vec::from_iter(all.iter().map(|n| name(&format!("node-{n}")))));
    let off_us = world.now_us();
    world.inject(FaultKind::Dead.into(), &off);
    world.run_for(4 * MINUTE_US);

    let begin_us = world.now_us();
    world.run_for(HOUR_US);
    assert!(count_sent(&world, Verb::PrdcrStop, begin_us) > 200, "the scouts have stopped");
    let events = Vec::from_iter(world.history.events.iter().filter(|(at_us, _)| *at_us > begin_us));
    assert!(events.is_empty(), "{events:?}");
    // Only the first visit to a member leaves something behind: the producer, and an updater that includes it.
    let added = world.history.commands_since(begin_us).filter(|sent| sent.command.verb == Verb::PrdcrAdd);
    let added = Vec::from_iter(added.map(|sent| (&sent.daemon, sent.command.get(Attribute::Name))));
    assert_eq!(BTreeSet::from_iter(&added).len(), added.len());
    assert!(count_sent(&world, Verb::UpdtrPrdcrAdd, begin_us) <= added.len());

    let (booted, _) = next_scouts(&mut world).remove(0);
    let booted = world.daemon_of(&booted);
    world.restart(&booted);
    assert!(resumes_within(&mut world, &booted, 30 * SECOND_US));
    world.run_for(2 * MINUTE_US);
    let (_, visited) = next_scouts(&mut world).remove(0);
    assert!(time_drain(&mut world, &visited) < 3 * shape.interval_us);
    world.run_for(2 * MINUTE_US);

    next_scouts(&mut world);
    let moves = world.history.count::<MovesStarted>();
    world.start_maestro();
    world.run_for(3 * MINUTE_US);
    assert_eq!(world.history.count::<MovesStarted>(), moves);
    let mut inexact = world.inexact_samples(off_us);
    inexact.retain(|line| running.iter().any(|node| line.contains(&format!("{node}/"))));
    assert_eq!(inexact, [""; 0]);
}

#[test]
fn scouts_add_nothing_once_each_member_has_their_producers() {
    let mut world = started(Shape { nodes: 8, aggregators: 4, ..SITE }, Samplers::Unmanaged);
    world.inject(UNPLUGGED, &["node-1", "node-3"].map(name));
    world.run_for(15 * MINUTE_US);
    // A member's record also has its count of commands, which the next maestro instance needs.
    let checkpoint = |world: &World| {
        let counter = Regex::new(r"cfg_cntr: Some\(\d+\)").unwrap();
        counter.replace_all(&format!("{:?}", world.entries), "").into_owned()
    };
    let (begin_us, before, writes) = (world.now_us(), checkpoint(&world), world.history.checkpoint_writes);
    world.run_for(40 * MINUTE_US);
    let mut verbs: BTreeMap<String, usize> = BTreeMap::new();
    for sent in world.history.commands_since(begin_us) {
        *verbs.entry(sent.command.verb.to_string()).or_default() += 1;
    }
    assert_eq!(Vec::from_iter(verbs.keys()), ["prdcr_start_regex", "prdcr_stop"], "{verbs:?}");
    assert_eq!(checkpoint(&world), before);
    let orders = BTreeSet::from_iter(world.history.commands_since(begin_us).map(|sent| (&sent.daemon, sent.at_us)));
    assert!(world.history.checkpoint_writes - writes <= orders.len());
}
