//! Reads the configuration for `local`, and keeps a copy from which the ldmsds can start when its source fails.

use std::path::Path;

use super::Selection;
use crate::cli;
use crate::cli::output::errln;
use crate::cli::selection::for_reading;
use crate::config::model::Cluster;
use crate::config_store::{LocalCopies, layout};
use crate::report::catalog::configuration::StoredConfigUnreadable;
use crate::report::catalog::etcd::{EtcdUnreachable, Fallback};
use crate::report::{Condition, EventRecorder};
use crate::runtime::{FileFollower, is_outage, needs_load, state_file_stem};

/// The subdirectory of `--local_path` that holds the copies.
const COPIES_DIRECTORY: &str = ".maestro-local";

pub(super) struct LocalConfiguration {
    pub(super) cluster: Cluster,
    /// Why `cluster` comes from the copy, if it does.
    pub(super) problem: Option<Condition>,
    copies: LocalCopies,
    /// The name of the copy.
    name: String,
}

impl LocalConfiguration {
    /// Reads the cluster from the selected source or, if that fails, from the copy of that source in `directory`.
    ///
    /// # Errors
    /// The source cannot be read, and there is no copy.
    pub(super) async fn read(selection: &Selection, directory: &Path) -> anyhow::Result<LocalConfiguration> {
        let directory = directory.join(COPIES_DIRECTORY);
        if let Some(path) = &selection.ldms_config {
            let copies = LocalCopies::of_files(directory);
            let name = state_file_stem(path);
            cli::warn_if_secrets_exposed(path);
            // This command has no reload with which a removal could be confirmed, so it holds none back.
            let (follower, problem) = FileFollower::start(path, Some(copies.clone()), 100).await?;
            let cluster = Cluster::clone(follower.active());
            return Ok(LocalConfiguration { cluster, problem, copies, name });
        }
        let finder = selection.finder();
        let copies = LocalCopies::of_etcd(directory, &finder.store()?.endpoints());
        let read = async {
            let target = for_reading(selection).await?;
            anyhow::Ok((target.read().await?, target.prefix))
        };
        let error = match read.await {
            Ok((cluster, name)) => return Ok(LocalConfiguration { cluster, problem: None, copies, name }),
            Err(error) if is_outage(&error) || needs_load(&error) => error,
            Err(error) => return Err(error),
        };
        let Some(prefix) = finder.prefix.or_else(|| copies.only_cluster()) else { return Err(error) };
        let Some(cluster) = copies.read_cluster(&prefix) else { return Err(error) };
        let (name, reason) = (prefix.clone(), format!("{error:#}"));
        let problem = if is_outage(&error) {
            EtcdUnreachable { reason, fallback: Fallback::Supervising { prefix } }.into()
        } else {
            StoredConfigUnreadable { prefix, reason }.into()
        };
        Ok(LocalConfiguration { cluster, problem: Some(problem), copies, name })
    }

    /// Reports that the configuration comes from the copy, or else replaces the copy.
    pub(super) fn put_in_use(&self, recorder: &EventRecorder) {
        if let Some(problem) = &self.problem {
            recorder.raise(problem.clone());
        } else if let Err(error) = self.copies.write(&self.name, &layout::write(&self.cluster)) {
            let directory = self.copies.directory().display();
            errln!("warning: cannot write to {directory}: {error}. The next start needs a readable configuration");
        }
    }
}
