//! Judges `events NODE` by the stored rows: each lasting hole in a node's rows has an event.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use maestro::cli::commands::format_daemon_details;
use maestro::config::model::Relations;
use maestro::report::status::daemon_details;
use maestro::report::{EventFilter, LoggedEvent, incidents, select};
use maestro::util::Name;

use super::oracle::PERIODIC_PLUGINS;
use super::site::{Site, nodes};
use crate::harness::judgement::Rule;
use crate::harness::world::{MS_US, SECOND_US, World};

/// Returns the sets that should always have rows, each with its node.
fn periodic_sets() -> impl Iterator<Item = (Name, String)> {
    let nodes = nodes().filter(|node| *node != "node-6");
    nodes.flat_map(|node| PERIODIC_PLUGINS.map(|plugin| (node.clone(), format!("{node}/{plugin}"))))
}

impl Site {
    /// Returns the text of `status NODE`.
    pub(super) fn status_of(&mut self, node: &str) -> String {
        let status = self.world.joined_status();
        let cluster = &self.world.topology;
        format_daemon_details(&daemon_details(cluster, &Relations::of(cluster), &status, node).unwrap(), &status)
    }

    /// Returns the answer to `events NODE --since --until`.
    pub(super) fn events_of(&self, node: &str, period_us: Range<u64>) -> Vec<LoggedEvent> {
        let emitted = self.world.history.events.iter().chain(&self.status_events);
        let recorded = emitted.filter(|(_, event)| !event.is_step && !event.is_repeated);
        let mut all: Vec<_> =
            recorded.map(|(at_us, event)| LoggedEvent { at_ms: at_us / MS_US, ..event.into() }).collect();
        all.sort_by_key(|event| event.at_ms);
        let filter = EventFilter::of(&self.world.topology, &[node], &[]).unwrap();
        let selected = select(all.clone(), Duration::MAX, Some(&filter));
        incidents::overlapping(
            &all,
            |event| selected.contains(event),
            &filter.names,
            &(period_us.start / MS_US..period_us.end / MS_US),
        )
    }

    pub(super) fn row_times(&self, set: &str) -> BTreeSet<u64> {
        self.world.network.rows.iter().filter(|row| row.instance == set).map(|row| row.sampled_us).collect()
    }

    /// Asks about the last second of each node that lacks rows, whether it is up or not.
    pub(super) fn check_events(&mut self) {
        let now_us = self.world.now_us();
        let recent = self.world.network.rows.iter().filter(|row| row.sampled_us > now_us - self.window_us());
        let stored: BTreeSet<&String> = recent.map(|row| &row.instance).collect();
        let lacking: BTreeSet<Name> =
            periodic_sets().filter(|(_, set)| !stored.contains(set)).map(|(node, _)| node).collect();
        for node in lacking {
            self.expect_event(&node, now_us - SECOND_US);
        }
    }

    /// Asks about the middle of each lasting hole that has ended after `since_us`.
    pub(super) fn check_past(&mut self, since_us: u64) {
        for (node, set) in periodic_sets() {
            let times = Vec::from_iter(self.row_times(&set));
            for hole in times.windows(2) {
                if hole[1] > since_us && hole[1] - hole[0] > self.window_us() {
                    self.expect_event(&node, hole[0].midpoint(hole[1]));
                }
            }
        }
    }

    fn expect_event(&mut self, node: &str, at_us: u64) {
        if self.events_of(node, at_us..at_us + SECOND_US).is_empty() {
            let text = format!("{node} lacks rows at {}, and has no event for that time", World::seconds_at(at_us));
            self.world.violation(Rule::MissedAlarm, text);
        }
    }
}
