//! ldmsds: what maestro says to them and hears from them, and how it keeps those of its own machine running.
//!
//! - `replay` and `status_replies`: conversations with real daemons, recorded, and what maestro makes of them.
//! - `client`: the client against a peer that does what the test wants. `munge`: the same with credentials.
//! - `simulated`: the simulated daemon, held against the recordings, measurements and hazards of real ones.
//! - `real`: the client against a real ldmsd. These tests are ignored by default.
//! - `request`: the program `ldmsd_request`.
//! - `local`: the daemons of this machine, with a script in the place of ldmsd.

#![expect(clippy::unwrap_used, clippy::expect_used, reason = "a test that cannot go on shall fail")]

mod client;
mod local;
mod munge;
mod peer;
mod real;
mod recordings;
mod replay;
mod request;
mod simulated;
mod status_replies;
