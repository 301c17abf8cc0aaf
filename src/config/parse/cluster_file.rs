//! Turns the bytes of a cluster's YAML file into a cluster. Both programs read every such file this way.

use super::{Diagnostic, decode, read_document};
use crate::config::model::Cluster;
use crate::config::yaml::diagnostic::Report;
use crate::config::yaml::places::ClusterPart;
use crate::config::yaml::tree;
use crate::util::parallel;

/// Why a file is read.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Purpose {
    /// maestro is to manage the cluster.
    Run,
    /// Like `Run`, for a text that maestro has written or stored, and that no Python program has read.
    Validate,
    /// Like `Run`, with notes, and with the further warnings that this function finds in a valid cluster.
    Check(fn(&Cluster) -> Vec<ExtraWarning>),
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
    pub(crate) fn parse(name: &str, bytes: &[u8], purpose: Purpose) -> Result<ClusterFile, Vec<Diagnostic>> {
        let text = decode(name, bytes).map_err(|error| vec![*error])?;
        match parse(&text, Report::new(name, &text), purpose) {
            (Some(cluster), warnings) => Ok(ClusterFile { text, cluster, warnings }),
            (None, diagnostics) => Err(diagnostics),
        }
    }
}

pub(super) fn parse(text: &str, mut report: Report, purpose: Purpose) -> (Option<Cluster>, Vec<Diagnostic>) {
    report.is_for_files = matches!(purpose, Purpose::GenerateFiles | Purpose::GenerateOneFile);
    report.is_for_one_daemon = matches!(purpose, Purpose::GenerateOneFile);
    report.is_for_check = matches!(purpose, Purpose::Check(_));
    let cluster = tree::parse(text, &report).and_then(|root| read_document(&root, &report));
    if let (Purpose::Check(check), Some(cluster)) = (purpose, &cluster)
        && !report.has_errors()
    {
        let (warnings, ()) = parallel::join(|| check(cluster), || super::notes::check(cluster, &report));
        for ExtraWarning { part, message, help } in warnings {
            report.warn_at(&part, message, help);
        }
    }
    if let (Purpose::Run | Purpose::Check(_), Some(cluster), false) = (purpose, &cluster, report.has_errors()) {
        super::warnings::pairing::check(cluster, &report);
    }
    (cluster.filter(|_| !report.has_errors()), report.into_diagnostics())
}
