//! Every difference between the simulator and the recorded daemons, with its reason.
//!
//! The replay fails for a difference that is not listed here, and for an entry that no longer occurs on one of its
//! versions. Add an entry only if correcting the simulator would not make any test of maestro more realistic.

use maestro::simulation::daemon::LdmsVersion::{self, Main, V44, V45};

pub(super) struct KnownDifference {
    pub(super) versions: &'static [LdmsVersion],
    /// An expression for the line that the replay prints: `[SEQUENCE] LINE: PATH is REAL, simulated VALUE`.
    pub(super) pattern: &'static str,
    pub(super) reason: &'static str,
}

const ALL: &[LdmsVersion] = &[V44, V45, Main];

pub(super) const KNOWN_DIFFERENCES: &[KnownDifference] = &[
    KnownDifference {
        versions: ALL,
        pattern: r"^\[producer: other authentication than its daemon\] ",
        reason: "A virtual cluster has no handshake. Over sockets, simulated daemons do reject the connection",
    },
    KnownDifference {
        versions: &[V44, V45],
        pattern: r"\] failover_stop: reply/counted ",
        reason: "A real daemon stays busy for up to one failover interval. maestro never sends `failover_stop`",
    },
    KnownDifference {
        versions: &[Main],
        pattern: r"\] log_level level=DEBUG name=\S+: reply/text is .The log \S+ is not in use yet",
        reason: "A real daemon adds advice to its first sentence",
    },
];
