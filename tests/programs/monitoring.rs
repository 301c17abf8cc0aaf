//! `config/alerts.yaml` and `config/grafana.json`, with a real Prometheus.

use std::fs;
use std::process::{Command, Stdio};

use maestro::config::model::Cluster;
use maestro::http::get_json;
use maestro::report::Severity;
use maestro::report::catalog::condition_codes;
use maestro::report::catalog::configuration::ConfigMissing;
use maestro::report::status::Status;
use maestro::simulation::testbed::{FreePort, Process, eventually};
use regex::Regex;
use serde_json::{Value, json};

use crate::http::get;
use crate::site::{SLOW_INTERVALS, Site, TIMEOUT, WITH_ETCD, WITH_FILE};

const ALERTS: &str = include_str!("../../config/alerts.yaml");
const DASHBOARD: &str = include_str!("../../config/grafana.json");
const INSTALL_HINT: &str = "install it (Debian: apt-get install prometheus)";

#[test]
#[ignore = "needs Prometheus; `tests/run.sh --all` runs it"]
fn each_alert_fires_only_when_expected() {
    for arguments in [["check", "rules", "config/alerts.yaml"], ["test", "rules", "tests/fixtures/alerts.yaml"]] {
        let output = Command::new("promtool").args(arguments).current_dir(env!("CARGO_MANIFEST_DIR")).output();
        let output = output.expect(INSTALL_HINT);
        assert!(output.status.success(), "{output:?}");
    }
}

/// Holds the scraped `metrics` for an hour, and checks the most urgent alert for each code: `page`, `ticket` or none.
pub(crate) fn assert_alerts<'c>(metrics: &str, expected: impl Iterator<Item = (&'c str, Option<&'c str>)>) {
    let series = metrics.lines().filter(|line| !line.starts_with('#')).map(|line| {
        let (series, value) = line.rsplit_once(' ').unwrap();
        json!({ "series": series, "values": format!("{value}x60") })
    });
    let checks = expected.map(|(code, severity)| {
        let firing = |severity: &str| format!(r#"ALERTS{{alertstate="firing",code="{code}",severity="{severity}"}}"#);
        let most_urgent = format!("group by (severity) ({} or on (code) {})", firing("page"), firing("ticket"));
        let samples = severity.map(|severity| json!({ "labels": format!(r#"{{severity="{severity}"}}"#), "value": 1 }));
        json!({ "expr": most_urgent, "eval_time": "1h", "exp_samples": Vec::from_iter(samples) })
    });
    let test = json!({
        "rule_files": [concat!(env!("CARGO_MANIFEST_DIR"), "/config/alerts.yaml")],
        "tests": [{
            "interval": "1m",
            "input_series": Vec::from_iter(series),
            "promql_expr_test": Vec::from_iter(checks),
        }],
    });
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, test.to_string()).unwrap();
    let output = Command::new("promtool").args(["test", "rules"]).arg(file.path()).output().expect(INSTALL_HINT);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&[output.stdout, output.stderr].concat()));
}

#[test]
#[ignore = "needs Prometheus; `tests/run.sh --all` runs it"]
fn every_critical_condition_pages_and_every_lasting_warning_raises_a_ticket() {
    let codes = condition_codes();
    for (severity, alert) in [("critical", "page"), ("warning", "ticket")] {
        let series = codes.iter().map(|code| format!(r#"maestro_conditions{{code="{code}",severity="{severity}"}} 1"#));
        assert_alerts(&Vec::from_iter(series).join("\n"), codes.iter().map(|code| (code.as_str(), Some(alert))));
    }
}

#[test]
fn critical_result_without_a_configuration_has_a_critical_condition() {
    let status = Status::default().join(Vec::new(), &Cluster::default());
    let conditions = Vec::from_iter(status.assessment.conditions.iter().map(|one| (&one.code, one.severity)));
    assert_eq!((&*status.words.verdict, status.assessment.severity), ("CRITICAL", Severity::Critical));
    assert_eq!(conditions, [(&ConfigMissing::CODE, Severity::Critical)]);
}

#[tokio::test]
#[ignore = "needs Prometheus; `tests/run.sh --all` runs it"]
async fn healthy_pair_raises_no_alert() {
    let site = Site::of(&SLOW_INTERVALS).await;
    let _etcd = site.start_etcd().await;
    site.load();
    for arguments in [&WITH_ETCD[..], &["--ldms_config", "cluster.yaml"]] {
        let mut working = site.maestro(arguments);
        working.until_healthy().await;
        let mut spare = site.maestro(arguments);
        spare.until_waiting().await;
        let status = spare.until("no warning is left", |status| status.assessment.severity == Severity::Well).await;

        assert_eq!(site.maestro_ctrl(&["status", "--address", &spare.address]).code, Some(0));
        assert_eq!(&*status.words.verdict, "OK", "{arguments:?}");
        let metrics = get(&spare.address, "/metrics", "").1;
        assert!(metrics.contains("\nmaestro_result 0.0\n"), "{metrics}");
        assert!(metrics.contains("\nmaestro_instances 1.0\n"), "{metrics}");
        let with_leader = metrics + r#"maestro_leader{instance="working"} 1"#;
        assert_alerts(&with_leader, condition_codes().iter().map(|code| (code.as_str(), None)));
    }
}

#[tokio::test]
#[ignore = "needs Prometheus; `tests/run.sh --all` runs it"]
async fn losing_the_only_store_is_critical_and_pages_even_after_a_forced_drain() {
    let (site, mut maestro) = Site::with_maestro().await;
    let address = maestro.address.clone();
    assert_eq!(site.maestro_ctrl(&["--address", &address, "drain", "top", "--force"]).code, Some(0));
    site.sim_command("kill", &["top"]);
    maestro.until("the result is critical", |status: &Status| status.words.verdict == "CRITICAL").await;
    assert_alerts(&get(&address, "/metrics", "").1, [("AGGREGATOR_DOWN", Some("page"))].into_iter());
}

#[tokio::test]
async fn conditions_metric_counts_a_condition_until_it_clears() {
    let (site, maestro) = Site::with_maestro().await;
    let until_nonzero_series = async |wanted: &[&str]| {
        eventually(&format!("the series above 0 are {wanted:?}"), TIMEOUT, async || {
            let metrics = get(&maestro.address, "/metrics", "").1;
            let series = metrics.lines().filter_map(|line| line.strip_prefix("maestro_conditions"));
            let (zero, nonzero): (Vec<&str>, Vec<&str>) = series.partition(|line| line.ends_with(" 0.0"));
            assert!(zero.contains(&r#"{code="SAMPLER_DOWN",severity="warning"} 0.0"#), "{metrics}");
            (nonzero == wanted).then_some(())
        })
        .await;
    };
    until_nonzero_series(&[]).await;
    site.sim_command("kill", &["agg-2"]);
    until_nonzero_series(&[r#"{code="AGGREGATOR_DOWN",severity="warning"} 1.0"#]).await;
    site.sim_command("start", &["agg-2"]);
    until_nonzero_series(&[]).await;
}

/// The expressions in the rules or in the dashboard, with its variables filled in.
fn expressions(value: &Value) -> Vec<String> {
    match value {
        Value::Object(fields) => {
            let own = fields.get("expr").and_then(Value::as_str).map(|expression| {
                let filled = expression.replace("$job", "maestro").replace("$group", ".*");
                filled.replace("$__rate_interval", "1m").replace("$__range", "1h")
            });
            own.into_iter().chain(fields.values().flat_map(expressions)).collect()
        }
        Value::Array(values) => values.iter().flat_map(expressions).collect(),
        _ => Vec::new(),
    }
}

/// Configures two metric sets with the same name. The daemon rejects the second.
const ONE_SET_TWICE: [(&str, &str); 2] = [
    ("samplers:\n", "samplers:\n  - { daemons: sampler-1, plugins: [ net-1, net-2 ] }\n"),
    (
        "plugins:\n",
        "plugins:
  net-1: { name: procnetdev2, interval: 1s, config: [ { schema: net, instance: twice } ] }
  net-2: { name: procnetdev2, interval: 1s, config: [ { schema: net, instance: twice } ] }
",
    ),
];

#[tokio::test]
#[ignore = "needs Prometheus; `tests/run.sh --all` runs it"]
async fn prometheus_finds_all_queried_metrics_and_alerts_on_no_aggregator() {
    // Some series exist only with a subscription, after a daemon has rejected a command, or after an aggregator has failed.
    let subscription =
        ("  - daemons: *first-level\n", "  - daemons: *first-level\n    subscribe: [ { stream: io } ]\n");
    let site = Site::of(&[&ONE_SET_TWICE[..], &[subscription]].concat()).await;
    let _etcd = site.start_etcd().await;
    site.load();
    let mut maestro = site.maestro(&[&WITH_ETCD[..], &["--rebalance", "sets"]].concat());
    maestro.until("a daemon has refused something", |status| !status.refusals.is_empty()).await;
    // The failure of an aggregator that has delivered nothing yet needs no takeover.
    let delivers = |status: &Status| {
        let mut aggregators = status.groups.iter().flat_map(|group| &group.aggregators);
        aggregators.any(|aggregator| aggregator.name.as_str() == "agg-3" && aggregator.newest.is_some())
    };
    maestro.until("agg-3 has a sample", delivers).await;
    site.sim_command("kill", &["agg-3"]);

    let rules: Value = serde_yaml::from_str(ALERTS).unwrap();
    let dashboard: Value = serde_json::from_str(DASHBOARD).unwrap();
    let expressions = [expressions(&rules), expressions(&dashboard)].concat();
    let (all, name) = (expressions.join("\n"), Regex::new(r"\bmaestro_\w+").unwrap());
    for name in name.find_iter(&all).map(|found| found.as_str()) {
        let series = format!("# TYPE {} ", name.trim_suffix("_bucket"));
        let is_exported = async || get(&maestro.address, "/metrics", "").1.contains(&series).then_some(());
        eventually(&format!("there is {name}"), TIMEOUT, is_exported).await;
    }

    // Remove the `for:` clauses, so that alerts fire immediately.
    let is_kept = |line: &&str| !line.trim_start().starts_with("for: ");
    site.write_text("alerts.yaml", &ALERTS.lines().filter(is_kept).collect::<Vec<_>>().join("\n"));
    site.write_text(
        "prometheus.yaml",
        &format!(
            "global: {{ scrape_interval: 300ms, scrape_timeout: 300ms, evaluation_interval: 300ms }}\n\
             rule_files: [ alerts.yaml ]\n\
             scrape_configs: [ {{ job_name: maestro, static_configs: [ {{ targets: [ '{}' ] }} ] }} ]\n",
            maestro.address
        ),
    );
    let (prometheus, mut command) = (FreePort::reserve(), site.command("prometheus"));
    command.args(["--config.file=prometheus.yaml", "--storage.tsdb.path=prometheus"]);
    command.arg(format!("--web.listen-address={}", prometheus.endpoint())).stdout(Stdio::null()).stderr(Stdio::null());
    let _prometheus = Process::start(&mut command, INSTALL_HINT);
    let query = async |expression: &str| {
        let mut path = form_urlencoded::Serializer::new("/api/v1/query?".to_owned());
        get_json::<Value>(&prometheus.endpoint(), &path.append_pair("query", expression).finish(), None, TIMEOUT).await
    };
    let has_result = |response: &Value| response["data"]["result"].as_array().is_some_and(|found| !found.is_empty());
    let until = async |expression: &str| {
        eventually(expression, TIMEOUT, async || query(expression).await.ok().filter(has_result)).await
    };
    until("maestro_leader == 1").await;
    for expression in &expressions {
        let response = query(expression).await;
        assert!(response.as_ref().is_ok_and(|response| response["status"] == "success"), "{expression}: {response:?}");
    }

    let alert = r#"ALERTS{alertname="LdmsNoAggregator", alertstate="firing"}"#;
    assert!(!has_result(&query(alert).await.unwrap()));
    site.sim_command("kill", &["top"]);
    let fired = until(alert).await;
    assert_eq!(fired["data"]["result"][0]["metric"]["group"], "top", "{fired}");

    let top_row = dashboard["panels"].as_array().unwrap().iter().filter(|panel| panel["gridPos"]["y"] == 0);
    let top_row: Vec<String> = top_row.flat_map(self::expressions).collect();
    let [result, conditions, lost_samples, ..] = &top_row[..] else { panic!("{top_row:?}") };
    until(&format!("{result} == 2")).await;
    until(&format!(r#"({conditions}) and on (code) maestro_conditions{{code="AGGREGATOR_DOWN"}}"#)).await;
    until(lost_samples).await;
}

#[tokio::test]
async fn unanswered_request_for_message_counts_costs_only_the_counts() {
    let site =
        Site::of(&[("  - daemons: *first-level\n", "  - daemons: *first-level\n    subscribe: [ { stream: io } ]\n")])
            .await;
    let mut maestro = site.maestro(&WITH_FILE);
    let counted = |status: &Status| {
        let aggregators = status.groups.iter().flat_map(|group| &group.aggregators);
        aggregators.filter(|each| each.subscriptions.iter().any(|own| own.received.is_some())).count()
    };
    maestro.until("all have counts", |status| counted(status) == 3).await;
    site.sim_command("fault", &["agg-1", "--verb", "stream_status", "silent"]);
    maestro.until("agg-1 has none", |status| counted(status) == 2).await;
    let status = maestro.until_healthy().await;
    assert!(counted(&status) == 2 && !maestro.log().contains("AGGREGATOR_DOWN"), "{}", maestro.log());
}
