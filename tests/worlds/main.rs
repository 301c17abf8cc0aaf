//! Tests the control loop against simulated daemons on a virtual clock. Each simulation is called a world, and its
//! random faults are generated from a seed.
//!
//! - `MAESTRO_SIMULATION_SEEDS=5000 cargo test --test worlds` runs more seeds than the default.
//! - `MAESTRO_SIMULATION_SEED=42 MAESTRO_SIMULATION_TRACE=1` runs one seed and prints a trace.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on shall fail")]
#![allow(clippy::cast_possible_truncation, clippy::cast_precision_loss, reason = "small numbers")]

mod addresses;
mod agent;
mod alert_state;
mod arrival;
mod as_configured;
mod by_sets;
mod clusters;
mod consequences;
mod deletions;
mod digest;
mod edits;
mod ending;
mod exempted;
mod faults;
mod findings;
mod forecasts;
mod gaps;
mod golden;
mod history;
mod hung_plugins;
mod invariants;
mod leaving;
mod loss_counts;
mod meddling;
mod memory;
mod missing_sets;
mod out_of_reach;
mod pasts;
mod peers;
mod placing;
mod plugins;
mod readiness;
mod remembering;
mod repetitions;
mod restarts;
mod scenarios;
mod seeds;
mod settings;
mod silence;
mod silent_hosts;
mod sites;
mod standby;
mod status;
mod stores;
mod subscriptions;
mod truth;
mod world;
