//! Tests the control loop against simulated daemons on a virtual clock. Each simulation is called a world. The scenario
//! of a random world is drawn from a seed before the world runs.
//!
//! `README.md` explains how to select, trace and judge them.

mod balancing;
mod busy;
mod bystanders;
mod configuration;
mod drains_and_pauses;
mod dry_run;
mod failover;
mod harness;
mod high_availability;
mod interruptions;
mod judging;
mod pairs;
mod plugins;
mod regressions;
mod reporting;
mod simulator;
mod stores;
mod topology;
mod totals;
mod versions;
mod wait_log;

/// The large worlds spend a third of their time in the allocator of the C library.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
