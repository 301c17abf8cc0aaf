//! A producer belongs to its daemon when the daemon or its aggregator joins, fails, returns or leaves.

use maestro::config::model::Cluster;
use maestro::controller::{CheckpointEntries, Rebalance};
use maestro::ldmsd::Verb;
use maestro::report::catalog::collection::AdvertisingIncompatible;
use maestro::report::status::Verdict;
use maestro::simulation::daemon::LdmsVersion;

use super::rows;
use crate::harness::clusters::{TREE, read};
use crate::harness::faults::without;
use crate::harness::invariants::LEFTOVERS;
use crate::harness::problems::{problem, problems};
use crate::harness::scenarios::{converged_world, name};
use crate::harness::variants::{Variant, in_each, use_versions};
use crate::harness::world::{MS_US, SECOND_US, World};

fn without_node_6() -> Cluster {
    let mut cluster = read(TREE);
    without(&mut cluster, &name("node-6"));
    cluster
}

#[test]
fn returned_aggregator_gets_its_own_producers_back_even_after_maestro_restarts() {
    use_versions(&[LdmsVersion::Main]);
    in_each(&Variant::ALL, || {
        let mut world = converged_world(1, read(TREE));
        let owners = world.owners();
        for aggregator in ["agg-1", "agg-2"].map(name) {
            world.drain(&aggregator);
            world.run_for(20 * SECOND_US);
            world.start_maestro();
            world.run_for(10 * SECOND_US);
            world.undrain(&aggregator);
            world.run_for(30 * SECOND_US);
            assert_eq!(world.owners(), owners);
        }
        world.assert_converges();
    });
}

#[test]
fn upgrade_moves_no_advertised_producer() {
    use_versions(&[LdmsVersion::V45]);
    in_each(&Variant::ADVERTISING, || {
        let mut world = converged_world(1, read(TREE));
        world.kill(&name("agg-1"));
        world.run_for(10 * SECOND_US);
        // maestro 0.3 records no preferred aggregators for advertised producers.
        world.entries.producers.retain(|(group, _), _| group == "top");
        let owners = world.owners();
        world.start_maestro();
        world.run_for(30 * SECOND_US);
        assert_eq!(world.owners(), owners);
        world.assert_converges();
    });
}

#[test]
fn removed_aggregator_hands_over_without_loss() {
    use_versions(&[LdmsVersion::Main]);
    in_each(&Variant::ALL, || {
        let mut world = converged_world(1, read(TREE));
        let begin_us = world.now_us();
        world.configure(read(&TREE.replace("-[1-3]", "-[1-2]")));
        world.run_for(40 * SECOND_US);
        let lost = world.lost_on(&[name("top")], begin_us - 2 * SECOND_US);
        assert_eq!((lost.len(), lost.values().sum::<u64>()), (12, 0), "{lost:?}");
        world.assert_converges();
    });
}

#[test]
fn removed_node_is_no_longer_collected() {
    use_versions(&[LdmsVersion::V45]);
    in_each(&Variant::ALL, || {
        let mut world = converged_world(1, read(TREE));
        world.configure(without_node_6());
        world.run_for(20 * SECOND_US);
        let begin_us = world.now_us();
        world.start_maestro();
        world.run_for(30 * SECOND_US);
        let series = world.history.series.iter().filter(|((_, set), _)| set.starts_with("node-6/"));
        assert!(series.flat_map(|(_, times)| times).all(|time_us| *time_us < begin_us));
        assert_eq!(world.verdict().0, Verdict::Ok);
        world.assert_converges();
    });
}

#[test]
fn added_node_raises_no_alarm_at_any_interval() {
    for interval in ["1s", "60s"] {
        in_each(&Variant::ALL, || {
            let full = read(&TREE.replace("interval: 1s", &format!("interval: {interval}")));
            let mut world = World::new(1, LdmsVersion::V45, full.clone());
            world.toggle_sampler(&name("node-6"));
            world.start_maestro();
            let period_us = world.slowest_us();
            let watch = |world: &mut World| {
                for _ in 0..60 {
                    world.run_for(500 * MS_US + period_us / 12);
                    let (verdict, sentence) = world.verdict();
                    assert_ne!(verdict, Verdict::Critical, "after {} s: {sentence}", world.seconds());
                }
                assert_eq!(world.verdict().0, Verdict::Ok);
            };
            watch(&mut world);
            world.configure(full);
            watch(&mut world);
            world.start_maestro();
            watch(&mut world);
            assert_eq!(world.history.warnings(), [""; 0]);
            world.skip_convergence_check();
        });
    }
}

#[test]
fn node_that_returns_under_another_host_name_keeps_its_aggregator() {
    use_versions(&[LdmsVersion::V45]);
    in_each(&Variant::ALL, || {
        let mut world = converged_world(1, read(TREE));
        let aggregator = rows(&world)[&name("node-3")].aggregator.clone();
        world.kill(&name("node-3"));
        world.run_for(5 * SECOND_US);
        world.network.host_names.insert("h-3".to_owned(), "renamed".to_owned());
        world.update_topology();
        world.restart(&name("node-3"));
        world.run_for(40 * SECOND_US);
        assert_eq!(world.verdict().0, Verdict::Ok);
        assert_eq!(rows(&world)[&name("node-3")].aggregator, aggregator);
        world.assert_converges();
    });
}

#[test]
fn node_that_was_off_with_its_aggregator_is_soon_collected_again() {
    use_versions(&[LdmsVersion::Main]);
    // A configured producer that connects to a host without power has to wait for TCP's backoff.
    in_each(&Variant::ADVERTISING, || {
        let mut world = converged_world(1, read(TREE));
        let node = name("node-6");
        let rack = [rows(&world)[&node].aggregator.clone().unwrap(), node];
        rack.iter().for_each(|daemon| world.power_off(daemon));
        world.run_for(10 * SECOND_US);
        rack.iter().for_each(|daemon| world.power_on(daemon));
        let on_us = world.now_us();
        world.run_for(30 * SECOND_US);
        let times = &world.history.series[&("top".to_owned(), "node-6/meminfo".to_owned())];
        let first_us = times.iter().find(|time_us| **time_us > on_us).unwrap();
        // How soon maestro reaches the node depends on the phase of its attempts.
        let reached_us =
            world.history.commands_since(on_us).filter(|sent| sent.daemon == "node-6").last().unwrap().at_us;
        assert!(reached_us - on_us < 4 * SECOND_US, "{} ms", (reached_us - on_us) / MS_US);
        assert!(first_us - reached_us < 6 * SECOND_US, "{} ms", (first_us - reached_us) / MS_US);
        world.assert_converges();
    });
}

#[test]
fn hung_aggregator_that_becomes_a_sampler_is_collected_after_its_restart() {
    use_versions(&[LdmsVersion::V45]);
    in_each(&Variant::ALL, || {
        let mut world = converged_world(1, read(TREE));
        world.hang(&name("agg-3"));
        world.run_for(20 * SECOND_US);
        let yaml = TREE.replace(r#"{ daemons: "agg-[1-3]", peers"#, r#"{ daemons: "agg-[1-2]", peers"#);
        world
            .configure(read(&yaml.replace("loadavg ] } ]", "loadavg ] }, { daemons: agg-3, plugins: [ meminfo ] } ]")));
        world.run_for(10 * SECOND_US);
        world.kill(&name("agg-3"));
        world.restart(&name("agg-3"));
        world.run_for(20 * SECOND_US);
        assert!(world.history.series.contains_key(&("top".to_owned(), "agg-3/meminfo".to_owned())));
        assert_eq!(world.verdict().0, Verdict::Ok);
        world.skip_convergence_check();
    });
}

#[test]
fn advertising_samplers_are_balanced_by_data_rate() {
    in_each(&Variant::ADVERTISING, || {
        let heavy = "[ { daemons: \"node-[1-2]\", plugins: [ meminfo, loadavg, fast ] }, { daemons: \"node-[3-6]\",";
        let yaml = TREE.replace(r#"[ { daemons: "node-[1-6]","#, heavy);
        let yaml = yaml.replace("  csv:", "  fast: { name: vmstat, interval: 100ms }\n  csv:");
        let mut world = World::new(1, LdmsVersion::V45, read(&yaml));
        world.settings.rebalance = Rebalance::Sets;
        world.start_maestro();
        world.run_for(90 * SECOND_US);
        let status = world.status();
        let group = status.groups.iter().find(|group| group.name == "agg-[1-3]").unwrap();
        assert!(group.aggregators.iter().all(|each| each.load_bytes_per_s > Some(0.0)), "{:?}", group.aggregators);
        let rows = rows(&world);
        assert_ne!(rows[&name("node-1")].aggregator, rows[&name("node-2")].aggregator, "both are heavy");
        world.assert_converges();
    });
}

#[test]
fn sampler_of_4_4_is_collected_by_later_versions_or_reported_as_incompatible() {
    use_versions(&[LdmsVersion::Main]);
    in_each(&Variant::ALL[..3], || {
        let mut world = converged_world(1, read(TREE));
        world.kill(&name("node-6"));
        world.network.versions.insert("h-6".to_owned(), LdmsVersion::V44);
        world.restart(&name("node-6"));
        world.run_for(60 * SECOND_US);
        let is_advertising = Variant::ADVERTISING.contains(&world.variant);
        let incompatible = is_advertising.then(|| problem(AdvertisingIncompatible::CODE, "LDMS 4.4", "node-6"));
        assert_eq!(problems(&world), Vec::from_iter(incompatible));
        assert_eq!(world.verdict().0 == Verdict::Ok, !is_advertising);
        world.skip_convergence_check();
    });
}

#[test]
fn upgraded_sampler_moves_to_an_aggregator_of_its_own_version() {
    in_each(&Variant::ADVERTISING, || {
        let mut world = World::new(1, LdmsVersion::V44, read(TREE));
        let upgrade = |world: &mut World, daemon: &str| {
            world.kill(&name(daemon));
            world.network.versions.insert(world.host(&name(daemon)).to_owned(), LdmsVersion::V45);
            world.restart(&name(daemon));
        };
        upgrade(&mut world, "agg-3");
        world.start_maestro();
        world.run_for(30 * SECOND_US);
        upgrade(&mut world, "node-1");
        world.run_for(20 * SECOND_US);
        let begin_us = world.now_us();
        world.run_for(20 * SECOND_US);
        assert_eq!(rows(&world)[&name("node-1")].aggregator, Some(name("agg-3")));
        assert_eq!(world.samples_missing(begin_us), [""; 0]);
        world.skip_convergence_check();
    });
}

#[test]
fn start_restarts_no_advertiser_that_is_about_to_connect() {
    in_each(&Variant::ADVERTISING, || {
        let mut world = World::new(1, LdmsVersion::V45, read(&TREE.replace("reconnect: 1s", "reconnect: 20s")));
        // maestro learns of the listeners only after it has started the advertisers.
        for aggregator in ["agg-1", "agg-2", "agg-3"] {
            world.slow_down(&name(aggregator), 10 * MS_US);
        }
        world.start_maestro();
        world.run_for(15 * SECOND_US);

        world.assert_spread("agg-[1-3]", &[4; 3]);
        let stops = world.history.commands_since(0).filter(|sent| sent.command.verb == Verb::AdvertiserStop);
        assert_eq!(stops.count(), 0);
        world.assert_converges();
    });
}

#[test]
fn advertiser_that_an_adopted_updater_does_not_match_is_pulled_within_seconds() {
    in_each(&[Variant::Aliased], || {
        // With this expression, the samplers stay under `peers`.
        let narrow = TREE.replace("200ms", "200ms, producers: [ { regex: '-[1-5]' } ]");
        let mut world = World::new(1, LdmsVersion::V45, read(&narrow));
        // Without a checkpoint, the producers of the earlier configuration stay.
        world.history.expected_findings = LEFTOVERS.into();
        world.skip_convergence_check();
        world.start_maestro();
        world.run_for(15 * SECOND_US);
        world.stop_maestro();
        world.entries = CheckpointEntries::default();
        world.configure(read(TREE));

        world.start_maestro();
        world.run_for(15 * SECOND_US);

        assert!(world.sets_on(&name("top")).contains("node-6/meminfo"));
    });
}
