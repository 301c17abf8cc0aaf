//! Runs simulated daemons on real sockets, with one task per daemon and one per connection.

mod accept;
mod connect;
mod faults;
mod messages;
mod node;
mod pause;
mod peer;
mod server_codec;
mod wire;

pub use faults::{Fault, FaultKind};
pub(crate) use messages::Overview;
pub use node::NodeConfig;
pub(crate) use node::{ListenAddress, Node};
pub use wire::now_us;
