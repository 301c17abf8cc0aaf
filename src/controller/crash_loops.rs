//! Leaves a daemon alone for a while if it dies again and again of its configuration.
//!
//! Some settings kill an ldmsd, for example a CSV store whose path cannot be written: the daemon dies with the first
//! sample that it stores. If it were configured at each of its starts, it would do nothing but die. So after a few such
//! deaths it counts as lost for longer and longer, although it answers. Meanwhile others collect its producers.
//!
//! A daemon that worked for a while before it was lost has not died of its configuration, however often it is restarted,
//! and whatever it has been told to take over since.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::desired::Change;
use crate::facts::Fact;
use crate::ldmsd::Command;
use crate::notation::time::{MonoTime, Now};
use crate::notation::{ExponentialBackoff, Name};

/// A daemon that is lost so soon after its first command may have died of that. Most updaters tick within this time.
const SOON: Duration = Duration::from_secs(10);
/// A few deaths in succession are a restart, or an operator at work. After each further one, the daemon is left alone.
const RESTS: ExponentialBackoff =
    ExponentialBackoff { free_retries: 3, initial: Duration::from_secs(10), max: Duration::from_secs(300) };
/// How long an aggregator is left alone while no other of its group works: nobody collects its producers meanwhile.
const LONGEST_OF_THE_LAST: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(super) struct CrashLoopBackoff {
    of: BTreeMap<Name, Record>,
    /// The daemons that are left alone, and until when.
    resting: BTreeMap<Name, MonoTime>,
}

#[derive(Debug, Default)]
struct Record {
    /// When this run of the daemon got its first command.
    begun_at: Option<MonoTime>,
    /// The last one soon after that. It is noted only of a daemon that has died before.
    command: Option<Box<Command>>,
    /// When it was lost after that.
    lost_at: Option<MonoTime>,
    /// How many times in succession it has died soon after its first command.
    deaths: u32,
}

impl CrashLoopBackoff {
    /// Takes note of changes that a daemon is sent.
    pub(super) fn change(&mut self, daemon: &Name, changes: &[Change], now: Now) {
        let Some(step) = changes.last().and_then(|change| change.steps.last()) else { return };
        let record = self.of.entry(daemon.clone()).or_default();
        let begun_at = *record.begun_at.get_or_insert(now.mono);
        if record.deaths > 0 && now.mono < begun_at + SOON {
            record.command = Some(Box::new(step.command.clone()));
        }
    }

    pub(super) fn lose(&mut self, daemon: &Name, now: Now) {
        self.resting.remove(daemon);
        if let Some(record) = self.of.get_mut(daemon) {
            record.lost_at.get_or_insert(now.mono);
        }
    }

    /// A daemon answers again. If it is to be left alone for a while, says so. `is_last` says that no other aggregator of
    /// its group works.
    pub(super) fn come_up(&mut self, daemon: &Name, has_restarted: bool, is_last: bool, now: Now) -> Option<Fact> {
        let record = self.of.get_mut(daemon)?;
        let lost_at = record.lost_at.take().filter(|_| has_restarted)?;
        let begun_at = record.begun_at.take().unwrap_or(MonoTime::ORIGIN);
        record.deaths = if lost_at <= begun_at + SOON { record.deaths + 1 } else { 0 };
        if record.deaths <= RESTS.free_retries {
            return None;
        }
        let rest = RESTS.delay(record.deaths).min(if is_last { LONGEST_OF_THE_LAST } else { Duration::MAX });
        self.resting.insert(daemon.clone(), now.mono + rest);
        let (times, command, rest_s) = (record.deaths, record.command.as_ref()?.without_secrets(), rest.as_secs());
        let what = format!("{daemon} has died {times} times soon after it was configured, last after `{command}`");
        let doing =
            format!("its log may say why. It is configured again in {rest_s} s, or when the configuration changes");
        Some(Fact::warning(what).because(doing).of([daemon]))
    }

    /// The configuration has changed, so that all daemons may live now: none is left alone any longer.
    pub(super) fn forgive(&mut self) {
        self.of.values_mut().for_each(|record| record.deaths = 0);
        self.resting.values_mut().for_each(|until| *until = MonoTime::ORIGIN);
    }

    /// Nobody else works for the producers of these daemons any more.
    pub(super) fn hurry(&mut self, daemons: &[Name], now: Now) {
        for (_, until) in self.resting.iter_mut().filter(|(daemon, _)| daemons.contains(daemon)) {
            *until = (*until).min(now.mono + LONGEST_OF_THE_LAST);
        }
    }

    pub(super) fn forget(&mut self, daemon: &Name) {
        self.of.remove(daemon);
        self.resting.remove(daemon);
    }

    /// Takes the daemons that have been left alone for long enough.
    pub(super) fn take_rested(&mut self, now: Now) -> BTreeSet<Name> {
        self.resting.extract_if(.., |_, until| *until <= now.mono).map(|(daemon, _)| daemon).collect()
    }

    /// When to call [`CrashLoopBackoff::take_rested`].
    pub(super) fn next_deadline(&self) -> Option<MonoTime> {
        self.resting.values().min().copied()
    }
}
