//! Cuts one of the two networks. maestro reaches the daemons over the management network, and the daemons reach each
//! other over the data network. A cut drops packets, and closes no connection.

use std::collections::BTreeSet;

use maestro::util::Name;
use serde::{Deserialize, Serialize};

use super::history::FaultCategory;
use super::world::World;

/// The packets that are dropped, as the daemon's host sees them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Direction {
    Both,
    Inbound,
    Outbound,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Cut {
    pub(crate) daemon: Name,
    pub(crate) direction: Direction,
    pub(crate) towards: Towards,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Towards {
    /// These daemons on the data network, or all if there are none.
    Daemons(Vec<Name>),
    /// This instance on the management network, or all.
    Maestro(Option<usize>),
}

impl Cut {
    pub(super) fn of_data(daemon: &Name, direction: Direction, peers: &[Name]) -> Cut {
        Cut { daemon: daemon.clone(), direction, towards: Towards::Daemons(peers.to_vec()) }
    }

    pub(super) fn of_management(daemon: &Name, direction: Direction, instance: Option<usize>) -> Cut {
        Cut { daemon: daemon.clone(), direction, towards: Towards::Maestro(instance) }
    }

    fn category(&self) -> FaultCategory {
        match self.towards {
            Towards::Daemons(_) => FaultCategory::DataCut,
            Towards::Maestro(_) => FaultCategory::OutOfReach,
        }
    }
}

impl World {
    pub(super) fn begin_cut(&mut self, cut: Cut) {
        self.disturb(&cut.daemon, &format!("is cut from {:?}: {:?}", cut.towards, cut.direction));
        self.history.record_fault_start(self.network.now_us, Some(&cut.daemon), cut.category());
        self.cuts.push(cut);
        self.update_data_network();
    }

    pub(super) fn end_cut(&mut self, cut: &Cut) {
        let Some(index) = self.cuts.iter().position(|other| other == cut) else { return };
        self.cuts.remove(index);
        self.disturb(&cut.daemon, &format!("is no longer cut from {:?}", cut.towards));
        self.record_if_uncut(&cut.daemon, cut.category());
        self.update_data_network();
    }

    /// Records the end of a daemon's cuts on one network, once the last of them is over.
    pub(super) fn record_if_uncut(&mut self, daemon: &Name, category: FaultCategory) {
        if !self.has_cut(daemon, category) {
            self.history.record_fault_end(self.network.now_us, Some(daemon), category);
        }
    }

    pub(super) fn has_cut(&self, daemon: &Name, category: FaultCategory) -> bool {
        (category == FaultCategory::OutOfReach && self.out_of_reach.contains_key(daemon))
            || self.cuts.iter().any(|cut| cut.daemon == *daemon && cut.category() == category)
    }

    pub(super) fn is_data_cut_between(&self, one: &Name, other: &Name) -> bool {
        let cuts = |from: &Name, to: &Name| {
            self.cuts.iter().any(|cut| {
                cut.daemon == *from
                    && matches!(&cut.towards, Towards::Daemons(peers) if peers.is_empty() || peers.contains(to))
            })
        };
        cuts(one, other) || cuts(other, one)
    }

    /// Returns whether packets between the current instance and `daemon` are dropped in one direction.
    pub(super) fn drops_management(&self, daemon: &Name, direction: Direction) -> bool {
        let applies = |cut: &Cut| {
            cut.daemon == *daemon
                && [Direction::Both, direction].contains(&cut.direction)
                && matches!(cut.towards, Towards::Maestro(only) if only.is_none_or(|only| only == self.instance))
        };
        self.etcd.as_ref().is_some_and(|etcd| etcd.blind.contains(&self.instance))
            || self.out_of_reach.contains_key(daemon)
            || self.network.is_silent(self.host(daemon))
            || self.cuts.iter().any(applies)
    }

    /// A connection attempt and a fetch each need both directions, so the simulator does not tell them apart.
    fn update_data_network(&mut self) {
        let mut pairs = BTreeSet::new();
        for cut in &self.cuts {
            let Towards::Daemons(peers) = &cut.towards else { continue };
            let peers = self.hosts.iter().filter(|(name, _)| peers.is_empty() || peers.contains(name));
            pairs.extend(peers.map(|(_, host)| (self.hosts[&cut.daemon].clone(), host.clone())));
        }
        self.network.set_data_cuts(&pairs);
        self.history.data_cuts.insert(self.network.now_us, pairs);
    }
}
