//! Reports on the objects that a daemon had before maestro configured it: what maestro changes, and which plugins keep
//! options that it did not send.

use std::collections::{BTreeMap, BTreeSet};

use super::Reconciler;
use crate::agent::Outcome;
use crate::controller::facts::finding::Finding;
use crate::desired::{Change, DaemonConfig, DaemonPlugins, Difference, Edit, Subject, edits};
use crate::ldmsd::Verb;
use crate::report::ClusterEvent;
use crate::report::catalog::daemon_settings::PluginOptionsUnknown;
use crate::report::catalog::events::daemons::{FoundObjectChanged, UnknownUpdaterRemoved};
use crate::util::words::plural;
use crate::util::{Name, NameSet};

/// The state for the daemon's current process.
#[derive(Debug, Default)]
pub(super) struct FoundObjects {
    /// Whether this or an earlier maestro instance has logged the edits.
    pub(super) are_edits_logged: bool,
    /// The plugins whose options maestro did not send, by their names on the daemon.
    pub(super) plugins: BTreeSet<Name>,
    /// Whether the daemon has had commands since its record in the checkpoint was written. The first reconciliation
    /// resets it.
    pub(super) is_record_outdated: bool,
}

impl FoundObjects {
    /// Forgets a plugin that has accepted maestro's options.
    pub(super) fn record_result(&mut self, change: &Change, result: &Outcome) {
        if let Subject::Plugin(plugin) = &change.subject
            && change.sends(Verb::Config)
            && *result == Outcome::Applied
        {
            self.plugins.remove(plugin);
        }
    }

    pub(super) fn finding(&self) -> Option<Finding> {
        if self.plugins.is_empty() {
            return None;
        }
        let finding = Finding::new(|all| PluginOptionsUnknown { daemons: all.places, plugins: all.objects });
        Some(finding.with_objects(self.plugins.iter().cloned().collect()))
    }
}

impl Reconciler {
    /// Must precede the review of the record, which assumes that these plugins are configured as desired.
    pub(super) fn note_found_plugins(&mut self, config: &DaemonConfig) {
        if std::mem::take(&mut self.found.is_record_outdated) {
            // The previous maestro has probably loaded these just before it ended, perhaps with other options.
            let plugins = DaemonPlugins::new(config, &self.observed, &self.last_applied, self.numbering);
            for entry in plugins.loaded_since_record(&self.found.plugins) {
                self.last_applied.mark_unknown(entry);
            }
        }
        self.found.plugins.retain(|plugin| self.observed.plugins.contains_key(plugin));
        self.found
            .plugins
            .extend(DaemonPlugins::new(config, &self.observed, &self.last_applied, self.numbering).unrecorded());
    }

    /// Returns an event for each found object that maestro changes or removes, once for each process of the daemon.
    pub(super) fn log_edits(&mut self, config: &DaemonConfig) -> Vec<ClusterEvent> {
        let mut events = Vec::new();
        if std::mem::replace(&mut self.found.are_edits_logged, true) {
            return events;
        }
        let changed =
            |subject, differences| FoundObjectChanged { daemon: self.name().clone(), subject, differences }.into();
        let mut producers: BTreeMap<String, NameSet> = BTreeMap::new();
        for edit in edits(config, &self.observed, &self.last_applied, self.numbering) {
            match edit {
                (Subject::Updater(updater), Edit::Remove) => {
                    events.push(UnknownUpdaterRemoved { aggregator: self.name().clone(), updater }.into());
                }
                (Subject::Producer(name), Edit::Change(differences)) => {
                    producers.entry(describe(&differences)).or_default().insert(name);
                }
                // No daemon can change these. It rejects the command, and that is reported.
                (Subject::Advertiser(_) | Subject::ProducerListener(_), _) => {}
                (subject, Edit::Change(differences)) => {
                    events.push(changed(subject.to_string(), describe(&differences)));
                }
                _ => {}
            }
        }
        for (differences, names) in producers {
            events.push(changed(
                format!("{} {}", plural(names.len(), "producer", "producers"), names.excerpt()),
                differences,
            ));
        }
        events
    }
}

/// Leaves out the values of an address, so that thousands of producers can share one event.
fn describe(differences: &[Difference]) -> String {
    let text = |difference: &Difference| match difference.option {
        option @ ("host" | "port") => option.to_owned(),
        _ => difference.to_string(),
    };
    differences.iter().map(text).collect::<Vec<_>>().join(", ")
}
