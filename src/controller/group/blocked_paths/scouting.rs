//! The state of the [scouts](super::scouts): where each producer is, and when the rounds have begun.

use std::collections::BTreeMap;
use std::time::Duration;

use super::paths;
use crate::controller::facts::view::ProducerView;
use crate::util::{MonoTime, Name};

/// What the scouts remember about one producer.
#[derive(Debug, Default)]
pub(super) struct Scouting {
    pub(super) place: Place,
    /// The visit that is due.
    pub(super) order: Option<Purpose>,
    pub(super) visited_at: BTreeMap<Name, MonoTime>,
    /// How often the producer has connected during its blockage, and when it last did.
    pub(super) connections: u32,
    connected_at: MonoTime,
}

/// Why a producer is on its owner.
#[derive(Debug, Default)]
pub(super) enum Place {
    /// The first search, a failover or a handover has put it there.
    #[default]
    Assigned,
    Visiting {
        sender: Name,
        purpose: Purpose,
    },
    /// Its latest visit is over.
    Back,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Purpose {
    Round,
    /// An operator waits to learn whether the sender is cut off.
    Request,
    /// A scout delivers on this member.
    Follow(Name),
    /// The producer has not visited this member for too long.
    Overdue(Name),
}

impl Scouting {
    pub(super) fn is_visiting(&self) -> bool {
        matches!(self.place, Place::Visiting { .. })
    }

    /// Returns whether the latest move was a visit, or the return from one.
    pub(super) fn has_moved_last(&self) -> bool {
        !matches!(self.place, Place::Assigned)
    }

    pub(super) fn has_begun(&self) -> bool {
        !self.visited_at.is_empty()
    }

    /// Leaves the producer to its owner.
    pub(super) fn settle(&mut self) {
        (self.place, self.order) = (Place::Assigned, None);
    }

    /// Takes in the view of the producer on its owner. `since` is the start of the blockage.
    pub(super) fn count_connection(&mut self, view: Option<&ProducerView>, since: MonoTime) {
        let connected_at = view.filter(|view| view.is_connected).map(paths::connected_at);
        if let Some(time) = connected_at.filter(|time| *time > since.max(self.connected_at)) {
            (self.connections, self.connected_at) = (self.connections + 1, time);
        }
    }
}

/// When the latest round has begun, by the pause between the rounds of its kind.
#[derive(Debug, Default)]
pub(super) struct Rounds(pub(super) BTreeMap<Duration, MonoTime>);
