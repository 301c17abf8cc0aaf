//! etcd, and the operator who edits, drains and pauses from its host.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use etcd_client::{Client, ConnectOptions};
use maestro::config::model::{Cluster, Exemption, Exemptions};
use maestro::config_store::{EtcdOptions, EtcdStore, layout};
use maestro::simulation::testbed::{Process, TIMEOUT, eventually};
use maestro::util::Name;
use serde_json::json;
use tempfile::TempDir;
use tokio::runtime::Handle;
use tokio::task::block_in_place;

use super::manager::Manager;
use super::network::Host;
use super::{instance, start_with_log};
use crate::harness::world::World;
use crate::sandbox::run;

const PREFIX: &str = "site";
const ENDPOINT: &str = "127.0.0.1:2379";
pub(super) const CLUSTER_OPTIONS: [&str; 4] = ["--cluster", "etcd.yaml", "--prefix", PREFIX];

pub(super) struct Etcd {
    _process: Process,
    _data: TempDir,
    pub(super) host: Host,
    /// No instance reaches etcd. As in the worlds, the operator's changes still succeed.
    pub(super) is_down: bool,
    maestro_ctrl: PathBuf,
    manager: Manager,
    cluster: Arc<Cluster>,
    exemptions: Exemptions,
}

impl Etcd {
    pub(super) fn start(host: Host, programs: &Path, manager: &Manager, instances: &[String]) -> Etcd {
        let mut file = json!({ "members": [{ "host": "etcd", "port": 2379 }] });
        if instances.len() > 1 {
            file["maestro_members"] =
                instances.iter().map(|name| json!({ "host": name, "port": instance::PORT })).collect();
        }
        std::fs::write("etcd.yaml", file.to_string()).unwrap();
        let data = tempfile::tempdir().unwrap();
        let mut command = Command::new("etcd");
        command.args(["--listen-client-urls=http://0.0.0.0:2379", "--advertise-client-urls=http://etcd:2379"]);
        command.arg("--data-dir").arg(data.path().join("etcd"));
        let process = start_with_log(&host, command, "etcd");
        host.run(eventually("etcd is ready", TIMEOUT, async || {
            let mut client =
                Client::connect([ENDPOINT], Some(ConnectOptions::new().with_timeout(TIMEOUT))).await.ok()?;
            client.get("/", None).await.ok()
        }));
        Etcd {
            _process: process,
            _data: data,
            host,
            is_down: false,
            maestro_ctrl: programs.join("maestro_ctrl"),
            manager: manager.clone(),
            cluster: Arc::default(),
            exemptions: Exemptions::default(),
        }
    }

    /// Stores the configuration, the drains and the pauses of the world.
    pub(super) fn follow(&mut self, world: &World) {
        if !Arc::ptr_eq(&self.cluster, &world.cluster) {
            self.cluster = Arc::clone(&world.cluster);
            let keys = layout::write(&self.manager.cluster(world));
            self.host.run(async move {
                let options = EtcdOptions { endpoints: vec![ENDPOINT.to_owned()], ..EtcdOptions::default() };
                let store = EtcdStore::new(&options).unwrap();
                // The compiler cannot prove that this future is `Send`.
                block_in_place(|| Handle::current().block_on(store.save(PREFIX, &keys, |_| {}))).unwrap();
            });
        }
        let (old, new) = (&self.exemptions, &world.exemptions);
        self.ctrl_each(&["drain", "--force"], &new.drained, &old.drained);
        self.ctrl_each(&["undrain"], &old.drained, &new.drained);
        self.ctrl_each(&["pause"], &new.paused, &old.paused);
        self.ctrl_each(&["resume"], &old.paused, &new.paused);
        self.exemptions = new.clone();
    }

    fn ctrl_each(&self, words: &[&str], daemons: &BTreeMap<Name, Exemption>, except: &BTreeMap<Name, Exemption>) {
        daemons.keys().filter(|daemon| !except.contains_key(*daemon)).for_each(|daemon| self.ctrl(words, daemon));
    }

    pub(super) fn ctrl(&self, words: &[&str], daemon: &Name) {
        let mut command = Command::new("timeout");
        command.arg(TIMEOUT.as_secs().to_string()).arg(&self.maestro_ctrl);
        command.args(words).arg(daemon.as_str()).args(CLUSTER_OPTIONS);
        self.host.run(async move { run(&mut command, "") });
    }
}
