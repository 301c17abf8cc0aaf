//! A work queue with one deadline for each name. Unlike tokio's `DelayQueue`, it runs on the time that the caller
//! passes.

use std::collections::BTreeMap;
use std::fmt;

use crate::util::{MonoTime, Name};

/// Why a name was queued, for the debug log: an optional subject, and what happened to it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Reason {
    subject: Option<Name>,
    what: &'static str,
}

impl From<&'static str> for Reason {
    fn from(what: &'static str) -> Reason {
        Reason { subject: None, what }
    }
}

impl From<(&Name, &'static str)> for Reason {
    fn from((subject, what): (&Name, &'static str)) -> Reason {
        Reason { subject: Some(subject.clone()), what }
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(subject) = &self.subject {
            write!(f, "{subject} ")?;
        }
        f.write_str(self.what)
    }
}

#[derive(Debug, Default)]
pub(crate) struct DelayQueue {
    deadlines: BTreeMap<Name, MonoTime>,
    by_deadline: BTreeMap<(MonoTime, Name), Reason>,
}

impl DelayQueue {
    /// Queues a name. If the name is already queued, the earlier deadline wins.
    pub(crate) fn schedule(&mut self, name: &Name, deadline: MonoTime, reason: impl Into<Reason>) {
        if self.deadlines.get(name).is_some_and(|current| *current <= deadline) {
            return;
        }
        self.remove(name);
        self.deadlines.insert(name.clone(), deadline);
        self.by_deadline.insert((deadline, name.clone()), reason.into());
    }

    /// Moves all names from `other` into this queue.
    pub(crate) fn append(&mut self, other: &mut DelayQueue) {
        for ((deadline, name), reason) in std::mem::take(other).by_deadline {
            self.schedule(&name, deadline, reason);
        }
    }

    pub(crate) fn remove(&mut self, name: &Name) {
        if let Some((name, deadline)) = self.deadlines.remove_entry(name) {
            self.by_deadline.remove(&(deadline, name));
        }
    }

    pub(crate) fn retain(&mut self, keep: impl Fn(&Name) -> bool) {
        for (name, deadline) in self.deadlines.extract_if(.., |name, _| !keep(name)) {
            self.by_deadline.remove(&(deadline, name));
        }
    }

    /// Removes and returns the name with the earliest deadline, if that deadline has passed.
    pub(crate) fn pop_due(&mut self, now: MonoTime) -> Option<(Name, Reason)> {
        if self.next_deadline()? > now {
            return None;
        }
        let ((_, name), reason) = self.by_deadline.pop_first()?;
        self.deadlines.remove(&name);
        Some((name, reason))
    }

    pub(crate) fn next_deadline(&self) -> Option<MonoTime> {
        self.by_deadline.first_key_value().map(|((deadline, _), _)| *deadline)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_is_queued_once_with_its_earliest_deadline() {
        let at = MonoTime::from_micros;
        let [a, b] = ["a", "b"].map(Name::from);
        let mut queue = DelayQueue::default();
        queue.schedule(&a, at(30), "late");
        queue.schedule(&a, at(10), (&Name::from("agg-2"), "is down"));
        queue.schedule(&a, at(20), "also late");
        queue.schedule(&b, at(15), "second");
        assert_eq!(queue.next_deadline(), Some(at(10)));
        assert_eq!(queue.pop_due(at(9)), None);

        let (first, reason) = queue.pop_due(at(20)).unwrap();
        assert_eq!(first, a);
        assert_eq!(reason.to_string(), "agg-2 is down");
        assert_eq!(queue.pop_due(at(20)), Some((b, "second".into())));
        assert_eq!(queue.pop_due(at(40)), None);

        queue.schedule(&a, at(10), "removed");
        queue.remove(&a);
        assert_eq!(queue.next_deadline(), None);
    }
}
