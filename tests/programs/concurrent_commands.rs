//! Tests concurrent commands, and commands with many daemon names.

use std::process::{Child, Stdio};

use maestro::simulation::testbed::{Finished, eventually};
use regex::Regex;

use crate::site::{AGGREGATORS, Site, TIMEOUT, WITH_ETCD, WITH_FILE, has_line_with};

fn run_together(site: &Site, lines: impl Iterator<Item = String>) -> Vec<Finished> {
    let start = |line: String| site.ctrl_command(&line).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let running: Vec<Child> = lines.map(start).collect();
    running.into_iter().map(|child| child.wait_with_output().unwrap().into()).collect()
}

#[tokio::test]
async fn concurrent_drains_leave_a_group_its_last_aggregator() {
    for (source, place) in [(WITH_FILE, ""), (WITH_ETCD, "--cluster etcd.yaml")] {
        let site = Site::start().await;
        let _etcd = site.start_etcd().await;
        site.load();
        let mut maestro = site.maestro(&source);
        maestro.until_healthy().await;
        let place = format!("{place} --address {}", maestro.address);
        for _ in 0..3 {
            let finished = run_together(&site, AGGREGATORS.iter().map(|name| format!("{place} drain {name}")));
            let refused: Vec<&Finished> = finished.iter().filter(|one| one.code != Some(0)).collect();
            assert!(refused.len() == 1 && refused[0].code == Some(1), "{finished:?}");
            assert!(has_line_with(&refused[0].stderr, &["agg-[1-3]", "--force"]), "{finished:?}");
            site.ctrl_ok(&format!("{place} undrain agg-[1-3]"));
        }
    }
}

#[tokio::test]
async fn concurrent_drains_are_all_stored_and_all_in_the_history() {
    const SAMPLERS: usize = 120;
    let site = Site::without_daemons();
    let _etcd = site.start_etcd().await;
    site.write("cluster.yaml", &[("sampler-[1-8]", "sampler-[1-120]"), ("NETWORK.[1-8]", "NETWORK.[101-220]")]);
    site.load();
    // Ten at a time: more would starve the tests that run beside this one.
    for first in (1..=SAMPLERS).step_by(10) {
        let finished =
            run_together(&site, (first..first + 10).map(|n| format!("--cluster etcd.yaml drain sampler-{n}")));
        assert!(finished.iter().all(|one| one.code == Some(0)), "{finished:?}");
    }
    let history = site.ctrl_ok("--cluster etcd.yaml history");
    assert_eq!(Regex::new(r"sampler-\d").unwrap().find_iter(&history).count(), SAMPLERS, "{history}");
    let undrained = site.ctrl_json("--cluster etcd.yaml undrain sampler-[1-120] --json");
    assert_eq!(undrained["changed"]["names"], "sampler-[1-120]");
}

#[tokio::test]
async fn drain_larger_than_one_transaction_is_stored_completely() {
    let site = Site::without_daemons();
    let _etcd = site.start_etcd().await;
    site.write("cluster.yaml", &[("sampler-[1-8]", "sampler-[1-150]"), ("NETWORK.[1-8]", "NETWORK.[101-250]")]);
    site.load();
    let drain = "--cluster etcd.yaml drain sampler-[1-150] --json";
    assert_eq!(site.ctrl_json(drain)["changed"]["names"], "sampler-[1-150]");
    assert_eq!(site.ctrl_json(drain)["unchanged"]["names"], "sampler-[1-150]");
}

#[tokio::test]
async fn names_exceeding_url_limit_get_same_response_as_their_hostlist() {
    let (site, maestro) = Site::with_maestro().await;
    let words = "sampler-1 sampler-2 sampler-3 ".repeat(4_000);
    let ctrl = |line: &str| site.ctrl_ok(&format!("--address {} {line}", maestro.address));
    // The status of a few daemons has no grace period, so it can differ from the cluster's for a moment.
    eventually("the three samplers are OK", TIMEOUT, async || {
        let status = site.ctrl(&format!("--address {} status {words}", maestro.address));
        (status.code == Some(0) && status.stdout.starts_with("OK: all 3 daemons")).then_some(())
    })
    .await;
    assert_eq!(ctrl(&format!("nodes --output name {words}")), "sampler-1\nsampler-2\nsampler-3\n");
    let drained = site.ctrl_json(&format!("--address {} drain --json {words}", maestro.address));
    assert_eq!(drained["changed"]["names"], "sampler-[1-3]");
    assert!(has_line_with(&ctrl(&format!("events {words}")), &["sampler-[1-3]", "[SAMPLER_DRAINED]"]));

    let unknown: String = (1..=300).map(|number| format!("node-{number} ")).collect();
    let refused = site.ctrl(&format!("--address {} drain {unknown}", maestro.address));
    assert!(refused.code == Some(1) && has_line_with(&refused.stderr, &["node-1", " 299 "]), "{refused:?}");
}
