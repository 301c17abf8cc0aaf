//! Adds up the record of gaps for some nodes and a period.

use std::cell::LazyCell;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Range;

use itertools::Itertools;
use rangemap::RangeSet;
use serde::{Deserialize, Serialize};

use super::record::{Entry, Pages, entries};
use crate::config::model::{Cluster, Relations, UnknownNames, find_daemons_or};
use crate::report::Code;
use crate::report::catalog::meaning::Affects;
use crate::report::{Extent, Lack};
use crate::util::hostlist::Hostlist;
use crate::util::{Name, NameSet};

const MAX_WORST_NODES: usize = 5;

/// The result of `maestro_ctrl report`. Its JSON is a public interface.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Completeness {
    pub from_ms: u64,
    pub until_ms: u64,
    /// The longest time between two looks at the status; `None` if nothing was observed.
    pub resolution_ms: Option<u64>,
    pub hostlists: Vec<Row>,
    /// The greatest comes first.
    pub causes: Vec<Cause>,
    pub worst: Vec<WorstNode>,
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

impl Completeness {
    /// Reports on `hostlists` or, if there are none, on each entry of `samplers`. `cluster` is the current configuration.
    ///
    /// # Errors
    /// A name is neither in the cluster nor in the record.
    pub fn of(
        pages: &Pages,
        cluster: &Cluster,
        hostlists: &[String],
        period: Range<u64>,
    ) -> Result<Completeness, UnknownNames> {
        let relations = Relations::of(cluster);
        let samplers = cluster.daemons.keys().filter(|name| relations.group_of(name).is_none());
        let record = Record::read(pages, period, samplers);
        let selections: Vec<(String, NameSet)> = if hostlists.is_empty() {
            let removed: NameSet =
                record.listed.keys().filter(|name| !cluster.daemons.contains_key(*name)).cloned().collect();
            let removed = (!removed.is_empty()).then(|| (removed.folded(), removed));
            entries_of_samplers(cluster, &relations).into_iter().chain(removed).collect()
        } else {
            hostlists.iter().map(|list| Ok((list.clone(), record.select(cluster, list)?))).try_collect()?
        };
        let nodes = selections.iter().flat_map(|(_, nodes)| nodes).unique();
        let accounts: HashMap<&Name, Account<'_>> = nodes.map(|node| (node, record.account_of(node))).collect();
        let mut causes: BTreeMap<&Code, Cause> = BTreeMap::new();
        for (Lack { extent, code }, ms) in accounts.values().flat_map(Account::losses) {
            let cause = causes.entry(code).or_insert_with(|| Cause { code: code.clone(), ..Cause::default() });
            *if *extent == Extent::NoData { &mut cause.no_data_ms } else { &mut cause.partial_ms } += ms;
        }
        let worst = accounts.iter().filter_map(|(node, account)| {
            let (cause, _) = account.losses().max_by_key(|(_, ms)| *ms)?;
            let missing_ms = account.losses().map(|(_, ms)| ms).sum();
            Some(WorstNode { name: (*node).clone(), missing_ms, code: cause.code.clone() })
        });
        let row = |(hostlist, nodes): &(String, NameSet)| {
            let mut row = Row { hostlist: hostlist.clone(), nodes: nodes.len(), ..Row::default() };
            nodes.iter().for_each(|node| accounts[node].add_to(&mut row));
            row
        };
        Ok(Completeness {
            from_ms: record.period.start,
            until_ms: record.period.end,
            resolution_ms: record.resolution_ms,
            hostlists: selections.iter().map(row).collect(),
            causes: causes.into_values().sorted_by_key(|cause| Reverse(cause.no_data_ms + cause.partial_ms)).collect(),
            worst: worst
                .k_smallest_by_key(MAX_WORST_NODES, |node| (Reverse(node.missing_ms), node.name.clone()))
                .collect(),
            uncounted_losses: record.uncounted,
        })
    }
}

/// A sampler that is in no entry of `samplers` counts with its entry of `daemons`.
fn entries_of_samplers(cluster: &Cluster, relations: &Relations) -> Vec<(String, NameSet)> {
    let mut rows: BTreeMap<&Name, NameSet> = BTreeMap::new();
    let mut others: BTreeMap<&Name, NameSet> = BTreeMap::new();
    for (name, daemon) in cluster.daemons.iter().filter(|(name, _)| relations.group_of(name).is_none()) {
        let entries = relations.sampler_groups_of(name);
        if entries.is_empty() {
            others.entry(&daemon.group).or_default().insert(name.clone());
        }
        for entry in entries {
            rows.entry(entry).or_default().insert(name.clone());
        }
    }
    let others = others.into_values().map(|nodes| (nodes.folded(), nodes));
    rows.into_iter().map(|(entry, nodes)| (entry.to_string(), nodes)).chain(others).collect()
}

/// The part of the record that concerns a period, indexed by node.
#[derive(Default)]
struct Record {
    period: Range<u64>,
    observed: RangeSet<u64>,
    resolution_ms: Option<u64>,
    uncounted: usize,
    /// When each node of any list was listed.
    listed: HashMap<Name, RangeSet<u64>>,
    /// The hostlists of all lists, also of those outside the period.
    lists: BTreeSet<String>,
    /// Each cause with its times, in the order of precedence.
    gaps: Vec<(Lack, RangeSet<u64>)>,
    /// The indexes of each node's `gaps`, ascending.
    gaps_of: HashMap<Name, Vec<usize>>,
}

impl Record {
    /// `samplers` stands in if the record has no list.
    fn read<'n>(pages: &Pages, mut period: Range<u64>, samplers: impl Iterator<Item = &'n Name>) -> Record {
        let mut record = Record::default();
        let mut lists: BTreeMap<u64, Vec<String>> = BTreeMap::new();
        // A lasting gap has an entry in each hour, and its hostlist is expanded only once.
        let mut gaps: HashMap<(Lack, String), RangeSet<u64>> = HashMap::new();
        let within = |from_ms: u64, until_ms: u64| {
            Some(from_ms.max(period.start)..until_ms.min(period.end)).filter(|part| !part.is_empty())
        };
        for entry in entries(pages) {
            match entry {
                Entry::Observed { from_ms, until_ms, look_ms } => {
                    let Some(part) = within(from_ms, until_ms) else { continue };
                    record.observed.insert(part);
                    record.resolution_ms = record.resolution_ms.max(Some(look_ms));
                }
                Entry::Gap { from_ms, until_ms, lack, nodes } => {
                    let Some(part) = within(from_ms, until_ms) else { continue };
                    gaps.entry((lack, nodes)).or_default().insert(part);
                }
                Entry::Listed { at_ms, nodes } => lists.entry(at_ms).or_default().push(nodes),
                Entry::Uncounted { at_ms } => record.uncounted += usize::from(period.contains(&at_ms)),
            }
        }
        // The next look is not due yet, so the period ends with the last one.
        if let Some((last, look_ms)) = record.observed.last().zip(record.resolution_ms)
            && period.end - last.end < look_ms.saturating_mul(2)
        {
            period.end = last.end;
        }
        let starts = lists.keys().skip(1).copied();
        for ((from_ms, until_ms), parts) in
            [0].into_iter().chain(starts).chain([u64::MAX]).tuple_windows().zip(lists.values())
        {
            let part = from_ms.max(period.start)..until_ms.min(period.end);
            for node in parts.iter().filter(|_| !part.is_empty()).flat_map(|nodes| expand(nodes)) {
                record.listed.entry(node).or_default().insert(part.clone());
            }
        }
        if lists.is_empty() && !period.is_empty() {
            record.listed = samplers.map(|node| (node.clone(), RangeSet::from([period.clone()]))).collect();
        }
        let is_own = |code: &Code| code.meaning().affects == Affects::Sampler;
        for ((lack, nodes), times) in gaps
            .into_iter()
            .sorted_by_cached_key(|((lack, _), _)| (lack.extent, !is_own(&lack.code), lack.code.clone()))
        {
            expand(&nodes).into_iter().for_each(|node| record.gaps_of.entry(node).or_default().push(record.gaps.len()));
            record.gaps.push((lack, times));
        }
        Record { period, lists: lists.into_values().flatten().collect(), ..record }
    }

    /// Returns the samplers that a hostlist names, including those that have left the configuration during the period.
    fn select(&self, cluster: &Cluster, hostlist: &str) -> Result<NameSet, UnknownNames> {
        let mut retired = Vec::new();
        let ever_listed = LazyCell::new(|| BTreeSet::from_iter(self.lists.iter().flat_map(|nodes| expand(nodes))));
        let is_listed = |name: &str| self.listed.contains_key(&Name::from(name));
        let daemons = find_daemons_or(cluster, &[hostlist], is_listed, |name| {
            let known = self.listed.get_key_value(&Name::from(name)).map(|(name, _)| name.clone());
            retired.extend(known.clone());
            known.is_some() || ever_listed.contains(&Name::from(name))
        })?;
        let current =
            daemons.into_iter().map(|daemon| daemon.name.clone()).filter(|name| self.listed.contains_key(name));
        Ok(current.chain(retired).collect())
    }

    fn account_of(&self, node: &Name) -> Account<'_> {
        let mut left = self.listed.get(node).cloned().unwrap_or_default();
        let mut account = Account::default();
        for (lack, times) in self.gaps_of.get(node).into_iter().flatten().map(|index| &self.gaps[*index]) {
            let ms = overlap_ms(times, &left);
            times.iter().for_each(|time| left.remove(time.clone()));
            match account.lacks.last_mut() {
                Some((last, sum)) if *last == lack => *sum += ms,
                _ => account.lacks.push((lack, ms)),
            }
        }
        account.good_ms = overlap_ms(&left, &self.observed);
        account.unobserved_ms = left.iter().map(|time| time.end - time.start).sum::<u64>() - account.good_ms;
        account
    }
}

fn expand(nodes: &str) -> Vec<Name> {
    Hostlist::parse(nodes).map_or_default(|list| list.expand_as())
}

fn overlap_ms(few: &RangeSet<u64>, many: &RangeSet<u64>) -> u64 {
    let of = |one: &Range<u64>| {
        many.overlapping(one).map(|other| one.end.min(other.end) - one.start.max(other.start)).sum::<u64>()
    };
    few.iter().map(of).sum()
}

/// The time of one node. Each moment counts once.
#[derive(Default)]
struct Account<'r> {
    good_ms: u64,
    unobserved_ms: u64,
    lacks: Vec<(&'r Lack, u64)>,
}

impl<'r> Account<'r> {
    fn losses(&self) -> impl Iterator<Item = (&'r Lack, u64)> {
        self.lacks.iter().copied().filter(|(lack, ms)| lack.extent != Extent::Unknown && *ms > 0)
    }

    fn add_to(&self, row: &mut Row) {
        row.no_known_gap_ms += self.good_ms;
        row.not_observed_ms += self.unobserved_ms;
        for (lack, ms) in &self.lacks {
            *match lack.extent {
                Extent::NoData => &mut row.no_data_ms,
                Extent::Partial => &mut row.partial_ms,
                Extent::Unknown => &mut row.not_observed_ms,
            } += ms;
        }
    }
}
