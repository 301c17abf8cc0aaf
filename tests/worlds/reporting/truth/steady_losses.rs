//! A steady loss of rows is reported in time, on the right aggregator, and with its size. Nothing else is reported so.

use std::collections::BTreeSet;
use std::ops::Range;

use maestro::ldmsd::LdmsVersion;
use maestro::report::catalog::daemons::AggregatorDown;
use maestro::report::catalog::metric_sets::{MissedFetch, SamplesMissed};
use maestro::report::status::Verdict;
use maestro::simulation::daemon::{Conditions, SetCosts};
use maestro::util::Name;
use serde::{Deserialize, Serialize};

use super::DECOMPOSITIONS;
use super::site::{Job, Site, YAML, draw_jobs, nodes, with_interval};
use crate::harness::judgement::{Judgement, Rule};
use crate::harness::replay::{Scenario, without_each};
use crate::harness::scenarios::name;
use crate::harness::seeds::{Dice, run_random_worlds};
use crate::harness::shape::names;
use crate::harness::timeline::VersionText;
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{SECOND_US, World};

/// The number of metric sets of the periodic plugins.
const SETS: u64 = 15;

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
enum Strain {
    /// Jobs, a drain, an undrain and a crash.
    Events,
    /// The store needs this percentage of the interval for all sets.
    SlowStore(u64),
    /// At every second tick, the first level has not finished when the second one fetches.
    TightOffset,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct StrainedSite {
    #[serde(with = "VersionText")]
    version: LdmsVersion,
    variant: Variant,
    latencies: u64,
    interval_s: u64,
    strain: Strain,
    jobs: Vec<Job>,
}

impl Scenario for StrainedSite {
    fn smaller(&self) -> Vec<StrainedSite> {
        without_each(self, |site| &mut site.jobs)
    }
}

fn draw(seed: u64) -> StrainedSite {
    let mut dice = Dice::new(seed);
    let interval_s = dice.pick(&[2, 2, 10, 20]);
    let strain = [Strain::Events, Strain::SlowStore(dice.roll(130..180)), Strain::TightOffset][seed as usize % 3];
    StrainedSite {
        version: dice.pick(&[LdmsVersion::V45, LdmsVersion::Main]),
        variant: Variant::choose(seed),
        latencies: seed,
        interval_s,
        strain,
        jobs: draw_jobs(&mut dice, 60 * interval_s, interval_s),
    }
}

#[test]
pub(crate) fn steady_losses_are_reported_as_the_rows_show_them() {
    use_variants(&[Variant::Aliased, Variant::Sets, Variant::Peers, Variant::Advertise]);
    run_random_worlds(12, draw, judge_steady_loss);
}

#[test]
fn store_that_blocks_its_aggregator_is_reported_as_a_steady_loss() {
    use_variants(&[Variant::Advertise, Variant::Aliased, Variant::Sets, Variant::Peers]);
    for (latencies, interval_s, percent) in [(211, 20, 171), (1, 10, 200)] {
        let (version, variant, strain) = (LdmsVersion::V45, Variant::choose(latencies), Strain::SlowStore(percent));
        let scenario = StrainedSite { version, variant, latencies, interval_s, strain, jobs: Vec::new() };
        judge_steady_loss(&scenario).assert_passes();
    }
}

impl Site {
    /// Counts the samples of the periodic plugins that were taken in a period, and those of them without a row.
    fn taken_and_lost(&self, during_us: Range<u64>) -> (usize, usize) {
        let stored: BTreeSet<_> = self.world.network.rows.iter().map(|row| (&row.instance, row.sampled_us)).collect();
        let periodic = self
            .taken
            .iter()
            .filter(|(set, _)| ["meminfo", "loadavg", "vmstat"].iter().any(|plugin| set.ends_with(plugin)));
        let samples =
            periodic.flat_map(|(set, times)| times.range(during_us.clone()).map(move |time_us| (set, *time_us)));
        (samples.clone().count(), samples.filter(|sample| !stored.contains(sample)).count())
    }

    /// Returns the nodes with a metric set that has lost several samples of a period.
    fn losing_nodes(&self, during_us: Range<u64>) -> Vec<Name> {
        let is_losing = |node: &Name| {
            let set = format!("{node}/meminfo");
            let stored = self.row_times(&set);
            let taken = self.taken.get(&set).into_iter().flat_map(|times| times.range(during_us.clone()));
            taken.filter(|time_us| !stored.contains(time_us)).count() > 1
        };
        nodes().filter(is_losing).collect()
    }

    fn missed(&mut self) -> Vec<SamplesMissed> {
        self.world.status().findings.iter().filter_map(|condition| condition.details.get().cloned()).collect()
    }

    fn set_costs(&mut self, daemons: &[&str], costs: SetCosts) {
        self.world.set_costs(&daemons.iter().map(|daemon| (name(daemon), costs)).collect());
    }

    fn run_under(&mut self, strain: Strain, intervals: u64) {
        let interval_us = self.interval_s * SECOND_US;
        for number in 0..intervals {
            if let Strain::SlowStore(percent) = strain {
                self.set_costs(
                    &["top"],
                    SetCosts { store_us: interval_us * percent / 100 / SETS, ..SetCosts::default() },
                );
            } else {
                let fetch_us = if number % 2 == 0 { 100_000 } else { 0 };
                self.set_costs(&["agg-1", "agg-2", "agg-3"], SetCosts { fetch_us, ..SetCosts::default() });
            }
            self.run(self.interval_s);
        }
    }
}

pub(crate) fn judge_steady_loss(scenario: &StrainedSite) -> Judgement {
    let StrainedSite { interval_s, strain, .. } = *scenario;
    let variant = Variant::forced().unwrap_or(scenario.variant);
    let world = World::in_variant(scenario.latencies, scenario.version, variant, with_interval(YAML, interval_s));
    let mut site = Site::of(world, interval_s, scenario.jobs.clone());
    site.world.write_decompositions(&DECOMPOSITIONS);
    site.world.start_maestro();
    site.run(40 + 6 * interval_s);
    let cause = match strain {
        Strain::SlowStore(_) => MissedFetch::Skipped,
        Strain::TightOffset => {
            MissedFetch::Early { upstream: names("agg", 3).into_iter().collect(), has_written_offset: true }
        }
        Strain::Events => {
            // Every world fails if the condition appears unexpectedly.
            for event in [World::drain, World::undrain, World::kill, World::restart] {
                event(&mut site.world, &name("agg-1"));
                site.run(10 + 3 * interval_s);
            }
            return site.world.judge_without_routes();
        }
    };
    site.world.history.expected_findings.push(SamplesMissed::CODE);
    // The sets of jobs would slow the store down further, and their loss is not counted.
    site.is_scheduling = false;
    nodes().for_each(|node| site.end_job(&node));
    site.run(2 * interval_s);

    let begin_us = site.world.now_us() - interval_s * SECOND_US;
    // The first sample is lost up to two intervals after the strain has begun.
    site.run_under(strain, 2 + (40 / interval_s).max(5));
    let (reported, verdict) = (site.missed(), site.world.verdict().0);
    let is_named = match &reported[..] {
        // The counters of a blocked aggregator may come later. They are checked below.
        [] => cause == MissedFetch::Skipped && site.world.status().groups[1].slow_stores.folded() == "top",
        [one] => one.aggregator == "top" && one.cause == cause,
        _ => false,
    };
    if !is_named || verdict == Verdict::Ok {
        site.world.violation(Rule::MissedAlarm, format!("the status is {verdict}, with {reported:?}"));
    }
    let losing = site.losing_nodes(begin_us..site.world.now_us() - 2 * interval_s * SECOND_US);
    let called_ok: Vec<_> = losing.into_iter().filter(|node| site.status_of(node).starts_with("OK")).collect();
    site.world
        .violations(Rule::MissedAlarm, called_ok.iter().map(|node| format!("{node} is OK, and keeps losing rows")));
    let failures = site.world.history.count::<AggregatorDown>();
    for _ in 0..10 {
        site.run_under(strain, 2);
        if site.world.verdict().0 == Verdict::Ok {
            site.world.violation(Rule::MissedAlarm, "the status is OK again, while the loss continues".to_owned());
        }
    }
    if site.world.history.count::<AggregatorDown>() > failures {
        site.world.violation(Rule::FalseAlarm, "the slow aggregator still counts as failed".to_owned());
    }
    let (taken, lost) = site.taken_and_lost(begin_us..site.world.now_us() - 3 * interval_s * SECOND_US);
    let (share, reported) = (lost as f64 / taken as f64, site.missed());
    if !matches!(&reported[..], [one] if one.cause == cause && (share / 2.5..share * 2.5).contains(&one.share)) {
        site.world.violation(Rule::WrongEstimate, format!("{lost} of {taken} samples are lost, with {reported:?}"));
    }

    site.set_costs(&["agg-1", "agg-2", "agg-3", "top"], SetCosts::default());
    site.run(20 + 12 * interval_s);
    if site.world.verdict().0 != Verdict::Ok {
        let text = format!("the loss has ended, and the status has {:?}", site.missed());
        site.world.violation(Rule::StatusStaysWrong, text);
    }
    let (_, lost) = site.taken_and_lost(begin_us..site.world.now_us() - interval_s * SECOND_US);
    let counted = site.reported_loss(begin_us);
    if !(lost / 2..=lost).contains(&counted) {
        site.world.violation(Rule::WrongEstimate, format!("{counted} samples are counted instead of {lost}"));
    }
    site.world.judge_without_routes()
}

fn running(yaml: &str) -> Site {
    let mut site = Site::new(1, LdmsVersion::V45, yaml);
    site.world.write_decompositions(&DECOMPOSITIONS);
    site.world.history.expected_findings.push(SamplesMissed::CODE);
    site.is_scheduling = false;
    site.world.start_maestro();
    site.run(40);
    site
}

#[test]
fn loss_on_the_first_level_is_not_blamed_on_the_second() {
    use_variants(&[Variant::Advertise]);
    let mut site = running(YAML);
    let aggregator = site.world.holder_of("agg-[1-3]", "node-1/meminfo");
    let sets = site.world.sets_on(&aggregator).len() as u64;
    site.set_costs(&[&aggregator], SetCosts { fetch_us: 2_600_000 / sets, ..SetCosts::default() });
    site.run(90);
    let blamed: BTreeSet<_> =
        site.world.history.reported::<SamplesMissed>().iter().map(|one| one.aggregator.clone()).collect();
    assert_eq!(blamed, [aggregator].into());
}

#[test]
fn drained_node_is_not_affected_by_an_overloaded_store() {
    use_variants(&[Variant::Peers]);
    let (mut site, node) = (running(YAML), name("node-2"));
    site.run_under(Strain::SlowStore(167), 20);
    assert!(site.missed()[0].samplers.contains(&node));
    site.world.drain(&node);
    site.run(90);
    assert!(!site.missed()[0].samplers.contains(&node));
}

#[test]
fn updaters_that_are_faster_or_slower_than_their_samplers_raise_nothing() {
    use_variants(&[Variant::Aliased]);
    let overlapping = "{ interval: 2s, offset: 200ms }, { interval: 2s, offset: 200ms }";
    let two_expressions = "{ interval: 2s, offset: 200ms, sets: [ 'node', '/' ] }";
    for first_level in
        ["{ interval: 1s, offset: 200ms }", "{ interval: 6s, offset: 200ms }", overlapping, two_expressions]
    {
        let mut site = running(&YAML.replace("{ interval: 2s, offset: 200ms }", first_level));
        site.run(90);
        assert_eq!(site.world.history.count::<SamplesMissed>(), 0, "{first_level}");
    }
}

#[test]
fn plugins_that_stop_one_after_another_are_no_steady_loss() {
    use_variants(&[Variant::Advertise]);
    let mut site = running(YAML);
    for node in nodes() {
        site.world.set_conditions(
            &node,
            Conditions { failing_plugins: ["meminfo".to_owned()].into(), ..Conditions::default() },
        );
        site.run(20);
    }
    assert_eq!(site.world.history.count::<SamplesMissed>(), 0);
}
