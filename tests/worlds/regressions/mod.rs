//! Stored scenarios. Each has failed once. A failing random test prints its scenario as a test for these files.

mod by_sets;
mod daemon_faults;
mod edits;
mod initial_states;
mod instances;
mod intervals;
pub(crate) mod open;
mod oracles;
mod plugins;
mod restarts;
mod standbys;
mod status;
mod takeovers;
mod updaters;
