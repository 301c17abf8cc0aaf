//! Writes what an operator says of daemons where their maestro looks: into etcd, or into its state directory on this machine.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use clap::Args;
use tokio::time::{sleep, timeout};

use super::Meant;
use super::running::Answer;
use crate::cli;
use crate::cli::output::errln;
use crate::cluster::{Cluster, EVERY_DAEMON, Exemption, Exemptions, daemons_named};
use crate::facts::{in_ms, now_ms};
use crate::http::with_names;
use crate::local::ThisHost;
use crate::notation::{Gather, Name, NameSet, hostlist};
use crate::runtime::ExemptionStore;
use crate::status::Status;
use crate::status::exempted::terms;
use crate::store::{ExemptionChanges, LocalCopies, StateKind, layout, read_copy};

/// How long a running maestro may take to notice what was written, and how often it is asked.
const NOTICED_WITHIN: Duration = Duration::from_secs(5);
const ASKED_EVERY: Duration = Duration::from_millis(300);

const LONGEST_REASON: usize = 200;

/// Why, and for how long.
#[derive(Debug, Clone, Args)]
pub(super) struct Terms {
    /// Why, for those who read the status
    #[arg(long, value_name = "TEXT", default_value = "", hide_default_value = true, value_parser = reason)]
    pub reason: String,

    /// End it by itself after this time, such as 2h or 7d
    #[arg(long = "for", value_name = "TIME", value_parser = cli::time::parse_time_left)]
    pub lasts: Option<Duration>,
}

fn reason(text: &str) -> Result<String, String> {
    let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
    match words.chars().count() {
        0..=LONGEST_REASON => Ok(words),
        _ => Err(format!("write at most {LONGEST_REASON} characters")),
    }
}

impl Terms {
    pub(super) fn exemption(&self) -> Exemption {
        let now_ms = now_ms();
        Exemption {
            since_ms: Some(now_ms),
            until_ms: self.lasts.map(|lasts| now_ms.saturating_add(in_ms(lasts))),
            until_up: false,
            by: cli::operator(),
            reason: self.reason.clone(),
        }
    }
}

/// The cluster that an operator speaks of, as it was when the command began.
pub(super) struct Word {
    store: ExemptionStore,
    pub(super) cluster: Cluster,
    pub(super) exemptions: Exemptions,
    /// Its maestro. Without the name of the cluster, that of another one might answer on this host.
    pub(super) meant: Meant,
}

impl Word {
    /// # Errors
    /// There is no such cluster, or this is not the place where its maestro can be told.
    pub(super) async fn begin(meant: &Meant) -> anyhow::Result<Word> {
        let (name, store, cluster, meant) = match without_etcd(meant).await? {
            Some(found) => found,
            None => {
                let store = meant.store()?;
                let read = meant.read_from_etcd(&store).await;
                let (prefix, cluster) = read
                    .map_err(|error| anyhow!("{error:#}; a maestro without etcd has to be told on its own machine"))?;
                let meant = Meant { prefix: Some(prefix.clone()), ..meant.clone() };
                (prefix.clone(), ExemptionStore::Etcd { store, prefix }, cluster, meant)
            }
        };
        let exemptions = store.read().await?.at(now_ms());
        errln!("cluster {name}:");
        Ok(Word { store, cluster, exemptions, meant })
    }

    /// The daemons that hostlists of daemons, producers or hosts stand for, among the configured ones and those of which
    /// something has been said.
    pub(super) async fn daemons(&self, hostlists: &[String]) -> anyhow::Result<BTreeSet<Name>> {
        let (mut found, mut unknown) = (BTreeSet::new(), Vec::new());
        let Exemptions { drained, paused } = &self.exemptions;
        for text in hostlists {
            match daemons_named(&self.cluster, &[with_names(text.clone(), &self.cluster).await]) {
                Ok(daemons) => found.extend(daemons.into_iter().map(|daemon| daemon.name.clone())),
                // One may have left the configuration meanwhile.
                Err(_) if drained.keys().chain(paused.keys()).any(|name| **name == **text) => {
                    found.insert(Name::from(text.as_str()));
                }
                Err(error) => unknown.push(error.to_string()),
            }
        }
        if !unknown.is_empty() {
            bail!("{}", unknown.join("; "));
        }
        Ok(found)
    }

    /// Says the same of these daemons, or nothing any more; with the `kind` drained or paused.
    pub(super) async fn say(&self, kind: StateKind, daemons: &NameSet, said: Option<&Exemption>) -> anyhow::Result<()> {
        if daemons.is_empty() {
            return Ok(());
        }
        let changes: ExemptionChanges = daemons.iter().map(|daemon| (daemon.clone(), said.cloned())).gather();
        self.store.write(kind, &changes).await?;
        let what = match (kind, said.is_some()) {
            (StateKind::Paused, true) => "paused",
            (StateKind::Paused, false) => "resumed",
            (_, true) => "drained",
            (_, false) => "undrained",
        };
        let why = said.map(|said| Exemption { by: String::new(), ..said.clone() });
        let why = why.filter(|why| why.until_ms.is_some() || why.until_up || !why.reason.is_empty());
        let why = why.map(|why| format!(": {}", terms(&why, now_ms())));
        self.store.note(&cli::operator(), format!("{what} {}{}", daemons.folded(), why.unwrap_or_default())).await?;
        match timeout(NOTICED_WITHIN, self.until_noticed(kind, daemons, said.is_some())).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => errln!("warning: {error:#}\nmaestro will follow this when it runs"),
            Err(_) => errln!("warning: maestro has not taken notice yet; an earlier release may not do so"),
        }
        Ok(())
    }

    /// Waits until the running maestro tells the same, so that the next `status` does.
    async fn until_noticed(&self, kind: StateKind, daemons: &NameSet, is_said: bool) -> anyhow::Result<()> {
        loop {
            let status: Status = self.meant.ask("/status").await?;
            let knows = |name: &Name| match kind {
                StateKind::Paused => status.paused.iter().any(|one| one.daemons.contains(name)),
                _ => status
                    .aggregator(name)
                    .map_or_else(|| status.out_of_service(name).is_some(), |one| one.drained.is_some()),
            };
            let is_there = |name: &&Name| **name == *EVERY_DAEMON || self.cluster.daemons.contains_key(*name);
            if daemons.iter().filter(is_there).all(|name| knows(name) == is_said) {
                return Ok(());
            }
            sleep(ASKED_EVERY).await;
        }
    }
}

/// Names as they can be pasted into a shell.
pub(super) fn pasted<'n>(names: impl IntoIterator<Item = &'n Name>) -> String {
    let names = hostlist::fold(names);
    if names.contains('[') { format!("'{names}'") } else { names }
}

/// The cluster of a maestro that works without etcd, if that is the one that is meant.
async fn without_etcd(meant: &Meant) -> anyhow::Result<Option<(String, ExemptionStore, Cluster, Meant)>> {
    if meant.cluster.is_some() || meant.prefix.is_some() {
        return Ok(None);
    }
    let Some(Answer { said: status, address, .. }) = meant.at_hand::<Status>("/status").await else { return Ok(None) };
    let Some(copy) = &status.configuration.copy else { return Ok(None) };
    let host = status.maestros.first().map(|maestro| maestro.name.clone()).unwrap_or_default();
    if ThisHost::ask()?.name != *host {
        bail!(
            "the maestro at {address} works without etcd, so it has to be told on its own machine: type this on {host}"
        );
    }
    let path = Path::new(copy);
    let tree = read_copy(path).with_context(|| {
        format!(
            "{copy}, where maestro keeps what it knows, cannot be read: type this as root, or as the user of maestro"
        )
    })?;
    let (directory, name) = (path.parent().unwrap_or(path), path.file_stem().unwrap_or_default());
    let copies = LocalCopies::in_directory(directory.to_owned());
    let store = ExemptionStore::Files { copies, cluster: name.to_string_lossy().into_owned() };
    let meant = Meant { address: Some(address), ..meant.clone() };
    Ok(Some((status.cluster, store, layout::read(&tree)?, meant)))
}
