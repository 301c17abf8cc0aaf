//! The HTTP server of `maestro`, which serves the status, events, metrics and web UI, and the matching client.
//!
//! The server is read-only. Its cost hardly depends on the number of clients: the control loop computes a status at
//! most once a second, and all other work runs in separate tasks.

mod cache;
mod client;
mod connections;
mod control_loop;
mod host;
mod host_names;
mod identity;
mod metrics;
mod other_instances;
mod page;
mod paths;
mod relay;
mod reports;
mod server;

pub(crate) use cache::Freshness;
pub use client::{QueryError, get_json};
pub(crate) use control_loop::ControlLoop;
pub use control_loop::{ControlQuery, Overview};
pub(crate) use host::parse_allowed_host;
pub(crate) use host_names::resolve_addresses;
pub use identity::{ConfigSource, Identity};
pub use metrics::Metrics;
pub(crate) use other_instances::merged_status;
pub use server::HttpServer;

/// The response header that names the cluster.
const CLUSTER_HEADER: &str = "maestro-cluster";

/// The response header that marks an instance as waiting to take over from the one that manages the cluster.
const WAITING_HEADER: &str = "maestro-waiting";

/// The request header with which an instance asks another for a status that is not from its cache.
const FRESH_HEADER: &str = "maestro-fresh";

/// The default address that `maestro` listens on and `maestro_ctrl` queries.
pub(crate) const DEFAULT_ADDRESS: &str = "127.0.0.1:4411";
