//! Checks beyond the random worlds: the work that jobs cause, and reports that leave the result unchanged.

use maestro::controller::Rebalance;
use maestro::ldmsd::{LdmsVersion, Verb};
use maestro::report::catalog::events::daemons::FileColumnsChanged;
use maestro::report::catalog::metric_sets::NotVerified;
use maestro::report::status::Verdict;
use maestro::simulation::daemon::Conditions;

use super::changes::Change;
use super::site::{Site, YAML, nodes};
use crate::harness::clusters::{TREE, read};
use crate::harness::scenarios::name;
use crate::harness::variants::{Variant, in_each, use_variants};
use crate::harness::world::MS_US;

fn running(yaml: &str) -> Site {
    let mut site = Site::new(1, LdmsVersion::V45, yaml);
    site.world.start_maestro();
    site.run(40);
    site
}

#[test]
fn jobs_cause_no_events_no_writes_and_no_moves() {
    use_variants(&[Variant::Sets]);
    let mut site = Site::new(1, LdmsVersion::V45, YAML);
    site.world.settings.rebalance = Rebalance::Sets;
    site.world.start_instances(3);
    site.run(200);
    let (events, publications) = (site.world.history.events.len(), site.world.history.publications);
    let (owners, sets) = (site.world.owners(), site.taken.len());

    site.run(120);

    assert!(site.taken.len() > sets + 20, "too few jobs have run");
    assert_eq!(site.world.history.events[events..].iter().map(|(_, event)| event.line()).collect::<Vec<_>>(), [""; 0]);
    assert_eq!(site.world.history.publications, publications);
    assert_eq!(site.world.owners(), owners);
}

#[test]
fn sampler_that_was_split_earlier_delivers_its_jobs_and_forgets_them() {
    in_each(&[Variant::Sets], || {
        let mut site = running(&YAML.replace("\"node-[1-6]\", plugins", "\"node-[5-6]\", plugins"));
        assert!(site.world.owners().keys().any(|(_, producer)| producer.starts_with("node-1-ep~")));
        site.world.configure(read(YAML));
        site.run(200);
        site.is_scheduling = false;
        site.end_job(&name("node-1"));
        site.run(5);
        site.start_job(&name("node-1"), 4);
        site.run(30);

        assert_eq!(site.untruths(), []);
        assert_eq!(site.world.verdict().0, Verdict::Ok);
        let updaters = ["agg-1", "agg-2", "agg-3"]
            .map(|aggregator| site.world.query(&name(aggregator), Verb::UpdtrMatchList).unwrap());
        assert!((1..=4).contains(&updaters.concat().matches("linux_proc_sampler/").count()), "{updaters:?}");
    });
}

#[test]
fn node_without_sets_does_not_hide_the_loss_of_the_others() {
    use_variants(&[Variant::Sets]);
    let mut site = Site::new(1, LdmsVersion::V45, &YAML.replace("\"node-[1-6]\", plugins", "node-6, plugins"));
    let refusing_plugins = ["meminfo", "loadavg", "vmstat"].map(str::to_owned).into();
    site.world.set_conditions(&name("node-3"), Conditions { refusing_plugins, ..Conditions::default() });
    site.world.start_maestro();
    site.run(40);
    let since_us = site.world.now_us();
    site.apply(Change::Outage("agg-1,agg-2,agg-3"));
    // Without sets, a producer of an unknown host name cannot be identified, and is awaited for a minute.
    site.run(if site.world.variant == Variant::Aliased { 70 } else { 20 });
    assert_eq!(site.misreported_loss(since_us, 1), None);
}

#[test]
fn policy_that_only_a_future_job_can_match_is_not_verified_for_those_nodes() {
    use_variants(&[Variant::Sets]);
    let yaml = YAML.replace("\"node-[1-6]\", plugins", "node-6, plugins").replace("schema: progress, ", "");
    let mut site = running(&(yaml + "  solver: { schema: solver, daemons: top, plugin: csv, container: all }\n"));
    let reported = site.world.history.reported::<NotVerified>();
    assert_eq!(
        reported.iter().map(|each| (&*each.subject, each.samplers.folded())).collect::<Vec<_>>(),
        [("storage policy solver", "node-6".to_owned())]
    );
    assert_eq!(site.world.verdict().0, Verdict::Ok);
}

#[test]
fn edit_that_changes_the_columns_of_a_file_is_logged_with_the_old_ones() {
    use_variants(&[Variant::Aliased]);
    let mut site = running(YAML);
    site.apply(Change::Outage("top"));
    site.run(20);
    assert_eq!(site.world.history.count::<FileColumnsChanged>(), 0);

    site.apply(Change::Edit("memory: { schema: memory,", "memory: { metrics: [ metric_4 ], schema: memory,"));
    site.run(30);

    let [changed] = site.world.history.reported::<FileColumnsChanged>()[..] else { panic!("expected one event") };
    assert_eq!((&*changed.path, &*changed.previous[3]), ("/data/all/memory", "metric_3"));
    assert_eq!(site.untruths(), []);
}

#[test]
fn starting_cluster_is_not_called_collected_before_a_row_is_stored() {
    in_each(&Variant::ALL, || {
        let Site { mut world, .. } = Site::new(1, LdmsVersion::V45, TREE);
        nodes().for_each(|node| world.slow_down(&node, 500 * MS_US));
        world.start_maestro();
        while world.network.rows.is_empty() {
            let (verdict, sentence) = world.verdict();
            assert!(verdict != Verdict::Critical && !sentence.starts_with("All"), "{}: {sentence}", world.seconds());
            world.run_for(50 * MS_US);
        }
    });
}
