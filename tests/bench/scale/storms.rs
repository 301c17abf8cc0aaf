//! Measures a failover while maestro is busy with all samplers at once.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use clap::ValueEnum;

use crate::cluster::Shape;
use crate::steps::{VICTIM, producers_on, seconds};
use crate::world::{World, now_us};
use crate::{Options, poll_until};

/// The labels of the measurements, which are in seconds.
pub(crate) const STORM: [&str; 3] =
    ["kill of an aggregator: first start elsewhere", "storm: each set collected again", "  CPU of maestro until then"];

/// The time in which all samplers of a staggered boot come up.
const BOOT_TIME: Duration = Duration::from_secs(12);

/// An event that concerns all samplers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Storm {
    /// maestro starts, and finds the daemons unconfigured
    Start,
    /// The samplers come up host by host
    Boot,
    /// All samplers restart at once
    Restart,
}

/// Kills an aggregator during a storm. Returns the measurements in [`STORM`], or `None` on timeout.
pub(crate) async fn measure(
    world: &mut World,
    shape: &Shape,
    maestro: &Path,
    storm: Storm,
    options: &Options,
) -> Option<[f64; STORM.len()]> {
    let patience = *options.patience;
    let hosts = 0..shape.sampler_hosts();
    if storm == Storm::Boot {
        hosts.clone().for_each(|host| world.control_samplers("kill", host));
    }
    world.start_maestro(maestro, &options.maestro);
    if storm == Storm::Restart {
        poll_until(patience, async || world.settled()).await?;
    }

    let world = &*world;
    let (began_us, cpu_before, record) = (now_us(), world.cpu().maestro, world.record_cpu());
    if storm == Storm::Restart {
        hosts.clone().for_each(|host| world.control_samplers("restart", host));
    }
    let boot = async {
        for host in hosts.clone().filter(|_| storm == Storm::Boot) {
            world.control_samplers("start", host);
            tokio::time::sleep(BOOT_TIME / hosts.len().try_into().unwrap()).await;
        }
    };
    let ((), failover) = tokio::join!(boot, fail_over(world, patience));

    let collected_us = poll_until(patience, async || {
        let ready_us: Vec<u64> =
            world.settled()?.iter().flat_map(|daemon| &daemon.producers).map(|producer| producer.ready_us).collect();
        ready_us.iter().max().copied().filter(|_| ready_us.iter().all(|at_us| *at_us > began_us))
    });
    let collected_us = collected_us.await?;
    let [cpu, ..] = record.until(collected_us);
    Some([failover?, seconds(began_us, collected_us), cpu.saturating_sub(cpu_before).as_secs_f64()])
}

/// Kills an aggregator as soon as it has producers. Returns the seconds until another one starts the first of them.
async fn fail_over(world: &World, patience: Duration) -> Option<f64> {
    let lost = poll_until(patience, async || Some(producers_on(world, VICTIM)).filter(|names| !names.is_empty()));
    let lost: BTreeSet<String> = lost.await?.into_iter().collect();
    let killed_us = world.control("kill", VICTIM);
    let first_us = poll_until(patience, async || {
        let producers = world.running().into_iter().flat_map(|daemon| daemon.producers);
        let taken = producers.filter(|producer| lost.contains(&producer.name) && producer.started_us > killed_us);
        taken.map(|producer| producer.started_us).min()
    });
    Some(seconds(killed_us, first_us.await?))
}
