//! What operators should know of a cluster: one table for all parts of maestro.
//!
//! The part that knows a [`Fact`] states it once, in the words that operators read: as something that has happened, or
//! as something that lasts until it is over. Log, event log, status, page and metrics all read it here.

mod asked;
mod event;
mod fact;
mod logged;
mod phrase;
mod recent;
mod table;

pub use asked::{Asked, select};
pub use event::{LOG_ONLY, LoggedEvent};
pub(crate) use event::{in_ms, now_ms};
pub use fact::{Fact, Gap, Measured, Moving, Tone};
pub use logged::Logged;
pub use phrase::{Phrase, TOGETHER_MS};
pub(crate) use phrase::{clock, utc};
pub use table::Facts;
