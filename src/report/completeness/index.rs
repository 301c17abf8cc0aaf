//! The part of the record that concerns a period, indexed by node.

use std::cell::LazyCell;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::ops::Range;

use foldhash::HashMap;
use itertools::Itertools;
use rangemap::RangeSet;

use super::record::{Entry, GapKind, Pages, begin_ms, entries};
use crate::config::model::{Cluster, Relations, UnknownNames, find_daemons_or};
use crate::report::Lack;
use crate::report::catalog::daemons::SamplerDrained;
use crate::report::catalog::meaning::Affects;
use crate::util::hostlist::Hostlist;
use crate::util::{Name, NameSet};

/// Building this is most of the work of a report, so the requests for one period can share it.
#[derive(Default)]
pub struct Index {
    pub(super) period: Range<u64>,
    /// When the record begins, if that is after the start of the period.
    pub(super) begin_ms: Option<u64>,
    pub(super) observed: RangeSet<u64>,
    pub(super) resolution_ms: Option<u64>,
    pub(super) uncounted: usize,
    /// When each node of any list was listed.
    pub(super) listed: HashMap<Name, RangeSet<u64>>,
    /// The hostlists of all lists, also of those outside the period.
    lists: BTreeSet<String>,
    /// In the order of precedence.
    kinds: Vec<GapKind>,
    /// The times that some nodes have in common, each with the position of its kind in `kinds`.
    gaps: Vec<(usize, Vec<Range<u64>>)>,
    /// The positions of each node's `gaps`.
    gaps_of: HashMap<Name, Vec<usize>>,
}

/// A time in which one node lacked data. The spans of a node do not overlap.
pub(super) struct Span<'r> {
    pub(super) time: Range<u64>,
    pub(super) kind: &'r GapKind,
}

impl Index {
    /// The samplers of `cluster` stand in if the record has no list.
    pub fn of(pages: &Pages, cluster: &Cluster, mut period: Range<u64>) -> Index {
        let mut index = Index { begin_ms: begin_ms(pages).filter(|ms| *ms > period.start), ..Index::default() };
        let mut lists: BTreeMap<u64, Vec<String>> = BTreeMap::new();
        // A lasting gap has an entry in each hour, and its hostlist is expanded only once.
        let mut gaps: HashMap<GapKind, HashMap<String, Vec<Range<u64>>>> = HashMap::default();
        let within = |from_ms: u64, until_ms: u64| {
            Some(from_ms.max(period.start)..until_ms.min(period.end)).filter(|part| !part.is_empty())
        };
        for entry in entries(pages) {
            match entry {
                Entry::Observed { from_ms, until_ms, look_ms } => {
                    let Some(part) = within(from_ms, until_ms) else { continue };
                    index.observed.insert(part);
                    index.resolution_ms = index.resolution_ms.max(Some(look_ms));
                }
                Entry::Gap { from_ms, until_ms, extent, code, drain, nodes } => {
                    let Some(part) = within(from_ms, until_ms) else { continue };
                    let kind = with_one_code_for_drains(GapKind { lack: Lack { extent, code }, drain });
                    gaps.entry(kind).or_default().entry(nodes).or_default().push(part);
                }
                Entry::Listed { at_ms, nodes } => lists.entry(at_ms).or_default().push(nodes),
                Entry::Uncounted { at_ms } => index.uncounted += usize::from(period.contains(&at_ms)),
            }
        }
        // The next look is not due yet, so the period ends with the last one.
        if let Some((last, look_ms)) = index.observed.last().zip(index.resolution_ms)
            && period.end - last.end < look_ms.saturating_mul(2)
        {
            period.end = last.end;
        }
        // A page begins with a look, but has the time since the look before.
        let first_look_ms = index.observed.first().map_or(u64::MAX, |first| first.start);
        index.begin_ms = index.begin_ms.map(|ms| ms.min(first_look_ms)).filter(|ms| *ms > period.start);
        index.period = period;
        index.add_lists(lists, cluster);

        let precedence = |GapKind { lack, drain }: &GapKind| {
            let is_own = lack.code.meaning().affects == Affects::Sampler;
            (lack.extent, drain.is_none(), !is_own, lack.code.clone(), drain.clone())
        };
        for (kind, lists) in gaps.into_iter().sorted_by_cached_key(|(kind, _)| precedence(kind)) {
            for (nodes, times) in lists {
                expand(&nodes)
                    .into_iter()
                    .for_each(|node| index.gaps_of.entry(node).or_default().push(index.gaps.len()));
                index.gaps.push((index.kinds.len(), joined(times)));
            }
            index.kinds.push(kind);
        }
        index
    }

    fn add_lists(&mut self, lists: BTreeMap<u64, Vec<String>>, cluster: &Cluster) {
        let period = &self.period;
        // Each new leader writes the list again.
        let changes = lists.iter().dedup_by(|(_, one), (_, other)| one == other).collect_vec();
        let starts = changes.iter().skip(1).map(|(at_ms, _)| **at_ms);
        for ((from_ms, until_ms), (_, parts)) in
            [0].into_iter().chain(starts).chain([u64::MAX]).tuple_windows().zip(&changes)
        {
            let part = from_ms.max(period.start)..until_ms.min(period.end);
            for node in parts.iter().filter(|_| !part.is_empty()).flat_map(|nodes| expand(nodes)) {
                self.listed.entry(node).or_default().insert(part.clone());
            }
        }
        if lists.is_empty() && !period.is_empty() {
            let relations = Relations::of(cluster);
            let samplers = cluster.daemons.keys().filter(|name| relations.group_of(name).is_none());
            self.listed = samplers.map(|node| (node.clone(), RangeSet::from([period.clone()]))).collect();
        }
        self.lists = lists.into_values().flatten().collect();
    }

    /// Returns the rows of a report with their nodes: `hostlists` or, if there are none, each entry of `samplers`.
    pub(super) fn rows(&self, cluster: &Cluster, hostlists: &[String]) -> Result<Vec<(String, NameSet)>, UnknownNames> {
        if !hostlists.is_empty() {
            return hostlists.iter().map(|list| Ok((list.clone(), self.select(cluster, list)?))).collect();
        }
        let removed: NameSet =
            self.listed.keys().filter(|name| !cluster.daemons.contains_key(*name)).cloned().collect();
        let removed = (!removed.is_empty()).then(|| (removed.folded(), removed));
        Ok(entries_of_samplers(cluster, &Relations::of(cluster)).into_iter().chain(removed).collect())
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

    /// Returns the gaps of a node while it was listed, the earliest first. Each moment counts once.
    pub(super) fn spans_of(&self, node: &Name) -> Vec<Span<'_>> {
        let Some((gaps, listed)) = self.gaps_of.get(node).zip(self.listed.get(node)) else { return Vec::new() };
        let gaps = gaps.iter().map(|position| &self.gaps[*position]);
        let times = gaps.flat_map(|(kind, times)| times.iter().map(|time| (time.clone(), *kind)));
        let mut spans = Vec::new();
        for (time, kind) in by_precedence(times.collect()) {
            let parts = listed.overlapping(&time).map(|other| time.start.max(other.start)..time.end.min(other.end));
            spans.extend(parts.map(|time| Span { time, kind: &self.kinds[kind] }));
        }
        spans
    }
}

/// Joins the times that overlap or touch.
fn joined(mut times: Vec<Range<u64>>) -> Vec<Range<u64>> {
    times.sort_unstable_by_key(|time| time.start);
    let join = |one: Range<u64>, next: Range<u64>| {
        if next.start <= one.end { Ok(one.start..one.end.max(next.end)) } else { Err((one, next)) }
    };
    times.into_iter().coalesce(join).collect()
}

/// Gives each moment to the lowest kind that has it. The earliest time comes first.
fn by_precedence(mut gaps: Vec<(Range<u64>, usize)>) -> Vec<(Range<u64>, usize)> {
    gaps.sort_unstable_by_key(|(time, _)| Reverse(time.start));
    let (mut result, mut begun, mut now) = (Vec::with_capacity(gaps.len()), BinaryHeap::new(), 0);
    loop {
        while let Some((time, kind)) = gaps.pop_if(|(time, _)| time.start <= now) {
            begun.push(Reverse((kind, time.end)));
        }
        let next_start = gaps.last().map(|(time, _)| time.start);
        match (begun.peek().copied(), next_start) {
            (Some(Reverse((_, end))), _) if end <= now => _ = begun.pop(),
            (Some(Reverse((kind, end))), _) => {
                let until = end.min(next_start.unwrap_or(end));
                result.push((now..until, kind));
                now = until;
            }
            (None, Some(start)) => now = start,
            (None, None) => return result,
        }
    }
}

/// Release 0.11.0 records a drain only by its code, and without the reason.
fn with_one_code_for_drains(mut kind: GapKind) -> GapKind {
    if kind.drain.is_some() || kind.lack.code == SamplerDrained::CODE {
        kind.lack.code = SamplerDrained::CODE;
        kind.drain.get_or_insert_default();
    }
    kind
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

fn expand(nodes: &str) -> Vec<Name> {
    Hostlist::parse(nodes).map_or_default(|list| list.expand_as())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn each_moment_goes_once_to_the_lowest_kind(gaps in prop::collection::vec((0..20u64, 1..9u64, 0..3usize), 0..8)) {
            let gaps = gaps.into_iter().map(|(start, length, kind)| (start..start + length, kind)).collect_vec();
            let lowest = |at| gaps.iter().filter(|(time, _)| time.contains(&at)).map(|(_, kind)| (at, *kind)).min();
            let found = by_precedence(gaps.clone()).into_iter().flat_map(|(time, kind)| time.map(move |at| (at, kind)));
            prop_assert_eq!(found.collect_vec(), (0..30).filter_map(lowest).collect_vec());
        }
    }
}
