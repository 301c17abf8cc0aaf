//! Resolves the [`Selection`] of a command to the one cluster that the command reads or changes.
//!
//! An address, an etcd file, a prefix and a YAML file can each name a cluster. A command that writes gets its target
//! only if all of them agree, so that a forgotten environment variable cannot redirect it.

pub(super) mod finder;
mod known_instances;
mod load_destination;
pub(super) mod name_query;
pub(super) mod new_prefix;
pub(super) mod running;
pub(super) mod settings;

use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow, bail};

use self::finder::{Finder, NOT_LISTENING, Route};
use self::load_destination::Destination;
use self::new_prefix::{NOTHING_WRITTEN, check_for_duplicate, check_yaml_is_not_for_another};
use self::running::RunningMaestro;
use self::settings::{LocalCluster, LocalSource, Selection, SeveralClusters};
use crate::cli;
use crate::cli::output::errln;
use crate::config::model::Cluster;
use crate::config_store::{EtcdStore, LocalCopies, StoreError, Tree, layout};
use crate::http::QueryError;
use crate::runtime::is_outage;
use crate::runtime::{ExemptionStore, NoCluster, cluster_name, read_from_etcd, state_file_stem};

pub(crate) enum Target {
    Etcd(EtcdTarget),
    File(FileTarget),
}

/// A cluster in etcd.
pub(crate) struct EtcdTarget {
    pub(crate) store: EtcdStore,
    pub(crate) prefix: String,
    /// Finds the maestro of this cluster, and of no other.
    pub(crate) maestro: Finder,
}

/// The cluster of a running maestro that reads a YAML file, and whose state directory this process can see.
pub(crate) struct FileTarget {
    /// The path of the YAML file, as specified on maestro's command line.
    pub(crate) name: String,
    /// The path of the copy of the active configuration in the state directory.
    copy: PathBuf,
    pub(crate) tree: Tree,
    pub(crate) maestro: Finder,
}

/// The cluster that `drain`, `undrain`, `pause` and `resume` change.
pub(crate) struct ExemptionTarget {
    pub(crate) name: String,
    pub(crate) cluster: Cluster,
    pub(crate) store: ExemptionStore,
    /// The options that have selected the cluster, each after a space, for a command that a message advises.
    pub(crate) selector: String,
    pub(crate) maestro: Finder,
}

/// Resolves the cluster in etcd for a read-only command.
pub(crate) async fn for_reading(selection: &Selection) -> anyhow::Result<EtcdTarget> {
    let finder = selection.finder();
    let store = finder.store()?;
    let prefix = cluster_name(&store, finder.prefix.clone()).await?;
    Ok(EtcdTarget::new(store, prefix, finder))
}

/// Reads the cluster from `--ldms_config` or, without that option, from etcd.
pub(crate) async fn read_cluster(selection: &Selection) -> anyhow::Result<Cluster> {
    match &selection.ldms_config {
        Some(path) => cli::read_cluster(path),
        None => for_reading(selection).await?.read().await,
    }
}

/// Resolves the cluster in etcd into which `cluster`, the content of `--ldms_config`, is loaded.
pub(crate) async fn for_loading(selection: &Selection, cluster: &Cluster) -> anyhow::Result<EtcdTarget> {
    let yaml = selection.yaml()?;
    let prefix = selection.prefix.as_deref().or(selection.name_of_yaml());
    let prefix =
        prefix.context("cannot derive a cluster name from the file name. Specify the name with --prefix NAME")?;
    let Destination { local, prefix, is_waiting } =
        load_destination::choose(selection, prefix).await.context(NOTHING_WRITTEN)?;
    let prefix = prefix.as_str();
    let finder = selection.finder_with(local.as_ref());
    let target = EtcdTarget::new(finder.store()?, prefix.to_owned(), finder);
    if is_waiting {
        let endpoints = target.store.endpoints().join(", ");
        errln!(
            "{prefix}: using the etcd at {endpoints}, where the maestro of this host is waiting for a configuration"
        );
    }
    check_for_duplicate(&target.store, prefix, cluster, yaml, selection.prefix.is_some()).await?;
    let checks = async {
        if let Some(name) = selection.name_of_yaml() {
            check_yaml_is_not_for_another(&target.store, prefix, name, cluster, yaml).await?;
        }
        if selection.address.is_none() && local.is_some() {
            target.check_default_etcd_name_conflict().await?;
        }
        target.check_maestro(selection).await
    };
    checks.await.context(NOTHING_WRITTEN)?;
    Ok(target)
}

/// Resolves the cluster that `diff` compares with: that of a maestro without etcd, or the target of a load.
pub(crate) async fn for_comparing(selection: &Selection, cluster: &Cluster) -> anyhow::Result<Target> {
    let finder = selection.finder();
    if !selection.specifies_etcd()
        && let Ok(running) = RunningMaestro::find(&finder).await
        && running.reads_file()
    {
        return Ok(Target::File(FileTarget::of(running, &finder)?));
    }
    let error = match for_loading(selection, cluster).await {
        Ok(target) => return Ok(Target::Etcd(target)),
        Err(error) => error,
    };
    // A copy under another name, such as a backup, still describes the local cluster.
    if let Ok(Some(local)) = selection.discovered()
        && !selection.specifies_etcd()
        && let Ok(target) = for_reading(selection).await
        && target.read().await.is_ok_and(|active| cluster.is_mostly_the_same_as(&active))
    {
        errln!("comparing with `{}`. To load this file, add {local}", target.prefix);
        return Ok(Target::Etcd(target));
    }
    Err(error)
}

/// Resolves the cluster in etcd that `rollback` changes. A prefix alone stands for the cluster of the local maestro of
/// that name, unless the default etcd has a cluster of that name too.
pub(crate) async fn for_rollback(selection: &Selection) -> anyhow::Result<EtcdTarget> {
    let direct = without_discovery(selection).await;
    let Some(local) = local_cluster_of_prefix(selection).await else { return direct };
    if let Ok(target) = &direct
        && target.store.clusters().await.is_ok_and(|clusters| clusters.contains(&target.prefix))
    {
        return direct;
    }
    let target = named_in_etcd(selection, selection.finder_with(Some(local))).await?;
    if direct.is_err() && target.check_default_etcd_name_conflict().await.is_err() {
        return direct;
    }
    errln!(
        "{}: using the etcd at {}, as the maestro of this host does",
        target.prefix,
        target.store.endpoints().join(", ")
    );
    Ok(target)
}

/// Returns the only local cluster with an etcd file that has the name of `--prefix`, if nothing else is specified.
async fn local_cluster_of_prefix(selection: &Selection) -> Option<&LocalCluster> {
    let name = selection.prefix.as_ref().filter(|_| selection.etcd_file.is_none() && selection.address.is_none())?;
    let mut found = Vec::new();
    for local in &selection.local {
        let LocalSource::Etcd { etcd_file: Some(_), prefix } = &local.source else { continue };
        let own = match prefix {
            Some(prefix) => Some(prefix.clone()),
            None => RunningMaestro::find(&Selection::default().finder_with(Some(local)))
                .await
                .ok()
                .and_then(|running| running.cluster()),
        };
        found.extend((own.as_ref() == Some(name)).then_some(local));
    }
    if let [only] = found[..] { Some(only) } else { None }
}

/// Resolves the cluster in etcd that the settings alone name, as `delete` requires.
pub(crate) async fn without_discovery(selection: &Selection) -> anyhow::Result<EtcdTarget> {
    named_in_etcd(selection, selection.finder_with(None)).await
}

async fn named_in_etcd(selection: &Selection, finder: Finder) -> anyhow::Result<EtcdTarget> {
    let store = finder.store()?;
    if !selection.specifies_etcd() {
        let there = store.clusters().await?;
        let names = if there.is_empty() { "none".to_owned() } else { there.join(", ") };
        bail!(
            "no cluster is specified, so nothing was changed. Add --prefix NAME (clusters in the local etcd: {names})"
        );
    }
    let prefix = match &selection.prefix {
        Some(prefix) => prefix.clone(),
        None => prefix_in_etcd(selection, &store).await?,
    };
    let target = EtcdTarget::new(store, prefix, finder);
    let checks = async {
        if let Some(yaml) = &selection.ldms_config {
            check_yaml_describes(yaml, &target.prefix, &target.read().await?)?;
        }
        target.check_maestro(selection).await
    };
    checks.await.context(NOTHING_WRITTEN)?;
    Ok(target)
}

/// Resolves the cluster whose drains or pauses a command changes.
pub(crate) async fn for_exempting(selection: &Selection) -> anyhow::Result<ExemptionTarget> {
    let resolve = async {
        let selector = selection.options();
        let (target, is_yaml_of_maestro) = match running_cluster(selection).await? {
            Target::File(file) => {
                let stem = file.copy.file_stem().unwrap_or_default().to_string_lossy().into_owned();
                let is_yaml_of_maestro =
                    selection.ldms_config.as_deref().is_some_and(|yaml| state_file_stem(yaml) == stem);
                let copies = LocalCopies::in_directory(file.copy.parent().unwrap_or(&file.copy).to_owned());
                let store = ExemptionStore::Files { copies, cluster: stem };
                let cluster = layout::read(&file.tree)?;
                (
                    ExemptionTarget { name: file.name, cluster, store, selector, maestro: file.maestro },
                    is_yaml_of_maestro,
                )
            }
            Target::Etcd(etcd) => {
                let cluster = etcd.read().await?;
                let store = ExemptionStore::Etcd { store: etcd.store, prefix: etcd.prefix.clone() };
                (ExemptionTarget { name: etcd.prefix, cluster, store, selector, maestro: etcd.maestro }, false)
            }
        };
        if let Some(yaml) = &selection.ldms_config
            && !is_yaml_of_maestro
        {
            check_yaml_describes(yaml, &target.name, &target.cluster)?;
        }
        anyhow::Ok(target)
    };
    resolve.await.context(NOTHING_WRITTEN)
}

fn check_yaml_describes(yaml: &Path, name: &str, cluster: &Cluster) -> anyhow::Result<()> {
    if !cli::read_cluster(yaml)?.is_mostly_the_same_as(cluster) {
        bail!(
            "{} does not describe the daemons of cluster `{name}`. Select the file's cluster with --address, --cluster \
             or --prefix",
            yaml.display()
        );
    }
    Ok(())
}

/// Like [`Selection::discovered`], but maestro instances that report the same cluster count as one.
async fn discovered(selection: &Selection) -> Result<Option<LocalCluster>, SeveralClusters> {
    let candidates = match selection.discovered() {
        Ok(local) => return Ok(local.cloned()),
        Err(SeveralClusters(candidates)) => candidates,
    };
    let mut instances = Vec::new();
    for local in &candidates {
        instances.extend(RunningMaestro::find(&selection.finder_with(Some(local))).await.ok());
    }
    if instances.len() < candidates.len() || !instances.iter().all(|other| instances[0].shares_cluster_with(other)) {
        return Err(SeveralClusters(candidates));
    }
    let addresses = instances.into_iter().map(|running| running.address).collect();
    Ok(Some(LocalCluster { source: candidates[0].source.clone(), addresses }))
}

/// Resolves the cluster (in etcd or a file) that the selected maestro reads or, if no maestro is running, will read.
async fn running_cluster(selection: &Selection) -> anyhow::Result<Target> {
    let finder = selection.finder_with(discovered(selection).await?.as_ref());
    let is_search = matches!(finder.route, Route::Search);
    let running = if is_search && selection.specifies_etcd() {
        None
    } else {
        match RunningMaestro::find(&finder).await {
            Ok(running) => Some(running),
            Err(_) if selection.specifies_etcd() || matches!(finder.route, Route::LocalEtcd(_)) => None,
            Err(Some(QueryError::Unreachable { .. })) if is_search => None,
            // Only this maestro knows which cluster the address stands for.
            Err(error) => return Err(error.map_or_else(|| anyhow!(NOT_LISTENING), anyhow::Error::from)),
        }
    };
    let running = match running {
        Some(running) if running.reads_file() && !selection.specifies_etcd() => {
            return Ok(Target::File(FileTarget::of(running, &finder)?));
        }
        running => running,
    };
    let store = finder.store()?;
    let prefix = match finder.prefix.clone().or_else(|| running.as_ref().and_then(RunningMaestro::cluster)) {
        Some(prefix) => prefix,
        None => match prefix_in_etcd(selection, &store).await {
            Err(error) if is_search && !selection.specifies_etcd() && is_outage(&error) => bail!(
                "no maestro is running on this host, and {error}. With etcd, give --cluster FILE. Without etcd, start \
                 maestro first, and run this command on the same host"
            ),
            prefix => prefix?,
        },
    };
    let target = EtcdTarget::new(store, prefix, finder);
    target.check_running_maestro(selection, running.as_ref()).await?;
    Ok(Target::Etcd(target))
}

/// Returns the name of the YAML file if etcd has a cluster of that name, and otherwise the only cluster in etcd.
async fn prefix_in_etcd(selection: &Selection, store: &EtcdStore) -> anyhow::Result<String> {
    if let Some(name) = selection.name_of_yaml()
        && store.clusters().await.is_ok_and(|clusters| clusters.iter().any(|cluster| cluster == name))
    {
        return Ok(name.to_owned());
    }
    cluster_name(store, None).await
}

/// Adds advice to the error of a command that needs etcd, if etcd is unreachable or empty, and the local maestro
/// explains why.
pub(crate) async fn explain_missing_etcd(selection: &Selection, error: anyhow::Error) -> anyhow::Error {
    let is_empty =
        !selection.specifies_etcd() && error.downcast_ref().is_some_and(|none: &NoCluster| none.is_etcd_empty);
    if !(is_outage(&error) || is_empty) || selection.etcd_file.is_some() {
        return error;
    }
    let has_another_etcd = |local| match (error.downcast_ref(), selection.finder_with(Some(local)).store()) {
        (Some(StoreError::Unreachable { members, .. }), Ok(store)) => *members != store.endpoints().join(", "),
        _ => false,
    };
    match (RunningMaestro::find(&selection.finder()).await, selection.discovered()) {
        (Ok(running), _) if running.reads_file() => anyhow!(
            "this command requires etcd, but maestro is reading {} directly. Edit that file to change the \
             configuration, and use version control to track it",
            running.cluster().unwrap_or_default()
        ),
        (_, Ok(Some(local @ LocalCluster { source: LocalSource::Etcd { etcd_file: Some(_), .. }, .. })))
            if has_another_etcd(local) =>
        {
            anyhow!("{error:#}. To use the etcd cluster of the maestro on this host, add {local}")
        }
        _ => error,
    }
}

impl EtcdTarget {
    /// Returns whether a maestro is registered for the cluster.
    pub(crate) async fn has_instances(&self) -> bool {
        self.store.instances(&self.prefix).await.is_ok_and(|instances| !instances.is_empty())
    }

    fn new(store: EtcdStore, prefix: String, mut maestro: Finder) -> EtcdTarget {
        if matches!(maestro.route, Route::LocalFile(_)) {
            maestro.route = Route::Search;
        }
        maestro.prefix = Some(prefix.clone());
        EtcdTarget { store, prefix, maestro }
    }

    pub(crate) async fn read(&self) -> anyhow::Result<Cluster> {
        read_from_etcd(&self.store, &self.prefix).await
    }

    /// Checks that the maestro that the settings select runs this cluster.
    async fn check_maestro(&self, selection: &Selection) -> anyhow::Result<()> {
        let is_search = matches!(self.maestro.route, Route::Search);
        let running = if is_search { None } else { RunningMaestro::find(&self.maestro).await.ok() };
        self.check_running_maestro(selection, running.as_ref()).await
    }

    async fn check_running_maestro(
        &self,
        selection: &Selection,
        running: Option<&RunningMaestro>,
    ) -> anyhow::Result<()> {
        match (running, &self.maestro.route) {
            (Some(running), _) => running.check_runs(&self.store, &self.prefix).await,
            (None, Route::Address(address)) => self.check_unresponsive_address(address).await,
            (None, Route::Search) if selection.etcd_file.is_none() => self.check_local_name_conflicts(selection).await,
            (None, _) => Ok(()),
        }
    }

    /// A prefix alone means the default etcd, but a local maestro may run a cluster of that name from another etcd.
    async fn check_local_name_conflicts(&self, selection: &Selection) -> anyhow::Result<()> {
        for local in &selection.local {
            let LocalSource::Etcd { etcd_file: Some(_), prefix } = &local.source else { continue };
            if prefix.as_ref().is_none_or(|prefix| *prefix == self.prefix)
                && let Ok(running) = RunningMaestro::find(&Selection::default().finder_with(Some(local))).await
                && running.cluster().as_ref() == Some(&self.prefix)
            {
                let checked = running.check_runs(&self.store, &self.prefix).await;
                checked.map_err(|error| anyhow!("{error:#}. To select that maestro, use {local}"))?;
            }
        }
        Ok(())
    }

    /// An address that does not respond may be that of another cluster's maestro during a restart. The address is
    /// accepted if it is known to belong to this cluster, or if no maestro runs this cluster anywhere.
    async fn check_unresponsive_address(&self, address: &str) -> anyhow::Result<()> {
        let instances = self.store.instances(&self.prefix).await?;
        let (_, members) = cli::etcd_file(self.maestro.etcd_file.as_deref())?;
        let is_known = instances.iter().any(|instance| instance.address.as_deref() == Some(address))
            || members.iter().any(|member| member.to_string() == address);
        match instances.first() {
            Some(instance) if !is_known => bail!(
                "no maestro responds at {address}, and `{}` is managed by a maestro instance on {}. Correct or omit \
                 --address and MAESTRO_ADDRESS",
                self.prefix,
                instance.host
            ),
            _ => Ok(()),
        }
    }

    /// Rejects a load without options if the etcd of the local maestro and the default etcd have different clusters of
    /// this name.
    async fn check_default_etcd_name_conflict(&self) -> anyhow::Result<()> {
        let default = EtcdStore::new(&cli::etcd_file(None)?.0)?;
        if default.endpoints() == self.store.endpoints()
            || !default.clusters().await.is_ok_and(|clusters| clusters.contains(&self.prefix))
        {
            return Ok(());
        }
        // The default address often leads to a member of the same etcd cluster.
        if default.editions(&self.prefix).await? == self.store.editions(&self.prefix).await? {
            return Ok(());
        }
        bail!(
            "`{}` exists in the etcd of the local maestro ({}) and in the default etcd ({}). Choose one with --cluster",
            self.prefix,
            self.store.endpoints().join(", "),
            default.endpoints().join(", ")
        )
    }
}

impl FileTarget {
    fn of(running: RunningMaestro, finder: &Finder) -> anyhow::Result<FileTarget> {
        let (copy, tree) = running.read_copy()?;
        let name = running.cluster().unwrap_or_default();
        // The address that has responded may belong to a standby instance.
        let maestro = if matches!(finder.route, Route::Search) { finder.at(running.address) } else { finder.clone() };
        Ok(FileTarget { name, copy, tree, maestro })
    }
}
