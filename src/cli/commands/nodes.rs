//! `nodes`: lists the samplers, with the age of their data.

use std::process::ExitCode;

use clap::{Args, ValueEnum};

use super::Selection;
use super::printing::{json, print};
use crate::cli::output::errln;
use crate::cli::selection::finder::Finder;
use crate::cli::selection::name_query::query_by_names;
use crate::config::model::Exemption;
use crate::report::status::nodes::describe_exemption;
use crate::report::status::text::table;
use crate::report::status::{DaemonState, Node, NodeFilter, Status, restarts};
use crate::report::{clock, now_ms, utc};
use crate::util::printable;
use crate::util::words::format_elapsed;

/// The arguments of `maestro_ctrl nodes`.
#[derive(Debug, Clone, Args)]
pub struct NodesArguments {
    /// Show only these daemons, producers or hosts, such as orion-[1-8]
    #[arg(value_name = "NAME")]
    names: Vec<String>,

    /// Show only samplers that are down, excluding drained ones
    #[arg(long)]
    down: bool,

    /// Show only samplers that are up but whose data is late or missing. With --down, show both kinds
    #[arg(long)]
    late: bool,

    /// Show only drained samplers, with the author, end and reason of each drain. With --down or --late, show those
    /// samplers too
    #[arg(long)]
    drained: bool,

    /// Print JSON, like --output json
    #[arg(long, conflicts_with = "output")]
    json: bool,

    /// The output format: `name` prints one name per line, `json` prints JSON, and `wide` adds hosts, LDMS versions
    /// and times to the table
    #[arg(short, long, value_name = "FORM")]
    output: Option<Output>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Output {
    Name,
    Json,
    Wide,
}

/// Lists the samplers in natural sort order.
///
/// # Errors
/// No maestro responds, or a name is not in the cluster.
pub async fn nodes(selection: &Selection, arguments: &NodesArguments) -> anyhow::Result<ExitCode> {
    let only = NodeFilter { down: arguments.down, late: arguments.late, drained: arguments.drained };
    let output = if arguments.json { Some(Output::Json) } else { arguments.output };
    let nodes = query_nodes(&selection.finder(), &arguments.names, only).await?;
    if nodes.is_empty() && output.is_none() {
        errln!("no matching samplers");
    }
    let text = match output {
        Some(Output::Name) => nodes.iter().map(|node| format!("{}\n", printable(&node.name))).collect(),
        Some(Output::Json) => json(&nodes)?,
        None if only == (NodeFilter { drained: true, ..NodeFilter::default() }) => drain_table(&nodes, now_ms()),
        None => node_table(&nodes, false, now_ms()),
        Some(Output::Wide) => node_table(&nodes, true, now_ms()),
    };
    print(&text)?;
    Ok(ExitCode::SUCCESS)
}

async fn query_nodes(maestro: &Finder, names: &[String], only: NodeFilter) -> anyhow::Result<Vec<Node>> {
    let NodeFilter { down, late, drained } = only;
    let path = format!("/nodes?down={down}&late={late}&drained={drained}");
    let mut nodes: Vec<Node> = query_by_names(maestro, &path, names).await?;
    nodes.sort_by(|one, other| one.name.cmp(&other.name));
    nodes.dedup_by(|one, other| one.name == other.name);
    Ok(nodes)
}

/// Prints the names of all daemons.
///
/// # Errors
/// No maestro responds.
pub async fn names(selection: &Selection) -> anyhow::Result<()> {
    let maestro = selection.finder();
    let status: Status = maestro.query("/status").await?;
    let samplers = query_nodes(&maestro, &[], NodeFilter::default()).await?.into_iter().map(|node| node.name);
    let all = status.aggregators().map(|one| one.name.clone()).chain(samplers);
    print(&all.map(|name| format!("{}\n", printable(&name))).collect::<String>())?;
    Ok(())
}

fn node_table(nodes: &[Node], is_wide: bool, now_ms: u64) -> String {
    let mut title = vec!["NODE", "STATE", "NEWEST", "AGGREGATOR"];
    title.extend(if is_wide { &["HOST", "LDMS", "SINCE", "REMARKS"][..] } else { &["REMARKS"] });
    let row = |node: &Node| {
        let mut cells = vec![
            node.name.to_string(),
            describe_state(node, now_ms),
            or_dash(node.newest_age_s.map(|age_s| format_elapsed(age_s.saturating_mul(1_000)))),
            or_dash(node.aggregator.as_ref().map(ToString::to_string)),
        ];
        if is_wide {
            cells.extend([node.host.clone(), or_dash(node.version.clone()), or_dash(node.since_ms.map(utc))]);
        }
        cells.push(remarks(node, is_wide, now_ms));
        cells
    };
    render(&title, nodes.iter().map(row), &[2])
}

/// Formats the table of `--drained`. The reason comes last, so that one long reason does not widen every row.
fn drain_table(nodes: &[Node], now_ms: u64) -> String {
    let row = |node: &Node| {
        let drain = node.drained.as_ref()?;
        let paused = if node.paused.is_some() { ", paused" } else { "" };
        Some(vec![
            node.name.to_string(),
            describe_state(node, now_ms) + paused,
            or_dash(drain.since_ms.map(|since_ms| format!("{} ago", format_elapsed(now_ms.saturating_sub(since_ms))))),
            or_dash(Some(drain.by.clone())),
            drain_end(drain, now_ms),
            or_dash(Some(drain.reason.clone())),
        ])
    };
    render(&["NODE", "STATE", "DRAINED", "BY", "UNTIL", "REASON"], nodes.iter().filter_map(row), &[])
}

fn render(title: &[&str], rows: impl Iterator<Item = Vec<String>>, right_aligned: &[usize]) -> String {
    let mut lines: Vec<Vec<String>> = vec![title.iter().map(ToString::to_string).collect()];
    lines.extend(rows.map(|cells| cells.iter().map(|cell| printable(cell).into_owned()).collect()));
    table(&lines, right_aligned) + "\n"
}

fn or_dash(cell: Option<String>) -> String {
    cell.filter(|cell| !cell.is_empty()).unwrap_or_else(|| "-".to_owned())
}

fn describe_state(node: &Node, now_ms: u64) -> String {
    let state = match node.state {
        DaemonState::Unknown => "unknown",
        DaemonState::Up => "up",
        DaemonState::Returning { .. } => "up again",
        DaemonState::Down { .. } => "down",
    };
    match node.since_ms {
        Some(since_ms) => format!("{state} for {}", format_elapsed(now_ms.saturating_sub(since_ms))),
        None => state.to_owned(),
    }
}

fn drain_end(drain: &Exemption, now_ms: u64) -> String {
    match (drain.until_up, drain.until_ms.map(|until_ms| clock(until_ms, now_ms))) {
        (true, Some(time)) => format!("restart or {time} UTC"),
        (true, None) => "restart".to_owned(),
        (false, Some(time)) => format!("{time} UTC"),
        (false, None) => "no end".to_owned(),
    }
}

fn remarks(node: &Node, is_wide: bool, now_ms: u64) -> String {
    let mut remarks = Vec::new();
    if let Some(drain) = &node.drained {
        remarks.push(describe_exemption("drained", drain, now_ms));
    }
    // A pause of all daemons would repeat its details in every row.
    if let Some(pause) = &node.paused {
        remarks.push(if is_wide { describe_exemption("paused", pause, now_ms) } else { "paused".to_owned() });
    }
    if let DaemonState::Down { reason } = &node.state {
        remarks.push(reason.to_string());
    }
    if !node.why.is_empty() {
        remarks.push(node.why.clone());
    }
    remarks.extend(node.restarts.map(restarts::describe));
    if node.awaits_restart {
        remarks.push("waiting for a restart".to_owned());
    }
    if node.has_no_plugin {
        remarks.push("no plugin".to_owned());
    }
    if !node.not_stored.is_empty() {
        remarks.push(format!("not stored: {}", node.not_stored.join(", ")));
    }
    remarks.join("; ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn drain_table_has_the_age_author_end_and_reason() {
        let node = serde_json::json!({
            "name": "n3", "host": "h3", "tone": "drained", "state": { "is": "down", "reason": "gone" },
            "out_of_service": { "since_ms": 0, "until_ms": 7_200_000, "by": "anna", "reason": "DIMM" },
        });
        let table = drain_table(&[serde_json::from_value(node).unwrap()], 42_000);
        let row = table.lines().nth(1).unwrap();
        let cells: Vec<&str> = row.split("  ").map(str::trim).filter(|cell| !cell.is_empty()).collect();
        assert_eq!(cells, ["n3", "down", "42 s ago", "anna", "02:00 UTC", "DIMM"]);
    }
}
