//! Updates the record of a daemon's write-only configuration ([`LastApplied`]) before the daemon is compared with its
//! desired state.

use std::collections::BTreeSet;

use super::applied_key::AppliedKey;
use super::change::Change;
use super::config::DaemonConfig;
use super::last_applied::LastApplied;
use super::producer_listeners;
use super::subject::Subject;
use super::updaters::ownership::{adopt, implemented_by};
use super::write_only::{LimitFlags, WriteOnlyAttributes};
use super::{DaemonPlugins, advertising, destinations, plugin_variables, plugins, policies, producers, services};
use crate::ldmsd::{Numbering, Observation};

/// Updates `last_applied` from an observation and the desired state. An existing object without a record is assumed to
/// be configured as desired, so that later configuration changes are detected.
pub fn review(config: &DaemonConfig, observed: &Observation, last_applied: &mut LastApplied, numbering: Numbering) {
    plugin_variables::review(config, observed, last_applied, numbering);
    plugins::review(config, observed, last_applied, numbering);
    destinations::review(observed, last_applied);
    // Log rotation counts from the current log file.
    services::log_file(config).into_iter().for_each(|entry| last_applied.assume(entry));
    producers::invalidate_subscriptions(config, observed, last_applied);
    let is_gone = |key: &AppliedKey| match key {
        AppliedKey::Of(Subject::StoragePolicy(name)) => !observed.policies.contains_key(name),
        AppliedKey::Of(Subject::ProducerListener(name)) => !observed.listeners.contains_key(name),
        AppliedKey::Of(Subject::Advertiser(name)) => !observed.producers.contains_key(name),
        _ => false,
    };
    last_applied.forget(is_gone);
    last_applied.producers.forget(|name| !observed.producers.contains_key(name));
    last_applied.updaters.forget(|name| !observed.updaters.contains_key(name));
    let existing =
        observed.producers.keys().map(|name| (name, config.producers.get(name).map(WriteOnlyAttributes::of_producer)));
    last_applied.producers.review(existing);
    for (name, wanted) in config.producers.iter().filter(|(name, _)| observed.producers.contains_key(*name)) {
        let limits = WriteOnlyAttributes::of_producer(wanted).limits;
        let has_them = |found| producers::attribute_differences(config, wanted, found, limits).is_empty();
        if limits != LimitFlags::default() && observed.producers.get(name).is_some_and(has_them) {
            last_applied.producers.record_limit_flags(name, limits);
        }
    }
    adopt(config, observed, last_applied);
    let existing = observed.updaters.keys().map(|on_daemon| {
        let configured = implemented_by(on_daemon, config, last_applied);
        let wanted = config.updaters.iter().find(|wanted| Some(&wanted.name) == configured);
        (on_daemon, wanted.map(|wanted| WriteOnlyAttributes::of_updater(wanted, config)))
    });
    let existing: Vec<_> = existing.collect();
    last_applied.updaters.review(existing.into_iter());
    for (name, wanted) in config.policies.iter().filter(|(name, _)| observed.policies.contains_key(*name)) {
        last_applied.assume(policies::write_only_entry(name, wanted));
    }
    for (name, wanted) in config.advertisers.iter().filter(|(name, _)| observed.producers.contains_key(*name)) {
        last_applied.assume(advertising::advertiser_entry(name, wanted));
    }
    for (name, wanted) in config.listeners.iter().filter(|(name, _)| observed.listeners.contains_key(*name)) {
        last_applied.assume(producer_listeners::listener_entry(name, wanted));
    }
}

/// Returns the items that were removed from a daemon's configuration but stay active until the daemon restarts:
/// environment variables, listening addresses, settings, subscriptions, and the plugins that cannot be unloaded.
pub(crate) fn removed_items_needing_restart(
    config: &DaemonConfig,
    observed: &Observation,
    last_applied: &LastApplied,
    numbering: Numbering,
) -> BTreeSet<String> {
    let mut wanted: Vec<Change> = Vec::new();
    services::changes(config, &LastApplied::default(), numbering, &mut wanted);
    services::sampler_policy(config, &LastApplied::default(), &mut wanted);
    let wanted: BTreeSet<AppliedKey> = wanted.into_iter().map(|change| AppliedKey::Of(change.subject)).collect();
    let services = last_applied.keys().filter(|key| services::stays_until_restart(key) && !wanted.contains(*key));
    let subscriptions = producers::removed_subscriptions(config, last_applied);
    let plugins = DaemonPlugins::new(config, observed, last_applied, numbering);
    let plugins = plugins.removed_but_kept().map(AppliedKey::Of);
    services.cloned().chain(subscriptions).chain(plugins).map(|key| key.to_string()).collect()
}
