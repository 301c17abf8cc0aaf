//! A daemon that is still reading its `-c` file, or runs its own failover, refuses most commands
//! ([`crate::ldmsd::protocol::daemon`]).

use super::request::{Reply, errno};
use super::{Daemon, LdmsVersion};
use crate::ldmsd::Verb;

impl Daemon {
    /// Returns the refusal if the daemon is too busy for the verb.
    pub(super) fn busy_refusal(&self, verb: Verb) -> Option<Reply> {
        let is_allowed = match verb {
            Verb::DaemonStatus
            | Verb::PlugnStatus
            | Verb::PrdcrStatus
            | Verb::PrdcrSetStatus
            | Verb::PrdcrHintTree
            | Verb::PrdcrStreamStatus
            | Verb::PrdcrSubscribe
            | Verb::PrdcrUnsubscribe
            | Verb::StrgpStatus
            | Verb::UpdtrStatus
            | Verb::UpdtrTask
            | Verb::FailoverStatus
            | Verb::FailoverStop
            | Verb::FailoverPeercfgStart
            | Verb::FailoverPeercfgStop => true,
            // A verb that the version lacks gets its usual refusal.
            Verb::StrgpPiStats | Verb::SmplrpAdd | Verb::SmplrpStart => self.imitation != LdmsVersion::Main,
            _ => false,
        };
        (self.conditions.is_busy && !is_allowed).then(|| Reply::error(errno::EBUSY, "Daemon busy."))
    }
}
