//! Gives the producers and advertisers whose `auth` is omitted the authentication that their listeners have.
//!
//! That is the default of the daemon, which needs no attribute, unless the configuration shows that the listener is open.

use std::sync::Arc;

use super::advertiser_names::{advertiser_in_use, second_name};
use super::advertising::{advertiser_entry, opened};
use super::{DaemonConfig, IndexedCluster, LastApplied};
use crate::config::model::AuthDomain;
use crate::ldmsd::Observation;
use crate::ldmsd::observation::{ObservedProducer, ProducerState};
use crate::util::Name;

/// The authentication domain that a daemon reports for a producer without a domain of its own.
pub(super) const DEFAULT_DOMAIN: &str = "DEFAULT";
/// The name of [`AuthDomain::none`].
pub(super) const OPEN_DOMAIN: &str = "none";

impl DaemonConfig {
    /// Adapts each producer and advertiser without `auth` to its listener. A working connection is never changed.
    pub(crate) fn match_listeners(
        &mut self,
        site: &IndexedCluster,
        observed: &Observation,
        last_applied: &LastApplied,
    ) {
        if self.may_have_default_auth {
            self.match_producers(site, observed, last_applied);
            self.match_advertisers(site, observed, last_applied);
        }
    }

    fn match_producers(&mut self, site: &IndexedCluster, observed: &Observation, last_applied: &LastApplied) {
        for (name, wanted) in self.producers.iter_mut().filter(|(_, wanted)| wanted.auth.is_none()) {
            let is_open = is_listener_open(site, &wanted.producer.daemon, wanted.port);
            let was_sent_open = || last_applied.producers.of(name).is_some_and(|sent| !sent.has_default_auth);
            let found = observed.producers.get(name);
            if found.is_some_and(|found| connects_openly(found, was_sent_open) != is_open) {
                self.stale_producers.insert(name.clone());
            } else if found.is_none() && is_open {
                Arc::make_mut(&mut wanted.definition).auth = Some(OPEN_DOMAIN.into());
                self.auth_domains.entry(OPEN_DOMAIN.into()).or_insert_with(AuthDomain::none);
            }
        }
    }

    fn match_advertisers(&mut self, site: &IndexedCluster, observed: &Observation, last_applied: &LastApplied) {
        let omitted: Vec<_> = self.advertisers.extract_if(.., |_, wanted| wanted.target.auth.is_omitted).collect();
        for (configured, wanted) in omitted {
            let mut name = advertiser_in_use(&configured, observed).clone();
            let aggregator = site.relations.aggregator_at(&wanted.target.host, wanted.target.port);
            let mut is_open = aggregator.is_some_and(|daemon| is_listener_open(site, daemon, wanted.target.port));
            let was_sent_open = || last_applied.remembers(&advertiser_entry(&name, &opened(wanted.clone())));
            let other = observed.producers.get(&name).filter(|found| connects_openly(found, was_sent_open) != is_open);
            match other.map(|found| found.state) {
                None => {}
                Some(ProducerState::Stopped) if name == configured => name = second_name(&configured),
                Some(ProducerState::Stopped) => name = configured,
                Some(ProducerState::Connected) => is_open = !is_open,
                Some(_) => {
                    is_open = !is_open;
                    self.to_prune.advertisers.insert(configured);
                }
            }
            let wanted = if is_open { opened(wanted) } else { wanted };
            self.add_auth_domain(&wanted.target.auth);
            self.advertisers.insert(name, wanted);
        }
    }
}

fn is_listener_open(site: &IndexedCluster, daemon: &Name, port: u16) -> bool {
    site.cluster.daemons.get(daemon).is_some_and(|daemon| daemon.is_open_on(port))
}

/// LDMS 4.4 does not report the domain, so `was_sent_open` decides there.
fn connects_openly(found: &ObservedProducer, was_sent_open: impl FnOnce() -> bool) -> bool {
    found.auth.as_ref().map_or_else(was_sent_open, |domain| domain == OPEN_DOMAIN)
}
