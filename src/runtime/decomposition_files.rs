//! Reads the decomposition files that exist on maestro's own host ([`crate::ldmsd::decomposition`]).

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Notify, watch};
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use crate::config::model::Cluster;
use crate::ldmsd::decomposition::{Decomposition, Decompositions};
use crate::util::HasVariable;
use crate::util::input::{SizeLimit, read_text};

const POLL_INTERVAL: Duration = Duration::from_secs(10);

/// Publishes the files of the current configuration whenever they change, and after each of the `requests`. Returns
/// when the sender of `clusters` is dropped.
pub(super) async fn watch_files(
    mut clusters: watch::Receiver<Arc<Cluster>>,
    requests: Arc<Notify>,
    found: watch::Sender<Decompositions>,
) {
    let mut is_requested = false;
    loop {
        let paths = paths(&clusters.borrow_and_update());
        // A file system may hang.
        let reading = spawn_blocking(move || paths.into_iter().filter_map(read).collect::<Decompositions>());
        if let Ok(decompositions) = reading.await
            && (is_requested || *found.borrow() != decompositions)
        {
            found.send_replace(decompositions);
        }
        is_requested = tokio::select! {
            () = requests.notified() => true,
            () = sleep(POLL_INTERVAL) => false,
            changed = clusters.changed() => if changed.is_ok() { false } else { return },
        };
    }
}

/// Returns the paths of all decompositions, except those that only ldmsd can resolve.
fn paths(cluster: &Cluster) -> BTreeSet<String> {
    let mut paths = BTreeSet::new();
    for group in cluster.groups.values() {
        for path in group.stores.values().filter_map(|policy| policy.decomposition.as_ref()) {
            let aggregators = group.aggregators.iter().filter_map(|name| cluster.daemons.get(name));
            paths.extend(aggregators.map(|daemon| daemon.expand(path)));
        }
    }
    paths.retain(|path| path.starts_with('/') && !path.has_variable());
    paths
}

fn read(path: String) -> Option<(String, Decomposition)> {
    let file = Some(Path::new(&path)).filter(|path| path.is_file())?;
    let decomposition = Decomposition::parse(&read_text(file, SizeLimit::SETTINGS).ok()?);
    Some((path, decomposition))
}
