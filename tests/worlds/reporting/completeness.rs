//! Compares `report` with the stored rows of each node, in random worlds.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use maestro::config::model::Relations;
use maestro::report::completeness::{Completeness, Journal, Look, Pages};
use maestro::simulation::daemon::LdmsVersion;
use maestro::util::Name;

use crate::harness::faults::Fault;
use crate::harness::judgement::Class;
use crate::harness::random_worlds::Draft;
use crate::harness::seeds::run_seeds;
use crate::harness::timeline::{Step, Timeline};
use crate::harness::variants::{Variant, use_variants, use_versions};
use crate::harness::world::{SECOND_US, World};

const LOOK_S: u64 = 5;
/// How long maestro may take to notice a hung or unplugged daemon.
const DETECTION_S: u64 = 15;

/// Does what the runtime does for the record. A new maestro has a new journal.
#[derive(Default)]
pub(super) struct Keeper {
    journal: Journal,
    pages: Pages,
    seconds: u64,
    events_taken: usize,
}

impl Keeper {
    fn watch(&mut self, world: &mut World) {
        self.seconds += 1;
        if !self.seconds.is_multiple_of(LOOK_S) {
            return;
        }
        if !world.is_maestro_up() {
            return self.journal.look_away();
        }
        let status = world.joined_status();
        let cluster = world.controller_here().unwrap().cluster().clone();
        let cluster = status.cluster_in_effect(&cluster);
        let relations = Relations::of(&cluster);
        self.journal.look(Look::at(&status, &cluster, &relations, LOOK_S * 1_000));
        let events = world.history.events[self.events_taken..].iter();
        let events = Vec::from_iter(events.map(|(at_us, event)| (at_us / 1_000, event.clone())));
        self.journal.add_losses(&events, &cluster, &relations);
        self.events_taken = world.history.events.len();
        self.pages.extend(self.journal.pages());
    }

    pub(super) fn run(&mut self, world: &mut World, seconds: u64) {
        for _ in 0..seconds {
            world.run_for(SECOND_US);
            self.watch(world);
        }
    }

    /// Returns the seconds of a node that are reported as good, and as missing.
    pub(super) fn reported_s(&self, world: &World, node: &Name, period_us: &Range<u64>) -> (f64, f64) {
        let period_ms = period_us.start / 1_000..period_us.end / 1_000;
        let row = &Completeness::of(&self.pages, &world.cluster, &[node.to_string()], period_ms).unwrap().hostlists[0];
        (row.no_known_gap_ms as f64 / 1e3, (row.no_data_ms + row.partial_ms) as f64 / 1e3)
    }
}

/// Returns the periods in which a series of rows of each node lacks one. A series is a set in a storage policy.
pub(super) fn true_gaps(world: &World, interval_us: u64, period_us: &Range<u64>) -> BTreeMap<Name, Vec<Range<u64>>> {
    let mut series: BTreeMap<_, BTreeSet<u64>> = BTreeMap::new();
    for row in world.network.rows.iter().filter(|row| period_us.contains(&row.sampled_us)) {
        series.entry((&row.instance, &row.policy)).or_default().insert(row.sampled_us);
    }
    let mut gaps: BTreeMap<Name, Vec<Range<u64>>> = BTreeMap::new();
    for ((set, _), times) in series {
        let times: Vec<u64> = [period_us.start].into_iter().chain(times).chain([period_us.end]).collect();
        let holes = times.windows(2).filter(|pair| pair[1] - pair[0] > interval_us * 3 / 2);
        let own = gaps.entry(set.split('/').next().unwrap().into()).or_default();
        own.extend(holes.map(|pair| pair[0] + interval_us / 2..pair[1] - interval_us / 2));
    }
    for own in gaps.values_mut() {
        own.sort_by_key(|gap| gap.start);
        own.dedup_by(|next, gap| (next.start <= gap.end).then(|| gap.end = gap.end.max(next.end)).is_some());
    }
    gaps
}

/// Returns for how many seconds of a period the top level has lacked the worst set of a node that no policy stores.
fn unstored_gap_s(world: &World, node: &Name, period_us: &Range<u64>) -> f64 {
    let mut missing_us: BTreeMap<&str, u64> = BTreeMap::new();
    for (route, gap) in world.gaps(period_us.start) {
        if route.storing_groups == 0 && route.set.split('/').next() == Some(node.as_str()) {
            let (from_us, until_us) = gap.between_us;
            *missing_us.entry(&route.set).or_default() += until_us.min(period_us.end).saturating_sub(from_us);
        }
    }
    missing_us.into_values().max().unwrap_or(0) as f64 / 1e6
}

fn draw(seed: u64) -> Timeline {
    let mut draft = Draft::usual(seed);
    draft.begin_after(20);
    draft.draw_faults();
    draft.draw_silences();
    if seed % 3 == 1 {
        draft.draw_drains();
    }
    let mut timeline = draft.timeline;
    // The oracle takes the interval and the nodes as given.
    timeline.faults.retain(|incident| !matches!(incident.fault, Fault::SampleEvery(_) | Fault::Toggled));
    // Gaps must be long to exceed the tolerance.
    for incident in &mut timeline.faults {
        incident.until.iter_mut().for_each(|until| until.us += 3 * (until.us - incident.at.us));
    }
    timeline.healed.us += 250 * SECOND_US;
    timeline
}

fn disagreements(seed: u64) -> Vec<String> {
    let (timeline, mut keeper) = (draw(seed), Keeper::default());
    let mut world = timeline.start();
    world.skip_convergence_check();
    let start_us = world.now_us();
    for (at_us, step) in timeline.steps(start_us) {
        world.run_until(at_us.max(start_us));
        match step {
            Step::Begin(incident) => world.inject(incident.fault, &incident.on),
            Step::End(incident) => world.revert(incident.fault, &incident.on),
            Step::Watch => keeper.watch(&mut world),
        }
    }
    let interval_s = timeline.stretch.unwrap_or(1).unsigned_abs();
    let period_us = start_us + (15 + 2 * interval_s) * SECOND_US..world.now_us();
    keeper.run(&mut world, 60 + 3 * interval_s);
    // The longer faults overlap, so the usual limits on their cost do not apply.
    world.history.violations.retain(|failure| failure.rule.class() != Class::PromisedCost);
    let slowest_us = world
        .cluster
        .plugins
        .values()
        .filter_map(|plugin| plugin.interval.as_ref()?.us())
        .max()
        .unwrap()
        .unsigned_abs();
    let bound_s = (LOOK_S + DETECTION_S + slowest_us / SECOND_US) as f64;
    let mut failures = Vec::new();
    for (node, gaps) in true_gaps(&world, slowest_us, &period_us)
        .into_iter()
        .filter(|(node, _)| world.cluster.daemons.contains_key(node))
    {
        let mut after_us = period_us.start;
        for gap in gaps.iter().cloned().chain(std::iter::once(period_us.end..period_us.end)) {
            // Each end of a stretch with rows borders on a gap.
            let (_, missing_s) = keeper.reported_s(&world, &node, &(after_us..gap.start));
            if missing_s > 2.0 * bound_s + unstored_gap_s(&world, &node, &(after_us..gap.start)) {
                failures.push(format!(
                    "{node}: {missing_s} s are reported as missing after {}",
                    World::seconds_at(after_us)
                ));
            }
            let (good_s, _) = keeper.reported_s(&world, &node, &gap);
            if good_s > bound_s {
                let [from, until] = [gap.start, gap.end].map(World::seconds_at);
                failures
                    .push(format!("{node}: {good_s} s are reported as good, but it has no row from {from} to {until}"));
            }
            after_us = gap.end;
        }
    }
    failures.truncate(3);
    failures
}

#[test]
fn missing_time_of_each_node_agrees_with_its_rows() {
    use_variants(&Variant::ALL);
    use_versions(&[LdmsVersion::V45]);
    run_seeds(&Vec::from_iter(0..96), disagreements);
}
