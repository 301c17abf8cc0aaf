//! Reports on the objects that a daemon had before maestro configured it: what maestro changes, and which plugins keep
//! options that it did not send.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use itertools::Itertools;

use super::Reconciler;
use super::outcome::ReconcileOutcome;
use crate::agent::Outcome;
use crate::controller::facts::finding::Finding;
use crate::desired::{Change, DaemonConfig, DaemonPlugins, Difference, Edit, Subject, edits};
use crate::ldmsd::Verb;
use crate::report::ClusterEvent;
use crate::report::catalog::daemon_settings::PluginOptionsUnknown;
use crate::report::catalog::events::daemons::{FoundObjectChanged, PluginsAdopted, UnknownUpdaterRemoved};
use crate::util::words::plural;
use crate::util::{MonoTime, Name, NameSet};

/// No evidence can end a doubt about the options of a plugin, so it expires.
const DOUBT_DURATION: Duration = Duration::from_hours(1);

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
    /// As in [`crate::desired::DaemonRecord::file_plugins`]. Unlike the rest, it outlasts the process.
    pub(super) file_plugins: BTreeMap<Name, String>,
    /// The plugins that may have lost a change and cannot be reloaded, and until when the status says so.
    pub(super) doubted: BTreeMap<Name, MonoTime>,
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
        if self.doubted.is_empty() {
            return None;
        }
        let finding = Finding::new(|all| PluginOptionsUnknown { daemons: all.places, plugins: all.objects });
        Some(finding.with_objects(self.doubted.keys().cloned().collect()))
    }
}

impl Reconciler {
    /// Must precede the review of the record, which assumes that these plugins are configured as desired.
    pub(super) fn note_found_plugins(&mut self, config: &DaemonConfig, outcome: &mut ReconcileOutcome, now: MonoTime) {
        if std::mem::take(&mut self.found.is_record_outdated) {
            // The previous maestro has probably loaded these just before it ended, perhaps with other options.
            let plugins = DaemonPlugins::new(config, &self.observed, &self.last_applied, self.numbering);
            for entry in plugins.loaded_since_record(&self.found.plugins) {
                self.last_applied.mark_unknown(entry);
            }
        }
        self.found.plugins.retain(|plugin| self.observed.plugins.contains_key(plugin));
        let new: Vec<Name> = DaemonPlugins::new(config, &self.observed, &self.last_applied, self.numbering)
            .unrecorded()
            .filter(|plugin| !self.found.plugins.contains(plugin))
            .collect();
        self.found.plugins.extend(new.iter().cloned());
        if !new.is_empty() || self.found.plugins.iter().any(|plugin| !self.found.file_plugins.contains_key(plugin)) {
            self.correct_outdated_file(config, &new, outcome, now);
        }
        self.found.file_plugins.retain(|plugin, _| self.observed.plugins.contains_key(plugin));
        self.found.doubted.retain(|plugin, until| now < *until && self.observed.plugins.contains_key(plugin));
        outcome.requeue_by(self.found.doubted.values().min().copied());
    }

    /// Reloads each `new` plugin whose options have changed since the daemon first loaded it from a file. ldmsd does not
    /// show whether that file has been generated again.
    fn correct_outdated_file(
        &mut self,
        config: &DaemonConfig,
        new: &[Name],
        outcome: &mut ReconcileOutcome,
        now: MonoTime,
    ) {
        let plugins = DaemonPlugins::new(config, &self.observed, &self.last_applied, self.numbering);
        let (mut to_reload, mut adopted) = (Vec::new(), NameSet::default());
        let digests = plugins.option_digests().into_iter().filter(|(name, _)| self.found.plugins.contains(name));
        for (name, [digest, legacy_digest]) in digests {
            match self.found.file_plugins.get_mut(&name) {
                None => {
                    adopted.extend(new.contains(&name).then(|| name.clone()));
                    self.found.file_plugins.insert(name, digest);
                }
                // A new default is no edit of the file.
                Some(first) if *first == legacy_digest => *first = digest,
                Some(first) if *first != digest && new.contains(&name) => {
                    first.clear();
                    if let Some(entry) = plugins.entry_for_reload(&name) {
                        to_reload.push(entry);
                    } else {
                        self.found.doubted.insert(name, now + DOUBT_DURATION);
                    }
                }
                Some(_) => {}
            }
        }
        to_reload.into_iter().for_each(|entry| self.last_applied.mark_unknown(entry));
        if !adopted.is_empty() {
            outcome.events.push(PluginsAdopted { daemon: self.name().clone(), plugins: adopted }.into());
        }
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
    differences.iter().map(text).join(", ")
}
