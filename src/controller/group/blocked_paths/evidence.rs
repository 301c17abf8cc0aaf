//! What one check shows about a neighbor that a member does not reach, and the four senses in which it *may be off*.
//!
//! A move for a daemon that is off cures nothing, so each sense limits a search. They differ in what a mistake costs:
//!
//! | Sense | Limits | Holds although | Because |
//! |---|---|---|---|
//! | [`Evidence::is_silent`] | The first search, to one move | The daemon has been connected, or its aggregator is stalled | Scouts search on |
//! | [`Evidence::is_silent_without_cause`] | The members to try, to those with room and with deliveries of their own | The daemon has been connected | A boot of the machine looks like that |
//! | [`Evidence::has_no_sign_of_life`] | The search, to scouts or to nothing ([`super::verdicts::Life`]) | Its aggregator is stalled | Nodes can be off for weeks |
//! | [`Evidence::is_unmanaged_and_unconnected`] | The retries of a failover, to one, if maestro has not seen the producer deliver | The daemon has been connected | A failover already skips the managed daemons that are down |

use super::paths;
use crate::controller::facts::view::ProducerView;
use crate::controller::group::plan::PlanContext;
use crate::util::Name;

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Evidence {
    /// The neighbor responds to maestro.
    pub(super) responds: bool,
    /// The neighbor has `maestro_comm`.
    is_managed: bool,
    /// The connection is started, and is not made.
    is_unconnected: bool,
    /// It has been made since its start.
    was_connected: bool,
    /// The updaters of the member that last delivered the producer have stalled, which explains the missing samples.
    pub(super) origin_is_stalled: bool,
}

impl Evidence {
    /// `connection` is the started producer between the owner and `peer`.
    pub(crate) fn gather(
        context: PlanContext<'_>,
        peer: Option<&Name>,
        connection: Option<&ProducerView>,
        origin: &Name,
    ) -> Evidence {
        Evidence {
            responds: peer.is_some_and(|peer| context.views.is_up(peer)),
            is_managed: peer.is_some_and(|peer| context.site.cluster.is_managed(peer)),
            is_unconnected: connection.is_some_and(|view| !view.is_connected),
            was_connected: connection.is_some_and(|view| view.connection_since.is_some()),
            origin_is_stalled: paths::is_stalled(context, origin),
        }
    }

    pub(super) fn is_silent(self) -> bool {
        !self.responds
    }

    pub(super) fn is_silent_without_cause(self) -> bool {
        self.is_silent() && !self.origin_is_stalled
    }

    pub(super) fn has_no_sign_of_life(self) -> bool {
        self.is_silent() && !self.was_connected
    }

    pub(crate) fn is_unmanaged_and_unconnected(self) -> bool {
        !self.is_managed && self.is_unconnected
    }
}
