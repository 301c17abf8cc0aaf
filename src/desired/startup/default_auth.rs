//! Leaves the authentication to the daemon wherever the configuration names none.
//!
//! An ldmsd applies its default authentication (`ldmsd -a`) to each command without `auth`. Writing `auth=none` instead
//! would turn that off.

use std::sync::Arc;

use crate::config::model::AuthDomain;
use crate::desired::DaemonConfig;
use crate::ldmsd::{Attribute, Command};
use crate::util::Name;

/// Stands for the daemon's default domain until the commands are written. No configured domain has this name.
const DEFAULT_DOMAIN: &str = "";

/// Replaces each omitted domain of a daemon by [`DEFAULT_DOMAIN`].
pub(super) fn mark_omitted(config: &mut DaemonConfig) {
    let listens = config.listens.iter_mut().map(|listen| &mut listen.endpoint.auth);
    let advertisers = config.advertisers.values_mut().map(|advertiser| &mut advertiser.target.auth);
    let omitted = AuthDomain::omitted().name;
    let mut is_none_used =
        config.listeners.values().any(|listener| listener.advertiser_auth.as_deref() == Some(&omitted));
    for domain in listens.chain(advertisers) {
        if domain.is_omitted {
            domain.name = Name::from(DEFAULT_DOMAIN);
        }
        is_none_used |= domain.name == omitted;
    }
    for producer in config.producers.values_mut() {
        if producer.is_auth_omitted {
            Arc::make_mut(&mut producer.definition).auth = Name::from(DEFAULT_DOMAIN);
        }
        is_none_used |= producer.auth == omitted;
    }
    if !is_none_used {
        config.auth_domains.remove(&omitted);
    }
}

/// Removes the `auth` attribute of a command if it names [`DEFAULT_DOMAIN`].
pub(super) fn without_marks(mut command: Command) -> Command {
    command.attributes.retain(|(attribute, value)| *attribute != Attribute::Auth || value != DEFAULT_DOMAIN);
    command
}
