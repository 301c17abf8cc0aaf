//! Takes the work from aggregators that cannot store while another one of their group can: they refuse to, or their disks
//! are full. It comes back by itself.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::Controller;
use super::view::DaemonViews;
use crate::notation::time::{Now, WallTime};
use crate::notation::{Name, NameSet};

/// How long an aggregator must have refused a storage policy.
const REFUSED_FOR: Duration = Duration::from_secs(60);
const EVERY: Duration = Duration::from_secs(5);

impl Controller {
    pub(super) fn review_stores(&mut self, now: Now) {
        if now.mono < self.stores_checked_at + EVERY {
            return;
        }
        self.stores_checked_at = now.mono;
        let mut refusing = BTreeSet::new();
        let stored = self.groups.keys().filter_map(|name| self.site.cluster.groups.get(name));
        for group in stored.filter(|group| !group.stores.is_empty() && group.aggregators.len() > 1) {
            let up: BTreeMap<&Name, NameSet> = group
                .aggregators
                .iter()
                .filter(|name| self.daemons.is_up(name))
                .map(|name| match self.storing_nothing.contains(name) {
                    true => (name, group.stores.keys().cloned().collect()),
                    false => (name, self.refused_stores(name, now.wall)),
                })
                .collect();
            refusing.extend(outdone(&up).cloned());
        }
        for aggregator in self.drains.spare(refusing, now.wall) {
            self.plan_at_once(&aggregator, "cannot store, or can again", now);
        }
    }

    /// The storage policies for which an aggregator has stored nothing for long, because it refuses them or their plugin.
    fn refused_stores(&self, aggregator: &Name, now: WallTime) -> NameSet {
        let long =
            self.refusals_of(aggregator).filter(|refusal| now >= WallTime::from_millis(refusal.since_ms) + REFUSED_FOR);
        long.flat_map(|refusal| refusal.policies.iter().cloned().collect::<Vec<_>>()).collect()
    }
}

/// The aggregators that do not store what another one does not store, and more. So there is always one that keeps its work.
fn outdone<'n>(refused: &BTreeMap<&'n Name, NameSet>) -> impl Iterator<Item = &'n Name> {
    let is_outdone = |own: &NameSet| refused.values().any(|other| other.len() < own.len() && other.is_subset(own));
    refused.iter().filter(move |(_, own)| is_outdone(own)).map(|(name, _)| *name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_of_a_group_always_keeps_its_work() {
        let outdone_of = |refused: [&[&str]; 2]| -> Vec<String> {
            let names = ["t1", "t2"].map(Name::from);
            let sets = refused.map(|policies| policies.iter().map(|policy| Name::from(*policy)).collect());
            outdone(&names.iter().zip(sets).collect()).map(ToString::to_string).collect()
        };
        assert_eq!(outdone_of([&[], &["a"]]), ["t2"]);
        assert_eq!(outdone_of([&["a", "b"], &["a"]]), ["t1"]);
        assert_eq!(outdone_of([&["a"], &["b"]]), [""; 0], "each stores what the other one refuses");
        assert_eq!(outdone_of([&["a"], &["a"]]), [""; 0]);
    }
}
