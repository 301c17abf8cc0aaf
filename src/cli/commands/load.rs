//! Loads a cluster into etcd, the main job of `maestro_ctrl`.

use clap::Args;

use super::Selection;
use super::exemption_options::parse_reason;
use super::rollout::{self, WaitOptions};
use super::saving::origin;
use crate::cli;
use crate::cli::selection;
use crate::config::model::{Cluster, DEFAULT_MAX_REMOVED_PERCENT, Removal};
use crate::config::parse::{ClusterFile, Purpose};
use crate::config_store::{EditionDraft, Origin, SaveOptions};
use crate::dry_run::impact::summarize;

/// The options of `maestro_ctrl load`.
#[derive(Debug, Clone, Args)]
pub struct LoadArguments {
    /// Refuse a load that removes more than this percentage of the producers, daemons, plugins or storage policies. A
    /// value that you give also overrides the limit of the running maestro for this load [default: 25]
    #[arg(long, value_name = "PERCENT", value_parser = clap::value_parser!(u8).range(0..=100))]
    max_removed: Option<u8>,

    /// The reason, such as the ID of a commit, shown in the history (at most 200 characters)
    #[arg(long, value_name = "TEXT", value_parser = parse_reason)]
    reason: Option<String>,

    /// Like --wait, but restore the previous configuration if the change fails or the time is over
    #[arg(long, group = "waiting")]
    atomic: bool,

    #[command(flatten)]
    wait: WaitOptions,
}

/// Reads a cluster YAML file, and writes the etcd keys that have changed. The prefix defaults to the name of the
/// file.
///
/// A configuration that removes more than `max_removed` percent of the stored configuration is refused. An explicit
/// `max_removed` also overrides the limit of every running maestro for this load.
///
/// # Errors
/// The YAML file is unreadable or invalid, it removes too much, it duplicates a cluster that etcd has under another
/// name, the write fails, or a signal interrupts it. Readers of etcd then still see the previous configuration. With
/// `--wait` or `--atomic`, also if the configuration does not take effect.
pub async fn load(selection: &Selection, arguments: &LoadArguments) -> anyhow::Result<()> {
    let max_removed = arguments.max_removed;
    let ldms_config = selection.yaml()?;
    let file = cli::read_cluster_file(ldms_config, Purpose::Run)?;
    cli::print_warnings(ldms_config, &file);
    let ClusterFile { cluster, text: yaml, .. } = file;
    let limit = max_removed.unwrap_or(DEFAULT_MAX_REMOVED_PERCENT);
    let objection = |before: &Cluster| removal_objection(before, &cluster, limit, LARGE_REMOVAL_ADVICE);
    let path = std::path::absolute(ldms_config).unwrap_or_else(|_| ldms_config.to_owned());
    let reason = arguments.reason.clone().filter(|reason| !reason.is_empty());
    let origin = Origin { file: Some(path.display().to_string()), reason, ..origin() };
    let target = selection::for_loading(selection, &cluster).await?;
    let is_maestro_running = target.has_instances().await;
    let draft = EditionDraft { origin, yaml: &yaml, cluster: &cluster, is_maestro_running, summarize };
    let terms = SaveOptions { objection: Some(&objection), max_removed, ..SaveOptions::default() };
    rollout::apply(&target, &draft, terms, arguments.wait.mode(arguments.atomic)).await
}

/// The advice on how to confirm a load that exceeds the limit on removals.
pub(super) const LARGE_REMOVAL_ADVICE: &str = "load the file with --max-removed 100";

/// The same advice for a rollback, which has no limit by default.
pub(super) const LARGE_ROLLBACK_ADVICE: &str = "roll back without --max-removed";

/// Returns why a change from `before` to `after` is refused, if it removes more than `limit` percent.
pub(super) fn removal_objection(before: &Cluster, after: &Cluster, limit: u8, advice: &str) -> Option<String> {
    let removal = Removal::between(before, after);
    removal.exceeds(limit).then(|| large_removal_message(&removal, limit, advice))
}

/// Returns the message for a removal that exceeds the limit. `advice` explains how to confirm the removal.
pub(super) fn large_removal_message(removal: &Removal, max_removed: u8, advice: &str) -> String {
    format!(
        "this change would remove {removal}, which exceeds the limit of {max_removed}%. If that is intended, {advice}"
    )
}
