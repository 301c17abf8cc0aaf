//! Applies the rules of [`crate::controller::data_health`] to the results of a survey (a poll of all metric sets on all
//! aggregators).

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;

use crate::config::model::{Routes, SetCoverage, SetIdentity, StoragePolicy};
use crate::controller::cluster::views::DaemonViews;
use crate::controller::daemon::PluginFault;
use crate::controller::data_health::spare_stores::refusing_policies;
use crate::controller::data_health::{
    Arrived, Cause, Demand, Intake, Level, ListOrigin, Missing, MissingSets, current_columns, find_missing_sets,
    group_by_cause, memory_warning, mismatched_spares,
};
use crate::controller::facts::copies::{Columns, SetCopies};
use crate::controller::facts::finding::Finding;
use crate::controller::facts::metric_lists::Shape;
use crate::controller::facts::refusing_policies::RefusedSets;
use crate::controller::state::{ClusterState, Connection};
use crate::desired::is_made_by_maestro;
use crate::ldmsd::observation::ObservedUpdater;
use crate::util::Name;

/// The metric sets that have reached a group, by set name.
pub(crate) type ArrivedSets = BTreeMap<Arc<str>, Arrived>;

#[derive(Default)]
pub(super) struct Comparison {
    pub(super) missing: Vec<Missing>,
    pub(super) arrived: ArrivedSets,
    pub(super) intakes: Vec<Intake>,
    pub(super) findings: Vec<Finding>,
    pub(super) refusing_policies: Vec<(Name, BTreeMap<Name, RefusedSets>)>,
    /// The columns of each aggregator's store tables, if they differ from the recorded ones.
    pub(super) changed_columns: Vec<(Name, Columns)>,
}

/// Finds the metric sets that a group lacks, and those that have reached it. `arrived` has the upstream groups' sets.
pub(super) fn compare_with_upstream(
    state: &ClusterState,
    routes: &Routes<'_>,
    metric_names: &BTreeMap<u64, Vec<String>>,
    name: &Name,
    arrived: &BTreeMap<&Name, ArrivedSets>,
    is_unchecked: &dyn Fn(&Name) -> bool,
) -> Comparison {
    let Some(planner) = state.planners.get(name) else { return Comparison::default() };
    let Some(group) = state.group(name) else { return Comparison::default() };
    let upstream_groups: BTreeSet<&Name> = state.upstream_groups(name).collect();
    let upstream_sets = upstream_groups
        .into_iter()
        .filter_map(|group| arrived.get(group))
        .flatten()
        .map(|(set, arrived)| (Arc::clone(set), arrived.clone()))
        .collect();
    // The sets of a former standby have been unready for long, and rightly stay so until their missed tick.
    let awaits_tick = |aggregator: &Name, producer: &Name| {
        state.daemons.get(aggregator).is_some_and(|daemon| daemon.boosts().is_deferred(producer))
    };
    let pulled = LazyCell::new(|| pulled_schemas(state, routes));
    let policies =
        group.aggregators.iter().flat_map(|aggregator| group.stores.values().map(move |policy| (aggregator, policy)));
    let bindings = || group.aggregators.iter().filter_map(|name| Some((name, state.daemons.get(name)?.bindings()?)));
    let level = Level {
        routes,
        name,
        cluster: &state.site.cluster,
        group,
        aggregators: surveyed_copies(state, name),
        is_unchecked,
        collects: &|aggregator, producer| {
            planner.owners().get(producer).is_none_or(|owner| owner == aggregator) && !awaits_tick(aggregator, producer)
        },
        upstream_aggregators: state.site.aggregators_below(name).unwrap_or(const { &BTreeSet::new() }),
        upstream_sets: &upstream_sets,
        due: &|set, copy| state.due(name, set, copy),
        follows_unknown_hint: &|set, copy| {
            state.schedule.intervals(name).follows_unknown_hint(&copy.producer, copy.identity(set))
        },
        sampling_interval: &|sampler, set, schema| state.sampling_interval(sampler, set, schema),
        pulls_schema: &|group, schema| pulled.contains(&(group, schema)) || surveyed_copies(state, group).is_empty(),
        foreign_updaters: group.aggregators.iter().flat_map(|aggregator| foreign_updaters(state, aggregator)).collect(),
        has_lists: &|schema| state.plugin_stats.has_lists(schema),
        shape: &|sampler, set, schema| {
            let listed = || bindings().find_map(|(_, bindings)| bindings.listed_shape(set));
            let reported = || Shape::of_report(state.set_on(sampler, set, schema)?);
            if state.daemons.is_up(sampler) { reported().or_else(listed) } else { listed().or_else(reported) }
        },
        metric_names,
        size_bytes: &|sampler, set, schema| Some(state.set_on(sampler, set, schema)?.size_bytes),
        demands: policies
            .filter_map(|(aggregator, policy)| Some(((aggregator, &policy.name), demand(state, aggregator, policy)?)))
            .collect(),
        columns: group.aggregators.iter().filter_map(|name| Some((name, state.daemons.get(name)?.columns()))).collect(),
        followed: bindings()
            .flat_map(|(name, bindings)| bindings.followed().iter().map(move |(policy, own)| ((name, policy), own)))
            .collect(),
    };
    let (mut missing, arrived, intakes) = find_missing_sets(&level);
    // ldmsd passes no unfinished sample to a store, so the store is not to blame. The plugin is reported instead.
    missing.retain(|each| {
        let is_too_slow = || state.set_on(&each.sampler, &each.set, &each.schema).is_some_and(|set| set.is_too_slow);
        !(matches!(each.cause, Cause::NotStored { .. }) && is_too_slow())
    });
    let changed_columns = level.aggregators.iter().filter_map(|&(aggregator, copies)| {
        let columns = current_columns(&level, aggregator, copies, &arrived, &intakes);
        (columns != *state.daemons.get(aggregator)?.columns()).then(|| (aggregator.clone(), columns))
    });
    let findings = mismatched_spares(&level, &intakes);
    let refusing_policies =
        group.aggregators.iter().map(|name| (name.clone(), refusing_policies(&level, &intakes, name))).collect();
    Comparison { changed_columns: changed_columns.collect(), missing, arrived, intakes, findings, refusing_policies }
}

fn foreign_updaters<'a>(
    state: &'a ClusterState,
    aggregator: &'a Name,
) -> impl Iterator<Item = (&'a Name, &'a ObservedUpdater, SetCoverage)> {
    let updaters = state.daemons.observed(aggregator).into_iter().flat_map(|observed| observed.updaters.values());
    updaters
        .filter(|found| found.running && !is_made_by_maestro(&found.name))
        .filter_map(move |found| Some((aggregator, found, SetCoverage::of_observed(found)?)))
}

fn demand<'a>(state: &'a ClusterState, aggregator: &Name, policy: &StoragePolicy) -> Option<Demand<'a>> {
    let daemon = state.daemons.get(aggregator)?;
    let observed = daemon.observed().policies.get(&policy.name).filter(|observed| observed.running)?;
    let Some(path) = &observed.decomposition else {
        let origin = if !policy.metrics.is_empty() {
            ListOrigin::Configuration
        } else if daemon.has_created(&policy.name) {
            ListOrigin::FirstSet
        } else {
            ListOrigin::Unknown
        };
        return Some(Demand::FirstSet {
            metrics: &observed.metrics,
            origin,
            digest: daemon.first_digest(&policy.name),
        });
    };
    let file = state.decompositions.get(path);
    let Some(loaded) = daemon.loaded_decomposition(&policy.name) else {
        // A file on another host is never checked, and one like `as_is` leaves nothing to check.
        return file.filter(|file| !file.takes_any_set()).map(|_| Demand::UnknownDecomposition);
    };
    let unchanged = file.filter(|file| file.fingerprint == loaded.fingerprint);
    Some(match &unchanged.unwrap_or(loaded).rules {
        Some(rules) => Demand::Decomposed { rules, is_v44: daemon.view().is_v44 },
        None => Demand::UnknownDecomposition,
    })
}

/// Returns the metric sets of each aggregator of a group that has responded to a survey.
pub(crate) fn surveyed_copies<'a>(state: &'a ClusterState, group: &Name) -> Vec<(&'a Name, &'a SetCopies)> {
    state
        .members(group)
        .iter()
        .filter_map(|name| Some((name, state.daemons.get(name)?.copies())))
        .filter(|(_, copies)| copies.polled_at.is_some())
        .collect()
}

/// Groups missing sets by cause. If none are missing, warns instead if set memory is low.
pub(super) fn group_problems(
    state: &ClusterState,
    group: &Name,
    missing: Vec<Missing>,
    copies: &[(&Name, &SetCopies)],
) -> Vec<MissingSets> {
    if !missing.is_empty() {
        return group_by_cause(group, missing, copies);
    }
    let Some(condition) = memory_warning(group, copies, |name| state.drains.of(name).is_some()) else {
        return Vec::new();
    };
    vec![MissingSets { condition, sets: Vec::new() }]
}

/// Returns the connections on which a request hangs, if that can be why some sets are missing.
pub(super) fn stuck_connections(state: &ClusterState, missing: &[Missing]) -> Vec<Connection> {
    let mut stuck = Vec::new();
    let mut with_unready_sets = BTreeSet::new();
    for each in missing {
        match &each.cause {
            Cause::NotFresh { aggregator } => {
                let producer = state.daemons.get(aggregator).and_then(|daemon| daemon.copies().stuck_on(&each.set));
                stuck.extend(producer.map(|producer| Connection::new(aggregator, producer)));
            }
            Cause::NotReady { aggregator } => with_unready_sets.extend([aggregator]),
            _ => {}
        }
    }
    // A request to the previous owner of a set holds its name, even if that owner no longer lists the set.
    let is_idle = |source: &Name| state.is_aggregator(source) && state.daemons.is_up(source) && !state.has_work(source);
    for aggregator in with_unready_sets {
        let views = state.daemons.up(aggregator).into_iter().flat_map(|view| &view.producers);
        let used = views.filter(|(_, view)| {
            view.is_connected && (view.offered > 0 || Some(view.readiness_since) > view.connection_since)
        });
        let connections = used.map(|(producer, _)| Connection::new(aggregator, producer));
        stuck.extend(
            connections.filter(|each| state.producer_of(each).is_some_and(|producer| is_idle(&producer.daemon))),
        );
    }
    stuck
}

/// Returns the sets of plugins that should sample but do not. A plugin without sets is listed under its own name.
pub(super) fn unsampled_sets(state: &ClusterState) -> Vec<Missing> {
    let mut missing = Vec::new();
    for (sampler, daemon) in state.daemons.iter() {
        for PluginFault { plugin, fault, mut sets, schedule, since, rejection } in daemon.faults(&state.plugin_stats) {
            if sets.is_empty() {
                sets.push(plugin.to_string());
            }
            let cause = Cause::Plugin { plugin, fault };
            missing.extend(sets.into_iter().map(|set| Missing {
                cause: cause.clone(),
                schema: daemon.observed().published.get(&set).map_or("", |set| &set.schema).into(),
                set: set.into(),
                sampler: sampler.clone(),
                policy: None,
                difference: None,
                rejection: rejection.clone(),
                sampled: schedule,
                due: None,
                since,
                size_bytes: 0,
            }));
        }
    }
    missing
}

/// Returns the schemas of the sets that each group is offered, and that the updaters of all levels bring to it.
fn pulled_schemas<'a>(state: &'a ClusterState, routes: &Routes<'_>) -> HashSet<(&'a Name, &'a str)> {
    let mut pulled = HashSet::new();
    let mut planners: Vec<&Name> = state.planners.keys().collect();
    planners.sort_by_key(|group| state.site.relations.level_of(group));
    for group in planners {
        for (set, copy) in surveyed_copies(state, group).into_iter().flat_map(|(_, copies)| copies.all()) {
            let schema = &*copy.schema;
            let source = state.site.cluster.daemon_behind(group, &copy.producer);
            let upstream = source
                .filter(|source| state.set_on(source, set, schema).is_none())
                .and_then(|source| state.site.relations.group_of(source));
            if upstream.is_none_or(|upstream| pulled.contains(&(upstream, schema)))
                && routes.is_pulled(group, &copy.producer, SetIdentity { name: set, schema }) != Some(false)
            {
                pulled.insert((group, schema));
            }
        }
    }
    pulled
}
