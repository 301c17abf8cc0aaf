//! Renders a report for a terminal.

use std::fmt;

use itertools::Itertools;

use super::record::HOUR_MS;
use super::{Cause, Completeness, Row, WorstNode};
use crate::report::status::text::table;
use crate::report::utc;
use crate::util::words::format_elapsed;
use crate::util::{excerpt, printable};

impl fmt::Display for Completeness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "From {} until {}\n", utc(self.from_ms), utc(self.until_ms))?;
        let rows = self.hostlists.iter().map(Row::cells);
        writeln!(f, "{}\n", titled(&["NODES", "NO KNOWN GAP", "NO DATA", "PARTIAL", "NOT OBSERVED"], rows))?;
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

impl Row {
    /// A gap never rounds to 0%, and the time without one never to 100%.
    fn cells(&self) -> Vec<String> {
        let times = [self.no_known_gap_ms, self.no_data_ms, self.partial_ms, self.not_observed_ms];
        let total: u64 = times.iter().sum();
        let share = |ms: u64| match 100.0 * ms as f64 / total as f64 {
            _ if total == 0 => "-".to_owned(),
            percent if ms > 0 && percent < 0.01 => "<0.01%".to_owned(),
            percent if ms < total => format!("{:.2}%", percent.min(99.99)),
            percent => format!("{percent:.2}%"),
        };
        [excerpt(&self.hostlist)].into_iter().chain(times.map(share)).collect()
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
