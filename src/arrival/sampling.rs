//! Tracks whether the plugins of one sampler are sampling, and decides when to restart them.
//!
//! No request reports whether a plugin is running, and ldmsd stops a plugin permanently after one failure. Each plugin
//! is therefore judged by the newest sample of its metric sets, and by how the same plugin behaves on all daemons
//! ([`PluginStats`]). A periodic plugin is reported when its samples stop. A plugin that waits for a job, a mount or a
//! message is not, however busy it was before.
//!
//! A plugin that hangs shows the same unfinished sample at each poll ([`crate::ldmsd::operations::blocking`]).

use std::collections::BTreeSet;
use std::time::Duration;

use litemap::LiteMap;

use super::plugin_stats::MIN_SAMPLES_TO_CLASSIFY;
use super::{NewSample, PluginStats, SamplingFault};
use crate::cluster::Ticks;
use crate::desired::SamplerPlugin;
use crate::ldmsd::observation::NewestSample;
use crate::notation::shared::Dense;
use crate::notation::time::{MonoTime, WallTime, fraction};
use crate::notation::{ExponentialBackoff, Name};

/// A sample is on schedule if it deviates by at most the interval divided by this number.
const JITTER_DIVISOR: u64 = 40;
/// A sample is late after two intervals plus this margin.
const LATE_MARGIN: Duration = Duration::from_secs(1);
/// The delay before a plugin is started again if the previous start did not make it sample.
const RESTART_BACKOFF: ExponentialBackoff =
    ExponentialBackoff { free_retries: 0, initial: Duration::from_secs(10), max: Duration::from_secs(600) };
/// A plugin is reloaded if starting it does not help. Reloads are rare because they delete its sets on all levels.
const MIN_RELOAD_INTERVAL: Duration = Duration::from_secs(3_600);

/// Returns whether a plugin that should sample every `interval` is overdue after `stalled_for` without a sample.
fn is_late(stalled_for: Duration, interval: Duration) -> bool {
    stalled_for > 2 * interval + LATE_MARGIN
}

/// How an interrupted plugin is restarted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Restart {
    /// Send `start`.
    Start,
    /// Unload the plugin, load it again, and start it.
    Reload,
}

/// A plugin that should have sampled.
#[derive(Debug)]
pub struct OverduePlugin<'a> {
    pub name: &'a Name,
    pub fault: SamplingFault,
    /// When the plugin should sample; `None` if it has never sampled.
    pub schedule: Option<Ticks>,
    /// An estimate, on maestro's clock.
    pub last_sample_at: MonoTime,
}

/// The sampling history of the plugins of one daemon.
#[derive(Debug, Default)]
pub struct SamplingTracker {
    /// The plugins that are configured to sample.
    plugins: LiteMap<Name, PluginState>,
    /// Includes plugins that are not configured, because maestro may be about to unload them.
    unfinished: LiteMap<Name, UnfinishedSample>,
    polled_at: Option<MonoTime>,
}

/// A sample that was in progress at the last poll.
#[derive(Debug, Clone, Copy)]
struct UnfinishedSample {
    /// The sample's timestamp, by the daemon's clock.
    begun_at: Option<WallTime>,
    first_seen_at: MonoTime,
    /// Whether the poll before `first_seen_at` showed an earlier sample in progress, which must have finished.
    follows_another: bool,
    /// Whether the plugin has since accepted `start`, which means that it had failed during this sample.
    has_failed: bool,
}

impl UnfinishedSample {
    /// Returns whether the poll at `polled_at` proves that the plugin has finished a sample.
    fn shows_progress(&self, polled_at: MonoTime) -> bool {
        self.follows_another && self.first_seen_at == polled_at
    }
}

/// The state of a plugin without new samples, according to the replies to `start`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum RunState {
    #[default]
    Unknown,
    /// Every `start` was refused as busy.
    Running,
    /// At least one `start` was not refused as busy.
    Stopped,
}

#[derive(Debug, Default)]
struct PluginState {
    /// The configured sampling interval.
    interval: Duration,
    has_exclusive_thread: bool,
    /// Whether the last poll showed a metric set of the plugin.
    has_sets: bool,
    /// Whether the last poll showed a sample in one of those sets.
    has_samples: bool,
    /// The timestamp of the newest sample, by the daemon's clock; `None` if this instance has not seen one.
    sampled_at: Option<WallTime>,
    /// An estimate of `sampled_at` on maestro's clock. Lost samples are counted from this time.
    estimated_sampled_at: MonoTime,
    /// The poll that first showed the newest sample, or the last start, interval change or reconnection if that is
    /// later.
    waiting_since: MonoTime,
    /// The last poll that proved that the plugin had finished a new sample.
    finished_at: Option<MonoTime>,
    /// When the plugin resumed sampling after its last interruption.
    resumed_at: Option<MonoTime>,
    /// Whether the plugin has been found interrupted and has not sampled since.
    is_interrupted: bool,
    run_state: RunState,
    /// The number of `start` commands since the newest sample.
    start_attempts: u32,
    reloaded_at: Option<MonoTime>,
}

impl PluginState {
    /// Returns the schedule of the samples, or `None` without a sample or an interval.
    fn ticks(&self) -> Option<Ticks> {
        if self.interval.is_zero() {
            return None;
        }
        Some(Ticks::through(self.sampled_at?, self.interval))
    }

    /// Returns whether a new sample fits the schedule of the previous one, or `None` if there is no schedule yet.
    fn is_on_schedule(&self, sampled_at: WallTime) -> Option<bool> {
        let ticks = self.ticks()?;
        let deviation = ticks.since_last(sampled_at).min(ticks.until_next(sampled_at));
        Some(deviation <= fraction(self.interval, JITTER_DIVISOR))
    }

    /// Records a sample that was taken between `previous_poll` and `now`.
    fn record_new_sample(&mut self, sampled_at: WallTime, previous_poll: MonoTime, now: MonoTime) {
        if self.is_interrupted {
            self.resumed_at = Some(self.estimate_resumption(previous_poll, now));
        }
        self.estimated_sampled_at = match self.sampled_at {
            Some(previous) => (self.estimated_sampled_at + (sampled_at - previous)).clamp(previous_poll, now),
            None => now,
        };
        self.sampled_at = Some(sampled_at);
        self.waiting_since = now;
        self.start_attempts = 0;
        self.is_interrupted = false;
        self.run_state = RunState::Unknown;
    }

    /// Estimates when an interrupted plugin took its first sample, which `previous_poll` did not yet show.
    fn estimate_resumption(&self, previous_poll: MonoTime, now: MonoTime) -> MonoTime {
        let first_sample_after_start = self.waiting_since + self.interval;
        // If that sample was due before the previous poll, something other than maestro's `start` revived the plugin.
        if self.run_state == RunState::Stopped && first_sample_after_start >= previous_poll {
            first_sample_after_start.min(now)
        } else {
            previous_poll.midpoint(now)
        }
    }
}

impl SamplingTracker {
    /// Sets the plugins that should sample. Plugins that were already configured keep their history.
    pub fn set_plugins(&mut self, plugins: impl Iterator<Item = SamplerPlugin>, now: MonoTime) {
        let mut previous = std::mem::take(&mut self.plugins);
        let configured = plugins.map(|SamplerPlugin { name, interval, has_exclusive_thread }| {
            let plugin = match previous.remove(&name) {
                Some(plugin) if plugin.interval == interval => plugin,
                Some(plugin) => PluginState { interval, waiting_since: now, ..plugin },
                None => {
                    PluginState { interval, waiting_since: now, estimated_sampled_at: now, ..PluginState::default() }
                }
            };
            (name, PluginState { has_exclusive_thread, ..plugin })
        });
        self.plugins = configured.collect::<LiteMap<_, _>>().dense();
    }

    /// Handles a new connection to the daemon. Only polls from now on count as evidence of a fault.
    pub fn on_connected(&mut self, now: MonoTime) {
        for (_, plugin) in self.plugins.iter_mut() {
            plugin.waiting_since = now;
            plugin.estimated_sampled_at = now;
            plugin.is_interrupted = false;
            plugin.run_state = RunState::Unknown;
        }
        self.unfinished = LiteMap::new();
    }

    /// Records the newest sample of each plugin. Returns the plugins that have a new sample to compare with an earlier
    /// one.
    pub fn record_poll(&mut self, newest: &LiteMap<Name, NewestSample>, now: MonoTime) -> Vec<NewSample> {
        let previous_poll = self.last_poll();
        self.polled_at = Some(now);
        self.record_unfinished(newest, now);
        let mut new_samples = Vec::new();
        for (name, plugin) in self.plugins.iter_mut() {
            let sample = newest.get(name);
            let sampled_at = sample.and_then(|sample| WallTime::from_timestamp(sample.time_us));
            plugin.has_sets = sample.is_some();
            plugin.has_samples = sampled_at.is_some();
            let Some(sampled_at) = sampled_at else { continue };
            if plugin.sampled_at == Some(sampled_at) {
                continue;
            }
            let has_finished_sample = self.unfinished.get(name).is_none_or(|sample| sample.shows_progress(now));
            if has_finished_sample {
                plugin.finished_at = Some(now);
            } else if plugin.is_interrupted {
                // Beginning a sample is not a recovery.
                continue;
            }
            if let Some(is_on_schedule) = plugin.is_on_schedule(sampled_at) {
                new_samples.push(NewSample { plugin: name.clone(), is_on_schedule });
            }
            plugin.record_new_sample(sampled_at, previous_poll, now);
        }
        new_samples
    }

    fn record_unfinished(&mut self, newest: &LiteMap<Name, NewestSample>, now: MonoTime) {
        let unfinished = newest.iter().filter(|(_, sample)| sample.is_unfinished).map(|(name, sample)| {
            let begun_at = WallTime::from_timestamp(sample.time_us);
            let sample = match self.unfinished.get(name) {
                Some(previous) if previous.begun_at == begun_at => *previous,
                previous => UnfinishedSample {
                    begun_at,
                    first_seen_at: now,
                    follows_another: previous.is_some_and(|previous| !previous.has_failed),
                    has_failed: false,
                },
            };
            (name.clone(), sample)
        });
        self.unfinished = unfinished.collect();
    }

    /// Records that a plugin was sent `start`. `was_running` means that the daemon refused the command as busy.
    pub fn record_start(&mut self, name: &Name, restart: Restart, was_running: bool, now: MonoTime) {
        let Some(plugin) = self.plugins.get_mut(name) else { return };
        plugin.waiting_since = now;
        plugin.start_attempts += 1;
        if restart == Restart::Reload {
            plugin.reloaded_at = Some(now);
        }
        if !plugin.is_interrupted {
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

    /// Marks a plugin as interrupted, and decides whether to restart it now. Returns `None` to wait. A plugin that has
    /// never sampled is left alone.
    ///
    /// Unless `start_is_safe`, the commands would wait for a hung plugin, so only a plugin that has stopped is
    /// restarted.
    pub fn decide_restart(
        &mut self,
        name: &Name,
        fault: SamplingFault,
        start_is_safe: bool,
        now: MonoTime,
    ) -> Option<Restart> {
        let polled_at = self.last_poll();
        let has_unfinished_sample = self.unfinished.contains_key(name);
        let plugin = self.plugins.get_mut(name).filter(|plugin| plugin.sampled_at.is_some())?;
        plugin.is_interrupted = true;
        if !start_is_safe && (has_unfinished_sample || fault != SamplingFault::Stopped) {
            plugin.run_state = RunState::Unknown;
            return None;
        }
        // The last start may have led to a hang, which only a later poll shows.
        if plugin.start_attempts > 0 && !is_late(polled_at - plugin.waiting_since, plugin.interval) {
            return None;
        }
        if now < plugin.waiting_since + RESTART_BACKOFF.delay(plugin.start_attempts) {
            return None;
        }
        let may_reload = plugin.reloaded_at.is_none_or(|reloaded_at| now >= reloaded_at + MIN_RELOAD_INTERVAL);
        let needs_reload = plugin.run_state == RunState::Stopped && !has_unfinished_sample;
        Some(if needs_reload && may_reload { Restart::Reload } else { Restart::Start })
    }

    /// Returns the plugins that are overdue since their last sample or start.
    ///
    /// `refused` lists the plugins that have no metric sets because the daemon rejects their configuration.
    pub fn faults(
        &self,
        plugin_stats: &PluginStats,
        refused: &BTreeSet<Name>,
    ) -> impl Iterator<Item = OverduePlugin<'_>> {
        self.plugins.iter().filter_map(move |(name, plugin)| {
            let fault = if self.is_hung(name, plugin) {
                SamplingFault::Hung
            } else {
                let apparent_fault = self.apparent_fault(name, plugin, plugin_stats, refused.contains(name))?;
                if self.is_blocked(name, plugin, apparent_fault) { SamplingFault::Blocked } else { apparent_fault }
            };
            Some(OverduePlugin { name, fault, schedule: plugin.ticks(), last_sample_at: plugin.estimated_sampled_at })
        })
    }

    /// Diagnoses a plugin from its sample times alone, without considering hangs.
    fn apparent_fault(
        &self,
        name: &Name,
        plugin: &PluginState,
        plugin_stats: &PluginStats,
        is_refused: bool,
    ) -> Option<SamplingFault> {
        if plugin.is_interrupted {
            return Some(SamplingFault::Stopped);
        }
        let stalled_for = self.last_poll() - plugin.waiting_since;
        let is_overdue = is_late(stalled_for, plugin.interval);
        if !plugin_stats.is_periodic(name) {
            let is_silent = is_overdue
                && plugin.sampled_at.is_none()
                && !plugin_stats.has_sampled(name)
                && is_late(stalled_for, plugin.interval * MIN_SAMPLES_TO_CLASSIFY);
            return is_silent.then_some(SamplingFault::Silent);
        }
        if !is_overdue && !is_refused {
            return None;
        }
        // A plugin deletes its own sets when the mount or the process that they describe goes away.
        let has_deleted_its_sets = !plugin.has_samples && !is_refused && plugin.start_attempts == 0;
        if plugin.sampled_at.is_none() || has_deleted_its_sets {
            Some(SamplingFault::Absent)
        } else {
            Some(SamplingFault::Stopped)
        }
    }

    fn is_hung(&self, name: &Name, plugin: &PluginState) -> bool {
        plugin.run_state != RunState::Stopped
            && self.unfinished_for(name).is_some_and(|duration| is_late(duration, plugin.interval))
    }

    /// Returns whether a plugin that seems to have `apparent_fault` is really waiting for its thread.
    fn is_blocked(&self, name: &Name, plugin: &PluginState, apparent_fault: SamplingFault) -> bool {
        let holds_shared_thread = |other_name: &Name, other: &PluginState| {
            if other_name == name || other.has_exclusive_thread {
                return false;
            }
            if apparent_fault == SamplingFault::Stopped {
                // A blocked plugin can be late one poll before the hang is confirmed. It must not count as stopped
                // then.
                other.run_state != RunState::Stopped && self.unfinished_for(other_name).is_some()
            } else {
                self.is_hung(other_name, other)
            }
        };
        match plugin.run_state {
            RunState::Running => true,
            RunState::Stopped => false,
            RunState::Unknown => {
                plugin.has_sets
                    && !plugin.has_exclusive_thread
                    && self.plugins.iter().any(|(other_name, other)| holds_shared_thread(other_name, other))
            }
        }
    }

    /// Returns the time of the last poll, or [`MonoTime::ORIGIN`] before the first poll.
    pub fn last_poll(&self) -> MonoTime {
        self.polled_at.unwrap_or(MonoTime::ORIGIN)
    }

    /// Returns how long polls have shown a plugin in the same sample; `None` if nothing suggests that it hangs there.
    pub fn unfinished_for(&self, plugin: &Name) -> Option<Duration> {
        let sample = self.unfinished.get(plugin)?;
        let polled_at = self.polled_at?;
        if sample.has_failed || sample.shows_progress(polled_at) {
            return None;
        }
        Some(polled_at - sample.first_seen_at)
    }

    /// Returns whether the daemon has reported a plugin as running, although the plugin has no new samples.
    pub fn runs_without_samples(&self, plugin: &Name) -> bool {
        self.plugins.get(plugin).is_some_and(|plugin| plugin.run_state == RunState::Running)
    }

    /// Returns whether a poll at or after `since` has proved that a plugin finished a new sample.
    pub fn has_sampled_since(&self, plugin: &Name, since: MonoTime) -> bool {
        self.plugins.get(plugin).and_then(|plugin| plugin.finished_at).is_some_and(|finished_at| finished_at >= since)
    }

    /// Returns when a plugin resumed sampling, if it did so after `stopped_at`.
    pub fn resumed_at(&self, plugin: &Name, stopped_at: MonoTime) -> Option<MonoTime> {
        self.plugins.get(plugin)?.resumed_at.filter(|resumed_at| *resumed_at > stopped_at)
    }

    /// Returns the configured sampling interval of a plugin.
    pub fn interval(&self, plugin: &Name) -> Option<Duration> {
        self.plugins.get(plugin).map(|plugin| plugin.interval)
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

    fn plugin() -> Name {
        Name::from("meminfo")
    }

    /// Returns a tracker whose only plugin should sample every second from `now` on.
    fn tracker_at(now: MonoTime) -> SamplingTracker {
        let mut tracker = SamplingTracker::default();
        tracker.set_plugins(
            [SamplerPlugin { name: plugin(), interval: SECOND, has_exclusive_thread: false }].into_iter(),
            now,
        );
        tracker
    }

    fn finished_sample(time_us: u64) -> LiteMap<Name, NewestSample> {
        [(plugin(), NewestSample { time_us, is_unfinished: false })].into_iter().collect()
    }

    fn unfinished_sample(time_us: u64) -> LiteMap<Name, NewestSample> {
        [(plugin(), NewestSample { time_us, is_unfinished: true })].into_iter().collect()
    }

    /// Polls two daemons every two seconds, and returns their faults at the end. `timestamps_at` takes the elapsed
    /// seconds, and returns the newest timestamp of each daemon in microseconds, or 0 for none.
    fn faults_after(seconds: u64, timestamps_at: impl Fn(u64) -> [u64; 2]) -> [Option<SamplingFault>; 2] {
        let mut stats = PluginStats::default();
        let mut trackers = [SamplingTracker::default(), SamplingTracker::default()];
        for second in (0..seconds).step_by(2) {
            let now = at(1 + second);
            for (tracker, time_us) in trackers.iter_mut().zip(timestamps_at(second)) {
                tracker.set_plugins(
                    [SamplerPlugin { name: plugin(), interval: SECOND, has_exclusive_thread: false }].into_iter(),
                    now,
                );
                for NewSample { plugin: name, is_on_schedule } in tracker.record_poll(&finished_sample(time_us), now) {
                    stats.record_sample(name, is_on_schedule);
                }
            }
        }
        trackers.map(|tracker| tracker.faults(&stats, &BTreeSet::new()).next().map(|overdue| overdue.fault))
    }

    #[test]
    fn periodic_plugin_is_reported_where_it_stopped_or_never_sampled() {
        let on_time = |second: u64| (1_000 + second) * SECOND_US + 700;
        assert_eq!(
            faults_after(30, |second| [on_time(second), on_time(second.min(10))]),
            [None, Some(SamplingFault::Stopped)]
        );
        assert_eq!(faults_after(30, |second| [on_time(second), 0]), [None, Some(SamplingFault::Absent)]);
        assert_eq!(faults_after(30, |second| [on_time(second.min(10)); 2]), [Some(SamplingFault::Stopped); 2]);
        assert_eq!(faults_after(30, |_| [0, 0]), [Some(SamplingFault::Silent); 2]);
    }

    #[test]
    fn event_driven_plugin_is_not_reported_when_it_goes_idle() {
        let irregular = |second: u64| (1_000 + second) * SECOND_US + second * 331_417 % SECOND_US;
        assert_eq!(faults_after(60, |second| [irregular(second.min(30)), 0]), [None, None]);
    }

    #[test]
    fn slow_plugin_is_not_hung_if_each_poll_finds_it_in_a_new_sample() {
        let mut tracker = tracker_at(at(0));
        for second in (5..60).step_by(5) {
            tracker.record_poll(&unfinished_sample((1_000 + second) * SECOND_US), at(second));
            assert_eq!(tracker.faults(&PluginStats::default(), &BTreeSet::new()).count(), 0);
        }
        assert_eq!(tracker.unfinished_for(&plugin()), None, "its configuration can be changed");
    }

    /// The plugin stops between two polls. maestro restarts it without success, and later an operator starts it.
    #[test]
    fn interruption_lasts_from_the_last_sample_to_the_next() {
        let mut stats = PluginStats::default();
        for _ in 0..MIN_SAMPLES_TO_CLASSIFY {
            stats.record_sample(plugin(), true);
        }
        let mut tracker = tracker_at(at(0));
        for (second, newest) in [(5, 1_005), (10, 1_010), (15, 1_011), (20, 1_011), (25, 1_011), (30, 1_011)] {
            tracker.record_poll(&finished_sample(newest * SECOND_US), at(second));
            if second == 20 {
                assert_eq!(
                    tracker.decide_restart(&plugin(), SamplingFault::Stopped, false, at(second)),
                    Some(Restart::Start)
                );
                tracker.record_start(&plugin(), Restart::Start, false, at(second));
            }
        }
        let fault =
            tracker.faults(&stats, &BTreeSet::new()).next().map(|overdue| (overdue.fault, overdue.last_sample_at));
        assert_eq!(fault, Some((SamplingFault::Stopped, at(11))));

        tracker.record_poll(&finished_sample(1_033 * SECOND_US), at(35));
        assert_eq!(tracker.resumed_at(&plugin(), at(11)), Some(MonoTime::from_micros(32_500_000)));
    }

    #[test]
    fn stopped_plugin_is_restarted_with_backoff_and_reloaded_once_an_hour() {
        let mut tracker = tracker_at(at(0));
        let mut starts = 0;
        let mut reloads = 0;
        for second in 0..7_200 {
            tracker.record_poll(&finished_sample(SECOND_US), at(second));
            if let Some(restart) = tracker.decide_restart(&plugin(), SamplingFault::Stopped, false, at(second)) {
                tracker.record_start(&plugin(), restart, false, at(second));
                starts += 1;
                reloads += usize::from(restart == Restart::Reload);
            }
        }
        assert!((12..24).contains(&starts), "{starts} starts");
        assert_eq!(reloads, 2);
    }
}
