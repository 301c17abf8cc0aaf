//! Parses producers, subscriptions, producer listeners and advertisers. Also dispatches the commands for updaters and
//! storage policies.

use super::DaemonParser;
use super::tracked_command::TrackedCommand;
use crate::config::model::{
    Advertiser, AdvertiserTarget, AuthDomain, Endpoint, Producer, ProducerKind, ProducerListener, Subscription,
};
use crate::import::matching::matcher;
use crate::import::{DEFAULT_PORT, Location};
use crate::ldmsd::Verb;
use crate::util::HasVariable;
use crate::util::Interval;
use crate::util::regex::Pattern;

/// A producer and the address that it connects to.
#[derive(Debug, Clone)]
pub(crate) struct ParsedProducer {
    pub(crate) location: Location,
    /// The producer's attributes. Its daemon is not resolved yet.
    pub(crate) producer: Producer,
    pub(crate) host: String,
    pub(crate) port: u16,
    /// Whether the command specifies the port. A passive producer needs none.
    pub(crate) has_port: bool,
    pub(crate) xprt: String,
    pub(crate) auth: AuthDomain,
    /// A producer that is not started may be collected by another aggregator.
    pub(crate) is_started: bool,
}

impl ParsedProducer {
    pub(crate) fn connects_to(&self, endpoint: &Endpoint) -> bool {
        endpoint.port == self.port && endpoint.xprt == self.xprt
    }
}

/// An advertiser with a single target address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ParsedAdvertiser {
    pub(crate) name: String,
    pub(crate) target: AdvertiserTarget,
    /// The advertiser's attributes.
    pub(crate) advertiser: Advertiser,
}

/// The reconnect interval of a producer that specifies none. ldmsd requires one.
const DEFAULT_RECONNECT_US: i64 = 20_000_000;

impl DaemonParser<'_> {
    /// Parses a command that concerns collection or storage. Returns `false` for any other command.
    pub(super) fn read_collecting(&mut self, command: &TrackedCommand<'_>) -> bool {
        match command.verb {
            Verb::PrdcrAdd | Verb::BridgeAdd => self.read_producer(command),
            Verb::PrdcrSubscribe => self.read_subscription(command),
            Verb::PrdcrListenAdd => self.read_listener(command),
            Verb::AdvertiserAdd => self.read_advertiser(command),
            Verb::UpdtrPrdcrAdd | Verb::UpdtrMatchAdd if self.finds_running(Verb::UpdtrAdd, command) => {}
            Verb::StrgpPrdcrAdd | Verb::StrgpMetricAdd if self.finds_running(Verb::StrgpAdd, command) => {}
            Verb::UpdtrAdd => self.read_updater(command),
            Verb::UpdtrPrdcrAdd | Verb::UpdtrMatchAdd => self.read_updater_selection(command),
            Verb::StrgpAdd => self.read_policy(command),
            Verb::StrgpPrdcrAdd | Verb::StrgpMetricAdd => self.read_policy_selection(command),
            Verb::PrdcrStart | Verb::UpdtrStart | Verb::StrgpStart | Verb::PrdcrListenStart | Verb::AdvertiserStart => {
                self.read_start(command);
            }
            Verb::PrdcrStartRegex => {
                let regex = command.get("regex").filter(|regex| Pattern::new(regex).is_some());
                self.start_expressions.push(regex.unwrap_or(".*").to_owned());
            }
            _ => return false,
        }
        true
    }

    /// Returns whether a script sends a command to an object that already runs. If so, reports the omission.
    fn finds_running(&mut self, adds: Verb, command: &TrackedCommand<'_>) -> bool {
        let is_running = self.is_sent && command.owned("name").is_some_and(|name| self.started.contains(&(adds, name)));
        if is_running {
            command.take_unread();
            self.omit(format!(
                "ldmsd rejects `{}` after the start. Move it before the start, or remove it",
                command.verb
            ));
        }
        is_running
    }

    /// Applies all `prdcr_start_regex` since the last producer at once, because a file can have one for each producer.
    pub(super) fn start_matching_producers(&mut self) {
        let expressions = std::mem::take(&mut self.start_expressions);
        if expressions.is_empty() {
            return;
        }
        let is_match = matcher(&expressions);
        let (started, others) = self.unmatched_producers.drain(..).partition::<Vec<_>, _>(|name| is_match(name));
        self.started.extend(started.into_iter().map(|name| (Verb::PrdcrAdd, name)));
        self.unmatched_producers = others;
    }

    fn read_producer(&mut self, command: &TrackedCommand<'_>) {
        let Some(name) = self.required_name(command) else { return };
        self.start_matching_producers();
        self.unmatched_producers.push(name.clone());
        let host = command.get("host").unwrap_or(&name).to_owned();
        let Some(producer) = self.parse_record::<Producer>(command) else { return };
        let reconnect = match command.get("reconnect") {
            Some(_) => producer.reconnect,
            None => Interval::from_us(DEFAULT_RECONNECT_US),
        };
        let xprt = command.get("xprt").filter(|xprt| !xprt.has_variable()).unwrap_or("sock").to_owned();
        let auth = self.parsed.domain(command.get("auth"));
        let port = command.get("port").and_then(|port| port.parse::<u16>().ok()).filter(|port| *port > 0);
        if host.has_variable() || (port.is_none() && producer.kind != ProducerKind::Passive) {
            self.omit(format!("the host or port of producer `{name}` is missing, invalid or an undefined variable"));
            return;
        }
        let has_port = port.is_some();
        let port = port.unwrap_or(DEFAULT_PORT);
        let producer = Producer { name: super::to_hostlist_name(&name), reconnect, ..producer };
        let location = self.location.clone();
        self.parsed.producers.push(ParsedProducer {
            location,
            producer,
            host,
            port,
            has_port,
            xprt,
            auth,
            is_started: false,
        });
    }

    fn read_subscription(&mut self, command: &TrackedCommand<'_>) {
        let Some(subscription) = self.parse_record::<Subscription>(command) else { return };
        if subscription.sources().next().is_none() {
            return self.omit("this subscription names no stream or message tag");
        }
        self.subscription_sources.push((self.location.clone(), self.parsed.producers.len()));
        // `message_channel` is another name for the message tag attribute, so the value was read twice.
        self.parsed.subscriptions.push(Subscription { message_channel: None, ..subscription });
    }

    fn read_listener(&mut self, command: &TrackedCommand<'_>) {
        let Some(name) = self.required_name(command) else { return };
        let Some(listener) = self.parse_record::<ProducerListener>(command) else { return };
        self.parsed.listeners.push(ProducerListener { name: super::to_hostlist_name(&name), ..listener });
    }

    fn read_advertiser(&mut self, command: &TrackedCommand<'_>) {
        let Some(name) = self.required_name(command) else { return };
        let port = command.get("port").and_then(|port| port.parse::<u16>().ok());
        let (Some(host), Some(port)) = (command.owned("host"), port) else {
            return self.omit("this advertiser requires `host` and a valid `port`");
        };
        let xprt = command.get("xprt").unwrap_or("sock").to_owned();
        let target = AdvertiserTarget { host, port, xprt, auth: self.parsed.domain(command.get("auth")) };
        let Some(advertiser) = self.parse_record::<Advertiser>(command) else { return };
        self.parsed.advertisers.push(ParsedAdvertiser { name, target, advertiser });
    }

    fn read_start(&mut self, command: &TrackedCommand<'_>) {
        let Some(name) = self.required_name(command) else { return };
        let adds = match command.verb {
            Verb::PrdcrStart => Verb::PrdcrAdd,
            Verb::UpdtrStart => Verb::UpdtrAdd,
            Verb::StrgpStart => Verb::StrgpAdd,
            Verb::PrdcrListenStart => Verb::PrdcrListenAdd,
            _ => {
                // `advertiser_start` can also add the advertiser.
                let exists = self.parsed.advertisers.iter().any(|advertiser| advertiser.name == name);
                if !exists {
                    self.read_advertiser(command);
                }
                self.started.insert((Verb::AdvertiserAdd, name));
                return;
            }
        };
        if self.is_sent {
            if command.verb == Verb::UpdtrStart {
                self.read_sent_schedule(&name, command);
            }
            self.started.insert((adds, name));
            return;
        }
        // ldmsd ignores these attributes if the start command is in a configuration file.
        for (attribute, _) in command.take_unread() {
            let text = format!(
                "`{attribute}` of `{}` has no effect in a configuration file. The value from `{adds}` is used",
                command.verb
            );
            self.note(text);
        }
        self.started.insert((adds, name));
    }
}
