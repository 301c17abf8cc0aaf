//! Checks that the real cluster recovers from its faults, and then survives one more failover in each group.

use std::sync::Arc;

use maestro::config::model::AggregatorGroup;
use maestro::ldmsd::observation::ObservedUpdater;
use maestro::ldmsd::{Command, Verb};
use maestro::report::status::{DaemonState, Verdict};
use maestro::util::Name;

use crate::harness::bystanders::{is_broken, is_bystander};
use crate::harness::faults::FaultKind;
use crate::harness::final_checks::{CALM_US, REST_US};
use crate::harness::judgement::Rule;
use crate::harness::recovery::{DEADLINE_US, FAILOVER_US};
use crate::harness::timeline::LoneFailure;
use crate::harness::world::SECOND_US;
use crate::player::Player;

const CHECK_EVERY_US: u64 = 3 * SECOND_US;

impl Player {
    /// Clears all faults, and returns whether the cluster recovers.
    pub(crate) fn recover(&mut self) -> bool {
        self.end_faults();
        self.settle(REST_US)
    }

    /// Lets these aggregators fail one after the other, or else the busiest of each group.
    pub(crate) fn fail_over(&mut self, failures: &[LoneFailure]) {
        for failure in failures {
            self.run_for(failure.after.us);
            self.lose(&failure.on, failure.fault);
        }
        for (name, group) in &Arc::clone(&self.world.cluster).groups {
            if failures.is_empty() && group.aggregators.len() > 1 && !is_broken(name) {
                let busiest = group.aggregators.iter().max_by_key(|each| self.site.daemons[*each].sets().len());
                self.lose(busiest.unwrap(), FaultKind::Dead);
            }
        }
    }

    fn lose(&mut self, aggregator: &Name, fault: FaultKind) {
        self.inject(fault.into(), std::slice::from_ref(aggregator));
        self.run_for(FAILOVER_US + 2 * self.world.slowest_us());
        self.settle(DEADLINE_US + 3 * self.world.slowest_us());
    }

    /// Waits until nothing is wrong. Otherwise records what is wrong after `limit_us`, and returns false.
    fn settle(&mut self, limit_us: u64) -> bool {
        let deadline_us = self.world.now_us() + limit_us;
        loop {
            self.run_for(CHECK_EVERY_US);
            let problems = self.problems();
            if problems.is_empty() {
                return true;
            }
            if self.world.now_us() >= deadline_us {
                problems.into_iter().for_each(|(rule, text)| self.world.violation(rule, text));
                return false;
            }
        }
    }

    fn problems(&self) -> Vec<(Rule, String)> {
        let world = &self.world;
        let since_us = world.now_us() - CALM_US.max(world.flow_period_us());
        // The last command of a move may wait for a tick.
        let calm_since_us = world.now_us() - CALM_US.max(world.slowest_us() + 2 * SECOND_US);
        let groups = world.topology.groups.iter().filter(|(name, _)| !is_broken(name));
        let found = [
            (Rule::RowsStayMissing, self.sets_without_recent_rows(since_us)),
            (Rule::RowsStayDoubled, world.samples_doubled(since_us)),
            (Rule::NoRest, world.sent_since(calm_since_us)),
            (Rule::StatusStaysWrong, Vec::from_iter(self.wrong_status())),
            (Rule::WrongState, groups.flat_map(|(_, group)| self.leftovers(group)).collect()),
        ];
        found.into_iter().flat_map(|(rule, texts)| texts.into_iter().map(move |text| (rule, text))).collect()
    }

    fn sets_without_recent_rows(&self, since_us: u64) -> Vec<String> {
        // At long intervals, a gap that is still open ends before `since_us`, because later samples may be in transit.
        let routes =
            self.world.history.routes.iter().filter(|route| route.until_us.is_none() && !is_bystander(&route.set));
        let silent = routes.filter(|route| self.world.arrivals(route).all(|time_us| time_us < since_us));
        silent
            .map(|route| format!("{} does not arrive", route.set))
            .chain(self.world.samples_missing(since_us))
            .collect()
    }

    fn wrong_status(&self) -> Option<String> {
        let Some(poll) = self.polls.last().filter(|poll| poll.at_us + CALM_US > self.world.now_us()) else {
            return Some("maestro does not respond".to_owned());
        };
        let mut aggregators = poll.aggregators.iter().filter(|(name, _)| !is_broken(name));
        let are_all_healthy = aggregators.clone().all(|(name, _)| self.world.is_healthy(name));
        let is_true = aggregators.all(|(name, state)| (*state == DaemonState::Up) == self.world.is_healthy(name))
            && (poll.verdict == Verdict::Ok || !are_all_healthy)
            && !poll.claims_loss;
        (!is_true).then(|| format!("the status is {}: {}", poll.verdict, poll.sentence))
    }

    /// Returns the temporary updaters of a group, and the producers that run on too many of its aggregators.
    fn leftovers(&self, group: &AggregatorGroup) -> Vec<String> {
        let (mut leftovers, mut started) = (Vec::new(), Vec::new());
        for name in group.aggregators.iter().filter(|name| self.world.is_healthy(name)) {
            let daemon = &self.site.daemons[name];
            let updaters = daemon.request(Command::new(Verb::UpdtrStatus));
            let updaters = updaters.and_then(|response| response.json::<Vec<ObservedUpdater>>().ok());
            let Some((updaters, producers)) = updaters.zip(daemon.producers()) else {
                return vec![format!("{name} does not respond")];
            };
            let boosts = updaters.iter().filter(|updater| updater.name.starts_with("boost-"));
            leftovers.extend(boosts.map(|boost| format!("{name} keeps {}", boost.name)));
            started.extend(producers.into_values().filter(|found| found.state.is_started()).map(|found| found.name));
        }
        started.sort();
        let allowed = 1 + usize::from(self.world.settings.standby);
        let surplus = started.chunk_by(Name::eq).filter(|copies| copies.len() > allowed);
        leftovers.extend(surplus.map(|copies| format!("{} runs on {} aggregators", copies[0], copies.len())));
        leftovers
    }
}
