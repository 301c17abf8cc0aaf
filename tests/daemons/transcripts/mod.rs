//! Compares the simulated ldmsd with transcripts of real daemons, which are in `tests/fixtures/transcripts`.
//!
//! A sequence of commands goes to a fresh daemon, which has a second daemon as its peer. The transcript holds the reply
//! to each command, and the state that the daemon reports once the command has taken effect.
//!
//! - `sequences`: the scripted and the random sequences.
//! - `placeholders`: the addresses and paths that differ between runs.
//! - `facts`: the parts of a reply that are compared.
//! - `transcript`: the file format.
//! - `comparison`: the differences between a daemon and a transcript.
//! - `record`: the recorder, and the comparison of an installed ldmsd with its recording. Both are ignored tests.
//! - `replay`: the test that sends the recorded commands to simulated daemons.
//! - `known_differences`: where the simulator differs from real daemons, and why.

mod comparison;
mod facts;
mod known_differences;
mod placeholders;
mod record;
mod replay;
mod sequences;
mod transcript;
