//! Parses and classifies server addresses of the form `HOST:PORT`. An IPv6 host is written in brackets.

use std::net::IpAddr;

/// Splits an address into its host, as written, and its port. Returns `None` for an invalid address.
pub(crate) fn host_and_port(address: &str) -> Option<(&str, u16)> {
    let (host, port) = address.rsplit_once(':')?;
    let is_host = !host.is_empty() && (!host.contains(':') || ip(host).is_some_and(|ip| ip.is_ipv6()));
    let port = port.parse().ok().filter(|port| *port > 0)?;
    is_host.then_some((host, port))
}

/// Parses a host as an IP address. Returns `None` for a host name.
pub fn ip(host: &str) -> Option<IpAddr> {
    match host.strip_prefix('[') {
        Some(rest) => rest.strip_suffix(']')?.parse().ok().filter(IpAddr::is_ipv6),
        None => host.parse().ok().filter(IpAddr::is_ipv4),
    }
}

/// The names by which every machine refers to itself. They may be followed by any domain.
const LOCALHOST_NAMES: [&str; 5] = ["localhost", "localhost4", "localhost6", "ip6-localhost", "ip6-loopback"];

/// Returns whether a host is a name or address by which every machine refers to itself. Debian maps the machine's name
/// to 127.0.1.1. Other loopback addresses are excluded, because they may represent the hosts of a test cluster on one
/// machine.
pub(crate) fn is_localhost(host: &str) -> bool {
    let label = host.split('.').next().unwrap_or(host);
    ["127.0.0.1", "127.0.1.1", "::1", "[::1]"].contains(&host)
        || LOCALHOST_NAMES.iter().any(|name| name.eq_ignore_ascii_case(label))
}

/// Returns whether an address is a loopback address, which reaches a different server on each machine.
pub(crate) fn is_loopback(address: &str) -> bool {
    let is_loopback = |host| is_localhost(host) || ip(host).is_some_and(|ip| ip.is_loopback());
    host_and_port(address).is_some_and(|(host, _)| is_loopback(host))
}

/// Returns the name of this host.
///
/// # Errors
/// The system call fails, or the name is not valid UTF-8.
pub(crate) fn host_name() -> std::io::Result<String> {
    nix::unistd::gethostname()?.into_string().map_err(|_| std::io::Error::other("the name is not valid UTF-8"))
}

/// Like [`host_name`], for a message that does not depend on it.
pub(crate) fn host_for_messages() -> String {
    host_name().unwrap_or_else(|_| "an unknown host".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_requires_host_and_port() {
        for (address, parts) in [
            ("127.0.0.1:4411", Some(("127.0.0.1", 4411))),
            ("maestro-1:4411", Some(("maestro-1", 4411))),
            ("[::1]:4411", Some(("[::1]", 4411))),
            ("::1:4411", None),
            (":4411", None),
            ("maestro-1", None),
            ("maestro-1:0", None),
            ("maestro-1:http", None),
        ] {
            assert_eq!(host_and_port(address), parts, "{address}");
        }
    }

    #[test]
    fn loopback_addresses_are_recognized() {
        let loopback = ["127.0.0.1:1", "127.9.0.2:1", "[::1]:1", "localhost:1", "Localhost.localdomain:1"];
        assert_eq!(loopback.map(is_loopback), [true; 5]);
        assert_eq!(["0.0.0.0:1", "node-1:1", "[fd00::1]:1"].map(is_loopback), [false; 3]);
    }
}
