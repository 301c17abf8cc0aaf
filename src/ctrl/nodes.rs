//! `nodes`: lists the samplers, with the age of their data.

use std::process::ExitCode;

use clap::{Args, ValueEnum};

use super::Selection;
use super::finder::Finder;
use super::name_query::ask_about;
use super::printing::{json, print};
use crate::cli::output::errln;
use crate::facts::{now_ms, utc};
use crate::notation::printable;
use crate::notation::words::lasting;
use crate::status::exempted::terms;
use crate::status::text::table;
use crate::status::{DaemonState, Node, Only, Status};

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

    /// The output format: `name` prints one name per line, `json` prints JSON, and `wide` adds hosts and times to the
    /// table
    #[arg(short, long, value_name = "FORM")]
    output: Option<Output>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Output {
    Name,
    Json,
    Wide,
}

/// Lists the samplers in counting order.
///
/// # Errors
/// No maestro answers, or the cluster has nothing of a name.
pub async fn nodes(selection: &Selection, arguments: &NodesArguments) -> anyhow::Result<ExitCode> {
    let NodesArguments { names, down, late, output } = arguments;
    let nodes = ask(&selection.finder(), names, Only { down: *down, late: *late }).await?;
    if nodes.is_empty() && output.is_none() {
        errln!("there are none");
    }
    let text = match *output {
        Some(Output::Name) => nodes.iter().map(|node| format!("{}\n", printable(&node.name))).collect(),
        Some(Output::Json) => json(&nodes)?,
        output => rows(&nodes, output.is_some()),
    };
    print(&text)?;
    Ok(ExitCode::SUCCESS)
}

async fn ask(maestro: &Finder, names: &[String], Only { down, late }: Only) -> anyhow::Result<Vec<Node>> {
    let mut nodes: Vec<Node> = ask_about(maestro, &format!("/nodes?down={down}&late={late}"), names).await?;
    nodes.sort_by(|one, other| one.name.cmp(&other.name));
    nodes.dedup_by(|one, other| one.name == other.name);
    Ok(nodes)
}

/// Prints the names of all daemons.
///
/// # Errors
/// No maestro answers.
pub async fn names(selection: &Selection) -> anyhow::Result<()> {
    let maestro = selection.finder();
    let status: Status = maestro.ask("/status").await?;
    let samplers = ask(&maestro, &[], Only::default()).await?.into_iter().map(|node| node.name);
    let all = status.aggregators().map(|one| one.name.clone()).chain(samplers);
    print(&all.map(|name| format!("{}\n", printable(&name))).collect::<String>())?;
    Ok(())
}

fn rows(nodes: &[Node], is_wide: bool) -> String {
    let now_ms = now_ms();
    let mut title = vec!["NODE", "STATE", "NEWEST", "AGGREGATOR"];
    title.extend(if is_wide { &["HOST", "SINCE", "REMARKS"][..] } else { &["REMARKS"] });
    let title = title.into_iter().map(str::to_owned).collect();
    let none = || "-".to_owned();
    let row = |node: &Node| {
        let lasts = node.since_ms.map(|since_ms| format!(" for {}", lasting(now_ms.saturating_sub(since_ms))));
        let (state, reason) = match &node.state {
            DaemonState::Unknown => ("unknown", None),
            DaemonState::Up => ("up", None),
            DaemonState::Returning { .. } => ("back", None),
            DaemonState::Down { reason } => ("down", Some(reason.clone())),
        };
        let why = Some(node.why.clone()).filter(|why| !why.is_empty());
        let exempted = node.out_of_service.as_ref().map(|said| format!("out of service: {}", terms(said, now_ms)));
        let unstored = (!node.not_stored.is_empty()).then(|| format!("not stored: {}", node.not_stored.join(", ")));
        let remarks: Vec<String> = exempted.into_iter().chain(reason).chain(why).chain(unstored).collect();
        let mut cells = vec![
            node.name.to_string(),
            format!("{state}{}", lasts.unwrap_or_default()),
            node.newest_age_s.map_or_else(none, |age_s| lasting(age_s.saturating_mul(1_000))),
            node.aggregator.as_ref().map_or_else(none, ToString::to_string),
        ];
        cells.extend(is_wide.then(|| [node.host.clone(), node.since_ms.map_or_else(none, utc)]).into_iter().flatten());
        cells.push(remarks.join("; "));
        cells.iter().map(|cell| printable(cell).into_owned()).collect()
    };
    let rows: Vec<Vec<String>> = std::iter::once(title).chain(nodes.iter().map(row)).collect();
    table(&rows, &[2]) + "\n"
}
