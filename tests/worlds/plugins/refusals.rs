//! A refusal is reported with its real cause.

use std::assert_matches;

use maestro::ldmsd::{Command, Verb};
use maestro::report::catalog::daemon_settings::{CommandRejected, DaemonBusy};
use maestro::report::status::Verdict;
use maestro::simulation::daemon::{Conditions, LdmsVersion};

use crate::harness::clusters::{TREE, read};
use crate::harness::problems::{problem, problems};
use crate::harness::scenarios::{name, running_world, sent};
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{SECOND_US, World};

fn busy() -> Conditions {
    Conditions { is_busy: true, ..Conditions::default() }
}

#[test]
fn daemon_that_is_busy_while_it_starts_raises_no_warning() {
    use_variants(&[Variant::Peers]);
    for version in LdmsVersion::ALL {
        let mut world = running_world(version, TREE);
        let node = name("node-2");
        world.kill(&node);
        world.restart(&node);
        world.set_conditions(&node, busy());
        let begin_us = world.now_us();
        world.run_for(8 * SECOND_US);
        world.set_conditions(&node, Conditions::default());
        world.run_for(5 * SECOND_US);
        assert_eq!(world.plugins_on(&node).len(), 2, "{version:?}");

        world.run_for(30 * SECOND_US);
        let events = world.history.events.iter().filter(|(at_us, _)| *at_us >= begin_us);
        let codes: Vec<&str> = events.map(|(_, event)| event.code.as_str()).collect();
        let is_false =
            |code: &&str| ["COMMAND_", "PLUGIN_", "EXTERNAL_", "DAEMON_BUSY"].iter().any(|kind| code.starts_with(kind));
        assert!(!codes.iter().any(is_false), "{version:?}: {codes:?}");
        world.assert_converges();
    }
}

#[test]
fn daemon_that_stays_busy_is_reported_and_gets_no_commands() {
    use_variants(&[Variant::Advertise]);
    let mut world = World::new(1, LdmsVersion::V45, read(TREE));
    let aggregator = name("agg-2");
    world.set_conditions(&aggregator, busy());
    world.start_maestro();
    world.run_for(20 * SECOND_US);
    assert_eq!(problems(&world), [problem(DaemonBusy::CODE, "", "agg-2")]);
    assert_eq!(world.status().refusals, []);
    assert_eq!(world.history.commands_since(0).filter(|sent| sent.daemon == aggregator).count(), 0);

    world.set_conditions(&aggregator, Conditions::default());
    world.run_for(40 * SECOND_US);
    assert_eq!(problems(&world), []);
    world.assert_spread("agg-[1-3]", &[4; 3]);
    world.history.excuse_findings(&DaemonBusy::CODE);
    world.assert_converges();
}

#[test]
fn sampler_without_set_memory_is_not_taken_for_one_without_the_device() {
    use_variants(&[Variant::Peers]);
    let mut world = World::new(1, LdmsVersion::V45, read(TREE));
    world.set_conditions(&name("node-2"), Conditions { set_memory_bytes: Some(2_000), ..Conditions::default() });
    world.start_maestro();
    world.run_for(90 * SECOND_US);
    assert_eq!((problems(&world), world.verdict().0), (vec![], Verdict::Critical));
    let rejections = world.history.reported::<CommandRejected>();
    assert_matches!(rejections[..], [rejection] if rejection.reply.code() == Some(12));
    world.skip_convergence_check();
}

#[test]
fn daemon_of_4_4_that_restarts_from_a_newer_file_keeps_its_plugin() {
    use_variants(&[Variant::Sets]);
    let mut world = running_world(LdmsVersion::V44, TREE);
    let node = name("node-2");
    world.kill(&node);
    world.configure(read(&TREE.replace("{ schema: loadavg }", "{ schema: loadavg, job_set: jobs }")));
    world.run_for(10 * SECOND_US);
    world.restart(&node);
    let options = "config name=loadavg producer=node-2 instance=node-2/loadavg schema=loadavg job_set=jobs";
    for line in ["load name=loadavg", options, "start name=loadavg interval=1000000 offset=0"] {
        world.meddle(&node, &Command::from_words(line.split(' ')).unwrap());
    }
    world.set_conditions(&node, busy());
    let begin_us = world.now_us();
    world.run_for(8 * SECOND_US);
    world.set_conditions(&node, Conditions::default());
    world.run_for(20 * SECOND_US);
    assert_eq!(sent(&world, begin_us, Verb::Term), [].into());
    world.assert_converges();
}
