//! On a cluster that runs jobs, the status is not OK if and only if rows are missing. The worlds are judged while their
//! faults last.

mod changes;
mod oracle;
mod scenarios;
mod site;

use maestro::controller::Decomposition;
use maestro::ldmsd::LdmsVersion;
use maestro::simulation::daemon::Conditions;
use serde::{Deserialize, Serialize};

use self::changes::{CHANGES, Change};
use self::site::{Job, Site, YAML, draw_jobs};
use crate::harness::clusters::read;
use crate::harness::judgement::{Judgement, Rule};
use crate::harness::replay::{Scenario, without_each};
use crate::harness::scenarios::name;
use crate::harness::seeds::{Dice, run_random_worlds};
use crate::harness::timeline::VersionText;
use crate::harness::variants::Variant;
use crate::harness::world::World;

/// The time within which maestro must have noticed a change, in seconds.
const NOTICE_S: u64 = 50;
/// No scenario runs for longer than this, in seconds.
const LONGEST_S: u64 = 240;
/// The metric that each `static` decomposition needs.
const DECOMPOSITIONS: [(&str, &str); 2] = [("/paging.json", "metric_4"), ("/mistyped.json", "metric_444")];

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields, bound(deserialize = "'de: 'static"))]
pub(crate) struct ChangedSite {
    #[serde(with = "VersionText")]
    version: LdmsVersion,
    variant: Variant,
    latencies: u64,
    three_instances: bool,
    background: Option<Background>,
    change: Change,
    /// The change comes before maestro starts.
    from_start: bool,
    jobs: Vec<Job>,
}

/// A state that lasts, and that must switch no check off.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
enum Background {
    NodesAreOff,
    AggregatorIsDrained,
}

impl Scenario for ChangedSite {
    fn smaller(&self) -> Vec<ChangedSite> {
        let mut smaller = Vec::new();
        if self.jobs.len() > 1 {
            smaller.push(ChangedSite { jobs: Vec::new(), ..self.clone() });
        }
        if self.background.is_some() {
            smaller.push(ChangedSite { background: None, ..self.clone() });
        }
        if self.three_instances {
            smaller.push(ChangedSite { three_instances: false, ..self.clone() });
        }
        smaller.extend(without_each(self, |site| &mut site.jobs));
        smaller
    }
}

fn draw(seed: u64) -> ChangedSite {
    let (change, mut dice) = (CHANGES[seed as usize % CHANGES.len()], Dice::new(seed));
    ChangedSite {
        version: [LdmsVersion::V45, LdmsVersion::Main, LdmsVersion::V44][seed as usize % 3],
        variant: Variant::choose(seed),
        latencies: seed,
        three_instances: seed % 5 == 4,
        background: dice.pick(&[None, Some(Background::NodesAreOff), Some(Background::AggregatorIsDrained)]),
        change,
        from_start: matches!(change, Change::Edit(..)) && dice.one_in(3),
        jobs: draw_jobs(&mut dice, LONGEST_S),
    }
}

#[test]
fn status_agrees_with_the_stored_rows() {
    run_random_worlds(CHANGES.len(), draw, judge_truth);
}

/// Creates the site, and runs it until the change is due.
fn start(scenario: &ChangedSite) -> Site {
    let variant = Variant::forced().unwrap_or(scenario.variant);
    let mut site =
        Site::of(World::in_variant(scenario.latencies, scenario.version, variant, read(YAML)), scenario.jobs.clone());
    let static_decompositions = DECOMPOSITIONS.map(|(path, metric)| (path.to_owned(), vec![metric.to_owned()])).into();
    site.world.network.set_conditions("top", Conditions { static_decompositions, ..Conditions::default() });
    site.world.decompositions = DECOMPOSITIONS
        .map(|(path, metric)| (path.to_owned(), Decomposition::Static([metric.to_owned()].into())))
        .into();
    if scenario.from_start {
        site.apply(scenario.change);
    }
    if scenario.three_instances {
        site.world.start_instances(3);
    } else {
        site.world.start_maestro();
    }
    site.run(15);
    match scenario.background {
        Some(Background::NodesAreOff) => {
            for node in ["node-4", "node-5"].map(name) {
                site.world.drain(&node);
                site.world.kill(&node);
            }
        }
        Some(Background::AggregatorIsDrained) => site.world.drain(&name("agg-3")),
        None => {}
    }
    site.run(20);
    site
}

pub(crate) fn judge_truth(scenario: &ChangedSite) -> Judgement {
    let (mut site, change) = (start(scenario), scenario.change);
    let changed_us = site.world.now_us();
    if !scenario.from_start {
        site.apply(change);
    }
    site.run(NOTICE_S);
    for _ in 0..10 {
        site.run(1);
        check_status(&mut site);
    }
    let conditions = site.deciding_conditions();
    if conditions.is_empty() {
        let misreport = site.misreported_loss(changed_us, usize::from(matches!(change, Change::Outage(_))));
        site.world.violations(Rule::WrongEstimate, misreport);
    }

    site.world.restart_maestro();
    site.run(NOTICE_S);
    check_status(&mut site);
    let afresh = site.deciding_conditions();
    if afresh != conditions {
        site.world.violation(Rule::RestartChanges, format!("a restart turns {conditions:?} into {afresh:?}"));
    }

    if matches!(change, Change::Edit(..)) && !conditions.is_empty() {
        site.world.configure(read(YAML));
        site.run(NOTICE_S);
        check_status(&mut site);
        let unended = site.without_end(conditions.into_iter().map(|(code, _)| code));
        site.world.violations(Rule::StatusStaysWrong, unended);
    }
    // The first samples of a job are never collected.
    site.is_scheduling = false;
    site.run(10);
    site.world.check_flow();
    site.world.fail_over_in_each_group();
    site.world.judge_without_routes()
}

fn check_status(site: &mut Site) {
    for failure in site.untruths() {
        site.world.violation(failure.rule, failure.text);
    }
}
