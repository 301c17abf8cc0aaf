//! Tests how a restarted maestro uses the checkpoint of the previous run.

use std::collections::{BTreeMap, BTreeSet};

use maestro::config::model::{Cluster, PluginConfig};
use maestro::config_store::layout;
use maestro::controller::{CheckpointEntries, DaemonEntry};
use maestro::desired::DaemonRecord;
use maestro::ldmsd::{Attribute, Verb};
use maestro::report::catalog::daemon_settings::RemovalNeedsRestart;
use maestro::simulation::daemon::LdmsVersion;
use maestro::util::Permission;

use crate::harness::clusters::{fixture, generated, read};
use crate::harness::faults::without;
use crate::harness::scenarios::name;
use crate::harness::variants::{Variant, as_written, not_in, use_variants};
use crate::harness::world::{SECOND_US, World};

/// Returns a world in which maestro has configured all daemons and then stopped.
fn converged_without_maestro(version: LdmsVersion, cluster: Cluster) -> World {
    let mut world = World::new(1, version, cluster);
    world.start_maestro();
    world.run_for(20 * SECOND_US);
    assert_eq!(world.faults_of_state(), [""; 0]);
    world.stop_maestro();
    world
}

/// Applies `change` to the configuration and starts maestro. Returns the commands it sends, as `daemon verb name`.
fn sent_after_restart(world: &mut World, change: impl FnOnce(&mut Cluster)) -> BTreeSet<String> {
    let mut cluster = (*world.cluster).clone();
    change(&mut cluster);
    world.configure(cluster);
    let begin_us = world.now_us();
    world.start_maestro();
    world.run_for(20 * SECOND_US);
    assert_eq!(world.history.violations, []);
    subjects_sent_since(world, begin_us)
}

fn subjects_sent_since(world: &World, begin_us: u64) -> BTreeSet<String> {
    let sent = world.history.commands_since(begin_us).map(|sent| {
        let subject = sent.command.get(Attribute::Name).or(sent.command.get(Attribute::Regex)).unwrap_or_default();
        format!("{} {} {subject}", sent.daemon, sent.command.verb)
    });
    sent.collect()
}

fn lines(lines: &[&str]) -> BTreeSet<String> {
    lines.iter().map(|line| (*line).to_owned()).collect()
}

#[test]
fn restart_resends_nothing() {
    use_variants(&[Variant::Sets]);
    for version in [LdmsVersion::Main, LdmsVersion::V45, LdmsVersion::V44] {
        for case in ["basic-current", "auth-current", "advertise-current", "streams-current"] {
            let mut world = converged_without_maestro(version, fixture(case));
            assert_eq!(sent_after_restart(&mut world, |_| {}), lines(&[]), "{case} on {version:?}");
            world.assert_converges();
        }
    }
}

#[test]
fn restart_after_a_takeover_resends_nothing() {
    use_variants(&[Variant::Peers]);
    let mut world = World::new(1, LdmsVersion::Main, generated(12, 3, 1));
    world.start_maestro();
    world.run_for(20 * SECOND_US);
    world.kill(&name("l1-agg-2"));
    world.run_for(20 * SECOND_US);
    world.stop_maestro();
    assert_eq!(sent_after_restart(&mut world, |_| {}), lines(&[]));
    world.assert_converges();
}

#[test]
fn takeover_writes_no_producers_to_the_checkpoint() {
    use_variants(&[Variant::Aliased]);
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

fn change_meminfo_config(cluster: &mut Cluster) {
    let meminfo = cluster.plugins.get_mut(&name("meminfo1")).unwrap();
    let [PluginConfig::Attributes(attributes)] = &mut meminfo.config[..] else { panic!("attributes") };
    attributes.insert("component_id".into(), vec!["7".into()]);
}

#[test]
fn plugin_changed_while_maestro_was_down_is_the_only_one_re_created() {
    use_variants(&[Variant::Aliased]);
    for version in [LdmsVersion::Main, LdmsVersion::V45] {
        let mut world = converged_without_maestro(version, fixture("basic-current"));
        let sent = sent_after_restart(&mut world, change_meminfo_config);
        let each = |number: usize| {
            ["stop", "term", "load", "config", "start"].map(|v| format!("sampler-{number} {v} meminfo1"))
        };
        assert_eq!(sent, (1..=8).flat_map(each).collect(), "{version:?}");
        assert_eq!(world.faults_of_state(), [""; 0]);
        world.assert_converges();
    }
}

/// Changes a plugin's configuration on all samplers and restarts maestro `after_us` later. Returns the number of
/// samplers that receive the change.
fn samplers_changed_across_restart(world: &mut World, after_us: u64) -> usize {
    let begin_us = world.now_us();
    let mut cluster = (*world.cluster).clone();
    change_meminfo_config(&mut cluster);
    world.configure(cluster);
    world.run_for(after_us);
    world.stop_maestro();
    world.start_maestro();
    world.run_for(5 * SECOND_US);
    world.heal(&name("sampler-3"));
    world.run_for(40 * SECOND_US);
    subjects_sent_since(world, begin_us).iter().filter(|line| line.ends_with(" config meminfo1")).count()
}

#[test]
fn change_survives_an_immediate_exit_of_maestro() {
    use_variants(&[Variant::Peers]);
    let mut world = converged_without_maestro(LdmsVersion::Main, fixture("basic-current"));
    world.start_maestro();
    world.run_for(10 * SECOND_US);
    assert_eq!(samplers_changed_across_restart(&mut world, 1_000), 8);
    world.assert_converges();
}

#[test]
fn change_reaches_a_daemon_that_was_unreachable_across_a_restart() {
    use_variants(&[Variant::Advertise]);
    let mut world = converged_without_maestro(LdmsVersion::Main, fixture("basic-current"));
    world.start_maestro();
    world.run_for(5 * SECOND_US);
    world.cut(&name("sampler-3"), true);
    world.run_for(5 * SECOND_US);
    assert_eq!(samplers_changed_across_restart(&mut world, 20 * SECOND_US), 8);
    world.assert_converges();
}

#[test]
fn store_changed_while_maestro_was_down_is_re_created_with_policies() {
    use_variants(&[Variant::Peers]);
    let mut world = converged_without_maestro(LdmsVersion::Main, fixture("basic-current"));
    let sent = sent_after_restart(&mut world, |cluster| {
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
    use_variants(&[Variant::Peers]);
    not_in(&Variant::ADVERTISING, "it changes attributes that an advertised producer does not have");
    let mut world = converged_without_maestro(LdmsVersion::Main, fixture("auth-current"));
    let sent = sent_after_restart(&mut world, |cluster| {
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

/// Changes the permissions of one producer, one storage policy and one updater.
fn change_permissions(cluster: &mut Cluster) {
    let other = Some(Permission(0o700));
    for group in cluster.groups.values_mut() {
        if let Some(producer) = group.producers.get_mut(&name("node-3-10002")) {
            producer.perm = Some(Permission(0o700));
        }
        group.stores.get_mut(&name("csv-loadavg")).into_iter().for_each(|policy| policy.perm = other);
    }
    cluster.groups.get_mut(&name("l2-agg")).unwrap().updaters[0].perm = other;
}

/// Asserts that the three objects whose permissions changed are re-created, and that no other object is.
fn check_permissions(sent: &BTreeSet<String>) {
    for aggregator in ["l1-agg-1", "l1-agg-2", "l1-agg-3"] {
        for verb in ["prdcr_del", "prdcr_add"] {
            assert!(sent.contains(&format!("{aggregator} {verb} node-3-10002")), "{aggregator} {verb}: {sent:#?}");
        }
    }
    let count_of = |verb: Verb| sent.iter().filter(|line| line.split(' ').nth(1) == Some(&verb.to_string())).count();
    assert_eq!((count_of(Verb::PrdcrAdd), count_of(Verb::PrdcrStop)), (3, 1), "{sent:#?}");
    assert_eq!((count_of(Verb::StrgpAdd), count_of(Verb::StrgpDel)), (1, 1), "{sent:#?}");
    assert!(sent.contains("l2-agg strgp_add csv-loadavg"), "{sent:#?}");
    let top = |line: &&String| line.starts_with("l2-agg updtr_");
    assert_eq!(sent.iter().filter(top).filter(|line| line.contains("updtr_add ")).count(), 1, "{sent:#?}");
    assert!(!sent.iter().any(|line| line.starts_with("sampler-")), "{sent:#?}");
}

#[test]
fn permissions_changed_while_maestro_was_down_affect_only_their_objects() {
    use_variants(&[Variant::Peers]);
    not_in(&Variant::ADVERTISING, "it changes attributes that an advertised producer does not have");
    for version in [LdmsVersion::Main, LdmsVersion::V44] {
        let mut world = converged_without_maestro(version, fixture("basic-current"));
        check_permissions(&sent_after_restart(&mut world, change_permissions));
        assert_eq!(world.faults_of_state(), [""; 0]);
        world.stop_maestro();
        assert_eq!(sent_after_restart(&mut world, |_| {}), lines(&[]), "the checkpoint must record the change");
        world.assert_converges();
    }
}

#[test]
fn permission_changes_affect_only_their_objects() {
    use_variants(&[Variant::Sets]);
    not_in(&Variant::ADVERTISING, "it changes attributes that an advertised producer does not have");
    let mut world = converged_without_maestro(LdmsVersion::Main, fixture("basic-current"));
    world.entries = CheckpointEntries::default();
    // Without a checkpoint, this maestro adopts the existing producers and creates none.
    assert!(!sent_after_restart(&mut world, |_| {}).iter().any(|line| line.contains("_add node")));
    let begin_us = world.now_us();
    let mut cluster = (*world.cluster).clone();
    change_permissions(&mut cluster);
    world.configure(cluster);
    world.run_for(20 * SECOND_US);
    assert_eq!(world.history.violations, []);
    check_permissions(&subjects_sent_since(&world, begin_us));
    assert_eq!(world.faults_of_state(), [""; 0]);
    let begin_us = world.now_us();
    world.run_for(20 * SECOND_US);
    assert_eq!(subjects_sent_since(&world, begin_us), lines(&[]));
    world.assert_converges();
}

#[test]
fn removed_variable_is_reported_and_added_variable_is_sent() {
    use_variants(&[Variant::Sets]);
    let edited = |variables: &[(&str, &str)]| {
        let mut cluster = fixture("basic-current");
        let sampler = cluster.daemons.get_mut(&name("sampler-1")).unwrap();
        sampler.environment = variables.iter().map(|(key, value)| ((*key).into(), (*value).into())).collect();
        cluster
    };
    let mut world = converged_without_maestro(LdmsVersion::Main, edited(&[("A", "1"), ("B", "2")]));
    let sent = sent_after_restart(&mut world, |cluster| *cluster = edited(&[("B", "2"), ("C", "3")]));
    assert_eq!(sent, lines(&["sampler-1 env "]));
    let removal = world.history.reported::<RemovalNeedsRestart>();
    let [RemovalNeedsRestart { daemons, subject }] = removal[..] else { panic!("{removal:?}") };
    assert_eq!((daemons.folded().as_str(), subject.as_str()), ("sampler-1", "environment variable A"));
    world.run_for(100 * SECOND_US);
    world.kill(&name("sampler-1"));
    world.run_for(SECOND_US);
    world.restart(&name("sampler-1"));
    world.run_for(20 * SECOND_US);
    assert_eq!(world.history.raised::<RemovalNeedsRestart>().len(), 1);
    world.stop_maestro();
    sent_after_restart(&mut world, |_| {});
    assert_eq!(world.history.raised::<RemovalNeedsRestart>().len(), 1, "it has restarted without the variable");
    world.assert_converges();
}

#[test]
fn objects_removed_while_maestro_was_down_are_pruned() {
    as_written("it deletes a whole producer, which is impossible for an advertised one");
    let mut world = converged_without_maestro(LdmsVersion::Main, fixture("basic-current"));
    let sent = sent_after_restart(&mut world, |cluster| {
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
    // After another restart, maestro sends nothing, and the checkpoint has no trace of the removed objects.
    world.stop_maestro();
    assert_eq!(sent_after_restart(&mut world, |_| {}), lines(&[]));
    let checkpoint = format!("{:?}", world.entries);
    for removed in ["sampler-3", "node-3-10002", "csv-loadavg"] {
        assert!(!checkpoint.contains(removed), "{removed} in {checkpoint}");
    }
    world.assert_converges();
}

#[test]
fn aggregator_that_was_down_is_pruned_when_it_returns() {
    as_written("it deletes a whole producer, which is impossible for an advertised one");
    // The aggregator keeps running, but is unreachable while maestro restarts twice.
    let mut world = converged_without_maestro(LdmsVersion::Main, fixture("basic-current"));
    let unreachable = name("l1-agg-2");
    world.cut(&unreachable, true);
    let mut cluster = (*world.cluster).clone();
    without(&mut cluster, &name("sampler-3"));
    world.configure(cluster);
    world.start_maestro();
    world.run_for(20 * SECOND_US);
    world.stop_maestro();
    world.start_maestro();
    world.run_for(5 * SECOND_US);
    assert_eq!(world.producers_on(&unreachable).len(), 8);
    world.heal(&unreachable);
    world.run_for(30 * SECOND_US);
    assert_eq!(world.producers_on(&unreachable).len(), 7);
    assert_eq!(world.faults_of_state(), [""; 0]);
    world.assert_converges();
}

#[test]
fn group_removed_while_maestro_was_down_leaves_its_aggregators_empty() {
    use_variants(&[Variant::Sets]);
    let mut world = converged_without_maestro(LdmsVersion::Main, fixture("three-levels-current"));
    sent_after_restart(&mut world, |cluster| {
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
    use_variants(&[Variant::Peers]);
    let mut world = converged_without_maestro(LdmsVersion::Main, fixture("advertise-current"));
    let sent = sent_after_restart(&mut world, |cluster| {
        for group in cluster.samplers.values_mut() {
            group.advertisers.clear();
        }
        for group in cluster.groups.values_mut() {
            group.listeners.clear();
        }
    });
    let count_of = |verb: Verb| sent.iter().filter(|line| line.split(' ').nth(1) == Some(&verb.to_string())).count();
    assert!(count_of(Verb::AdvertiserStop) > 0 && count_of(Verb::PrdcrListenStop) == 3, "{sent:?}");
    // Producers that were created by advertisements remain on the aggregators.
    world.skip_convergence_check();
}

#[test]
fn daemon_restarted_while_maestro_was_down_is_reconfigured() {
    use_variants(&[Variant::Peers]);
    for version in [LdmsVersion::Main, LdmsVersion::V44] {
        let mut world = converged_without_maestro(version, fixture("basic-current"));
        for restarted in ["sampler-2", "l2-agg"] {
            world.kill(&name(restarted));
            world.restart(&name(restarted));
        }
        let sent = sent_after_restart(&mut world, |_| {});
        let (top, sampler): (Vec<&str>, Vec<&str>) =
            sent.iter().map(String::as_str).partition(|line| line.starts_with("l2-agg "));
        assert!(sampler.iter().all(|line| line.starts_with("sampler-2 ")), "{sent:?}");
        assert!(sampler.iter().any(|line| line.contains(" config ")), "{sent:?}");
        // Settings that ldmsd does not report, such as authentication domains, are resent too.
        assert!(top.contains(&"l2-agg auth_add none"), "{sent:?}");
        assert_eq!(world.faults_of_state(), [""; 0]);
        world.assert_converges();
    }
}

#[test]
fn sampler_stopped_while_maestro_was_down_is_started() {
    use_variants(&[Variant::Sets]);
    let mut world = converged_without_maestro(LdmsVersion::Main, fixture("basic-current"));
    let stop = maestro::ldmsd::Command::new(Verb::Stop).with(Attribute::Name, "meminfo1");
    world.meddle(&name("sampler-2"), &stop);
    let sent = sent_after_restart(&mut world, |_| {});
    assert!(
        sent.contains("sampler-2 start meminfo1") && sent.iter().all(|line| line.starts_with("sampler-2 ")),
        "{sent:?}"
    );
    world.assert_converges();
}

#[test]
fn lost_checkpoint_costs_only_redundant_commands() {
    use_variants(&[Variant::Sets]);
    let mut world = converged_without_maestro(LdmsVersion::Main, fixture("basic-current"));
    world.entries = CheckpointEntries::default();
    let sent = sent_after_restart(&mut world, |_| {});
    let is_harmless = |line: &String| [" auth_add ", " start ", " config csv1"].iter().any(|verb| line.contains(verb));
    assert!(!sent.is_empty() && sent.iter().all(is_harmless), "{sent:?}");
    assert_eq!(world.faults_of_state(), [""; 0]);
    world.assert_converges();
}

const OLD_YAML: &str = include_str!("../../fixtures/checkpoints/cluster.yaml");

/// The checkpoints that earlier releases wrote to etcd for `checkpoints/cluster.yaml`, by commit.
const OLD_CHECKPOINTS: [(&str, &str); 3] = [
    ("8abc112", include_str!("../../fixtures/checkpoints/8abc112.json")),
    ("d606c81", include_str!("../../fixtures/checkpoints/d606c81.json")),
    ("87fe338c", include_str!("../../fixtures/checkpoints/87fe338c.json")),
];

/// Returns a converged world without a running maestro, whose checkpoint was written by an earlier release.
fn with_old_checkpoint(cluster: Cluster, checkpoint: &str) -> World {
    let mut world = converged_without_maestro(LdmsVersion::Main, cluster);
    let current = std::mem::take(&mut world.entries);
    for (key, mut value) in serde_json::from_str::<BTreeMap<String, serde_json::Value>>(checkpoint).unwrap() {
        match *key.split('/').collect::<Vec<&str>>() {
            ["daemons", daemon] => {
                // This variant adds an option to the store plugin, which the recorded file did not have.
                if let (Variant::Sets, Some(digest)) = (world.variant, value.pointer_mut("/sent/plugin csv")) {
                    *digest =
                        serde_json::to_value(&current.daemons[&name(daemon)]).unwrap()["sent"]["plugin csv"].take();
                }
                let mut entry: DaemonEntry = serde_json::from_value(value).unwrap();
                // The fixture was recorded with another ldmsd process, so use the current PID and configuration
                // counter.
                let DaemonRecord { pid, cfg_cntr, .. } = current.daemons[&name(daemon)].record;
                entry.record = DaemonRecord { pid, cfg_cntr, ..entry.record };
                world.entries.daemons.insert(name(daemon), entry);
            }
            ["producers", group, part] => {
                let producers = serde_json::from_value(value).unwrap();
                world.entries.producers.insert((name(group), part.parse().unwrap()), producers);
            }
            _ => panic!("{key} is no entry of a checkpoint"),
        }
    }
    world
}

#[test]
fn first_run_after_an_upgrade_only_prunes_removed_objects() {
    use_variants(&[Variant::Aliased]);
    for (release, checkpoint) in OLD_CHECKPOINTS {
        let mut world = with_old_checkpoint(read(OLD_YAML), checkpoint);
        let mut sent = sent_after_restart(&mut world, |_| {});
        // Advertised producers are named after their host, which was different when the fixture was recorded.
        sent.retain(|line| !line.contains(" prdcr_subscribe "));
        assert_eq!(sent, lines(&[]), "{release}");
        world.assert_converges();

        let mut world = with_old_checkpoint(read(OLD_YAML), checkpoint);
        let mut sent = sent_after_restart(&mut world, |cluster| {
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

#[test]
fn first_load_after_an_upgrade_re_creates_nothing_for_an_omitted_auth() {
    as_written("the keys are those that release 87fe338c stored for this file");
    let keys = serde_json::from_str(include_str!("../../fixtures/checkpoints/87fe338c-keys.json")).unwrap();
    let (stored, loaded) = (layout::read(&keys).unwrap(), read(OLD_YAML));
    let auth = |cluster: &Cluster| cluster.daemons[&name("top")].endpoints[0].auth.clone();
    assert_ne!(auth(&stored), auth(&loaded), "that release stored an omitted `auth` as `none`");

    let mut world = with_old_checkpoint(stored, include_str!("../../fixtures/checkpoints/87fe338c.json"));
    let sent = sent_after_restart(&mut world, |_| {});
    // Advertised producers are named after their host, which was different when the fixture was recorded.
    assert!(sent.iter().all(|line| line.contains(" prdcr_subscribe ")), "{sent:?}");
    let begin_us = world.now_us();
    world.configure(loaded);
    world.run_for(20 * SECOND_US);
    assert_eq!(subjects_sent_since(&world, begin_us), lines(&[]));
    world.assert_converges();
}
