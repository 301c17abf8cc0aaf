//! The output of a running maestro: its etcd keys, its HTTP responses, and the reports of `maestro_ctrl`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use etcd_client::{GetOptions, KeyValue};
use maestro::report::status::DaemonState;
use maestro::simulation::testbed::golden::compare;
use maestro::simulation::testbed::{Etcd, eventually};
use regex::Regex;
use serde_json::Value;

use super::logs::slow_with;
use super::transcript::Transcript;
use crate::http::get;
use crate::site::{DEFAULT_PLACEMENT, Maestro, SLOW_INTERVALS, SLOWER_LOADAVG, Site, TIMEOUT, WITH_ETCD, condition};

/// A metric with one of these words in its name has a value that varies between runs.
const VOLATILE: [&str; 5] = ["seconds", "bytes", "revision", "timestamp", "age"];

/// The status and the log count as settled once they have not changed for this long.
const QUIET_PERIOD: Duration = Duration::from_secs(2);

/// Waits until each aggregator collects these samplers, and the status and the log have stopped changing.
async fn until_settled(site: &Site, maestro: &Maestro, transcript: &Transcript<'_>, placed: [&[usize]; 3]) {
    site.until_placed(placed).await;
    let (mut before, mut since) = (String::new(), Instant::now());
    eventually("maestro has nothing new to tell", TIMEOUT, async || {
        let mut status = maestro.status().await.ok()?;
        status.rollout.evidence = None;
        let knows_all =
            status.groups.iter().all(|group| group.aggregators.iter().map(|one| one.sets).sum::<usize>() == 16);
        let text = serde_json::to_string(&status).unwrap();
        // The reason why a killed aggregator is down soon changes to "connection refused".
        let mut aggregators = status.groups.iter().flat_map(|group| &group.aggregators);
        let has_final_reasons = aggregators.all(|aggregator| match &aggregator.state {
            DaemonState::Down { reason } => reason.to_string().contains("connection refused"),
            _ => true,
        });
        let is_settled = knows_all && has_final_reasons && condition(&status, "WAITING_FOR_SAMPLES").is_none();
        let snapshot = maestro.log() + &transcript.normalized(&text);
        if snapshot != before || !is_settled {
            (before, since) = (snapshot, Instant::now());
        }
        (since.elapsed() > QUIET_PERIOD).then_some(())
    })
    .await;
}

/// Records queries that change nothing, at a time when maestro does not report that its machine is overloaded.
async fn record_at_ease(maestro: &Maestro, transcript: &mut Transcript<'_>, record: impl Fn(&mut Transcript<'_>)) {
    let overloads = async || {
        let is_overloaded = condition(&maestro.status().await.ok()?, "MAESTRO_OVERLOADED").is_some();
        (!is_overloaded).then(|| maestro.log().matches("[MAESTRO_OVERLOADED]").count())
    };
    *transcript = eventually("maestro is not overloaded", TIMEOUT, async || {
        let (before, mut attempt) = (overloads().await?, transcript.clone());
        record(&mut attempt);
        (overloads().await? == before).then_some(attempt)
    })
    .await;
}

/// Records the response to a GET request.
fn record_get(maestro: &Maestro, transcript: &mut Transcript<'_>, path: &str) {
    let (head, body) = get(&maestro.address, path, "");
    let kind = head.lines().find_map(|line| line.strip_prefix("content-type: ")).unwrap_or("no type");
    transcript.write(&format!("\nGET {path}\n[{}, {kind}]", head.lines().next().unwrap()));
    match serde_json::from_str(&body) {
        // Record only the warnings.
        Ok(Value::Array(mut events)) if path.starts_with("/events") => {
            events.retain(|event| event["is_warning"] == true);
            transcript.json(&events.into());
        }
        Ok(mut json) => {
            // Its entries depend on the moment of the last survey.
            if let Some(evidence) = json.pointer_mut("/rollout/evidence") {
                *evidence = "<evidence>".into();
            }
            transcript.json(&json);
        }
        Err(_) if path == "/metrics" => transcript.lines("  ", &normalize_metrics(&body)),
        Err(_) => transcript.lines("  ", &body),
    }
}

/// Records the files that a browser loads, grouped by their security headers.
fn page(maestro: &Maestro, transcript: &mut Transcript<'_>) {
    let named = Regex::new(r#"["'](?:\./|/)?([a-z]+\.(?:js|css))["']"#).unwrap();
    let (mut known, mut left) = (BTreeSet::new(), vec!["/".to_owned()]);
    let mut files: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    while let Some(path) = left.pop() {
        let (head, body) = get(&maestro.address, &path, "Accept: text/html\r\n");
        let files_in_it = named.captures_iter(&body).map(|found| format!("/{}", &found[1]));
        left.extend(files_in_it.filter(|file| known.insert(file.clone())));
        let own = ["HTTP/", "content-type: ", "date: ", "content-length: "];
        let protection = head.lines().filter(|line| !own.iter().any(|word| line.starts_with(word)));
        files.entry(protection.collect::<Vec<_>>().join("\n")).or_default().insert(path);
    }
    for (protection, files) in files {
        transcript.write(&format!("\nA browser loads {}, with the headers", Vec::from_iter(files).join(" ")));
        transcript.lines("  ", &protection);
    }
}

/// Sorts the series of each metric, and masks values that vary between runs. Keeps only the `+Inf` bucket of a
/// histogram.
fn normalize_metrics(metrics: &str) -> String {
    let mut families: Vec<Vec<String>> = Vec::new();
    for line in metrics.lines().filter(|line| !line.contains("_bucket{") || line.contains("+Inf")) {
        if line.starts_with("# HELP") {
            families.push(Vec::new());
        }
        let name = line.split(['{', ' ']).next().unwrap();
        let is_volatile = !line.starts_with('#') && VOLATILE.iter().any(|word| name.contains(word));
        let series = line.rsplit_once(' ').filter(|_| is_volatile).map(|(series, _)| format!("{series} <value>"));
        families.last_mut().unwrap().push(series.unwrap_or_else(|| line.to_owned()));
    }
    // Keep the zero series of only one code, so that a new code does not change the golden file.
    for family in &mut families {
        family.retain(|line| {
            !line.starts_with("maestro_conditions{") || !line.ends_with(" 0.0") || line.contains("AGGREGATOR_DOWN")
        });
    }
    families.iter_mut().for_each(|family| family[2..].sort());
    families.concat().join("\n")
}

/// Records the changes in etcd since the previous call.
async fn changes(etcd: &Etcd, site: &Site, transcript: &mut Transcript<'_>, known: &mut BTreeSet<String>) {
    let all = etcd.client().await.get("", Some(GetOptions::new().with_all_keys())).await.unwrap();
    let loaded = [site.yaml(&SLOW_INTERVALS), site.yaml(&slow_with(&[SLOWER_LOADAVG]))];
    let line = |pair: &KeyValue| {
        let value = pair.value_str().unwrap();
        let value = if loaded.iter().any(|yaml| yaml == value) { "(the text of cluster.yaml)" } else { value };
        transcript.normalized(&format!("{} = {value}", pair.key_str().unwrap()))
    };
    let now: BTreeSet<String> =
        all.kvs().iter().map(line).filter(|line| !line.contains("MAESTRO_OVERLOADED")).collect();
    // `tests/layout` covers the keys of a configuration.
    let is_recorded = |line: &&String| !known.is_empty() || !line.starts_with("/cluster/");
    let gone = known.difference(&now).map(|line| format!("- {line}\n"));
    let new = now.difference(known).filter(is_recorded).map(|line| format!("+ {line}\n"));
    let changes = gone.chain(new).collect::<String>();
    transcript.write(&changes);
    *known = now;
}

#[tokio::test]
async fn running_cluster() {
    let site = &Site::of(&SLOW_INTERVALS).await;
    let etcd = site.start_etcd().await;
    let (mut etcd_transcript, mut known) = (Transcript::of(site), BTreeSet::new());
    for (pattern, word) in [
        (r"/last_updated = (.*)", "<time>"),
        (r"/events/alone/(\d+)", "<number>"),
        (r#""(?:pid|process|started_ticks|cfg_cntr|revision)":(\d+)"#, "<number>"),
        (r#""(?:boot|process_namespace)":"([^"]*)""#, "<id>"),
        // They are recorded after a survey, which may not have run yet.
        (r#"(,"(?:first_digests|columns|row_bytes)":\{[^}]*\})"#, ""),
        // The digest depends on the addresses, which vary between runs.
        (r#""digest":"([^"]*)""#, "<digest>"),
    ] {
        etcd_transcript.replace(pattern, word);
    }
    let mut changed = async |title: &str| {
        etcd_transcript.chapter(title);
        changes(&etcd, site, &mut etcd_transcript, &mut known).await;
    };
    site.load();
    changed("etcd after loading cluster.yaml, but for the configuration").await;
    site.write("cluster.yaml", &slow_with(&[SLOWER_LOADAVG]));
    site.load();
    changed("after loading another interval of loadavg").await;
    for command in ["drain", "undrain"] {
        assert_eq!(site.maestro_ctrl(&[&[command, "agg-3"], &WITH_ETCD[..]].concat()).code, Some(0));
        changed(&format!("after `maestro_ctrl {command} agg-3`")).await;
    }
    let mut maestro = site.maestro(&WITH_ETCD);
    maestro.until_healthy().await;
    let mut transcript = Transcript::of(site);
    transcript.replace(r#""revision": ?(\d+)"#, "<revision>");
    transcript.replace(r"\b(\d{4}-\d\d-\d\d \d\d:\d\d) UTC", "<time>");
    // The number of remaining producers that `--wait` prints depends on timing.
    transcript.replace(r"\n! .*\b\d+ producers?\b.*", "");
    until_settled(site, &maestro, &transcript, DEFAULT_PLACEMENT).await;
    changed("after maestro has made the daemons right").await;

    transcript.chapter("all is well");
    site.write("other.yaml", &SLOW_INTERVALS);
    let with_etcd = "--cluster etcd.yaml";
    let commands = [
        "status",
        "status sampler-1",
        "status nobody",
        "status --prefix orion",
        "plan",
        "plan --drain agg-1",
        "plan --drain agg-4",
        "plan --down top",
        "plan --ldms_config other.yaml --json",
        "--ldms_config other.yaml --prefix cluster --diff",
        "delete --yes",
        "drain agg-[1-3]",
    ];
    record_at_ease(&maestro, &mut transcript, |attempt| attempt.ctrl_each(&commands, with_etcd)).await;
    transcript.ctrl(&format!("drain agg-3 --wait {with_etcd}"));
    let without_third: [&[usize]; 3] = [&[1, 2, 3, 7], &[4, 5, 6, 8], &[]];
    until_settled(site, &maestro, &transcript, without_third).await;
    record_at_ease(&maestro, &mut transcript, |attempt| attempt.ctrl_each(&["status", "drain agg-3"], with_etcd)).await;
    transcript.ctrl(&format!("undrain agg-3 --wait {with_etcd}"));
    until_settled(site, &maestro, &transcript, DEFAULT_PLACEMENT).await;

    site.sim_command("kill", &["agg-3"]);
    until_settled(site, &maestro, &transcript, without_third).await;
    transcript.chapter("agg-3 is killed");
    for path in ["/livez", "/readyz", "/", "/status", "/story?name=agg-3", "/story?name=nobody", "/story"] {
        record_at_ease(&maestro, &mut transcript, |attempt| record_get(&maestro, attempt, path)).await;
    }
    for path in ["/events?name=agg-3&since_s=3600", "/events?since_s=soon", "/placement", "/nothing", "/metrics"] {
        record_at_ease(&maestro, &mut transcript, |attempt| record_get(&maestro, attempt, path)).await;
    }
    page(&maestro, &mut transcript);
    let (foreign, _) = get(&maestro.address, "/status", "Host: foreign.example\r\n");
    transcript.write(&format!("\nA foreign page gets {}", foreign.lines().next().unwrap()));
    record_at_ease(&maestro, &mut transcript, |attempt| {
        attempt.ctrl_each(&["status agg-3", "plan --down agg-2", "drain agg-[1-2]"], with_etcd);
    })
    .await;

    transcript.chapter("maestro has ended");
    assert_eq!(maestro.end("TERM").await, Some(0));
    transcript.ctrl_each(&["events", "events agg-9"], with_etcd);
    compare("programs/etcd.txt", etcd_transcript.text());
    compare("programs/routes.txt", transcript.text());
}
