//! Checks that a drain leaves each affected group with an aggregator that can take over.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use crate::config::model::{Cluster, Exemption};
use crate::placement::Readiness;
use crate::report::status::Status;
use crate::util::words::are;
use crate::util::{Name, NameSet};

/// Returns the [`Readiness`] of each aggregator, which determines whether it can take over producers.
pub(super) fn readiness_by_name(status: &Status) -> BTreeMap<Name, Readiness> {
    let aggregators = status.groups.iter().flat_map(|group| group.aggregators.iter().map(move |each| (group, each)));
    aggregators.map(|(group, aggregator)| (aggregator.name.clone(), status.readiness(group, aggregator))).collect()
}

/// A drain would leave a group without an aggregator that can take over. The sets list the members that an operator
/// has not drained, by their obstacle.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct NoTakeover {
    group: Name,
    down: NameSet,
    paused: NameSet,
    unable_to_store: NameSet,
}

impl fmt::Display for NoTakeover {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let NoTakeover { group, down, paused, unable_to_store } = self;
        write!(f, "group {group} would have no aggregator left to take over")?;
        let mut conjunction = ", because";
        for (names, state) in [(down, "down"), (paused, "paused"), (unable_to_store, "unable to store data")] {
            if !names.is_empty() {
                write!(f, "{conjunction} {} {} {state}", names.folded(), are(names.len()))?;
                conjunction = " and";
            }
        }
        f.write_str(
            ". Nothing was drained. To drain anyway, add --force. A drained aggregator then keeps collecting until \
             another aggregator can take over",
        )
    }
}

/// Returns the first group in which no aggregator could take over if `names` were drained.
pub(super) fn find_group_without_takeover(
    names: &BTreeSet<Name>,
    cluster: &Cluster,
    drained: &BTreeMap<Name, Exemption>,
    readiness: &BTreeMap<Name, Readiness>,
) -> Option<NoTakeover> {
    let is_drained = |name: &Name| names.contains(name) || drained.contains_key(name) || cluster.is_drained(name);
    // The stored drains are newer than those in the status.
    let readiness_of =
        |name: &Name| Readiness { is_drained: is_drained(name), ..readiness.get(name).copied().unwrap_or_default() };
    let (name, group) = cluster.groups.iter().find(|(_, group)| {
        let is_concerned = group.aggregators.iter().any(|aggregator| names.contains(aggregator));
        is_concerned && !group.aggregators.iter().any(|aggregator| readiness_of(aggregator).is_spare())
    })?;
    let mut obstacles = NoTakeover { group: name.clone(), ..NoTakeover::default() };
    for aggregator in group.aggregators.iter().filter(|aggregator| !is_drained(aggregator)) {
        let list = match readiness_of(aggregator) {
            Readiness { is_down: true, .. } => &mut obstacles.down,
            Readiness { is_paused: true, .. } => &mut obstacles.paused,
            _ => &mut obstacles.unable_to_store,
        };
        list.insert(aggregator.clone());
    }
    Some(obstacles)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::parse;

    fn cluster() -> Cluster {
        let yaml = "
daemons:
  - { names: 's-[1-4]', hosts: 'n-[1-4]', endpoints: [ { names: 's-[1-4]-ep', ports: 1, maestro_comm: true } ] }
  - { names: 'a-[1-3]', hosts: 'h-[1-3]', drained: a-3, endpoints: [ { names: 'a-[1-3]-ep', ports: 1, maestro_comm: true } ] }
  - { names: top, hosts: top, endpoints: [ { names: top-ep, ports: 1, maestro_comm: true } ] }
aggregators:
  - { daemons: 'a-[1-3]', peers: [ { endpoints: 's-[1-4]-ep', reconnect: 1s, updaters: [ { interval: 1s } ] } ] }
  - { daemons: top, peers: [ { endpoints: 'a-[1-3]-ep', reconnect: 1s, updaters: [ { interval: 1s } ] } ] }
";
        parse::parse_valid(yaml)
    }

    fn check_drain(names: &[&str], drained: &[&str], down: &[&str]) -> Option<NoTakeover> {
        let names = names.iter().map(|name| Name::from(*name)).collect();
        let drained = drained.iter().map(|name| (Name::from(*name), Exemption::default())).collect();
        let down = down.iter().map(|name| (Name::from(*name), Readiness { is_down: true, ..Readiness::default() }));
        find_group_without_takeover(&names, &cluster(), &drained, &down.collect())
    }

    fn check_with_partner(partner: Readiness) -> Option<NoTakeover> {
        find_group_without_takeover(
            &["a-1".into()].into(),
            &cluster(),
            &BTreeMap::new(),
            &[("a-2".into(), partner)].into(),
        )
    }

    #[test]
    fn partner_must_be_able_to_take_over_without_an_operator() {
        let ready = Readiness::default();
        let partner = NameSet::from_iter(["a-2".into()]);
        assert_eq!(check_with_partner(Readiness { is_returning: true, is_disconnected: true, ..ready }), None);
        assert_eq!(check_with_partner(Readiness { is_paused: true, ..ready }).unwrap().paused, partner);
        let obstacles = check_with_partner(Readiness { cannot_store: true, ..ready });
        assert_eq!(obstacles.unwrap().unable_to_store, partner);
    }

    #[test]
    fn group_must_keep_an_aggregator_that_is_up_and_not_drained() {
        assert_eq!(check_drain(&["a-1"], &[], &[]), None);
        assert_eq!(check_drain(&["a-3"], &[], &["top"]), None, "another group does not matter");
        for (names, drained, down, group) in [
            (&["a-1", "a-2"][..], &[][..], &[][..], "a-[1-3]"),
            (&["a-1"], &["a-2"], &[], "a-[1-3]"),
            (&["a-1"], &[], &["a-2"], "a-[1-3]"),
            (&["top"], &[], &[], "top"),
        ] {
            let down_names = down.iter().copied().map(Name::from).collect();
            let expected = NoTakeover { group: group.into(), down: down_names, ..NoTakeover::default() };
            assert!(expected.to_string().contains("--force"), "{expected}");
            assert_eq!(check_drain(names, drained, down), Some(expected));
        }
    }
}
