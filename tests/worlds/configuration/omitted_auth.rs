//! An omitted `auth` leaves the authentication to the daemons.

use maestro::config::model::Cluster;
use maestro::report::catalog::daemon_settings::CommandRejected;
use maestro::simulation::daemon::LdmsVersion;
use maestro::util::NameSet;

use crate::harness::clusters::read;
use crate::harness::scenarios::name;
use crate::harness::variants::{Variant, in_each};
use crate::harness::world::{SECOND_US, World};

const DATA_PORT: u16 = 412;
const OPEN: &str = ", auth: none";
const MUNGE: &str = ", auth: munge";

/// Returns a cluster whose data endpoints have the keys `data`. The other two are those of the control endpoints.
fn cluster(data: &str, nodes: &str, aggregators: &str) -> Cluster {
    let daemons = |names: &str, control: &str| {
        format!(
            "{{ names: '{names}', hosts: '{names}', endpoints: [ {{ names: '{names}-ep', ports: {DATA_PORT}{data} }},
      {{ names: '{names}-maestro', ports: 411, maestro_comm: true{control} }} ] }}"
        )
    };
    read(&format!(
        "daemons: [ {}, {} ]
aggregators: [ {{ daemons: 'agg-[1-2]', peers: [ {{ endpoints: 'node-[1-4]-ep', reconnect: 1s, updaters: [ {{ interval: 1s }} ] }} ] }} ]
samplers: [ {{ daemons: 'node-[1-4]', plugins: [ {{ name: meminfo, interval: 1s }} ] }} ]",
        daemons("node-[1-4]", nodes),
        daemons("agg-[1-2]", aggregators)
    ))
}

/// Runs a scenario with each LDMS version and number of instances. The daemons whose control endpoints use munge run with
/// `-a munge`.
fn in_each_world(variants: &[Variant], cluster: &Cluster, scenario: impl Fn(World)) {
    in_each(variants, || {
        for (version, instances) in [(LdmsVersion::V44, 1), (LdmsVersion::V45, 1), (LdmsVersion::V45, 3)] {
            println!("{version:?} with {instances} instances");
            let mut world = World::new(1, version, cluster.clone());
            let daemons = cluster.daemons.values();
            let with_munge = daemons.filter(|daemon| daemon.endpoints.iter().any(|each| each.auth.plugin == "munge"));
            world.network.default_auth = with_munge.map(|daemon| (daemon.host.clone(), "munge")).collect();
            start(&mut world, instances);
            scenario(world);
        }
    });
}

fn start(world: &mut World, instances: usize) {
    if instances == 1 {
        world.start_maestro();
    } else {
        world.start_instances(instances);
    }
    world.run_for(30 * SECOND_US);
}

/// Asserts that all samples arrive, from `seconds` after now.
#[track_caller]
fn assert_collected_after(world: &mut World, seconds: u64) {
    let since_us = world.now_us() + seconds * SECOND_US;
    world.run_until(since_us + 40 * SECOND_US);
    assert_eq!(world.samples_missing(since_us), [""; 0]);
}

fn restart_each_daemon(world: &mut World) {
    for daemon in ["node-1", "agg-1", "node-2", "agg-2", "node-3", "node-4"].map(name) {
        println!("{daemon} restarts");
        world.kill(&daemon);
        if daemon.starts_with("agg") {
            assert_collected_after(world, 3);
        }
        world.restart(&daemon);
        assert_collected_after(world, 5);
        assert_eq!(world.network.auth_of_listener(&daemon, DATA_PORT), "munge");
    }
}

#[test]
fn no_command_names_a_domain() {
    in_each_world(&[Variant::Peers, Variant::Advertise], &cluster("", MUNGE, MUNGE), |mut world| {
        restart_each_daemon(&mut world);
        assert_eq!(world.sent_since(0).into_iter().find(|line| line.contains("auth")), None);
        world.assert_converges();
    });
}

#[test]
fn daemon_with_a_default_authentication_connects_to_an_open_listener() {
    for (variant, nodes, aggregators) in [(Variant::Peers, "", MUNGE), (Variant::Advertise, MUNGE, "")] {
        in_each_world(&[variant], &cluster("", nodes, aggregators), |mut world| {
            assert_collected_after(&mut world, 0);
            world.assert_converges();
        });
    }
}

#[test]
fn removal_of_auth_none_changes_nothing_without_a_default_authentication() {
    in_each_world(&[Variant::Peers, Variant::Advertise], &cluster(OPEN, "", ""), |mut world| {
        let begin_us = world.now_us();
        world.configure(cluster("", "", ""));
        assert_collected_after(&mut world, 0);
        assert_eq!((world.sent_since(begin_us), world.history.warnings()), (Vec::new(), Vec::new()));
        world.assert_converges();
    });
}

#[test]
fn removal_of_auth_none_asks_for_a_restart_under_a_default_authentication() {
    in_each_world(&[Variant::Peers, Variant::Advertise], &cluster(OPEN, MUNGE, MUNGE), |mut world| {
        world.configure(cluster("", MUNGE, MUNGE));
        assert_collected_after(&mut world, 0);
        let daemons: NameSet = world.cluster.daemons.keys().cloned().collect();
        let refusals = world.history.reported::<CommandRejected>();
        let asked = refusals.iter().filter(|refusal| refusal.reply.text().ends_with("Restart this ldmsd"));
        assert_eq!(asked.flat_map(|refusal| &refusal.daemons).cloned().collect::<NameSet>(), daemons);
        for daemon in &daemons {
            world.kill(daemon);
            world.restart(daemon);
        }
        assert_collected_after(&mut world, 10);
        assert!(daemons.iter().all(|daemon| world.network.auth_of_listener(daemon, DATA_PORT) == "munge"));
        world.assert_converges();
    });
}
