//! Says what becomes of each object of a daemon, as far as the daemon reports it.
//!
//! [`changes`](super::changes) returns only the next commands, and some objects need several rounds. [`edits`] uses the
//! same comparisons, and returns the result of all rounds.

use super::comparison::{Difference, Edit};
use super::producer_listeners;
use super::{DaemonConfig, DaemonPlugins, LastApplied, Subject, advertising, policies, producers, updaters};
use crate::ldmsd::observation::ProducerState;
use crate::ldmsd::{Numbering, Observation};

/// Returns the edits for a daemon that maestro has not configured yet. Where producers run is up to the plan, so their
/// starts and stops are left out.
pub(crate) fn edits(
    config: &DaemonConfig,
    observed: &Observation,
    last_applied: &LastApplied,
    numbering: Numbering,
) -> Vec<(Subject, Edit)> {
    let mut edits: Vec<_> = DaemonPlugins::new(config, observed, last_applied, numbering).edits().collect();
    // Takes the differences of the object and whether it runs, or `None` if the daemon lacks the object.
    let mut add = |subject: Subject, found: Option<(Vec<Difference>, bool)>| {
        let edit =
            found.map_or(Some(Edit::Add), |(differences, is_running)| Edit::of_existing(differences, is_running));
        edits.extend(edit.map(|edit| (subject, edit)));
    };
    for (name, wanted) in &config.producers {
        let found = observed.producers.get(name).map(|found| {
            let mut differences = producers::address_differences(config, wanted, found);
            differences.extend(producers::attribute_differences(config, wanted, found, Default::default()));
            // maestro's own choice waits for the next outage or start of the producer, which may be months away.
            if !wanted.producer.has_shortened_reconnect || found.state == ProducerState::Disconnected {
                differences.extend(producers::reconnect_difference(config, wanted, found));
            }
            (differences, true)
        });
        add(Subject::Producer(name.clone()), found);
    }
    for (name, wanted) in &config.advertisers {
        let found = observed.producers.get(name).map(|found| {
            (advertising::advertiser_differences(config, wanted, found), found.state != ProducerState::Stopped)
        });
        add(Subject::Advertiser(name.clone()), found);
    }
    for (name, wanted) in &config.listeners {
        let found = observed.listeners.get(name);
        let found = found.map(|found| (producer_listeners::listener_differences(config, wanted, found), found.running));
        add(Subject::ProducerListener(name.clone()), found);
    }
    for (name, wanted) in &config.policies {
        let found = observed.policies.get(name);
        let found = found.map(|found| (policies::differences(config, wanted, found, observed), found.running));
        add(Subject::StoragePolicy(name.clone()), found);
    }
    edits.extend(updaters::edits(config, observed, last_applied));
    edits
}
