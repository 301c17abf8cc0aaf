//! Stored scenarios. Each has failed once. A failing random test prints its scenario as a test for these files.

mod advertisers;
mod by_sets;
mod daemon_faults;
mod edits;
mod initial_states;
mod instances;
mod intervals;
mod lookup_races;
pub(crate) mod open;
mod oracles;
mod plugins;
mod previews;
mod restarts;
mod silences;
mod standbys;
mod status;
mod steady_losses;
mod takeovers;
mod updaters;
