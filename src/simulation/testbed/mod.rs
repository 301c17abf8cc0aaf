//! Test fixtures for a simulated cluster: reserved addresses, etcd, a faulty network, munged and a real ldmsd.
//!
//! Each guard cleans up only what it created, even if a test fails: [`Process`] kills its child, [`FreePort`] releases
//! its reservation, and temporary directories are removed.

#![allow(clippy::expect_used, clippy::unwrap_used, reason = "a test that cannot have its surroundings shall fail")]

mod addresses;
mod etcd;
mod etcd_proxy;
mod examples;
pub mod golden;
mod installation;
mod logs;
mod munged;
mod process;
mod proxy;
mod real_ldmsd;
pub mod recordings;
mod usage;
mod waiting;
mod workspace;

pub use addresses::{FreePort, LoopbackNetwork};
pub use etcd::{Etcd, tls_file};
pub use etcd_proxy::EtcdProxy;
pub use examples::example;
pub use installation::plugin_libraries;
pub use logs::with_subscriber;
pub use munged::Munged;
pub use process::Process;
pub use proxy::Proxy;
pub use real_ldmsd::{RealDaemon, real_ldmsd};
pub use usage::{cpu, peak_memory_kb};
pub use waiting::{TIMEOUT, eventually};
pub use workspace::{Finished, Workspace};
