//! Where the configuration comes from: what etcd holds, and the news that every source tells. One piece of news is why
//! the newest configuration may not be in force.

use std::sync::Arc;

use anyhow::{Context, bail};

use crate::cluster::{Cluster, Exemptions};
use crate::controller::CheckpointEntries;
use crate::facts::{ClusterEvent, Condition, Facts};
use crate::notation::printable::shell_quoted;
use crate::status::Configuration;
use crate::store::{EtcdStore, Snapshot, StoreError, layout};

/// News of the configuration.
#[derive(Debug)]
pub enum ConfigEvent {
    /// The checkpoint of an earlier maestro. It comes before the first configuration.
    CheckpointRead(CheckpointEntries),
    /// The drains and pauses by command: before the first configuration, and whenever they have changed.
    Exempted(Exemptions),
    /// The first configuration, or a new one.
    Changed {
        /// The configuration.
        cluster: Arc<Cluster>,
        /// Its revision in etcd, if it is known.
        revision: Option<i64>,
    },
    /// A new configuration is not taken: it is of no use, or held back.
    NotTaken(String),
    /// The source has the configuration in force again, or still. So there is no newer one that was not taken.
    AsBefore(String),
    /// The source cannot be read.
    Trouble(String),
    /// The source can be read again.
    TroubleOver(String),
}

/// Reads the configuration of the cluster `prefix` in etcd once; without a prefix, of the only cluster there. Also
/// returns the name of the cluster.
///
/// # Errors
/// etcd cannot be reached, holds no such cluster, or holds several where none was named; the text says what to do.
pub async fn read_from_etcd(store: &EtcdStore, prefix: Option<String>) -> anyhow::Result<(String, Cluster)> {
    let (prefix, snapshot) = load(store, prefix).await?;
    let cluster = layout::read(&snapshot.tree).with_context(|| format!("the configuration of `{prefix}` in etcd"))?;
    Ok((prefix, cluster))
}

/// etcd answers, and does not hold the cluster.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct NoCluster(String);

impl NoCluster {
    /// The error where etcd holds only `others`.
    pub(super) fn of(prefix: &str, others: &[String]) -> NoCluster {
        let hint = if others.is_empty() { String::new() } else { format!(" (it holds {})", others.join(", ")) };
        let quoted = shell_quoted(prefix);
        NoCluster(format!("etcd holds no cluster `{prefix}`{hint}: load it with maestro_ctrl --prefix {quoted}"))
    }
}

/// The name of the cluster and what etcd holds of it.
pub(super) async fn load(store: &EtcdStore, prefix: Option<String>) -> anyhow::Result<(String, Snapshot)> {
    let prefix = cluster_name(store, prefix).await?;
    let Some(snapshot) = store.load(&prefix).await? else {
        return Err(NoCluster::of(&prefix, &store.clusters().await.unwrap_or_default()).into());
    };
    Ok((prefix, snapshot))
}

/// The name of the cluster that is meant: `prefix`, or the only one there.
///
/// # Errors
/// There is none or there are several, and none was named; or etcd does not answer.
pub async fn cluster_name(store: &EtcdStore, prefix: Option<String>) -> anyhow::Result<String> {
    if let Some(prefix) = prefix {
        return Ok(prefix);
    }
    let mut clusters = match store.clusters().await {
        Err(error @ StoreError::Denied { .. }) => {
            bail!("{error}; a user that may see only one cluster has to name it with --prefix NAME")
        }
        clusters => clusters?,
    };
    match clusters.len() {
        1 => Ok(clusters.remove(0)),
        0 => {
            let cure = "load one with maestro_ctrl --ldms_config FILE --prefix NAME";
            Err(NoCluster(format!("etcd holds no cluster: {cure}")).into())
        }
        _ => bail!(
            "etcd holds several clusters ({}): choose one with --prefix NAME, or delete one with \
             maestro_ctrl delete NAME",
            clusters.join(", ")
        ),
    }
}

/// A newer configuration is of no use, or held back.
const NOT_TAKEN: &str = "configuration not taken";
const UNREADABLE: &str = "configuration unreadable";

/// States the facts about the source of the configuration.
#[derive(Debug, Clone)]
pub(super) struct SourceFacts(pub(super) Facts);

impl SourceFacts {
    /// A new configuration is not taken. The source says so once for each.
    pub(super) fn not_taken(&self, why: String) {
        self.taken();
        self.0.begin(NOT_TAKEN, Condition::advisory(why));
    }

    /// The source cannot be read. Operators are told once for each reason.
    pub(super) fn unreadable(&self, why: String) {
        if self.0.get(UNREADABLE).is_none_or(|known| known.what != why) {
            self.0.forget(UNREADABLE);
            self.0.begin(UNREADABLE, Condition::advisory(why));
        }
    }

    pub(super) fn readable(&self, how: &str) {
        self.0.end(UNREADABLE, how);
    }

    /// The source has the configuration in force again, or still.
    pub(super) fn as_before(&self, how: String) {
        self.taken();
        self.0.emit(ClusterEvent::info(how));
    }

    /// The newest configuration is in force.
    pub(super) fn taken(&self) {
        self.0.forget(NOT_TAKEN);
        self.0.forget(UNREADABLE);
    }

    /// Adds to a configuration what is stated of its source.
    pub(super) fn told_with(&self, configuration: Configuration) -> Configuration {
        let not_taken = self.0.get(NOT_TAKEN);
        let is_held_back = not_taken.is_some();
        let trouble = not_taken.or_else(|| self.0.get(UNREADABLE)).map(|fact| fact.what);
        Configuration { trouble, is_held_back, ..configuration }
    }

    /// All other facts that last.
    pub(super) fn others(&self) -> Vec<Condition> {
        self.0.lasting().into_iter().filter(|fact| ![NOT_TAKEN, UNREADABLE].contains(&fact.key.as_str())).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_held_back_is_told_until_the_configuration_is_taken_or_gone() {
        let source = SourceFacts(Facts::default());
        let trouble = || source.told_with(Configuration::default()).trouble;
        assert_eq!(trouble(), None);
        source.not_taken("held back".into());
        assert_eq!(trouble().as_deref(), Some("held back"));
        // An outage of etcd changes nothing about that.
        source.unreadable("etcd does not answer".into());
        assert_eq!(trouble().as_deref(), Some("held back"));
        source.readable("etcd answers again");
        assert_eq!(trouble().as_deref(), Some("held back"));
        source.as_before("as before".into());
        assert_eq!(trouble(), None);
        source.unreadable("etcd does not answer".into());
        assert_eq!(trouble().as_deref(), Some("etcd does not answer"));
        source.taken();
        assert_eq!(trouble(), None);
    }
}
