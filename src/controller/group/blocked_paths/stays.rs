//! Why a producer does not move, and the one place that logs it.

use std::collections::BTreeSet;
use std::time::Duration;

use tracing::{Level, debug, enabled};

use crate::controller::group::state::GroupState;
use crate::util::Name;

/// The reason of one step of a plan. A later step of the same plan may still move the producer.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub(crate) enum Stay {
    // From `Blockages::update`, which follows no such producer.
    #[error(
        "its daemon has never been seen, and its owner reaches others, so it counts as off and is not searched for"
    )]
    NeverSeen,
    #[error("its previous owner still delivers it")]
    Covered,
    #[error(
        "no member could get samples from it now: it is passive, or its daemon is down, paused, drained or has none"
    )]
    NoSamples,
    #[error("its owner has not started it yet")]
    NotStarted,
    #[error("its owner is silent or paused, so its path is not judged")]
    OwnerUnresponsive,

    // From the first search, in `moves`.
    #[error("the updaters of {0} have stalled, which no other member would cure")]
    PeerStalled(Name),
    #[error("the latest check has not found its path blocked")]
    NotBlocked,
    #[error("maestro is overloaded, so its view of the path may be out of date")]
    Overloaded,
    #[error("it is on a visit")]
    Visiting,
    #[error("the turn of its owner is not over")]
    TurnLasts,
    #[error("its failover chooses the next member")]
    InFailover,
    #[error("no untried member is ready, is not drained, and has kept delivering meanwhile")]
    NoWitness,
    #[error("its daemon may be off, and each untried member that delivers has enough such guests")]
    NoRoom,
    #[error("no untried member that delivers is available, has the memory, and can connect to it")]
    NoSubstitute,
    #[error("its daemon counts as off, so only scouts search on")]
    CountsAsOff,
    #[error("its daemon does not respond to maestro and has had its one move, so only scouts search on")]
    TriedOnce,
    #[error("no untried member is left, so only scouts search on")]
    TriedAll,

    // From `scouts`.
    #[error("its next round of scouts is not due. The rounds are at least {0:?} apart")]
    RoundNotDue(Duration),
    #[error("it is not the scout of this round")]
    AwaitsRound,
    #[error("no other member seems to work and suits a visit")]
    NoHost,
    #[error("each member to visit is still stopping it, or has enough visitors")]
    HostsBusy,
    #[error("its visit is over, but {0} cannot take it back")]
    SenderUnavailable(Name),

    // From `trials::divert`, with the member that the producer does not go to.
    #[error("balancing must not give it to {0} while a path is searched for")]
    InSearch(Name),
    #[error("balancing must not give it to {0} while its drained substitute may still connect")]
    SubstituteConnects(Name),
    #[error("{0} is bypassed, and its next trial is not due")]
    TrialNotDue(Name),
    #[error("its home {0} gets no producers until a downstream aggregator has connected to it")]
    HomeDisconnected(Name),
    #[error("{0} is cut off, and a trial with this producer would show nothing")]
    CutOff(Name),
}

/// The producers that a step has left alone, each with its reason.
pub(crate) type Stays = Vec<(Name, Stay)>;

/// Logs each reason that the previous plan did not have.
#[derive(Debug, Default)]
pub(crate) struct StayLog {
    current: BTreeSet<(Name, Name, Stay)>,
    previous: BTreeSet<(Name, Name, Stay)>,
}

impl StayLog {
    pub(crate) fn begin_plan(&mut self) {
        self.previous = std::mem::take(&mut self.current);
    }

    pub(crate) fn record(&mut self, stays: Stays, state: &GroupState) {
        if !enabled!(Level::DEBUG) {
            return;
        }
        for (producer, stay) in stays {
            let Some(owner) = state.owners().get(&producer) else { continue };
            let entry = (producer, owner.clone(), stay);
            if !self.current.contains(&entry) && !self.previous.contains(&entry) {
                debug!("{} stays on {owner}: {}", entry.0, entry.2);
            }
            self.current.insert(entry);
        }
    }
}
