//! `http_api.md` and `json.md` describe the routes, status codes and JSON that the programs implement.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::Duration;

use maestro::http::Identity;
use maestro::report::Condition;
use maestro::report::catalog::daemons::SamplerDown;
use maestro::report::status::Status;
use maestro::report::status::notifications::{NotificationState, Snapshot};
use maestro::simulation::testbed::Etcd;
use maestro::util::Name;
use regex::Regex;
use serde_json::{Value, json};
use tokio::process::Command;

use super::json_types::{Types, without_links};
use super::page::{code_block, rows};
use super::samples;
use super::server::Server;
use crate::root;

const PAGE: &str = "http_api.md";
const FIELDS: &str = "json.md";
const ROUTER: &str = include_str!("../../../src/http/paths.rs");

fn column(heading: &str, index: usize) -> BTreeSet<String> {
    rows(PAGE, heading).iter().map(|row| row[index].trim_matches('`').to_owned()).collect()
}

/// The first capture group of each match.
fn captures(pattern: &str, text: &str) -> BTreeSet<String> {
    Regex::new(pattern).unwrap().captures_iter(text).map(|found| found[1].to_owned()).collect()
}

/// An axum router cannot list its routes, so they are read from the source.
#[test]
fn page_lists_every_route_and_parameter() {
    assert_eq!(column("Routes", 0), captures(r#"\.route\(\s*"([^"]+)""#, ROUTER));
    let queries = Vec::from_iter(captures(r"(?s)#\[derive\(Deserialize\)\]\nstruct \w+ \{(.*?)\}", ROUTER)).concat();
    let mut parameters = captures(r"(?m)^ +(\w+): ", &queries);
    parameters.extend(["own", "fresh", "until_s"].map(str::to_owned));
    assert_eq!(column("Query parameters", 1), parameters);
}

#[tokio::test]
async fn each_route_returns_the_documented_type() {
    let (server, mut types) = (Server::start(false).await, Types::of_page());
    for row in rows(PAGE, "Routes") {
        let route = row[0].trim_matches('`');
        let response = server.get(&format!("{route}{}", if route == "/story" { "?name=node-1" } else { "" })).await;
        assert_eq!(response.code, "200", "{route}: {}", response.body);
        assert_eq!(response.head.contains("application/json"), row[1] != "text", "{route}");
        if row[1] != "text" {
            assert!(response.body.len() > 2, "{route} is empty, so its type cannot be checked");
            types.check(&without_links(&row[1]), &serde_json::from_str(&response.body).unwrap(), route);
        }
    }
    let ranges = server.get("/nodes?alike=true").await.body;
    types.check("array of Node range", &serde_json::from_str(&ranges).unwrap(), "/nodes?alike=true");
    let summary = server.get("/story?name=node-1&summary=true").await.body;
    types.check("Summary of stories", &serde_json::from_str(&summary).unwrap(), "/story?summary=true");
}

#[tokio::test]
async fn fresh_status_is_never_from_the_cache() {
    let server = Server::start(false).await;
    for _ in 0..3 {
        server.get("/status").await;
        let before = server.overviews.load(Ordering::Relaxed);
        assert_eq!(server.get("/status?fresh").await.code, "200");
        assert!(server.overviews.load(Ordering::Relaxed) > before);
    }
}

#[tokio::test]
async fn each_parameter_has_the_documented_type() {
    let server = Server::start(false).await;
    for row in rows(PAGE, "Query parameters") {
        let required = if row[1] == "`summary`" { "name=node-1&" } else { "" };
        let query = format!("{}?{required}{}", row[0].trim_matches('`'), row[1].trim_matches('`'));
        let cases: &[(&str, &str)] = match row[2].as_str() {
            "no value" => &[("", "200")],
            "boolean" => &[("=true", "200"), ("=7", "400")],
            "integer" => &[("=7", "200"), ("=true", "400")],
            "hostlist" => &[("=node-%5B1-2%5D", "200"), ("=nobody", "404")],
            "codes" => &[("=SAMPLER_DOWN,aggregator_down", "200"), ("=NO_SUCH_CODE", "400")],
            other => panic!("{query} has the unknown type {other}"),
        };
        for (value, code) in cases {
            assert_eq!(server.get(&format!("{query}{value}")).await.code, *code, "{query}{value}");
        }
    }
}

#[tokio::test]
async fn page_lists_the_status_codes_and_headers() {
    let server = Server::start(true).await;
    let mut codes = BTreeSet::new();
    for (method, path, headers, code) in [
        ("HEAD", "/status", "", "200"),
        ("GET", "/story", "", "400"),
        ("GET", "/status", "Sec-Fetch-Site: cross-site\r\n", "403"),
        ("GET", "/nothing", "", "404"),
        ("POST", "/status", "", "405"),
        ("GET", "/status", "Host: other.example\r\n", "421"),
        ("GET", "/readyz", "", "503"),
    ] {
        assert_eq!(server.request(method, path, headers).await.code, code, "{method} {path} {headers}");
        codes.insert(code.to_owned());
    }
    assert_eq!(column("Status codes", 0), codes);
    assert_eq!(column("Response headers", 0), captures(r"(?m)^(maestro-[\w-]+):", &server.get("/status").await.head));
}

async fn maestro_ctrl(arguments: &[&str], directory: &Path) -> Vec<u8> {
    let mut command = Command::new(env!("CARGO_BIN_EXE_maestro_ctrl"));
    command.args(arguments).current_dir(directory).env_clear().env("HOME", directory);
    let output = command.output().await.unwrap();
    assert!(output.status.success() || !output.stdout.is_empty(), "{arguments:?}: {output:?}");
    output.stdout
}

/// Runs each command that the page lists, and checks its output.
async fn check_commands(types: &mut Types) {
    let (server, etcd, directory) = (Server::start(false).await, Etcd::start().await, tempfile::tempdir().unwrap());
    let (directory, endpoint) = (directory.path(), etcd.endpoint());
    let (host, port) = endpoint.rsplit_once(':').unwrap();
    fs::write(directory.join("etcd.yaml"), format!("members: [{{ host: {host}, port: {port} }}]")).unwrap();
    fs::copy(root().join("config/small.yaml"), directory.join("small.yaml")).unwrap();
    maestro_ctrl(&["load", "small.yaml", "--cluster", "etcd.yaml", "--reason", "test"], directory).await;
    // The JSON of `diff` and `rollback --diff` has a section of its own.
    let mut listed = BTreeSet::from(["diff", "rollback"].map(str::to_owned));
    for row in rows(FIELDS, "JSON output of maestro_ctrl") {
        let line = row[0].trim_matches('`').replace("NAME", "node-1");
        let mut arguments: Vec<&str> = line.split(' ').skip(1).collect();
        listed.insert(arguments[0].to_owned());
        let needs_etcd = ["drain", "undrain", "history"].contains(&arguments[0]);
        arguments.extend(if needs_etcd { ["--cluster", "etcd.yaml"] } else { ["--address", &server.address] });
        let output = maestro_ctrl(&arguments, directory).await;
        types.check(&without_links(&row[1]), &serde_json::from_slice(&output).unwrap(), &line);
    }
    maestro_ctrl(&["--manual", "."], directory).await;
    let reference = fs::read_to_string(directory.join("maestro_ctrl.md")).unwrap();
    let chapters = reference.split("\n## maestro_ctrl ").skip(1);
    let with_json = chapters.filter(|chapter| chapter.contains("| `--json`") || chapter.contains("`json`"));
    assert_eq!(listed, with_json.map(|chapter| chapter.lines().next().unwrap().to_owned()).collect());
}

/// The notifications for a problem that starts, spreads to a second sampler, and clears.
fn notifications() -> Vec<Value> {
    // The private type that wraps a notification adds these fields.
    let source = include_str!("../../../src/push/notify_command.rs");
    let wrapper = Vec::from_iter(captures(r"(?s)struct ProgramInput<'n> \{(.*?)\}", source)).concat();
    assert_eq!(Vec::from_iter(captures(r"(?m)^ +(\w+): ", &wrapper)), ["cluster", "notification"]);
    let mut state = NotificationState::default();
    let mut all = Vec::new();
    for (step, names) in (1..).zip([&["node-1"][..], &["node-1", "node-2"], &[], &[]]) {
        let now_ms = step * 60_000;
        let mut status = Status { at_ms: now_ms, ..Status::default() };
        if !names.is_empty() {
            let samplers = vec![(1, names.iter().map(|name| Name::from(*name)).collect())];
            let down = SamplerDown { samplers, reason: "refused".into(), is_widespread: false, now_ms };
            status.assessment.conditions.push(Condition { group: Some("agg-[1-2]".into()), ..down.into() });
        }
        for pending in state.poll(&Snapshot::of(&status), Duration::from_secs(1)) {
            let mut notification = json!(pending.notification);
            notification["cluster"] = json!("small");
            all.push(notification);
            state.record_delivery(pending, now_ms);
        }
    }
    all
}

#[tokio::test]
async fn page_lists_exactly_the_json_fields_and_values() {
    let mut types = Types::of_page();
    for (kind, value) in samples::all() {
        types.check(kind, &value, kind);
    }
    types.check("array of Notification", &notifications().into(), "--notify");
    let with_etcd = Identity { etcd_members: vec!["etcd-1:2379".into()], ..Identity::default() };
    let with_file = Identity { copy: Some("site.json".into()), directory_id: Some("1".into()), ..Identity::default() };
    types.check("array of Identity", &json!([with_etcd, with_file]), "/identity");
    check_commands(&mut types).await;
    assert!(types.unseen.is_empty(), "{FIELDS} lists what the programs never write: {:?}", types.unseen);
    types.check(
        "Notification",
        &serde_json::from_str(&code_block(FIELDS, "Notification", "json")).unwrap(),
        "the example",
    );
}
