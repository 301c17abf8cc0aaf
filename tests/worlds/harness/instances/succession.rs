//! Runs a world with one maestro instance, with three, or with a leader that is replaced at some point.

use maestro::controller::{Event, Shard};
use maestro::ha::Role;

use crate::harness::world::{SECOND_US, World};

/// How long it takes to replace a single instance.
const VACANCY_US: u64 = 3 * SECOND_US;

/// The instance that replaces the leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Successor {
    /// The only instance is restarted.
    Restart,
    /// A second instance has been waiting for the first.
    Spare,
    /// The leader of three instances is killed.
    Follower,
}

impl Successor {
    pub(crate) const ALL: [Successor; 3] = [Successor::Restart, Successor::Spare, Successor::Follower];
}

impl World {
    /// Starts the instances that `successor` needs.
    pub(crate) fn start_with(&mut self, successor: Successor) {
        if successor == Successor::Follower { self.start_instances(3) } else { self.start_maestro() }
    }

    /// Stops the leader, runs `meanwhile`, and waits until there is a leader again.
    pub(crate) fn replace_leader(&mut self, successor: Successor, meanwhile: impl FnOnce(&mut World)) {
        if successor == Successor::Follower {
            let leader = (1..=3).find(|instance| self.role_of(*instance) == Some(Role::Leader)).unwrap();
            self.stop_instance(leader, false);
        } else {
            self.stop_maestro();
        }
        meanwhile(self);
        self.run_for(VACANCY_US);
        match successor {
            Successor::Restart => self.start_maestro(),
            Successor::Spare => self.start_as_spare(),
            Successor::Follower => self.run_for(SECOND_US / 2),
        }
    }

    /// Starts an instance that has the configuration before it gets the daemons and their checkpoint.
    fn start_as_spare(&mut self) {
        self.start_maestro();
        self.deliver_event(Event::Sharded(Shard { daemons: Some([].into()), is_suspended: true }));
        self.deliver_event(Event::CheckpointRead(self.entries.clone()));
        self.deliver_event(Event::Sharded(Shard::default()));
    }
}
