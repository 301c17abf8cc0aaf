//! Makes daemons take time for their metric sets.
//!
//! A daemon does one job at a time, in the order of arrival. A job is a producer's response, a deletion or a listing.
//! Only a fetch by a downstream aggregator is served between two jobs, so it can find a tick half done. Updaters test
//! their match lists on a thread of their own.
//!
//! While one producer brings more than the store can write, commands get no turn at all.

use std::collections::VecDeque;

use super::{Packet, VirtualCluster};
use crate::simulation::daemon::{Reply, SetCosts};

#[derive(Debug, Default)]
pub(super) struct Worker {
    costs: SetCosts,
    /// When each accepted job ends, in ascending order.
    job_ends_us: VecDeque<u64>,
    last_end_us: u64,
    total_us: u64,
    /// Until when one connection keeps the daemon from reading commands.
    starved_until_us: u64,
}

impl Worker {
    /// Adds a job, and returns when it ends.
    fn accept(&mut self, duration_us: u64, now_us: u64) -> u64 {
        let finished = self.job_ends_us.partition_point(|end_us| *end_us <= now_us);
        self.job_ends_us.drain(..finished);
        let end_us = self.job_ends_us.back().unwrap_or(&now_us) + duration_us;
        if duration_us > 0 {
            self.job_ends_us.push_back(end_us);
            self.last_end_us = end_us;
            self.total_us += duration_us;
        }
        end_us
    }

    fn current_job_end_us(&self, now_us: u64) -> u64 {
        let finished = self.job_ends_us.partition_point(|end_us| *end_us <= now_us);
        self.job_ends_us.get(finished).copied().unwrap_or(now_us)
    }
}

impl VirtualCluster {
    /// Sets the costs of a daemon, which persist across restarts.
    pub fn set_costs(&mut self, name: &str, costs: SetCosts) {
        self.workers.entry(name.to_owned()).or_default().costs = costs;
    }

    /// Returns when a daemon has finished the work that it has now. A command that arrives now runs then.
    pub fn idle_at_us(&self, name: &str) -> u64 {
        self.work_ends_at_us(name).max(self.now_us)
    }

    /// Returns when a daemon may read commands again, if a producer's connection keeps it from doing so now.
    pub fn starved_until_us(&self, name: &str) -> Option<u64> {
        Some(self.workers.get(name)?.starved_until_us).filter(|until_us| *until_us > self.now_us)
    }

    /// Returns when the latest job of a daemon ends or has ended; 0 if it has had none.
    pub fn work_ends_at_us(&self, name: &str) -> u64 {
        self.workers.get(name).map_or(0, |worker| worker.last_end_us)
    }

    /// Returns the time that all work of a daemon has taken, including the work that it has not finished.
    pub fn worked_us(&self, name: &str) -> u64 {
        self.workers.get(name).map_or(0, |worker| worker.total_us)
    }

    /// Returns a message that its recipient handles now. Any other one is delivered again when its job ends.
    pub(super) fn unless_queued(&mut self, mail: Packet) -> Option<Packet> {
        if let Packet::Queued { mail, .. } = mail {
            return Some(*mail);
        }
        let Some(daemon) = self.recipient(&mail) else { return Some(mail) };
        let Some(worker) = self.workers.get_mut(&daemon) else { return Some(mail) };
        let done_us = match &mail {
            Packet::ReadDirectory { .. } => worker.current_job_end_us(self.now_us),
            Packet::Listing { link, listing } => {
                let collector = self.daemons.get(&daemon).zip(self.links.get(link));
                let duration_us = collector
                    .map(|(collector, link)| collector.time_for_listing(&link.producer, listing, worker.costs));
                let end_us = worker.accept(duration_us.unwrap_or(0), self.now_us);
                let saturated_us = collector.and_then(|(collector, link)| {
                    collector.saturated_interval_us(&link.producer, duration_us?, worker.costs)
                });
                if let Some(interval_us) = saturated_us {
                    // The producer's next response begins by then.
                    worker.starved_until_us = end_us + interval_us;
                }
                end_us
            }
            Packet::SetDeleted { .. } | Packet::Broken { .. } => worker.accept(0, self.now_us),
            _ => self.now_us,
        };
        if done_us == self.now_us {
            return Some(mail);
        }
        let mail = match mail {
            Packet::Listing { link, listing } => {
                Packet::Received { daemon: daemon.clone(), producer: self.links.get(&link)?.producer.clone(), listing }
            }
            other => other,
        };
        self.post_at(done_us, Packet::Queued { daemon, mail: Box::new(mail) });
        None
    }

    pub(super) fn spend_on_deletion(&mut self, name: &str) {
        if let Some(worker) = self.workers.get_mut(name) {
            worker.accept(worker.costs.deletion_us, self.now_us);
        }
    }

    pub(super) fn tick_daemon(&mut self, name: &str) {
        let Some(daemon) = self.daemons.get_mut(name) else { return };
        match self.workers.get_mut(name) {
            Some(worker) => worker.total_us += daemon.tick_with_costs(self.now_us, worker.costs),
            None => daemon.tick(self.now_us),
        }
    }

    pub(super) fn spend_on_reply(&mut self, name: &str, reply: &Reply) {
        if let Some(worker) = self.workers.get_mut(name) {
            let sets = reply.text.as_ref().map_or(0, |text| text.matches("\"inst_name\"").count()) as u64;
            worker.accept(sets * worker.costs.listing_us, self.now_us);
        }
    }

    /// Discards the work of a daemon whose process has ended.
    pub(super) fn abandon_work(&mut self, name: &str) {
        if let Some(worker) = self.workers.get_mut(name) {
            worker.job_ends_us.clear();
            worker.last_end_us = 0;
            worker.starved_until_us = 0;
            self.mail.retain(|_, mail| !matches!(mail, Packet::Queued { daemon, .. } if daemon == name));
        }
    }
}
