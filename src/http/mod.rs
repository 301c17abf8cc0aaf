//! The port of `maestro`: status, events and metrics over HTTP. It only tells; it changes nothing.
//!
//! It costs maestro next to nothing, however many ask: the control loop computes a status at most once a second, and all
//! else is done beside it. systemd and the operator's command (`--notify`), which cannot ask, are told from here, too.

mod client;
mod connections;
mod fresh;
mod host;
mod host_names;
mod identity;
mod metrics;
mod notify_command;
mod other_instances;
mod page;
mod paths;
mod question;
mod server;
mod systemd;

pub use client::{AskError, ask};
pub use host_names::with_names;
pub use identity::{ConfigSource, Identity, directory_id};
pub use metrics::Metrics;
pub use question::{Overview, Question};
pub use server::Port;

pub use notify_command::Notify;

/// The header in which each answer names its cluster.
const CLUSTER: &str = "maestro-cluster";

/// The header of answers of a maestro that only waits for the end of another one, which manages the cluster.
const WAITING: &str = "maestro-waiting";

/// Where `maestro` listens unless it is told otherwise, and where `maestro_ctrl` asks.
pub const DEFAULT_ADDRESS: &str = "127.0.0.1:4411";
