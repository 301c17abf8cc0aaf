//! Builds the shared state for unit tests of components, without a [`Controller`](crate::controller::Controller).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::agent::{Collected, FailureKind, Observed};
use crate::config::model::Cluster;
use crate::config::parse;
use crate::controller::checkpoint::Checkpoint;
use crate::controller::daemon::{AgentSession, ListContext, ReconcileContext, ReconcileOutcome, Reconciler};
use crate::controller::facts::update_schedule::UpdateSchedule;
use crate::controller::facts::view::Flow;
use crate::controller::group::GroupPlanner;
use crate::controller::group::plan::{PlanContext, PlanOutcome};
use crate::controller::planning::plan_context;
use crate::controller::planning::plan_context::PlanInputs;
use crate::controller::sampling::PluginStats;
use crate::controller::state::ClusterState;
use crate::controller::targets;
use crate::desired::IndexedCluster;
use crate::ldmsd::Numbering;
use crate::ldmsd::observation::{ObservedProducer, ObservedProducerSet, ProducerState, SetState};
use crate::ldmsd::status::{self, CollectedSet};
use crate::report::DownReason;
use crate::util::{MonoTime, Name, Now};

pub(super) fn name(text: &str) -> Name {
    Name::from(text)
}

/// Returns the same time on both clocks.
pub(super) fn at(second: u64) -> Now {
    Now::from_micros(second * 1_000_000, second * 1_000_000)
}

/// Returns a producer that offers `sets` metric sets, of which the first `ready` are ready.
pub(super) fn producer(is_started: bool, sets: usize, ready: usize) -> ObservedProducer {
    let set = |number| ObservedProducerSet {
        instance: format!("set-{number}"),
        schema: "meminfo".into(),
        state: if number < ready { SetState::Ready } else { SetState::Unready },
    };
    ObservedProducer {
        name: "producer".into(),
        host: "localhost".into(),
        port: 411,
        xprt: "sock".into(),
        auth: None,
        rail: None,
        quota: None,
        rx_rate: None,
        reconnect_us: None,
        kind: "active".into(),
        state: if is_started { ProducerState::Connected } else { ProducerState::Stopped },
        sets: (0..sets).map(set).collect(),
    }
}

/// Returns connected producers, each with this number of ready sets.
pub(super) fn producers(names: &[&str], sets: usize) -> BTreeMap<Name, ObservedProducer> {
    names.iter().map(|text| (name(text), producer(true, sets, sets))).collect()
}

/// Returns the response to a survey. Each set is given with its producer, and was sampled at `second`.
pub(super) fn listing(sets: &[(&str, &str)], second: u64) -> Collected {
    let sets = sets.iter().map(|(instance, producer)| CollectedSet {
        instance: (*instance).to_owned(),
        schema: "meminfo".into(),
        state: status::SetState::Ready,
        producer: (*producer).to_owned(),
        timestamp_s: Some(second),
        timestamp_us: None,
    });
    Collected { sets: sets.collect(), ..Collected::default() }
}

/// Returns a cluster of unmanaged samplers under one group of aggregators.
pub(super) fn cluster(samplers: usize, aggregators: usize) -> Arc<Cluster> {
    let yaml = format!(
        "daemons:
  - {{ names: 's-[1-{samplers}]', hosts: 'n-[1-{samplers}]', endpoints: [ {{ names: 's-[1-{samplers}]-ep', ports: '1' }} ] }}
  - {{ names: 'a-[1-{aggregators}]', hosts: 'h-[1-{aggregators}]', endpoints: [ {{ names: 'a-[1-{aggregators}]-ep', \
         ports: '1', maestro_comm: true }} ] }}
aggregators:
  - daemons: 'a-[1-{aggregators}]'
    peers: [ {{ endpoints: 's-[1-{samplers}]-ep', reconnect: 1s, updaters: [ {{ interval: 1s }} ] }} ]
"
    );
    Arc::new(parse::read_cluster("cluster.yaml", &yaml).0.unwrap())
}

/// Returns a cluster in which the group `first_level` collects from the samplers `s-[1-4]`, and `top` from that group.
pub(super) fn two_level_cluster(first_level: &str, sampling_interval: &str) -> Arc<Cluster> {
    let hosts = first_level.replace("a-", "h-");
    let yaml = format!(
        "daemons:
  - {{ names: 's-[1-4]', hosts: 'n-[1-4]', endpoints: [ {{ names: 's-[1-4]-ep', ports: '1', maestro_comm: true }} ] }}
  - names: '{first_level}'
    hosts: '{hosts}'
    endpoints: [ {{ names: '{first_level}-ep', ports: '1', maestro_comm: true }} ]
  - {{ names: top, hosts: top, endpoints: [ {{ names: top-ep, ports: '1', maestro_comm: true }} ] }}
plugins:
  meminfo: {{ name: meminfo, interval: {sampling_interval} }}
samplers:
  - {{ daemons: 's-[1-4]', plugins: [ meminfo ] }}
aggregators:
  - daemons: '{first_level}'
    peers: [ {{ endpoints: 's-[1-4]-ep', reconnect: 1s, updaters: [ {{ interval: 1s }} ] }} ]
  - daemons: top
    peers: [ {{ endpoints: '{first_level}-ep', reconnect: 1s, updaters: [ {{ interval: 1s }} ] }} ]
"
    );
    Arc::new(parse::read_cluster("cluster.yaml", &yaml).0.unwrap())
}

/// Returns the state of [`two_level_cluster`] with `a-[1-2]`, before any daemon has responded.
pub(super) fn two_levels() -> ClusterState {
    let site = IndexedCluster::of(two_level_cluster("a-[1-2]", "1s").resolved_for_daemons());
    let mut state = ClusterState { schedule: UpdateSchedule::of(&site), site, ..ClusterState::default() };
    for (name, target) in targets::all(&state, &Checkpoint::default()) {
        let mut reconciler = Reconciler::new(target);
        if !state.is_aggregator(&name) {
            reconciler.restore_assignment(Some(Arc::default()));
        }
        state.daemons.insert(name, reconciler);
    }
    for name in state.site.cluster.groups.keys() {
        let mut planner = GroupPlanner::new(BTreeMap::new(), at(0));
        planner.configure(&state.site, name, BTreeMap::new, at(0).mono);
        state.planners.insert(name.clone(), planner);
    }
    state
}

/// Returns [`two_levels`] at second 1, with all daemons up and both groups planned. `a-1` collects `s-[1-2]`, and `a-2`
/// collects `s-[3-4]`. Each producer has one set.
pub(super) fn collecting() -> ClusterState {
    let mut state = two_levels();
    for sampler in ["s-1", "s-2", "s-3", "s-4"] {
        bring_up(&mut state, sampler, &[], 1);
    }
    bring_up(&mut state, "a-1", &["s-1-ep", "s-2-ep"], 1);
    bring_up(&mut state, "a-2", &["s-3-ep", "s-4-ep"], 1);
    bring_up(&mut state, "top", &["a-1-ep", "a-2-ep"], 1);
    plan(&mut state, "a-[1-2]", 1);
    plan(&mut state, "top", 1);
    state
}

/// Connects a daemon that has these producers, each with one ready set.
pub(super) fn bring_up(state: &mut ClusterState, daemon: &str, running: &[&str], second: u64) {
    bring_up_with(state, daemon, Observed { producers: Some(producers(running, 1)), ..Observed::default() }, second);
}

pub(super) fn bring_up_with(state: &mut ClusterState, daemon: &str, observed: Observed, second: u64) {
    let session = AgentSession { id: 1, pid: None, numbering: Numbering::V45 };
    state.daemons.get_mut(&name(daemon)).unwrap().on_up(session, observed, &state.site, at(second));
}

pub(super) fn bring_down(state: &mut ClusterState, daemon: &str, reason: DownReason, second: u64) {
    state.daemons.get_mut(&name(daemon)).unwrap().on_down(reason, FailureKind::Other, at(second));
}

pub(super) fn set_flow(state: &mut ClusterState, aggregator: &str, producer: &str, flow: Flow) {
    state.daemons.get_mut(&name(aggregator)).unwrap().update_flows(vec![(name(producer), flow)]);
}

/// Calls `test` with the input of a group's planner, with nothing from the other components.
pub(super) fn with_context<T>(
    state: &ClusterState,
    group: &Name,
    second: u64,
    test: impl FnOnce(PlanContext<'_>) -> T,
) -> T {
    let inputs = PlanInputs {
        replaced: &BTreeSet::new(),
        checkpoint: &Checkpoint::default(),
        disconnections: &BTreeMap::new(),
        producer_limits: &BTreeMap::new(),
    };
    test(plan_context::for_group(state, inputs, group, at(second)).unwrap())
}

/// Plans a group, and passes the new assignments to its aggregators.
pub(super) fn plan(state: &mut ClusterState, group: &str, second: u64) -> PlanOutcome {
    let group = name(group);
    let mut planner = state.planners.remove(&group).unwrap();
    let outcome = with_context(state, &group, second, |context| planner.plan(context));
    state.planners.insert(group, planner);
    for (aggregator, assignment) in &outcome.assignments {
        state.daemons.get_mut(aggregator).unwrap().assign(Arc::clone(assignment), MonoTime::ORIGIN);
    }
    outcome
}

pub(super) fn reconcile(state: &mut ClusterState, daemon: &str, second: u64) -> ReconcileOutcome {
    let context = ReconcileContext {
        is_paused: state.drains.is_paused(&name(daemon)),
        ..reconcile_context(&state.site, &state.schedule, &state.plugin_stats, at(second))
    };
    reconcile_with(state.daemons.get_mut(&name(daemon)).unwrap(), context)
}

/// Reconciles a daemon without the filters that need other daemons.
pub(super) fn reconcile_with(reconciler: &mut Reconciler, context: ReconcileContext<'_>) -> ReconcileOutcome {
    let ReconcileContext { site, decompositions, now, .. } = context;
    let mut outcome = ReconcileOutcome::default();
    if let Some(proposal) = reconciler.propose(context, &mut outcome) {
        reconciler.conclude(proposal, site, decompositions, &mut outcome, now);
    }
    outcome
}

/// Returns the context of a daemon that nothing else in the cluster affects.
pub(super) fn reconcile_context<'a>(
    site: &'a IndexedCluster,
    schedule: &'a UpdateSchedule,
    plugin_stats: &'a PluginStats,
    now: Now,
) -> ReconcileContext<'a> {
    let lists = ListContext {
        reports: Box::leak(Box::default()),
        names: const { &BTreeMap::new() },
        owners_elsewhere: const { &BTreeMap::new() },
    };
    ReconcileContext {
        lists,
        site,
        schedule,
        plugin_stats,
        decompositions: const { &BTreeMap::new() },
        suspected_policies: const { &BTreeMap::new() },
        is_weighed: false,
        is_paused: false,
        disconnected_aggregators: BTreeSet::new(),
        leaving_endpoints: BTreeSet::new(),
        incompatible_aggregators: Default::default(),
        moved_and_down: BTreeSet::new(),
        is_lagging: false,
        disconnected_and_up: Vec::new(),
        down_and_resolved: BTreeSet::new(),
        empty_aggregators: BTreeSet::new(),
        boost_sources: Default::default(),
        other_levels: Default::default(),
        now,
    }
}
