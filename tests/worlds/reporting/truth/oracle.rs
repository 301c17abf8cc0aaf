//! Judges what maestro says by the rows that the simulated daemons have stored.
//! It knows nothing of updaters or policies.

use std::collections::{BTreeMap, BTreeSet};

use maestro::cli::commands::format_daemon_details;
use maestro::config::model::Relations;
use maestro::report::Severity;
use maestro::report::status::{self, Verdict};
use maestro::util::Name;

use super::site::{Site, nodes};
use crate::harness::judgement::{Failure, Rule};
use crate::harness::world::SECOND_US;

pub(super) const PERIODIC_PLUGINS: [&str; 3] = ["meminfo", "loadavg", "vmstat"];

impl Site {
    /// A metric set that should be sampled is missing if it has had no row for this long.
    pub(super) fn window_us(&self) -> u64 {
        (10 + 3 * self.interval_s) * SECOND_US
    }

    pub(super) fn live_nodes(&self) -> Vec<Name> {
        nodes().filter(|node| self.world.is_up(node)).collect()
    }

    /// Returns the sets of a node that lack rows: those of its periodic plugins, and of its long-running tasks.
    fn missing_sets(&self, node: &Name) -> Vec<String> {
        let (world, since_us) = (&self.world, self.world.now_us() - self.window_us());
        let present = world.network.daemon(world.host(node)).unwrap().directory_sets(world.now_us()).into_iter();
        let tasks = present.filter(|set| set.schema == "tasks").map(|set| set.instance);
        let tasks = tasks.filter(|set| self.taken.get(set).is_some_and(|times| times.first() < Some(&since_us)));
        let periodic = PERIODIC_PLUGINS.iter().filter(|_| *node != "node-6").map(|plugin| format!("{node}/{plugin}"));
        let has_row =
            |set: &String| world.network.rows.iter().rev().any(|row| row.instance == *set && row.sampled_us > since_us);
        periodic.chain(tasks).filter(|set| !has_row(set)).collect()
    }

    /// Returns the ways in which `status`, `status NAME` and `nodes` are wrong.
    pub(super) fn untruths(&mut self) -> Vec<Failure> {
        let status = self.world.joined_status();
        let (cluster, relations) = (&self.world.topology, Relations::of(&self.world.topology));
        let told: Vec<String> = status.assessment.conditions.iter().map(|condition| condition.line()).collect();
        let mut wrong = Vec::new();
        let mut is_complete = true;
        for node in self.live_nodes() {
            let missing = self.missing_sets(&node);
            is_complete &= missing.is_empty();
            // Whether this node has data to lose depends on the moment.
            if node == "node-6" && !is_complete {
                continue;
            }
            let text =
                format_daemon_details(&status::daemon_details(cluster, &relations, &status, &node).unwrap(), &status);
            let severity = status::nodes(cluster, &relations, &status, Some(&node)).unwrap()[0].severity;
            // maestro never knows whether an unmanaged daemon is up.
            let is_managed = cluster.daemons[&node].endpoints.iter().any(|endpoint| endpoint.maestro_comm);
            let healthy = if is_managed { Severity::Well } else { Severity::Unknown };
            if text.starts_with("OK") != missing.is_empty() || (severity == healthy) != missing.is_empty() {
                let rule = if missing.is_empty() { Rule::FalseAlarm } else { Rule::MissedAlarm };
                let text = format!("a view is wrong: {missing:?} lack rows, the tone is {severity:?}, and {text}");
                wrong.push(Failure { rule, text });
            }
        }
        match (self.world.verdict().0 == Verdict::Ok || self.world.only_warns_of_a_bypass(), is_complete) {
            (true, false) => vec![Failure {
                rule: Rule::MissedAlarm,
                text: format!("the status is OK while rows are missing: {told:?} {wrong:?}"),
            }],
            (false, true) => vec![Failure {
                rule: Rule::FalseAlarm,
                text: format!("the status is not OK while all rows arrive: {told:?}"),
            }],
            _ => wrong,
        }
    }

    /// Returns the code and the severity of each condition that decides the result.
    pub(super) fn deciding_conditions(&mut self) -> BTreeSet<(String, Severity)> {
        let all = self.world.conditions_beside_bystanders().into_iter();
        all.filter(|condition| !condition.is_harmless)
            .map(|condition| (condition.code.to_string(), condition.severity))
            .collect()
    }

    /// Compares the reported loss with the timer's samples that have no row. It may be off by one for each set and gap.
    pub(super) fn misreported_loss(&self, since_us: u64, outages: usize) -> Option<String> {
        let by_set = self.lost_by_set(since_us);
        let (lost, sets, reported) = (by_set.iter().sum::<usize>(), by_set.len(), self.reported_loss(since_us));
        let is_right = if outages == 0 { reported <= lost } else { reported.abs_diff(lost) <= outages * sets };
        (!is_right).then(|| format!("the loss is misreported: {reported} instead of {lost} samples of {sets} sets"))
    }

    /// Checks that the loss of an alarm that has ended is reported, or is called unknown. maestro sees the start and
    /// the end only at its surveys, and each remedy may cost a sample or two.
    pub(super) fn understated_loss(&self, since_us: u64, remedies: usize) -> Option<String> {
        let margin = remedies * (2 + 6 / self.interval_s as usize);
        let least: usize = self.lost_by_set(since_us).iter().map(|lost| lost.saturating_sub(margin)).sum();
        let mut events = self.world.history.events.iter().filter(|(at_us, _)| *at_us >= since_us);
        let reported = self.reported_loss(since_us);
        (reported < least && !events.any(|(_, event)| event.is_loss_unknown))
            .then(|| format!("the loss is understated: {reported} instead of at least {least} samples"))
    }

    /// Returns the samples since `since_us` that have several rows.
    pub(super) fn doubled_rows(&self, since_us: u64) -> Option<String> {
        let mut seen = BTreeSet::new();
        let rows = self.world.network.rows.iter().filter(|row| row.sampled_us >= since_us);
        let doubled: Vec<_> = rows.filter(|row| !seen.insert((&row.instance, row.sampled_us))).collect();
        (!doubled.is_empty()).then(|| format!("rows are stored twice: {doubled:?}"))
    }

    /// Counts the timer's samples without a row, for each set that has had such samples since `since_us`.
    fn lost_by_set(&self, since_us: u64) -> Vec<usize> {
        let interval_us = self.interval_s * SECOND_US;
        let stored: BTreeSet<(&String, u64)> =
            self.world.network.rows.iter().map(|row| (&row.instance, row.sampled_us)).collect();
        let mut lost = Vec::new();
        for (set, times) in &self.taken {
            // LDMS needs a tick on each level to look a new set up.
            let due = times.iter().filter(|time_us| time_us.is_multiple_of(interval_us)).skip(2);
            let due: Vec<_> =
                due.filter(|time_us| (since_us..self.world.now_us() - interval_us).contains(time_us)).collect();
            if !due.is_empty() {
                lost.push(due.iter().filter(|time_us| !stored.contains(&(set, ***time_us))).count());
            }
        }
        lost
    }

    pub(super) fn reported_loss(&self, since_us: u64) -> usize {
        let events = self.world.history.events.iter().filter(|(at_us, _)| *at_us >= since_us);
        events.filter_map(|(_, event)| Some(event.gap.as_ref()?.samples as usize)).sum()
    }

    /// Returns those of `codes` whose start was logged, and whose last event is not an end.
    pub(super) fn without_end(&self, codes: impl Iterator<Item = String>) -> Vec<String> {
        let events = self.world.history.events.iter();
        let last: BTreeMap<&str, bool> = events.map(|(_, event)| (event.code.as_str(), event.is_resolved)).collect();
        codes
            .filter(|code| last.get(code.as_str()) == Some(&false))
            .map(|code| format!("no end is logged for {code}"))
            .collect()
    }
}
