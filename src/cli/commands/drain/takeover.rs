//! Checks that a drain leaves each affected group with an aggregator that can take over.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use crate::cli::commands::exemptions::shell_argument;
use crate::config::model::{Cluster, Exemption};
use crate::placement::Readiness;
use crate::report::catalog::collection::DataPathBlocked;
use crate::report::status::{Aggregator, Group, Status};
use crate::util::words::are;
use crate::util::{Name, NameSet};

/// Returns the [`Readiness`] of each aggregator, which determines whether it can take over producers.
pub(super) fn readiness_by_name(status: &Status) -> BTreeMap<Name, Readiness> {
    let aggregators = status.groups.iter().flat_map(|group| group.aggregators.iter().map(move |each| (group, each)));
    aggregators.map(|(group, aggregator)| (aggregator.name.clone(), status.readiness(group, aggregator))).collect()
}

/// Returns whether maestro bypasses an aggregator for a blocked path.
pub(super) fn is_bypassed(status: &Status, aggregator: &Name) -> bool {
    let mut conditions = status.assessment.conditions.iter();
    conditions.any(|each| each.code == DataPathBlocked::CODE && each.aggregator.as_ref() == Some(aggregator))
}

/// Returns whether a bypassed aggregator delivers nothing at all. The producers of a trial or a search do not count.
pub(super) fn is_cut_off(status: &Status, group: &Group, aggregator: &Aggregator) -> bool {
    let is_unproven = |producer: &Name| {
        group.unreached.contains(producer) || group.moving.iter().any(|moving| moving.producers.contains(producer))
    };
    is_bypassed(status, &aggregator.name) && (aggregator.sets == 0 || aggregator.producers.iter().all(is_unproven))
}

/// Returns the aggregators of all groups that are cut off.
pub(super) fn cut_off_aggregators(status: &Status) -> NameSet {
    let aggregators = status.groups.iter().flat_map(|group| group.aggregators.iter().map(move |each| (group, each)));
    aggregators.filter(|(group, each)| is_cut_off(status, group, each)).map(|(_, each)| each.name.clone()).collect()
}

/// A drain would leave a group without an aggregator that can take over. The sets list the members that an operator
/// has not drained, by their obstacle.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct NoTakeover {
    group: Name,
    down: NameSet,
    paused: NameSet,
    unable_to_store: NameSet,
    cut_off: NameSet,
}

impl fmt::Display for NoTakeover {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let NoTakeover { group, down, paused, unable_to_store, cut_off } = self;
        write!(f, "group {group} would have no aggregator left to take over")?;
        let mut conjunction = ", because";
        for (names, state) in [
            (down, "down"),
            (paused, "paused"),
            (unable_to_store, "unable to store data"),
            (cut_off, "bypassed for a blocked data path"),
        ] {
            if !names.is_empty() {
                write!(f, "{conjunction} {} {} {state}", names.folded(), are(names.len()))?;
                conjunction = " and";
            }
        }
        f.write_str(". Nothing was drained. ")?;
        if !cut_off.is_empty() {
            write!(
                f,
                "If that path is repaired, first run `maestro_ctrl undrain {} --wait`. ",
                shell_argument(cut_off)
            )?;
        }
        f.write_str(
            "To drain anyway, add --force. A drained aggregator then keeps collecting until \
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
    cut_off: &NameSet,
) -> Option<NoTakeover> {
    let is_drained = |name: &Name| names.contains(name) || drained.contains_key(name) || cluster.is_drained(name);
    // The stored drains are newer than those in the status.
    let readiness_of =
        |name: &Name| Readiness { is_drained: is_drained(name), ..readiness.get(name).copied().unwrap_or_default() };
    let can_take_over = |name: &Name| readiness_of(name).is_spare() && !cut_off.contains(name);
    let (name, group) = cluster.groups.iter().find(|(_, group)| {
        let is_concerned = group.aggregators.iter().any(|aggregator| names.contains(aggregator));
        is_concerned && !group.aggregators.iter().any(can_take_over)
    })?;
    let mut obstacles = NoTakeover { group: name.clone(), ..NoTakeover::default() };
    for aggregator in group.aggregators.iter().filter(|aggregator| !is_drained(aggregator)) {
        let list = match readiness_of(aggregator) {
            Readiness { is_down: true, .. } => &mut obstacles.down,
            Readiness { is_paused: true, .. } => &mut obstacles.paused,
            _ if cut_off.contains(aggregator) => &mut obstacles.cut_off,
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
    use crate::report::Moving;
    use crate::report::status::DaemonState;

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
        find_group_without_takeover(&names, &cluster(), &drained, &down.collect(), &NameSet::default())
    }

    fn check_with_partner(partner: Readiness) -> Option<NoTakeover> {
        find_group_without_takeover(
            &["a-1".into()].into(),
            &cluster(),
            &BTreeMap::new(),
            &[("a-2".into(), partner)].into(),
            &NameSet::default(),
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
    fn bypassed_partner_takes_over_only_if_it_delivers_some_producer() {
        let refusal = |is_bypassed: bool, producers: &[&str], on_trial: &[&str]| {
            let names = |all: &[&str]| all.iter().copied().map(Name::from).collect::<NameSet>();
            let partner = Aggregator {
                producers: names(producers),
                sets: producers.len(),
                ..Aggregator::new("a-2".into(), DaemonState::Up)
            };
            let moving = vec![Moving { from: "a-1".into(), to: "a-2".into(), producers: names(on_trial) }];
            let group =
                Group { moving, disconnected: names(&["a-2"]), ..Group::new("a-[1-3]".into(), 1, vec![partner]) };
            let mut status = Status { groups: vec![group], ..Status::default() };
            let blocked = DataPathBlocked {
                group: "a-[1-3]".into(),
                aggregator: "a-2".into(),
                peers: names(&["s-1"]),
                is_stalled: false,
            };
            status.assessment.conditions.extend(is_bypassed.then(|| blocked.into()));
            let (readiness, cut_off) = (readiness_by_name(&status), cut_off_aggregators(&status));
            find_group_without_takeover(&["a-1".into()].into(), &cluster(), &BTreeMap::new(), &readiness, &cut_off)
        };
        let text = refusal(true, &[], &[]).unwrap().to_string();
        assert!(text.contains("a-2 is bypassed") && text.contains("undrain a-2 --wait"), "{text}");
        assert!(refusal(true, &["s-1-ep"], &["s-1-ep"]).is_some());
        assert_eq!(refusal(true, &["s-2-ep"], &[]), None, "it misses only some nodes");
        assert_eq!(refusal(false, &[], &[]), None, "it has just been restarted");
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
