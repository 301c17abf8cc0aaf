//! Decides which parts of a daemon are queried after changes, so that the observation shows their effect.

use std::collections::BTreeSet;

use super::polling::scope_of_producers;
use crate::agent::Scope;
use crate::desired::{Change, DaemonConfig, Run, Subject, needs_shorter_timer};
use crate::ldmsd::observation::ProducerState;
use crate::ldmsd::{Observation, Verb};
use crate::util::Name;

/// Returns the parts of a daemon's state that `changes` may affect on the way from `observed` to `config`.
pub(super) fn read_back_scope(changes: &[Change], config: &DaemonConfig, observed: &Observation) -> Scope {
    let mut scope = Scope::default();
    let mut producers = BTreeSet::new();
    for change in changes {
        match &change.subject {
            Subject::ProducerStopped(name) | Subject::Producer(name) | Subject::Advertiser(name) => {
                producers.insert(name.clone());
            }
            Subject::ProducersStarted(_) | Subject::ProducerTimers(_) => {
                producers.extend(producers_to_start(config, observed));
                // An advertised producer has joined the matching updaters without a command, and may have matched none.
                scope.updaters |= !config.advertised.is_empty();
            }
            Subject::Updater(_) | Subject::Boost(_) => scope.updaters = true,
            Subject::ProducerListener(_) => scope.listeners = true,
            Subject::StoragePolicy(_) => scope.policies = true,
            Subject::Plugin(_) | Subject::WriteMeter => {
                scope.plugins = true;
                // When a store is re-created, its storage policies are deleted first.
                scope.policies |= change.steps.iter().any(|step| step.command.verb == Verb::StrgpDel);
            }
            Subject::AuthDomain(_)
            | Subject::Listener(_)
            | Subject::Environment(_)
            | Subject::Setting(_)
            | Subject::LogLevel(_)
            | Subject::LogFile
            | Subject::Service(_)
            | Subject::Subscription(_) => {}
        }
    }
    scope.include(scope_of_producers(producers, observed));
    scope
}

/// Returns the producers that are about to be started. The change itself names them only in a regular expression.
fn producers_to_start(config: &DaemonConfig, observed: &Observation) -> BTreeSet<Name> {
    let is_running = |name: &Name| {
        observed.producers.get(name).is_some_and(|found| {
            !matches!(found.state, ProducerState::Stopped | ProducerState::Standby)
                && !needs_shorter_timer(config, found)
        })
    };
    let configured = config.producers.iter().map(|(name, wanted)| (name, wanted.run));
    let advertised = config.advertised.iter().map(|(name, run)| (name, *run));
    configured
        .chain(advertised)
        .filter(|(name, run)| matches!(run, Run::Started | Run::Standby) && !is_running(name))
        .map(|(name, _)| name.clone())
        .collect()
}
