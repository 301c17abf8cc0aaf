//! Queries the other maestro instances over HTTP, and merges their responses into a view of the whole cluster.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::http::{HeaderMap, HeaderValue};
use itertools::Itertools;
use serde::de::DeserializeOwned;
use tokio::task::{JoinSet, spawn_blocking};

use super::cache::Freshness;
use super::control_loop::{ControlLoopUnavailable, Overview};
use super::{FRESH_HEADER, client};
use crate::placement::PlacementInput;
use crate::report::completeness::Pages;
use crate::report::status::{PeerStatus, Status};
use crate::util::Name;

/// The query string that requests only an instance's own data. It keeps instances from querying each other in a loop.
pub(super) const OWN_DATA_QUERY: &str = "own";

/// The timeout of a query to another instance.
const QUERY_TIMEOUT: Duration = Duration::from_secs(3);

/// Returns the status of the cluster, merged from this instance and the others.
pub(crate) async fn merged_status(
    overview: Arc<Overview>,
    freshness: Freshness,
) -> Result<Arc<Status>, ControlLoopUnavailable> {
    let responses = query_all(&overview, "/status", freshness).await;
    let responses = responses.into_iter().map(|(maestro, status)| PeerStatus { maestro, status }).collect();
    // With 30,000 daemons, merging is slow.
    let merging = spawn_blocking(move || {
        let gaps = overview.status.gaps.merged_with(&overview.gaps_of_absent);
        Arc::new(Status { gaps, ..overview.status.clone() }.join(responses, &overview.cluster))
    });
    merging.await.map_err(|_| ControlLoopUnavailable)
}

/// Returns the placement input of every group: the `own` groups of this instance, plus those of the other instances.
///
/// # Errors
/// Fails if no responding instance plans some of the groups. The message names these groups and the causes.
pub(super) async fn merged_placement_inputs(
    overview: &Overview,
    own: BTreeMap<Name, PlacementInput>,
) -> Result<BTreeMap<Name, PlacementInput>, String> {
    let mut groups = own;
    let mut reasons = Vec::new();
    for (maestro, response) in
        query_all::<BTreeMap<Name, PlacementInput>>(overview, "/placement", Freshness::Cached).await
    {
        match response {
            Ok(others) => groups.extend(others),
            Err(reason) => reasons.push(format!("; {maestro}: {reason}")),
        }
    }
    let missing: Vec<&Name> = overview.cluster.groups.keys().filter(|name| !groups.contains_key(*name)).collect();
    if missing.is_empty() {
        return Ok(groups);
    }
    let missing = missing.into_iter().join(" and ");
    Err(format!("no responding maestro instance manages {missing}{}. Check `maestro_ctrl status`", reasons.concat()))
}

/// Returns the pages of the record of gaps that the other instances may not have stored yet, as far as they respond.
pub(super) async fn unstored_pages(overview: &Overview) -> impl Iterator<Item = Pages> + use<> {
    query_all(overview, "/report", Freshness::Cached).await.into_iter().filter_map(|(_, pages)| pages.ok())
}

/// Queries all other instances concurrently for their own data.
async fn query_all<T: DeserializeOwned + Send + 'static>(
    overview: &Overview,
    path: &str,
    freshness: Freshness,
) -> Vec<(Name, Result<T, String>)> {
    let mut headers = HeaderMap::new();
    if freshness != Freshness::Cached {
        headers.insert(FRESH_HEADER, HeaderValue::from_static("yes"));
    }
    let mut queries = JoinSet::new();
    for (maestro, address) in overview.others.iter().cloned() {
        let cluster = overview.status.cluster.clone();
        let path = format!("{path}?{OWN_DATA_QUERY}");
        let headers = headers.clone();
        queries.spawn(async move {
            let response = match address {
                Some(address) => {
                    client::get_json_with_headers(&address, &path, &headers, Some(&cluster), QUERY_TIMEOUT).await
                }
                None => {
                    return (
                        maestro,
                        Err("other instances cannot query this instance; check its --listen option".to_owned()),
                    );
                }
            };
            (maestro, response.map_err(|error| error.to_string()))
        });
    }
    queries.join_all().await
}
