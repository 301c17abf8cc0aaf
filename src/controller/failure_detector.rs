//! Decides what it means that an aggregator does not answer: it is lost, or only out of this maestro's reach, or slow.
//!
//! The level above knows. It fetches the samples of the aggregator all the time, so it is asked as soon as an answer is
//! late. If new samples come, the aggregator works, and nobody takes over. If the fetches hang, it is lost, however many
//! others fell silent together with it. Where the level above cannot tell, a single loss counts when the answer is
//! overdue. If half of a group falls silent at once, maestro may be cut off from it, so these losses are withheld for a
//! while.
//!
//! A connection that was closed or refused never waits.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::daemons::collectors;
use super::view::{CollectionState, DaemonViews};
use crate::agent::{DownReason, FailureKind};
use crate::desired::Site;
use crate::facts::Fact;
use crate::notation::Name;
use crate::notation::time::{MonoTime, Now};

/// The time for which an answer is missing when an agent reports that a silence begins.
const LATE: Duration = Duration::from_secs(1);
/// While it is not known whether a silent aggregator works, the level above is asked so often. A fetch of an aggregator
/// that is well takes 45 ms at most.
const ASK_EVERY: Duration = Duration::from_millis(150);
/// So long after a loss, the level above is still asked so often: its connection has to be ended once that is sure.
const ASK_AFTER_LOSS: Duration = Duration::from_millis(1_500);
/// Aggregators that fall silent within this time of each other do so together.
const TOGETHER: Duration = Duration::from_secs(10);
/// How long a loss is withheld without proof that the aggregator works.
const WITHHELD: Duration = Duration::from_secs(30);
/// If none of a group answers and one comes back, the others have so long to do the same.
const BACK_TOGETHER: Duration = Duration::from_secs(5);
/// The operator is told of an aggregator that works and does not answer if that lasts. One that is only slow answers
/// sooner.
const TOLD_AFTER: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(super) struct FailureDetector {
    silent: BTreeMap<Name, Silent>,
}

#[derive(Debug, Default, Clone)]
pub(super) struct Silent {
    /// When it was sent the question that it has not answered.
    pub(super) since: MonoTime,
    /// Why it counts as lost unless it is proven to work; `None` while its answer is only late.
    reason: Option<DownReason>,
    pub(super) kind: Option<FailureKind>,
    /// From this time on it counts as lost without proof.
    lost_from: Option<MonoTime>,
    /// No other aggregator of its group answers, so that nobody could take over.
    is_last: bool,
    /// After this time the level above has fetched new samples of it; `None` without such a proof.
    proven_at: Option<MonoTime>,
    lost_at: Option<MonoTime>,
    /// When the level above was last asked about it at once.
    queried_at: MonoTime,
    /// The agent still waits for the answer on its connection.
    pub(super) is_connected: bool,
    /// The operator has been told that nobody takes over.
    is_told: bool,
}

/// A sign that the level above gives of a silent aggregator.
enum Sign {
    /// New samples have come since that time.
    Works { since: MonoTime },
    /// A fetch of its samples hangs, or the connection to it is lost.
    Lost,
}

impl FailureDetector {
    /// An aggregator is late with an answer.
    pub(super) fn begin(&mut self, aggregator: &Name, now: Now) {
        self.silent.entry(aggregator.clone()).or_insert(Silent {
            since: now.mono - LATE,
            is_connected: true,
            ..Silent::default()
        });
    }

    /// An aggregator that counts as up has not answered in time, or cannot be reached.
    pub(super) fn miss(
        &mut self,
        aggregator: &Name,
        (reason, kind, is_connected): (DownReason, FailureKind, bool),
        site: &Site,
        views: &dyn DaemonViews,
        now: Now,
    ) {
        self.begin(aggregator, now);
        let group = site.group_of(aggregator).map_or(&[][..], |group| &group.aggregators);
        let fell_silent =
            |other: &&Name| self.silent.get(*other).is_some_and(|silence| now.mono < silence.since + TOGETHER);
        let silent = group.iter().filter(fell_silent).count();
        let others = group.iter().filter(|other| views.is_up(other) && !self.silent.contains_key(*other)).count();
        let are_many = silent > 1 && silent >= others;
        let Some(silence) = self.silent.get_mut(aggregator) else { return };
        if silence.reason.is_none() {
            silence.lost_from = Some(if are_many { now.mono + WITHHELD } else { now.mono });
        }
        silence.kind = Some(kind);
        (silence.reason, silence.is_connected) = (Some(reason), is_connected);
    }

    /// An aggregator answers. Says whether the operator had been told that nobody takes over.
    pub(super) fn end(&mut self, aggregator: &Name) -> bool {
        self.silent.remove(aggregator).is_some_and(|silence| silence.is_told && silence.lost_at.is_none())
    }

    /// Why an aggregator that still counts as up does not answer, and since when; if the operator has been told.
    pub(super) fn reported_outage(&self, aggregator: &Name) -> Option<(String, MonoTime)> {
        let silence = self.withheld(aggregator).filter(|silence| silence.is_told)?;
        let why = if silence.proven_at.is_some() {
            "the level above gets its samples, so it keeps its producers"
        } else {
            "maestro may be cut off from it, so nobody takes over yet"
        };
        Some((format!("{}; {why}", silence.reason.as_ref()?), silence.since))
    }

    /// Since when an aggregator that still counts as up has not answered, if nothing has proven since then that it works.
    pub(super) fn unproven_since(&self, aggregator: &Name) -> Option<MonoTime> {
        self.withheld(aggregator).filter(|silence| silence.proven_at.is_none()).map(|silence| silence.since)
    }

    /// Takes what the operator has to be told now: aggregators do not answer, and nobody takes over.
    pub(super) fn take_news(&mut self, now: Now) -> Vec<Fact> {
        let due =
            self.silent.iter_mut().filter(|(_, silence)| silence.report_deadline().is_some_and(|at| at <= now.mono));
        due.filter_map(|(aggregator, silence)| {
            silence.is_told = true;
            Some(out_of_reach(aggregator, silence.reason.as_ref()?, silence.proven_at.is_some()))
        })
        .collect()
    }

    fn withheld(&self, aggregator: &Name) -> Option<&Silent> {
        self.silent.get(aggregator).filter(|silence| silence.is_withheld())
    }

    /// Takes the aggregators that count as lost from now on.
    pub(super) fn take_lost(
        &mut self,
        site: &Site,
        views: &dyn DaemonViews,
        now: Now,
    ) -> Vec<(Name, DownReason, Silent)> {
        let mut lost = Vec::new();
        let are_all_silent: BTreeSet<Name> =
            self.silent.keys().filter(|name| self.is_last(name, site, views)).cloned().collect();
        for (aggregator, silence) in self.silent.iter_mut().filter(|(_, silence)| silence.lost_at.is_none()) {
            let was_last = std::mem::replace(&mut silence.is_last, are_all_silent.contains(aggregator));
            if was_last && !silence.is_last {
                silence.lost_from = silence.lost_from.map(|at| at.max(now.mono + BACK_TOGETHER));
            }
            let is_lost = match sign(aggregator, silence.since, site, views) {
                Some(Sign::Lost) => true,
                Some(Sign::Works { since }) => {
                    silence.proven_at = silence.proven_at.max(Some(since));
                    false
                }
                None => !silence.is_last && silence.until().is_some_and(|until| now.mono >= until),
            };
            if is_lost {
                let stands_still = "no answer within 1s, and the level above gets no samples of it";
                let reason = silence.reason.get_or_insert_with(|| DownReason::Silent(stands_still.to_owned())).clone();
                silence.lost_at = Some(now.mono);
                lost.push((aggregator.clone(), reason, silence.clone()));
            }
        }
        lost
    }

    /// Whether nobody could take over from a silent aggregator, since none of the others answers either. The only one of a
    /// group has nobody to lose its work to.
    fn is_last(&self, aggregator: &Name, site: &Site, views: &dyn DaemonViews) -> bool {
        let answers = |other: &Name| views.is_up(other) && !self.silent.contains_key(other);
        site.group_of(aggregator)
            .is_some_and(|group| group.aggregators.len() > 1 && !group.aggregators.iter().any(answers))
    }

    /// The aggregators that the level above is to be asked about now.
    pub(super) fn take_to_ask(&mut self, now: Now) -> Vec<Name> {
        let is_due = |silence: &Silent| silence.next_query_at().is_some_and(|at| at <= now.mono);
        let due = self.silent.iter_mut().filter(|(_, silence)| is_due(silence));
        due.map(|(aggregator, silence)| {
            silence.queried_at = now.mono;
            aggregator.clone()
        })
        .collect()
    }

    /// When to look at the silent aggregators again, even if nothing happens before.
    pub(super) fn next_deadline(&self) -> Option<MonoTime> {
        let waiting = self.silent.values();
        let next = waiting.filter_map(|silence| {
            let until = (silence.is_withheld() && !silence.is_last).then(|| silence.until()).flatten();
            until.into_iter().chain(silence.next_query_at()).chain(silence.report_deadline()).min()
        });
        next.min()
    }
}

impl Silent {
    /// Whether it has not answered in time, and still counts as up.
    fn is_withheld(&self) -> bool {
        self.reason.is_some() && self.lost_at.is_none()
    }

    fn report_deadline(&self) -> Option<MonoTime> {
        (self.is_withheld() && !self.is_told).then_some(if self.proven_at.is_some() {
            self.since + TOLD_AFTER
        } else {
            MonoTime::ORIGIN
        })
    }

    fn until(&self) -> Option<MonoTime> {
        let lost_from = self.lost_from?;
        Some(self.proven_at.map_or(lost_from, |proven_at| lost_from.max(proven_at + WITHHELD)))
    }

    /// When the level above is to be asked next; `None` if it is known enough of the aggregator.
    fn next_query_at(&self) -> Option<MonoTime> {
        let at = self.queried_at + ASK_EVERY;
        match self.lost_at {
            Some(lost_at) => (at < lost_at + ASK_AFTER_LOSS).then_some(at),
            None => (self.proven_at.is_none() && self.reason.is_none()).then_some(at),
        }
    }
}

/// The sign that the level above has given of an aggregator since that fell silent. An aggregator above that does not
/// answer, or has not fetched anything since, gives none.
fn sign(aggregator: &Name, since: MonoTime, site: &Site, views: &dyn DaemonViews) -> Option<Sign> {
    let mut works = None;
    for found in collectors(site, aggregator).filter_map(|(above, producer)| views.running(above, producer)) {
        let has_lost_it = !found.is_connected && found.connection_since > Some(since);
        if matches!(found.state(), CollectionState::Stuck { .. }) || has_lost_it {
            return Some(Sign::Lost);
        }
        if let Some(fetched_after) = found.flow.fetched_after.filter(|at| *at >= since) {
            works = Some(Sign::Works { since: fetched_after });
        }
    }
    works
}

/// Maestro may only be cut off from an aggregator. With `is_at_work`, the level above gets its samples; otherwise half of
/// its group or more has fallen silent at the same time.
fn out_of_reach(aggregator: &Name, reason: &DownReason, is_at_work: bool) -> Fact {
    let (why, doing) = if is_at_work {
        ("but the level above gets its samples", "maestro is cut off from it, or it is busy. It keeps its producers")
    } else {
        (
            "like others of its group at the same time",
            "maestro may be cut off from them. Nobody takes over for 30 s, or as long as the level above collects from it",
        )
    };
    Fact::warning(format!("aggregator {aggregator} {reason}, {why}")).because(doing).of([aggregator])
}
