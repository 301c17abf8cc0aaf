//! Builds the commands that query a daemon, and parses the responses.
//!
//! This module does no I/O, so a simulated cluster is observed by the same code as a real one. A [`StatusQuery`] reads
//! the daemon's configuration. The submodule `probe` detects changes cheaply, and `metric_sets` reads what an
//! aggregator collects.

use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};

use super::{Observed, Scope, Sections};
use crate::ldmsd::observation::{ObservedProducer, PluginSets, StartupSettings};
use crate::ldmsd::status::{DaemonVersion, ProducerCounts, SetInfo, SetMemory};
use crate::ldmsd::{Attribute, Command, LdmsVersion, Numbering, Observation, Response, Verb};
use crate::util::excerpt;

pub mod message_counts;
pub(super) mod metric_sets;
pub(super) mod probe;

/// A name that no storage policy has.
const NO_POLICY: &str = "-";
/// ENOENT: there is no such producer.
const NO_SUCH_PRODUCER: i32 = 2;

/// Returns the scope that covers everything worth querying on a daemon with these roles.
pub(crate) fn full_scope(sections: Sections) -> Scope {
    Scope {
        all_producers: has_producers(sections),
        producers: Vec::new(),
        listeners: sections.listens,
        updaters: sections.aggregates,
        policies: sections.aggregates,
        plugins: true,
        at_start: sections.starts_with,
        all_samples: false,
        samples: Vec::new(),
        copies: false,
    }
}

/// The counters that a probe reads. While they stay the same, the daemon does not need to be queried again.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Fingerprint {
    pub(super) cfg_cntr: Option<u64>,
    /// Boxed, because nearly all daemons are samplers and have no producers.
    producers: Option<Box<ProducerCounts>>,
}

impl Fingerprint {
    /// Returns the parts of the daemon that may have changed since `earlier`. The producer counts are compared
    /// separately, because producers connect and disconnect without a command.
    pub(super) fn changes_since(&self, earlier: &Fingerprint, sections: Sections) -> Scope {
        if self.cfg_cntr != earlier.cfg_cntr {
            return full_scope(sections);
        }
        Scope { all_producers: has_producers(sections) && self.producers != earlier.producers, ..Scope::default() }
    }

    /// Overwrites the counters that `later` has a value for.
    pub(super) fn merge(&mut self, later: Fingerprint) {
        self.cfg_cntr = later.cfg_cntr.or(self.cfg_cntr);
        self.producers = later.producers.or(self.producers.take());
    }
}

/// One query of a daemon's state, made of several commands.
#[derive(Debug, Clone)]
pub(crate) struct StatusQuery {
    scope: Scope,
    sections: Sections,
    numbering: Numbering,
    /// Whether to send `strgp_pi_stats`. Only the development branch knows that command, and nothing else identifies
    /// that branch.
    queries_branch: bool,
    queries_version: bool,
}

impl StatusQuery {
    /// Creates a query for `scope`. If `needs_version` is set, a query for the plugins also reads the LDMS version.
    pub(crate) fn new(scope: Scope, sections: Sections, numbering: Numbering, needs_version: bool) -> StatusQuery {
        let is_v45 = numbering == Numbering::V45;
        let queries_version = is_v45 && needs_version && scope.plugins;
        let queries_branch = queries_version || (is_v45 && scope.all_producers && sections.aggregates);
        StatusQuery { scope, sections, numbering, queries_branch, queries_version }
    }

    /// Returns the commands to send. The counters of the [`Fingerprint`] come first, so that the next probe notices a
    /// change that happens during the query.
    pub(crate) fn commands(&self) -> Vec<Command> {
        let scope = &self.scope;
        let mut commands = vec![Command::new(Verb::CfgCntr)];
        if scope.all_producers {
            // The counts are read only together with all producers. Otherwise they would hide changes to the producers
            // that were not queried.
            commands.extend([Verb::PrdcrStats, Verb::PrdcrStatus].map(Command::new));
        }
        commands.extend(scope.producers.iter().map(|name| Command::new(Verb::PrdcrStatus).with(Attribute::Name, name)));
        if scope.all_samples {
            commands.push(Command::new(Verb::PrdcrSetStatus));
        }
        commands.extend(scope.samples.iter().map(|set| metric_sets::command_for_set(set)));
        if self.queries_branch {
            commands.push(Command::new(Verb::StrgpPiStats).with(Attribute::Name, NO_POLICY));
        }
        if self.queries_version {
            commands.push(Command::new(Verb::Version));
        }
        if scope.listeners {
            commands.push(Command::new(Verb::PrdcrListenStatus));
        }
        if scope.updaters {
            commands.extend([Verb::UpdtrStatus, Verb::UpdtrMatchList].map(Command::new));
        }
        if scope.policies {
            commands.push(Command::new(Verb::StrgpStatus));
        }
        if scope.plugins {
            commands.push(Command::new(Verb::PlugnStatus));
        }
        if self.reads_own_sets() {
            commands.push(Command::new(Verb::PlugnSets));
        }
        if scope.at_start {
            commands.extend([Command::new(Verb::ThreadStats), set_memory_command()]);
        }
        commands
    }

    pub(super) fn is_full(&self) -> bool {
        self.scope == Scope { at_start: self.scope.at_start, ..full_scope(self.sections) }
    }

    /// Returns whether the query reads nothing but `cfg_cntr`, the count of configuration commands.
    pub(super) fn is_counter_only(&self) -> bool {
        self.scope == Scope::default()
    }

    /// Returns whether the directory of metric sets must be listed too. The directory contains the sets' update hints.
    pub(crate) fn needs_directory(&self) -> bool {
        self.reads_own_sets() || self.scope.copies
    }

    fn reads_own_sets(&self) -> bool {
        self.scope.plugins && self.sections.samples
    }

    /// Parses the responses to [`StatusQuery::commands`], in the same order. `directory` is empty if it is not needed.
    pub(crate) fn parse(&self, responses: &[Response], directory: Vec<SetInfo>) -> (Observed, Fingerprint) {
        let scope = &self.scope;
        let is_busy = responses.iter().any(Response::is_daemon_busy);
        let mut responses = responses.iter();
        let mut observed = Observed {
            cfg_cntr: responses.next().and_then(Response::config_counter).filter(|_| !is_busy),
            is_busy: (is_busy || self.is_full()).then_some(is_busy),
            ..Observed::default()
        };
        let mut fingerprint = Fingerprint { cfg_cntr: observed.cfg_cntr, producers: None };
        if scope.all_producers {
            fingerprint.producers = responses.next().and_then(|response| response.json().ok());
            observed.producers = responses.next().and_then(parse_json).map(Observation::producers_from);
        }
        observed.some_producers = scope
            .producers
            .iter()
            .filter_map(|name| Some((name.clone(), parse_named_producer(responses.next()?)?)))
            .collect();
        let listings = usize::from(scope.all_samples) + scope.samples.len();
        if listings > 0 {
            observed.samples = Some(metric_sets::parse_sets(responses.by_ref().take(listings)));
        }
        if self.queries_branch {
            observed.ldms = responses.next().map(LdmsVersion::from_probe);
        } else if self.numbering == Numbering::V44 {
            observed.ldms = Some(LdmsVersion::V44);
        }
        if self.queries_version {
            observed.version = responses.next().and_then(parse_version);
        }
        if scope.listeners {
            observed.listeners = responses.next().and_then(parse_json).map(Observation::listeners_from);
        }
        if scope.updaters {
            let updaters = responses.next().and_then(parse_json);
            let matches = responses.next().and_then(parse_json).unwrap_or_default();
            observed.updaters = updaters.map(|updaters| Observation::updaters_from(updaters, matches));
        }
        if scope.policies {
            observed.policies = responses.next().and_then(parse_json).map(Observation::policies_from);
        }
        // A busy daemon lists its plugins, but not their metric sets.
        if is_busy {
            return (observed, fingerprint);
        }
        observed.copies = scope.copies.then(|| directory.clone());
        if scope.plugins {
            let plugins = responses.next().and_then(parse_json);
            let mut sets: Vec<PluginSets> = Vec::new();
            if self.reads_own_sets() {
                sets = responses.next().and_then(parse_json).unwrap_or_default();
                observed.published = Some(Observation::published_from(&directory));
                observed.newest = Some(Observation::newest_from(&sets, &directory));
            }
            observed.plugins = plugins.map(|plugins| Observation::plugins_from(plugins, sets, directory));
        }
        if scope.at_start {
            let threads = responses.next().and_then(parse_json).unwrap_or_default();
            let memory = responses.next().and_then(parse_json);
            observed.at_start = Some(startup_resources(threads, memory));
        }
        (observed, fingerprint)
    }
}

/// Returns whether a command lists all objects of a kind, which can take seconds on a large aggregator.
pub(super) fn lists_all_objects(command: &Command) -> bool {
    use Verb::{PlugnSets, PrdcrSetStatus, PrdcrStatus, StoreTimeStats, UpdateTimeStats, UpdtrMatchList, UpdtrStatus};
    matches!(
        command.verb,
        PrdcrStatus | PrdcrSetStatus | UpdtrStatus | UpdtrMatchList | PlugnSets | StoreTimeStats | UpdateTimeStats
    ) && command.get(Attribute::Name).is_none()
        && command.get(Attribute::Instance).is_none()
}

/// Returns whether the daemon lists producers: those that it collects from, or the connections over which it advertises
/// itself.
fn has_producers(sections: Sections) -> bool {
    sections.aggregates || sections.advertises
}

/// Returns the query for the memory for metric sets. LDMS 4.4 crashes on `set_stats` without the attribute `summary`.
fn set_memory_command() -> Command {
    Command::new(Verb::SetStats).with(Attribute::Summary, "false")
}

/// The response to `thread_stats`.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Threads {
    #[serde(rename = "worker_threads")]
    worker: Option<Vec<IgnoredAny>>,
    #[serde(rename = "storage threads")]
    storage: Option<Vec<IgnoredAny>>,
}

fn startup_resources(threads: Threads, memory: Option<SetMemory>) -> StartupSettings {
    StartupSettings {
        memory_kb: memory.map(|memory| memory.total_kb as i64),
        worker_threads: threads.worker.as_ref().map(Vec::len),
        storage_threads: threads.storage.as_ref().map(Vec::len),
    }
}

/// Parses a JSON response. Returns `None` if the query was refused or the response is malformed; the cached state then
/// stays as it is.
fn parse_json<T: DeserializeOwned + Default>(response: &Response) -> Option<T> {
    if !response.is_ok() {
        tracing::debug!("the daemon rejected a status query: {} {}", response.code, excerpt(&response.text()));
        return None;
    }
    if response.text().is_empty() {
        return Some(T::default());
    }
    response.json().inspect_err(|error| tracing::debug!("cannot parse a response: {error}")).ok()
}

fn parse_version(response: &Response) -> Option<String> {
    let text = response.text();
    // LDMS 4.5.1 replies in text form, with the version of its plugin interface.
    let is_release = text.trim_start().starts_with('{');
    response
        .is_ok()
        .then(|| if is_release { DaemonVersion::parse(&text).ldmsd.unwrap_or_default() } else { "UNKNOWN".to_owned() })
}

/// Parses the response to `prdcr_status name=`. Returns `Some(None)` if there is no such producer.
fn parse_named_producer(response: &Response) -> Option<Option<ObservedProducer>> {
    if response.code == NO_SUCH_PRODUCER {
        return Some(None);
    }
    let producers: Vec<ObservedProducer> = parse_json(response)?;
    Some(producers.into_iter().next())
}
