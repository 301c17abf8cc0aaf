//! Divides the rows of a report into bars, for the web UI.

use std::cmp::Reverse;

use itertools::Itertools;
use serde::{Deserialize, Serialize};

use super::incidents::{self, Incident};
use super::index::Index;
use super::summary::Accounts;
use super::tally::{Parts, Times};
use crate::config::model::{Cluster, UnknownNames};
use crate::util::{NameSet, parallel};

/// An hour, a day, a week and 30 days all divide into this many whole minutes.
const BARS: usize = 60;
/// A file can have an entry of `samplers` for each node.
const MAX_ROWS: usize = 50;
const INCIDENTS_PER_BAR: usize = 3;

/// The response of `/timeline`. Its JSON is a public interface.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timeline {
    pub from_ms: u64,
    pub until_ms: u64,
    /// When the record begins, if the period begins earlier.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub record_from_ms: Option<u64>,
    pub rows: Vec<TimelineRow>,
    /// The number of further rows. They have less missing time.
    pub omitted_rows: usize,
    /// As in the report.
    pub incidents: Vec<Incident>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimelineRow {
    pub hostlist: String,
    pub nodes: usize,
    /// The cells of the report's table.
    pub percentages: Vec<String>,
    pub bars: Vec<Bar>,
    /// Those to which `bars` refer.
    pub incidents: Vec<Incident>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bar {
    pub from_ms: u64,
    pub until_ms: u64,
    pub times: Times,
    /// The positions of its largest incidents in those of the row.
    pub incidents: Vec<usize>,
}

impl Index {
    /// Like [`Index::report`], but says when the gaps were.
    ///
    /// # Errors
    /// A name is neither in the cluster nor in the record.
    pub fn timeline(&self, cluster: &Cluster, hostlists: &[String]) -> Result<Timeline, UnknownNames> {
        let rows = self.rows(cluster, hostlists)?;
        let accounts = Accounts::of(self, &rows);
        let largest = || incidents::largest(&accounts.incidents(None));
        let (incidents, shown) = parallel::join(largest, || self.worst_rows(&accounts, &rows));
        Ok(Timeline {
            from_ms: self.period.start,
            until_ms: self.period.end,
            record_from_ms: self.begin_ms,
            omitted_rows: rows.len() - shown.len(),
            rows: shown,
            incidents,
        })
    }

    fn worst_rows(&self, accounts: &Accounts<'_>, rows: &[(String, NameSet)]) -> Vec<TimelineRow> {
        let totals = rows.iter().map(|(_, nodes)| accounts.total(nodes).times).collect_vec();
        let missing_ms = |row: usize| totals[row].no_data_ms + totals[row].partial_ms;
        let shown = (0..rows.len()).k_smallest_by_key(MAX_ROWS, |row| (Reverse(missing_ms(*row)), *row)).sorted();
        let parts = Parts { period: self.period.clone(), count: BARS };
        shown.map(|row| TimelineRow::of(accounts, &parts, &rows[row], totals[row])).collect()
    }
}

impl TimelineRow {
    fn of(accounts: &Accounts<'_>, parts: &Parts, (hostlist, nodes): &(String, NameSet), total: Times) -> TimelineRow {
        let drafts = accounts.incidents(Some(nodes));
        let mut shares = vec![Vec::new(); parts.count];
        for (position, draft) in drafts.iter().enumerate() {
            let nodes = draft.node_ms as f64 / (draft.time.end - draft.time.start) as f64;
            for (part, ms) in parts.overlapping(draft.time.clone()) {
                shares[part].push((Reverse((nodes * ms as f64) as u64), position));
            }
        }
        let rank = |position: &usize| (drafts[*position].rank(), *position);
        let largest = |own: Vec<(Reverse<u64>, usize)>| {
            let order = |(share, one): &(Reverse<u64>, usize), (its_share, other): &(Reverse<u64>, usize)| {
                share.cmp(its_share).then_with(|| rank(one).cmp(&rank(other)))
            };
            own.into_iter().k_smallest_by(INCIDENTS_PER_BAR, order).map(|(_, position)| position).collect_vec()
        };
        let chosen = shares.into_iter().map(largest).collect_vec();
        let used = chosen.iter().flatten().copied().sorted_by_key(rank).dedup().collect_vec();
        let bars = accounts.tally(nodes, parts).into_iter().zip(&chosen).enumerate().map(|(part, (sums, chosen))| {
            let time = parts.time_of(part);
            let incidents =
                chosen.iter().filter_map(|position| used.iter().position(|each| each == position)).collect();
            Bar { from_ms: time.start, until_ms: time.end, times: sums.times, incidents }
        });
        TimelineRow {
            hostlist: hostlist.clone(),
            nodes: nodes.len(),
            percentages: total.percentages().into(),
            bars: bars.collect(),
            incidents: used.iter().map(|position| drafts[*position].finish()).collect(),
        }
    }
}
