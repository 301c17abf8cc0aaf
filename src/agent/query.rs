//! Builds the commands that query a daemon, and parses the responses.
//!
//! This module does no I/O, so a simulated cluster is observed by the same code as a real one. A [`StatusQuery`] reads
//! the daemon's configuration. The submodule `probe` detects changes cheaply, and `metric_sets` reads what an
//! aggregator collects.

use self::reading::Responses;
pub use self::reading::Unreadable;
use super::{Observed, Scope, Sections};
use crate::ldmsd::observation::{Dstat, ObservedListener, ObservedProducer, PluginSets, StartupSettings};
use crate::ldmsd::status::{ProducerCounts, SetInfo, SetMemory, Threads};
use crate::ldmsd::{Attribute, Build, Command, Numbering, Observation, Response, Verb};

pub mod message_counts;
pub(super) mod metric_sets;
pub(super) mod probe;
mod reading;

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
    /// separately, because producers connect and disconnect without a command. Counts that cannot be read may have changed.
    pub(super) fn changes_since(&self, earlier: &Fingerprint, sections: Sections) -> Scope {
        if self.cfg_cntr != earlier.cfg_cntr {
            return full_scope(sections);
        }
        let are_unchanged =
            self.cfg_cntr.is_none() || (self.producers.is_some() && self.producers == earlier.producers);
        Scope { all_producers: has_producers(sections) && !are_unchanged, ..Scope::default() }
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
    queries_version: bool,
}

impl StatusQuery {
    /// Creates a query for `scope`. If `needs_version` is set, a query for the plugins also reads the LDMS version.
    pub(crate) fn new(scope: Scope, sections: Sections, numbering: Numbering, needs_version: bool) -> StatusQuery {
        let queries_version = numbering == Numbering::V45 && needs_version && scope.plugins;
        StatusQuery { scope, sections, numbering, queries_version }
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
        if self.queries_version {
            commands.extend(Build::queries());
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
        if self.reads_own_sets() || (scope.plugins && self.sections.aggregates) {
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
    ///
    /// # Errors
    /// A response about the daemon's objects cannot be read. No change may then be derived from the others either.
    pub(crate) fn parse(
        &self,
        responses: &[Response],
        mut directory: Vec<SetInfo>,
    ) -> Result<(Observed, Fingerprint), Unreadable> {
        let scope = &self.scope;
        let is_busy = responses.iter().any(Response::is_daemon_busy);
        let mut responses = Responses(responses.iter());
        // A user who may not read the counter may change nothing either. The refusals of the changes then name the cause.
        let counter = responses.take();
        let is_denied = counter.is_some_and(|response| response.code == libc::EPERM);
        let mut observed = Observed {
            cfg_cntr: counter.filter(|_| !is_denied).map(parse_counter).transpose()?.filter(|_| !is_busy),
            is_busy: (is_busy || self.is_full()).then_some(is_busy),
            ..Observed::default()
        };
        let mut fingerprint = Fingerprint { cfg_cntr: observed.cfg_cntr, producers: None };
        if scope.all_producers {
            fingerprint.producers = responses.json(Verb::PrdcrStats).ok().flatten();
            observed.producers = responses.json(Verb::PrdcrStatus)?.map(Observation::producers_from);
        }
        for name in &scope.producers {
            let found = responses.take().map(parse_named_producer).transpose()?;
            observed.some_producers.extend(found.map(|found| (name.clone(), found)));
        }
        let listings = usize::from(scope.all_samples) + scope.samples.len();
        if listings > 0 {
            let listings: Vec<&Response> = responses.0.by_ref().take(listings).collect();
            observed.samples = metric_sets::parse_sets(listings);
        }
        if self.queries_version {
            let [threads, version] = [responses.take(), responses.take()];
            observed.build = threads.zip(version).and_then(|(threads, version)| Build::identify(threads, version));
        } else if self.numbering == Numbering::V44 {
            observed.build = Some(Build::V44);
        }
        if scope.listeners {
            observed.listeners = responses.take().map(parse_listeners).transpose()?.map(Observation::listeners_from);
        }
        if scope.updaters {
            let updaters = responses.json(Verb::UpdtrStatus)?;
            let matches = responses.json(Verb::UpdtrMatchList);
            let both = updaters.zip(if is_denied { matches.unwrap_or(Some(Vec::new())) } else { matches? });
            observed.updaters = both.map(|(updaters, matches)| Observation::updaters_from(updaters, matches));
        }
        if scope.policies {
            observed.policies = responses.json(Verb::StrgpStatus)?.map(Observation::policies_from);
        }
        // A busy daemon lists its plugins, but not their metric sets.
        if is_busy {
            return Ok((observed, fingerprint));
        }
        observed.copies = scope.copies.then(|| directory.clone());
        if scope.plugins {
            let mut plugins: Option<Vec<_>> = responses.json(Verb::PlugnStatus)?;
            let mut sets: Vec<PluginSets> = match self.sections {
                Sections { samples: true, .. } => responses.json(Verb::PlugnSets)?.unwrap_or_default(),
                // Only the write meter depends on this response.
                Sections { aggregates: true, .. } => responses.json(Verb::PlugnSets).ok().flatten().unwrap_or_default(),
                _ => Vec::new(),
            };
            if let Some(plugins) = &mut plugins
                && let Some(dstat) = Dstat::among(plugins, &sets)
            {
                dstat.hide(plugins, &mut sets, &mut directory);
                observed.dstat = (self.sections.aggregates || dstat.is_meter()).then(|| Box::new(dstat));
            }
            if self.reads_own_sets() {
                observed.published = Some(Observation::published_from(&directory));
                observed.newest = Some(Observation::newest_from(&sets, &directory));
            } else {
                sets.clear();
            }
            observed.plugins = plugins.map(|plugins| Observation::plugins_from(plugins, sets, directory));
        }
        if scope.at_start {
            let threads: Threads = responses.json(Verb::ThreadStats).ok().flatten().unwrap_or_default();
            let memory: Option<SetMemory> = responses.json(Verb::SetStats).ok().flatten();
            observed.at_start = Some(StartupSettings {
                memory_kb: memory.map(|memory| memory.total_kb as i64),
                worker_threads: threads.workers(),
                storage_threads: threads.storage(),
            });
        }
        Ok((observed, fingerprint))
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

fn parse_counter(response: &Response) -> Result<u64, Unreadable> {
    reading::with(Verb::CfgCntr, response, |response| Ok(response.config_counter()))?
        .ok_or_else(|| Unreadable { query: Verb::CfgCntr.word(), problem: "expected a number".to_owned() })
}

/// Parses the response to `prdcr_status name=`. Returns `None` if there is no such producer.
fn parse_named_producer(response: &Response) -> Result<Option<ObservedProducer>, Unreadable> {
    if response.code == NO_SUCH_PRODUCER {
        return Ok(None);
    }
    Ok(reading::json::<Vec<ObservedProducer>>(Verb::PrdcrStatus, response)?.into_iter().next())
}

/// Parses the response to `prdcr_listen_status`. LDMS has neither the command nor listeners before 4.4.5.
fn parse_listeners(response: &Response) -> Result<Vec<ObservedListener>, Unreadable> {
    if response.code == libc::ENOSYS { Ok(Vec::new()) } else { reading::json(Verb::PrdcrListenStatus, response) }
}
