//! The faults of maestro instances and of etcd.

use serde::{Deserialize, Serialize};

use crate::harness::world::World;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum PeerFault {
    /// An instance is killed or, if `resigns` is set, shuts down cleanly.
    Stop {
        instance: usize,
        resigns: bool,
    },
    Start(usize),
    /// An instance's process is paused, as by SIGSTOP.
    Pause(usize),
    Wake(usize),
    /// An instance cannot reach etcd.
    CutFromEtcd(usize),
    ReachEtcd(usize),
    /// etcd loses its quorum.
    EtcdDown,
    EtcdUp,
    /// An instance cannot reach any daemon.
    Blind(usize),
    See(usize),
}

impl PeerFault {
    /// Returns the step that ends this fault.
    pub(crate) fn end(self) -> PeerFault {
        match self {
            PeerFault::Stop { instance, .. } => PeerFault::Start(instance),
            PeerFault::Pause(instance) => PeerFault::Wake(instance),
            PeerFault::CutFromEtcd(instance) => PeerFault::ReachEtcd(instance),
            PeerFault::EtcdDown => PeerFault::EtcdUp,
            PeerFault::Blind(instance) => PeerFault::See(instance),
            _ => panic!("{self:?} has no end"),
        }
    }
}

impl World {
    pub(crate) fn inject_peer_fault(&mut self, fault: PeerFault) {
        let now_us = self.now_us();
        self.history.log(now_us, || format!("*** {fault:?}"));
        self.history.maestro_started(now_us);
        match fault {
            PeerFault::Stop { instance, resigns } => self.stop_instance(instance, resigns),
            PeerFault::Start(instance) => self.start_instance(instance),
            PeerFault::Pause(instance) => self.pause(instance),
            PeerFault::Wake(instance) => self.wake(instance),
            PeerFault::CutFromEtcd(instance) => drop(self.etcd().cut.insert(instance)),
            PeerFault::ReachEtcd(instance) => {
                self.etcd().cut.remove(&instance);
                self.deliver_to(instance);
            }
            PeerFault::EtcdDown => {
                self.etcd().down_since_us.get_or_insert(now_us);
            }
            PeerFault::EtcdUp => {
                self.etcd().down_since_us = None;
                for instance in 1..=self.etcd().names.len() {
                    self.deliver_to(instance);
                }
            }
            PeerFault::Blind(instance) => {
                self.etcd().blind.insert(instance);
                self.disturb_all_of(instance);
            }
            PeerFault::See(instance) => {
                self.disturb_all_of(instance);
                self.etcd().blind.remove(&instance);
            }
        }
        self.record_management();
    }

    /// Marks all daemons as disturbed if `instance` cannot reach them.
    fn disturb_all_of(&mut self, instance: usize) {
        if self.etcd().blind.contains(&instance) {
            for daemon in self.cluster.daemons.keys().cloned().collect::<Vec<_>>() {
                self.disturb(&daemon, "may be out of an instance's reach");
            }
        }
    }

    pub(crate) fn end_peer_faults(&mut self) {
        self.inject_peer_fault(PeerFault::EtcdUp);
        for instance in 1..=self.etcd().names.len() {
            for end in [PeerFault::Wake(instance), PeerFault::ReachEtcd(instance), PeerFault::See(instance)] {
                self.inject_peer_fault(end);
            }
            self.inject_peer_fault(PeerFault::Start(instance));
        }
    }
}
