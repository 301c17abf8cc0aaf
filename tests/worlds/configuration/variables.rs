//! ldmsd reports values with their variables expanded, which is no reason to re-create an object.

use maestro::ldmsd::{Attribute, Command, Verb};
use maestro::report::catalog::metric_sets::NotVerified;
use maestro::report::status::Verdict;
use maestro::simulation::daemon::LdmsVersion;

use crate::harness::clusters::{TREE, read};
use crate::harness::scenarios::name;
use crate::harness::variants::Variant;
use crate::harness::world::{SECOND_US, World};

/// Edits that put a variable into a storage policy or an updater of `top`.
const USES: [(&str, &str); 6] = [
    ("container: all", "container: '${A}'"),
    ("schema: meminfo }\n", "schema: '${A}' }\n"),
    ("schema: meminfo }\n", "schema: meminfo, decomposition: '/${A}/rows.json' }\n"),
    ("schema: meminfo }\n", "regex: '${A}', decomposition: /rows.json }\n"),
    ("schema: meminfo }\n", "schema: meminfo, producers: [ { regex: 'agg|${A}' } ] }\n"),
    ("offset: 400ms", "offset: 400ms, sets: [ { regex: '${A}', field: schema } ]"),
];

fn additions(world: &World, since_us: u64) -> usize {
    let sent = world.history.commands_since(since_us).filter(|sent| sent.daemon == "top");
    sent.filter(|sent| matches!(sent.command.verb, Verb::StrgpAdd | Verb::UpdtrAdd)).count()
}

#[test]
fn object_with_a_variable_is_added_once_and_follows_changes() {
    for is_in_yaml in [true, false] {
        for (old, new) in USES {
            let environment = if is_in_yaml { "environment: { A: meminfo, B: meminfo|x }, " } else { "" };
            let yaml = TREE.replace("{ names: top, ", &format!("{{ names: top, {environment}")).replace(old, new);
            let mut world = World::new(1, LdmsVersion::V45, read(&yaml));
            world.meddle(&name("top"), &Command::new(Verb::Env).with(Attribute::String, "A=meminfo B=meminfo|x"));
            world.start_maestro();
            world.run_for(20 * SECOND_US);
            let begin_us = world.now_us();
            world.run_for(60 * SECOND_US);
            let (unverified, others): (Vec<_>, Vec<_>) =
                world.status().findings.into_iter().partition(|found| found.code == NotVerified::CODE);
            assert_eq!((additions(&world, begin_us), others), (0, vec![]), "{new}");
            assert!(!new.starts_with("schema: '$") || unverified.len() == 1, "{new}");
            // See known_issues.md: one aggregator has only a share whose sets the variable excludes.
            let is_false_alarm = world.variant == Variant::Sets && new.contains("sets:");
            assert_eq!(world.sets_on(&name("top")).iter().filter(|set| set.ends_with("meminfo")).count(), 6, "{new}");
            assert_eq!(world.verdict().0, if is_false_alarm { Verdict::Critical } else { Verdict::Ok }, "{new}");

            world.configure(read(&yaml.replace("${A}", "${B}")));
            world.run_for(10 * SECOND_US);
            assert_eq!(additions(&world, begin_us), 1, "{new}");
            world.skip_convergence_check();
        }
    }
}
