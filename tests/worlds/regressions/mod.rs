//! Runs the stored scenarios, `FOLDER/NAME.yaml`. Each has failed once. A failing random test prints its scenario as such
//! a file.
//!
//! | Folder | Subject |
//! |---|---|
//! | `advertisers` | Advertising samplers, and the listeners that accept them |
//! | `blocked_paths` | Cuts of the data network, beside other faults and drains |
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

use std::collections::{BTreeMap, BTreeSet};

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
use crate::harness::seeds::{CASE, LATENCIES, chosen_latencies, in_parallel};
use crate::harness::stored::{self, read};
use crate::harness::timeline::{Timeline, judge_timeline};
use crate::harness::variants::Variant;
use crate::pairs::oracle::judge_pair;
use crate::reporting::loads::judge_load;
use crate::reporting::status::judge_status;
use crate::reporting::truth::judge_truth;
use crate::reporting::truth::steady_losses::judge_steady_loss;
use crate::stores::metric_lists::random::judge_kernels;

/// An open scenario must show its defect with its own `latencies`, or with one of this many other values.
const OPEN_LATENCIES: u64 = 20;

fn judge(file: &str) -> Judgement {
    let (judge, text) = split_file(file);
    match judge {
        "edit" => judge_edit(&from_text(text)),
        "generated_files" => judge_generated_files(&from_text(text)),
        "initial_state" => judge_initial_state(&from_text(text)),
        "load" => judge_load(&from_text(text)),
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
        "kernels" => judge_kernels(&from_text(text)),
        "timeline" => judge_timeline(&from_text(text)),
        "truth" => judge_truth(&from_text(text)),
        "two_faults" => judge_two_faults(&from_text(text)),
        _ => panic!("{} lists no judge `{judge}`", file!()),
    }
}

/// One play of a stored scenario, with its own `latencies` or with another value.
#[derive(Clone, Copy)]
struct Play<'n> {
    name: &'n str,
    latencies: Option<u64>,
}

impl Play<'_> {
    fn judge(self) -> Judgement {
        let file = read(self.name);
        let file = self.latencies.map(|value| with_latencies(&file, value)).unwrap_or(file);
        try_judging(&file, |file| judge(file))
    }

    /// Returns the variables that repeat this play.
    fn selection(self) -> String {
        let latencies = self.latencies.map(|value| format!(" {LATENCIES}={value}..{}", value + 1));
        format!("{CASE}={}{}", self.name, latencies.unwrap_or_default())
    }
}

fn with_latencies(file: &str, value: u64) -> String {
    let (before, rest) = file.split_once("\nlatencies:").unwrap();
    let (_, after) = rest.split_once('\n').unwrap_or_default();
    format!("{before}\nlatencies: {value}\n{after}")
}

fn broken_rules(judgement: &Judgement) -> BTreeSet<String> {
    judgement.failures.iter().map(|failure| format!("{:?}", failure.rule)).collect()
}

/// Returns the rules that an open scenario states, but breaks with none of its values of `latencies`.
fn unbroken_rules(name: &str, mut rules: BTreeSet<String>) -> BTreeSet<String> {
    for latencies in [None].into_iter().chain((0..OPEN_LATENCIES).map(Some)) {
        if rules.is_empty() {
            break;
        }
        rules = &rules - &broken_rules(&Play { name, latencies }.judge());
    }
    rules
}

/// Plays the wanted scenarios, or those of them that [`CASE`] selects. No play may break a rule that its file does not
/// state. Only an open scenario states any, and it must break them with some value of `latencies`.
fn run(is_wanted: impl Fn(&str) -> bool) {
    let chosen = std::env::var(CASE).unwrap_or_default();
    let mut names = stored::names();
    names.retain(|name| is_wanted(name) && name.contains(&chosen));
    assert!(!names.is_empty(), "no scenario of this test has `{chosen}` in its name");
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let values = chosen_latencies().map_or(vec![None], |values| values.into_iter().map(Some).collect());
    let plays = Vec::from_iter(names.iter().flat_map(|name| values.iter().map(|&latencies| Play { name, latencies })));

    let (mut failures, mut broken) = (Vec::new(), BTreeMap::<&str, BTreeMap<String, usize>>::new());
    for (play, mut judgement) in in_parallel(&plays, |play| (play, play.judge())) {
        let counts = broken.entry(play.name).or_default();
        for rule in broken_rules(&judgement) {
            *counts.entry(rule).or_default() += 1;
        }
        let stated = stored::header(&read(play.name), "breaks");
        judgement.failures.retain(|failure| !stated.contains(&format!("{:?}", failure.rule)));
        if !judgement.failures.is_empty() {
            failures.push(format!("{}\n{}\n", play.selection(), judgement.lines().join("\n")));
        }
    }
    for (name, counts) in &broken {
        for (rule, count) in counts {
            println!("{name} breaks {rule} in {count} of {} plays", values.len());
        }
    }
    let wrong_headers = in_parallel(&names, |name| {
        let mut stated = stored::header(&read(name), "breaks");
        if stated.is_empty() == name.starts_with("open/") {
            return Some(format!("{CASE}={name}\nexactly the open scenarios must have a line `# breaks: RULE`\n"));
        }
        stated.retain(|rule| !broken[name].contains_key(rule));
        let unbroken = unbroken_rules(name, stated);
        (!unbroken.is_empty())
            .then(|| format!("{CASE}={name}\nstates {unbroken:?}, but none of {OPEN_LATENCIES} latencies breaks it\n"))
    });
    failures.extend(wrong_headers.into_iter().flatten());
    failures.sort();
    assert!(failures.is_empty(), "{} failures in {} plays:\n\n{}", failures.len(), plays.len(), failures.join("\n"));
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
    let judgement = judge(&read("oracles/removed_producer_that_was_started_by_name_may_stay.yaml"));
    assert!(judgement.ldmsd_defects.contains_key(&LdmsdDefect::UndeletableProducer));
}
