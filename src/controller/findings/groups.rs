//! Looks at a group when its metric sets have arrived for a while: whether its storage policies and updaters are for
//! any of them, and whether samples are lost because its updaters fetch at the wrong moment.
//!
//! `spec::warnings` tells such mistakes in a file, by rules of its own: it has to guess which metric sets there will
//! be, and is silent where it cannot. Here they are known, each with its producer.

use std::collections::BTreeSet;
use std::time::Duration;

use regex::Regex;

use super::Place;
use crate::arrival::schemas_of;
use crate::cluster::{AggregatorGroup, Collision, MatchField, StoragePolicy, Updater};
use crate::controller::Controller;
use crate::controller::finding::{Finding, FindingKind, Loss};
use crate::controller::view::DaemonViews;
use crate::desired::Coverage;
use crate::ldmsd::Observation;
use crate::ldmsd::observation::{ObservedPlugin, ObservedProducer, ObservedProducerSet};
use crate::notation::time::{MonoTime, Now};
use crate::notation::words::{NAMES_WIDTH, fitted};
use crate::notation::{Name, NameSet};
use crate::spec::diagnostic::nearest;

/// How long the metric sets of a group must have arrived. Plugins that have just been loaded may have more to come.
pub(in crate::controller) const AFTER_ARRIVAL: Duration = Duration::from_secs(10);
/// How often a group is looked at in which something was found, or in which many producers deliver nothing.
const AGAIN: Duration = Duration::from_secs(20);
/// The beginnings of the names of plugins that make no metric sets.
const MAKE_NO_SETS: [&str; 4] = ["store_", "blob_", "stream_", "hello_"];
/// So many of the producers have to deliver metric sets: all but one of this number.
const ALL_BUT_ONE_OF: usize = 10;

impl Controller {
    /// The configuration has changed: what is still wrong is stated again.
    pub(in crate::controller) fn look_at_groups_anew(&mut self, now: Now) {
        self.findings.found.retain(|place, _| matches!(place, Place::Daemon(_)));
        self.findings.due_at = Some(MonoTime::ORIGIN);
        for group in self.groups.keys().cloned().collect::<Vec<_>>() {
            self.due_looks.by(&group, now.mono + AFTER_ARRIVAL, "");
        }
    }

    pub(in crate::controller) fn look_at_groups(&mut self, now: Now) {
        while let Some((name, _)) = self.due_looks.pop_due(now.mono) {
            let (Some(planner), Some(group)) = (self.groups.get(&name), self.site.cluster.groups.get(&name)) else {
                continue;
            };
            // It is looked at when its metric sets arrive again.
            if !planner.is_announced() {
                continue;
            }
            // A finding was true all the time, so it need not last once more.
            let since = Now { mono: now.mono - AFTER_ARRIVAL, ..now };
            let together = self.collisions.iter().filter(|found| found.group == name && found.after_us == 0);
            let together = together.map(|_| {
                let finding = Finding::new(FindingKind::SimultaneousTicks, Collision::CURE);
                Finding { loss: Loss::Samples, ..finding }
            });
            let mut findings: Vec<Finding> = together.collect();
            let delivers = |(producer, owner): &(&Name, &Name)| {
                self.daemons.running(owner, producer).is_some_and(|found| found.state().has_sets())
            };
            let (all, delivering) = (planner.owners().len(), planner.owners().iter().filter(delivers).count());
            if ALL_BUT_ONE_OF * (all - delivering) > all {
                self.findings.add(Place::Group(name.clone()), findings, since);
                self.due_looks.by(&name, now.mono + AGAIN, "");
                continue;
            }
            let up = group.aggregators.iter().filter(|aggregator| self.daemons.is_up(aggregator));
            let observed: Vec<&Observation> = up.filter_map(|aggregator| self.daemons.observed(aggregator)).collect();
            // A plugin that has not made a metric set anywhere may make any schema.
            let is_silent = |plugin: &ObservedPlugin| {
                let makes_none = |library: &String| MAKE_NO_SETS.iter().any(|begins| library.starts_with(begins));
                plugin.sets.is_empty()
                    && !plugin.plugin.as_ref().is_some_and(makes_none)
                    && !self.plugin_stats.has_sampled(&plugin.name)
            };
            let is_any_silent = self.daemons.own.values().any(|own| own.observed.plugins.values().any(is_silent));
            let schemas = (!is_any_silent).then(|| self.plugin_stats.schemas().collect());
            let unmatched = unmatched(group, &observed, schemas);
            if !unmatched.is_empty() {
                self.due_looks.by(&name, now.mono + AGAIN, "");
            }
            findings.extend(unmatched);
            self.findings.review(Place::Group(name), findings, since);
        }
    }
}

/// The most names among which a similar one is looked for.
const MOST_COMPARED: usize = 1_000;

/// The storage policies and updaters of a group that nothing is for. `observed` is what its aggregators that are up say
/// of themselves, and `made` are the schemas that there have been; `None` if there may be more. While a part of what they
/// collect is unknown, nothing is found.
fn unmatched(group: &AggregatorGroup, observed: &[&Observation], made: Option<BTreeSet<&str>>) -> Vec<Finding> {
    let offering =
        || observed.iter().flat_map(|observed| &observed.producers).filter(|(_, found)| !found.sets.is_empty());
    let mut schemas: BTreeSet<&str> = BTreeSet::new();
    schemas.extend(offering().flat_map(|(_, found)| &found.sets).map(|set| &*set.schema));
    if schemas.is_empty() || schemas.contains("") {
        return Vec::new();
    }
    let made = made.map(|made| made.union(&schemas).copied().collect::<BTreeSet<&str>>());
    let policies = group.stores.values().filter_map(|policy| {
        let nobody = || from_nobody(policy, group).map(|cure| (cure, None));
        let (cure, meant) = nobody().or_else(|| lacking(policy, made.as_ref()?))?;
        let is_stored = |schema: &str| group.stores.values().any(|other| schemas_of(other)(schema));
        let sets = meant.filter(|schema| !is_stored(schema)).map_or(0, |schema| {
            offering().flat_map(|(_, found)| &found.sets).filter(|set| *set.schema == *schema).count()
        });
        let loss = if sets > 0 { Loss::NotStored { policy: policy.name.clone(), sets } } else { Loss::Samples };
        Some(Finding { loss, ..Finding::new(FindingKind::UnmatchedPolicy(policy.name.clone()), cure) })
    });
    let updaters = group.updaters.iter().filter_map(|updater| {
        let cure = fetches_nothing(updater, group, offering(), &schemas)?;
        Some(Finding::new(FindingKind::UnmatchedUpdater(updater.name.clone()), cure))
    });
    policies.chain(updaters).collect()
}

/// Says that a storage policy is for producers that its group does not have; `None` where it may have them.
fn from_nobody(policy: &StoragePolicy, group: &AggregatorGroup) -> Option<String> {
    let may_be = |regex: &String| {
        let is_one = |regex: Regex| group.producers.keys().any(|name| regex.is_match(name));
        regex.contains("${") || Regex::new(regex).is_ok_and(is_one)
    };
    let wanted = policy.producers.first()?;
    let is_from_nobody = group.listeners.is_empty() && !policy.producers.iter().any(may_be);
    is_from_nobody.then(|| no_producer(wanted, group))
}

fn no_producer(wanted: &str, group: &AggregatorGroup) -> String {
    let names = group.producers.keys().map(Name::as_str);
    with_near(&format!("the name of no producer there matches `{wanted}`"), wanted, names).0
}

/// Says what a storage policy lacks, and which schema was probably meant; `None` if there are metric sets for it.
fn lacking<'a>(policy: &StoragePolicy, schemas: &BTreeSet<&'a str>) -> Option<(String, Option<&'a str>)> {
    // Only the daemon knows the values of variables.
    let known = |text: &&String| !text.contains("${");
    let (wanted, what, is_there) = if let Some(schema) = policy.schema.as_ref().filter(known) {
        (schema, "the schema", schemas.contains(schema.as_str()))
    } else {
        let expression = policy.regex.as_ref().filter(known)?;
        let regex = Regex::new(expression).ok()?;
        (expression, "a schema that matches", schemas.iter().any(|schema| regex.is_match(schema)))
    };
    let missing = format!("none of the metric sets there has {what} `{wanted}`");
    (!is_there).then(|| with_near(&missing, wanted, schemas.iter().copied()))
}

/// Says why an updater fetches nothing; `None` if there are metric sets for it, or may be.
fn fetches_nothing<'a>(
    updater: &Updater,
    group: &AggregatorGroup,
    offering: impl Iterator<Item = (&'a Name, &'a ObservedProducer)>,
    schemas: &BTreeSet<&str>,
) -> Option<String> {
    let coverage = Coverage::of(updater)?;
    let mut near: Vec<&ObservedProducerSet> = Vec::new();
    let mut has_producers = false;
    for (_, found) in offering.filter(|(name, _)| coverage.has(name)) {
        if found.sets.iter().any(|set| coverage.fetches(set)) {
            return None;
        }
        has_producers = true;
        near.extend(found.sets.iter().take(MOST_COMPARED.saturating_sub(near.len())));
    }
    if has_producers {
        let wanted = updater.sets.first()?;
        let (thing, there): (_, BTreeSet<&str>) = match wanted.field {
            MatchField::Schema => ("has a schema", schemas.clone()),
            MatchField::Instance => ("has a name", near.iter().map(|set| set.instance.as_str()).collect()),
        };
        let missing = format!("none of the metric sets of its producers {thing} that matches `{}`", wanted.regex);
        return Some(with_near(&missing, &wanted.regex, there.into_iter()).0);
    }
    // The producers that it is for may be down, or have yet to advertise themselves.
    if !group.listeners.is_empty() || group.producers.keys().any(|name| coverage.has(name)) {
        return None;
    }
    Some(no_producer(updater.producers.first()?, group))
}

/// Adds the name that was probably meant, or else the names that are there. Returns that name, too.
fn with_near<'a>(missing: &str, wanted: &str, there: impl Iterator<Item = &'a str>) -> (String, Option<&'a str>) {
    let there: Vec<&str> = there.take(MOST_COMPARED).collect();
    let word = wanted.trim_start_matches('^').trim_end_matches('$').replace(".*", "").replace('\\', "");
    let longer = there.iter().copied().find(|name| !word.is_empty() && name.starts_with(&word));
    if let Some(near) = longer.or_else(|| nearest(&word, there.iter().copied())) {
        return (format!("{missing}; did you mean `{near}`?"), Some(near));
    }
    let names: NameSet = there.into_iter().map(Name::from).collect();
    (format!("{missing}; there are {}", fitted(&names, Some(NAMES_WIDTH))), None)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::cluster::SetMatch;
    use crate::controller::fakes::{cluster, producer};
    use crate::ldmsd::observation::SetState;

    /// The findings in a group whose aggregator collects meminfo and loadavg, after a change of the group.
    fn found(change: impl FnOnce(&mut AggregatorGroup)) -> Vec<String> {
        let mut group = cluster(3, 1).groups.values().next().unwrap().clone();
        change(&mut group);
        let set = |schema: &str| ObservedProducerSet {
            instance: format!("s/{schema}"),
            schema: schema.into(),
            state: SetState::Ready,
        };
        let collected = ObservedProducer { sets: vec![set("meminfo"), set("loadavg")], ..producer(true, 0, 0) };
        let producers = BTreeMap::from([("s-1-ep".into(), collected)]);
        let observed = Observation { producers, ..Observation::default() };
        unmatched(&group, &[&observed], Some(BTreeSet::new())).into_iter().map(|finding| finding.advice).collect()
    }

    fn storing(schema: Option<&str>, regex: Option<&str>) -> Vec<String> {
        found(|group| {
            let policy = StoragePolicy {
                name: "load".into(),
                plugin: "csv".into(),
                schema: schema.map(str::to_owned),
                regex: regex.map(str::to_owned),
                ..StoragePolicy::default()
            };
            group.stores.insert("load".into(), policy);
        })
    }

    #[test]
    fn a_storage_policy_for_a_schema_that_is_not_there_is_found() {
        let none = "none of the metric sets there has";
        let mistyped = format!("{none} the schema `laodavg`; did you mean `loadavg`?");
        assert_eq!(storing(Some("laodavg"), None), [mistyped]);
        let other = format!("{none} the schema `vmstat`; there are loadavg,meminfo");
        assert_eq!(storing(Some("vmstat"), None), [other]);
        let expression = format!("{none} a schema that matches `^memnfo.*`; did you mean `meminfo`?");
        assert_eq!(storing(None, Some("^memnfo.*")), [expression]);
        assert_eq!(
            [storing(Some("loadavg"), None), storing(None, Some("avg$")), storing(Some("${S}"), None)].concat(),
            [""; 0]
        );
    }

    #[test]
    fn an_updater_for_nothing_is_found() {
        let updating = |producers: &str, field, regex: &str| {
            let (producers, sets) = (vec![producers.to_owned()], vec![SetMatch { regex: regex.into(), field }]);
            found(|group| (group.updaters[0].producers, group.updaters[0].sets) = (producers, sets))
        };
        assert_eq!(updating(".*", MatchField::Schema, "load"), [""; 0]);
        let sets =
            "none of the metric sets of its producers has a schema that matches `laodavg`; did you mean `loadavg`?";
        assert_eq!(updating(".*", MatchField::Schema, "laodavg"), [sets]);
        let producers = "the name of no producer there matches `^t-1-ep$`; did you mean `s-1-ep`?";
        assert_eq!(updating("^t-1-ep$", MatchField::Instance, ".*"), [producers]);
        assert_eq!(updating("^s-2-ep$", MatchField::Schema, "x"), [""; 0], "that producer may be down");
    }
}
