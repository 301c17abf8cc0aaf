//! The samplers of a cluster as a list: how each is, who collects it, how old its newest sample is, and what is not stored.

use std::collections::HashMap;

use serde::{Deserialize, Serialize};

use super::exempted::terms;
use super::{DaemonState, Status, Uncollected};
use crate::cluster::{Cluster, Daemon, Exemption, Relations, UnknownNames, daemons_named, whole_of};
use crate::facts::{Condition, Tone};
use crate::notation::words::lasting;
use crate::notation::{Name, NameSet, counted};

/// A daemon, with what is known of its samples.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Node {
    pub name: Name,
    pub host: String,
    pub state: DaemonState,
    /// Since when, in milliseconds since the epoch.
    pub since_ms: Option<u64>,
    /// The severity of the node as a whole. Earlier releases do not send it.
    #[serde(default)]
    pub tone: Tone,
    /// The drain, if an operator has drained the sampler.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub out_of_service: Option<Exemption>,
    /// The pause, if an operator has paused this daemon or all daemons.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paused: Option<Exemption>,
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

/// Selects the nodes of any of these kinds, or all nodes if no kind is set. A drained node is neither down nor late.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Only {
    pub down: bool,
    /// They are up, and their data are late or missing.
    pub late: bool,
    pub drained: bool,
}

impl Only {
    pub fn has(self, node: &Node) -> bool {
        let is_wanted = match node.tone {
            Tone::Alarm => self.down,
            Tone::Warning => self.late,
            Tone::Drained => self.drained,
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
    /// Derives the severity from the other fields. A pause does not change it, because a paused node still raises alerts.
    pub(crate) fn assess(&self) -> Tone {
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
    let runs = nodes.chunk_by(|one, next| one.tone == next.tone);
    let names = |run: &[Node]| run.iter().map(|node| node.name.clone()).collect();
    runs.map(|run| Alike { tone: run[0].tone, nodes: names(run) }).collect()
}

/// Describes a drain or a pause: `drained 3 h ago by anna, until 15:00 UTC, reason: DIMM`.
pub(crate) fn describe_exemption(state: &str, exemption: &Exemption, now_ms: u64) -> String {
    let age = exemption.since_ms.map(|since_ms| format!(" {} ago", lasting(now_ms.saturating_sub(since_ms))));
    format!("{state}{} {}", age.unwrap_or_default(), terms(exemption, now_ms))
}

/// What is wrong and concerns a daemon.
pub(crate) fn concerning<'s>(daemon: &Name, status: &'s Status) -> Vec<&'s Condition> {
    status.findings.iter().filter(|fact| fact.names.contains(daemon)).collect()
}

impl Status {
    /// Returns the daemon's own pause, or otherwise the pause of all daemons.
    pub(crate) fn pause_of(&self, daemon: &Name) -> Option<&Exemption> {
        let own = self.paused.iter().find(|pause| pause.daemons.contains(daemon));
        own.or_else(|| self.paused.iter().find(|pause| pause.is_of_all())).map(|pause| &pause.terms)
    }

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
        let refusals = status.refusals.iter();
        let refusals = refusals.filter(|refusal| aggregator.is_some_and(|name| refusal.daemons.contains(name)));
        for policy in refusals.flat_map(|refusal| &refusal.policies).map(Name::to_string) {
            if !not_stored.contains(&policy) {
                not_stored.push(policy);
            }
        }
        let is_down = matches!(state, DaemonState::Down { .. });
        let node = Node {
            name: name.clone(),
            host: daemon.host.clone(),
            why: missing.filter(|_| !is_down).map_or_else(String::new, |missing| missing.why.to_string()),
            state,
            since_ms,
            tone: Tone::Unknown,
            out_of_service: status.out_of_service(name).cloned(),
            paused: status.pause_of(name).cloned(),
            aggregator: missing.and_then(|missing| missing.aggregator.as_ref()).or(aggregator).cloned(),
            // A sampler that is down has sampled until then, and its aggregator has forgotten it.
            newest_age_s: age_s.or_else(|| {
                Some(
                    status.at_ms.saturating_sub(since_ms.filter(|_| is_down && relations.group_of(name).is_none())?)
                        / 1_000,
                )
            }),
            not_stored,
        };
        Node { tone: node.assess(), ..node }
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::EVERY_DAEMON;
    use crate::status::Exempted;

    #[test]
    fn filters_combine_as_a_union() {
        let tones = [Tone::Well, Tone::Alarm, Tone::Warning, Tone::Drained];
        let selected = |only: Only| -> Vec<Tone> {
            tones.into_iter().filter(|&tone| only.has(&Node { tone, ..Node::default() })).collect()
        };
        assert_eq!(selected(Only::default()), tones);
        assert_eq!(selected(Only { drained: true, ..Only::default() }), [Tone::Drained]);
        assert_eq!(selected(Only { down: true, late: true, drained: false }), [Tone::Alarm, Tone::Warning]);
        assert_eq!(selected(Only { down: true, late: false, drained: true }), [Tone::Alarm, Tone::Drained]);
    }

    #[test]
    fn a_daemons_own_pause_takes_precedence_over_the_pause_of_all() {
        let pause = |daemon: &str, by: &str| Exempted {
            daemons: NameSet::from_iter([Name::from(daemon)]),
            terms: Exemption { by: by.to_owned(), ..Exemption::default() },
        };
        let status = Status { paused: vec![pause(EVERY_DAEMON, "anna"), pause("n1", "ben")], ..Status::default() };
        assert_eq!(status.pause_of(&"n1".into()).unwrap().by, "ben");
        assert_eq!(status.pause_of(&"n2".into()).unwrap().by, "anna");
    }
}
