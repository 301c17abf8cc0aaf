//! Checks that rows resume while a cut of the data network lasts, if the injected faults leave a path to a store.

use std::collections::BTreeSet;

use maestro::report::catalog::collection::DataPathBlocked;
use maestro::util::Name;

use super::history::FaultCategory;
use super::judgement::Rule;
use super::routes::Route;
use super::world::{SECOND_US, World};

/// "Blocked paths" in failover.md.
pub(crate) fn resumption_us(interval_us: u64) -> u64 {
    (60 * SECOND_US).max(5 * interval_us)
}

impl World {
    pub(super) fn check_data_paths(&mut self) {
        let cuts = &self.history.data_cuts;
        let ends_us = cuts.keys().skip(1).copied().chain([self.now_us()]);
        let mut failures = Vec::new();
        for ((begin_us, pairs), end_us) in cuts.iter().zip(ends_us).filter(|((_, pairs), _)| !pairs.is_empty()) {
            for route in self.history.routes.iter().filter(|route| self.has_path(route, pairs)) {
                let due_us = self.undisturbed_from(route, *begin_us, end_us) + resumption_us(route.step_us);
                let gaps = self.gaps_of(route, 0);
                let mut lost = gaps.iter().flat_map(|gap| gap.due_us(route));
                if let Some(lost_us) = lost.find(|time_us| (due_us..end_us - route.step_us).contains(time_us)) {
                    let [lost, cut] = [lost_us, *begin_us].map(World::seconds_at);
                    failures
                        .push(format!("{} has no row at {lost} s, although the cut at {cut} s left a path", route.set));
                }
            }
        }
        self.violations(Rule::RowsStayMissing, failures);
    }

    /// Returns whether a cut has ended so recently that its loss is unreported, or an aggregator may still be bypassed.
    /// The work has ten minutes to return.
    pub(super) fn is_recovering_from_cut(&mut self) -> bool {
        let cuts = &self.history.data_cuts;
        let ends = cuts.values().zip(cuts.keys().skip(1)).filter(|(pairs, _)| !pairs.is_empty());
        let Some(elapsed_us) = ends.map(|(_, end_us)| self.now_us() - end_us).min() else { return false };
        let is_bypassed = self.conditions_beside_bystanders().iter().any(|each| each.code == DataPathBlocked::CODE);
        elapsed_us < if is_bypassed { 600 * SECOND_US } else { resumption_us(self.flow_period_us()) }
    }

    /// Returns whether some member of each group can be reached from the level before.
    fn has_path(&self, route: &Route, cuts: &BTreeSet<(String, String)>) -> bool {
        let is_cut = |from: &Name, to: &Name| cuts.contains(&(self.hosts[from].clone(), self.hosts[to].clone()));
        let mut reached = vec![&route.sampler];
        for level in &route.levels {
            let is_reached = |member: &&Name| reached.iter().any(|from| !is_cut(from, member) && !is_cut(member, from));
            if !level.iter().all(|group| group.iter().any(|member| is_reached(&member))) {
                return false;
            }
            reached = level.iter().flatten().filter(is_reached).collect();
        }
        true
    }

    /// Returns when the last other fault of a route or of maestro has ended during a period.
    fn undisturbed_from(&self, route: &Route, begin_us: u64, end_us: u64) -> u64 {
        let others = self.history.fault_periods.iter().filter(|fault| {
            fault.category != FaultCategory::DataCut
                && fault.since_us < end_us
                && fault.daemon.as_ref().is_none_or(|daemon| route.includes(daemon))
        });
        others.map(|fault| fault.until_us.unwrap_or(end_us)).fold(begin_us, u64::max)
    }
}
