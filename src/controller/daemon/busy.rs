//! Waits for a daemon that refuses all changes, because it is still starting or runs its own failover.

use std::time::Duration;

use super::{ReconcileOutcome, Reconciler};
use crate::agent::Observed;
use crate::controller::facts::finding::Finding;
use crate::desired::LastApplied;
use crate::report::catalog::daemon_settings::DaemonBusy;
use crate::util::{MonoTime, Now};

/// Other daemons wait this long for a busy one, which is probably reading its `-c` file.
const STARTUP_GRACE: Duration = Duration::from_secs(15);

impl Reconciler {
    /// Replaces the findings while the daemon is busy, and clears them when that ends.
    pub(super) fn report_busy(&mut self, outcome: &mut ReconcileOutcome) {
        let was_reported = std::mem::replace(&mut self.has_busy_finding, self.busy_since.is_some());
        if self.has_busy_finding {
            outcome.findings = Some(vec![Finding::new(|all| DaemonBusy { daemons: all.places })]);
        } else if was_reported {
            outcome.findings = Some(Vec::new());
        }
    }

    /// Returns the time until which other daemons wait for this one, if it is busy.
    pub(super) fn busy_deadline(&self) -> Option<MonoTime> {
        self.busy_since.map(|since| since + STARTUP_GRACE)
    }

    /// Records whether the daemon is busy, before the observation is merged.
    pub(super) fn record_busy(&mut self, observed: &Observed, now: Now) {
        match observed.is_busy {
            Some(true) => self.busy_since = self.busy_since.or(Some(now.mono)),
            Some(false) if self.busy_since.is_some() => {
                self.busy_since = None;
                // A busy daemon hides its command counter, which is the only sign of a restart on LDMS 4.4.
                if self.has_restarted(None, observed.cfg_cntr) {
                    self.last_applied = LastApplied::default();
                }
                self.last_applied.invalidate();
                self.sampling.on_connected(now.mono);
            }
            Some(false) | None => {}
        }
    }
}
