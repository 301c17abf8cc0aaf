//! Tests daemons of the LDMS development branch that several aggregators collect from.
//!
//! Such a daemon hangs if too many of its sets are deleted, which fails the test.

use maestro::config::model::PluginConfig;
use maestro::ldmsd::Verb;
use maestro::report::catalog::storage::StoragePolicyMatchesNothing;
use maestro::simulation::daemon::LdmsVersion;
use maestro::util::Name;

use crate::harness::clusters::{TREE, read, with_two_tops};
use crate::harness::final_checks::REST_US;
use crate::harness::scenarios::{converged_on, name};
use crate::harness::variants::{Variant, in_each, use_variants};
use crate::harness::world::{SECOND_US, World};

#[test]
fn aggregators_with_two_collectors_of_a_split_sampler_survive_many_returns_and_drains() {
    in_each(&[Variant::Sets], aggregators_with_two_collectors_survive_many_returns_and_drains);
}

#[test]
fn aggregators_with_two_collectors_survive_many_returns_and_drains() {
    use_variants(&[Variant::Advertise]);
    let mut world = converged_on(LdmsVersion::Main, 1, with_two_tops());
    for round in 0..8 {
        let leaving = name(["agg-1", "agg-2", "agg-3"][round % 3]);
        if round % 2 == 0 {
            world.kill(&leaving);
            world.run_for(3 * SECOND_US);
            world.restart(&leaving);
        } else {
            world.drain(&leaving);
            world.run_for(15 * SECOND_US);
            world.undrain(&leaving);
        }
        let since_us = world.now_us() + SECOND_US;
        world.run_for(40 * SECOND_US);
        assert_eq!(world.faults_of_state(), [""; 0], "round {round}");
        for top in ["top", "roof"] {
            let lost = world.lost_on(&[name(top)], since_us - SECOND_US);
            assert!(lost.len() == 12 && lost.values().all(|lost| *lost <= 1), "round {round}, {top}: {lost:?}");
        }
    }
    // Renewing the connections to an aggregator costs its sets one sample.
    let mut judgement = world.end_within(REST_US);
    judgement.failures.retain(|failure| !failure.text.contains(": 1 samples are lost"));
    judgement.assert_passes();
}

#[test]
fn samplers_in_two_groups_survive_option_changes_of_all_plugins() {
    use_variants(&[Variant::Peers]);
    let mut yaml = TREE.replace("plugins: [ meminfo, loadavg ]", "plugins: [ meminfo, loadavg, vmstat, procstat ]");
    yaml = yaml.replace("  csv:", "  vmstat: { interval: 1s }\n  procstat: { interval: 1s }\n  csv:");
    let roof =
        "  - { names: roof, hosts: roof, endpoints: [ { names: roof-ep, ports: 10301, maestro_comm: true } ] }\n";
    yaml = yaml.replace("aggregators:\n", &format!("{roof}aggregators:\n  - {{ daemons: roof, peers: [ {{ endpoints: \"node-[1-6]-ep\", reconnect: 1s, updaters: [ {{ interval: 1s, offset: 300ms }} ] }} ] }}\n"));
    let mut world = converged_on(LdmsVersion::Main, 1, read(&yaml));
    world.history.expected_findings = vec![StoragePolicyMatchesNothing::CODE];
    for round in 1..=3 {
        let mut cluster = (*world.cluster).clone();
        for plugin in cluster.plugins.values_mut().filter(|plugin| plugin.interval.is_some()) {
            plugin.config = vec![PluginConfig::Line(format!("schema={}{round}", plugin.plugin))];
        }
        let since_us = world.now_us();
        world.configure(cluster);
        world.run_for(30 * SECOND_US);
        assert_eq!(world.faults_of_state(), [""; 0], "round {round}");
        let lost = world.lost_on(&[name("roof")], since_us - SECOND_US);
        assert!(lost.len() == 24 && lost.values().all(|lost| *lost <= 4), "round {round}: {lost:?}");
    }
    // The policy stores none of these schemas.
    world.skip_convergence_check();
}

#[test]
fn permission_change_deletes_no_set() {
    use_variants(&[Variant::Advertise]);
    let mut world = converged_on(LdmsVersion::Main, 1, read(TREE));
    let mut cluster = (*world.cluster).clone();
    for plugin in cluster.plugins.values_mut().filter(|plugin| plugin.interval.is_some()) {
        plugin.config = vec![PluginConfig::Line(format!("schema={} perm=0444", plugin.plugin))];
    }
    world.configure(cluster.clone());
    world.run_for(20 * SECOND_US);
    let since_us = world.now_us();
    for plugin in cluster.plugins.values_mut().filter(|plugin| plugin.interval.is_some()) {
        plugin.config = vec![PluginConfig::Line(format!("schema={} perm=0400", plugin.plugin))];
    }
    world.configure(cluster);
    world.run_for(20 * SECOND_US);
    let verbs: Vec<Verb> = world.history.commands_since(since_us).map(|sent| sent.command.verb).collect();
    assert_eq!(verbs, [Verb::SetSecMod; 12]);
    assert!(world.lost_on(&[name("top")], since_us - SECOND_US).values().all(|lost| *lost == 0));
    world.assert_converges();
}

#[test]
fn other_ldmsd_branches_keep_their_connections() {
    use_variants(&[Variant::Aliased]);
    let mut world = World::new(1, LdmsVersion::V45, with_two_tops());
    world.start_maestro();
    world.run_for(20 * SECOND_US);
    let since_us = world.now_us();
    for _ in 0..6 {
        world.drain(&name("agg-1"));
        world.run_for(15 * SECOND_US);
        world.undrain(&name("agg-1"));
        world.run_for(15 * SECOND_US);
    }
    let tops: [Name; 2] = ["top", "roof"].map(name);
    let stops = world.history.commands_since(since_us).filter(|sent| sent.command.verb == Verb::PrdcrStop);
    assert_eq!(stops.filter(|sent| tops.contains(&sent.daemon)).count(), 0);
    world.assert_converges();
}
