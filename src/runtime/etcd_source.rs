//! Follows the configuration in etcd. Whatever happens to etcd later, the configuration in force stays.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use tokio::sync::mpsc;
use tokio::time::sleep;
use tracing::debug;

use super::config_copy::ConfigCopy;
use super::exemption_watcher::ExemptionWatcher;
use super::large_removals::Gate;
use super::source::{NoCluster, SourceFacts, load};
use super::space::tell_of_space;
use super::{CheckpointWriter, ConfigEvent, EventLogWriter, ExemptionStore, Source, in_force};
use crate::cluster::{Cluster, Exemptions};
use crate::controller::CheckpointEntries;
use crate::facts::ClusterEvent;
use crate::facts::catalog::configuration::{ConfigOrigin, StoredConfigInvalid, StoredConfigUnreadable};
use crate::facts::catalog::etcd::{EtcdUnreachable, Fallback};
use crate::facts::catalog::events::configuration::{CheckpointUnreadable, ConfigSourceRestored, DrainsUnreadable};
use crate::notation::Name;
use crate::store::layout::LayoutError;
use crate::store::{
    EtcdStore, LocalCopies, Lost, Snapshot, StateKind, StoreError, WatchEvent, layout, read_exemptions,
};

/// The pause between two attempts to reach etcd.
const PAUSE: Duration = Duration::from_secs(1);

/// The pause after which a configuration is read again that somebody has to load anew.
const LONG_PAUSE: Duration = Duration::from_secs(5);

/// A cluster whose configuration is in etcd.
#[derive(Debug, Clone)]
pub struct EtcdSource {
    /// The etcd.
    pub store: EtcdStore,
    /// The name of the cluster; `None` for the only one there.
    pub prefix: Option<String>,
    /// How many percent a new configuration may remove from the one in force.
    pub max_removed: u8,
    /// Where copies of the configuration are kept, on this host; `None` for nowhere.
    pub copies: Option<LocalCopies>,
    pub host: Name,
    /// Keeps the event log next to the configuration.
    pub event_log: EventLogWriter,
    /// The copy of the configuration, if maestro has begun with that.
    pub at_work: Option<Arc<Cluster>>,
}

impl EtcdSource {
    /// Follows the configuration.
    ///
    /// # Errors
    /// etcd cannot be reached, holds no such cluster, or holds several where none was named; the text says what to do.
    pub async fn follow(&self) -> anyhow::Result<Source> {
        let (prefix, snapshot) = load(&self.store, self.prefix.clone()).await?;
        let origin = ConfigOrigin::Etcd { prefix: prefix.clone() };
        let mut reader = layout::Reader::default();
        let present = reader.read(&snapshot.tree, None).with_context(|| origin.to_string())?;
        let (entries, checkpoint_writer) =
            match CheckpointWriter::open(&self.store, &prefix, self.event_log.clone()).await {
                Ok(opened) => opened,
                Err(error @ StoreError::Unreachable { .. }) => return Err(error.into()),
                Err(error) => {
                    ClusterEvent::from(CheckpointUnreadable { error: error.to_string() }).log();
                    (CheckpointEntries::default(), CheckpointWriter::none())
                }
            };
        let exemption_store = ExemptionStore::Etcd { store: self.store.clone(), prefix: prefix.clone() };
        let exemptions = match read_all_exemptions(&self.store, &prefix).await {
            Ok(exemptions) => exemptions,
            Err(error @ StoreError::Unreachable { .. }) => return Err(error.into()),
            Err(error) => {
                ClusterEvent::from(DrainsUnreadable { error: error.to_string() }).log();
                Exemptions::default()
            }
        };
        let (copies, at_work) = (self.copies.as_ref(), self.at_work.clone());
        let former = in_force::former(&self.store, &prefix, snapshot.revision, copies, at_work.clone()).await;
        let former = former.unwrap_or_else(|error| {
            debug!("cannot read which configuration was active last: {error}");
            at_work.clone()
        });

        let previous = at_work.clone().or_else(|| former.clone());
        let gate = Gate::new(origin, self.max_removed, former.unwrap_or_else(|| Arc::clone(&present)));
        let (note, facts) = (checkpoint_writer.configuration_note(), &self.event_log.facts);
        let copy = ConfigCopy::new(self.copies.clone(), prefix.clone(), self.host.clone(), facts.clone(), true);
        let keeper = in_force::keep(copy, note);
        let mut follower =
            Follower { store: self.store.clone(), prefix: prefix.clone(), gate, reader, is_troubled: false, keeper };
        let mut watch = self.store.watch(&prefix, Some(snapshot.clone()))?;
        tokio::spawn(tell_of_space(self.store.clone(), facts.clone()));
        let (events, configurations) = mpsc::channel(1);
        let exemptions = ExemptionWatcher::of_etcd(exemption_store, exemptions, self.copies.clone(), facts.clone());
        let configurations = exemptions.attach(previous, configurations);
        tokio::spawn(async move {
            let revision = snapshot.revision;
            let held_back =
                follower.take(snapshot, present).await.filter(|event| matches!(event, ConfigEvent::NotTaken(_)));
            let in_force = follower.gate.in_force();
            // The checkpoint does not know what was made for the configuration at work. The controller does if it sees
            // that configuration change.
            let at_work = at_work.filter(|at_work| at_work != in_force);
            let revision = held_back.is_none().then_some(revision);
            let configurations =
                at_work.into_iter().map(|cluster| (cluster, None)).chain([(in_force.clone(), revision)]);
            let configurations = configurations.map(|(cluster, revision)| ConfigEvent::Changed { cluster, revision });
            let first = [ConfigEvent::CheckpointRead(entries)];
            for event in first.into_iter().chain(configurations).chain(held_back) {
                if events.send(event).await.is_err() {
                    return;
                }
            }
            while let Some(news) = watch.recv().await {
                if let Some(event) = follower.hear(news).await
                    && events.send(event).await.is_err()
                {
                    return;
                }
            }
        });
        Ok(Source { cluster: prefix, configurations, checkpoint_writer })
    }

    /// The copy of the configuration, if an `error` of [`EtcdSource::follow`] is one that passes without a restart: etcd does
    /// not answer, or the cluster has to be loaded again. Nothing new comes from there, but pauses and drains end in time.
    pub fn begin_with_copy(&mut self, error: &anyhow::Error) -> Option<Source> {
        let copies = self.copies.clone().filter(|_| is_outage(error) || needs_load(error))?;
        let prefix = self.prefix.clone().or_else(|| copies.only_cluster())?;
        let cluster = Arc::new(layout::read(&copies.read(&prefix)?).ok()?);
        (self.prefix, self.at_work) = (Some(prefix.clone()), Some(Arc::clone(&cluster)));
        let reason = format!("{error:#}");
        let trouble = if is_outage(error) {
            ConfigEvent::EtcdUnreachable(EtcdUnreachable {
                reason,
                fallback: Fallback::LocalCopy { prefix: prefix.clone() },
            })
        } else {
            ConfigEvent::unreadable(StoredConfigUnreadable { prefix: prefix.clone(), reason })
        };
        let first = [ConfigEvent::Changed { cluster, revision: None }, trouble];
        let (sender, configurations) = mpsc::channel(first.len());
        first.into_iter().try_for_each(|event| sender.try_send(event).ok())?;
        let exemptions = ExemptionWatcher::of_files(copies, prefix.clone(), self.event_log.facts.clone());
        let configurations = exemptions.attach(None, configurations);
        Some(Source { cluster: prefix, configurations, checkpoint_writer: CheckpointWriter::none() })
    }

    /// Follows the configuration as soon as etcd answers. While the copy is at work, nothing that etcd answers ends maestro, but
    /// the operator is told.
    ///
    /// # Errors
    /// Without a copy, those of [`EtcdSource::follow`], but for an etcd that does not answer.
    pub async fn follow_in_time(&self) -> anyhow::Result<Source> {
        let source_facts = SourceFacts(self.event_log.facts.clone());
        let mut pause = PAUSE;
        loop {
            sleep(pause).await;
            match (self.follow().await, &self.prefix) {
                (Ok(source), _) => {
                    source_facts.etcd_reachable();
                    if self.at_work.is_some() {
                        source_facts.0.emit(ConfigSourceRestored {});
                    }
                    return Ok(source);
                }
                (Err(error), _) if is_outage(&error) => pause = PAUSE,
                (Err(error), Some(prefix)) if self.at_work.is_some() => {
                    pause = LONG_PAUSE;
                    let unreadable = StoredConfigUnreadable { prefix: prefix.clone(), reason: format!("{error:#}") };
                    source_facts.unreadable(unreadable.into());
                }
                (Err(error), _) => return Err(error),
            }
        }
    }
}

async fn read_all_exemptions(store: &EtcdStore, prefix: &str) -> Result<Exemptions, StoreError> {
    let mut state = store.state(prefix)?;
    let drained = read_exemptions(&state.read(StateKind::Drained).await?);
    let paused = read_exemptions(&state.read(StateKind::Paused).await?);
    Ok(Exemptions { drained, paused })
}

/// Whether an error of [`EtcdSource::follow`] says that etcd does not answer.
pub fn is_outage(error: &anyhow::Error) -> bool {
    matches!(error.downcast_ref(), Some(StoreError::Unreachable { .. }))
}

/// Whether an error of [`EtcdSource::follow`] is over as soon as the cluster is loaded again.
fn needs_load(error: &anyhow::Error) -> bool {
    let is_damaged = matches!(error.downcast_ref(), Some(StoreError::HalfSaved { .. } | StoreError::NotText { .. }));
    is_damaged || error.is::<NoCluster>() || error.is::<LayoutError>()
}

/// Takes each configuration of etcd, or keeps the one in force.
struct Follower {
    store: EtcdStore,
    prefix: String,
    gate: Gate,
    reader: layout::Reader,
    /// Whether the operator was last told that the configuration cannot be used.
    is_troubled: bool,
    /// Gets the configurations that are in force.
    keeper: mpsc::UnboundedSender<Snapshot>,
}

impl Follower {
    async fn hear(&mut self, news: WatchEvent) -> Option<ConfigEvent> {
        match news {
            WatchEvent::Changed { snapshot, sections } => match self.reader.read(&snapshot.tree, sections.as_ref()) {
                Ok(cluster) => {
                    let was_troubled = std::mem::take(&mut self.is_troubled);
                    let over = was_troubled.then(|| self.gate.unchanged());
                    self.take(snapshot, cluster).await.or(over)
                }
                Err(error) => {
                    self.is_troubled = true;
                    self.gate.forget_held();
                    Some(ConfigEvent::not_taken(StoredConfigInvalid {
                        prefix: self.prefix.clone(),
                        error: error.to_string(),
                    }))
                }
            },
            WatchEvent::Unavailable(reason) => {
                Some(ConfigEvent::EtcdUnreachable(EtcdUnreachable { reason, fallback: Fallback::LastRead }))
            }
            WatchEvent::Lost(lost) => {
                self.is_troubled = true;
                self.gate.forget_held();
                let reason = match lost {
                    Lost::All => NoCluster::of(&self.prefix, &[]).to_string(),
                    Lost::Part => StoreError::HalfSaved { prefix: self.prefix.clone() }.to_string(),
                };
                Some(ConfigEvent::unreadable(StoredConfigUnreadable { prefix: self.prefix.clone(), reason }))
            }
            WatchEvent::Available => Some(ConfigEvent::EtcdReachable),
        }
    }

    async fn take(&mut self, snapshot: Snapshot, cluster: Arc<Cluster>) -> Option<ConfigEvent> {
        if let Some(removal) = self.gate.too_much(&cluster) {
            let allowed = self.allowed(snapshot.revision).await;
            if allowed.is_none_or(|percent| removal.exceeds(percent)) {
                return self.gate.hold_back(cluster, removal);
            }
        }
        let revision = snapshot.revision;
        // Only a maestro that ends can have closed the channel.
        let _ = self.keeper.send(snapshot);
        self.gate.let_through(cluster, Some(revision))
    }

    /// How many percent the configuration of a revision may remove, if the operator said so.
    async fn allowed(&self, revision: i64) -> Option<u8> {
        loop {
            match self.store.max_removed(&self.prefix, revision).await {
                Ok(allowed) => return allowed,
                Err(StoreError::Unreachable { .. }) => sleep(PAUSE).await,
                Err(error) => {
                    debug!("cannot read whether the removal has been confirmed: {error}");
                    return None;
                }
            }
        }
    }
}
