//! Compares two configurations of a cluster. Counts what is removed, and detects the most frequent change in a large
//! cluster, which affects only the schedules or options of plugins.
//!
//! A truncated file, or `[1]` instead of `[1-8]`, is a valid configuration. Only the amount that it removes
//! distinguishes it from an intended change.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::fmt;

use serde::{Serialize, Serializer};

use super::{AggregatorGroup, Cluster, Plugin, Relations};
use crate::util::Name;

/// The default limit on how many of the producers, daemons, plugins or storage policies a configuration change may
/// remove, in percent.
pub(crate) const DEFAULT_MAX_REMOVED_PERCENT: u8 = 25;

/// The kinds of objects that are counted, in the order of [`ObjectCounts`].
const KINDS: [&str; 4] = ["producers", "daemons", "plugins", "storage policies"];

/// One daemon's contribution to a cluster: the number of groups that collect from it, 1 for the daemon itself, and the
/// numbers of its plugins and storage policies. Only counts are compared, so renaming a group, an endpoint or a plugin
/// removes nothing.
type ObjectCounts = [usize; 4];

/// How many producers, daemons, plugins and storage policies a configuration change removes, relative to the previous
/// configuration.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Removal {
    /// The numbers of removed producers, daemons, plugins and storage policies.
    removed: ObjectCounts,
    /// The numbers of producers, daemons, plugins and storage policies before the change.
    of: ObjectCounts,
}

/// How many objects of one kind a change removes, and how many there were.
#[derive(Serialize)]
struct RemovedCount {
    removed: usize,
    total: usize,
}

/// The form of a [`Removal`] in JSON.
#[derive(Serialize)]
struct RemovedCounts {
    producers: RemovedCount,
    daemons: RemovedCount,
    plugins: RemovedCount,
    storage_policies: RemovedCount,
}

impl Serialize for Removal {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let [producers, daemons, plugins, storage_policies] =
            std::array::from_fn(|kind| RemovedCount { removed: self.removed[kind], total: self.of[kind] });
        RemovedCounts { producers, daemons, plugins, storage_policies }.serialize(serializer)
    }
}

impl Removal {
    pub fn between(before: &Cluster, after: &Cluster) -> Removal {
        let left = object_counts(after);
        let mut successors: HashMap<&Name, &Name> = HashMap::new();
        for AggregatorGroup { aggregators, .. } in before.groups.values() {
            let remaining = aggregators.iter().find(|name| left.contains_key(name));
            successors.extend(aggregators.iter().filter_map(|name| Some((name, remaining?))));
        }
        let mut removal = Removal::default();
        for (daemon, had) in object_counts(before) {
            let mut has = left.get(daemon).copied().unwrap_or_default();
            // The rest of its group still runs the plugins and storage policies of a removed aggregator.
            if let Some(successor) = successors.get(daemon).filter(|_| !left.contains_key(daemon)) {
                has[2..].copy_from_slice(&left[successor][2..]);
            }
            for (kind, (had, has)) in had.into_iter().zip(has).enumerate() {
                removal.of[kind] += had;
                removal.removed[kind] += removed_count(had, has);
            }
        }
        removal
    }

    /// Returns whether more than `percent` percent of the producers, daemons, plugins or storage policies are removed.
    pub(crate) fn exceeds(&self, percent: u8) -> bool {
        self.removed.iter().zip(self.of).any(|(removed, of)| removed * 100 > usize::from(percent) * of)
    }
}

/// Returns how many objects of one type, such as plugins, a configuration change removes from a daemon. Removing a
/// single object is routine and does not count, as long as others remain. Otherwise, a site with two plugins could
/// never drop one of them.
fn removed_count(had: usize, has: usize) -> usize {
    match had.saturating_sub(has) {
        1 if has > 0 => 0,
        missing => missing,
    }
}

/// Formats the removal for an operator: `7 of 8 producers and 7 of 12 daemons`.
impl fmt::Display for Removal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kinds = KINDS.iter().zip(self.removed.iter().zip(self.of)).filter(|(_, (removed, _))| **removed > 0);
        let parts: Vec<String> = kinds.map(|(kind, (removed, of))| format!("{removed} of {of} {kind}")).collect();
        match parts.split_last() {
            None => f.write_str("nothing"),
            Some((only, [])) => f.write_str(only),
            Some((last, others)) => write!(f, "{} and {last}", others.join(", ")),
        }
    }
}

fn object_counts(cluster: &Cluster) -> HashMap<&Name, ObjectCounts> {
    let mut all: HashMap<&Name, ObjectCounts> = cluster.daemons.keys().map(|daemon| (daemon, [0, 1, 0, 0])).collect();
    let mut add = |daemon, object_counts: ObjectCounts| {
        if let Some(sum) = all.get_mut(daemon) {
            sum.iter_mut().zip(object_counts).for_each(|(sum, more)| *sum += more);
        }
    };
    for (_, daemon) in group_daemon_pairs(cluster) {
        add(daemon, [1, 0, 0, 0]);
    }
    for group in cluster.groups.values() {
        for aggregator in &group.aggregators {
            add(aggregator, [0, 0, group.plugins.len(), group.stores.len()]);
        }
    }
    for group in cluster.samplers.values() {
        for daemon in &group.daemons {
            add(daemon, [0, 0, group.plugins.len(), 0]);
        }
    }
    all
}

/// Returns a pair of an aggregator group and a daemon for each daemon that a group collects from, including daemons
/// that advertise themselves.
fn group_daemon_pairs(cluster: &Cluster) -> HashSet<(&Name, &Name)> {
    // A group without an updater or a subscription connects to its producers, but fetches nothing.
    let collects = |group: &AggregatorGroup| !group.updaters.is_empty() || !group.subscriptions.is_empty();
    let groups = cluster.groups.iter().filter(|(_, group)| collects(group));
    let mut collected: HashSet<(&Name, &Name)> = groups
        .flat_map(|(name, group)| group.producers.values().map(move |producer| (name, &producer.daemon)))
        .collect();
    let mut advertisers = cluster.samplers.values().flat_map(|group| &group.advertisers).peekable();
    if advertisers.peek().is_none() {
        return collected;
    }
    let relations = Relations::of(cluster);
    for daemon in advertisers.flat_map(|advertiser| &advertiser.daemons) {
        let listening = relations.advertises_to(daemon).filter_map(|group| cluster.groups.get_key_value(group));
        let listening = listening.filter(|(_, group)| collects(group) && !group.listeners.is_empty());
        collected.extend(listening.map(|(name, _)| (name, daemon)));
    }
    collected
}

impl Cluster {
    /// Returns the daemons with a plugin instance whose interval, offset or options have changed since `before`.
    /// Returns `None` if anything else has changed.
    pub(crate) fn daemons_with_only_plugin_changes(&self, before: &Cluster) -> Option<BTreeSet<&Name>> {
        let has_same_identity = |key: &Name, plugin: &Plugin| {
            let was = before.plugins.get(key);
            was.is_some_and(|was| was.instance == plugin.instance && was.plugin == plugin.plugin)
        };
        let alike = self.plugins.len() == before.plugins.len()
            && self.plugins.iter().all(|(key, plugin)| has_same_identity(key, plugin))
            && self.samplers == before.samplers
            && self.groups == before.groups
            && self.daemons == before.daemons;
        if !alike {
            return None;
        }
        let has_changed = |key: &Name| self.plugins.get(key) != before.plugins.get(key);
        let samplers = self.samplers.values().filter(|group| group.plugins.iter().any(has_changed));
        let aggregators = self.groups.values().filter(|group| {
            group.plugins.iter().chain(group.stores.values().map(|store| &store.plugin)).any(has_changed)
        });
        let samplers = samplers.flat_map(|group| &group.daemons);
        Some(samplers.chain(aggregators.flat_map(|group| &group.aggregators)).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::parse;
    use crate::config_store::layout;
    use crate::simulation::testbed::golden;

    const YAML: &str = include_str!("../../../tests/fixtures/programs/cluster.yaml");

    fn read(yaml: &str) -> Cluster {
        parse::parse_valid(&yaml.replace("NETWORK", "127.1.1"))
    }

    /// Returns the cluster of `YAML` with the replacements applied.
    fn edited(replacements: &[(&str, &str)]) -> Cluster {
        let mut after = YAML.to_owned();
        for (old, new) in replacements {
            assert!(after.contains(old), "{old}");
            after = after.replace(old, new);
        }
        read(&after)
    }

    #[test]
    fn removals_match_the_golden_file() {
        let mut seen = String::new();
        for replacements in [
            &[][..],
            &[("name: meminfo, interval: 200ms", "name: meminfo, interval: 2s")],
            &[("agg-[1-3]", "agg-[1-4]"), ("[21-23]", "[21-24]")],
            &[("sampler-[1-8]", "sampler-[1-2]"), ("NETWORK.[1-8]", "NETWORK.[1-2]")],
            &[("mode: pull, interval: 200ms", "mode: pull, interval: 1s")],
            &[("[ meminfo, loadavg ]", "[ meminfo ]")],
            &[("container: all, schema: meminfo", "container: x, schema: meminfo")],
            &[("container: all", "container: x")],
            &[("schema: meminfo } ]", "schema: meminfo, password: hunter2 } ]")],
        ] {
            // The previous configuration comes from etcd, as it does for a load.
            let before = layout::read(&layout::write(&read(YAML))).unwrap();
            let after = edited(replacements);
            let removal = Removal::between(&before, &after);
            seen += &format!("{replacements:?}\n  removes {removal}\n");
        }
        golden::compare("ctrl/removals.txt", &seen);
    }

    const ADVERTISING: &str = include_str!("../../../config/advertise.yaml");

    /// Returns the removal that the replacements cause.
    fn removed(replacements: &[(&str, &str)]) -> Removal {
        Removal::between(&read(YAML), &edited(replacements))
    }

    #[test]
    fn mistyped_hostlist_removes_most_of_the_cluster() {
        let mistyped = removed(&[("sampler-[1-8]", "sampler-[1]"), ("NETWORK.[1-8]", "NETWORK.[1]")]);
        assert_eq!(mistyped, Removal { removed: [7, 7, 14, 0], of: [11, 12, 16, 2] });
    }

    #[test]
    fn policies_that_the_rest_of_a_group_runs_are_not_removed() {
        let two = [
            ("&second-level top", "&second-level top-[1-2]"),
            ("NETWORK.31", "NETWORK.[31-32]"),
            ("top-ep", "top-[1-2]-ep"),
        ];
        let one = edited(&[("&second-level top", "&second-level top-1")]);
        assert_eq!(Removal::between(&edited(&two), &one).removed, [0, 1, 0, 0]);
    }

    #[test]
    fn truncated_file_removes_the_objects_of_its_last_sections() {
        let before = |section: &str| YAML.split_once(section).unwrap().0;
        for (section, expected) in
            [("\nstores:", [0, 0, 0, 2]), ("\nsamplers:", [0, 0, 16, 2]), ("\naggregators:", [11, 0, 16, 2])]
        {
            let removal = Removal::between(&read(YAML), &read(before(section)));
            assert_eq!(removal.removed, expected, "without {section}");
            assert!(removal.exceeds(99) && !removal.exceeds(100));
        }
    }

    #[test]
    fn renames_and_dropping_one_plugin_or_policy_do_not_count() {
        for replacements in [
            &[("sampler-[1-8]-ep", "node-[1-8]-ep")][..],
            &[("meminfo:", "memory:"), ("[ meminfo, ", "[ memory, ")],
            &[("[ meminfo, loadavg ]", "[ meminfo ]")],
            &[("  load: { daemons: *second-level, plugin: csv, container: all, schema: loadavg }\n", "")],
            &[("interval: 200ms", "interval: 1s")],
        ] {
            assert_eq!(removed(replacements).removed, [0; 4], "{replacements:?}");
        }
    }

    #[test]
    fn advertised_daemons_count_as_collected_while_a_listener_exists() {
        let all = Removal::between(&read(ADVERTISING), &Cluster::default());
        let listed = read(ADVERTISING).groups.values().map(|group| group.producers.len()).sum::<usize>();
        assert!(all.removed[0] > listed, "{all}");
        let mut deaf = read(ADVERTISING);
        deaf.groups.values_mut().for_each(|group| group.listeners.clear());
        let removal = Removal::between(&read(ADVERTISING), &deaf);
        assert_eq!(removal.removed, [all.removed[0] - listed, 0, 0, 0]);
    }

    const SMALL: &str = "
daemons:
  - { names: 's-[1-2]', hosts: 'h-[1-2]', endpoints: [ { names: 's-[1-2]-ep', ports: '1', maestro_comm: true } ] }
  - { names: 'a', hosts: 'a', endpoints: [ { names: 'a-ep', ports: '1', maestro_comm: true } ] }
samplers: [ { daemons: s-1, plugins: [ m ] }, { daemons: s-2, plugins: [ l ] } ]
aggregators:
  - { daemons: a, peers: [ { endpoints: 's-[1-2]-ep', reconnect: 1s, updaters: [ { interval: 1s } ] } ] }
stores: [ { name: st, daemons: a, plugin: c, container: x, schema: y } ]
plugins:
  m: { name: meminfo, interval: 1s }
  l: { name: loadavg, interval: 1s }
  c: { name: store_csv, config: [ { path: /d } ] }
";

    /// Returns the daemons that are affected by replacing `from` with `to`.
    fn affected(from: &str, to: &str) -> Option<Vec<String>> {
        assert!(SMALL.contains(from), "{from}");
        let (before, after) = (parse::parse_valid(SMALL), parse::parse_valid(&SMALL.replacen(from, to, 1)));
        let names = after.daemons_with_only_plugin_changes(&before)?;
        Some(names.into_iter().map(Name::to_string).collect())
    }

    #[test]
    fn plugin_change_affects_only_its_daemons() {
        assert_eq!(affected("meminfo, interval: 1s", "meminfo, interval: 2s"), Some(vec!["s-1".to_owned()]));
        assert_eq!(
            affected("loadavg, interval: 1s", "loadavg, interval: 1s, offset: 5ms"),
            Some(vec!["s-2".to_owned()])
        );
        assert_eq!(affected("/d", "/e"), Some(vec!["a".to_owned()]));
        assert_eq!(affected("meminfo", "meminfo"), Some(Vec::new()));
    }

    #[test]
    fn other_changes_are_not_rescheduling() {
        for (from, to) in [
            ("name: meminfo", "name: meminfo2"),
            ("plugins: [ l ]", "plugins: [ l, m ]"),
            ("updaters: [ { interval: 1s }", "updaters: [ { interval: 2s }"),
            ("ports: '1'", "ports: '2'"),
            ("schema: y", "schema: z"),
        ] {
            assert_eq!(affected(from, to), None, "{to}");
        }
    }
}
