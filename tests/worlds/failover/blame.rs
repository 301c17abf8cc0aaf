//! The status of a blocked path names the party at fault, and counts from the start of the fault.

use std::assert_matches;

use maestro::report::catalog::collection::DataPathBlocked;
use maestro::report::status::Uncollected;
use maestro::simulation::daemon::Conditions;

use super::blocked_paths::{CUT, SITE, UNPLUGGED, settled, warnings};
use crate::harness::replay::split_file;
use crate::harness::scenario_text::from_text;
use crate::harness::scenarios::name;
use crate::harness::shape::names;
use crate::harness::stored;
use crate::harness::timeline::Timeline;
use crate::harness::variants::Variant;
use crate::harness::waiting_commands::Progress;
use crate::harness::world::{MS_US, SECOND_US, World};

fn uncollected(world: &World) -> Vec<Uncollected> {
    world.status().groups.into_iter().filter(|group| group.level == 1).flat_map(|group| group.uncollected).collect()
}

#[test]
fn node_that_no_member_reaches_is_missing_since_its_cut_and_gets_advice_about_its_link() {
    for variant in [Variant::Peers, Variant::Advertise] {
        let mut world = settled(variant);
        world.run_for(300 * SECOND_US);
        let cut_ms = world.now_us() / MS_US;
        world.inject(UNPLUGGED, &[name("node-1")]);
        world.run_for(40 * SECOND_US);
        for second in 40..400 {
            let [entry] = &uncollected(&world)[..] else { panic!("{variant:?}, {second} s") };
            assert!(entry.since_ms.abs_diff(cut_ms) <= 10_000, "{variant:?}, {second} s: {entry:?}");
            assert!(second < 75 || entry.cause.contains("data link"), "{variant:?}, {second} s: {}", entry.cause);
            world.run_for(SECOND_US);
        }
        world.skip_convergence_check();
    }
}

#[test]
fn aggregators_that_reach_no_node_get_advice_about_their_own_network() {
    let mut world = settled(Variant::Peers);
    for member in names("agg", SITE.aggregators) {
        world.inject(CUT, &[vec![member], names("node", SITE.nodes)].concat());
    }
    for _ in 0..4 {
        world.run_for(82 * SECOND_US);
        let causes = Vec::from_iter(uncollected(&world).into_iter().map(|entry| entry.cause));
        assert!(!causes.is_empty() && causes.iter().all(|cause| cause.contains("aggregator's network")), "{causes:?}");
    }
    world.skip_convergence_check();
}

#[test]
fn outage_of_an_advertisers_link_gets_no_aggregator_blamed() {
    let file = stored::read("open/return_of_an_advertisers_link_blames_no_aggregator.yaml");
    let mut world = from_text::<Timeline>(split_file(&file).1).play(|_| {});
    assert_eq!(world.history.raised::<DataPathBlocked>().len(), 0);
    // `open_scenarios` judges the rest.
    let _ = world.end();
}

#[test]
fn aggregator_that_an_advertiser_cannot_reach_after_its_outage_is_named() {
    for has_route in [false, true] {
        let (mut world, node) = (settled(Variant::Advertise), [name("node-1")]);
        world.inject(UNPLUGGED, &node);
        world.run_for(65 * SECOND_US);
        if has_route {
            world.set_conditions(&name("agg-1"), Conditions { loses_large_responses: true, ..Conditions::default() });
        } else {
            world.inject(CUT, &["agg-1", "node-1"].map(name));
        }
        world.revert(UNPLUGGED, &node);
        world.run_for(200 * SECOND_US);
        let named = warnings(&mut world);
        assert_matches!(&named[..], [only] if only.starts_with("agg-1 "), "{has_route}: {named:?}");
        world.skip_convergence_check();
    }
}

#[test]
fn undrain_waits_for_advertisers_to_connect_but_not_endlessly() {
    for is_repaired in [true, false] {
        let (mut world, on) = (settled(Variant::Advertise), ["agg-1", "node-1", "node-2"].map(name));
        world.inject(CUT, &on);
        world.run_for(500 * SECOND_US);
        if is_repaired {
            world.revert(CUT, &on);
        }
        world.request_trial(&on[0]);
        let result = (0..110).find_map(|_| {
            world.run_for(SECOND_US);
            Some(world.poll_undrain(&on[0])).filter(|progress| !matches!(progress, Progress::Waits(_)))
        });
        assert_eq!(result.map(|result| matches!(result, Progress::Succeeds(_))), Some(is_repaired));
        world.skip_convergence_check();
    }
}
