//! Keeps an outdated updater until its successor fetches every sample.
//!
//! A new updater can miss the current tick ([`crate::ldmsd::operations::ticks`]). If the offset has changed, the other
//! levels matter too. While they change one by one, a level can tick before its sources, and so fall a whole interval
//! behind. It catches up without a loss only in an interval in which both its updaters tick. A level therefore moves later
//! only after the downstream levels have, and earlier only after the upstream levels.

use std::time::Duration;

use super::context::GateContext;
use super::wait::{Reason, Span, Wait};
use crate::config::model::{Updater, UpdaterMode};
use crate::controller::facts::update_schedule::{TICK_MARGIN, ticks_of, until_current_tick_done};
use crate::desired::{Change, DaemonConfig, implemented_by};
use crate::ldmsd::observation::ObservedUpdater;
use crate::ldmsd::{Attribute, Verb};
use crate::util::time::fraction;
use crate::util::{Name, WallTime};

/// After this many intervals, an updater no longer waits for a level that is paused or refuses the change.
const MAX_INTERVALS: u32 = 5;

/// Since when some aggregators have been running updaters with the configured offsets.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Rescheduled {
    /// There is nothing to wait for.
    #[default]
    Always,
    Since(WallTime),
    NotYet,
}

/// Returns the wait of a change that removes an updater which must still fetch.
pub(super) fn wait_of(
    change: &Change,
    config: &DaemonConfig,
    other_levels: Rescheduled,
    context: GateContext<'_>,
) -> Option<Wait> {
    let stop = change.steps.first().filter(|step| step.command.verb == Verb::UpdtrStop)?;
    let removed = Name::from(stop.command.get(Attribute::Name)?);
    if let Some(until) = context.boosts.bridge_awaited_until(&removed, context.observed, context.now.mono) {
        return Some(Wait::new(Reason::Bridge, Span::Brief, until));
    }
    let configured = implemented_by(&removed, config, context.last_applied);
    let successors = config.updaters.iter().filter(|wanted| Some(&wanted.name) == configured);
    let delays = successors.map(|successor| {
        let of_offset = old_offset_needed_for(&removed, successor, other_levels, context);
        of_offset.unwrap_or_else(|| until_current_tick_done(successor, context.view.offered_sets(), context.now.wall))
    });
    let delay = delays.max().filter(|delay| !delay.is_zero())?;
    Some(Wait::new(Reason::SuccessorTick, Span::Long, context.now.mono + delay))
}

/// Returns how much longer the updater `removed` must run; `None` unless only its offset differs from the schedule of
/// its successor.
fn old_offset_needed_for(
    removed: &Name,
    successor: &Updater,
    other_levels: Rescheduled,
    context: GateContext<'_>,
) -> Option<Duration> {
    context.observed.updaters.get(removed).filter(|found| found.running && has_other_offset(found, successor))?;
    let interval = ticks_of(successor)?.interval();
    let own_since = context.updaters_running_since;
    let limit = own_since + interval * MAX_INTERVALS;
    let since = match other_levels {
        Rescheduled::Always => own_since,
        Rescheduled::Since(since) => since.max(own_since),
        Rescheduled::NotYet => context.now.wall,
    };
    // An updater first ticks after the next multiple of its interval, and at most half an interval after it.
    let ticked_at = since - since.phase(interval) + interval + fraction(interval, 2) + TICK_MARGIN;
    Some(ticked_at.min(limit) - context.now.wall)
}

/// Returns whether two updaters pull at the same interval, but at different moments.
pub(crate) fn has_other_offset(found: &ObservedUpdater, wanted: &Updater) -> bool {
    let Some(ticks) = ticks_of(wanted).filter(|_| wanted.mode == UpdaterMode::Pull) else { return false };
    found.mode == UpdaterMode::Pull
        && found.interval_us.unsigned_abs() == ticks.interval_us
        && found
            .offset_us
            .is_some_and(|offset_us| offset_us.rem_euclid(found.interval_us).unsigned_abs() != ticks.offset_us)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::fakes::{name, two_levels};
    use crate::desired::Subject;
    use crate::ldmsd::Command;
    use crate::util::{Interval, Now};

    #[test]
    fn updater_removal_waits_for_the_tick_only_with_a_successor() {
        let updater = Updater {
            name: "updtr_0".into(),
            mode: UpdaterMode::Pull,
            interval: Interval::from_us(1_000_000),
            offset: Some(Interval::from_us(300_000)),
            has_default_offset: false,
            displaced_offset: None,
            perm: None,
            producers: vec![".*".into()],
            sets: Vec::new(),
        };
        let config = DaemonConfig { updaters: vec![updater.into()], ..DaemonConfig::default() };
        let (mut state, now) = (two_levels(), Now::from_micros(0, 7_100_000));
        let (_, context) = state.daemons.get_mut(&name("a-1")).unwrap().gate(&state.site, &state.schedule, now);
        let waits_until = |verb, name: &str| {
            let command = Command::new(verb).with(Attribute::Name, name);
            let change = Change::visible(Subject::Updater(name.into()), vec![command.into()]);
            wait_of(&change, &config, Rescheduled::Always, context)?.until
        };
        assert_eq!(waits_until(Verb::UpdtrStop, "updtr_0.1"), Some(now.mono + Duration::from_millis(300)));
        assert_eq!(waits_until(Verb::UpdtrStop, "updtr_1"), None, "nothing takes its place");
        assert_eq!(waits_until(Verb::UpdtrStop, "boost-1"), None);
        assert_eq!(waits_until(Verb::UpdtrStart, "updtr_0"), None);
    }
}
