//! Finds the running maestro of a cluster, and asks it. Where etcd does not answer, it is looked for where etcd said
//! last.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::time::Duration;

use anyhow::bail;
use serde::de::DeserializeOwned;

use super::Meant;
use crate::http::AskError;
use crate::notation::Arrange;
use crate::notation::address::{host_and_port, is_loopback};
use crate::runtime::cluster_name;
use crate::store::{EtcdOptions, EtcdStore, Instance, LocalCopies, StoreError};
use crate::{cli, http};

/// How long a maestro may take for its whole answer.
const PATIENCE: Duration = Duration::from_secs(20);

/// How long one may take that is most likely gone.
const SHORT_PATIENCE: Duration = Duration::from_secs(2);

/// The answer of a maestro.
#[derive(Debug)]
pub(super) struct Answer<T> {
    pub(super) said: T,
    /// Where it listens.
    pub(super) address: String,
    /// Why etcd did not say that, if it was asked.
    pub(super) etcd_away: Option<String>,
}

impl Meant {
    /// Asks for the JSON at a path of the port.
    ///
    /// # Errors
    /// No maestro answers; the text says what to do.
    pub async fn ask<T: DeserializeOwned>(&self, path: &str) -> anyhow::Result<T> {
        self.find(path).await.map(|answer| answer.said)
    }

    /// Asks only the maestro at the address that was given, or the one on this host.
    pub(super) async fn at_hand<T: DeserializeOwned>(&self, path: &str) -> Option<Answer<T>> {
        ask_at(self.address.as_deref().unwrap_or(self.on_this_machine()), path, None).await.ok()
    }

    fn on_this_machine(&self) -> &str {
        self.here.as_deref().unwrap_or(http::DEFAULT_ADDRESS)
    }

    /// The same cluster, whose maestro listens at this address.
    pub(super) fn at(&self, address: String) -> Meant {
        Meant { address: Some(address), ..self.clone() }
    }

    /// Asks the maestro at the address that was given; else the one on this host, unless another etcd or cluster is
    /// meant or it only waits to take over; else those that are alive as etcd says. If etcd does not answer, all are
    /// asked that are known without it: maestro goes on meanwhile.
    pub(super) async fn find<T: DeserializeOwned>(&self, path: &str) -> anyhow::Result<Answer<T>> {
        let prefix = self.prefix.as_deref();
        if let Some(address) = &self.address {
            return Ok(ask_at(address, path, prefix).await?);
        }
        let mut reasons = Vec::new();
        if self.cluster.is_none() || self.here.is_some() {
            match ask_at(self.on_this_machine(), path, prefix).await {
                Err(error) if !matches!(error, AskError::Refused(_)) => reasons.push(error.to_string()),
                answer => return Ok(answer?),
            }
        }
        let (options, members) = cli::etcd_file(self.cluster.as_deref())?;
        let known = KnownInstances::by(&options);
        let mut etcd_away = None;
        let (cluster, ways) = match self.instances(&EtcdStore::new(&options)?).await {
            Ok((cluster, instances)) if instances.is_empty() => {
                if let Some(answer) = ask_forgotten(&known, path, &cluster).await {
                    return Ok(answer);
                }
                reasons.push(format!(
                    "no maestro runs for `{cluster}`: every ldmsd goes on as it was, but no lost aggregator is replaced"
                ));
                (None, Vec::new())
            }
            Ok((cluster, instances)) => {
                let ways: Vec<_> = instances.iter().map(way_to).collect();
                known.note(&cluster, ways.iter().flatten());
                (Some(cluster), ways)
            }
            Err(error) if error.is::<StoreError>() => {
                etcd_away = Some(format!("{error:#}"));
                let (cluster, known) = known.of(prefix).unzip();
                let mut addresses: Vec<String> = members.iter().map(ToString::to_string).collect();
                addresses.extend(known.into_iter().flatten());
                // Without a file, the one on this host has been asked.
                addresses.extend(self.cluster.is_some().then(|| http::DEFAULT_ADDRESS.to_owned()));
                let mut asked = BTreeSet::new();
                addresses.retain(|address| asked.insert(address.clone()));
                (cluster.or_else(|| self.prefix.clone()), addresses.into_iter().map(Ok).collect())
            }
            Err(error) => {
                reasons.push(format!("{error:#}"));
                (None, Vec::new())
            }
        };
        for way in ways {
            match way {
                Ok(address) => match ask_at(&address, path, cluster.as_deref()).await {
                    Ok(answer) => return Ok(Answer { etcd_away, ..answer }),
                    Err(error @ AskError::Refused(_)) => return Err(error.into()),
                    Err(error) => reasons.push(error.to_string()),
                },
                Err(reason) => reasons.push(reason),
            }
        }
        bail!("{}", self.nobody(reasons, etcd_away))
    }

    /// Why no maestro has answered, and what to do.
    fn nobody(&self, mut reasons: Vec<String>, etcd_away: Option<String>) -> String {
        const SAY_WHERE: &str = "Say where maestro listens with --address HOST:PORT";
        let is_away = etcd_away.is_some();
        reasons.extend(etcd_away);
        if is_away {
            reasons.push("So it is unknown here whether all is collected. Every ldmsd goes on as it was.".to_owned());
        }
        match &self.cluster {
            None => reasons.push(format!("{SAY_WHERE}, or which etcd it uses with --cluster FILE")),
            Some(_) if is_away => reasons.push(SAY_WHERE.to_owned()),
            Some(_) => {}
        }
        reasons.join("\n")
    }

    /// The name of the cluster in etcd, and the instances that are alive, the one on this host first.
    async fn instances(&self, store: &EtcdStore) -> anyhow::Result<(String, Vec<Instance>)> {
        let cluster = cluster_name(store, self.prefix.clone()).await?;
        let mut instances = store.instances(&cluster).await?;
        instances.arrange_by_key(|instance| !instance.is_here);
        Ok((cluster, instances))
    }
}

/// Asks the instances that etcd has told of before. Where etcd was away for long, it tells of none until they have all
/// reached it again.
async fn ask_forgotten<T: DeserializeOwned>(known: &KnownInstances, path: &str, cluster: &str) -> Option<Answer<T>> {
    for address in known.of(Some(cluster)).into_iter().flat_map(|(_, addresses)| addresses) {
        if let Ok(Ok(answer)) = tokio::time::timeout(SHORT_PATIENCE, ask_at(&address, path, Some(cluster))).await {
            return Some(answer);
        }
    }
    None
}

async fn ask_at<T: DeserializeOwned>(address: &str, path: &str, cluster: Option<&str>) -> Result<Answer<T>, AskError> {
    let said = http::ask(address, path, cluster, PATIENCE).await?;
    Ok(Answer { said, address: address.to_owned(), etcd_away: None })
}

/// Where an instance can be asked from here, or what to do if it cannot.
fn way_to(Instance { host, is_here, address }: &Instance) -> Result<String, String> {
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

const FILE: &str = "instances";

/// The addresses by the members of etcd, and by the name of the cluster there.
type Known = BTreeMap<String, BTreeMap<String, Vec<String>>>;

pub(super) struct KnownInstances {
    /// `None` if this user has no directory for them.
    directory: Option<LocalCopies>,
    etcd: String,
}

impl KnownInstances {
    /// Those of which this etcd has told.
    pub(super) fn by(etcd: &EtcdOptions) -> KnownInstances {
        let directory = cli::state_directory(None).map(LocalCopies::in_directory);
        KnownInstances { directory, etcd: etcd.endpoints.join(",") }
    }

    /// The name of a cluster, and the addresses of its instances. Where none is named, there has to be only one.
    pub(super) fn of(&self, cluster: Option<&str>) -> Option<(String, Vec<String>)> {
        let mut clusters = self.read().remove(&self.etcd)?;
        match cluster {
            Some(cluster) => clusters.remove_entry(cluster),
            None => clusters.pop_first().filter(|_| clusters.is_empty()),
        }
    }

    /// A user who may not write there has to do without.
    pub(super) fn note<'a>(&self, cluster: &str, addresses: impl Iterator<Item = &'a String>) {
        let Some(directory) = &self.directory else { return };
        let before = self.read();
        let mut known = before.clone();
        known.entry(self.etcd.clone()).or_default().insert(cluster.to_owned(), addresses.cloned().collect());
        if known != before {
            let text = serde_json::to_vec(&known).unwrap_or_default();
            let _ = directory.replace(&directory.directory().join(FILE), &text);
        }
    }

    fn read(&self) -> Known {
        let text = self.directory.as_ref().and_then(|copies| fs::read(copies.directory().join(FILE)).ok());
        text.and_then(|text| serde_json::from_slice(&text).ok()).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_instance_that_cannot_be_asked_from_here_is_told_with_a_cure() {
        let way = |is_here, address: Option<&str>| {
            let instance = Instance { host: "node-1".into(), is_here, address: address.map(str::to_owned) };
            way_to(&instance)
        };
        assert_eq!(way(true, Some("127.0.0.1:4411")), Ok("127.0.0.1:4411".to_owned()));
        assert_eq!(way(false, Some("node-1:4411")), Ok("node-1:4411".to_owned()));
        let only_there = way(false, Some("127.0.0.1:4412")).unwrap_err();
        assert!(only_there.contains("run this command on node-1, or start maestro with --listen node-1:4412"));
        assert!(way(true, None).unwrap_err().contains("without --listen off"));
    }

    #[test]
    fn whoever_finds_no_maestro_while_etcd_is_away_is_told_what_that_means_and_what_to_do() {
        let running = Meant { cluster: Some("etcd.yaml".into()), ..Meant::default() };
        let reasons = || vec!["no maestro answers at node-1:4411: refused".to_owned()];
        let told = "no maestro answers at node-1:4411: refused\netcd is away\nSo it is unknown here whether all is \
                    collected. Every ldmsd goes on as it was.\nSay where maestro listens with --address HOST:PORT";
        assert_eq!(running.nobody(reasons(), Some("etcd is away".to_owned())), told);
        assert_eq!(running.nobody(reasons(), None), "no maestro answers at node-1:4411: refused");
    }

    #[test]
    fn the_instances_of_another_etcd_or_cluster_are_not_taken_for_those_that_are_meant() {
        let directory = tempfile::tempdir().unwrap();
        let by = |etcd: &str| KnownInstances {
            directory: Some(LocalCopies::in_directory(directory.path().join("state"))),
            etcd: etcd.to_owned(),
        };
        let note = |etcd: &str, cluster: &str, address: &str| by(etcd).note(cluster, [address.to_owned()].iter());
        note("etcd-1:2379", "orion", "node-1:4411");
        note("etcd-1:2379", "orion", "node-2:4411");
        note("etcd-2:2379", "orion", "node-3:4411");
        let found = |cluster: &str, address: &str| Some((cluster.to_owned(), vec![address.to_owned()]));
        assert_eq!(by("etcd-1:2379").of(None), found("orion", "node-2:4411"));
        assert_eq!(by("etcd-2:2379").of(Some("orion")), found("orion", "node-3:4411"));
        assert_eq!(by("etcd-1:2379").of(Some("vega")), None);
        note("etcd-1:2379", "vega", "node-4:4411");
        assert_eq!(by("etcd-1:2379").of(None), None, "there are two");
        assert_eq!(by("etcd-1:2379").of(Some("vega")), found("vega", "node-4:4411"));
    }
}
