//! The paths of the port, and the answer at each.

use std::convert::Infallible;
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Bytes;
use axum::extract::{Query, RawQuery, State};
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::middleware::{from_fn_with_state, map_response};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use prometheus_client::encoding::prometheus_text::CONTENT_TYPE;
use serde::{Deserialize, Serialize};
use tokio::sync::{Mutex, mpsc};
use tokio::task::spawn_blocking;

use super::fresh::Fresh;
use super::host::Hosts;
use super::other_instances::{OWN, all_groups, joined};
use super::question::{ControlLoop, Overview, Question, Unanswered};
use super::{CLUSTER, ConfigSource, Identity, Metrics, WAITING, host, page, with_names};
use crate::cluster::{Cluster, Relations, UnknownNames};
use crate::facts::{Asked, Code, Facts};
use crate::status::text::overview;
use crate::status::{Only, Status, alike, stories};

/// The answer to any other question.
const PATHS: &str = "maestro serves only GET requests for these paths: / /livez /readyz /metrics /status /nodes?name=NAME \
                     /story?name=NAME /events?since_s=3600&name=NAME&code=CODE /placement /identity\n";

struct Sources {
    config: ConfigSource,
    control_loop: ControlLoop,
    metrics: Metrics,
    facts: Facts,
    /// The status as this instance knows it, in JSON.
    own: Fresh<Bytes>,
    /// The status as all instances know it together.
    joined: Fresh<Arc<Status>>,
    written: Fresh<Bytes>,
    /// The event log with what other instances have noted.
    renewed: Fresh<()>,
    /// Held by the search that is going on.
    searching: Arc<Mutex<RelationsCache>>,
}

/// The relations of the most recent configuration. Computing them costs more than answering a request for a few names.
#[derive(Default)]
struct RelationsCache(Option<(Arc<Cluster>, Relations)>);

impl RelationsCache {
    fn of(&mut self, cluster: &Arc<Cluster>) -> &Relations {
        self.0.take_if(|(cached, _)| !Arc::ptr_eq(cached, cluster));
        &self.0.get_or_insert_with(|| (Arc::clone(cluster), Relations::of(cluster))).1
    }
}

type Shared = State<Arc<Sources>>;

/// The answers of the maestro that is asked at these addresses, and whose control loop takes the `questions`.
pub(super) fn router(
    addresses: &[&str],
    config: ConfigSource,
    questions: mpsc::Sender<Question>,
    metrics: Metrics,
    facts: Facts,
) -> Router {
    let sources = Sources {
        config,
        control_loop: ControlLoop::new(questions),
        metrics,
        facts,
        own: Fresh::default(),
        joined: Fresh::default(),
        written: Fresh::default(),
        renewed: Fresh::default(),
        searching: Arc::default(),
    };
    Router::new()
        .route("/", get(front))
        .route("/livez", get(live))
        .route("/readyz", get(ready))
        .route("/metrics", get(metrics_written))
        .route("/status", get(status))
        .route("/nodes", get(nodes))
        .route("/story", get(story))
        .route("/events", get(events))
        .route("/placement", get(placement))
        .route("/identity", get(identity))
        .merge(page::files())
        .fallback(|| async { (StatusCode::NOT_FOUND, PATHS) })
        .method_not_allowed_fallback(|| async { (StatusCode::METHOD_NOT_ALLOWED, PATHS) })
        .layer(from_fn_with_state(Arc::new(Hosts::of(addresses)), host::refuse_foreign))
        .layer(map_response(page::protect))
        .with_state(Arc::new(sources))
}

impl IntoResponse for Unanswered {
    fn into_response(self) -> Response {
        refusal(StatusCode::SERVICE_UNAVAILABLE, &self)
    }
}

/// Whether the control loop answers.
async fn live(State(sources): Shared) -> Result<&'static str, Unanswered> {
    sources.control_loop.is_alive().await.map(|()| "maestro is running\n")
}

/// Whether this instance does its part.
async fn ready(State(sources): Shared) -> Result<Response, Unanswered> {
    Ok(match &sources.control_loop.overview().await?.unready {
        None => "maestro is ready\n".into_response(),
        Some(reason) => refusal(StatusCode::SERVICE_UNAVAILABLE, reason),
    })
}

/// The page for a browser; some lines of text for clients that do not accept HTML, such as curl.
async fn front(State(sources): Shared, headers: HeaderMap) -> Result<Response, Unanswered> {
    let accepted = headers.get(header::ACCEPT).and_then(|accepted| accepted.to_str().ok());
    if accepted.is_some_and(|accepted| accepted.contains("text/html")) {
        return Ok(page::page());
    }
    let (_, status) = sources.all().await?;
    let text = spawn_blocking(move || overview(&status, None, status.verdict(0))).await.map_err(|_| Unanswered)?;
    Ok(text.into_response())
}

async fn metrics_written(State(sources): Shared) -> Result<Response, Unanswered> {
    let (overview, status) = sources.all().await?;
    let text = sources.metrics.written(&overview, &status.assessment.matters);
    Ok(([(header::CONTENT_TYPE, CONTENT_TYPE)], text).into_response())
}

/// The status as all instances know it; with `?own`, as this one does.
async fn status(State(sources): Shared, RawQuery(query): RawQuery) -> Result<Response, Unanswered> {
    let overview = sources.control_loop.overview().await?;
    let written = if query.as_deref() == Some(OWN) {
        sources.own.get(json(Arc::clone(&overview), |overview| &overview.status)).await
    } else {
        let all = async { json(sources.all().await?.1, |status| &**status).await };
        sources.written.get(all).await
    };
    Ok(told(&overview, written?))
}

#[derive(Deserialize)]
struct Wanted {
    name: Option<String>,
    #[serde(default)]
    down: bool,
    #[serde(default)]
    late: bool,
    #[serde(default)]
    drained: bool,
    /// At a glance: only who is alike.
    #[serde(default)]
    alike: bool,
}

/// The samplers with how each is; with a name, those daemons.
async fn nodes(State(sources): Shared, Query(wanted): Query<Wanted>) -> Result<Response, Unanswered> {
    let (overview, status) = sources.all().await?;
    let cluster = Arc::clone(&overview.cluster);
    let Wanted { name, down, late, drained, alike: is_glance } = wanted;
    let name = spelled(name, &cluster).await;
    let listing = move |relations: &mut RelationsCache| {
        let mut nodes = crate::status::nodes(&cluster, relations.of(&cluster), &status, name.as_deref())?;
        nodes.retain(|node| Only { down, late, drained }.has(node));
        Ok::<_, UnknownNames>(if is_glance { (Vec::new(), alike(&nodes)) } else { (nodes, Vec::new()) })
    };
    match sources.search(listing).await? {
        Ok((_, alike)) if is_glance => found(&overview, Ok::<_, String>(alike), StatusCode::NOT_FOUND).await,
        nodes => found(&overview, nodes.map(|(nodes, _)| nodes), StatusCode::NOT_FOUND).await,
    }
}

/// The names that were asked for, if any, as the cluster may know them.
async fn spelled(names: Option<String>, cluster: &Cluster) -> Option<String> {
    match names {
        Some(names) => Some(with_names(names, cluster).await),
        None => None,
    }
}

#[derive(Deserialize)]
struct Named {
    name: String,
}

async fn story(State(sources): Shared, Query(named): Query<Named>) -> Result<Response, Unanswered> {
    let (overview, status) = sources.all().await?;
    let cluster = Arc::clone(&overview.cluster);
    let name = with_names(named.name, &cluster).await;
    let telling = move |relations: &mut RelationsCache| stories(&cluster, relations.of(&cluster), &status, &name);
    found(&overview, sources.search(telling).await?, StatusCode::NOT_FOUND).await
}

#[derive(Deserialize)]
struct Since {
    since_s: Option<u64>,
    name: Option<String>,
    /// Comma-separated.
    code: Option<String>,
}

async fn events(State(sources): Shared, Query(query): Query<Since>) -> Result<Response, Unanswered> {
    let Since { since_s, name, code } = query;
    let codes: Vec<Code> = match code.iter().flat_map(|list| list.split(',')).map(Code::lookup).collect() {
        Ok(codes) => codes,
        Err(reason) => return Ok(refusal(StatusCode::BAD_REQUEST, &reason)),
    };
    let overview = sources.control_loop.overview().await?;
    if !overview.others.is_empty() {
        let renewing = async {
            sources.facts.renew().await;
            Ok::<_, Infallible>(())
        };
        let Ok(()) = sources.renewed.get(renewing).await;
    }
    let since = since_s.map_or(Duration::MAX, Duration::from_secs);
    let (facts, cluster) = (sources.facts.clone(), Arc::clone(&overview.cluster));
    let name = spelled(name, &cluster).await;
    let telling = move |_: &mut RelationsCache| {
        let asked = name.map(|name| Asked::of(&cluster, &[name])).transpose()?;
        let mut events = facts.since(since, asked.as_ref());
        events.retain(|event| event.matches_codes(&codes));
        Ok::<_, UnknownNames>(events)
    };
    found(&overview, sources.search(telling).await?, StatusCode::NOT_FOUND).await
}

impl Sources {
    /// The overview of this instance, and the status as all instances know it together.
    async fn all(&self) -> Result<(Arc<Overview>, Arc<Status>), Unanswered> {
        let overview = self.control_loop.overview().await?;
        let status = self.joined.get(joined(Arc::clone(&overview))).await?;
        Ok((overview, status))
    }

    /// Looks for names beside the control loop, which may take a while. There is one search at a time, so that many clients
    /// cost no more than one.
    async fn search<T: Send + 'static>(
        &self,
        search: impl FnOnce(&mut RelationsCache) -> T + Send + 'static,
    ) -> Result<T, Unanswered> {
        let mut turn = Arc::clone(&self.searching).lock_owned().await;
        // The search keeps the lock until it ends, even if the client has gone.
        let searching = spawn_blocking(move || search(&mut turn));
        searching.await.map_err(|_| Unanswered)
    }
}

/// The situation of each group of the cluster, for `maestro_ctrl plan` and `maestro_ctrl undrain --wait`. With `?own`,
/// only the groups that this instance plans.
async fn placement(State(sources): Shared, RawQuery(query): RawQuery) -> Result<Response, Unanswered> {
    let overview = sources.control_loop.overview().await?;
    let own = sources.control_loop.placement().await?;
    let groups = if query.as_deref() == Some(OWN) { Ok(own) } else { all_groups(&overview, own).await };
    found(&overview, groups, StatusCode::SERVICE_UNAVAILABLE).await
}

/// Answered also by an instance that is waiting to take over, because it reads the same store as the active one.
async fn identity(State(sources): Shared) -> Result<Response, Unanswered> {
    let overview = sources.control_loop.overview().await?;
    let own = move || Identity::own(overview.status.cluster.clone(), overview.me.to_string(), &sources.config);
    let identity = spawn_blocking(own).await.map_err(|_| Unanswered)?;
    Ok(([(header::CONTENT_TYPE, "application/json")], json(identity, |identity| identity).await?).into_response())
}

/// JSON, written by a thread that may take its time: the names of 30 000 daemons are to be folded.
async fn json<T, V>(value: T, part: fn(&T) -> &V) -> Result<Bytes, Unanswered>
where
    T: Send + 'static,
    V: Serialize + 'static,
{
    let written = spawn_blocking(move || serde_json::to_vec(part(&value)).unwrap_or_default());
    written.await.map(Bytes::from).map_err(|_| Unanswered)
}

/// What was looked for, in JSON; with another `status`, why it cannot be told.
async fn found<T: Serialize + Send + 'static>(
    overview: &Overview,
    found: Result<T, impl Display + Send>,
    status: StatusCode,
) -> Result<Response, Unanswered> {
    Ok(match found {
        Ok(value) => told(overview, json(value, |value| value).await?),
        Err(reason) => refusal(status, &reason),
    })
}

fn refusal(status: StatusCode, reason: &impl Display) -> Response {
    (status, format!("{reason}\n")).into_response()
}

/// An answer in JSON, which says which cluster it is about.
fn told(overview: &Overview, json: Bytes) -> Response {
    let mut answer = ([(header::CONTENT_TYPE, "application/json")], json).into_response();
    if let Ok(cluster) = HeaderValue::from_str(&overview.status.cluster) {
        answer.headers_mut().insert(CLUSTER, cluster);
    }
    if overview.is_waiting {
        answer.headers_mut().insert(WAITING, HeaderValue::from_static("yes"));
    }
    answer
}
