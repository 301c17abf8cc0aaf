//! Refuses questions that a browser was tricked into.
//!
//! A foreign web page can have its own name resolved to the address of this machine, and then read what maestro answers.
//! The browser still sends that name in the `Host` header. So a question has to name this machine: by any address, since
//! no web page owns an address; as `localhost`; by the name of the machine, also in the domains in which it looks up
//! names; or as the operator writes it in `--listen` or `maestro_members`. Prometheus sends the name of its target. A
//! proxy sends the name under which it reaches maestro, unless it is told to pass on another.
//!
//! A foreign web page can also name the address of this machine, for example as that of a picture. It cannot read the
//! answer, but maestro would work for it. The browser tells that in `Sec-Fetch-Site`. A link from elsewhere that the
//! operator follows is answered.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::header::HOST;
use axum::http::uri::Authority;
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};

use crate::local::ThisHost;
use crate::notation::address::{host_and_port, ip};

/// The names of this machine, in small letters.
#[derive(Debug)]
pub(super) struct Hosts(BTreeSet<String>);

impl Hosts {
    /// Those that the system knows, and the hosts of these addresses, `HOST:PORT`.
    pub(super) fn of(addresses: &[&str]) -> Hosts {
        let machine = ThisHost::ask().map(|machine| machine.name).unwrap_or_default();
        let resolver = std::fs::read_to_string("/etc/resolv.conf").unwrap_or_default();
        Hosts::from(addresses, &machine, &resolver)
    }

    fn from(addresses: &[&str], machine: &str, resolver: &str) -> Hosts {
        let short = machine.split('.').next().unwrap_or_default();
        let domains = resolver.lines().filter_map(|line| {
            let mut words = line.split_whitespace();
            words.next().filter(|word| ["search", "domain"].contains(word)).map(|_| words)
        });
        let in_domains = domains.flatten().map(|domain| format!("{short}.{}", domain.trim_end_matches('.')));
        let written = addresses.iter().filter_map(|address| Some(host_and_port(address)?.0.to_owned()));
        let names = ["localhost", machine, short].map(str::to_owned).into_iter().chain(in_domains).chain(written);
        Hosts(names.filter(|name| !name.is_empty()).map(|name| name.to_ascii_lowercase()).collect())
    }

    /// Whether a question with this `Host` header may be answered.
    fn has(&self, host: &str) -> bool {
        let Ok(authority) = host.parse::<Authority>() else { return false };
        let host = authority.host().trim_end_matches('.').to_ascii_lowercase();
        ip(&host).is_some() || self.0.contains(&host)
    }
}

/// Whether a part of a foreign web page is asked for, not a page that the operator opens.
fn is_part_of_foreign_page(headers: &HeaderMap) -> bool {
    let is = |name: &str, value: &str| headers.get(name).is_some_and(|found| found == value);
    is("sec-fetch-site", "cross-site") && !is("sec-fetch-dest", "document")
}

/// Refuses a question whose `Host` is not this machine, or that a foreign web page asks.
pub(super) async fn refuse_foreign(State(hosts): State<Arc<Hosts>>, request: Request, next: Next) -> Response {
    if is_part_of_foreign_page(request.headers()) {
        return (StatusCode::FORBIDDEN, "maestro does not accept cross-site requests\n").into_response();
    }
    // Only old clients that are no browsers send none.
    if request.headers().get(HOST).is_none_or(|host| hosts.has(host.to_str().unwrap_or_default())) {
        return next.run(request).await;
    }
    let text = "maestro does not accept this host name. Use its IP address or the name of its host, or start it with \
                --listen NAME:PORT\n";
    (StatusCode::MISDIRECTED_REQUEST, text).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_name_of_this_machine_is_answered() {
        let resolver = "# by hand\nnameserver 10.0.0.1\nsearch cluster.example ib.example.\n";
        let hosts = Hosts::from(&["maestro.example:4411", "[::1]:4411"], "node-7", resolver);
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
        ] {
            assert!(hosts.has(ours), "{ours}");
        }
        for foreign in
            ["evil.example", "node-7.evil.example:4411", "node-8", "cluster.example", "localhost.evil", "", "a b"]
        {
            assert!(!hosts.has(foreign), "{foreign}");
        }
        assert!(Hosts::from(&[], "node-7.cluster.example", "").has("node-7"));
    }
}
