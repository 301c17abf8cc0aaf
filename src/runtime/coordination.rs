//! How this instance shares the cluster with others. The two state machines differ on purpose: without etcd, a single
//! instance keeps working, and one of several does not.

use std::collections::VecDeque;
use std::sync::Arc;

use super::checkpoint_writer::WriteFence;
use super::peers::Peers;
use super::single::SingleMaestro;
use crate::agent::LeaseCheck;
use crate::config::model::Cluster;
use crate::controller::{Bulletin, Event};
use crate::ha::ClaimState;
use crate::report::status::Maestro;
use crate::util::Name;

pub(super) enum Coordination {
    /// The configuration comes from a file or a local copy.
    None,
    /// A claim in etcd keeps other instances out.
    Single(Box<SingleMaestro>),
    Peers(Box<Peers>),
}

impl Coordination {
    /// Returns the event that tells a new controller whether it may act.
    pub(super) fn initial_event(&mut self) -> Option<Event> {
        match self {
            Coordination::None => None,
            Coordination::Single(single) => Some(single.initial_event()),
            Coordination::Peers(peers) => Some(peers.coordinator.shard_event()),
        }
    }

    /// Waits for news from etcd, and returns the resulting events.
    pub(super) async fn next(&mut self) -> Vec<Event> {
        match self {
            Coordination::None => std::future::pending().await,
            Coordination::Single(single) => single.next().await,
            Coordination::Peers(peers) => peers.next().await,
        }
    }

    pub(super) fn configure(&mut self, cluster: &Arc<Cluster>) {
        if let Coordination::Peers(peers) = self {
            peers.coordinator.configure(cluster);
        }
    }

    /// Queues the `received` events. The controller has to know whether this instance may act, and on which daemons,
    /// before it decides anything, so a change of that goes first.
    pub(super) fn enqueue(&mut self, waiting: &mut VecDeque<Event>, received: Vec<Event>) {
        if let Coordination::Peers(peers) = self {
            waiting.iter().chain(&received).for_each(|event| peers.coordinator.on_event(event));
            waiting.extend(peers.poll());
        }
        waiting.extend(received);
    }

    pub(super) fn publish(&mut self, bulletin: Bulletin) {
        if let Coordination::Peers(peers) = self {
            peers.publish(bulletin);
        }
    }

    pub(super) async fn leave(self) {
        match self {
            Coordination::None => {}
            Coordination::Single(single) => single.leave().await,
            Coordination::Peers(peers) => peers.leave().await,
        }
    }

    pub(super) fn write_fence(&self) -> Option<WriteFence> {
        match self {
            Coordination::None => None,
            Coordination::Single(single) => Some(single.write_fence()),
            Coordination::Peers(peers) => Some(peers.write_fence()),
        }
    }

    pub(super) fn lease_check(&self) -> LeaseCheck {
        if let Coordination::Peers(peers) = self { peers.lease_check() } else { LeaseCheck::unlimited() }
    }

    pub(super) fn is_follower(&self) -> bool {
        matches!(self, Coordination::Peers(peers) if !peers.is_leader())
    }

    /// Returns whether this instance is the leader; `None` while no leader is known.
    pub(super) fn leads(&self, host: &Name) -> Option<bool> {
        let (me, maestros) = self.maestros(host);
        maestros.iter().find(|maestro| maestro.leads).map(|leader| leader.name == me)
    }

    pub(super) fn awaits_daemons(&self) -> bool {
        matches!(self, Coordination::Peers(peers) if peers.coordinator.awaits_daemons())
    }

    /// Returns whether this instance waits for another one to exit.
    pub(super) fn is_spare(&self) -> bool {
        matches!(self, Coordination::Single(single) if single.is_waiting())
    }

    /// Returns why this spare could not take over. An outage of etcd does not count, because it affects all instances.
    pub(super) fn obstacle_of_spare(&self) -> Option<String> {
        match self {
            Coordination::Single(single) if single.is_waiting() => {
                single.denial().map(|reason| format!("this spare cannot take over: {reason}"))
            }
            _ => None,
        }
    }

    pub(super) fn working_address(&self) -> Option<String> {
        match self {
            Coordination::Single(single) if single.is_waiting() => single.working_address.clone(),
            _ => None,
        }
    }

    pub(super) fn is_registering(&self) -> bool {
        match self {
            Coordination::None => false,
            Coordination::Single(single) => single.claim.state() == ClaimState::Starting,
            Coordination::Peers(peers) => peers.is_registering(),
        }
    }

    /// Returns the name of this instance, and the instances to list in its status.
    pub(super) fn maestros(&self, host: &Name) -> (Name, Vec<Maestro>) {
        match self {
            Coordination::None => instances_without_peers(host, None),
            Coordination::Single(single) => instances_without_peers(host, Some(single)),
            Coordination::Peers(peers) => peers.maestros(),
        }
    }

    /// Returns the other instances that are alive, each with its address.
    pub(super) fn others(&self) -> Vec<(Name, Option<String>)> {
        if let Coordination::Peers(peers) = self { peers.others() } else { Vec::new() }
    }
}

/// Returns the name of an instance without peers, which is its `host`, and the instances to list in its status.
fn instances_without_peers(host: &Name, single: Option<&SingleMaestro>) -> (Name, Vec<Maestro>) {
    let standing = single.map_or(ClaimState::Managing, |single| single.claim.state());
    let occupied =
        if standing == ClaimState::Waiting { single.and_then(SingleMaestro::describe_other_instance) } else { None };
    let maestro = |name: Name, leads: bool, suspended: Option<String>| Maestro {
        name,
        is_alive: true,
        leads,
        suspended,
        silent: None,
    };
    let other = occupied.as_ref().map(|_| maestro("the other maestro".into(), true, None));
    let suspended = match standing {
        ClaimState::Managing => None,
        ClaimState::Starting => Some("checking in etcd whether another instance is managing the cluster".to_owned()),
        ClaimState::Waiting => occupied
            .or_else(|| single.and_then(SingleMaestro::denial))
            .or_else(|| Some("taking over from another instance that has just stopped".to_owned())),
    };
    let this = maestro(host.clone(), standing == ClaimState::Managing, suspended);
    (host.clone(), [this].into_iter().chain(other).collect())
}
