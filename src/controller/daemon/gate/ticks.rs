//! Keeps the deletion of metric sets (`prdcr_stop`, `term`) away from the updates that fetch them.
//!
//! A deletion can lose the sample that is being fetched, and on the development branch the re-created set
//! ([`crate::ldmsd::operations::deadly`]). It therefore waits for a gap between the ticks of all levels. So does
//! `strgp_stop` on that branch, which crashes while rows are queued.
//!
//! A stop on the storing aggregator itself can also lose samples on 4.5. It waits until the regular tick has had the time
//! to store all sets. No moment is far enough from the ticks of a boost, so boosts end for the stop, and resume
//! after it. The stop follows as soon as a report shows that their last fetches from its producer are over.
//!
//! A stuck producer is the exception: its fetch hangs, so none of its samples is on the way to a store, and every moment
//! of waiting loses samples. An overdue stop does not wait either, because its slow store has no gaps.

use std::cell::LazyCell;
use std::time::Duration;

use super::context::GateContext;
use super::wait::{Reason, Span, Wait};
use crate::controller::facts::update_schedule::{TICK_MARGIN, tick_duration, until_deletion_is_safe};
use crate::controller::facts::view::{CollectionState, ProducerView};
use crate::desired::{BoostConfig, Change, Subject, boosts_in};
use crate::ldmsd::Verb;
use crate::ldmsd::timing::SETTLING_TIME;
use crate::util::{MonoTime, Name};

/// The longest time for which boosts give way to a stop. The daemon may refuse the stop for much longer.
const MAX_PRIORITY: Duration = SETTLING_TIME;

/// The state of the stops that have priority over boosts.
#[derive(Debug, Default)]
pub(crate) struct StopPriority {
    /// Since when a stop has been due.
    since: Option<MonoTime>,
    /// When the daemon was last known to run a boost.
    boost_ran_at: Option<MonoTime>,
}

impl StopPriority {
    /// Returns until when boosts must not run, because one of the producers `to_stop` can be stopped now.
    pub(crate) fn boosts_suspended_until<'a>(
        &mut self,
        mut to_stop: impl Iterator<Item = &'a Name>,
        context: GateContext<'_>,
    ) -> Option<MonoTime> {
        let now = context.now.mono;
        if boosts_in(context.observed).any(|boost| boost.running) {
            self.boost_ran_at = Some(now);
        }
        let is_due = to_stop.any(|producer| is_storing(producer, context))
            && until_gap(ready_set_count(context), context).is_zero();
        self.since = is_due.then(|| self.since.unwrap_or(now));
        self.since.map(|since| since + MAX_PRIORITY).filter(|until| now < *until)
    }

    /// Returns the filter for the changes that delete metric sets.
    pub(super) fn filter(&self, context: GateContext<'_>) -> impl Fn(&Change) -> Option<Wait> {
        let any = LazyCell::new(move || until_gap(0, context));
        let ready_sets = LazyCell::new(move || ready_set_count(context));
        let while_storing = LazyCell::new(move || until_gap(ready_set_count(context), context));
        move |change| {
            let (reason, delay) = match &change.subject {
                Subject::StoragePolicy(policy) if change.sends(Verb::StrgpStop) && has_queue(policy, context) => {
                    (Reason::EndOfUpdates, *while_storing)
                }
                _ if !change.deletes_sets() => return None,
                Subject::ProducerStopped(producer) if is_stuck(producer, context) => return None,
                Subject::ProducerStopped(_) if context.has_overdue_stops => (Reason::TickGap, catch_up(context)),
                Subject::ProducerStopped(producer) if is_storing(producer, context) => {
                    if while_storing.is_zero() {
                        (Reason::LastFetch, self.until_last_fetch_is_over(producer, *ready_sets, context))
                    } else {
                        (Reason::EndOfUpdates, *while_storing)
                    }
                }
                _ => (Reason::TickGap, *any),
            };
            (!delay.is_zero()).then(|| Wait::new(reason, Span::Brief, context.now.mono + delay))
        }
    }

    /// Returns for how long a boost may still be fetching from a producer. A fetch that outlasts a tick of `sets` hangs.
    fn until_last_fetch_is_over(&self, producer: &Name, sets: usize, context: GateContext<'_>) -> Duration {
        let Some(ran_at) = self.boost_ran_at else { return Duration::ZERO };
        let is_reported = context.view.producers.get(producer).is_some_and(|view| view.seen_at > Some(ran_at));
        let is_idle = || context.observed.producers.get(producer).is_none_or(|found| !found.is_fetching());
        if is_reported && is_idle() { Duration::ZERO } else { ran_at + tick_duration(sets) - context.now.mono }
    }
}

/// Returns the time until the next gap between the ticks of all updaters that fetch the daemon's sets. A tick stores
/// `sets` of them.
fn until_gap(sets: usize, context: GateContext<'_>) -> Duration {
    let GateContext { site, schedule, now, .. } = context;
    let catch_up = catch_up(context);
    let mut ticks = schedule.ticks_affecting(&site.relations, context.daemon);
    ticks.extend(&schedule.outdated);
    catch_up + until_deletion_is_safe(now.wall + catch_up, &ticks, sets)
}

/// A process that was suspended first serves the fetches that have queued up meanwhile.
fn catch_up(context: GateContext<'_>) -> Duration {
    context.up_since + TICK_MARGIN - context.now.mono
}

/// Returns whether a policy may have rows in the queue of a storage thread.
fn has_queue(policy: &Name, context: GateContext<'_>) -> bool {
    context.observed.is_fragile_store() && context.observed.policies.get(policy).is_some_and(|found| found.running)
}

fn is_stuck(producer: &Name, context: GateContext<'_>) -> bool {
    context.view.producers.get(producer).map(ProducerView::state) == Some(CollectionState::Stuck { is_confirmed: true })
}

/// Returns whether stopping a producer deletes sets that may be on their way to a store. A stuck producer has none.
fn is_storing(producer: &Name, context: GateContext<'_>) -> bool {
    // Any tick may have readied sets since the last report.
    let may_be_ready = |view: &ProducerView| {
        let mut fetching = context
            .observed
            .updaters
            .values()
            .filter(|updater| updater.running && updater.producers.contains(producer));
        fetching.any(|updater| view.state().has_sets() || updater.name.starts_with(BoostConfig::PREFIX))
    };
    !context.observed.policies.is_empty()
        && context
            .view
            .producers
            .get(producer)
            .is_some_and(|view| view.state().is_ready() || (view.is_started && may_be_ready(view)))
        && !is_stuck(producer, context)
}

fn ready_set_count(context: GateContext<'_>) -> usize {
    context.view.producers.values().map(|view| view.ready).sum()
}
