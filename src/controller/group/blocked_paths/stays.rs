//! Why a producer does not move, and the one place that logs it.

use std::collections::BTreeSet;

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
    #[error("it has no samples to lose, or its previous owner still delivers them")]
    LosesNothing,

    // From the first search, in `moves`.
    #[error("the updaters of {0} have stalled, which no other member would cure")]
    PeerStalled(Name),
    #[error("the latest check has not found its path blocked")]
    NotBlocked,
    #[error("it is on a visit")]
    Visiting,
    #[error("the turn of its owner is not over")]
    TurnLasts,
    #[error("its failover chooses the next member")]
    InFailover,
    #[error("no untried member has kept delivering meanwhile")]
    NoWitness,
    #[error("its daemon may be off, and each untried member that delivers has enough such guests")]
    NoRoom,
    #[error("no untried member that delivers is available, has the memory, and can connect to it")]
    NoSubstitute,
    #[error("its daemon counts as off, so only scouts search on")]
    CountsAsOff,
    #[error("its daemon does not respond to maestro and has had its one move, so only scouts search on")]
    TriedOnce,
    #[error("all other members have failed too, so only scouts search on")]
    TriedAll,

    // From `scouts`.
    #[error("it is not the scout of this round")]
    AwaitsRound,
    #[error("no other member seems to work and suits a visit")]
    NoHost,
    #[error("each member to visit is still stopping it, or has enough visitors")]
    HostsBusy,
    #[error("its visit is over, but {0} cannot take it back")]
    SenderUnavailable(Name),

    // From `trials::divert`, with the member that balancing has chosen.
    #[error("balancing must not give it to {0} while a path is searched for")]
    InSearch(Name),
    #[error("balancing must not give it to {0} while its drained substitute may still connect")]
    SubstituteConnects(Name),
    #[error("{0} is bypassed, and its next trial is not due")]
    TrialNotDue(Name),
    #[error("{0} is cut off, and a trial with this producer would show nothing")]
    CutOff(Name),
}

/// The producers that a step has left alone, each with its reason.
pub(crate) type Stays = Vec<(Name, Stay)>;

/// Logs each reason once for as long as it lasts.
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
