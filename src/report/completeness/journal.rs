//! Turns what one maestro instance sees into pages of the record.

use std::collections::BTreeMap;
use std::ops::Range;

use super::record::{Entry, GapKind, HOUR_MS, LIST_SUFFIX, Pages, expired, lines_about, paginate};
use crate::config::model::{Cluster, Relations};
use crate::report::status::{Exempted, Status, lacks};
use crate::report::{Extent, Lack};
use crate::util::{Name, NameSet};

/// A page is rewritten until it is finished, so a large one is finished before its hour ends.
const MAX_OPEN_BYTES: usize = 64 << 10;
/// After this many times their usual distance, the time between two looks counts as not observed.
const MAX_LOOK_DISTANCES: u64 = 3;

/// The samplers that one status lists, and the data that each of them lacks.
#[derive(Debug, Clone, Default)]
pub struct Look {
    pub at_ms: u64,
    /// The usual time between two looks.
    pub every_ms: u64,
    pub samplers: NameSet,
    pub lacks: BTreeMap<Name, Lack>,
}

impl Look {
    /// `cluster` must be the cluster in effect.
    pub fn at(status: &Status, cluster: &Cluster, relations: &Relations, every_ms: u64) -> Look {
        let samplers = cluster.daemons.keys().filter(|name| relations.group_of(name).is_none()).cloned().collect();
        Look { at_ms: status.at_ms, every_ms, samplers, lacks: lacks(cluster, relations, status) }
    }
}

#[derive(Debug, Default)]
pub struct Journal {
    /// Keeps the pages of different processes apart.
    writer: u32,
    pages_begun: u32,
    /// The name of the current page, and its hour since the epoch.
    page: Option<(String, u64)>,
    lines: Vec<String>,
    /// The finished pages that are not stored yet.
    finished: Pages,
    /// From the first look that `lines` lacks to the latest one.
    observed: Option<Range<u64>>,
    look_ms: u64,
    /// The current gaps, each with its start.
    open: BTreeMap<Name, (GapKind, u64)>,
    /// The reason and the start of each sampler's drain, now and at the previous look.
    drains: [BTreeMap<Name, (String, u64)>; 2],
    listed: Option<NameSet>,
    has_news: bool,
}

impl Journal {
    pub fn new(writer: u32) -> Journal {
        Journal { writer, ..Journal::default() }
    }

    /// Takes in the drains of samplers, before each look and before the losses since the previous one.
    pub fn set_drains(&mut self, drained: &[Exempted]) {
        let each = drained.iter().flat_map(|Exempted { daemons, terms }| {
            daemons.iter().map(|name| (name.clone(), (terms.reason.clone(), terms.since_ms.unwrap_or(0))))
        });
        self.drains.swap(0, 1);
        self.drains[0] = each.collect();
    }

    /// Returns the reason and the start of the drain that was in force when a loss ended.
    ///
    /// A drain that ends with a restart is over when the loss of that restart is known, so the previous drains count too.
    pub(super) fn drain_of_loss(&self, node: &Name) -> Option<&(String, u64)> {
        self.drains.iter().find_map(|drains| drains.get(node))
    }

    /// Takes in a look. A gap begins and ends midway between two looks.
    pub fn look(&mut self, Look { at_ms, every_ms, samplers, lacks }: Look) {
        let with_drain = |(node, lack): (Name, Lack)| {
            let drain = self.drains[0].get(&node).filter(|_| lack.extent != Extent::Unknown);
            (node, GapKind { lack, drain: drain.map(|(reason, _)| reason.clone()) })
        };
        let mut lacks: BTreeMap<Name, GapKind> = lacks.into_iter().map(with_drain).collect();
        let follows =
            |observed: &Range<u64>| (observed.end..=observed.end + MAX_LOOK_DISTANCES * every_ms).contains(&at_ms);
        if !self.observed.as_ref().is_some_and(follows) {
            self.end_observation();
        }
        self.turn_page(at_ms);
        let before = self.observed.clone().unwrap_or(at_ms..at_ms);
        let boundary_ms = before.end.midpoint(at_ms);
        (self.observed, self.look_ms) = (Some(before.start..at_ms), every_ms);
        if self.listed.as_ref() != Some(&samplers) {
            let lines = lines_about(&samplers, |nodes| Entry::Listed { at_ms: boundary_ms, nodes });
            let name = self.new_page_name(boundary_ms);
            self.finished.append(&mut paginate(&name, LIST_SUFFIX, &lines));
            (self.listed, self.has_news) = (Some(samplers), true);
        }
        let ended: BTreeMap<_, _> = self.open.extract_if(.., |node, (lack, _)| lacks.get(node) != Some(lack)).collect();
        lacks.retain(|node, _| !self.open.contains_key(node));
        self.has_news |= !ended.is_empty() || !lacks.is_empty();
        self.lines.extend(gap_lines(&ended, boundary_ms));
        self.open.extend(lacks.into_iter().map(|(node, lack)| (node, (lack, boundary_ms))));
    }

    /// Records that another instance leads, or none.
    pub fn look_away(&mut self) {
        self.end_observation();
        self.listed = None;
    }

    pub(super) fn add(&mut self, at_ms: u64, lines: impl IntoIterator<Item = String>) {
        self.turn_page(at_ms);
        self.lines.extend(lines);
        self.has_news = true;
    }

    /// Returns the pages that are not stored, or may have grown since.
    pub fn pages(&self) -> Pages {
        let mut pages = self.finished.clone();
        if let Some((name, _)) = &self.page {
            pages.append(&mut paginate(name, "", self.lines.iter().chain(&self.unfinished_lines())));
        }
        pages
    }

    /// Returns whether more than time has passed since the pages were stored.
    pub fn has_news(&self) -> bool {
        self.has_news
    }

    pub fn is_observing(&self) -> bool {
        self.observed.is_some()
    }

    /// Records that the result of an earlier call of [`Journal::pages`] is stored.
    pub fn mark_stored(&mut self, stored: &Pages) {
        self.finished.retain(|name, text| stored.get(name) != Some(text));
        self.has_news = self.pages().iter().any(|(name, text)| stored.get(name) != Some(text));
    }

    fn end_observation(&mut self) {
        self.has_news |= self.observed.is_some();
        self.lines.append(&mut self.unfinished_lines());
        self.observed = None;
        self.open.clear();
    }

    fn unfinished_lines(&self) -> Vec<String> {
        let Some(Range { start: from_ms, end: until_ms }) = self.observed else { return Vec::new() };
        let mut lines = gap_lines(&self.open, until_ms);
        lines.push(Entry::Observed { from_ms, until_ms, look_ms: self.look_ms }.line());
        lines
    }

    /// Finishes the current page if its hour is over, or if it is large.
    fn turn_page(&mut self, at_ms: u64) {
        let (hour, bytes) = (at_ms / HOUR_MS, self.lines.iter().map(String::len).sum::<usize>());
        if self.page.as_ref().is_some_and(|(_, own)| *own == hour) && bytes < MAX_OPEN_BYTES {
            return;
        }
        self.finished = self.pages();
        // Pages pile up while they cannot be stored.
        for name in expired(&self.finished, at_ms) {
            self.finished.remove(&name);
        }
        self.lines.clear();
        if let Some(observed) = &mut self.observed {
            observed.start = observed.end;
            self.open.values_mut().for_each(|(_, since_ms)| *since_ms = observed.end);
        }
        self.page = Some((self.new_page_name(at_ms), hour));
    }

    fn new_page_name(&mut self, at_ms: u64) -> String {
        self.pages_begun += 1;
        format!("{at_ms:013}-{:08x}-{}", self.writer, self.pages_begun)
    }
}

fn gap_lines(gaps: &BTreeMap<Name, (GapKind, u64)>, until_ms: u64) -> Vec<String> {
    let mut alike: BTreeMap<_, NameSet> = BTreeMap::new();
    for (node, gap) in gaps {
        alike.entry(gap).or_default().insert(node.clone());
    }
    let lines = |((kind, from_ms), nodes): (&(GapKind, u64), NameSet)| {
        lines_about(&nodes, |nodes| Entry::gap(*from_ms, until_ms, kind, nodes))
    };
    alike.into_iter().flat_map(lines).collect()
}
