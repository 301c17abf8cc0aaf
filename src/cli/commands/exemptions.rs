//! Shared code of `drain`, `undrain`, `pause` and `resume`. Drains and pauses are both called exemptions. Each command
//! updates the stored exemptions, and then waits until the running maestro shows the change.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{anyhow, bail};
use tokio::time::{Instant, sleep};

use super::Selection;
use crate::cli;
use crate::cli::output::errln;
use crate::cli::selection::name_query::query_by_names;
use crate::cli::selection::{self, ExemptionTarget};
use crate::config::model::{EVERY_DAEMON, Exemption, ExemptionMap, find_daemons};
use crate::config_store::{ExemptionChanges, StateKind, UnreadableFile};
use crate::http::{QueryError, resolve_addresses};
use crate::report::now_ms;
use crate::report::status::exempted::terms;
use crate::report::status::{Node, Status};
use crate::runtime::{ExemptionStore, HistoryEntry, Update};
use crate::util::hostlist::{self, Hostlist};
use crate::util::printable::shell_quoted;
use crate::util::words::truncated_hostlist;
use crate::util::{ExponentialBackoff, Name, NameSet};

/// How long a running maestro may take to show a stored drain or pause, or its end, in its status.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_BACKOFF: ExponentialBackoff =
    ExponentialBackoff { free_retries: 0, initial: Duration::from_millis(20), max: Duration::from_millis(300) };

/// The maximum length of the names in one history entry, in characters.
const HISTORY_NAMES_WIDTH: usize = 10_000;

/// Hostlists that need more memory than this are not expanded to search for daemons that have left the configuration.
const MAX_EXPANDED_BYTES: usize = 16 << 20;

/// The drains or the pauses that were in effect before a command, and what the command has changed.
#[derive(Debug, Default)]
pub(super) struct ExemptionUpdate {
    pub(super) before: ExemptionMap,
    pub(super) changes: ExemptionChanges,
}

/// A change is stored, but no maestro instance can apply it.
#[derive(Debug, thiserror::Error)]
#[error("the change for {names} is stored, and takes effect when a maestro instance leads again. Now {reason}")]
pub(super) struct NoLeader {
    names: String,
    reason: String,
}

impl ExemptionTarget {
    /// Resolves the cluster, and names it on standard error.
    pub(super) async fn open(selection: &Selection) -> anyhow::Result<ExemptionTarget> {
        let target = selection::for_exempting(selection).await?;
        errln!("cluster {}:", target.name);
        Ok(target)
    }

    /// Returns a `maestro_ctrl` command for daemons of this cluster, in backticks, that can be pasted into a shell.
    pub(super) fn command<'n>(&self, verb: &str, names: impl IntoIterator<Item = &'n Name>) -> String {
        let names: Vec<&Name> = names.into_iter().collect();
        let argument = if names.is_empty() { String::new() } else { format!(" {}", shell_argument(names)) };
        format!("`maestro_ctrl{} {verb}{argument}`", self.selector)
    }

    /// Returns the drains or the pauses that have not expired.
    pub(super) async fn entries(&self, kind: StateKind) -> anyhow::Result<ExemptionMap> {
        let stored = self.store.read(kind).await.map_err(with_advice)?;
        Ok(without_expired(&stored))
    }

    /// Resolves hostlists of daemon, producer or host names to daemons.
    pub(super) async fn daemons(&self, hostlists: &[String]) -> anyhow::Result<BTreeSet<Name>> {
        let mut words = hostlists.to_vec();
        // One hostlist costs one pass over the cluster. Only an IPv6 address cannot be part of a hostlist.
        let joinable: Vec<String> = words.extract_if(.., |word| Hostlist::parse(word).is_ok()).collect();
        if !joinable.is_empty() {
            words.push(joinable.join(","));
        }
        for word in &mut words {
            *word = resolve_addresses(std::mem::take(word), &self.cluster).await;
        }
        match find_daemons(&self.cluster, &words) {
            Ok(daemons) => Ok(daemons.into_iter().map(|daemon| daemon.name.clone()).collect()),
            // Only a running maestro knows the advertising samplers that the YAML does not list.
            Err(unknown) if self.cluster.groups.values().any(|group| !group.listeners.is_empty()) => {
                let nodes: Vec<Node> = query_by_names(&self.maestro, "/nodes?", &words).await.map_err(|_| unknown)?;
                Ok(nodes.into_iter().map(|node| node.name).collect())
            }
            Err(unknown) => Err(unknown.into()),
        }
    }

    /// Like [`ExemptionTarget::daemons`], but also accepts daemons that have left the configuration and still have a
    /// drain or a pause, whichever `kind` selects.
    pub(super) async fn daemons_or_departed(
        &self,
        hostlists: &[String],
        kind: StateKind,
    ) -> anyhow::Result<BTreeSet<Name>> {
        let mut departed = self.entries(kind).await?;
        departed.retain(|name, _| !self.cluster.daemons.contains_key(name));
        let joined = hostlists.join(",");
        match Hostlist::parse(&joined) {
            Ok(list) if !departed.is_empty() && list.bytes() <= MAX_EXPANDED_BYTES => {
                let (gone, others): (Vec<String>, Vec<String>) =
                    list.expand().into_iter().partition(|name| departed.contains_key(&Name::from(name.as_str())));
                let mut daemons = self.daemons(&others).await?;
                daemons.extend(gone.into_iter().map(Name::from));
                Ok(daemons)
            }
            _ => self.daemons(hostlists).await,
        }
    }

    /// Atomically applies the changes that `decide` derives from the active drains or pauses, and waits until
    /// maestro shows them.
    ///
    /// # Errors
    /// `decide` fails, the store cannot be written, or maestro is running and does not apply the change.
    pub(super) async fn change(
        &self,
        kind: StateKind,
        decide: impl FnMut(&ExemptionMap) -> anyhow::Result<ExemptionChanges>,
    ) -> anyhow::Result<ExemptionUpdate> {
        let changed = self.store_change(kind, decide).await?;
        self.wait_until_shown(kind, &changed.changes).await?;
        Ok(changed)
    }

    /// The first half of [`ExemptionTarget::change`].
    pub(super) async fn store_change(
        &self,
        kind: StateKind,
        mut decide: impl FnMut(&ExemptionMap) -> anyhow::Result<ExemptionChanges>,
    ) -> anyhow::Result<ExemptionUpdate> {
        let mut changed = ExemptionUpdate::default();
        let update = self.store.update(kind, |stored| {
            let mut before = without_expired(stored);
            // An earlier attempt may have been written partly, or completely with its reply lost.
            for (name, attempted) in &changed.changes {
                if before.get(name) == attempted.as_ref() {
                    before.remove(name);
                    before.extend(changed.before.remove_entry(name));
                }
            }
            let mut changes = decide(&before)?;
            changes.retain(|name, entry| before.get(name) != entry.as_ref());
            let command = (!changes.is_empty()).then(|| history_entry(kind, &changes));
            changed = ExemptionUpdate { before, changes: changes.clone() };
            // Whether an aggregator may be drained depends on the drains of its group.
            let mut aggregators = self.cluster.groups.values().flat_map(|group| &group.aggregators);
            let depends_on_others = aggregators.any(|name| changes.contains_key(name));
            Ok(Update { changes, command, depends_on_others, token: None })
        });
        update.await.map_err(with_advice)?;
        Ok(changed)
    }

    /// The second half of [`ExemptionTarget::change`].
    pub(super) async fn wait_until_shown(&self, kind: StateKind, changes: &ExemptionChanges) -> anyhow::Result<()> {
        if changes.is_empty() {
            return Ok(());
        }
        let deadline = Instant::now() + CONFIRMATION_TIMEOUT;
        let mut maestro = self.maestro.clone();
        let mut polls = 0;
        loop {
            let is_last_attempt = Instant::now() >= deadline;
            let status: Status = match maestro.find("/status?fresh").await {
                Ok(response) => {
                    maestro = maestro.at(response.address);
                    response.body
                }
                // A spare instance without etcd may have a state directory of its own.
                Err(error)
                    if self.uses_state_directory()
                        && matches!(error.downcast_ref(), Some(QueryError::Waiting { .. })) =>
                {
                    bail!("the active maestro may not see this change: {error}");
                }
                Err(error) => {
                    errln!("warning: {error:#}\nthe change is stored, and takes effect when maestro is running");
                    return Ok(());
                }
            };
            let mut missing = self.unconfirmed(&status, kind, changes);
            if is_last_attempt {
                // Another command, or the return of a sampler, may have undone the change since.
                let stored = self.entries(kind).await?;
                missing.retain(|name| stored.get(name) == changes[name].as_ref());
            }
            if missing.is_empty() {
                return Ok(());
            }
            if is_last_attempt {
                if let Some(reason) = status.why_no_leader() {
                    return Err(NoLeader { names: missing.excerpt(), reason }.into());
                }
                bail!(
                    "the change for {} is stored, but the running maestro has not applied it within {} s. maestro may \
                     have lost its connection to etcd, or use another state directory. Check \
                     `maestro_ctrl \
                     status`",
                    missing.excerpt(),
                    CONFIRMATION_TIMEOUT.as_secs()
                );
            }
            polls += 1;
            sleep(POLL_BACKOFF.delay(polls)).await;
        }
    }

    fn uses_state_directory(&self) -> bool {
        matches!(self.store, ExemptionStore::Files { .. })
    }

    /// Returns the daemons whose changed drain or pause is not yet visible in `status`.
    fn unconfirmed(&self, status: &Status, kind: StateKind, changes: &ExemptionChanges) -> NameSet {
        let listed = if kind == StateKind::Paused { &status.paused } else { &status.drained };
        let mut shown: BTreeSet<&Name> = listed.iter().flat_map(|entry| &entry.daemons).collect();
        // An aggregator that is drained for another reason does not show whether a command has drained it as well.
        let mut undecidable = BTreeSet::new();
        for aggregator in status.aggregators() {
            match &aggregator.drained {
                Some(drained) if kind == StateKind::Drained && drained.is_configured => {
                    undecidable.insert(&aggregator.name)
                }
                Some(drained) if kind == StateKind::Drained && !drained.is_unable => shown.insert(&aggregator.name),
                _ => continue,
            };
        }
        let now_ms = now_ms();
        let is_missing = |(name, entry): &(&Name, &Option<Exemption>)| {
            let is_visible = **name == *EVERY_DAEMON || self.cluster.daemons.contains_key(*name);
            let should_show = entry.as_ref().is_some_and(|entry| !entry.is_over(now_ms));
            is_visible && !undecidable.contains(name) && shown.contains(name) != should_show
        };
        changes.iter().filter(is_missing).map(|(name, _)| name.clone()).collect()
    }
}

impl ExemptionUpdate {
    /// Returns a line for each drain or pause of `names` that the command has left unchanged and that expires.
    pub(super) fn describe_unchanged_expiries(&self, names: &NameSet) -> Vec<String> {
        let unchanged = names.iter().filter(|name| !self.changes.contains_key(*name));
        let entries = unchanged.filter_map(|name| Some((self.before.get(name)?, name)));
        let ending = entries.filter(|(entry, _)| entry.until_ms.is_some() || entry.until_up);
        let now_ms = now_ms();
        let line = |(entry, names): (_, NameSet)| format!("unchanged for {}: {}", names.folded(), terms(entry, now_ms));
        grouped(ending).into_iter().map(line).collect()
    }

    /// Returns the daemons among `names` that had a drain or pause without an end, and still have one.
    pub(super) fn still_indefinite(&self, names: &NameSet) -> NameSet {
        let is_indefinite = |name: &&Name| {
            let entry = self.changes.get(*name).map_or(self.before.get(*name), Option::as_ref);
            entry.is_some_and(|entry| entry.until_ms.is_none())
        };
        names.iter().filter(is_indefinite).cloned().collect()
    }

    /// Returns a line for each drain or pause that the command has replaced, with its old and new reason and end.
    pub(super) fn replacements(&self) -> Vec<String> {
        let replaced =
            self.changes.iter().filter_map(|(name, entry)| Some(((self.before.get(name)?, entry.as_ref()?), name)));
        let now_ms = now_ms();
        let line = |((before, after), names): (_, NameSet)| {
            format!("changed for {}: {} (before: {})", names.folded(), terms(after, now_ms), terms(before, now_ms))
        };
        grouped(replaced).into_iter().map(line).collect()
    }
}

/// Groups names by key.
pub(super) fn grouped<'n, K: Ord>(pairs: impl Iterator<Item = (K, &'n Name)>) -> BTreeMap<K, NameSet> {
    let mut groups: BTreeMap<K, NameSet> = BTreeMap::new();
    for (key, name) in pairs {
        groups.entry(key).or_default().insert(name.clone());
    }
    groups
}

/// Formats names as the last argument of a command that can be pasted into a shell.
pub(super) fn shell_argument<'n>(names: impl IntoIterator<Item = &'n Name>) -> String {
    let names = hostlist::fold(names);
    let end_of_options = if names.starts_with('-') { "-- " } else { "" };
    format!("{end_of_options}{}", shell_quoted(names))
}

fn without_expired(stored: &ExemptionMap) -> ExemptionMap {
    let now_ms = now_ms();
    let mut entries = stored.clone();
    entries.retain(|_, entry| !entry.is_over(now_ms));
    entries
}

fn history_entry(kind: StateKind, changes: &ExemptionChanges) -> HistoryEntry {
    let now_ms = now_ms();
    let describe = |(entry, names): (&Option<Exemption>, NameSet)| {
        let names = truncated_hostlist(&names, Some(HISTORY_NAMES_WIDTH));
        match entry.as_ref().filter(|entry| !entry.is_trial_request()) {
            None if kind == StateKind::Paused => format!("resumed {names}"),
            None => format!("undrained {names}"),
            Some(entry) => {
                let verb = if kind == StateKind::Paused { "paused" } else { "drained" };
                if entry.until_ms.is_none() && !entry.until_up && entry.reason.is_empty() {
                    return format!("{verb} {names}");
                }
                format!("{verb} {names}: {}", terms(&Exemption { by: String::new(), ..entry.clone() }, now_ms))
            }
        }
    };
    let mut what = String::new();
    for part in grouped(changes.iter().map(|(name, entry)| (entry, name))).into_iter().map(describe) {
        if what.len() > HISTORY_NAMES_WIDTH {
            what += "; and more";
            break;
        }
        what.extend([if what.is_empty() { "" } else { "; " }, &part]);
    }
    HistoryEntry { at_ms: now_ms, by: cli::operator(), what }
}

fn with_advice(error: anyhow::Error) -> anyhow::Error {
    if error.is::<UnreadableFile>() {
        return anyhow!("nothing was written: {error}. Repair the file, or move it away to discard its entries");
    }
    error
}
