//! The HTTP routes and their handlers. The handlers get their data from the control loop and from the other instances.

use std::borrow::Cow;
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Bytes;
use axum::extract::{Query, RawQuery, Request, State};
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::middleware::{Next, from_fn_with_state, map_response};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use prometheus_client::encoding::prometheus_text::CONTENT_TYPE;
use serde::{Deserialize, Serialize};
use tokio::sync::{Mutex, mpsc};
use tokio::task::spawn_blocking;
use tokio::time::Instant;

use super::cache::{Freshness, TtlCache};
use super::control_loop::{ControlLoop, ControlLoopUnavailable, ControlQuery, Overview};
use super::host::AllowedHosts;
use super::other_instances::{OWN_DATA_QUERY, merged_placement_inputs, merged_status};
use super::reports::Reports;
use super::{
    CLUSTER_HEADER, ConfigSource, FRESH_HEADER, Identity, Metrics, WAITING_HEADER, host, page, relay, resolve_addresses,
};
use crate::config::model::{Cluster, Relations, UnknownNames, search_daemons};
use crate::config_store::GapRecord;
use crate::report::completeness::{DEFAULT_PERIOD, Index};
use crate::report::status::text::overview;
use crate::report::status::{DaemonSummary, NodeFilter, Status, alike, daemon_details};
use crate::report::{Code, EventFilter, EventRecorder, select};

/// The response to an unknown path or an unsupported method.
const USAGE: &str = "maestro serves only GET requests for these paths: / /livez /readyz /metrics /status /nodes?name=NAME \
                     /story?name=NAME /events?since_s=3600&name=NAME&code=CODE \
                     /report?since_s=86400&until_s=0&name=NAME /timeline?since_s=86400 /placement /identity\n";

/// The data sources and caches that all handlers share.
struct Sources {
    config: ConfigSource,
    control_loop: ControlLoop,
    metrics: Metrics,
    recorder: EventRecorder,
    reports: Reports,
    /// The status of this instance alone, as JSON.
    own_json: TtlCache<Bytes>,
    /// The status merged from all instances.
    merged: TtlCache<Arc<Status>>,
    /// The merged status, as JSON.
    merged_json: TtlCache<Bytes>,
    /// Limits how often the events of other instances are loaded into the event log.
    events_refresh: TtlCache<()>,
    /// Locked while [`Sources::search`] runs, so that only one search for names runs at a time.
    relations: Arc<Mutex<RelationsCache>>,
}

/// The [`Relations`] between the daemons and groups of the most recent configuration. Computing them costs more than
/// answering a request for a few names.
#[derive(Default)]
struct RelationsCache(Option<(Arc<Cluster>, Relations)>);

impl RelationsCache {
    fn of(&mut self, cluster: &Arc<Cluster>) -> &Relations {
        self.0.take_if(|(cached, _)| !Arc::ptr_eq(cached, cluster));
        &self.0.get_or_insert_with(|| (Arc::clone(cluster), Relations::of(cluster))).1
    }
}

type Shared = State<Arc<Sources>>;

/// Builds the router. The `hosts` are accepted as `Host` headers. `queries` leads to the control loop.
pub(super) fn router(
    hosts: &[String],
    config: ConfigSource,
    queries: mpsc::Sender<ControlQuery>,
    metrics: Metrics,
    recorder: EventRecorder,
    gap_record: Arc<GapRecord>,
) -> Router {
    let sources = Arc::new(Sources {
        config,
        control_loop: ControlLoop::new(queries),
        metrics,
        recorder,
        reports: Reports::new(gap_record),
        own_json: TtlCache::default(),
        merged: TtlCache::default(),
        merged_json: TtlCache::default(),
        events_refresh: TtlCache::default(),
        relations: Arc::default(),
    });
    Router::new()
        .route("/status", get(status))
        .route("/nodes", get(nodes))
        .route("/story", get(story))
        .route("/events", get(events))
        .route("/report", get(report))
        .route("/timeline", get(timeline))
        .route("/placement", get(placement))
        .route_layer(from_fn_with_state(Arc::clone(&sources), relay_if_spare))
        .route("/", get(index))
        .route("/livez", get(live))
        .route("/readyz", get(ready))
        .route("/metrics", get(serve_metrics))
        .route("/identity", get(identity))
        .merge(page::files())
        .fallback(|| async { (StatusCode::NOT_FOUND, USAGE) })
        .method_not_allowed_fallback(|| async { (StatusCode::METHOD_NOT_ALLOWED, USAGE) })
        .layer(from_fn_with_state(Arc::new(AllowedHosts::of(hosts)), host::reject_foreign_requests))
        .layer(map_response(page::add_security_headers))
        .with_state(sources)
}

impl IntoResponse for ControlLoopUnavailable {
    fn into_response(self) -> Response {
        error_response(StatusCode::SERVICE_UNAVAILABLE, &self)
    }
}

async fn relay_if_spare(
    State(sources): Shared,
    request: Request,
    next: Next,
) -> Result<Response, ControlLoopUnavailable> {
    let overview = sources.control_loop.overview().await?;
    let path = request.uri().path_and_query().map_or("/", |path| path.as_str());
    Ok(match relay::response(&overview, path, request.headers()).await {
        Some(response) => response,
        None => next.run(request).await,
    })
}

/// Reports whether the control loop responds.
async fn live(State(sources): Shared) -> Result<&'static str, ControlLoopUnavailable> {
    sources.control_loop.ping().await.map(|()| "maestro is running\n")
}

/// Reports whether this instance is ready.
async fn ready(State(sources): Shared) -> Result<Response, ControlLoopUnavailable> {
    Ok(match &sources.control_loop.overview().await?.unready {
        None => "maestro is ready\n".into_response(),
        Some(reason) => error_response(StatusCode::SERVICE_UNAVAILABLE, reason),
    })
}

/// Serves the web UI, or a text summary to clients that do not accept HTML, such as curl.
async fn index(State(sources): Shared, headers: HeaderMap) -> Result<Response, ControlLoopUnavailable> {
    let accepted = headers.get(header::ACCEPT).and_then(|accepted| accepted.to_str().ok());
    if accepted.is_some_and(|accepted| accepted.contains("text/html")) {
        return Ok(page::page());
    }
    let (_, status) = sources.relayed_status().await?;
    if status.is_spare {
        return Ok(format!("{}: {}\n", status.words.verdict, status.words.sentence).into_response());
    }
    let text =
        spawn_blocking(move || overview(&status, None, status.verdict(0))).await.map_err(|_| ControlLoopUnavailable)?;
    Ok(text.into_response())
}

async fn serve_metrics(State(sources): Shared) -> Result<Response, ControlLoopUnavailable> {
    let (overview, status) = sources.relayed_status().await?;
    let text = sources.metrics.render(&overview, &status);
    Ok(([(header::CONTENT_TYPE, CONTENT_TYPE)], text).into_response())
}

/// Ignores other parameters, which an instance of the next release may add.
fn has_flag(query: Option<&str>, flag: &str) -> bool {
    query.is_some_and(|query| query.split('&').any(|parameter| parameter == flag))
}

/// Serves the status merged from all instances. With `?own`, serves the status of this instance alone. With `?fresh`,
/// the status is from after the request.
async fn status(
    State(sources): Shared,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Result<Response, ControlLoopUnavailable> {
    let is_fresh = has_flag(query.as_deref(), "fresh") || headers.contains_key(FRESH_HEADER);
    // A cache entry counts from the start of its computation, so each cache that it uses gets that later time.
    let freshness = || if is_fresh { Freshness::Since(Instant::now()) } else { Freshness::Cached };
    let overview = sources.control_loop.overview().await?;
    let body = if has_flag(query.as_deref(), OWN_DATA_QUERY) {
        let own = async { json(sources.control_loop.overview_with(freshness()).await?, |own| &own.status).await };
        sources.own_json.get_with(freshness(), own).await
    } else {
        let merged = async { json(sources.cluster_status_with(freshness()).await?.1, |status| &**status).await };
        sources.merged_json.get_with(freshness(), merged).await
    };
    Ok(json_response(&overview, body?))
}

#[derive(Deserialize)]
struct NodesQuery {
    name: Option<String>,
    #[serde(default)]
    down: bool,
    #[serde(default)]
    late: bool,
    #[serde(default)]
    drained: bool,
    /// Requests a summary, which groups the nodes that are in the same state.
    #[serde(default)]
    alike: bool,
}

/// Serves the state of each sampler, or of the daemons that `name` selects.
async fn nodes(State(sources): Shared, Query(query): Query<NodesQuery>) -> Result<Response, ControlLoopUnavailable> {
    let (overview, status) = sources.cluster_status().await?;
    let cluster = cluster_in_effect(&overview, &status);
    let NodesQuery { name, down, late, drained, alike: is_summary } = query;
    let name = resolve_names(name, &cluster).await;
    let listing = move |relations: &mut RelationsCache| {
        let mut nodes = crate::report::status::nodes(&cluster, relations.of(&cluster), &status, name.as_deref())?;
        nodes.retain(|node| NodeFilter { down, late, drained }.has(node));
        Ok::<_, UnknownNames>(if is_summary { (Vec::new(), alike(&nodes)) } else { (nodes, Vec::new()) })
    };
    match sources.search(listing).await? {
        Ok((_, alike)) if is_summary => json_or_error(&overview, Ok::<_, String>(alike), StatusCode::NOT_FOUND).await,
        nodes => json_or_error(&overview, nodes.map(|(nodes, _)| nodes), StatusCode::NOT_FOUND).await,
    }
}

/// Returns the cluster with the advertised producers of all instances.
fn cluster_in_effect(overview: &Overview, status: &Status) -> Arc<Cluster> {
    match status.cluster_in_effect(&overview.cluster) {
        Cow::Borrowed(_) => Arc::clone(&overview.cluster),
        Cow::Owned(cluster) => Arc::new(cluster),
    }
}

/// Replaces IP addresses in the requested names, if any, with host names.
async fn resolve_names(names: Option<String>, cluster: &Cluster) -> Option<String> {
    match names {
        Some(names) => Some(resolve_addresses(names, cluster).await),
        None => None,
    }
}

#[derive(Deserialize)]
struct DaemonDetailQuery {
    name: Option<String>,
    /// Like `name`, but tolerates unknown names, and accepts a part of a name.
    search: Option<String>,
    /// Requests a summary, with the details of only the worst daemons.
    #[serde(default)]
    summary: bool,
}

/// Serves `/story`: the detailed status of the daemons that `name` selects.
async fn story(
    State(sources): Shared,
    Query(query): Query<DaemonDetailQuery>,
) -> Result<Response, ControlLoopUnavailable> {
    let (overview, status) = sources.cluster_status().await?;
    let cluster = cluster_in_effect(&overview, &status);
    let (is_search, is_summary) = (query.name.is_none(), query.summary);
    let Some(name) = resolve_names(query.name.or(query.search), &cluster).await else {
        return Ok(error_response(StatusCode::BAD_REQUEST, &"/story needs name=HOSTLIST"));
    };
    let for_summary = Arc::clone(&status);
    let search = move |relations: &mut RelationsCache| {
        let name = if is_search { search_daemons(&cluster, &name).unwrap_or(name) } else { name };
        daemon_details(&cluster, relations.of(&cluster), &status, &name)
    };
    if is_summary {
        let summary =
            move |relations: &mut RelationsCache| search(relations).map(|all| DaemonSummary::of(all, &for_summary));
        return json_or_error(&overview, sources.search(summary).await?, StatusCode::NOT_FOUND).await;
    }
    json_or_error(&overview, sources.search(search).await?, StatusCode::NOT_FOUND).await
}

#[derive(Deserialize)]
struct EventsQuery {
    since_s: Option<u64>,
    name: Option<String>,
    /// Comma-separated.
    code: Option<String>,
}

async fn events(State(sources): Shared, Query(query): Query<EventsQuery>) -> Result<Response, ControlLoopUnavailable> {
    let EventsQuery { since_s, name, code } = query;
    let codes: Vec<Code> = match code.iter().flat_map(|list| list.split(',')).map(Code::lookup).collect() {
        Ok(codes) => codes,
        Err(reason) => return Ok(error_response(StatusCode::BAD_REQUEST, &reason)),
    };
    let overview = sources.control_loop.overview().await?;
    if !overview.others.is_empty() {
        let refresh = async {
            sources.recorder.refresh_peer_events().await;
            Ok::<_, !>(())
        };
        let Ok(()) = sources.events_refresh.get(refresh).await;
    }
    let since = since_s.map_or(Duration::MAX, Duration::from_secs);
    let recorder = sources.recorder.clone();
    let cluster = match &name {
        Some(_) => cluster_in_effect(&overview, &sources.cluster_status().await?.1),
        None => Arc::clone(&overview.cluster),
    };
    let name = resolve_names(name, &cluster).await;
    let search = move |_: &mut RelationsCache| {
        let mut events = match name {
            Some(name) => {
                // An incident may have begun at any time.
                let record = recorder.since(Duration::MAX);
                let filter = EventFilter::of(&cluster, &[name], &record)?;
                let mut events = select(record, since, Some(&filter));
                events.iter_mut().for_each(|event| event.show_address_of(&filter.names, &cluster));
                events
            }
            None => recorder.since(since),
        };
        events.retain(|event| event.matches_codes(&codes));
        Ok::<_, UnknownNames>(events)
    };
    json_or_error(&overview, sources.search(search).await?, StatusCode::NOT_FOUND).await
}

/// Serves how complete the data of a period is. `name` may be repeated. With `?own`, serves the pages of the record that
/// only this instance may have.
async fn report(
    State(sources): Shared,
    Query(query): Query<Vec<(String, String)>>,
) -> Result<Response, ControlLoopUnavailable> {
    if query.iter().any(|(key, _)| key == OWN_DATA_QUERY) {
        let overview = sources.control_loop.overview().await?;
        return json_or_error(&overview, Ok::<_, String>(sources.reports.own_pages()), StatusCode::OK).await;
    }
    from_record(&sources, query, Index::report).await
}

async fn timeline(
    State(sources): Shared,
    Query(query): Query<Vec<(String, String)>>,
) -> Result<Response, ControlLoopUnavailable> {
    from_record(&sources, query, Index::timeline).await
}

async fn from_record<T: Serialize + Send + 'static>(
    sources: &Sources,
    query: Vec<(String, String)>,
    compute: fn(&Index, &Cluster, &[String]) -> Result<T, UnknownNames>,
) -> Result<Response, ControlLoopUnavailable> {
    let overview = sources.control_loop.overview().await?;
    let (mut since_s, mut until_s, mut hostlists) = (None, 0, Vec::new());
    for (key, value) in query {
        match (key.as_str(), value.parse()) {
            ("name", _) => hostlists.push(resolve_addresses(value, &overview.cluster).await),
            ("since_s", Ok(seconds)) => since_s = Some(seconds),
            ("until_s", Ok(seconds)) => until_s = seconds,
            _ => {
                return Ok(error_response(
                    StatusCode::BAD_REQUEST,
                    &"this route takes name=HOSTLIST, since_s=SECONDS and until_s=SECONDS",
                ));
            }
        }
    }
    let since_s = since_s.unwrap_or(DEFAULT_PERIOD.as_secs().saturating_add(until_s));
    if since_s <= until_s {
        return Ok(error_response(StatusCode::BAD_REQUEST, &"the period must begin before it ends"));
    }
    let cluster = Arc::clone(&overview.cluster);
    match sources.reports.answer(&overview, [since_s, until_s], move |index| compute(index, &cluster, &hostlists)).await
    {
        Ok(answer) => json_or_error(&overview, answer, StatusCode::NOT_FOUND).await,
        Err(error) => {
            Ok(error_response(StatusCode::SERVICE_UNAVAILABLE, &format!("cannot read the record of gaps: {error:#}")))
        }
    }
}

impl Sources {
    /// Returns the overview of this instance, and the status merged from all instances.
    async fn cluster_status(&self) -> Result<(Arc<Overview>, Arc<Status>), ControlLoopUnavailable> {
        self.cluster_status_with(Freshness::Cached).await
    }

    /// Like [`Self::cluster_status`], but a spare returns the status of the working instance if it can.
    async fn relayed_status(&self) -> Result<(Arc<Overview>, Arc<Status>), ControlLoopUnavailable> {
        let (overview, own) = self.cluster_status().await?;
        let status = relay::status(&overview).await.map_or(own, Arc::new);
        Ok((overview, status))
    }

    async fn cluster_status_with(
        &self,
        freshness: Freshness,
    ) -> Result<(Arc<Overview>, Arc<Status>), ControlLoopUnavailable> {
        let overview = self.control_loop.overview_with(freshness).await?;
        // Another caller may have begun to merge an older overview since.
        let freshness = if freshness == Freshness::Cached { freshness } else { Freshness::Since(Instant::now()) };
        let status = self.merged.get_with(freshness, merged_status(Arc::clone(&overview), freshness)).await?;
        Ok((overview, status))
    }

    /// Runs a search for names on a blocking thread, because it can be slow. Only one search runs at a time, so many
    /// clients cause no more load than one.
    async fn search<T: Send + 'static>(
        &self,
        search: impl FnOnce(&mut RelationsCache) -> T + Send + 'static,
    ) -> Result<T, ControlLoopUnavailable> {
        let mut relations = Arc::clone(&self.relations).lock_owned().await;
        // The search holds the lock until it ends, even if the client has disconnected.
        let searching = spawn_blocking(move || search(&mut relations));
        searching.await.map_err(|_| ControlLoopUnavailable)
    }
}

/// Serves the placement input of each group, for `maestro_ctrl plan` and `maestro_ctrl undrain --wait`. With `?own`,
/// serves only the groups that this instance plans.
async fn placement(State(sources): Shared, RawQuery(query): RawQuery) -> Result<Response, ControlLoopUnavailable> {
    let overview = sources.control_loop.overview().await?;
    let own = sources.control_loop.placement().await?;
    let groups = if has_flag(query.as_deref(), OWN_DATA_QUERY) {
        Ok(own)
    } else {
        merged_placement_inputs(&overview, own).await
    };
    json_or_error(&overview, groups, StatusCode::SERVICE_UNAVAILABLE).await
}

/// Serves the [`Identity`]. An instance that is waiting to take over also responds, because it reads the same
/// configuration source as the active one.
async fn identity(State(sources): Shared) -> Result<Response, ControlLoopUnavailable> {
    let overview = sources.control_loop.overview().await?;
    let own = move || Identity::own(overview.status.cluster.clone(), overview.me.to_string(), &sources.config);
    let identity = spawn_blocking(own).await.map_err(|_| ControlLoopUnavailable)?;
    Ok(([(header::CONTENT_TYPE, "application/json")], json(identity, |identity| identity).await?).into_response())
}

/// Serializes a part of `value` on a blocking thread, because compressing 30,000 names into hostlists is slow.
async fn json<T, V>(value: T, part: fn(&T) -> &V) -> Result<Bytes, ControlLoopUnavailable>
where
    T: Send + 'static,
    V: Serialize + 'static,
{
    let serializing = spawn_blocking(move || serde_json::to_vec(part(&value)).unwrap_or_default());
    serializing.await.map(Bytes::from).map_err(|_| ControlLoopUnavailable)
}

/// Responds with the value as JSON, or with the error as text and the given `status`.
async fn json_or_error<T: Serialize + Send + 'static>(
    overview: &Overview,
    result: Result<T, impl Display + Send>,
    status: StatusCode,
) -> Result<Response, ControlLoopUnavailable> {
    Ok(match result {
        Ok(value) => json_response(overview, json(value, |value| value).await?),
        Err(reason) => error_response(status, &reason),
    })
}

fn error_response(status: StatusCode, reason: &impl Display) -> Response {
    (status, format!("{reason}\n")).into_response()
}

/// Builds a JSON response, with headers that name the cluster and show whether this instance is waiting.
fn json_response(overview: &Overview, json: Bytes) -> Response {
    let mut response = ([(header::CONTENT_TYPE, "application/json")], json).into_response();
    if let Ok(cluster) = HeaderValue::from_str(&overview.status.cluster) {
        response.headers_mut().insert(CLUSTER_HEADER, cluster);
    }
    if overview.status.is_spare {
        response.headers_mut().insert(WAITING_HEADER, HeaderValue::from_static("yes"));
    }
    response
}
