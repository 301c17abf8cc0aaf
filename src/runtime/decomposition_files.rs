//! Reads the decomposition files that exist on maestro's own host, because only the development branch of LDMS shows
//! that a decomposition produces no rows.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use crate::config::model::Cluster;
use crate::controller::{Decomposition, Decompositions};
use crate::ldmsd::status::short_digest;
use crate::util::HasVariable;
use crate::util::input::{SizeLimit, read_text};

const POLL_INTERVAL: Duration = Duration::from_secs(10);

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
    paths.retain(|path| path.starts_with('/') && !path.has_variable());
    paths
}

fn read(path: String) -> Option<(String, Decomposition)> {
    let file = Some(Path::new(&path)).filter(|path| path.is_file())?;
    let decomposition = parse(&serde_json::from_str(&read_text(file, SizeLimit::SETTINGS).ok()?).ok()?)?;
    Some((path, decomposition))
}

/// Returns `None` for a decomposition that has rows for every metric set, as far as maestro can tell.
fn parse(file: &Value) -> Option<Decomposition> {
    match file["type"].as_str()? {
        "static" => Some(Decomposition::Static(needed_metrics(file).collect())),
        "flex" => {
            let rules = file["digest"].as_object()?;
            let needed_by = |rule: &Value| {
                let names =
                    rule.as_array().map_or(std::slice::from_ref(rule), Vec::as_slice).iter().filter_map(Value::as_str);
                names.flat_map(|name| needed_metrics(&file["decomposition"][name])).collect()
            };
            let needs =
                rules.iter().filter_map(|(digest, rule)| Some((short_digest(digest)?, needed_by(rule)))).collect();
            let has_fallback = rules.contains_key("*") || file.get("matches").or(file.get("default")).is_some();
            Some(Decomposition::ByDigest { needs, has_fallback })
        }
        _ => None,
    }
}

/// Returns the metrics of the columns that have no `fill`. For a member of a record, that is its list.
fn needed_metrics(decomposition: &Value) -> impl Iterator<Item = String> {
    let rows = decomposition["rows"].as_array().into_iter().flatten();
    let columns = rows.filter_map(|row| row["cols"].as_array()).flatten().filter(|column| column.get("fill").is_none());
    let sources = columns.filter_map(|column| column["src"].as_str()?.split('[').next());
    let is_built_in =
        |source: &str| ["timestamp", "producer", "instance"].contains(&source) || source.starts_with("M_");
    sources.filter(move |source| !is_built_in(source)).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn columns_without_a_fill_are_needed_also_inside_a_flex_decomposition() {
        let columns = json!([{ "src": "timestamp" }, { "src": "devices[name]" }, { "src": "New", "fill": 0 }]);
        let rows = json!({ "type": "static", "rows": [{ "cols": columns }] });
        let needed = BTreeSet::from(["devices".to_owned()]);
        assert_eq!(parse(&rows), Some(Decomposition::Static(needed.clone())));

        let flex =
            json!({ "type": "flex", "decomposition": { "net": rows }, "digest": { "00000000000000fFAB": "net" } });
        assert_eq!(parse(&flex), Some(Decomposition::ByDigest { needs: [(255, needed)].into(), has_fallback: false }));
        assert_eq!(parse(&json!({ "type": "as_is" })), None);
    }

    #[test]
    fn wildcard_default_and_matches_are_fallbacks() {
        for (key, value) in [("digest", json!({ "*": "all" })), ("default", json!("all")), ("matches", json!([]))] {
            let mut flex = json!({ "type": "flex", "digest": {} });
            flex[key] = value;
            assert!(matches!(parse(&flex), Some(Decomposition::ByDigest { has_fallback: true, .. })), "{key}");
        }
    }
}
