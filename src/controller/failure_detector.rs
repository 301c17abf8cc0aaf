//! Decides whether an unresponsive aggregator has failed, or is only slow or cut off from maestro.
//!
//! The downstream aggregator provides the evidence, because it fetches samples from the suspect all the time. It is
//! probed as soon as a reply is late:
//!
//! | Evidence from downstream | Verdict |
//! |---|---|
//! | A fetch hangs, or the connection has closed | The suspect has failed, however many others are unresponsive |
//! | A sample has arrived since the request was sent | The suspect works, and keeps its producers |
//! | The next sample is overdue by [`PARTITION_GRACE`] | The suspect has failed after all |
//! | None, and no sample has been due, because the intervals are long | The suspect has failed once one is overdue |
//! | None | The suspect has failed when its agent times out |
//!
//! Without evidence, two cases wait longer, because maestro itself may be cut off. If at least two members, and at
//! least half of a group, become unresponsive together, the verdict waits for [`PARTITION_GRACE`]. If the whole group
//! is unresponsive, it waits until [`GROUP_RETURN_GRACE`] after a member responds.
//!
//! While a suspect may only be busy ([`crate::controller::failover::patience`]), nothing but a closed connection counts
//! against it. If it has been busy before, its silence is no sign that maestro is cut off either.
//!
//! A connection that was closed or refused needs no verdict, and neither does a sampler: these daemons are down
//! immediately.

mod evidence;

use std::collections::BTreeMap;
use std::time::Duration;

use self::evidence::{Evidence, ProofOfLife, evidence, unexpired_sample};
use crate::agent::{FailureKind, LATE_REPLY_AGE, Silence};
use crate::controller::cluster::daemons::Daemons;
use crate::controller::cluster::views::DaemonViews;
use crate::controller::facts::update_schedule::longest_arrival_interval;
use crate::controller::facts::view::DaemonView;
use crate::desired::IndexedCluster;
use crate::report::ClusterEvent;
use crate::report::DownCause;
use crate::report::DownReason;
use crate::report::StatusReason;
use crate::report::catalog::events::failover::{AggregatorResponding, AggregatorUnresponsive, explain_unresponsive};
use crate::util::{MonoTime, Name};

/// The time between two probes of the downstream aggregator. A healthy fetch takes at most 45 ms.
const SUSPECT_PROBE_INTERVAL: Duration = Duration::from_millis(150);
/// How long probing continues after a failure. The downstream aggregator disconnects only once its fetch certainly
/// hangs.
const PROBING_AFTER_FAILURE: Duration = Duration::from_millis(1_500);
/// How long to keep probing downstream for an unresponsive aggregator that has timed out without evidence. A temporary
/// fast updater ([`crate::controller::first_fetch::boosting`]) has made a fetch by then.
const PROBING_AFTER_TIMEOUT: Duration = Duration::from_secs(5);
/// Probing begins this long before the excuse of a suspect ends, so that the evidence is at hand by then.
const PROBING_LEAD: Duration = Duration::from_millis(1_500);
/// Aggregators that become unresponsive within this window probably have a common cause.
const CORRELATION_WINDOW: Duration = Duration::from_secs(10);
/// How long a failover is delayed if maestro may be cut off. It counts from the timeout or, after a [`ProofOfLife`],
/// from when the next sample is due.
const PARTITION_GRACE: Duration = Duration::from_secs(30);
/// When one member of a completely unresponsive group returns, the others get this long to return too. TCP repeats
/// their requests up to 6.4 s later.
const GROUP_RETURN_GRACE: Duration = Duration::from_secs(7);
/// How long a working aggregator must be unresponsive before a warning. An aggregator that is only slow responds
/// sooner.
const WARNING_DELAY: Duration = Duration::from_secs(10);

/// Tracks the unresponsive aggregators until they respond or have failed.
#[derive(Debug, Default)]
pub(super) struct FailureDetector {
    suspects: BTreeMap<Name, Suspect>,
}

/// An agent's report that a request has timed out, or that it has no connection.
#[derive(Debug, Clone)]
pub(super) struct AgentError {
    pub(super) reason: DownReason,
    pub(super) kind: FailureKind,
    /// Whether the agent keeps waiting on its connection.
    pub(super) is_connected: bool,
}

/// The decisions of one call of [`FailureDetector::poll`], in the order in which to apply them.
#[derive(Debug, Default)]
pub(super) struct Verdicts {
    /// The aggregators that are down from now on.
    pub(super) failures: Vec<Failure>,
    /// Warnings about unresponsive aggregators that keep their producers.
    pub(super) warnings: Vec<ClusterEvent>,
    /// The unresponsive aggregators whose downstream aggregators must be probed, and since when each has been
    /// unresponsive.
    pub(super) to_probe: Vec<(Name, MonoTime)>,
    /// The aggregators in `to_probe` that are probed for the first time.
    pub(super) new_suspects: Vec<Name>,
}

#[derive(Debug)]
pub(super) struct Failure {
    pub(super) daemon: Name,
    pub(super) error: AgentError,
    /// When the unanswered request was sent, or the connection was lost.
    pub(super) since: MonoTime,
}

#[derive(Debug)]
struct Suspect {
    /// When the unanswered request was sent.
    since: MonoTime,
    /// Until when the suspect may only be busy.
    excused_until: MonoTime,
    phase: Phase,
    partners: Partners,
    proof: Option<ProofOfLife>,
    last_probe_at: MonoTime,
}

/// Whether another member of a suspect's group could take over.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Partners {
    /// One responds, or the group has no other member. A sole aggregator cannot lose producers by a wrong verdict.
    Available,
    /// None responds, but one is only busy.
    Busy,
    Unresponsive,
    /// All have closed their connections, which shows no fault of the network.
    Exited,
}

#[derive(Debug)]
enum Phase {
    /// A reply has been outstanding for [`LATE_REPLY_AGE`], but the agent has not timed out.
    Late,
    /// The agent has timed out, but the suspect may only be busy.
    Excused {
        error: AgentError,
        timed_out_at: MonoTime,
    },
    /// The agent has timed out. Without further evidence, the suspect has failed at `deadline`.
    TimedOut {
        error: AgentError,
        deadline: MonoTime,
        /// The aggregator's group, once a warning has been reported.
        warned_group: Option<Name>,
    },
    Failed {
        at: MonoTime,
    },
}

impl FailureDetector {
    /// Handles a change in responsiveness on an open connection: a reply is still pending, has timed out, or has
    /// finally arrived. Returns the event from [`Self::on_response`].
    #[must_use]
    pub(super) fn on_silence(
        &mut self,
        site: &IndexedCluster,
        views: &dyn DaemonViews,
        daemon: &Name,
        silence: Silence,
        now: MonoTime,
    ) -> Option<ClusterEvent> {
        match silence {
            Silence::Recovered => return self.on_response(daemon),
            Silence::Late | Silence::Overdue(_) if !is_aggregator_up(site, views, daemon) => {}
            Silence::Late => self.on_reply_still_pending(views, daemon, now),
            Silence::Overdue(reason) => {
                let error = AgentError { reason, kind: FailureKind::Other, is_connected: true };
                self.on_timeout(site, views, daemon, error, now);
            }
        }
        None
    }

    /// Handles the loss of a connection, or a failed attempt to connect. Returns a failure, unless the daemon is an
    /// aggregator that may still be working, which [`Self::poll`] then judges.
    #[must_use]
    pub(super) fn on_disconnected(
        &mut self,
        site: &IndexedCluster,
        views: &dyn DaemonViews,
        daemon: &Name,
        error: AgentError,
        now: MonoTime,
    ) -> Option<Failure> {
        if error.reason.may_be_alive() && is_aggregator_up(site, views, daemon) {
            self.on_timeout(site, views, daemon, error, now);
            return None;
        }
        // An aggregator that hangs and is then restarted has failed when the hang began.
        let suspect =
            self.suspects.remove(daemon).filter(|suspect| suspect.proof.is_none() || suspect.has_only_old_sample());
        Some(Failure { daemon: daemon.clone(), error, since: suspect.map_or(now, |suspect| suspect.since) })
    }

    /// Records an aggregator as unresponsive, so that the next [`Self::poll`] starts probing downstream.
    fn on_reply_still_pending(&mut self, views: &dyn DaemonViews, aggregator: &Name, now: MonoTime) {
        self.suspects.entry(aggregator.clone()).or_insert(Suspect {
            since: now - LATE_REPLY_AGE,
            excused_until: views.of(aggregator).map_or(now, |view| view.responsiveness.excused_until),
            phase: Phase::Late,
            partners: Partners::Available,
            proof: None,
            last_probe_at: MonoTime::ORIGIN,
        });
    }

    /// Records that the agent of an aggregator has timed out.
    fn on_timeout(
        &mut self,
        site: &IndexedCluster,
        views: &dyn DaemonViews,
        aggregator: &Name,
        error: AgentError,
        now: MonoTime,
    ) {
        self.on_reply_still_pending(views, aggregator, now);
        let Some(suspect) = self.suspects.get_mut(aggregator) else { return };
        match &mut suspect.phase {
            Phase::Late => suspect.phase = Phase::Excused { error, timed_out_at: now },
            Phase::Excused { error: previous, .. } | Phase::TimedOut { error: previous, .. } => *previous = error,
            Phase::Failed { .. } => {}
        }
        self.end_excuse(site, views, aggregator, now);
    }

    /// Sets the deadline for the verdict on a suspect that has timed out, once its excuse has ended.
    fn end_excuse(&mut self, site: &IndexedCluster, views: &dyn DaemonViews, aggregator: &Name, now: MonoTime) {
        let grace = if self.may_be_cut_off(site, views, aggregator, now) { PARTITION_GRACE } else { Duration::ZERO };
        if let Some(suspect) = self.suspects.get_mut(aggregator).filter(|suspect| suspect.excused_until <= now)
            && let Phase::Excused { error, timed_out_at } = &suspect.phase
        {
            suspect.phase =
                Phase::TimedOut { error: error.clone(), deadline: *timed_out_at + grace, warned_group: None };
            suspect.proof = suspect.proof.or_else(|| unexpired_sample(site, views, aggregator, now));
        }
    }

    /// Stops suspecting an aggregator that has responded. Returns an event if [`Self::poll`] had warned about it.
    #[must_use]
    pub(super) fn on_response(&mut self, aggregator: &Name) -> Option<ClusterEvent> {
        let Phase::TimedOut { warned_group: Some(group), .. } = self.suspects.remove(aggregator)?.phase else {
            return None;
        };
        Some(AggregatorResponding { group, aggregator: aggregator.clone() }.into())
    }

    pub(super) fn forget(&mut self, aggregator: &Name) {
        self.suspects.remove(aggregator);
    }

    pub(super) fn retain(&mut self, daemons: &Daemons) {
        self.suspects.retain(|daemon, _| daemons.manages(daemon));
    }

    /// Judges each suspect by the latest evidence in `views`.
    #[must_use]
    pub(super) fn poll(&mut self, site: &IndexedCluster, views: &dyn DaemonViews, now: MonoTime) -> Verdicts {
        let mut verdicts = Verdicts::default();
        if self.suspects.is_empty() {
            return verdicts;
        }
        for aggregator in self.suspects.keys().cloned().collect::<Vec<_>>() {
            self.end_excuse(site, views, &aggregator, now);
        }
        let partners: Vec<Partners> = self.suspects.keys().map(|name| self.partners(site, views, name, now)).collect();
        for ((aggregator, suspect), partners) in self.suspects.iter_mut().zip(partners) {
            if !matches!(suspect.phase, Phase::Failed { .. }) {
                suspect.set_partners(partners, now);
                if suspect.has_only_old_sample() {
                    // The downstream aggregator may have failed since.
                    suspect.proof = unexpired_sample(site, views, aggregator, now);
                }
                if suspect.judge(site, evidence(site, views, aggregator, suspect.since), now) {
                    verdicts.failures.push(suspect.fail(aggregator, now));
                }
            }
            if suspect.warning_deadline().is_some_and(|deadline| deadline <= now) {
                verdicts.warnings.extend(suspect.warn(site, aggregator));
            }
            if suspect.next_probe().is_some_and(|deadline| deadline <= now) {
                if suspect.last_probe_at == MonoTime::ORIGIN {
                    verdicts.new_suspects.push(aggregator.clone());
                }
                suspect.last_probe_at = now;
                verdicts.to_probe.push((aggregator.clone(), suspect.since));
            }
        }
        verdicts
    }

    pub(super) fn next_deadline(&self) -> Option<MonoTime> {
        let deadlines = |suspect: &Suspect| {
            let end_of_excuse = matches!(suspect.phase, Phase::Excused { .. }).then_some(suspect.excused_until);
            [end_of_excuse, suspect.failure_deadline(), suspect.next_probe(), suspect.warning_deadline()]
        };
        self.suspects.values().flat_map(deadlines).flatten().min()
    }

    /// For the status: describes an unresponsive aggregator that keeps its producers, and returns since when it has
    /// been unresponsive. Returns `None` until the warning has been reported.
    pub(super) fn reported_outage(&self, aggregator: &Name) -> Option<(StatusReason, MonoTime)> {
        let suspect = self.suspects.get(aggregator)?;
        let Phase::TimedOut { error, warned_group: Some(_), .. } = &suspect.phase else { return None };
        Some((StatusReason::Explained(explain_unresponsive(&error.reason, suspect.proof.is_some())), suspect.since))
    }

    /// Returns whether a request to an aggregator has timed out, and the aggregator has not been declared failed.
    pub(super) fn has_timed_out(&self, aggregator: &Name) -> bool {
        let phase = self.suspects.get(aggregator).map(|suspect| &suspect.phase);
        matches!(phase, Some(Phase::Excused { .. } | Phase::TimedOut { .. }))
    }

    /// Returns since when an aggregator has been unresponsive, if it has timed out and has neither a [`ProofOfLife`]
    /// nor been declared failed.
    pub(super) fn timed_out_without_proof_since(&self, aggregator: &Name) -> Option<MonoTime> {
        match self.suspects.get(aggregator)? {
            Suspect { phase: Phase::TimedOut { .. }, proof: None, since, .. } => Some(*since),
            _ => None,
        }
    }

    /// Like [`Self::timed_out_without_proof_since`], but includes an aggregator that may only be busy.
    pub(super) fn overdue_without_proof_since(&self, aggregator: &Name) -> Option<MonoTime> {
        let suspect = self.suspects.get(aggregator).filter(|_| self.has_timed_out(aggregator))?;
        suspect.proof.is_none().then_some(suspect.since)
    }

    /// Returns whether several members of an aggregator's group, and at least half, became unresponsive together.
    fn may_be_cut_off(&self, site: &IndexedCluster, views: &dyn DaemonViews, aggregator: &Name, now: MonoTime) -> bool {
        let Some((group, own)) = site.group_of(aggregator).zip(self.suspects.get(aggregator)) else { return false };
        let is_correlated = |member: &&Name| {
            let since = self.suspects.get(*member).map(|suspect| suspect.since);
            since.is_some_and(|since| since.max(own.since) - since.min(own.since) < CORRELATION_WINDOW)
        };
        let (busy, others): (Vec<_>, Vec<_>) = group.aggregators.iter().partition(|member| is_busy(views, member, now));
        let unresponsive = others.iter().copied().filter(is_correlated).count();
        let responsive = busy.len() + others.iter().filter(|member| self.responds(views, member)).count();
        unresponsive > 1 && unresponsive >= responsive
    }

    fn partners(&self, site: &IndexedCluster, views: &dyn DaemonViews, suspect: &Name, now: MonoTime) -> Partners {
        let members = site.group_of(suspect).into_iter().flat_map(|group| &group.aggregators);
        let others: Vec<&Name> = members.filter(|member| *member != suspect).collect();
        if others.is_empty() || others.iter().any(|member| self.responds(views, member)) {
            Partners::Available
        } else if others.iter().any(|member| is_busy(views, member, now)) {
            Partners::Busy
        } else if others
            .iter()
            .any(|member| views.of(member).is_some_and(DaemonView::is_silent) || self.suspects.contains_key(*member))
        {
            Partners::Unresponsive
        } else {
            Partners::Exited
        }
    }

    fn responds(&self, views: &dyn DaemonViews, aggregator: &Name) -> bool {
        views.is_up(aggregator) && !self.suspects.contains_key(aggregator)
    }
}

impl Suspect {
    fn set_partners(&mut self, partners: Partners, now: MonoTime) {
        let has_member_returned = self.partners == Partners::Unresponsive && partners == Partners::Available;
        if has_member_returned && let Phase::TimedOut { deadline, .. } = &mut self.phase {
            *deadline = now + GROUP_RETURN_GRACE;
        }
        self.partners = partners;
    }

    /// Applies the table in the module documentation, and records a proof of life. Returns whether the suspect has
    /// failed.
    fn judge(&mut self, site: &IndexedCluster, evidence: Option<Evidence>, now: MonoTime) -> bool {
        match evidence {
            Some(Evidence::Disconnected) => return true,
            Some(Evidence::Stuck) if self.excused_until <= now => return true,
            Some(Evidence::Alive { fetched_after })
                if self.proof.is_none_or(|proof| proof.fetched_after < fetched_after) =>
            {
                let expires_at = fetched_after + longest_arrival_interval(site) + PARTITION_GRACE;
                self.proof = Some(ProofOfLife { fetched_after, expires_at });
            }
            Some(Evidence::Alive { .. } | Evidence::Stuck) | None => {}
        }
        self.failure_deadline().is_some_and(|deadline| deadline <= now)
    }

    fn fail(&mut self, aggregator: &Name, now: MonoTime) -> Failure {
        let error = match std::mem::replace(&mut self.phase, Phase::Failed { at: now }) {
            Phase::Excused { error, .. } | Phase::TimedOut { error, .. } => error,
            Phase::Late | Phase::Failed { .. } => AgentError {
                reason: DownReason::Silent(DownCause::NoAnswerOrSamples),
                kind: FailureKind::Other,
                is_connected: true,
            },
        };
        Failure { daemon: aggregator.clone(), error, since: self.since }
    }

    fn warn(&mut self, site: &IndexedCluster, aggregator: &Name) -> Option<ClusterEvent> {
        let Phase::TimedOut { error, warned_group, .. } = &mut self.phase else { return None };
        // A new configuration may have removed the suspect from its group.
        let group = site.relations.group_of(aggregator).unwrap_or(aggregator);
        *warned_group = Some(group.clone());
        let warning = AggregatorUnresponsive {
            group: group.clone(),
            aggregator: aggregator.clone(),
            reason: error.reason.clone(),
            is_delivering: self.proof.is_some(),
            grace: PARTITION_GRACE,
        };
        Some(warning.into())
    }

    /// Returns when the aggregator counts as failed if no evidence arrives.
    fn failure_deadline(&self) -> Option<MonoTime> {
        match self.phase {
            Phase::TimedOut { deadline, .. } if self.partners == Partners::Available => {
                Some(self.proof.map_or(deadline, |proof| deadline.max(proof.expires_at)))
            }
            _ => None,
        }
    }

    fn warning_deadline(&self) -> Option<MonoTime> {
        match self.phase {
            Phase::TimedOut { warned_group: None, .. } if self.proof.is_some() => Some(self.since + WARNING_DELAY),
            Phase::TimedOut { warned_group: None, .. } => Some(MonoTime::ORIGIN),
            _ => None,
        }
    }

    /// Returns whether the proof of life is a sample from before the unanswered request.
    fn has_only_old_sample(&self) -> bool {
        self.proof.is_some_and(|proof| proof.fetched_after < self.since)
    }

    /// Returns the time of the next urgent probe, or `None` if the routine probes are enough.
    fn next_probe(&self) -> Option<MonoTime> {
        let start = self.since.max(self.excused_until - PROBING_LEAD);
        let next = self.last_probe_at + SUSPECT_PROBE_INTERVAL;
        match self.phase {
            Phase::Late | Phase::Excused { .. } if self.proof.is_none() => Some(next.max(start)),
            Phase::TimedOut { .. } if self.has_only_old_sample() && next < start + PROBING_AFTER_TIMEOUT => Some(next),
            Phase::Failed { at } if next < at + PROBING_AFTER_FAILURE => Some(next),
            _ => None,
        }
    }
}

/// Returns whether an aggregator is silent as it has been before, within its excuse.
fn is_busy(views: &dyn DaemonViews, aggregator: &Name, now: MonoTime) -> bool {
    views.up(aggregator).is_some_and(|view| view.responsiveness.is_excused(now) && !view.responsiveness.is_prompt(now))
}

fn is_aggregator_up(site: &IndexedCluster, views: &dyn DaemonViews, daemon: &Name) -> bool {
    site.relations.group_of(daemon).is_some() && views.is_up(daemon)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::facts::view::Flow;
    use crate::controller::fakes::{at, collecting, name, set_flow};
    use crate::controller::state::ClusterState;

    fn time_out(detector: &mut FailureDetector, state: &ClusterState, aggregator: &str, second: u64) {
        let error = AgentError {
            reason: DownReason::Silent(String::from("timeout").into()),
            kind: FailureKind::Other,
            is_connected: true,
        };
        detector.on_timeout(&state.site, &state.daemons, &name(aggregator), error, at(second).mono);
    }

    #[test]
    fn closed_connection_and_timeout_of_a_sampler_need_no_verdict() {
        let state = collecting();
        let is_down_immediately = |daemon: &str, reason: DownReason| {
            let report = AgentError { reason, kind: FailureKind::Other, is_connected: false };
            FailureDetector::default()
                .on_disconnected(&state.site, &state.daemons, &name(daemon), report, at(10).mono)
                .is_some()
        };
        assert!(is_down_immediately("a-1", DownReason::ConnectionLost(String::from("closed").into())));
        assert!(is_down_immediately("s-1", DownReason::Silent(String::from("timeout").into())));
        assert!(!is_down_immediately("a-1", DownReason::Silent(String::from("timeout").into())));
    }

    fn failures(detector: &mut FailureDetector, state: &ClusterState, second: u64) -> Vec<Name> {
        let verdicts = detector.poll(&state.site, &state.daemons, at(second).mono);
        verdicts.failures.into_iter().map(|failure| failure.daemon).collect()
    }

    #[test]
    fn late_aggregator_fails_before_its_timeout_if_the_downstream_fetch_hangs() {
        let mut state = collecting();
        let mut detector = FailureDetector::default();
        detector.on_reply_still_pending(&state.daemons, &name("a-1"), at(10).mono);
        let verdicts = detector.poll(&state.site, &state.daemons, at(10).mono);
        assert!(verdicts.failures.is_empty());
        assert_eq!(verdicts.to_probe, [(name("a-1"), at(9).mono)]);

        set_flow(&mut state, "top", "a-1-ep", Flow { stuck_polls: 2, ..Flow::default() });
        assert_eq!(failures(&mut detector, &state, 11), [name("a-1")]);
        assert!(failures(&mut detector, &state, 12).is_empty(), "a failure is reported once");
    }

    #[test]
    fn timed_out_aggregator_survives_only_if_its_samples_arrive_downstream() {
        let mut state = collecting();
        let mut detector = FailureDetector::default();
        time_out(&mut detector, &state, "a-1", 10);
        assert_eq!(failures(&mut detector, &state, 10), [name("a-1")]);

        set_flow(&mut state, "top", "a-1-ep", Flow { fetched_after: Some(at(10).mono), ..Flow::default() });
        let mut detector = FailureDetector::default();
        time_out(&mut detector, &state, "a-1", 10);
        assert!(failures(&mut detector, &state, 20).is_empty());
        let event = detector.on_response(&name("a-1")).unwrap();
        assert_eq!((event.code, event.is_resolved), (AggregatorUnresponsive::CODE, true));
        assert_eq!(event.group, Some(name("a-[1-2]")));
    }

    #[test]
    fn unresponsive_group_does_not_fail_until_a_member_returns() {
        let state = collecting();
        let mut detector = FailureDetector::default();
        time_out(&mut detector, &state, "a-1", 10);
        time_out(&mut detector, &state, "a-2", 10);
        assert!(failures(&mut detector, &state, 100).is_empty());

        assert!(detector.on_response(&name("a-1")).is_some());
        assert!(failures(&mut detector, &state, 101).is_empty());
        assert!(failures(&mut detector, &state, 107).is_empty());
        assert_eq!(failures(&mut detector, &state, 108), [name("a-2")]);
    }
}
