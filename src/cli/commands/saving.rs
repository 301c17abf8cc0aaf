//! Stores a configuration in etcd, for `load` and `rollback`.

use anyhow::Context;
use tokio::signal::unix::{Signal, SignalKind, signal};

use super::printing::Bar;
use crate::cli;
use crate::cli::output::errln;
use crate::cli::selection::EtcdTarget;
use crate::config::model::Cluster;
use crate::config::parse;
use crate::config_store::{Edition, Origin, SaveOptions, SaveReport, Tree};
use crate::report::now_ms;
use crate::util::words::pluralize;

/// Returns the time and author, for the history, of a configuration that the current user loads now.
pub(super) fn origin() -> Origin {
    Origin { at_ms: now_ms(), by: Some(cli::operator()), ..Origin::default() }
}

/// SIGINT and SIGTERM, which no longer end the process once this exists.
pub(super) struct Interruptions([Signal; 2]);

impl Interruptions {
    pub(super) fn catch() -> std::io::Result<Interruptions> {
        Ok(Interruptions([signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?]))
    }

    pub(super) async fn next(&mut self) {
        let [interrupt, terminate] = &mut self.0;
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
        }
    }
}

/// Saves `tree` as the configuration of a cluster, and prints what has changed in the cluster and in etcd.
///
/// # Errors
/// `terms` reject the change, or the write fails or is interrupted. Readers then still see the previous configuration.
pub(super) async fn save(
    EtcdTarget { store, prefix, .. }: &EtcdTarget,
    tree: &Tree,
    terms: SaveOptions<'_>,
    interruptions: &mut Interruptions,
) -> anyhow::Result<SaveReport> {
    let bar = Bar::new();
    let saving = store.save_with_options(prefix, tree, terms, |progress| bar.show(&progress), interruptions.next());
    let report = bar.show_if_slow(saving).await?;
    match &report.edition {
        Some(Edition { number, summary, .. }) => {
            errln!("{prefix}: loaded as configuration {number}: {}", summary.replace('\n', "\n  "));
        }
        None => errln!("{prefix}: the configuration is unchanged"),
    }
    errln!(
        "{prefix}: {} changed, {} added, {} removed",
        pluralize(report.changed, "key"),
        report.added,
        report.removed
    );
    Ok(report)
}

/// Returns the YAML of an earlier configuration, and its cluster.
///
/// # Errors
/// etcd lacks the YAML, or this release rejects it. Its lines are not shown, because they may contain secrets.
pub(super) async fn read_earlier(target: &EtcdTarget, number: u32) -> anyhow::Result<(String, Cluster)> {
    let yaml = target.store.yaml(&target.prefix, number).await?.with_context(|| {
        format!(
            "cannot roll back to configuration {number}, because etcd does not have its YAML. Load the original file instead"
        )
    })?;
    let (cluster, mut diagnostics) = parse::read_cluster(&format!("configuration {number}"), &yaml);
    diagnostics.retain(|diagnostic| diagnostic.severity == parse::DiagnosticLevel::Error);
    diagnostics.iter_mut().for_each(|diagnostic| diagnostic.excerpt.clear());
    let cluster = cluster.with_context(|| parse::report(&diagnostics))?;
    Ok((yaml, cluster))
}
