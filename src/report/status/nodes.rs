//! Lists the samplers of a cluster, each with its state, its aggregator, the age of its newest sample and the data that
//! is not stored.

use std::collections::{BTreeMap, HashMap};

use serde::{Deserialize, Serialize};

use super::affecting::{beyond_unmanaged, on_the_way};
use super::exempted::terms;
use super::{DaemonState, Status, Uncollected};
use crate::config::model::{
    Cluster, Daemon, Exemption, Relations, Routes, StoredSchemas, UnknownNames, find_daemons, parse_share_name,
};
use crate::report::catalog::meaning::Alarm;
use crate::report::catalog::plugins::NoPlugins;
use crate::report::{Condition, Severity};
use crate::util::words::format_elapsed;
use crate::util::{Name, NameSet, serde_hostlist};

/// The status of a daemon and of its samples.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Node {
    pub name: Name,
    pub host: String,
    pub state: DaemonState,
    /// When the daemon entered its current `state`, in milliseconds since the epoch.
    pub since_ms: Option<u64>,
    /// The severity of the node as a whole.
    #[serde(rename = "tone")]
    pub severity: Severity,
    /// The drain, if an operator has drained the sampler.
    #[serde(rename = "out_of_service", default, skip_serializing_if = "Option::is_none")]
    pub drained: Option<Exemption>,
    /// The pause, if an operator has paused this daemon or all daemons.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paused: Option<Exemption>,
    /// The aggregator that collects the daemon, or should.
    pub aggregator: Option<Name>,
    /// Why data of the daemon is missing. Empty if none is, or if the daemon is down.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub why: String,
    /// The age of the daemon's newest sample on any aggregator.
    pub newest_age_s: Option<u64>,
    /// The schemas and storage policies for which nothing is stored.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_stored: Vec<String>,
    /// The daemon is collected, but has no plugin.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_no_plugin: bool,
    /// The LDMS version, if the daemon is up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub awaits_restart: bool,
    /// The restarts since the daemon last ran for ten minutes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restarts: Option<u32>,
    /// The `component_id` that maestro gives a plugin if the ldmsd's environment has no `LDMS_COMPONENT_ID`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub default_component_id: Option<u64>,
}

/// Selects the nodes that match any flag that is set, or all nodes if none is. A drained node is neither down nor late.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct NodeFilter {
    pub down: bool,
    /// Selects nodes that are up, but whose data is late or missing.
    pub late: bool,
    pub drained: bool,
}

impl NodeFilter {
    pub(crate) fn has(self, node: &Node) -> bool {
        let is_selected = match node.severity {
            Severity::Critical => self.down,
            Severity::Warning => self.late,
            Severity::Drained => self.drained,
            _ => false,
        };
        self == NodeFilter::default() || is_selected
    }
}

/// A run of consecutive nodes with the same severity, such as a rack without power.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct NodeRun {
    #[serde(rename = "tone")]
    pub severity: Severity,
    #[serde(with = "serde_hostlist")]
    pub nodes: NameSet,
}

impl Node {
    /// Derives the severity from the other fields. A pause does not change it, because a paused node still raises
    /// alerts.
    fn assess(&self) -> Severity {
        match &self.state {
            _ if self.drained.is_some() => Severity::Drained,
            DaemonState::Down { .. } => Severity::Critical,
            _ if !self.why.is_empty() => Severity::Warning,
            DaemonState::Unknown => Severity::Unknown,
            _ => Severity::Well,
        }
    }
}

/// Groups consecutive nodes with the same severity.
pub fn alike(nodes: &[Node]) -> Vec<NodeRun> {
    let runs = nodes.chunk_by(|one, next| one.severity == next.severity);
    let names = |run: &[Node]| run.iter().map(|node| node.name.clone()).collect();
    runs.map(|run| NodeRun { severity: run[0].severity, nodes: names(run) }).collect()
}

/// Describes a drain or a pause: `drained 3 h ago by anna, until 15:00 UTC, reason: DIMM`.
pub(crate) fn describe_exemption(state: &str, exemption: &Exemption, now_ms: u64) -> String {
    let age = exemption.since_ms.map(|since_ms| format!(" {} ago", format_elapsed(now_ms.saturating_sub(since_ms))));
    format!("{state}{} {}", age.unwrap_or_default(), terms(exemption, now_ms))
}

/// Returns the conditions in [`Status::findings`], such as the results of periodic checks, that affect a daemon.
pub(crate) fn findings_for<'s>(daemon: &Name, status: &'s Status) -> Vec<&'s Condition> {
    status.findings.iter().filter(|condition| condition.concerns(daemon)).collect()
}

impl Status {
    /// Returns the daemon's own pause, or otherwise the pause of all daemons.
    pub(crate) fn pause_of(&self, daemon: &Name) -> Option<&Exemption> {
        let own = self.paused.iter().find(|pause| pause.daemons.contains(daemon));
        own.or_else(|| self.paused.iter().find(|pause| pause.is_cluster_wide())).map(|pause| &pause.terms)
    }

    /// Returns the state of a daemon and, if known, when that state began.
    pub(super) fn state_of(&self, daemon: &Name) -> (DaemonState, Option<u64>) {
        if let Some(found) = self.aggregator(daemon) {
            return (found.state.clone(), found.since_ms);
        }
        if self.samplers.up.contains(daemon) {
            return (DaemonState::Up, None);
        }
        match self.samplers.down.iter().find(|down| down.daemons.contains(daemon)) {
            Some(down) => {
                (DaemonState::Down { reason: down.reason.clone() }, (!down.is_older).then_some(down.since_ms))
            }
            None => (DaemonState::Unknown, None),
        }
    }
}

/// The collection state of a producer, as its groups report it.
#[derive(Default, Clone, Copy)]
struct ProducerState<'s> {
    aggregator: Option<&'s Name>,
    missing: Option<&'s Uncollected>,
    age_s: Option<u64>,
}

impl<'s> ProducerState<'s> {
    /// Merges the states from two groups, or from two shares (parts) of one split producer.
    fn merge(self, other: ProducerState<'s>) -> ProducerState<'s> {
        ProducerState {
            aggregator: self.aggregator.or(other.aggregator),
            missing: self.missing.or(other.missing),
            age_s: self.age_s.into_iter().chain(other.age_s).min(),
        }
    }
}

/// Returns the samplers in natural order or, if `hostlist` is given, the daemons that it matches. A hostlist may name
/// daemons, producers or hosts.
///
/// # Errors
/// [`UnknownNames`]
pub fn nodes(
    cluster: &Cluster,
    relations: &Relations,
    status: &Status,
    hostlist: Option<&str>,
) -> Result<Vec<Node>, UnknownNames> {
    let daemons = match hostlist {
        Some(hostlist) => find_daemons(cluster, &[hostlist])?,
        None => cluster.daemons.values().filter(|daemon| relations.group_of(&daemon.name).is_none()).collect(),
    };
    let routes = Routes::of(cluster, relations);
    let states = producer_states(status);
    let stored = StoredSchemas::of(cluster, relations, |_| true);
    let mut unstored: BTreeMap<&Name, Vec<&str>> = BTreeMap::new();
    // Daemons with the same aggregator and the same plugins meet the same obstacles.
    let mut obstacles = HashMap::new();
    let without_plugins = status.findings.iter().find(|condition| condition.code == NoPlugins::CODE);
    // The assessment has only one condition for each sampler.
    let folded = status.findings.iter().filter(|condition| condition.code.meaning().alarm == Alarm::Sickness);
    let stopping = Vec::from_iter(status.assessment.conditions.iter().chain(folded).filter(|it| it.stops_data()));
    let drains = status.drains();
    let node = |daemon: &Daemon| {
        let name = &daemon.name;
        let (state, since_ms) = status.state_of(name);
        let passage = routes.passage_of(name);
        let producers = producers_of(relations, name).into_iter().filter(|(group, _)| passage.has(group));
        let reported = producers.filter_map(|(group, producer)| states.get(&(group, whole_producer(producer))));
        let ProducerState { aggregator, missing, age_s } =
            reported.fold(ProducerState::default(), |all, one| all.merge(*one));
        let mut not_stored: Vec<String> = Vec::new();
        for group in relations.sampler_groups_of(name) {
            let schemas = unstored
                .entry(group)
                .or_insert_with(|| cluster.samplers.get(group).map_or_default(|samplers| stored.missing_for(samplers)));
            not_stored.extend(schemas.iter().map(ToString::to_string));
        }
        let own = stopping.iter().copied().filter(|condition| condition.affects(name, &passage));
        let groups: Vec<Name> = relations.groups_above(name).cloned().collect();
        let kind = (aggregator, groups, passage.clone(), relations.sampler_groups_of(name), relations.group_of(name));
        let downstream = obstacles.entry(kind).or_insert_with(|| match aggregator {
            Some(aggregator) => on_the_way(cluster, relations, status, (name, &passage), aggregator),
            None => beyond_unmanaged(cluster, relations, status, (name, &passage)),
        });
        let downstream = downstream.iter().copied().filter(|condition| !condition.is_harmless);
        let losses: Vec<&Condition> = own.chain(downstream).collect();
        for policy in losses.iter().flat_map(|condition| &condition.policies).map(Name::to_string) {
            if !not_stored.contains(&policy) {
                not_stored.push(policy);
            }
        }
        let is_down = matches!(state, DaemonState::Down { .. });
        // A sampler that is down took samples until it failed, but its aggregator no longer has them.
        let sampled_until_ms = if is_down && relations.group_of(name).is_none() { since_ms } else { None };
        let node = Node {
            name: name.clone(),
            host: daemon.host.clone(),
            why: match missing {
                _ if is_down => String::new(),
                Some(missing) => status.paused_failover(missing).unwrap_or_else(|| missing.why.to_string()),
                None => losses.first().map_or_default(|condition| condition.what.clone()),
            },
            state,
            since_ms,
            severity: Severity::Unknown,
            drained: drains.get(name).copied().cloned(),
            paused: status.pause_of(name).cloned(),
            aggregator: missing.and_then(|missing| missing.aggregator.as_ref()).or(aggregator).cloned(),
            newest_age_s: age_s.or_else(|| Some(status.at_ms.saturating_sub(sampled_until_ms?) / 1_000)),
            not_stored,
            has_no_plugin: without_plugins.is_some_and(|condition| condition.concerns(name)),
            version: status.version_of(name).map(str::to_owned),
            awaits_restart: status.awaiting_restart.contains(name),
            restarts: status.restarts_of(name).map(|restarts| restarts.count),
            default_component_id: cluster.default_component_id_in_use(relations, daemon),
        };
        Node { severity: node.assess(), ..node }
    };
    Ok(daemons.into_iter().map(node).collect())
}

/// Returns the producers of a daemon, each with its group. A group that still awaits the daemon's advertisement reports
/// it under its own name.
pub(super) fn producers_of<'a>(relations: &'a Relations, daemon: &'a Name) -> Vec<(&'a Name, &'a Name)> {
    let mut producers: Vec<_> =
        relations.collected_by(daemon).iter().map(|(group, producer)| (group, producer)).collect();
    for group in relations.groups_above(daemon) {
        if producers.iter().all(|(collecting, _)| *collecting != group) {
            producers.push((group, daemon));
        }
    }
    producers
}

/// Returns the producer of which a share is a part. Any other producer is returned as it is.
pub(super) fn whole_producer(producer: &Name) -> Name {
    parse_share_name(producer).map_or_else(|| producer.clone(), |(whole, _)| whole)
}

/// Returns the collection state of each producer, by group and producer name. The shares (parts) of a split producer
/// are merged.
fn producer_states<'s>(status: &'s Status) -> HashMap<(&'s Name, Name), ProducerState<'s>> {
    let mut states: HashMap<(&Name, Name), ProducerState<'s>> = HashMap::new();
    for group in &status.groups {
        let mut add = |producer: &Name, reported: ProducerState<'s>| {
            let before = states.entry((&group.name, whole_producer(producer))).or_default();
            *before = before.merge(reported);
        };
        for one in &group.aggregators {
            one.producers
                .iter()
                .for_each(|name| add(name, ProducerState { aggregator: Some(&one.name), ..ProducerState::default() }));
        }
        for entry in &group.uncollected {
            entry
                .producers
                .iter()
                .for_each(|name| add(name, ProducerState { missing: Some(entry), ..ProducerState::default() }));
        }
        for alike in status.ages.get(&group.name).into_iter().flatten() {
            alike
                .producers
                .iter()
                .for_each(|name| add(name, ProducerState { age_s: Some(alike.age_s), ..ProducerState::default() }));
        }
    }
    states
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::model::EVERY_DAEMON;
    use crate::report::status::Exempted;

    #[test]
    fn filters_combine_as_a_union() {
        let severities = [Severity::Well, Severity::Critical, Severity::Warning, Severity::Drained];
        let selected = |only: NodeFilter| -> Vec<Severity> {
            severities.into_iter().filter(|&severity| only.has(&Node { severity, ..Node::default() })).collect()
        };
        assert_eq!(selected(NodeFilter::default()), severities);
        assert_eq!(selected(NodeFilter { drained: true, ..NodeFilter::default() }), [Severity::Drained]);
        assert_eq!(
            selected(NodeFilter { down: true, late: true, drained: false }),
            [Severity::Critical, Severity::Warning]
        );
        assert_eq!(
            selected(NodeFilter { down: true, late: false, drained: true }),
            [Severity::Critical, Severity::Drained]
        );
    }

    #[test]
    fn own_pause_takes_precedence_over_the_pause_of_all() {
        let pause = |daemon: &str, by: &str| Exempted {
            daemons: NameSet::from_iter([Name::from(daemon)]),
            terms: Exemption { by: by.to_owned(), ..Exemption::default() },
        };
        let status = Status { paused: vec![pause(EVERY_DAEMON, "anna"), pause("n1", "ben")], ..Status::default() };
        assert_eq!(status.pause_of(&"n1".into()).unwrap().by, "ben");
        assert_eq!(status.pause_of(&"n2".into()).unwrap().by, "anna");
    }
}
