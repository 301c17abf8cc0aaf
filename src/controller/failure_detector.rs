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

use std::collections::BTreeSet;
use std::time::Duration;

use self::evidence::{Evidence, evidence, unexpired_sample};
use crate::agent::FailureKind;
use crate::controller::cluster::daemons::Daemons;
use crate::controller::cluster::views::DaemonViews;
use crate::controller::facts::contact::{AgentError, Contact, Partners, Phase, ProofOfLife, Suspect};
use crate::desired::IndexedCluster;
use crate::report::ClusterEvent;
use crate::report::DownCause;
use crate::report::DownReason;
use crate::report::StatusReason;
use crate::report::catalog::events::failover::{AggregatorUnresponsive, explain_unresponsive};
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

/// Judges the unresponsive aggregators until they respond or have failed. Their views hold all facts.
#[derive(Debug, Default)]
pub(super) struct FailureDetector {
    /// The aggregators that may have a silence, so that a step need not visit the others.
    suspects: BTreeSet<Name>,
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

impl FailureDetector {
    /// Records the start of a silence, so that the next [`Self::poll`] starts probing downstream.
    pub(super) fn on_silent(&mut self, daemons: &mut Daemons, aggregator: &Name, silence: Suspect) {
        if let Some(reconciler) = daemons.get_mut(aggregator) {
            reconciler.on_silent(silence);
            self.suspects.insert(aggregator.clone());
        }
    }

    /// Judges each suspect by the latest evidence.
    #[must_use]
    pub(super) fn poll(&mut self, site: &IndexedCluster, daemons: &mut Daemons, now: MonoTime) -> Verdicts {
        let mut verdicts = Verdicts::default();
        self.suspects.retain(|aggregator| suspect(daemons, aggregator).is_some());
        for aggregator in &self.suspects {
            end_excuse(site, daemons, aggregator, now);
            let partners = partners(site, daemons, aggregator, now);
            let old_sample = unexpired_sample(site, daemons, aggregator, now);
            let evidence =
                suspect(daemons, aggregator).and_then(|suspect| evidence(site, daemons, aggregator, suspect.since));
            let Some(suspect) = suspect_mut(daemons, aggregator) else { continue };
            if !matches!(suspect.phase, Phase::Failed { .. }) {
                suspect.set_partners(partners, now);
                if suspect.has_only_old_sample() {
                    // The downstream aggregator may have failed since.
                    suspect.proof = old_sample;
                }
                if suspect.judge(evidence, now) {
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

    pub(super) fn next_deadline(&self, views: &dyn DaemonViews) -> Option<MonoTime> {
        let deadlines = |suspect: &Suspect| {
            let end_of_excuse = matches!(suspect.phase, Phase::Excused { .. }).then_some(suspect.excused_until);
            [end_of_excuse, suspect.failure_deadline(), suspect.next_probe(), suspect.warning_deadline()]
        };
        self.suspects.iter().filter_map(|aggregator| suspect(views, aggregator)).flat_map(deadlines).flatten().min()
    }
}

/// Handles the loss of a connection, or a failed attempt to connect. Returns a failure, unless the daemon is an
/// aggregator that may still be working, which [`FailureDetector::poll`] then judges.
#[must_use]
pub(super) fn on_disconnected(
    site: &IndexedCluster,
    daemons: &mut Daemons,
    daemon: &Name,
    error: AgentError,
    now: MonoTime,
) -> Option<Failure> {
    if error.reason.may_be_alive() && site.relations.group_of(daemon).is_some() && daemons.is_up(daemon) {
        on_timeout(site, daemons, daemon, error, now);
        return None;
    }
    // An aggregator that hangs and is then restarted has failed when the hang began.
    let hang = suspect(daemons, daemon).filter(|suspect| suspect.proof.is_none() || suspect.has_only_old_sample());
    let since = hang.map_or(now, |suspect| suspect.since);
    if let Some(suspect) = suspect_mut(daemons, daemon) {
        suspect.phase = Phase::Closed;
    }
    Some(Failure { daemon: daemon.clone(), error, since })
}

/// Records that the agent of a silent aggregator has timed out.
pub(super) fn on_timeout(
    site: &IndexedCluster,
    daemons: &mut Daemons,
    aggregator: &Name,
    error: AgentError,
    now: MonoTime,
) {
    let Some(suspect) = suspect_mut(daemons, aggregator) else { return };
    match &mut suspect.phase {
        Phase::Late => suspect.phase = Phase::Excused { error, timed_out_at: now },
        Phase::Excused { error: previous, .. } | Phase::TimedOut { error: previous, .. } => *previous = error,
        Phase::Failed { .. } | Phase::Closed => {}
    }
    end_excuse(site, daemons, aggregator, now);
}

/// Returns the silence of an aggregator, unless it is [`Phase::Closed`].
fn suspect<'a>(views: &'a dyn DaemonViews, aggregator: &Name) -> Option<&'a Suspect> {
    views.contact(aggregator).silence().filter(|suspect| !matches!(suspect.phase, Phase::Closed))
}

fn suspect_mut<'a>(daemons: &'a mut Daemons, aggregator: &Name) -> Option<&'a mut Suspect> {
    daemons.get_mut(aggregator)?.silence_mut()
}

/// Sets the deadline for the verdict on a suspect that has timed out, once its excuse has ended.
fn end_excuse(site: &IndexedCluster, daemons: &mut Daemons, aggregator: &Name, now: MonoTime) {
    let unexcused = suspect(daemons, aggregator).filter(|suspect| suspect.excused_until <= now);
    let Some(Suspect { phase: Phase::Excused { error, timed_out_at }, proof, .. }) = unexcused else { return };
    let grace = if may_be_cut_off(site, daemons, aggregator, now) { PARTITION_GRACE } else { Duration::ZERO };
    let phase = Phase::TimedOut { error: error.clone(), deadline: *timed_out_at + grace, warned_group: None };
    let proof = proof.or_else(|| unexpired_sample(site, daemons, aggregator, now));
    if let Some(suspect) = suspect_mut(daemons, aggregator) {
        (suspect.phase, suspect.proof) = (phase, proof);
    }
}

/// Returns whether several members of an aggregator's group, and at least half, became unresponsive together.
fn may_be_cut_off(site: &IndexedCluster, views: &dyn DaemonViews, aggregator: &Name, now: MonoTime) -> bool {
    let Some((group, own)) = site.group_of(aggregator).zip(suspect(views, aggregator)) else { return false };
    let is_correlated = |member: &&Name| {
        let since = suspect(views, member).map(|suspect| suspect.since);
        since.is_some_and(|since| since.max(own.since) - since.min(own.since) < CORRELATION_WINDOW)
    };
    let (busy, others): (Vec<_>, Vec<_>) = group.aggregators.iter().partition(|member| is_busy(views, member, now));
    let unresponsive = others.iter().copied().filter(is_correlated).count();
    let responsive = busy.len() + others.iter().filter(|member| responds(views, member)).count();
    unresponsive > 1 && unresponsive >= responsive
}

fn partners(site: &IndexedCluster, views: &dyn DaemonViews, suspect: &Name, now: MonoTime) -> Partners {
    let members = site.group_of(suspect).into_iter().flat_map(|group| &group.aggregators);
    let others: Vec<&Name> = members.filter(|member| *member != suspect).collect();
    if others.is_empty() || others.iter().any(|member| responds(views, member)) {
        Partners::Available
    } else if others.iter().any(|member| is_busy(views, member, now)) {
        Partners::Busy
    } else if others.iter().any(|member| views.contact(member).silence().is_some()) {
        Partners::Unresponsive
    } else {
        Partners::Exited
    }
}

fn responds(views: &dyn DaemonViews, aggregator: &Name) -> bool {
    matches!(views.contact(aggregator), Contact::Responding)
}

impl Suspect {
    /// Returns the aggregator's group, if operators have been warned of this silence.
    pub(super) fn warned_group(&self) -> Option<&Name> {
        if let Phase::TimedOut { warned_group, .. } = &self.phase { warned_group.as_ref() } else { None }
    }

    /// For the status: describes an unresponsive aggregator that keeps its producers, and returns since when it has
    /// been unresponsive. Returns `None` until the warning has been reported.
    pub(super) fn reported_outage(&self) -> Option<(StatusReason, MonoTime)> {
        let Phase::TimedOut { error, warned_group: Some(_), .. } = &self.phase else { return None };
        let phrase = explain_unresponsive(&error.reason, self.proof.is_some());
        Some((StatusReason { phrase, ..(&error.reason).into() }, self.since))
    }

    fn set_partners(&mut self, partners: Partners, now: MonoTime) {
        let has_member_returned = self.partners == Partners::Unresponsive && partners == Partners::Available;
        if has_member_returned && let Phase::TimedOut { deadline, .. } = &mut self.phase {
            *deadline = now + GROUP_RETURN_GRACE;
        }
        self.partners = partners;
    }

    /// Applies the table in the module documentation, and records a proof of life. Returns whether the suspect has
    /// failed.
    fn judge(&mut self, evidence: Option<Evidence>, now: MonoTime) -> bool {
        match evidence {
            Some(Evidence::Disconnected) => return true,
            Some(Evidence::Stuck) if self.excused_until <= now => return true,
            Some(Evidence::Alive { fetched_after, next_within })
                if self.proof.is_none_or(|proof| proof.fetched_after < fetched_after) =>
            {
                let expires_at = fetched_after + next_within + PARTITION_GRACE;
                self.proof = Some(ProofOfLife { fetched_after, expires_at });
            }
            Some(Evidence::Alive { .. } | Evidence::Stuck) | None => {}
        }
        self.failure_deadline().is_some_and(|deadline| deadline <= now)
    }

    fn fail(&mut self, aggregator: &Name, now: MonoTime) -> Failure {
        let error = match std::mem::replace(&mut self.phase, Phase::Failed { at: now }) {
            Phase::Excused { error, .. } | Phase::TimedOut { error, .. } => error,
            Phase::Late | Phase::Failed { .. } | Phase::Closed => AgentError {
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
    views.up(aggregator).is_some_and(|view| view.contact.is_excused(now) && !view.responsiveness.is_prompt(now))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::facts::contact::SilenceLimits;
    use crate::controller::facts::view::Flow;
    use crate::controller::fakes::{at, collecting, name, set_flow};
    use crate::controller::state::ClusterState;

    fn fall_silent(detector: &mut FailureDetector, state: &mut ClusterState, aggregator: &str, second: u64) {
        let since = at(second - 1).mono;
        detector.on_silent(&mut state.daemons, &name(aggregator), Suspect::new(since, since, SilenceLimits::default()));
    }

    fn time_out(detector: &mut FailureDetector, state: &mut ClusterState, aggregator: &str, second: u64) {
        let error = AgentError {
            reason: DownReason::Silent(String::from("timeout").into()),
            kind: FailureKind::Other,
            is_connected: true,
        };
        fall_silent(detector, state, aggregator, second);
        on_timeout(&state.site, &mut state.daemons, &name(aggregator), error, at(second).mono);
    }

    #[test]
    fn closed_connection_and_timeout_of_a_sampler_need_no_verdict() {
        let mut state = collecting();
        let mut is_down_immediately = |daemon: &str, reason: DownReason| {
            let report = AgentError { reason, kind: FailureKind::Other, is_connected: false };
            on_disconnected(&state.site, &mut state.daemons, &name(daemon), report, at(10).mono).is_some()
        };
        assert!(is_down_immediately("a-1", DownReason::ConnectionLost(String::from("closed").into())));
        assert!(is_down_immediately("s-1", DownReason::Silent(String::from("timeout").into())));
        assert!(!is_down_immediately("a-1", DownReason::Silent(String::from("timeout").into())));
    }

    fn failures(detector: &mut FailureDetector, state: &mut ClusterState, second: u64) -> Vec<Name> {
        let verdicts = detector.poll(&state.site, &mut state.daemons, at(second).mono);
        verdicts.failures.into_iter().map(|failure| failure.daemon).collect()
    }

    #[test]
    fn late_aggregator_fails_before_its_timeout_if_the_downstream_fetch_hangs() {
        let mut state = collecting();
        let mut detector = FailureDetector::default();
        fall_silent(&mut detector, &mut state, "a-1", 10);
        let verdicts = detector.poll(&state.site, &mut state.daemons, at(10).mono);
        assert!(verdicts.failures.is_empty());
        assert_eq!(verdicts.to_probe, [(name("a-1"), at(9).mono)]);

        set_flow(&mut state, "top", "a-1-ep", Flow { stuck_polls: 2, ..Flow::default() });
        assert_eq!(failures(&mut detector, &mut state, 11), [name("a-1")]);
        assert!(failures(&mut detector, &mut state, 12).is_empty(), "a failure is reported once");
    }

    #[test]
    fn timed_out_aggregator_survives_only_if_its_samples_arrive_downstream() {
        let mut state = collecting();
        let mut detector = FailureDetector::default();
        time_out(&mut detector, &mut state, "a-1", 10);
        assert_eq!(failures(&mut detector, &mut state, 10), [name("a-1")]);

        let mut state = collecting();
        set_flow(&mut state, "top", "a-1-ep", Flow { fetched_after: Some(at(10).mono), ..Flow::default() });
        let mut detector = FailureDetector::default();
        time_out(&mut detector, &mut state, "a-1", 10);
        assert!(failures(&mut detector, &mut state, 20).is_empty());
        assert_eq!(suspect(&state.daemons, &name("a-1")).unwrap().warned_group(), Some(&name("a-[1-2]")));
    }

    #[test]
    fn unresponsive_group_does_not_fail_until_a_member_returns() {
        let mut state = collecting();
        let mut detector = FailureDetector::default();
        time_out(&mut detector, &mut state, "a-1", 10);
        time_out(&mut detector, &mut state, "a-2", 10);
        assert!(failures(&mut detector, &mut state, 100).is_empty());

        state.daemons.get_mut(&name("a-1")).unwrap().on_responding(at(100).mono);
        assert!(failures(&mut detector, &mut state, 101).is_empty());
        assert!(failures(&mut detector, &mut state, 107).is_empty());
        assert_eq!(failures(&mut detector, &mut state, 108), [name("a-2")]);
    }
}
