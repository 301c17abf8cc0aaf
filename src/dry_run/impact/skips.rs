//! Finds the samples that a level begins to skip, because it fetches less often than their plugin samples.

use std::collections::{HashMap, HashSet};

use super::{Change, ChangeKind, Changes, Consequence, Loss, Object};
use crate::config::model::{Routes, Skip};
use crate::desired::Subject;
use crate::util::{Name, NameSet};

#[derive(Default)]
pub(super) struct NewSkips<'a> {
    by_daemon: HashMap<Name, Vec<Skip<'a>>>,
    /// The skips of each group, without their daemons.
    by_group: HashMap<&'a Name, HashSet<Skip<'a>>>,
}

impl<'a> NewSkips<'a> {
    /// A set that is fetched as often as before loses nothing, however often it is sampled.
    pub(super) fn between(before: Option<&Routes<'_>>, after: &Routes<'a>) -> NewSkips<'a> {
        let (mut skips, current) = (NewSkips::default(), after.skips());
        let mut known: HashMap<_, NameSet> = HashMap::new();
        for (skip, mut daemons) in before.filter(|_| !current.is_empty()).into_iter().flat_map(Routes::skips) {
            known.entry((skip.plugin.clone(), skip.fetched_every)).or_default().append(&mut daemons);
        }
        for (skip, daemons) in current {
            let known = known.get(&(skip.plugin.clone(), skip.fetched_every.clone()));
            for daemon in daemons.iter().filter(|daemon| known.is_none_or(|known| !known.contains(daemon))) {
                skips.by_daemon.entry(daemon.clone()).or_default().push(skip.clone());
                skips.by_group.entry(skip.group).or_default().insert(skip.clone());
            }
        }
        skips
    }

    pub(super) fn of_daemon(&self, daemon: &Name) -> &[Skip<'a>] {
        self.by_daemon.get(daemon).map_or(&[], Vec::as_slice)
    }

    /// Returns the skips of a daemon's plugin.
    pub(super) fn of_plugin(&self, daemon: &Name, plugin: &Name) -> Vec<Skip<'a>> {
        self.of_daemon(daemon).iter().filter(|skip| skip.plugin == plugin).cloned().collect()
    }

    /// Returns the skips of a group's updaters with this interval.
    pub(super) fn of_updater(&self, group: &Name, interval: &str) -> Vec<Skip<'a>> {
        let all = self.by_group.get(group).into_iter().flatten();
        let mut own: Vec<_> = all.filter(|skip| skip.fetched_every == interval).cloned().collect();
        own.sort();
        own
    }

    /// Records the skips for which `is_told` is false, such as those of an added daemon.
    pub(super) fn record(&self, changes: &mut Changes, is_told: impl Fn(&Name, &Skip<'a>) -> bool) {
        for (daemon, skips) in &self.by_daemon {
            for skip in skips.iter().filter(|skip| !is_told(daemon, skip)) {
                let change = Change::new(ChangeKind::SetsThinned, Loss::Data, &skip.describe()).in_group(skip.group);
                let object = Object::of(&Subject::Plugin(skip.plugin.clone()));
                changes.record([daemon], Change { object, ..change }.causing([Consequence::SamplesSkipped]));
            }
        }
    }
}

/// Returns a sentence about the first of some skips.
pub(super) fn sentence(skips: &[Skip<'_>]) -> Option<String> {
    Some(skips.first()?.describe() + ".")
}
