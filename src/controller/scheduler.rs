//! Deadlines: what to look at again, and when.

use std::collections::BTreeMap;
use std::fmt;

use crate::notation::Name;
use crate::notation::time::MonoTime;

/// The reason for looking at something: who gave it, and what was noticed there.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Why(Option<Name>, &'static str);

impl From<&'static str> for Why {
    fn from(what: &'static str) -> Why {
        Why(None, what)
    }
}

impl From<(&Name, &'static str)> for Why {
    fn from((who, what): (&Name, &'static str)) -> Why {
        Why(Some(who.clone()), what)
    }
}

/// `agg-2 is lost`
impl fmt::Display for Why {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|who| write!(f, "{who} "))?;
        f.write_str(self.1)
    }
}

/// Deadlines, one for each key, each with its reason. Whoever looks at a key sets its next deadline, which replaces the
/// one before. Until then, other callers can only make the deadline earlier.
#[derive(Debug, Default)]
pub(super) struct Queue {
    due: BTreeMap<Name, MonoTime>,
    order: BTreeMap<(MonoTime, Name), Why>,
}

impl Queue {
    /// Has a key looked at by this time, or earlier if that has been asked for.
    pub(super) fn by(&mut self, key: &Name, at: MonoTime, why: impl Into<Why>) {
        if self.due.get(key).is_none_or(|before| at < *before) {
            self.set(key, Some(at), why);
        }
    }

    /// Has a key looked at when `at` says, and not before.
    pub(super) fn set(&mut self, key: &Name, at: Option<MonoTime>, why: impl Into<Why>) {
        if let Some(before) = self.due.remove(key) {
            self.order.remove(&(before, key.clone()));
        }
        if let Some(at) = at {
            self.due.insert(key.clone(), at);
            self.order.insert((at, key.clone()), why.into());
        }
    }

    /// Takes out a key that is due, the earliest first, with the reason.
    pub(super) fn pop_due(&mut self, now: MonoTime) -> Option<(Name, Why)> {
        let first = self.order.first_entry().filter(|first| first.key().0 <= now)?;
        let ((_, key), why) = first.remove_entry();
        self.due.remove(&key);
        Some((key, why))
    }

    pub(super) fn next_deadline(&self) -> Option<MonoTime> {
        self.order.keys().next().map(|(at, _)| *at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_has_one_deadline_the_earliest_until_it_is_set_anew() {
        let at = MonoTime::from_micros;
        let (mut queue, [a, b]) = (Queue::default(), ["a", "b"].map(Name::from));
        queue.by(&a, at(30), "late");
        queue.by(&a, at(10), (&Name::from("agg-2"), "is lost"));
        queue.by(&a, at(20), "late, too");
        queue.by(&b, at(15), "");
        assert_eq!((queue.next_deadline(), queue.pop_due(at(9))), (Some(at(10)), None));
        let (first, why) = queue.pop_due(at(20)).unwrap();
        assert_eq!((&first, why.to_string().as_str()), (&a, "agg-2 is lost"));
        assert_eq!((queue.pop_due(at(20)), queue.pop_due(at(20))), (Some((b, Why::default())), None));
        queue.by(&a, at(10), "");
        queue.set(&a, Some(at(40)), "");
        assert_eq!(queue.pop_due(at(39)), None);
        queue.set(&a, None, "");
        assert_eq!(queue.next_deadline(), None);
    }
}
