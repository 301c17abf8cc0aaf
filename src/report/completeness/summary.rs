//! Computes the report of a period.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

use foldhash::HashMap;
use itertools::Itertools;
use serde::{Deserialize, Serialize};

use super::incidents::{self, Draft, Incident};
use super::index::{Index, Span};
use super::record::Pages;
use super::tally::{Parts, Sums, Times, tally};
use crate::config::model::{Cluster, UnknownNames};
use crate::report::{Code, Extent, Lack};
use crate::util::{Name, NameSet};

const MAX_WORST_NODES: usize = 5;

/// The result of `maestro_ctrl report`. Its JSON is a public interface.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Completeness {
    pub from_ms: u64,
    pub until_ms: u64,
    /// When the record begins, if the period begins earlier.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub record_from_ms: Option<u64>,
    /// The longest time between two looks at the status; `None` if nothing was observed.
    pub resolution_ms: Option<u64>,
    pub hostlists: Vec<Row>,
    /// The greatest comes first.
    pub causes: Vec<Cause>,
    pub worst: Vec<WorstNode>,
    /// The largest losses, drains and unobserved times.
    #[serde(default)]
    pub incidents: Vec<Incident>,
    /// The number of losses of unknown size, in the whole cluster.
    pub uncounted_losses: usize,
}

/// The time of some nodes, added up over these nodes. Each counts only while the configuration had it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Row {
    pub hostlist: String,
    pub nodes: usize,
    pub no_known_gap_ms: u64,
    pub no_data_ms: u64,
    pub partial_ms: u64,
    pub not_observed_ms: u64,
    /// The times since the record began, with the drained time apart. Release 0.11.0 does not send them.
    #[serde(default)]
    pub recorded: Option<Times>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cause {
    pub code: Code,
    pub no_data_ms: u64,
    pub partial_ms: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorstNode {
    pub name: Name,
    /// The time with no data or partial data.
    pub missing_ms: u64,
    /// The cause of most of that time.
    pub code: Code,
}

/// The gaps of the nodes of a report.
pub(super) struct Accounts<'r> {
    index: &'r Index,
    spans: HashMap<&'r Name, Vec<Span<'r>>>,
}

impl<'r> Accounts<'r> {
    pub(super) fn of(index: &'r Index, rows: &'r [(String, NameSet)]) -> Accounts<'r> {
        let nodes = rows.iter().flat_map(|(_, nodes)| nodes).unique();
        Accounts { index, spans: nodes.map(|node| (node, index.spans_of(node))).collect() }
    }

    pub(super) fn tally(&self, nodes: &NameSet, parts: &Parts) -> Vec<Sums> {
        tally(self.index, parts, nodes, nodes.iter().flat_map(|node| &self.spans[node]))
    }

    pub(super) fn total(&self, nodes: &NameSet) -> Sums {
        self.tally(nodes, &Parts { period: self.index.period.clone(), count: 1 })[0]
    }

    /// Returns the incidents of some nodes, or else of all.
    pub(super) fn incidents(&self, nodes: Option<&NameSet>) -> Vec<Draft<'_>> {
        match nodes {
            Some(nodes) => {
                let own = nodes.iter().filter_map(|node| self.spans.get_key_value(node));
                incidents::find(self.index, own.map(|(node, spans)| (*node, &spans[..])))
            }
            None => incidents::find(self.index, self.spans.iter().map(|(node, spans)| (*node, &spans[..]))),
        }
    }
}

impl Completeness {
    /// Like [`Index::report`], for a single use of the pages.
    ///
    /// # Errors
    /// A name is neither in the cluster nor in the record.
    pub fn of(
        pages: &Pages,
        cluster: &Cluster,
        hostlists: &[String],
        period: Range<u64>,
    ) -> Result<Completeness, UnknownNames> {
        Index::of(pages, cluster, period).report(cluster, hostlists)
    }
}

impl Index {
    /// Reports on `hostlists` or, if there are none, on each entry of `samplers`. `cluster` is the current configuration.
    ///
    /// # Errors
    /// A name is neither in the cluster nor in the record.
    pub fn report(&self, cluster: &Cluster, hostlists: &[String]) -> Result<Completeness, UnknownNames> {
        let rows = self.rows(cluster, hostlists)?;
        let accounts = Accounts::of(self, &rows);
        let mut causes: BTreeMap<&Code, Cause> = BTreeMap::new();
        let mut worst = Vec::new();
        for (node, spans) in &accounts.spans {
            let mut own: BTreeMap<&Lack, u64> = BTreeMap::new();
            for Span { time, kind } in spans.iter().filter(|span| span.kind.lack.extent != Extent::Unknown) {
                *own.entry(&kind.lack).or_default() += time.end - time.start;
            }
            for (Lack { extent, code }, ms) in &own {
                let cause = causes.entry(code).or_insert_with(|| Cause { code: code.clone(), ..Cause::default() });
                *if *extent == Extent::NoData { &mut cause.no_data_ms } else { &mut cause.partial_ms } += ms;
            }
            worst.extend(own.iter().max_by_key(|(_, ms)| **ms).map(|(lack, _)| WorstNode {
                name: (*node).clone(),
                missing_ms: own.values().sum(),
                code: lack.code.clone(),
            }));
        }
        let worst =
            worst.into_iter().k_smallest_by_key(MAX_WORST_NODES, |it| (Reverse(it.missing_ms), it.name.clone()));
        Ok(Completeness {
            from_ms: self.period.start,
            until_ms: self.period.end,
            record_from_ms: self.begin_ms,
            resolution_ms: self.resolution_ms,
            hostlists: rows.iter().map(|(hostlist, nodes)| Row::of(hostlist, nodes, accounts.total(nodes))).collect(),
            causes: causes.into_values().sorted_by_key(|cause| Reverse(cause.no_data_ms + cause.partial_ms)).collect(),
            worst: worst.collect(),
            incidents: incidents::largest(&accounts.incidents(None)),
            uncounted_losses: self.uncounted,
        })
    }
}

impl Row {
    fn of(hostlist: &str, nodes: &NameSet, Sums { times, drained_partial_ms, before_record_ms }: Sums) -> Row {
        Row {
            hostlist: hostlist.to_owned(),
            nodes: nodes.len(),
            no_known_gap_ms: times.no_known_gap_ms,
            no_data_ms: times.no_data_ms + times.drained_ms - drained_partial_ms,
            partial_ms: times.partial_ms + drained_partial_ms,
            not_observed_ms: times.not_observed_ms + before_record_ms,
            recorded: Some(times),
        }
    }
}
