//! Follows what operators say of daemons by command, and ends what is over.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use anyhow::Context;
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;
use tokio::time::sleep;
use tracing::debug;

use super::ConfigEvent;
use super::task::result_of;
use crate::cluster::{Exemption, Exemptions};
use crate::facts::now_ms;
use crate::notation::{Gather, Name};
use crate::store::{
    EtcdStore, ExemptionChanges, LocalCopies, State, StateChanges, StateKey, StateKind, StoreError, read_exemptions,
    write_exemptions,
};

/// What an operator has typed about daemons.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Typed {
    /// In milliseconds since the epoch.
    pub at_ms: u64,
    pub by: String,
    pub what: String,
}

/// So many of these are kept.
const TYPED_KEPT: usize = 100;

/// How often the files are read.
const LOOKED_EVERY: Duration = Duration::from_secs(1);
/// Longer times are waited for in parts.
const LONGEST_SLEEP: Duration = Duration::from_hours(24);

/// Where it is written what operators say of the daemons of a cluster.
#[derive(Debug, Clone)]
pub enum ExemptionStore {
    Etcd {
        store: EtcdStore,
        prefix: String,
    },
    /// In the state directory of a maestro without etcd.
    Files {
        copies: LocalCopies,
        cluster: String,
    },
}

impl ExemptionStore {
    /// All that is written, also what is over.
    ///
    /// # Errors
    /// etcd does not give it.
    pub async fn read(&self) -> Result<Exemptions, StoreError> {
        Ok(match self {
            ExemptionStore::Etcd { store, prefix } => {
                let mut state = store.state(prefix)?;
                let drained = read_exemptions(&state.read(StateKind::Drained).await?);
                Exemptions { drained, paused: read_exemptions(&state.read(StateKind::Paused).await?) }
            }
            ExemptionStore::Files { copies, cluster } => {
                let (copies, cluster) = (copies.clone(), cluster.clone());
                spawn_blocking(move || copies.read_exemptions(&cluster)).await.unwrap_or_default()
            }
        })
    }

    /// Writes who is drained from now on, or paused, as the `kind` says.
    ///
    /// # Errors
    /// etcd or the directory does not take it.
    pub async fn write(&self, kind: StateKind, changes: &ExemptionChanges) -> anyhow::Result<()> {
        match self {
            ExemptionStore::Etcd { store, prefix } => {
                Ok(store.state(prefix)?.write(&write_exemptions(kind, changes), None).await?)
            }
            ExemptionStore::Files { copies, cluster } => copies
                .change_exemptions(cluster, |exemptions| change(exemptions, kind, changes))
                .with_context(|| format!("cannot write to {}, where maestro looks", copies.directory().display())),
        }
    }

    /// Notes in etcd who has typed what, for `maestro_ctrl history`. Of a file, there is no history.
    ///
    /// # Errors
    /// etcd does not take it.
    pub async fn note(&self, by: &str, what: String) -> anyhow::Result<()> {
        let ExemptionStore::Etcd { store, prefix } = self else { return Ok(()) };
        let mut state = store.state(prefix)?;
        let typed = Typed { at_ms: now_ms(), by: by.to_owned(), what };
        let name = humantime::format_rfc3339_millis(SystemTime::now()).to_string();
        let key = StateKey { kind: StateKind::Commands, name, part: None };
        let known = state.read(StateKind::Commands).await?.entries;
        let old = known.into_keys().rev().skip(TYPED_KEPT - 1).map(|key| (key, None));
        let changes: StateChanges = old.chain([(key, Some(serde_json::to_string(&typed)?))]).gather();
        Ok(state.write(&changes, None).await?)
    }

    /// Removes what was over at this time, unless an operator has said something else since.
    async fn end(&self, at_ms: u64) -> anyhow::Result<()> {
        let Exemptions { drained, paused } = self.read().await?;
        for (kind, all) in [(StateKind::Drained, drained), (StateKind::Paused, paused)] {
            let over = all.into_iter().filter(|(_, exemption)| exemption.is_over(at_ms));
            let over: ExemptionChanges = over.map(|(daemon, _)| (daemon, None)).gather();
            if !over.is_empty() {
                self.write(kind, &over).await?;
            }
        }
        Ok(())
    }

    /// Something is sent whenever it may have changed.
    fn changes(&self) -> Result<mpsc::Receiver<State>, StoreError> {
        let (looks, receiver) = mpsc::channel(1);
        match self {
            ExemptionStore::Etcd { store, prefix } => {
                for kind in [StateKind::Drained, StateKind::Paused] {
                    let (mut states, looks) = (store.follow_state(prefix, kind)?, looks.clone());
                    tokio::spawn(async move {
                        while let Some(state) = states.recv().await
                            && looks.send(state).await.is_ok()
                        {}
                    });
                }
            }
            ExemptionStore::Files { .. } => {
                tokio::spawn(async move {
                    while looks.send(State::default()).await.is_ok() {
                        sleep(LOOKED_EVERY).await;
                    }
                });
            }
        }
        Ok(receiver)
    }

    /// Tells what holds whenever that changes, until nobody listens. `holding` is known already. Of what etcd has, a copy is
    /// kept for the time when it is away.
    pub(super) async fn follow(
        self,
        mut holding: Exemptions,
        copies: Option<LocalCopies>,
        events: mpsc::Sender<ConfigEvent>,
    ) -> Result<(), StoreError> {
        let mut changes = self.changes()?;
        let mut all = holding.clone();
        loop {
            let ends = all.next_end_ms().map(|end_ms| Duration::from_millis(end_ms.saturating_sub(now_ms())));
            tokio::select! {
                () = events.closed() => return Ok(()),
                Some(_) = changes.recv() => match self.read().await {
                    Ok(read) => all = read,
                    Err(error) => debug!("what operators say of daemons cannot be read: {error}"),
                },
                () = result_of(ends.map(|ends| sleep(ends.min(LONGEST_SLEEP)))) => {}
            }
            let now_ms = now_ms();
            let lasting = all.at(now_ms);
            if std::mem::replace(&mut all, lasting.clone()) != lasting {
                let store = self.clone();
                tokio::spawn(async move {
                    if let Err(error) = store.end(now_ms).await {
                        debug!("what is over cannot be removed: {error}");
                    }
                });
            }
            if let ExemptionStore::Etcd { prefix, .. } = &self
                && let Some(copies) = &copies
                && let Err(error) = copies.write_exemptions(prefix, &all)
            {
                debug!("there is no copy of which daemons are drained: {error}");
            }
            if all != holding {
                holding = all.clone();
                if events.send(ConfigEvent::Exempted(holding.clone())).await.is_err() {
                    return Ok(());
                }
            }
        }
    }
}

/// What operators have typed about the daemons of a cluster, the newest last.
///
/// # Errors
/// etcd does not give it.
pub async fn typed(store: &EtcdStore, prefix: &str) -> Result<Vec<Typed>, StoreError> {
    let known = store.state(prefix)?.read(StateKind::Commands).await?.entries;
    Ok(known.values().filter_map(|text| serde_json::from_str(text).ok()).collect())
}

/// Writes changes of a kind into all that operators have said.
pub(super) fn change(exemptions: &mut Exemptions, kind: StateKind, changes: &ExemptionChanges) {
    let all: &mut BTreeMap<Name, Exemption> =
        if kind == StateKind::Paused { &mut exemptions.paused } else { &mut exemptions.drained };
    for (daemon, exemption) in changes {
        match exemption {
            Some(exemption) => drop(all.insert(daemon.clone(), exemption.clone())),
            None => drop(all.remove(daemon)),
        }
    }
}
