//! What has happened in a world, as far as the invariants ask for it.

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};

use maestro::facts::{ClusterEvent, Code};
use maestro::ldmsd::Command;
use maestro::notation::Name;
use maestro::simulation::Sample;

use super::invariants::unexpected_finding;
use super::repetitions::Repetitions;

/// Prints what happens, for looking at one seed.
const TRACE: &str = "MAESTRO_SIMULATION_TRACE";

#[derive(Debug)]
pub(crate) struct History {
    trace: bool,
    /// Commands that reached a daemon and were not mere questions.
    pub(crate) commands: Vec<Sent>,
    /// The events that were reported, including the start of each condition.
    pub(crate) facts: Vec<(u64, ClusterEvent)>,
    /// When something was last done to a daemon, or ended.
    pub(crate) disturbed_us: BTreeMap<Name, u64>,
    pub(crate) maestro_started_us: u64,
    /// When the configuration last changed.
    pub(crate) configured_us: u64,
    /// When a sample of each producer last reached each aggregator, by the aggregator's host.
    pub(crate) collected_us: BTreeMap<(String, String), u64>,
    /// Refusals that the operator knows of, by daemon and subject, with the result code.
    pub(crate) refused: BTreeMap<(Name, String), String>,
    /// Daemons that the operator takes to be down.
    pub(crate) down: BTreeSet<Name>,
    /// When each set's samples reached each aggregator: by collector's host and instance, the sample times.
    pub(crate) series: BTreeMap<(String, String), Vec<u64>>,
    /// What was wrong with whom, and when.
    pub(crate) troubles: Vec<Trouble>,
    pub(crate) repetitions: Repetitions,
    pub(crate) violations: Vec<String>,
}

/// What is wrong with a daemon, or with maestro.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Wrong {
    /// The daemon does nothing, or nobody hears of it.
    Fails,
    /// Maestro alone cannot reach it.
    OutOfReach,
    /// Something for which no promise is made: refusals, somebody else's commands, another configuration, no maestro.
    Otherwise,
}

/// A time in which something was wrong, with a daemon, or with maestro itself where there is none.
#[derive(Debug, Clone)]
pub(crate) struct Trouble {
    pub(crate) daemon: Option<Name>,
    pub(crate) wrong: Wrong,
    pub(crate) since_us: u64,
    /// `None` while it lasts.
    pub(crate) until_us: Option<u64>,
}

/// A command that a daemon was sent.
#[derive(Debug, Clone)]
pub(crate) struct Sent {
    pub(crate) at_us: u64,
    /// The instance that sent it.
    pub(crate) instance: usize,
    pub(crate) daemon: Name,
    pub(crate) command: Command,
    /// By the daemon itself, or by order of the world.
    pub(crate) refused: bool,
}

impl Default for History {
    fn default() -> History {
        let trace = std::env::var_os(TRACE).is_some();
        if trace {
            // With what the controller decides, and why.
            let log = tracing_subscriber::fmt().with_max_level(tracing::Level::DEBUG).without_time();
            let _is_there_already = log.with_ansi(false).with_writer(std::io::stderr).try_init();
        }
        History {
            trace,
            commands: Vec::new(),
            facts: Vec::new(),
            disturbed_us: BTreeMap::new(),
            maestro_started_us: 0,
            configured_us: 0,
            collected_us: BTreeMap::new(),
            refused: BTreeMap::new(),
            down: BTreeSet::new(),
            series: BTreeMap::new(),
            troubles: Vec::new(),
            repetitions: Repetitions::default(),
            violations: Vec::new(),
        }
    }
}

impl History {
    pub(crate) fn log(&self, now_us: u64, text: impl FnOnce() -> String) {
        if self.trace {
            eprintln!("{:4}.{:06} {}", now_us / 1_000_000 % 10_000, now_us % 1_000_000, text());
        }
    }

    pub(crate) fn sent(&mut self, at_us: u64, instance: usize, daemon: &Name, command: &Command, refused: bool) {
        self.log(at_us, || format!("{daemon} <- {command}{}", if refused { " (refused)" } else { "" }));
        self.violations.extend(self.repetitions.sent(at_us, daemon, command));
        self.commands.push(Sent { at_us, instance, daemon: daemon.clone(), command: command.clone(), refused });
    }

    pub(crate) fn collected(&mut self, samples: impl Iterator<Item = Sample>) {
        for Sample { collector, producer, instance, sampled_us, collected_us } in samples {
            self.collected_us.insert((collector.clone(), producer), collected_us);
            self.series.entry((collector, instance)).or_default().push(sampled_us);
        }
    }

    pub(crate) fn disturbed(&mut self, at_us: u64, daemon: &Name, what: &str) {
        self.log(at_us, || format!("*** {daemon} {what}"));
        self.disturbed_us.insert(daemon.clone(), at_us);
        self.repetitions.forgive(at_us);
        self.refused.retain(|(name, _), _| name != daemon);
    }

    pub(crate) fn maestro_started(&mut self, at_us: u64) {
        self.log(at_us, || "*** maestro starts".to_owned());
        self.maestro_started_us = at_us;
        self.repetitions.forgive(at_us);
        self.trouble_passes(at_us, None);
        self.refused.clear();
        self.down.clear();
    }

    /// Something goes wrong, and lasts.
    pub(crate) fn trouble_begins(&mut self, at_us: u64, daemon: Option<&Name>, wrong: Wrong) {
        self.troubles.push(Trouble { daemon: daemon.cloned(), wrong, since_us: at_us, until_us: None });
    }

    pub(crate) fn trouble_ends(&mut self, at_us: u64, daemon: Option<&Name>, wrong: Wrong) {
        let is_meant = |trouble: &&mut Trouble| {
            trouble.daemon.as_ref() == daemon && trouble.wrong == wrong && trouble.until_us.is_none()
        };
        self.troubles.iter_mut().filter(is_meant).for_each(|trouble| trouble.until_us = Some(at_us));
    }

    /// Something goes wrong for a moment.
    pub(crate) fn trouble_passes(&mut self, at_us: u64, daemon: Option<&Name>) {
        self.trouble_begins(at_us, daemon, Wrong::Otherwise);
        self.trouble_ends(at_us, daemon, Wrong::Otherwise);
    }

    /// Whether nothing was done to a daemon since then.
    pub(crate) fn undisturbed_since(&self, daemon: &Name, at_us: u64) -> bool {
        self.disturbed_us.get(daemon).is_none_or(|disturbed_us| *disturbed_us < at_us)
    }

    pub(crate) fn commands_since(&self, at_us: u64) -> impl Iterator<Item = &Sent> {
        self.commands.iter().rev().take_while(move |sent| sent.at_us >= at_us)
    }

    /// Returns the events that were built from the catalog entry `T`, with their times and details. If `T` is a
    /// condition, this includes the events for its end.
    pub(crate) fn events_of<T: Any>(&self) -> impl Iterator<Item = (u64, &ClusterEvent, &T)> {
        self.facts.iter().filter_map(|(at_us, event)| Some((*at_us, event, event.details.get::<T>()?)))
    }

    /// Returns the details of [`History::events_of`].
    pub(crate) fn reported<T: Any>(&self) -> Vec<&T> {
        self.events_of().map(|(_, _, details)| details).collect()
    }

    /// Returns how many events were built from the catalog entry `T`.
    pub(crate) fn count<T: Any>(&self) -> usize {
        self.events_of::<T>().count()
    }

    /// Returns the lines of all warnings and alarms that were reported, whatever their wording.
    pub(crate) fn warnings(&self) -> Vec<String> {
        self.facts.iter().filter(|(_, event)| event.is_warning).map(|(_, event)| event.line()).collect()
    }

    /// Removes the violations for the findings with this code so far, because the test has caused them on purpose.
    pub(crate) fn excuse_findings(&mut self, code: &Code) {
        let label = unexpected_finding(code);
        self.violations.retain(|violation| !violation.contains(&label));
    }

    /// When the last thing happened that an operator or a daemon would have noticed.
    pub(crate) fn last_act_us(&self) -> u64 {
        let command = self.commands.last().map_or(0, |sent| sent.at_us);
        command.max(self.facts.last().map_or(0, |(at_us, _)| *at_us))
    }
}
