//! Sends what a daemon does not show ([`crate::ldmsd::operations::unshown`]): environment, settings, stream and message
//! services, authentication domains, listeners. They are sent once to each run of a daemon, before any producer
//! connects ([`crate::ldmsd::operations::subscriptions`]), and again when the wanted value changes.

use std::collections::BTreeMap;

use super::change::{AppliedEntry, Change, Step, Subject, with_keys};
use super::config::{DaemonConfig, ListenWanted};
use super::sent::LastApplied;
use crate::cluster::{Endpoint, Service};
use crate::ldmsd::{Attribute, Command, Numbering, Verb};

/// The object exists already, which is what was wanted.
const EXISTS: &[i32] = &[17];
const LISTENS_OTHERWISE: &str = "listen was not sent, because ldmsd is already listening there and applies a new authentication, \
         `quota` or `rx_rate` only at startup. Restart this ldmsd";
/// The daemon has the sampler policy from its own configuration file.
const EXISTS_OR_RUNS: &[i32] = &[16, 17];
const STAYS_DISABLED: &str =
    "stream_enable was not sent, because ldmsd 4.4 cannot enable a disabled stream service. Restart this ldmsd";

/// The object does not exist any more.
const GONE: &[i32] = &[2];

pub(super) fn changes(
    config: &DaemonConfig,
    last_applied: &LastApplied,
    numbering: Numbering,
    changes: &mut Vec<Change>,
) {
    // `undo` comes before the command if something else was sent for the subject earlier.
    let mut blind = |subject: Subject, undo: Option<Step>, step: Step| {
        let entry = AppliedEntry::new(subject.to_string(), &step.command.to_string());
        if !last_applied.holds(&entry) {
            let undo = undo.filter(|_| last_applied.contradicts(&entry));
            changes.push(Change { subject, steps: undo.into_iter().chain([step]).collect(), remember: Some(entry) });
        }
    };

    // The environment comes first, since what follows may refer to it.
    for (variable, value) in &config.environment {
        let set = Command::new(Verb::Env).with(Attribute::String, format!("{variable}={value}"));
        blind(Subject::Environment(variable.clone()), None, set.into());
    }
    for setting in config.settings.iter().filter(|setting| log_of(setting).is_none() && !is_sampler_policy(setting)) {
        blind(Subject::Setting(setting.verb.to_string()), None, setting.clone().into());
    }
    // 4.4 has no message service. Its stream service runs from the start, and can only be disabled.
    let is_v44 = numbering == Numbering::V44;
    for service in config.services.iter().rev() {
        let subject = Subject::Service(*service);
        if !is_v44 {
            blind(subject, None, enabling(*service).into());
        } else if last_applied.knows(&subject) {
            blind(subject, None, Step { withheld: STAYS_DISABLED, ..enabling(*service).into() });
        }
    }
    for service in config.disabled_services.iter().filter(|service| !is_v44 || **service == Service::Streams) {
        blind(Subject::Service(*service), None, disabling(*service).into());
    }
    for domain in config.auth_domains.values() {
        let options = domain.options.iter().map(|(key, value)| format!("{key}={value}")).collect::<Vec<_>>().join(" ");
        let add = Command::new(Verb::AuthAdd)
            .with(Attribute::Name, &domain.name)
            .with(Attribute::Plugin, &domain.plugin)
            .with_some(Attribute::String, (!options.is_empty()).then_some(options));
        // A domain cannot be changed, so it is deleted and added anew. Whatever uses it already keeps the old one; the
        // new one is for what comes from now on.
        let delete = Command::new(Verb::AuthDel).with(Attribute::Name, &domain.name);
        let subject = Subject::AuthDomain(domain.name.clone());
        blind(subject, Some(Step::accepting(delete, GONE)), Step::accepting(add, EXISTS));
    }
    for (index, ListenWanted { host, endpoint }) in config.listens.iter().enumerate() {
        let command = Command::new(Verb::Listen)
            .with(Attribute::Xprt, &endpoint.xprt)
            .with(Attribute::Port, endpoint.port)
            .with(Attribute::Auth, &endpoint.auth.name)
            .with_some(Attribute::Host, host.as_ref());
        let command = with_keys(command, endpoint);
        let address = |endpoint: &Endpoint| format!("{}:{}", endpoint.xprt, endpoint.port);
        let is_first = !config.listens[..index].iter().any(|other| address(&other.endpoint) == address(endpoint));
        // The host tells apart those that listen on one port of several networks. The first goes by the port alone, which
        // is how it is noted in checkpoints.
        let host = host.as_deref().filter(|_| !is_first).map(|host| format!(" of {host}")).unwrap_or_default();
        let subject = Subject::Listener(address(endpoint) + &host);
        let has_failed = last_applied.knows(&subject) && !last_applied.contradicts(&failed_to_listen(&subject));
        let entry = AppliedEntry::new(subject.to_string(), &command.to_string());
        let withheld = if !has_failed && last_applied.contradicts(&entry) { LISTENS_OTHERWISE } else { "" };
        let listen = Step::accepting(command, if has_failed { &[] } else { EXISTS });
        blind(subject, None, Step { withheld, ..listen });
    }
}

fn enabling(service: Service) -> Command {
    Command::new(match service {
        Service::Streams => Verb::StreamEnable,
        Service::Messages => Verb::MsgEnable,
    })
}

fn disabling(service: Service) -> Command {
    Command::new(match service {
        Service::Streams => Verb::StreamDisable,
        Service::Messages => Verb::MsgDisable,
    })
}

/// Returns whether the last command that the daemon's process received for a service has enabled it.
pub fn is_enabled(service: Service, last_applied: &LastApplied) -> bool {
    last_applied.remembers(&AppliedEntry::new(Subject::Service(service).to_string(), &enabling(service).to_string()))
}

fn is_sampler_policy(setting: &Command) -> bool {
    matches!(setting.verb, Verb::SmplrpAdd | Verb::SmplrpStart)
}

/// Adds and starts the daemon's sampler policy. It needs the message service and the plugins that it changes.
pub(super) fn sampler_policy(config: &DaemonConfig, last_applied: &LastApplied, changes: &mut Vec<Change>) {
    for command in config.settings.iter().filter(|setting| is_sampler_policy(setting)) {
        let subject = Subject::Setting(command.verb.to_string());
        let entry = AppliedEntry::new(subject.to_string(), &command.to_string());
        if !last_applied.holds(&entry) {
            let steps = vec![Step::accepting(command.clone(), EXISTS_OR_RUNS)];
            changes.push(Change { subject, steps, remember: Some(entry) });
        }
    }
}

/// The log that a command sets the level of, where it is one of many.
fn log_of(setting: &Command) -> Option<&str> {
    setting.get(Attribute::Name).or(setting.get(Attribute::Regex)).filter(|_| setting.verb == Verb::LogLevel)
}

/// The beginning of the subjects of the levels of single logs.
const LEVEL_OF: &str = "log_level of ";

/// Sets the levels of single logs, which may be those of plugins, and gives a log that is not named any more the level of
/// the daemon. Has the daemon begin another log file when that is due.
pub(super) fn logs(config: &DaemonConfig, last_applied: &LastApplied, numbering: Numbering, changes: &mut Vec<Change>) {
    let mut levels: BTreeMap<String, Command> = BTreeMap::new();
    for key in last_applied.keys().filter_map(|key| key.strip_prefix("setting ")) {
        if let Some(log) = key.strip_prefix(LEVEL_OF) {
            let command = Command::new(Verb::LogLevel).with(Attribute::Level, "default").with(Attribute::Name, log);
            levels.insert(key.to_owned(), command);
        }
    }
    let named = config.settings.iter().filter_map(|setting| Some((format!("{LEVEL_OF}{}", log_of(setting)?), setting)));
    levels.extend(named.map(|(key, setting)| (key, setting.clone())));
    // 4.4 has one level for all logs, and would take this one for it.
    levels.retain(|_, _| numbering == Numbering::V45);
    let levels = levels.into_iter().map(|(key, command)| {
        let subject = Subject::Setting(key);
        let entry = AppliedEntry::new(subject.to_string(), &command.to_string());
        (subject, command, entry)
    });
    let file = log_file(config)
        .filter(|_| !last_applied.holds(&no_log_file()))
        .map(|entry| (Subject::LogFile, Command::new(Verb::Logrotate), entry));
    for (subject, command, entry) in levels.chain(file).filter(|(_, _, entry)| !last_applied.holds(entry)) {
        changes.push(Change { subject, steps: vec![command.into()], remember: Some(entry) });
    }
}

/// The entry that says since when a daemon writes into its log file.
pub(super) fn log_file(config: &DaemonConfig) -> Option<AppliedEntry> {
    Some(AppliedEntry::new(Subject::LogFile.to_string(), &config.log_file_since_us?.to_string()))
}

/// The entry that says that a daemon writes no log file.
pub fn no_log_file() -> AppliedEntry {
    AppliedEntry::new(Subject::LogFile.to_string(), "none")
}

/// Whether a daemon should have another level for some of its logs.
pub fn has_levels_of_logs(config: &DaemonConfig) -> bool {
    config.settings.iter().any(|setting| log_of(setting).is_some())
}

/// The entry that says that a daemon could not listen on an address. The daemon keeps the address all the same, and
/// refuses the next attempt because the address exists. But nothing listens there until the daemon restarts
/// ([`crate::ldmsd::operations::settings`]).
pub fn failed_to_listen(listener: &Subject) -> AppliedEntry {
    AppliedEntry::new(listener.to_string(), "failed")
}

/// Whether what was sent under a key still has an effect after it has left the configuration. A domain or a service
/// that nothing uses has none.
pub(super) fn stays_until_restart(key: &str) -> bool {
    let is_of_one_log = key.strip_prefix("setting ").is_some_and(|setting| setting.starts_with(LEVEL_OF));
    !is_of_one_log && ["environment variable ", "listener ", "setting "].iter().any(|kind| key.starts_with(kind))
}
