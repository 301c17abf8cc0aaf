//! A clock error that can lose samples is noted for every sampler, whatever the phase of its polls.

use maestro::ldmsd::LdmsVersion;
use maestro::report::catalog::daemons::ClockInexact;

use crate::harness::clusters::{TREE, read};
use crate::harness::variants::as_written;
use crate::harness::world::{SECOND_US, World};

fn noted_daemons(world: &mut World) -> Vec<String> {
    let status = world.status();
    let notes = status.findings.iter().filter(|condition| condition.code == ClockInexact::CODE);
    notes.map(|condition| condition.daemons().folded()).collect()
}

#[test]
fn small_clock_error_is_noted_for_each_sampler_until_it_is_corrected() {
    as_written("it names the samplers");
    for (interval, error_ms) in [("1s", 300), ("1s", -300), ("5s", 400), ("5s", -400), ("5s", 60)] {
        let mut world =
            World::new(1, LdmsVersion::V45, read(&TREE.replace("interval: 1s", &format!("interval: {interval}"))));
        world.history.expected_findings.push(ClockInexact::CODE);
        world.clock_error_us = error_ms * 1_000;
        world.start_maestro();
        world.run_for(600 * SECOND_US);
        for _ in 0..10 {
            let expected: &[&str] = if error_ms.abs() > 100 { &["node-[1-6]"] } else { &[] };
            assert_eq!(noted_daemons(&mut world), expected, "{error_ms} ms at {interval}");
            world.run_for(30 * SECOND_US);
        }
        world.clock_error_us = 0;
        world.run_for(1_800 * SECOND_US);
        assert_eq!(noted_daemons(&mut world), [""; 0], "{error_ms} ms at {interval}");
        world.assert_converges();
    }
}
