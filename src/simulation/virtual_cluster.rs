//! Many simulated daemons on a virtual clock: hours of a cluster in a moment, the same each time.
//!
//! - `links`: the connections between the daemons, and what is subscribed to over them.
//! - `mail`: what is under way between them.
//! - `silence`: hosts that lose their network or their power, and what becomes of their connections.

mod links;
mod mail;
mod silence;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};

use super::daemon::{Action, Conditions, Daemon, Imitation, Listing, MetricSet, Reply, directory_text, read_directory};
use crate::ldmsd::{Attribute, Command, Verb};
use links::Link;
use mail::Mail;
use silence::Silence;

/// What a daemon answers that cannot listen on an address.
const LISTEN_FAILED: i32 = 8;

/// How long a fetch may be outstanding where a connection carries several sets ([`crate::ldmsd::operations::deadly`]).
const FETCH_US: u64 = 45_000;
/// A storing daemon of the development line that has hung bears no haste for so long after it goes on.
const WAKING_US: u64 = 50_000;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Sample {
    pub collector: String,
    /// Under which name of a producer.
    pub producer: String,
    pub instance: String,
    pub sampled_us: u64,
    pub collected_us: u64,
}

/// A cluster. A daemon of name `a` is reached at host `a`, any port.
#[derive(Debug)]
pub struct VirtualCluster {
    /// The time on the clock, in microseconds since 1970.
    pub now_us: u64,
    imitation: Imitation,
    daemons: BTreeMap<String, Daemon>,
    /// The daemons that have something to do by themselves, by when that is. Samplers have not: how often a set was sampled
    /// is known when somebody asks.
    busy: BTreeSet<(u64, String)>,
    busy_at_us: BTreeMap<String, u64>,
    /// Under which conditions a daemon runs, if they are not the usual ones.
    conditions: BTreeMap<String, Conditions>,
    links: BTreeMap<u64, Link>,
    /// The connections of each daemon, by the producer or advertiser that it has them for.
    links_at: BTreeMap<(String, String), BTreeSet<u64>>,
    /// The connections over which each daemon is collected from.
    links_up: BTreeMap<String, BTreeSet<u64>>,
    next_link: u64,
    /// What is under way, by the time of its arrival.
    mail: BTreeMap<(u64, u64), Mail>,
    next_mail: u64,
    /// Daemons that neither answer nor end, with what waits for them.
    hung: BTreeMap<String, Vec<Mail>>,
    /// When each daemon that hung went on.
    woken_us: BTreeMap<String, u64>,
    silence: Silence,
    /// How often the name of a host has got another address.
    moves: BTreeMap<String, u32>,
    /// The same when a producer was added, by its collector and its name: there its host is looked up, once.
    looked_up: BTreeMap<(String, String), u32>,
    /// Hosts whose previous address the daemons' resolvers still have in their caches.
    pub cached_hosts: BTreeSet<String>,
    /// The name servers do not respond: a daemon that looks up a host hangs.
    pub name_servers_down: bool,
    /// Hosts of which the first address is one where nobody listens.
    pub deaf: BTreeSet<String>,
    /// The message tags that a collector has subscribed to for a producer, and not forgotten.
    tags: BTreeMap<(String, String), BTreeSet<String>>,
    /// Ports on which somebody else listens already.
    pub taken_ports: BTreeSet<u16>,
    /// All samples that were collected, in the order of their arrival.
    pub samples: Vec<Sample>,
    /// When each collector last fetched a set, by producer and instance.
    fetched_us: BTreeMap<(String, String, String), u64>,
    /// Daemons that have ended by themselves, with the reason.
    pub ended: Vec<(String, &'static str)>,
}

impl VirtualCluster {
    /// Daemons of these names, all up and without configuration.
    pub fn new(imitation: Imitation, names: &[&str], now_us: u64) -> VirtualCluster {
        VirtualCluster {
            now_us,
            imitation,
            conditions: BTreeMap::new(),
            daemons: names.iter().map(|name| ((*name).to_owned(), Daemon::new(imitation))).collect(),
            busy: BTreeSet::new(),
            busy_at_us: BTreeMap::new(),
            links: BTreeMap::new(),
            links_at: BTreeMap::new(),
            links_up: BTreeMap::new(),
            next_link: 0,
            mail: BTreeMap::new(),
            next_mail: 0,
            hung: BTreeMap::new(),
            woken_us: BTreeMap::new(),
            silence: Silence::default(),
            moves: BTreeMap::new(),
            cached_hosts: BTreeSet::new(),
            name_servers_down: false,
            deaf: BTreeSet::new(),
            looked_up: BTreeMap::new(),
            tags: BTreeMap::new(),
            taken_ports: BTreeSet::new(),
            samples: Vec::new(),
            fetched_us: BTreeMap::new(),
            ended: Vec::new(),
        }
    }

    /// A daemon that is up.
    pub fn daemon(&self, name: &str) -> Option<&Daemon> {
        self.daemons.get(name)
    }

    /// Sends a command of maestro's to a daemon; `None` from one that is down.
    pub fn request(&mut self, name: &str, command: &Command) -> Option<Reply> {
        self.request_by(name, command, true)
    }

    /// Sends a command of somebody who takes no care of what it may kill.
    pub fn request_by_another(&mut self, name: &str, command: &Command) -> Option<Reply> {
        self.request_by(name, command, false)
    }

    fn request_by(&mut self, name: &str, command: &Command, by_command: bool) -> Option<Reply> {
        let attributes: Vec<_> = command.attributes.iter().map(|(key, value)| (*key, value.as_str())).collect();
        let daemon = self.daemons.get_mut(name)?;
        let mut reply = daemon.request(command.verb, &attributes, self.now_us);
        let port = command.get(Attribute::Port).and_then(|port| port.parse().ok());
        if command.verb == Verb::Listen && reply.code == 0 && port.is_some_and(|port| self.taken_ports.contains(&port))
        {
            daemon.listen_failed();
            reply = Reply::error(LISTEN_FAILED, "Failed to listen");
        }
        if reply.code == 0 {
            self.note_tags(name, command);
            self.note_look_up(name, command);
        }
        self.act_because(name, by_command);
        Some(reply)
    }

    /// The address that a host has now.
    pub fn address(&self, name: &str) -> IpAddr {
        Ipv4Addr::from_bits(self.moves.get(name).copied().unwrap_or_default()).into()
    }

    /// The name of a host has another address from now on.
    pub fn readdress(&mut self, name: &str) {
        *self.moves.entry(name.to_owned()).or_default() += 1;
    }

    fn note_look_up(&mut self, name: &str, command: &Command) {
        let (Verb::PrdcrAdd, Some(producer)) = (command.verb, command.get(Attribute::Name)) else { return };
        let key = (name.to_owned(), producer.to_owned());
        match command.get(Attribute::Host).filter(|_| command.get(Attribute::CacheIp) != Some("false")) {
            Some(host) => {
                let moves = self.moves.get(host).copied().unwrap_or_default();
                self.looked_up.insert(key, moves.saturating_sub(self.cached_hosts.contains(host).into()));
            }
            None => drop(self.looked_up.remove(&key)),
        }
        if self.name_servers_down {
            self.hang(name);
        }
    }

    /// Returns whether a producer cannot connect: its address is outdated, nobody listens there, or munged is missing.
    pub fn calls_in_vain(&self, name: &str, producer: &str, host: &str) -> bool {
        let looked_up = self.looked_up.get(&(name.to_owned(), producer.to_owned()));
        self.deaf.contains(host)
            || self.conditions.get(name).is_some_and(|conditions| conditions.lacks_munged)
            || looked_up.is_some_and(|moves| *moves != self.moves.get(host).copied().unwrap_or_default())
    }

    /// Ends all that a daemon did for its producers.
    fn forget(&mut self, name: &str) {
        self.looked_up.retain(|(collector, _), _| collector != name);
        self.tags.retain(|(collector, _), _| collector != name);
        self.drop_calls(|caller, _| caller == name);
    }

    pub fn kill(&mut self, name: &str) {
        self.daemons.remove(name);
        self.review(name);
        self.forget(name);
        for mail in self.hung.remove(name).unwrap_or_default() {
            if let Mail::Connect { caller, producer, .. } = mail {
                self.post(Mail::Refused { caller, producer });
            }
        }
        for id in self.links_of(name) {
            self.break_link(id, name);
        }
    }

    /// Starts a daemon that is down, without configuration.
    pub fn start(&mut self, name: &str) {
        self.daemons.insert(name.to_owned(), Daemon::under(self.imitation, self.conditions(name)));
        self.review(name);
    }

    /// The conditions under which a daemon runs, or will.
    pub fn conditions(&self, name: &str) -> Conditions {
        self.conditions.get(name).cloned().unwrap_or_default()
    }

    /// Puts a daemon under other conditions, in which it stays when it is started again.
    pub fn set_conditions(&mut self, name: &str, conditions: Conditions) {
        if let Some(daemon) = self.daemons.get_mut(name) {
            daemon.set_conditions(conditions.clone(), self.now_us);
        }
        self.conditions.insert(name.to_owned(), conditions);
    }

    /// Has a daemon refuse a metric set, if it has to look it up again, until it restarts.
    pub fn keep_name(&mut self, name: &str, instance: &str) {
        if let Some(daemon) = self.daemons.get_mut(name) {
            daemon.keep_name(instance);
        }
    }

    /// Holds a daemon as SIGSTOP does: its connections stay, and nothing happens on them.
    pub fn hang(&mut self, name: &str) {
        if self.daemons.contains_key(name) {
            self.hung.entry(name.to_owned()).or_default();
        }
    }

    pub fn is_hung(&self, name: &str) -> bool {
        self.hung.contains_key(name)
    }

    /// Lets a held daemon go on, first with what has arrived meanwhile.
    pub fn resume(&mut self, name: &str) {
        let Some(waiting) = self.hung.remove(name) else { return };
        for mail in waiting {
            self.deliver(mail);
        }
        self.woken_us.insert(name.to_owned(), self.now_us);
    }

    pub fn next_event_us(&self) -> Option<u64> {
        let by_mail = self.mail.keys().next().map(|(at_us, _)| *at_us);
        by_mail.into_iter().chain(self.next_tick_us()).min()
    }

    fn next_tick_us(&self) -> Option<u64> {
        self.busy.iter().find(|(_, name)| !self.hung.contains_key(name)).map(|(at_us, _)| *at_us)
    }

    /// A daemon may have something to do now, or nothing any more.
    fn review(&mut self, name: &str) {
        let next_us = self.daemons.get(name).and_then(Daemon::next_event_us);
        if self.busy_at_us.get(name).copied() == next_us {
            return;
        }
        if let Some(before_us) = self.busy_at_us.remove(name) {
            self.busy.remove(&(before_us, name.to_owned()));
        }
        if let Some(next_us) = next_us {
            self.busy_at_us.insert(name.to_owned(), next_us);
            self.busy.insert((next_us, name.to_owned()));
        }
    }

    pub fn run_for(&mut self, us: u64) {
        let end_us = self.now_us + us;
        loop {
            let by_mail = self.mail.keys().next().map(|(at_us, _)| *at_us);
            let by_clock = self.next_tick_us();
            let Some(next_us) = by_mail.into_iter().chain(by_clock).min().filter(|next_us| *next_us <= end_us) else {
                break;
            };
            self.now_us = self.now_us.max(next_us);
            if by_mail == Some(next_us) {
                if let Some((_, mail)) = self.mail.pop_first() {
                    self.deliver(mail);
                }
            } else {
                self.tick();
            }
        }
        self.now_us = end_us;
    }

    fn tick(&mut self) {
        let due = self.busy.iter().take_while(|(at_us, _)| *at_us <= self.now_us).map(|(_, name)| name);
        let mut due: Vec<String> = due.filter(|name| !self.hung.contains_key(*name)).cloned().collect();
        due.sort_unstable();
        for name in due {
            if let Some(daemon) = self.daemons.get_mut(&name) {
                daemon.tick(self.now_us);
            }
            self.act(&name);
        }
    }

    fn tell(&mut self, name: &str, what: impl FnOnce(&mut Daemon, u64)) {
        if let Some(daemon) = self.daemons.get_mut(name) {
            what(daemon, self.now_us);
            self.act(name);
        }
    }

    /// The development line dies of a set that goes then: what is queued to be stored points to it.
    fn is_storing_what_it_fetches(&self, collector: &str, producer: &str, instance: &str) -> bool {
        let key = (collector.to_owned(), producer.to_owned(), instance.to_owned());
        let is_fetched = self.fetched_us.get(&key).is_some_and(|fetched_us| self.now_us < fetched_us + FETCH_US);
        self.imitation == Imitation::Main
            && self.daemons.get(collector).is_some_and(Daemon::stores)
            && (is_fetched || self.has_just_woken(collector))
    }

    fn has_just_woken(&self, name: &str) -> bool {
        self.woken_us.get(name).is_some_and(|woken_us| self.now_us < woken_us + WAKING_US)
    }

    fn act(&mut self, name: &str) {
        self.act_because(name, false);
    }

    fn act_because(&mut self, name: &str, by_command: bool) {
        self.review(name);
        let Some(actions) = self.daemons.get_mut(name).map(Daemon::take_actions) else { return };
        for action in actions {
            match action {
                Action::Connect { producer, host, .. } if self.calls_in_vain(name, &producer, &host) => {
                    self.post(Mail::Refused { caller: name.to_owned(), producer });
                }
                Action::Connect { producer, host, advertise, .. } => {
                    let has_address = advertise || self.looked_up.contains_key(&(name.to_owned(), producer.clone()));
                    if self.name_servers_down && !has_address {
                        self.hang(name);
                    }
                    self.post(Mail::Connect { caller: name.to_owned(), producer, host, advertise, calls: 0 });
                }
                Action::Disconnect { producer } => {
                    if by_command && self.imitation == Imitation::Main && self.has_just_woken(name) {
                        let stores = self.daemons.get(name).is_some_and(Daemon::stores);
                        if stores {
                            self.ended.push((name.to_owned(), "a producer was stopped as soon as it went on"));
                            return self.kill(name);
                        }
                    }
                    self.drop_calls(|caller, of| caller == name && of == producer);
                    if let Some(id) = self.link(name, &producer) {
                        self.break_link(id, name);
                    }
                }
                Action::ReadDirectory { producer, ticket } => {
                    if let Some(link) = self.link(name, &producer) {
                        self.post(Mail::ReadDirectory { link, ticket });
                    }
                }
                Action::Announce { set, .. } => {
                    for link in self.links_from(name) {
                        self.post(Mail::Listing { link, listing: Listing::News(read(std::slice::from_ref(&set))) });
                    }
                }
                Action::Withdraw { instance } => {
                    if self.miscounts(name, &instance) && by_command {
                        self.ended.push((name.to_owned(), "it hangs, since it has deleted too many sets"));
                        return self.kill(name);
                    }
                    for link in self.links_from(name) {
                        self.post(Mail::SetDeleted { link, instance: instance.clone(), by_command });
                    }
                }
                Action::Collected { producer, instance, sampled_us } => {
                    let (collector, collected_us) = (name.to_owned(), self.now_us);
                    self.fetched_us.insert((collector.clone(), producer.clone(), instance.clone()), collected_us);
                    self.samples.push(Sample { collector, producer, instance, sampled_us, collected_us });
                }
                Action::Exit { reason } => {
                    self.ended.push((name.to_owned(), reason));
                    self.kill(name);
                    return;
                }
                Action::Listen { .. } | Action::SamplingStarted { .. } | Action::SamplingStopped { .. } => {}
            }
        }
    }

    /// The distinct sample times of a set that some of the daemons collected, with how many of them did.
    pub fn times(&self, collectors: &[&str], instance: &str) -> BTreeMap<u64, usize> {
        let samples = self.samples.iter().filter(|sample| sample.instance == instance);
        let distinct: BTreeSet<(&str, u64)> = samples
            .filter(|sample| collectors.contains(&sample.collector.as_str()))
            .map(|sample| (sample.collector.as_str(), sample.sampled_us))
            .collect();
        let mut times = BTreeMap::new();
        for (_, sampled_us) in distinct {
            *times.entry(sampled_us).or_insert(0) += 1;
        }
        times
    }
}

fn read(elements: &[String]) -> Vec<MetricSet> {
    read_directory(directory_text(elements).as_bytes()).unwrap_or_else(|| panic!("a daemon announces {elements:?}"))
}
