//! Carries drains and pauses over when maestro starts with the same cluster under another path.
//!
//! Without etcd, the state directory names its files after the path of the cluster YAML.

use std::fs;
use std::path::{Path, PathBuf};

use super::file_claim::FileClaim;
use crate::config::model::Cluster;
use crate::config_store::{ExemptionFile, LocalCopies, StateKind, layout};
use crate::report::EventRecorder;
use crate::report::catalog::events::configuration::{DrainsCarriedOver, DrainsNotCarriedOver};
use crate::report::catalog::host::ExemptionKind;
use crate::util::encoding::unescape;

/// If the cluster last ran from another path, moves its drains and pauses to `path`, whose files are called `name`.
pub(super) fn adopt_exemptions(
    copies: &LocalCopies,
    name: &str,
    path: &Path,
    cluster: &Cluster,
    recorder: &EventRecorder,
) {
    let Some(previous_name) = previous_run_name(copies, name, path, cluster) else { return };
    for (state_kind, kind) in [(StateKind::Drained, ExemptionKind::Drains), (StateKind::Paused, ExemptionKind::Pauses)]
    {
        let own = ExemptionFile::of(copies, name, state_kind);
        let previous = ExemptionFile::of(copies, &previous_name, state_kind);
        let _lock = own.lock();
        if is_empty(&previous) {
            continue;
        }
        let from = unescape_yaml_path(&previous_name);
        let to = path.to_owned();
        if !is_empty(&own) {
            recorder.emit(DrainsNotCarriedOver { kind, from, to, error: None });
        } else if let Err(error) = fs::rename(previous.path(), own.path()) {
            recorder.emit(DrainsNotCarriedOver { kind, from, to, error: Some(error.to_string()) });
        } else {
            recorder.emit(DrainsCarriedOver { kind, from, to });
        }
    }
}

fn is_empty(file: &ExemptionFile) -> bool {
    file.read().is_ok_and(|entries| entries.is_empty())
}

fn unescape_yaml_path(name: &str) -> PathBuf {
    PathBuf::from(&*unescape(name))
}

/// Returns the file name of the cluster's most recent run, unless that run used `name` or is still running. maestro
/// writes the copy of the configuration at every start, so the modification times of the copies order the runs.
fn previous_run_name(copies: &LocalCopies, name: &str, path: &Path, cluster: &Cluster) -> Option<String> {
    let written = |name: &str| fs::metadata(copies.path_of(name)).and_then(|metadata| metadata.modified()).ok();
    let is_same_cluster = |other: &String| {
        let other_path = unescape_yaml_path(other);
        // This process holds the claim on every path that leads to its own file.
        let is_unused = other_path.canonicalize().ok() == path.canonicalize().ok() || FileClaim::is_free(&other_path);
        let read = || layout::read(&copies.read(other)?).ok();
        is_unused && read().is_some_and(|other| other.is_mostly_the_same_as(cluster))
    };
    let newer = copies.clusters().into_iter().filter(|other| written(other) > written(name));
    newer.filter(is_same_cluster).max_by_key(|other| written(other))
}
