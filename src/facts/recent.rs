//! Keeps the last events. However much happens, they are few, and what is rare is not displaced by what is
//! frequent.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use super::{Code, LoggedEvent};
use crate::notation::words::{NAMES_WIDTH, fitted};
use crate::notation::{Name, NameSet};

/// The most events that are kept.
const KEPT: usize = 1000;
/// The most events of one kind that are kept. So a daemon that comes and goes all day long does not displace what has
/// happened once.
const KEPT_OF_A_KIND: usize = 100;
/// A daemon joins the event of another if the same happens to it within this time.
pub(super) const TOGETHER_MS: u64 = 10_000;

/// The last events, the oldest first.
#[derive(Debug, Default)]
pub(super) struct Recent {
    entries: VecDeque<Entry>,
    /// The events that other instances have noted.
    others: Vec<Joint>,
    /// The serial number of the next entry.
    next: u64,
}

/// An event with the daemons that have joined it. A clone costs next to nothing.
#[derive(Debug, Clone)]
pub(super) struct Joint {
    /// As it was noted first, but with all daemons.
    pub(super) event: Arc<LoggedEvent>,
    /// The daemon that the text names, if others can join it.
    first: Option<Name>,
    /// How many have joined the first one.
    joined: usize,
}

/// What events must have in common to be merged, and to count against one limit.
#[derive(Debug, PartialEq, Eq)]
struct Kind {
    code: Code,
    is_warning: bool,
    group: Option<Name>,
    /// The text without the daemon's name and without words that contain digits, such as addresses and counts. A merged
    /// event keeps only one text, so events with different reasons must stay separate.
    text: String,
}

#[derive(Debug)]
struct Entry {
    joint: Joint,
    kind: Kind,
    /// It stays the same as long as this program runs.
    serial: u64,
    /// The number that it is written under. It is used again when the event is no longer kept.
    number: u16,
    is_written: bool,
}

/// Where an event was noted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Noted {
    serial: u64,
    /// How many daemons have joined the first one.
    pub(super) joined: usize,
}

impl Recent {
    /// Notes an event. If the same has just happened to another daemon, it becomes a part of that event.
    pub(super) fn note(&mut self, event: LoggedEvent) -> Noted {
        let kind = kind_of(&event);
        // The clock may have been set back since the entry was made.
        let is_recent = |entry: &&mut Entry| event.at_ms.abs_diff(entry.at_ms()) < TOGETHER_MS;
        let mut just_now = self.entries.iter_mut().rev().take_while(is_recent);
        if event.daemons.len() == 1
            && event.moves.is_empty()
            && event.uncollected.is_empty()
            && event.gap.is_none()
            && let Some(daemon) = event.daemons.first()
            && let Some(alike) = just_now.find(|entry| entry.kind == kind)
            // If it happens again to the same daemon, there was something in between.
            && Arc::make_mut(&mut alike.joint.event).daemons.insert(daemon.clone())
        {
            alike.joint.joined += 1;
            alike.is_written = false;
            return alike.noted();
        }
        let mut of_kind = self.entries.iter().enumerate().filter(|(_, entry)| entry.kind == kind);
        if let Some((oldest, _)) = of_kind.next()
            && of_kind.count() + 1 >= KEPT_OF_A_KIND
        {
            self.entries.remove(oldest);
        }
        let entry = self.entry(event, 0, false);
        let noted = entry.noted();
        self.push(entry);
        noted
    }

    fn entry(&mut self, event: LoggedEvent, number: u16, is_written: bool) -> Entry {
        self.next += 1;
        Entry { kind: kind_of(&event), joint: Joint::from(event), serial: self.next, number, is_written }
    }

    /// Adds an entry as the newest, under a free number.
    fn push(&mut self, entry: Entry) {
        if self.entries.len() >= KEPT {
            self.entries.pop_front();
        }
        let used: BTreeSet<u16> = self.entries.iter().map(|entry| entry.number).collect();
        let number = (0..).find(|number| !used.contains(number)).unwrap_or_default();
        self.entries.push_back(Entry { number, ..entry });
    }

    pub(super) fn again(&self, noted: Noted) -> Option<LoggedEvent> {
        self.entries.iter().find(|entry| entry.serial == noted.serial).map(|entry| entry.joint.told())
    }

    pub(super) fn all(&self) -> Vec<Joint> {
        let mut all: Vec<Joint> = self.entries.iter().map(|entry| &entry.joint).chain(&self.others).cloned().collect();
        all.sort_by_key(|joint| joint.event.at_ms);
        all
    }

    /// Those that this instance has noted.
    pub(super) fn own(&self) -> impl Iterator<Item = &Arc<LoggedEvent>> {
        self.entries.iter().map(|entry| &entry.joint.event)
    }

    pub(super) fn take_unwritten(&mut self) -> Vec<(u16, Joint)> {
        let unwritten = self.entries.iter_mut().filter(|entry| !entry.is_written);
        let taken = unwritten.map(|entry| {
            entry.is_written = true;
            (entry.number, entry.joint.clone())
        });
        taken.collect()
    }

    pub(super) fn not_written(&mut self, numbers: &BTreeSet<u16>) {
        for entry in self.entries.iter_mut().filter(|entry| numbers.contains(&entry.number)) {
            entry.is_written = false;
        }
    }

    pub(super) fn take_others(&mut self, others: Vec<LoggedEvent>) {
        self.others = others.into_iter().map(Joint::from).collect();
    }

    pub(super) fn recall(&mut self, written: BTreeMap<u16, LoggedEvent>) {
        let mut own = std::mem::take(&mut self.entries);
        for (number, event) in written {
            // Daemons may still join what this instance has written itself.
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
    fn noted(&self) -> Noted {
        Noted { serial: self.serial, joined: self.joint.joined }
    }

    fn at_ms(&self) -> u64 {
        self.joint.event.at_ms
    }
}

impl From<LoggedEvent> for Joint {
    fn from(event: LoggedEvent) -> Joint {
        Joint { first: event.daemons.first().cloned(), event: Arc::new(event), joined: 0 }
    }
}

impl Joint {
    /// The event, with a text that is true of all its daemons.
    pub(super) fn told(&self) -> LoggedEvent {
        let mut event = LoggedEvent::clone(&self.event);
        if self.joined > 0 {
            let others: NameSet =
                event.daemons.iter().filter(|name| self.first.as_ref() != Some(name)).cloned().collect();
            // The other daemons belong to the first sentence, which states the problem.
            let end = event.text.find(". ").unwrap_or(event.text.len());
            event.text.insert_str(end, &format!(" (also {})", fitted(&others, Some(NAMES_WIDTH))));
        }
        event
    }
}

fn kind_of(event: &LoggedEvent) -> Kind {
    let text = match event.daemons.first() {
        Some(daemon) => event.text.replace(daemon.as_str(), ""),
        None => event.text.clone(),
    };
    let words = text.split_whitespace().filter(|word| !word.contains(|character: char| character.is_ascii_digit()));
    Kind { code: event.code.clone(), is_warning: event.is_warning, group: event.group.clone(), text: words.collect() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn down(sampler: usize, at_ms: u64) -> LoggedEvent {
        let text = format!("node-{sampler} cannot be reached: cannot connect to [fd00::a{sampler}]:411: refused");
        let daemons = NameSet::from_iter([Name::from(format!("node-{sampler}"))]);
        LoggedEvent { at_ms, daemons, ..LoggedEvent::told(true, text) }
    }

    fn said(text: &str, at_ms: u64) -> LoggedEvent {
        LoggedEvent { at_ms, ..LoggedEvent::told(false, text.into()) }
    }

    fn all(recent: &Recent) -> Vec<LoggedEvent> {
        recent.all().iter().map(Joint::told).collect()
    }

    #[test]
    fn thousands_that_go_down_together_are_one_event() {
        let mut recent = Recent::default();
        recent.note(said("configuration taken", 0));
        for sampler in 1..=5_000 {
            let noted = recent.note(down(sampler, sampler as u64));
            assert_eq!(noted.joined, sampler - 1);
        }
        let all = all(&recent);
        assert_eq!(all.len(), 2);
        assert_eq!(all[1].daemons.len(), 5_000);
        let text = "node-1 cannot be reached: cannot connect to [fd00::a1]:411: refused (also node-[2-5000])";
        assert_eq!(all[1].text, text);
    }

    #[test]
    fn another_reason_another_time_and_the_same_daemon_again_are_events_of_their_own() {
        let mut recent = Recent::default();
        recent.note(down(1, 0));
        recent.note(LoggedEvent { text: "node-2 does not answer".into(), ..down(2, 1) });
        recent.note(down(1, 2));
        recent.note(down(3, TOGETHER_MS + 2));
        assert_eq!(all(&recent).len(), 4);
    }

    #[test]
    fn warning_does_not_join_the_same_event_of_a_drained_node() {
        let mut recent = Recent::default();
        recent.note(LoggedEvent { is_warning: false, ..down(1, 0) });
        recent.note(down(2, 1));
        recent.note(down(3, 2));
        let events: Vec<_> = all(&recent).iter().map(|event| (event.is_warning, event.daemons.folded())).collect();
        assert_eq!(events, [(false, "node-1".to_owned()), (true, "node-[2-3]".to_owned())]);
    }

    #[test]
    fn what_happens_after_the_clock_was_set_back_is_an_event_of_its_own() {
        let mut recent = Recent::default();
        recent.note(down(1, 3_600_000));
        recent.note(down(2, 0));
        assert_eq!(all(&recent).iter().map(|event| event.at_ms).collect::<Vec<_>>(), [0, 3_600_000]);
    }

    #[test]
    fn each_group_that_nobody_collects_is_an_event_with_its_producers() {
        let mut recent = Recent::default();
        for sampler in 1..=2 {
            let uncollected = NameSet::from_iter([Name::from(format!("producer-{sampler}"))]);
            recent.note(LoggedEvent { uncollected, ..down(sampler, 0) });
        }
        assert_eq!(all(&recent).iter().map(|event| event.uncollected.len()).collect::<Vec<_>>(), [1, 1]);
    }

    #[test]
    fn a_daemon_that_comes_and_goes_does_not_displace_what_has_happened_once() {
        let mut recent = Recent::default();
        recent.note(said("the configuration is held back", 0));
        for time in 1..=500 {
            recent.note(down(7, time * TOGETHER_MS));
        }
        let all = all(&recent);
        assert_eq!(all.len(), 1 + KEPT_OF_A_KIND);
        assert_eq!(all[0].text, "the configuration is held back");
        assert_eq!(all[KEPT_OF_A_KIND].at_ms, 500 * TOGETHER_MS);
    }

    #[test]
    fn the_newest_are_kept() {
        let mut recent = Recent::default();
        for time in 0..KEPT + 7 {
            let letters: String = time.to_string().bytes().map(|digit| char::from(digit + 49)).collect();
            recent.note(said(&letters, time as u64));
        }
        assert_eq!(all(&recent).len(), KEPT);
        assert_eq!(all(&recent)[0].at_ms, 7);
    }

    #[test]
    fn numbers_are_used_again_and_only_what_is_new_is_written() {
        let mut recent = Recent::default();
        recent.note(down(1, 0));
        recent.note(said("b", 1));
        assert_eq!(recent.take_unwritten().len(), 2);
        assert!(recent.take_unwritten().is_empty());
        recent.note(down(2, 2));
        let written: Vec<u16> = recent.take_unwritten().into_iter().map(|(number, _)| number).collect();
        assert_eq!(written, [0], "it has joined the first");
        recent.not_written(&written.into_iter().collect());
        assert_eq!(recent.take_unwritten().len(), 1);
        for time in 0..3 * KEPT_OF_A_KIND as u64 {
            recent.note(down(7, 3 * TOGETHER_MS * time));
            assert!(recent.take_unwritten().iter().all(|(number, _)| *number <= KEPT_OF_A_KIND as u16 + 1));
        }
    }

    #[test]
    fn a_restart_goes_on_behind_what_was_written() {
        let mut former = Recent::default();
        for (time, text) in (0..).zip(["a", "b", "c"]) {
            former.note(said(text, time));
        }
        let mut recent = Recent::default();
        let noted = recent.note(said("maestro starts", 7));
        recent.recall(former.take_unwritten().into_iter().map(|(number, joint)| (number, joint.told())).collect());
        assert_eq!(recent.again(noted).map(|event| event.text).as_deref(), Some("maestro starts"));
        recent.take_others(vec![said("another instance", 1)]);
        let texts: Vec<String> = all(&recent).into_iter().map(|event| event.text).collect();
        assert_eq!(texts, ["a", "b", "another instance", "c", "maestro starts"]);
        let unwritten: Vec<u16> = recent.take_unwritten().into_iter().map(|(number, _)| number).collect();
        assert_eq!(unwritten, [3]);
    }
    #[test]
    fn daemons_join_an_event_that_was_written_and_recalled() {
        let mut recent = Recent::default();
        let noted = recent.note(down(1, 0));
        let written = recent.take_unwritten().into_iter().map(|(number, joint)| (number, joint.told())).collect();
        recent.note(down(2, 1));
        recent.recall(written);
        recent.note(down(3, 2));
        assert_eq!(all(&recent).len(), 1);
        assert_eq!(recent.again(noted).map(|event| event.daemons.len()), Some(3));
    }
}
