//! Keeps the objects of this cluster apart on an aggregator that another cluster has configured before.
//!
//! Both maestros give their updaters, storage policies and plugins the same names. The second maestro therefore
//! prefixes its names with the name of its cluster. The rest of the controller sees these objects without the prefix.
//! Of the other cluster's objects, it sees only the updaters.

use std::path::Path;

use super::Reconciler;
use crate::agent::{ApplyRequest, Collected, Observed, Report};
use crate::desired::{Change, IndexedCluster, is_made_by_maestro};
use crate::ldmsd::{Attribute, Command, Numbering, Verb};
use crate::report::ClusterEvent;
use crate::report::catalog::events::daemons::AggregatorShared;
use crate::util::Name;

impl Reconciler {
    /// Translates the object names in a report to those that the controller uses. Returns an event when it
    /// first finds that another cluster has configured the aggregator. `cluster` is this cluster's name in
    /// etcd, or its file's path.
    pub(crate) fn strip_name_prefix(
        &mut self,
        report: &mut Report,
        site: &IndexedCluster,
        cluster: &str,
    ) -> Option<ClusterEvent> {
        let mut event = None;
        if let Report::Up { numbering: Numbering::V45, observed, .. } = report
            && let (Some(producers), Some(updaters)) = (&observed.producers, &observed.updaters)
            && self.identity.is_unknown()
            && site.is_second_cluster(self.name(), producers, updaters)
        {
            let prefix = Name::from(name_prefix_for_cluster(cluster));
            event = Some(AggregatorShared { aggregator: self.name().clone(), prefix: prefix.clone() }.into());
            self.identity.set_name_prefix(prefix);
        }
        let prefix = self.identity.name_prefix()?;
        match report {
            Report::Up { observed, .. } | Report::Observed { observed, .. } | Report::Done { observed, .. } => {
                strip_from_observation(observed, prefix);
            }
            Report::Sets { collected: Collected { stored, senders, .. }, .. } => {
                retain_prefixed(senders, prefix);
                if let Some(stored) = stored {
                    retain_prefixed(stored, prefix);
                }
            }
            Report::FirstResponse
            | Report::Metrics(_)
            | Report::Written(_)
            | Report::Counts(_)
            | Report::Silence(_)
            | Report::Unreadable { .. }
            | Report::Down { .. } => {}
        }
        event
    }

    /// Adds this cluster's name prefix, if it has one, to the object names in the commands of `order`.
    pub(super) fn add_name_prefix(&self, order: &mut ApplyRequest) {
        let Some(prefix) = self.identity.name_prefix() else { return };
        let mut changes: Vec<Change> = order.changes.to_vec();
        for step in changes.iter_mut().flat_map(|change| &mut change.steps) {
            add_prefix_to_command(&mut step.command, prefix);
        }
        order.changes = changes.into();
    }
}

/// Returns the prefix for the object names of a cluster: `site_` for the cluster `site` or the file
/// `/etc/maestro/site.yaml`.
fn name_prefix_for_cluster(cluster: &str) -> String {
    let name = Path::new(cluster).file_stem().unwrap_or_default().to_string_lossy();
    let name = name.replace(|letter: char| !letter.is_ascii_alphanumeric(), "-");
    format!("{name}_")
}

/// Keeps only the objects whose names have the prefix, and removes the prefix.
fn retain_prefixed<T, Map>(objects: &mut Map, prefix: &str)
where
    Map: Default + IntoIterator<Item = (Name, T)> + FromIterator<(Name, T)>,
{
    let strip = |(name, object): (Name, T)| Some((name.strip_prefix(prefix)?.into(), object));
    *objects = std::mem::take(objects).into_iter().filter_map(strip).collect();
}

/// Removes the prefix from this cluster's objects, and hides the other objects except for updaters.
fn strip_from_observation(observed: &mut Observed, prefix: &str) {
    if let Some(updaters) = &mut observed.updaters {
        for (name, mut updater) in std::mem::take(updaters) {
            updater.name = match name.strip_prefix(prefix) {
                Some(stripped) => Name::from(stripped),
                // The underscore keeps the other cluster's updaters from being taken for this cluster's.
                None if is_made_by_maestro(&name) => format!("_{name}").into(),
                None => name.clone(),
            };
            updaters.insert(updater.name.clone(), updater);
        }
    }
    if let Some(policies) = &mut observed.policies {
        retain_prefixed(policies, prefix);
        for (name, policy) in policies.iter_mut() {
            policy.name.clone_from(name);
        }
    }
    if let Some(plugins) = &mut observed.plugins {
        retain_prefixed(plugins, prefix);
        for (name, plugin) in plugins.iter_mut() {
            plugin.name.clone_from(name);
        }
    }
    if let Some(newest) = &mut observed.newest {
        retain_prefixed(newest, prefix);
    }
}

fn add_prefix_to_command(command: &mut Command, prefix: &str) {
    use Verb::{Config, Load, Start, Stop, StrgpAdd, Term};
    let verb = command.verb;
    let word = verb.to_string();
    let has_prefixed_name =
        word.starts_with("updtr_") || word.starts_with("strgp_") || matches!(verb, Load | Config | Start | Stop | Term);
    for (attribute, value) in &mut command.attributes {
        // A storage policy names the instance of its plugin.
        if (*attribute == Attribute::Name && has_prefixed_name) || (*attribute == Attribute::Plugin && verb == StrgpAdd)
        {
            value.insert_str(0, prefix);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefix_is_added_to_updaters_policies_and_plugins_but_not_to_producers() {
        assert_eq!(name_prefix_for_cluster("/etc/maestro/my site.yaml"), "my-site_");
        let prefixed = |line: &str| {
            let mut command = Command::from_words(line.split(" ")).unwrap();
            add_prefix_to_command(&mut command, "b_");
            command.to_string()
        };
        for (line, expected) in [
            ("strgp_add name=mem plugin=csv container=c", "strgp_add name=b_mem plugin=b_csv container=c"),
            ("load name=csv plugin=store_csv", "load name=b_csv plugin=store_csv"),
            ("updtr_prdcr_add name=updtr_0 regex=.*", "updtr_prdcr_add name=b_updtr_0 regex=.*"),
            ("prdcr_stop name=node-1", "prdcr_stop name=node-1"),
        ] {
            assert_eq!(prefixed(line), expected);
        }
    }
}
