//! Reports on a running simulation: which daemon collects from which producers, and which samples were lost.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use serde::Serialize;

use super::cluster::SimulatedCluster;
use super::daemon::ProducerView;
use super::journal::SetGaps;
use super::net::now_us;
use crate::util::Name;
use crate::util::hostlist::fold;

#[derive(Debug, Serialize)]
pub(crate) struct DaemonReport {
    name: String,
    /// `up`, `down` or `hangs`.
    state: &'static str,
    /// 0 for samplers, 1 for their aggregators, and so on.
    level: u32,
    producers: usize,
    /// The connected producers.
    collects: Vec<String>,
    /// The number of copies of the producers' metric sets.
    ready_sets: usize,
    own_sets: usize,
    /// The number of samples collected since the simulation began.
    samples: u64,
    latest_age_ms: Option<u64>,
}

#[derive(Debug, Serialize)]
pub(crate) struct RunningProducers {
    name: String,
    /// `up`, `down` or `hangs`.
    state: &'static str,
    /// When the daemon was last started, killed, paused or resumed, in microseconds since 1970.
    since_us: u64,
    producers: Vec<ProducerView>,
}

pub(crate) async fn running(cluster: &SimulatedCluster) -> Vec<RunningProducers> {
    let mut running = Vec::new();
    for (name, slot) in &cluster.slots {
        let producers = slot.query_overview().await.running;
        running.push(RunningProducers {
            name: name.to_string(),
            state: slot.state(),
            since_us: slot.since_us,
            producers,
        });
    }
    running
}

pub(crate) async fn status(cluster: &SimulatedCluster) -> Vec<DaemonReport> {
    let nodes = cluster.by_address();
    let collections = cluster.journal.collections(&|host, port| nodes.get(&(host, port)).copied().cloned());
    let mut reports = Vec::new();
    for (name, slot) in &cluster.slots {
        let overview = slot.query_overview().await;
        let mut collects: Vec<Name> = overview
            .running
            .iter()
            .filter(|producer| producer.state == "CONNECTED")
            .map(|producer| Name::from(producer.name.as_str()))
            .collect();
        collects.sort();
        let collection = collections.get(name).cloned().unwrap_or_default();
        let level = slot.config.level.max(collection.level).max(u32::from(overview.producers > 0));
        reports.push(DaemonReport {
            name: name.to_string(),
            state: slot.state(),
            level,
            producers: overview.producers,
            collects: collects.iter().map(Name::to_string).collect(),
            ready_sets: overview.running.iter().map(|producer| producer.ready_sets).sum(),
            own_sets: overview.own_sets,
            samples: collection.samples,
            latest_age_ms: collection.latest_us.map(|us| now_us().saturating_sub(us) / 1000),
        });
    }
    reports
}

/// Formats the status as a table of aggregators by level, followed by the samplers grouped by state.
pub(crate) fn status_text(reports: &[DaemonReport]) -> String {
    let mut rows = vec![
        ["DAEMON", "STATE", "PRODUCERS", "SETS", "SAMPLES", "LATEST", "COLLECTS FROM"].map(str::to_owned).to_vec(),
    ];
    let mut aggregators: Vec<&DaemonReport> = reports.iter().filter(|report| report.level > 0).collect();
    aggregators.sort_by_key(|report| report.level);
    let mut level = 0;
    for report in aggregators {
        if report.level != level {
            level = report.level;
            rows.push(vec![format!("level {level}")]);
        }
        let latest =
            report.latest_age_ms.map_or("never".to_owned(), |ms| format!("{}.{} s ago", ms / 1000, ms % 1000 / 100));
        rows.push(if report.state == "up" {
            vec![
                format!("  {}", report.name),
                report.state.to_owned(),
                format!("{} of {}", report.collects.len(), report.producers),
                report.ready_sets.to_string(),
                report.samples.to_string(),
                latest,
                fold(&report.collects),
            ]
        } else {
            vec![
                format!("  {}", report.name),
                report.state.to_owned(),
                "-".to_owned(),
                "-".to_owned(),
                report.samples.to_string(),
                latest,
            ]
        });
    }
    let mut out = table(&rows, &[2, 3, 4, 5]);
    let samplers: Vec<&DaemonReport> = reports.iter().filter(|report| report.level == 0).collect();
    let mut by_state: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for sampler in &samplers {
        by_state.entry(sampler.state).or_default().push(sampler.name.clone());
    }
    let sets: usize = samplers.iter().map(|sampler| sampler.own_sets).sum();
    let _infallible = writeln!(out, "samplers, {sets} sets");
    for (state, names) in by_state {
        let _infallible = writeln!(out, "  {} {state}: {}", names.len(), fold(&names));
    }
    out
}

/// Formats the gaps by sampler and level, with totals for the samplers that kept their aggregator and for those that
/// moved. Samplers without missed or duplicated samples are listed only with `all`.
pub(crate) fn gaps_text(gaps: &[SetGaps], all: bool) -> String {
    #[derive(Default)]
    struct Sum {
        samples: usize,
        missed: usize,
        doubled: usize,
        collectors: Vec<Name>,
    }
    let mut sums: BTreeMap<(u32, Name), Sum> = BTreeMap::new();
    for gap in gaps {
        let sum = sums.entry((gap.level, Name::from(gap.sampler.as_str()))).or_default();
        sum.samples += gap.samples;
        sum.missed += gap.missed;
        sum.doubled += gap.doubled;
        sum.collectors.extend(gap.collectors.iter().map(|name| Name::from(name.as_str())));
        sum.collectors.sort();
        sum.collectors.dedup();
    }
    let mut rows =
        vec![["LEVEL", "SAMPLER", "SAMPLES", "MISSED", "DOUBLED", "COLLECTED BY"].map(str::to_owned).to_vec()];
    let mut summaries: BTreeMap<(u32, bool), (usize, Sum)> = BTreeMap::new();
    for ((level, sampler), sum) in sums {
        let collectors: Vec<String> = sum.collectors.iter().map(Name::to_string).collect();
        if all || sum.missed + sum.doubled > 0 {
            rows.push(vec![
                level.to_string(),
                sampler.to_string(),
                sum.samples.to_string(),
                sum.missed.to_string(),
                sum.doubled.to_string(),
                if collectors.is_empty() { "nobody".to_owned() } else { fold(&collectors) },
            ]);
        }
        let (count, summary) = summaries.entry((level, sum.collectors.len() > 1)).or_default();
        *count += 1;
        summary.samples += sum.samples;
        summary.missed += sum.missed;
        summary.doubled += sum.doubled;
    }
    let mut out = if rows.len() > 1 { table(&rows, &[2, 3, 4]) } else { String::new() };
    for ((level, moved), (count, sum)) in summaries {
        let what = if moved { "moved" } else { "stayed" };
        let _infallible = writeln!(
            out,
            "level {level}: {count} samplers {what}, {} samples, {} missed, {} doubled",
            sum.samples, sum.missed, sum.doubled
        );
    }
    out
}

/// Formats rows as a table. The columns in `right` are right-aligned.
fn table(rows: &[Vec<String>], right: &[usize]) -> String {
    let columns = rows.iter().map(Vec::len).max().unwrap_or(0);
    let width = |column: usize| rows.iter().filter_map(|row| row.get(column)).map(|cell| cell.chars().count()).max();
    let widths: Vec<usize> = (0..columns).map(|column| width(column).unwrap_or(0)).collect();
    let mut out = String::new();
    for row in rows {
        let cells: Vec<String> = row
            .iter()
            .zip(&widths)
            .enumerate()
            .map(
                |(column, (cell, &width))| {
                    if right.contains(&column) { format!("{cell:>width$}") } else { format!("{cell:<width$}") }
                },
            )
            .collect();
        let _infallible = writeln!(out, "{}", cells.join("  ").trim_end());
    }
    out
}
