//! Finds a running maestro of a cluster and queries its HTTP API. While etcd is down, cached addresses are used.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{anyhow, bail};
use futures_util::stream::{FuturesUnordered, StreamExt};
use itertools::Itertools;
use serde::de::DeserializeOwned;
use tokio::time::{sleep, timeout};

use super::known_instances::KnownInstances;
use crate::config_store::{EtcdStore, Instance, StoreError};
use crate::http::QueryError;
use crate::runtime::cluster_name;
use crate::util::address::{host_and_port, is_loopback};
use crate::{cli, http};

/// The timeout for a complete response from maestro.
const TIMEOUT: Duration = Duration::from_secs(20);

/// The query timeout for a maestro instance that etcd no longer lists, and that has most likely exited.
const UNREGISTERED_INSTANCE_TIMEOUT: Duration = Duration::from_secs(2);

/// How long to wait for one maestro instance before also querying the next. A hung instance must leave the others
/// enough time to respond within the deadline of `status`.
const INSTANCE_HEAD_START: Duration = Duration::from_secs(1);

/// How long to wait for etcd before also trying the addresses that are known without it.
const ETCD_HEAD_START: Duration = Duration::from_secs(2);

/// The settings with which to locate the maestro of a cluster.
#[derive(Debug, Clone)]
pub(crate) struct Finder {
    pub(crate) route: Route,
    /// The file that lists the etcd members; `None` for the default etcd.
    pub(crate) etcd_file: Option<PathBuf>,
    /// If set, only a maestro of this cluster is accepted.
    pub(crate) prefix: Option<String>,
    /// See [`Selection::avoids_default_address`](super::Selection::avoids_default_address).
    pub(crate) avoids_default_address: bool,
}

/// Which addresses a [`Finder`] tries.
#[derive(Debug, Clone)]
pub(crate) enum Route {
    /// Only this address.
    Address(String),
    /// Only the local maestro instances that read a YAML file instead of etcd.
    LocalFile(Vec<String>),
    /// These local maestro instances, and then the others that are registered in their etcd.
    LocalEtcd(Vec<String>),
    /// The default address unless an etcd file is given, and then the instances that are registered in etcd.
    Search,
}

/// A response from maestro.
#[derive(Debug)]
pub(crate) struct Response<T> {
    pub(crate) body: T,
    /// The address of the maestro instance that has responded.
    pub(crate) address: String,
    /// The etcd error, if the maestro instance had to be found without etcd.
    pub(crate) etcd_error: Option<String>,
}

/// The etcd file cannot be read or has errors, so nothing is known about the cluster.
#[derive(Debug, thiserror::Error)]
#[error("{0:#}")]
pub(crate) struct BadEtcdFile(anyhow::Error);

impl Finder {
    /// Requests the JSON at a URL path of maestro's HTTP API.
    ///
    /// # Errors
    /// No maestro responds. The message includes advice.
    pub(crate) async fn query<T: DeserializeOwned>(&self, path: &str) -> anyhow::Result<T> {
        self.find(path).await.map(|response| response.body)
    }

    /// Returns a finder for the same cluster that tries only `address`.
    pub(crate) fn at(&self, address: String) -> Finder {
        Finder { route: Route::Address(address), ..self.clone() }
    }

    pub(crate) fn store(&self) -> anyhow::Result<EtcdStore> {
        Ok(EtcdStore::for_command(&cli::etcd_file(self.etcd_file.as_deref())?.0)?)
    }

    /// Returns the addresses that can be tried without etcd.
    pub(crate) fn direct_addresses(&self) -> Vec<String> {
        match &self.route {
            Route::Address(address) => vec![address.clone()],
            Route::LocalFile(addresses) | Route::LocalEtcd(addresses) => addresses.clone(),
            Route::Search if self.etcd_file.is_none() && !self.avoids_default_address => {
                vec![http::DEFAULT_ADDRESS.to_owned()]
            }
            Route::Search => Vec::new(),
        }
    }

    /// Like [`Finder::query`], but also returns the address that has responded.
    pub(crate) async fn find<T: DeserializeOwned>(&self, path: &str) -> anyhow::Result<Response<T>> {
        let addresses = self.direct_addresses();
        let direct = query_any(&addresses, path, self.prefix.as_deref());
        tokio::pin!(direct);
        let outcome = match &self.route {
            // The instances in etcd are known to run the same cluster, so they can stand in for a slow local instance.
            Route::LocalEtcd(_) => tokio::select! {
                outcome = &mut direct => outcome,
                Ok(other) = run_after_delay(INSTANCE_HEAD_START, self.find_through_etcd(path, Vec::new())) => {
                    return Ok(other);
                }
            },
            _ => direct.await,
        };
        let mut errors = match outcome {
            Ok(response) => return Ok(response),
            Err(errors) => errors,
        };
        let is_refused = matches!(errors.last(), Some(QueryError::Refused(_)));
        if !is_refused && matches!(self.route, Route::LocalEtcd(_) | Route::Search) {
            let found = self.find_through_etcd(path, errors.iter().map(ToString::to_string).collect()).await;
            let spare = errors.pop_if(|error| matches!(error, QueryError::Waiting { .. }));
            return found.map_err(|error| match spare {
                Some(spare) if !error.is::<QueryError>() => spare.into(),
                _ => error,
            });
        }
        Err(errors.pop().map_or_else(|| anyhow!(NOT_LISTENING), anyhow::Error::from))
    }

    /// Queries the maestro instances that are registered in etcd. `reasons` holds the errors of earlier attempts.
    async fn find_through_etcd<T: DeserializeOwned>(
        &self,
        path: &str,
        mut reasons: Vec<String>,
    ) -> anyhow::Result<Response<T>> {
        let (options, members) = match cli::etcd_file(self.etcd_file.as_deref()) {
            Ok(settings) => settings,
            // The service's file is private, so that an ordinary user sees only the instances of this host.
            Err(error) if matches!(self.route, Route::LocalEtcd(_)) && !reasons.is_empty() && is_denied(&error) => {
                bail!("{}\ninstances on other hosts are unknown: {error:#}", reasons.join("\n"))
            }
            Err(error) => return Err(BadEtcdFile(error).into()),
        };
        let store = EtcdStore::for_command(&options).map_err(|error| BadEtcdFile(error.into()))?;
        let known = KnownInstances::for_etcd(&options);
        let without_etcd = async || {
            let (cluster, addresses) = self.addresses_without_etcd(members.iter().map(ToString::to_string), &known);
            query_any(&addresses, path, cluster.as_deref()).await
        };
        let registered = tokio::select! {
            registered = self.instances(&store) => registered,
            Ok(response) = run_after_delay(ETCD_HEAD_START, without_etcd()) => {
                let etcd_error = format!("etcd at {} is not responding", options.endpoints.join(", "));
                return Ok(Response { etcd_error: Some(etcd_error), ..response });
            }
        };
        let mut etcd_error = None;
        let outcome = match registered {
            Ok((cluster, instances)) if instances.is_empty() => {
                // After a long outage, etcd lists no instance until the instances have reconnected.
                let addresses = known.get(Some(&cluster)).map_or_default(|(_, addresses)| addresses);
                if let Ok(Ok(response)) =
                    timeout(UNREGISTERED_INSTANCE_TIMEOUT, query_any(&addresses, path, Some(&cluster))).await
                {
                    return Ok(response);
                }
                reasons.push(format!(
                    "no maestro runs for `{cluster}`: the ldmsds keep their configuration, but there is no failover"
                ));
                Err(Vec::new())
            }
            Ok((cluster, instances)) => {
                let reachable: Vec<_> = instances.iter().map(reachable_address).collect();
                let addresses: Vec<String> = reachable.iter().flatten().cloned().collect();
                known.record(&cluster, addresses.iter());
                reasons.extend(reachable.into_iter().filter_map(Result::err));
                query_any(&addresses, path, Some(&cluster)).await
            }
            Err(error) if error.is::<StoreError>() => {
                etcd_error = Some(format!("{error:#}"));
                without_etcd().await
            }
            Err(error) => {
                reasons.push(format!("{error:#}"));
                Err(Vec::new())
            }
        };
        match outcome {
            Ok(response) => Ok(Response { etcd_error, ..response }),
            Err(mut errors) => {
                if let Some(refusal) = errors.pop_if(|error| matches!(error, QueryError::Refused(_))) {
                    return Err(refusal.into());
                }
                reasons.extend(errors.iter().map(ToString::to_string));
                bail!("{}", self.not_found_message(reasons.into_iter().unique().collect(), etcd_error))
            }
        }
    }

    /// Returns the name of the cluster, if it is known, and the addresses where its maestro instances may listen.
    fn addresses_without_etcd(
        &self,
        members: impl Iterator<Item = String>,
        known: &KnownInstances,
    ) -> (Option<String>, Vec<String>) {
        let (cluster, known) = known.get(self.prefix.as_deref()).unzip();
        let mut addresses: Vec<String> = members.chain(known.into_iter().flatten()).collect();
        // Without an etcd file, the default address has been tried already.
        if self.etcd_file.is_some() && matches!(self.route, Route::Search) {
            addresses.push(http::DEFAULT_ADDRESS.to_owned());
        }
        (cluster.or_else(|| self.prefix.clone()), addresses.into_iter().unique().collect())
    }

    /// Builds the error message for the case that no maestro has responded, with advice.
    fn not_found_message(&self, mut reasons: Vec<String>, etcd_error: Option<String>) -> String {
        const ADDRESS_ADVICE: &str = "Specify the address of maestro with --address HOST:PORT";
        let is_etcd_down = etcd_error.is_some();
        reasons.extend(etcd_error);
        if is_etcd_down {
            reasons.push(
                "The state of the cluster is unknown. Running ldmsd daemons keep their current configuration."
                    .to_owned(),
            );
        }
        match &self.etcd_file {
            None => reasons.push(format!("{ADDRESS_ADVICE}, or its etcd cluster with --cluster FILE")),
            Some(_) if is_etcd_down => reasons.push(ADDRESS_ADVICE.to_owned()),
            Some(_) => {}
        }
        reasons.join("\n")
    }

    /// Returns the name of the cluster in etcd and its live maestro instances, those on this host first.
    async fn instances(&self, store: &EtcdStore) -> anyhow::Result<(String, Vec<Instance>)> {
        let cluster = cluster_name(store, self.prefix.clone()).await?;
        let mut instances = store.instances(&cluster).await?;
        instances.sort_by_key(|instance| !instance.is_here);
        Ok((cluster, instances))
    }
}

pub(crate) const NOT_LISTENING: &str = "maestro runs on this host with --listen off, so maestro_ctrl cannot reach it";

/// Returns the first response from any of the addresses. The next address is tried as soon as the previous one has
/// failed or used its head start. Every instance would refuse the same request, so a refusal ends the search and is the
/// last of the returned errors.
pub(crate) async fn query_any<T: DeserializeOwned>(
    addresses: &[String],
    path: &str,
    cluster: Option<&str>,
) -> Result<Response<T>, Vec<QueryError>> {
    let query_one = async |address: &String| {
        let body = http::get_json(address, path, cluster, TIMEOUT).await?;
        Ok(Response { body, address: address.clone(), etcd_error: None })
    };
    let mut untried = addresses.iter();
    let mut pending = FuturesUnordered::new();
    let mut errors = Vec::new();
    loop {
        pending.extend(untried.next().map(&query_one));
        match timeout(INSTANCE_HEAD_START, pending.next()).await {
            Ok(Some(Ok(response))) => return Ok(response),
            Ok(Some(Err(error @ QueryError::Refused(_)))) => {
                errors.push(error);
                return Err(errors);
            }
            Ok(Some(Err(error))) => errors.push(error),
            Ok(None) => return Err(errors),
            Err(_head_start_is_over) => {}
        }
    }
}

fn is_denied(error: &anyhow::Error) -> bool {
    error.downcast_ref::<io::Error>().is_some_and(|error| error.kind() == io::ErrorKind::PermissionDenied)
}

async fn run_after_delay<T>(delay: Duration, work: impl Future<Output = T>) -> T {
    sleep(delay).await;
    work.await
}

/// Returns the address at which this host can reach a maestro instance, or a message that explains why it cannot.
fn reachable_address(Instance { host, is_here, address, .. }: &Instance) -> Result<String, String> {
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
    use crate::simulation::testbed::golden;

    #[test]
    fn unreachable_instance_is_reported_with_advice() {
        let reach = |is_here, address: Option<&str>| {
            let instance = Instance {
                host: "node-1".into(),
                is_here,
                address: address.map(str::to_owned),
                process_id: String::new(),
            };
            reachable_address(&instance)
        };
        assert_eq!(reach(true, Some("127.0.0.1:4411")), Ok("127.0.0.1:4411".to_owned()));
        assert_eq!(reach(false, Some("node-1:4411")), Ok("node-1:4411".to_owned()));
        let only_there = reach(false, Some("127.0.0.1:4412")).unwrap_err();
        assert!(only_there.contains("127.0.0.1:4412") && only_there.contains("--listen node-1:4412"), "{only_there}");
        assert!(reach(true, None).unwrap_err().contains("--listen off"));
    }

    #[test]
    fn missing_maestro_during_etcd_outage_is_reported_with_advice() {
        let running = Finder {
            route: Route::Search,
            etcd_file: Some("etcd.yaml".into()),
            prefix: None,
            avoids_default_address: false,
        };
        let reasons = || vec!["first reason".to_owned()];
        golden::compare(
            "ctrl/no-maestro.txt",
            &(running.not_found_message(reasons(), Some("etcd error".to_owned())) + "\n"),
        );
        assert_eq!(running.not_found_message(reasons(), None), "first reason");
    }
}
