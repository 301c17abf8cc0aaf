//! The page for browsers, and what keeps a browser from mischief.
//!
//! The page asks the other paths for all that it shows. Its files are a part of the program: it works without internet.

use axum::Router;
use axum::http::{HeaderName, HeaderValue, header};
use axum::response::{Html, IntoResponse, Response};
use axum::routing::get;

const HTML: &str = include_str!("page/index.html");

const CSS: &str = "text/css";
const SCRIPT: &str = "text/javascript";

/// The paths that the page loads its other files from, with their types.
const FILES: [(&str, &str, &str); 13] = [
    ("/page.css", CSS, include_str!("page/page.css")),
    ("/conditions.js", SCRIPT, include_str!("page/conditions.js")),
    ("/data.js", SCRIPT, include_str!("page/data.js")),
    ("/dom.js", SCRIPT, include_str!("page/dom.js")),
    ("/events.js", SCRIPT, include_str!("page/events.js")),
    ("/grid.js", SCRIPT, include_str!("page/grid.js")),
    ("/hierarchy.js", SCRIPT, include_str!("page/hierarchy.js")),
    ("/hostlist.js", SCRIPT, include_str!("page/hostlist.js")),
    ("/nodes.js", SCRIPT, include_str!("page/nodes.js")),
    ("/page.js", SCRIPT, include_str!("page/page.js")),
    ("/story.js", SCRIPT, include_str!("page/story.js")),
    ("/table.js", SCRIPT, include_str!("page/table.js")),
    ("/words.js", SCRIPT, include_str!("page/words.js")),
];

/// The page may ask this maestro and nobody else, and only its own scripts run.
const POLICY: &str = "default-src 'none'; connect-src 'self'; script-src 'self'; style-src 'self'; base-uri 'none'; \
                      form-action 'none'; frame-ancestors 'none'";

/// For every answer, whatever daemons call themselves, and whoever links here.
const HEADERS: [(HeaderName, &str); 6] = [
    (header::CONTENT_SECURITY_POLICY, POLICY),
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (header::X_FRAME_OPTIONS, "DENY"),
    (header::REFERRER_POLICY, "no-referrer"),
    (HeaderName::from_static("cross-origin-resource-policy"), "same-origin"),
    (header::CACHE_CONTROL, "no-store"),
];

pub(super) fn page() -> Response {
    Html(HTML).into_response()
}

/// The other files of the page.
pub(super) fn files<S: Clone + Send + Sync + 'static>() -> Router<S> {
    FILES.into_iter().fold(Router::new(), |router, (path, kind, text)| {
        router.route(path, get(move || async move { ([(header::CONTENT_TYPE, kind)], text) }))
    })
}

/// Adds the headers that protect the page and the answers.
pub(super) async fn protect(mut answer: Response) -> Response {
    for (name, value) in HEADERS {
        answer.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    answer
}
