//! Merges the statuses of several maestro instances. Each knows only its own samplers and the groups that it plans.

use std::borrow::Cow;
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use super::assessment::sentence;
use super::causes::attribute_uncollected_to_down_daemons;
use super::conditions::summarize;
use super::{
    Aggregator, Assessment, Configuration, DaemonState, Down, Group, Refusal, Samplers, Status, StatusText,
    Uncollected, UncollectedReason, text,
};
use crate::config::model::{Cluster, Relations};
use crate::report::Condition;
use crate::report::StatusReason;
use crate::report::catalog::metric_sets::GroupNotManaged;
use crate::util::{Name, NameSet};

/// The response of another maestro instance to a status query.
#[derive(Debug, Clone)]
pub struct PeerStatus {
    pub maestro: Name,
    /// The status of that instance, or the reason why the query failed.
    pub status: Result<Status, String>,
}

impl Status {
    /// Merges the `answers` of the other instances into this status, and computes the assessment and the texts.
    pub fn join(mut self, answers: Vec<PeerStatus>, cluster: &Cluster) -> Status {
        for PeerStatus { maestro, status } in answers {
            let instance = self.maestros.iter_mut().find(|instance| instance.name == maestro);
            match status {
                // Each instance is the authority on why it is suspended.
                Ok(status) => {
                    let itself = status.maestros.iter().find(|instance| instance.name == maestro);
                    if let (Some(instance), Some(itself)) = (instance, itself) {
                        instance.suspended.clone_from(&itself.suspended);
                    }
                    self.add(status);
                }
                Err(reason) => {
                    if let Some(instance) = instance {
                        instance.silent = Some(reason);
                    }
                }
            }
        }
        let cluster = &*self.cluster_in_effect(cluster);
        self.refusals = Refusal::merge(&self.refusals);
        self.add_unknown_groups(cluster);
        self.add_unknown_samplers(cluster);
        self.groups.sort_by(|one, other| (one.level, &one.name).cmp(&(other.level, &other.name)));
        self.ages = self.groups.iter_mut().map(|group| (group.name.clone(), std::mem::take(&mut group.ages))).collect();
        let down = self.down_reasons();
        for group in &mut self.groups {
            attribute_uncollected_to_down_daemons(group, cluster, &down);
        }
        self.attribute_uncollected_to_missing_leader();
        self.attribute_uncollected_to_failed_listeners(cluster);
        self.mark_sick_samplers(cluster);
        self.awaiting_restart = self.daemons_awaiting_restart();
        self.assessment = Assessment::of(&self);
        self.add_addresses(cluster);
        self.replace_producer_names_with_daemons(cluster);
        self.assessment.by_code = summarize(&self.assessment.conditions);
        self.words = StatusText {
            verdict: if self.is_spare { "UNKNOWN".to_owned() } else { self.verdict(0).to_string() },
            sentence: sentence(&self.with_exemptions_applied(), &self.assessment.conditions, "drained"),
            aggregators: self.aggregators().map(|one| (one.name.clone(), text::state(&self, one))).collect(),
            samplers: text::samplers(&self),
            service: [text::upgrades(&self), text::service(&self)].concat(),
        };
        self
    }

    /// Returns `cluster` with the advertised producers of all groups. An instance knows only those of its own groups.
    pub fn cluster_in_effect<'c>(&self, cluster: &'c Cluster) -> Cow<'c, Cluster> {
        let mut cluster = Cow::Borrowed(cluster);
        for group in &self.groups {
            for (daemon, producer) in &group.advertised {
                if cluster.daemon_behind(&group.name, producer).is_none() {
                    cluster.to_mut().add_advertised(&group.name, producer, daemon);
                }
            }
        }
        cluster
    }

    /// Adds the status of another instance. While a daemon or group moves between instances, both may briefly report
    /// it.
    fn add(&mut self, other: Status) {
        let ahead_ms = other.at_ms.checked_signed_diff(self.at_ms).unwrap_or(0);
        let Status { groups, samplers, versions, restarts, refusals, findings, gaps, configuration, rollout, .. } =
            other;
        self.rollout.add(rollout, ahead_ms);
        self.add_versions(versions);
        self.restarts.extend(restarts);
        self.gaps = self.gaps.merged_with(&gaps);
        for group in groups {
            if self.groups.iter().all(|known| known.name != group.name) {
                self.groups.push(group);
            }
        }
        self.samplers.add(samplers);
        self.refusals.extend(refusals);
        // Several instances can report the same condition. One of them may not know all its daemons yet.
        for condition in findings {
            if !self.findings.iter().any(|known| covers(known, &condition)) {
                self.findings.retain(|known| !covers(&condition, known));
                self.findings.push(condition);
            }
        }
        // A problem that affects the overall result outranks a harmless one.
        let rank = |source: &Configuration| {
            (source.condition.as_ref().is_some_and(|condition| !condition.is_harmless), source.problem.is_some())
        };
        if rank(&configuration) > rank(&self.configuration) {
            self.configuration.problem = configuration.problem;
            self.configuration.condition = configuration.condition;
        }
    }

    /// Adds the groups of the `cluster` that no instance has reported, so that they do not count as collected. No
    /// instance is responsible for a group without a managed aggregator, so that gets a note.
    fn add_unknown_groups(&mut self, cluster: &Cluster) {
        let relations = LazyCell::new(|| Relations::of(cluster));
        for (name, group) in &cluster.groups {
            let is_managed = group.aggregators.iter().any(|aggregator| cluster.is_managed(aggregator));
            if !is_managed && self.unmanaged_note(name).is_none() {
                let aggregators = group.aggregators.iter().cloned().collect();
                self.findings.push(GroupNotManaged { group: name.clone(), aggregators }.into());
            }
            if !is_managed || self.groups.iter().any(|known| known.name == *name) {
                continue;
            }
            let aggregator = |name: &Name| Aggregator {
                weight_percent: cluster.workload_of(name).weight.percent(),
                ..Aggregator::new(name.clone(), DaemonState::Unknown)
            };
            let producers: NameSet =
                group.producers.keys().chain(relations.daemons_advertising_to(name)).cloned().collect();
            let uncollected = Uncollected {
                why: UncollectedReason::Unknown,
                since_ms: self.at_ms,
                producers: producers.clone(),
                ..Uncollected::default()
            };
            let aggregators = group.aggregators.iter().map(aggregator).collect();
            self.groups.push(Group {
                producers: producers.len(),
                uncollected: vec![uncollected],
                stores: group.stores.keys().cloned().collect(),
                ..Group::new(name.clone(), relations.level_of(name), aggregators)
            });
        }
    }

    /// Adds the samplers of the instances that are down or have not responded.
    fn add_unknown_samplers(&mut self, cluster: &Cluster) {
        if self.maestros.iter().all(|instance| instance.is_alive && instance.silent.is_none()) {
            return;
        }
        let aggregators: BTreeSet<&Name> = cluster.groups.values().flat_map(|group| &group.aggregators).collect();
        let samplers = cluster.daemons.keys().filter(|name| cluster.is_managed(name) && !aggregators.contains(name));
        self.samplers.add(Samplers { unknown: samplers.cloned().collect(), ..Samplers::default() });
    }

    /// Replaces producer names in the conditions with daemon names, because producers may be named after addresses.
    fn replace_producer_names_with_daemons(&mut self, cluster: &Cluster) {
        let mut daemons: BTreeMap<Name, Name> = BTreeMap::new();
        for group in &self.groups {
            let moving = group.moving.iter().flat_map(|moving| &moving.producers);
            let concerned = group.uncollected.iter().flat_map(|entry| &entry.producers).chain(moving);
            for name in concerned.filter(|name| !cluster.daemons.contains_key(*name)) {
                daemons.extend(cluster.daemon_behind(&group.name, name).map(|daemon| (name.clone(), daemon.clone())));
            }
        }
        let uncollected = self.groups.iter().flat_map(|group| &group.uncollected).flat_map(|entry| &entry.producers);
        self.assessment.uncollected = uncollected.map(|name| daemons.get(name).unwrap_or(name)).cloned().collect();
        self.assessment.missing =
            self.assessment.missing.iter().map(|name| daemons.get(name).unwrap_or(name)).cloned().collect();
        for condition in &mut self.assessment.conditions {
            for names in std::iter::once(&mut condition.names).chain(condition.cases.iter_mut().map(|(_, names)| names))
            {
                *names = names.iter().map(|name| daemons.get(name).unwrap_or(name)).cloned().collect();
            }
        }
    }

    fn down_reasons(&self) -> BTreeMap<Name, StatusReason> {
        let samplers = self.samplers.down.iter().flat_map(|Down { reason, daemons, .. }| {
            daemons.iter().map(move |daemon| (daemon.clone(), reason.clone()))
        });
        let lost = self.aggregators().filter_map(|aggregator| match &aggregator.state {
            DaemonState::Down { reason } => Some((aggregator.name.clone(), reason.clone())),
            _ => None,
        });
        samplers.chain(lost).collect()
    }
}

/// Returns whether one condition says all that another does.
fn covers(one: &Condition, other: &Condition) -> bool {
    one.id() == other.id() && one.names.is_superset(&other.names)
}

impl Samplers {
    fn add(&mut self, others: Samplers) {
        let down = self.down.iter().flat_map(|down| &down.daemons);
        let ours: BTreeSet<Name> = self.up.iter().chain(down).cloned().collect();
        let new = |names: &NameSet| -> NameSet { names.iter().filter(|name| !ours.contains(*name)).cloned().collect() };
        self.up.append(&mut new(&others.up));
        self.unknown.append(&mut new(&others.unknown));
        for down in others.down {
            let mut daemons = new(&down.daemons);
            let reason = &down.reason;
            let time = (down.since_ms, down.is_older);
            let is_same = |known: &&mut Down| known.reason == *reason && (known.since_ms, known.is_older) == time;
            match self.down.iter_mut().find(is_same) {
                Some(known) => known.daemons.append(&mut daemons),
                None if daemons.is_empty() => {}
                None => self.down.push(Down { daemons, ..down }),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::model::AggregatorGroup;
    use crate::config::parse;
    use crate::report::ConditionId;
    use crate::report::catalog::collection::ProducersNotCollected;
    use crate::report::catalog::daemons::SamplerDown;
    use crate::report::catalog::instances::InstanceUnreachable;
    use crate::report::status::Maestro;

    const CLUSTER: &str = "
        daemons:
          - { names: &samplers 'node-[1-4]', hosts: 'node-[1-4]', endpoints: [{ names: 'node-[1-4]-ep', ports: 411, xprt: sock }] }
          - { names: &aggs 'agg-[1-2]', hosts: 'agg-[1-2]', endpoints: [{ names: 'agg-[1-2]-ep', ports: 411, xprt: sock, maestro_comm: true }] }
        aggregators:
          - { daemons: *aggs, peers: [{ daemons: *samplers, endpoints: 'node-[1-4]-ep', reconnect: 1s, type: active }] }
    ";

    fn names(list: &[&str]) -> NameSet {
        list.iter().map(|name| Name::from(*name)).collect()
    }

    fn maestro(name: &str, suspended: Option<&str>) -> Maestro {
        let suspended = suspended.map(str::to_owned);
        Maestro { name: name.into(), is_alive: true, leads: name == "a:1", suspended, silent: None }
    }

    fn down(reason: &str, daemons: &[&str]) -> Down {
        Down { reason: reason.into(), since_ms: 7, is_older: false, daemons: names(daemons) }
    }

    #[test]
    fn statuses_of_several_instances_are_merged() {
        let (cluster, diagnostics) = parse::read_cluster("cluster.yaml", CLUSTER);
        let cluster = cluster.unwrap_or_else(|| panic!("{diagnostics:?}"));
        let (name, AggregatorGroup { .. }) = cluster.groups.first_key_value().unwrap();
        let uncollected = |why, producers: &[&str]| Uncollected {
            cause: String::new(),
            cause_key: String::new(),
            is_first: false,
            why,
            aggregator: Some("agg-1".into()),
            since_ms: 5,
            producers: names(producers),
            is_drained: false,
        };
        let leader = Status {
            maestros: vec![maestro("a:1", None), maestro("b:1", None), maestro("c:1", None)],
            groups: vec![Group {
                producers: 4,
                uncollected: vec![uncollected(UncollectedReason::NotConnected, &["node-3-ep", "node-4-ep"])],
                ..Group::new(name.clone(), 1, Vec::new())
            }],
            samplers: Samplers { up: names(&["node-1"]), ..Samplers::default() },
            ..Status::default()
        };
        let follower = Status {
            maestros: vec![maestro("a:1", None), maestro("b:1", Some("it is just starting"))],
            configuration: Configuration { problem: Some("held back".into()), ..Configuration::default() },
            samplers: Samplers {
                up: names(&["node-1", "node-2"]),
                down: vec![down("refused", &["node-3"])],
                ..Samplers::default()
            },
            ..Status::default()
        };
        let answers = vec![
            PeerStatus { maestro: "b:1".into(), status: Ok(follower.clone()) },
            PeerStatus { maestro: "c:1".into(), status: Err("no answer".into()) },
        ];
        assert_eq!(leader.assessment, Assessment::default(), "only all together are judged");
        let joined = leader.clone().join(answers, &cluster);
        assert_eq!(joined.samplers.up, names(&["node-1", "node-2"]));
        assert_eq!(joined.samplers.down, [down("refused", &["node-3"])]);
        let reason = UncollectedReason::DaemonDown { reason: "refused".into() };
        let expected =
            [uncollected(reason, &["node-3-ep"]), uncollected(UncollectedReason::NotConnected, &["node-4-ep"])];
        assert_eq!(joined.groups[0].uncollected, expected);
        let conditions = &joined.assessment.conditions;
        let condition = conditions.iter().find(|condition| condition.code == ProducersNotCollected::CODE).unwrap();
        assert_eq!(condition.names, names(&["node-4"]), "the operator knows daemons");
        assert_eq!(joined.maestros[1].suspended.as_deref(), Some("it is just starting"));
        assert_eq!(joined.maestros[2].silent.as_deref(), Some("no answer"));
        assert_eq!(joined.configuration.problem.as_deref(), Some("held back"));
        // The result is the same on every instance.
        let other = follower.join(vec![PeerStatus { maestro: "a:1".into(), status: Ok(leader) }], &cluster);
        assert_eq!((other.groups, other.samplers), (joined.groups, joined.samplers));
    }

    #[test]
    fn sampler_that_is_treated_as_down_has_no_second_condition_for_its_missing_sets() {
        let cluster = parse::read_cluster("cluster.yaml", CLUSTER).0.unwrap();
        let missing =
            Uncollected { why: UncollectedReason::NoSets, producers: names(&["node-3-ep"]), ..Uncollected::default() };
        let group = Group { producers: 4, uncollected: vec![missing], ..Group::new("agg-[1-2]".into(), 1, Vec::new()) };
        let status = Status {
            maestros: vec![maestro("a:1", None)],
            configuration: Configuration { daemons: 6, ..Configuration::default() },
            groups: vec![group],
            samplers: Samplers { down: vec![down("crash loop", &["node-3"])], ..Samplers::default() },
            ..Status::default()
        };
        let conditions = status.join(Vec::new(), &cluster).assessment.conditions;
        assert_eq!(conditions.iter().map(|condition| &condition.code).collect::<Vec<_>>(), [&SamplerDown::CODE]);
    }

    #[test]
    fn unreported_group_does_not_count_as_collected() {
        let cluster = parse::read_cluster("cluster.yaml", CLUSTER).0.unwrap();
        let mut status = Status { maestros: vec![maestro("a:1", None), maestro("b:1", None)], ..Status::default() };
        status.configuration.daemons = 6;
        let answers = vec![PeerStatus { maestro: "b:1".into(), status: Err("no answer".into()) }];
        let joined = status.join(answers, &cluster);
        let group = &joined.groups[0];
        assert_eq!((group.level, group.producers, group.aggregators.len()), (1, 4, 2));
        assert_eq!(group.uncollected[0].why, UncollectedReason::Unknown);
        assert!(!joined.is_complete());
        assert_eq!(joined.assessment.sentence, "It is unknown whether all producers are collected");
        assert_eq!(joined.assessment.conditions[1].id(), ConditionId::new(InstanceUnreachable::CODE, "b:1"));
    }

    #[test]
    fn unreported_groups_have_their_configured_levels() {
        const YAML: &str = "
            daemons:
              - { names: node, hosts: node, endpoints: [{ names: node-ep, ports: 411 }] }
              - { names: lower, hosts: lower, endpoints: [{ names: lower-ep, ports: 411, maestro_comm: true }] }
              - { names: above, hosts: above, endpoints: [{ names: above-ep, ports: 411, maestro_comm: true }] }
            aggregators:
              - { daemons: lower, peers: [{ endpoints: node-ep, reconnect: 1s }] }
              - { daemons: above, peers: [{ endpoints: lower-ep, reconnect: 1s }] }
        ";
        let cluster = parse::read_cluster("cluster.yaml", YAML).0.unwrap();
        let joined = Status::default().join(Vec::new(), &cluster);
        let levels: Vec<(&str, u32)> = joined.groups.iter().map(|group| (group.name.as_str(), group.level)).collect();
        assert_eq!(levels, [("lower", 1), ("above", 2)]);
    }
}
