//! Describes the daemon that an agent connects to.

use crate::config::model::AuthDomain;
use crate::ldmsd::ConnectOptions;
use crate::ldmsd::auth::{Auth, AuthConfigError, AuthMethod};
use crate::util::Name;

/// A daemon and its control endpoint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Target {
    pub daemon: Name,
    /// A host name or an IP address.
    pub host: String,
    pub port: u16,
    pub auth: AuthDomain,
    pub sections: Sections,
}

impl Target {
    /// Reads the secret again at each call, because the operator may have corrected it.
    pub(super) fn connect_options(&self) -> Result<ConnectOptions, AuthConfigError> {
        let method = AuthMethod::from_options(&self.auth.plugin, &self.auth.options)?;
        Ok(ConnectOptions::new(self.host.clone(), self.port, Auth { domain: self.auth.name.to_string(), method }))
    }

    /// Returns whether `other` differs at most in its roles (`sections`), and does not turn a non-aggregator into an
    /// aggregator.
    pub(crate) fn can_reuse_connection_for(&self, other: &Target) -> bool {
        let with_other_sections = Target { sections: other.sections, ..self.clone() };
        let becomes_aggregator = !self.sections.aggregates && other.sections.aggregates;
        with_other_sections == *other && !becomes_aggregator
    }
}

/// The roles of a daemon, which determine the parts of its state that are worth querying.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sections {
    /// The daemon is an aggregator, with producers, updaters and storage policies.
    pub aggregates: bool,
    /// The daemon runs sampler plugins, which publish metric sets.
    pub samples: bool,
    /// The daemon advertises itself, over connections that it lists among its producers.
    pub advertises: bool,
    /// The daemon listens for daemons that advertise themselves.
    pub listens: bool,
    /// The configuration specifies how much memory or how many threads the daemon must start with.
    pub starts_with: bool,
    /// The daemon is the only aggregator of its group, so giving up on it gains nothing.
    pub is_sole: bool,
}
