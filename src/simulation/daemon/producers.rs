//! Producers and their states ([`crate::ldmsd::protocol::producers`]).
//!
//! Advertisers are producers of a type of their own and share the name space; their verbs are in `listeners`.
//!
//! - `status`: the answers to `prdcr_status`, `prdcr_set_status` and `prdcr_stats`.
//! - `subscriptions`: `prdcr_subscribe` and `prdcr_unsubscribe`.

mod status;
mod subscriptions;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::quantity::{interval_us, size_bytes};
use super::request::{Attributes, Outcome, Reply, errno, regular_expression};
use super::sets::MetricSet;
use super::{Action, Daemon, LdmsVersion, SECOND_US};
use crate::ldmsd::Attribute;
use crate::ldmsd::status::FetchCounts;
use crate::simulation::posix_regex::PosixRegex;

/// How long a connected producer takes from `prdcr_stop` to STOPPED (measured: 0.6 to 1.4 ms).
const STOPPING_US: u64 = 1_000;

/// The type of a producer, which determines the direction and purpose of its connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ProducerKind {
    Active,
    Passive,
    Bridge,
    /// On a sampler: the connection by which it advertises itself.
    Advertiser,
    /// On an aggregator: the sampler that advertised itself, pulled over its own connection.
    AdvertisedPassive,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ProducerState {
    Stopped,
    Disconnected,
    Connecting,
    Connected,
    Stopping,
    Standby,
}

impl ProducerState {
    const ALL: [ProducerState; 6] = [
        ProducerState::Stopped,
        ProducerState::Disconnected,
        ProducerState::Connecting,
        ProducerState::Connected,
        ProducerState::Stopping,
        ProducerState::Standby,
    ];

    pub(super) fn word(self) -> &'static str {
        match self {
            ProducerState::Stopped => "STOPPED",
            ProducerState::Disconnected => "DISCONNECTED",
            ProducerState::Connecting => "CONNECTING",
            ProducerState::Connected => "CONNECTED",
            ProducerState::Stopping => "STOPPING",
            ProducerState::Standby => "STANDBY",
        }
    }
}

#[derive(Debug)]
pub(super) struct Producer {
    pub(super) kind: ProducerKind,
    pub(super) host: String,
    pub(super) port: u16,
    pub(super) xprt: String,
    pub(super) auth: Option<String>,
    rail: u32,
    quota_bytes: i64,
    rx_rate_bytes: i64,
    pub(super) reconnect_us: u64,
    pub(super) state: ProducerState,
    /// The producer can no longer be deleted, after `advertiser_start`, `prdcr_set_status producer=` or, from 4.5 on,
    /// `prdcr_start` (measured).
    pub(super) has_leaked_reference: bool,
    started_us: u64,
    /// The next connection attempt. Attempts recur at the reconnect interval from the first, regardless of what happens
    /// in between.
    pub(super) next_attempt_us: Option<u64>,
    /// When a producer that is being stopped reaches STOPPED.
    stopped_at_us: Option<u64>,
    pub(super) sets: BTreeMap<String, ProducerSet>,
}

/// A metric set of a producer, as the aggregator knows it.
#[derive(Debug)]
pub(super) struct ProducerSet {
    pub(super) state: SetState,
    /// The producer's own update hint, which an updater with `auto_interval` follows.
    pub(super) source_hint: Option<String>,
    /// The set as listed or, after the lookup, the aggregator's copy with the most recently collected sample.
    pub(super) copy: MetricSet,
    /// The lookup failed because a lookup of another producer's set of the same name was in progress.
    pub(super) lost_lookup_race: bool,
    /// A push updater has asked the producer to send each new sample.
    pub(super) is_pushed: bool,
    pub(super) counts: FetchCounts,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum SetState {
    /// Listed in the producer's directory, and waiting for an updater to look it up.
    Start,
    Lookup {
        ticket: u64,
        updater: String,
    },
    Ready {
        since_us: u64,
    },
    /// `hint` is what the copy will carry as update hint.
    Updating {
        since_us: u64,
        ticket: u64,
        updater: String,
        hint: String,
    },
}

impl SetState {
    pub(super) fn word(&self) -> &'static str {
        match self {
            SetState::Start => "START",
            SetState::Lookup { .. } => "LOOKUP",
            SetState::Ready { .. } => "READY",
            SetState::Updating { .. } => "UPDATING",
        }
    }

    /// Returns when the aggregator created its copy.
    fn ready_us(&self) -> Option<u64> {
        match self {
            SetState::Ready { since_us } | SetState::Updating { since_us, .. } => Some(*since_us),
            SetState::Start | SetState::Lookup { .. } => None,
        }
    }

    /// Returns whether the aggregator has a copy that other daemons can see.
    pub(super) fn is_exported(&self) -> bool {
        self.ready_us().is_some()
    }

    /// Returns whether the named updater has an outstanding request for this set.
    pub(super) fn awaits(&self, name: &str) -> bool {
        matches!(self, SetState::Lookup { updater, .. } | SetState::Updating { updater, .. } if updater == name)
    }
}

impl Producer {
    pub(super) fn new(kind: ProducerKind, host: &str, port: u16, xprt: &str, reconnect_us: u64) -> Producer {
        Producer {
            kind,
            host: host.to_owned(),
            port,
            xprt: xprt.to_owned(),
            auth: None,
            rail: 1,
            quota_bytes: -1,
            rx_rate_bytes: -1,
            reconnect_us,
            state: ProducerState::Stopped,
            has_leaked_reference: false,
            started_us: 0,
            next_attempt_us: None,
            stopped_at_us: None,
            sets: BTreeMap::new(),
        }
    }

    pub(super) fn next_event_us(&self) -> Option<u64> {
        match self.state {
            ProducerState::Stopping => self.stopped_at_us,
            ProducerState::Stopped => None,
            _ => self.next_attempt_us,
        }
    }

    /// Starts the producer, which connects within a second regardless of the reconnect interval.
    ///
    /// A real daemon picks a random delay for each producer (observed: eight producers started by one command connected
    /// 0.24 to 0.93 s later). Here the delay is a hash of name and time, so that simulations are reproducible.
    pub(super) fn start(&mut self, name: &str, now_us: u64) {
        self.state = ProducerState::Disconnected;
        self.started_us = now_us;
        let connects = self.kind != ProducerKind::AdvertisedPassive;
        self.next_attempt_us = connects.then_some(now_us + pseudo_random(name, now_us) % SECOND_US);
    }

    /// Returns whether the producer was stopped while connecting and is still waiting for the host to respond.
    pub(super) fn awaits_host(&self) -> bool {
        self.state == ProducerState::Stopping && self.stopped_at_us.is_none()
    }

    /// Returns the port in status replies. An advertised producer has the ephemeral port of its connection there.
    pub(super) fn reported_port(&self) -> u16 {
        if self.kind == ProducerKind::AdvertisedPassive { 49_152 } else { self.port }
    }

    fn type_text(&self, imitation: LdmsVersion) -> &'static str {
        match self.kind {
            ProducerKind::Active => "active",
            ProducerKind::Passive => "passive",
            ProducerKind::Bridge => "bridge",
            ProducerKind::Advertiser => "advertiser",
            ProducerKind::AdvertisedPassive if imitation == LdmsVersion::V44 => "advertised",
            ProducerKind::AdvertisedPassive => "advertised, passive",
        }
    }
}

/// A snapshot of a running producer, for the simulation's reports.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub(crate) struct ProducerView {
    pub(crate) name: String,
    /// The state as `prdcr_status` reports it.
    pub(crate) state: &'static str,
    /// When the producer was started, in microseconds since 1970.
    pub(crate) started_us: u64,
    /// The number of the producer's sets of which this daemon has a copy.
    pub(crate) ready_sets: usize,
    /// When this daemon last created a copy of one of the producer's sets, or 0 if it has no copies.
    pub(crate) ready_us: u64,
}

const MISSING: &str = "The producer specified does not exist.";

impl Daemon {
    /// Returns the producers that are not STOPPED.
    pub(super) fn running_producers(&self) -> impl Iterator<Item = (&String, &Producer)> {
        self.running.names().filter_map(|name| self.producers.get_key_value(name))
    }

    /// Returns snapshots of the running producers, except advertisers and bridges.
    pub(crate) fn producer_views(&self) -> Vec<ProducerView> {
        let view = |(name, producer): (&String, &Producer)| {
            let ready_us = producer.sets.values().filter_map(|set| set.state.ready_us());
            ProducerView {
                name: name.clone(),
                state: producer.state.word(),
                started_us: producer.started_us,
                ready_sets: ready_us.clone().count(),
                ready_us: ready_us.max().unwrap_or(0),
            }
        };
        self.running_producers().filter(|(_, producer)| producer.is_collected()).map(view).collect()
    }

    /// Returns the number of producers that sets can be collected from, including stopped ones.
    pub(crate) fn collectable_producer_count(&self) -> usize {
        self.producers.values().filter(|producer| producer.is_collected()).count()
    }

    pub(crate) fn producer_address(&self, name: &str) -> Option<(String, u16)> {
        self.producers.get(name).map(|producer| (producer.host.clone(), producer.port))
    }

    pub(super) fn prdcr_add(&mut self, attributes: &Attributes) -> Outcome {
        let required = |word: &str| format!("The attribute '{word}' is required.");
        let name = attributes.require(Attribute::Name, required("name"))?;
        let kind = match attributes.require(Attribute::Type, required("type"))? {
            "active" => ProducerKind::Active,
            "passive" => ProducerKind::Passive,
            "bridge" if self.imitation != LdmsVersion::V44 => ProducerKind::Bridge,
            "advertiser" => ProducerKind::Advertiser,
            "local" => return Err(Reply::error(errno::EINVAL, "producer with type 'local' is not supported.")),
            other => return Err(Reply::error(errno::EINVAL, format!("The attribute type '{other}' is invalid."))),
        };
        let xprt = attributes.require(Attribute::Xprt, required("xprt"))?;
        let host = attributes.require(Attribute::Host, required("host"))?;
        let needs_port = kind != ProducerKind::Passive || self.imitation == LdmsVersion::V44;
        let given_port = attributes.get(Attribute::Port).and_then(|port| port.parse().ok()).filter(|port| *port != 0);
        let port = match given_port {
            Some(port) if needs_port => port,
            None if needs_port => return Err(Reply::error(errno::EINVAL, required("port"))),
            _ => u16::MAX,
        };
        let reconnect = attributes.require(Attribute::Reconnect, required("reconnect"))?;
        let reconnect_us =
            interval_us(reconnect).ok_or_else(|| Reply::error(errno::EINVAL, "The given 'reconnect' is invalid."))?;
        let reconnect_us = u64::try_from(reconnect_us)
            .ok()
            .filter(|us| *us > 0)
            .ok_or_else(|| Reply::error(errno::EINVAL, "The reconnect interval must be a positive number."))?;
        let rail = attributes.get(Attribute::Rail).unwrap_or("1");
        let rail_size = rail.parse().ok().filter(|size: &u32| *size > 0).ok_or_else(|| {
            Reply::error(errno::EINVAL, format!("'rail' attribute must be a positive integer, got '{rail}'"))
        })?;
        if self.producers.contains_key(name) {
            return Err(Reply::error(errno::EEXIST, format!("The prdcr {name} already exists.")));
        }
        let auth = attributes.get(Attribute::Auth);
        if auth.is_some_and(|domain| !self.services.auth_domains.contains_key(domain)) {
            let text = "Authentication name not found, check the auth_add configuration.";
            return Err(Reply::error(errno::ENOENT, text));
        }
        let mut producer = Producer::new(kind, host, port, xprt, reconnect_us);
        producer.auth = auth.map(str::to_owned);
        producer.rail = rail_size;
        producer.quota_bytes = attributes
            .get(Attribute::Quota)
            .map_or_else(|| self.conditions.default_quota_bytes.unwrap_or(-1), size_bytes);
        producer.rx_rate_bytes = attributes.get(Attribute::RxRate).map_or(-1, size_bytes);
        self.producers.insert(name.to_owned(), producer);
        Ok(given_port.filter(|_| !needs_port).map_or_else(Reply::ok, |port| {
            Reply::text(format!("Ignore the given port {port} because the type of producer {name} is passive."))
        }))
    }

    pub(super) fn prdcr_del(&mut self, attributes: &Attributes) -> Outcome {
        let name = attributes.require(Attribute::Name, "The attribute 'name' is required by prdcr_del.")?;
        self.delete_producer(name, MISSING, "The producer is in use.")
    }

    /// Returns whether `prdcr_start` has leaked a reference to a producer, which can then never be deleted.
    pub fn is_undeletable(&self, producer: &str) -> bool {
        self.producers.get(producer).is_some_and(|producer| producer.has_leaked_reference)
    }

    /// Deletes a producer that nothing refers to.
    pub(super) fn delete_producer(&mut self, name: &str, missing: &str, in_use: &str) -> Outcome {
        let producer = self.producers.get(name).ok_or_else(|| Reply::error(errno::ENOENT, missing))?;
        let listed = self.updaters.values().any(|updater| updater.producers.contains(name));
        if producer.state != ProducerState::Stopped || producer.has_leaked_reference || listed {
            return Err(Reply::error(errno::EBUSY, in_use));
        }
        self.producers.remove(name);
        Ok(Reply::ok())
    }

    pub(super) fn prdcr_start(&mut self, attributes: &Attributes, now_us: u64) -> Outcome {
        let name = attributes.require(Attribute::Name, "The attribute 'name' is required by prdcr_start.")?;
        let producer = self.producers.get_mut(name).ok_or_else(|| Reply::error(errno::ENOENT, MISSING))?;
        // Even a start that is refused takes a reference.
        producer.has_leaked_reference |= self.imitation != LdmsVersion::V44;
        let reconnect_us = read_reconnect_us(attributes)?;
        producer.reconnect_us = reconnect_us.unwrap_or(producer.reconnect_us);
        if producer.state == ProducerState::Standby {
            return Ok(self.leave_standby(name));
        }
        if producer.state != ProducerState::Stopped {
            return Err(Reply::error(errno::EBUSY, "The producer is already running."));
        }
        producer.start(name, now_us);
        self.running.start(name, producer.next_event_us());
        Ok(Reply::ok())
    }

    pub(super) fn prdcr_stop(&mut self, attributes: &Attributes, now_us: u64) -> Outcome {
        let name = attributes.require(Attribute::Name, "The attribute 'name' is required by prdcr_stop.")?;
        self.stop_producer(name, now_us, MISSING)
    }

    /// Stops one producer. Succeeds if the producer is already stopped.
    pub(super) fn stop_producer(&mut self, name: &str, now_us: u64, missing: &str) -> Outcome {
        let imitation = self.imitation;
        let producer = self.producers.get_mut(name).ok_or_else(|| Reply::error(errno::ENOENT, missing))?;
        match producer.state {
            ProducerState::Stopped => {}
            ProducerState::Stopping if imitation == LdmsVersion::Main => {
                return Err(Reply::error(errno::EBUSY, "The producer is already stopped."));
            }
            ProducerState::Stopping => {}
            ProducerState::Disconnected => {
                producer.state = ProducerState::Stopped;
                self.running.stop(name);
            }
            ProducerState::Connecting if imitation == LdmsVersion::V44 => {
                producer.state = ProducerState::Stopped;
                self.running.stop(name);
                self.actions.push(Action::Disconnect { producer: name.to_owned() });
            }
            // The stop completes when the host responds or the attempt times out (measured).
            ProducerState::Connecting => {
                producer.state = ProducerState::Stopping;
                producer.stopped_at_us = None;
            }
            ProducerState::Connected | ProducerState::Standby => {
                producer.state = ProducerState::Stopping;
                producer.stopped_at_us = Some(now_us + STOPPING_US);
                self.actions.push(Action::Disconnect { producer: name.to_owned() });
                self.running.wake(name, producer.next_event_us());
                self.drop_sets(name);
            }
        }
        Ok(Reply::ok())
    }

    /// Returns the names of all producers, including advertisers.
    pub(crate) fn producer_names(&self) -> impl Iterator<Item = &str> {
        self.producers.keys().map(String::as_str)
    }

    pub(super) fn prdcr_start_regex(&mut self, attributes: &Attributes, now_us: u64) -> Outcome {
        let text = attributes.require(Attribute::Regex, "The attribute 'regex' is required by prdcr_start_regex.")?;
        let names = self.producers_matching(text)?;
        let reconnect_us = read_reconnect_us(attributes)?;
        if self.conditions.ignores_producer_starts {
            return Ok(Reply::ok());
        }
        for name in &names {
            let Some(producer) = self.producers.get_mut(name) else { continue };
            producer.reconnect_us = reconnect_us.unwrap_or(producer.reconnect_us);
            match producer.state {
                ProducerState::Stopped => {
                    producer.start(name, now_us);
                    self.running.start(name, producer.next_event_us());
                }
                ProducerState::Standby => {
                    self.leave_standby(name);
                }
                _ => {}
            }
        }
        // LDMS 4.4 returns 1 unless the expression matches its last producer, regardless of what it started.
        let matches_last = self.producers.keys().next_back().is_none_or(|last| names.contains(last));
        let code = i32::from(self.imitation == LdmsVersion::V44 && !matches_last);
        Ok(Reply { code, text: None, json: false })
    }

    /// Returns the producers whose names match an expression.
    ///
    /// A list of names, such as `^(a|b)$`, is by far the most common expression, and is resolved without scanning all
    /// producers.
    fn producers_matching(&self, text: &str) -> Result<BTreeSet<String>, Reply> {
        if let Some(names) = listed_names(text) {
            return Ok(names.filter(|name| self.producers.contains_key(*name)).map(str::to_owned).collect());
        }
        let regex = producer_regex(text)?;
        Ok(self.producers.keys().filter(|name| regex.is_match(name)).cloned().collect())
    }

    pub(super) fn prdcr_stop_regex(&mut self, attributes: &Attributes, now_us: u64) -> Outcome {
        let text = attributes.require(Attribute::Regex, "The attribute 'regex' is required by prdcr_stop_regex.")?;
        for name in self.producers_matching(text)? {
            // A producer that is being stopped already does not make the daemon refuse the whole command.
            let _already_stopping = self.stop_producer(&name, now_us, MISSING);
        }
        Ok(Reply::ok())
    }

    /// Runs the connection attempts and stop completions that are due.
    pub(super) fn tick_producers(&mut self, now_us: u64) {
        while let Some(name) = self.running.take_due(now_us) {
            let Some(producer) = self.producers.get_mut(&name) else { continue };
            if producer.next_event_us().is_none_or(|due_us| due_us > now_us) {
                continue;
            }
            if producer.state == ProducerState::Stopping {
                producer.state = ProducerState::Stopped;
                producer.stopped_at_us = None;
                self.running.stop(&name);
                continue;
            }
            let due_us = producer.next_attempt_us.unwrap_or(now_us);
            let missed = (now_us - due_us) / producer.reconnect_us;
            producer.next_attempt_us = Some(due_us + (missed + 1) * producer.reconnect_us);
            self.running.wake(&name, producer.next_attempt_us);
            if producer.state != ProducerState::Disconnected {
                continue;
            }
            let auth = producer.auth.as_ref().and_then(|domain| self.services.auth_domains.get(domain)).cloned();
            if producer.kind == ProducerKind::Passive {
                // A passive producer looks for a connection from its host. The simulation never has one.
                if self.imitation == LdmsVersion::V44 {
                    self.actions.push(Action::Exit { reason: "4.4 dies of a passive producer without a connection" });
                }
            } else if self.conditions.can_open_endpoint(&producer.xprt, auth.as_ref()) {
                producer.state = ProducerState::Connecting;
                self.actions.push(Action::Connect {
                    producer: name,
                    host: producer.host.clone(),
                    port: producer.port,
                    auth,
                    advertise: producer.kind == ProducerKind::Advertiser,
                });
            }
        }
    }
}

/// Parses the reconnect interval of a start command. Like ldmsd, refuses a negative one with a negative code.
fn read_reconnect_us(attributes: &Attributes) -> Result<Option<u64>, Reply> {
    let Some(text) = attributes.get(Attribute::Reconnect) else { return Ok(None) };
    let us = interval_us(text)
        .ok_or_else(|| Reply::error(errno::EINVAL, format!("The 'reconnect' value ({text}) is invalid.")))?;
    match u64::try_from(us) {
        Ok(us) if us > 0 => Ok(Some(us)),
        _ => Err(Reply::error(-errno::EINVAL, "The 'reconnect' interval must be a positive interval.")),
    }
}

/// Compiles a pattern for producer names. An invalid one gets the code of `regcomp` (measured).
fn producer_regex(text: &str) -> Result<Arc<PosixRegex>, Reply> {
    regular_expression(text).map_err(|error| Reply::error(error.code, format!("22{}\n", error.text)))
}

/// Returns the names in an expression that is only an anchored list of literal names.
fn listed_names(text: &str) -> Option<impl Iterator<Item = &str>> {
    let anchored = text.strip_circumfix('^', '$')?;
    let list = match anchored.strip_prefix('(') {
        Some(list) => list.strip_suffix(')')?,
        None if anchored.contains('|') => return None,
        None => anchored,
    };
    let is_plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | ':' | '|');
    list.chars().all(is_plain).then(|| list.split('|'))
}

/// Returns a deterministic pseudo-random number for a name and a time (FNV-1a).
fn pseudo_random(name: &str, now_us: u64) -> u64 {
    let bytes = name.bytes().chain(now_us.to_be_bytes());
    let hash =
        bytes.fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3));
    hash ^ (hash >> 32)
}
