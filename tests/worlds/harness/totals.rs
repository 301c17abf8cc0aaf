//! Measures what worlds cost, whether or not a fault explains it.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::ops::AddAssign;

use maestro::ldmsd::Verb;
use serde::{Deserialize, Serialize};

use super::world::World;

/// One more query changes all later latencies, and with them the totals.
const TOLERANCE_PERCENT: u64 = 5;

thread_local! {
    /// The cost of the last call of `run_random_worlds` on this thread.
    pub(crate) static LAST_TOTALS: Cell<Option<Totals>> = const { Cell::new(None) };
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Measure {
    Lost,
    /// The samples that are missing in worlds whose configuration may keep them from the store. In one sum, they would
    /// hide a rise of [`Measure::Lost`].
    LostOrUnselected,
    Doubled,
    Stops,
    Commands,
}

#[derive(Debug, Default, Clone, Serialize, Deserialize)]
pub(crate) struct Totals(BTreeMap<Measure, u64>);

impl Totals {
    /// Returns the measures that differ from the `stored` ones by more than the tolerance. A fall counts too, because it
    /// would leave room for a later rise.
    pub(crate) fn deviations(&self, stored: &Totals) -> Vec<Measure> {
        let deviates = |measure: &Measure| {
            let before = stored.0.get(measure).copied().unwrap_or(0);
            100 * self.0[measure].abs_diff(before) > TOLERANCE_PERCENT * before
        };
        self.0.keys().copied().filter(deviates).collect()
    }
}

impl AddAssign for Totals {
    fn add_assign(&mut self, other: Totals) {
        for (measure, count) in other.0 {
            *self.0.entry(measure).or_default() += count;
        }
    }
}

impl World {
    /// Returns the cost of this world, with its gaps under the measure `missing`.
    pub(super) fn totals(&self, missing: Measure) -> Totals {
        let commands = &self.history.commands;
        Totals(BTreeMap::from([
            (missing, self.count_missing(0).0),
            (Measure::Doubled, self.history.routes.iter().map(|route| self.doubled(route).len() as u64).sum()),
            (Measure::Stops, commands.iter().filter(|sent| sent.command.verb == Verb::PrdcrStop).count() as u64),
            (Measure::Commands, commands.len() as u64),
        ]))
    }
}
