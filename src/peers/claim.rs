//! Decides whether a standalone maestro instance may manage its cluster. Only one instance may do so at a time.
//!
//! An etcd outage changes nothing: the managing instance continues until etcd reports that another one has taken over.

use crate::facts::Facts;
use crate::facts::catalog::events::instances::{ClusterInUse, ClusterTakenOver, TakingOver};
use crate::facts::catalog::instances::InstanceNotRegistered;
use crate::store::{Absence, Presence};

/// The reason when a request to etcd has neither succeeded nor failed yet.
pub const NO_ANSWER: &str = "etcd has not responded in time";

/// The state of a standalone instance's claim.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Standing {
    /// The instance is waiting for etcd to report whether another instance manages the cluster.
    Starting,
    Managing,
    /// Another maestro manages the cluster, and this one waits to take over.
    Waiting,
}

/// The claim of a standalone instance on its cluster.
#[derive(Debug)]
pub struct Claim {
    /// The name of the cluster.
    cluster: String,
    standing: Standing,
    facts: Facts,
}

impl Claim {
    /// Creates a claim in the state `Starting`.
    pub fn on(cluster: &str, facts: Facts) -> Claim {
        Claim { cluster: cluster.to_owned(), standing: Standing::Starting, facts }
    }

    pub fn standing(&self) -> Standing {
        self.standing
    }

    /// Updates the claim from the registration state in etcd, and emits the resulting events. `is_overdue` means that a
    /// starting instance has waited long enough for etcd.
    pub fn review(&mut self, seen: &Presence, is_overdue: bool) {
        let cluster = &self.cluster;
        let may_begin = is_overdue && self.standing == Standing::Starting;
        let unregistered_reason = match seen {
            Presence::Absent(Absence::Occupied(other)) => {
                match self.standing {
                    Standing::Starting => self.facts.emit(ClusterInUse { holder: other.clone() }),
                    Standing::Managing => self.facts.emit(ClusterTakenOver { holder: other.clone() }),
                    Standing::Waiting => {}
                }
                self.standing = Standing::Waiting;
                self.facts.withdraw(InstanceNotRegistered::CODE);
                return;
            }
            Presence::Present { .. } => None,
            Presence::Absent(Absence::Refused(reason)) => Some(reason.as_str()),
            Presence::Absent(Absence::Unknown(reason)) if may_begin => Some(reason.as_str()),
            Presence::Absent(Absence::Starting) if may_begin => Some(NO_ANSWER),
            Presence::Absent(Absence::Unknown(_) | Absence::Starting) => return,
        };
        if self.standing == Standing::Waiting {
            self.facts.emit(TakingOver { cluster: cluster.clone() });
        }
        self.standing = Standing::Managing;
        match unregistered_reason {
            Some(reason) => {
                self.facts.raise(InstanceNotRegistered { cluster: cluster.clone(), reason: reason.to_owned() });
            }
            None => self.facts.clear(InstanceNotRegistered::CODE),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::Moment;

    fn present() -> Presence {
        Presence::Present { since_revision: 7, valid_until: Moment::now(), live: Vec::new(), trouble: None }
    }

    fn occupied() -> Presence {
        Presence::Absent(Absence::Occupied("another maestro manages orion (process 4711 on node-1)".into()))
    }

    fn unknown() -> Presence {
        Presence::Absent(Absence::Unknown("etcd does not answer".into()))
    }

    fn refused() -> Presence {
        Presence::Absent(Absence::Refused("etcd has no space left".into()))
    }

    /// Returns the state of the claim after each of these inputs.
    fn standings(seen: &[(Presence, bool)]) -> Vec<Standing> {
        let mut claim = Claim::on("orion", Facts::default());
        let after = |(seen, is_overdue): &(Presence, bool)| {
            claim.review(seen, *is_overdue);
            claim.standing()
        };
        seen.iter().map(after).collect()
    }

    #[test]
    fn managing_instance_continues_until_etcd_reports_another() {
        use Standing::{Managing, Waiting};
        let seen = [(present(), false), (unknown(), true), (refused(), true), (occupied(), true), (present(), true)];
        assert_eq!(standings(&seen), [Managing, Managing, Managing, Waiting, Managing]);
    }

    #[test]
    fn waiting_instance_keeps_waiting_while_etcd_is_unreachable() {
        use Standing::{Managing, Waiting};
        let seen = [(occupied(), false), (unknown(), true), (refused(), true)];
        assert_eq!(standings(&seen), [Waiting, Waiting, Managing]);
    }

    #[test]
    fn startup_waits_for_etcd_until_overdue() {
        use Standing::{Managing, Starting};
        let starting = Presence::Absent(Absence::Starting);
        assert_eq!(standings(&[(starting.clone(), false), (unknown(), false)]), [Starting, Starting]);
        assert_eq!(standings(&[(unknown(), false), (unknown(), true)]), [Starting, Managing]);
        assert_eq!(standings(&[(starting, true)]), [Managing]);
        // etcd has confirmed that no other instance is registered.
        assert_eq!(standings(&[(refused(), false)]), [Managing]);
    }
}
