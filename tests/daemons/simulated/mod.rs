//! Checks that the simulated ldmsd behaves like a real ldmsd.

mod control_commands;
mod hazards;
mod recorded_clients;
pub(crate) mod site;
mod sockets;
mod timing;
