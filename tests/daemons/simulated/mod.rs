//! Checks that the simulated ldmsd behaves like a real ldmsd.

mod control_commands;
mod hazards;
mod recorded_clients;
pub(crate) mod simulation;
mod sockets;
mod timing;
