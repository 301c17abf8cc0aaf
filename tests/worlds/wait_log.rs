//! The debug log says what a change or a handover waits for.

use std::io::Write;
use std::sync::{Arc, Mutex};

use maestro::ldmsd::Verb;
use maestro::simulation::daemon::LdmsVersion;
use maestro::simulation::testbed::with_subscriber;

use crate::harness::clusters::{TREE, read};
use crate::harness::scenarios::{converged_world, name};
use crate::harness::variants::{Variant, as_written, use_variants, use_versions};
use crate::harness::world::{SECOND_US, World};

#[derive(Clone, Default)]
struct Log(Arc<Mutex<Vec<u8>>>);

impl Write for Log {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.lock().unwrap().write(bytes)
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

/// Returns the debug log of `act`, and of the following seconds.
fn log_of(world: &mut World, seconds: u64, act: impl FnOnce(&mut World)) -> String {
    let log = Log::default();
    let writer = log.clone();
    let subscriber =
        tracing_subscriber::fmt().with_max_level(tracing::Level::DEBUG).with_writer(move || writer.clone());
    with_subscriber(subscriber.finish(), || {
        act(world);
        world.run_for(seconds * SECOND_US);
    });
    String::from_utf8(log.0.lock().unwrap().clone()).unwrap()
}

#[test]
fn each_reason_is_logged_once_while_it_lasts() {
    use_versions(&[LdmsVersion::V45]);
    as_written("the messages name the producers");
    let (mut world, aggregator) = (converged_world(1, read(TREE)), name("agg-1"));
    world.pause_daemons(Some(&name("top")));
    let log = log_of(&mut world, 20, |world| world.drain(&aggregator));
    assert_eq!(log.matches("a handover from agg-1 waits for `maestro_ctrl resume`").count(), 1, "{log}");

    world.refuse(&aggregator, Verb::PrdcrStop);
    let log = log_of(&mut world, 30, World::end_pauses);
    let attempts = log.matches("changing agg-1").count();
    let lines =
        log.lines().filter(|line| line.contains("agg-1: stop of producer node-") && line.ends_with("for its retry"));
    assert!(attempts > 2 && (attempts / 2..=attempts).contains(&lines.count()), "{log}");
    world.assert_converges();
}

#[test]
fn log_has_a_statement_that_another_thread_has_reached_first() {
    use_variants(&[Variant::Peers]);
    use_versions(&[LdmsVersion::V45]);
    let statement = || tracing::debug!("a shared statement");
    let mut world = converged_world(1, read(TREE));
    let log = log_of(&mut world, 0, |_| {
        std::thread::spawn(statement).join().unwrap();
        statement();
    });
    assert_eq!(log.matches("a shared statement").count(), 1, "{log}");
    world.skip_convergence_check();
}
