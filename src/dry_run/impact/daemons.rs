//! Predicts the effects of adding, removing, renaming or readdressing daemons. The module `aggregators` handles added
//! and removed aggregators.

use std::collections::BTreeMap;

use super::{Change, ChangeKind, Comparison, Consequence, Loss, OptionChange, differing};
use crate::desired::startup::applies_at_run_time;
use crate::util::NameSet;

impl Comparison<'_> {
    pub(super) fn compare_daemons(&mut self) {
        let Comparison { before, after, .. } = *self;
        let new = after.cluster.daemons.values().filter(|daemon| !before.cluster.daemons.contains_key(&daemon.name));
        let mut new_at: BTreeMap<_, _> =
            new.clone().filter_map(|daemon| Some((daemon.address()?, &daemon.name))).collect();
        let mut old_names = Vec::new();
        for (name, was) in &before.cluster.daemons {
            let Some(is) = after.cluster.daemons.get(name) else {
                if let Some(other) = was.address().and_then(|address| new_at.remove(&address)) {
                    old_names.push(name);
                    self.renamed.insert(other.clone());
                } else if before.relations.group_of(name).is_none() {
                    let change = Change::new(ChangeKind::DaemonRemoved, Loss::Data, "removed from the configuration");
                    self.changes
                        .record([name], change.causing([Consequence::CollectionEnds, Consequence::KeepsRunning]));
                }
                continue;
            };
            for option in differing(&was.options, &is.options) {
                let needs_restart = is.address().is_none() || !applies_at_run_time(option, is.options.get(option));
                let summary = format!("{}option {option} changes", if needs_restart { "startup " } else { "" });
                let mut change = Change::new(ChangeKind::StartupOptionChanged, Loss::Nothing, &summary);
                change.options.push(OptionChange { name: option.to_owned(), values: None });
                self.changes
                    .record([name], change.causing(needs_restart.then_some(Consequence::NewStartupFileRequired)));
            }
            let is_same_process = is.is_reached_at_other_port_of(was);
            let change = match (was.address(), is.address()) {
                (was, is) if was == is => continue,
                (_, None) => Change::new(ChangeKind::ManagementEnded, Loss::Nothing, "no longer managed by maestro")
                    .causing([Consequence::KeepsRunning]),
                (None, _) => Change::new(ChangeKind::ManagementStarted, Loss::Nothing, "now managed by maestro"),
                _ => Change::new(ChangeKind::AddressChanged, Loss::Nothing, "the address or authentication is changed")
                    .causing((!is_same_process).then_some(Consequence::OldAddressInUse)),
            };
            self.changes.record([name], change);
        }
        for name in new.map(|daemon| &daemon.name).filter(|name| after.relations.group_of(name).is_none()) {
            let groups: NameSet = after.relations.groups_above(name).cloned().collect();
            let summary = if groups.is_empty() {
                "added, but not collected by any aggregator".to_owned()
            } else {
                format!("added, and collected by {}", groups.folded())
            };
            let mut change = Change::new(ChangeKind::DaemonAdded, Loss::Nothing, &summary);
            change.groups.extend(groups.iter().cloned());
            self.changes.record((!self.renamed.contains(name)).then_some(name), change);
        }
        // The plugins keep the configuration that they got under the previous name.
        let samples = self.renamed.iter().any(|name| after.should_sample(name));
        let summary = format!("renamed to {}", self.renamed.excerpt());
        let mut change = Change::new(ChangeKind::DaemonRenamed, Loss::Nothing, &summary);
        change.new_names = self.renamed.clone();
        self.changes.record(old_names.clone(), change.causing(samples.then_some(Consequence::OldNamesInData)));
        self.renamed.extend(old_names.into_iter().cloned());
    }
}
