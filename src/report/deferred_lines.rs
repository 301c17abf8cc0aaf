//! Lines of the log that wait, because each stands for many events.

use std::time::Duration;

use super::ClusterEvent;
use super::recent::{EntryRef, with_other_daemons};
use crate::util::NameSet;
use crate::util::words::pluralize;

/// How long the line for further daemons waits.
const SUMMARY_DELAY: Duration = Duration::from_secs(10);
/// An event that keeps repeating for the same daemons gets one line in this period.
pub(super) const FOLDING_PERIOD: Duration = Duration::from_mins(5);

#[derive(Debug, Clone, Copy)]
pub(super) enum Summary {
    /// Further daemons of one recorded event.
    Daemons(EntryRef),
    Repetitions,
}

impl Summary {
    pub(super) fn delay(self) -> Duration {
        match self {
            Summary::Daemons(_) => SUMMARY_DELAY,
            Summary::Repetitions => FOLDING_PERIOD,
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct DeferredLines {
    lines: Vec<Line>,
    last_id: u64,
}

#[derive(Debug)]
struct Line {
    id: u64,
    summary: Summary,
    first: ClusterEvent,
    daemons: NameSet,
    count: usize,
}

impl DeferredLines {
    /// Adds an event to its line. Returns the ID of that line if it is new.
    pub(super) fn add(&mut self, summary: Summary, event: ClusterEvent) -> Option<u64> {
        let covers = |line: &&mut Line| match (line.summary, summary) {
            (Summary::Daemons(one), Summary::Daemons(other)) => one.serial == other.serial,
            (Summary::Repetitions, Summary::Repetitions) => {
                line.first.code == event.code && line.daemons == event.daemons
            }
            _ => false,
        };
        if let Some(line) = self.lines.iter_mut().find(covers) {
            line.daemons.extend(event.daemons.iter().cloned());
            line.count += 1;
            return None;
        }
        self.last_id += 1;
        self.lines.push(Line { id: self.last_id, summary, daemons: event.daemons.clone(), first: event, count: 1 });
        Some(self.last_id)
    }

    pub(super) fn take(&mut self, id: u64) -> Option<ClusterEvent> {
        self.lines.extract_if(.., |line| line.id == id).next().map(Line::into_event)
    }

    /// Removes the lines that would mislead after `event`: a failure after its recovery, or the reverse. If the event
    /// `is_deferred` itself, only the lines of its daemons must go first, which keeps a rolling restart short.
    pub(super) fn take_outdated_by(&mut self, event: &ClusterEvent, is_deferred: bool) -> Vec<ClusterEvent> {
        let is_outdated = |line: &mut Line| {
            let is_overtaken = !is_deferred && matches!(line.summary, Summary::Daemons(_));
            line.first.code == event.code
                && line.first.is_resolved != event.is_resolved
                && (is_overtaken || !line.daemons.is_disjoint(&event.daemons))
        };
        self.lines.extract_if(.., is_outdated).map(Line::into_event).collect()
    }
}

impl Line {
    fn into_event(self) -> ClusterEvent {
        let Line { summary, first, daemons, count, .. } = self;
        let what = match summary {
            Summary::Daemons(_) => with_other_daemons(first.line(), first.daemons.first(), &daemons),
            Summary::Repetitions => {
                let (count, minutes) = (pluralize(count, "more event"), FOLDING_PERIOD.as_secs() / 60);
                format!("{count} like this in the last {minutes} min: {}", first.what)
            }
        };
        ClusterEvent { what, advice: String::new(), quoted: Vec::new(), daemons, ..first }
    }
}
