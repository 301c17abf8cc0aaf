//! Brings an instance to its event loop: waits for its turn and for a first configuration, and reports that meanwhile.

use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tokio::signal::unix::Signal;
use tokio::task::JoinSet;

use super::coordination::Coordination;
use super::etcd_health::watch_etcd_health;
use super::etcd_source::EtcdSource;
use super::file_claim::FileClaim;
use super::file_follower::state_file_stem;
use super::file_source::from_file;
use super::overview::{unconfigured_overview, unloaded_overview};
use super::peers::Peers;
use super::single::SingleMaestro;
use super::{RunOptions, run};
use crate::config_store::{GapStore, LocalCopies};
use crate::ha::Coordinator;
use crate::http::{ConfigSource, HttpServer, Overview};
use crate::push::{self, Notify};
use crate::report::EventRecorder;
use crate::report::catalog::configuration::ConfigMissing;
use crate::report::catalog::etcd::EtcdUnreachable;
use crate::util::Name;

/// Where an instance reports its status.
pub(crate) struct Outputs {
    /// `None` with `--listen off`.
    pub(crate) address: Option<String>,
    /// Further names to accept in the `Host` header.
    pub(crate) hosts: Vec<String>,
    pub(crate) notify: Option<Notify>,
}

impl Outputs {
    fn open(&self, source: ConfigSource, recorder: &EventRecorder) -> (HttpServer, JoinSet<()>) {
        let port = HttpServer::open(self.address.clone(), &self.hosts, source, recorder.clone());
        let pushing = push::start(&port, recorder, self.notify.clone());
        (port, pushing)
    }
}

pub(crate) struct FileStart {
    pub(crate) path: PathBuf,
    pub(crate) copies: Option<LocalCopies>,
    /// Each signal reloads the file.
    pub(crate) hangups: Signal,
}

pub(crate) struct EtcdStart {
    pub(crate) etcd: EtcdSource,
    /// `None` for a single instance.
    pub(crate) me: Option<Name>,
    pub(crate) members: Vec<Name>,
    /// The options that must be identical on all members.
    pub(crate) shared_options: String,
    pub(crate) lease: Duration,
}

/// Manages the cluster of a YAML file until `stop` resolves.
pub(crate) async fn serve_from_file(
    mut job: RunOptions,
    FileStart { path, copies, hangups }: FileStart,
    outputs: &Outputs,
    stop: &mut (impl Future<Output = ()> + Unpin),
) -> anyhow::Result<()> {
    let cluster = path.display().to_string();
    let copy = copies.as_ref().map(|copies| copies.path_of(&state_file_stem(&path)));
    job.copy = copy.as_ref().map(|copy| copy.display().to_string());
    let recorder = &job.recorder;
    let open = || outputs.open(ConfigSource::File { copy: copy.clone() }, recorder);

    let mut claim = FileClaim::on(&path).await;
    let opened = match claim.obstacle()? {
        None => None,
        Some(event) => {
            let reason = event.line().trim_end_matches('.').to_owned();
            recorder.emit(event);
            let working_address = claim.working_address.subscribe();
            let waiting = || {
                let mut overview = unconfigured_overview(Some(&cluster), &job.host, &reason);
                overview.status.is_spare = true;
                Overview { unready: None, working_address: working_address.borrow().clone(), ..overview }
            };
            let (mut port, pushing) = open();
            tokio::select! {
                () = &mut *stop => return Ok(()),
                waited = port.serve_while(waiting, claim.wait()) => waited?,
            }
            Some((port, pushing))
        }
    };
    let gap_store = copies.clone().map(|copies| GapStore::Directory(copies, state_file_stem(&path)));
    let source = from_file(path, copies, job.max_removed_percent, hangups, job.host.clone(), recorder.clone()).await?;
    let stop = async {
        tokio::select! {
            () = stop => Ok(()),
            error = claim.keep(outputs.address.as_deref(), recorder) => Err(error),
        }
    };
    let (mut port, pushing) = opened.unwrap_or_else(open);
    if let Some(store) = gap_store {
        port.gap_record().keep_in(store);
    }
    let outcome = run(&job, &mut port, source, Coordination::None, stop).await;
    push::stop(pushing, &port).await;
    outcome
}

/// Manages a cluster in etcd until `stop` resolves.
pub(crate) async fn serve_from_etcd(
    job: &RunOptions,
    EtcdStart { mut etcd, me, members, shared_options, lease }: EtcdStart,
    outputs: &Outputs,
    stop: &mut (impl Future<Output = ()> + Unpin),
) -> anyhow::Result<()> {
    let store = etcd.store.clone();
    etcd.recall_revision();
    let first = tokio::select! {
        () = &mut *stop => return Ok(()),
        first = etcd.follow() => first,
    };
    let (mut port, pushing) = outputs.open(ConfigSource::Etcd(store.clone()), &job.recorder);
    let watched_prefix = Arc::new(OnceLock::new());
    tokio::spawn(watch_etcd_health(store.clone(), Arc::clone(&watched_prefix), port.metrics(), job.recorder.clone()));
    let source = match first {
        Ok(source) => source,
        Err(error) => {
            // Only a single instance may start from its local copy. Several instances need etcd to coordinate.
            let copy = if me.is_none() { etcd.start_from_copy(&error) } else { None };
            let wait_for_etcd = async {
                tokio::select! {
                    () = &mut *stop => None,
                    source = etcd.follow_with_retries() => Some(source),
                }
            };
            let found = match copy {
                Some(copy) => run(job, &mut port, copy, Coordination::None, wait_for_etcd).await,
                None if etcd.waits_after(&error) => {
                    let (prefix, me) = (etcd.prefix.as_deref(), me.as_ref().unwrap_or(&job.host));
                    let outage = || job.recorder.condition(EtcdUnreachable::CODE)?.details.get().cloned();
                    let overview = || match outage() {
                        Some(EtcdUnreachable { reason, .. }) => unconfigured_overview(prefix, me, &reason),
                        None => unloaded_overview(prefix, me, job.recorder.condition(ConfigMissing::CODE)),
                    };
                    port.serve_while(overview, wait_for_etcd).await
                }
                None => return Err(error),
            };
            let Some(source) = found else { return Ok(()) };
            source?
        }
    };
    let prefix = watched_prefix.get_or_init(|| source.cluster.clone());
    port.gap_record().keep_in(GapStore::Etcd(store.clone(), prefix.clone()));
    let coordination = match me {
        None => Coordination::Single(Box::new(SingleMaestro::claim(&store, prefix, lease, &job.recorder)?)),
        Some(me) => {
            let coordinator = Coordinator::new(members, me, shared_options, job.recorder.clone());
            Coordination::Peers(Box::new(Peers::join(&store, prefix, coordinator, lease)?))
        }
    };
    run(job, &mut port, source, coordination, stop).await;
    push::stop(pushing, &port).await;
    Ok(())
}
