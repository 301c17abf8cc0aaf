//! Changes and moves that could delete more metric sets than they have to.

use maestro::config::model::PluginConfig;
use maestro::ldmsd::Verb;
use maestro::simulation::daemon::LdmsVersion;
use maestro::util::Name;

use crate::harness::clusters::{TREE, read, with_two_tops};
use crate::harness::scenarios::{converged_on, name};
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{SECOND_US, World};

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
fn two_collectors_of_an_aggregator_keep_their_connections() {
    use_variants(&[Variant::Aliased]);
    for version in [LdmsVersion::V45, LdmsVersion::Main] {
        let mut world = World::new(1, version, with_two_tops());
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
}
