//! Parses the commands of one daemon into a [`ParsedDaemon`]. Each submodule handles one family of commands.

mod collecting;
mod command_line;
mod command_order;
mod fetching;
mod final_checks;
mod listening;
mod plugins;
mod tracked_command;
mod variables;

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::fmt::Display;

pub(super) use collecting::{ParsedAdvertiser, ParsedProducer};
pub(super) use plugins::{ParsedPlugin, PluginOption};
pub(super) use variables::VariableExpander;

use super::Location;
use super::limits::{Limit, LimitExceeded};
use super::lines::Line;
use super::remark::Remarks;
use super::sources::Source;
use crate::config::model::{
    AuthDomain, Endpoint, MessagingService, ProducerListener, StoragePolicy, Subscription, Updater, component_id_for,
};
use crate::config::yaml::diagnostic::{Position, Report};
use crate::config::yaml::node::{Entry, Node, Value};
use crate::config::yaml::record::{Key, Record};
use crate::import::shell::find_command_substitution;
use crate::ldmsd::{Command, Verb};
use crate::util::HasVariable;
use crate::util::encoding::unescape;
use crate::util::{Interval, Name};
use fetching::UpdaterSource;
use tracked_command::TrackedCommand;

/// The configuration of one daemon, as its commands specify it.
#[derive(Debug, Clone, Default)]
pub(super) struct ParsedDaemon {
    pub(super) location: Location,
    /// The daemon's name. It defaults to the host, or to the name of the file.
    pub(super) name: Name,
    /// The daemon's host, if a script or a process list specifies it.
    pub(super) host: Option<String>,
    /// Where the daemon is started, if it is started without any configuration.
    pub(super) unconfigured_at: Option<Location>,
    pub(super) environment: BTreeMap<String, String>,
    pub(super) options: BTreeMap<String, String>,
    /// Whether streams and messages are enabled, for each of the two that a command switches on or off.
    pub(super) services: BTreeMap<MessagingService, bool>,
    /// The authentication domain of commands that specify none.
    pub(super) default_auth: AuthDomain,
    pub(super) domains: BTreeMap<String, AuthDomain>,
    /// The listening endpoints. An endpoint without a host listens on all addresses.
    pub(super) listens: Vec<Endpoint>,
    pub(super) plugins: Vec<ParsedPlugin>,
    pub(super) producers: Vec<ParsedProducer>,
    pub(super) updaters: Vec<Updater>,
    /// The storage policies. Each refers to a plugin instance in `plugins`.
    pub(super) policies: Vec<StoragePolicy>,
    pub(super) subscriptions: Vec<Subscription>,
    pub(super) listeners: Vec<ProducerListener>,
    pub(super) advertisers: Vec<ParsedAdvertiser>,
    /// The name and the host of the daemon that `failover_config` pairs this one with, as far as they are given.
    pub(super) failover_peer: Vec<String>,
}

impl ParsedDaemon {
    /// Parses the commands of a daemon. The daemon is named after its host or, if that is unknown, the file at `path`.
    pub(super) fn read(
        Source { path, host, unconfigured_at, mut lines }: Source,
        expander: &mut VariableExpander,
        remarks: &mut Remarks,
    ) -> Result<ParsedDaemon, LimitExceeded> {
        let location = Location { file: path.as_str().into(), line: 0 };
        let name = to_hostlist_name(&host.clone().unwrap_or_else(|| daemon_name_from_path(&path)));
        let parsed = ParsedDaemon { location, name, host, unconfigured_at, ..ParsedDaemon::default() };
        let mut reader = DaemonParser {
            location: parsed.location.clone(),
            is_sent: false,
            parsed,
            remarks,
            started: BTreeSet::new(),
            start_expressions: Vec::new(),
            unmatched_producers: Vec::new(),
            localhost_listeners: Vec::new(),
            updaters: Vec::new(),
            subscription_sources: Vec::new(),
            updater_positions: HashMap::new(),
            used_variables: BTreeSet::new(),
        };
        // Like ldmsd, process first the commands that other commands may refer to.
        lines.sort_by_key(|line| match line.words.first().map(String::as_str) {
            Some("env" | "set" | "export") => 0,
            Some("option" | "auth_add" | "default_auth") => 1,
            _ => 2,
        });
        for line in &lines {
            reader.read_line(line, expander).map_err(|limit| limit.at(&line.location))?;
        }
        reader.finish();
        Ok(reader.parsed)
    }

    /// Returns the `producer` name that all sampler plugins agree on, or otherwise the daemon's name. A generated file
    /// keeps the name from which its default ID follows.
    pub(super) fn identity(&self) -> &str {
        let configs = self.plugins.iter().flat_map(|plugin| &plugin.configs);
        let default_id = ("component_id".to_owned(), Some(component_id_for(&self.name)));
        if configs.clone().flatten().any(|option| *option == default_id) {
            return &self.name;
        }
        let named = configs.flatten().filter(|(option, _)| option == "producer");
        let mut names = named.filter_map(|(_, value)| value.as_deref());
        let first = names.next().filter(|name| !name.has_variable() && *to_hostlist_name(name) == **name);
        match first {
            Some(first) if names.all(|name| name == first) => first,
            _ => &self.name,
        }
    }

    /// Returns the daemon's host, if any input specifies it.
    pub(super) fn own_host(&self) -> Option<&str> {
        let mut listens = self.listens.iter().filter_map(|listen| listen.host.as_deref());
        self.host.as_deref().or_else(|| listens.next())
    }

    /// Returns whether the listener to which a producer connects names its host.
    pub(super) fn is_bound(&self, producer: &ParsedProducer) -> bool {
        self.listens.iter().find(|listen| producer.connects_to(listen)).is_some_and(|listen| listen.host.is_some())
    }

    pub(super) fn shares_address_with(&self, other: &ParsedDaemon) -> bool {
        self.own_host().is_some_and(|host| other.own_host() == Some(host))
            && self.listens.iter().any(|listen| other.listens.iter().any(|other| other.port == listen.port))
    }

    /// Adds the objects that only the running daemon has, because they were configured manually.
    pub(super) fn merge_running(&mut self, running: ParsedDaemon) {
        fn add<T>(known: &mut Vec<T>, more: Vec<T>, name: fn(&T) -> &Name) {
            let mut names: HashSet<Name> = known.iter().map(|one| name(one).clone()).collect();
            known.extend(more.into_iter().filter(|one| names.insert(name(one).clone())));
        }
        self.unconfigured_at = None;
        add(&mut self.plugins, running.plugins, |plugin| &plugin.instance);
        add(&mut self.producers, running.producers, |producer| &producer.producer.name);
        add(&mut self.updaters, running.updaters, |updater| &updater.name);
        add(&mut self.policies, running.policies, |policy| &policy.name);
        add(&mut self.listeners, running.listeners, |listener| &listener.name);
    }

    pub(super) fn is_aggregator(&self) -> bool {
        !self.producers.is_empty()
            || !self.listeners.is_empty()
            || !self.updaters.is_empty()
            || !self.policies.is_empty()
    }

    /// Returns the named authentication domain, or the default domain. A plugin name is accepted as a domain name.
    pub(super) fn domain(&self, name: Option<&str>) -> AuthDomain {
        match name {
            None => self.default_auth.clone(),
            Some(name) => {
                self.domains.get(name).cloned().unwrap_or_else(|| AuthDomain::new(name, name, BTreeMap::new()))
            }
        }
    }
}

/// Derives a daemon's name from the path of its file.
fn daemon_name_from_path(path: &str) -> String {
    // A numeric extension is kept, because it distinguishes `agg.1` from `agg.2`.
    let is_extension = |end: &str| !end.is_empty() && end.bytes().all(|byte| byte.is_ascii_alphabetic());
    let name = path.rsplit('/').next().unwrap_or_default();
    let stem = name.rsplit_once('.').filter(|(stem, end)| !stem.is_empty() && is_extension(end));
    let stem = stem.map_or(name, |(stem, _)| stem);
    // `ldmsd@agg` is the instance `agg` of a systemd unit.
    let instance = stem.split_once('@').map(|(_, instance)| instance).filter(|instance| !instance.is_empty());
    unescape(instance.unwrap_or(stem)).into_owned()
}

/// Converts a text to a name that is valid in a hostlist.
pub(super) fn to_hostlist_name(text: &str) -> Name {
    let replaced = text.replace(|c: char| c.is_whitespace() || "[],".contains(c), "-");
    Name::from(if replaced.is_empty() { "ldmsd" } else { &replaced })
}

/// Returns whether a command that is not imported changes neither what is collected nor what is stored.
fn leaves_data_alone(verb: Verb) -> bool {
    use Verb::{DumpCfg, Example, Exit, LogLevel, LogStatus, Logrotate, Oneshot, QgroupInfo, StatsReset, Usage};
    [DumpCfg, Example, Exit, LogLevel, LogStatus, Logrotate, Oneshot, QgroupInfo, StatsReset, Usage].contains(&verb)
        || ["failover_", "profiling"].iter().any(|family| verb.word().starts_with(family))
}

/// Builds a [`ParsedDaemon`] from its commands, one at a time.
struct DaemonParser<'r> {
    parsed: ParsedDaemon,
    /// The location of the current command.
    location: Location,
    /// Whether a script sends the current command to the running daemon.
    is_sent: bool,
    remarks: &'r mut Remarks,
    /// The started objects, each identified by the verb that adds it and by its name.
    started: BTreeSet<(Verb, String)>,
    /// The expressions of `prdcr_start_regex` that are not applied yet.
    start_expressions: Vec<String>,
    /// The producers that no `prdcr_start_regex` has matched.
    unmatched_producers: Vec<String>,
    /// The listeners on `localhost` that only repeat another, each with the text of its omission.
    localhost_listeners: Vec<(Location, String)>,
    /// In the order of the updaters.
    updaters: Vec<UpdaterSource>,
    /// For each subscription, its location and the number of producers that were added before it.
    subscription_sources: Vec<(Location, usize)>,
    /// The position of the first updater of each name.
    updater_positions: HashMap<String, usize>,
    used_variables: BTreeSet<String>,
}

impl DaemonParser<'_> {
    fn read_line(&mut self, line: &Line, expander: &mut VariableExpander) -> Result<(), Limit> {
        (self.location, self.is_sent) = (line.location.clone(), line.is_sent);
        expander.credit_input(&line.words);
        let words: Vec<&str> = line.words.iter().map(String::as_str).collect();
        self.used_variables.extend(words.iter().copied().flat_map(variables::variable_names).map(str::to_owned));
        if let ["env" | "set" | "export", variables @ ..] = words.as_slice() {
            for (name, value) in variables.iter().filter_map(|variable| variable.split_once('=')) {
                if !self.reject_substitution(value) {
                    self.parsed.environment.insert(name.to_owned(), value.to_owned());
                }
            }
            return Ok(());
        }
        let is_option = words.first() == Some(&"option");
        let words: Vec<&str> = words.into_iter().filter(|word| is_option || !self.reject_substitution(word)).collect();
        let expanded: Vec<String> = match words.first() {
            // Plugin options keep their variables, because the values may differ between nodes.
            Some(&"config") => words.iter().map(|word| (*word).to_owned()).collect(),
            _ => words.iter().map(|word| expander.expand(word, &self.parsed.environment)).collect::<Result<_, _>>()?,
        };
        match Command::from_words(expanded.iter().map(String::as_str)) {
            Ok(command) => self.read_command(&TrackedCommand::new(&command)),
            Err(error) => self.omit(error),
        }
        Ok(())
    }

    fn read_command(&mut self, command: &TrackedCommand<'_>) {
        let switch = match command.verb {
            Verb::StreamEnable | Verb::StreamDisable => {
                Some((MessagingService::Streams, command.verb == Verb::StreamEnable))
            }
            Verb::MsgEnable | Verb::MsgDisable => Some((MessagingService::Messages, command.verb == Verb::MsgEnable)),
            _ => None,
        };
        if let Some((service, is_enabled)) = switch {
            self.parsed.services.insert(service, is_enabled);
            return;
        }
        match command.verb {
            Verb::Option => self.read_options(command.get("string").unwrap_or_default()),
            Verb::AuthAdd | Verb::DefaultAuth | Verb::Listen => self.read_listening(command),
            Verb::Load | Verb::Config | Verb::Start => self.read_plugin(command),
            Verb::FailoverConfig => {
                let peer = ["peer_name", "host"].into_iter().filter_map(|attribute| command.get(attribute));
                self.parsed.failover_peer = peer.map(str::to_owned).collect();
                return;
            }
            Verb::FailoverStart => {
                return self.note(
                    "maestro replaces the failover of ldmsd, and cannot configure this daemon until it gets `failover_stop`",
                );
            }
            verb if verb.is_query() => return,
            _ if self.read_setting(command) || self.read_collecting(command) => {}
            verb if leaves_data_alone(verb) => {
                return self.note(format!("command `{verb}` has no YAML equivalent and is ignored"));
            }
            verb => return self.omit(format!("command `{verb}` is not followed. Make its change in the YAML file")),
        }
        for (attribute, _) in command.take_unread() {
            self.note(format!("attribute `{attribute}` of `{}` has no YAML equivalent and is ignored", command.verb));
        }
    }

    fn note(&mut self, text: impl Into<String>) {
        self.remarks.add(&self.location, text);
    }

    fn omit(&mut self, reason: impl Display) {
        self.remarks.omit(&self.location, reason);
    }

    /// Returns whether a word contains a command substitution, whose output is unknown. If so, reports the omission.
    fn reject_substitution(&mut self, word: &str) -> bool {
        let Some(command) = find_command_substitution(word) else { return false };
        self.omit(format!(
            "import does not run commands, so the output of `{command}` is unknown. Replace the command with its output"
        ));
        true
    }

    fn required_name(&mut self, command: &TrackedCommand<'_>) -> Option<String> {
        let name = command.owned("name");
        if name.is_none() {
            self.omit(format!("`{}` requires `name`", command.verb));
        }
        name
    }

    /// Parses the attributes of a command as the YAML keys that the [`Record`] `R` declares.
    fn parse_record<R: Record>(&mut self, command: &TrackedCommand<'_>) -> Option<R> {
        let here = Position { line: 1, column: 1 };
        // These verbs take the attributes of the verb that the keys are declared for.
        let verb = match command.verb {
            Verb::BridgeAdd => Verb::PrdcrAdd,
            Verb::AdvertiserStart => Verb::AdvertiserAdd,
            verb => verb,
        };
        let entry = |key: &Key| {
            let attribute = key.attribute(verb.word())?;
            let text = command.get(attribute)?;
            let is_time = ["interval", "offset", "reconnect", "flush"].contains(&attribute);
            let time = if is_time { Interval::parse(text).ok() } else { None };
            let value = Node::new(here, Value::Text(time.map_or_else(|| text.to_owned(), |time| time.in_units())));
            Some(Entry { key: key.words[0].into(), key_position: here, value })
        };
        let document = Node::new(here, Value::Map(R::KEYS.iter().filter_map(entry).collect()));
        let report = Report::for_etcd();
        let record = R::read_whole(&document, &report);
        report.into_diagnostics().iter().for_each(|diagnostic| self.omit(&diagnostic.message));
        record
    }

    /// Parses an attribute as an interval, and adds a unit to a bare number.
    fn interval_attribute(&mut self, command: &TrackedCommand<'_>, word: &str) -> Option<Interval> {
        let time = Interval::parse(command.get(word)?).and_then(|interval| Interval::parse(&interval.in_units()));
        time.map_err(|error| self.omit(error)).ok()
    }
}
