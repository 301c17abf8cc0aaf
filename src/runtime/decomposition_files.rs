//! Reads the decomposition files that exist on maestro's own host, because only the development branch of LDMS shows
//! that a decomposition produces no rows.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use serde::Deserialize;
use serde::de::IgnoredAny;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use crate::config::model::Cluster;
use crate::controller::Decompositions;
use crate::ldmsd::status::short_digest;
use crate::util::input::{SizeLimit, read_text};

const POLL_INTERVAL: Duration = Duration::from_secs(10);

/// The keys of a decomposition that select metric sets.
#[derive(Deserialize)]
struct Selection {
    #[serde(rename = "type")]
    kind: String,
    digest: BTreeMap<String, IgnoredAny>,
    matches: Option<IgnoredAny>,
    default: Option<IgnoredAny>,
}

/// Publishes what the files of the current configuration select, whenever that changes. Returns when the sender of
/// `clusters` is dropped.
pub(super) async fn watch_files(mut clusters: watch::Receiver<Arc<Cluster>>, found: watch::Sender<Decompositions>) {
    loop {
        let paths = paths(&clusters.borrow_and_update());
        // A file system may hang.
        let reading = spawn_blocking(move || paths.into_iter().filter_map(read).collect::<Decompositions>());
        if let Ok(decompositions) = reading.await
            && *found.borrow() != decompositions
        {
            found.send_replace(decompositions);
        }
        if let Ok(Err(_)) = timeout(POLL_INTERVAL, clusters.changed()).await {
            return;
        }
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
    paths.retain(|path| path.starts_with('/') && !path.contains("${"));
    paths
}

fn read(path: String) -> Option<(String, BTreeSet<u64>)> {
    let file = Some(Path::new(&path)).filter(|path| path.is_file())?;
    let digests = listed_digests(&read_text(file, SizeLimit::SETTINGS).ok()?)?;
    Some((path, digests))
}

/// Returns the digests of a `flex` decomposition, or `None` if it may also apply to metric sets with other digests.
fn listed_digests(json: &str) -> Option<BTreeSet<u64>> {
    let Selection { kind, digest, matches, default } = serde_json::from_str(json).ok()?;
    if kind != "flex" || matches.is_some() || default.is_some() {
        return None;
    }
    // The wildcard `*` is not a digest.
    digest.keys().map(|digest| short_digest(digest)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_decomposition_without_a_fallback_has_a_list_of_digests() {
        let flex = |more: &str| format!(r#"{{ "type": "flex", "digest": {{ "00000000000000fFAB": "all"{more} }}"#);
        assert_eq!(listed_digests(&flex("}")), Some([255].into()));
        for more in [r#", "*": "all" }"#, r#"}, "default": "all""#, r#"}, "matches": []"#] {
            assert_eq!(listed_digests(&flex(more)), None, "{more}");
        }
        assert_eq!(listed_digests(r#"{ "type": "as_is" }"#), None);
    }
}
