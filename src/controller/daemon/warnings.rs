//! Remembers which warnings about a daemon have been reported, so that the operator gets each only once.

use std::collections::BTreeSet;

use crate::report::ClusterEvent;
use crate::report::catalog::events::daemons::{SettingUnsupported, Unsupported};
use crate::util::Name;

#[derive(Debug, Default)]
pub(super) struct ReportedWarnings {
    /// The ways in which the daemon deviates from the configuration because of its LDMS version.
    deviations: BTreeSet<Unsupported>,
}

impl ReportedWarnings {
    /// Returns a warning that the daemon deviates from the configuration, unless this deviation has been reported.
    pub(super) fn report_deviation(&mut self, daemon: &Name, setting: Unsupported) -> Option<ClusterEvent> {
        let is_new = self.deviations.insert(setting);
        is_new.then(|| SettingUnsupported { daemon: daemon.clone(), setting }.into())
    }
}
