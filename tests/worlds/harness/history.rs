//! Records the commands, events, samples and faults of a world, for use by the invariant checks.

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use maestro::ldmsd::{Attribute, Command, Verb};
use maestro::report::{ClusterEvent, Code};
use maestro::simulation::Sample;
use maestro::simulation::daemon::StoredRow;
use maestro::util::Name;

use super::bystanders::is_own_command;
use super::invariants::unexpected_finding;
use super::judgement::{Failure, Rule};
use super::ldmsd_defects::LdmsdDefect;
use super::repeated_commands::Repetitions;
use super::routes::Route;
use super::world::{SECOND_US, World};

/// The environment variable that enables a trace, for debugging a single seed.
const TRACE: &str = "MAESTRO_SIMULATION_TRACE";

pub(super) fn is_traced() -> bool {
    std::env::var_os(TRACE).is_some()
}

#[derive(Debug)]
pub(crate) struct History {
    trace: bool,
    /// The commands that reached a daemon, excluding queries and those for broken bystanders.
    pub(crate) commands: Vec<Sent>,
    /// The events that were reported, including the start of each condition.
    pub(crate) events: Vec<(u64, ClusterEvent)>,
    /// When a fault or an operator action last started or ended on each daemon.
    pub(crate) disturbed_us: BTreeMap<Name, u64>,
    pub(crate) maestro_started_us: u64,
    /// When the configuration last changed.
    pub(crate) configured_us: u64,
    /// When each configuration took effect, including the first.
    pub(crate) configurations_us: Vec<u64>,
    /// When a sample of each producer last reached each aggregator, by the aggregator's host.
    pub(crate) collected_us: BTreeMap<(String, String), u64>,
    /// The error codes of the reported refusals, by daemon and subject.
    pub(crate) refused: BTreeMap<(Name, String), String>,
    /// The daemons that are currently reported as down.
    pub(crate) down: BTreeSet<Name>,
    /// The timestamps of the collected samples, by the collector's host and the set's instance name.
    pub(crate) series: BTreeMap<(String, String), Vec<u64>>,
    /// The timestamps of the stored rows, by the set's instance name and the storage policy.
    pub(crate) rows: BTreeMap<String, BTreeMap<String, Vec<u64>>>,
    row_count: usize,
    /// The shapes that the sets of each schema have had: their digests and sizes.
    pub(crate) shapes: BTreeMap<String, BTreeSet<(u64, u32)>>,
    /// For traces: the producer from which each collector's host has last fetched each set.
    sources: BTreeMap<(String, String), String>,
    /// The periods in which a daemon or maestro had a fault.
    pub(crate) fault_periods: Vec<FaultPeriod>,
    /// The pairs of hosts without a data path, from each time on.
    pub(crate) data_cuts: BTreeMap<u64, BTreeSet<(String, String)>>,
    /// The longest delay of each slow daemon's replies.
    pub(crate) reply_delays_us: BTreeMap<Name, u64>,
    /// How often the instances have published something to each other.
    pub(crate) publications: usize,
    pub(crate) checkpoint_writes: usize,
    /// The daemons whose agents have reported them as down, in the order in which the controller was told.
    pub(crate) lost_daemons: Vec<Name>,
    pub(crate) routes: Vec<Route>,
    pub(crate) repetitions: Repetitions,
    /// When each temporary updater was stopped, by daemon and name.
    boosts_stopped_us: BTreeMap<(Name, String), u64>,
    /// The findings that the test causes on purpose, throughout the world.
    pub(crate) expected_findings: Vec<Code>,
    pub(crate) violations: Vec<Failure>,
    pub(crate) ldmsd_defects: BTreeMap<LdmsdDefect, usize>,
}

/// The category of a fault, which determines the guarantees that apply.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FaultCategory {
    Crashes,
    Hangs,
    /// The daemon's host has no power or no network.
    Silent,
    /// The daemon responds to maestro, but cannot reach some or all other daemons.
    DataCut,
    /// The daemon misbehaves, or another client has changed it.
    Impaired,
    /// The daemon is unreachable from maestro only.
    OutOfReach,
    /// The daemon refuses the commands with this verb.
    Refuses(Verb),
    Paused,
    Drained,
    /// No maestro runs, or the instances cannot be relied on to act.
    Unmanaged,
    /// The daemons are reassigned among the instances.
    Takeover,
}

impl FaultCategory {
    pub(crate) const FAILURES: [FaultCategory; 3] = [Self::Crashes, Self::Hangs, Self::Silent];

    pub(crate) fn is_failure(self) -> bool {
        Self::FAILURES.contains(&self)
    }

    /// Returns whether the fault can keep maestro from repairing another one.
    pub(crate) fn is_obstacle(self) -> bool {
        matches!(self, Self::OutOfReach | Self::Refuses(_) | Self::Paused | Self::Unmanaged | Self::Takeover)
    }
}

/// A period in which a daemon had a fault, or maestro itself if `daemon` is `None`.
#[derive(Debug, Clone)]
pub(crate) struct FaultPeriod {
    pub(crate) daemon: Option<Name>,
    pub(crate) category: FaultCategory,
    pub(crate) since_us: u64,
    /// `None` while the fault is active.
    pub(crate) until_us: Option<u64>,
}

/// A command that was sent to a daemon.
#[derive(Debug, Clone)]
pub(crate) struct Sent {
    pub(crate) at_us: u64,
    /// The instance that sent the command.
    pub(crate) instance: usize,
    pub(crate) daemon: Name,
    pub(crate) command: Command,
    /// Whether the command was refused, by the daemon itself or by an injected fault.
    pub(crate) refused: bool,
}

impl Default for History {
    fn default() -> History {
        let trace = is_traced();
        if trace {
            // Include the controller's debug log, which explains its decisions.
            let log = tracing_subscriber::fmt().with_max_level(tracing::Level::DEBUG).without_time();
            let _is_there_already = log.with_ansi(false).with_writer(std::io::stderr).try_init();
        }
        History {
            data_cuts: BTreeMap::new(),
            trace,
            commands: Vec::new(),
            events: Vec::new(),
            disturbed_us: BTreeMap::new(),
            maestro_started_us: 0,
            configured_us: 0,
            configurations_us: Vec::new(),
            collected_us: BTreeMap::new(),
            refused: BTreeMap::new(),
            down: BTreeSet::new(),
            series: BTreeMap::new(),
            rows: BTreeMap::new(),
            row_count: 0,
            shapes: BTreeMap::new(),
            sources: BTreeMap::new(),
            fault_periods: Vec::new(),
            reply_delays_us: BTreeMap::new(),
            publications: 0,
            checkpoint_writes: 0,
            lost_daemons: Vec::new(),
            routes: Vec::new(),
            repetitions: Repetitions::default(),
            boosts_stopped_us: BTreeMap::new(),
            expected_findings: Vec::new(),
            violations: Vec::new(),
            ldmsd_defects: BTreeMap::new(),
        }
    }
}

impl History {
    pub(crate) fn log(&self, now_us: u64, text: impl FnOnce() -> String) {
        if self.trace {
            eprintln!("{:11.6} {}", World::seconds_at(now_us), text());
        }
    }

    pub(crate) fn fail(&mut self, rule: Rule, text: String) {
        let failure = Failure { rule, text };
        if self.trace {
            eprintln!("!!! {failure}");
        }
        self.violations.push(failure);
    }

    pub(crate) fn sent(&mut self, at_us: u64, instance: usize, daemon: &Name, command: &Command, refused: bool) {
        self.log(at_us, || format!("{daemon} <- {command}{}", if refused { " (refused)" } else { "" }));
        if let Some(text) = self.repetitions.sent(at_us, daemon, command) {
            self.fail(Rule::RepeatedCommand, format!("at {:.3} s: {text}", World::seconds_at(at_us)));
        }
        if !refused {
            self.check_pause_after_stop(at_us, daemon, command);
        }
        if !is_own_command(daemon, command) {
            self.commands.push(Sent { at_us, instance, daemon: daemon.clone(), command: command.clone(), refused });
        }
    }

    fn check_pause_after_stop(&mut self, at_us: u64, daemon: &Name, command: &Command) {
        let Some(boost) = command.get(Attribute::Name).filter(|name| name.contains("boost-")) else { return };
        let key = (daemon.clone(), boost.to_owned());
        if command.verb == Verb::UpdtrStop {
            self.boosts_stopped_us.insert(key, at_us);
        } else if matches!(command.verb, Verb::UpdtrDel | Verb::UpdtrStart)
            && let Some(pause_us) = self.boosts_stopped_us.remove(&key).map(|stopped_us| at_us - stopped_us)
            && pause_us < SECOND_US
        {
            self.fail(Rule::HazardousDeletion, format!("{daemon} is sent `{command}` {pause_us} µs after the stop"));
        }
    }

    pub(crate) fn collected(&mut self, samples: impl Iterator<Item = Sample>) {
        for Sample { collector, producer, instance, sampled_us, collected_us } in samples {
            if self.trace {
                let previous = self.sources.insert((collector.clone(), instance.clone()), producer.clone());
                if previous.as_ref() != Some(&producer) {
                    self.log(collected_us, || format!("host {collector} fetches {instance} from {producer}"));
                }
            }
            self.collected_us.insert((collector.clone(), producer), collected_us);
            self.series.entry((collector, instance)).or_default().push(sampled_us);
        }
    }

    /// Adds those of the simulator's rows that are new since the last call.
    pub(crate) fn stored(&mut self, all_rows: &[StoredRow]) {
        for row in &all_rows[self.row_count..] {
            let policies = self.rows.entry(row.instance.clone()).or_default();
            policies.entry(configured_policy(&row.policy).to_owned()).or_default().push(row.sampled_us);
        }
        self.row_count = all_rows.len();
    }

    /// Returns whether the sets of any schema have had different metrics.
    pub(crate) fn has_several_lists(&self) -> bool {
        self.shapes.values().any(|shapes| shapes.len() > 1)
    }

    pub(crate) fn disturbed(&mut self, at_us: u64, daemon: &Name, what: &str) {
        self.log(at_us, || format!("*** {daemon} {what}"));
        self.disturbed_us.insert(daemon.clone(), at_us);
        self.repetitions.reset(at_us);
        self.refused.retain(|(name, _), _| name != daemon);
    }

    /// Records that an instance has started, or that daemons may have changed their instance.
    pub(crate) fn maestro_started(&mut self, at_us: u64) {
        self.maestro_started_us = at_us;
        self.repetitions.reset(at_us);
        self.record_momentary_fault(at_us, None, FaultCategory::Takeover);
        self.refused.clear();
        self.down.clear();
    }

    /// Records a change among the instances, and whether they can be relied on to act after it.
    pub(crate) fn record_management(&mut self, at_us: u64, is_managed: bool) {
        self.record_momentary_fault(at_us, None, FaultCategory::Takeover);
        self.record_fault_end(at_us, None, FaultCategory::Unmanaged);
        if !is_managed {
            self.record_fault_start(at_us, None, FaultCategory::Unmanaged);
        }
    }

    /// Records the start of a lasting fault.
    pub(crate) fn record_fault_start(&mut self, at_us: u64, daemon: Option<&Name>, category: FaultCategory) {
        self.fault_periods.push(FaultPeriod { daemon: daemon.cloned(), category, since_us: at_us, until_us: None });
    }

    pub(crate) fn record_fault_end(&mut self, at_us: u64, daemon: Option<&Name>, category: FaultCategory) {
        let is_matching = |problem: &&mut FaultPeriod| {
            problem.daemon.as_ref() == daemon && problem.category == category && problem.until_us.is_none()
        };
        self.fault_periods.iter_mut().filter(is_matching).for_each(|problem| problem.until_us = Some(at_us));
    }

    /// Records a momentary fault.
    pub(crate) fn record_momentary_fault(&mut self, at_us: u64, daemon: Option<&Name>, category: FaultCategory) {
        self.record_fault_start(at_us, daemon, category);
        self.record_fault_end(at_us, daemon, category);
    }

    /// Returns whether no fault or operator action has started or ended on `daemon` since `at_us`.
    pub(crate) fn undisturbed_since(&self, daemon: &Name, at_us: u64) -> bool {
        self.disturbed_us.get(daemon).is_none_or(|disturbed_us| *disturbed_us < at_us)
    }

    /// Returns the categories of the faults that a daemon has had at or after `at_us`.
    pub(crate) fn faults_since(&self, daemon: &Name, at_us: u64) -> impl Iterator<Item = FaultCategory> {
        let own = self.fault_periods.iter().filter(move |fault| fault.daemon.as_ref() == Some(daemon));
        own.filter(move |fault| fault.until_us.is_none_or(|until_us| until_us >= at_us)).map(|fault| fault.category)
    }

    /// Returns the faults that kept a daemon from responding, and that ended in a period.
    pub(super) fn silences_of(
        &self,
        daemon: &Name,
        ended_us: RangeInclusive<u64>,
    ) -> impl Iterator<Item = &FaultPeriod> {
        self.fault_periods.iter().filter(move |fault| {
            fault.daemon.as_ref() == Some(daemon)
                && matches!(fault.category, FaultCategory::Hangs | FaultCategory::Silent | FaultCategory::OutOfReach)
                && fault.until_us.is_some_and(|until_us| ended_us.contains(&until_us))
        })
    }

    pub(crate) fn commands_since(&self, at_us: u64) -> impl Iterator<Item = &Sent> {
        self.commands.iter().rev().take_while(move |sent| sent.at_us >= at_us)
    }

    /// Returns the events that were built from the catalog entry `T`, with their times and details. If `T` is a
    /// condition, this includes the events for its end.
    pub(crate) fn events_of<T: Any>(&self) -> impl Iterator<Item = (u64, &ClusterEvent, &T)> {
        self.events.iter().filter_map(|(at_us, event)| Some((*at_us, event, event.details.get::<T>()?)))
    }

    /// Returns the details of [`History::events_of`].
    pub(crate) fn reported<T: Any>(&self) -> Vec<&T> {
        self.events_of().map(|(_, _, details)| details).collect()
    }

    /// Returns the details of the events with which a condition `T` began.
    pub(crate) fn raised<T: Any>(&self) -> Vec<&T> {
        self.events_of().filter(|(_, event, _)| !event.is_resolved).map(|(_, _, details)| details).collect()
    }

    /// Returns how many events were built from the catalog entry `T`.
    pub(crate) fn count<T: Any>(&self) -> usize {
        self.events_of::<T>().count()
    }

    /// Returns the lines of all warnings and alarms that were reported, whatever their wording.
    pub(crate) fn warnings(&self) -> Vec<String> {
        self.events.iter().filter(|(_, event)| event.is_warning).map(|(_, event)| event.line()).collect()
    }

    /// Removes the violations for the findings with this code so far, because the test has caused them on purpose.
    pub(crate) fn excuse_findings(&mut self, code: &Code) {
        let label = unexpected_finding(code);
        self.violations.retain(|violation| !violation.text.contains(&label));
    }

    /// Returns the time of the last command or reported event.
    pub(crate) fn last_act_us(&self) -> u64 {
        let command = self.commands.last().map_or(0, |sent| sent.at_us);
        command.max(self.events.last().map_or(0, |(at_us, _)| *at_us))
    }
}

/// Returns the name of a storage policy without the ending that a derived one has.
pub(crate) fn configured_policy(policy: &str) -> &str {
    let parts = policy.trim_end_matches("-arrays").rsplit_once('-');
    parts
        .filter(|(_, digits)| digits.len() == 7 && u32::from_str_radix(digits, 16).is_ok())
        .map_or(policy, |(name, _)| name)
}
