//! Tests the communication with ldmsd and the supervision of local daemons.
//!
//! - `replay` and `status_replies`: decoding of conversations recorded from real daemons.
//! - `client`: the client against a scripted peer.
//! - `munge`: the client with MUNGE authentication.
//! - `simulated`: the simulated daemon, compared with the wire recordings, measurements and hazards of real daemons.
//! - `transcripts`: the simulated daemon, compared with the replies and states of three LDMS versions.
//! - `responses`: the fields of the responses of real daemons.
//! - `real`: the client against a real ldmsd. These tests are ignored by default.
//! - `request`: the `ldmsd_request` program.
//! - `local`: supervision of local daemons, with a script standing in for ldmsd.

mod client;
mod local;
mod munge;
mod peer;
mod real;
mod recordings;
mod replay;
mod request;
mod responses;
mod simulated;
mod status_replies;
mod transcripts;
