//! Tracks whether the plugins of one sampler are sampling, and decides when to restart them.
//!
//! No request reports whether a plugin is running, and ldmsd stops a plugin permanently after one failure. Each plugin
//! is therefore judged by the newest sample of its metric sets, against its [`Expectation`]. A plugin that waits for a
//! job, a mount or a message is never reported, however busy it was before.
//!
//! A plugin that hangs shows the same unfinished sample at each poll ([`crate::ldmsd::operations::blocking`]).

mod plugin_state;
mod plugin_stats;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::time::Duration;

use litemap::LiteMap;

pub(crate) use self::plugin_state::is_on_schedule;
use self::plugin_state::{PluginState, RunState};
use self::plugin_stats::MIN_SAMPLES_TO_CLASSIFY;
pub(crate) use self::plugin_stats::{NewSample, PluginBehavior, PluginStats};
use crate::config::model::Ticks;
use crate::desired::SamplerPlugin;
use crate::ldmsd::observation::NewestSample;
use crate::ldmsd::{Expectation, PluginLibrary, PluginProperty};
use crate::util::shared::ShrinkToFit;
use crate::util::time::{MonoTime, WallTime};
use crate::util::{ExponentialBackoff, Name};

/// A sample is late after two intervals plus this margin.
const LATE_SAMPLE_MARGIN: Duration = Duration::from_secs(1);
/// The delay before a plugin is started again if the previous start did not make it sample.
const RESTART_BACKOFF: ExponentialBackoff =
    ExponentialBackoff { free_retries: 0, initial: Duration::from_secs(10), max: Duration::from_mins(10) };
/// A plugin is reloaded if starting it does not help. Reloads are rare because they delete its sets on all levels.
const MIN_RELOAD_INTERVAL: Duration = Duration::from_hours(1);

/// Returns whether a plugin that should sample every `interval` is overdue after `stalled_for` without a sample.
fn is_late(stalled_for: Duration, interval: Duration) -> bool {
    stalled_for > 2 * interval + LATE_SAMPLE_MARGIN
}

/// What is wrong with a sampler plugin on one daemon.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SamplingFault {
    /// The plugin sampled periodically on this daemon, and no longer does.
    Stopped,
    /// The plugin samples on other daemons, but has nothing to sample on this one.
    Absent,
    /// The plugin has never sampled on any daemon.
    Silent,
    /// A site's own plugin delivers no samples, but may only be waiting for an event.
    Unproven,
    /// The plugin has begun a sample and does not finish it.
    Hung,
    /// The plugin is running but begins no sample: its thread is stuck in another plugin, or in this one.
    Blocked,
}

impl SamplingFault {
    /// Returns whether the plugin should be sampling, as opposed to having nothing to sample.
    pub(crate) fn is_interruption(self) -> bool {
        matches!(self, SamplingFault::Stopped | SamplingFault::Hung | SamplingFault::Blocked)
    }
}

/// How a plugin that has stopped sampling is restarted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Restart {
    /// Send `start`.
    Start,
    /// Unload the plugin, load it again, and start it.
    Reload,
}

/// A plugin that should have taken a sample by now, and has not.
#[derive(Debug)]
pub(crate) struct OverduePlugin<'a> {
    pub name: &'a Name,
    pub fault: SamplingFault,
    /// When the plugin should sample; `None` if it has never sampled, or has nothing to sample.
    pub schedule: Option<Ticks>,
    /// An estimate, on maestro's clock.
    pub last_sample_at: MonoTime,
}

/// The sampling history of the plugins of one daemon.
#[derive(Debug, Default)]
pub(crate) struct SamplingTracker {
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

impl SamplingTracker {
    /// Sets the plugins that should sample. Plugins that were already configured keep their history.
    pub(crate) fn set_plugins(&mut self, plugins: impl Iterator<Item = SamplerPlugin>, now: MonoTime) {
        let mut previous = std::mem::take(&mut self.plugins);
        let configured = plugins.map(|SamplerPlugin { name, ticks, has_exclusive_thread, library }| {
            let interval = ticks.interval();
            let plugin = match previous.remove(&name) {
                Some(plugin) if plugin.interval == interval => plugin,
                Some(plugin) => PluginState { interval, waiting_since: now, ..plugin },
                None => {
                    PluginState { interval, waiting_since: now, estimated_sampled_at: now, ..PluginState::default() }
                }
            };
            (
                name,
                PluginState {
                    offset_us: ticks.offset_us,
                    has_exclusive_thread,
                    expectation: library.expectation(),
                    skips_samples: library.has(PluginProperty::SkipsSamples),
                    has_sets_per_job: library.has(PluginProperty::HasSetsPerJob),
                    ..plugin
                },
            )
        });
        self.plugins = configured.collect::<LiteMap<_, _>>().dense();
    }

    /// Returns the plugins that have stopped sampling, for the checkpoint.
    pub(crate) fn interrupted(&self) -> impl Iterator<Item = &Name> {
        let plugins = self.plugins.iter().filter(|(_, plugin)| plugin.is_interrupted || plugin.was_interrupted);
        plugins.map(|(name, _)| name)
    }

    /// Restores a result of [`Self::interrupted`]. These plugins have sampled regularly, and have been restarted.
    pub(crate) fn restore(&mut self, interrupted: &BTreeSet<Name>) {
        for name in interrupted {
            let plugin =
                PluginState { was_interrupted: true, is_on_tick: true, start_attempts: 1, ..PluginState::default() };
            self.plugins.insert(name.clone(), plugin);
        }
    }

    /// Handles a new connection to the daemon. Only polls from now on count as evidence of a fault.
    pub(crate) fn on_connected(&mut self, now: MonoTime) {
        for (_, plugin) in self.plugins.iter_mut() {
            plugin.waiting_since = now;
            plugin.estimated_sampled_at = now;
            plugin.is_interrupted = false;
            plugin.first_sample = None;
            plugin.run_state = RunState::Unknown;
        }
        self.unfinished = LiteMap::new();
    }

    /// Handles a new process, which has not earned the backoff of the previous one. It may have started a plugin itself.
    pub(crate) fn on_restarted(&mut self) {
        for (_, plugin) in self.plugins.iter_mut() {
            plugin.start_attempts = plugin.start_attempts.min(1);
        }
    }

    /// Gives each plugin that is not known to have stopped the full time for its next sample, counted from `now`.
    pub(crate) fn extend_waits(&mut self, now: MonoTime) {
        for (_, plugin) in self.plugins.iter_mut().filter(|(_, plugin)| !plugin.is_interrupted) {
            plugin.waiting_since = now;
        }
    }

    /// Records the newest sample of each plugin. Returns the plugins that have a new sample to compare with an earlier
    /// one.
    pub(crate) fn record_poll(&mut self, newest: &LiteMap<Name, NewestSample>, now: MonoTime) -> Vec<NewSample> {
        let previous_poll = self.last_poll();
        self.polled_at = Some(now);
        self.record_unfinished(newest, now);
        let mut new_samples = Vec::new();
        for (name, plugin) in self.plugins.iter_mut() {
            let sample = newest.get(name);
            let sampled_at = sample.and_then(|sample| WallTime::from_timestamp(sample.time_us));
            plugin.record_set(sample, now);
            plugin.has_samples = sampled_at.is_some();
            let Some((sample, sampled_at)) = sample.zip(sampled_at) else { continue };
            if plugin.sampled_at == Some(sampled_at) {
                continue;
            }
            let has_finished_sample = self.unfinished.get(name).is_none_or(|sample| sample.shows_progress(now));
            // Beginning a sample is not a recovery.
            if plugin.is_interrupted
                && !(has_finished_sample && plugin.confirms_recovery(sampled_at, previous_poll, now))
            {
                continue;
            }
            if has_finished_sample {
                plugin.finished_at = Some(now);
            }
            plugin.record_timing(sampled_at, sample);
            if plugin.expectation != Expectation::OnEvent
                && let Some(is_on_schedule) = plugin.is_on_schedule(sampled_at)
            {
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
    pub(crate) fn record_start(&mut self, name: &Name, restart: Restart, was_running: bool, now: MonoTime) {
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
            plugin.failed_sample_at =
                plugin.first_sample.take().map(|first| first.sampled_at).or(plugin.failed_sample_at);
            if let Some(sample) = self.unfinished.get_mut(name) {
                sample.has_failed = true;
            }
        } else if plugin.run_state == RunState::Unknown {
            plugin.run_state = RunState::Running;
        }
    }

    /// Marks a plugin as interrupted (no longer sampling), and decides whether to restart it now. Returns `None` to
    /// wait. A plugin that hangs before its first sample is left alone.
    ///
    /// Unless `start_is_safe`, the commands would wait for a hung plugin, so only a plugin that has stopped is
    /// restarted.
    pub(crate) fn decide_restart(
        &mut self,
        name: &Name,
        fault: SamplingFault,
        start_is_safe: bool,
        now: MonoTime,
    ) -> Option<Restart> {
        let polled_at = self.last_poll();
        let has_unfinished_sample = self.unfinished.contains_key(name);
        let plugin =
            self.plugins.get_mut(name).filter(|plugin| plugin.has_ever_sampled() || fault == SamplingFault::Stopped)?;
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
        let needs_reload = plugin.run_state == RunState::Stopped && !has_unfinished_sample && !plugin.has_sets_per_job;
        Some(if needs_reload && may_reload { Restart::Reload } else { Restart::Start })
    }

    /// Returns the plugins that are overdue since their last sample or start.
    ///
    /// `refused` lists the plugins that have no metric sets because the daemon rejects their configuration.
    pub(crate) fn faults(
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
            let schedule = plugin.ticks().filter(|_| fault.is_interruption());
            Some(OverduePlugin { name, fault, schedule, last_sample_at: plugin.estimated_sampled_at })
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
        let samples_elsewhere = plugin_stats.samples_somewhere(name);
        // The rejection is the cause, unless it only means that this node lacks a device.
        if is_refused && !plugin.has_samples && !(samples_elsewhere && plugin_stats.is_accepted_somewhere(name)) {
            return None;
        }
        let stalled_for = self.last_poll() - plugin.waiting_since;
        let is_overdue = is_late(stalled_for, plugin.interval);
        let is_silent = !samples_elsewhere && is_late(stalled_for, plugin.interval * MIN_SAMPLES_TO_CLASSIFY);
        // A plugin deletes its own sets when the device that they describe goes away.
        let has_deleted_its_sets = !plugin.has_samples && !is_refused && plugin.start_attempts == 0;
        match plugin_stats.expectation(name, plugin.expectation) {
            Expectation::OnEvent => (plugin.skips_samples && is_overdue).then_some(SamplingFault::Absent),
            Expectation::WhilePresent if !plugin.has_sets() => is_refused.then_some(SamplingFault::Absent),
            // ldmsd has confirmed that the plugin runs, and nothing shows that it should sample regularly.
            Expectation::Unknown if plugin.run_state == RunState::Running => None,
            _ if plugin.is_interrupted => Some(SamplingFault::Stopped),
            Expectation::WhilePresent => is_overdue.then_some(SamplingFault::Stopped),
            Expectation::Unknown if !plugin.has_ever_sampled() => is_silent.then_some(SamplingFault::Unproven),
            // A plugin can fail before it has taken enough samples to be classified.
            Expectation::Unknown if !plugin.is_on_tick => None,
            _ if !is_overdue && (plugin.has_ever_sampled() || !is_refused) => None,
            _ if plugin.has_ever_sampled() && !has_deleted_its_sets => Some(SamplingFault::Stopped),
            _ if samples_elsewhere || plugin.has_ever_sampled() => Some(SamplingFault::Absent),
            _ => is_silent.then_some(SamplingFault::Silent),
        }
    }

    fn is_hung(&self, name: &Name, plugin: &PluginState) -> bool {
        plugin.run_state != RunState::Stopped
            && self.unfinished_sample_age(name).is_some_and(|duration| is_late(duration, plugin.interval))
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
                other.run_state != RunState::Stopped && self.unfinished_sample_age(other_name).is_some()
            } else {
                self.is_hung(other_name, other)
            }
        };
        match plugin.run_state {
            RunState::Running => true,
            RunState::Stopped => false,
            RunState::Unknown => {
                plugin.has_sets()
                    && !plugin.has_exclusive_thread
                    && self.plugins.iter().any(|(other_name, other)| holds_shared_thread(other_name, other))
            }
        }
    }

    /// Returns the time of the last poll, or [`MonoTime::ORIGIN`] before the first poll.
    pub(crate) fn last_poll(&self) -> MonoTime {
        self.polled_at.unwrap_or(MonoTime::ORIGIN)
    }

    /// Returns how long polls have shown a plugin in the same sample; `None` if nothing suggests that it hangs there.
    pub(crate) fn unfinished_sample_age(&self, plugin: &Name) -> Option<Duration> {
        let sample = self.unfinished.get(plugin)?;
        let polled_at = self.polled_at?;
        if sample.has_failed || sample.shows_progress(polled_at) {
            return None;
        }
        Some(polled_at - sample.first_seen_at)
    }

    /// Returns whether the daemon has reported a plugin as running, although the plugin has no new samples.
    pub(crate) fn runs_without_samples(&self, plugin: &Name) -> bool {
        self.plugins.get(plugin).is_some_and(|plugin| plugin.run_state == RunState::Running)
    }

    /// Returns whether the last poll showed a sample in a metric set of a plugin.
    pub(crate) fn has_samples(&self, plugin: &Name) -> bool {
        self.plugins.get(plugin).is_some_and(|plugin| plugin.has_samples)
    }

    /// Returns the plugins that always sample, but have not been seen to, each with its interval.
    pub(crate) fn awaiting_first_sample(&self) -> impl Iterator<Item = (&Name, Duration)> {
        let periodic = self.plugins.iter().filter(|(_, plugin)| plugin.expectation == Expectation::Periodic);
        periodic.filter(|(_, plugin)| !plugin.has_samples).map(|(name, plugin)| (name, plugin.interval))
    }

    /// Returns whether a poll at or after `since` has proved that a plugin finished a new sample.
    pub(crate) fn has_sampled_since(&self, plugin: &Name, since: MonoTime) -> bool {
        self.plugins.get(plugin).and_then(|plugin| plugin.finished_at).is_some_and(|finished_at| finished_at >= since)
    }

    /// Returns when a plugin resumed sampling, if it did so after `stopped_at`.
    pub(crate) fn resumed_at(&self, plugin: &Name, stopped_at: MonoTime) -> Option<MonoTime> {
        self.plugins.get(plugin)?.resumed_at.filter(|resumed_at| *resumed_at > stopped_at)
    }

    /// Returns when to poll for a restarted plugin's second sample, which confirms its recovery, unless none is
    /// expected any more.
    pub(crate) fn next_recovery_poll_at(&self) -> Option<MonoTime> {
        let last_poll = self.last_poll();
        let plugins = self.plugins.values().filter(|plugin| plugin.first_sample.is_some());
        let expected = plugins.filter(|plugin| !is_late(last_poll - plugin.waiting_since, plugin.interval));
        expected.map(|plugin| last_poll + plugin.interval).min()
    }

    /// Returns whether the metric sets of a plugin should advance at each interval.
    pub(crate) fn follows_timer(&self, name: &Name, library: PluginLibrary, plugin_stats: &PluginStats) -> bool {
        match plugin_stats.expectation(name, library.expectation()) {
            Expectation::Periodic | Expectation::WhilePresent => true,
            Expectation::OnEvent => false,
            Expectation::Unknown => self.plugins.get(name).is_none_or(|plugin| plugin.is_on_tick),
        }
    }

    /// Returns how long a plugin takes for a sample; `None` if that is negligible, or the plugin is interrupted.
    pub(crate) fn sample_duration(&self, plugin: &Name) -> Option<Duration> {
        let plugin = self.plugins.get(plugin).filter(|plugin| plugin.duration_us > 0 && !plugin.is_interrupted)?;
        Some(Duration::from_micros(plugin.duration_us))
    }

    /// Returns the results of [`Self::sample_duration`] for all plugins that have one.
    pub(crate) fn sample_durations(&self) -> Vec<Duration> {
        self.plugins.keys().filter_map(|plugin| self.sample_duration(plugin)).collect()
    }

    /// Returns the other plugins that may have to wait while a plugin samples.
    pub(crate) fn plugins_sharing_thread(&self, plugin: &Name) -> impl Iterator<Item = &Name> {
        let shares = |plugin: &PluginState| !plugin.has_exclusive_thread;
        let is_shared = self.plugins.get(plugin).is_some_and(shares);
        let others = self.plugins.iter().filter(move |(name, other)| is_shared && *name != plugin && shares(other));
        others.map(|(name, _)| name)
    }

    pub(crate) fn configured_ticks(&self, plugin: &Name) -> Option<Ticks> {
        self.plugins.get(plugin)?.configured_ticks()
    }

    /// Returns the configured sampling interval of a plugin.
    pub(crate) fn interval(&self, plugin: &Name) -> Option<Duration> {
        self.plugins.get(plugin).map(|plugin| plugin.interval)
    }
}
