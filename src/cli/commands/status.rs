//! `status`: queries maestro for the state of a cluster or of individual daemons, and prints it as a Nagios check.

use std::io::{self, IsTerminal};
use std::process::ExitCode;
use std::time::Duration;

use anstyle::{AnsiColor, Style};
use anyhow::anyhow;
use clap::Args;
use tokio::time::{Instant, timeout_at};

use super::printing::{json, print, terminal_width};
use super::{Selection, events};
use crate::cli::output::errln;
use crate::cli::selection::finder::{BadEtcdFile, Finder, Response};
use crate::cli::selection::name_query::query_by_names;
use crate::http::QueryError;
use crate::report::LoggedEvent;
use crate::report::status::daemon_detail::{about, condition_lines};
use crate::report::status::daemon_summary::{headline, verdict_for_daemons};
use crate::report::status::text::{overview, wrap_below_first_line};
use crate::report::status::{DaemonDetail, DataPath, Status, Verdict};
use crate::util::printable;
use crate::util::printable::printable_lines;
use crate::util::words::format_elapsed;

/// The Nagios exit status UNKNOWN.
pub(crate) const EXIT_UNKNOWN: u8 = 3;
/// The timeout of the whole command, counted from its start. `check_nrpe` waits 10 s by default.
const TIMEOUT: Duration = Duration::from_secs(7);
/// The refresh interval of `--watch`.
const REFRESH_INTERVAL: Duration = Duration::from_secs(2);
/// The escape sequence that clears the terminal and moves the cursor to the first line.
const CLEAR_SCREEN: &str = "\x1b[H\x1b[2J";
/// How far back the events of a daemon are queried.
const EVENTS_WINDOW: Duration = Duration::from_hours(24);
/// The maximum number of events shown.
const MAX_EVENTS_SHOWN: usize = 10;

/// The arguments of `maestro_ctrl status`.
#[derive(Debug, Clone, Args)]
pub struct StatusArguments {
    /// Show only these daemons, producers or hosts, such as orion-[1-8], with the path of their samples to the stores
    #[arg(value_name = "NAME")]
    names: Vec<String>,

    /// Report OK while at most this percentage of the producers of each group is down, unreachable or
    /// restarting repeatedly, or has a plugin that is hung, blocked or stopped
    #[arg(long, value_name = "PERCENT", default_value_t = 0, value_parser = clap::value_parser!(u8).range(0..=100))]
    #[arg(conflicts_with = "names")]
    tolerate: u8,

    /// Keep running, and refresh the output every 2 seconds
    #[arg(short, long, conflicts_with = "json")]
    watch: bool,

    /// Print JSON
    #[arg(long)]
    json: bool,
}

/// Shows the state of a cluster. The first line and the exit status are those of a check for monitoring systems: OK
/// (0), WARNING (1), CRITICAL (2), UNKNOWN (3).
///
/// # Errors
/// Standard output cannot be written.
pub async fn status(selection: &Selection, arguments: &StatusArguments, started: Instant) -> anyhow::Result<ExitCode> {
    let maestro = selection.finder();
    let mut deadline = started + TIMEOUT;
    loop {
        let outcome = timeout_at(deadline, query_and_format(&maestro, arguments, terminal_width(), deadline)).await;
        let outcome =
            outcome.unwrap_or_else(|_| Err(anyhow!("maestro did not respond within {} s", TIMEOUT.as_secs())));
        let (text, exit_status) = match outcome {
            Ok((json, verdict)) if arguments.json => (json, verdict as u8),
            Ok((text, verdict)) => (escape_for_nagios(colorize(&text, verdict)), verdict as u8),
            Err(error) => {
                let is_unknown = error.is::<BadEtcdFile>()
                    || is_spare(&error)
                    || (!arguments.names.is_empty() && matches!(error.downcast_ref(), Some(QueryError::Refused(_))));
                let exit_status = if is_unknown { EXIT_UNKNOWN } else { Verdict::Critical as u8 };
                if arguments.json {
                    errln!("{error:#}");
                    return Ok(ExitCode::from(exit_status));
                }
                if is_unknown {
                    print(&escape_for_nagios(printable_lines(&format!("UNKNOWN: {error:#}\n"))))?;
                    return Ok(ExitCode::from(exit_status));
                }
                let verdict = Verdict::Critical;
                (escape_for_nagios(colorize(&format!("{verdict}: {error:#}\n"), verdict)), exit_status)
            }
        };
        let before = if arguments.watch { CLEAR_SCREEN } else { "" };
        let is_pipe_open = print(&format!("{before}{text}"))?;
        if !arguments.watch || !is_pipe_open {
            return Ok(ExitCode::from(exit_status));
        }
        tokio::time::sleep(REFRESH_INTERVAL).await;
        deadline = Instant::now() + TIMEOUT;
    }
}

/// Returns whether the queried instance is a spare that cannot reach the working one.
fn is_spare(error: &anyhow::Error) -> bool {
    matches!(error.downcast_ref(), Some(QueryError::Waiting { .. }))
}

/// Replaces `|` with `¦`, except on a terminal. Nagios and Icinga read everything after a `|` as performance data.
pub(crate) fn escape_for_nagios(text: String) -> String {
    if io::stdout().is_terminal() { text } else { text.replace('|', "¦") }
}

/// Colors the first line by `verdict`, and each other line by the severity that it starts with. Escapes control
/// characters, because parts of the text come from daemons.
fn colorize(text: &str, verdict: Verdict) -> String {
    let colour = |verdict| match verdict {
        Verdict::Ok => AnsiColor::Green,
        Verdict::Warning => AnsiColor::Yellow,
        Verdict::Critical => AnsiColor::Red,
    };
    let first = Style::new().bold().fg_color(Some(colour(verdict).into()));
    let begins = |line: &str| {
        let worse = [Verdict::Critical, Verdict::Warning];
        worse.into_iter().find(|verdict| line.starts_with(&format!("{verdict}: ")))
    };
    let line = |(number, line)| {
        let line = printable(line);
        let other = || begins(&line).map(|verdict| Style::new().fg_color(Some(colour(verdict).into())));
        let style = if number == 0 { Some(first) } else { other() }.unwrap_or_default();
        format!("{style}{line}{style:#}\n")
    };
    text.lines().enumerate().map(line).collect()
}

/// Queries maestro, and returns the formatted status and its verdict.
async fn query_and_format(
    maestro: &Finder,
    arguments: &StatusArguments,
    width: Option<usize>,
    deadline: Instant,
) -> anyhow::Result<(String, Verdict)> {
    let Response { body: status, address, etcd_error } = maestro.find::<Status>("/status").await?;
    let etcd_error = etcd_error.map(|error| format!("{error}; this status comes directly from maestro at {address}\n"));
    if arguments.json
        && let Some(warning) = &etcd_error
    {
        errln!("warning: {}", warning.trim_end());
    }
    let etcd_error = etcd_error.unwrap_or_default();
    if arguments.names.is_empty() {
        let verdict = status.verdict(arguments.tolerate);
        let text = if arguments.json { json(&status)? } else { overview(&status, width, verdict) + &etcd_error };
        return Ok((text, verdict));
    }
    // Send the remaining queries directly to the instance that has responded.
    let maestro = &maestro.at(address);
    let mut daemons: Vec<DaemonDetail> = query_by_names(maestro, "/story?", &arguments.names).await?;
    daemons.sort_by(|one, other| one.daemon.cmp(&other.daemon));
    daemons.dedup_by(|one, other| one.daemon == other.daemon);
    let verdict = verdict_for_daemons(&daemons, &status);
    if arguments.json {
        return Ok((json(&daemons)?, verdict));
    }
    // The events are optional, so a timeout here must not fail the command.
    let events =
        timeout_at(deadline, format_recent_events(maestro, &arguments.names, status.at_ms)).await.unwrap_or_default();
    Ok((wrap_below_first_line(&(format_daemon_details(&daemons, &status) + &events + &etcd_error), width), verdict))
}

/// Formats the status of individual daemons, without their events. The first line gives the overall verdict.
pub fn format_daemon_details(daemons: &[DaemonDetail], status: &Status) -> String {
    let details: String = daemons.iter().map(|detail| format!("\n{}", format_daemon(detail, status))).collect();
    format!("{}\n{details}", headline(daemons, status))
}

/// Formats the most recent events about `names`. Returns an empty string if the query fails.
async fn format_recent_events(maestro: &Finder, names: &[String], now_ms: u64) -> String {
    let events = events::query(maestro, EVENTS_WINDOW, names).await.unwrap_or_default();
    let last = events.iter().skip(events.len().saturating_sub(MAX_EVENTS_SHOWN));
    let ago = |event: &LoggedEvent| format!("  {} ago", format_elapsed(now_ms.saturating_sub(event.at_ms)));
    let line = |event: &LoggedEvent| events::format_event(event, &ago(event));
    let lines: String = last.map(line).collect();
    if lines.is_empty() { lines } else { format!("\nRECENT EVENTS\n{lines}") }
}

pub(super) fn format_daemon(detail: &DaemonDetail, status: &Status) -> String {
    let mut paths = Vec::new();
    for way in &detail.paths {
        append_route_lines(way, &way.producer, &mut paths);
    }
    [about(detail, status), paths, condition_lines(detail, status)].concat().join("\n  ") + "\n"
}

/// Appends a line for each route of the samples from `way` to a store or to the last aggregator. `before` is the text
/// of the route so far.
fn append_route_lines(way: &DataPath, before: &str, lines: &mut Vec<String>) {
    let stores = way.steps.get(1).map_or_default(|stores| format!(" [{stores}]"));
    let route = format!("{before} -> {}{stores}", way.steps.first().map_or("", String::as_str));
    if way.on.is_empty() {
        lines.push(route.clone());
    }
    way.on.iter().for_each(|on| append_route_lines(on, &route, lines));
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::report::status::{DaemonState, UncollectedReason};
    use crate::util::Name;

    fn way(producer: &str, aggregator: &str, stores: &[&str], on: Vec<DataPath>) -> DataPath {
        let steps =
            [aggregator.to_owned()].into_iter().chain(stores.iter().map(|name| format!("stores {name}"))).collect();
        let stores = stores.iter().map(|name| Name::from(*name)).collect();
        DataPath {
            producer: producer.into(),
            group: "g".into(),
            aggregator: Some(aggregator.into()),
            why: None,
            is_unmanaged: false,
            is_obstructed: false,
            stores,
            on,
            steps,
        }
    }

    #[test]
    fn conditions_are_colored_by_severity_and_their_details_are_not() {
        let text = "CRITICAL: a\n\nCRITICAL: b (5 s) [B]\n  WARNING: c\nWARNING: d [D]\n";
        let colored = colorize(text, Verdict::Critical);
        let lines: Vec<&str> = colored.lines().skip(2).collect();
        assert_eq!(lines, ["\x1b[31mCRITICAL: b (5 s) [B]\x1b[0m", "  WARNING: c", "\x1b[33mWARNING: d [D]\x1b[0m"]);
    }

    #[test]
    fn daemon_status_shows_the_path_from_sampler_to_store() {
        let mut detail = DaemonDetail {
            default_component_id: None,
            daemon: "orion-3".into(),
            host: "node-3".into(),
            state: DaemonState::Up,
            since_ms: None,
            drained: None,
            paused: None,
            newest_age_s: Some(1),
            not_stored: vec!["vmstat".into()],
            plugins: vec!["meminfo".into()],
            intervals: [("meminfo".into(), "1s".to_owned())].into(),
            stored_intervals: BTreeMap::new(),
            subscriptions: Vec::new(),
            paths: vec![way("node-3-ep", "l1-agg-1", &[], vec![way("l1-agg-1-ep", "l2-agg", &["csv"], Vec::new())])],
            refusals: Vec::new(),
            conditions: Vec::new(),
            about: Vec::new(),
        };
        let text = "orion-3 on node-3: up\n  newest sample: 1 s ago\n  plugins: meminfo every 1s\n  not stored: vmstat\n  node-3-ep -> l1-agg-1 -> l2-agg [stores csv]\n";
        assert_eq!(format_daemon(&detail, &Status::default()), text);
        let line = |detail: &DaemonDetail| headline(std::slice::from_ref(detail), &Status::default());
        assert_eq!(line(&detail), "OK: orion-3 is up and collected");
        detail.state = DaemonState::Unknown;
        assert_eq!(line(&detail), "OK: orion-3 is collected", "maestro does not talk to each sampler");
        detail.paths[0].on[0].why = Some(UncollectedReason::NotConnected);
        let bad = "CRITICAL: orion-3 is not collected";
        assert_eq!(line(&detail), bad);
        detail.paths[0].on[0] = DataPath { aggregator: None, why: None, ..detail.paths[0].on[0].clone() };
        assert_eq!(line(&detail), bad, "no aggregator has it");
        detail.paths.clear();
        assert_eq!(line(&detail), bad, "no group collects from it");
    }
}
