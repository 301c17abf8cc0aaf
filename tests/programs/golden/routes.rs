//! The output of a running maestro: its etcd keys, its HTTP responses, and the reports of `maestro_ctrl`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use etcd_client::{GetOptions, KeyValue};
use maestro::report::status::DaemonState;
use maestro::simulation::site::{Etcd, eventually};
use regex::Regex;
use serde_json::Value;

use super::compare::compare;
use super::logs::PATIENT;
use super::transcript::Transcript;
use crate::http::get;
use crate::site::{HOME, Maestro, PATIENCE, Site, WITH_ETCD, condition};

/// A busy machine keeps up with these intervals.
const CALM: [(&str, &str); 2] = [
    ("mode: pull, interval: 200ms", "mode: pull, interval: 1s"),
    ("name: meminfo, interval: 200ms", "name: meminfo, interval: 1s"),
];
const LATER: (&str, &str) = ("name: loadavg, interval: 1s", "name: loadavg, interval: 2s");

/// The metrics whose values are the same each time have none of these words in their names.
const UNSTEADY: [&str; 5] = ["seconds", "bytes", "revision", "timestamp", "age"];

/// All is told once nothing has changed for so long.
const CALM_FOR: Duration = Duration::from_secs(2);

/// Waits until each aggregator collects these samplers, and maestro has nothing new to tell.
async fn until_calm(site: &Site, maestro: &Maestro, seen: &Transcript<'_>, placed: [&[usize]; 3]) {
    site.until_placed(placed).await;
    let (mut before, mut since) = (String::new(), Instant::now());
    eventually("maestro has nothing new to tell", PATIENCE, async || {
        let status = maestro.status().await.ok()?;
        let knows_all =
            status.groups.iter().all(|group| group.aggregators.iter().map(|one| one.sets).sum::<usize>() == 16);
        let text = serde_json::to_string(&status).unwrap();
        // The reason of a loss is soon another one: nobody listens there.
        let mut aggregators = status.groups.iter().flat_map(|group| &group.aggregators);
        let has_final_reasons = aggregators.all(|aggregator| match &aggregator.state {
            DaemonState::Down { reason } => reason.contains("connection refused"),
            _ => true,
        });
        let is_settled = knows_all && has_final_reasons && condition(&status, "WAITING_FOR_SAMPLES").is_none();
        let told = maestro.log() + &seen.seen(&text);
        if told != before || !is_settled {
            (before, since) = (told, Instant::now());
        }
        (since.elapsed() > CALM_FOR).then_some(())
    })
    .await;
}

/// Writes down the answer at a path.
fn ask(maestro: &Maestro, seen: &mut Transcript<'_>, path: &str) {
    let (head, body) = get(&maestro.address, path, "");
    let kind = head.lines().find_map(|line| line.strip_prefix("content-type: ")).unwrap_or("no type");
    seen.write(&format!("\nGET {path}\n[{}, {kind}]", head.lines().next().unwrap()));
    match serde_json::from_str(&body) {
        // Of the events, the warning is enough.
        Ok(Value::Array(mut events)) if path.starts_with("/events") => {
            events.retain(|event| event["is_warning"] == true);
            seen.json(&events.into());
        }
        Ok(json) => seen.json(&json),
        Err(_) if path == "/metrics" => seen.lines("  ", &steady(&body)),
        Err(_) => seen.lines("  ", &body),
    }
}

/// Writes down the files that a browser loads, by the headers that protect them.
fn page(maestro: &Maestro, seen: &mut Transcript<'_>) {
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
        seen.write(&format!("\nA browser loads {}, with the headers", Vec::from_iter(files).join(" ")));
        seen.lines("  ", &protection);
    }
}

/// The metrics in the order of their names, without the values that differ from run to run. Of a histogram, one bucket is
/// enough.
fn steady(metrics: &str) -> String {
    let mut families: Vec<Vec<String>> = Vec::new();
    for line in metrics.lines().filter(|line| !line.contains("_bucket{") || line.contains("+Inf")) {
        if line.starts_with("# HELP") {
            families.push(Vec::new());
        }
        let name = line.split(['{', ' ']).next().unwrap();
        let is_unsteady = !line.starts_with('#') && UNSTEADY.iter().any(|word| name.contains(word));
        let series = line.rsplit_once(' ').filter(|_| is_unsteady).map(|(series, _)| format!("{series} <value>"));
        families.last_mut().unwrap().push(series.unwrap_or_else(|| line.to_owned()));
    }
    // The zeros of one code stand for all, so that a new code does not change the golden file.
    for family in &mut families {
        family.retain(|line| {
            !line.starts_with("maestro_conditions{") || !line.ends_with(" 0.0") || line.contains("AGGREGATOR_DOWN")
        });
    }
    families.iter_mut().for_each(|family| family[2..].sort());
    families.concat().join("\n")
}

/// Writes down what has changed in etcd.
async fn changes(etcd: &Etcd, site: &Site, seen: &mut Transcript<'_>, known: &mut BTreeSet<String>) {
    let all = etcd.client().await.get("", Some(GetOptions::new().with_all_keys())).await.unwrap();
    let loaded = [site.yaml(&CALM), site.yaml(&[&CALM[..], &[LATER]].concat())];
    let line = |pair: &KeyValue| {
        let value = pair.value_str().unwrap();
        let value = if loaded.iter().any(|yaml| yaml == value) { "(the text of cluster.yaml)" } else { value };
        seen.seen(&format!("{} = {value}", pair.key_str().unwrap()))
    };
    let now: BTreeSet<String> = all.kvs().iter().map(line).collect();
    // `tests/layout` knows the keys of a configuration.
    let is_told = |line: &&String| !known.is_empty() || !line.starts_with("/cluster/");
    let gone = known.difference(&now).map(|line| format!("- {line}\n"));
    let new = now.difference(known).filter(is_told).map(|line| format!("+ {line}\n"));
    let changes = gone.chain(new).collect::<String>();
    seen.write(&changes);
    *known = now;
}

#[tokio::test]
async fn running_cluster() {
    let site = &Site::of(&CALM).await;
    let etcd = site.start_etcd().await;
    let (mut kept, mut known) = (Transcript::of(site), BTreeSet::new());
    for (pattern, word) in [
        (r"/last_updated = (.*)", "<time>"),
        (r"/events/alone/(\d+)", "<number>"),
        (r#""(?:pid|process|started_ticks|cfg_cntr|revision)":(\d+)"#, "<number>"),
        (r#""(?:boot|process_namespace)":"([^"]*)""#, "<id>"),
        // It holds the addresses.
        (r#""digest":"([^"]*)""#, "<digest>"),
    ] {
        kept.replace(pattern, word);
    }
    let mut changed = async |title: &str| {
        kept.chapter(title);
        changes(&etcd, site, &mut kept, &mut known).await;
    };
    site.load();
    changed("etcd after loading cluster.yaml, but for the configuration").await;
    site.write("cluster.yaml", &[&CALM[..], &[LATER]].concat());
    site.load();
    changed("after loading another interval of loadavg").await;
    for command in ["drain", "undrain"] {
        assert_eq!(site.maestro_ctrl(&[&[command, "agg-3"], &WITH_ETCD[..]].concat()).code, Some(0));
        changed(&format!("after `maestro_ctrl {command} agg-3`")).await;
    }
    let mut maestro = site.maestro(&[&PATIENT[..], &WITH_ETCD].concat());
    maestro.until_well().await;
    let mut seen = Transcript::of(site);
    seen.replace(r#""revision": ?(\d+)"#, "<revision>");
    seen.replace(r"\b(\d{4}-\d\d-\d\d \d\d:\d\d) UTC", "<time>");
    // The number that is left while one waits depends on the moment.
    seen.replace(r"\n! .*\b\d+ producers?\b.*", "");
    until_calm(site, &maestro, &seen, HOME).await;
    changed("after maestro has made the daemons right").await;

    seen.chapter("all is well");
    site.write("other.yaml", &CALM);
    let with_etcd = "--cluster etcd.yaml";
    let questions = [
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
    seen.ctrl_each(&questions, with_etcd);
    seen.ctrl(&format!("drain agg-3 --wait {with_etcd}"));
    let without_third: [&[usize]; 3] = [&[1, 2, 3, 7], &[4, 5, 6, 8], &[]];
    until_calm(site, &maestro, &seen, without_third).await;
    seen.ctrl_each(&["status", "drain agg-3"], with_etcd);
    seen.ctrl(&format!("undrain agg-3 --wait {with_etcd}"));
    until_calm(site, &maestro, &seen, HOME).await;

    site.order("kill", &["agg-3"]);
    until_calm(site, &maestro, &seen, without_third).await;
    seen.chapter("agg-3 is killed");
    for path in ["/livez", "/readyz", "/", "/status", "/story?name=agg-3", "/story?name=nobody", "/story"] {
        ask(&maestro, &mut seen, path);
    }
    for path in ["/events?name=agg-3&since_s=3600", "/events?since_s=soon", "/placement", "/nothing", "/metrics"] {
        ask(&maestro, &mut seen, path);
    }
    page(&maestro, &mut seen);
    let (foreign, _) = get(&maestro.address, "/status", "Host: foreign.example\r\n");
    seen.write(&format!("\nA foreign page gets {}", foreign.lines().next().unwrap()));
    seen.ctrl_each(&["status agg-3", "plan --down agg-2", "drain agg-[1-2]"], with_etcd);

    seen.chapter("maestro has ended");
    assert_eq!(maestro.end("TERM").await, Some(0));
    seen.ctrl_each(&["events", "events agg-9"], with_etcd);
    compare("programs/etcd.txt", kept.text());
    compare("programs/routes.txt", seen.text());
}
