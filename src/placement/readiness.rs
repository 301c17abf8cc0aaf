//! Decides whether an aggregator can take a producer now, and ranks the aggregators of a group.
//!
//! Failover, planned moves, `maestro_ctrl plan`, the guard of `maestro_ctrl drain` and the status all decide with
//! [`Readiness`].

/// What prevents an aggregator from taking producers. The default is an aggregator that is fully ready.
///
/// A smaller value is a better choice. The fields are compared in order, so the worst obstacle comes first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Readiness {
    pub is_down: bool,
    /// maestro sends the aggregator no commands, so it can neither start nor stop a producer.
    pub is_paused: bool,
    /// The aggregator may be collecting, but maestro's commands do not reach it.
    pub is_unresponsive: bool,
    /// The aggregator fails to store what another member of its group can store.
    pub cannot_store: bool,
    /// A storage policy works on another member, but not on this aggregator. If that lasts, it `cannot_store`.
    pub lacks_policies: bool,
    /// A downstream aggregator is not connected to the aggregator, and would miss its samples.
    pub is_disconnected: bool,
    /// The aggregator has not stayed up for long enough. A drained aggregator is better than one that may be flapping.
    pub is_returning: bool,
    pub is_drained: bool,
}

impl Readiness {
    /// Returns whether the aggregator can start a producer at all, if no better one exists.
    pub(crate) fn is_available(self) -> bool {
        !self.is_down && !self.is_paused
    }

    /// Returns whether the aggregator is fully ready, or will be without an operator's help.
    pub(crate) fn is_spare(self) -> bool {
        self.once_connected().once_returned() == Readiness::default()
    }

    pub(super) fn once_connected(self) -> Readiness {
        Readiness { is_disconnected: false, ..self }
    }

    fn once_storing(self) -> Readiness {
        Readiness { lacks_policies: false, ..self }
    }

    fn once_returned(self) -> Readiness {
        Readiness { is_returning: false, ..self }
    }
}

/// What placement does with an aggregator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// The aggregator may be given producers.
    Takes,
    /// The aggregator keeps its producers, and gets no more. What limits its [`Readiness`] is no reason to move them.
    Keeps,
    /// The aggregator's producers move to those that take producers.
    Yields,
}

/// Returns the role of each aggregator of a group. The best available aggregators take producers, even if they are not
/// fully ready.
pub fn roles(group: &[Readiness]) -> Vec<Role> {
    let best = group.iter().copied().filter(|readiness| readiness.is_available()).min();
    let role = |readiness: &Readiness| {
        let is_beyond_control = (readiness.is_paused || readiness.is_unresponsive) && !readiness.is_down;
        if Some(*readiness) == best {
            Role::Takes
        } else if is_beyond_control || Some(readiness.once_connected().once_storing()) <= best {
            Role::Keeps
        } else {
            Role::Yields
        }
    };
    group.iter().map(role).collect()
}

#[cfg(test)]
mod tests {
    use super::Role::{Keeps, Takes, Yields};
    use super::*;

    #[test]
    fn best_available_aggregators_take_producers() {
        let ready = Readiness::default();
        let down = Readiness { is_down: true, ..ready };
        let drained = Readiness { is_drained: true, ..ready };
        let returning = Readiness { is_returning: true, ..ready };
        let disconnected = Readiness { is_disconnected: true, ..ready };
        let paused = Readiness { is_paused: true, ..ready };
        let unresponsive = Readiness { is_unresponsive: true, ..ready };
        let cannot_store = Readiness { cannot_store: true, ..drained };
        for (group, expected) in [
            ([ready, ready], [Takes, Takes]),
            ([down, down], [Yields, Yields]),
            ([drained, down], [Takes, Yields]),
            ([drained, returning], [Takes, Yields]),
            ([drained, ready], [Yields, Takes]),
            ([paused, drained], [Keeps, Takes]),
            ([unresponsive, drained], [Keeps, Takes]),
            ([unresponsive, down], [Takes, Yields]),
            ([paused, down], [Keeps, Yields]),
            ([Readiness { is_down: true, ..paused }, ready], [Yields, Takes]),
            ([cannot_store, drained], [Yields, Takes]),
            ([cannot_store, paused], [Takes, Keeps]),
            ([Readiness { lacks_policies: true, ..ready }, drained], [Keeps, Takes]),
            ([Readiness { lacks_policies: true, ..ready }, down], [Takes, Yields]),
            ([disconnected, ready], [Keeps, Takes]),
            ([disconnected, drained], [Keeps, Takes]),
            ([disconnected, down], [Takes, Yields]),
            ([Readiness { is_drained: true, ..disconnected }, ready], [Yields, Takes]),
        ] {
            assert_eq!(roles(&group), expected, "{group:?}");
        }
    }
}
