//! `metrics.md` lists the metrics, labels and label values that `/metrics` serves.

use std::collections::BTreeSet;
use std::time::Duration;

use maestro::report::{ClusterEvent, MetricUpdate};
use regex::Regex;

use super::page::{assert_generated, code_spans, rows};
use super::server::Server;

struct Metric {
    name: String,
    kind: String,
    help: String,
    /// Each label with each of its values.
    labels: BTreeSet<(String, String)>,
}

/// A metric without a series is not served, so this gives a value to each metric that starts empty.
async fn scrape() -> Vec<Metric> {
    let server = Server::start(false).await;
    let measuring = |measured| ClusterEvent { measured: Some(measured), ..ClusterEvent::default() };
    server.metrics.record_event(&measuring(MetricUpdate::Refusal("prdcr_add")));
    server.metrics.record_event(&measuring(MetricUpdate::Takeover(Duration::from_secs(1))));
    server.metrics.set_etcd_state(true, Some(1), Some(false));
    let label = Regex::new(r#"(\w+)="([^"]*)""#).unwrap();
    let text = server.get("/metrics").await.body;
    let metric = |family: &str| {
        let mut lines = family.lines();
        let (name, help) = lines.next().unwrap().split_once(' ').unwrap();
        let kind = lines.next().unwrap().rsplit(' ').next().unwrap();
        let labels = lines.flat_map(|line| label.captures_iter(line));
        let labels = labels.map(|found| (found[1].to_owned(), found[2].to_owned())).collect();
        Metric { name: name.to_owned(), kind: kind.to_owned(), help: help.to_owned(), labels }
    };
    text.split("# HELP ").skip(1).map(metric).collect()
}

#[tokio::test]
async fn page_describes_every_metric() {
    let mut table = "| Metric | Type | Labels | Meaning |\n|---|---|---|---|\n".to_owned();
    for Metric { name, kind, help, labels } in scrape().await {
        let labels: BTreeSet<String> = labels.iter().map(|(label, _)| format!("`{label}`")).collect();
        table += &format!("| `{name}` | {kind} | {} | {help} |\n", Vec::from_iter(labels).join(", "));
    }
    assert_generated("metrics.md", &table.replace("|  |", "| |"));
}

#[tokio::test]
async fn page_lists_every_label_and_its_fixed_values() {
    let rows = rows("metrics.md", "Labels");
    for Metric { name, labels, .. } in scrape().await {
        for (label, _) in &labels {
            let applies = |metrics: &str| metrics == "several" || code_spans(metrics).contains(&name.as_str());
            let row = rows.iter().find(|row| code_spans(&row[0]) == [label] && applies(&row[1]));
            let values = &row.unwrap_or_else(|| panic!("the label `{label}` of {name} is not on the page"))[2];
            // A cell that starts with a value enumerates all values.
            if values.starts_with('`') {
                let listed: BTreeSet<&str> = code_spans(values).into_iter().filter(|s| !s.starts_with("--")).collect();
                let served = labels.iter().filter(|(other, _)| other == label).map(|(_, value)| value.as_str());
                assert_eq!(listed, served.collect(), "the values of `{label}` of {name}");
            }
        }
    }
}
