//! Finds a running maestro of a cluster and queries it. While etcd is down, it tries the addresses that etcd gave last.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{anyhow, bail};
use futures_util::stream::{FuturesUnordered, StreamExt};
use serde::de::DeserializeOwned;
use tokio::time::{sleep, timeout};

use super::known_instances::KnownInstances;
use crate::http::AskError;
use crate::notation::address::{host_and_port, is_loopback};
use crate::runtime::cluster_name;
use crate::store::{EtcdStore, Instance, StoreError};
use crate::{cli, http};

/// How long a maestro may take for its whole answer.
const TIMEOUT: Duration = Duration::from_secs(20);

/// How long a maestro may take that has most likely exited.
const SHORT_TIMEOUT: Duration = Duration::from_secs(2);

/// How long one instance is awaited before the next one is asked as well. A hung instance must leave the others enough
/// time to answer within the deadline of `status`.
const INSTANCE_HEAD_START: Duration = Duration::from_secs(1);

/// How long etcd is awaited before the addresses that are known without it are tried as well.
const ETCD_HEAD_START: Duration = Duration::from_secs(2);

/// Where to look for the maestro of a cluster.
#[derive(Debug, Clone)]
pub(super) struct Finder {
    pub(super) route: Route,
    /// The file that lists the etcd members; `None` for the default etcd.
    pub(super) etcd_file: Option<PathBuf>,
    /// If set, only a maestro of this cluster may answer.
    pub(super) prefix: Option<String>,
}

#[derive(Debug, Clone)]
pub(super) enum Route {
    /// Only this address.
    Given(String),
    /// Only the local instances that read a YAML file instead of etcd.
    LocalFile(Vec<String>),
    /// These local instances, and then the others that are registered in their etcd.
    LocalEtcd(Vec<String>),
    /// The default address unless an etcd file is given, and then the instances that are registered in etcd.
    Search,
}

/// The answer of a maestro.
#[derive(Debug)]
pub(super) struct Answer<T> {
    pub(super) said: T,
    /// Where it listens.
    pub(super) address: String,
    /// Why etcd did not give that address, if it was asked.
    pub(super) etcd_away: Option<String>,
}

/// The etcd file cannot be read or has errors, so nothing is known about the cluster.
#[derive(Debug, thiserror::Error)]
#[error("{0:#}")]
pub(super) struct BadEtcdFile(anyhow::Error);

impl Finder {
    /// Requests the JSON at a path.
    ///
    /// # Errors
    /// No maestro answers; the text says what to do.
    pub(super) async fn ask<T: DeserializeOwned>(&self, path: &str) -> anyhow::Result<T> {
        self.find(path).await.map(|answer| answer.said)
    }

    /// The same cluster, whose maestro listens at this address.
    pub(super) fn at(&self, address: String) -> Finder {
        Finder { route: Route::Given(address), ..self.clone() }
    }

    pub(super) fn store(&self) -> anyhow::Result<EtcdStore> {
        Ok(EtcdStore::for_command(&cli::etcd_file(self.etcd_file.as_deref())?.0)?)
    }

    /// The addresses that can be tried without etcd.
    pub(super) fn direct_addresses(&self) -> Vec<String> {
        match &self.route {
            Route::Given(address) => vec![address.clone()],
            Route::LocalFile(addresses) | Route::LocalEtcd(addresses) => addresses.clone(),
            Route::Search if self.etcd_file.is_none() => vec![http::DEFAULT_ADDRESS.to_owned()],
            Route::Search => Vec::new(),
        }
    }

    /// Like [`Finder::ask`], with the address that has answered.
    pub(super) async fn find<T: DeserializeOwned>(&self, path: &str) -> anyhow::Result<Answer<T>> {
        let addresses = self.direct_addresses();
        let direct = ask_any(&addresses, path, self.prefix.as_deref());
        tokio::pin!(direct);
        let outcome = match &self.route {
            // The instances in etcd are known to run the same cluster, so they can stand in for a slow local instance.
            Route::LocalEtcd(_) => tokio::select! {
                outcome = &mut direct => outcome,
                Ok(answer) = after(INSTANCE_HEAD_START, self.find_through_etcd(path, Vec::new())) => return Ok(answer),
            },
            _ => direct.await,
        };
        let mut errors = match outcome {
            Ok(answer) => return Ok(answer),
            Err(errors) => errors,
        };
        let is_refused = matches!(errors.last(), Some(AskError::Refused(_)));
        if !is_refused && matches!(self.route, Route::LocalEtcd(_) | Route::Search) {
            return self.find_through_etcd(path, errors.iter().map(ToString::to_string).collect()).await;
        }
        Err(errors.pop().map_or_else(|| anyhow!(NOT_LISTENING), anyhow::Error::from))
    }

    /// Asks the instances that are registered in etcd. `reasons` say why earlier attempts have failed.
    async fn find_through_etcd<T: DeserializeOwned>(
        &self,
        path: &str,
        mut reasons: Vec<String>,
    ) -> anyhow::Result<Answer<T>> {
        let (options, members) = cli::etcd_file(self.etcd_file.as_deref()).map_err(BadEtcdFile)?;
        let store = EtcdStore::for_command(&options).map_err(|error| BadEtcdFile(error.into()))?;
        let known = KnownInstances::by(&options);
        let without_etcd = async || {
            let (cluster, addresses) = self.addresses_without_etcd(members.iter().map(ToString::to_string), &known);
            ask_any(&addresses, path, cluster.as_deref()).await
        };
        let registered = tokio::select! {
            registered = self.instances(&store) => registered,
            Ok(answer) = after(ETCD_HEAD_START, without_etcd()) => {
                let etcd_away = format!("etcd at {} is not responding", options.endpoints.join(", "));
                return Ok(Answer { etcd_away: Some(etcd_away), ..answer });
            }
        };
        let mut etcd_away = None;
        let outcome = match registered {
            Ok((cluster, instances)) if instances.is_empty() => {
                // After a long outage, etcd lists no instance until the instances have reconnected.
                let addresses = known.of(Some(&cluster)).map(|(_, addresses)| addresses).unwrap_or_default();
                if let Ok(Ok(answer)) = timeout(SHORT_TIMEOUT, ask_any(&addresses, path, Some(&cluster))).await {
                    return Ok(answer);
                }
                reasons.push(format!(
                    "no maestro runs for `{cluster}`: every ldmsd goes on as it was, but no lost aggregator is replaced"
                ));
                Err(Vec::new())
            }
            Ok((cluster, instances)) => {
                let ways: Vec<_> = instances.iter().map(way_to).collect();
                let addresses: Vec<String> = ways.iter().flatten().cloned().collect();
                known.note(&cluster, addresses.iter());
                reasons.extend(ways.into_iter().filter_map(Result::err));
                ask_any(&addresses, path, Some(&cluster)).await
            }
            Err(error) if error.is::<StoreError>() => {
                etcd_away = Some(format!("{error:#}"));
                without_etcd().await
            }
            Err(error) => {
                reasons.push(format!("{error:#}"));
                Err(Vec::new())
            }
        };
        match outcome {
            Ok(answer) => Ok(Answer { etcd_away, ..answer }),
            Err(mut errors) => {
                if let Some(refusal) = errors.pop_if(|error| matches!(error, AskError::Refused(_))) {
                    return Err(refusal.into());
                }
                reasons.extend(errors.iter().map(ToString::to_string));
                bail!("{}", self.nobody(without_duplicates(reasons), etcd_away))
            }
        }
    }

    /// The name of the cluster, if it is known, and the addresses where its instances may listen.
    fn addresses_without_etcd(
        &self,
        members: impl Iterator<Item = String>,
        known: &KnownInstances,
    ) -> (Option<String>, Vec<String>) {
        let (cluster, known) = known.of(self.prefix.as_deref()).unzip();
        let mut addresses: Vec<String> = members.chain(known.into_iter().flatten()).collect();
        // Without an etcd file, the default address has been tried already.
        if self.etcd_file.is_some() && matches!(self.route, Route::Search) {
            addresses.push(http::DEFAULT_ADDRESS.to_owned());
        }
        (cluster.or_else(|| self.prefix.clone()), without_duplicates(addresses))
    }

    /// Why no maestro has answered, and what to do.
    fn nobody(&self, mut reasons: Vec<String>, etcd_away: Option<String>) -> String {
        const SAY_WHERE: &str = "Specify the address of maestro with --address HOST:PORT";
        let is_away = etcd_away.is_some();
        reasons.extend(etcd_away);
        if is_away {
            reasons.push(
                "The state of the cluster is unknown. Running ldmsd daemons keep their current configuration."
                    .to_owned(),
            );
        }
        match &self.etcd_file {
            None => reasons.push(format!("{SAY_WHERE}, or its etcd cluster with --cluster FILE")),
            Some(_) if is_away => reasons.push(SAY_WHERE.to_owned()),
            Some(_) => {}
        }
        reasons.join("\n")
    }

    /// The name of the cluster in etcd, and the instances that are alive, the one on this host first.
    async fn instances(&self, store: &EtcdStore) -> anyhow::Result<(String, Vec<Instance>)> {
        let cluster = cluster_name(store, self.prefix.clone()).await?;
        let mut instances = store.instances(&cluster).await?;
        instances.sort_by_key(|instance| !instance.is_here);
        Ok((cluster, instances))
    }
}

pub(super) const NOT_LISTENING: &str = "maestro runs on this host with --listen off, so maestro_ctrl cannot reach it";

/// Returns the first answer from any of the addresses. The next address is tried as soon as the previous one has failed
/// or used its head start. A refusal would be the same everywhere, so it ends the search, as the last of the errors.
pub(super) async fn ask_any<T: DeserializeOwned>(
    addresses: &[String],
    path: &str,
    cluster: Option<&str>,
) -> Result<Answer<T>, Vec<AskError>> {
    let ask = async |address: &String| {
        let said = http::ask(address, path, cluster, TIMEOUT).await?;
        Ok(Answer { said, address: address.clone(), etcd_away: None })
    };
    let mut untried = addresses.iter();
    let mut pending = FuturesUnordered::new();
    let mut errors = Vec::new();
    loop {
        pending.extend(untried.next().map(&ask));
        match timeout(INSTANCE_HEAD_START, pending.next()).await {
            Ok(Some(Ok(answer))) => return Ok(answer),
            Ok(Some(Err(error @ AskError::Refused(_)))) => {
                errors.push(error);
                return Err(errors);
            }
            Ok(Some(Err(error))) => errors.push(error),
            Ok(None) => return Err(errors),
            Err(_head_start_is_over) => {}
        }
    }
}

async fn after<T>(delay: Duration, work: impl Future<Output = T>) -> T {
    sleep(delay).await;
    work.await
}

fn without_duplicates(mut texts: Vec<String>) -> Vec<String> {
    let mut seen = BTreeSet::new();
    texts.retain(|text| seen.insert(text.clone()));
    texts
}

/// Where an instance can be asked from here, or what to do if it cannot.
fn way_to(Instance { host, is_here, address, .. }: &Instance) -> Result<String, String> {
    let Some(address) = address.as_deref() else {
        return Err(format!("maestro runs on {host} and does not listen: start it without --listen off"));
    };
    if is_loopback(address) && !is_here {
        let port = host_and_port(address).map_or(0, |(_, port)| port);
        return Err(format!(
            "maestro runs on {host} and listens only there, at {address}: run this command on {host}, or start maestro \
             with --listen {host}:{port}"
        ));
    }
    Ok(address.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::golden;

    #[test]
    fn an_instance_that_cannot_be_asked_from_here_is_told_with_a_cure() {
        let way = |is_here, address: Option<&str>| {
            let instance = Instance {
                host: "node-1".into(),
                is_here,
                address: address.map(str::to_owned),
                process_id: String::new(),
            };
            way_to(&instance)
        };
        assert_eq!(way(true, Some("127.0.0.1:4411")), Ok("127.0.0.1:4411".to_owned()));
        assert_eq!(way(false, Some("node-1:4411")), Ok("node-1:4411".to_owned()));
        let only_there = way(false, Some("127.0.0.1:4412")).unwrap_err();
        assert!(only_there.contains("127.0.0.1:4412") && only_there.contains("--listen node-1:4412"), "{only_there}");
        assert!(way(true, None).unwrap_err().contains("--listen off"));
    }

    #[test]
    fn whoever_finds_no_maestro_while_etcd_is_away_is_told_what_that_means_and_what_to_do() {
        let running = Finder { route: Route::Search, etcd_file: Some("etcd.yaml".into()), prefix: None };
        let reasons = || vec!["first reason".to_owned()];
        golden::compare("ctrl/no-maestro.txt", &(running.nobody(reasons(), Some("etcd error".to_owned())) + "\n"));
        assert_eq!(running.nobody(reasons(), None), "first reason");
    }
}
