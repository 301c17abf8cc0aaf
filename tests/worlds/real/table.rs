//! Measures the table of expected data loss in failover.md.

use maestro::ldmsd::LdmsVersion;
use serde::{Deserialize, Serialize};

use crate::harness::clusters::Layout;
use crate::harness::data_paths::resumption_us;
use crate::harness::episodes::{Cause, RETURN_DELAY_US};
use crate::harness::faults::FaultKind;
use crate::harness::history::FaultCategory;
use crate::harness::loss_table::{Cost, Event};
use crate::harness::seeds::Dice;
use crate::harness::shape::{SHAPE, Shape};
use crate::harness::timeline::{Incident, Time, Timeline};
use crate::harness::variants::Variant;
use crate::harness::world::{MS_US, SECOND_US, World};
use crate::selection::Case;

/// The names of the table's timelines begin with this.
pub(crate) const FOLDER: &str = "table/";
const COLUMNS_MS: [u64; 5] = [250, 1_000, 2_000, 5_000, 10_000];
const ROWS: [Event; 7] = [
    Event::Move { on_last_level: false },
    Event::Move { on_last_level: true },
    Event::Crash,
    Event::Hang { on_last_level: false },
    Event::Hang { on_last_level: true },
    Event::DataCut,
    Event::SamplerRestart,
];

/// The cost of one event for one metric set.
#[derive(Serialize, Deserialize)]
pub(crate) struct Measurement {
    event: Event,
    interval_us: u64,
    cost: Cost,
}

/// Returns a timeline for each column and each kind of fault.
pub(crate) fn cases(version: LdmsVersion) -> Vec<Case> {
    let mut dice = Dice::new(0);
    let mut cases = Vec::new();
    for fault in [FaultKind::Drained].into_iter().chain(FaultKind::FAILURES) {
        for ms in COLUMNS_MS {
            let timeline = timeline(version, ms * MS_US, fault, &mut dice);
            cases.push(Case { name: format!("{FOLDER}{ms}ms/{fault:?}"), timeline });
        }
    }
    for (ms, daemon) in COLUMNS_MS.into_iter().flat_map(|ms| [(ms, "agg-1"), (ms, "top-1")]) {
        let timeline = data_cut(version, ms * MS_US, daemon, &mut dice);
        cases.push(Case { name: format!("{FOLDER}{ms}ms/WithoutDataNetwork/{daemon}"), timeline });
    }
    cases
}

/// Cuts one aggregator off for longer than its rows may be missing. A brief drain then ends the pause before its return.
fn data_cut(version: LdmsVersion, interval_us: u64, daemon: &str, dice: &mut Dice) -> Timeline {
    let at_us = 20 * SECOND_US + 4 * interval_us + dice.roll(0..interval_us);
    let until_us = at_us + resumption_us(interval_us) + 3 * interval_us;
    let faults = vec![
        Incident::lasting(at_us, until_us, FaultKind::WithoutDataNetwork, vec![daemon.into()]),
        Incident::lasting(until_us + SECOND_US, until_us + 4 * SECOND_US, FaultKind::Drained, vec![daemon.into()]),
    ];
    Timeline { faults, healed: Time { us: until_us + 30 * SECOND_US }, ..without_faults(version, interval_us) }
}

fn without_faults(version: LdmsVersion, interval_us: u64) -> Timeline {
    let shape = Shape { nodes: 4, tops: 2, interval_us, reconnect_s: 20, ..SHAPE };
    Timeline { variant: Variant::Peers, ..Timeline::new(0, version, Layout::Shape(shape)) }
}

/// Lets a fault begin and end on each level, so far apart that each of these events is an episode of its own.
fn timeline(version: LdmsVersion, interval_us: u64, fault: FaultKind, dice: &mut Dice) -> Timeline {
    let mut timeline = without_faults(version, interval_us);
    let apart_us = 12 * SECOND_US + 3 * interval_us;
    let sampler_restart = (fault == FaultKind::Dead).then_some(("node-1", 10 * MS_US));
    let mut calm_us = 20 * SECOND_US + 4 * interval_us;
    for (daemon, lasts_us) in [("agg-1", apart_us), ("top-1", apart_us)].into_iter().chain(sampler_restart) {
        let at_us = calm_us + dice.roll(0..interval_us);
        timeline.faults.push(Incident::lasting(at_us, at_us + lasts_us, fault, vec![daemon.into()]));
        // TCP's backoff can last as long as the outage. The return delay follows.
        let is_silent = matches!(fault, FaultKind::WithoutNetwork | FaultKind::WithoutPower);
        let return_us = if is_silent { lasts_us } else { 0 } + RETURN_DELAY_US;
        calm_us = at_us + lasts_us + return_us + apart_us;
    }
    Timeline { healed: Time { us: calm_us }, ..timeline }
}

/// Returns the cost of each event that has overlapped no other.
pub(crate) fn measure(world: &World) -> Vec<Measurement> {
    let mut measurements = Vec::new();
    for route in &world.history.routes {
        for found in world.episode_costs(route) {
            if let Some(cut) = found.episode[0].fault.filter(|fault| fault.category == FaultCategory::DataCut) {
                let count =
                    |samples: &[u64]| samples.iter().filter(|due_us| Some(**due_us) < cut.until_us).count() as u64;
                let cost = Cost { lost: count(&found.lost_us), doubled: count(&found.doubled_us) };
                measurements.push(Measurement { event: Event::DataCut, interval_us: route.step_us, cost });
            }
            let [Cause { event: Some(event), fault: Some(fault), during_us, .. }] = &found.episode[..] else {
                continue;
            };
            let mut add = |event, lost: usize, doubled: usize| {
                let cost = Cost { lost: lost as u64, doubled: doubled as u64 };
                measurements.push(Measurement { event, interval_us: route.step_us, cost });
            };
            // A store that wakes up stores again until it is stopped. The manual counts that under the hang.
            let mut on_waking = 0;
            if *event == (Event::Move { on_last_level: true })
                && matches!(fault.category, FaultCategory::Hangs | FaultCategory::Silent)
            {
                let handover_us = during_us.start + RETURN_DELAY_US - route.step_us.min(SECOND_US);
                on_waking = found.doubled_us.partition_point(|due_us| *due_us < handover_us);
                add(Event::Hang { on_last_level: true }, 0, on_waking);
            }
            add(*event, found.lost_us.len(), found.doubled_us.len() - on_waking);
        }
    }
    measurements
}

pub(crate) fn print(measurements: &[&Measurement]) {
    let width = ROWS.iter().map(|event| event.label().len()).max().unwrap();
    let print_row = |label: &str, cells: [String; COLUMNS_MS.len()]| {
        println!("| {label:width$} | {} |", cells.map(|cell| format!("{cell:16}")).join(" | "));
    };
    print_row("Most samples lost / doubled: measured (manual)", COLUMNS_MS.map(|ms| format!("{ms} ms")));
    for event in ROWS {
        print_row(event.label(), COLUMNS_MS.map(|ms| cell(measurements, event, ms * MS_US)));
    }
}

fn cell(measurements: &[&Measurement], event: Event, interval_us: u64) -> String {
    let own = measurements.iter().filter(|each| each.event == event && each.interval_us == interval_us);
    let worst = own.clone().map(|each| each.cost.lost).max().zip(own.map(|each| each.cost.doubled).max());
    let Some((lost, doubled)) = worst else { return "not measured".to_owned() };
    let promised = event.promised(interval_us).unwrap();
    let mark = if lost > promised.lost || doubled > promised.doubled { "!" } else { "" };
    format!("{lost} / {doubled} ({} / {}){mark}", promised.lost, promised.doubled)
}
