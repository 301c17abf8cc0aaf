//! Simulates a cluster on one machine, for testing maestro without LDMS.
//!
//! - [`daemon`]: one simulated ldmsd as a state machine. Its behavior was compared with real daemons.
//! - [`VirtualCluster`]: simulated daemons on a virtual clock, in one thread.
//! - [`VirtualAgent`]: maestro's side of a connection to a daemon of a [`VirtualCluster`].
//! - [`SimulatedCluster`]: simulated daemons on real sockets, with a journal of samples that reveals gaps. The example
//!   `ldmsd_sim` runs such a cluster, and other processes send it requests through [`control`].
//! - [`plugin_facts`]: what each plugin did on real daemons, and therefore does on simulated ones.
//! - [`PosixRegex`]: regular expressions as ldmsd evaluates them.
//! - [`testbed`]: test fixtures for the services around a cluster, such as etcd.

mod agent;
mod cluster;
pub mod control;
pub mod daemon;
mod journal;
mod net;
pub mod plugin_facts;
mod posix_regex;
mod report;
pub mod testbed;
mod virtual_cluster;

pub use agent::{Reports, VirtualAgent};
pub use cluster::{SimulatedCluster, config_from_argument, configs_from_file};
pub use net::{Fault, FaultKind, NodeConfig, now_us};
pub use posix_regex::{PosixRegex, RegcompError};
pub use virtual_cluster::{Sample, VirtualCluster};
