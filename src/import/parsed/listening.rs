//! Parses a daemon's listening endpoints and authentication domains.

use std::collections::BTreeMap;

use super::DaemonParser;
use super::tracked_command::TrackedCommand;
use crate::config::model::{AuthDomain, Endpoint};
use crate::ldmsd::Verb;
use crate::util::HasVariable;

impl DaemonParser<'_> {
    /// Parses `auth_add`, `default_auth` and `listen`.
    pub(super) fn read_listening(&mut self, command: &TrackedCommand<'_>) {
        let options = pairs(command.get("string").unwrap_or_default());
        match command.verb {
            Verb::AuthAdd => {
                let Some(name) = self.required_name(command) else { return };
                let plugin = command.owned("plugin").unwrap_or_else(|| name.clone());
                self.parsed.domains.insert(name.clone(), AuthDomain::new(&name, &plugin, options));
            }
            Verb::DefaultAuth => {
                let plugin = command.owned("plugin").unwrap_or_else(|| "none".to_owned());
                self.set_default_auth(&plugin, options);
            }
            _ => {
                let mut auth = self.parsed.domain(command.get("auth"));
                // A plugin and its options are accepted instead of a domain.
                if command.get("auth").is_some_and(|name| !self.parsed.domains.contains_key(name)) {
                    auth.options = options;
                } else {
                    for option in options.keys() {
                        self.note(format!("attribute `{option}` of `listen` has no effect and is ignored"));
                    }
                }
                let xprt = command.get("xprt").unwrap_or("sock");
                let address = (xprt, command.get("port").unwrap_or_default(), command.owned("host"));
                let Some(endpoint) = self.parse_record::<Endpoint>(command) else { return };
                self.add_listen(address, Endpoint { auth, ..endpoint });
            }
        }
    }

    /// Sets the authentication of listeners that name none. A written `none` is kept as an option, because no `auth` shows it.
    pub(super) fn set_default_auth(&mut self, plugin: &str, options: BTreeMap<String, String>) {
        self.parsed.default_auth = AuthDomain::of_default(plugin, options);
        if self.parsed.default_auth.is_omitted {
            self.parsed.options.insert("default_auth".to_owned(), plugin.to_owned());
        } else {
            self.parsed.options.remove("default_auth");
        }
    }

    /// Adds a listening endpoint from a transport, a port and an optional host.
    pub(super) fn add_listen(&mut self, (xprt, port, host): (&str, &str, Option<String>), endpoint: Endpoint) {
        let Ok(port) = port.parse::<u16>() else {
            self.omit(format!("cannot determine a port number from `{port}`"));
            return;
        };
        let host = host.filter(|host| !["0.0.0.0", "::", "*", ""].contains(&host.as_str()) && !host.has_variable());
        let host = host.filter(|host| !self.reject_substitution(host));
        let xprt = if xprt.has_variable() { "sock" } else { xprt };
        let first = self.parsed.listens.iter().find(|first| first.port == port && first.xprt == xprt);
        if let Some(kept) = first.and_then(|first| first.host.as_ref()).filter(|kept| Some(*kept) != host.as_ref()) {
            let omission = format!(
                "only the first listener on port {port} is imported, so producers connect to `{kept}`. Add an endpoint \
                 for `{}`",
                host.as_deref().unwrap_or("0.0.0.0")
            );
            let has_same_auth = first.is_some_and(|first| first.auth == endpoint.auth);
            if has_same_auth && xprt == "sock" && host.as_deref() == Some("localhost") {
                return self.localhost_listeners.push((self.location.clone(), omission));
            }
            self.omit(omission);
        }
        let bind_all = host.is_none();
        self.parsed.listens.push(Endpoint { xprt: xprt.to_owned(), port, host, bind_all, ..endpoint });
    }
}

/// Returns the `name=value` pairs in a text.
pub(super) fn pairs(text: &str) -> BTreeMap<String, String> {
    let words = text.split_whitespace().filter_map(|word| word.split_once('='));
    words.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}
