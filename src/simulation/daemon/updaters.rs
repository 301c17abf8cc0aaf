//! Updaters: which sets an aggregator pulls, and when ([`crate::ldmsd::protocol::updaters`]).

mod statistics;
mod ticks;

use std::collections::BTreeSet;
use std::sync::Arc;

use super::producers::{Producer, ProducerSet};
use super::quantity::{interval_us, last_multiple_us};
use super::request::{Attributes, Outcome, Reply, errno, regular_expression};
use super::sets::hint_us;
use super::{Action, Daemon, LdmsVersion};
use crate::ldmsd::Attribute;
use crate::simulation::posix_regex::PosixRegex;
use crate::util::UpdaterMode;

/// How long after the offset in a set's update hint an updater with `auto_interval` ticks by default (measured).
const AUTO_DELAY_US: i64 = 100_000;

#[derive(Debug, Clone)]
struct SetMatch {
    text: String,
    regex: Arc<PosixRegex>,
    by_schema: bool,
}

impl SetMatch {
    fn selects(&self, instance: &str, schema: &str) -> bool {
        self.regex.is_match(if self.by_schema { schema } else { instance })
    }

    fn selector(&self) -> &'static str {
        if self.by_schema { "schema" } else { "inst" }
    }
}

#[derive(Debug)]
pub(super) struct Updater {
    schedule: Schedule,
    mode: UpdaterMode,
    running: bool,
    /// The value of `LDMSD_UPDTR_OFFSET_INCR` when the updater was started.
    auto_delay_us: i64,
    /// The time up to which ticks have been processed.
    ticked_us: u64,
    /// Until when the timer thread still refers to the stopped updater.
    timer_pending_until_us: u64,
    pub(super) producers: BTreeSet<String>,
    /// The expressions of `updtr_prdcr_add`, for producers that will advertise themselves.
    pub(super) producer_regexes: Vec<Arc<PosixRegex>>,
    /// The match conditions, most recently added first.
    matches: Vec<SetMatch>,
}

/// The periodic times (ticks) at which an updater looks up and updates metric sets.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Schedule {
    interval_us: u64,
    offset_us: i64,
    /// Whether the ticks are full multiples of the interval plus the offset. Otherwise they count from
    /// `started_us`.
    synchronous: bool,
    started_us: u64,
}

impl Schedule {
    /// Returns the latest tick that is not after `now_us`.
    fn last_us(&self, now_us: u64) -> u64 {
        if self.synchronous {
            last_multiple_us(self.interval_us, self.offset_us, now_us)
        } else {
            self.started_us + now_us.saturating_sub(self.started_us) / self.interval_us * self.interval_us
        }
    }

    fn next_us(&self, now_us: u64) -> u64 {
        (self.last_us(now_us) + self.interval_us).max(self.first_us())
    }

    /// Returns the first tick, which follows the first multiple of the interval after the start. An updater that is
    /// started between a multiple and the offset misses that tick (measured).
    fn first_us(&self) -> u64 {
        if !self.synchronous || self.started_us == 0 {
            return 0;
        }
        let multiple_us = last_multiple_us(self.interval_us, 0, self.started_us) + self.interval_us;
        let first_us = multiple_us.saturating_add_signed(self.offset_us);
        if first_us <= self.started_us { first_us + self.interval_us } else { first_us }
    }

    /// Returns the update hint of a set that is updated on this schedule.
    fn hint(&self) -> String {
        if self.synchronous {
            format!("{}:{}", self.interval_us, self.offset_us)
        } else {
            format!("{}:", self.interval_us)
        }
    }
}

impl Updater {
    pub(super) fn interval_us(&self) -> u64 {
        self.schedule.interval_us
    }

    /// Returns whether the updater's match list selects the set.
    fn selects(&self, instance: &str, schema: &str) -> bool {
        self.matches.is_empty() || self.matches.iter().any(|entry| entry.selects(instance, schema))
    }

    /// Returns whether the updater is running and derives additional schedules from update hints.
    pub(super) fn follows_hints(&self) -> bool {
        self.running && self.mode != UpdaterMode::Pull
    }

    /// Returns the schedule on which a set is updated. In auto and push modes, the set's hint determines it.
    fn schedule_for_set(&self, set: &ProducerSet) -> Schedule {
        let hint = set.source_hint.as_deref().and_then(hint_us);
        let of_hint = |delay_us: i64| {
            hint.map(|(interval_us, offset_us)| Schedule {
                interval_us,
                offset_us: offset_us + delay_us,
                synchronous: true,
                started_us: 0,
            })
        };
        match self.mode {
            UpdaterMode::Pull => self.schedule,
            UpdaterMode::Auto => of_hint(self.auto_delay_us).unwrap_or(self.schedule),
            UpdaterMode::Push | UpdaterMode::OnChange => of_hint(0).unwrap_or(self.schedule),
        }
    }

    fn mode_text(&self) -> &'static str {
        match self.mode {
            UpdaterMode::Pull | UpdaterMode::Auto => "Pull",
            UpdaterMode::Push => "Push on Request",
            UpdaterMode::OnChange => "Push on Change",
        }
    }

    fn check_stopped(&self) -> Result<(), Reply> {
        if self.running {
            let text = "Configuration changes cannot be made while the updater is running.";
            return Err(Reply::error(errno::EBUSY, text));
        }
        Ok(())
    }
}

const MISSING: &str = "The updater specified does not exist.";
const OFFSET_TOO_LARGE: &str =
    "The absolute value of the offset value must not be larger than the half of the update interval.";

fn invalid(text: impl Into<String>) -> Reply {
    Reply::error(errno::EINVAL, text)
}

fn read_interval(text: &str) -> Result<u64, Reply> {
    let us =
        interval_us(text).ok_or_else(|| invalid(format!("The given update interval value ({text}) is invalid.")))?;
    let positive = u64::try_from(us).ok().filter(|us| *us > 0);
    positive.ok_or_else(|| invalid("The update interval value must be larger than 0."))
}

fn read_offset(text: &str) -> Result<i64, Reply> {
    interval_us(text).ok_or_else(|| invalid(format!("The given update offset value ({text}) is invalid.")))
}

fn read_auto_interval(text: &str) -> Result<bool, Reply> {
    match text.to_ascii_lowercase().as_str() {
        "true" => Ok(true),
        "false" => Ok(false),
        _ => Err(invalid("The auto_interval option requires either 'true', or 'false'\n")),
    }
}

/// Updater commands.
impl Daemon {
    fn updater_mut(&mut self, name: &str) -> Result<&mut Updater, Reply> {
        self.updaters.get_mut(name).ok_or_else(|| Reply::error(errno::ENOENT, MISSING))
    }

    pub(super) fn updtr_add(&mut self, attributes: &Attributes) -> Outcome {
        let name = attributes.require(Attribute::Name, "The attribute 'name' is required.")?;
        let interval_us =
            read_interval(attributes.require(Attribute::Interval, "The 'interval' attribute is required.")?)?;
        let offset_us = attributes.get(Attribute::Offset).map_or(Ok(0), read_offset)?;
        if offset_us.unsigned_abs() > interval_us / 2 {
            return Err(invalid(OFFSET_TOO_LARGE));
        }
        let follows_hints = attributes.get(Attribute::AutoInterval).map_or(Ok(false), read_auto_interval)?;
        let mode = match attributes.get(Attribute::Push).map(str::to_ascii_lowercase).as_deref() {
            None if follows_hints => UpdaterMode::Auto,
            None => UpdaterMode::Pull,
            Some("onchange") => UpdaterMode::OnChange,
            Some("true" | "yes") => UpdaterMode::Push,
            Some(_) => return Err(invalid("The valud push options are \"onchange\", \"true\" or \"yes\"\n")),
        };
        if follows_hints && mode != UpdaterMode::Auto {
            return Err(invalid("auto_interval and push are incompatible options"));
        }
        if self.updaters.contains_key(name) {
            return Err(Reply::error(errno::EEXIST, format!("The updtr {name} already exists.")));
        }
        // An updater without an offset is still synchronous, unless its start specifies an interval (measured).
        let schedule = Schedule { interval_us, offset_us, synchronous: true, started_us: 0 };
        let updater = Updater {
            schedule,
            mode,
            running: false,
            auto_delay_us: AUTO_DELAY_US,
            ticked_us: 0,
            timer_pending_until_us: 0,
            producers: BTreeSet::new(),
            producer_regexes: Vec::new(),
            matches: Vec::new(),
        };
        self.updaters.insert(name.to_owned(), updater);
        Ok(Reply::ok())
    }

    pub(super) fn updtr_del(&mut self, attributes: &Attributes, now_us: u64) -> Outcome {
        let name = attributes.require(Attribute::Name, "The updater name must be specified.")?;
        let running = self.updater_mut(name)?.running;
        // An outstanding update holds a reference, so a deletion immediately after the stop can be refused.
        let mut sets = self.looked_up.iter().filter_map(|(set, producer)| self.producers.get(producer)?.sets.get(set));
        if running || sets.any(|set| set.state.awaits(name)) {
            return Err(Reply::error(errno::EBUSY, "The updater is in use."));
        }
        if self.updaters.remove(name).is_some_and(|deleted| now_us < deleted.timer_pending_until_us) {
            self.actions.push(Action::Exit { reason: "the timer of a deleted updater has run" });
        }
        Ok(Reply::ok())
    }

    pub(super) fn updtr_start(&mut self, attributes: &Attributes, now_us: u64) -> Outcome {
        let name = attributes.require(Attribute::Name, "The updater name must be specified.")?;
        let auto_delay_us = self.services.environment.get("LDMSD_UPDTR_OFFSET_INCR").and_then(|us| us.parse().ok());
        let updater = self.updater_mut(name)?;
        if updater.running {
            return Err(Reply::error(errno::EBUSY, "The updater is already running."));
        }
        let interval_us = attributes.get(Attribute::Interval).map(read_interval).transpose()?;
        let offset_us = attributes.get(Attribute::Offset).map(read_offset).transpose()?;
        let follows_hints = attributes.get(Attribute::AutoInterval).map(read_auto_interval).transpose()?;
        let mut schedule = updater.schedule;
        if let Some(interval_us) = interval_us {
            // An interval without an offset makes the updater asynchronous (measured).
            schedule = Schedule { interval_us, offset_us: 0, synchronous: false, started_us: 0 };
        }
        if let Some(offset_us) = offset_us {
            schedule = Schedule { offset_us, synchronous: true, ..schedule };
        }
        if schedule.offset_us.unsigned_abs() > schedule.interval_us / 2 {
            let (i, o) = (schedule.interval_us, schedule.offset_us);
            return Err(invalid(format!("{OFFSET_TOO_LARGE} (i={i},o={o})")));
        }
        updater.schedule = Schedule { started_us: now_us, ..schedule };
        updater.mode = match (updater.mode, follows_hints) {
            (UpdaterMode::Pull, Some(true)) => UpdaterMode::Auto,
            (UpdaterMode::Auto, Some(false)) => UpdaterMode::Pull,
            (mode, _) => mode,
        };
        updater.running = true;
        updater.auto_delay_us = auto_delay_us.unwrap_or(AUTO_DELAY_US);
        updater.ticked_us = now_us;
        self.next_tick_us = self.next_tick_us.min(now_us);
        Ok(Reply::ok())
    }

    pub(super) fn updtr_stop(&mut self, attributes: &Attributes, now_us: u64) -> Outcome {
        let name = attributes.require(Attribute::Name, "The updater name must be specified.")?;
        let timer_delay_us = self.conditions.timer_delay_us;
        let updater = self.updater_mut(name)?;
        let was_running = std::mem::take(&mut updater.running);
        if was_running && updater.schedule.first_us() <= now_us {
            updater.timer_pending_until_us = updater.schedule.last_us(now_us) + timer_delay_us;
        }
        // The stop cancels the pushes of all its sets, whichever updater has asked for them (measured).
        let updater = &self.updaters[name];
        for producer in updater.producers.iter().filter(|_| was_running && updater.mode.push().is_some()) {
            for (instance, set) in self.producers.get_mut(producer).into_iter().flat_map(|found| &mut found.sets) {
                set.is_pushed &= !updater.selects(instance, &set.copy.schema);
            }
        }
        Ok(Reply::ok())
    }

    pub(super) fn updtr_prdcr_add(&mut self, attributes: &Attributes) -> Outcome {
        let name = attributes.require(Attribute::Name, "The attribute 'name' is required by updtr_prdcr_add.")?;
        let text = attributes.require(Attribute::Regex, "The attribute 'regex' is required by updtr_prdcr_add.")?;
        self.updater_mut(name)?.check_stopped()?;
        let regex = regular_expression(text).map_err(|_| invalid("Error 22 EINVAL"))?;
        // Resolved at once: a producer that is added later does not belong to the updater. Bridges and advertisers do.
        let found: Vec<String> = self.producers.keys().filter(|name| regex.is_match(name)).cloned().collect();
        let updater = self.updater_mut(name)?;
        updater.producers.extend(found);
        updater.producer_regexes.push(regex);
        Ok(if self.imitation == LdmsVersion::Main { Reply::ok() } else { Reply::text("0\n") })
    }

    pub(super) fn updtr_prdcr_del(&mut self, attributes: &Attributes) -> Outcome {
        let name = attributes.require(Attribute::Name, "The attribute 'name' is required by updtr_prdcr_del.")?;
        let text = attributes.require(Attribute::Regex, "The attribute 'regex' is required by updtr_prdcr_del.")?;
        let updater = self.updater_mut(name)?;
        // Only this command ends the message with a comma.
        let refusal = "Configuration changes cannot be made while the updater is running,";
        updater.check_stopped().map_err(|reply| Reply::error(reply.code, refusal))?;
        let regex = regular_expression(text).map_err(|_| invalid("Error 22 EINVAL"))?;
        updater.producers.retain(|producer| !regex.is_match(producer));
        updater.producer_regexes.retain(|kept| kept.as_str() != text);
        Ok(Reply::ok())
    }

    pub(super) fn updtr_match_add(&mut self, attributes: &Attributes) -> Outcome {
        let name = attributes.require(Attribute::Name, "The attribute 'name' is required by updtr_match_add.")?;
        let text = attributes.require(Attribute::Regex, "The attribute 'regex' is required by updtr_match_add.")?;
        let by_schema = read_match(attributes)?;
        let updater = self.updater_mut(name)?;
        updater.check_stopped()?;
        let regex = regular_expression(text).map_err(|_| invalid(format!("The regex value '{text}' is invalid.")))?;
        // Duplicate entries are kept (measured).
        updater.matches.insert(0, SetMatch { text: text.to_owned(), regex, by_schema });
        Ok(Reply::ok())
    }

    pub(super) fn updtr_match_del(&mut self, attributes: &Attributes) -> Outcome {
        let name = attributes.require(Attribute::Name, "The attribute 'name' is required by updtr_match_del.")?;
        let text = attributes.require(Attribute::Regex, "The attribute 'regex' is required by updtr_match_del.")?;
        let by_schema = read_match(attributes)?;
        let updater = self.updater_mut(name)?;
        updater.check_stopped()?;
        let found = updater.matches.iter().position(|entry| entry.text == text && entry.by_schema == by_schema);
        let found =
            found.ok_or_else(|| Reply::error(errno::ENOENT, "The specified regex does not match any condition."))?;
        updater.matches.remove(found);
        Ok(Reply::ok())
    }

    fn requested_updaters(
        &self,
        attributes: &Attributes,
        missing: fn(&str) -> String,
    ) -> Result<Vec<(&str, &Updater)>, Reply> {
        let name = attributes.get(Attribute::Name);
        if let Some(name) = name.filter(|name| !self.updaters.contains_key(*name)) {
            return Err(Reply::error(errno::ENOENT, missing(name)));
        }
        let updaters = self.updaters.iter().map(|(key, updater)| (key.as_str(), updater));
        Ok(updaters.filter(|(key, _)| name.is_none_or(|name| name == *key)).collect())
    }

    pub(super) fn updtr_match_list(&self, attributes: &Attributes) -> Outcome {
        let updaters = self.requested_updaters(attributes, |name| format!("updtr '{name}' does not exist."))?;
        Ok(Reply::list(updaters.into_iter().map(|(name, updater)| {
            let matches: Vec<String> = updater
                .matches
                .iter()
                .map(|entry| format!(r#"{{"regex":"{}","selector":"{}"}}"#, entry.text, entry.selector()))
                .collect();
            format!(r#"{{"name":"{name}","match":[{}]}}"#, matches.join(",\n"))
        })))
    }

    pub(super) fn updtr_status(&self, attributes: &Attributes) -> Outcome {
        let updaters = self.requested_updaters(attributes, |name| format!("updtr '{name}' doesn't exist."))?;
        let counts = match self.imitation {
            LdmsVersion::V44 => r#","outstanding count":0,"oversampled count":0"#,
            LdmsVersion::Main | LdmsVersion::V45 => "",
        };
        Ok(Reply::list(updaters.into_iter().map(|(name, updater)| {
            let producers: Vec<String> = updater
                .producers
                .iter()
                .filter_map(|name| Some((name, self.producers.get(name)?)))
                .map(|(name, producer)| {
                    format!(
                        r#"{{"name":"{name}","host":"{}","port":{},"transport":"{}","state":"{}"}}"#,
                        producer.host,
                        producer.reported_port(),
                        producer.xprt,
                        producer.state.word()
                    )
                })
                .collect();
            format!(
                r#"{{"name":"{name}","interval":"{}","offset":"{}","sync":"{}","mode":"{}","auto":"{}","state":"{}","producers":[{}]{counts}}}"#,
                updater.schedule.interval_us,
                updater.schedule.offset_us,
                updater.schedule.synchronous,
                updater.mode_text(),
                updater.mode == UpdaterMode::Auto,
                if updater.running { "RUNNING" } else { "STOPPED" },
                producers.join(",\n")
            )
        })))
    }

    pub(super) fn updtr_task(&self, attributes: &Attributes) -> Outcome {
        let updaters = self.requested_updaters(attributes, |name| format!("updtr '{name}' not found"))?;
        Ok(Reply::list(updaters.into_iter().map(|(name, updater)| {
            let tasks: Vec<String> = self
                .schedules(updater)
                .into_iter()
                .map(|schedule| {
                    let offset = if schedule.synchronous { schedule.offset_us.to_string() } else { "None".to_owned() };
                    let is_default = schedule == updater.schedule;
                    format!(
                        r#"{{"interval_us":"{}","offset_us":"{offset}","default_task":"{is_default}"}}"#,
                        schedule.interval_us
                    )
                })
                .collect();
            format!(r#"{{"name":"{name}","tasks":[{}]}}"#, tasks.join(","))
        })))
    }
}

fn read_match(attributes: &Attributes) -> Result<bool, Reply> {
    match attributes.get(Attribute::Match) {
        None | Some("inst") => Ok(false),
        Some("schema") => Ok(true),
        Some(other) => Err(invalid(format!("The value '{other}' for match= is invalid."))),
    }
}

impl Producer {
    /// Returns whether this type of producer provides metric sets.
    pub(super) fn is_collected(&self) -> bool {
        use super::producers::ProducerKind::{Advertiser, Bridge};
        !matches!(self.kind, Advertiser | Bridge)
    }
}
