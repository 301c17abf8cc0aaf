//! Turns the bytes of a cluster's YAML file into a cluster. Both programs read every such file this way.

use super::{Diagnostic, decode, read_document};
use crate::config::model::Cluster;
use crate::config::yaml::diagnostic::Report;
use crate::config::yaml::places::ClusterPart;
use crate::config::yaml::tree;

/// Why a file is read.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Purpose<'a> {
    /// maestro is to manage the cluster.
    Run,
    /// Like `Run`, with notes, and with the further warnings that this function finds in a valid cluster.
    Check(fn(&Cluster) -> Vec<ExtraWarning>),
    /// Like `Run`, after an earlier release has run this cluster. If the file still describes it, the errors that such
    /// a release accepted are only warnings.
    Upgrade(&'a Cluster),
    /// The daemons run from generated files, so nothing is reported that only concerns maestro's connections to them.
    GenerateFiles,
    /// Like `GenerateFiles`, without the warnings about the cluster as a whole. Every node would repeat them at its boot,
    /// and they take most of the time.
    GenerateOneFile,
}

/// A warning about a part of a valid cluster, from a check that needs more than the configuration.
#[derive(Debug, Clone)]
pub(crate) struct ExtraWarning {
    pub(crate) part: ClusterPart,
    pub(crate) message: String,
    pub(crate) help: String,
}

/// A valid YAML file.
#[derive(Debug)]
pub(crate) struct ClusterFile {
    pub(crate) text: String,
    pub(crate) cluster: Cluster,
    pub(crate) warnings: Vec<Diagnostic>,
}

impl ClusterFile {
    /// Decodes and parses the content of a file. `name` is only for the diagnostics.
    ///
    /// # Errors
    /// All diagnostics, if any of them is an error.
    pub(crate) fn parse(name: &str, bytes: Vec<u8>, purpose: Purpose<'_>) -> Result<ClusterFile, Vec<Diagnostic>> {
        let text = decode(name, bytes).map_err(|error| vec![*error])?;
        match parse(&text, Report::new(name, &text), purpose) {
            (Some(cluster), warnings) => Ok(ClusterFile { text, cluster, warnings }),
            (None, diagnostics) => Err(diagnostics),
        }
    }

    /// Returns whether the file is valid only for [`Purpose::Upgrade`].
    pub(crate) fn has_tolerated_errors(&self) -> bool {
        self.warnings.iter().any(|warning| warning.is_new_error)
    }
}

pub(super) fn parse(text: &str, mut report: Report, purpose: Purpose<'_>) -> (Option<Cluster>, Vec<Diagnostic>) {
    report.is_for_files = matches!(purpose, Purpose::GenerateFiles | Purpose::GenerateOneFile);
    report.is_for_one_daemon = matches!(purpose, Purpose::GenerateOneFile);
    let cluster = tree::parse(text, &report).and_then(|root| read_document(&root, &report));
    match (purpose, &cluster) {
        (Purpose::Check(check), Some(cluster)) if !report.has_errors() => {
            for ExtraWarning { part, message, help } in check(cluster) {
                report.warn_at(&part, message, help);
            }
            super::notes::check(cluster, &report);
        }
        (Purpose::Upgrade(earlier), Some(cluster))
            if report.has_errors() && without_changed_defaults(earlier) == without_changed_defaults(cluster) =>
        {
            report.tolerate_new_errors();
        }
        _ => {}
    }
    (cluster.filter(|_| !report.has_errors()), report.into_diagnostics())
}

/// Releases up to 0.3.0 stored an omitted `auth` as `none`, and those up to 0.6.0 an omitted `reconnect` as 2 s.
fn without_changed_defaults(cluster: &Cluster) -> Cluster {
    let mut cluster = cluster.clone();
    let endpoints = cluster.daemons.values_mut().flat_map(|daemon| &mut daemon.endpoints);
    let advertisers = cluster.samplers.values_mut().flat_map(|group| &mut group.advertisers);
    let of_targets = advertisers.flat_map(|advertiser| &mut advertiser.targets).map(|target| &mut target.auth);
    for auth in endpoints.map(|endpoint| &mut endpoint.auth).chain(of_targets) {
        *auth = auth.in_effect().clone();
    }
    for group in cluster.groups.values_mut() {
        let default = group.default_reconnect(&cluster.daemons);
        for producer in group.producers.values_mut().filter(|producer| producer.reconnect.us() == Some(2_000_000)) {
            producer.reconnect = default.clone();
        }
    }
    cluster
}
