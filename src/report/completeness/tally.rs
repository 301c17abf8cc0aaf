//! Adds up the time of some nodes, for a whole period or for equal parts of it.

use std::ops::Range;

use foldhash::HashMap;
use itertools::Itertools;
use serde::{Deserialize, Serialize};

use super::index::{Index, Span};
use crate::report::Extent;
use crate::util::NameSet;

/// The time of some nodes since the record began, in milliseconds and added up over the nodes. Each moment counts once.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Times {
    pub no_known_gap_ms: u64,
    pub no_data_ms: u64,
    pub partial_ms: u64,
    /// The time in which a drained node lacked any data.
    pub drained_ms: u64,
    pub not_observed_ms: u64,
}

impl Times {
    fn all(self) -> [u64; 5] {
        [self.no_known_gap_ms, self.no_data_ms, self.partial_ms, self.drained_ms, self.not_observed_ms]
    }

    /// Returns the shares in the order of the fields. A gap never rounds to 0%, and the time without one never to 100%.
    pub(super) fn percentages(self) -> [String; 5] {
        let total: u64 = self.all().iter().sum();
        self.all().map(|ms| match 100.0 * ms as f64 / total as f64 {
            _ if total == 0 => "-".to_owned(),
            percent if ms > 0 && percent < 0.01 => "<0.01%".to_owned(),
            percent if ms < total => format!("{:.2}%", percent.min(99.99)),
            percent => format!("{percent:.2}%"),
        })
    }
}

/// The sums of one part of the period.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Sums {
    pub(super) times: Times,
    /// The part of `drained_ms` with partial data.
    pub(super) drained_partial_ms: u64,
    pub(super) before_record_ms: u64,
}

/// Divides a period into parts of equal length.
#[derive(Clone)]
pub(super) struct Parts {
    pub(super) period: Range<u64>,
    pub(super) count: usize,
}

impl Parts {
    fn length(&self) -> u64 {
        self.period.end.saturating_sub(self.period.start)
    }

    pub(super) fn time_of(&self, part: usize) -> Range<u64> {
        let start = |part: usize| self.period.start + self.length() * part as u64 / self.count as u64;
        start(part)..start(part + 1)
    }

    /// Returns the parts that a time overlaps, each with the length of the overlap.
    pub(super) fn overlapping(&self, time: Range<u64>) -> impl Iterator<Item = (usize, u64)> {
        let first = time.start.saturating_sub(self.period.start) * self.count as u64 / self.length().max(1);
        let later = (first as usize..self.count).map(|part| (part, self.time_of(part)));
        later
            .take_while(move |(_, own)| own.start < time.end)
            .map(move |(part, own)| (part, own.end.min(time.end).saturating_sub(own.start.max(time.start))))
            .filter(|(_, ms)| *ms > 0)
    }
}

/// Returns the sums of each part. `spans` are those of `nodes`.
pub(super) fn tally<'s>(
    index: &Index,
    parts: &Parts,
    nodes: &NameSet,
    spans: impl Iterator<Item = &'s Span<'s>>,
) -> Vec<Sums> {
    let mut sums = vec![Sums::default(); parts.count];
    let usual = without_gaps(index);
    let mut listed: HashMap<&Range<u64>, u64> = HashMap::default();
    for time in nodes.iter().filter_map(|node| index.listed.get(node)).flat_map(|times| times.iter()) {
        *listed.entry(time).or_default() += 1;
    }
    for (time, count) in listed {
        for (time, sum_of) in split(time.clone(), &usual) {
            parts.overlapping(time).for_each(|(part, ms)| *sum_of(&mut sums[part]) += ms * count);
        }
    }
    for Span { time, kind } in spans {
        for (time, sum_of) in split(time.clone(), &usual) {
            parts.overlapping(time).for_each(|(part, ms)| *sum_of(&mut sums[part]) -= ms);
        }
        for (part, ms) in parts.overlapping(time.clone()) {
            let Sums { times, drained_partial_ms, .. } = &mut sums[part];
            *match kind.lack.extent {
                _ if kind.drain.is_some() => &mut times.drained_ms,
                Extent::NoData => &mut times.no_data_ms,
                Extent::Partial => &mut times.partial_ms,
                Extent::Unknown => &mut times.not_observed_ms,
            } += ms;
            if kind.drain.is_some() && kind.lack.extent == Extent::Partial {
                *drained_partial_ms += ms;
            }
        }
    }
    sums
}

type SumOf = fn(&mut Sums) -> &mut u64;

/// Divides the period by the sum to which a time belongs if a node has no gap in it. The earliest comes first.
fn without_gaps(index: &Index) -> Vec<(Range<u64>, SumOf)> {
    let begin_ms = index.begin_ms.unwrap_or(0);
    let observed = index.observed.iter().map(|seen| (seen.clone(), (|sums| &mut sums.times.no_known_gap_ms) as SumOf));
    let unobserved = index.observed.gaps(&index.period).flat_map(|hole| {
        let begin_ms = begin_ms.clamp(hole.start, hole.end);
        [
            (hole.start..begin_ms, (|sums| &mut sums.before_record_ms) as SumOf),
            (begin_ms..hole.end, |sums| &mut sums.times.not_observed_ms),
        ]
    });
    observed.merge_by(unobserved, |(one, _), (other, _)| one.start < other.start).collect()
}

/// Returns the pieces of `time` in a result of [`without_gaps`].
fn split(time: Range<u64>, by: &[(Range<u64>, SumOf)]) -> impl Iterator<Item = (Range<u64>, SumOf)> {
    let later = &by[by.partition_point(|(own, _)| own.end <= time.start)..];
    let overlapping = later.iter().take_while(move |(own, _)| own.start < time.end);
    overlapping.map(move |(own, sum_of)| (own.start.max(time.start)..own.end.min(time.end), *sum_of))
}
