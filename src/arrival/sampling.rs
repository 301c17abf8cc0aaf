//! The ledger of one sampler: whether its plugins sample.
//!
//! No request tells whether a plugin runs, and ldmsd stops one for good when it has failed once. So each is judged by
//! the newest sample of its metric sets, and by how the same plugin samples on all daemons that have it. One that samples
//! by the clock is missed when it stops. One that waits for a job, a mount or a message is not, however busy it was.
//!
//! A plugin that hangs shows the same unfinished sample at each observation ([`crate::ldmsd::operations::blocking`]).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use litemap::LiteMap;

use crate::cluster::Ticks;
use crate::ldmsd::observation::NewestSample;
use crate::notation::shared::Dense;
use crate::notation::time::{MonoTime, WallTime, fraction};
use crate::notation::{ExponentialBackoff, Name};

/// After so many samples, it is known whether a plugin samples by the clock.
const KNOWN_AFTER: u32 = 4;
/// Of the samples of a plugin that does, at most one in so many is out of time. Older samples count less.
const ALL_BUT_ONE_OF: u32 = 4;
const REMEMBERED: u32 = 200;
/// A sample is in time within such a part of the interval.
const EXACT_TO_ONE_OF: u64 = 40;
/// A sample is late after two intervals and this.
const SPARE: Duration = Duration::from_secs(1);
/// When a plugin that was started again and still does not sample is started once more.
const STARTS: ExponentialBackoff =
    ExponentialBackoff { free_retries: 0, initial: Duration::from_secs(10), max: Duration::from_secs(600) };
/// How often a plugin is loaded anew where a start does not help: that deletes its metric sets on all levels.
const LOADED_EVERY: Duration = Duration::from_secs(3_600);

/// What the samplers of this instance have shown together.
#[derive(Debug, Default)]
pub struct PluginStats {
    /// How many samples of each plugin were in time, and how many were not.
    samples: BTreeMap<Name, (u32, u32)>,
    /// The schemas of their metric sets, and whether these have lists.
    schemas: BTreeMap<String, bool>,
}

impl PluginStats {
    /// Whether the metric sets of a schema have lists.
    pub fn has_lists(&self, schema: &str) -> bool {
        self.schemas.get(schema).is_some_and(|has_lists| *has_lists)
    }

    /// All schemas that there have been.
    pub fn schemas(&self) -> impl Iterator<Item = &str> {
        self.schemas.keys().map(String::as_str)
    }

    pub fn record_schema(&mut self, schema: &str, has_lists: bool) {
        if self.schemas.get(schema) != Some(&has_lists) {
            self.schemas.insert(schema.to_owned(), has_lists);
        }
    }

    pub fn record_sample(&mut self, plugin: Name, is_in_time: bool) {
        let (in_time, others) = self.samples.entry(plugin).or_default();
        *(if is_in_time { &mut *in_time } else { &mut *others }) += 1;
        if *in_time + *others > REMEMBERED {
            (*in_time, *others) = (*in_time / 2, *others / 2);
        }
    }

    /// Whether a plugin has sampled on any daemon.
    pub fn has_sampled(&self, plugin: &Name) -> bool {
        self.samples.contains_key(plugin)
    }

    /// Whether a plugin is known to sample only when something happens.
    pub fn is_event_driven(&self, plugin: &Name) -> bool {
        let (in_time, others) = self.samples.get(plugin).copied().unwrap_or_default();
        in_time + others >= KNOWN_AFTER && !self.has_clock(plugin)
    }

    /// Whether a plugin samples by the clock on any daemon.
    fn has_clock(&self, plugin: &Name) -> bool {
        let (in_time, others) = self.samples.get(plugin).copied().unwrap_or_default();
        in_time >= KNOWN_AFTER && in_time + others >= ALL_BUT_ONE_OF * others
    }
}

/// What is wrong with a plugin on a daemon.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SamplingFault {
    /// It has sampled by the clock there, and does not any more.
    Stopped,
    /// It samples on other daemons, and has nothing to sample there.
    Absent,
    /// It has never sampled anywhere.
    Silent,
    /// It has begun a sample and does not finish it.
    Hung,
    /// It is running and begins no sample: its thread is stuck in another plugin, or in this one.
    Blocked,
}

impl SamplingFault {
    /// Whether the plugin should be sampling, as opposed to having nothing to sample.
    pub fn is_interruption(self) -> bool {
        matches!(self, SamplingFault::Stopped | SamplingFault::Hung | SamplingFault::Blocked)
    }
}

/// Whether a sample should have been taken since the last one.
fn is_late(stalled_for: Duration, interval: Duration) -> bool {
    stalled_for > 2 * interval + SPARE
}

#[derive(Debug, Default)]
pub struct SamplingTracker {
    plugins: LiteMap<Name, Plugin>,
    /// Includes plugins that are not configured, because maestro may be about to unload them.
    unfinished: LiteMap<Name, Unfinished>,
    polled_at: MonoTime,
}

/// A sample that was in progress at the last observation.
#[derive(Debug, Clone, Copy)]
struct Unfinished {
    /// By the clock of the daemon.
    begun_at: Option<WallTime>,
    /// When maestro first saw it.
    seen_at: MonoTime,
    /// The observation before that one showed an earlier sample in progress, which must have ended.
    follows_another: bool,
    /// The plugin has accepted `start` since, so it had failed in this sample.
    has_failed: bool,
}

/// The state of a plugin without new samples, according to the replies to `start`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum RunState {
    #[default]
    Unknown,
    Running,
    /// At least one `start` was not refused as busy.
    Stopped,
}

#[derive(Debug, Default)]
struct Plugin {
    /// How often it is to sample.
    interval: Duration,
    /// When its newest sample was taken, by the clock of the daemon; `None` for none since maestro began.
    sampled_at: Option<WallTime>,
    /// The same on maestro's clock, as far as looks can tell: what is lost is counted from then on.
    newest_at: MonoTime,
    /// When it began to sample again after it had last been missed, on maestro's clock.
    resumed_at: Option<MonoTime>,
    /// Since when looks have shown no newer one, on maestro's clock, or since it was started.
    since: MonoTime,
    /// When an observation last proved that it had finished a new sample, on maestro's clock.
    finished_at: MonoTime,
    exclusive_thread: bool,
    has_sets: bool,
    has_samples: bool,
    run_state: RunState,
    /// It has been started again because it had stopped, and has yet to sample.
    is_missed: bool,
    /// How often it was started since then, and when it was last loaded anew.
    starts: u32,
    loaded_at: Option<MonoTime>,
}

impl Plugin {
    /// Returns the schedule of the samples, or `None` without a sample or an interval.
    fn ticks(&self) -> Option<Ticks> {
        if self.interval.is_zero() {
            return None;
        }
        Some(Ticks::through(self.sampled_at?, self.interval))
    }
}

impl Unfinished {
    fn shows_progress(&self, observed_at: MonoTime) -> bool {
        self.follows_another && self.seen_at == observed_at
    }
}

impl SamplingTracker {
    /// The plugins that are to sample, how often, and whether each has a thread of its own.
    pub fn note_wanted(&mut self, plugins: impl Iterator<Item = (Name, Duration, bool)>, now: MonoTime) {
        let mut known = std::mem::take(&mut self.plugins);
        let expected = plugins.map(|(name, interval, exclusive_thread)| {
            let plugin = match known.remove(&name) {
                Some(known) if known.interval == interval => known,
                Some(known) => Plugin { interval, since: now, ..known },
                None => Plugin { interval, since: now, newest_at: now, ..Plugin::default() },
            };
            (name, Plugin { exclusive_thread, ..plugin })
        });
        self.plugins = expected.collect::<LiteMap<_, _>>().dense();
    }

    /// The daemon answers again. Only what is seen from now on tells whether its plugins sample.
    pub fn begin_anew(&mut self, now: MonoTime) {
        for (_, plugin) in self.plugins.iter_mut() {
            (plugin.since, plugin.newest_at, plugin.is_missed) = (now, now, false);
            plugin.run_state = RunState::Unknown;
        }
        self.unfinished = LiteMap::new();
    }

    /// Takes in when the newest sample of each plugin was taken. Says of the new ones whether they are in time.
    pub fn take_in(&mut self, newest: &LiteMap<Name, NewestSample>, now: MonoTime) -> Vec<(Name, bool)> {
        let before = std::mem::replace(&mut self.polled_at, now);
        self.note_unfinished(newest);
        let mut new = Vec::new();
        for (name, plugin) in self.plugins.iter_mut() {
            let sampled_at = newest.get(name).and_then(|sample| WallTime::from_timestamp(sample.time_us));
            (plugin.has_sets, plugin.has_samples) = (newest.contains_key(name), sampled_at.is_some());
            let Some(sampled_at) = sampled_at else { continue };
            if Some(sampled_at) == plugin.sampled_at {
                continue;
            }
            if self.unfinished.get(name).is_none_or(|sample| sample.shows_progress(now)) {
                plugin.finished_at = now;
            } else if plugin.is_missed {
                // Beginning a sample is not a recovery.
                continue;
            }
            if let Some(ticks) = plugin.ticks() {
                let deviation = ticks.since_last(sampled_at).min(ticks.until_next(sampled_at));
                new.push((name.clone(), deviation <= fraction(plugin.interval, EXACT_TO_ONE_OF)));
            }
            if plugin.is_missed {
                // The look before has shown none: a start that is older than that has not helped.
                let started_at = plugin.since + plugin.interval;
                let has_helped = plugin.run_state == RunState::Stopped && started_at >= before;
                plugin.resumed_at = Some(if has_helped { started_at.min(now) } else { before.midpoint(now) });
            }
            // The look before has not shown it yet.
            plugin.newest_at = match plugin.sampled_at {
                Some(previous) => (plugin.newest_at + (sampled_at - previous)).clamp(before, now),
                None => now,
            };
            (plugin.sampled_at, plugin.since, plugin.starts, plugin.is_missed) = (Some(sampled_at), now, 0, false);
            plugin.run_state = RunState::Unknown;
        }
        new
    }

    fn note_unfinished(&mut self, newest: &LiteMap<Name, NewestSample>) {
        let unfinished = newest.iter().filter(|(_, sample)| sample.is_unfinished).map(|(name, sample)| {
            let begun_at = WallTime::from_timestamp(sample.time_us);
            let sample = match self.unfinished.get(name) {
                Some(known) if known.begun_at == begun_at => *known,
                known => Unfinished {
                    begun_at,
                    seen_at: self.polled_at,
                    follows_another: known.is_some_and(|known| !known.has_failed),
                    has_failed: false,
                },
            };
            (name.clone(), sample)
        });
        self.unfinished = unfinished.collect();
    }

    /// When the samples were last observed, on maestro's clock.
    pub fn observed_at(&self) -> MonoTime {
        self.polled_at
    }

    /// For how long a plugin has been seen in the same sample; `None` if nothing suggests that it hangs there.
    pub fn unfinished_for(&self, plugin: &Name) -> Option<Duration> {
        let sample = self.unfinished.get(plugin)?;
        let may_hang = !sample.has_failed && !sample.shows_progress(self.polled_at);
        may_hang.then(|| self.polled_at - sample.seen_at)
    }

    /// Whether the daemon has said that a plugin is running, although the plugin has no new samples.
    pub fn runs_without_samples(&self, plugin: &Name) -> bool {
        self.plugins.get(plugin).is_some_and(|plugin| plugin.run_state == RunState::Running)
    }

    /// Whether a plugin has been seen to finish a new sample since this time.
    pub fn has_sampled_since(&self, plugin: &Name, since: MonoTime) -> bool {
        self.plugins.get(plugin).is_some_and(|plugin| plugin.finished_at >= since)
    }

    /// A plugin has been sent `start`, after a reload if `is_anew`. `was_running` if the daemon refused it as busy.
    pub fn start(&mut self, name: &Name, is_anew: bool, was_running: bool, now: MonoTime) {
        let Some(plugin) = self.plugins.get_mut(name) else { return };
        (plugin.since, plugin.starts) = (now, plugin.starts + 1);
        plugin.loaded_at = if is_anew { Some(now) } else { plugin.loaded_at };
        if !plugin.is_missed {
            return;
        }
        if !was_running {
            plugin.run_state = RunState::Stopped;
            if let Some(sample) = self.unfinished.get_mut(name) {
                sample.has_failed = true;
            }
        } else if plugin.run_state == RunState::Unknown {
            plugin.run_state = RunState::Running;
        }
    }

    /// The plugins that should have sampled since they last did, or were started; with when they should have, if that is
    /// known, and when they took their last sample. `refused` are those whose configuration the daemon refuses: they
    /// have no metric sets for that reason.
    pub fn faults(
        &self,
        plugin_stats: &PluginStats,
        refused: &BTreeSet<Name>,
    ) -> impl Iterator<Item = (&Name, SamplingFault, Option<Ticks>, MonoTime)> {
        self.plugins.iter().filter_map(move |(name, plugin)| {
            let amiss = if self.is_hung(name, plugin) {
                SamplingFault::Hung
            } else {
                let amiss = self.by_sample_times(name, plugin, plugin_stats, refused.contains(name))?;
                if self.is_blocked(name, plugin, amiss) { SamplingFault::Blocked } else { amiss }
            };
            Some((name, amiss, plugin.ticks(), plugin.newest_at))
        })
    }

    fn by_sample_times(
        &self,
        name: &Name,
        plugin: &Plugin,
        plugin_stats: &PluginStats,
        is_refused: bool,
    ) -> Option<SamplingFault> {
        let stalled_for = self.polled_at - plugin.since;
        let has_clock = plugin_stats.has_clock(name);
        match plugin.sampled_at {
            _ if plugin.is_missed => Some(SamplingFault::Stopped),
            _ if !(is_late(stalled_for, plugin.interval) || (is_refused && has_clock)) => None,
            None if has_clock => Some(SamplingFault::Absent),
            None if plugin_stats.has_sampled(name) => None,
            None if is_late(stalled_for, plugin.interval * KNOWN_AFTER) => Some(SamplingFault::Silent),
            None => None,
            _ if !has_clock => None,
            // It has taken its metric sets away itself, with the mount or the process that they were for.
            _ if !plugin.has_samples && !is_refused && plugin.starts == 0 => Some(SamplingFault::Absent),
            _ => Some(SamplingFault::Stopped),
        }
    }

    fn is_hung(&self, name: &Name, plugin: &Plugin) -> bool {
        plugin.run_state != RunState::Stopped
            && self.unfinished_for(name).is_some_and(|duration| is_late(duration, plugin.interval))
    }

    /// Whether a plugin that seems to be `amiss` is really waiting for its thread.
    fn is_blocked(&self, name: &Name, plugin: &Plugin, amiss: SamplingFault) -> bool {
        let holds_thread = |(other_name, other): (&Name, &Plugin)| {
            let may_hang = other.run_state != RunState::Stopped && self.unfinished_for(other_name).is_some();
            // A blocked plugin can be late one observation before the hang is confirmed. It must not count as stopped then.
            let hangs = if amiss == SamplingFault::Stopped { may_hang } else { self.is_hung(other_name, other) };
            other_name != name && !other.exclusive_thread && hangs
        };
        match plugin.run_state {
            RunState::Running => true,
            RunState::Stopped => false,
            RunState::Unknown => plugin.has_sets && !plugin.exclusive_thread && self.plugins.iter().any(holds_thread),
        }
    }

    /// When a plugin has begun to sample again after this time.
    pub fn resumed_at(&self, plugin: &Name, stopped_at: MonoTime) -> Option<MonoTime> {
        self.plugins.get(plugin)?.resumed_at.filter(|resumed_at| *resumed_at > stopped_at)
    }

    /// How often a plugin is to sample.
    pub fn interval(&self, plugin: &Name) -> Option<Duration> {
        self.plugins.get(plugin).map(|plugin| plugin.interval)
    }

    /// Whether an interrupted plugin is to be started now, and whether it is to be reloaded for that. Unless
    /// `start_is_safe`, the commands would wait for a hung plugin, so only a plugin that has stopped gets them.
    pub fn cure(&mut self, name: &Name, amiss: SamplingFault, start_is_safe: bool, now: MonoTime) -> Option<bool> {
        let is_unfinished = self.unfinished.contains_key(name);
        let plugin = self.plugins.get_mut(name).filter(|plugin| plugin.sampled_at.is_some())?;
        plugin.is_missed = true;
        if !start_is_safe && (is_unfinished || amiss != SamplingFault::Stopped) {
            plugin.run_state = RunState::Unknown;
            return None;
        }
        // The last start may have led to a hang, which only a later observation shows.
        let is_observed = plugin.starts == 0 || is_late(self.polled_at - plugin.since, plugin.interval);
        let is_due = is_observed && now >= plugin.since + STARTS.delay(plugin.starts);
        let may_be_loaded = plugin.loaded_at.is_none_or(|loaded_at| now >= loaded_at + LOADED_EVERY);
        is_due.then_some(plugin.run_state == RunState::Stopped && !is_unfinished && may_be_loaded)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    const SECOND_US: u64 = 1_000_000;

    fn at(second: u64) -> MonoTime {
        MonoTime::from_micros(second * SECOND_US)
    }

    /// The newest sample of the plugin `p`.
    fn sample(time_us: u64, is_unfinished: bool) -> LiteMap<Name, NewestSample> {
        [("p".into(), NewestSample { time_us, is_unfinished })].into_iter().collect()
    }

    /// Looks at two daemons every two seconds. `sampled` says when each took its newest sample, 0 for none.
    fn amiss(seconds: u64, sampled: impl Fn(u64) -> [u64; 2]) -> [Option<SamplingFault>; 2] {
        let (mut plugin_stats, mut daemons) =
            (PluginStats::default(), [SamplingTracker::default(), SamplingTracker::default()]);
        for second in (0..seconds).step_by(2) {
            let now = at(1 + second);
            for (daemon, sampled_us) in daemons.iter_mut().zip(sampled(second)) {
                daemon.note_wanted([("p".into(), SECOND, false)].into_iter(), now);
                let newest = sample(sampled_us, false);
                daemon
                    .take_in(&newest, now)
                    .into_iter()
                    .for_each(|(name, is_in_time)| plugin_stats.record_sample(name, is_in_time));
            }
        }
        daemons.map(|daemon| daemon.faults(&plugin_stats, &BTreeSet::new()).next().map(|(_, amiss, ..)| amiss))
    }

    #[test]
    fn a_plugin_that_samples_by_the_clock_is_missed_where_it_has_stopped_or_never_was() {
        let on_time = |second: u64| (1_000 + second) * SECOND_US + 700;
        assert_eq!(
            amiss(30, |second| [on_time(second), on_time(second.min(10))]),
            [None, Some(SamplingFault::Stopped)]
        );
        assert_eq!(amiss(30, |second| [on_time(second), 0]), [None, Some(SamplingFault::Absent)]);
        assert_eq!(amiss(30, |second| [on_time(second.min(10)); 2]), [Some(SamplingFault::Stopped); 2]);
        assert_eq!(amiss(30, |_| [0, 0]), [Some(SamplingFault::Silent); 2]);
    }

    #[test]
    fn a_plugin_that_waits_for_jobs_is_never_missed_however_busy_it_was() {
        let job = |second: u64| (1_000 + second) * SECOND_US + second * 331_417 % SECOND_US;
        assert_eq!(amiss(60, |second| [job(second.min(30)), 0]), [None, None]);
    }

    #[test]
    fn a_slow_plugin_that_is_in_another_sample_at_each_observation_does_not_hang() {
        let mut daemon = SamplingTracker::default();
        daemon.note_wanted([("p".into(), SECOND, false)].into_iter(), at(0));
        for second in (5..60).step_by(5) {
            daemon.take_in(&sample((1_000 + second) * SECOND_US, true), at(second));
            assert_eq!(daemon.faults(&PluginStats::default(), &BTreeSet::new()).count(), 0);
        }
        assert_eq!(daemon.unfinished_for(&"p".into()), None, "its configuration can be changed");
    }

    /// The plugin stops between two looks, and is started again without success; then somebody else starts it.
    #[test]
    fn what_is_lost_is_counted_from_the_last_sample_to_the_next() {
        let (mut plugin_stats, mut daemon, plugin) =
            (PluginStats::default(), SamplingTracker::default(), Name::from("p"));
        (0..KNOWN_AFTER).for_each(|_| plugin_stats.record_sample(plugin.clone(), true));
        daemon.note_wanted([(plugin.clone(), SECOND, false)].into_iter(), at(0));
        for (second, newest) in [(5, 1_005), (10, 1_010), (15, 1_011), (20, 1_011), (25, 1_011), (30, 1_011)] {
            daemon.take_in(&sample(newest * SECOND_US, false), at(second));
            if second == 20 {
                assert_eq!(daemon.cure(&plugin, SamplingFault::Stopped, false, at(second)), Some(false));
                daemon.start(&plugin, false, false, at(second));
            }
        }
        let amiss = daemon.faults(&plugin_stats, &BTreeSet::new()).next().map(|(_, amiss, _, since)| (amiss, since));
        assert_eq!(amiss, Some((SamplingFault::Stopped, at(11))));
        daemon.take_in(&sample(1_033 * SECOND_US, false), at(35));
        assert_eq!(daemon.resumed_at(&plugin, at(11)), Some(MonoTime::from_micros(32_500_000)));
    }

    #[test]
    fn a_stopped_plugin_is_started_less_and_less_often_and_loaded_anew_once_an_hour() {
        let mut daemon = SamplingTracker::default();
        let plugin = Name::from("p");
        daemon.note_wanted([(plugin.clone(), SECOND, false)].into_iter(), at(0));
        let (mut starts, mut loads) = (0, 0);
        for second in 0..7_200 {
            daemon.take_in(&sample(SECOND_US, false), at(second));
            if let Some(is_anew) = daemon.cure(&plugin, SamplingFault::Stopped, false, at(second)) {
                daemon.start(&plugin, is_anew, false, at(second));
                (starts, loads) = (starts + 1, loads + usize::from(is_anew));
            }
        }
        assert!((12..24).contains(&starts) && loads == 2, "{starts} {loads}");
    }
}
