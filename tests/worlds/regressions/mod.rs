//! Runs the stored scenarios, `FOLDER/NAME.yaml`. Each has failed once. A failing random test prints its scenario as such
//! a file.
//!
//! | Folder | Subject |
//! |---|---|
//! | `advertisers` | Advertising samplers, and the listeners that accept them |
//! | `by_sets` | Faults in groups that are balanced by metric sets |
//! | `daemon_faults` | Crashes, hangs, refusals and edits under one maestro |
//! | `edits` | Edits that reach several daemons at once |
//! | `initial_states` | Daemons with a history of other clients, restarts and edits |
//! | `instances` | Faults of three maestro instances, of etcd and of daemons |
//! | `intervals` | One or two faults at the intervals that sites use |
//! | `lookup_races` | Moves in which the next level looks a metric set up on both owners |
//! | `open` | Defects that are not fixed yet, one for each cause. `# breaks: RULE…` names the broken rules |
//! | `oracles` | Scenarios in which maestro is right, and which an oracle that demands too much rejects |
//! | `plugins` | Plugins that a daemon rejects, or that change while maestro watches them |
//! | `previews` | Predictions of `diff --live` |
//! | `restarts` | Restarts and drains of whole levels |
//! | `silences` | When a silent aggregator counts as failed, and what its return costs |
//! | `slow_replies` | Moves beside an aggregator whose replies take about a second |
//! | `standbys` | Faults under `--standby` |
//! | `status` | The status under faults |
//! | `steady_losses` | The start and the end of `SAMPLES_MISSED` |
//! | `takeovers` | Takeovers of running daemons that change between `peers` and `advertise`, or have objects of their own |
//! | `updaters` | Changes of updaters and producers on running daemons |

use std::collections::BTreeSet;

use crate::busy::slow_daemons::judge_slow_site;
use crate::busy::starts::judge_start;
use crate::configuration::generated_files::judge_generated_files;
use crate::configuration::initial_states::{judge_initial_state, judge_maestros_own_state};
use crate::dry_run::diff::judge_edit;
use crate::dry_run::plan::judge_plans;
use crate::dry_run::takeover::judge_takeover;
use crate::failover::intervals::exactly_once::judge_lone_events;
use crate::failover::intervals::random::judge_two_faults;
use crate::failover::standby::judge_standbys;
use crate::harness::judgement::Judgement;
use crate::harness::ldmsd_defects::LdmsdDefect;
use crate::harness::replay::{split_file, try_judging};
use crate::harness::scenario_text::from_text;
use crate::harness::seeds::{CASE, in_parallel};
use crate::harness::stored::{self, read};
use crate::harness::timeline::{Timeline, judge_timeline};
use crate::harness::variants::Variant;
use crate::pairs::oracle::judge_pair;
use crate::reporting::status::judge_status;
use crate::reporting::truth::judge_truth;
use crate::reporting::truth::steady_losses::judge_steady_loss;

fn judge(name: &str) -> Judgement {
    let file = read(name);
    let (judge, text) = split_file(&file);
    match judge {
        "edit" => judge_edit(&from_text(text)),
        "generated_files" => judge_generated_files(&from_text(text)),
        "initial_state" => judge_initial_state(&from_text(text)),
        "lone_events" => judge_lone_events(&from_text(text)),
        "maestros_own_state" => judge_maestros_own_state(&from_text(text)),
        "pair" => judge_pair(&from_text(text)),
        "plans" => judge_plans(&from_text(text)),
        "standbys" => judge_standbys(&from_text(text)),
        "slow_site" => judge_slow_site(&from_text(text)),
        "start" => judge_start(&from_text(text)),
        "status" => judge_status(&from_text(text)),
        "steady_loss" => judge_steady_loss(&from_text(text)),
        "takeover" => judge_takeover(&from_text(text)),
        "timeline" => judge_timeline(&from_text(text)),
        "truth" => judge_truth(&from_text(text)),
        "two_faults" => judge_two_faults(&from_text(text)),
        _ => panic!("{} lists no judge `{judge}`", file!()),
    }
}

/// Runs the wanted scenarios, or those of them that [`CASE`] selects. Only an open one breaks rules, exactly as it states.
fn run(is_wanted: impl Fn(&str) -> bool) {
    let chosen = std::env::var(CASE).unwrap_or_default();
    let mut names = stored::names();
    names.retain(|name| is_wanted(name) && name.contains(&chosen));
    assert!(!names.is_empty(), "no scenario of this test has `{chosen}` in its name");
    let mut failures = in_parallel(&Vec::from_iter(0..names.len() as u64), |index| {
        let name = &names[index as usize];
        let judgement = try_judging(&name, |name| judge(name));
        let broken: BTreeSet<String> = judgement.failures.iter().map(|failure| format!("{:?}", failure.rule)).collect();
        let stated = stored::header(&read(name), "breaks");
        let is_as_stated = broken == stated && stated.is_empty() != name.starts_with("open/");
        (!is_as_stated)
            .then(|| format!("{CASE}={name}\nbreaks {broken:?}, states {stated:?}\n{}\n", judgement.lines().join("\n")))
    });
    failures.sort();
    let failures: Vec<String> = failures.into_iter().flatten().collect();
    assert!(failures.is_empty(), "{} of {} scenarios fail:\n\n{}", failures.len(), names.len(), failures.join("\n"));
    println!("{} scenarios pass", names.len());
}

#[test]
fn stored_scenarios() {
    run(|name| !name.starts_with("open/"));
}

#[test]
fn open_scenarios() {
    run(|name| name.starts_with("open/"));
}

#[test]
fn lookup_race_on_a_slow_aggregator_leads_to_a_disconnection() {
    let file = read("instances/slow_aggregator_keeps_the_sets_that_it_has_looked_up_on_two_owners.yaml");
    let mut world = from_text::<Timeline>(split_file(&file).1).play(|_| {});
    let disconnects = world.sent_since(0).iter().any(|line| line.starts_with("l2-agg: prdcr_stop"));
    assert!(disconnects || world.variant != Variant::Sets, "the scenario no longer leads to a race");
    world.skip_convergence_check();
}

#[test]
fn removed_producer_that_was_started_by_name_is_counted() {
    let judgement = judge("oracles/removed_producer_that_was_started_by_name_may_stay.yaml");
    assert!(judgement.ldmsd_defects.contains_key(&LdmsdDefect::UndeletableProducer));
}
