//! Worlds with several maestro instances, which coordinate through a fake etcd.

pub(crate) mod board;
pub(crate) mod faults;
pub(crate) mod instance;
mod scenarios;
mod seeds;
