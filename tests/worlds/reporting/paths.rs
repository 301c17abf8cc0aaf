//! The status and the loss follow each metric set along its own path.

use maestro::config::model::Relations;
use maestro::report::Extent;
use maestro::report::Severity;
use maestro::report::catalog::daemon_settings::RemovalNeedsRestart;
use maestro::report::catalog::events::failover::FailoverComplete;
use maestro::report::catalog::metric_sets::SetsNotPulled;
use maestro::report::status::{DaemonDetail, daemon_details, lacks, nodes};
use maestro::simulation::daemon::LdmsVersion;

use crate::harness::clusters::read;
use crate::harness::scenarios::name;
use crate::harness::variants::Variant;
use crate::harness::world::{SECOND_US, World};

const ONE_PORT: &str = "{ names: 'node-[1-3]-ep', ports: 411, maestro_comm: true }";

/// `top` stores everything every `interval`. `team` has a store of its own, and an updater with `selection`.
fn yaml(interval: &str, selection: &str, endpoints: &str) -> String {
    format!(
        "daemons:
  - {{ names: 'node-[1-3]', hosts: 'node-[1-3]', endpoints: [ {endpoints} ] }}
  - {{ names: 'agg,top,team', hosts: 'agg,top,team', endpoints: [ {{ ports: 411, maestro_comm: true }} ] }}
samplers: [ {{ daemons: 'node-[1-3]', plugins: [ meminfo ] }} ]
plugins: {{ meminfo: {{ interval: 1s }}, csv: {{ plugin: store_csv, config: {{ path: /data }} }} }}
aggregators:
  - {{ daemons: agg, peers: [ {{ daemons: 'node-[1-3]', updaters: [ {{ interval: 1s }} ] }} ] }}
  - {{ daemons: top, peers: [ {{ daemons: agg, updaters: [ {{ interval: {interval} }} ] }} ] }}
  - {{ daemons: team, peers: [ {{ daemons: agg, updaters: [ {{ interval: 1s{selection} }} ] }} ] }}
stores:
  all: {{ daemons: top, plugin: csv, container: all, schema: meminfo }}
  own: {{ daemons: team, plugin: csv, container: own, schema: meminfo }}"
    )
}

fn started(yaml: &str) -> World {
    let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Peers, read(yaml));
    world.skip_convergence_check();
    world.start_maestro();
    world.run_for(40 * SECOND_US);
    world
}

fn detail(world: &mut World, node: &str) -> DaemonDetail {
    let (status, cluster) = (world.joined_status(), world.controller_here().unwrap().cluster());
    daemon_details(cluster, &Relations::of(cluster), &status, node).unwrap().remove(0)
}

#[test]
fn outage_of_a_feed_concerns_only_the_nodes_whose_sets_it_pulls() {
    for (selection, pulled, concerned) in [(", sets: [ '^node-3/' ]", 1, 1), ("", 3, 3)] {
        let mut world = started(&yaml("1s", selection, ONE_PORT));
        assert_eq!(
            world.joined_status().groups.iter().find(|group| group.name == "team").unwrap().aggregators[0].sets,
            pulled
        );
        let begin_us = world.now_us();
        world.kill(&name("team"));
        world.run_for(30 * SECOND_US);
        let (status, cluster) = (world.joined_status(), world.controller_here().unwrap().cluster().clone());
        let relations = Relations::of(&cluster);
        let late = nodes(&cluster, &relations, &status, None)
            .unwrap()
            .into_iter()
            .filter(|node| node.severity != Severity::Well);
        assert_eq!(late.count(), concerned, "{selection}");
        let extents: Vec<Extent> = lacks(&cluster, &relations, &status).into_values().map(|lack| lack.extent).collect();
        assert_eq!(extents, vec![Extent::Partial; concerned]);
        assert_eq!(detail(&mut world, "node-1").conditions.is_empty(), concerned == 1);

        world.restart(&name("team"));
        world.run_for(30 * SECOND_US);
        let rows = |policy: &str| {
            let is_recent = |sampled_us: u64| (begin_us..world.now_us() - 5 * SECOND_US).contains(&sampled_us);
            world.network.rows.iter().filter(|row| row.policy == policy && is_recent(row.sampled_us)).count()
        };
        let lost = (rows("all") * pulled / 3 - rows("own")) as u64;
        let gaps = world.history.events_of::<FailoverComplete>().filter_map(|(_, event, _)| event.gap.as_ref());
        let reported: u64 = gaps.map(|gap| gap.samples).sum();
        assert!(reported.abs_diff(lost) <= 2 * pulled as u64, "{reported} samples are reported for {lost}");
    }
}

#[test]
fn expression_that_only_ldmsd_can_evaluate_concerns_all_nodes() {
    let mut world = started(&yaml("1s", r", sets: [ '(m)e\1' ]", ONE_PORT));
    world.kill(&name("team"));
    world.run_for(30 * SECOND_US);
    assert!(!detail(&mut world, "node-1").conditions.is_empty());
}

#[test]
fn node_shows_the_interval_at_which_its_rows_are_stored() {
    let thinned = detail(&mut started(&yaml("5s", "", ONE_PORT)), "node-1");
    assert_eq!(thinned.stored_intervals, [(name("meminfo"), [(name("top"), "5s".to_owned())].into())].into());
    assert!(thinned.conditions.is_empty() && thinned.about.contains(&"top stores meminfo only every 5s".to_owned()));
    assert!(detail(&mut started(&yaml("1s", "", ONE_PORT)), "node-1").stored_intervals.is_empty());
}

#[test]
fn each_node_that_is_down_gets_its_own_address() {
    let mut world = started(&yaml("1s", "", ONE_PORT));
    ["node-1", "node-2"].iter().for_each(|node| world.kill(&name(node)));
    world.run_for(10 * SECOND_US);
    let advice = detail(&mut world, "node-2").conditions.remove(0).advice;
    assert!(advice.contains("The address is node-2:411.") && !advice.contains("node-1"), "{advice}");
}

#[test]
fn old_control_port_awaits_a_restart_unless_the_daemon_has_had_one() {
    let second = "{ names: 'node-[1-3]-new', ports: 412";
    let mut world = started(&yaml("1s", "", &format!("{ONE_PORT}, {second} }}")));
    world.history.expected_findings.push(RemovalNeedsRestart::CODE);
    world.kill(&name("node-3"));
    world.configure(read(&yaml("1s", "", &format!("{second}, maestro_comm: true }}"))));
    world.restart(&name("node-3"));
    let waiting = |world: &mut World| {
        world.run_for(30 * SECOND_US);
        world.joined_status().awaiting_restart.folded()
    };
    assert_eq!(waiting(&mut world), "node-[1-2]");
    assert!(world.history.reported::<RemovalNeedsRestart>().iter().all(|kept| kept.subject == "listener sock:411"));
    world.stop_maestro();
    world.kill(&name("node-2"));
    world.restart(&name("node-2"));
    world.start_maestro();
    assert_eq!(waiting(&mut world), "node-1");
}

/// Like [`yaml`], but `team` stores nothing, and `top` has an updater with `selection`.
fn with_viewer(selection: &str) -> String {
    let text = yaml(&format!("1s{selection}"), "", ONE_PORT);
    text.split("\n  own:").next().unwrap().to_owned()
}

fn extents(world: &mut World) -> Vec<Extent> {
    let (status, cluster) = (world.joined_status(), world.controller_here().unwrap().cluster());
    lacks(cluster, &Relations::of(cluster), &status).into_values().map(|lack| lack.extent).collect()
}

#[test]
fn branch_without_a_store_neither_loses_nor_saves_data() {
    for (killed, expected) in [("team", vec![]), ("top", vec![Extent::NoData; 3])] {
        let mut world = started(&with_viewer(""));
        world.kill(&name(killed));
        world.run_for(30 * SECOND_US);
        assert_eq!(extents(&mut world), expected, "{killed}");
    }
}

#[test]
fn node_that_the_only_store_does_not_pull_has_no_data() {
    let mut world =
        World::in_variant(1, LdmsVersion::V45, Variant::Peers, read(&with_viewer(", sets: [ '^node-[12]/' ]")));
    world.skip_convergence_check();
    world.history.expected_findings.push(SetsNotPulled::CODE);
    world.start_maestro();
    world.run_for(90 * SECOND_US);
    assert_eq!(extents(&mut world), [Extent::NoData]);
}

#[test]
fn control_port_that_moves_while_maestro_is_stopped_awaits_a_restart() {
    let second = "{ names: 'node-[1-3]-new', ports: 412";
    let mut world = started(&yaml("1s", "", &format!("{ONE_PORT}, {second} }}")));
    world.history.expected_findings.push(RemovalNeedsRestart::CODE);
    world.stop_maestro();
    world.configure(read(&yaml("1s", "", &format!("{second}, maestro_comm: true }}"))));
    world.start_maestro();
    world.run_for(30 * SECOND_US);
    assert_eq!(world.joined_status().awaiting_restart.folded(), "node-[1-3]");
}
