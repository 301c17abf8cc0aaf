//! The shared code of the simulation tests: the simulated world, its faults, and the invariants of every world.

pub(crate) mod actual_state;
pub(crate) mod agents;
pub(crate) mod balance_of_sets;
pub(crate) mod clusters;
pub(crate) mod digest;
pub(crate) mod drift_check;
pub(crate) mod excuses;
pub(crate) mod faults;
pub(crate) mod final_checks;
pub(crate) mod history;
pub(crate) mod instances;
pub(crate) mod invariants;
pub(crate) mod problems;
pub(crate) mod random_worlds;
pub(crate) mod repeated_commands;
pub(crate) mod routes;
pub(crate) mod sample_loss;
pub(crate) mod scenarios;
pub(crate) mod seeds;
pub(crate) mod standbys;
pub(crate) mod startup_files;
pub(crate) mod variants;
pub(crate) mod world;
