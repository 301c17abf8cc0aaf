//! The version that a daemon reports determines the commands that maestro sends, and the conditions that it raises.

use std::sync::{Arc, Mutex};

use maestro::report::catalog::ldms_versions::{LdmsOutdated, LdmsUntested};
use maestro::report::status::Verdict;
use maestro::simulation::daemon::LdmsVersion::{self, Main, V45};

use crate::harness::clusters::{TREE, edited, read};
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{Rewording, SECOND_US, World};

/// Runs daemons that report `version`. Returns the world, and the verbs of the queries that they have answered.
fn reporting(line: LdmsVersion, version: &'static str, yaml: &str) -> (World, Vec<String>) {
    let answered = Arc::new(Mutex::new(Vec::new()));
    let verbs = Arc::clone(&answered);
    let rewording: Rewording = Arc::new(move |query, text| {
        verbs.lock().unwrap().push(query.to_owned());
        if query == "version" {
            *text = format!(r#"{{"LDMSD Version":"{version}"}}"#);
        }
    });
    let mut world = World::new(1, line, read(yaml));
    world.skip_convergence_check();
    world.history.expected_findings = vec![LdmsOutdated::CODE, LdmsUntested::CODE];
    world.rewordings = world.cluster.daemons.keys().map(|daemon| (daemon.clone(), Arc::clone(&rewording))).collect();
    world.start_maestro();
    world.run_for(90 * SECOND_US);
    (world, answered.lock().unwrap().clone())
}

#[test]
fn status_names_an_untested_version_and_warns_only_of_an_outdated_one() {
    use_variants(&[Variant::Peers]);
    for (line, version, code, verdict) in [
        (V45, "4.5.3", None, Verdict::Ok),
        (V45, "UNKNOWN", None, Verdict::Ok),
        (V45, "4.5.9", Some(LdmsUntested::CODE), Verdict::Ok),
        (Main, "4.5.1.333-d983", None, Verdict::Ok),
        (Main, "4.5.1.900-12345", Some(LdmsUntested::CODE), Verdict::Ok),
        (Main, "4.5.1.210-279bd", Some(LdmsOutdated::CODE), Verdict::Warning),
    ] {
        let (mut world, answered) = reporting(line, version, TREE);
        let codes = world.joined_status().assessment.conditions.into_iter().map(|condition| condition.code);
        assert_eq!((Vec::from_iter(codes), world.verdict().0), (Vec::from_iter(code), verdict), "{version}");
        assert_eq!(answered.iter().any(|verb| verb == "store_time_stats"), version == "4.5.1.333-d983", "{version}");
        assert_eq!(world.history.rows.len(), 6, "{version}");
    }
}

#[test]
fn unknown_option_goes_only_to_a_version_that_may_have_it() {
    use_variants(&[Variant::Peers]);
    for (line, version, option, is_sent) in [
        (V45, "4.5.9", "compress=1", true),
        (V45, "4.5.4", "compress=1", false),
        (V45, "UNKNOWN", "compress=1", false),
        (Main, "4.5.1.900-12345", "compress=1", true),
        (Main, "4.5.1.333-d983", "compress=1", false),
        (Main, "4.5.1.333-d983", "use_stdout=1", true),
        (Main, "UNKNOWN", "use_stdout=1", false),
        (V45, "4.5.4", "use_stdout=1", false),
        (V45, "4.5.9", "rolltype=1", false),
    ] {
        let yaml = edited(TREE, &[("path: /data", &format!("path: /data, {}", option.replace('=', ": ")))]);
        let (world, _) = reporting(line, version, &yaml);
        assert_eq!(world.sent_since(0).iter().any(|sent| sent.contains(option)), is_sent, "{option} on {version}");
    }
}
