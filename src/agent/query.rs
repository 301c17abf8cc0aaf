//! Decides what to ask a daemon about itself, part by part, and reads its answers. This needs no socket, so that a
//! simulated cluster is observed by the same code as a real one.

use std::collections::BTreeMap;

use litemap::LiteMap;
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};

use super::Sections;
use crate::ldmsd::observation::{
    AtStart, NewestSample, ObservedListener, ObservedPlugin, ObservedPolicy, ObservedProducer, ObservedUpdater,
    PluginSets, PublishedSet,
};
use crate::ldmsd::status::{CollectedSet, DaemonVersion, ProducerCounts, SetInfo, SetMemory, Stored};
use crate::ldmsd::{Attribute, Command, Numbering, Observation, Response, Verb};
use crate::notation::{Name, excerpt};

/// A name that no storage policy has.
const NO_POLICY: &str = "-";
/// ENOENT: there is no such producer.
const NO_SUCH_PRODUCER: i32 = 2;
/// ENOSYS: the daemon does not know the command.
const NOT_IMPLEMENTED: i32 = 38;

/// All that a cheap probe sees of a daemon. As long as this stays the same, the daemon need not be observed again.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Fingerprint {
    pub(super) cfg_cntr: Option<u64>,
    /// Boxed, since nearly all daemons are samplers and have none.
    producers: Option<Box<ProducerCounts>>,
}

impl Fingerprint {
    /// The parts that may have changed since `before`. Producers are compared apart from the command counter, because
    /// connections come and go without a command.
    pub fn doubts(&self, before: &Fingerprint, sections: Sections) -> Scope {
        if self.cfg_cntr != before.cfg_cntr {
            return everything(sections);
        }
        Scope { all_producers: has_producers(sections) && self.producers != before.producers, ..Scope::default() }
    }

    /// Takes over what a later look has seen.
    pub fn update(&mut self, later: Fingerprint) {
        self.cfg_cntr = later.cfg_cntr.or(self.cfg_cntr);
        self.producers = later.producers.or(self.producers.take());
    }
}

/// Whether the answers to a [`probe`] are all that there is to know: the daemon only samples, and has never taken a command.
/// They are the first answers of an [`Inquiry`], too.
pub(super) fn is_bare(answers: &[Response], sections: Sections) -> bool {
    !has_producers(sections) && !sections.starts_with && read_probe(answers, sections).cfg_cntr == Some(0)
}

/// The questions of a probe: cheap to ask and to answer, some hundred bytes however many producers there are.
pub fn probe(sections: Sections) -> Vec<Command> {
    let questions = match has_producers(sections) {
        true => &[Verb::DaemonStatus, Verb::CfgCntr, Verb::PrdcrStats][..],
        // One for each of tens of thousands.
        false => &[Verb::CfgCntr],
    };
    questions.iter().copied().map(Command::new).collect()
}

/// Reads the answers to [`probe`], in their order.
pub fn read_probe(answers: &[Response], sections: Sections) -> Fingerprint {
    let counter = usize::from(has_producers(sections));
    Fingerprint {
        cfg_cntr: answers.get(counter).and_then(Response::config_counter),
        producers: answers.get(counter + 1).and_then(|answer| answer.json().ok()),
    }
}

/// Asks an aggregator what it has of a metric set. The question does not name the producer: a producer that was asked for
/// by name can never be deleted again.
pub(super) fn ask_for_set(set: &String) -> Command {
    Command::new(Verb::PrdcrSetStatus).with(Attribute::Instance, set)
}

/// Reads the answers to [`ask_for_set`], one for each set that was asked for.
pub(super) fn read_sets(asked: Vec<String>, answers: &[Response]) -> Collected {
    let sets = answers.iter().filter_map(parsed::<Vec<CollectedSet>>).flatten().collect();
    Collected { sets, of: Some(asked), ..Collected::default() }
}

/// The questions for all metric sets that an aggregator has of its producers, and for what its `stores` have taken.
pub(super) fn ask_for_collected(stores: bool) -> Vec<Command> {
    // A daemon that hangs is noticed sooner by a question whose answer takes no time.
    let first = [Command::new(Verb::DaemonStatus), ask_for_memory(), Command::new(Verb::PrdcrSetStatus)];
    first.into_iter().chain(stores.then(|| Command::new(Verb::StoreTimeStats))).collect()
}

/// Asks how much memory for metric sets there is. A daemon of the 4.4 line dies of `set_stats` alone.
fn ask_for_memory() -> Command {
    Command::new(Verb::SetStats).with(Attribute::Summary, "false")
}

/// The threads of a daemon, as `thread_stats` lists them.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Threads {
    #[serde(rename = "worker_threads")]
    worker: Option<Vec<IgnoredAny>>,
    #[serde(rename = "storage threads")]
    storage: Option<Vec<IgnoredAny>>,
}

/// Reads the answers to [`ask_for_collected`]; `None` if the sets are not told.
pub(super) fn read_collected(answers: &[Response]) -> Option<Collected> {
    let [_, memory, sets, stored @ ..] = answers else { return None };
    Some(Collected { sets: parsed(sets)?, of: None, memory: parsed(memory), stored: stored.first().and_then(parsed) })
}

/// Whether a question asks for all objects of a kind. On a large aggregator, the answer may take seconds.
pub(super) fn lists_everything(question: &Command) -> bool {
    use Verb::{PlugnSets, PrdcrSetStatus, PrdcrStatus, StoreTimeStats, UpdtrMatchList, UpdtrStatus};
    matches!(question.verb, PrdcrStatus | PrdcrSetStatus | UpdtrStatus | UpdtrMatchList | PlugnSets | StoreTimeStats)
        && question.get(Attribute::Name).is_none()
        && question.get(Attribute::Instance).is_none()
}

/// Whether the daemon lists connections among its producers: those to the producers that it collects from, or those by
/// which it advertises itself.
fn has_producers(sections: Sections) -> bool {
    sections.aggregates || sections.advertises
}

pub fn everything(sections: Sections) -> Scope {
    let aggregates = sections.aggregates;
    Scope {
        all_producers: has_producers(sections),
        producers: Vec::new(),
        listeners: sections.listens,
        updaters: aggregates,
        policies: aggregates,
        plugins: true,
        at_start: sections.starts_with,
    }
}

/// An observation of one daemon: its questions, and how the answers are read.
#[derive(Debug, Clone)]
pub struct Inquiry {
    scope: Scope,
    sections: Sections,
    /// Whether to ask `strgp_pi_stats`, which only the development line knows. Nothing else tells whether a daemon is
    /// of that line.
    asks_line: bool,
    asks_version: bool,
}

impl Inquiry {
    /// With `wants_version`, a look at the plugins asks for that, too.
    pub fn new(scope: Scope, sections: Sections, numbering: Numbering, wants_version: bool) -> Inquiry {
        let asks_version = wants_version && scope.plugins && numbering == Numbering::V45;
        let asks_line = asks_version || (scope.all_producers && sections.aggregates && numbering == Numbering::V45);
        Inquiry { scope, sections, asks_line, asks_version }
    }

    /// The counters of the fingerprint come first, so that the next probe notices a change that happens between the
    /// questions.
    pub fn questions(&self) -> Vec<Command> {
        let scope = &self.scope;
        let mut commands = vec![Command::new(Verb::CfgCntr)];
        let ask = |commands: &mut Vec<Command>, asked: bool, verb| commands.extend(asked.then(|| Command::new(verb)));
        // The counts are asked only together with all producers. Alone, they would hide what has changed about
        // producers that were not asked for.
        ask(&mut commands, scope.all_producers, Verb::PrdcrStats);
        ask(&mut commands, scope.all_producers, Verb::PrdcrStatus);
        let by_name = |name| Command::new(Verb::PrdcrStatus).with(Attribute::Name, name);
        commands.extend(scope.producers.iter().map(by_name));
        let line = || Command::new(Verb::StrgpPiStats).with(Attribute::Name, NO_POLICY);
        commands.extend(self.asks_line.then(line));
        ask(&mut commands, self.asks_version, Verb::Version);
        ask(&mut commands, scope.listeners, Verb::PrdcrListenStatus);
        ask(&mut commands, scope.updaters, Verb::UpdtrStatus);
        ask(&mut commands, scope.updaters, Verb::UpdtrMatchList);
        ask(&mut commands, scope.policies, Verb::StrgpStatus);
        ask(&mut commands, scope.plugins, Verb::PlugnStatus);
        ask(&mut commands, self.wants_directory(), Verb::PlugnSets);
        ask(&mut commands, scope.at_start, Verb::ThreadStats);
        commands.extend(scope.at_start.then(ask_for_memory));
        commands
    }

    pub(super) fn is_of_everything(&self) -> bool {
        self.scope == everything(self.sections)
    }

    /// Whether this asks for nothing but the counter of commands.
    pub(super) fn is_of_the_counter(&self) -> bool {
        self.scope == Scope::default()
    }

    /// Whether the directory has to be listed, too: it contains the update hints of the sets.
    pub fn wants_directory(&self) -> bool {
        self.scope.plugins && self.sections.samples
    }

    /// Reads the answers to [`Inquiry::questions`], in their order, and the directory, empty where it is not wanted.
    pub fn read(&self, answers: &[Response], directory: Vec<SetInfo>) -> (Observed, Fingerprint) {
        let scope = &self.scope;
        let mut answers = answers.iter();
        let mut next_if = |asked: bool| if asked { answers.next() } else { None };
        let mut observed =
            Observed { cfg_cntr: next_if(true).and_then(Response::config_counter), ..Observed::default() };
        let counts = next_if(scope.all_producers).and_then(|answer| answer.json().ok());
        let fingerprint = Fingerprint { cfg_cntr: observed.cfg_cntr, producers: counts };
        observed.producers = next_if(scope.all_producers).and_then(parsed).map(Observation::producers_from);
        let found = scope.producers.iter().filter_map(|name| Some((name.clone(), one_producer(next_if(true)?)?)));
        observed.some_producers = found.collect::<BTreeMap<_, _>>();
        observed.development_line = next_if(self.asks_line).map(|answer| answer.code != NOT_IMPLEMENTED);
        let version = next_if(self.asks_version).filter(|answer| answer.is_ok());
        observed.version = version.map(|answer| DaemonVersion::parse(&answer.text()).ldmsd.unwrap_or_default());
        observed.listeners = next_if(scope.listeners).and_then(parsed).map(Observation::listeners_from);
        let (updaters, matches) = (next_if(scope.updaters), next_if(scope.updaters));
        let matches = matches.and_then(parsed).unwrap_or_default();
        observed.updaters = updaters.and_then(parsed).map(|updaters| Observation::updaters_from(updaters, matches));
        observed.policies = next_if(scope.policies).and_then(parsed).map(Observation::policies_from);
        let plugins = next_if(scope.plugins).and_then(parsed);
        let sets: Vec<PluginSets> = next_if(self.wants_directory()).and_then(parsed).unwrap_or_default();
        observed.published = self.wants_directory().then(|| Observation::published_from(&directory));
        observed.newest = self.wants_directory().then(|| Observation::newest_from(&sets, &directory));
        observed.plugins = plugins.map(|plugins| Observation::plugins_from(plugins, sets, directory));
        let threads = next_if(scope.at_start).and_then(parsed::<Threads>);
        let memory = next_if(scope.at_start).and_then(parsed::<SetMemory>);
        observed.at_start = scope.at_start.then(|| {
            #[expect(clippy::cast_possible_truncation, reason = "kilobytes of memory")]
            let memory_kb = memory.map(|memory| memory.total_kb as i64);
            let Threads { worker, storage } = threads.unwrap_or_default();
            let count = |threads: Option<Vec<_>>| threads.map(|threads| threads.len());
            AtStart { memory_kb, worker_threads: count(worker), storage_threads: count(storage) }
        });
        (observed, fingerprint)
    }
}

/// Reads an answer. `None` if it cannot be read: what was known before then stays.
fn parsed<T: DeserializeOwned + Default>(answer: &Response) -> Option<T> {
    if !answer.is_ok() {
        tracing::debug!("a question was refused: {} {}", answer.code, excerpt(&answer.text()));
        return None;
    }
    if answer.text().is_empty() {
        return Some(T::default());
    }
    match answer.json() {
        Ok(value) => Some(value),
        Err(error) => {
            tracing::debug!("an answer that cannot be read: {error}");
            None
        }
    }
}

/// Reads the answer to `prdcr_status name=`. `Some(None)` means that there is no such producer.
fn one_producer(answer: &Response) -> Option<Option<ObservedProducer>> {
    if answer.code == NO_SUCH_PRODUCER {
        return Some(None);
    }
    let entries: Vec<ObservedProducer> = parsed(answer)?;
    Some(entries.into_iter().next())
}

/// The parts of a daemon to observe.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Scope {
    pub all_producers: bool,
    pub producers: Vec<Name>,
    pub listeners: bool,
    /// Updaters with their match lists.
    pub updaters: bool,
    pub policies: bool,
    /// Plugins, with their sets on a daemon that samples.
    pub plugins: bool,
    /// The memory and the threads that it has had since its start.
    pub at_start: bool,
}

impl Scope {
    /// Takes out what fits into one portion. Everything fits, except that producers asked for by name may be too many.
    pub(super) fn take_portion(&mut self, most: usize) -> Scope {
        let rest = self.producers.split_off(most.min(self.producers.len()));
        std::mem::replace(self, Scope { producers: rest, ..Scope::default() })
    }

    pub(super) fn include(&mut self, other: Scope) {
        self.all_producers |= other.all_producers;
        self.listeners |= other.listeners;
        self.updaters |= other.updaters;
        self.policies |= other.policies;
        self.plugins |= other.plugins;
        self.at_start |= other.at_start;
        self.producers.extend(other.producers);
        self.producers.sort_unstable();
        self.producers.dedup();
    }
}

/// The metric sets that an aggregator has of its producers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Collected {
    pub sets: Vec<CollectedSet>,
    /// The names of those that it was asked for; `None` for all.
    pub of: Option<Vec<String>>,
    /// `None` if the daemon did not tell.
    pub memory: Option<SetMemory>,
    /// How far each storage policy has stored; `None` if the daemon was not asked, or would die of the question.
    pub stored: Option<BTreeMap<Name, Stored>>,
}

/// A daemon's answers about itself, section by section; `None` for what was not asked.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Observed {
    /// How many configuration commands it has taken since it started (`cfg_cntr`).
    pub cfg_cntr: Option<u64>,
    /// Whether it is of the development line after 4.5.
    pub development_line: Option<bool>,
    pub version: Option<String>,
    pub producers: Option<BTreeMap<Name, ObservedProducer>>,
    /// Some producers; `None` for one that the daemon does not have.
    pub some_producers: BTreeMap<Name, Option<ObservedProducer>>,
    pub listeners: Option<BTreeMap<Name, ObservedListener>>,
    pub updaters: Option<BTreeMap<Name, ObservedUpdater>>,
    pub policies: Option<BTreeMap<Name, ObservedPolicy>>,
    pub plugins: Option<LiteMap<Name, ObservedPlugin>>,
    /// All metric sets that it publishes itself.
    pub published: Option<LiteMap<String, PublishedSet>>,
    /// The newest sample of each plugin that has metric sets.
    pub newest: Option<LiteMap<Name, NewestSample>>,
    pub at_start: Option<AtStart>,
}

impl Observed {
    /// Brings what was known up to date. Returns whether anything has changed.
    pub fn update(self, known: &mut Observation) -> bool {
        let mut is_news = replace(&mut known.development_line, self.development_line);
        is_news |= replace(&mut known.version, self.version);
        is_news |= replace(&mut known.producers, self.producers);
        for (name, producer) in self.some_producers {
            is_news |= known.producers.get(&name) != producer.as_ref();
            match producer {
                Some(producer) => known.producers.insert(name, producer),
                None => known.producers.remove(&name),
            };
        }
        is_news |= replace(&mut known.listeners, self.listeners);
        is_news |= replace(&mut known.updaters, self.updaters);
        is_news |= replace(&mut known.policies, self.policies);
        is_news |= replace(&mut known.plugins, self.plugins);
        is_news |= replace(&mut known.at_start, self.at_start);
        is_news | replace(&mut known.published, self.published)
    }
}

/// Takes over an answer, if there is one. Returns whether that differs from what was known.
fn replace<T: PartialEq>(known: &mut T, told: Option<T>) -> bool {
    told.is_some_and(|told| {
        let is_news = *known != told;
        *known = told;
        is_news
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ldmsd::hazards::Known;

    #[test]
    fn the_question_for_a_set_does_no_harm() {
        for numbering in [Numbering::V44, Numbering::V45] {
            assert_eq!(Known::new(numbering).check([&ask_for_set(&"n1/meminfo".to_owned())]), Ok(()));
        }
    }
}
