//! Decides which updaters of a daemon maestro manages.
//!
//! maestro names its updaters `updtr_0`, `updtr_0.1` and so on, and recognizes the Python maestro's `updtr_0_l1-agg-1`.
//! An updater of any other name is *adopted* if it does the job of a configured one that the daemon lacks. From then
//! on, it is kept or replaced like maestro's own.

use super::matching::{differences, producer_matcher};
use crate::config::model::Updater;
use crate::desired::applied_key::AppliedKey;
use crate::desired::{AppliedEntry, BoostConfig, DaemonConfig, LastApplied};
use crate::ldmsd::Observation;
use crate::ldmsd::observation::{ObservedProducer, ObservedUpdater};
use crate::util::Name;

fn adoption_entry(on_daemon: &Name, configured: &str) -> AppliedEntry {
    AppliedEntry::new(AppliedKey::AdoptedUpdater(on_daemon.clone()), configured)
}

/// Records the updaters to adopt, and forgets the adopted ones that are gone.
pub(crate) fn adopt(config: &DaemonConfig, observed: &Observation, last_applied: &mut LastApplied) {
    last_applied.forget(|key| matches!(key, AppliedKey::AdoptedUpdater(name) if !observed.updaters.contains_key(name)));
    for wanted in &config.updaters {
        if observed.updaters.keys().any(|name| implemented_by(name, config, last_applied) == Some(&wanted.name)) {
            continue;
        }
        for (name, found) in &observed.updaters {
            let is_taken = implemented_by(name, config, last_applied).is_some()
                || name.starts_with(BoostConfig::PREFIX)
                || is_of_other_cluster(name);
            if !is_taken && does_job_of(wanted, found, config, observed) {
                last_applied.enter(adoption_entry(name, &wanted.name));
            }
        }
    }
}

/// Returns whether replacing `found` by `wanted` would stop no data. The offset may differ, because maestro chooses one
/// where the configuration has none.
fn does_job_of(wanted: &Updater, found: &ObservedUpdater, config: &DaemonConfig, observed: &Observation) -> bool {
    let is_for = producer_matcher(config, wanted);
    let is_own = |name: &Name| {
        config.producers.contains_key(name)
            || (!config.listeners.is_empty()
                && observed.producers.get(name).is_some_and(ObservedProducer::is_advertised))
    };
    found.running
        && !found.producers.is_empty()
        && found.producers.iter().all(|name| is_own(name) && is_for(name) != Some(false))
        && differences(config, &wanted.clone().into(), found).iter().all(|difference| difference.option == "offset")
}

/// Returns the name of the configured updater that an updater on the daemon implements.
pub(crate) fn implemented_by<'c>(
    on_daemon: &Name,
    config: &'c DaemonConfig,
    last_applied: &LastApplied,
) -> Option<&'c Name> {
    let configured = || config.updaters.iter().map(|wanted| &wanted.name);
    let adopter = || configured().find(|name| last_applied.remembers(&adoption_entry(on_daemon, name)));
    configured().find(|name| is_named_after(on_daemon, name)).or_else(adopter)
}

/// Returns whether maestro has created or adopted an updater.
pub(crate) fn is_managed(on_daemon: &Name, last_applied: &LastApplied) -> bool {
    is_made_by_maestro(on_daemon) || last_applied.has_key_of(&adoption_entry(on_daemon, ""))
}

/// Returns the permanent updaters that maestro manages, and that the configuration does not have.
pub(super) fn obsolete<'o>(
    config: &DaemonConfig,
    observed: &'o Observation,
    last_applied: &LastApplied,
) -> impl Iterator<Item = &'o Name> {
    let permanent = observed.updaters.keys().filter(|name| !name.starts_with(BoostConfig::PREFIX));
    permanent.filter(|name| is_managed(name, last_applied) && implemented_by(name, config, last_applied).is_none())
}

/// Returns whether a managed updater still lists a producer. Such an updater will be replaced by one without the
/// producer.
pub(crate) fn still_lists(observed: &Observation, last_applied: &LastApplied, producer: &Name) -> bool {
    observed.updaters.iter().any(|(name, found)| found.producers.contains(producer) && is_managed(name, last_applied))
}

/// Returns whether the name is that of a permanent or temporary updater that maestro created.
pub(crate) fn is_made_by_maestro(on_daemon: &Name) -> bool {
    is_permanent(on_daemon) || on_daemon.starts_with(BoostConfig::PREFIX)
}

/// Returns whether the name is that of a permanent maestro updater: `updtr_`, a number, and an optional suffix that
/// starts with `_` or `.`.
pub(crate) fn is_permanent(on_daemon: &Name) -> bool {
    let Some(rest) = on_daemon.strip_prefix("updtr_") else { return false };
    let digits = rest.bytes().take_while(u8::is_ascii_digit).count();
    digits > 0 && (rest.len() == digits || rest[digits..].starts_with(['_', '.']))
}

/// Returns whether a name is that of another cluster's permanent updater: the prefix of that cluster, which is empty
/// for the first one, an underscore, and a name that maestro gives.
pub(crate) fn is_of_other_cluster(updater: &Name) -> bool {
    updater.split_once('_').is_some_and(|(prefix, rest)| {
        prefix.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-') && is_permanent(&rest.into())
    })
}

fn is_named_after(on_daemon: &Name, name: &Name) -> bool {
    match on_daemon.strip_prefix(name.as_str()) {
        Some(rest) => rest.is_empty() || rest.starts_with(['_', '.']),
        None => false,
    }
}

/// Returns the names for an updater that are unused on the daemon, in order.
pub(super) fn free_names<'a>(name: &'a Name, observed: &'a Observation) -> impl Iterator<Item = Name> + 'a {
    let numbered = (1..).map(move |number| Name::from(format!("{name}.{number}")));
    std::iter::once(name.clone()).chain(numbered).filter(|candidate| !observed.updaters.contains_key(candidate))
}
