//! Events about the maestro process.

use crate::facts::ClusterEvent;
use crate::facts::catalog::declare::events;

events! {
    /// maestro is exiting on request.
    MAESTRO_STOPPING = MaestroStopping {} => {
        ClusterEvent::info("maestro is stopping").advice("All ldmsds keep running.")
    }
}
