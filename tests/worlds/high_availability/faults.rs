//! Generates random faults of maestro instances and of etcd from a world's seed.

use crate::harness::faults::Fault;
use crate::harness::world::{Happening, SECOND_US, World};

#[derive(Debug, Clone, Copy)]
pub(crate) enum PeerFault {
    /// An instance is killed, or ends by itself.
    Stop {
        instance: usize,
        resigns: bool,
    },
    Start(usize),
    /// An instance sleeps.
    Pause(usize),
    Wake(usize),
    /// An instance cannot reach the board.
    CutFromBoard(usize),
    ReachBoard(usize),
    /// The board has lost its quorum.
    BoardDown,
    BoardUp,
    /// An instance cannot reach any daemon.
    Blind(usize),
    See(usize),
}

impl World {
    pub(crate) fn draw_peer_faults(&mut self, during_us: u64) {
        let members = self.board().names.len() as u64;
        for _ in 0..self.random(1..7) {
            let at_us = self.now_us() + self.random(0..during_us);
            let lasts_us = if self.random(0..3) == 0 { 3 * SECOND_US } else { 30 * SECOND_US };
            let end_us = at_us + self.random(1_000..lasts_us);
            let instance = self.random(1..members + 1) as usize;
            let (fault, end) = match self.random(0..9) {
                0..2 => (PeerFault::Stop { instance, resigns: false }, PeerFault::Start(instance)),
                2 => (PeerFault::Stop { instance, resigns: true }, PeerFault::Start(instance)),
                3..5 => (PeerFault::Pause(instance), PeerFault::Wake(instance)),
                5..7 => (PeerFault::CutFromBoard(instance), PeerFault::ReachBoard(instance)),
                7 => (PeerFault::BoardDown, PeerFault::BoardUp),
                _ => (PeerFault::Blind(instance), PeerFault::See(instance)),
            };
            self.at(at_us, Happening::Fault(Fault::Peer(fault)));
            self.at(end_us, Happening::Fault(Fault::Peer(end)));
        }
    }

    pub(crate) fn suffer_among_peers(&mut self, fault: PeerFault) {
        let now_us = self.now_us();
        self.history.log(now_us, || format!("*** {fault:?}"));
        self.history.maestro_started(now_us);
        match fault {
            PeerFault::Stop { instance, resigns } => self.stop_instance(instance, resigns),
            PeerFault::Start(instance) => self.start_instance(instance),
            PeerFault::Pause(instance) => self.pause(instance),
            PeerFault::Wake(instance) => self.wake(instance),
            PeerFault::CutFromBoard(instance) => drop(self.board().cut.insert(instance)),
            PeerFault::ReachBoard(instance) => {
                self.board().cut.remove(&instance);
                self.deliver_to(instance);
            }
            PeerFault::BoardDown => {
                self.board().down_since_us.get_or_insert(now_us);
            }
            PeerFault::BoardUp => {
                self.board().down_since_us = None;
                for instance in 1..=self.board().names.len() {
                    self.deliver_to(instance);
                }
            }
            PeerFault::Blind(instance) => {
                self.board().blind.insert(instance);
                self.disturb_all_of(instance);
            }
            PeerFault::See(instance) => {
                self.disturb_all_of(instance);
                self.board().blind.remove(&instance);
            }
        }
    }

    /// The daemons of an instance that cannot reach them count as lost.
    fn disturb_all_of(&mut self, instance: usize) {
        if self.board().blind.contains(&instance) {
            for daemon in self.cluster.daemons.keys().cloned().collect::<Vec<_>>() {
                self.disturb(&daemon, "may be out of an instance's reach");
            }
        }
    }

    pub(crate) fn end_peer_faults(&mut self) {
        self.suffer_among_peers(PeerFault::BoardUp);
        for instance in 1..=self.board().names.len() {
            for end in [PeerFault::Wake(instance), PeerFault::ReachBoard(instance), PeerFault::See(instance)] {
                self.suffer_among_peers(end);
            }
            self.suffer_among_peers(PeerFault::Start(instance));
        }
    }
}
