//! The detailed status of individual daemons, for `maestro_ctrl status NAME`: the state of each daemon, and the paths
//! of its samples to the stores.

use std::collections::{BTreeMap, BTreeSet};

use itertools::Itertools;
use serde::{Deserialize, Serialize};

use super::affecting::{beyond_unmanaged, may_store, on_the_way, only_member};
use super::nodes::{describe_exemption, findings_for, producers_of};
use super::text::since;
use super::{DaemonState, Group, Node, Refusal, Status, Subscribed, UncollectedReason, nodes, rejection, restarts};
use crate::config::model::{Cluster, Exemption, Passage, Plugin, Relations, Routes, UnknownNames, share_name};
use crate::report::catalog::daemon_settings::CommandRejected;
use crate::report::catalog::daemons::{ClusterPaused, DaemonPaused, SamplerDrained};
use crate::report::catalog::meaning::Alarm;
use crate::report::catalog::storage::StoragePolicyMatchesNothing;
use crate::report::{Code, Condition, ConditionId, DerivedContainer, Severity};
use crate::util::words::{NAMES_WIDTH, format_elapsed, pluralize, truncated_hostlist};
use crate::util::{Name, printable};

/// The detailed status of one daemon.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct DaemonDetail {
    pub daemon: Name,
    pub host: String,
    pub state: DaemonState,
    /// When the daemon entered its current `state`, in milliseconds since the epoch.
    pub since_ms: Option<u64>,
    /// The drain, if an operator has drained the sampler.
    #[serde(rename = "out_of_service", default, skip_serializing_if = "Option::is_none")]
    pub drained: Option<Exemption>,
    /// The pause, if an operator has paused this daemon or all daemons.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paused: Option<Exemption>,
    /// The age of the daemon's newest sample on any aggregator.
    pub newest_age_s: Option<u64>,
    /// The schemas and storage policies for which nothing is stored.
    pub not_stored: Vec<String>,
    /// The plugins that are configured for the daemon.
    pub plugins: Vec<Name>,
    /// As in [`Node`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub default_component_id: Option<u64>,
    /// The sampling interval of each plugin.
    pub intervals: BTreeMap<Name, String>,
    /// By plugin, the groups that store only some of its samples, each with the time between two fetches.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub stored_intervals: BTreeMap<Name, BTreeMap<Name, String>>,
    /// The subscriptions of an aggregator, with their message counts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub subscriptions: Vec<Subscribed>,
    /// The paths of the daemon's samples through the aggregators to the stores.
    #[serde(rename = "ways")]
    pub paths: Vec<DataPath>,
    pub refusals: Vec<Refusal>,
    /// The conditions that affect the daemon, the most severe first.
    pub conditions: Vec<DaemonCondition>,
    /// The other fields as lines of text, for the web UI.
    pub about: Vec<String>,
}

/// A [`Condition`] without the names of its daemons, which would be repeated in the details of each daemon.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct DaemonCondition {
    pub code: Code,
    #[serde(rename = "tone")]
    pub severity: Severity,
    /// The object and the problem, without a final period.
    pub what: String,
    /// In milliseconds since the epoch; `None` if unknown.
    pub since_ms: Option<u64>,
    /// The cause, the effect and the action, as complete sentences.
    #[serde(rename = "doing")]
    pub advice: String,
    /// Whether the condition counts towards the result.
    pub affects_result: bool,
}

impl From<&Condition> for DaemonCondition {
    fn from(Condition { code, severity, what, since_ms, advice, is_harmless, .. }: &Condition) -> DaemonCondition {
        DaemonCondition {
            code: code.clone(),
            severity: *severity,
            what: what.clone(),
            since_ms: *since_ms,
            advice: advice.clone(),
            affects_result: !is_harmless,
        }
    }
}

impl DaemonCondition {
    fn line(&self, now_ms: u64) -> String {
        let mut line = format!("{}{}", self.severity.prefix(), self.what);
        if let Some(since_ms) = self.since_ms {
            line += &format!(" (for {})", format_elapsed(now_ms.saturating_sub(since_ms)));
        }
        if !self.advice.is_empty() {
            line += &format!(". {}", self.advice);
        }
        format!("{} [{}]", printable(&line), self.code)
    }
}

/// Returns the conditions that affect a daemon, the most severe first.
///
/// Reads [`Status::refusals`] and [`Status::findings`] directly, because the assessment omits drained samplers.
fn conditions_of(cluster: &Cluster, status: &Status, daemon: &Name, passage: &Passage<'_>) -> Vec<DaemonCondition> {
    let mut conditions = Vec::new();
    for refusal in status.refusals.iter().filter(|refusal| refusal.daemons.contains(daemon)) {
        let condition = rejection(refusal, status);
        let what = format!("{} {}", truncated_hostlist(&refusal.daemons, Some(NAMES_WIDTH)), refusal.phrase());
        conditions.push(DaemonCondition { what, ..DaemonCondition::from(&condition) });
    }
    let findings = findings_for(daemon, status);
    conditions.extend(findings.iter().copied().map(DaemonCondition::from));
    for condition in &status.assessment.conditions {
        let is_affected = condition.code == ClusterPaused::CODE || condition.affects(daemon, passage);
        let is_listed =
            condition.code == CommandRejected::CODE || findings.iter().any(|found| found.id() == condition.id());
        if is_affected && !is_listed {
            let advice = status.advice_for(cluster, condition, daemon);
            // The fault of one sampler may be only a warning for the cluster.
            let is_sick = condition.code.meaning().alarm == Alarm::Sickness;
            let severity = if is_sick { Severity::Critical } else { condition.severity };
            conditions.push(DaemonCondition { advice, severity, ..condition.into() });
        }
    }
    conditions.sort_by_key(|condition| condition.severity);
    conditions
}

/// The path of a daemon's samples to one aggregator, and from there downstream.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct DataPath {
    /// The name of the daemon as a producer of the group.
    pub producer: Name,
    /// The group of aggregators that collects the producer.
    pub group: Name,
    /// The aggregator that collects the producer, or should.
    pub aggregator: Option<Name>,
    /// Why the producer is not being collected; `None` if it is.
    pub why: Option<UncollectedReason>,
    /// Whether maestro manages no aggregator of the group, and so cannot check this hop.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_unmanaged: bool,
    /// Whether a problem of the aggregator stops some of the daemon's data.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_obstructed: bool,
    pub stores: Vec<Name>,
    /// The paths from this aggregator to downstream aggregators.
    pub on: Vec<DataPath>,
    /// The texts for the web UI: this hop, followed by its storage policies if it has any.
    pub steps: Vec<String>,
}

impl DaemonDetail {
    /// Returns the groups on the daemon's paths that maestro cannot check.
    pub(crate) fn unmanaged_groups(&self) -> BTreeSet<&Name> {
        let (mut groups, mut next) = (BTreeSet::new(), Vec::from_iter(&self.paths));
        while let Some(path) = next.pop() {
            groups.extend(path.is_unmanaged.then_some(&path.group));
            next.extend(&path.on);
        }
        groups
    }
}

/// Returns the details of the daemons that `hostlist` matches, in natural order. A hostlist may name daemons,
/// producers or hosts.
///
/// # Errors
/// [`UnknownNames`]
pub fn daemon_details(
    cluster: &Cluster,
    relations: &Relations,
    status: &Status,
    hostlist: &str,
) -> Result<Vec<DaemonDetail>, UnknownNames> {
    let builder = DetailBuilder { cluster, relations, routes: Routes::of(cluster, relations), status };
    Ok(nodes(cluster, relations, status, Some(hostlist))?.into_iter().map(|node| builder.build(node)).collect())
}

struct DetailBuilder<'a> {
    cluster: &'a Cluster,
    relations: &'a Relations,
    routes: Routes<'a>,
    status: &'a Status,
}

impl DetailBuilder<'_> {
    fn build(&self, node: Node) -> DaemonDetail {
        let name = &node.name;
        let passage = &self.routes.passage_of(name);
        let thinned =
            self.plugins_of(name).map(|plugin| (plugin.instance.clone(), self.routes.thinned_stores(name, plugin)));
        let mut detail = DaemonDetail {
            daemon: name.clone(),
            host: node.host,
            state: node.state,
            since_ms: node.since_ms,
            drained: node.drained,
            paused: node.paused,
            newest_age_s: node.newest_age_s,
            not_stored: node.not_stored,
            plugins: self.plugins_of(name).map(|plugin| plugin.instance.clone()).collect(),
            default_component_id: node.default_component_id,
            intervals: self
                .plugins_of(name)
                .filter_map(|plugin| Some((plugin.instance.clone(), plugin.interval.as_ref()?.in_units())))
                .collect(),
            stored_intervals: thinned.filter(|(_, groups)| !groups.is_empty()).collect(),
            subscriptions: self.status.aggregator(name).map_or_default(|own| own.subscriptions.clone()),
            paths: self.paths((name, passage), name, &findings_for(name, self.status), &mut Vec::new()),
            refusals: self.refusals_of_daemon(name).cloned().collect(),
            conditions: conditions_of(self.cluster, self.status, name, passage),
            about: Vec::new(),
        };
        let aggregators = detail.paths.iter().filter_map(|way| way.aggregator.as_ref());
        let known = aggregators
            .flat_map(|aggregator| on_the_way(self.cluster, self.relations, self.status, (name, passage), aggregator));
        for condition in known
            .chain(beyond_unmanaged(self.cluster, self.relations, self.status, (name, passage)))
            .map(DaemonCondition::from)
        {
            if !detail.conditions.iter().any(|own| (&own.code, &own.what) == (&condition.code, &condition.what)) {
                detail.conditions.push(condition);
            }
        }
        let notes: Vec<_> =
            detail.unmanaged_groups().into_iter().filter_map(|group| self.status.unmanaged_note(group)).collect();
        detail.conditions.extend(notes.into_iter().map(DaemonCondition::from));
        detail.conditions.sort_by_key(|condition| condition.severity);
        detail.about = [about(&detail, self.status), condition_lines(&detail, self.status)].concat();
        detail
    }

    fn refusals_of_daemon(&self, daemon: &Name) -> impl Iterator<Item = &Refusal> {
        self.status.refusals.iter().filter(|refusal| refusal.daemons.contains(daemon))
    }

    fn matches_nothing(&self, policy: &Name) -> bool {
        let id = ConditionId::new(StoragePolicyMatchesNothing::CODE, policy.as_str());
        self.status.findings.iter().any(|condition| condition.id() == id)
    }

    fn plugins_of(&self, daemon: &Name) -> impl Iterator<Item = &Plugin> {
        let groups = self.relations.sampler_groups_of(daemon).iter();
        let as_sampler = groups.filter_map(|group| self.cluster.samplers.get(group)).flat_map(|group| &group.plugins);
        let own = self.relations.group_of(daemon).and_then(|group| self.cluster.groups.get(group));
        let keys: BTreeSet<&Name> = as_sampler.chain(own.into_iter().flat_map(|group| &group.plugins)).collect();
        keys.into_iter().filter_map(|key| self.cluster.plugins.get(key))
    }

    /// Returns the paths of the samples of `source` from a daemon on. `findings` are those about `source`.
    /// `visited` lists the groups on the path so far, because groups may collect from each other in a cycle.
    fn paths(
        &self,
        (source, passage): (&Name, &Passage<'_>),
        daemon: &Name,
        findings: &[&Condition],
        visited: &mut Vec<Name>,
    ) -> Vec<DataPath> {
        let producers = producers_of(self.relations, daemon).into_iter().filter(|(group, _)| passage.has(group));
        let all: BTreeSet<(&Name, Name)> = producers
            .flat_map(|(group, name)| self.reported_names(group, name).map(move |name| (group, name)))
            .collect();
        let mut paths = Vec::new();
        for (group, producer) in all {
            if visited.contains(group) {
                continue;
            }
            let group_status = self.group(group);
            let missing = group_status.and_then(|group| group.uncollected(&producer));
            let is_unmanaged = self.status.unmanaged_note(group).is_some();
            let owner = || {
                if is_unmanaged {
                    only_member(self.cluster, group).cloned()
                } else {
                    Some(group_status?.owner_of(&producer)?.name.clone())
                }
            };
            let aggregator = missing.and_then(|missing| missing.aggregator.clone()).or_else(owner);
            visited.push(group.clone());
            let on = aggregator
                .as_ref()
                .map_or_default(|aggregator| self.paths((source, passage), aggregator, findings, visited));
            visited.pop();
            let is_refused = |policy: &Name| {
                let fails_on = |name| {
                    let mut on_aggregators =
                        self.status.assessment.conditions.iter().filter(|condition| condition.group.is_none());
                    on_aggregators.any(|condition| condition.policies.contains(policy) && condition.concerns(name))
                };
                aggregator.as_ref().is_some_and(fails_on)
                    || self.matches_nothing(policy)
                    || findings.iter().any(|condition| condition.policies.contains(policy))
            };
            let policies = self.cluster.groups.get(group).into_iter().flat_map(|group| group.stores.values());
            let policies = policies
                .filter(|policy| may_store(self.cluster, self.relations, policy, source))
                .map(|policy| &policy.name);
            let stores: Vec<Name> = policies.filter(|policy| !is_refused(policy)).cloned().collect();
            let is_obstacle =
                |it: &&Condition| it.stops_data() && it.aggregator.is_some() && it.aggregator == aggregator;
            let is_obstructed = findings.iter().any(is_obstacle);
            let mut path = DataPath {
                producer,
                group: group.clone(),
                aggregator,
                why: missing
                    .map(|missing| missing.why.clone())
                    .or_else(|| (group_status.is_none() && !is_unmanaged).then_some(UncollectedReason::NotPlanned)),
                is_unmanaged,
                is_obstructed,
                stores,
                on,
                steps: Vec::new(),
            };
            path.steps = steps(&path, missing.and_then(|missing| self.status.paused_failover(missing)));
            if let Some((stores, group)) = path.steps.get_mut(1).zip(group_status) {
                stores.push_str(group.storage_caveat());
            }
            paths.push(path);
        }
        paths
    }

    /// Returns the names under which a group reports a producer: those of its shares (parts) if it is split, and
    /// otherwise its own. Only the maestro instance that plans the group knows the shares, so the status supplies them.
    fn reported_names(&self, group: &Name, producer: &Name) -> impl Iterator<Item = Name> {
        let group = self.group(group);
        let is_reported = |name: &Name| {
            group.is_some_and(|group| group.owner_of(name).is_some() || group.uncollected(name).is_some())
        };
        let mut names: Vec<Name> = (1..).map(|number| share_name(producer, number)).take_while(is_reported).collect();
        if names.is_empty() {
            names.push(producer.clone());
        }
        names.into_iter()
    }

    fn group(&self, name: &Name) -> Option<&Group> {
        self.status.groups.iter().find(|group| group.name == *name)
    }
}

/// Returns the lines that describe the state of a daemon, its plugins and its producers.
pub(crate) fn about(detail: &DaemonDetail, status: &Status) -> Vec<String> {
    let state = match &detail.state {
        DaemonState::Unknown => "state unknown (not contacted yet, or not managed by maestro)".to_owned(),
        DaemonState::Up => format!("up{}", since(status, detail.since_ms)),
        DaemonState::Returning { in_s } => format!("up again, and gets its producers back in {in_s} s"),
        DaemonState::Down { reason } => format!("down{} ({reason})", since(status, detail.since_ms)),
    };
    let mut lines = vec![format!("{} on {}: {state}", detail.daemon, detail.host)];
    for (code, state, exemption) in drain_and_pause(detail, status) {
        lines.push(format!("{} [{code}]", describe_exemption(state, exemption, status.at_ms)));
    }
    lines.extend(status.restarts_of(&detail.daemon).map(|own| format!("{} recently", restarts::describe(own.count))));
    lines.extend(status.version_of(&detail.daemon).map(|version| format!("LDMS: {}", printable(version))));
    lines.extend(detail.newest_age_s.map(|age_s| format!("newest sample: {} ago", format_elapsed(age_s * 1_000))));
    if !detail.plugins.is_empty() {
        let every = |plugin| detail.intervals.get(plugin).map_or_default(|interval| format!(" every {interval}"));
        let plugins: Vec<String> = detail.plugins.iter().map(|plugin| format!("{plugin}{}", every(plugin))).collect();
        // maestro has not seen what such a daemon runs.
        let label = if detail.state == DaemonState::Unknown { "configured plugins" } else { "plugins" };
        lines.push(format!("{label}: {}", plugins.join(", ")));
    }
    lines.extend(detail.default_component_id.map(|id| format!("default component ID: {id}")));
    for (plugin, groups) in &detail.stored_intervals {
        lines.extend(groups.iter().map(|(group, interval)| format!("{group} stores {plugin} only every {interval}")));
    }
    if !detail.not_stored.is_empty() {
        lines.push(format!("not stored: {}", detail.not_stored.join(", ")));
    }
    if let Some(own) = status.aggregator(&detail.daemon) {
        let names = if own.producers.is_empty() { String::new() } else { format!(": {}", own.producers.folded()) };
        lines.push(format!("collects from {}{names}", pluralize(own.producers.len(), "producer")));
        lines.extend(own.set_memory.map(|memory| format!("set memory: {memory}, {}", pluralize(own.sets, "set"))));
    }
    for aggregator in status.aggregators() {
        for derived @ DerivedContainer { schema, container, nodes, .. } in &aggregator.containers {
            if aggregator.name == detail.daemon {
                lines.push(format!(
                    "stores {schema} of {} in container {container}{}",
                    nodes.folded(),
                    derived.plugins()
                ));
            } else if nodes.contains(&detail.daemon) {
                lines.push(format!(
                    "{} stores its {schema} in container {container}{}",
                    aggregator.name,
                    derived.plugins()
                ));
            }
        }
    }
    lines.extend(detail.subscriptions.iter().flat_map(|subscribed| subscribed.lines(status.at_ms)));
    lines
}

/// Returns the drain and the pause of a daemon, each with its code and the word for its state.
fn drain_and_pause<'s>(detail: &'s DaemonDetail, status: &Status) -> Vec<(Code, &'static str, &'s Exemption)> {
    let mut exemptions = Vec::new();
    if let Some(drain) = &detail.drained {
        exemptions.push((SamplerDrained::CODE, "drained", drain));
    }
    if let Some(pause) = &detail.paused {
        let is_own = status.paused.iter().any(|pause| pause.daemons.contains(&detail.daemon));
        exemptions.push((if is_own { DaemonPaused::CODE } else { ClusterPaused::CODE }, "paused", pause));
    }
    exemptions
}

/// Returns one line for each condition of a daemon, except for the drain and the pause that [`about`] shows.
pub(crate) fn condition_lines(detail: &DaemonDetail, status: &Status) -> Vec<String> {
    let shown = drain_and_pause(detail, status);
    let others = detail.conditions.iter().filter(|condition| shown.iter().all(|(code, ..)| *code != condition.code));
    others.map(|condition| condition.line(status.at_ms)).collect()
}

/// Describes the aggregator on a path and, as a second item, its storage policies if it has any. `cause` replaces
/// the reason of the path.
fn steps(path: &DataPath, cause: Option<String>) -> Vec<String> {
    if path.is_unmanaged {
        return vec![format!("{} (not managed)", path.group)];
    }
    let step = path.aggregator.as_ref().map_or_else(|| format!("no aggregator of {}", path.group), Name::to_string);
    let problem = |why: &UncollectedReason| format!(" (not collected: {})", cause.unwrap_or_else(|| why.to_string()));
    let stores = (!path.stores.is_empty()).then(|| format!("stores {}", comma_separated(&path.stores)));
    std::iter::once(step + &path.why.as_ref().map_or_default(problem)).chain(stores).collect()
}

fn comma_separated(names: &[Name]) -> String {
    names.iter().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::parse;
    use crate::report::status::{Aggregator, Down, Exempted, Uncollected};
    use crate::util::NameSet;

    fn names(names: &[&str]) -> NameSet {
        names.iter().map(|name| Name::from(*name)).collect()
    }

    fn aggregator(name: &str, producers: &[&str]) -> Aggregator {
        Aggregator { producers: names(producers), ..Aggregator::new(name.into(), DaemonState::Up) }
    }

    fn group(name: &str, level: u32, aggregators: Vec<Aggregator>, uncollected: Vec<Uncollected>) -> Group {
        Group { producers: 2, uncollected, ..Group::new(name.into(), level, aggregators) }
    }

    /// Returns details from the example cluster, which has eight samplers and two levels of aggregators. The second
    /// sampler is down, and the third one is split.
    fn example_details(hostlist: &str) -> Vec<DaemonDetail> {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/config/orion.yaml");
        let cluster = parse::read_cluster(path, &std::fs::read_to_string(path).unwrap()).0.unwrap();
        let down = Down { reason: "gone".into(), since_ms: 7, is_older: false, daemons: names(&["orion-2"]) };
        let missing = Uncollected {
            why: UncollectedReason::DaemonDown { reason: "gone".into() },
            aggregator: Some("orion-agg-1".into()),
            since_ms: 7,
            producers: names(&["orion-2-10001"]),
            ..Uncollected::default()
        };
        let mut status = Status {
            groups: vec![
                group(
                    "orion-agg-[1-3]",
                    1,
                    vec![
                        aggregator("orion-agg-1", &["orion-1-10001", "orion-2-10001", "orion-3-10001~1"]),
                        aggregator("orion-agg-2", &["orion-3-10001~2"]),
                    ],
                    vec![missing],
                ),
                group("orion-top", 2, vec![aggregator("orion-top", &["orion-agg-1-10101"])], Vec::new()),
            ],
            ..Status::default()
        };
        status.samplers.up = names(&["orion-1"]);
        status.samplers.down = vec![down];
        daemon_details(&cluster, &Relations::of(&cluster), &status, hostlist).unwrap()
    }

    #[test]
    fn daemon_is_found_by_any_name_with_its_path_to_the_store() {
        for hostlist in ["orion-1", "127.10.0.1", "orion-1-10001", "127.10.0.1:10001"] {
            let daemon_details = example_details(hostlist);
            let [detail] = &daemon_details[..] else { panic!("{hostlist}: {daemon_details:?}") };
            assert_eq!((detail.daemon.as_str(), &detail.state), ("orion-1", &DaemonState::Up));
            let [path] = &detail.paths[..] else { panic!("{detail:?}") };
            assert_eq!((path.aggregator.as_deref(), &path.why), (Some("orion-agg-1"), &None));
            assert_eq!(path.on[0].aggregator.as_deref(), Some("orion-top"));
            assert_eq!(path.on[0].stores, ["loadavg", "meminfo"].map(Name::from));
        }
        assert_eq!(example_details("orion-[1-2],orion-top").len(), 3);
    }

    #[test]
    fn split_sampler_has_a_path_for_each_share() {
        let detail = &example_details("orion-3")[0];
        let paths = detail.paths.iter().map(|path| (path.producer.as_str(), path.aggregator.as_deref()));
        let expected = [("orion-3-10001~1", Some("orion-agg-1")), ("orion-3-10001~2", Some("orion-agg-2"))];
        assert_eq!(paths.collect::<Vec<_>>(), expected);
    }

    #[test]
    fn each_condition_of_a_drained_and_paused_sampler_is_shown_once_with_its_code() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/config/orion.yaml");
        let cluster = parse::read_cluster(path, &std::fs::read_to_string(path).unwrap()).0.unwrap();
        let exempted = Exempted { daemons: names(&["orion-1"]), ..Exempted::default() };
        let rejected =
            |daemon: &str| Refusal::new(&daemon.into(), "plugin a".into(), "load".into(), (Some(22), "no"), 1_000);
        let status = Status {
            at_ms: 43_000,
            drained: vec![exempted.clone()],
            paused: vec![exempted],
            refusals: vec![rejected("orion-1"), rejected("orion-2")],
            ..Status::default()
        };
        let status = status.join(Vec::new(), &cluster);
        let daemon_details = daemon_details(&cluster, &Relations::of(&cluster), &status, "orion-[1-2]").unwrap();
        let count =
            |detail: &DaemonDetail, code: &Code| detail.conditions.iter().filter(|one| one.code == *code).count();
        for code in [SamplerDrained::CODE, DaemonPaused::CODE, CommandRejected::CODE] {
            assert_eq!(count(&daemon_details[0], &code), 1, "{code}");
            assert_eq!(daemon_details[0].about.iter().filter(|line| line.ends_with(&format!(" [{code}]"))).count(), 1);
            assert_eq!(count(&daemon_details[1], &code), usize::from(code == CommandRejected::CODE), "{code}");
        }
        assert!(daemon_details[0].about.iter().any(|line| line.contains("42 s")), "{:?}", daemon_details[0].about);
    }

    #[test]
    fn uncollected_producer_has_a_reason() {
        let detail = &example_details("127.10.0.2")[0];
        assert_eq!((detail.since_ms, &detail.state), (Some(7), &DaemonState::Down { reason: "gone".into() }));
        assert_eq!(detail.paths[0].why, Some(UncollectedReason::DaemonDown { reason: "gone".into() }));
    }
}
