//! Measures repeated startups of one cluster, optionally alternating with another release.

use std::path::PathBuf;

use crate::Options;
use crate::cluster::Shape;
use crate::steps::{MAESTRO, START, start};
use crate::world::World;

/// Starts a cluster `count` times with each program and prints the median and range of each measurement.
pub(crate) async fn compare(shape: &Shape, count: usize, options: &Options) {
    let programs: Vec<PathBuf> = options.against.iter().cloned().chain([PathBuf::from(MAESTRO)]).collect();
    let mut taken = vec![[const { Vec::new() }; START.len() + 1]; programs.len()];
    for number in 1..=count {
        for (program, taken) in programs.iter().zip(&mut taken) {
            let mut world = World::start(shape, options.instances).await;
            let start = start(&mut world, program, options).await;
            let took = start.unwrap_or_else(|| panic!("start {number} of {} did not end", program.display()));
            eprintln!("  {number}: {took:.2?} {}", program.display());
            let memory_mb = world.peak_memory_kb() as f64 / 1024.0;
            took.into_iter().chain([memory_mb]).zip(taken).for_each(|(figure, taken)| taken.push(figure));
        }
    }
    println!("{shape}, {count} starts of each program: median (least to most)");
    programs.iter().for_each(|program| println!("  {}", program.display()));
    for (index, label) in START.into_iter().chain(["  peak memory of maestro, MB"]).enumerate() {
        let cells = taken.iter().map(|taken| {
            let mut sorted = taken[index].clone();
            sorted.sort_by(f64::total_cmp);
            format!("{:>10.2} ({:.2} to {:.2})", sorted[sorted.len() / 2], sorted[0], sorted[sorted.len() - 1])
        });
        println!("{label:<50}{}", cells.collect::<String>());
    }
}
