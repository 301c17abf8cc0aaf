//! Orders the events that have waited for a busy controller, and decides after which of them it steps. The simulated
//! worlds use these rules too.

use std::collections::VecDeque;

use crate::agent::Report;
use crate::controller::{Controller, Event, Now};
use crate::util::Name;

/// Returns the reports as events, those of aggregators first. The reports of each daemon stay in order.
pub fn aggregators_first(
    controller: &Controller,
    mut reports: Vec<(Name, Report)>,
) -> impl Iterator<Item = Event> + use<> {
    reports.sort_by_cached_key(|(daemon, _)| !controller.is_aggregator(daemon));
    reports.into_iter().map(|(daemon, event)| Event::Daemon { daemon, event })
}

/// Records the waiting events up to the first one that needs a [`Controller::step`] of its own, or all of them.
pub fn record_until_step(controller: &mut Controller, waiting: &mut VecDeque<Event>, now: impl Fn() -> Now) {
    while let Some(event) = waiting.pop_front() {
        let may_wait = controller.may_wait(&event);
        controller.record(event, now());
        if !may_wait {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::agent::Silence;
    use crate::config::parse::parse_valid;
    use crate::report::DownReason;

    fn now() -> Now {
        Now::from_micros(0, 0)
    }

    fn configured_controller() -> Controller {
        let cluster = parse_valid(
            "daemons: [ { names: &all 'agg-[1-2],node-[1-2]', hosts: *all, endpoints: [ { ports: 411, maestro_comm: true } ] } ]
aggregators: [ { daemons: 'agg-[1-2]', peers: [ { daemons: 'node-[1-2]', updaters: [ { interval: 1s } ] } ] } ]",
        );
        let mut controller = Controller::default();
        controller.handle(Event::Configured(Arc::new(cluster)), now());
        controller
    }

    fn late(daemon: &str) -> (Name, Report) {
        (daemon.into(), Report::Silence(Silence::Late))
    }

    fn down(daemon: &str) -> (Name, Report) {
        (daemon.into(), Report::down(DownReason::Unreachable(String::from("refused").into())))
    }

    #[test]
    fn reports_of_aggregators_overtake_those_of_samplers() {
        let reports = vec![late("node-1"), late("agg-2"), down("node-1"), down("agg-1"), down("agg-2")];
        let order = aggregators_first(&configured_controller(), reports).map(|event| match event {
            Event::Daemon { daemon, event: Report::Down { .. } } => format!("{daemon} down"),
            Event::Daemon { daemon, .. } => format!("{daemon} late"),
            other => panic!("{other:?} is no report"),
        });
        assert_eq!(Vec::from_iter(order), ["agg-2 late", "agg-1 down", "agg-2 down", "node-1 late", "node-1 down"]);
    }

    #[test]
    fn each_failure_of_an_aggregator_gets_a_step_and_those_of_samplers_share_one() {
        let mut controller = configured_controller();
        let reports = vec![late("agg-1"), down("agg-1"), down("agg-2"), down("node-1"), down("node-2")];
        let mut waiting: VecDeque<Event> = aggregators_first(&controller, reports).collect();
        let left = [(); 3].map(|()| {
            record_until_step(&mut controller, &mut waiting, now);
            waiting.len()
        });
        assert_eq!(left, [3, 2, 0]);
    }
}
