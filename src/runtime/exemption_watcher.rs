//! Adds the stored drains and pauses to the configuration events of a source.
//!
//! One task handles both, because their order matters: a drain must follow a renamed daemon before the controller sees
//! the new name. The task also removes expired entries and ended `--until-up` drains from the store.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::task::spawn_blocking;
use tokio::time::sleep;
use tracing::debug;

use super::drain_ends::DrainEnds;
use super::task::{Task, result_of};
use super::{ConfigEvent, ExemptionStore, Update};
use crate::config::model::{Cluster, EVERY_DAEMON, ExemptionMap, Exemptions};
use crate::config_store::{
    EtcdStore, ExemptionChanges, ExemptionFile, ExemptionKeys, LocalCopies, StateKind, StoreError, UnreadableFile,
};
use crate::report::catalog::events::configuration::{DrainAddressChanged, DrainOrphaned, DrainsUnreadable};
use crate::report::catalog::host::{ExemptionKind, StateFileUnreadable};
use crate::report::{ClusterEvent, ConditionId, EventRecorder, now_ms};
use crate::util::{Name, NameSet};

const EXEMPTION_KINDS: [StateKind; 2] = [StateKind::Drained, StateKind::Paused];

/// How often the drain and pause files in the state directory are read. A command waits for the next read.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The delay after a failed attempt to write expiries and renames to the store.
const CLEANUP_RETRY_DELAY: Duration = Duration::from_secs(5);

/// The distant expiry of a drain or pause is awaited in steps of this length, which timers can always represent.
const LONGEST_SLEEP: Duration = Duration::from_hours(24);

/// The new names of renamed daemons, by their previous names.
type Renames = BTreeMap<Name, Name>;

type StoreReading = (StateKind, Result<ExemptionMap, UnreadableFile>);

pub(super) struct ExemptionWatcher {
    store: ExemptionStore,
    /// Delivers the stored drains or pauses whenever they may have changed.
    readings: mpsc::Receiver<StoreReading>,
    recorder: EventRecorder,
    /// With etcd, the directory that keeps a copy of the drains and pauses, for a start while etcd is down.
    mirror: Option<LocalCopies>,
    /// The latest stored drains and pauses. While a file is unreadable, its earlier entries stay.
    stored: Exemptions,
    cluster: Option<Arc<Cluster>>,
    /// The daemon renames that the stored drains and pauses do not reflect yet.
    renames: Renames,
    ends: DrainEnds,
    /// The drains and pauses that were last sent to the controller.
    sent: Option<Exemptions>,
}

impl ExemptionWatcher {
    /// Starts from the drains and pauses in etcd or, if etcd has lost them, from their copy in `mirror`.
    ///
    /// # Errors
    /// etcd is unreachable.
    pub(super) async fn of_etcd(
        store: &EtcdStore,
        prefix: &str,
        mirror: Option<LocalCopies>,
        recorder: EventRecorder,
    ) -> Result<ExemptionWatcher, StoreError> {
        let (sender, readings) = mpsc::channel(1);
        let mut watcher = ExemptionWatcher::new(
            ExemptionStore::Etcd { store: store.clone(), prefix: prefix.to_owned() },
            readings,
            recorder,
        );
        let marked = mirror.as_ref().filter(|copies| copies.is_marked(prefix));
        let mut is_marked = true;
        for kind in EXEMPTION_KINDS {
            let known = marked.and_then(|copies| ExemptionFile::of(copies, prefix, kind).read().ok());
            let mut keys = ExemptionKeys::new(store, prefix, kind, known)?;
            match keys.read().await {
                Ok(entries) => watcher.record((kind, Ok(entries))),
                Err(error @ StoreError::Unreachable { .. }) => return Err(error),
                Err(error) => ClusterEvent::from(DrainsUnreadable { error: error.to_string() }).log(),
            }
            is_marked &= keys.was_marked();
            tokio::spawn(follow_keys(keys, kind, sender.clone()));
        }
        if is_marked && let Some(copies) = &mirror {
            copies.mark(prefix);
        }
        Ok(ExemptionWatcher { mirror, ..watcher })
    }

    /// Starts from the drain and pause files in the state directory.
    pub(super) fn of_files(copies: LocalCopies, cluster: String, recorder: EventRecorder) -> ExemptionWatcher {
        let first = read_files(&copies, &cluster);
        let (sender, readings) = mpsc::channel(1);
        tokio::spawn(poll_files(copies.clone(), cluster.clone(), sender));
        let mut watcher = ExemptionWatcher::new(ExemptionStore::Files { copies, cluster }, readings, recorder);
        for reading in first {
            watcher.record(reading);
        }
        watcher
    }

    fn new(store: ExemptionStore, readings: mpsc::Receiver<StoreReading>, recorder: EventRecorder) -> ExemptionWatcher {
        ExemptionWatcher {
            store,
            readings,
            recorder,
            mirror: None,
            stored: Exemptions::default(),
            cluster: None,
            renames: Renames::new(),
            ends: DrainEnds::default(),
            sent: None,
        }
    }

    pub(super) fn has_entries(&self) -> bool {
        !(self.stored.drained.is_empty() && self.stored.paused.is_empty())
    }

    /// Forwards the events of a source, with [`ConfigEvent::Exempted`] before the first configuration and after each
    /// change. `previous` is the configuration of the previous run, in which daemons may have had other names.
    pub(super) fn attach(
        mut self,
        previous: Option<Arc<Cluster>>,
        source: mpsc::Receiver<ConfigEvent>,
    ) -> (mpsc::Receiver<ConfigEvent>, DrainEnds) {
        self.cluster = previous;
        let ends = self.ends.clone();
        let (events, receiver) = mpsc::channel(1);
        tokio::spawn(async move {
            tokio::select! {
                () = events.closed() => {}
                _ = self.run(source, &events) => {}
            }
            for kind in EXEMPTION_KINDS {
                self.recorder.withdraw(unreadable_condition_id(kind));
            }
        });
        (receiver, ends)
    }

    async fn run(
        &mut self,
        mut source: mpsc::Receiver<ConfigEvent>,
        events: &mpsc::Sender<ConfigEvent>,
    ) -> Result<(), mpsc::error::SendError<ConfigEvent>> {
        let mut cleanup = Task::default();
        loop {
            let next_end_ms = self.sent.as_ref().and_then(Exemptions::next_end_ms);
            let next_end = next_end_ms.map(|end_ms| Duration::from_millis(end_ms.saturating_sub(now_ms())));
            tokio::select! {
                Some(event) = source.recv() => {
                    if let ConfigEvent::Changed { cluster, .. } = &event {
                        self.configure(cluster);
                        // The previous names stay until the controller has replaced the configuration that has them.
                        let mut both = self.sent.clone().unwrap_or_default();
                        let Exemptions { drained, paused, .. } = self.current();
                        both.drained.extend(drained);
                        both.paused.extend(paused);
                        self.send(both, events).await?;
                    }
                    events.send(event).await?;
                }
                Some(reading) = self.readings.recv() => self.record(reading),
                () = self.ends.changed() => {}
                () = result_of(next_end.map(|left| sleep(left.min(LONGEST_SLEEP)))) => {}
                () = cleanup.result() => {}
            }
            if self.sent.is_none() {
                continue;
            }
            let current = self.current();
            self.ends.retain(&current.drained);
            if (current != self.stored || self.ends.is_due()) && !cleanup.is_running() {
                cleanup = Task::start(clean_up(self.store.clone(), self.renames.clone(), self.ends.clone()));
            }
            self.send(current, events).await?;
        }
    }

    /// Returns the drains and pauses that are in effect now, under the current names of their daemons.
    fn current(&self) -> Exemptions {
        let now_ms = now_ms();
        let Exemptions { drained, paused, trial_requests } = &self.stored;
        Exemptions {
            trial_requests: trial_requests.clone(),
            drained: unexpired_entries(drained, &self.renames, now_ms),
            paused: unexpired_entries(paused, &self.renames, now_ms),
        }
    }

    async fn send(
        &mut self,
        exemptions: Exemptions,
        events: &mpsc::Sender<ConfigEvent>,
    ) -> Result<(), mpsc::error::SendError<ConfigEvent>> {
        if self.sent.as_ref() == Some(&exemptions) {
            return Ok(());
        }
        if let (ExemptionStore::Etcd { prefix, .. }, Some(copies)) = (&self.store, &self.mirror) {
            write_mirror(copies, prefix, &exemptions);
        }
        self.sent = Some(exemptions.clone());
        events.send(ConfigEvent::Exempted(exemptions)).await
    }

    fn record(&mut self, (kind, reading): StoreReading) {
        let entries = if kind == StateKind::Paused { &mut self.stored.paused } else { &mut self.stored.drained };
        match reading {
            Ok(mut read) => {
                // A request causes no cleanup, which could delete it before the other instances have read it.
                self.stored.trial_requests.extend(read.extract_if(.., |_, entry| entry.is_trial_request()));
                *entries = read;
                self.recorder.clear(unreadable_condition_id(kind));
            }
            Err(UnreadableFile { path, cause, salvaged }) => {
                entries.extend(salvaged);
                self.recorder.raise(StateFileUnreadable { kind: exemption_kind(kind), path, cause: cause.to_string() });
            }
        }
        self.forget_stored_renames();
    }

    fn configure(&mut self, cluster: &Arc<Cluster>) {
        let previous = self.cluster.replace(Arc::clone(cluster));
        let already_absent = match (&self.sent, &previous) {
            (Some(sent), Some(previous)) => unconfigured_names(sent, previous),
            _ => NameSet::default(),
        };
        if let Some(previous) = &previous {
            self.warn_of_renumbering(previous, cluster);
        }
        // A rollback may bring a previous name back.
        self.renames.retain(|previous_name, _| !cluster.daemons.contains_key(previous_name));
        if let Some(previous) = previous
            && !unconfigured_names(&self.current(), cluster).is_empty()
        {
            let renames = cluster.renames_since(&previous);
            for name in self.renames.values_mut() {
                *name = renames.get(name).unwrap_or(name).clone();
            }
            self.renames.extend(renames);
            self.forget_stored_renames();
        }
        let mut absent = unconfigured_names(&self.current(), cluster);
        absent.retain(|name| !already_absent.contains(name));
        if !absent.is_empty() {
            self.recorder.emit(DrainOrphaned { daemons: absent });
        }
    }

    /// If names move between addresses, it is unknown whether a drain was meant for the name or for the machine.
    fn warn_of_renumbering(&self, previous: &Cluster, cluster: &Cluster) {
        let Exemptions { drained, paused, .. } = self.current();
        let renumbered = cluster.daemons_with_reassigned_address(previous, drained.keys().chain(paused.keys()));
        if !renumbered.is_empty() {
            self.recorder.emit(DrainAddressChanged { daemons: renumbered });
        }
    }

    fn forget_stored_renames(&mut self) {
        let Exemptions { drained, paused, .. } = &self.stored;
        self.renames
            .retain(|previous_name, _| drained.contains_key(previous_name) || paused.contains_key(previous_name));
    }
}

fn exemption_kind(kind: StateKind) -> ExemptionKind {
    if kind == StateKind::Paused { ExemptionKind::Pauses } else { ExemptionKind::Drains }
}

fn unreadable_condition_id(kind: StateKind) -> ConditionId {
    ConditionId::new(StateFileUnreadable::CODE, exemption_kind(kind).to_string())
}

fn unconfigured_names(exemptions: &Exemptions, cluster: &Cluster) -> NameSet {
    let names = exemptions.drained.keys().chain(exemptions.paused.keys());
    names.filter(|name| **name != *EVERY_DAEMON && !cluster.daemons.contains_key(*name)).cloned().collect()
}

/// Returns the unexpired drains or pauses, under the new names of renamed daemons.
fn unexpired_entries(entries: &ExemptionMap, renames: &Renames, now_ms: u64) -> ExemptionMap {
    let lasting = entries.iter().filter(|(_, exemption)| !exemption.is_over(now_ms));
    lasting.map(|(name, exemption)| (renames.get(name).unwrap_or(name).clone(), exemption.clone())).collect()
}

/// Writes expiries, ends and renames to the store, and then waits, so that a failure is not retried at once.
async fn clean_up(store: ExemptionStore, renames: Renames, ends: DrainEnds) {
    let mut delay = POLL_INTERVAL;
    for kind in EXEMPTION_KINDS {
        let decide = |stored: &ExemptionMap| {
            let mut desired = unexpired_entries(stored, &renames, now_ms());
            let token = if kind == StateKind::Drained { ends.remove_from(&mut desired) } else { None };
            let removed = stored.keys().filter(|name| !desired.contains_key(*name)).map(|name| (name.clone(), None));
            let mut changes: ExemptionChanges = removed.collect();
            let moved = desired.into_iter().filter(|(name, exemption)| stored.get(name) != Some(exemption));
            changes.extend(moved.map(|(name, exemption)| (name, Some(exemption))));
            Ok(Update { changes, token, ..Update::default() })
        };
        if let Err(error) = store.update(kind, decide).await {
            debug!("expired or renamed entries stay in the store for now: {error:#}");
            delay = CLEANUP_RETRY_DELAY;
        }
    }
    sleep(delay).await;
}

async fn follow_keys(mut keys: ExemptionKeys, kind: StateKind, sender: mpsc::Sender<StoreReading>) {
    tokio::select! {
        () = sender.closed() => {}
        () = async { while sender.send((kind, Ok(keys.next().await))).await.is_ok() {} } => {}
    }
}

async fn poll_files(copies: LocalCopies, cluster: String, sender: mpsc::Sender<StoreReading>) {
    loop {
        sleep(POLL_INTERVAL).await;
        let copies = copies.clone();
        let cluster = cluster.clone();
        let Ok(readings) = spawn_blocking(move || read_files(&copies, &cluster)).await else { return };
        for reading in readings {
            if sender.send(reading).await.is_err() {
                return;
            }
        }
    }
}

fn read_files(copies: &LocalCopies, cluster: &str) -> [StoreReading; 2] {
    EXEMPTION_KINDS.map(|kind| (kind, ExemptionFile::of(copies, cluster, kind).read()))
}

/// Copies the drains and pauses in etcd to the state directory. A damaged copy is replaced, as etcd has the original.
fn write_mirror(copies: &LocalCopies, prefix: &str, exemptions: &Exemptions) {
    for (kind, entries) in EXEMPTION_KINDS.into_iter().zip([&exemptions.drained, &exemptions.paused]) {
        let file = ExemptionFile::of(copies, prefix, kind);
        if !file.read().is_ok_and(|copy| copy == *entries)
            && let Err(error) = file.write(entries)
        {
            debug!("cannot write {}: {error}", file.path().display());
        }
    }
}
