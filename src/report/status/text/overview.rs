//! Renders the status of a whole cluster as text: the overall result, the conditions, and the table of aggregators.

use super::conditions::condition_lines;
use super::name_lists::{NameLists, room};
use super::table::table;
use crate::report::status::{Aggregator, DaemonState, Maestro, Status, Verdict};
use crate::util::words::{age, compact_hostlist, format_elapsed, pluralize, rate, truncated_hostlist, wrap};
use crate::util::{NameSet, printable};

/// The maximum width of the list of uncollected producers in the first line.
const HEADLINE_NAMES_WIDTH: usize = 60;

/// A line of [`upgrades`] gives a count instead of a longer list of names.
const UPGRADE_NAMES_WIDTH: usize = 60;

const TRUNCATION_HINT: &str = "Some lists are truncated. To see all names, run `maestro_ctrl status | less -S`.";

/// Renders the status for a terminal of the given width. With `None`, the text is not wrapped, and the
/// table has all names. The first line begins with the `verdict`.
pub fn overview(status: &Status, width: Option<usize>, verdict: Verdict) -> String {
    let mut lists = NameLists::default();
    let mut lines = vec![headline(status, verdict)];
    if !status.assessment.conditions.is_empty() {
        lines.push(String::new());
        lines.extend(condition_lines(status, verdict, width));
    }
    if !status.groups.is_empty() {
        lines.push(String::new());
        lines.push(aggregator_table(status, width, &mut lists));
        for aggregator in status.aggregators() {
            lines.extend(aggregator.containers.iter().map(|derived| format!("{} stores {derived}", aggregator.name)));
        }
    }
    lines.push(String::new());
    lines.push(format!("samplers: {}", samplers(status)));
    lines.extend(upgrades(status));
    lines.extend(service(status));
    lines.extend(lists.is_any_truncated.then(|| TRUNCATION_HINT.to_owned()));
    wrap_below_first_line(&lines.join("\n"), width)
}

/// Wraps a status between words. The first line stays whole, because monitoring systems and scripts read it.
pub(crate) fn wrap_below_first_line(text: &str, width: Option<usize>) -> String {
    let wrapped = text.lines().enumerate().map(|(number, line)| match width {
        // An indented paragraph already stands out from the next line.
        Some(width) if number > 0 => wrap(line, width, if line.starts_with("    ") { 0 } else { 4 }),
        _ => line.to_owned(),
    });
    wrapped.map(|line| line + "\n").collect()
}

/// Returns the first line, which is the output of a monitoring check: the overall result and the uncollected producers.
fn headline(status: &Status, verdict: Verdict) -> String {
    let missing = &status.assessment.missing;
    let detail = match &status.configuration.problem {
        _ if !missing.is_empty() => format!(". Missing: {}", truncated_hostlist(missing, Some(HEADLINE_NAMES_WIDTH))),
        Some(problem) if status.groups.is_empty() => format!(": {problem}"),
        _ => String::new(),
    };
    format!("{verdict}: {}{detail}", status.assessment.sentence)
}

/// Formats the time since `since_ms`, such as ` for 12 min`. Returns an empty string for `None`.
pub(crate) fn since(status: &Status, since_ms: Option<u64>) -> String {
    since_ms.map_or_default(|since_ms| format!(" for {}", format_elapsed(status.at_ms.saturating_sub(since_ms))))
}

/// Renders the table of aggregators by group. In each group, aggregators with problems come first.
fn aggregator_table(status: &Status, width: Option<usize>, lists: &mut NameLists) -> String {
    // Most clusters are balanced by the number of producers, and the terminal is narrow.
    let is_weighed = status.aggregators().any(|aggregator| aggregator.load_bytes_per_s.is_some());
    let mut title = ["AGGREGATOR", "STATE", "PRODUCERS", "SETS", "NEWEST"].map(str::to_owned).to_vec();
    title.extend(is_weighed.then(|| "LOAD".to_owned()));
    let right: Vec<usize> = (2..title.len()).collect();
    let rows = status.aggregators().map(|aggregator| aggregator_cells(status, aggregator, is_weighed));
    let without_names: Vec<Vec<String>> = std::iter::once(title.clone()).chain(rows).collect();
    let used = table(&without_names, &right).lines().map(|line| line.chars().count()).max().unwrap_or(0) + 2;
    title.push("COLLECTS FROM".to_owned());
    let mut rows = vec![title];
    for group in &status.groups {
        let alone = if group.aggregators.len() == 1 { " (single aggregator)" } else { "" };
        let stores = if group.stores.is_empty() {
            String::new()
        } else {
            format!("{alone}, storage policies: {}{}", truncated_hostlist(&group.stores, None), group.storage_caveat())
        };
        rows.push(vec![format!("level {}: {}{stores}", group.level, group.name)]);
        let mut aggregators: Vec<&Aggregator> = group.aggregators.iter().collect();
        aggregators.sort_by_key(|aggregator| problems_first_sort_key(aggregator));
        rows.extend(aggregators.into_iter().map(|aggregator| {
            let last = match &aggregator.state {
                DaemonState::Down { reason } => reason.to_string(),
                _ => lists.fit_ranges(&aggregator.producers, room(width, used)),
            };
            aggregator_cells(status, aggregator, is_weighed).into_iter().chain([last]).collect()
        }));
    }
    table(&rows, &right)
}

/// Returns a sort key that puts aggregators with problems first.
fn problems_first_sort_key(aggregator: &Aggregator) -> u8 {
    match &aggregator.state {
        DaemonState::Down { .. } => 0,
        DaemonState::Unknown => 1,
        DaemonState::Returning { .. } => 2,
        DaemonState::Up if aggregator.drained.is_some() => 3,
        DaemonState::Up => 4,
    }
}

/// Returns the table cells of an aggregator, without the names of its producers.
fn aggregator_cells(status: &Status, aggregator: &Aggregator, is_weighed: bool) -> Vec<String> {
    let none = || "-".to_owned();
    let age = aggregator.newest.as_ref().map_or_else(none, |newest| age(newest.age_ms));
    let mut cells = vec![
        format!("  {}", aggregator.name),
        short_state(status, aggregator),
        aggregator.producers.len().to_string(),
        aggregator.sets.to_string(),
        age,
    ];
    cells.extend(is_weighed.then(|| aggregator.load_bytes_per_s.map_or_else(none, rate)));
    cells
}

/// Describes an aggregator in the table. The conditions above the table have the details.
fn short_state(status: &Status, aggregator: &Aggregator) -> String {
    match (&aggregator.drained, &aggregator.state) {
        (Some(_), DaemonState::Down { .. }) => "drained, down".to_owned(),
        (Some(_), _) => "drained".to_owned(),
        (None, DaemonState::Returning { .. }) => "up again".to_owned(),
        (None, _) => state(status, aggregator),
    }
}

pub(crate) fn state(status: &Status, aggregator: &Aggregator) -> String {
    let since_ms = aggregator.since_ms;
    let word = match &aggregator.state {
        DaemonState::Unknown => "unknown".to_owned(),
        DaemonState::Up => format!("up{}", since(status, since_ms)),
        DaemonState::Returning { in_s } => format!("up, producers return in {in_s} s"),
        DaemonState::Down { .. } => format!("down{}", since(status, since_ms)),
    };
    match &aggregator.drained {
        Some(drained) => {
            let by = if drained.is_configured { " by the configuration" } else { "" };
            let left = if drained.left > 0 { format!(", {} to hand over", drained.left) } else { String::new() };
            format!("{word}, drained{}{by}{left}", since(status, drained.terms.since_ms))
        }
        None => word,
    }
}

/// Counts the samplers by state. A drained sampler counts only as drained.
pub(crate) fn samplers(status: &Status) -> String {
    let Status { samplers, drained, .. } = &*status.with_exemptions_applied();
    let down: usize = samplers.down.iter().map(|down| down.daemons.len()).sum();
    let unknown = match samplers.unknown.len() {
        0 => String::new(),
        unknown => format!(", {unknown} unknown"),
    };
    let exempted = match drained.iter().map(|one| one.daemons.len()).sum() {
        0_usize => String::new(),
        exempted => format!(", {exempted} drained"),
    };
    format!("{} up, {down} down{unknown}{exempted}", samplers.up.len())
}

/// Returns a line for each LDMS version, and one for the daemons that wait for a restart.
pub(crate) fn upgrades(status: &Status) -> Vec<String> {
    let fit = |names: &NameSet| match compact_hostlist(names, None) {
        list if list.len() <= UPGRADE_NAMES_WIDTH => list,
        _ => format!("{} (`maestro_ctrl nodes -o wide` lists the samplers)", pluralize(names.len(), "daemon")),
    };
    let mut lines: Vec<String> =
        status.versions.iter().map(|one| format!("LDMS {}: {}", printable(&one.version), fit(&one.daemons))).collect();
    if !status.awaiting_restart.is_empty() {
        lines.push(format!("waiting for a restart: {}", fit(&status.awaiting_restart)));
    }
    lines
}

/// Returns the lines about the samples lost in the last 24 hours, the maestro instances and the configuration.
pub(crate) fn service(status: &Status) -> Vec<String> {
    let Status { maestros, configuration, gaps, .. } = status;
    let mut lines = Vec::new();
    if gaps.incidents > 0 {
        let samples = match (gaps.samples, gaps.uncounted) {
            (samples, 0) => format!("about {}", pluralize(samples, "sample")),
            (0, _) => "an unknown number of samples".to_owned(),
            (samples, _) => format!("at least {}", pluralize(samples, "sample")),
        };
        lines.push(format!(
            "lost in the last 24 h: {samples} in {} (latest {} ago). That omits samplers that were down, and \
             problems that have not ended. For all gaps, run `maestro_ctrl report --since 1day`.",
            pluralize(gaps.incidents, "incident"),
            format_elapsed(status.at_ms.saturating_sub(gaps.last_ms))
        ));
    }
    if gaps.buffered_exits > 0 {
        lines.push(format!(
            "lost with CSV buffers in the last 24 h: up to 4 kB of rows for each file, if a store crashed ({})",
            pluralize(gaps.buffered_exits, "exit")
        ));
    }
    if !status.maestro_version.is_empty() {
        lines.push(format!("maestro version: {}", status.maestro_version));
    }
    for maestro in maestros {
        let role = match maestro {
            Maestro { is_alive: false, .. } => "down".to_owned(),
            Maestro { silent: Some(reason), .. } => format!("status unavailable ({reason})"),
            Maestro { suspended: Some(reason), .. } => format!("suspended ({reason})"),
            Maestro { leads: true, .. } => "leader".to_owned(),
            _ => "follower".to_owned(),
        };
        lines.push(format!("maestro instance {}: {role}", maestro.name));
    }
    let age = since(status, Some(configuration.since_ms));
    lines.push(match configuration.daemons {
        0 => "configuration: none yet".to_owned(),
        daemons => format!("configuration: {}, {}, active{age}", status.cluster, pluralize(daemons, "daemon")),
    });
    lines
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::model::{Cluster, Exemption};
    use crate::report::status::{
        Configuration, Down, Drained, Exempted, Group, Newest, RunningVersion, Uncollected, UncollectedReason,
    };
    use crate::util::Name;

    fn names(prefix: &str, numbers: impl Iterator<Item = usize>) -> NameSet {
        numbers.map(|number| Name::from(format!("{prefix}-{number}"))).collect()
    }

    #[test]
    fn truncation_hint_appears_only_if_a_list_was_cut_to_a_terminal() {
        let status = large();
        let has_hint = |width| overview(&status, width, status.verdict(0)).contains(TRUNCATION_HINT);
        assert!(has_hint(Some(80)));
        assert!(!has_hint(Some(usize::MAX)));
        assert!(!has_hint(None));
    }

    /// Returns a cluster with 30,000 samplers, distributed round-robin over 64 aggregators. The third aggregator is
    /// down.
    fn large() -> Status {
        let aggregator = |number: usize| {
            let name = Name::from(format!("agg-{number}"));
            if number == 3 {
                let state = DaemonState::Down { reason: "connection lost: reset".into() };
                return Aggregator { since_ms: Some(1_000_000), ..Aggregator::new(name, state) };
            }
            Aggregator {
                producers: names("orion", (number..=30_000).step_by(64)),
                sets: 938,
                newest: Some(Newest { producer: "orion-1".into(), age_ms: 840 }),
                ..Aggregator::new(name, DaemonState::Up)
            }
        };
        let group = Group {
            producers: 30_000,
            stores: [Name::from("csv")].into_iter().collect(),
            ..Group::new("agg-[1-64]".into(), 1, (1..=64).map(aggregator).collect())
        };
        let maestro = Maestro { name: "m-1".into(), is_alive: true, leads: true, suspended: None, silent: None };
        let configuration = Configuration { daemons: 30_064, ..Configuration::default() };
        let groups = vec![group];
        Status { at_ms: 1_720_000, maestros: vec![maestro], configuration, groups, ..Status::default() }
    }

    fn text(status: Status, width: usize) -> String {
        tolerating(0, status, width)
    }

    fn tolerating(percent: u8, status: Status, width: usize) -> String {
        let status = status.join(Vec::new(), &Cluster::default());
        overview(&status, Some(width), status.verdict(percent))
    }

    #[test]
    fn large_cluster_fits_on_a_terminal_with_the_worst_first() {
        for width in [80, 160] {
            let text = text(large(), width);
            let lines: Vec<&str> = text.lines().collect();
            assert_eq!(lines[0], "OK: All 30000 producers are collected, 1 aggregator is down");
            assert!(lines[2] == "WARNING: agg-3 is down (for 12 min, result unaffected) [AGGREGATOR_DOWN]", "{text}");
            let first_row = lines.iter().find(|line| line.starts_with("  agg-")).unwrap();
            assert!(first_row.starts_with("  agg-3     down for 12 min"), "{text}");
            let widest = lines[1..].iter().map(|line| line.chars().count()).max();
            assert!(widest <= Some(width) && lines.len() < 80, "{text}");
        }
    }

    #[test]
    fn scattered_nodes_that_are_down_fit_on_a_screen_without_a_terminal() {
        let mut status = Status { groups: Vec::new(), ..large() };
        let daemons = names("orion", (30..=3_000).step_by(30));
        status.samplers.down = vec![Down { reason: "refused".into(), daemons, ..Down::default() }];
        let daemons = names("orion", (1..=3_000).filter(|number| number % 30 != 0));
        status.versions = vec![RunningVersion { version: "4.5.3".into(), daemons, caveat: None }];
        let text = overview(&status.join(Vec::new(), &Cluster::default()), None, Verdict::Warning);
        assert!(text.lines().all(|line| line.len() <= 120), "{text}");
        assert!(text.contains("all 100, run `maestro_ctrl nodes --down`") && text.contains("2900 daemons"), "{text}");
    }

    #[test]
    fn narrow_table_keeps_whole_ranges() {
        let mut status = large();
        status.groups[0].aggregators[0].producers = names("compute", (1001..=1125).chain(2001..=2025));
        let text = text(status, 80);
        assert!(text.contains("  compute-[1001-1125,...\n"), "{text}");
    }

    #[test]
    fn only_a_terminal_wraps_and_never_the_first_line() {
        let line = "one two-three [A,B] four";
        let text = format!("{line}\n    {line}\n");
        assert_eq!(wrap_below_first_line(&text, None), text);
        assert_eq!(wrap_below_first_line(&text, Some(14)), format!("{line}\n    one\n    two-three\n    [A,B] four\n"));
    }

    #[test]
    fn uncollected_producers_come_first_with_the_reason() {
        let mut status = large();
        status.groups[0].uncollected = vec![Uncollected {
            cause: String::new(),
            cause_key: String::new(),
            is_first: false,
            is_drained: false,
            why: UncollectedReason::NoSets,
            aggregator: Some("agg-7".into()),
            since_ms: 1_700_000,
            producers: names("orion", 7..=8),
        }];
        status.groups[0].aggregators.truncate(4);
        crate::simulation::testbed::golden::compare("status/uncollected.txt", &text(status, 100));
    }

    #[test]
    fn samplers_that_are_down_are_a_warning_or_tolerated() {
        let mut status = large();
        let missing = |producers, why| Uncollected { why, producers, ..Uncollected::default() };
        let down = UncollectedReason::DaemonDown { reason: "refused".into() };
        status.groups[0].uncollected = vec![
            missing(names("orion", 1..=200), down),
            missing(names("orion", 201..=300), UncollectedReason::NotConnected),
        ];
        let line = "300 of 30000 producers are not collected, 1 aggregator is down. Missing: orion-[1-300]\n";
        assert!(text(status.clone(), 80).starts_with(&format!("WARNING: {line}")));
        assert!(tolerating(1, status.clone(), 80).starts_with(&format!("OK: {line}")));
        status.groups[0].uncollected.push(missing(names("orion", 301..=301), UncollectedReason::Stale));
        assert_ne!(status.verdict(50), Verdict::Ok, "what is down is tolerated, nothing else");
    }

    #[test]
    fn cluster_with_a_suspended_leader_is_a_warning() {
        let mut status = large();
        status.maestros[0].suspended = Some("etcd does not answer".to_owned());
        let line = "WARNING: All 30000 producers are collected, 1 aggregator is down, no maestro leads\n";
        let text = text(status, 80);
        assert!(text.starts_with(line), "{text}");
    }

    #[test]
    fn drain_is_shown_with_its_duration_and_origin() {
        let mut status = large();
        status.groups[0].aggregators[0].drained = Some(Drained {
            terms: Exemption { since_ms: Some(1_000_000), ..Exemption::default() },
            is_configured: true,
            is_unable: false,
            is_too_slow: false,
            wrote_nothing: false,
            left: 0,
            waits_for: None,
        });
        let text = text(status, 160);
        assert!(text.contains("\nagg-1 is drained (for 12 min) ") && text.contains(" by the configuration."), "{text}");
    }

    #[test]
    fn instance_without_configuration_is_a_warning() {
        let mut status = Status::default();
        status.configuration.problem = Some("etcd does not answer".to_owned());
        let text = text(status, 80);
        assert!(text.starts_with("WARNING: There is no configuration yet: etcd does not answer\n"), "{text}");
        assert!(text.ends_with("configuration: none yet\n"), "{text}");
    }

    #[test]
    fn unreachable_instance_is_shown_with_the_reason() {
        let mut status = large();
        status.maestros[0].silent = Some("no answer".to_owned());
        let text = text(status, 80);
        assert!(
            text.lines().any(|line| line.starts_with("maestro instance m-1") && line.contains("no answer")),
            "{text}"
        );
    }

    #[test]
    fn conditions_with_one_code_fold_into_one_line() {
        let mut status = large();
        status.groups[0].aggregators.truncate(4);
        for number in 1..=100 {
            let terms =
                Exemption { since_ms: Some(number as u64), reason: format!("ticket {number}"), ..Exemption::default() };
            status.drained.push(Exempted { daemons: names("orion", 7 * number..=7 * number), terms });
        }
        for number in 1..=7 {
            let daemons = names("orion", 1_000 * number..=1_000 * number + 1);
            status.samplers.down.push(Down {
                reason: format!("error {number}").as_str().into(),
                since_ms: 1_000,
                is_older: false,
                daemons,
            });
        }
        crate::simulation::testbed::golden::compare("status/folded.txt", &text(status, 100));
    }
}
