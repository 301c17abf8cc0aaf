//! Names the objects of a daemon that maestro changes.

use std::fmt;

use crate::config::model::MessagingService;
use crate::util::Name;

/// The object that a change applies to. Identifies the change in messages and for counting retries.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Subject {
    AuthDomain(Name),
    /// A listening address, `transport:port`.
    Listener(String),
    /// A variable in the environment of the daemon.
    Environment(String),
    /// A daemon option, identified by the command that sets it.
    Setting(String),
    /// The level of the logs with a name, or that match an expression.
    LogLevel(String),
    LogFile,
    Service(MessagingService),
    Plugin(Name),
    /// One producer, which is added or deleted.
    Producer(Name),
    /// Producers that are started together, named by the first.
    ProducersStarted(Name),
    /// Connected producers whose `reconnect` a start shortens, named by the first. It has a backoff of its own.
    ProducerTimers(Name),
    ProducerStopped(Name),
    /// A connection by which the daemon advertises itself.
    Advertiser(Name),
    ProducerListener(Name),
    /// A subscription, identified by its source.
    Subscription(String),
    Updater(Name),
    /// A temporary fast updater.
    Boost(Name),
    StoragePolicy(Name),
    /// maestro's own instance of `dstat`.
    WriteMeter,
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Subject::AuthDomain(name) => write!(f, "authentication domain {name}"),
            Subject::Listener(address) => write!(f, "listener {address}"),
            Subject::Environment(variable) => write!(f, "environment variable {variable}"),
            Subject::Setting(option) => write!(f, "setting {option}"),
            Subject::LogLevel(log) => write!(f, "setting log_level of {log}"),
            Subject::LogFile => f.write_str("log file"),
            Subject::Service(service) => service.fmt(f),
            Subject::Plugin(name) => write!(f, "plugin {name}"),
            Subject::Producer(name) => write!(f, "producer {name}"),
            Subject::ProducersStarted(name) => write!(f, "start of producers from {name}"),
            Subject::ProducerTimers(name) => write!(f, "start of producers from {name} with a new timer"),
            Subject::ProducerStopped(name) => write!(f, "stop of producer {name}"),
            Subject::Advertiser(name) => write!(f, "advertiser {name}"),
            Subject::ProducerListener(name) => write!(f, "producer listener {name}"),
            Subject::Subscription(source) => write!(f, "subscription to {source}"),
            Subject::Updater(name) => write!(f, "updater {name}"),
            Subject::Boost(name) => write!(f, "temporary updater {name}"),
            Subject::StoragePolicy(name) => write!(f, "storage policy {name}"),
            Subject::WriteMeter => f.write_str("write meter"),
        }
    }
}
