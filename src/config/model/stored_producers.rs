//! Converts the producer names in a storage policy to the regular expressions that ldmsd expects.

use std::collections::{BTreeMap, BTreeSet};

use super::{AggregatorGroup, Producer};
use crate::util::Name;
use crate::util::alternation::distinguishing_patterns;

/// Ends a regular expression so that it also matches the parts of a split producer, such as `node-1~2`.
const OPTIONAL_SHARE_SUFFIX: &str = "(~[0-9]+)?$";

/// Replaces the producer names in a group's storage policies with anchored expressions. ldmsd does not anchor
/// expressions, so a policy with the bare name `node-1` would also store data from `node-10`.
pub(super) fn anchor_producer_names(AggregatorGroup { producers, stores, .. }: &mut AggregatorGroup) {
    for policy in stores.values_mut().filter(|policy| !policy.producers.is_empty()) {
        policy.producers = to_anchored_patterns(&policy.producers, producers);
    }
}

fn to_anchored_patterns(written: &[String], producers: &BTreeMap<Name, Producer>) -> Vec<String> {
    let written: BTreeSet<Name> = written.iter().map(|text| Name::from(text.as_str())).collect();
    // A daemon's name may differ from its producer name.
    let is_named = |producer: &Producer| written.contains(&producer.name) || written.contains(&producer.daemon);
    let (own, others): (Vec<&Producer>, Vec<&Producer>) = producers.values().partition(|one| is_named(one));
    let names: BTreeSet<&Name> = own.iter().flat_map(|producer| [&producer.name, &producer.daemon]).collect();
    let mut expressions: Vec<String> =
        written.iter().filter(|text| !names.contains(text)).map(ToString::to_string).collect();
    if own.is_empty() {
        return expressions;
    }
    let [own, others] = [own, others].map(|all| all.into_iter().map(|one| one.name.to_string()).collect::<Vec<_>>());
    let with_shares = |expression: String| match expression.strip_suffix('$') {
        Some(names) => format!("{names}{OPTIONAL_SHARE_SUFFIX}"),
        None => expression,
    };
    expressions.extend(distinguishing_patterns(&own, &others).into_iter().map(with_shares));
    expressions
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
