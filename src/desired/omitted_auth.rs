//! Gives the producers and advertisers whose `auth` is omitted the authentication that their listeners have.
//!
//! That is normally the default of the daemon, which needs no attribute. Releases up to 0.4.0 sent `auth=none` instead,
//! and the listeners that they opened remain until their daemons restart.

use std::sync::Arc;

use super::advertiser_names::{advertiser_in_use, second_name};
use super::advertising::{advertiser_entry, opened};
use super::{AdvertiserWanted, DaemonConfig, IndexedCluster, LastApplied, Subject};
use crate::config::model::AuthDomain;
use crate::ldmsd::Observation;
use crate::ldmsd::observation::ProducerState;
use crate::util::Name;

/// The authentication domain that a daemon reports for a producer without a domain of its own.
pub(super) const DEFAULT_DOMAIN: &str = "DEFAULT";
/// The name of [`AuthDomain::none`].
pub(super) const OPEN_DOMAIN: &str = "none";

/// The authentication of a listener for which the configuration names none.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ListenerAuth {
    Default,
    /// `auth=none`.
    Open,
}

/// A producer or an advertiser whose `auth` is omitted.
#[derive(Debug)]
pub(crate) struct Peering<'a> {
    /// The daemon that listens, or its host if the configuration does not have the daemon.
    pub(crate) daemon: &'a Name,
    pub(crate) port: u16,
    /// The state and the authentication of the producer or advertiser, if it exists.
    pub(crate) found: Option<(ProducerState, ListenerAuth)>,
}

impl DaemonConfig {
    /// Adapts each producer and advertiser without `auth` to the authentication that `auth_of` returns for its
    /// listener. A working connection is never changed.
    pub(crate) fn match_listeners(
        &mut self,
        site: &IndexedCluster,
        observed: &Observation,
        last_applied: &LastApplied,
        mut auth_of: impl FnMut(&Peering<'_>) -> ListenerAuth,
    ) {
        self.match_producers(observed, last_applied, &mut auth_of);
        let omitted: Vec<_> = self.advertisers.extract_if(.., |_, wanted| wanted.target.auth.is_omitted).collect();
        for (configured, wanted) in omitted {
            let mut name = advertiser_in_use(&configured, observed).clone();
            let found = found_advertiser(&name, &wanted, observed, last_applied);
            let (host, port) = (&wanted.target.host, wanted.target.port);
            let daemon = site.relations.aggregator_at(host, port).cloned().unwrap_or_else(|| host.as_str().into());
            let mut auth = auth_of(&Peering { daemon: &daemon, port, found });
            match found.filter(|(_, found)| *found != auth) {
                None => {}
                Some((ProducerState::Stopped, _)) if name == configured => name = second_name(&configured),
                Some((ProducerState::Stopped, _)) => name = configured,
                Some((ProducerState::Connected, found)) => auth = found,
                Some((_, found)) => {
                    auth = found;
                    self.to_prune.advertisers.insert(configured);
                }
            }
            let wanted = if auth == ListenerAuth::Open { opened(wanted) } else { wanted };
            self.add_auth_domain(&wanted.target.auth);
            self.advertisers.insert(name, wanted);
        }
    }

    fn match_producers(
        &mut self,
        observed: &Observation,
        last_applied: &LastApplied,
        mut auth_of: impl FnMut(&Peering<'_>) -> ListenerAuth,
    ) {
        for (name, wanted) in self.producers.iter_mut().filter(|(_, wanted)| wanted.auth.is_none()) {
            let was_sent_open = || last_applied.producers.of(name).is_some_and(|sent| !sent.has_default_auth);
            let found = state_and_auth(name, observed, was_sent_open);
            let auth = auth_of(&Peering { daemon: &wanted.producer.daemon, port: wanted.port, found });
            if found.is_some_and(|(_, found)| found != auth) {
                self.stale_producers.insert(name.clone());
            } else if found.is_none() && auth == ListenerAuth::Open {
                Arc::make_mut(&mut wanted.definition).auth = Some(OPEN_DOMAIN.into());
                self.auth_domains.entry(OPEN_DOMAIN.into()).or_insert_with(AuthDomain::none);
            }
        }
    }
}

impl ListenerAuth {
    /// Returns what a daemon's process has been using: `none` if it has that domain, from maestro or from its file.
    pub(crate) fn used_by(observed: &Observation, last_applied: &LastApplied) -> ListenerAuth {
        let has_domain = last_applied.knows(&Subject::AuthDomain(OPEN_DOMAIN.into()))
            || observed.producers.values().any(|found| found.auth.as_deref() == Some(OPEN_DOMAIN));
        if has_domain { ListenerAuth::Open } else { ListenerAuth::Default }
    }
}

fn found_advertiser(
    name: &Name,
    wanted: &AdvertiserWanted,
    observed: &Observation,
    last_applied: &LastApplied,
) -> Option<(ProducerState, ListenerAuth)> {
    state_and_auth(name, observed, || last_applied.remembers(&advertiser_entry(name, &opened(wanted.clone()))))
}

/// LDMS 4.4 does not report the domain, so `was_sent_open` decides there.
fn state_and_auth(
    name: &Name,
    observed: &Observation,
    was_sent_open: impl FnOnce() -> bool,
) -> Option<(ProducerState, ListenerAuth)> {
    let found = observed.producers.get(name)?;
    let is_open = found.auth.as_ref().map_or_else(was_sent_open, |domain| domain == OPEN_DOMAIN);
    Some((found.state, if is_open { ListenerAuth::Open } else { ListenerAuth::Default }))
}
