//! Keeps the connection to one daemon, observes the daemon and sends it commands. The session is a state machine
//! without I/O, with a small driver around it.
//!
//! ```text
//! controller ──────Message──────▶ ┌─────────┐ ──Batch──▶ ldmsd::Client ──▶ daemon
//!            ◀───────Report─────── │ Session │ ◀─answers─
//!                                 └─────────┘
//! ```
//!
//! - [`query`]: what a daemon is asked about itself, and how its answers are read.

mod connect_failure;
mod connection_limiter;
mod driver;
mod execution;
mod mailbox;
mod messages;
pub mod query;
mod reconnect_backoff;
mod session;
mod settings;
mod target;
mod throttle;

pub use driver::Agent;
pub use messages::{DownReason, FailureKind, LeaseCheck, Message, Order, Outcome, Report, Silence};
pub use query::{Collected, Observed, Scope};
pub use reconnect_backoff::Backoff;
pub use session::{Batch, Connected, Session};
pub use settings::AgentSettings;
pub use target::{Sections, Target};
pub use throttle::Turns;

pub use connection_limiter::Room;
