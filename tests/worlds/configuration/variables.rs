//! Objects with variables. ldmsd reports their values expanded, which is no reason to re-create them.

use maestro::ldmsd::{Attribute, Command, Verb};
use maestro::report::catalog::daemon_settings::VariableAwaited;
use maestro::report::catalog::metric_sets::NotVerified;
use maestro::report::status::Verdict;
use maestro::simulation::daemon::LdmsVersion;

use crate::harness::clusters::{TREE, edited, read};
use crate::harness::problems::{problem, problems};
use crate::harness::scenarios::name;
use crate::harness::variants::{Variant, as_written, use_variants};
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
    use_variants(&[Variant::Peers]);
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
            assert_eq!(world.sets_on(&name("top")).iter().filter(|set| set.ends_with("meminfo")).count(), 6, "{new}");
            assert_eq!(world.verdict().0, Verdict::Ok, "{new}");

            world.configure(read(&yaml.replace("${A}", "${B}")));
            world.run_for(10 * SECOND_US);
            assert_eq!(additions(&world, begin_us), 1, "{new}");
            world.skip_convergence_check();
        }
    }
}

#[test]
fn no_kind_of_object_is_compared_as_written() {
    as_written("it has both peers and advertisers");
    let yaml = r#"
daemons:
  - { names: "node-[1-2]", hosts: "h-[1-2]", endpoints: [ { ports: 411, maestro_comm: true } ],
      environment: { EVERY: "[1-2]s", AGAIN: 2s } }
  - { names: agg, hosts: a, endpoints: [ { names: agg, ports: 411, maestro_comm: true } ],
      environment: { AGAIN: 2s, HOSTS: h-, NET: 0.0.0.0/0, FLUSH: 5s } }
aggregators:
  - daemons: agg
    peers: [ { daemons: node-1, reconnect: "${AGAIN}", updaters: [ { interval: 1s } ] } ]
    prdcr_listen: [ { name: named, regex: "${HOSTS}" }, { name: near, ip: "${NET}" } ]
samplers:
  - { daemons: node-1, plugins: [ meminfo ] }
  - { daemons: node-2, plugins: [ meminfo ], advertise: { to: agg, reconnect: "${AGAIN}" } }
plugins: { meminfo: { interval: "${EVERY}" }, store_csv: { config: { path: /data } } }
stores: { memory: { daemons: agg, plugin: store_csv, container: all, schema: meminfo, flush: "${FLUSH}" } }
"#;
    let mut world = World::new(1, LdmsVersion::V45, read(yaml));
    world.skip_convergence_check();
    world.start_maestro();
    world.run_for(30 * SECOND_US);
    let begin_us = world.now_us();
    world.run_for(90 * SECOND_US);
    assert_eq!(world.sent_since(begin_us), [""; 0]);

    world.configure(read(&yaml.replace("[1-2]s", "[2-3]s").replace("FLUSH: 5s", "FLUSH: 9s")));
    world.run_for(90 * SECOND_US);
    let count = |verb| world.history.commands_since(begin_us).filter(|sent| sent.command.verb == verb).count();
    assert_eq!([Verb::Start, Verb::StrgpAdd].map(count), [2, 1], "the new values take effect");
}

#[test]
fn store_waits_for_a_refused_variable_only_if_it_uses_it() {
    use_variants(&[Variant::Peers]);
    for (path, is_used) in [("'${DATA}/csv'", true), ("/data", false)] {
        let environment = ("{ names: top, ", "{ names: top, environment: { DATA: /data }, ");
        let yaml = edited(TREE, &[environment, ("path: /data", &format!("path: {path}"))]);
        let mut world = World::new(1, LdmsVersion::V45, read(&yaml));
        world.refuse(&name("top"), Verb::Env);
        world.start_maestro();
        world.run_for(90 * SECOND_US);
        let is_configured = world.sent_since(0).iter().any(|sent| sent.contains("config name=csv"));
        assert_eq!([is_configured, !world.history.rows.is_empty()], [!is_used; 2], "{path}");
        assert_eq!(problems(&world).contains(&problem(VariableAwaited::CODE, "variable DATA", "top")), is_used);
        assert_eq!(world.verdict().0 == Verdict::Critical, is_used);
        assert_eq!(world.sets_on(&name("top")).len(), 12);

        world.accept(&name("top"));
        world.run_for(120 * SECOND_US);
        assert_eq!((world.history.rows.len(), problems(&world)), (6, vec![]));
        world.skip_convergence_check();
    }
}

#[test]
fn daemon_that_refuses_env_has_the_variables_of_its_running_plugins() {
    use_variants(&[Variant::Peers]);
    let yaml =
        edited(TREE, &[("hosts: \"h-[1-6]\", ", "hosts: \"h-[1-6]\", environment: { LDMS_COMPONENT_ID: 42 }, ")]);
    let mut world = World::new(1, LdmsVersion::V45, read(&yaml));
    let node = name("node-1");
    for line in [
        "env LDMS_COMPONENT_ID=42",
        "load name=meminfo plugin=meminfo",
        "config name=meminfo producer=node-1 instance=node-1/meminfo schema=meminfo component_id=42",
        "start name=meminfo interval=1000000 offset=0",
    ] {
        world.meddle(&node, &Command::from_words(line.split(' ')).unwrap());
    }
    for node in ["node-1", "node-2"] {
        world.refuse(&name(node), Verb::Env);
    }
    world.start_maestro();
    world.run_for(60 * SECOND_US);
    assert_eq!([&node, &name("node-2")].map(|node| world.plugins_on(node).len()), [2, 0]);
    world.skip_convergence_check();
}
