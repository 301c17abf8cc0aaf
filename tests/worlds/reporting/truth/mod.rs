//! On a cluster that runs jobs, the status is not OK if and only if rows are missing. The worlds are judged while their
//! faults last, and again after each remedy.

mod changes;
mod node_views;
mod one_node;
mod oracle;
mod remedies;
mod scenarios;
mod site;
pub(crate) mod steady_losses;

use maestro::ldmsd::LdmsVersion;
use serde::{Deserialize, Serialize};

use self::changes::{CHANGES, Change};
use self::remedies::Remedy;
use self::site::{Job, Site, WRITTEN_INTERVAL_S, YAML, draw_jobs, with_interval};
use crate::harness::bystanders::{self, Bystander, with_bystanders};
use crate::harness::judgement::{Judgement, Rule};
use crate::harness::replay::{Scenario, without_each};
use crate::harness::scenarios::name;
use crate::harness::seeds::{Dice, run_random_worlds};
use crate::harness::timeline::VersionText;
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{SECOND_US, World};

/// Jobs start during this number of intervals.
const INTERVALS_WITH_JOBS: u64 = 120;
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
    #[serde(default)]
    bystanders: Vec<Bystander>,
    change: Change,
    /// The change comes before maestro starts.
    from_start: bool,
    #[serde(default = "written_interval_s")]
    interval_s: u64,
    /// maestro runs throughout, so it has seen the whole loss.
    #[serde(default)]
    keeps_maestro: bool,
    #[serde(default)]
    remedy: Remedy,
    jobs: Vec<Job>,
}

fn written_interval_s() -> u64 {
    WRITTEN_INTERVAL_S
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
        smaller.extend(without_each(self, |site| &mut site.bystanders));
        smaller.extend(without_each(self, |site| &mut site.jobs));
        smaller
    }
}

fn draw(seed: u64) -> ChangedSite {
    let (change, mut dice) = (CHANGES[seed as usize % CHANGES.len()], Dice::new(seed));
    let interval_s = dice.pick(&[2, 2, 10, 60]);
    let mut bystanders = bystanders::draw(seed, &with_interval(YAML, interval_s));
    // These worlds judge the status of each node, which a rejected plugin rightly changes.
    bystanders.retain(|bystander| *bystander != Bystander::RejectedPlugin);
    ChangedSite {
        version: [LdmsVersion::V45, LdmsVersion::Main, LdmsVersion::V44][seed as usize % 3],
        variant: Variant::choose(seed),
        latencies: seed,
        three_instances: seed % 5 == 4,
        background: dice.pick(&[None, Some(Background::NodesAreOff), Some(Background::AggregatorIsDrained)]),
        bystanders,
        change,
        from_start: matches!(change, Change::Edit(..)) && dice.one_in(3),
        interval_s,
        keeps_maestro: dice.one_in(2),
        remedy: dice.pick(&[Remedy::Undo, Remedy::Advice, Remedy::Advice, Remedy::RestartStore, Remedy::RestartNodes]),
        jobs: draw_jobs(&mut dice, INTERVALS_WITH_JOBS * interval_s, interval_s),
    }
}

#[test]
pub(crate) fn status_agrees_with_the_stored_rows() {
    use_variants(&[Variant::Peers, Variant::Advertise, Variant::Aliased, Variant::Sets]);
    run_random_worlds(CHANGES.len(), draw, judge_truth);
}

/// Creates the site, and runs it until the change is due.
fn start(scenario: &ChangedSite) -> Site {
    let variant = Variant::forced().unwrap_or(scenario.variant);
    let cluster = with_bystanders(with_interval(YAML, scenario.interval_s), &scenario.bystanders);
    let world = World::in_variant(scenario.latencies, scenario.version, variant, cluster);
    let mut site = Site::of(world, scenario.interval_s, scenario.jobs.clone());
    site.bystanders.clone_from(&scenario.bystanders);
    site.world.begin_bystanders(&scenario.bystanders);
    site.world.write_decompositions(&DECOMPOSITIONS);
    if scenario.from_start {
        site.apply(scenario.change);
    }
    if scenario.three_instances {
        site.world.start_instances(3);
    } else {
        site.world.start_maestro();
    }
    site.run(11 + 2 * site.interval_s);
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
    site.run(16 + 2 * site.interval_s);
    site
}

pub(crate) fn judge_truth(scenario: &ChangedSite) -> Judgement {
    let (mut site, change) = (start(scenario), scenario.change);
    let changed_us = site.world.now_us();
    if !scenario.from_start {
        site.apply(change);
    }
    site.run(notice_s(&site));
    for _ in 0..10 {
        site.run(1);
        check_status(&mut site);
    }
    let conditions = site.deciding_conditions();
    if conditions.is_empty() {
        let misreport = site.misreported_loss(changed_us, usize::from(matches!(change, Change::Outage(_))));
        site.world.violations(Rule::WrongEstimate, misreport);
    }

    if !scenario.keeps_maestro {
        site.world.restart_maestro();
        site.run(notice_s(&site));
        check_status(&mut site);
        let afresh = site.deciding_conditions();
        if afresh != conditions {
            site.world.violation(Rule::RestartChanges, format!("a restart turns {conditions:?} into {afresh:?}"));
        }
    }

    if !conditions.is_empty() {
        let mut remedies = 0;
        for remedy in [scenario.remedy, Remedy::Undo, Remedy::RestartStore] {
            if !site.deciding_conditions().is_empty() {
                remedies += 1;
                site.remedy(remedy, change);
                check_status_at_rest(&mut site);
            }
        }
        let unended = site.without_end(conditions.into_iter().map(|(code, _)| code));
        site.world.violations(Rule::StatusStaysWrong, unended);
        if scenario.keeps_maestro && !scenario.from_start {
            site.world.violations(Rule::WrongEstimate, site.understated_loss(changed_us, remedies));
        }
    }
    site.check_past(changed_us);
    // The first samples of a job are never collected.
    site.is_scheduling = false;
    site.run(2 + 4 * site.interval_s);
    site.world.check_flow();
    site.world.fail_over_in_each_group();
    site.world.judge_without_routes()
}

/// Returns the time within which maestro must have noticed a change, in seconds.
fn notice_s(site: &Site) -> u64 {
    36 + 7 * site.interval_s
}

/// Checks the status and the rows after a remedy. That may take effect only at maestro's next attempt, within a minute.
fn check_status_at_rest(site: &mut Site) {
    site.run(60 + notice_s(site));
    check_status(site);
    let doubled = site.doubled_rows(site.world.now_us() - 3 * site.interval_s * SECOND_US);
    site.world.violations(Rule::MissedAlarm, doubled);
}

fn check_status(site: &mut Site) {
    site.check_events();
    for failure in site.untruths() {
        site.world.violation(failure.rule, failure.text);
    }
}
