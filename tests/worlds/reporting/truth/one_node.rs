//! The views of single nodes in stories that the random worlds do not draw, judged by the same oracles.

use maestro::ldmsd::{LdmsVersion, Verb};
use maestro::report::catalog::events::failover::{FailoverComplete, FailoverIncomplete};
use maestro::report::status::Verdict;
use maestro::simulation::daemon::Conditions;

use super::DECOMPOSITIONS;
use super::changes::Change;
use super::site::{Site, YAML, nodes};
use crate::harness::scenarios::name;
use crate::harness::startup_files::{commands_of_files, run_files};
use crate::harness::variants::as_written;
use crate::harness::world::SECOND_US;

/// Starts a site in which the daemons without `maestro_comm` run from generated files.
fn running(yaml: &str) -> Site {
    as_written("the stories edit the peers and the endpoints");
    let mut site = Site::new(1, LdmsVersion::V45, yaml);
    site.world.write_decompositions(&DECOMPOSITIONS);
    let mut files = commands_of_files(&site.world, LdmsVersion::V45);
    for (daemon, commands) in &mut files {
        if site.world.cluster.daemons[daemon].endpoints[0].maestro_comm {
            commands.clear();
        }
    }
    assert_eq!(run_files(&mut site.world, &files), [""; 0]);
    site.world.start_maestro();
    site.run(50);
    site
}

fn with_unmanaged_nodes() -> String {
    YAML.replacen("maestro_comm: true", "maestro_comm: false", 1)
}

impl Site {
    fn fail_plugins(&mut self, node: &str, plugins: &[&str]) {
        let failing_plugins = plugins.iter().map(ToString::to_string).collect();
        self.world.set_conditions(&name(node), Conditions { failing_plugins, ..Conditions::default() });
    }

    #[track_caller]
    fn assert_failover_completes(&mut self, aggregator: &'static str) {
        let earlier = self.world.history.count::<FailoverComplete>();
        self.apply(Change::Outage(aggregator));
        self.run(90);
        let history = &self.world.history;
        assert_eq!((history.count::<FailoverComplete>() - earlier, history.count::<FailoverIncomplete>()), (1, 0));
        self.world.skip_convergence_check();
    }

    #[track_caller]
    fn assert_truth_after(&mut self, seconds: u64) {
        self.run(seconds);
        assert_eq!(self.untruths(), []);
        self.check_events();
        self.check_past(0);
        self.world.skip_convergence_check();
    }

    #[track_caller]
    fn assert_no_incident(&self, node: &str) {
        assert_eq!(self.events_of(node, self.world.now_us() - SECOND_US..self.world.now_us()), []);
    }
}

#[test]
fn node_that_joins_and_leaves_a_lasting_condition_has_its_own_incident() {
    let mut site = running(YAML);
    for node in ["node-1", "node-2"] {
        site.fail_plugins(node, &["meminfo"]);
        site.assert_truth_after(50);
    }
    site.fail_plugins("node-2", &[]);
    site.assert_truth_after(120);
    site.assert_no_incident("node-2");
}

#[test]
fn recovery_of_one_plugin_does_not_end_the_incident_of_another() {
    let mut site = running(YAML);
    site.fail_plugins("node-1", &["meminfo", "vmstat"]);
    site.assert_truth_after(50);
    site.fail_plugins("node-1", &["vmstat"]);
    site.assert_truth_after(120);
}

#[test]
fn outage_on_the_path_is_listed_with_its_end() {
    let mut site = running(YAML);
    site.apply(Change::Outage("top"));
    site.assert_truth_after(40);
    let events = site.events_of("node-1", 0..site.world.now_us());
    let outage = events.iter().filter(|event| event.code.as_str() == "AGGREGATOR_DOWN");
    assert_eq!(Vec::from_iter(outage.map(|event| event.is_resolved)), [false, true]);
    site.assert_no_incident("node-1");
}

#[test]
fn rejection_ends_when_its_object_leaves_the_configuration() {
    let mut site = running(YAML);
    site.world.refuse(&name("top"), Verb::StrgpAdd);
    site.configure(format!("{YAML}  copy: {{ schema: memory, daemons: top, plugin: csv, container: copy }}\n"));
    site.run(20);
    assert!(site.status_of("node-1").starts_with("CRITICAL"));
    site.configure(YAML.to_owned());
    site.assert_truth_after(150);
    site.assert_no_incident("node-1");
}

#[test]
fn loss_of_nodes_that_return_before_their_store_is_not_zero() {
    let mut site = running(YAML);
    site.is_scheduling = false;
    let upstream = || nodes().chain(["agg-1", "agg-2", "agg-3"].map(name));
    upstream().for_each(|daemon| site.world.kill(&daemon));
    site.run(15);
    site.world.kill(&name("top"));
    site.run(5);
    let since_us = site.world.now_us();
    upstream().for_each(|daemon| site.world.restart(&daemon));
    site.run(50);
    site.world.restart(&name("top"));
    site.assert_truth_after(40);
    assert_eq!(site.understated_loss(since_us, 1), None);
}

#[test]
fn stopped_plugin_of_an_unmanaged_node_is_reported_until_it_is_drained() {
    let mut site = running(&with_unmanaged_nodes());
    site.assert_truth_after(60);
    site.fail_plugins("node-2", &["vmstat"]);
    site.assert_truth_after(30);
    site.world.restart_maestro();
    site.assert_truth_after(40);

    site.world.drain(&name("agg-1"));
    for _ in 0..30 {
        site.run(1);
        assert!(site.status_of("node-2").starts_with("CRITICAL"), "a move is no recovery");
    }
    site.world.drain(&name("node-2"));
    site.run(10);
    assert_eq!(site.world.verdict().0, Verdict::Ok);
}

#[test]
fn stopped_plugin_of_the_site_is_reported_on_an_unmanaged_node() {
    let mut site = running(&with_unmanaged_nodes());
    // The simulator has only the plugins of LDMS, but maestro does not see what an unmanaged node has loaded.
    site.configure(with_unmanaged_nodes().replace("vmstat: {", "vmstat: { plugin: power_meter,"));
    site.world.restart_maestro();
    site.assert_truth_after(30);
    site.fail_plugins("node-2", &["vmstat"]);
    site.assert_truth_after(30);
    assert_eq!(site.world.verdict().0, Verdict::Critical);
}

#[test]
fn each_unmanaged_node_that_is_off_has_an_event() {
    let mut site = running(&with_unmanaged_nodes());
    for node in ["node-1", "node-2"] {
        site.world.kill(&name(node));
        site.run(40);
        site.check_events();
    }
    site.assert_no_incident("node-3");
    site.world.skip_convergence_check();
}

#[test]
fn unmanaged_store_is_named_as_unchecked() {
    let mut site = running(&YAML.replace("top-ep, ports: 411, maestro_comm: true", "top-ep, ports: 411"));
    site.assert_truth_after(10);
    for daemon in ["node-1", "top"] {
        let text = site.status_of(daemon);
        assert!(text.starts_with("OK") && text.contains("`maestro_comm"), "{text}");
    }
}

#[test]
fn failures_at_and_beyond_an_unmanaged_first_level_are_reported() {
    let mut site =
        running(&YAML.replace("agg-[1-3]-ep\", ports: 411, maestro_comm: true", "agg-[1-3]-ep\", ports: 411"));
    assert_eq!(site.world.verdict().0, Verdict::Ok);
    site.world.kill(&name("agg-1"));
    site.run(60);
    assert_eq!(site.world.verdict().0, Verdict::Critical);
    assert!(site.status_of("node-4").starts_with("OK"), "{}", site.status_of("node-4"));
    site.world.kill(&name("top"));
    site.run(30);
    assert!(site.status_of("node-4").starts_with("CRITICAL"), "{}", site.status_of("node-4"));
    site.world.skip_convergence_check();
}

#[test]
fn unmanaged_plugin_that_is_slower_than_the_file_says_has_not_stopped() {
    let mut site = running(&with_unmanaged_nodes().replace("vmstat: { interval: 2s", "vmstat: { interval: 60s"));
    site.configure(with_unmanaged_nodes());
    site.world.restart_maestro();
    site.run(130);
    assert!(site.world.history.events.iter().all(|(_, event)| event.code.as_str() != "PLUGIN_STOPPED"));
    site.world.skip_convergence_check();
}

#[test]
fn undescribed_plugin_that_is_slower_than_on_other_nodes_has_not_stopped() {
    let described = "  - { daemons: node-1, plugins: [ { name: procstat, interval: 2s } ] }
  - { daemons: node-2, plugins: [ { name: procstat, interval: 100s } ] }\nplugins:";
    let mut site = running(&with_unmanaged_nodes().replace("\nplugins:", &format!("\n{described}")));
    site.configure(with_unmanaged_nodes());
    for _ in 0..3 {
        site.world.restart_maestro();
        site.run(70);
    }
    assert!(site.world.history.events.iter().all(|(_, event)| event.code.as_str() != "PLUGIN_STOPPED"));
    site.world.skip_convergence_check();
}

#[test]
fn drain_of_an_unmanaged_node_explains_its_outage() {
    let mut site = running(&with_unmanaged_nodes());
    site.world.drain(&name("node-1"));
    site.world.kill(&name("node-1"));
    site.run(60);
    assert_ne!(site.events_of("node-1", site.world.now_us() - SECOND_US..site.world.now_us()), []);
    site.world.skip_convergence_check();
}

#[test]
fn second_path_to_a_store_raises_no_alarm() {
    let first_level = YAML.lines().find(|line| line.contains("200ms")).unwrap();
    let two_groups = format!("  - daemons: agg-1\n{first_level}\n  - daemons: \"agg-[2-3]\"");
    let mut site = running(&YAML.replace("  - daemons: \"agg-[1-3]\"", &two_groups));
    site.apply(Change::Outage("agg-1"));
    site.assert_truth_after(90);
    site.assert_failover_completes("top");
}

#[test]
fn variable_in_sets_that_excludes_an_aggregator_raises_no_alarm() {
    // The last two nodes, which share an aggregator, sample only what no policy stores.
    let yaml = YAML
        .replace("\"node-[1-5]\", plugins", "\"node-[1-4]\", plugins")
        .replace(
            "\"node-[1-6]\", plugins",
            "\"node-[5-6]\", plugins: [ procstat ] }\n  - { daemons: \"node-[1-4]\", plugins",
        )
        .replace("  csv: {", "  procstat: { interval: 2s }\n  csv: {");
    let mut site = running(&yaml.replace("400ms", "400ms, sets: [ { regex: 'node-[1-4]${SUFFIX}', field: inst } ]"));
    site.run(60);
    assert_eq!(site.world.sets_on(&name("agg-3")).len(), 2);
    let (verdict, sentence) = site.world.verdict();
    assert_eq!(verdict, Verdict::Ok, "{sentence}");
    site.assert_failover_completes("top");
}

#[test]
fn options_that_no_node_has_accepted_are_no_missing_device() {
    let yaml = YAML.replace("vmstat: {", "vmstat: { plugin: procnet,");
    let mut site = running(&yaml);
    site.world.history.expected_findings.push("PLUGIN_NEEDS_RESTART".to_owned().into());
    site.configure(yaml.replace("{ schema: paging }", "{ schema: paging, colour: red }"));
    site.run(10);
    let node = name("node-2");
    site.world.kill(&node);
    site.world.restart_maestro();
    site.run(30);
    let refusing_plugins = ["vmstat", "procnet"].map(str::to_owned).into();
    site.world.set_conditions(&node, Conditions { refusing_plugins, ..Conditions::default() });
    site.world.restart(&node);
    site.assert_truth_after(60);
    assert_eq!(site.world.verdict().0, Verdict::Critical);
}
