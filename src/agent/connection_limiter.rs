//! Shares out the connections that this host has room for. The limit of open files may be lower than the number of
//! daemons: then all aggregators are connected, and as many samplers as there is room for.
//!
//! A daemon without a connection is left as it is. Nothing is reported of it, because it may be well.

use std::io;
use std::sync::atomic::{AtomicI32, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use tokio::sync::Notify;

#[derive(Debug)]
pub struct Room {
    /// The most connections at a time.
    connections: usize,
    samplers: Mutex<Samplers>,
    freed: Notify,
    waiting: AtomicUsize,
    /// The error with which this host last refused a connection while agents waited; 0 for none.
    refusal: AtomicI32,
}

#[derive(Debug)]
struct Samplers {
    /// The most at a time: what the aggregators leave.
    most: usize,
    connected: usize,
}

/// The room for the connection to one sampler.
#[derive(Debug)]
pub(super) struct Place(Arc<Room>);

impl Drop for Place {
    fn drop(&mut self) {
        self.0.change(|samplers| samplers.connected -= 1);
        self.0.freed.notify_one();
    }
}

/// Stands for an agent that cannot connect because this host has no room.
#[derive(Debug)]
pub(super) struct Waiting(Arc<Room>);

impl Drop for Waiting {
    fn drop(&mut self) {
        if self.0.waiting.fetch_sub(1, Ordering::Relaxed) == 1 {
            self.0.refusal.store(0, Ordering::Relaxed);
        }
    }
}

impl Room {
    pub fn new(connections: usize) -> Arc<Room> {
        let samplers = Mutex::new(Samplers { most: connections, connected: 0 });
        let (waiting, refusal) = (AtomicUsize::new(0), AtomicI32::new(0));
        Arc::new(Room { connections, samplers, freed: Notify::new(), waiting, refusal })
    }

    /// Keeps room for so many aggregators, connected or not. Samplers that are connected already stay so.
    pub fn set_aside(&self, aggregators: usize) {
        self.change(|samplers| samplers.most = self.connections.saturating_sub(aggregators));
        self.freed.notify_one();
    }

    /// How many daemons are not connected because this host has no room.
    pub fn waiting(&self) -> usize {
        self.waiting.load(Ordering::Relaxed)
    }

    /// Why this host refuses connections to daemons that there should be room for; `None` if it does not.
    pub fn refusal(&self) -> Option<io::Error> {
        let code = self.refusal.load(Ordering::Relaxed);
        (code != 0).then(|| io::Error::from_raw_os_error(code))
    }

    /// Waits until there is room for the connection to a sampler.
    pub(super) async fn place(self: &Arc<Room>) -> Place {
        let mut waiting = None;
        while !self.take() {
            waiting.get_or_insert_with(|| self.wait());
            self.freed.notified().await;
        }
        Place(Arc::clone(self))
    }

    /// Takes note that this host has refused a connection with the error `code`. The agent counts among those that wait
    /// until the result is dropped.
    pub(super) fn refuse(self: &Arc<Room>, code: i32) -> Waiting {
        self.refusal.store(code, Ordering::Relaxed);
        self.wait()
    }

    fn wait(self: &Arc<Room>) -> Waiting {
        self.waiting.fetch_add(1, Ordering::Relaxed);
        Waiting(Arc::clone(self))
    }

    fn take(&self) -> bool {
        let (is_taken, is_more) = self.change(|samplers| {
            let is_free = samplers.connected < samplers.most;
            samplers.connected += usize::from(is_free);
            (is_free, samplers.connected < samplers.most)
        });
        // Places that become free at the same moment wake only one agent, which wakes the next.
        if is_more {
            self.freed.notify_one();
        }
        is_taken
    }

    fn change<T>(&self, change: impl FnOnce(&mut Samplers) -> T) -> T {
        // A poisoned lock does no harm: nothing that changes the value panics halfway.
        change(&mut self.samplers.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::timeout;

    use super::*;

    const PATIENCE: Duration = Duration::from_secs(30);

    async fn until_waiting(room: &Room, agents: usize) {
        let waiting = async {
            while room.waiting() < agents {
                tokio::task::yield_now().await;
            }
        };
        timeout(PATIENCE, waiting).await.unwrap();
    }

    #[tokio::test]
    async fn samplers_get_what_the_aggregators_leave() {
        let room = Room::new(5);
        room.set_aside(3);
        let (one, _other) = (room.place().await, room.place().await);
        let third = tokio::spawn({
            let room = Arc::clone(&room);
            async move { room.place().await }
        });
        until_waiting(&room, 1).await;
        assert!(!third.is_finished());
        drop(one);
        let _third = timeout(PATIENCE, third).await.unwrap().unwrap();
        assert_eq!(room.waiting(), 0);
    }

    #[tokio::test]
    async fn everybody_gets_a_place_when_many_become_free_at_once() {
        let room = Room::new(100);
        room.set_aside(100);
        let agents: Vec<_> = (0..100)
            .map(|_| {
                let room = Arc::clone(&room);
                tokio::spawn(async move { room.place().await })
            })
            .collect();
        until_waiting(&room, 100).await;
        room.set_aside(0);
        let mut places = Vec::new();
        for agent in agents {
            places.push(timeout(PATIENCE, agent).await.unwrap().unwrap());
        }
    }
}
