//! `history` and `rollback`: list the recent configurations of a cluster in etcd, and restore an earlier one.

use std::process::ExitCode;

use anyhow::{Context, bail};
use clap::Args;
use serde::Serialize;

use super::Selection;
use super::diff::{DiffOptions, diff_in_etcd};
use super::load::{LARGE_ROLLBACK_ADVICE, removal_objection};
use super::printing::{json, print};
use super::rollout::{self, WaitOptions};
use super::saving::{origin, read_earlier};
use crate::cli::output::outln;
use crate::cli::selection::{self, EtcdTarget};
use crate::config::model::Cluster;
use crate::config_store::{Edition, EditionDraft, Origin, SaveOptions};
use crate::dry_run::impact::summarize;
use crate::report::utc;
use crate::runtime::{HistoryEntry, read_command_history};
use crate::util::printable;

/// The arguments of `maestro_ctrl history`.
#[derive(Debug, Clone, Args)]
pub struct HistoryArguments {
    /// Print JSON
    #[arg(long)]
    json: bool,
}

/// A stored configuration, as `--json` prints it.
#[derive(Serialize)]
struct EditionReport<'e> {
    number: u32,
    is_present: bool,
    #[serde(flatten)]
    edition: &'e Edition,
    /// The drain and pause commands that were run while this configuration was active, newest first.
    commands: Vec<&'e HistoryEntry>,
}

/// Prints the recent configurations of a cluster and its drain and pause commands, newest first.
///
/// # Errors
/// etcd does not respond, or has no such cluster.
pub async fn history(selection: &Selection, arguments: &HistoryArguments) -> anyhow::Result<ExitCode> {
    let target = selection::for_reading(selection).await?;
    let editions = editions(&target).await?;
    let command_log = read_command_history(&target.store, &target.prefix).await?;
    let mut next_ms = u64::MAX;
    let all = editions.iter().map(|edition| {
        let while_present = edition.origin.at_ms..std::mem::replace(&mut next_ms, edition.origin.at_ms);
        let commands = command_log.iter().rev().filter(|entry| while_present.contains(&entry.at_ms)).collect();
        EditionReport { number: edition.number, is_present: edition.is_present, edition, commands }
    });
    let all: Vec<EditionReport<'_>> = all.collect();
    if arguments.json {
        print(&json(&all)?)?;
        return Ok(ExitCode::SUCCESS);
    }
    let width = editions.first().map_or(0, |newest| newest.number.to_string().len());
    let command = |HistoryEntry { at_ms, by, what }: &&HistoryEntry| {
        printable(&format!("{:width$}  {} by {by}: {what}", "", utc(*at_ms))).into_owned() + "\n"
    };
    let format_entry = |entry: &EditionReport<'_>| {
        entry.commands.iter().map(command).collect::<String>() + &format_edition(entry.edition, width)
    };
    print(&all.iter().map(format_entry).collect::<String>())?;
    Ok(ExitCode::SUCCESS)
}

/// Formats a stored configuration: its number, time and author, followed by a summary of its changes if one is known.
fn format_edition(edition: &Edition, width: usize) -> String {
    let Edition { number, is_present, origin, summary, .. } = edition;
    let mark = if *is_present { "  <- active" } else { "" };
    let mut text = format!("{number:width$}  {}{mark}\n", describe_origin(origin));
    for line in summary.lines() {
        text += &format!("{:width$}  {}\n", "", printable(line));
    }
    text
}

/// Returns the stored configurations of a cluster, newest first.
pub(super) async fn editions(target: &EtcdTarget) -> anyhow::Result<Vec<Edition>> {
    let editions = target.store.editions(&target.prefix).await?;
    if editions.is_empty() {
        // If the cluster does not exist, this error lists the clusters that do.
        target.read().await?;
    }
    Ok(editions)
}

/// Returns a text such as `2026-12-21T02:40:12Z by ops@mgmt-1 from /etc/ldms/orion.yaml`.
pub(super) fn describe_origin(Origin { at_ms, by, file, back_to, reason }: &Origin) -> String {
    let from = match (back_to, file) {
        (Some(number), _) => format!(", rollback to {number}"),
        (None, Some(file)) => format!(" from {file}"),
        (None, None) => String::new(),
    };
    let by = by.as_deref().unwrap_or("another program or an earlier maestro_ctrl");
    let reason = reason.as_ref().map_or_default(|reason| format!(", reason: {reason}"));
    printable(&format!("{} by {by}{from}{reason}", utc(*at_ms))).into_owned()
}

/// The arguments of `maestro_ctrl rollback`.
#[derive(Debug, Clone, Args)]
pub(crate) struct RollbackArguments {
    /// The number of the configuration in `maestro_ctrl history` [default: the previous configuration]
    #[arg(value_name = "N")]
    number: Option<u32>,

    /// Show how the rollback would affect the running daemons. Nothing is changed
    #[arg(long, alias = "dry-run", conflicts_with = "wait")]
    diff: bool,

    /// Refuse a rollback that removes more than this percentage of the producers, daemons, plugins or storage policies
    /// [default: no limit]
    #[arg(long, value_name = "PERCENT", value_parser = clap::value_parser!(u8).range(0..=100))]
    max_removed: Option<u8>,

    /// With --diff, also list every etcd key that would change
    #[arg(long, requires = "diff")]
    verbose: bool,

    /// With --diff, print JSON
    #[arg(long, requires = "diff")]
    json: bool,

    /// With --diff, exit with status 2 if anything would change
    #[arg(long, requires = "diff")]
    exit_code: bool,

    #[command(flatten)]
    wait: WaitOptions,
}

/// Restores an earlier configuration. By default, removals have no limit, because that configuration has been in use.
///
/// # Errors
/// The configuration is not in the history, its YAML is missing or no longer valid, it removes more than
/// `--max-removed` allows, it cannot be saved, or `--wait` fails.
pub(crate) async fn rollback(selection: &Selection, arguments: &RollbackArguments) -> anyhow::Result<ExitCode> {
    let target = selection::for_rollback(selection).await?;
    let prefix = &target.prefix;
    let all = editions(&target).await?;
    let edition = select_edition(&all, arguments.number)?;
    let (yaml, cluster) = read_earlier(&target, edition.number).await?;
    let RollbackArguments { verbose, json, exit_code, max_removed, .. } = *arguments;
    if arguments.diff {
        return diff_in_etcd(&target, &cluster, DiffOptions { verbose, json, exit_code, max_removed, strict: false })
            .await;
    }
    outln!("{prefix}: rolling back to configuration {}, loaded {}", edition.number, describe_origin(&edition.origin));
    let origin = Origin { file: edition.origin.file.clone(), back_to: Some(edition.number), ..origin() };
    let is_maestro_running = target.has_instances().await;
    let draft = EditionDraft { origin, yaml: &yaml, cluster: &cluster, is_maestro_running, summarize };
    // The limit also replaces that of the running maestro, which would otherwise hold back the rollback.
    let limit = max_removed.unwrap_or(100);
    let objection = |before: &Cluster| removal_objection(before, &cluster, limit, LARGE_ROLLBACK_ADVICE);
    let objection = max_removed.map(|_| &objection as _);
    let terms = SaveOptions { objection, max_removed: Some(limit), ..SaveOptions::default() };
    rollout::apply(&target, &draft, terms, arguments.wait.mode(false)).await?;
    Ok(ExitCode::SUCCESS)
}

/// Returns the configuration with this `number`, or by default the newest one that is not active.
pub(super) fn select_edition(editions: &[Edition], number: Option<u32>) -> anyhow::Result<&Edition> {
    let Some(number) = number else {
        return editions
            .iter()
            .find(|edition| !edition.is_present)
            .context("cannot roll back, because the history has no earlier configuration");
    };
    let Some(edition) = editions.iter().find(|edition| edition.number == number) else {
        let numbers: Vec<String> = editions.iter().rev().map(|edition| edition.number.to_string()).collect();
        bail!("configuration {number} is not in the history (available: {})", numbers.join(", "));
    };
    Ok(edition)
}
