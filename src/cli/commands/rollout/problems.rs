//! Decides how long the new problems of a change have lasted.
//!
//! While a problem spreads, shrinks or moves on, maestro is still at work, and its age starts again. Nodes that merely
//! leave it and return, as in a reboot, do not have that effect.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::report::severity::age;
use crate::report::{Condition, ConditionId};
use crate::util::NameSet;

#[derive(Debug, Default)]
pub(super) struct Problems(BTreeMap<ConditionId, Problem>);

#[derive(Debug)]
struct Problem {
    since_ms: u64,
    /// The daemons that it affected at that time.
    daemons: NameSet,
    /// The most daemons that it has affected. The number in `daemons` is the fewest since then.
    peak: usize,
}

impl Problems {
    /// Returns the age of the oldest of the current problems.
    pub(super) fn update(&mut self, current: &[&Condition], now_ms: u64) -> Duration {
        let mut affected: BTreeMap<ConditionId, NameSet> = BTreeMap::new();
        for condition in current {
            affected.entry(condition.id()).or_default().append(&mut condition.daemons());
        }
        let mut earlier = std::mem::take(&mut self.0);
        for (id, daemons) in affected {
            let problem = match earlier.remove(&id) {
                Some(known) if known.is_same_as(&daemons) => known,
                known => {
                    let peak = known.map_or(0, |known| known.peak).max(daemons.len());
                    Problem { since_ms: now_ms, daemons, peak }
                }
            };
            self.0.insert(id, problem);
        }
        self.0.values().map(|problem| age(problem.since_ms, now_ms)).max().unwrap_or_default()
    }

    pub(super) fn all(&self) -> Vec<(ConditionId, NameSet)> {
        self.0.iter().map(|(id, problem)| (id.clone(), problem.daemons.clone())).collect()
    }
}

impl Problem {
    fn is_same_as(&self, daemons: &NameSet) -> bool {
        (self.daemons.len()..=self.peak).contains(&daemons.len())
            && (self.daemons.is_empty() || !self.daemons.is_disjoint(daemons))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::util::hostlist;

    /// Returns the age of a problem that has affected these nodes, ten seconds apart.
    fn age_after(hostlists: &[&str]) -> u64 {
        let mut problems = Problems::default();
        let mut update = |(list, step): (&&str, u64)| {
            let names = hostlist::expand(list).unwrap().into_iter().map(Into::into).collect();
            problems.update(&[&Condition { names, ..Condition::default() }], step * 10_000).as_secs()
        };
        Vec::from_iter(hostlists.iter().zip(0..).map(&mut update)).pop().unwrap()
    }

    #[test]
    fn problem_ages_beside_a_rebooting_node_but_not_while_maestro_works() {
        assert_eq!(age_after(&["n[1-9]", "n[1-8]", "n[1-9]", "n[1-8]", "n[1-9]"]), 30);
        assert_eq!(age_after(&["n1", "n[1-9]", "n[1-7]", "n[1-5]", "n[1-3]"]), 0);
        assert_eq!(age_after(&["n[1-2]", "n[3-4]", "n[5-6]"]), 0);
    }
}
