//! Rejects requests that another website makes through the operator's browser.
//!
//! **DNS rebinding.** A website can make its own name resolve to this machine, and then read maestro's responses. The
//! browser still sends that name in the `Host` header, so only these hosts are accepted:
//!
//! - any IP address, because no website owns an address
//! - `localhost`
//! - the name of this machine, also within its DNS search domains
//! - the names in `--listen` and `--allow-host`, and the name of this instance in `maestro_members`
//!
//! The health probes respond under any name, but an unknown name gets only the status code.
//!
//! **Cross-site requests.** A website can also use this machine's address, for example as the source of an image. It
//! cannot read the response, but it would cause load. The browser marks such requests with `Sec-Fetch-Site`. A link
//! that the operator follows from another site is accepted.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::header::HOST;
use axum::http::uri::Authority;
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};

use crate::supervisor::ThisHost;
use crate::util::address::{host_and_port, ip};

/// The routes that load balancers and Kubernetes query, under names that maestro may not know.
const PROBES: [&str; 2] = ["/livez", "/readyz"];

/// Parses a value of `--allow-host`.
pub(crate) fn parse_allowed_host(text: &str) -> Result<String, String> {
    let name = text.trim();
    let is_label =
        |label: &str| !label.is_empty() && label.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c));
    if ip(name).is_some() || name.trim_suffix('.').split('.').all(is_label) {
        return Ok(name.to_owned());
    }
    let problem = if name.contains('/') {
        ", not a URL"
    } else if host_and_port(name).is_some() {
        " without a port"
    } else if name.contains('*') {
        " without wildcards"
    } else {
        ""
    };
    Err(format!("expected a host name{problem}, such as maestro.example.org"))
}

/// The accepted host names, in lowercase.
#[derive(Debug)]
pub(super) struct AllowedHosts(BTreeSet<String>);

impl AllowedHosts {
    /// Collects the names of this machine, and the `configured` ones, which have the form `HOST` or `HOST:PORT`.
    pub(super) fn of(configured: &[String]) -> AllowedHosts {
        let machine = ThisHost::query().map_or_default(|machine| machine.name);
        let resolver = std::fs::read_to_string("/etc/resolv.conf").unwrap_or_default();
        AllowedHosts::from(configured, &machine, &resolver)
    }

    fn from(configured: &[String], machine: &str, resolver: &str) -> AllowedHosts {
        let short = machine.split('.').next().unwrap_or_default();
        let domains = resolver.lines().filter_map(|line| {
            let mut words = line.split_whitespace();
            words.next().filter(|word| ["search", "domain"].contains(word)).map(|_| words)
        });
        let in_domains = domains.flatten().map(|domain| format!("{short}.{}", domain.trim_end_matches('.')));
        let configured = configured.iter().map(|name| host_and_port(name).map_or(name.as_str(), |(host, _)| host));
        let configured = configured.map(|host| host.trim_end_matches('.').to_owned());
        let names = ["localhost", machine, short].map(str::to_owned).into_iter().chain(in_domains).chain(configured);
        AllowedHosts(names.filter(|name| !name.is_empty()).map(|name| name.to_ascii_lowercase()).collect())
    }

    /// Returns whether this `Host` header is accepted.
    fn has(&self, host: &str) -> bool {
        let Ok(authority) = host.parse::<Authority>() else { return false };
        let host = authority.host().trim_end_matches('.').to_ascii_lowercase();
        ip(&host).is_some() || self.0.contains(&host)
    }
}

/// Returns whether another site is loading a subresource, as opposed to the operator navigating to a page.
fn is_cross_site_subresource(headers: &HeaderMap) -> bool {
    let is = |name: &str, value: &str| headers.get(name).is_some_and(|found| found == value);
    is("sec-fetch-site", "cross-site") && !is("sec-fetch-dest", "document")
}

/// Middleware that rejects cross-site requests, and requests whose `Host` is not accepted.
pub(super) async fn reject_foreign_requests(
    State(hosts): State<Arc<AllowedHosts>>,
    request: Request,
    next: Next,
) -> Response {
    if is_cross_site_subresource(request.headers()) {
        return (StatusCode::FORBIDDEN, "maestro does not accept cross-site requests\n").into_response();
    }
    // Browsers always send `Host`. Only old clients of other kinds omit it.
    if request.headers().get(HOST).is_none_or(|host| hosts.has(host.to_str().unwrap_or_default())) {
        return next.run(request).await;
    }
    if PROBES.contains(&request.uri().path()) {
        // The body of `/readyz` may name daemons, files and etcd members.
        let status = next.run(request).await.status();
        return (status, format!("{status}\n")).into_response();
    }
    let text = "maestro does not accept this host name. Use its IP address or the name of its host, or start it with \
                --allow-host NAME\n";
    (StatusCode::MISDIRECTED_REQUEST, text).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_configured_names_and_those_of_this_machine_are_accepted() {
        let resolver = "# by hand\nnameserver 10.0.0.1\nsearch cluster.example ib.example.\n";
        let hosts = AllowedHosts::from(
            &["maestro.example:4411", "[::1]:4411", "Proxy.example."].map(str::to_owned),
            "node-7",
            resolver,
        );
        for ours in [
            "localhost:4411",
            "LOCALHOST",
            "127.0.0.1:4411",
            "[::1]:4411",
            "10.0.0.7",
            "node-7:4411",
            "Node-7.cluster.example.:4411",
            "node-7.ib.example",
            "maestro.example:80",
            "proxy.example:8080",
        ] {
            assert!(hosts.has(ours), "{ours}");
        }
        for foreign in
            ["evil.example", "node-7.evil.example:4411", "node-8", "cluster.example", "localhost.evil", "", "a b"]
        {
            assert!(!hosts.has(foreign), "{foreign}");
        }
        assert!(AllowedHosts::from(&[], "node-7.cluster.example", "").has("node-7"));
    }
}
