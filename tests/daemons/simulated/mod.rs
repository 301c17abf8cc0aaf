//! Checks that the simulated ldmsd behaves like a real ldmsd.

mod hazards;
mod orders;
mod recorded_clients;
mod replay;
pub(crate) mod site;
mod timing;
