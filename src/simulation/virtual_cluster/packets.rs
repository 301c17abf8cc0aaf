//! Delivers the messages between daemons, and opens and closes their connections.

use std::net::Ipv4Addr;

use super::VirtualCluster;
use super::links::Link;
use super::silence::End;
use crate::simulation::daemon::{Daemon, Listing, errno};

const LATENCY_US: u64 = 300;

#[derive(Debug)]
pub(super) enum Packet {
    /// A connection attempt arrives.
    Connect {
        caller: String,
        producer: String,
        host: String,
        advertise: bool,
        /// The number of retries so far.
        retries: u32,
    },
    Connected {
        link: u64,
    },
    Refused {
        caller: String,
        producer: String,
    },
    ReadDirectory {
        link: u64,
        ticket: u64,
    },
    Listing {
        link: u64,
        listing: Listing,
    },
    SetDeleted {
        link: u64,
        instance: String,
        /// The deletion was caused by a `term` from maestro.
        by_term: bool,
    },
    /// A daemon detects that the other end has closed the connection.
    Broken {
        daemon: String,
        producer: String,
    },
    /// A response that has reached its collector, which handles it even if the connection has closed since.
    Received {
        daemon: String,
        producer: String,
        listing: Listing,
    },
    /// A message has waited for the work of its recipient.
    Queued {
        daemon: String,
        mail: Box<Packet>,
    },
    Retry {
        link: u64,
        end: End,
    },
    KeepAlive {
        link: u64,
        end: End,
    },
}

impl VirtualCluster {
    pub(super) fn post(&mut self, mail: Packet) {
        self.post_at(self.now_us + LATENCY_US, mail);
    }

    pub(super) fn post_at(&mut self, at_us: u64, mail: Packet) {
        self.mail.insert((at_us, self.next_mail), mail);
        self.next_mail += 1;
    }

    pub(super) fn deliver(&mut self, mail: Packet) {
        let Some(mail) = self.transmit(mail) else { return };
        if let Some(waiting) = self.recipient(&mail).and_then(|name| self.hung.get_mut(&name)) {
            waiting.push(mail);
            return;
        }
        let Some(mail) = self.unless_queued(mail) else { return };
        match mail {
            Packet::Queued { mail, .. } => self.deliver(*mail),
            Packet::Connect { caller, producer, host, advertise, .. } => {
                self.connect(caller, producer, host, advertise);
            }
            Packet::Retry { link, end } => self.retry(link, end),
            Packet::KeepAlive { link, end } => self.keep_alive(link, end),
            Packet::Connected { link } => {
                let Some(link) = self.links.get(&link) else { return };
                let (daemon, producer) = match &link.advertiser {
                    Some(advertiser) => (link.source.clone(), advertiser.clone()),
                    None => (link.collector.clone(), link.producer.clone()),
                };
                self.with_daemon(&daemon, |daemon, _| daemon.connected(&producer));
            }
            Packet::Refused { caller, producer } | Packet::Broken { daemon: caller, producer } => {
                self.with_daemon(&caller, |daemon, _| daemon.disconnected(&producer));
            }
            Packet::ReadDirectory { link, ticket } => {
                let Some(source) = self.links.get(&link).and_then(|link| self.daemons.get(&link.source)) else {
                    return;
                };
                let sets = source.directory_sets(self.now_us);
                self.post(Packet::Listing { link, listing: Listing::Whole { ticket, sets } });
            }
            Packet::Listing { link, listing } => {
                let Some(Link { collector, producer, .. }) = self.links.get(&link).cloned() else { return };
                self.with_daemon(&collector, |daemon, now_us| daemon.listing(&producer, listing, now_us));
            }
            Packet::Received { daemon, producer, listing } => {
                self.with_daemon(&daemon, |daemon, now_us| daemon.listing(&producer, listing, now_us));
            }
            Packet::SetDeleted { link, instance, by_term } => {
                let Some(Link { collector, producer, .. }) = self.links.get(&link).cloned() else { return };
                if by_term && self.has_store_in_progress(&collector, &producer, &instance) {
                    // The real loss is rare and silent. An exit makes each occasion for it fail a test.
                    self.ended
                        .push((collector.clone(), "a plugin was unloaded while its set was fetched to be stored"));
                    return self.kill(&collector);
                }
                self.with_daemon(&collector, |daemon, _| daemon.set_deleted(&producer, &instance));
            }
        }
    }

    pub(super) fn connect(&mut self, caller: String, producer: String, host: String, advertise: bool) {
        let link = if advertise {
            let host_name = self.host_names.get(&caller).unwrap_or(&caller);
            // LDMS 4.4 and later versions do not understand each other's advertisements.
            let is_understood = self.version_of(&caller).numbering() == self.version_of(&host).numbering();
            let aggregator = self.daemons.get_mut(&host).filter(|_| is_understood);
            let taken_for = match aggregator.map(|daemon| daemon.advertised(host_name, 1, Ipv4Addr::LOCALHOST)) {
                Some(Ok(name)) => Some(name),
                // The connection stays open, but belongs to no producer.
                Some(Err(errno::EBUSY)) => Some(String::new()),
                _ => None,
            };
            taken_for.map(|name| Link {
                collector: host.clone(),
                producer: name,
                source: caller.clone(),
                advertiser: Some(producer.clone()),
                with_streams: self.daemons.get(&caller).is_some_and(Daemon::serves_streams),
                with_messages: false,
                forgotten_by: None,
            })
        } else {
            self.daemons.get(&host).map(|source| Link {
                collector: caller.clone(),
                producer: producer.clone(),
                source: host.clone(),
                advertiser: None,
                with_streams: source.serves_streams(),
                with_messages: false,
                forgotten_by: None,
            })
        };
        let Some(mut link) = link else { return self.post(Packet::Refused { caller, producer }) };
        let serves_messages = |end: &str| self.daemons.get(end).is_some_and(Daemon::serves_messages);
        link.with_messages = serves_messages(&link.collector) && serves_messages(&link.source);
        let streams = self.daemons.get(&link.collector).map_or(0, Daemon::subscribed_stream_count);
        if let Some(source) = self.daemons.get_mut(&link.source) {
            source.record_subscriptions(streams);
        }
        let id = self.next_link;
        self.next_link += 1;
        for end in link.ends() {
            self.links_by_producer.entry(end).or_default().insert(id);
        }
        self.links_by_source.entry(link.source.clone()).or_default().insert(id);
        self.links.insert(id, link);
        self.post(Packet::Connected { link: id });
        if advertise {
            self.run_actions(&host);
        }
    }

    /// Closes a connection at the daemon `by`. The other end is notified if it is reachable.
    pub(super) fn break_link(&mut self, id: u64, by: &str) {
        let Some(link) = self.links.get(&id) else { return };
        let end = link.end_at_daemon(by);
        if link.forgotten_by.is_some() || !self.is_open(id) {
            return self.close_end(id, end);
        }
        self.notify_closed(id, end.other());
        self.remove_link(id);
    }

    /// Notifies one end that the connection is closed. The source (the daemon that is collected from) is affected only
    /// if it advertised itself over the connection.
    pub(super) fn notify_closed(&mut self, id: u64, end: End) {
        let Some(link) = self.links.get(&id).cloned() else { return };
        match (end, link.advertiser) {
            (End::Collector, _) => self.post(Packet::Broken { daemon: link.collector, producer: link.producer }),
            (End::Source, Some(producer)) => self.post(Packet::Broken { daemon: link.source, producer }),
            (End::Source, None) => {}
        }
    }

    /// Returns the daemon that a message is for, or `None` for a TCP timer or if the connection is gone.
    pub(super) fn recipient(&self, mail: &Packet) -> Option<String> {
        let link = |id: &u64| self.links.get(id);
        match mail {
            Packet::Retry { .. } | Packet::KeepAlive { .. } => None,
            Packet::Connect { host, .. } => Some(host.clone()),
            Packet::Refused { caller: daemon, .. }
            | Packet::Broken { daemon, .. }
            | Packet::Received { daemon, .. }
            | Packet::Queued { daemon, .. } => Some(daemon.clone()),
            Packet::ReadDirectory { link: id, .. } => link(id).map(|link| link.source.clone()),
            Packet::Listing { link: id, .. } | Packet::SetDeleted { link: id, .. } => {
                link(id).map(|link| link.collector.clone())
            }
            Packet::Connected { link: id } => link(id).map(|link| match link.advertiser {
                Some(_) => link.source.clone(),
                None => link.collector.clone(),
            }),
        }
    }

    /// Cancels the pending connection attempts for which `is_over(caller, producer)` is true.
    pub(super) fn cancel_connects(&mut self, is_over: impl Fn(&str, &str) -> bool) {
        let is_kept = |mail: &Packet| match mail {
            Packet::Connect { caller, producer, .. } => !is_over(caller, producer),
            _ => true,
        };
        self.mail.retain(|_, mail| is_kept(mail));
        self.hung.values_mut().for_each(|waiting| waiting.retain(is_kept));
    }
}
