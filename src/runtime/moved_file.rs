//! Carries drains and pauses over when maestro starts with the same cluster under another path.
//!
//! Without etcd, the state directory names its files after the path of the cluster YAML.

use std::fs;
use std::path::{Path, PathBuf};

use super::FileClaim;
use crate::cluster::Cluster;
use crate::facts::{Fact, Facts};
use crate::store::{ExemptionFile, LocalCopies, StateKind, layout};

/// Moves the drains and pauses of another path to `path`, whose files are called `name`, unless it has its own.
/// The other path must have described
/// mostly the same daemons, and no maestro may be using it.
pub(super) fn adopt_exemptions(copies: &LocalCopies, name: &str, path: &Path, cluster: &Cluster, facts: &Facts) {
    for (kind, noun) in [(StateKind::Drained, "drains"), (StateKind::Paused, "pauses")] {
        let own = ExemptionFile::of(copies, name, kind);
        let Ok(_lock) = own.lock() else { return };
        if own.path().exists() {
            continue;
        }
        let Some((previous_path, previous)) = newest_file_of_cluster(copies, kind, path, cluster) else { continue };
        let has_entries = !previous.read().is_ok_and(|entries| entries.is_empty());
        let previous_path = previous_path.display();
        match fs::rename(previous.path(), own.path()) {
            Ok(()) if has_entries => {
                let what = format!("the {noun} of {previous_path} now apply to {}", path.display());
                facts.happened(Fact::news(what).because("both files describe the same daemons"));
            }
            Err(error) if has_entries => {
                let what = format!("the {noun} of {previous_path} do not apply to {}", path.display());
                let advice = format!("cannot move {}: {error}. Repeat the commands", previous.path().display());
                facts.happened(Fact::warning(what).because(advice));
            }
            _ => {}
        }
    }
}

/// The most recently written file of a kind that belongs to the same cluster, with the path of its YAML file.
fn newest_file_of_cluster(
    copies: &LocalCopies,
    kind: StateKind,
    path: &Path,
    cluster: &Cluster,
) -> Option<(PathBuf, ExemptionFile)> {
    let candidate = |name: String| {
        let file = ExemptionFile::of(copies, &name, kind);
        let modified = fs::metadata(file.path()).and_then(|metadata| metadata.modified()).ok()?;
        let other_path = PathBuf::from(name.replace("%2F", "/").replace("%25", "%"));
        // This process holds the claim on every path that leads to its own file.
        let is_unused =
            other_path.canonicalize().ok() == path.canonicalize().ok() || FileClaim::on(&other_path).is_ok();
        let is_same = is_unused && layout::read(&copies.read(&name)?).ok()?.is_mostly_the_same_as(cluster);
        is_same.then_some((modified, other_path, file))
    };
    let newest = copies.clusters().into_iter().filter_map(candidate).max_by_key(|(modified, ..)| *modified);
    newest.map(|(_, other_path, file)| (other_path, file))
}
