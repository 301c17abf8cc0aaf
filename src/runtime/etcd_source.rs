//! Watches the configuration in etcd. The active configuration stays in use if etcd fails or loses it.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use tokio::sync::mpsc;
use tokio::time::sleep;
use tracing::debug;

use super::config_copy::ConfigCopy;
use super::exemption_watcher::ExemptionWatcher;
use super::large_removals::RemovalGuard;
use super::source::{NoCluster, SourceConditions, etcd_origin, load};
use super::{CheckpointWriter, ConfigEvent, EventLogWriter, Source, active_config};
use crate::config::model::Cluster;
use crate::config_store::layout::LayoutError;
use crate::config_store::{EtcdStore, LocalCopies, Lost, Snapshot, StoreError, WatchEvent, layout};
use crate::controller::CheckpointEntries;
use crate::report::catalog::configuration::{ConfigMissing, StoredConfigInvalid, StoredConfigUnreadable};
use crate::report::catalog::etcd::{EtcdUnreachable, Fallback};
use crate::report::catalog::events::configuration::{CheckpointUnreadable, ConfigSourceRestored};
use crate::report::{ClusterEvent, Condition};
use crate::util::Name;

/// The delay between two attempts to reach etcd.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// The retry delay for a configuration that an operator has to load again.
const UNREADABLE_RETRY_DELAY: Duration = Duration::from_secs(5);

/// A cluster whose configuration is in etcd.
#[derive(Debug, Clone)]
pub(crate) struct EtcdSource {
    pub store: EtcdStore,
    /// The name of the cluster; `None` selects the only cluster in etcd.
    pub prefix: Option<String>,
    /// The percentage of the active configuration that a new one may remove.
    pub max_removed: u8,
    /// The state directory, which keeps a copy of the configuration; `None` if there is none.
    pub copies: Option<LocalCopies>,
    pub host: Name,
    /// Keeps the event log next to the configuration.
    pub event_log: EventLogWriter,
    /// The local copy of the configuration, if maestro has started from it.
    pub running_copy: Option<Arc<Cluster>>,
}

impl EtcdSource {
    /// Reads which revision of etcd the previous run has seen. Must precede the first request.
    pub(crate) fn recall_revision(&self) {
        let Some(copies) = &self.copies else { return };
        let prefix = self.prefix.clone().or_else(|| copies.only_cluster());
        self.store.timeline().recall(prefix.and_then(|prefix| copies.read_revision(&prefix)).unwrap_or_default());
    }

    /// Reads the configuration and starts watching it.
    ///
    /// # Errors
    /// etcd is unreachable, has no such cluster, or has several and none was named. The message includes the fix.
    pub(crate) async fn follow(&self) -> anyhow::Result<Source> {
        let (prefix, snapshot) = load(&self.store, self.prefix.clone()).await?;
        if let Some(previous) = self.copies.as_ref().and_then(|copies| copies.read_save_revision(&prefix)) {
            self.store.timeline().compare_saves(previous, snapshot.revision);
        }
        let origin = etcd_origin(&self.store, &prefix);
        let mut reader = layout::IncrementalReader::default();
        let current = reader.read(&snapshot.tree, None).with_context(|| origin.to_string())?;
        let (entries, checkpoint_writer) =
            match CheckpointWriter::open(&self.store, &prefix, self.event_log.clone()).await {
                Ok(opened) => opened,
                Err(error @ StoreError::Unreachable { .. }) => return Err(error.into()),
                Err(error) => {
                    ClusterEvent::from(CheckpointUnreadable { error: error.to_string() }).log();
                    (CheckpointEntries::default(), CheckpointWriter::none())
                }
            };
        let recorder = &self.event_log.recorder;
        let exemptions = ExemptionWatcher::of_etcd(&self.store, &prefix, self.copies.clone(), recorder.clone()).await?;
        let copies = self.copies.as_ref();
        let running_copy = self.running_copy.clone();
        let last_active = active_config::previous_configuration(
            &self.store,
            &prefix,
            snapshot.revision,
            copies,
            running_copy.clone(),
        )
        .await;
        let last_active = last_active.unwrap_or_else(|error| {
            debug!("cannot read which configuration was active last: {error}");
            running_copy.clone()
        });

        let previous = running_copy.clone().or_else(|| last_active.clone());
        let guard = RemovalGuard::new(origin, self.max_removed, last_active.unwrap_or_else(|| Arc::clone(&current)));
        let record = checkpoint_writer.active_config_recorder();
        let copy = ConfigCopy::new(self.copies.clone(), prefix.clone(), self.host.clone(), recorder.clone(), true);
        let snapshots = active_config::spawn_recorder(copy, record);
        let mut follower = ConfigFollower {
            store: self.store.clone(),
            prefix: prefix.clone(),
            guard,
            reader,
            is_unusable: false,
            accepted: None,
            snapshots,
        };
        let mut watch = self.store.watch(&prefix, Some(snapshot.clone()))?;
        if let Some(copies) = self.copies.clone() {
            tokio::spawn(active_config::record_revisions(self.store.clone(), copies, prefix.clone()));
        }
        let (events, configurations) = mpsc::channel(1);
        let (configurations, drain_ends) = exemptions.attach(previous, configurations);
        tokio::spawn(async move {
            let revision = snapshot.revision;
            let held_back = follower
                .on_configuration(snapshot, current)
                .await
                .filter(|event| matches!(event, ConfigEvent::NotApplied(_)));
            let active = follower.guard.active();
            // The checkpoint does not cover the objects created for the local copy. Sending the copy first lets the
            // controller see the change from it to the active configuration.
            let running_copy = running_copy.filter(|running_copy| running_copy != active);
            let revision = held_back.is_none().then_some(revision);
            let configurations =
                running_copy.into_iter().map(|cluster| (cluster, None)).chain([(active.clone(), revision)]);
            let configurations = configurations.map(|(cluster, revision)| ConfigEvent::Changed { cluster, revision });
            let first = [ConfigEvent::CheckpointRead(entries)];
            for event in first.into_iter().chain(configurations).chain(held_back) {
                if events.send(event).await.is_err() {
                    return;
                }
            }
            while let Some(watch_event) = watch.recv().await {
                let event = follower.on_watch_event(watch_event).await;
                for event in event.into_iter().chain(follower.accepted.take().map(ConfigEvent::ActiveAt)) {
                    if events.send(event).await.is_err() {
                        return;
                    }
                }
            }
        });
        Ok(Source { cluster: prefix, configurations, drain_ends, checkpoint_writer })
    }

    /// Returns a source that serves the local copy, if an `error` of [`EtcdSource::follow`] can clear without a
    /// restart: etcd is unreachable, or the cluster has to be loaded again. The configuration of that source never
    /// changes, but its drains and pauses still expire.
    pub(crate) fn start_from_copy(&mut self, error: &anyhow::Error) -> Option<Source> {
        if !is_outage(error) && !needs_load(error) {
            return None;
        }
        let copies = self.copies.clone()?;
        let prefix = self.prefix.clone().or_else(|| copies.only_cluster())?;
        let cluster = Arc::new(copies.read_cluster(&prefix)?);
        self.prefix = Some(prefix.clone());
        self.running_copy = Some(Arc::clone(&cluster));
        let problem = if is_outage(error) {
            ConfigEvent::EtcdUnreachable(EtcdUnreachable {
                reason: format!("{error:#}"),
                fallback: Fallback::LocalCopy { prefix: prefix.clone() },
            })
        } else {
            ConfigEvent::unreadable(unusable(&self.store, &prefix, error))
        };
        let first = [ConfigEvent::Changed { cluster, revision: None }, problem];
        let (sender, configurations) = mpsc::channel(first.len());
        first.into_iter().try_for_each(|event| sender.try_send(event).ok())?;
        let exemptions = ExemptionWatcher::of_files(copies, prefix.clone(), self.event_log.recorder.clone());
        let (configurations, drain_ends) = exemptions.attach(None, configurations);
        Some(Source { cluster: prefix, configurations, drain_ends, checkpoint_writer: CheckpointWriter::none() })
    }

    /// Decides whether a maestro without any configuration waits after an `error` of [`EtcdSource::follow`], and
    /// reports the wait. A name that is missing beside other clusters is probably mistyped, unless etcd was empty first.
    pub(crate) fn waits_after(&self, error: &anyhow::Error) -> bool {
        let recorder = &self.event_log.recorder;
        let was_empty = recorder.condition(ConfigMissing::CODE).is_some();
        if is_outage(error) {
            recorder.raise(EtcdUnreachable { reason: format!("{error:#}"), fallback: Fallback::Nothing });
        } else if error.downcast_ref::<NoCluster>().is_some_and(|error| error.is_etcd_empty)
            || (was_empty && needs_load(error))
        {
            recorder.clear(EtcdUnreachable::CODE);
            recorder.raise(ConfigMissing { selector: self.store.selector(self.prefix.as_deref()) });
        } else {
            return false;
        }
        true
    }

    /// Retries [`EtcdSource::follow`] until it succeeds. While maestro runs from the local copy, errors are reported to
    /// the operator and are never fatal.
    ///
    /// # Errors
    /// Without a local copy, an error of [`EtcdSource::follow`] that [`EtcdSource::waits_after`] does not accept.
    pub(crate) async fn follow_with_retries(&self) -> anyhow::Result<Source> {
        let source_conditions = SourceConditions(self.event_log.recorder.clone());
        let mut delay = RETRY_DELAY;
        loop {
            sleep(delay).await;
            match (self.follow().await, &self.prefix) {
                (Ok(source), _) => {
                    source_conditions.etcd_reachable();
                    source_conditions.0.clear(ConfigMissing::CODE);
                    if self.running_copy.is_some() {
                        source_conditions.0.emit(ConfigSourceRestored {});
                    }
                    return Ok(source);
                }
                (Err(error), _) if self.running_copy.is_none() && self.waits_after(&error) => {}
                (Err(error), _) if is_outage(&error) => delay = RETRY_DELAY,
                (Err(error), Some(prefix)) if self.running_copy.is_some() => {
                    delay = UNREADABLE_RETRY_DELAY;
                    source_conditions.unreadable(unusable(&self.store, prefix, &error));
                }
                (Err(error), _) => return Err(error),
            }
        }
    }
}

/// Returns the condition for an error of [`EtcdSource::follow`] other than an outage.
fn unusable(store: &EtcdStore, prefix: &str, error: &anyhow::Error) -> Condition {
    match error.downcast_ref::<LayoutError>() {
        Some(error) => stored_config_invalid(store, prefix, error).into(),
        None => StoredConfigUnreadable { prefix: prefix.to_owned(), reason: format!("{error:#}") }.into(),
    }
}

fn stored_config_invalid(store: &EtcdStore, prefix: &str, error: &LayoutError) -> StoredConfigInvalid {
    StoredConfigInvalid { prefix: prefix.to_owned(), selector: store.selector(Some(prefix)), error: error.to_string() }
}

/// Lets commands read the YAML file of a configuration instead of all keys.
async fn verify_yaml(store: EtcdStore, prefix: String, revision: i64, cluster: Arc<Cluster>) {
    if let Err(error) = store.verify_yaml(&prefix, revision, cluster).await {
        debug!("cannot verify the YAML of the configuration: {error}");
    }
}

/// Returns whether an error of [`EtcdSource::follow`] means that etcd is unreachable.
pub(crate) fn is_outage(error: &anyhow::Error) -> bool {
    matches!(error.downcast_ref(), Some(StoreError::Unreachable { .. }))
}

/// Returns whether loading the cluster again fixes an error of [`EtcdSource::follow`].
pub(crate) fn needs_load(error: &anyhow::Error) -> bool {
    let is_damaged = matches!(error.downcast_ref(), Some(StoreError::HalfSaved { .. } | StoreError::NotText { .. }));
    is_damaged || error.is::<NoCluster>() || error.is::<LayoutError>()
}

/// Decides for each configuration in etcd whether it replaces the active one.
struct ConfigFollower {
    store: EtcdStore,
    prefix: String,
    guard: RemovalGuard,
    reader: layout::IncrementalReader,
    /// Whether the configuration was last reported as unusable.
    is_unusable: bool,
    /// The revision that was last accepted, until it is reported.
    accepted: Option<i64>,
    /// Receives each configuration that becomes active, and records it for the next run.
    snapshots: mpsc::UnboundedSender<Snapshot>,
}

impl ConfigFollower {
    async fn on_watch_event(&mut self, watch_event: WatchEvent) -> Option<ConfigEvent> {
        match watch_event {
            WatchEvent::Changed { snapshot, sections } => match self.reader.read(&snapshot.tree, sections.as_ref()) {
                Ok(cluster) => {
                    let was_unusable = std::mem::take(&mut self.is_unusable);
                    let recovery = was_unusable.then(|| self.guard.unchanged());
                    self.on_configuration(snapshot, cluster).await.or(recovery)
                }
                Err(error) => {
                    self.is_unusable = true;
                    self.guard.forget_held();
                    Some(ConfigEvent::not_applied(stored_config_invalid(&self.store, &self.prefix, &error)))
                }
            },
            WatchEvent::Unavailable(reason) => {
                Some(ConfigEvent::EtcdUnreachable(EtcdUnreachable { reason, fallback: Fallback::LastRead }))
            }
            WatchEvent::Lost(lost) => {
                self.is_unusable = true;
                self.guard.forget_held();
                let reason = match lost {
                    Lost::All => NoCluster::of(&self.store, &self.prefix, &[]).to_string(),
                    Lost::Part => StoreError::HalfSaved { prefix: self.prefix.clone() }.to_string(),
                };
                Some(ConfigEvent::unreadable(StoredConfigUnreadable { prefix: self.prefix.clone(), reason }))
            }
            WatchEvent::Available => Some(ConfigEvent::EtcdReachable),
        }
    }

    async fn on_configuration(&mut self, snapshot: Snapshot, cluster: Arc<Cluster>) -> Option<ConfigEvent> {
        tokio::spawn(verify_yaml(self.store.clone(), self.prefix.clone(), snapshot.revision, Arc::clone(&cluster)));
        if let Some(removal) = self.guard.excessive_removal(&cluster) {
            let allowed = self.confirmed_removal_percent(snapshot.revision).await;
            if allowed.is_none_or(|percent| removal.exceeds(percent)) {
                if active_config::has_gone_back(&self.store) {
                    // The record in a restored etcd would tell the next run that the held configuration is active.
                    let tree = Arc::new(layout::write(self.guard.active()));
                    let _ = self.snapshots.send(Snapshot { tree, revision: 0 });
                }
                return self.guard.hold_back(cluster, removal);
            }
        }
        let revision = snapshot.revision;
        // The channel is closed only while maestro exits.
        let _ = self.snapshots.send(snapshot);
        self.accepted = Some(revision);
        self.guard.activate(cluster, Some(revision))
    }

    /// Returns the percentage that the configuration at `revision` may remove, if the operator has specified one.
    async fn confirmed_removal_percent(&self, revision: i64) -> Option<u8> {
        loop {
            match self.store.max_removed(&self.prefix, revision).await {
                Ok(allowed) => return allowed,
                Err(StoreError::Unreachable { .. }) => sleep(RETRY_DELAY).await,
                Err(error) => {
                    debug!("cannot read whether the removal has been confirmed: {error}");
                    return None;
                }
            }
        }
    }
}
