//! The reasons for which a planned move waits.

use serde::{Deserialize, Serialize};

/// Why a producer is still on the aggregator that is to give it up. Those that last longest come first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Hold {
    /// The aggregator is paused.
    Paused,
    /// An aggregator downstream is paused, and would lose samples.
    DownstreamPaused,
    /// The previous handover of the producer has failed.
    Pinned,
    /// The new owner has recently failed to collect a producer.
    Avoided,
    /// A neighboring level is handing producers over.
    NeighborMoves,
    /// The downstream aggregators must first close a connection.
    Disconnection,
    /// The new owner lacks the metric sets, or its downstream connection.
    NewOwner,
    /// A current report of an aggregator is outstanding.
    Report,
    /// The producer has only just been started or connected.
    JustStarted,
    /// The producer has yet to leave the aggregator before this one.
    EarlierHandover,
    /// A temporary updater is fetching the metric sets.
    FirstFetch,
    /// No sample is lost or doubled only at a certain moment between two ticks of the updaters.
    Tick,
    /// The aggregator has been told to stop the producer.
    Stop,
    /// The most handovers that may run at a time are in progress.
    BatchFull,
    /// A reason of a later release.
    #[serde(other)]
    Other,
}

impl Hold {
    /// Returns what the move is waiting for, as the words that follow "waiting for".
    pub(crate) fn describe(self) -> &'static str {
        match self {
            Hold::Paused => "`maestro_ctrl resume`, because the aggregator is paused",
            Hold::DownstreamPaused => "`maestro_ctrl resume`, because an aggregator downstream is paused",
            Hold::Pinned | Hold::Avoided => "the retry of a failed handover, which takes up to 5 minutes",
            Hold::NeighborMoves => "the handovers on a neighboring level",
            Hold::Disconnection => "a downstream aggregator to disconnect",
            Hold::NewOwner => "the new aggregator to have the metric sets and its downstream connection",
            Hold::Report => "a current report from an aggregator",
            Hold::JustStarted => "the first metric sets of a producer that has just been started",
            Hold::EarlierHandover => "the end of an earlier handover",
            Hold::FirstFetch => "the first fetch of metric sets that have just moved",
            Hold::Tick => "a safe moment between two updates",
            Hold::Stop => "the aggregator to stop the producers",
            Hold::BatchFull => "other handovers to finish",
            Hold::Other => "the handover",
        }
    }
}
