//! Compares the status during a play with the rows that were stored.

use std::ops::Range;

use maestro::report::status::{DaemonState, Status, Verdict};
use maestro::util::Name;

use crate::clock::Clock;
use crate::harness::bystanders::is_own_condition;
use crate::harness::final_checks::verdict_beside_bystanders;
use crate::harness::judgement::Rule;
use crate::harness::world::{MS_US, SECOND_US, World};

/// The status must report a gap after this time and three intervals.
const REPORTED_WITHIN_US: u64 = 30 * SECOND_US;
/// The status must claim no loss once all samples have arrived for this time and [`World::flow_period_us`].
const CLEARED_WITHIN_US: u64 = 10 * SECOND_US;

/// One status, as it would be without the broken bystanders.
pub(crate) struct Poll {
    pub(crate) at_us: u64,
    pub(crate) verdict: Verdict,
    pub(crate) sentence: String,
    pub(crate) claims_loss: bool,
    pub(crate) aggregators: Vec<(Name, DaemonState)>,
}

impl Poll {
    pub(crate) fn of(status: Status, clock: Clock) -> Poll {
        let (verdict, sentence) = verdict_beside_bystanders(&status);
        let claims_loss =
            status.assessment.conditions.iter().any(|each| each.lost.is_some() && !is_own_condition(each));
        let aggregators = status.groups.into_iter().flat_map(|group| group.aggregators);
        let aggregators = aggregators.map(|each| (each.name, each.state)).collect();
        Poll { at_us: clock.world_us(status.at_ms * MS_US), verdict, sentence, claims_loss, aggregators }
    }
}

pub(crate) fn check(world: &mut World, polls: &[Poll]) {
    let gaps: Vec<_> = world.gaps(0).map(|(route, gap)| (route.set.clone(), route.step_us, gap.between_us)).collect();
    for poll @ Poll { at_us, sentence, .. } in polls {
        let at_s = World::seconds_at(*at_us);
        let overdue = gaps.iter().find(|(_, step_us, (from_us, to_us))| {
            let since_us = at_us - REPORTED_WITHIN_US - 3 * step_us;
            *from_us < since_us && at_us + step_us < *to_us && could_observe(world, since_us..*at_us)
        });
        if let Some((set, ..)) = overdue.filter(|_| poll.verdict == Verdict::Ok) {
            world.fail_at(*at_us, Rule::MissedAlarm, format!("at {at_s:.0} s: {set} is missing, and the status is OK"));
        }
        let since_us = at_us - CLEARED_WITHIN_US - world.flow_period_us();
        let is_complete = !gaps.iter().any(|(.., (from_us, to_us))| from_us < at_us && since_us < *to_us);
        if poll.claims_loss && is_complete && could_observe(world, since_us..*at_us) {
            world.fail_at(*at_us, Rule::FalseAlarm, format!("at {at_s:.0} s: all rows arrive, but {sentence}"));
        }
    }
}

/// Returns whether maestro has run and reached its daemons throughout a period.
fn could_observe(world: &World, during_us: Range<u64>) -> bool {
    let mut obstacles = world.history.fault_periods.iter().filter(|fault| fault.category.is_obstacle());
    obstacles.all(|fault| fault.since_us > during_us.end || fault.until_us.is_some_and(|us| us < during_us.start))
}
