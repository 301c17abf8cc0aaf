//! Sends a daemon's write-only settings ([`crate::ldmsd::operations::unshown`]): environment, options, stream and
//! message services, authentication domains and listeners. They are sent once to each daemon process, before any
//! producer connects ([`crate::ldmsd::operations::subscriptions`]), and again when the desired value changes.

use std::collections::BTreeMap;

use itertools::Itertools;

use super::applied_key::AppliedKey;
use super::change::{AppliedEntry, Change, Step, with_keys};
use super::config::{DaemonConfig, ListenWanted};
use super::last_applied::LastApplied;
use super::subject::Subject;
use crate::config::model::{AuthDomain, MessagingService};
use crate::ldmsd::{Attribute, Command, Numbering, Verb};

/// EEXIST: the object already exists, which counts as success.
const EXISTS: &[i32] = &[17];
const LISTEN_NEEDS_RESTART: &str = "listen was not sent, because ldmsd is already listening there and \
    applies a new authentication, `quota` or `rx_rate` only at startup. Restart this ldmsd";
/// The daemon has the sampler policy from its own configuration file.
const EXISTS_OR_RUNS: &[i32] = &[16, 17];
const STAYS_DISABLED: &str =
    "stream_enable was not sent, because ldmsd 4.4 cannot enable a disabled stream service. Restart this ldmsd";

/// ENOENT: the object no longer exists.
const GONE: &[i32] = &[2];

pub(super) fn changes(
    config: &DaemonConfig,
    last_applied: &LastApplied,
    numbering: Numbering,
    changes: &mut Vec<Change>,
) {
    // `undo` comes before the command if something else was sent for the subject earlier.
    let mut send_once = |subject: Subject, undo: Option<Step>, step: Step| {
        let entry = AppliedEntry::new(&subject, &step.command.to_string());
        if !last_applied.holds(&entry) {
            let undo = if last_applied.contradicts(&entry) { undo } else { None };
            changes.push(Change::recorded(subject, undo.into_iter().chain([step]).collect(), entry));
        }
    };

    // The environment comes first, since what follows may refer to it.
    for (variable, value) in &config.environment {
        send_once(Subject::Environment(variable.clone()), None, variable_command(variable, value).into());
    }
    for setting in
        config.settings.iter().filter(|setting| targeted_logs(setting).is_none() && !is_sampler_policy(setting))
    {
        send_once(Subject::Setting(setting.verb.to_string()), None, setting.clone().into());
    }
    // 4.4 has no message service. Its stream service runs from the start, and can only be disabled.
    let is_v44 = numbering == Numbering::V44;
    for service in config.services.iter().rev() {
        let subject = Subject::Service(*service);
        if !is_v44 {
            send_once(subject, None, enable_command(*service).into());
        } else if last_applied.knows(&subject) {
            send_once(subject, None, Step { withheld: STAYS_DISABLED, ..enable_command(*service).into() });
        }
    }
    for service in config.disabled_services.iter().filter(|service| !is_v44 || **service == MessagingService::Streams) {
        send_once(Subject::Service(*service), None, disable_command(*service).into());
    }
    for domain in config.auth_domains.values() {
        let options = domain.options.iter().map(|(key, value)| format!("{key}={value}")).join(" ");
        let add = Command::new(Verb::AuthAdd)
            .with(Attribute::Name, &domain.name)
            .with(Attribute::Plugin, &domain.plugin)
            .with_some(Attribute::String, (!options.is_empty()).then_some(options));
        // A domain cannot be changed, so it is re-created. Its existing users keep the old domain.
        let delete = Command::new(Verb::AuthDel).with(Attribute::Name, &domain.name);
        let subject = Subject::AuthDomain(domain.name.clone());
        send_once(subject, Some(Step::accepting(delete, GONE)), Step::accepting(add, EXISTS));
    }
    for (subject, listen) in listeners(config) {
        if !config.may_have_default_auth && was_sent_open(&subject, listen, last_applied) {
            continue;
        }
        let command = listen_command(listen, &listen.endpoint.auth);
        let has_failed = last_applied.knows(&subject) && !last_applied.contradicts(&failed_to_listen_entry(&subject));
        let entry = AppliedEntry::new(&subject, &command.to_string());
        let withheld = if !has_failed && last_applied.contradicts(&entry) { LISTEN_NEEDS_RESTART } else { "" };
        let listen = Step::accepting(command, if has_failed { &[] } else { EXISTS });
        send_once(subject, None, Step { withheld, ..listen });
    }
}

pub(super) fn variable_command(variable: &str, value: &str) -> Command {
    Command::new(Verb::Env).with(Attribute::String, format!("{variable}={value}"))
}

/// Returns the daemon's listeners, each with the subject under which it is recorded.
fn listeners(config: &DaemonConfig) -> impl Iterator<Item = (Subject, &ListenWanted)> {
    let address = |listen: &ListenWanted| format!("{}:{}", listen.endpoint.xprt, listen.endpoint.port);
    config.listens.iter().enumerate().map(move |(index, listen)| {
        let is_first = !config.listens[..index].iter().any(|other| address(other) == address(listen));
        // The host distinguishes listeners on the same port of several networks. The first listener is identified by
        // its port alone, as existing checkpoints record it.
        let host = match &listen.host {
            Some(host) if !is_first => format!(" of {host}"),
            _ => String::new(),
        };
        (Subject::Listener(address(listen) + &host), listen)
    })
}

fn listen_command(ListenWanted { host, endpoint }: &ListenWanted, auth: &AuthDomain) -> Command {
    let command = Command::new(Verb::Listen)
        .with(Attribute::Xprt, &endpoint.xprt)
        .with(Attribute::Port, endpoint.port)
        .with_some(Attribute::Auth, auth.attribute())
        .with_some(Attribute::Host, host.as_ref());
    with_keys(command, endpoint)
}

/// Returns whether a listener without `auth` in the configuration was sent to the current process with `auth=none`.
fn was_sent_open(subject: &Subject, listen: &ListenWanted, last_applied: &LastApplied) -> bool {
    let open = listen_command(listen, &AuthDomain::none());
    listen.endpoint.auth.is_omitted && last_applied.remembers(&AppliedEntry::new(subject, &open.to_string()))
}

fn enable_command(service: MessagingService) -> Command {
    Command::new(match service {
        MessagingService::Streams => Verb::StreamEnable,
        MessagingService::Messages => Verb::MsgEnable,
    })
}

fn disable_command(service: MessagingService) -> Command {
    Command::new(match service {
        MessagingService::Streams => Verb::StreamDisable,
        MessagingService::Messages => Verb::MsgDisable,
    })
}

/// Returns whether the last command that the daemon's process received for a service has enabled it.
pub fn is_enabled(service: MessagingService, last_applied: &LastApplied) -> bool {
    last_applied.remembers(&AppliedEntry::new(&Subject::Service(service), &enable_command(service).to_string()))
}

fn is_sampler_policy(setting: &Command) -> bool {
    matches!(setting.verb, Verb::SmplrpAdd | Verb::SmplrpStart)
}

/// Adds and starts the daemon's sampler policy. It needs the message service and the plugins that it changes.
pub(super) fn sampler_policy(config: &DaemonConfig, last_applied: &LastApplied, changes: &mut Vec<Change>) {
    for command in config.settings.iter().filter(|setting| is_sampler_policy(setting)) {
        let subject = Subject::Setting(command.verb.to_string());
        let entry = AppliedEntry::new(&subject, &command.to_string());
        if !last_applied.holds(&entry) {
            let steps = vec![Step::accepting(command.clone(), EXISTS_OR_RUNS)];
            changes.push(Change::recorded(subject, steps, entry));
        }
    }
}

/// Returns the name or expression of the logs whose level a command sets, if it applies to specific logs.
fn targeted_logs(setting: &Command) -> Option<&str> {
    if setting.verb == Verb::LogLevel { setting.get(Attribute::Name).or(setting.get(Attribute::Regex)) } else { None }
}

/// Sets the levels of single logs, which may belong to plugins, and resets a log that is no longer configured to the
/// daemon's level. Also rotates the log file when that is due.
pub(super) fn logs(config: &DaemonConfig, last_applied: &LastApplied, numbering: Numbering, changes: &mut Vec<Change>) {
    let mut levels: BTreeMap<String, Command> = BTreeMap::new();
    for key in last_applied.keys() {
        if let AppliedKey::Of(Subject::LogLevel(log)) = key {
            let command = Command::new(Verb::LogLevel).with(Attribute::Level, "default").with(Attribute::Name, log);
            levels.insert(log.clone(), command);
        }
    }
    levels.extend(
        config.settings.iter().filter_map(|setting| Some((targeted_logs(setting)?.to_owned(), setting.clone()))),
    );
    // 4.4 has one level for all logs, and would apply these commands to all of them.
    if numbering != Numbering::V45 {
        levels.clear();
    }
    let levels = levels.into_iter().map(|(log, command)| {
        let subject = Subject::LogLevel(log);
        let entry = AppliedEntry::new(&subject, &command.to_string());
        (subject, command, entry)
    });
    let file = if last_applied.holds(&no_log_file_entry()) { None } else { log_file(config) };
    let file = file.map(|entry| (Subject::LogFile, Command::new(Verb::Logrotate), entry));
    for (subject, command, entry) in levels.chain(file).filter(|(_, _, entry)| !last_applied.holds(entry)) {
        changes.push(Change::recorded(subject, vec![command.into()], entry));
    }
}

/// Returns the [`LastApplied`] entry that records when a daemon's log file was started.
pub(super) fn log_file(config: &DaemonConfig) -> Option<AppliedEntry> {
    Some(AppliedEntry::new(&Subject::LogFile, &config.log_file_since_us?.to_string()))
}

/// Returns the [`LastApplied`] entry that records that a daemon writes no log file.
pub(crate) fn no_log_file_entry() -> AppliedEntry {
    AppliedEntry::new(&Subject::LogFile, "none")
}

/// Returns whether the configuration sets the level of any single log.
pub(crate) fn has_per_log_levels(config: &DaemonConfig) -> bool {
    config.settings.iter().any(|setting| targeted_logs(setting).is_some())
}

/// Returns the [`LastApplied`] entry that records that a daemon failed to listen on an address. The daemon keeps the
/// address anyway, and refuses a retry because the address exists. Nothing listens there until the daemon restarts
/// ([`crate::ldmsd::operations::settings`]).
pub(crate) fn failed_to_listen_entry(listener: &Subject) -> AppliedEntry {
    AppliedEntry::new(listener, "failed")
}

/// Returns whether what was sent under a [`LastApplied`] key still has an effect after its removal from the
/// configuration. An unused authentication domain or service has none.
pub(super) fn stays_until_restart(key: &AppliedKey) -> bool {
    matches!(key, AppliedKey::Of(Subject::Environment(_) | Subject::Listener(_) | Subject::Setting(_)))
}
