//! Keeps the connection to one daemon, observes the daemon and sends it commands. The session is a state machine
//! without I/O, with a small driver around it.
//!
//! ```text
//! controller ──────Message──────▶ ┌─────────┐ ──Batch──▶ ldmsd::Client ──▶ daemon
//!            ◀───────Report─────── │ Session │ ◀─answers─
//!                                 └─────────┘
//! ```
//!
//! - [`inquiry`]: what a daemon is asked about itself, and how its answers are read.

mod connect_failure;
mod connection_limit;
mod driver;
mod execution;
pub mod inquiry;
mod mailbox;
mod messages;
mod reconnecting;
mod session;
mod settings;
mod target;
mod turns;

pub use driver::Agent;
pub use inquiry::{Collected, Observed, Scope};
pub use messages::{DownReason, FailureKind, LeaseCheck, Message, Order, Outcome, Report, Silence};
pub use reconnecting::Backoff;
pub use session::{Batch, Connected, Session};
pub use settings::AgentSettings;
pub use target::{Sections, Target};
pub use turns::Turns;

pub use connection_limit::Room;
