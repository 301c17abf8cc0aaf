//! Simulates hosts that lose network or power without closing their connections. The TCP behavior was measured with
//! real daemons.

use std::collections::{BTreeMap, BTreeSet};

use super::{Packet, VirtualCluster};
use crate::simulation::daemon::Listing;

/// TCP's initial retransmission timeout, which doubles with each retry.
const FIRST_RETRY_US: u64 = 200_000;
const LONGEST_RETRY_US: u64 = 120_000_000;
/// TCP drops a connection after this long without an acknowledgment (measured: 933 to 959 s).
const RETRANSMISSION_LIMIT_US: u64 = 940_000_000;
/// The keepalive timeout of an idle connection. No keepalive probes are sent while data is unacknowledged.
const KEEPALIVE_US: u64 = 14_000_000;
/// The initial timeout of a connection attempt, which doubles with each retry. The attempt fails after 127 s.
const INITIAL_CONNECT_TIMEOUT_US: u64 = 1_000_000;
const CONNECT_ATTEMPTS: u32 = 7;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum End {
    Collector,
    /// The daemon that is collected from.
    Source,
}

impl End {
    pub(super) fn other(self) -> End {
        match self {
            End::Collector => End::Source,
            End::Source => End::Collector,
        }
    }
}

/// The unreachable hosts, and the messages that await retransmission.
#[derive(Debug, Default)]
pub(super) struct Outages {
    hosts: BTreeMap<String, Outage>,
    /// Since when the data network has been cut between two hosts. A pair can be listed in either order.
    data_cuts: BTreeMap<(String, String), u64>,
    /// The messages that an end of a connection has not acknowledged.
    backlogs: BTreeMap<(u64, End), Backlog>,
}

#[derive(Debug)]
struct Outage {
    since_us: u64,
    has_power: bool,
}

#[derive(Debug)]
struct Backlog {
    since_us: u64,
    wait_us: u64,
    mail: Vec<Packet>,
}

impl VirtualCluster {
    /// Disconnects a host from the network. Its daemon keeps running.
    pub fn cut_off(&mut self, name: &str) {
        if !self.is_silent(name) {
            self.begin_outage(name, true);
        }
    }

    /// Powers off a host, which becomes unreachable and loses all state.
    pub fn power_off(&mut self, name: &str) {
        self.begin_outage(name, false);
        self.daemons.remove(name);
        self.reschedule(name);
        self.forget(name);
        for id in self.links_of_daemon(name) {
            self.close_end(id, self.links[&id].end_at_daemon(name));
        }
        for mail in self.hung.remove(name).unwrap_or_default() {
            // The kernel had already accepted the connection, so the caller waits for the keepalive timeout.
            if let Packet::Connect { caller, producer, .. } = mail {
                self.post_at(self.now_us + KEEPALIVE_US, Packet::Refused { caller, producer });
            }
        }
    }

    /// Reconnects a host to the network. Each connection resumes at its next TCP retransmission.
    pub fn rejoin(&mut self, name: &str) {
        if !self.is_powered_off(name) {
            self.outages.hosts.remove(name);
        }
    }

    /// Powers on a host that was powered off, and starts an unconfigured daemon.
    pub fn power_on(&mut self, name: &str) {
        if self.is_powered_off(name) {
            self.outages.hosts.remove(name);
            self.start(name);
        }
    }

    /// Returns whether a host has lost network or power.
    pub fn is_silent(&self, name: &str) -> bool {
        self.outages.hosts.contains_key(name)
    }

    pub fn is_powered_off(&self, name: &str) -> bool {
        self.outages.hosts.get(name).is_some_and(|outage| !outage.has_power)
    }

    fn begin_outage(&mut self, name: &str, has_power: bool) {
        self.outages.hosts.insert(name.to_owned(), Outage { since_us: self.now_us, has_power });
        self.start_keepalive_timers(name);
    }

    fn start_keepalive_timers(&mut self, name: &str) {
        for link in self.links_of_daemon(name) {
            for end in [End::Collector, End::Source] {
                self.post_at(self.now_us + KEEPALIVE_US, Packet::KeepAlive { link, end });
            }
        }
    }

    /// Sets the pairs of hosts whose daemons cannot reach each other. Requests from maestro still arrive.
    pub fn set_data_cuts(&mut self, pairs: &BTreeSet<(String, String)>) {
        self.outages.data_cuts.retain(|pair, _| pairs.contains(pair));
        let mut newly_cut = BTreeSet::new();
        for pair in pairs {
            if !self.outages.data_cuts.contains_key(pair) {
                self.outages.data_cuts.insert(pair.clone(), self.now_us);
                newly_cut.insert(&pair.0);
            }
        }
        newly_cut.into_iter().for_each(|host| self.start_keepalive_timers(host));
    }

    /// Returns whether the daemons of two hosts can exchange packets.
    pub fn has_data_path(&self, one: &str, other: &str) -> bool {
        self.separated_since_us(one, other).is_none()
    }

    fn separated_since_us(&self, one: &str, other: &str) -> Option<u64> {
        let outages = [one, other].into_iter().filter_map(|host| self.outages.hosts.get(host));
        let is_between = |(from, to): &(String, String)| (from == one && to == other) || (from == other && to == one);
        let cuts = self.outages.data_cuts.iter().filter(|(pair, _)| is_between(pair));
        outages.map(|outage| outage.since_us).chain(cuts.map(|(_, since_us)| *since_us)).min()
    }

    /// Returns whether both ends of a connection are reachable.
    pub(super) fn is_open(&self, id: u64) -> bool {
        self.links.get(&id).is_some_and(|link| self.has_data_path(&link.collector, &link.source))
    }

    fn can_carry(&self, id: u64, mail: &Packet) -> bool {
        let is_large = matches!(mail, Packet::Listing { listing: Listing::Whole { sets, .. }, .. } if !sets.is_empty());
        let source = self.links.get(&id).and_then(|link| self.conditions.get(&link.source));
        self.is_open(id) && !(is_large && source.is_some_and(|source| source.loses_large_responses))
    }

    /// Returns the message to deliver now, or `None` if it awaits retransmission or its recipient has dropped the
    /// connection.
    pub(super) fn transmit(&mut self, mail: Packet) -> Option<Packet> {
        if let Packet::Connect { caller, host, .. } = &mail {
            let arrives = self.has_data_path(caller, host);
            return if arrives { Some(mail) } else { self.retry_connect(mail) };
        }
        let Some((id, end)) = self.destination(&mail) else { return Some(mail) };
        if let Some(backlog) = self.outages.backlogs.get_mut(&(id, end)) {
            backlog.mail.push(mail);
            return None;
        }
        if !self.can_carry(id, &mail) {
            let backlog = Backlog { since_us: self.now_us, wait_us: FIRST_RETRY_US, mail: vec![mail] };
            self.outages.backlogs.insert((id, end), backlog);
            self.post_at(self.now_us + FIRST_RETRY_US, Packet::Retry { link: id, end });
            return None;
        }
        if self.links[&id].forgotten_by == Some(end) {
            self.reset(id, end.other());
            return None;
        }
        Some(mail)
    }

    /// Returns the connection that carries a message, and the receiving end.
    fn destination(&self, mail: &Packet) -> Option<(u64, End)> {
        let (id, end) = match mail {
            Packet::ReadDirectory { link, .. } => (*link, End::Source),
            Packet::Listing { link, .. } | Packet::SetDeleted { link, .. } => (*link, End::Collector),
            Packet::Connected { link } => {
                let is_advertised = self.links.get(link).is_some_and(|link| link.advertiser.is_some());
                (*link, if is_advertised { End::Source } else { End::Collector })
            }
            _ => return None,
        };
        self.links.contains_key(&id).then_some((id, end))
    }

    fn retry_connect(&mut self, mail: Packet) -> Option<Packet> {
        let Packet::Connect { caller, producer, host, advertise, retries } = mail else { return Some(mail) };
        if retries == CONNECT_ATTEMPTS {
            return Some(Packet::Refused { caller, producer });
        }
        let at_us = self.now_us + (INITIAL_CONNECT_TIMEOUT_US << retries);
        self.post_at(at_us, Packet::Connect { caller, producer, host, advertise, retries: retries + 1 });
        None
    }

    /// Retransmits the messages that one end of a connection has not acknowledged.
    pub(super) fn retry(&mut self, id: u64, end: End) {
        let now_us = self.now_us;
        let Some(mut backlog) = self.outages.backlogs.remove(&(id, end)) else { return };
        if backlog.mail.iter().all(|mail| self.can_carry(id, mail)) {
            backlog.mail.into_iter().for_each(|mail| self.deliver(mail));
        } else if now_us >= backlog.since_us + RETRANSMISSION_LIMIT_US {
            self.time_out(id, end.other());
        } else if self.links.contains_key(&id) {
            backlog.wait_us = (backlog.wait_us * 2).min(LONGEST_RETRY_US);
            self.post_at(now_us + backlog.wait_us, Packet::Retry { link: id, end });
            self.outages.backlogs.insert((id, end), backlog);
        }
    }

    /// Handles the keepalive timer at one end of a connection, unless that end is waiting for an acknowledgment.
    pub(super) fn keep_alive(&mut self, id: u64, end: End) {
        let Some(link) = self.links.get(&id) else { return };
        if link.forgotten_by == Some(end) || self.outages.backlogs.contains_key(&(id, end.other())) {
            return;
        }
        let since_us = self.separated_since_us(&link.collector, &link.source);
        if since_us.is_some_and(|since_us| since_us + KEEPALIVE_US <= self.now_us) {
            self.time_out(id, end);
        } else if self.is_open(id) && link.forgotten_by.is_some() {
            self.reset(id, end);
        }
    }

    /// Times out a connection at one end, without notifying the other.
    fn time_out(&mut self, id: u64, end: End) {
        self.notify_closed(id, end);
        self.close_end(id, end);
    }

    /// Resets a connection at `end`, because the other end has dropped it.
    fn reset(&mut self, id: u64, end: End) {
        self.notify_closed(id, end);
        self.remove_link(id);
    }

    /// Closes one end of a connection, without notifying the other.
    pub(super) fn close_end(&mut self, id: u64, end: End) {
        match self.links.get_mut(&id) {
            Some(link) if link.forgotten_by.is_none() => link.forgotten_by = Some(end),
            Some(link) if link.forgotten_by != Some(end) => self.remove_link(id),
            _ => {}
        }
    }

    pub(super) fn remove_link(&mut self, id: u64) {
        let Some(link) = self.links.remove(&id) else { return };
        if let Some(links) = self.links_by_source.get_mut(&link.source) {
            links.remove(&id);
        }
        for end in link.ends() {
            if let Some(links) = self.links_by_producer.get_mut(&end) {
                links.remove(&id);
                if links.is_empty() {
                    self.links_by_producer.remove(&end);
                }
            }
        }
        for end in [End::Collector, End::Source] {
            self.outages.backlogs.remove(&(id, end));
        }
    }
}
