//! Serves the web UI, and adds security headers to all responses.
//!
//! The web UI gets all its data from the other routes. Its files are embedded in the binary, so it works offline.

use axum::Router;
use axum::http::{HeaderName, HeaderValue, header};
use axum::response::{Html, IntoResponse, Response};
use axum::routing::get;

const HTML: &str = include_str!("page/index.html");

const CSS_CONTENT_TYPE: &str = "text/css";
const JS_CONTENT_TYPE: &str = "text/javascript";

/// The path, content type and contents of each asset of the web UI.
const ASSETS: [(&str, &str, &str); 17] = [
    ("/page.css", CSS_CONTENT_TYPE, include_str!("page/page.css")),
    ("/conditions.js", JS_CONTENT_TYPE, include_str!("page/conditions.js")),
    ("/data.js", JS_CONTENT_TYPE, include_str!("page/data.js")),
    ("/dom.js", JS_CONTENT_TYPE, include_str!("page/dom.js")),
    ("/events.js", JS_CONTENT_TYPE, include_str!("page/events.js")),
    ("/grid.js", JS_CONTENT_TYPE, include_str!("page/grid.js")),
    ("/hierarchy.js", JS_CONTENT_TYPE, include_str!("page/hierarchy.js")),
    ("/hostlist.js", JS_CONTENT_TYPE, include_str!("page/hostlist.js")),
    ("/incidents.js", JS_CONTENT_TYPE, include_str!("page/incidents.js")),
    ("/link.js", JS_CONTENT_TYPE, include_str!("page/link.js")),
    ("/nodes.js", JS_CONTENT_TYPE, include_str!("page/nodes.js")),
    ("/page.js", JS_CONTENT_TYPE, include_str!("page/page.js")),
    ("/story.js", JS_CONTENT_TYPE, include_str!("page/story.js")),
    ("/table.js", JS_CONTENT_TYPE, include_str!("page/table.js")),
    ("/timeline.css", CSS_CONTENT_TYPE, include_str!("page/timeline.css")),
    ("/timeline.js", JS_CONTENT_TYPE, include_str!("page/timeline.js")),
    ("/words.js", JS_CONTENT_TYPE, include_str!("page/words.js")),
];

/// The content security policy: the web UI may query only this instance, and run only its own scripts.
const CSP: &str = "default-src 'none'; connect-src 'self'; script-src 'self'; style-src 'self'; base-uri 'none'; \
                      form-action 'none'; frame-ancestors 'none'";

/// The headers of every response. They protect against markup in the names of daemons, and against embedding by other
/// sites.
const SECURITY_HEADERS: [(HeaderName, &str); 6] = [
    (header::CONTENT_SECURITY_POLICY, CSP),
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (header::X_FRAME_OPTIONS, "DENY"),
    (header::REFERRER_POLICY, "no-referrer"),
    (HeaderName::from_static("cross-origin-resource-policy"), "same-origin"),
    (header::CACHE_CONTROL, "no-store"),
];

pub(super) fn page() -> Response {
    Html(HTML).into_response()
}

/// Returns the routes for the assets of the web UI.
pub(super) fn files<S: Clone + Send + Sync + 'static>() -> Router<S> {
    ASSETS.into_iter().fold(Router::new(), |router, (path, kind, text)| {
        router.route(path, get(move || async move { ([(header::CONTENT_TYPE, kind)], text) }))
    })
}

/// Adds the security headers to a response.
pub(super) async fn add_security_headers(mut response: Response) -> Response {
    for (name, value) in SECURITY_HEADERS {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    response
}
