//! Renders a report for a terminal.

use std::fmt;

use itertools::Itertools;

use super::record::HOUR_MS;
use super::{Cause, Completeness, Incident, IncidentKind, Row, Times, WorstNode};
use crate::report::status::text::table;
use crate::report::utc;
use crate::util::words::{format_elapsed, truncated_hostlist};
use crate::util::{excerpt, printable};

const NODES_WIDTH: usize = 40;

impl fmt::Display for Completeness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "From {} until {}", utc(self.from_ms), utc(self.until_ms))?;
        if let Some(ms) = self.record_from_ms {
            writeln!(f, "The record begins at {}, and the percentages count from there.", utc(ms))?;
        }
        let rows = self.hostlists.iter().map(Row::cells);
        writeln!(
            f,
            "\n{}\n",
            titled(&["NODES", "NO KNOWN GAP", "NO DATA", "PARTIAL", "DRAINED", "NOT OBSERVED"], rows)
        )?;
        self.write_incidents(f, ["LARGEST INCIDENTS", "CAUSE"], &[IncidentKind::NoData, IncidentKind::Partial])?;
        self.write_incidents(f, ["LARGEST DRAINS", "REASON"], &[IncidentKind::Drained])?;
        self.write_incidents(f, ["NOT OBSERVED", "CAUSE"], &[IncidentKind::NotObserved])?;
        if !self.causes.is_empty() {
            let cells = |cause: &Cause| {
                vec![printable(cause.code.as_str()).into_owned(), hours(cause.no_data_ms), hours(cause.partial_ms)]
            };
            writeln!(f, "{}\n", titled(&["NODE-HOURS BY CAUSE", "NO DATA", "PARTIAL"], self.causes.iter().map(cells)))?;
            let describe = |WorstNode { name, missing_ms, code }: &WorstNode| {
                format!("{name} ({}, {code})", format_elapsed(*missing_ms))
            };
            writeln!(f, "Worst nodes: {}", printable(&self.worst.iter().map(describe).join(", ")))?;
        }
        match self.resolution_ms {
            Some(ms) => write!(f, "Resolution: {} s. Shorter gaps can be missed.", ms.div_ceil(1_000))?,
            None => write!(f, "maestro has no record of this period.")?,
        }
        if self.uncounted_losses > 0 {
            write!(f, " Losses of unknown size in the cluster: {}.", self.uncounted_losses)?;
        }
        writeln!(f, " Stored rows are not verified.")
    }
}

impl Completeness {
    /// Writes the table of some kinds of incidents, unless there are none.
    fn write_incidents(
        &self,
        f: &mut fmt::Formatter<'_>,
        [title, cause]: [&str; 2],
        kinds: &[IncidentKind],
    ) -> fmt::Result {
        let rows = self.incidents.iter().filter(|incident| kinds.contains(&incident.kind)).map(Incident::cells);
        let titles = [title, "DURATION", "NODE-HOURS", "NODES", cause].map(str::to_owned).into();
        let rows = [titles].into_iter().chain(rows).collect_vec();
        if rows.len() > 1 { writeln!(f, "{}\n", table(&rows, &[1, 2])) } else { Ok(()) }
    }
}

impl Incident {
    fn cells(&self) -> Vec<String> {
        let cause = match (self.kind, &self.code) {
            (IncidentKind::Drained, _) if self.reason.is_empty() => "-".to_owned(),
            (IncidentKind::Drained, _) => self.reason.clone(),
            (IncidentKind::Partial, Some(code)) => format!("{code} (partial data)"),
            (_, Some(code)) => code.to_string(),
            (_, None) => "no maestro was leading, or its record is lost".to_owned(),
        };
        let nodes =
            if self.nodes.is_empty() { "all".to_owned() } else { truncated_hostlist(&self.nodes, Some(NODES_WIDTH)) };
        let duration = format_elapsed(self.until_ms.saturating_sub(self.from_ms));
        vec![
            utc(self.from_ms),
            duration,
            hours(self.node_ms),
            printable(&nodes).into_owned(),
            printable(&cause).into_owned(),
        ]
    }
}

impl Row {
    fn cells(&self) -> Vec<String> {
        let Row { no_known_gap_ms, no_data_ms, partial_ms, not_observed_ms, .. } = *self;
        let times =
            self.recorded.unwrap_or(Times { no_known_gap_ms, no_data_ms, partial_ms, drained_ms: 0, not_observed_ms });
        [excerpt(&self.hostlist)].into_iter().chain(times.percentages()).collect()
    }
}

fn hours(ms: u64) -> String {
    match ms as f64 / HOUR_MS as f64 {
        _ if ms == 0 => "-".to_owned(),
        hours if hours < 0.01 => "<0.01".to_owned(),
        hours => format!("{hours:.2}"),
    }
}

fn titled(titles: &[&str], rows: impl Iterator<Item = Vec<String>>) -> String {
    let rows: Vec<_> = [titles.iter().map(ToString::to_string).collect()].into_iter().chain(rows).collect();
    table(&rows, &Vec::from_iter(1..titles.len()))
}
