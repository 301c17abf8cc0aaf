//! Remembers which warnings about a daemon have been reported, so that the operator gets each only once.

use std::collections::BTreeSet;

use crate::report::ClusterEvent;
use crate::report::catalog::events::daemons::{RemovalNeedsRestart, SettingUnsupported, Unsupported};
use crate::util::Name;

#[derive(Debug, Default)]
pub(super) struct ReportedWarnings {
    /// The objects that have left the configuration, and that the daemon keeps until it restarts.
    kept_until_restart: BTreeSet<String>,
    /// The ways in which the daemon deviates from the configuration because of its LDMS version.
    deviations: BTreeSet<Unsupported>,
}

impl ReportedWarnings {
    /// Returns a warning that the daemon deviates from the configuration, unless this deviation has been reported.
    pub(super) fn report_deviation(&mut self, daemon: &Name, setting: Unsupported) -> Option<ClusterEvent> {
        let is_new = self.deviations.insert(setting);
        is_new.then(|| SettingUnsupported { daemon: daemon.clone(), setting }.into())
    }

    /// Sets the objects that only a restart removes. Returns a warning for each new one.
    pub(super) fn report_kept_until_restart(&mut self, daemon: &Name, objects: BTreeSet<String>) -> Vec<ClusterEvent> {
        let mut warnings = Vec::new();
        for kept in objects.difference(&self.kept_until_restart) {
            warnings.push(RemovalNeedsRestart { daemon: daemon.clone(), subject: kept.clone() }.into());
        }
        self.kept_until_restart = objects;
        warnings
    }
}
