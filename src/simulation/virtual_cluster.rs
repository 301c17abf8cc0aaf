//! Runs simulated daemons deterministically on a virtual clock, so that hours of cluster time pass quickly.
//!
//! - `links`: the connections between the daemons, and their subscriptions.
//! - `packets`: the messages in transit between the daemons.
//! - `silence`: hosts that lose network or power, and the effect on their connections.
//! - `work`: the time that daemons need for their metric sets.

mod links;
mod packets;
mod silence;
mod work;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};

use super::daemon::{
    Action, AuthPlugin, Conditions, Daemon, JobEvent, LdmsVersion, Listing, MetricSet, Reply, StoredRow,
    directory_text, read_directory,
};
use crate::ldmsd::{Attribute, Command, Verb};
use links::Link;
use packets::Packet;
use silence::Outages;
use work::Worker;

/// How long a fetch can be outstanding on a connection that carries several sets
/// ([`crate::ldmsd::operations::deadly`]).
const FETCH_DURATION_US: u64 = 45_000;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Sample {
    pub collector: String,
    /// The collector's name for the producer.
    pub producer: String,
    pub instance: String,
    pub sampled_us: u64,
    pub collected_us: u64,
}

/// A cluster on a virtual clock. A daemon named `a` is reachable at host `a` on any port.
#[derive(Debug)]
pub struct VirtualCluster {
    /// The virtual time, in microseconds since 1970.
    pub now_us: u64,
    imitation: LdmsVersion,
    daemons: BTreeMap<String, Daemon>,
    /// The daemons with a pending timer, ordered by its time. Samplers need none, because their samples are computed on
    /// demand.
    timers: BTreeSet<(u64, String)>,
    busy_at_us: BTreeMap<String, u64>,
    /// The options and injected faults, by daemon. Daemons without an entry use the default.
    conditions: BTreeMap<String, Conditions>,
    /// Daemons without an entry work in no time.
    workers: BTreeMap<String, Worker>,
    links: BTreeMap<u64, Link>,
    /// The connection IDs, by daemon and by the name of its producer or advertiser.
    links_by_producer: BTreeMap<(String, String), BTreeSet<u64>>,
    /// The IDs of the connections over which each daemon is collected from.
    links_by_source: BTreeMap<String, BTreeSet<u64>>,
    next_link: u64,
    /// The messages in transit, by arrival time.
    mail: BTreeMap<(u64, u64), Packet>,
    next_mail: u64,
    /// The hung daemons, with the messages queued for them.
    hung: BTreeMap<String, Vec<Packet>>,
    outages: Outages,
    /// How often the address of each host has changed.
    address_changes: BTreeMap<String, u32>,
    /// The host's value in `address_changes` when a producer was added, by collector and producer. ldmsd resolves the
    /// host name only at that time.
    resolved_hosts: BTreeMap<(String, String), u32>,
    /// The name under which a host advertises its daemon, if that is not the name at which the host is reached.
    pub host_names: BTreeMap<String, String>,
    /// The daemons that run another LDMS version than the rest. Set it while the daemon is down.
    pub versions: BTreeMap<String, LdmsVersion>,
    /// Hosts whose previous address the daemons' resolvers still have in their caches.
    pub cached_hosts: BTreeSet<String>,
    /// The name servers do not respond: a daemon that looks up a host hangs.
    pub name_servers_down: bool,
    /// Hosts that refuse producers' connections, because nothing listens on the first address that they resolve to.
    pub deaf: BTreeSet<String>,
    /// The message tags that remain subscribed, by collector and producer.
    tags: BTreeMap<(String, String), BTreeSet<String>>,
    /// The authentication plugin with which each daemon is started (`ldmsd -a`). Only connections to these daemons are
    /// checked for a matching plugin.
    pub default_auth: BTreeMap<String, &'static str>,
    /// The authentication plugin of each listener that names a domain, by daemon and port.
    listener_auth: BTreeMap<(String, u16), String>,
    /// Ports that another process already uses.
    pub taken_ports: BTreeSet<u16>,
    /// All samples that were collected, in the order of their arrival.
    pub samples: Vec<Sample>,
    /// All rows that any daemon has stored, in order.
    pub rows: Vec<StoredRow>,
    /// When a metric set was last fetched, by collector, producer and set instance name.
    fetched_us: BTreeMap<(String, String, String), u64>,
    /// Daemons that exited without being killed by the test, with the reason.
    pub ended: Vec<(String, &'static str)>,
}

impl VirtualCluster {
    /// Creates a cluster of the named daemons, all running and unconfigured.
    pub fn new(imitation: LdmsVersion, names: &[&str], now_us: u64) -> VirtualCluster {
        VirtualCluster {
            now_us,
            imitation,
            conditions: BTreeMap::new(),
            daemons: names.iter().map(|name| ((*name).to_owned(), Daemon::new(imitation))).collect(),
            timers: BTreeSet::new(),
            busy_at_us: BTreeMap::new(),
            workers: BTreeMap::new(),
            links: BTreeMap::new(),
            links_by_producer: BTreeMap::new(),
            links_by_source: BTreeMap::new(),
            next_link: 0,
            mail: BTreeMap::new(),
            next_mail: 0,
            hung: BTreeMap::new(),
            outages: Outages::default(),
            address_changes: BTreeMap::new(),
            host_names: BTreeMap::new(),
            versions: BTreeMap::new(),
            cached_hosts: BTreeSet::new(),
            name_servers_down: false,
            deaf: BTreeSet::new(),
            resolved_hosts: BTreeMap::new(),
            tags: BTreeMap::new(),
            default_auth: BTreeMap::new(),
            listener_auth: BTreeMap::new(),
            taken_ports: BTreeSet::new(),
            samples: Vec::new(),
            rows: Vec::new(),
            fetched_us: BTreeMap::new(),
            ended: Vec::new(),
        }
    }

    /// Returns a daemon, or `None` if it is down.
    pub fn daemon(&self, name: &str) -> Option<&Daemon> {
        self.daemons.get(name)
    }

    /// Sends a command from maestro to a daemon. Returns `None` if the daemon is down.
    pub fn request(&mut self, name: &str, command: &Command) -> Option<Reply> {
        self.execute_request(name, command, true)
    }

    /// Sends a command from a client other than maestro. The checks for crashes that maestro must avoid do not apply.
    pub fn request_from_other_client(&mut self, name: &str, command: &Command) -> Option<Reply> {
        self.execute_request(name, command, false)
    }

    fn execute_request(&mut self, name: &str, command: &Command, is_from_maestro: bool) -> Option<Reply> {
        let attributes: Vec<_> = command.attributes.iter().map(|(key, value)| (*key, value.as_str())).collect();
        let daemon = self.daemons.get_mut(name)?;
        let mut reply = daemon.request(command.verb, &attributes, self.now_us);
        let port = command.get(Attribute::Port).and_then(|port| port.parse().ok());
        if command.verb == Verb::Listen && reply.code == 0 && port.is_some_and(|port| self.taken_ports.contains(&port))
        {
            reply = daemon.listen_failed(&attributes);
        }
        if reply.code == 0 {
            self.record_tags(name, command);
            self.record_host_lookup(name, command);
        }
        self.spend_on_reply(name, &reply);
        self.run_actions_with_cause(name, is_from_maestro && command.verb == Verb::Term);
        Some(reply)
    }

    /// Returns the current address of a host.
    pub fn address(&self, name: &str) -> IpAddr {
        Ipv4Addr::from_bits(self.address_changes.get(name).copied().unwrap_or_default()).into()
    }

    /// Gives a host a new address.
    pub fn readdress(&mut self, name: &str) {
        *self.address_changes.entry(name.to_owned()).or_default() += 1;
    }

    fn record_host_lookup(&mut self, name: &str, command: &Command) {
        let (Verb::PrdcrAdd, Some(producer)) = (command.verb, command.get(Attribute::Name)) else { return };
        let key = (name.to_owned(), producer.to_owned());
        match command.get(Attribute::Host) {
            Some(host) if command.get(Attribute::CacheIp) != Some("false") => {
                let address_changes = self.address_changes.get(host).copied().unwrap_or_default();
                self.resolved_hosts
                    .insert(key, address_changes.saturating_sub(self.cached_hosts.contains(host).into()));
            }
            _ => drop(self.resolved_hosts.remove(&key)),
        }
        if self.name_servers_down {
            self.hang(name);
        }
    }

    /// Returns whether a producer cannot connect: its address is outdated or has no listener, or munged is missing.
    pub fn is_connect_blocked(&self, name: &str, producer: &str, host: &str) -> bool {
        let resolved_hosts = self.resolved_hosts.get(&(name.to_owned(), producer.to_owned()));
        self.deaf.contains(host)
            || self.conditions.get(name).is_some_and(|conditions| conditions.lacks_munged)
            || resolved_hosts.is_some_and(|address_changes| {
                *address_changes != self.address_changes.get(host).copied().unwrap_or_default()
            })
    }

    /// Returns the authentication plugin that a daemon requires on a port.
    pub fn auth_of_listener(&self, name: &str, port: u16) -> &str {
        self.listener_auth.get(&(name.to_owned(), port)).map_or(self.default_auth_of(name), String::as_str)
    }

    fn default_auth_of(&self, name: &str) -> &str {
        self.default_auth.get(name).copied().unwrap_or("none")
    }

    fn rejects_auth(&self, host: &str, port: u16, caller: &str, auth: Option<&AuthPlugin>) -> bool {
        let offered = auth.map_or(self.default_auth_of(caller), |auth| &auth.plugin);
        self.default_auth.contains_key(host) && offered != self.auth_of_listener(host, port)
    }

    /// Discards a daemon's listeners, resolved addresses, subscriptions, connection attempts and work.
    fn forget(&mut self, name: &str) {
        self.abandon_work(name);
        self.listener_auth.retain(|(daemon, _), _| daemon != name);
        self.resolved_hosts.retain(|(collector, _), _| collector != name);
        self.tags.retain(|(collector, _), _| collector != name);
        self.cancel_connects(|caller, _| caller == name);
    }

    pub fn kill(&mut self, name: &str) {
        self.daemons.remove(name);
        self.reschedule(name);
        self.forget(name);
        for mail in self.hung.remove(name).unwrap_or_default() {
            if let Packet::Connect { caller, producer, .. } = mail {
                self.post(Packet::Refused { caller, producer });
            }
        }
        for id in self.links_of_daemon(name) {
            self.break_link(id, name);
        }
    }

    /// Starts a daemon that is down, without configuration.
    pub fn start(&mut self, name: &str) {
        self.daemons.insert(name.to_owned(), Daemon::under(self.version_of(name), self.conditions(name)));
        self.reschedule(name);
    }

    pub fn version_of(&self, name: &str) -> LdmsVersion {
        self.versions.get(name).copied().unwrap_or(self.imitation)
    }

    /// Returns the options and injected faults with which a daemon runs or will be started.
    pub fn conditions(&self, name: &str) -> Conditions {
        self.conditions.get(name).cloned().unwrap_or_default()
    }

    /// Sets a daemon's options and injected faults, which persist across restarts.
    pub fn set_conditions(&mut self, name: &str, conditions: Conditions) {
        if let Some(daemon) = self.daemons.get_mut(name) {
            daemon.set_conditions(conditions.clone(), self.now_us);
        }
        self.conditions.insert(name.to_owned(), conditions);
    }

    pub fn on_job_event(&mut self, name: &str, event: JobEvent) {
        if let Some(daemon) = self.daemons.get_mut(name) {
            daemon.on_job_event(event, self.now_us);
            self.run_actions_with_cause(name, false);
        }
    }

    /// Leaks the name of a metric set in a daemon, so that new lookups of the set fail until the daemon restarts.
    pub fn leak_set_name(&mut self, name: &str, instance: &str) {
        if let Some(daemon) = self.daemons.get_mut(name) {
            daemon.leak_set_name(instance);
        }
    }

    /// Hangs a daemon like SIGSTOP: its connections stay open but idle.
    pub fn hang(&mut self, name: &str) {
        if self.daemons.contains_key(name) {
            self.hung.entry(name.to_owned()).or_default();
        }
    }

    pub fn is_hung(&self, name: &str) -> bool {
        self.hung.contains_key(name)
    }

    /// Resumes a hung daemon, and delivers the messages that were queued for it.
    pub fn resume(&mut self, name: &str) {
        let Some(waiting) = self.hung.remove(name) else { return };
        for mail in waiting {
            self.deliver(mail);
        }
    }

    pub fn next_event_us(&self) -> Option<u64> {
        let by_mail = self.mail.keys().next().map(|(at_us, _)| *at_us);
        by_mail.into_iter().chain(self.next_tick_us()).min()
    }

    fn next_tick_us(&self) -> Option<u64> {
        self.timers.iter().find(|(_, name)| !self.hung.contains_key(name)).map(|(at_us, _)| *at_us)
    }

    /// Updates a daemon's entry in the timer queue.
    fn reschedule(&mut self, name: &str) {
        let next_us = self.daemons.get(name).and_then(Daemon::next_event_us);
        if self.busy_at_us.get(name).copied() == next_us {
            return;
        }
        if let Some(before_us) = self.busy_at_us.remove(name) {
            self.timers.remove(&(before_us, name.to_owned()));
        }
        if let Some(next_us) = next_us {
            self.busy_at_us.insert(name.to_owned(), next_us);
            self.timers.insert((next_us, name.to_owned()));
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
        let due = self.timers.iter().take_while(|(at_us, _)| *at_us <= self.now_us).map(|(_, name)| name);
        let mut due: Vec<String> = due.filter(|name| !self.hung.contains_key(*name)).cloned().collect();
        due.sort_unstable();
        for name in due {
            self.tick_daemon(&name);
            self.run_actions(&name);
        }
    }

    fn with_daemon(&mut self, name: &str, what: impl FnOnce(&mut Daemon, u64)) {
        if let Some(daemon) = self.daemons.get_mut(name) {
            what(daemon, self.now_us);
            self.run_actions(name);
        }
    }

    /// Returns whether deleting the set now can make the collector ignore its successor, as on the development branch.
    fn has_store_in_progress(&self, collector: &str, producer: &str, instance: &str) -> bool {
        let key = (collector.to_owned(), producer.to_owned(), instance.to_owned());
        let is_fetched =
            self.fetched_us.get(&key).is_some_and(|fetched_us| self.now_us < fetched_us + FETCH_DURATION_US);
        self.imitation == LdmsVersion::Main && self.daemons.get(collector).is_some_and(Daemon::stores) && is_fetched
    }

    fn run_actions(&mut self, name: &str) {
        self.run_actions_with_cause(name, false);
    }

    fn run_actions_with_cause(&mut self, name: &str, by_term: bool) {
        self.reschedule(name);
        let Some(actions) = self.daemons.get_mut(name).map(Daemon::take_actions) else { return };
        for action in actions {
            match action {
                Action::Connect { producer, host, port, auth, .. }
                    if self.is_connect_blocked(name, &producer, &host)
                        || self.rejects_auth(&host, port, name, auth.as_ref()) =>
                {
                    self.post(Packet::Refused { caller: name.to_owned(), producer });
                }
                Action::Connect { producer, host, advertise, .. } => {
                    let has_address =
                        advertise || self.resolved_hosts.contains_key(&(name.to_owned(), producer.clone()));
                    if self.name_servers_down && !has_address {
                        self.hang(name);
                    }
                    self.post(Packet::Connect { caller: name.to_owned(), producer, host, advertise, retries: 0 });
                }
                Action::Disconnect { producer } => {
                    self.cancel_connects(|caller, of| caller == name && of == producer);
                    if let Some(id) = self.link(name, &producer) {
                        self.break_link(id, name);
                    }
                }
                Action::ReadDirectory { producer, ticket } => {
                    if let Some(link) = self.link(name, &producer) {
                        self.post(Packet::ReadDirectory { link, ticket });
                    }
                }
                Action::Announce { set, .. } => {
                    for link in self.links_from_source(name) {
                        self.post(Packet::Listing { link, listing: Listing::Update(read(std::slice::from_ref(&set))) });
                    }
                }
                Action::Withdraw { instance } => {
                    self.spend_on_deletion(name);
                    for link in self.links_from_source(name) {
                        self.post(Packet::SetDeleted { link, instance: instance.clone(), by_term });
                    }
                }
                Action::Stored(row) => self.rows.push(row),
                Action::CreatedContainer(container) => {
                    let conditions = self.conditions.entry(name.to_owned()).or_default();
                    conditions.sos_containers.get_or_insert_default().insert(container);
                }
                Action::Collected { producer, instance, sampled_us } => {
                    let collector = name.to_owned();
                    let collected_us = self.now_us;
                    self.fetched_us.insert((collector.clone(), producer.clone(), instance.clone()), collected_us);
                    self.samples.push(Sample { collector, producer, instance, sampled_us, collected_us });
                }
                Action::Exit { reason } => {
                    self.ended.push((name.to_owned(), reason));
                    self.kill(name);
                    return;
                }
                Action::Listen { port, auth: Some(auth), .. } => {
                    self.listener_auth.insert((name.to_owned(), port), auth.plugin);
                }
                Action::Listen { .. } | Action::SamplingStarted { .. } | Action::SamplingStopped { .. } => {}
            }
        }
    }

    /// Returns the sample times of a set, each with the number of `collectors` that collected it.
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
