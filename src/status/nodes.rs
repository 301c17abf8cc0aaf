//! The samplers of a cluster as a list: how each is, who collects it, how old its newest sample is, and what is not stored.

use std::collections::HashMap;

use serde::{Deserialize, Serialize};

use super::{DaemonState, Status, Uncollected};
use crate::cluster::{Cluster, Daemon, Exemption, Relations, UnknownNames, daemons_named, whole_of};
use crate::facts::{Condition, Tone};
use crate::notation::{Name, NameSet, counted};

/// A daemon, with what is known of its samples.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Node {
    pub name: Name,
    pub host: String,
    pub state: DaemonState,
    /// Since when, in milliseconds since the epoch.
    pub since_ms: Option<u64>,
    /// The terms on which an operator has taken it out of service.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub out_of_service: Option<Exemption>,
    /// The aggregator that collects it, or should.
    pub aggregator: Option<Name>,
    /// Why it is not collected, though it should be.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub why: String,
    /// How old the newest sample is that an aggregator has of it.
    pub newest_age_s: Option<u64>,
    /// The schemas and storage policies of which nothing is stored.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_stored: Vec<String>,
}

/// Which nodes of a list are wanted: all, or those with one of these troubles that are in service.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Only {
    pub down: bool,
    /// They are up, and their data are late or missing.
    pub late: bool,
}

impl Only {
    pub fn has(self, node: &Node) -> bool {
        let is_wanted = match node.tone() {
            Tone::Alarm => self.down,
            Tone::Warning => self.late,
            _ => false,
        };
        self == Only::default() || is_wanted
    }
}

/// Neighbours in counting order that are alike: a rack without power is one.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Alike {
    pub tone: Tone,
    #[serde(with = "counted")]
    pub nodes: NameSet,
}

impl Node {
    /// How it is, for whoever looks at thousands of them.
    fn tone(&self) -> Tone {
        match &self.state {
            _ if self.out_of_service.is_some() => Tone::Drained,
            DaemonState::Down { .. } => Tone::Alarm,
            _ if !self.why.is_empty() => Tone::Warning,
            DaemonState::Unknown => Tone::Unknown,
            _ => Tone::Well,
        }
    }
}

/// The nodes at a glance.
pub fn alike(nodes: &[Node]) -> Vec<Alike> {
    let runs = nodes.chunk_by(|one, next| one.tone() == next.tone());
    let names = |run: &[Node]| run.iter().map(|node| node.name.clone()).collect();
    runs.map(|run| Alike { tone: run[0].tone(), nodes: names(run) }).collect()
}

/// What is wrong and concerns a daemon.
pub(crate) fn concerning<'s>(daemon: &Name, status: &'s Status) -> Vec<&'s Condition> {
    status.findings.iter().filter(|fact| fact.names.contains(daemon)).collect()
}

impl Status {
    /// How a daemon is, and since when if that is known.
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

/// What groups tell of a producer.
#[derive(Default, Clone, Copy)]
struct Known<'s> {
    aggregator: Option<&'s Name>,
    missing: Option<&'s Uncollected>,
    age_s: Option<u64>,
}

impl<'s> Known<'s> {
    /// The answers of two groups, or of two shares of one producer, as one.
    fn and(self, other: Known<'s>) -> Known<'s> {
        Known {
            aggregator: self.aggregator.or(other.aggregator),
            missing: self.missing.or(other.missing),
            age_s: self.age_s.into_iter().chain(other.age_s).min(),
        }
    }
}

/// The samplers in counting order. With `asked`, a hostlist of daemons, producers or hosts, these daemons.
///
/// # Errors
/// [`UnknownNames`]
pub fn nodes(
    cluster: &Cluster,
    relations: &Relations,
    status: &Status,
    asked: Option<&str>,
) -> Result<Vec<Node>, UnknownNames> {
    let daemons = match asked {
        Some(asked) => daemons_named(cluster, &[asked])?,
        None => cluster.daemons.values().filter(|daemon| relations.group_of(&daemon.name).is_none()).collect(),
    };
    let known = known(status);
    let mut unstored: HashMap<&Name, Vec<&str>> = HashMap::new();
    let node = |daemon: &Daemon| {
        let name = &daemon.name;
        let (state, since_ms) = status.state_of(name);
        let advertised = status.groups.iter().filter_map(|group| Some((&group.name, group.advertised.get(name)?)));
        let absent = relations.advertises_to(name).map(|group| (group, name));
        let producers = relations.collected_by(name).iter().map(|(group, producer)| (group, producer));
        let told = producers
            .chain(advertised)
            .chain(absent)
            .filter_map(|(group, producer)| known.get(&(group, producer.clone())));
        let Known { aggregator, missing, age_s } = told.fold(Known::default(), |all, one| all.and(*one));
        let mut not_stored: Vec<String> = Vec::new();
        for group in relations.sampler_groups_of(name) {
            let schemas = unstored.entry(group).or_insert_with(|| {
                cluster
                    .samplers
                    .get(group)
                    .map(|samplers| samplers.unstored(cluster, relations, |_| true))
                    .unwrap_or_default()
            });
            not_stored.extend(schemas.iter().map(ToString::to_string));
        }
        not_stored.extend(concerning(name, status).iter().flat_map(|fact| &fact.policies).map(Name::to_string));
        let is_down = matches!(state, DaemonState::Down { .. });
        Node {
            name: name.clone(),
            host: daemon.host.clone(),
            why: missing.filter(|_| !is_down).map_or_else(String::new, |missing| missing.why.to_string()),
            state,
            since_ms,
            out_of_service: status.out_of_service(name).cloned(),
            aggregator: missing.and_then(|missing| missing.aggregator.as_ref()).or(aggregator).cloned(),
            // A sampler that is down has sampled until then, and its aggregator has forgotten it.
            newest_age_s: age_s.or_else(|| {
                Some(
                    status.at_ms.saturating_sub(since_ms.filter(|_| is_down && relations.group_of(name).is_none())?)
                        / 1_000,
                )
            }),
            not_stored,
        }
    };
    Ok(daemons.into_iter().map(node).collect())
}

/// What is told of each producer, by its group and by its name before it was cut into shares.
fn known<'s>(status: &'s Status) -> HashMap<(&'s Name, Name), Known<'s>> {
    let mut known: HashMap<(&Name, Name), Known<'s>> = HashMap::new();
    for group in &status.groups {
        let mut add = |producer: &Name, told: Known<'s>| {
            let whole = whole_of(producer).map_or_else(|| producer.clone(), |(whole, _)| whole);
            let before = known.entry((&group.name, whole)).or_default();
            *before = before.and(told);
        };
        for one in &group.aggregators {
            one.producers.iter().for_each(|name| add(name, Known { aggregator: Some(&one.name), ..Known::default() }));
        }
        for these in &group.uncollected {
            these.producers.iter().for_each(|name| add(name, Known { missing: Some(these), ..Known::default() }));
        }
        for alike in status.ages.get(&group.name).into_iter().flatten() {
            alike.producers.iter().for_each(|name| add(name, Known { age_s: Some(alike.age_s), ..Known::default() }));
        }
    }
    known
}
