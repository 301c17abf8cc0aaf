//! Checks that a running maestro reads the etcd cluster or the state directory that a command is about to write.

use std::io;
use std::path::{Path, PathBuf};

use anyhow::{anyhow, bail};

use super::finder::{Finder, Response, query_any};
use crate::config_store::{EtcdStore, Tree, machine_id, read_copy};
use crate::http::{Identity, QueryError};
use crate::report::catalog::configuration::ConfigMissing;
use crate::report::status::{Configuration, Status};
use crate::supervisor::ThisHost;
use crate::util::address::is_loopback;
use crate::util::printable::shell_quoted;

/// A maestro that has responded.
pub(crate) struct RunningMaestro {
    pub(crate) address: String,
    identity: Identity,
}

impl RunningMaestro {
    /// Queries the addresses that need no etcd for a maestro. The error is `None` if there is no such address.
    pub(crate) async fn find(finder: &Finder) -> Result<RunningMaestro, Option<QueryError>> {
        let response = query_any(&finder.direct_addresses(), "/identity", None).await;
        let Response { body, address, .. } = response.map_err(|mut errors| errors.pop())?;
        Ok(RunningMaestro { address, identity: body })
    }

    /// Returns the prefix of the cluster in etcd or the path of its YAML file, or `None` while the name is unknown.
    pub(crate) fn cluster(&self) -> Option<String> {
        (!self.identity.cluster.is_empty()).then(|| self.identity.cluster.clone())
    }

    pub(crate) fn reads_file(&self) -> bool {
        self.identity.etcd_members.is_empty()
    }

    /// Checks that this maestro runs the cluster `prefix` of this etcd.
    pub(crate) async fn check_runs(&self, store: &EtcdStore, prefix: &str) -> anyhow::Result<()> {
        const ADVICE: &str = "Check --address, --cluster and --prefix, and the MAESTRO_* environment variables";
        let RunningMaestro { address, identity, .. } = self;
        if self.reads_file() {
            bail!("the maestro at {address} reads {}, not `{prefix}` in etcd. {ADVICE}", identity.cluster);
        }
        if self.cluster().is_some_and(|cluster| cluster != prefix) {
            bail!("the maestro at {address} runs the cluster `{}`, not `{prefix}`. {ADVICE}", identity.cluster);
        }
        if !self.uses_etcd(store, prefix).await? {
            let endpoints = store.endpoints().join(", ");
            bail!("the maestro at {address} does not use the etcd at {endpoints}, or cannot reach it. {ADVICE}");
        }
        Ok(())
    }

    async fn uses_etcd(&self, store: &EtcdStore, prefix: &str) -> anyhow::Result<bool> {
        let is_on_this_host = self.identity.machine_id == machine_id();
        let is_shared =
            |member: &String| self.identity.etcd_members.contains(member) && (is_on_this_host || !is_loopback(member));
        if store.endpoints().iter().any(is_shared) {
            return Ok(true);
        }
        // The same etcd may have other addresses on the host of maestro.
        let instances = store.instances(prefix).await?;
        if instances.iter().any(|instance| instance.process_id == self.identity.process_id) {
            return Ok(true);
        }
        // After etcd has lost its data, maestro runs from its copy and is not registered until the cluster is loaded
        // again.
        Ok(store.editions(prefix).await?.is_empty() && self.has_configuration_problem().await)
    }

    async fn has_configuration_problem(&self) -> bool {
        self.configuration().await.is_some_and(|active| active.problem.is_some() || active.condition.is_some())
    }

    /// Returns whether this maestro is waiting for the first load into its etcd.
    pub(crate) async fn awaits_load(&self) -> bool {
        let condition = self.configuration().await.and_then(|active| active.condition);
        condition.is_some_and(|condition| condition.code == ConfigMissing::CODE)
    }

    async fn configuration(&self) -> Option<Configuration> {
        let response = query_any::<Status>(std::slice::from_ref(&self.address), "/status", None).await;
        Some(response.ok()?.body.configuration)
    }

    /// Returns whether two maestro instances on one host run the same cluster from the same etcd.
    pub(crate) fn shares_cluster_with(&self, other: &RunningMaestro) -> bool {
        let shares_etcd = self.identity.etcd_members.iter().any(|member| other.identity.etcd_members.contains(member));
        shares_etcd && self.cluster().is_some() && self.cluster() == other.cluster()
    }

    /// Returns the path and content of maestro's copy of the configuration. Fails unless this process sees the same
    /// state directory as maestro.
    pub(crate) fn read_copy(&self) -> anyhow::Result<(PathBuf, Tree)> {
        let RunningMaestro { address, identity, .. } = self;
        let Some(copy) = identity.copy.as_deref().map(Path::new) else {
            bail!("the maestro at {address} has neither etcd nor a state directory. Start it with --state-dir");
        };
        let is_on_this_host = identity.machine_id == machine_id() || identity.instance == ThisHost::query()?.name;
        if !is_on_this_host {
            bail!("the maestro at {address} does not use etcd. Run this command on its host, {}", identity.instance);
        }
        let directory = copy.parent().unwrap_or(copy);
        let is_same_directory = identity.has_state_directory(directory);
        let path = copy.display();
        match read_copy(copy) {
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
                Err(anyhow!("cannot read {path}: {error}. Run this command as root or as the user that runs maestro"))
            }
            _ if !is_same_directory => Err(anyhow!(
                "the maestro at {address} and this command see different directories at {}. If maestro runs in a \
                 container, run this command in that container",
                directory.display()
            )),
            Err(error) => Err(anyhow!(
                "cannot read maestro's copy of the configuration, {path}: {error}. If `maestro_ctrl --address {} \
                 status` \
                 reports no problem with the state directory, send maestro SIGHUP to write the copy again",
                shell_quoted(address)
            )),
            Ok(tree) => Ok((copy.to_owned(), tree)),
        }
    }
}
