//! The keys of [`LastApplied`](super::LastApplied), and their form in the checkpoint. Never reword that form: every release
//! reads it.

use std::fmt;

use super::subject::Subject;
use crate::config::model::MessagingService;
use crate::util::Name;

/// What an entry is about. A later entry with the same key replaces an earlier one.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum AppliedKey {
    /// The configuration of an object.
    Of(Subject),
    /// The interval and the offset with which a plugin was started.
    Schedule(Name),
    /// The value that a variable had when a plugin was configured. Recorded only once the value changes.
    Variable { plugin: Name, variable: String },
    /// A library that has been loaded on trial.
    Library(String),
    /// The configuration that a library keeps until ldmsd restarts.
    PermanentConfig(String),
    /// A plugin that starts afresh if it is loaded again.
    Reloadable(String),
    /// A store plugin that has rejected its main `config` since it was loaded.
    Unconfigured(String),
    /// A `CONTAINER/SCHEMA` that a store library has opened.
    Opened { library: String, destination: String },
    /// An updater of another origin that stands in for a configured one.
    AdoptedUpdater(Name),
    /// A subscription, with its stream or tag and its expression for the producers.
    Subscription(MessagingService, String),
    /// A key that only other releases use, as it was read.
    Unknown(String),
    /// A producer that the daemon cannot delete. There may be thousands, so they come last.
    Undeletable(Name),
}

impl AppliedKey {
    pub fn read(stored: &str) -> AppliedKey {
        use AppliedKey::{Of, Subscription};
        type Reader = fn(&str) -> AppliedKey;
        const BY_PREFIX: [(&str, Reader); 18] = [
            ("authentication domain ", |name| Of(Subject::AuthDomain(name.into()))),
            ("listener ", |address| Of(Subject::Listener(address.into()))),
            ("environment variable ", |variable| Of(Subject::Environment(variable.into()))),
            ("setting log_level of ", |log| Of(Subject::LogLevel(log.into()))),
            ("setting ", |option| Of(Subject::Setting(option.into()))),
            ("plugin ", |name| Of(Subject::Plugin(name.into()))),
            ("advertiser ", |name| Of(Subject::Advertiser(name.into()))),
            ("producer listener ", |name| Of(Subject::ProducerListener(name.into()))),
            ("storage policy ", |name| Of(Subject::StoragePolicy(name.into()))),
            ("start of ", |name| AppliedKey::Schedule(name.into())),
            ("library ", |library| AppliedKey::Library(library.into())),
            ("permanent configuration of ", |library| AppliedKey::PermanentConfig(library.into())),
            ("reload of plugin ", |name| AppliedKey::Reloadable(name.into())),
            ("main config of plugin ", |name| AppliedKey::Unconfigured(name.into())),
            ("adopted updater ", |name| AppliedKey::AdoptedUpdater(name.into())),
            ("subscription stream ", |source| Subscription(MessagingService::Streams, source.into())),
            ("subscription message_tag ", |source| Subscription(MessagingService::Messages, source.into())),
            ("undeletable ", |name| AppliedKey::Undeletable(name.into())),
        ];
        if let Some((library, destination)) = stored.strip_prefix("opened by ").and_then(|rest| rest.split_once(": ")) {
            return AppliedKey::Opened { library: library.into(), destination: destination.into() };
        }
        if let Some((plugin, variable)) = stored.strip_prefix("variable of ").and_then(|rest| rest.split_once(": ")) {
            return AppliedKey::Variable { plugin: plugin.into(), variable: variable.into() };
        }
        match stored {
            "log file" => Of(Subject::LogFile),
            "write meter" => Of(Subject::WriteMeter),
            "stream service" => Of(Subject::Service(MessagingService::Streams)),
            "message service" => Of(Subject::Service(MessagingService::Messages)),
            _ => {
                let known = BY_PREFIX.iter().find_map(|(prefix, read)| stored.strip_prefix(prefix).map(read));
                known.unwrap_or_else(|| AppliedKey::Unknown(stored.into()))
            }
        }
    }
}

impl From<&Subject> for AppliedKey {
    fn from(subject: &Subject) -> AppliedKey {
        AppliedKey::Of(subject.clone())
    }
}

impl fmt::Display for AppliedKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            AppliedKey::Of(subject) => subject.fmt(f),
            AppliedKey::Schedule(name) => write!(f, "start of {name}"),
            AppliedKey::Variable { plugin, variable } => write!(f, "variable of {plugin}: {variable}"),
            AppliedKey::Library(library) => write!(f, "library {library}"),
            AppliedKey::PermanentConfig(library) => write!(f, "permanent configuration of {library}"),
            AppliedKey::Reloadable(name) => write!(f, "reload of plugin {name}"),
            AppliedKey::Unconfigured(name) => write!(f, "main config of plugin {name}"),
            AppliedKey::Opened { library, destination } => write!(f, "opened by {library}: {destination}"),
            AppliedKey::AdoptedUpdater(name) => write!(f, "adopted updater {name}"),
            AppliedKey::Subscription(MessagingService::Streams, source) => write!(f, "subscription stream {source}"),
            AppliedKey::Subscription(MessagingService::Messages, source) => {
                write!(f, "subscription message_tag {source}")
            }
            AppliedKey::Unknown(stored) => f.write_str(stored),
            AppliedKey::Undeletable(name) => write!(f, "undeletable {name}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Also fails if the wording of a [`Subject`] changes.
    #[test]
    fn stored_keys_are_understood_and_written_back_unchanged() {
        let stored = "authentication domain a|listener sock:1|environment variable A|setting log_level of a|setting banner|\
            plugin a|advertiser a|producer listener a|storage policy a|start of a|library a|\
            permanent configuration of a|reload of plugin a|adopted updater a|subscription stream a .*|\
            main config of plugin a|write meter|\
            subscription message_tag a .*|undeletable a|opened by a: b/c|log file|stream service|message service";
        for stored in stored.split('|') {
            let key = AppliedKey::read(stored);
            assert!(!matches!(key, AppliedKey::Unknown(_)), "{stored}");
            assert_eq!(key.to_string(), stored);
        }
        assert_eq!(AppliedKey::read("of a later release").to_string(), "of a later release");
    }
}
