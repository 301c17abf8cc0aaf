//! Tests how a restarted maestro uses the checkpoint of the previous run.

use std::collections::{BTreeMap, BTreeSet};

use maestro::config::model::{Cluster, PluginConfig};
use maestro::controller::{CheckpointEntries, DaemonEntry};
use maestro::desired::DaemonRecord;
use maestro::ldmsd::{Attribute, Verb};
use maestro::report::catalog::events::daemons::RemovalNeedsRestart;
use maestro::simulation::daemon::LdmsVersion;
use maestro::util::{Name, Permission};

use crate::harness::clusters::{fixture, generated, read};
use crate::harness::faults::without;
use crate::harness::world::{SECOND_US, World};

/// A world in which maestro has done its work and is gone.
fn left_alone(imitation: LdmsVersion, cluster: Cluster) -> World {
    let mut world = World::new(1, imitation, cluster);
    world.start_maestro();
    world.run_for(20 * SECOND_US);
    assert_eq!(world.faults_of_state(), [""; 0]);
    world.stop_maestro();
    world
}

/// maestro comes back, perhaps with another configuration: what it sends, as `daemon verb name`.
fn sent_at_return(world: &mut World, change: impl FnOnce(&mut Cluster)) -> BTreeSet<String> {
    let mut cluster = (*world.cluster).clone();
    change(&mut cluster);
    world.configure(cluster);
    let begin_us = world.now_us();
    world.start_maestro();
    world.run_for(20 * SECOND_US);
    assert_eq!(world.history.violations, [""; 0]);
    sent_since(world, begin_us)
}

fn sent_since(world: &World, begin_us: u64) -> BTreeSet<String> {
    let sent = world.history.commands_since(begin_us).map(|sent| {
        let subject = sent.command.get(Attribute::Name).or(sent.command.get(Attribute::Regex)).unwrap_or_default();
        format!("{} {} {subject}", sent.daemon, sent.command.verb)
    });
    sent.collect()
}

fn name(text: &str) -> Name {
    Name::from(text)
}

fn lines(lines: &[&str]) -> BTreeSet<String> {
    lines.iter().map(|line| (*line).to_owned()).collect()
}

#[test]
fn restart_resends_nothing() {
    for imitation in [LdmsVersion::Main, LdmsVersion::V45, LdmsVersion::V44] {
        for case in ["basic-current", "auth-current", "advertise-current", "streams-current"] {
            let mut world = left_alone(imitation, fixture(case));
            assert_eq!(sent_at_return(&mut world, |_| {}), lines(&[]), "{case} on {imitation:?}");
            world.assert_converges();
        }
    }
}

#[test]
fn restart_after_a_takeover_resends_nothing() {
    let mut world = World::new(1, LdmsVersion::Main, generated(12, 3, 1));
    world.start_maestro();
    world.run_for(20 * SECOND_US);
    world.kill(&name("l1-agg-2"));
    world.run_for(20 * SECOND_US);
    world.stop_maestro();
    assert_eq!(sent_at_return(&mut world, |_| {}), lines(&[]));
    world.assert_converges();
}

#[test]
fn takeover_writes_no_producers_to_the_checkpoint() {
    let mut world = World::new(1, LdmsVersion::Main, generated(12, 3, 1));
    world.start_maestro();
    world.run_for(20 * SECOND_US);
    let before = world.entries.clone();
    world.kill(&name("l1-agg-2"));
    world.run_for(20 * SECOND_US);
    assert_eq!(world.entries.producers, before.producers);
    for (daemon, DaemonEntry { mut record, .. }) in world.entries.daemons.clone() {
        record.cfg_cntr = before.daemons[&daemon].cfg_cntr;
        assert_eq!(record, before.daemons[&daemon].record, "{daemon}");
    }
    world.assert_converges();
}

fn configure_meminfo_otherwise(cluster: &mut Cluster) {
    let meminfo = cluster.plugins.get_mut(&name("meminfo1")).unwrap();
    let [PluginConfig::Attributes(attributes)] = &mut meminfo.config[..] else { panic!("attributes") };
    attributes.insert("component_id".into(), vec!["7".into()]);
}

#[test]
fn plugin_changed_while_maestro_was_down_is_the_only_one_re_created() {
    for imitation in [LdmsVersion::Main, LdmsVersion::V45] {
        let mut world = left_alone(imitation, fixture("basic-current"));
        let sent = sent_at_return(&mut world, configure_meminfo_otherwise);
        let each = |number: usize| {
            ["stop", "term", "load", "config", "start"].map(|v| format!("sampler-{number} {v} meminfo1"))
        };
        assert_eq!(sent, (1..=8).flat_map(each).collect(), "{imitation:?}");
        assert_eq!(world.faults_of_state(), [""; 0]);
        world.assert_converges();
    }
}

/// A plugin of all samplers is configured otherwise, and maestro is restarted so long after that. Says how many samplers
/// get the change.
fn reached_over_a_restart(world: &mut World, after_us: u64) -> usize {
    let begin_us = world.now_us();
    let mut cluster = (*world.cluster).clone();
    configure_meminfo_otherwise(&mut cluster);
    world.configure(cluster);
    world.run_for(after_us);
    world.stop_maestro();
    world.start_maestro();
    world.run_for(5 * SECOND_US);
    world.heal(&name("sampler-3"));
    world.run_for(40 * SECOND_US);
    sent_since(world, begin_us).iter().filter(|line| line.ends_with(" config meminfo1")).count()
}

#[test]
fn change_survives_an_immediate_exit_of_maestro() {
    let mut world = left_alone(LdmsVersion::Main, fixture("basic-current"));
    world.start_maestro();
    world.run_for(10 * SECOND_US);
    assert_eq!(reached_over_a_restart(&mut world, 1_000), 8);
    world.assert_converges();
}

#[test]
fn change_reaches_a_daemon_that_was_unreachable_across_a_restart() {
    let mut world = left_alone(LdmsVersion::Main, fixture("basic-current"));
    world.start_maestro();
    world.run_for(5 * SECOND_US);
    world.cut(&name("sampler-3"), true);
    world.run_for(5 * SECOND_US);
    assert_eq!(reached_over_a_restart(&mut world, 20 * SECOND_US), 8);
    world.assert_converges();
}

#[test]
fn store_changed_while_maestro_was_down_is_re_created_with_policies() {
    let mut world = left_alone(LdmsVersion::Main, fixture("basic-current"));
    let sent = sent_at_return(&mut world, |cluster| {
        let store = cluster.plugins.values_mut().find(|plugin| plugin.plugin == "store_csv").unwrap();
        store.config = vec![PluginConfig::Line("path=/elsewhere".into())];
    });
    assert!(sent.iter().all(|line| line.starts_with("l2-agg ")), "{sent:?}");
    let verbs: BTreeSet<&str> = sent.iter().filter_map(|line| line.split(' ').nth(1)).collect();
    let expected = ["config", "load", "strgp_add", "strgp_del", "strgp_prdcr_add", "strgp_start", "strgp_stop", "term"];
    assert_eq!(verbs, expected.into());
    assert_eq!(world.faults_of_state(), [""; 0]);
    world.assert_converges();
}

#[test]
fn auth_domain_and_environment_changes_reach_the_daemons() {
    let mut world = left_alone(LdmsVersion::Main, fixture("auth-current"));
    let sent = sent_at_return(&mut world, |cluster| {
        let domains =
            cluster.daemons.values_mut().flat_map(|daemon| &mut daemon.endpoints).map(|point| &mut point.auth);
        for domain in domains.filter(|domain| domain.name == "ovis1") {
            domain.options.insert("conf".into(), "/tmp/maestro-lab-secret/another.conf".into());
        }
        let sampler = cluster.daemons.get_mut(&name("sampler-1")).unwrap();
        sampler.environment.insert("LDMS_COMPONENT_ID".into(), "7".into());
    });
    for line in ["l1-agg-1 auth_del ovis1", "l1-agg-1 auth_add ovis1", "sampler-1 env"] {
        assert!(sent.iter().any(|sent| sent.trim_end() == line), "no {line:?} in {sent:#?}");
    }
    assert!(sent.iter().all(|line| !line.contains("naive1") && !line.contains("plugin")), "{sent:#?}");
    world.assert_converges();
}

/// Others permissions for a producer, a storage policy and an updater.
fn permit_otherwise(cluster: &mut Cluster) {
    let other = Some(Permission(0o700));
    for group in cluster.groups.values_mut() {
        if let Some(producer) = group.producers.get_mut(&name("node-3-10002")) {
            producer.perm = Some(Permission(0o700));
        }
        group.stores.get_mut(&name("csv-loadavg")).into_iter().for_each(|policy| policy.perm = other);
    }
    cluster.groups.get_mut(&name("l2-agg")).unwrap().updaters[0].perm = other;
}

/// What an edit of permissions has to send: for each object the command that adds it, and to those of an aggregator that
/// no other of them is stopped or made anew.
fn check_permissions(sent: &BTreeSet<String>) {
    for aggregator in ["l1-agg-1", "l1-agg-2", "l1-agg-3"] {
        for verb in ["prdcr_del", "prdcr_add"] {
            assert!(sent.contains(&format!("{aggregator} {verb} node-3-10002")), "{aggregator} {verb}: {sent:#?}");
        }
    }
    let of = |verb: Verb| sent.iter().filter(|line| line.split(' ').nth(1) == Some(&verb.to_string())).count();
    assert_eq!((of(Verb::PrdcrAdd), of(Verb::PrdcrStop)), (3, 1), "{sent:#?}");
    assert_eq!((of(Verb::StrgpAdd), of(Verb::StrgpDel)), (1, 1), "{sent:#?}");
    assert!(sent.contains("l2-agg strgp_add csv-loadavg"), "{sent:#?}");
    let top = |line: &&String| line.starts_with("l2-agg updtr_");
    assert_eq!(sent.iter().filter(top).filter(|line| line.contains("updtr_add ")).count(), 1, "{sent:#?}");
    assert!(!sent.iter().any(|line| line.starts_with("sampler-")), "{sent:#?}");
}

#[test]
fn permissions_changed_while_maestro_was_down_affect_only_their_objects() {
    for imitation in [LdmsVersion::Main, LdmsVersion::V44] {
        let mut world = left_alone(imitation, fixture("basic-current"));
        check_permissions(&sent_at_return(&mut world, permit_otherwise));
        assert_eq!(world.faults_of_state(), [""; 0]);
        world.stop_maestro();
        assert_eq!(sent_at_return(&mut world, |_| {}), lines(&[]), "the next one knows");
        world.assert_converges();
    }
}

#[test]
fn permission_changes_affect_only_their_objects() {
    let mut world = left_alone(LdmsVersion::Main, fixture("basic-current"));
    world.entries = CheckpointEntries::default();
    // This one has found everything as it is, and made nothing.
    assert!(!sent_at_return(&mut world, |_| {}).iter().any(|line| line.contains("_add node")));
    let begin_us = world.now_us();
    let mut cluster = (*world.cluster).clone();
    permit_otherwise(&mut cluster);
    world.configure(cluster);
    world.run_for(20 * SECOND_US);
    assert_eq!(world.history.violations, [""; 0]);
    check_permissions(&sent_since(&world, begin_us));
    assert_eq!(world.faults_of_state(), [""; 0]);
    let begin_us = world.now_us();
    world.run_for(20 * SECOND_US);
    assert_eq!(sent_since(&world, begin_us), lines(&[]));
    world.assert_converges();
}

#[test]
fn removed_variable_is_reported_and_added_variable_is_sent() {
    let edited = |variables: &[(&str, &str)]| {
        let mut cluster = fixture("basic-current");
        let sampler = cluster.daemons.get_mut(&name("sampler-1")).unwrap();
        sampler.environment = variables.iter().map(|(key, value)| ((*key).into(), (*value).into())).collect();
        cluster
    };
    let mut world = left_alone(LdmsVersion::Main, edited(&[("A", "1"), ("B", "2")]));
    let sent = sent_at_return(&mut world, |cluster| *cluster = edited(&[("B", "2"), ("C", "3")]));
    assert_eq!(sent, lines(&["sampler-1 env "]));
    let removal = world.history.reported::<RemovalNeedsRestart>();
    let [RemovalNeedsRestart { daemon, subject }] = removal[..] else { panic!("{removal:?}") };
    assert_eq!((daemon.as_str(), subject.as_str()), ("sampler-1", "environment variable A"));
    world.run_for(100 * SECOND_US);
    world.kill(&name("sampler-1"));
    world.run_for(SECOND_US);
    world.restart(&name("sampler-1"));
    world.run_for(20 * SECOND_US);
    assert_eq!(world.history.count::<RemovalNeedsRestart>(), 1);
    world.stop_maestro();
    sent_at_return(&mut world, |_| {});
    assert_eq!(world.history.count::<RemovalNeedsRestart>(), 1, "it has restarted without the variable");
    world.assert_converges();
}

#[test]
fn objects_removed_while_maestro_was_down_are_pruned() {
    let mut world = left_alone(LdmsVersion::Main, fixture("basic-current"));
    let sent = sent_at_return(&mut world, |cluster| {
        without(cluster, &name("sampler-3"));
        for group in cluster.samplers.values_mut() {
            group.plugins.retain(|plugin| *plugin != name("loadavg1"));
        }
        cluster.groups.get_mut(&name("l2-agg")).unwrap().stores.remove(&name("csv-loadavg"));
    });
    assert_eq!(world.faults_of_state(), [""; 0]);
    for aggregator in ["l1-agg-1", "l1-agg-2", "l1-agg-3"] {
        assert_eq!(world.producers_on(&name(aggregator)).len(), 7, "{aggregator}");
        assert!(sent.contains(&format!("{aggregator} prdcr_del node-3-10002")), "{sent:?}");
    }
    assert_eq!(world.plugins_on(&name("sampler-1")), ["meminfo1"]);
    assert!(sent.contains("l2-agg strgp_del csv-loadavg"), "{sent:?}");
    assert!(!sent.iter().any(|line| line.starts_with("sampler-") && line.contains("meminfo1")), "{sent:?}");
    // The next one has nothing to do, and nothing is kept of what is gone.
    world.stop_maestro();
    assert_eq!(sent_at_return(&mut world, |_| {}), lines(&[]));
    let noted = format!("{:?}", world.entries);
    for gone in ["sampler-3", "node-3-10002", "csv-loadavg"] {
        assert!(!noted.contains(gone), "{gone} in {noted}");
    }
    world.assert_converges();
}

#[test]
fn aggregator_that_was_down_is_pruned_when_it_returns() {
    // Its process goes on, cut off from maestro, over two restarts.
    let mut world = left_alone(LdmsVersion::Main, fixture("basic-current"));
    let away = name("l1-agg-2");
    world.cut(&away, true);
    let mut cluster = (*world.cluster).clone();
    without(&mut cluster, &name("sampler-3"));
    world.configure(cluster);
    world.start_maestro();
    world.run_for(20 * SECOND_US);
    world.stop_maestro();
    world.start_maestro();
    world.run_for(5 * SECOND_US);
    assert_eq!(world.producers_on(&away).len(), 8);
    world.heal(&away);
    world.run_for(30 * SECOND_US);
    assert_eq!(world.producers_on(&away).len(), 7);
    assert_eq!(world.faults_of_state(), [""; 0]);
    world.assert_converges();
}

#[test]
fn group_removed_while_maestro_was_down_leaves_its_aggregators_empty() {
    let mut world = left_alone(LdmsVersion::Main, fixture("three-levels-current"));
    sent_at_return(&mut world, |cluster| {
        cluster.groups.remove(&name("l3-agg"));
    });
    assert_eq!(world.faults_of_state(), [""; 0]);
    let top = name("l3-agg");
    assert_eq!(world.producers_on(&top).len(), 0);
    assert_eq!(world.plugins_on(&top), [""; 0]);
    assert!(world.entries.producers.keys().all(|(group, _)| *group != top), "{:?}", world.entries.producers);
    world.assert_converges();
}

#[test]
fn advertisers_and_listeners_removed_while_maestro_was_down_are_stopped() {
    let mut world = left_alone(LdmsVersion::Main, fixture("advertise-current"));
    let sent = sent_at_return(&mut world, |cluster| {
        for group in cluster.samplers.values_mut() {
            group.advertisers.clear();
        }
        for group in cluster.groups.values_mut() {
            group.listeners.clear();
        }
    });
    let of = |verb: Verb| sent.iter().filter(|line| line.split(' ').nth(1) == Some(&verb.to_string())).count();
    assert!(of(Verb::AdvertiserStop) > 0 && of(Verb::PrdcrListenStop) == 3, "{sent:?}");
    // What came by itself stays on the aggregators.
    world.skip_convergence_check();
}

#[test]
fn daemon_restarted_while_maestro_was_down_is_reconfigured() {
    for imitation in [LdmsVersion::Main, LdmsVersion::V44] {
        let mut world = left_alone(imitation, fixture("basic-current"));
        for restarted in ["sampler-2", "l2-agg"] {
            world.kill(&name(restarted));
            world.restart(&name(restarted));
        }
        let sent = sent_at_return(&mut world, |_| {});
        let (top, sampler): (Vec<&str>, Vec<&str>) =
            sent.iter().map(String::as_str).partition(|line| line.starts_with("l2-agg "));
        assert!(sampler.iter().all(|line| line.starts_with("sampler-2 ")), "{sent:?}");
        assert!(sampler.iter().any(|line| line.contains(" config ")), "{sent:?}");
        // What no daemon shows as well.
        assert!(top.contains(&"l2-agg auth_add none"), "{sent:?}");
        assert_eq!(world.faults_of_state(), [""; 0]);
        world.assert_converges();
    }
}

#[test]
fn sampler_stopped_while_maestro_was_down_is_started() {
    let mut world = left_alone(LdmsVersion::Main, fixture("basic-current"));
    let stop = maestro::ldmsd::Command::new(Verb::Stop).with(Attribute::Name, "meminfo1");
    world.meddle(&name("sampler-2"), &stop);
    let sent = sent_at_return(&mut world, |_| {});
    assert!(
        sent.contains("sampler-2 start meminfo1") && sent.iter().all(|line| line.starts_with("sampler-2 ")),
        "{sent:?}"
    );
    world.assert_converges();
}

#[test]
fn lost_checkpoint_costs_only_redundant_commands() {
    let mut world = left_alone(LdmsVersion::Main, fixture("basic-current"));
    world.entries = CheckpointEntries::default();
    let sent = sent_at_return(&mut world, |_| {});
    let is_harmless = |line: &String| [" auth_add ", " start ", " config csv1"].iter().any(|verb| line.contains(verb));
    assert!(!sent.is_empty() && sent.iter().all(is_harmless), "{sent:?}");
    assert_eq!(world.faults_of_state(), [""; 0]);
    world.assert_converges();
}

/// What releases have noted of `checkpoints/cluster.yaml`, as it was in etcd.
const NOTED: [(&str, &str); 2] = [
    ("8abc112", include_str!("../../fixtures/checkpoints/8abc112.json")),
    ("d606c81", include_str!("../../fixtures/checkpoints/d606c81.json")),
];

/// A world in which a former release has done the same work and is gone.
fn left_by(noted: &str) -> World {
    let mut world = left_alone(LdmsVersion::Main, read(include_str!("../../fixtures/checkpoints/cluster.yaml")));
    let here = std::mem::take(&mut world.entries);
    for (key, value) in serde_json::from_str::<BTreeMap<String, serde_json::Value>>(noted).unwrap() {
        match *key.split('/').collect::<Vec<&str>>() {
            ["daemons", daemon] => {
                let mut entry: DaemonEntry = serde_json::from_value(value).unwrap();
                // It was another run of the daemon.
                let DaemonRecord { pid, cfg_cntr, .. } = here.daemons[&name(daemon)].record;
                entry.record = DaemonRecord { pid, cfg_cntr, ..entry.record };
                world.entries.daemons.insert(name(daemon), entry);
            }
            ["producers", group, part] => {
                let belonging = serde_json::from_value(value).unwrap();
                world.entries.producers.insert((name(group), part.parse().unwrap()), belonging);
            }
            _ => panic!("{key} is no entry of a checkpoint"),
        }
    }
    world
}

#[test]
fn first_run_after_an_upgrade_only_prunes_removed_objects() {
    for (release, noted) in NOTED {
        let mut world = left_by(noted);
        let mut sent = sent_at_return(&mut world, |_| {});
        // What advertises itself is called after its host, which was another one then.
        sent.retain(|line| !line.contains(" prdcr_subscribe "));
        assert_eq!(sent, lines(&[]), "{release}");
        world.assert_converges();

        let mut world = left_by(noted);
        let mut sent = sent_at_return(&mut world, |cluster| {
            cluster.groups.get_mut(&name("top")).unwrap().stores.remove(&name("load"));
            cluster
                .samplers
                .get_mut(&name("sampler-[1-3]"))
                .unwrap()
                .plugins
                .retain(|plugin| *plugin != name("loadavg"));
        });
        sent.retain(|line| !line.contains(" prdcr_subscribe "));
        let samplers = ["sampler-1", "sampler-2", "sampler-3"];
        let of_samplers = samplers.iter().flat_map(|one| ["stop", "term"].map(|verb| format!("{one} {verb} loadavg")));
        let of_top = ["strgp_stop", "strgp_del"].map(|verb| format!("top {verb} load"));
        assert_eq!(sent, of_samplers.chain(of_top).collect(), "{release}");
        world.assert_converges();
    }
}
