//! Notices that its configuration keeps crashing a daemon, and withholds as little of it as possible.
//!
//! Some settings kill an ldmsd. With a CSV store whose path is not writable, for example, the daemon dies on the first
//! sample that it stores. Configuring it at every start would only crash it again.
//!
//! An exit counts as a crash if it comes soon after the first command, or with the first samples of a storage policy.
//! Any other exit lets all policies run again. Consecutive crashes have these effects:
//!
//! | Crashes | Effect |
//! |---|---|
//! | Two, of a derived policy that has never worked | That policy is withheld, unless the crashes go on without it |
//! | Three, each at the moment of a fetch | A search for the storage policy that causes them |
//! | Four or more | The daemon counts as down for increasing periods, and others collect its producers |
//! | Five, with storage policies | The search, because a series of restarts rarely outlasts such a period |

mod exit;
mod first_suspects;
mod policy_search;

use std::collections::BTreeMap;
use std::time::Duration;

use self::exit::{Exit, PolicyStarts, Timing, schema_of, trial_end};
use self::first_suspects::FirstSuspects;
use self::policy_search::PolicySearch;
use crate::controller::state::ClusterState;
use crate::desired::{Change, OPENER_PREFIX, Subject};
use crate::ldmsd::{Command, Verb};
use crate::report::ClusterEvent;
use crate::report::catalog::events::failover::CrashLoop;
use crate::report::catalog::storage::SuspectedPolicies;
use crate::util::{ExponentialBackoff, MonoTime, Name, Now};

/// An exit within this time of the first command, or of the start of a storage policy, counts as caused by the configuration.
const CRASH_WINDOW: Duration = Duration::from_secs(10);
/// A few consecutive crashes cause no backoff, because they may be restarts by an operator.
const BACKOFF: ExponentialBackoff =
    ExponentialBackoff { free_retries: 3, initial: Duration::from_secs(10), max: Duration::from_mins(5) };
/// The maximum backoff while no other member of the group is up, because the producers are not collected meanwhile.
const MAX_BACKOFF_OF_LAST_MEMBER: Duration = Duration::from_secs(10);
/// This many restarts by an operator do not all come at the moment of a fetch.
const CRASHES_AT_FETCH: u32 = 3;

#[derive(Debug, Default)]
pub(crate) struct CrashLoops {
    histories: BTreeMap<Name, CrashHistory>,
    searches: BTreeMap<Name, PolicySearch>,
    /// The daemons that are in backoff, and when each backoff ends.
    backoff_until: BTreeMap<Name, MonoTime>,
}

#[derive(Debug, Default)]
struct CrashHistory {
    /// When the daemon's current process got its first command.
    first_command_at: Option<MonoTime>,
    /// The last command within [`CRASH_WINDOW`]. To save memory, it is kept only for a daemon that has crashed before.
    last_command: Option<Box<Command>>,
    policy_starts: PolicyStarts,
    /// `None` while the daemon is up.
    exit: Option<Exit>,
    first_suspects: FirstSuspects,
    consecutive_crashes: u32,
    /// How many of the latest crashes came at the moment of a fetch.
    crashes_at_fetch: u32,
}

impl CrashHistory {
    fn reset_counts(&mut self) {
        (self.consecutive_crashes, self.crashes_at_fetch) = (0, 0);
    }
}

impl CrashLoops {
    pub(crate) fn on_changes_sent(&mut self, daemon: &Name, changes: &[Change], now: MonoTime) {
        let Some(last_step) = changes.last().and_then(|change| change.steps.last()) else { return };
        let history = self.histories.entry(daemon.clone()).or_default();
        let first_command_at = *history.first_command_at.get_or_insert(now);
        if history.consecutive_crashes > 0 && now < first_command_at + CRASH_WINDOW {
            history.last_command = Some(Box::new(last_step.command.clone()));
        }
        for change in changes {
            let Subject::StoragePolicy(policy) = &change.subject else { continue };
            if change.sends(Verb::StrgpStart) {
                history.policy_starts.insert(policy.trim_prefix(OPENER_PREFIX).into(), now);
            } else {
                history.policy_starts.remove(policy);
            }
        }
    }

    /// Records that a daemon has been down since `since`. Must precede the same news for its reconciler.
    pub(crate) fn on_down(&mut self, state: &ClusterState, daemon: &Name, since: MonoTime, now: Now) {
        self.backoff_until.remove(daemon);
        // A store that needed no command from this maestro shows which policies work, too.
        if state.site.group_of(daemon).is_some_and(|group| !group.stores.is_empty()) {
            self.histories.entry(daemon.clone()).or_default();
        }
        if let Some(CrashHistory { exit, policy_starts, .. }) = self.histories.get_mut(daemon) {
            exit.get_or_insert_with(|| Exit::of(state, daemon, policy_starts, since, now));
        }
    }

    /// Records that a daemon responds again. Returns a warning if the daemon must keep counting as down for a while.
    #[must_use]
    pub(crate) fn on_up(
        &mut self,
        state: &ClusterState,
        daemon: &Name,
        has_restarted: bool,
        now: MonoTime,
    ) -> Option<ClusterEvent> {
        let history = self.histories.get_mut(daemon)?;
        let exit = history.exit.take();
        if !has_restarted {
            return None;
        }
        history.policy_starts.clear();
        let exit = exit?;
        history.first_suspects.clear(&exit.survivors);
        let is_early = history.first_command_at.take().is_some_and(|sent_at| exit.at <= sent_at + CRASH_WINDOW);
        if !is_early && exit.timing == Timing::Unrelated {
            history.reset_counts();
            if let Some(search) = self.searches.get_mut(daemon) {
                search.release(now);
            }
            return None;
        }
        if history.first_suspects.excuse(state, daemon, &exit.untried)
            || self.searches.get_mut(daemon).is_some_and(|search| search.on_crash(&exit.untried, now))
        {
            return None;
        }
        if exit.timing != Timing::Unrelated {
            if let Some(search) = self.searches.get_mut(daemon) {
                history.first_suspects.clear(&search.release_new_containers(now));
            }
            let derived = history.first_suspects.blame(state, daemon, &exit.untried);
            if !derived.is_empty() {
                history.reset_counts();
                self.searches.entry(daemon.clone()).or_default().new_containers.extend(derived.iter().cloned());
                self.begin_search(state, daemon, derived, now);
                return None;
            }
        }
        history.consecutive_crashes += 1;
        history.crashes_at_fetch = if exit.timing == Timing::AtFetch { history.crashes_at_fetch + 1 } else { 0 };
        let crashes = history.consecutive_crashes;
        let follows_backoff = crashes > BACKOFF.free_retries + 1;
        if !exit.untried.is_empty() && (history.crashes_at_fetch >= CRASHES_AT_FETCH || follows_backoff) {
            history.reset_counts();
            self.begin_search(state, daemon, exit.untried, now);
            return None;
        }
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

    fn begin_search(&mut self, state: &ClusterState, daemon: &Name, mut suspects: Vec<Name>, now: MonoTime) {
        // An aggregator that withholds policies gets no producers, and so no samples for a search of its own.
        let members = state.site.group_of(daemon).into_iter().flat_map(|group| &group.aggregators);
        let searches: Vec<&PolicySearch> = members.filter_map(|member| self.searches.get(member)).collect();
        if let Some(known) = suspects.iter().find(|policy| searches.iter().any(|search| search.is_culprit(policy))) {
            suspects = vec![known.clone()];
        }
        // An empty list crashes every ldmsd that stores it without a decomposition.
        let has_lists =
            |policy: &Name| schema_of(state, daemon, policy).is_some_and(|schema| state.plugin_stats.has_lists(schema));
        self.searches.entry(daemon.clone()).or_default().begin(suspects, has_lists, now);
    }

    /// Returns the storage policies of a daemon that are withheld or on trial, and when to ask again.
    pub(crate) fn suspected_policies(
        &mut self,
        state: &ClusterState,
        daemon: &Name,
        now: MonoTime,
    ) -> (SuspectedPolicies, Option<MonoTime>) {
        let Some((search, history)) = self.searches.get_mut(daemon).zip(self.histories.get(daemon)) else {
            return (SuspectedPolicies::new(), None);
        };
        let deadline = search.advance(|policy| trial_end(state, daemon, &history.policy_starts, policy), now);
        let suspected = search.suspected(now);
        if search.is_over() {
            self.searches.remove(daemon);
        }
        (suspected, deadline)
    }

    /// Shortens the backoffs in the group of an aggregator that has gone down, if no other member is up.
    pub(crate) fn on_member_lost(&mut self, state: &ClusterState, aggregator: &Name, now: MonoTime) {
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

    /// Ends all searches, and all backoffs at the next poll, because the new configuration may have fixed the cause.
    /// Returns the daemons that may get policies back.
    #[must_use]
    pub(crate) fn on_configured(&mut self, now: MonoTime) -> Vec<Name> {
        for history in self.histories.values_mut() {
            history.reset_counts();
            history.first_suspects.on_configured();
        }
        for until in self.backoff_until.values_mut() {
            *until = MonoTime::ORIGIN;
        }
        self.searches.values_mut().for_each(|search| search.release(now));
        self.searches.keys().cloned().collect()
    }

    pub(crate) fn forget(&mut self, daemon: &Name) {
        self.histories.remove(daemon);
        self.searches.remove(daemon);
        self.backoff_until.remove(daemon);
    }

    pub(crate) fn retain(&mut self, state: &ClusterState) {
        self.histories.retain(|daemon, _| state.daemons.manages(daemon));
        self.searches.retain(|daemon, _| state.daemons.manages(daemon));
        self.backoff_until.retain(|daemon, _| state.daemons.manages(daemon));
    }

    /// Returns the daemons whose backoff has ended, and which are to be connected again.
    #[must_use]
    pub(crate) fn poll(&mut self, now: MonoTime) -> Vec<Name> {
        self.backoff_until.extract_if(.., |_, until| *until <= now).map(|(daemon, _)| daemon).collect()
    }

    pub(crate) fn next_deadline(&self) -> Option<MonoTime> {
        self.backoff_until.values().min().copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::fakes::{at, collecting, name};

    /// Configures `a-1` every 100 s and crashes it `uptime` seconds later, four times. Returns which restarts back off.
    fn backoffs(backoff: &mut CrashLoops, uptime: u64) -> [bool; 4] {
        let state = collecting();
        let daemon = name("a-1");
        let changes = [Change::visible(Subject::Plugin(name("csv")), vec![Command::new(Verb::Load).into()])];
        [100, 200, 300, 400].map(|start| {
            backoff.on_changes_sent(&daemon, &changes, at(start).mono);
            backoff.on_down(&state, &daemon, at(start + uptime).mono, at(start + uptime));
            let event = backoff.on_up(&state, &daemon, true, at(start + uptime).mono);
            event.is_some_and(|event| event.code == CrashLoop::CODE)
        })
    }

    #[test]
    fn fourth_crash_soon_after_configuring_starts_a_backoff() {
        let mut backoff = CrashLoops::default();
        assert_eq!(backoffs(&mut backoff, 2), [false, false, false, true]);
        assert!(backoff.poll(at(411).mono).is_empty());
        assert_eq!(backoff.poll(at(412).mono), [name("a-1")]);
    }

    #[test]
    fn restarts_after_a_long_uptime_are_no_crash_loop() {
        assert_eq!(backoffs(&mut CrashLoops::default(), 60), [false; 4]);
    }
}
