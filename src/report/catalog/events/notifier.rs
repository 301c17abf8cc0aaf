//! Events about the `--notify` program.

use std::path::PathBuf;

use crate::report::ClusterEvent;
use crate::report::catalog::declare::events;

events! {
    /// This instance knows the state of the cluster and is the leader, so it sends notifications from now on.
    NOTIFICATIONS_ENABLED = NotificationsEnabled { program: PathBuf } => {
        let program = program.display();
        ClusterEvent::info(format!("`{program}` is run from now on whenever a problem starts, changes or clears"))
    }
}
