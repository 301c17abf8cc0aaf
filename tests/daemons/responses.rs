//! Records the response of a working aggregator to each query that maestro reads, in `tests/fixtures/responses`, and
//! compares the fields of an installed ldmsd with that recording.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use maestro::ldmsd::observation::{ObservedPolicy, ObservedProducer, ObservedUpdater};
use maestro::ldmsd::status::{MessageStats, PolicyStats, StreamStats};
use maestro::ldmsd::{Build, Client, Command, LdmsVersion, Response, Standing};
use maestro::simulation::daemon::Reply;
use maestro::simulation::testbed::recordings::{self, RecordedResponse};
use maestro::simulation::testbed::{RealDaemon, TIMEOUT, eventually, real_ldmsd};
use serde_json::Value;

const FOLDER: &str = "responses";

const QUERIES: [&str; 12] = [
    "plugn_status",
    "plugn_sets",
    "prdcr_stats",
    "prdcr_status",
    "prdcr_set_status",
    "prdcr_listen_status",
    "updtr_status",
    "updtr_match_list",
    "strgp_status",
    "set_stats summary=false",
    "update_time_stats summary=true",
    "stream_status",
];

const SAMPLING: &str = "
    load name=meminfo
    config name=meminfo producer=recorded-HOST instance=recorded-HOST/meminfo schema=recorded-schema
    start name=meminfo interval=100000 offset=0";

const COLLECTING: &str = "
    prdcr_add name=recorded-node type=active xprt=sock host=127.0.0.1 port=PORT reconnect=100000
    prdcr_subscribe regex=.* stream=recorded-stream
    prdcr_start name=recorded-node
    prdcr_listen_add name=recorded-listener regex=recorded
    prdcr_listen_start name=recorded-listener
    updtr_add name=recorded-updater interval=100000 offset=30000
    updtr_prdcr_add name=recorded-updater regex=.*
    updtr_match_add name=recorded-updater regex=recorded match=schema
    updtr_start name=recorded-updater
    load name=store_csv
    config name=store_csv path=DIR buffer=0
    strgp_add name=recorded-policy plugin=store_csv container=rows schema=recorded-schema
    strgp_prdcr_add name=recorded-policy regex=.*
    strgp_metric_add name=recorded-policy metric=MemFree
    strgp_start name=recorded-policy";

/// Returns the further queries that maestro sends to a line. Each of the statistics crashes another line.
fn queries_of(line: LdmsVersion) -> &'static [&'static str] {
    match line {
        LdmsVersion::V44 => &["thread_stats", "store_time_stats"],
        LdmsVersion::V45 => &["thread_stats", "version"],
        LdmsVersion::Main => &["thread_stats", "version", "store_time_stats", "msg_stats"],
    }
}

async fn request(client: &mut Client, line: &str) -> Response {
    let response = client.request(Command::from_words(line.split_whitespace()).unwrap()).await;
    let response = response.unwrap_or_else(|error| panic!("`{line}`: {error}"));
    assert!(response.is_ok(), "this build refuses `{line}`: {} {}", response.code, response.text());
    response
}

async fn configured(lines: &str) -> (RealDaemon, Client) {
    let daemon = RealDaemon::start(&real_ldmsd(), &[]);
    let mut client = daemon.connect().await;
    for line in lines.replace("DIR", daemon.dir().to_str().unwrap()).trim().lines() {
        request(&mut client, line).await;
    }
    (daemon, client)
}

async fn record() -> Vec<RecordedResponse> {
    let Build { line, .. } = RealDaemon::build(&real_ldmsd()).await;
    let enabling = if line == LdmsVersion::V44 { "" } else { "stream_enable\nmsg_enable" };
    let (node, mut to_node) = configured(&(enabling.to_owned() + &SAMPLING.replace("HOST", "node"))).await;
    let collecting = COLLECTING.replace("PORT", &node.port().to_string());
    let (aggregator, mut client) =
        configured(&[enabling, &SAMPLING.replace("HOST", "top"), &collecting].concat()).await;
    let rows = aggregator.dir().join("rows/recorded-schema");
    eventually("rows are stored", TIMEOUT, async || {
        (std::fs::read_to_string(&rows).ok()?.lines().count() > 5).then_some(())
    })
    .await;
    request(&mut to_node, "stream_publish name=recorded-stream string=hello").await;
    if line == LdmsVersion::Main {
        let mut publisher = RealDaemon::tool(&real_ldmsd(), "ldms_msg_publish");
        publisher.args(["-x", "sock", "-h", "127.0.0.1", "-p", &aggregator.port().to_string()]);
        publisher.args(["-m", "recorded-tag", "-t", "string", "-f"]).arg(aggregator.dir().join("pid"));
        assert!(publisher.output().unwrap().status.success(), "{publisher:?}");
    }
    tokio::time::sleep(Duration::from_millis(500)).await;

    let prefix = real_ldmsd().ancestors().nth(2).unwrap().to_str().unwrap().to_owned();
    let mut recorded = Vec::new();
    for query in QUERIES.iter().chain(queries_of(line)) {
        let response = request(&mut client, query).await.json::<Value>();
        let text = response.unwrap_or_else(|error| panic!("`{query}`: {error}")).to_string();
        let response = serde_json::from_str(&text.replace(&format!("{prefix}/lib"), "<lib>")).unwrap();
        recorded.push(RecordedResponse { query: (*query).to_owned(), response });
    }
    recorded
}

/// The name of this test does not contain `real`, so that a run of the tests with real daemons changes no fixture.
#[tokio::test]
#[ignore = "replaces a fixture, and needs an ldmsd: set MAESTRO_TEST_LDMSD"]
async fn record_responses() {
    let lines: String = record().await.iter().map(|line| serde_json::to_string(line).unwrap() + "\n").collect();
    std::fs::write(recordings::of_build(FOLDER, &real_ldmsd()).await, lines).unwrap();
}

#[tokio::test]
#[ignore = "tests/check_ldms.sh runs it"]
async fn installed_ldms_has_the_recorded_fields() {
    let path = recordings::of_build(FOLDER, &real_ldmsd()).await;
    let found = differences(&recordings::responses(&path), &record().await);
    assert!(found.is_empty(), "this build differs from {}:\n{}", path.display(), found.join("\n"));
}

/// Names each field that is new, is missing or has another type, but not the fields within it.
fn differences(recorded: &[RecordedResponse], played: &[RecordedResponse]) -> Vec<String> {
    let mut found = Vec::new();
    for (recorded, played) in recorded.iter().zip(played) {
        let [old, new]: [BTreeMap<_, _>; 2] = [recorded, played].map(|line| recordings::fields(&line.response));
        let differs = |path: &[&str]| old.get(path) != new.get(path);
        let paths: BTreeSet<&Vec<&str>> = old.keys().chain(new.keys()).collect();
        for path in paths {
            if differs(path) && !path.split_last().is_some_and(|(_, parent)| differs(parent)) {
                let [old, new] = [&old, &new].map(|fields| fields.get(path).unwrap_or(&"absent"));
                found.push(format!("{}: /{} was {old}, and is {new} in this build", recorded.query, path.join("/")));
            }
        }
    }
    found
}

#[test]
fn changed_field_is_named_once() {
    let line = |response: &str| [RecordedResponse { query: "q".into(), response: response.parse().unwrap() }];
    let recorded = line(r#"{"recorded-a":{"n":1,"sets":[{"x":1}]}}"#);
    assert_eq!(differences(&recorded, &line(r#"{"recorded-b":{"n":2,"sets":[{"x":3}]}}"#)), [""; 0]);
    assert_eq!(
        differences(&recorded, &line(r#"{"recorded-a":{"n":"1","all":[{"x":1}]}}"#)),
        [
            "q: /*/all was absent, and is a list in this build",
            "q: /*/n was a number, and is a string in this build",
            "q: /*/sets was a list, and is absent in this build",
        ]
    );
}

#[test]
fn recorded_responses_are_read() {
    for line in LdmsVersion::ALL {
        let recorded = recordings::responses(&recordings::of_line(FOLDER, line));
        let response = |verb: &str| {
            let found = recorded.iter().find(|found| found.query.starts_with(verb))?;
            Some(Reply { code: 0, text: Some(found.response.to_string()), json: true }.to_response(1))
        };
        let [producer]: [ObservedProducer; 1] = response("prdcr_status").unwrap().json().unwrap();
        let [updater]: [ObservedUpdater; 1] = response("updtr_status").unwrap().json().unwrap();
        let [policy]: [ObservedPolicy; 1] = response("strgp_status").unwrap().json().unwrap();
        assert_eq!((producer.sets.len(), updater.running, policy.running), (1, true, true), "{line:?}");
        let streams: StreamStats = response("stream_status").unwrap().json().unwrap();
        assert_eq!(streams.0["recorded-stream"].count, 1, "{line:?}");
        if let Some(statistics) = response("store_time_stats") {
            let policies = PolicyStats::read(&statistics, line.numbering()).unwrap();
            assert!(policies[&policy.name].samples > 4, "{line:?}");
        }
        if let Some(tags) = response("msg_stats") {
            assert_eq!(tags.json::<MessageStats>().unwrap().0["recorded-tag"].count, 1);
        }
        if let Some(version) = response("version") {
            let build = Build::identify(&response("thread_stats").unwrap(), &version).unwrap();
            assert_eq!((build.line, build.standing), (line, Standing::Supported));
        }
    }
}
