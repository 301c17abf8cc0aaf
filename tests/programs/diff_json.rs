//! The JSON that scripts read from `--diff`, `rollback --diff` and `drain`.

use serde_json::{Value, json};

use crate::site::{MISTYPED, SLOWER, Site, WITH_FILE, store};

/// Runs `maestro_ctrl`, and parses all of its standard output as one JSON value.
#[track_caller]
fn json_of(site: &Site, line: &str, exit_status: i32) -> Value {
    let finished = site.ctrl(line);
    assert_eq!(finished.code, Some(exit_status), "{line}: {finished:?}");
    serde_json::from_str(&finished.stdout).unwrap_or_else(|error| panic!("{line}: {error}: {finished:?}"))
}

fn kinds(report: &Value) -> Vec<&str> {
    report["changes"].as_array().unwrap().iter().map(|change| change["kind"].as_str().unwrap()).collect()
}

#[tokio::test]
async fn diff_prints_only_json_whether_or_not_anything_changes() {
    let site = Site::without_daemons();
    let _etcd = site.start_etcd().await;
    let diff = "--cluster etcd.yaml --ldms_config cluster.yaml --diff --json";
    assert_eq!(kinds(&json_of(&site, diff, 0)), ["daemon_added", "group_added", "group_added"]);

    site.load();
    let unchanged = json_of(&site, &format!("{diff} --exit-code"), 0);
    assert_eq!(unchanged["has_changes"], false);
    assert_eq!(unchanged["changes"], json!([]));

    site.write("cluster.yaml", &MISTYPED);
    let mistyped = json_of(&site, &format!("{diff} --exit-code"), 2);
    assert_eq!(mistyped["changes"][0]["kind"], "daemon_removed");
    assert_eq!(mistyped["changes"][0]["daemons"], json!({ "count": 7, "names": "sampler-[2-8]" }));
    assert_eq!(mistyped["changes"][0]["loss"], json!({ "kind": "data" }));
    assert_eq!(mistyped["large_removal"]["daemons"], json!({ "removed": 7, "total": 12 }));
}

#[tokio::test]
async fn diff_names_the_keys_of_a_change_that_affects_no_daemon() {
    let site = Site::without_daemons();
    let _etcd = site.start_etcd().await;
    site.write("cluster.yaml", &[("maestro_comm: true", "maestro_comm: true\n        auth: none")]);
    site.load();
    site.write("cluster.yaml", &[]);
    let finished = site.ctrl("diff cluster.yaml --cluster etcd.yaml");
    assert_eq!(finished.stdout, "the running daemons are not affected\n");
    assert!(finished.stderr.lines().any(|line| line.contains("/auth/") && line.ends_with(": none")), "{finished:?}");
}

#[tokio::test]
async fn diff_without_etcd_prints_json_without_secrets() {
    let site = Site::without_daemons();
    let maestro = site.configured_maestro(&WITH_FILE).await;
    site.write("copy.yaml", &[("schema: meminfo } ]", "schema: meminfo, password: hunter2 } ]")]);
    let line = format!("--address {} --ldms_config copy.yaml --diff --json --verbose", maestro.address);
    let report = json_of(&site, &line, 0);
    assert_eq!(report["changes"][0]["options"], json!([{ "name": "password" }]));
    assert_eq!(report["key_changes"][0]["kind"], "added");
    assert!(!report.to_string().contains("hunter2"), "{report}");
}

#[tokio::test]
async fn rollback_with_json_only_previews() {
    let site = Site::without_daemons();
    let etcd = site.start_etcd().await;
    site.load();
    site.write("cluster.yaml", &[SLOWER]);
    site.load();

    let report = json_of(&site, "--cluster etcd.yaml rollback --diff --json --exit-code", 2);
    assert_eq!(kinds(&report), ["object_changed"]);
    assert_eq!(report["changes"][0]["options"], json!([{ "name": "interval", "old": "2s", "new": "1s" }]));
    let active = json_of(&site, "--cluster etcd.yaml rollback 2 --diff --json --exit-code", 0);
    assert_eq!(active["has_changes"], false);

    for line in ["rollback --json", "--json rollback", "--ldms_config cluster.yaml --json --max-removed 100"] {
        let rejected = site.ctrl(&format!("--cluster etcd.yaml {line}"));
        assert!(rejected.code == Some(2) && rejected.stdout.is_empty(), "{line}: {rejected:?}");
    }
    assert_eq!(store(&etcd).editions("cluster").await.unwrap().len(), 2);
}

#[tokio::test]
async fn drain_until_up_stores_and_prints_an_end_after_24_hours() {
    let site = Site::without_daemons();
    let mut maestro = site.configured_maestro(&WITH_FILE).await;
    let result = json_of(&site, &format!("--address {} drain sampler-1 --until-up --json", maestro.address), 0);
    let status = maestro.until("the sampler is drained", |status| status.drained.len() == 1).await;
    let drain = &status.drained[0].terms;
    assert!(drain.until_up);
    assert_eq!(drain.until_ms.unwrap() - drain.since_ms.unwrap(), 24 * 3_600_000);
    assert_eq!(result["until_ms"].as_u64(), drain.until_ms);
}

#[tokio::test]
async fn live_diff_only_queries_and_needs_neither_etcd_nor_maestro() {
    let (site, mut maestro) = Site::with_maestro().await;
    maestro.until_healthy().await;
    let counters = site.until_stable().await;
    maestro.end("KILL").await;
    let diff = "--ldms_config cluster.yaml --diff --live --json --exit-code";
    assert_eq!(json_of(&site, diff, 0)["changes"], json!([]));

    site.write("cluster.yaml", &[SLOWER]);
    let report = json_of(&site, diff, 2);
    assert_eq!(kinds(&report), ["object_changed"]);
    assert_eq!(report["changes"][0]["daemons"]["names"], "sampler-[1-8]");
    assert_eq!(site.counters().await, counters);

    site.sim_command("kill", &["sampler-3"]);
    let remark = &json_of(&site, diff, 2)["remarks"][0];
    assert_eq!([&remark["kind"], &remark["daemons"]["names"]], ["unreachable", "sampler-3"]);
}

#[tokio::test]
async fn live_diff_says_that_it_does_not_apply_beside_a_running_maestro() {
    let (site, mut maestro) = Site::with_maestro().await;
    maestro.until_healthy().await;
    let diff = format!("--address {} diff --live --json cluster.yaml", maestro.address);
    let is_exempted =
        |report: Value| report["remarks"].as_array().unwrap().iter().any(|each| each["kind"] == "not_applicable");
    assert!(is_exempted(json_of(&site, &diff, 0)));

    maestro.end("KILL").await;
    assert!(!is_exempted(json_of(&site, &diff, 0)));
}

#[test]
fn live_diff_fails_if_no_daemon_responds() {
    Site::without_daemons().ctrl("--ldms_config cluster.yaml --diff --live").assert(1, &["sampler-[1-8]", "no daemon"]);
}
