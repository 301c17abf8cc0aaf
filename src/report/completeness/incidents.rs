//! Groups the gaps of many nodes into incidents: gaps with one cause, which begin and end at about the same time.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

use foldhash::HashMap;
use itertools::Itertools;
use serde::{Deserialize, Serialize};

use super::index::{Index, Span};
use crate::report::{Code, Extent};
use crate::util::{Name, NameSet, serde_hostlist};

/// Times that differ by less than this, or by less than two looks, count as the same.
const MIN_TOLERANCE_MS: u64 = 60_000;
/// The start of a long incident may be spread over its duration divided by this.
const START_DIVISOR: u64 = 20;
/// The end may be spread over the duration divided by this. Nodes return more slowly than they fail.
const END_DIVISOR: u64 = 4;
/// How many incidents of each kind a report lists.
const MAX_LISTED: usize = 10;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Incident {
    pub kind: IncidentKind,
    pub from_ms: u64,
    pub until_ms: u64,
    /// `None` if no instance was leading.
    pub code: Option<Code>,
    /// The reason of a drain.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
    /// Empty if no instance was leading, which concerns all nodes.
    #[serde(with = "serde_hostlist")]
    pub nodes: NameSet,
    /// The time that it has affected, added up over the nodes.
    pub node_ms: u64,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum IncidentKind {
    #[default]
    NoData,
    Partial,
    Drained,
    NotObserved,
}

/// An [`Incident`] that borrows its texts. A month can have hundreds of thousands, and few of them are shown.
pub(super) struct Draft<'r> {
    cause: Cause<'r>,
    pub(super) time: Range<u64>,
    nodes: Vec<&'r Name>,
    pub(super) node_ms: u64,
}

/// The part of one node in an incident. It can have brief returns, so `ms` can be less than the length of `time`.
struct NodeGap<'r> {
    time: Range<u64>,
    node: &'r Name,
    ms: u64,
}

/// The kind, the code and the reason.
type Cause<'r> = (IncidentKind, Option<&'r Code>, &'r str);

fn cause_of<'r>(Span { kind, .. }: &Span<'r>) -> Cause<'r> {
    let incident = match kind.lack.extent {
        _ if kind.drain.is_some() => IncidentKind::Drained,
        Extent::NoData => IncidentKind::NoData,
        Extent::Partial => IncidentKind::Partial,
        Extent::Unknown => IncidentKind::NotObserved,
    };
    (incident, Some(&kind.lack.code), kind.drain.as_deref().unwrap_or_default())
}

impl Draft<'_> {
    /// Returns a key that sorts the largest incident first.
    pub(super) fn rank(&self) -> impl Ord {
        (Reverse(self.node_ms), self.time.start, self.cause)
    }

    pub(super) fn finish(&self) -> Incident {
        let (kind, code, reason) = self.cause;
        let nodes = self.nodes.iter().copied().cloned().collect();
        let Range { start: from_ms, end: until_ms } = self.time;
        Incident {
            kind,
            from_ms,
            until_ms,
            code: code.cloned(),
            reason: reason.to_owned(),
            nodes,
            node_ms: self.node_ms,
        }
    }

    /// Leaves `other` empty.
    fn absorb(&mut self, other: &mut Self) {
        self.time = self.time.start.min(other.time.start)..self.time.end.max(other.time.end);
        self.nodes.append(&mut other.nodes);
        self.node_ms += std::mem::take(&mut other.node_ms);
    }
}

/// Returns the incidents of some nodes with their spans.
pub(super) fn find<'r>(index: &Index, nodes: impl Iterator<Item = (&'r Name, &'r [Span<'r>])>) -> Vec<Draft<'r>> {
    let tolerance_ms = MIN_TOLERANCE_MS.max(index.resolution_ms.unwrap_or(0).saturating_mul(2));
    let mut gaps: BTreeMap<Cause<'r>, Vec<NodeGap<'r>>> = BTreeMap::new();
    let mut listed: HashMap<&Range<u64>, u64> = HashMap::default();
    for (node, spans) in nodes {
        for time in index.listed.get(node).into_iter().flat_map(|times| times.iter()) {
            *listed.entry(time).or_default() += 1;
        }
        let own = spans.iter().map(|span| (cause_of(span), span.time.clone(), span.time.end - span.time.start));
        // A change of leader or a brief return does not end a gap.
        let joined = own.coalesce(|one, next| {
            if one.0 == next.0 && next.1.start - one.1.end <= tolerance_ms {
                Ok((one.0, one.1.start..next.1.end, one.2 + next.2))
            } else {
                Err((one, next))
            }
        });
        for (cause, time, ms) in joined {
            gaps.entry(cause).or_default().push(NodeGap { time, node, ms });
        }
    }
    let of_cause = |(cause, gaps)| merge_similar(merge_identical(cause, gaps), tolerance_ms);
    let mut incidents = gaps.into_iter().flat_map(of_cause).collect_vec();
    let recorded = index.begin_ms.unwrap_or(index.period.start).min(index.period.end)..index.period.end;
    incidents.extend(index.observed.gaps(&recorded).map(|time| {
        let overlap = |own: &Range<u64>| own.end.min(time.end).saturating_sub(own.start.max(time.start));
        let node_ms = listed.iter().map(|(own, count)| overlap(own) * count).sum();
        Draft { cause: (IncidentKind::NotObserved, None, ""), time, nodes: Vec::new(), node_ms }
    }));
    incidents.retain(|incident| incident.node_ms > 0);
    incidents
}

/// Returns a draft for each distinct time, the earliest first.
fn merge_identical<'r>(cause: Cause<'r>, mut gaps: Vec<NodeGap<'r>>) -> Vec<Draft<'r>> {
    gaps.sort_unstable_by_key(|gap| (gap.time.start, gap.time.end));
    let draft = |same: &[NodeGap<'r>]| Draft {
        cause,
        time: same[0].time.clone(),
        nodes: same.iter().map(|gap| gap.node).collect(),
        node_ms: same.iter().map(|gap| gap.ms).sum(),
    };
    gaps.chunk_by(|one, other| one.time == other.time).map(draft).collect()
}

/// Lets each draft absorb the smaller ones at about its time, which stay behind empty. `drafts` must have the earliest first.
fn merge_similar(mut drafts: Vec<Draft<'_>>, tolerance_ms: u64) -> Vec<Draft<'_>> {
    // The search jumps through these, so they are kept apart from the larger drafts.
    let times = drafts.iter().map(|draft| draft.time.clone()).collect_vec();
    let mut is_free = vec![true; drafts.len()];
    for (_, position) in drafts.iter().map(|draft| Reverse(draft.node_ms)).zip(0..).sorted_unstable() {
        if !std::mem::take(&mut is_free[position]) {
            continue;
        }
        let Range { start: from_ms, end: until_ms } = times[position];
        let [start_ms, end_ms] = [START_DIVISOR, END_DIVISOR].map(|by| tolerance_ms.max((until_ms - from_ms) / by));
        let is_near = |other: &usize| times[*other].start.abs_diff(from_ms) <= start_ms;
        for other in (0..position).rev().take_while(is_near).chain((position..times.len()).take_while(is_near)) {
            if times[other].end.abs_diff(until_ms) <= end_ms
                && std::mem::take(&mut is_free[other])
                && let Ok([draft, similar]) = drafts.get_disjoint_mut([position, other])
            {
                draft.absorb(similar);
            }
        }
    }
    drafts
}

/// Returns the largest losses, drains and unobserved times, in that order.
pub(super) fn largest(drafts: &[Draft<'_>]) -> Vec<Incident> {
    use IncidentKind::{Drained, NoData, NotObserved, Partial};
    let of = |kinds: &[IncidentKind]| {
        let own = drafts.iter().filter(|draft| kinds.contains(&draft.cause.0));
        own.k_smallest_by(MAX_LISTED, |one, other| one.rank().cmp(&other.rank()))
    };
    of(&[NoData, Partial]).chain(of(&[Drained])).chain(of(&[NotObserved])).map(Draft::finish).collect()
}
