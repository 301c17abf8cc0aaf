//! Converts the producer names in a storage policy to the regular expressions that ldmsd expects.

use std::collections::HashMap;

use itertools::Itertools;

use super::AggregatorGroup;
use crate::util::Name;
use crate::util::alternation::Population;

/// Ends a regular expression so that it also matches the parts of a split producer, such as `node-1~2`.
const OPTIONAL_SHARE_SUFFIX: &str = "(~[0-9]+)?$";

/// Replaces the producer names in a group's storage policies with anchored expressions. ldmsd does not anchor
/// expressions, so a policy with the bare name `node-1` would also store data from `node-10`.
pub(super) fn anchor_producer_names(AggregatorGroup { producers, stores, .. }: &mut AggregatorGroup) {
    if stores.values().all(|policy| policy.producers.is_empty()) {
        return;
    }
    // A daemon's name may differ from its producer name.
    let names = producers.values().flat_map(|one| [&one.name, &one.daemon].map(|name| (name.as_str(), &one.name)));
    let by_name = names.into_group_map();
    let population = Population::of(producers.keys().map(Name::as_str));
    for policy in stores.values_mut() {
        policy.producers = to_anchored_patterns(&policy.producers, &by_name, &population);
    }
}

fn to_anchored_patterns(
    written: &[String],
    by_name: &HashMap<&str, Vec<&Name>>,
    population: &Population<'_>,
) -> Vec<String> {
    let expressions = written.iter().map(String::as_str).filter(|text| !by_name.contains_key(text));
    let expressions = expressions.map(Name::from).sorted().dedup().map(|text| text.to_string());
    let own = written.iter().filter_map(|text| by_name.get(text.as_str())).flatten().sorted().dedup();
    let own = own.map(|name| name.as_str()).collect_vec();
    let with_shares = |expression: String| match expression.strip_suffix('$') {
        Some(names) => format!("{names}{OPTIONAL_SHARE_SUFFIX}"),
        None => expression,
    };
    expressions.chain(population.distinguishing_patterns(&own).into_iter().map(with_shares)).collect()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::config::parse;
    use crate::simulation::PosixRegex;

    #[test]
    fn policy_matches_only_the_named_producers() {
        let stored_from = |producers: &str| {
            let yaml = format!(
                "daemons:
  - {{ names: 'n-[1-12]', hosts: 'n-[1-12]', endpoints: [ {{ ports: 7, maestro_comm: true }} ] }}
  - {{ names: a, hosts: a, endpoints: [ {{ ports: 7, maestro_comm: true }} ] }}
aggregators: [ {{ daemons: a, peers: [ {{ daemons: 'n-[1-12]', updaters: [ {{ interval: 1s }} ] }} ] }} ]
stores: {{ s: {{ daemons: a, plugin: {{ name: store_csv }}, schema: meminfo, producers: {producers} }} }}
"
            );
            let cluster = Arc::new(parse::parse_valid(&yaml)).resolved_for_daemons();
            let expressions = cluster.groups[&Name::from("a")].stores[&Name::from("s")].producers.clone();
            let compiled: Vec<PosixRegex> = expressions.iter().map(|text| PosixRegex::new(text).unwrap()).collect();
            let names = ["n-1-7", "n-2-7", "n-11-7", "n-1-7~2", "n-11-7~2"];
            names.into_iter().filter(|name| compiled.iter().any(|regex| regex.is_match(name))).collect::<Vec<_>>()
        };
        assert_eq!(stored_from("n-1-7"), ["n-1-7", "n-1-7~2"]);
        assert_eq!(stored_from("n-1"), ["n-1-7", "n-1-7~2"], "the name of the daemon");
        assert_eq!(stored_from("'n-[1-2]-7'"), ["n-1-7", "n-2-7", "n-1-7~2"]);
        assert_eq!(stored_from("'^n-11'"), ["n-11-7", "n-11-7~2"]);
    }
}
