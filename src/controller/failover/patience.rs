//! Decides for how long the silence of an aggregator is no sign of a failure, because it may only be busy.
//!
//! The wait is fixed when the silence begins. It is the longest of these. All but the second end after
//! [`MAX_PATIENCE`] at the latest.
//!
//! | Reason | Wait |
//! |---|---|
//! | The metric sets | The time for a tick or, if maestro has just given the daemon work, for a move |
//! | Recent silences | Twice the longest one, up to the shortest interval, or that of a slower updater at whose tick this one began |
//! | No downstream aggregator shows whether it works, or maestro has just given it work | While that costs no sample |
//! | The silence began at its own tick | Until the next tick downstream, if that costs no sample |

use std::time::Duration;

use crate::agent::{LATE_REPLY_AGE, MAX_PATIENCE};
use crate::controller::cluster::views::DaemonViews;
use crate::controller::daemon::Boosts;
use crate::controller::facts::contact::{SilenceLimits, Suspect};
use crate::controller::facts::update_schedule::{TICK_MARGIN, until_next_tick};
use crate::controller::facts::view::DaemonView;
use crate::controller::facts::workload::{move_work, tick_work};
use crate::controller::state::ClusterState;
use crate::ldmsd::timing::TICK_TIME;
use crate::util::time::fraction;
use crate::util::{MonoTime, Name, Now, WallTime};

/// A change causes lookups up to the next tick, and first fetches for this long after that.
const WORK_AFTER_TICK: Duration = Duration::from_secs(3);
/// On a busy host, the lookups of 50,000 sets have kept a store silent for 12 s, where the estimate is 10 s.
const MOVE_MARGIN: u32 = 2;
/// The margin if a failover would save no sample. With a tenth of a core, a store was silent for four times the estimate.
const FREE_MOVE_MARGIN: u32 = 8;
/// The allowance for a recent silence is at least this much longer than that silence.
const SILENCE_MARGIN: Duration = Duration::from_secs(1);

/// The least limit of a silence on the last level, where nothing shows whether a silent aggregator fetches.
const MIN_LAST_LEVEL_LIMIT: Duration = Duration::from_secs(15);

/// An aggregator that has not responded to a request.
pub(crate) struct SilentAggregator<'a> {
    state: &'a ClusterState,
    name: &'a Name,
    group: &'a Name,
    view: &'a DaemonView,
    /// The metric sets that it has, or is about to have.
    sets: usize,
    /// When the request was sent.
    since: MonoTime,
    now: Now,
}

impl<'a> SilentAggregator<'a> {
    /// Returns `None` unless the daemon is an aggregator that is up.
    pub(crate) fn new(
        state: &'a ClusterState,
        name: &'a Name,
        since: MonoTime,
        now: Now,
    ) -> Option<SilentAggregator<'a>> {
        let (group, view) = (state.site.relations.group_of(name)?, state.daemons.up(name)?);
        let owned = state.planner_of(name).map_or_default(|planner| planner.owned_by(name));
        let sets = view.offered_sets().max(state.set_counts().of(name, owned).into_values().sum());
        Some(SilentAggregator { state, name, group, view, sets, since, now })
    }

    pub(crate) fn silence(&self) -> Suspect {
        Suspect::new(self.since, self.excused_until(), self.limits())
    }

    /// An aggregator that stands still for more than its shortest interval loses samples, so it is replaced if its group has
    /// another member. The long tick of a slower updater would block that member too.
    fn limits(&self) -> SilenceLimits {
        let ClusterState { site, schedule, .. } = self.state;
        let start = self.served_until(TICK_MARGIN)..self.now.wall_at(self.since) + TICK_TIME;
        let interval = schedule.intervals(self.group).time_for_tick_in(start);
        let harmless = if site.is_sole_aggregator(self.name) { interval.max(MAX_PATIENCE) } else { interval };
        let is_last_level = site.relations.collected_by(self.name).is_empty();
        SilenceLimits { harmless, limit: if is_last_level { harmless.max(MIN_LAST_LEVEL_LIMIT) } else { harmless } }
    }

    fn excused_until(&self) -> MonoTime {
        let for_work =
            if self.has_recent_work() { self.move_margin() * move_work(self.sets) } else { tick_work(self.sets) };
        let for_silences = match self.longest_recent_silence() {
            Duration::ZERO => Duration::ZERO,
            longest => (2 * longest + SILENCE_MARGIN).min(self.limits().limit),
        };
        let free = self.free_wait_end().map_or_default(|end| end - self.now.wall_at(self.since));
        self.since + for_work.max(free).min(MAX_PATIENCE).max(for_silences)
    }

    /// Returns whether a sample has been lost by now, if the aggregator has stood still. Pushed samples have no known
    /// time, so they count only once the excuse has ended.
    pub(crate) fn may_have_lost_samples(&self) -> bool {
        let first_loss = self.state.schedule.first_loss(self.group, self.served_until(TICK_MARGIN));
        first_loss.map_or(!self.view.contact.is_excused(self.now.mono), |time| time <= self.now.wall)
    }

    fn free_wait_end(&self) -> Option<WallTime> {
        let ClusterState { site, schedule, daemons, .. } = self.state;
        let downstream = self.state.connections_to(self.name);
        let owes_fetch = daemons.boosts(self.name).is_some_and(|boosts| boosts.has_overdue_copies(self.now.mono));
        // The previous tick may still have been on its way to the stores.
        let in_transit =
            if downstream.is_empty() && !owes_fetch { Duration::ZERO } else { fraction(self.interval(), 2) };
        let tick_time = TICK_MARGIN + tick_work(self.sets) + self.longest_recent_silence();
        let end = schedule.free_wait_end(site, self.group, self.sets, self.served_until(tick_time) - in_transit)?;
        if downstream.is_empty() || self.has_recent_work() {
            return Some(end);
        }
        let tick = schedule.last_tick(self.group, self.now.wall_at(self.since))?;
        let fetch_by = |aggregator: &Name| {
            let as_configured = tick + until_next_tick(&site.group_of(aggregator)?.updaters, tick);
            // An `auto` updater follows the ticks of its source instead.
            let as_hinted = schedule.next_slow_tick(site.relations.group_of(aggregator)?, tick);
            Some(as_hinted.map_or(as_configured, |time| time.min(as_configured)))
        };
        let fetched_at = downstream.iter().filter_map(|connection| fetch_by(&connection.aggregator)).min()?;
        (tick >= self.served_until(TICK_MARGIN)).then(|| end.min(fetched_at))
    }

    fn move_margin(&self) -> u32 {
        let is_starting = self.state.daemons.boosts(self.name).is_some_and(Boosts::is_starting);
        if is_starting || self.state.site.is_sole_aggregator(self.name) { FREE_MOVE_MARGIN } else { MOVE_MARGIN }
    }

    fn has_recent_work(&self) -> bool {
        self.since < self.view.responsiveness.given_work_at + self.interval() + WORK_AFTER_TICK
    }

    /// Returns the time up to which the aggregator has finished its ticks, each of which takes `tick_time`.
    fn served_until(&self, tick_time: Duration) -> WallTime {
        let probe_interval = self.state.settings.agents.probe_interval;
        let before = |unheard_for: Duration| self.now.wall_at(self.since) - unheard_for - tick_time;
        // With rare probes, the response after the previous tick is the better evidence.
        let confirmed = self.now.wall_at(self.view.responsiveness.heard_at) - TICK_TIME;
        before(probe_interval).max(confirmed.min(before(probe_interval.min(LATE_REPLY_AGE))))
    }

    fn longest_recent_silence(&self) -> Duration {
        self.view.responsiveness.longest_recent_silence(self.now.mono)
    }

    fn interval(&self) -> Duration {
        self.state.schedule.intervals(self.group).first_loss_after()
    }
}
