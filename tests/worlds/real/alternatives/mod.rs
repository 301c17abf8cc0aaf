//! Measures the comparison with the alternatives in measurements.md.

pub(crate) mod trial;

use std::path::Path;

use anyhow::ensure;
use maestro::ldmsd::LdmsVersion;

use self::trial::{Count, Outage, Trial};
use crate::side_by_side::play_side_by_side;
use crate::site::manager::Manager;
use crate::{Options, sandbox};

const PYTHON_MAESTRO: &str = "MAESTRO_TEST_PYTHON_MAESTRO";
const INTERVALS_S: [u64; 2] = [1, 10];
const PHASES_PERCENT: [u64; 3] = [10, 40, 80];

type Played = (Trial, Result<Count, String>);

/// Returns whether every selected trial could be played.
pub(crate) fn compare(options: &Options, version: LdmsVersion) -> anyhow::Result<bool> {
    let managers = managers()?;
    let mut trials = trials(&managers, version);
    for part in &options.scenarios {
        let is_known = trials.iter().any(|trial| trial.to_string().contains(part));
        ensure!(is_known, "`{part}` is no part of a trial's name; --alternatives --list shows the names");
    }
    if !options.scenarios.is_empty() {
        trials.retain(|trial| options.scenarios.iter().any(|part| trial.to_string().contains(part)));
    }
    if options.list {
        trials.iter().for_each(|trial| println!("{trial}"));
        return Ok(true);
    }
    println!("trials: {}; LDMS: {version:?}; maestro: {}", trials.len(), options.programs().display());
    let print = |(trial, result): &Played, progress: &str| match result {
        Ok(count) => println!("{progress} {trial}: {count}"),
        Err(reason) => println!("{progress} {trial}: FAILED: {reason}"),
    };
    let played = play_side_by_side(&trials, options.jobs, |trial| play(trial, options), print);
    print_table(&managers, &played);
    let counted = played.iter().filter(|(_, result)| result.is_ok()).count();
    println!("\n{counted} of {} trials were counted", played.len());
    Ok(counted == played.len())
}

fn managers() -> anyhow::Result<Vec<Manager>> {
    let mut managers = vec![Manager::Maestro];
    if let Some(script) = std::env::var_os(PYTHON_MAESTRO) {
        let script = Path::new(&script);
        ensure!(script.is_file(), "{} is no file; set {PYTHON_MAESTRO} to its scripts/maestro", script.display());
        managers.push(Manager::Python(std::path::absolute(script)?));
    } else {
        println!("not played: the Python maestro; set {PYTHON_MAESTRO} to its scripts/maestro");
    }
    managers.extend([Manager::Pairs, Manager::Files]);
    Ok(managers)
}

/// The managers alternate, so that a busy period of the machine affects them all.
fn trials(managers: &[Manager], version: LdmsVersion) -> Vec<Trial> {
    let mut trials = Vec::new();
    for (interval_s, outage) in rows() {
        for phase_percent in PHASES_PERCENT {
            let trial = |manager| Trial { version, manager, outage, interval_s, phase_percent };
            trials.extend(managers.iter().cloned().map(trial));
        }
    }
    trials
}

fn rows() -> impl Iterator<Item = (u64, Outage)> {
    INTERVALS_S.into_iter().flat_map(|interval_s| Outage::ALL.map(|outage| (interval_s, outage)))
}

/// Repeats a trial once if it could not be counted.
fn play(trial: &Trial, options: &Options) -> Played {
    let play = |number: usize| {
        let folder = format!("{}.{number}", trial.to_string().replace('/', "-"));
        sandbox::count(trial, options.programs(), options.keep.as_ref().map(|keep| keep.join(folder)))
    };
    let result = play(1).or_else(|reason| {
        println!("playing {trial} again: {reason}");
        play(2)
    });
    (trial.clone(), result)
}

fn print_table(managers: &[Manager], played: &[Played]) {
    println!("\nLost samples: the median of the phases, and their range. * means that a process has exited.\n");
    let titles: Vec<_> = managers.iter().map(Manager::title).collect();
    println!("| Outage of one aggregator | Interval | {} |", titles.join(" | "));
    println!("|---|---|{}", "---|".repeat(managers.len()));
    for (interval_s, outage) in rows() {
        let row = played.iter().filter(|(trial, _)| trial.interval_s == interval_s && trial.outage == outage);
        let of_manager = |manager: &Manager| {
            let own = row.clone().filter(|(trial, _)| trial.manager == *manager);
            cell(own.flat_map(|(_, count)| count).collect())
        };
        if row.clone().next().is_some() {
            let cells: Vec<_> = managers.iter().map(of_manager).collect();
            println!("| {} | {interval_s} s | {} |", outage.title(), cells.join(" | "));
        }
    }
}

fn cell(mut counts: Vec<&Count>) -> String {
    counts.sort_by_key(|count| count.lost);
    let Some((least, most)) = counts.first().zip(counts.last()) else { return "not measured".to_owned() };
    let mark = if counts.iter().any(|count| !count.exited.is_empty()) { " *" } else { "" };
    format!("{} ({} to {}){mark}", counts[counts.len() / 2].lost, least.lost, most.lost)
}
