//! `history` and `rollback`: shows the last configurations of a cluster, and loads a former one again.

use std::process::ExitCode;

use anyhow::{Context, bail};
use clap::Args;
use serde::Serialize;

use super::Selection;
use super::diff::{DiffOptions, diff_in_etcd};
use super::load::{origin, save};
use super::printing::{json, print};
use super::target::{self, EtcdTarget};
use crate::cli::output::outln;
use crate::cluster::{Cluster, changes};
use crate::facts::utc;
use crate::notation::printable;
use crate::notation::words::many;
use crate::runtime::{Typed, typed};
use crate::spec;
use crate::store::{Draft, Edition, Origin, SaveTerms, layout};

/// The arguments of `maestro_ctrl history`.
#[derive(Debug, Clone, Args)]
pub struct HistoryArguments {
    /// Print JSON
    #[arg(long)]
    json: bool,
}

/// An edition as `--json` prints it.
#[derive(Serialize)]
struct Shown<'e> {
    number: u32,
    is_present: bool,
    #[serde(flatten)]
    edition: &'e Edition,
    /// What was typed about its daemons until the next one.
    commands: Vec<&'e Typed>,
}

/// Shows the last configurations of a cluster, and who has drained or paused its daemons, the newest first.
///
/// # Errors
/// etcd does not answer, or holds no such cluster.
pub async fn history(selection: &Selection, arguments: &HistoryArguments) -> anyhow::Result<ExitCode> {
    let target = target::for_reading(selection).await?;
    let editions = editions(&target).await?;
    let typed = typed(&target.store, &target.prefix).await?;
    let mut next_ms = u64::MAX;
    let all = editions.iter().map(|edition| {
        let while_present = edition.origin.at_ms..std::mem::replace(&mut next_ms, edition.origin.at_ms);
        let commands = typed.iter().rev().filter(|typed| while_present.contains(&typed.at_ms)).collect();
        Shown { number: edition.number, is_present: edition.is_present, edition, commands }
    });
    let all: Vec<Shown<'_>> = all.collect();
    if arguments.json {
        print(&json(&all)?)?;
        return Ok(ExitCode::SUCCESS);
    }
    let width = editions.first().map_or(0, |newest| newest.number.to_string().len());
    let command = |Typed { at_ms, by, what }: &&Typed| {
        printable(&format!("{:width$}  {} by {by}: {what}", "", utc(*at_ms))).into_owned() + "\n"
    };
    let told = |one: &Shown<'_>| one.commands.iter().map(command).collect::<String>() + &shown(one.edition, width);
    print(&all.iter().map(told).collect::<String>())?;
    Ok(ExitCode::SUCCESS)
}

/// An edition as an operator reads it: where it comes from, and below it what it changed, if that is known.
fn shown(edition: &Edition, width: usize) -> String {
    let Edition { number, is_present, origin, summary, changed, added, removed, .. } = edition;
    let mark = if *is_present { "  <- active" } else { "" };
    let mut text = format!("{number:width$}  {}{mark}\n", told(origin));
    if !summary.is_empty() {
        let keys = format!("{} changed, {added} added, {removed} removed", many(*changed, "key"));
        text += &format!("{:width$}  {}; {keys}\n", "", printable(summary));
    }
    text
}

/// The stored configurations of a cluster, the newest first.
async fn editions(target: &EtcdTarget) -> anyhow::Result<Vec<Edition>> {
    let editions = target.store.editions(&target.prefix).await?;
    if editions.is_empty() {
        // If the cluster does not exist, this error lists the clusters that do.
        target.read().await?;
    }
    Ok(editions)
}

/// `2026-12-21T02:40:12Z by ops@mgmt-1 from /etc/ldms/orion.yaml`
pub(super) fn told(Origin { at_ms, by, file, back_to }: &Origin) -> String {
    let from = match (back_to, file) {
        (Some(number), _) => format!(", rollback to {number}"),
        (None, Some(file)) => format!(" from {file}"),
        (None, None) => String::new(),
    };
    let by = by.as_deref().unwrap_or("another program or an earlier maestro_ctrl");
    printable(&format!("{} by {by}{from}", utc(*at_ms))).into_owned()
}

/// The arguments of `maestro_ctrl rollback`.
#[derive(Debug, Clone, Args)]
pub struct RollbackArguments {
    /// The number of the configuration in `maestro_ctrl history` [default: the previous configuration]
    #[arg(value_name = "N")]
    number: Option<u32>,

    /// Show how the rollback would affect the running daemons. Nothing is changed
    #[arg(long)]
    diff: bool,

    /// With --diff, print JSON
    #[arg(long, requires = "diff")]
    json: bool,

    /// With --diff, exit with status 2 if anything would change
    #[arg(long, requires = "diff")]
    exit_code: bool,
}

/// Loads a former configuration of a cluster again, whatever it removes: the operator has seen it at work.
///
/// # Errors
/// There is no such configuration, or its YAML is not known or of no use any more; and those of a load.
pub async fn rollback(selection: &Selection, arguments: &RollbackArguments) -> anyhow::Result<ExitCode> {
    let target = target::for_discarding(selection).await?;
    let EtcdTarget { store, prefix, .. } = &target;
    let all = editions(&target).await?;
    let edition = wanted(&all, arguments.number)?;
    let yaml = store.yaml(prefix, edition.number).await?.with_context(|| {
        format!(
            "cannot roll back to configuration {}, because etcd does not have its YAML. Load the original file instead",
            edition.number
        )
    })?;
    let cluster = read(edition, &yaml)?;
    if arguments.diff {
        let options = DiffOptions { verbose: false, json: arguments.json, exit_code: arguments.exit_code };
        return diff_in_etcd(&target, &cluster, options).await;
    }
    outln!("{prefix}: rolling back to configuration {}, loaded {}", edition.number, told(&edition.origin));
    if let Some(Ok(present)) = store.load(prefix).await?.map(|present| layout::read(&present.tree)) {
        outln!("{}", changes(&present, &cluster));
    }
    let origin = Origin { file: edition.origin.file.clone(), back_to: Some(edition.number), ..origin() };
    let draft = Draft { origin, yaml: &yaml, cluster: &cluster };
    // A running maestro does not object either.
    let terms = SaveTerms { objection: None, max_removed: Some(100), draft: Some(&draft) };
    save(store, prefix, &layout::write(&cluster), terms).await?;
    Ok(ExitCode::SUCCESS)
}

/// The edition with a number; without one, the edition before the present one.
fn wanted(editions: &[Edition], number: Option<u32>) -> anyhow::Result<&Edition> {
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

/// Reads the YAML of an edition. A later version of maestro may find mistakes in it. They are told without the lines
/// that they are in, which may hold secrets.
fn read(edition: &Edition, yaml: &str) -> anyhow::Result<Cluster> {
    let (cluster, mut mistakes) = spec::read_cluster(&format!("configuration {}", edition.number), yaml);
    mistakes.retain(|mistake| mistake.severity == spec::Severity::Error);
    mistakes.iter_mut().for_each(|mistake| mistake.excerpt.clear());
    cluster.with_context(|| spec::report(&mistakes))
}
