//! The shared code of the simulation tests: the simulated world, its faults, and the invariants of every world.

pub(crate) mod actual_state;
pub(crate) mod agents;
pub(crate) mod clusters;
pub(crate) mod digest;
pub(crate) mod drift_check;
pub(crate) mod faults;
pub(crate) mod final_checks;
pub(crate) mod history;
pub(crate) mod invariants;
pub(crate) mod repeated_commands;
pub(crate) mod sample_loss;
pub(crate) mod variants;
pub(crate) mod world;
