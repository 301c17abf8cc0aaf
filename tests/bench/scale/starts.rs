//! Measures repeated startups of one cluster, optionally alternating with another release.

use std::path::{Path, PathBuf};

use crate::Options;
use crate::cluster::Shape;
use crate::steps::{CHANGES, MAESTRO, START, changes, start};
use crate::storms::{self, STORM};
use crate::world::World;

/// Starts a cluster `count` times with each program and prints the median and range of each measurement.
pub(crate) async fn compare(shape: &Shape, count: usize, options: &Options) {
    let programs: Vec<PathBuf> = options.against.iter().cloned().chain([PathBuf::from(MAESTRO)]).collect();
    let mut labels = if options.storm.is_some() { STORM.to_vec() } else { START.to_vec() };
    labels.push("  peak memory of maestro, MB");
    labels.extend(CHANGES.into_iter().filter(|_| options.changes));
    labels.extend(options.drains.map(|_| "simultaneous drains"));
    let mut taken = vec![vec![Vec::new(); labels.len()]; programs.len()];
    for number in 1..=count {
        for (program, taken) in programs.iter().zip(&mut taken) {
            let figures = round(shape, program, options).await;
            let figures = figures.unwrap_or_else(|| panic!("round {number} of {} did not end", program.display()));
            eprintln!("  {number}: {figures:.2?} {}", program.display());
            figures.into_iter().zip(taken).for_each(|(figure, taken)| taken.push(figure));
        }
    }
    println!("{shape}, {count} starts of each program: median (least to most)");
    programs.iter().for_each(|program| println!("  {}", program.display()));
    for (index, label) in labels.into_iter().enumerate() {
        let cells = taken.iter().map(|taken| {
            let mut sorted = taken[index].clone();
            sorted.sort_by(f64::total_cmp);
            format!("{:>10.2} ({:.2} to {:.2})", sorted[sorted.len() / 2], sorted[0], sorted[sorted.len() - 1])
        });
        println!("{label:<50}{}", cells.collect::<String>());
    }
}

/// Runs one program with a new cluster. Returns its measurements, or `None` on timeout.
async fn round(shape: &Shape, program: &Path, options: &Options) -> Option<Vec<f64>> {
    let mut world = World::start(shape, options.instances, program).await;
    let mut figures = match options.storm {
        Some(storm) => storms::measure(&mut world, shape, program, storm, options).await?.to_vec(),
        None => start(&mut world, program, options).await?.to_vec(),
    };
    figures.push(world.peak_memory_kb() as f64 / 1024.0);
    if options.changes {
        figures.extend(changes(&world, shape, options).await?);
    }
    figures.extend(options.drains.map(|count| world.drain_at_once(count).as_secs_f64()));
    Some(figures)
}
