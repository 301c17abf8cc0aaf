//! The changes of one daemon on their way through the gate.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use super::wait::{Reason, Span, Wait};
use crate::controller::facts::finding::Finding;
use crate::desired::{Change, Subject};
use crate::report::catalog::daemon_settings::{SetDeletionAwaitsStore, VariableAwaited};
use crate::util::{MonoTime, Name, NameSet};

/// The needed changes in order, each with the first reason for which it waits.
#[derive(Debug, Default)]
pub(crate) struct GatedChanges(Vec<(Change, Option<Wait>)>);

/// The result of the gate.
#[derive(Debug, Default)]
pub(crate) struct Release {
    /// The changes to send now, in order.
    pub(crate) changes: Vec<Change>,
    pub(crate) waiting: Vec<(Subject, Wait)>,
}

impl FromIterator<Change> for GatedChanges {
    fn from_iter<I: IntoIterator<Item = Change>>(changes: I) -> GatedChanges {
        GatedChanges(changes.into_iter().map(|change| (change, None)).collect())
    }
}

impl GatedChanges {
    /// Returns the changes that no filter has held so far.
    pub(crate) fn due(&self) -> impl Iterator<Item = &Change> + Clone {
        self.0.iter().filter(|(_, wait)| wait.is_none()).map(|(change, _)| change)
    }

    /// Returns the changes that are due and follow no held one. A filter with side effects may act only on these.
    pub(crate) fn releasable(&self) -> impl Iterator<Item = &Change> {
        let mut held = HashSet::new();
        self.0.iter().filter_map(move |(change, wait)| {
            if wait.is_some() || change.after.iter().any(|subject| held.contains(subject)) {
                held.insert(&change.subject);
                None
            } else {
                Some(change)
            }
        })
    }

    /// Applies a filter to the changes that are due.
    pub(crate) fn hold(&mut self, mut filter: impl FnMut(&Change) -> Option<Wait>) {
        for (change, wait) in self.0.iter_mut().filter(|(_, wait)| wait.is_none()) {
            *wait = filter(change);
        }
    }

    /// Appends a change, unless one with its subject is due.
    pub(super) fn add_unless_covered(&mut self, change: Change) {
        if self.due().all(|other| other.subject != change.subject) {
            self.0.push((change, None));
        }
    }

    /// Holds each change that must follow a waiting one, and releases the rest. One pass is enough, because a change
    /// follows only earlier ones.
    pub(crate) fn resolve(self) -> Release {
        let mut release = Release::default();
        let mut positions: HashMap<Subject, usize> = HashMap::new();
        for (change, wait) in self.0 {
            let wait = wait.or_else(|| {
                let held = change.after.iter().filter_map(|subject| Some(&release.waiting[*positions.get(subject)?]));
                let (subject, wait) = held.min_by_key(|(_, wait)| wait.span)?;
                Some(Wait::new(Reason::Change(subject.clone()), wait.span, None))
            });
            match wait {
                Some(wait) => {
                    positions.insert(change.subject.clone(), release.waiting.len());
                    release.waiting.push((change.subject, wait));
                }
                None => release.changes.push(change),
            }
        }
        release
    }
}

impl Release {
    /// Returns the span of the shortest wait.
    pub(crate) fn shortest_span(&self) -> Option<Span> {
        self.waiting.iter().map(|(_, wait)| wait.span).max()
    }

    pub(crate) fn next_deadline(&self) -> Option<MonoTime> {
        self.waiting.iter().filter_map(|(_, wait)| wait.until).min()
    }

    /// Returns the finding for a wait that only the operator can end.
    pub(crate) fn finding(&self) -> Option<Finding> {
        self.waiting.iter().find_map(|(_, wait)| match &wait.reason {
            Reason::UnreachableStore(store) => {
                let finding = Finding::new(|all| SetDeletionAwaitsStore { daemons: all.places, stores: all.objects });
                Some(finding.with_objects([store.clone()].into_iter().collect()))
            }
            _ => None,
        })
    }

    /// Returns a finding for each refused variable for which changes wait.
    pub(crate) fn variable_findings(&self, idle_policies: &BTreeMap<Name, MonoTime>) -> Vec<Finding> {
        let mut waiting: BTreeMap<&String, Vec<&Subject>> = BTreeMap::new();
        for (subject, wait) in &self.waiting {
            if let Reason::Change(Subject::Environment(variable)) = &wait.reason {
                waiting.entry(variable).or_default().push(subject);
            }
        }
        let finding = |(variable, subjects): (&String, Vec<&Subject>)| {
            let idle = subjects.iter().filter_map(|subject| match subject {
                Subject::StoragePolicy(policy) if idle_policies.contains_key(policy) => Some(policy.clone()),
                _ => None,
            });
            let (idle, variable, first): (NameSet, _, _) = (idle.collect(), variable.clone(), subjects[0].to_string());
            Finding::new(move |all| VariableAwaited {
                daemons: all.places,
                variable: variable.clone(),
                subject: first.clone(),
                idle_policies: all.objects,
            })
            .with_objects(idle)
        };
        waiting.into_iter().map(finding).collect()
    }

    /// Returns the producers whose stop waits for a report about them.
    pub(crate) fn producers_to_query(&self) -> BTreeSet<Name> {
        let producers = self.waiting.iter().filter_map(|(subject, wait)| match (subject, &wait.reason) {
            (Subject::ProducerStopped(producer), Reason::LastFetch) => Some(producer.clone()),
            _ => None,
        });
        producers.collect()
    }

    pub(crate) fn waits_for(&self, reason: &Reason) -> bool {
        self.waiting.iter().any(|(_, wait)| wait.reason == *reason)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn change_waits_with_the_one_that_it_follows_whichever_filter_holds_that() {
        let subject = |name: &str| Subject::Plugin(name.into());
        let change = |(name, after): (&str, &str)| Change {
            after: vec![subject(after)],
            ..Change::visible(subject(name), Vec::new())
        };
        let mut changes: GatedChanges =
            [("a", "absent"), ("b", "a"), ("c", "b"), ("d", "absent"), ("e", "d")].map(change).into_iter().collect();
        changes.hold(|change| (change.subject == subject("a")).then(|| Wait::new(Reason::Retry, Span::Long, None)));
        assert_eq!(Vec::from_iter(changes.releasable().map(|change| change.subject.clone())), ["d", "e"].map(subject));
        let Release { changes, waiting } = changes.resolve();
        assert_eq!(Vec::from_iter(changes.into_iter().map(|change| change.subject)), ["d", "e"].map(subject));
        let reasons = Vec::from_iter(waiting.into_iter().map(|(_, wait)| wait.reason));
        assert_eq!(reasons, [Reason::Retry, Reason::Change(subject("a")), Reason::Change(subject("b"))]);
    }
}
