//! The parts that all configuration sources share: their events, the conditions that explain why the newest
//! configuration is not active, and reading a cluster from etcd.

use std::sync::Arc;

use anyhow::{Context, bail};

use crate::config::model::{Cluster, Exemptions};
use crate::config::parse;
use crate::config_store::{EtcdStore, Snapshot, StoreError, layout};
use crate::controller::CheckpointEntries;
use crate::report::catalog::configuration::{ConfigOrigin, FileUnreadable};
use crate::report::catalog::etcd::{EtcdUnreachable, outage_at};
use crate::report::catalog::events::configuration::ConfigUnchanged;
use crate::report::catalog::meaning::{Affects, Detection};
use crate::report::status::Configuration;
use crate::report::{Condition, EventRecorder};

/// An event from a configuration source.
#[derive(Debug)]
pub enum ConfigEvent {
    /// The checkpoint of the previous run. Sent before the first configuration.
    CheckpointRead(CheckpointEntries),
    /// The drains and pauses set by commands. Sent before the first configuration and after each change.
    Exempted(Exemptions),
    /// The first configuration, or a new one.
    Changed {
        cluster: Arc<Cluster>,
        /// The etcd revision of the configuration, if known.
        revision: Option<i64>,
    },
    /// A new configuration is not applied, because it is invalid or held back.
    NotApplied(Box<Condition>),
    /// The source matches the active configuration, so no newer configuration is pending.
    Unchanged(ConfigOrigin),
    /// etcd has the active configuration at this revision. A save need not change the configuration.
    ActiveAt(i64),
    /// The YAML file cannot be read, or etcd responds but has no readable configuration.
    Unreadable(Box<Condition>),
    EtcdUnreachable(EtcdUnreachable),
    EtcdReachable,
}

impl ConfigEvent {
    pub(super) fn not_applied(condition: impl Into<Condition>) -> ConfigEvent {
        ConfigEvent::NotApplied(Box::new(condition.into()))
    }

    pub(super) fn unreadable(condition: impl Into<Condition>) -> ConfigEvent {
        ConfigEvent::Unreadable(Box::new(condition.into()))
    }
}

/// Reads the cluster `prefix` for a command, from its stored YAML file if possible. The keys of a large cluster are
/// thousands of times larger.
///
/// # Errors
/// etcd is unreachable, or has no such cluster. The message includes the fix.
pub(crate) async fn read_from_etcd(store: &EtcdStore, prefix: &str) -> anyhow::Result<Cluster> {
    let yaml = match store.current_yaml(prefix).await {
        Err(error @ StoreError::Unreachable { .. }) => return Err(error.into()),
        yaml => yaml.ok().flatten(),
    };
    match yaml.and_then(|yaml| parse::read_cluster(prefix, &yaml).0) {
        Some(cluster) => Ok(cluster),
        None => read_from_keys(store, prefix).await,
    }
}

/// Like [`read_from_etcd`], for a command that is about the keys themselves.
///
/// # Errors
/// Those of [`read_from_etcd`].
pub(crate) async fn read_from_keys(store: &EtcdStore, prefix: &str) -> anyhow::Result<Cluster> {
    let (prefix, snapshot) = load(store, Some(prefix.to_owned())).await?;
    layout::read(&snapshot.tree).with_context(|| etcd_origin(store, &prefix))
}

pub(super) fn etcd_origin(store: &EtcdStore, prefix: &str) -> ConfigOrigin {
    ConfigOrigin::Etcd { prefix: prefix.to_owned(), selector: store.selector(Some(prefix)) }
}

/// The error for a cluster that does not exist in etcd.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub(crate) struct NoCluster {
    message: String,
    /// Whether etcd has no other cluster either.
    pub(crate) is_etcd_empty: bool,
}

impl NoCluster {
    /// Creates the error for the cluster `prefix`. `others` are the clusters that exist.
    pub(super) fn of(store: &EtcdStore, prefix: &str, others: &[String]) -> NoCluster {
        let hint = if others.is_empty() { String::new() } else { format!(" (available: {})", others.join(", ")) };
        let selector = store.selector(Some(prefix));
        let message =
            format!("etcd has no cluster named `{prefix}`{hint}. Load it with `maestro_ctrl load FILE{selector}`");
        NoCluster { message, is_etcd_empty: others.is_empty() }
    }
}

/// Returns the name of the cluster and a snapshot of its keys in etcd.
pub(super) async fn load(store: &EtcdStore, prefix: Option<String>) -> anyhow::Result<(String, Snapshot)> {
    let prefix = cluster_name(store, prefix).await?;
    let Some(snapshot) = store.load(&prefix).await? else {
        return Err(NoCluster::of(store, &prefix, &store.clusters().await.unwrap_or_default()).into());
    };
    Ok((prefix, snapshot))
}

/// Returns `prefix` if it is given, and otherwise the name of the only cluster in etcd.
///
/// # Errors
/// No cluster was named, and etcd is unreachable or does not have exactly one cluster.
pub(crate) async fn cluster_name(store: &EtcdStore, prefix: Option<String>) -> anyhow::Result<String> {
    if let Some(prefix) = prefix {
        return Ok(prefix);
    }
    let mut clusters = match store.clusters().await {
        Err(error @ StoreError::Denied { .. }) => {
            bail!("{error}. If the etcd user has access to only one cluster, specify that cluster with `--prefix NAME`")
        }
        clusters => clusters?,
    };
    let selector = store.selector(None);
    match clusters.len() {
        1 => Ok(clusters.remove(0)),
        0 => {
            let message =
                format!("etcd has no cluster configuration. Load one with `maestro_ctrl load FILE{selector}`");
            Err(NoCluster { message, is_etcd_empty: true }.into())
        }
        _ => bail!(
            "etcd has several clusters ({}). Choose one with `--prefix NAME`, or delete one with \
             `maestro_ctrl delete NAME{selector}`",
            clusters.join(", ")
        ),
    }
}

fn is_not_applied(condition: &Condition) -> bool {
    condition.code.meaning().affects == Affects::NewConfig
}

/// Raises and clears the conditions about the source of the configuration.
#[derive(Debug, Clone)]
pub(super) struct SourceConditions(pub(super) EventRecorder);

impl SourceConditions {
    /// Returns the current conditions. The status shows the first, so an outage of etcd, which is harmless at first, never
    /// hides another.
    fn current(&self) -> Vec<Condition> {
        let mut all = self.0.conditions_of_process();
        all.retain(|condition| condition.code.meaning().detection == Detection::Source);
        all.sort_by_key(|condition| (!is_not_applied(condition), condition.code == EtcdUnreachable::CODE));
        all
    }

    /// Reports a new configuration that is invalid or held back. The source calls this once for each configuration.
    pub(super) fn not_applied(&self, condition: Condition) {
        for earlier in self.current() {
            self.0.withdraw(earlier.id());
        }
        self.0.raise(condition);
    }

    /// Reports a configuration that cannot be read. Each new reason is logged.
    pub(super) fn unreadable(&self, condition: Condition) {
        self.0.withdraw(EtcdUnreachable::CODE);
        if self.0.condition(condition.id()).is_some_and(|current| current.line() != condition.line()) {
            self.0.emit(condition.started());
        }
        self.0.raise(condition);
    }

    /// Reports an outage of etcd. The outage keeps its start time if the reason changes.
    pub(super) fn etcd_unreachable(&self, outage: EtcdUnreachable) {
        self.0.raise(outage);
    }

    pub(super) fn etcd_reachable(&self) {
        if self.0.condition(EtcdUnreachable::CODE).is_some() {
            // etcd may have been restored meanwhile. If the configuration is still missing, the watch reports it again.
            self.0.withdraw(FileUnreadable::CODE);
        }
        self.0.clear(EtcdUnreachable::CODE);
    }

    /// Reports that the configuration in the file or in etcd equals the active one.
    pub(super) fn unchanged(&self, origin: ConfigOrigin) {
        self.applied();
        self.0.emit(ConfigUnchanged { origin });
    }

    /// Reports that the newest configuration is active.
    pub(super) fn applied(&self) {
        for condition in self.current() {
            self.0.clear(condition.id());
        }
    }

    /// Adds the condition of the source to a configuration, with its severity at the time `now_ms`.
    pub(super) fn with_source_condition(&self, configuration: Configuration, now_ms: u64) -> Configuration {
        let condition = self.current().into_iter().next().map(|condition| {
            if condition.code == EtcdUnreachable::CODE { outage_at(condition, now_ms) } else { condition }
        });
        let is_held_back = condition.as_ref().is_some_and(is_not_applied);
        let problem = condition.as_ref().map(|condition| condition.line().trim_end_matches('.').to_owned());
        Configuration { problem, condition, is_held_back, ..configuration }
    }

    /// Returns the current conditions that are not about the configuration source (the file or etcd).
    pub(super) fn other_conditions(&self) -> Vec<Condition> {
        self.0
            .conditions()
            .into_iter()
            .filter(|condition| condition.code.meaning().detection != Detection::Source)
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::model::Removal;
    use crate::report::Code;
    use crate::report::catalog::configuration::{
        AddressChangePending, ConfigHeldBack, FileInvalid, StoredConfigUnreadable,
    };
    use crate::report::catalog::etcd::Fallback;
    use crate::report::now_ms;
    use crate::report::status::{Group, Maestro, Status, Verdict};

    fn origin() -> ConfigOrigin {
        ConfigOrigin::Etcd { prefix: "orion".into(), selector: String::new() }
    }

    fn outage(reason: &str) -> EtcdUnreachable {
        EtcdUnreachable { reason: reason.into(), fallback: Fallback::LastRead }
    }

    fn held_back() -> Condition {
        ConfigHeldBack { origin: origin(), removal: Removal::default(), pid: 1 }.into()
    }

    fn unreadable() -> Condition {
        StoredConfigUnreadable { prefix: "orion".into(), reason: "deleted".into() }.into()
    }

    fn code(source: &SourceConditions) -> Option<Code> {
        let Configuration { condition, problem, .. } = source.with_source_condition(Configuration::default(), now_ms());
        assert_eq!(problem.is_some(), condition.is_some());
        condition.map(|condition| condition.code)
    }

    /// Returns the result that `maestro_ctrl status` computes from the JSON of an otherwise healthy cluster.
    fn verdict(source: &SourceConditions, at_ms: u64) -> Verdict {
        let status = Status {
            at_ms,
            maestros: vec![Maestro { name: "m".into(), is_alive: true, leads: true, suspended: None, silent: None }],
            configuration: source
                .with_source_condition(Configuration { daemons: 1, ..Configuration::default() }, at_ms),
            groups: vec![Group::new("agg".into(), 1, Vec::new())],
            findings: source.other_conditions(),
            ..Status::default()
        };
        serde_json::from_str::<Status>(&serde_json::to_string(&status).unwrap()).unwrap().verdict(0)
    }

    #[test]
    fn held_back_change_stays_a_warning_through_an_outage_of_etcd() {
        let source = SourceConditions(EventRecorder::default());
        assert_eq!(code(&source), None);
        source.not_applied(held_back());
        source.etcd_unreachable(outage("refused"));
        assert_eq!(code(&source), Some(ConfigHeldBack::CODE));
        assert_eq!(verdict(&source, now_ms()), Verdict::Warning);
        assert!(source.with_source_condition(Configuration::default(), now_ms()).is_held_back);
        source.etcd_reachable();
        assert_eq!(code(&source), Some(ConfigHeldBack::CODE));
        source.unchanged(origin());
        assert_eq!(code(&source), None);
        assert_eq!(verdict(&source, now_ms()), Verdict::Ok);
    }

    #[test]
    fn outage_of_etcd_becomes_a_warning_after_a_minute_even_if_its_reason_changes() {
        let source = SourceConditions(EventRecorder::default());
        source.etcd_unreachable(outage("refused"));
        let since_ms = source.0.condition(EtcdUnreachable::CODE).unwrap().since_ms.unwrap();
        std::thread::sleep(std::time::Duration::from_millis(5));
        source.etcd_unreachable(outage("timed out"));
        assert_eq!(verdict(&source, since_ms + 60_000), Verdict::Ok);
        assert_eq!(verdict(&source, since_ms + 60_001), Verdict::Warning);
        source.etcd_reachable();
        assert_eq!(verdict(&source, since_ms + 60_001), Verdict::Ok);
    }

    #[test]
    fn invalid_or_unreadable_configuration_is_a_warning_until_one_is_applied() {
        let source = SourceConditions(EventRecorder::default());
        source.unreadable(unreadable());
        source.etcd_unreachable(outage("refused"));
        assert_eq!((code(&source), verdict(&source, now_ms())), (Some(FileUnreadable::CODE), Verdict::Warning));
        source.not_applied(FileInvalid { path: "a.yaml".into(), errors: 1, first_line: 3 }.into());
        assert_eq!((code(&source), verdict(&source, now_ms())), (Some(FileInvalid::CODE), Verdict::Warning));
        assert_eq!(source.other_conditions(), []);
        source.applied();
        assert_eq!((code(&source), verdict(&source, now_ms())), (None, Verdict::Ok));
    }

    #[test]
    fn pending_address_change_is_a_warning() {
        let source = SourceConditions(EventRecorder::default());
        let daemons = ["top".into()].into_iter().collect();
        source.0.raise(AddressChangePending { daemons, address: "h:1".into() });
        assert_eq!(verdict(&source, now_ms()), Verdict::Warning);
    }
}
