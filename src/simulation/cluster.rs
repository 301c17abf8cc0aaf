//! A cluster of simulated daemons on real sockets, with operations to start, kill and pause them and to inject faults.

use std::collections::{BTreeMap, HashMap};
use std::path::Path;

use anyhow::{Context, bail, ensure};

use super::daemon::LdmsVersion;
use super::journal::Journal;
use super::net::{Fault, ListenAddress, Node, NodeConfig, Overview, now_us};
use crate::config::model::Relations;
use crate::config::parse::read_cluster;
use crate::ldmsd::auth::AuthMethod;
use crate::util::{Name, hostlist};

/// The simulated process ID of the first daemon. Each start uses the next ID, so a restart changes the ID.
const FIRST_PID: u32 = 10_000;

#[derive(Debug)]
pub struct SimulatedCluster {
    pub(crate) slots: BTreeMap<Name, DaemonSlot>,
    pub(crate) journal: Journal,
    next_pid: u32,
}

/// A daemon's configuration and run state, whether or not it is running.
#[derive(Debug)]
pub(crate) struct DaemonSlot {
    pub(crate) config: NodeConfig,
    pub(crate) node: Option<Node>,
    pub(crate) paused_us: Option<u64>,
    /// When the daemon was last started, killed, paused or resumed.
    pub(crate) since_us: u64,
}

impl DaemonSlot {
    pub(crate) fn is_up(&self) -> bool {
        self.node.as_ref().is_some_and(Node::is_alive)
    }

    /// Queries the daemon's current state. The result is empty if the daemon is down or paused.
    pub(crate) async fn query_overview(&self) -> Overview {
        match &self.node {
            Some(node) => node.query_overview().await.unwrap_or_default(),
            None => Overview::default(),
        }
    }

    pub(crate) fn state(&self) -> &'static str {
        match (self.is_up(), self.paused_us) {
            (false, _) => "down",
            (true, Some(_)) => "hangs",
            (true, None) => "up",
        }
    }
}

impl SimulatedCluster {
    /// Starts all daemons, without configuration.
    pub fn start(configs: Vec<NodeConfig>) -> anyhow::Result<SimulatedCluster> {
        ensure!(!configs.is_empty(), "there is no daemon to simulate");
        let mut cluster = SimulatedCluster { slots: BTreeMap::new(), journal: Journal::default(), next_pid: FIRST_PID };
        for config in configs {
            let name = config.name.clone();
            cluster.slots.insert(name.clone(), DaemonSlot { config, node: None, paused_us: None, since_us: 0 });
            cluster.start_one(&name)?;
        }
        Ok(cluster)
    }

    /// Returns the number of daemons, including those that are down.
    pub fn size(&self) -> usize {
        self.slots.len()
    }

    fn start_one(&mut self, name: &Name) -> anyhow::Result<()> {
        let pid = self.next_pid;
        self.next_pid += 1;
        let journal = self.journal.clone();
        let slot = self.slot(name)?;
        ensure!(!slot.is_up(), "{name} runs already");
        slot.node = Some(Node::start(slot.config.clone(), pid, journal).with_context(|| format!("{name}"))?);
        slot.paused_us = None;
        slot.since_us = now_us();
        Ok(())
    }

    fn slot(&mut self, name: &Name) -> anyhow::Result<&mut DaemonSlot> {
        self.slots.get_mut(name).with_context(|| format!("there is no daemon {name}"))
    }

    /// Expands hostlists, such as `node-[1-4]`, into daemon names. Fails if a daemon does not exist.
    pub(crate) fn named(&self, hostlists: &[String]) -> anyhow::Result<Vec<Name>> {
        let mut names = Vec::new();
        for text in hostlists {
            for name in hostlist::expand(text).with_context(|| format!("`{text}`"))? {
                let name = Name::from(name);
                ensure!(self.slots.contains_key(&name), "there is no daemon {name}");
                names.push(name);
            }
        }
        Ok(names)
    }

    pub(crate) fn start_again(&mut self, names: &[Name]) -> anyhow::Result<()> {
        names.iter().try_for_each(|name| self.start_one(name))
    }

    pub(crate) async fn kill(&mut self, names: &[Name]) -> anyhow::Result<()> {
        for name in names {
            let slot = self.slot(name)?;
            if let Some(node) = slot.node.take() {
                slot.since_us = now_us();
                node.kill().await;
                self.journal.node_stopped(name, now_us());
            }
        }
        Ok(())
    }

    /// Pauses daemons: they keep their connections but stop responding.
    pub(crate) fn pause(&mut self, names: &[Name]) -> anyhow::Result<()> {
        for name in names {
            let now_us = now_us();
            let slot = self.slot(name)?;
            let Some(node) = slot.node.as_ref().filter(|node| node.is_alive()) else { bail!("{name} is down") };
            if slot.paused_us.is_none() {
                node.pause(true);
                slot.paused_us = Some(now_us);
                slot.since_us = now_us;
                self.journal.node_stopped(name, now_us);
            }
        }
        Ok(())
    }

    pub(crate) fn resume(&mut self, names: &[Name]) -> anyhow::Result<()> {
        for name in names {
            let slot = self.slot(name)?;
            if let (Some(node), Some(paused_us)) = (&slot.node, slot.paused_us.take()) {
                node.pause(false);
                let now_us = now_us();
                slot.since_us = now_us;
                self.journal.node_resumed(name, paused_us, now_us);
            }
        }
        Ok(())
    }

    pub(crate) fn fault(&mut self, names: &[Name], fault: &Fault) -> anyhow::Result<()> {
        for name in names {
            let Some(node) = &self.slot(name)?.node else { bail!("{name} is down") };
            node.faults.add(fault.clone());
        }
        Ok(())
    }

    pub(crate) fn by_address(&self) -> HashMap<(&str, u16), &Name> {
        let mut by_address = HashMap::new();
        for (name, slot) in &self.slots {
            for endpoint in &slot.config.endpoints {
                by_address.entry((endpoint.host.as_str(), endpoint.port)).or_insert(name);
                by_address.entry((slot.config.host.as_str(), endpoint.port)).or_insert(name);
            }
        }
        by_address
    }
}

/// Reads the daemons of an LDMS YAML file, with all their endpoints that use the `sock` transport.
pub fn configs_from_file(path: &Path, imitation: LdmsVersion) -> anyhow::Result<Vec<NodeConfig>> {
    let text = std::fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))?;
    let (cluster, diagnostics) = read_cluster(&path.display().to_string(), &text);
    for diagnostic in &diagnostics {
        eprintln!("{diagnostic}");
    }
    let cluster = cluster.context("the cluster cannot be read")?;
    let relations = Relations::of(&cluster);
    let mut configs = Vec::new();
    for daemon in cluster.daemons.values() {
        let mut endpoints: Vec<_> = daemon.endpoints.iter().filter(|endpoint| endpoint.xprt == "sock").collect();
        // A daemon advertises its first endpoint, and uses that endpoint's authentication by default.
        endpoints.sort_by_key(|endpoint| !endpoint.maestro_comm);
        let mut addresses = Vec::new();
        for endpoint in endpoints {
            let auth = AuthMethod::from_options(&endpoint.auth.plugin, &endpoint.auth.options)
                .with_context(|| format!("{}, endpoint {}", daemon.name, endpoint.name))?;
            addresses.push(ListenAddress { host: daemon.host_of(endpoint).to_owned(), port: endpoint.port, auth });
        }
        configs.push(NodeConfig {
            name: daemon.name.clone(),
            host: daemon.host.clone(),
            level: relations.group_of(&daemon.name).map_or(0, |group| relations.level_of(group)),
            imitation,
            endpoints: addresses,
        });
    }
    Ok(configs)
}

/// Parses `NAME=HOST:PORT` into the configuration of a daemon without authentication.
pub fn config_from_argument(word: &str, imitation: LdmsVersion) -> anyhow::Result<NodeConfig> {
    let read = || {
        let (name, address) = word.split_once('=')?;
        let (host, port) = address.rsplit_once(':')?;
        Some((Name::from(name), host.to_owned(), port.parse::<u16>().ok()?))
    };
    let (name, host, port) = read().with_context(|| format!("`{word}` is not NAME=HOST:PORT"))?;
    let endpoint = ListenAddress { host: host.clone(), port, auth: AuthMethod::None };
    Ok(NodeConfig { name, host, level: 0, imitation, endpoints: vec![endpoint] })
}
