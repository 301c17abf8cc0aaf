//! Backs off from a daemon that its configuration keeps crashing.
//!
//! Some settings kill an ldmsd. With a CSV store whose path is not writable, for example, the daemon dies on the first
//! sample that it stores. Configuring it at every start would only crash it again. So after a few such crashes, the
//! daemon counts as down for increasing periods even though it responds, and other aggregators collect its producers.
//!
//! A daemon that worked for a while before it went down is not in a crash loop, however often it restarts, and whatever
//! it has taken over since.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::controller::state::ClusterState;
use crate::desired::Change;
use crate::ldmsd::Command;
use crate::report::ClusterEvent;
use crate::report::catalog::events::failover::CrashLoop;
use crate::util::{ExponentialBackoff, MonoTime, Name};

/// A crash within this time of the first command counts as caused by the configuration. Most updaters tick within it.
const CRASH_WINDOW: Duration = Duration::from_secs(10);
/// A few consecutive crashes cause no backoff, because they may be restarts by an operator.
const BACKOFF: ExponentialBackoff =
    ExponentialBackoff { free_retries: 3, initial: Duration::from_secs(10), max: Duration::from_secs(300) };
/// The maximum backoff while no other member of the group is up, because the producers are not collected meanwhile.
const MAX_BACKOFF_OF_LAST_MEMBER: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(in crate::controller) struct CrashLoopBackoff {
    histories: BTreeMap<Name, CrashHistory>,
    /// The daemons that are in backoff, and when each backoff ends.
    backoff_until: BTreeMap<Name, MonoTime>,
}

#[derive(Debug, Default)]
struct CrashHistory {
    /// When the daemon's current process got its first command.
    first_command_at: Option<MonoTime>,
    /// The last command within [`CRASH_WINDOW`]. To save memory, it is kept only for a daemon that has crashed before.
    last_command: Option<Box<Command>>,
    down_at: Option<MonoTime>,
    consecutive_crashes: u32,
}

impl CrashLoopBackoff {
    pub(in crate::controller) fn on_changes_sent(&mut self, daemon: &Name, changes: &[Change], now: MonoTime) {
        let Some(last_step) = changes.last().and_then(|change| change.steps.last()) else { return };
        let history = self.histories.entry(daemon.clone()).or_default();
        let first_command_at = *history.first_command_at.get_or_insert(now);
        if history.consecutive_crashes > 0 && now < first_command_at + CRASH_WINDOW {
            history.last_command = Some(Box::new(last_step.command.clone()));
        }
    }

    pub(in crate::controller) fn on_down(&mut self, daemon: &Name, now: MonoTime) {
        self.backoff_until.remove(daemon);
        if let Some(history) = self.histories.get_mut(daemon) {
            history.down_at.get_or_insert(now);
        }
    }

    /// Records that a daemon responds again. Returns a warning if the daemon must keep counting as down for a while.
    #[must_use]
    pub(in crate::controller) fn on_up(
        &mut self,
        state: &ClusterState,
        daemon: &Name,
        has_restarted: bool,
        now: MonoTime,
    ) -> Option<ClusterEvent> {
        let history = self.histories.get_mut(daemon)?;
        let down_at = history.down_at.take()?;
        if !has_restarted {
            return None;
        }
        let first_command_at = history.first_command_at.take().unwrap_or(MonoTime::ORIGIN);
        let crashes = if down_at <= first_command_at + CRASH_WINDOW { history.consecutive_crashes + 1 } else { 0 };
        history.consecutive_crashes = crashes;
        if crashes <= BACKOFF.free_retries {
            return None;
        }

        let mut delay = BACKOFF.delay(crashes);
        if state.is_last_of_group(daemon) {
            delay = delay.min(MAX_BACKOFF_OF_LAST_MEMBER);
        }
        self.backoff_until.insert(daemon.clone(), now + delay);
        let command = history.last_command.as_ref()?.without_secrets();
        let group = state.site.relations.group_of(daemon).cloned();
        Some(CrashLoop { daemon: daemon.clone(), group, crashes, command, backoff: delay }.into())
    }

    /// Shortens the backoffs in the group of an aggregator that has gone down, if no other member is up.
    pub(in crate::controller) fn on_member_lost(&mut self, state: &ClusterState, aggregator: &Name, now: MonoTime) {
        let Some(group) = state.site.group_of(aggregator) else { return };
        if !state.is_last_of_group(aggregator) {
            return;
        }
        for member in &group.aggregators {
            if let Some(until) = self.backoff_until.get_mut(member) {
                *until = (*until).min(now + MAX_BACKOFF_OF_LAST_MEMBER);
            }
        }
    }

    /// Ends all backoffs at the next poll, because the new configuration may have fixed the cause.
    pub(in crate::controller) fn on_configured(&mut self) {
        for history in self.histories.values_mut() {
            history.consecutive_crashes = 0;
        }
        for until in self.backoff_until.values_mut() {
            *until = MonoTime::ORIGIN;
        }
    }

    pub(in crate::controller) fn forget(&mut self, daemon: &Name) {
        self.histories.remove(daemon);
        self.backoff_until.remove(daemon);
    }

    pub(in crate::controller) fn retain(&mut self, state: &ClusterState) {
        self.histories.retain(|daemon, _| state.daemons.manages(daemon));
        self.backoff_until.retain(|daemon, _| state.daemons.manages(daemon));
    }

    /// Returns the daemons whose backoff has ended, and which are to be connected again.
    #[must_use]
    pub(in crate::controller) fn poll(&mut self, now: MonoTime) -> Vec<Name> {
        self.backoff_until.extract_if(.., |_, until| *until <= now).map(|(daemon, _)| daemon).collect()
    }

    pub(in crate::controller) fn next_deadline(&self) -> Option<MonoTime> {
        self.backoff_until.values().min().copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::fakes::{at, collecting, name};
    use crate::desired::Subject;
    use crate::ldmsd::Verb;

    /// Configures `a-1` every 100 s and crashes it `uptime` seconds later, four times. Returns which restarts back off.
    fn backoffs(backoff: &mut CrashLoopBackoff, uptime: u64) -> [bool; 4] {
        let state = collecting();
        let daemon = name("a-1");
        let changes = [Change::visible(Subject::Plugin(name("csv")), vec![Command::new(Verb::Load).into()])];
        [100, 200, 300, 400].map(|start| {
            backoff.on_changes_sent(&daemon, &changes, at(start).mono);
            backoff.on_down(&daemon, at(start + uptime).mono);
            let event = backoff.on_up(&state, &daemon, true, at(start + uptime).mono);
            event.is_some_and(|event| event.code == CrashLoop::CODE)
        })
    }

    #[test]
    fn fourth_crash_soon_after_configuring_starts_a_backoff() {
        let mut backoff = CrashLoopBackoff::default();
        assert_eq!(backoffs(&mut backoff, 2), [false, false, false, true]);
        assert!(backoff.poll(at(411).mono).is_empty());
        assert_eq!(backoff.poll(at(412).mono), [name("a-1")]);
    }

    #[test]
    fn restarts_after_a_long_uptime_are_no_crash_loop() {
        assert_eq!(backoffs(&mut CrashLoopBackoff::default(), 60), [false; 4]);
    }
}
