//! Lets a spare instance answer with the responses of the working one, so that either address describes the cluster.

use std::time::Duration;

use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use tokio::time::timeout;

use super::{CLUSTER_HEADER, Overview, WAITING_HEADER, client};
use crate::report::status::Status;

/// Marks the request of a spare. It is never passed on again, so two spares cannot ask each other in a loop.
const RELAYED_HEADER: &str = "maestro-relayed";
/// Shorter than the deadline of `maestro_ctrl status`.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Returns the working instance's response to a request; `None` if this instance must answer itself.
pub(super) async fn response(overview: &Overview, path: &str, headers: &HeaderMap) -> Option<Response> {
    let address = overview.working_address.as_ref().filter(|_| !headers.contains_key(RELAYED_HEADER))?;
    let (head, body) = timeout(TIMEOUT, client::get_with_retries(address, path, &relayed())).await.ok()?.ok()?;
    let is_other_cluster = head.headers.get(CLUSTER_HEADER).is_some_and(|name| *name != overview.status.cluster);
    let is_answer = matches!(head.status, StatusCode::OK | StatusCode::BAD_REQUEST | StatusCode::NOT_FOUND);
    if !is_answer || is_other_cluster || head.headers.contains_key(WAITING_HEADER) {
        return None;
    }
    // Whatever listens at that address must not supply a page in the name of this instance.
    let is_json = head.headers.get(header::CONTENT_TYPE).is_some_and(|kind| kind == "application/json");
    let content_type = if is_json { "application/json" } else { "text/plain; charset=utf-8" };
    let mut response = (head.status, [(header::CONTENT_TYPE, content_type)], body).into_response();
    if let Some(cluster) = head.headers.get(CLUSTER_HEADER) {
        response.headers_mut().insert(CLUSTER_HEADER, cluster.clone());
    }
    Some(response)
}

/// Returns the status of the working instance, if this one is a spare and can reach it.
pub(super) async fn status(overview: &Overview) -> Option<Status> {
    let (address, cluster) = (overview.working_address.as_ref()?, &overview.status.cluster);
    client::get_json_with_headers(address, "/status", &relayed(), Some(cluster), TIMEOUT).await.ok()
}

fn relayed() -> HeaderMap {
    let mut headers = HeaderMap::new();
    headers.insert(RELAYED_HEADER, HeaderValue::from_static("yes"));
    headers
}
