//! Advertisements: the samplers' advertisers, the aggregators' producer listeners
//! ([`crate::ldmsd::protocol::advertising`]).

use std::net::Ipv4Addr;
use std::sync::Arc;

use super::producers::{Producer, ProducerKind, ProducerState};
use super::quantity::size_bytes;
use super::request::{Attributes, Outcome, Reply, errno, regular_expression};
use super::{Daemon, LdmsVersion};
use crate::ldmsd::Attribute;
use crate::simulation::posix_regex::PosixRegex;

/// A producer listener, which accepts daemons that advertise themselves.
#[derive(Debug)]
pub(super) struct Listener {
    running: bool,
    /// The pattern for the advertisers' host names, as given and compiled.
    regex: Option<(String, Arc<PosixRegex>)>,
    /// The CIDR block for the advertisers' addresses, as given and parsed.
    ip: Option<(String, Network)>,
    disable_start: bool,
    quota_bytes: i64,
    rx_rate_bytes: i64,
    /// The fields of the `prdcr_listen_status` reply that only a listener of type `active` has.
    active: Option<String>,
    /// The producers that this listener has created.
    producers: Vec<String>,
}

impl Listener {
    fn accepts(&self, host: &str, address: Ipv4Addr) -> bool {
        self.running
            && self.regex.as_ref().is_none_or(|(_, regex)| regex.is_match(host))
            && self.ip.as_ref().is_none_or(|(_, network)| network.contains(address))
    }
}

#[derive(Debug, Clone, Copy)]
struct Network {
    address: Ipv4Addr,
    prefix: u32,
}

impl Network {
    fn read(text: &str) -> Option<Network> {
        let (address, prefix) = text.split_once('/')?;
        let prefix = prefix.parse().ok().filter(|prefix| *prefix <= 32)?;
        Some(Network { address: address.parse().ok()?, prefix })
    }

    fn contains(self, address: Ipv4Addr) -> bool {
        let mask = u32::MAX.checked_shl(32 - self.prefix).unwrap_or(0);
        u32::from(self.address) & mask == u32::from(address) & mask
    }
}

const NO_ADVERTISER: &str = "The advertiser specified does not exist.";

/// Advertisers, on a sampler.
impl Daemon {
    pub(super) fn advertiser_add(&mut self, attributes: &Attributes) -> Outcome {
        self.prdcr_add(attributes)
    }

    /// Starts an advertiser. If it does not exist, it is first created from the same request.
    pub(super) fn advertiser_start(&mut self, attributes: &Attributes, now_us: u64) -> Outcome {
        let name = attributes.require(Attribute::Name, "The attribute 'name' is required.")?;
        if !self.producers.contains_key(name) {
            self.prdcr_add(attributes)?;
        }
        let producer = self.producers.get_mut(name).ok_or_else(|| Reply::error(errno::ENOENT, NO_ADVERTISER))?;
        producer.has_leaked_reference = true;
        if producer.state != ProducerState::Stopped {
            return Err(Reply::error(errno::EBUSY, "The advertiser is already running."));
        }
        producer.start(name, now_us);
        self.running.start(name, producer.next_event_us());
        Ok(Reply::ok())
    }

    pub(super) fn advertiser_stop(&mut self, attributes: &Attributes, now_us: u64) -> Outcome {
        let name = attributes.require(Attribute::Name, "The attribute 'name' is required.")?;
        self.stop_producer(name, now_us, NO_ADVERTISER)
    }

    pub(super) fn advertiser_del(&mut self, attributes: &Attributes) -> Outcome {
        let name = attributes.require(Attribute::Name, "The attribute 'name' is required.")?;
        self.delete_producer(name, NO_ADVERTISER, "The advertiser is in use.")
    }
}

/// Producer listeners, on an aggregator.
impl Daemon {
    pub(super) fn prdcr_listen_add(&mut self, attributes: &Attributes) -> Outcome {
        let invalid = |text: String| Reply::error(errno::EINVAL, text);
        let name = attributes.require(Attribute::Name, "The attribute 'name' is required.")?;
        let regex = match attributes.get(Attribute::Regex) {
            None => None,
            Some(text) => {
                let regex = regular_expression(text)
                    .map_err(|_| invalid(format!("The regular expression string '{text}' is invalid.")))?;
                Some((text.to_owned(), regex))
            }
        };
        let ip = match attributes.get(Attribute::Ip) {
            None => None,
            Some(text) => {
                let network = Network::read(text)
                    .ok_or_else(|| invalid(format!("The given CIDR string '{text}' is invalid.")))?;
                Some((text.to_owned(), network))
            }
        };
        let v44 = self.imitation == LdmsVersion::V44;
        let active = match attributes.get(Attribute::Type) {
            Some("active") if !v44 => {
                let text = "The attribute 'advertiser_port' is required for the 'active' mode.";
                let port = attributes.require(Attribute::AdvertiserPort, text)?;
                let xprt = attributes.get(Attribute::AdvertiserXprt).unwrap_or("sock");
                let rail = attributes.get(Attribute::Rail).unwrap_or("1");
                let reconnect = attributes.get(Attribute::Reconnect).unwrap_or_default();
                Some(format!(
                    r#""xprt":"{xprt}","port":"{port}","auth_dom":"_DEFAULT_","rail_sz":"{rail}","reconnect":"{reconnect}","#
                ))
            }
            _ => None,
        };
        if self.listeners.contains_key(name) {
            let text = if v44 {
                format!("The prdcr_listen '{name}' already exists.\n")
            } else {
                format!("The prdcr listener {name} already exists.")
            };
            return Err(Reply::error(errno::EEXIST, text));
        }
        let disable_start = attributes
            .get(Attribute::DisableStart)
            .is_some_and(|text| text == "1" || text.eq_ignore_ascii_case("true"));
        let listener = Listener {
            running: false,
            regex,
            ip,
            disable_start,
            quota_bytes: attributes.get(Attribute::Quota).map_or(-1, size_bytes),
            rx_rate_bytes: attributes.get(Attribute::RxRate).map_or(-1, size_bytes),
            active,
            producers: Vec::new(),
        };
        self.listeners.insert(name.to_owned(), listener);
        Ok(Reply::ok())
    }

    pub(super) fn prdcr_listen_del(&mut self, attributes: &Attributes) -> Outcome {
        let name = attributes.require(Attribute::Name, "The attribute 'name' is required,")?;
        let missing = || Reply::error(errno::ENOENT, format!("The producer listen '{name}' does not exist.\n"));
        let listener = self.listeners.get(name).ok_or_else(missing)?;
        // The development branch and 4.5 refuse even if the listener was never started (measured).
        if listener.running || self.imitation != LdmsVersion::V44 {
            return Err(Reply::error(errno::EBUSY, format!("The producer listen '{name}' is in use.\n")));
        }
        self.listeners.remove(name);
        Ok(Reply::ok())
    }

    /// Starts or stops a listener. This is idempotent, and does not affect the producers that the listener created.
    pub(super) fn prdcr_listen_run(&mut self, attributes: &Attributes, running: bool) -> Outcome {
        let name = attributes.require(Attribute::Name, "The attribute 'name' is required,")?;
        let missing = || Reply::error(errno::ENOENT, format!("The listen_producer '{name}' does not exist."));
        self.listeners.get_mut(name).ok_or_else(missing)?.running = running;
        Ok(Reply::ok())
    }

    pub(super) fn prdcr_listen_status(&self, attributes: &Attributes) -> Reply {
        let main = self.imitation == LdmsVersion::Main;
        let summary = main && attributes.get(Attribute::Summary).is_some_and(|text| text.eq_ignore_ascii_case("true"));
        Reply::list(self.listeners.iter().map(|(name, listener)| {
            let producers: Vec<String> = if summary {
                Vec::new()
            } else {
                listener.producers.iter().map(|producer| format!("\"{producer}\"")).collect()
            };
            let rail = match (self.imitation, &listener.active) {
                (LdmsVersion::V44, _) => String::new(),
                (_, active) => format!(
                    r#""quota":"{}","rx_rate":"{}","type":"{}",{}"#,
                    listener.quota_bytes,
                    listener.rx_rate_bytes,
                    if active.is_some() { "active" } else { "passive" },
                    active.as_deref().unwrap_or_default()
                ),
            };
            format!(
                r#"{{"name":"{name}","state":"{}","regex":"{}","IP range":"{}",{rail}"producers":[{}]}}"#,
                if listener.running { "running" } else { "stopped" },
                listener.regex.as_ref().map_or("-", |(text, _)| text.as_str()),
                listener.ip.as_ref().map_or("-", |(text, _)| text.as_str()),
                producers.join(",")
            )
        }))
    }

    /// Handles an advertisement from a daemon that has connected. Returns the name of the producer that represents it.
    ///
    /// # Errors
    /// Returns the code of the refusal. After EBUSY, the advertiser keeps its connection and never advertises on it
    /// again. After any other code, it reconnects.
    pub fn advertised(&mut self, host: &str, port: u16, address: Ipv4Addr) -> Result<String, i32> {
        if self.conditions.is_busy {
            return Err(errno::EBUSY);
        }
        let mut listeners = self.listeners.values_mut();
        let listener = listeners.find(|listener| listener.accepts(host, address)).ok_or(errno::ENOENT)?;
        let name: String = format!("{host}:{port}").chars().take(31).collect();
        let disable_start = listener.disable_start;
        if !listener.producers.contains(&name) {
            listener.producers.push(name.clone());
        }
        let is_new = !self.producers.contains_key(&name);
        let producer = self.producers.entry(name.clone()).or_insert_with(|| {
            // A real daemon reports this reconnect interval for an advertised producer.
            Producer::new(ProducerKind::AdvertisedPassive, host, port, "sock", i32::MAX.unsigned_abs().into())
        });
        match producer.state {
            ProducerState::Stopped if is_new && !disable_start => producer.state = ProducerState::Connected,
            ProducerState::Disconnected => producer.state = ProducerState::Connected,
            ProducerState::Stopped => producer.state = ProducerState::Standby,
            // The producer still has its previous connection, which may be dead.
            ProducerState::Connected | ProducerState::Standby => return Err(errno::EBUSY),
            _ => return Err(errno::EAGAIN),
        }
        self.running.start(&name, None);
        if producer.state == ProducerState::Connected {
            self.read_directory(&name);
        }
        if is_new {
            for updater in self.updaters.values_mut() {
                if updater.producer_regexes.iter().any(|regex| regex.is_match(&name)) {
                    updater.producers.insert(name.clone());
                }
            }
        }
        Ok(name)
    }
}
