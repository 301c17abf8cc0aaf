//! Tests the store against a real etcd.
//!
//! - `saving`, `unfinished_saves`, `history`, `watching`: the cluster configuration.
//! - `state`: maestro's own state, which is stored next to the configuration.
//! - `access`: TLS and authentication.
//! - `instances`: coordination of several maestro instances.

mod access;
mod history;
mod instances;
mod saving;
mod state;
mod unfinished_saves;
mod watching;

use std::io::ErrorKind;
use std::sync::Arc;
use std::time::{Duration, Instant};

use etcd_client::{Client, CompactionOptions, DeleteOptions, GetOptions, PutOptions};
use maestro::config_store::{
    Cause, EtcdOptions, EtcdStore, Lost, Progress, SaveOptions, SaveReport, Snapshot, StoreError, Tree, WatchEvent,
};
use maestro::simulation::testbed::{Etcd, FreePort, Proxy, TIMEOUT, eventually};
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio::time::timeout;

fn store(endpoints: &[String]) -> EtcdStore {
    EtcdStore::new(&EtcdOptions { endpoints: endpoints.to_vec(), ..EtcdOptions::default() }).unwrap()
}

fn store_of(etcd: &Etcd) -> EtcdStore {
    store(&[etcd.endpoint()])
}

fn tree(entries: &[(&str, &str)]) -> Tree {
    entries.iter().map(|(key, text)| ((*key).to_owned(), (*text).to_owned())).collect()
}

/// A cluster of two samplers, the second on the given host.
fn samplers(host: &str) -> Tree {
    tree(&[
        ("daemons/sampler-1/addr", "node-1"),
        ("daemons/sampler-1/endpoints/a/port", "411"),
        ("daemons/sampler-2/addr", host),
        ("daemons/sampler-2/endpoints/a/port", "411"),
        ("plugins/mém info/config", ""),
    ])
}

/// A configuration that takes several times as many transactions as a save has in flight.
fn many(host: &str) -> Tree {
    (0..9000).map(|i| (format!("daemons/{i}/addr"), host.to_owned())).collect()
}

async fn save(store: &EtcdStore, prefix: &str, tree: &Tree) -> SaveReport {
    store.save(prefix, tree, |_| {}).await.unwrap()
}

async fn load(store: &EtcdStore, prefix: &str) -> Snapshot {
    store.load(prefix).await.unwrap().expect("a configuration")
}

async fn mod_revision(client: &mut Client, key: &str) -> i64 {
    client.get(key, None).await.unwrap().kvs()[0].mod_revision()
}

async fn next(events: &mut mpsc::Receiver<WatchEvent>) -> WatchEvent {
    timeout(TIMEOUT, events.recv()).await.expect("an event in time").expect("the watch goes on")
}

async fn next_change(events: &mut mpsc::Receiver<WatchEvent>) -> Snapshot {
    loop {
        if let WatchEvent::Changed { snapshot, .. } = next(events).await {
            return snapshot;
        }
    }
}

/// A progress callback that sends a message for each write transaction of a save.
fn on_write(sender: mpsc::UnboundedSender<()>) -> impl FnMut(Progress) + Send {
    move |progress| {
        if let Progress::Writing { .. } = progress {
            // The receiver may have been dropped.
            let _ = sender.send(());
        }
    }
}

/// Creates the state that `maestro_ctrl` leaves if it crashes while saving `orion`.
async fn save_half(client: &mut Client) {
    client.put("/maestro/orion/unfinished-save", "", None).await.unwrap();
    client.put("/orion/daemons/sampler-2/addr", "node-77", None).await.unwrap();
}

/// Locks `orion` against saves, for a number of seconds.
async fn lock(client: &mut Client, seconds: i64) {
    let lease = client.lease_grant(seconds, None).await.unwrap().id();
    let options = PutOptions::new().with_lease(lease);
    client.put("/maestro/orion/save-lock", "process 4711 on node-9", Some(options)).await.unwrap();
}

async fn compact(client: &mut Client) {
    let now = client.get("/", None).await.unwrap().header().unwrap().revision();
    client.compact(now, Some(CompactionOptions::new().with_physical())).await.unwrap();
}
