//! A bounded buffer of recent events. Similar events are merged: those with the same [`SimilarityKey`]. A full buffer
//! gives up events of its commonest code, so that a flapping daemon does not displace rare ones.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use super::{Code, LoggedEvent};
use crate::util::words::{NAMES_WIDTH, compact_hostlist};
use crate::util::{Name, NameSet};

/// The maximum number of events.
const CAPACITY: usize = 1000;
/// Similar events on different daemons are merged if they occur within this time.
pub(super) const MERGE_WINDOW_MS: u64 = 10_000;

/// The recent events, oldest first.
#[derive(Debug, Default)]
pub(super) struct RecentEvents {
    entries: VecDeque<Entry>,
    /// The events that other maestro instances have recorded, each with its instance.
    peer_events: Vec<(Name, MergedEvent)>,
    /// The serial number of the next entry.
    next: u64,
}

/// An event, merged with the similar events on other daemons. Cheap to clone.
#[derive(Debug, Clone)]
pub(super) struct MergedEvent {
    /// The first event, with the daemons of all merged events.
    pub(super) event: Arc<LoggedEvent>,
    /// The daemon that the text of the event names.
    first: Option<Name>,
    /// The number of daemons that were merged into the first event.
    joined: usize,
}

/// What events must have in common to be merged.
#[derive(Debug, PartialEq, Eq)]
struct SimilarityKey {
    code: Code,
    is_warning: bool,
    group: Option<Name>,
    object: String,
    /// The text without the daemon's name and without words that contain digits, such as addresses and counts. A merged
    /// event keeps only one text, so events with different reasons must stay separate.
    text: String,
}

#[derive(Debug)]
struct Entry {
    merged: MergedEvent,
    kind: SimilarityKey,
    /// Identifies the entry for the lifetime of the process.
    serial: u64,
    /// The number in the entry's etcd key. Reused after the entry is evicted.
    number: u16,
    is_written: bool,
}

/// Identifies the entry in which an event was recorded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct EntryRef {
    pub(super) serial: u64,
    /// The number of daemons that have been merged into the entry's first event.
    pub(super) joined: usize,
}

impl RecentEvents {
    /// Records an event, or merges it into a recent similar event on another daemon.
    pub(super) fn record(&mut self, event: LoggedEvent) -> EntryRef {
        let kind = similarity_key(&event);
        // The clock may have been set back since the entry was made.
        let is_recent = |entry: &&mut Entry| event.at_ms.abs_diff(entry.at_ms()) < MERGE_WINDOW_MS;
        let mut just_now = self.entries.iter_mut().rev().take_while(is_recent);
        if event.daemons.len() == 1
            && event.moves.is_empty()
            && event.uncollected.is_empty()
            && !event.reports_loss()
            && let Some(daemon) = event.daemons.first()
            // An event must stay after the previous one of its daemon, or a recovery could precede its failure.
            && let Some(similar) = just_now.find(|entry| entry.kind == kind || entry.is_about(&event.code, daemon))
            && !similar.is_about(&event.code, daemon)
        {
            Arc::make_mut(&mut similar.merged.event).daemons.insert(daemon.clone());
            similar.merged.joined += 1;
            similar.is_written = false;
            return similar.to_ref();
        }
        let entry = self.entry(event, 0, false);
        let recorded = entry.to_ref();
        self.push(entry);
        recorded
    }

    fn entry(&mut self, event: LoggedEvent, number: u16, is_written: bool) -> Entry {
        self.next += 1;
        Entry { kind: similarity_key(&event), merged: MergedEvent::from(event), serial: self.next, number, is_written }
    }

    /// Adds an entry as the newest, under a free etcd key number.
    fn push(&mut self, mut entry: Entry) {
        if self.entries.len() >= CAPACITY {
            Arc::make_mut(&mut entry.merged.event).deleted_until_ms = self.make_room();
        }
        let used: BTreeSet<u16> = self.entries.iter().map(|entry| entry.number).collect();
        let number = (0..).find(|number| !used.contains(number)).unwrap_or_default();
        self.entries.push_back(Entry { number, ..entry });
    }

    /// Deletes the oldest event of the commonest code. Returns the time of the newest event that was ever deleted.
    fn make_room(&mut self) -> Option<u64> {
        let mut counts: BTreeMap<&Code, usize> = BTreeMap::new();
        self.entries.iter().for_each(|entry| *counts.entry(&entry.kind.code).or_default() += 1);
        let (commonest, _) = counts.into_iter().max_by_key(|(_, count)| *count)?;
        let oldest = self.entries.iter().position(|entry| entry.kind.code == *commonest)?;
        let earlier = self.own().filter_map(|event| event.deleted_until_ms).max();
        self.entries.remove(oldest).map(|entry| entry.at_ms()).max(earlier)
    }

    /// Counts how often the newest event has occurred in a row for its daemons, within `period_ms`.
    pub(super) fn repetitions(&self, recorded: EntryRef, period_ms: u64) -> usize {
        let Some(newest) = self.entries.back().filter(|entry| entry.serial == recorded.serial) else { return 0 };
        let recent = self.entries.iter().rev().take_while(|entry| newest.at_ms().abs_diff(entry.at_ms()) < period_ms);
        let same_daemons = recent.filter(|entry| entry.merged.event.daemons == newest.merged.event.daemons);
        same_daemons.take_while(|entry| entry.kind == newest.kind).count()
    }

    pub(super) fn all(&self) -> Vec<MergedEvent> {
        let of_peers = self.peer_events.iter().map(|(_, merged)| merged);
        let mut all: Vec<MergedEvent> =
            self.entries.iter().map(|entry| &entry.merged).chain(of_peers).cloned().collect();
        all.sort_by_key(|merged| merged.event.at_ms);
        all
    }

    /// Returns the events that this maestro instance has recorded.
    pub(super) fn own(&self) -> impl Iterator<Item = &Arc<LoggedEvent>> {
        self.entries.iter().map(|entry| &entry.merged.event)
    }

    pub(super) fn take_unwritten(&mut self) -> Vec<(u16, MergedEvent)> {
        let unwritten = self.entries.iter_mut().filter(|entry| !entry.is_written);
        let taken = unwritten.map(|entry| {
            entry.is_written = true;
            (entry.number, entry.merged.clone())
        });
        taken.collect()
    }

    pub(super) fn mark_unwritten(&mut self, numbers: &BTreeSet<u16>) {
        for entry in self.entries.iter_mut().filter(|entry| numbers.contains(&entry.number)) {
            entry.is_written = false;
        }
    }

    pub(super) fn set_peer_events(&mut self, others: Vec<(Name, LoggedEvent)>) {
        self.peer_events = others.into_iter().map(|(instance, event)| (instance, event.into())).collect();
    }

    /// Returns the events that other maestro instances have recorded, each with its instance.
    pub(super) fn of_peers(&self) -> impl Iterator<Item = (&Name, &Arc<LoggedEvent>)> {
        self.peer_events.iter().map(|(instance, merged)| (instance, &merged.event))
    }

    pub(super) fn load(&mut self, written: BTreeMap<u16, LoggedEvent>) {
        let mut own = std::mem::take(&mut self.entries);
        for (number, event) in written {
            // Prefer the entry in memory to its stored copy, because more daemons may be merged into it.
            let same = own.iter().position(|entry| (entry.number, entry.at_ms()) == (number, event.at_ms));
            let entry = same.and_then(|place| own.remove(place));
            let entry = entry.unwrap_or_else(|| self.entry(event, number, true));
            self.entries.push_back(entry);
        }
        self.entries.make_contiguous().sort_by_key(Entry::at_ms);
        own.into_iter().filter(|entry| !entry.is_written).for_each(|entry| self.push(entry));
    }
}

impl Entry {
    fn to_ref(&self) -> EntryRef {
        EntryRef { serial: self.serial, joined: self.merged.joined }
    }

    fn is_about(&self, code: &Code, daemon: &Name) -> bool {
        self.kind.code == *code && self.merged.event.daemons.contains(daemon)
    }

    fn at_ms(&self) -> u64 {
        self.merged.event.at_ms
    }
}

impl From<LoggedEvent> for MergedEvent {
    fn from(event: LoggedEvent) -> MergedEvent {
        MergedEvent { first: event.daemons.first().cloned(), event: Arc::new(event), joined: 0 }
    }
}

impl MergedEvent {
    /// Returns the event with a text that covers all its daemons.
    pub(super) fn to_event(&self) -> LoggedEvent {
        let mut event = LoggedEvent::clone(&self.event);
        if self.joined > 0 {
            event.text = with_other_daemons(event.text, self.first.as_ref(), &event.daemons);
        }
        event
    }
}

/// Adds the other `daemons` to a text that names only the `first`.
pub(super) fn with_other_daemons(mut text: String, first: Option<&Name>, daemons: &NameSet) -> String {
    let others: NameSet = daemons.iter().filter(|name| first != Some(name)).cloned().collect();
    if !others.is_empty() {
        // The other daemons belong to the first sentence, which states the problem.
        let end = text.find(". ").unwrap_or(text.len());
        let list = compact_hostlist(&others, Some(NAMES_WIDTH));
        text.insert_str(end, &format!(" (also {list}, {} in total)", daemons.len()));
    }
    text
}

fn similarity_key(event: &LoggedEvent) -> SimilarityKey {
    let text = match event.daemons.first() {
        Some(daemon) => event.text.replace(daemon.as_str(), ""),
        None => event.text.clone(),
    };
    let words = text.split_whitespace().filter(|word| !word.contains(|character: char| character.is_ascii_digit()));
    SimilarityKey {
        code: event.code.clone(),
        is_warning: event.is_warning,
        group: event.group.clone(),
        object: event.object.clone(),
        text: words.collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::complete_since_ms;

    fn down(sampler: usize, at_ms: u64) -> LoggedEvent {
        let text = format!("node-{sampler} cannot be reached: cannot connect to [fd00::a{sampler}]:411: refused");
        let daemons = NameSet::from_iter([Name::from(format!("node-{sampler}"))]);
        LoggedEvent { at_ms, daemons, code: Code::new("DOWN"), ..LoggedEvent::from_text(true, text) }
    }

    fn info(text: &str, at_ms: u64) -> LoggedEvent {
        LoggedEvent { at_ms, ..LoggedEvent::from_text(false, text.into()) }
    }

    fn all(recent: &RecentEvents) -> Vec<LoggedEvent> {
        recent.all().iter().map(MergedEvent::to_event).collect()
    }

    #[test]
    fn simultaneous_failures_of_thousands_of_daemons_are_one_event() {
        let mut recent = RecentEvents::default();
        recent.record(info("configuration taken", 0));
        for sampler in 1..=5_000 {
            let recorded = recent.record(down(sampler, sampler as u64));
            assert_eq!(recorded.joined, sampler - 1);
        }
        let all = all(&recent);
        assert_eq!(all.len(), 2);
        assert_eq!(all[1].daemons.len(), 5_000);
        let text =
            "node-1 cannot be reached: cannot connect to [fd00::a1]:411: refused (also node-[2-5000], 5000 in total)";
        assert_eq!(all[1].text, text);
    }

    #[test]
    fn events_with_another_reason_or_time_or_the_same_daemon_are_not_merged() {
        let mut recent = RecentEvents::default();
        recent.record(down(1, 0));
        recent.record(LoggedEvent { text: "node-2 does not answer".into(), ..down(2, 1) });
        recent.record(down(1, 2));
        recent.record(down(3, MERGE_WINDOW_MS + 2));
        assert_eq!(all(&recent).len(), 4);
    }

    #[test]
    fn warning_does_not_join_the_same_event_of_a_drained_node() {
        let mut recent = RecentEvents::default();
        recent.record(LoggedEvent { is_warning: false, ..down(1, 0) });
        recent.record(down(2, 1));
        recent.record(down(3, 2));
        let events: Vec<_> = all(&recent).iter().map(|event| (event.is_warning, event.daemons.folded())).collect();
        assert_eq!(events, [(false, "node-1".to_owned()), (true, "node-[2-3]".to_owned())]);
    }

    #[test]
    fn event_after_the_clock_was_set_back_is_not_merged() {
        let mut recent = RecentEvents::default();
        recent.record(down(1, 3_600_000));
        recent.record(down(2, 0));
        assert_eq!(all(&recent).iter().map(|event| event.at_ms).collect::<Vec<_>>(), [0, 3_600_000]);
    }

    #[test]
    fn events_with_uncollected_producers_are_not_merged() {
        let mut recent = RecentEvents::default();
        for sampler in 1..=2 {
            let uncollected = NameSet::from_iter([Name::from(format!("producer-{sampler}"))]);
            recent.record(LoggedEvent { uncollected, ..down(sampler, 0) });
        }
        assert_eq!(all(&recent).iter().map(|event| event.uncollected.len()).collect::<Vec<_>>(), [1, 1]);
    }

    #[test]
    fn flapping_daemon_does_not_displace_a_one_time_event() {
        let mut recent = RecentEvents::default();
        recent.record(info("the configuration is held back", 0));
        for time in 1..CAPACITY as u64 {
            recent.record(down(7, time * MERGE_WINDOW_MS));
        }
        assert_eq!((all(&recent).len(), complete_since_ms(&all(&recent))), (CAPACITY, Some(0)));
        for time in 0..3 {
            recent.record(down(7, (CAPACITY as u64 + time) * MERGE_WINDOW_MS));
        }
        let all = all(&recent);
        assert_eq!((all.len(), complete_since_ms(&all)), (CAPACITY, Some(3 * MERGE_WINDOW_MS)));
        assert_eq!(all[0].text, "the configuration is held back");
    }

    #[test]
    fn merging_keeps_the_order_of_each_daemons_events() {
        let up = |sampler, at_ms| LoggedEvent { is_warning: false, is_resolved: true, ..down(sampler, at_ms) };
        let mut recent = RecentEvents::default();
        for event in [up(1, 0), down(2, 1), up(2, 2)] {
            recent.record(event);
        }
        assert_eq!(Vec::from_iter(all(&recent).iter().map(|event| event.is_resolved)), [true, false, true]);
    }

    #[test]
    fn newest_events_are_kept() {
        let mut recent = RecentEvents::default();
        for time in 0..CAPACITY + 7 {
            let letters: String = time.to_string().bytes().map(|digit| char::from(digit + 49)).collect();
            recent.record(info(&letters, time as u64));
        }
        assert_eq!(all(&recent).len(), CAPACITY);
        assert_eq!(all(&recent)[0].at_ms, 7);
    }

    #[test]
    fn key_numbers_are_reused_and_only_changes_are_written() {
        let mut recent = RecentEvents::default();
        recent.record(down(1, 0));
        recent.record(info("b", 1));
        assert_eq!(recent.take_unwritten().len(), 2);
        assert!(recent.take_unwritten().is_empty());
        recent.record(down(2, 2));
        let written: Vec<u16> = recent.take_unwritten().into_iter().map(|(number, _)| number).collect();
        assert_eq!(written, [0], "it has joined the first");
        recent.mark_unwritten(&written.into_iter().collect());
        assert_eq!(recent.take_unwritten().len(), 1);
        for time in 0..CAPACITY as u64 + 100 {
            recent.record(down(7, 3 * MERGE_WINDOW_MS * time));
            assert!(recent.take_unwritten().iter().all(|(number, _)| *number < CAPACITY as u16));
        }
    }

    #[test]
    fn restart_appends_to_the_stored_events() {
        let mut previous = RecentEvents::default();
        for (time, text) in (0..).zip(["a", "b", "c"]) {
            previous.record(info(text, time));
        }
        let mut recent = RecentEvents::default();
        recent.record(info("maestro starts", 7));
        recent
            .load(previous.take_unwritten().into_iter().map(|(number, merged)| (number, merged.to_event())).collect());
        recent.set_peer_events(vec![("mgmt-2".into(), info("another instance", 1))]);
        let texts: Vec<String> = all(&recent).into_iter().map(|event| event.text).collect();
        assert_eq!(texts, ["a", "b", "another instance", "c", "maestro starts"]);
        let unwritten: Vec<u16> = recent.take_unwritten().into_iter().map(|(number, _)| number).collect();
        assert_eq!(unwritten, [3]);
    }
    #[test]
    fn daemons_join_an_event_that_was_written_and_reloaded() {
        let mut recent = RecentEvents::default();
        recent.record(down(1, 0));
        let written = recent.take_unwritten().into_iter().map(|(number, merged)| (number, merged.to_event())).collect();
        recent.record(down(2, 1));
        recent.load(written);
        recent.record(down(3, 2));
        assert_eq!(all(&recent).len(), 1);
        assert_eq!(all(&recent)[0].daemons.len(), 3);
    }
}
