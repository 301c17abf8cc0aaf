//! `events`: shows the event log of a cluster, from the running maestro or, as a fallback, from etcd.

use std::collections::HashSet;
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;

use super::Selection;
use super::printing::{json, print};
use crate::cli::output::{errln, outln};
use crate::cli::selection::finder::Finder;
use crate::cli::selection::name_query::query_by_names;
use crate::cli::time::parse_time_ago;
use crate::config::model::UnknownNames;
use crate::http::QueryError;
use crate::report::status::Node;
use crate::report::{Code, EventFilter, Gap, LoggedEvent, complete_since_ms, incidents, now_ms, select, utc};
use crate::runtime::{cluster_name, read_event_log, read_from_etcd};
use crate::util::hostlist::Hostlist;
use crate::util::printable::printable_lines;
use crate::util::time::millis;
use crate::util::words::{compact_hostlist, pluralize};
use crate::util::{Name, NameSet, hostlist};

/// How often `--follow` polls maestro.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The age of the oldest events that each poll of `--follow` requests.
const POLL_WINDOW: Duration = Duration::from_mins(1);
/// A longer list of names below an event is truncated.
const LIST_WIDTH: usize = 200;

/// The arguments of `maestro_ctrl events`.
#[derive(Debug, Clone, Args)]
pub struct EventsArguments {
    /// Show only events about these daemons, producers or hosts, such as orion-[1-8]
    #[arg(value_name = "NAME")]
    names: Vec<String>,

    /// Show events since this time: a duration such as 10m or 2d, or a time such as yesterday or 08:30. A time without
    /// a zone is in UTC
    #[arg(long, value_name = "TIME", default_value = "1h", value_parser = parse_time_ago)]
    since: Duration,

    /// Show only events before this time, in the format of --since, and the incidents that overlap the period
    #[arg(long, value_name = "TIME", value_parser = parse_time_ago, conflicts_with = "follow")]
    until: Option<Duration>,

    /// Show only warnings (marked with `!`) and events that report lost samples
    #[arg(long)]
    warnings: bool,

    /// Show only events with this code, such as `AGGREGATOR_DOWN`. For several codes, repeat the option or separate
    /// them with commas
    #[arg(long = "code", value_name = "CODE", value_delimiter = ',', value_parser = Code::lookup)]
    codes: Vec<Code>,

    /// Keep running, and print new events as they occur
    #[arg(short, long, conflicts_with = "json")]
    follow: bool,

    /// Print JSON
    #[arg(long)]
    json: bool,
}

/// Prints the events of a cluster, oldest first.
///
/// # Errors
/// Neither maestro nor etcd provides the events, or a name is neither in the cluster nor in an event.
pub async fn events(selection: &Selection, arguments: &EventsArguments) -> anyhow::Result<ExitCode> {
    let maestro = &selection.finder();
    // `--follow` must not print past events that `--since` excludes, so mark them as seen.
    let mut seen = if arguments.follow {
        query(maestro, POLL_WINDOW, &arguments.names).await.unwrap_or_default()
    } else {
        Vec::new()
    };
    let before_now = |ago| now_ms().saturating_sub(millis(ago));
    let period_ms = before_now(arguments.since)..arguments.until.map_or(u64::MAX, before_now);
    let Record { selected: mut events, all, daemons } = read_record(maestro, &arguments.names).await?;
    if arguments.until.is_some() || !arguments.names.is_empty() {
        // More daemons may have been merged into an event between the two queries.
        let is_selected = |event: &LoggedEvent| {
            events.iter().any(|one| {
                (one.at_ms, &one.code) == (event.at_ms, &event.code) && one.daemons.is_subset(&event.daemons)
            })
        };
        events = incidents::overlapping(&all, is_selected, &daemons, &period_ms);
    } else {
        events.retain(|event| period_ms.contains(&event.at_ms));
    }
    let is_shown = |event: &LoggedEvent| {
        (event.is_warning || event.reports_loss() || !arguments.warnings) && event.matches_codes(&arguments.codes)
    };
    if !arguments.codes.is_empty() && !events.is_empty() && events.iter().all(|event| event.code.is_empty()) {
        errln!("warning: --code cannot match events that an earlier release of maestro recorded without codes");
    }
    events.retain(is_shown);
    if arguments.json {
        print(&json(&events)?)?;
        return Ok(ExitCode::SUCCESS);
    }
    let lines =
        |events: &[LoggedEvent]| events.iter().map(|event| format_event(event, &utc(event.at_ms))).collect::<String>();
    if events.is_empty() && !arguments.follow {
        outln!("no matching events between {} and {}", utc(period_ms.start), utc(period_ms.end.min(now_ms())));
        match complete_since_ms(&all).map(utc) {
            Some(time) => outln!("The record is complete since {time}. Times without a zone are in UTC."),
            None => outln!("The record is empty."),
        }
    }
    let mut is_pipe_open = print(&lines(&events))?;
    seen.append(&mut events);
    let mut last_error = String::new();
    while arguments.follow && is_pipe_open {
        tokio::time::sleep(POLL_INTERVAL).await;
        match query(maestro, POLL_WINDOW, &arguments.names).await {
            Ok(recent) => {
                let is_new = |event: &&LoggedEvent| is_shown(event) && !seen.contains(event);
                let new: Vec<LoggedEvent> = recent.iter().filter(is_new).cloned().collect();
                is_pipe_open = new.is_empty() || print(&lines(&new))?;
                seen = recent;
                last_error.clear();
            }
            // Keep polling, because maestro may be back soon. Print the error only when it changes.
            Err(error) if error.to_string() != last_error => {
                last_error = error.to_string();
                errln!("{last_error}");
            }
            Err(_) => {}
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// Queries maestro for the events of the last `since`, oldest first. Non-empty `names` filter the events.
pub(super) async fn query(maestro: &Finder, since: Duration, names: &[String]) -> anyhow::Result<Vec<LoggedEvent>> {
    let mut events: Vec<LoggedEvent> =
        query_by_names(maestro, &format!("/events?since_s={}", since.as_secs()), names).await?;
    events.sort_by_key(|event| event.at_ms);
    let mut seen = HashSet::new();
    events.retain(|event| seen.insert((event.at_ms, event.text.clone())));
    Ok(events)
}

struct Record {
    all: Vec<LoggedEvent>,
    /// The events about `daemons`, or all events if that is empty.
    selected: Vec<LoggedEvent>,
    daemons: NameSet,
}

/// Returns the recorded events about `names`, and all of them. They come from etcd if no maestro responds.
async fn read_record(maestro: &Finder, names: &[String]) -> anyhow::Result<Record> {
    let error = match query(maestro, Duration::MAX, names).await {
        Ok(all) if names.is_empty() => return Ok(Record { selected: all.clone(), all, daemons: NameSet::default() }),
        Ok(selected) => {
            let daemons = daemons_named(maestro, names).await?;
            return Ok(Record { all: query(maestro, Duration::MAX, &[]).await?, selected, daemons });
        }
        Err(error) if matches!(error.downcast_ref(), Some(QueryError::Refused(_))) => return Err(error),
        Err(error) => error,
    };
    let record = match read_saved_events(maestro, names).await {
        Ok(record) => record,
        Err(unknown) if unknown.is::<UnknownNames>() => return Err(unknown),
        Err(other) => return Err(other.context(format!("{error:#}\ncannot read the events from etcd either"))),
    };
    errln!("{error:#}\nShowing the events that the maestro instances have saved in etcd.");
    Ok(record)
}

/// Returns the daemons that `names` stand for. If one of them is no longer in the cluster, the names count as written.
async fn daemons_named(maestro: &Finder, names: &[String]) -> anyhow::Result<NameSet> {
    match query_by_names::<Node>(maestro, "/nodes?", names).await {
        Ok(nodes) => Ok(nodes.into_iter().map(|node| node.name).collect()),
        Err(error) if matches!(error.downcast_ref(), Some(QueryError::Refused(_))) => {
            let lists = names.iter().filter_map(|list| Hostlist::parse(list).ok());
            Ok(lists.flat_map(|list| list.expand()).map(Name::from).collect())
        }
        Err(error) => Err(error),
    }
}

async fn read_saved_events(maestro: &Finder, names: &[String]) -> anyhow::Result<Record> {
    let store = maestro.store()?;
    let prefix = maestro.prefix.clone();
    let all = read_event_log(&store, prefix.clone()).await?;
    let filter = match names {
        [] => None,
        names => {
            let cluster = read_from_etcd(&store, &cluster_name(&store, prefix).await?).await?;
            Some(EventFilter::of(&cluster, names, &all)?)
        }
    };
    let selected = select(all.clone(), Duration::MAX, filter.as_ref());
    Ok(Record { all, selected, daemons: filter.map_or_default(|filter| filter.names) })
}

/// Formats an event: its message and code, followed by the affected daemons and any lost samples.
pub(super) fn format_event(event: &LoggedEvent, time: &str) -> String {
    let mark = match (event.is_critical, event.is_warning) {
        (true, _) => "!!",
        (false, true) => "!",
        (false, false) => " ",
    };
    let margin = format!("\n{:width$}", "", width = time.chars().count() + 3);
    let mut lines = vec![format!("{time} {mark} {}{}", event.text.replace('\n', &margin), code_suffix(event))];
    // A planned move loses nothing, so its totals in the text are enough.
    for moving in event.moves.iter().filter(|_| event.is_warning) {
        lines.push(format!("  {} -> {}: {}", moving.from, moving.to, list(&moving.producers)));
    }
    if event.moves.is_empty() && event.daemons.len() > 1 && !names_all_daemons(event) {
        lines.push(format!("  {}", list(&event.daemons)));
    }
    if !event.uncollected.is_empty() {
        lines.push(format!("  not collected: {}", list(&event.uncollected)));
    }
    if let Some(Gap { samples, from_ms, until_ms, samplers, .. }) = event.gap.as_deref() {
        let (from, until) = (utc(*from_ms), utc(*until_ms));
        lines.push(format!(
            "  lost: {} {} from {}, between {from} and {until}",
            if event.is_loss_unknown { "at least" } else { "about" },
            pluralize(*samples, "sample"),
            list(samplers)
        ));
    }
    printable_lines(&lines.join(&margin)) + "\n"
}

fn list(names: &NameSet) -> String {
    compact_hostlist(names, Some(LIST_WIDTH))
}

/// Returns whether the hostlists among the words of an event's text cover all its daemons.
fn names_all_daemons(event: &LoggedEvent) -> bool {
    let words = event.text.split(' ').map(|word| word.trim_matches(['(', ')', ',', '.', ':']));
    let lists = words.filter(|word| hostlist::count(word).is_some_and(|count| count <= event.daemons.len() as u64));
    let named: NameSet = lists.flat_map(|list| hostlist::expand(list).unwrap_or_default()).map(Name::from).collect();
    named.is_superset(&event.daemons)
}

/// Returns ` [CODE]` or ` [CODE resolved]`, or nothing for an event without a code.
fn code_suffix(event: &LoggedEvent) -> String {
    if event.code.is_empty() {
        return String::new();
    }
    format!(" [{}{}]", event.code, if event.is_resolved { " resolved" } else { "" })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::Moving;

    #[test]
    fn first_line_ends_with_the_code() {
        let code = Code::lookup("SAMPLER_DOWN").unwrap();
        let down = LoggedEvent { code, ..LoggedEvent::from_text(true, "text".into()) };
        assert_eq!(format_event(&down, "10:00"), "10:00 ! text [SAMPLER_DOWN]\n");
        let up = LoggedEvent { is_warning: false, is_resolved: true, ..down };
        assert_eq!(format_event(&up, "10:00"), "10:00   text [SAMPLER_DOWN resolved]\n");
    }

    #[test]
    fn event_lists_the_affected_daemons() {
        let names = |prefix: &str, numbers: std::ops::RangeInclusive<u32>| {
            numbers.map(|number| Name::from(format!("{prefix}-{number}"))).collect::<NameSet>()
        };
        let lost = LoggedEvent {
            moves: vec![Moving { from: "agg-2".into(), to: "agg-1".into(), producers: names("node", 4..=6) }],
            ..LoggedEvent::from_text(true, "aggregator agg-2 connection lost".into())
        };
        let text = "10:00:00 ! aggregator agg-2 connection lost\n             agg-2 -> agg-1: node-[4-6]\n";
        assert_eq!(format_event(&lost, "10:00:00"), text);
        let many = LoggedEvent {
            daemons: names("node", 1..=5_000),
            ..LoggedEvent::from_text(false, "node-1 answers now".into())
        };
        assert_eq!(format_event(&many, "10:00:00"), "10:00:00   node-1 answers now\n             node-[1-5000]\n");
        let named = LoggedEvent { text: "node-1 is down (also node-[2-5000], 5000 in total)".into(), ..many };
        assert_eq!(format_event(&named, "10:00:00").lines().count(), 1, "the names are not repeated");
        let gap = Gap { samples: 9, from_ms: 5_000, until_ms: 9_000, samplers: names("node", 1..=3), ..Gap::default() };
        let over = LoggedEvent { gap: Some(Box::new(gap)), ..LoggedEvent::from_text(false, "collected again".into()) };
        let text = "10:00:00   collected again\n             lost: about 9 samples from node-[1-3], between \
                    1970-01-01T00:00:05Z and 1970-01-01T00:00:09Z\n";
        assert_eq!(format_event(&over, "10:00:00"), text);
    }
}
