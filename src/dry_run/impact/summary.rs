//! Describes a change for `load` and `history`, with the lines of `diff`.

use std::collections::BTreeMap;

use itertools::Itertools;

use super::predict_changes;
use crate::config::model::Cluster;
use crate::util::words::{NAMES_WIDTH, pluralize, truncated_hostlist};
use crate::util::{NameSet, printable};

const MAX_LINES: usize = 10;

/// Returns one line for each effect on the daemons, the greatest loss first.
pub fn summarize(before: Cluster, after: Cluster, is_maestro_running: bool) -> String {
    if before.daemons.is_empty() {
        let names: NameSet = after.daemons.keys().cloned().collect();
        return format!(
            "{} added ({})",
            pluralize(names.len(), "daemon"),
            truncated_hostlist(&names, Some(NAMES_WIDTH))
        );
    }
    let changes = predict_changes(before, after, is_maestro_running.then_some(&BTreeMap::new()));
    if changes.is_empty() {
        return "the running daemons are not affected".to_owned();
    }
    let lines = changes.iter().take(MAX_LINES).map(|change| printable(&change.to_string()).into_owned());
    let omitted = changes.len().checked_sub(MAX_LINES).filter(|count| *count > 0);
    lines.chain(omitted.map(|count| format!("and {}", pluralize(count, "more change")))).join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::parse;
    use crate::config_store::layout;
    use crate::simulation::testbed::golden;

    const YAML: &str = include_str!("../../../tests/fixtures/programs/cluster.yaml");

    #[test]
    fn summaries_match_the_golden_file() {
        let read = |yaml: &str| parse::parse_valid(&yaml.replace("NETWORK", "127.1.1"));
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
            let after = read(&replacements.iter().fold(YAML.to_owned(), |yaml, (old, new)| yaml.replace(old, new)));
            seen += &format!("{replacements:?}\n  {}\n", summarize(before, after, true).replace('\n', "\n  "));
        }
        golden::compare("ctrl/summaries.txt", &seen);
    }

    /// Nodes at 5 s, and for each of `partitions` an entry before theirs, with a plugin and an updater at 1 s.
    fn site(partitions: &[&str], top_interval: &str) -> Cluster {
        let entries = |entry: fn(&str, &str) -> String| {
            partitions.iter().map(|name| entry(name, "1s")).chain([entry("node", "5s")]).join(", ")
        };
        let names = partitions.iter().chain(&["node", "agg", "top"]).join(",");
        let samplers =
            entries(|name, time| format!("{{ daemons: {name}, plugins: [ {{ name: meminfo, interval: {time} }} ] }}"));
        let peers = entries(|name, time| {
            format!("{{ daemons: {name}, reconnect: 500ms, updaters: [ {{ interval: {time} }} ] }}")
        });
        parse::parse_valid(&format!(
            "daemons: [ {{ names: '{names}', hosts: '{names}', endpoints: [ {{ ports: 411, maestro_comm: true }} ] }} ]
samplers: [ {samplers} ]
aggregators:
  - {{ daemons: agg, peers: [ {peers} ] }}
  - {{ daemons: top, peers: [ {{ daemons: agg, reconnect: 500ms, updaters: [ {{ interval: {top_interval} }} ] }} ] }}"
        ))
    }

    #[test]
    fn entries_that_come_and_go_change_no_other_updater_or_plugin() {
        let (plain, mixed) = (site(&[], "1s"), site(&["gpu"], "1s"));
        let (added, removed) = (summarize(plain.clone(), mixed.clone(), true), summarize(mixed, plain.clone(), true));
        assert!(added.contains("agg: the updater for gpu is added"), "{added}");
        assert!(removed.contains("agg: the updater for gpu is removed. No samples are lost."), "{removed}");
        for text in [added, removed] {
            assert!(["interval", "updtr_", "@", "producers"].iter().all(|word| !text.contains(word)), "{text}");
        }
        let slower = summarize(plain, site(&[], "5s"), true);
        assert!(
            slower.contains("top: the updater changes (interval 1s -> 5s") && slower.ends_with("No samples are lost."),
            "{slower}"
        );
    }

    #[test]
    fn level_that_skips_the_samples_of_a_new_partition_is_named_once() {
        let added = summarize(site(&[], "5s"), site(&["gpu"], "5s"), true);
        assert!(added.starts_with("gpu: `meminfo` samples every 1s, but `top` fetches it only every 5s."), "{added}");
        let later = summarize(site(&["gpu"], "5s"), site(&["gpu", "big"], "5s"), true);
        assert!(later.starts_with("big: `meminfo`") && !later.contains("gpu: "), "{later}");
    }
}
