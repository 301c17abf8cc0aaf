//! Decides whether a standalone maestro instance may manage its cluster. Only one instance may do so at a time.
//!
//! An etcd outage changes nothing: the managing instance continues until etcd reports that another one has taken over.

use crate::config_store::{Absence, Presence};
use crate::report::EventRecorder;
use crate::report::catalog::events::instances::{ClusterInUse, ClusterTakenOver, TakingOver};
use crate::report::catalog::instances::InstanceNotRegistered;

/// The reason when a request to etcd has neither succeeded nor failed yet.
pub(crate) const NO_RESPONSE: &str = "etcd has not responded in time";

/// Whether a standalone maestro instance may manage its cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ClaimState {
    /// The instance is waiting for etcd to report whether another instance manages the cluster.
    Starting,
    Managing,
    /// Another maestro manages the cluster, and this one waits to take over.
    Waiting,
}

/// The claim of a standalone maestro instance to be the only one that manages its cluster.
#[derive(Debug)]
pub(crate) struct Claim {
    /// The name of the cluster.
    cluster: String,
    /// The host of this instance.
    host: String,
    state: ClaimState,
    recorder: EventRecorder,
}

impl Claim {
    /// Creates a claim in the state `Starting`.
    pub(crate) fn on(cluster: &str, host: String, recorder: EventRecorder) -> Claim {
        Claim { cluster: cluster.to_owned(), host, state: ClaimState::Starting, recorder }
    }

    pub(crate) fn state(&self) -> ClaimState {
        self.state
    }

    /// Updates the claim from the registration state in etcd, and emits the resulting events. `is_overdue` means that a
    /// starting instance has waited long enough for etcd.
    pub(crate) fn review(&mut self, seen: &Presence, is_overdue: bool) {
        let cluster = &self.cluster;
        let may_begin = is_overdue && self.state == ClaimState::Starting;
        let unregistered_reason = match seen {
            Presence::Absent(Absence::Occupied { holder: other, .. }) => {
                match self.state {
                    ClaimState::Starting => self.recorder.emit(ClusterInUse { holder: other.clone() }),
                    ClaimState::Managing => {
                        self.recorder.emit(ClusterTakenOver { holder: other.clone(), host: self.host.clone() });
                    }
                    ClaimState::Waiting => {}
                }
                self.state = ClaimState::Waiting;
                self.recorder.withdraw(InstanceNotRegistered::CODE);
                return;
            }
            Presence::Present { .. } => None,
            Presence::Absent(Absence::Refused(reason)) => Some(reason.as_str()),
            Presence::Absent(Absence::Unknown(reason) | Absence::Denied(reason)) if may_begin => Some(reason.as_str()),
            Presence::Absent(Absence::Starting) if may_begin => Some(NO_RESPONSE),
            Presence::Absent(Absence::Unknown(_) | Absence::Denied(_) | Absence::Starting) => return,
        };
        if self.state == ClaimState::Waiting {
            self.recorder.emit(TakingOver { cluster: cluster.clone(), host: self.host.clone() });
        }
        self.state = ClaimState::Managing;
        match unregistered_reason {
            Some(reason) => {
                self.recorder.raise(InstanceNotRegistered { cluster: cluster.clone(), reason: reason.to_owned() });
            }
            None => self.recorder.clear(InstanceNotRegistered::CODE),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config_store::LeaseInstant;

    fn present() -> Presence {
        Presence::Present { since_revision: 7, valid_until: LeaseInstant::now(), live: Vec::new(), problem: None }
    }

    fn occupied() -> Presence {
        Presence::Absent(Absence::Occupied {
            holder: "another maestro manages orion (process 4711 on node-1)".into(),
            address: None,
        })
    }

    fn unknown() -> Presence {
        Presence::Absent(Absence::Unknown("etcd does not answer".into()))
    }

    fn refused() -> Presence {
        Presence::Absent(Absence::Refused("etcd has no space left".into()))
    }

    /// Returns the state of the claim after each of these inputs.
    fn states(seen: &[(Presence, bool)]) -> Vec<ClaimState> {
        let mut claim = Claim::on("orion", "mgmt-1".to_owned(), EventRecorder::default());
        let after = |(seen, is_overdue): &(Presence, bool)| {
            claim.review(seen, *is_overdue);
            claim.state()
        };
        seen.iter().map(after).collect()
    }

    #[test]
    fn managing_instance_continues_until_etcd_reports_another() {
        use ClaimState::{Managing, Waiting};
        let seen = [(present(), false), (unknown(), true), (refused(), true), (occupied(), true), (present(), true)];
        assert_eq!(states(&seen), [Managing, Managing, Managing, Waiting, Managing]);
    }

    #[test]
    fn waiting_instance_keeps_waiting_while_etcd_is_unreachable() {
        use ClaimState::{Managing, Waiting};
        let seen = [(occupied(), false), (unknown(), true), (refused(), true)];
        assert_eq!(states(&seen), [Waiting, Waiting, Managing]);
    }

    #[test]
    fn startup_waits_for_etcd_until_overdue() {
        use ClaimState::{Managing, Starting};
        let starting = Presence::Absent(Absence::Starting);
        assert_eq!(states(&[(starting.clone(), false), (unknown(), false)]), [Starting, Starting]);
        assert_eq!(states(&[(unknown(), false), (unknown(), true)]), [Starting, Managing]);
        assert_eq!(states(&[(starting, true)]), [Managing]);
        // etcd has confirmed that no other instance is registered.
        assert_eq!(states(&[(refused(), false)]), [Managing]);
    }
}
