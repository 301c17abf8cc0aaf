//! Finds the running storage policies that have a list of metrics which the file lacks.
//!
//! ldmsd reports such a list as it does the metrics of a policy's first set, so maestro leaves the policy alone. The list
//! is lost at the next restart.

use std::collections::HashMap;

use crate::config::model::PolicyFilter;
use crate::controller::Intent;
use crate::desired::Subject;
use crate::dry_run::impact::{Change, ChangeKind, Changes, Consequence, Loss, Object};
use crate::ldmsd::{PluginLibrary, PluginProperty};
use crate::util::Name;
use crate::util::words::pluralize;

/// The number of metrics in each set, by set name.
#[derive(Default)]
pub(super) struct SetWidths(HashMap<String, usize>);

impl SetWidths {
    /// Records the sets of a daemon, and compares its policies with the sets. The samplers must come first.
    pub(super) fn follow(
        &mut self,
        daemon: &Name,
        Intent { config, observed, .. }: &Intent<'_>,
        changes: &mut Changes,
    ) {
        let own = observed.published.iter();
        self.0.extend(own.filter_map(|(name, set)| Some((name.to_string(), set.metric_count? as usize))));
        for (name, wanted) in &config.policies {
            let stores_all = wanted.policy.metrics.is_empty() && wanted.policy.decomposition.is_none();
            let Some(found) = observed.policies.get(name).filter(|_| stores_all) else { continue };
            let filter = PolicyFilter::new(found.schema.as_deref(), None, &found.producers);
            let sets = observed.offered_sets().filter(|(producer, set)| filter.matches(&set.schema, producer));
            let narrowest = sets.filter_map(|(_, set)| self.0.get(&set.instance).copied()).min();
            let Some(width) = narrowest.filter(|width| (1..*width).contains(&found.metrics.len())) else { continue };

            let subject = Subject::StoragePolicy(name.clone());
            let stored = pluralize(found.metrics.len(), "metric");
            let summary = format!("{subject} stores {stored}, and the file asks for all {width}");
            let keeps_columns = PluginLibrary::named(&wanted.library).has(PluginProperty::KeepsColumns);
            let (loss, columns) = if keeps_columns {
                (Loss::Data, Consequence::ColumnsKept)
            } else {
                (Loss::Unknown, Consequence::ColumnsChange)
            };
            let change =
                Change { object: Object::of(&subject), ..Change::new(ChangeKind::ObjectChanged, loss, &summary) };
            changes.record([daemon], change.causing([Consequence::RestartRequired, columns]));
        }
    }
}
