//! Finds what a planned move loses where LDMS allows no exact one.

use std::collections::BTreeSet;

use crate::config::model::{Cluster, FastestPlugins, Pace, Relations};
use crate::dry_run::MoveLosses;
use crate::report::Condition;
use crate::report::catalog::metric_sets::SelectedBySetGroup;
use crate::report::status::Status;
use crate::util::Name;

/// Returns the warning about a move to or from these aggregators, if some of their metric sets buffer samples.
pub(super) fn of_buffered_samples(cluster: &Cluster, aggregators: &BTreeSet<Name>) -> Option<String> {
    // A scheduler hook drains samplers often, and must not pay for the relations.
    aggregators.first()?;
    let relations = Relations::of(cluster);
    let groups =
        cluster.groups.values().filter(|group| group.aggregators.iter().any(|name| aggregators.contains(name)));
    let fastest = FastestPlugins::of(cluster);
    let paces = groups
        .filter_map(|group| Pace::of(cluster, &relations, fastest, group))
        .filter(|pace| pace.buffered_samples > 0);
    let most = paces.map(|pace| MoveLosses::from(pace).handover).max()?;
    Some(format!(
        "the move can lose up to {most} samples of each metric set with `set_array_card`, or store them twice"
    ))
}

/// Returns the condition of a group that can lose metric sets permanently if the producers of these aggregators move.
pub(super) fn set_group_at_risk<'s>(
    cluster: &Cluster,
    aggregators: &BTreeSet<Name>,
    status: &'s Status,
) -> Option<&'s Condition> {
    let relations = Relations::of(cluster);
    let moving: BTreeSet<&Name> = aggregators.iter().filter_map(|name| relations.group_of(name)).collect();
    status.findings.iter().filter(|condition| condition.code == SelectedBySetGroup::CODE).find(|condition| {
        let upstream = condition.group.iter().flat_map(|group| relations.all_upstream_groups(group));
        upstream.chain(&condition.group).any(|group| moving.contains(group))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::parse;
    use crate::util::NameSet;

    fn cluster(config: &str) -> Cluster {
        parse::parse_valid(&format!(
            "
daemons:
  - {{ names: 's,t,a-[1-2],b,top', hosts: 'h-[1-6]', endpoints: [ {{ ports: 1, maestro_comm: true }} ] }}
aggregators:
  - {{ daemons: 'a-[1-2]', peers: [ {{ daemons: s, updaters: [ {{ interval: 10s }} ] }} ] }}
  - {{ daemons: b, peers: [ {{ daemons: t, updaters: [ {{ interval: 10s }} ] }} ] }}
  - {{ daemons: top, peers: [ {{ daemons: 'a-[1-2]', updaters: [ {{ interval: 10s }} ] }} ] }}
samplers: [ {{ daemons: s, plugins: [ meminfo ] }} ]
plugins: {{ meminfo: {{ interval: 1s, config: {{ {config} }} }} }}
"
        ))
    }

    #[test]
    fn only_a_move_of_buffered_samples_has_a_cost() {
        let cost = |config, aggregator: &str| of_buffered_samples(&cluster(config), &[aggregator.into()].into());
        for aggregator in ["a-1", "top"] {
            assert!(cost("set_array_card: 12", aggregator).unwrap().contains(" 11 "));
        }
        assert_eq!([cost("set_array_card: 12", "b"), cost("schema: memory", "a-1")], [None, None]);
    }

    #[test]
    fn set_groups_are_at_risk_from_a_move_on_or_before_their_level() {
        let note = SelectedBySetGroup { group: "top".into(), samplers: NameSet::default() };
        let (cluster, status) =
            (cluster("schema: memory"), Status { findings: vec![note.into()], ..Status::default() });
        let is_at_risk = |aggregator: &str| set_group_at_risk(&cluster, &[aggregator.into()].into(), &status).is_some();
        assert_eq!(["a-1", "top", "b"].map(is_at_risk), [true, true, false]);
    }
}
