//! The filters of `maestro_ctrl nodes` and `maestro_ctrl events`, and the codes that these views show.

use std::fs::{File, read_to_string};

use maestro::report::LoggedEvent;
use maestro::simulation::testbed::{Process, eventually};
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::http::get;
use crate::site::{Maestro, Site, TIMEOUT};

#[track_caller]
fn ctrl(site: &Site, maestro: &Maestro, line: &str) -> String {
    site.ctrl_ok(&format!("--address {} {line}", maestro.address))
}

#[track_caller]
fn parse<T: DeserializeOwned>(json: &str) -> Vec<T> {
    serde_json::from_str(json).unwrap()
}

/// Returns one string field of each object in a JSON array.
#[track_caller]
fn field(json: &str, key: &str) -> Vec<String> {
    parse::<Value>(json).iter().map(|object| object[key].as_str().unwrap().to_owned()).collect()
}

async fn until_output(site: &Site, maestro: &Maestro, line: &str, wanted: impl Fn(&str) -> bool) {
    eventually(line, TIMEOUT, async || wanted(&ctrl(site, maestro, line)).then_some(())).await;
}

#[tokio::test]
async fn nodes_and_status_show_drained_paused_and_down_samplers() {
    let (site, mut maestro) = Site::with_maestro().await;
    ctrl(&site, &maestro, "drain sampler-3 --reason DIMM --for 7d");
    ctrl(&site, &maestro, "pause sampler-4 --reason debugging");
    site.sim_command("kill", &["sampler-5"]);
    maestro
        .until("one sampler each is drained, paused and down", |status| {
            status.drained.len() == 1 && status.paused.len() == 1 && status.samplers.down.len() == 1
        })
        .await;
    until_output(&site, &maestro, "nodes --down -o name", |names| names == "sampler-5\n").await;
    let run = |line: &str| ctrl(&site, &maestro, line);

    assert_eq!(run("nodes --drained -o name"), "sampler-3\n");
    assert_eq!(run("nodes --drained --down -o name"), "sampler-3\nsampler-5\n");
    assert_eq!(field(&get(&maestro.address, "/nodes?drained=true", "").1, "name"), ["sampler-3"]);
    let both = get(&maestro.address, "/nodes?drained=true&down=true", "").1;
    assert_eq!(field(&both, "tone"), ["drained", "alarm"]);

    let json = run("nodes sampler-[3-5] --json");
    assert_eq!(field(&json, "name"), field(&run("nodes sampler-[3-5] --output json"), "name"));
    let nodes = parse::<Value>(&json);
    assert_eq!(nodes[0]["tone"], "drained");
    assert_eq!(nodes[0]["out_of_service"]["reason"], "DIMM");
    assert_eq!(nodes[1]["paused"]["reason"], "debugging");
    assert!(nodes[0].get("paused").is_none(), "{json}");

    let table = run("nodes --drained");
    let rows: Vec<&str> = table.lines().skip(1).collect();
    let [row] = rows[..] else { panic!("{table}") };
    let author = nodes[0]["out_of_service"]["by"].as_str().unwrap();
    assert!(["sampler-3", author, "UTC", "DIMM"].iter().all(|cell| row.contains(cell)), "{table}");
    assert!(run("nodes sampler-4").contains("paused"));

    for (sampler, code) in
        [("sampler-3", "SAMPLER_DRAINED"), ("sampler-4", "DAEMON_PAUSED"), ("sampler-5", "SAMPLER_DOWN")]
    {
        let status =
            |options: &str| site.ctrl(&format!("--address {} status {sampler} {options}", maestro.address)).stdout;
        let text = status("");
        // The second paragraph describes the daemon. Its events, which have codes too, come after that.
        assert!(text.split("\n\n").nth(1).unwrap().contains(&format!(" [{code}]")), "{text}");
        let details = parse::<Value>(&status("--json"));
        assert!(details[0]["conditions"].as_array().unwrap().iter().any(|one| one["code"] == code), "{details:?}");
    }
}

#[tokio::test]
async fn events_are_filtered_by_code() {
    let (site, maestro) = Site::with_maestro().await;
    let mut follow = site.ctrl_command(&format!("--address {} events --follow --code sampler_down", maestro.address));
    follow.stdout(File::create(site.path("followed")).unwrap());
    let _following = Process::start(&mut follow, "cargo builds it for this test");
    site.sim_command("kill", &["agg-2"]);
    until_output(&site, &maestro, "events", |text| text.contains(" [AGGREGATOR_DOWN]\n")).await;
    site.sim_command("kill", &["sampler-1"]);
    until_output(&site, &maestro, "events", |text| text.contains(" [SAMPLER_DOWN]\n")).await;
    site.sim_command("start", &["sampler-1"]);
    until_output(&site, &maestro, "events", |text| text.contains(" [SAMPLER_DOWN resolved]\n")).await;

    let codes = |json: &str| {
        let mut codes = field(json, "code");
        codes.sort();
        codes.dedup();
        codes
    };
    let events = |options: &str| ctrl(&site, &maestro, &format!("events --json {options}"));
    let both = ["AGGREGATOR_DOWN", "SAMPLER_DOWN"];
    assert!(codes(&events("")).len() > both.len());
    assert_eq!(codes(&events("--code Sampler_Down")), ["SAMPLER_DOWN"]);
    assert_eq!(codes(&events("--code SAMPLER_DOWN,AGGREGATOR_DOWN")), both);
    assert_eq!(codes(&events("--code SAMPLER_DOWN --code AGGREGATOR_DOWN")), both);
    assert_eq!(codes(&events("--code SAMPLER_DOWN,AGGREGATOR_DOWN agg-2")), ["AGGREGATOR_DOWN"]);
    assert_eq!(codes(&get(&maestro.address, "/events?code=sampler_down,aggregator_down", "").1), both);
    let warnings = parse::<LoggedEvent>(&events("--code SAMPLER_DOWN --warnings"));
    assert!(!warnings.is_empty() && warnings.iter().all(|event| event.is_warning || event.gap.is_some()));

    let followed = eventually("--follow shows the recovery", TIMEOUT, async || {
        Some(read_to_string(site.path("followed")).unwrap()).filter(|text| text.contains(" [SAMPLER_DOWN resolved]"))
    })
    .await;
    assert!(!followed.contains("[AGGREGATOR_DOWN"), "{followed}");

    let mistyped = site.ctrl(&format!("--address {} events --code SAMPLER_DOWM", maestro.address));
    assert_eq!(mistyped.code, Some(2), "{mistyped:?}");
    assert!(mistyped.stderr.contains("`SAMPLER_DOWN`"), "{mistyped:?}");
    let (head, body) = get(&maestro.address, "/events?code=SAMPLER_DOWM", "");
    assert!(head.contains(" 400 ") && body.contains("`SAMPLER_DOWN`"), "{head}\n{body}");
}
