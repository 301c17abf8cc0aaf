//! Recognizes the updaters of a group in both configurations, and names them by what they fetch.
//!
//! Their own names are numbered across the whole YAML file, so they shift when an entry is added or removed.

use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};

use itertools::Itertools;

use super::Objects;
use crate::config::model::{AggregatorGroup, Updater};
use crate::desired::Subject;
use crate::util::words::{NAMES_WIDTH, truncated_hostlist};
use crate::util::{Name, NameSet, excerpt};

/// The updaters of one group, each with the daemons of its `peers` entry.
#[derive(Default)]
pub(super) struct Updaters<'a> {
    all: &'a [Updater],
    daemons: HashMap<&'a Name, NameSet>,
    /// Where the updaters are in `all`.
    indexes: HashMap<&'a Name, usize>,
}

impl<'a> Updaters<'a> {
    pub(super) fn of(group: &'a AggregatorGroup) -> Updaters<'a> {
        let mut daemons: HashMap<&Name, NameSet> = HashMap::new();
        for producer in group.producers.values() {
            for updater in &producer.updaters {
                daemons.entry(updater).or_default().insert(producer.daemon.clone());
            }
        }
        let indexes = group.updaters.iter().enumerate().map(|(index, updater)| (&updater.name, index)).collect();
        Updaters { all: &group.updaters, daemons, indexes }
    }

    pub(super) fn get(&self, name: &Name) -> Option<&'a Updater> {
        self.all.get(*self.indexes.get(name)?)
    }

    /// Returns words such as `the updater for node-[1-4]`.
    pub(super) fn describe(&self, name: &Name) -> String {
        let Some(updater) = self.get(name).filter(|_| self.all.len() > 1) else { return "the updater".to_owned() };
        let sources =
            self.daemons.get(name).map_or("advertisers".to_owned(), |all| truncated_hostlist(all, Some(NAMES_WIDTH)));
        let sets = excerpt(&updater.sets.iter().map(|set| &set.regex).join(", "));
        if sets.is_empty() {
            format!("the updater for {sources}")
        } else {
            format!("the updater for sets {sets} of {sources}")
        }
    }

    /// Replaces the generated expressions for the producers of each updater with the daemons that they stand for. Daemons
    /// that the `other` configuration does not collect have changes of their own. `selecting` has the updaters with
    /// expressions of the operator.
    pub(super) fn name_sources(&self, objects: &mut Objects, other: &Updaters<'_>, selecting: &NameSet) {
        let collected: HashSet<&Name> = other.daemons.values().flatten().collect();
        let shared = self.daemons.values().flatten().filter(|daemon| collected.contains(daemon)).unique().count();
        for updater in self.all.iter().filter(|updater| !selecting.contains(&updater.name)) {
            let own = self.daemons.get(&updater.name).into_iter().flatten();
            let common: NameSet = own.filter(|daemon| collected.contains(daemon)).cloned().collect();
            let sources = if common.len() == shared { ".*".to_owned() } else { common.folded() };
            if let Some(options) = objects.get_mut(&Subject::Updater(updater.name.clone())) {
                options.insert("producers".to_owned(), sources);
            }
        }
    }

    /// Maps the names of these updaters to those of their successors. The most similar ones are paired first.
    pub(super) fn successors(&self, after: &Updaters<'a>) -> BTreeMap<&'a Name, &'a Name> {
        let (mut was, mut is) = (Vec::from_iter(self.all), Vec::from_iter(after.all));
        let mut pairs = BTreeMap::new();
        let likenesses = [[true; 3], [true, true, false], [false, true, true], [true, false, false], [false; 3]];
        for [by_daemon, by_sets, by_schedule] in likenesses {
            let key = |side: &Updaters<'a>, updater: &'a Updater| {
                let first = side.daemons.get(&updater.name).and_then(|daemons| daemons.first());
                let schedule = by_schedule.then(|| (updater.mode, updater.interval.us()));
                (first.filter(|_| by_daemon).cloned(), by_sets.then_some(&updater.sets), schedule)
            };
            let mut candidates: HashMap<_, VecDeque<&Updater>> = HashMap::new();
            is.iter().for_each(|updater| candidates.entry(key(after, updater)).or_default().push_back(updater));
            was.retain(|updater| {
                let successor = candidates.get_mut(&key(self, updater)).and_then(VecDeque::pop_front);
                pairs.extend(successor.map(|successor| (&updater.name, &successor.name)));
                successor.is_none()
            });
            is = candidates.into_values().flatten().sorted_by_key(|updater| &updater.name).collect();
        }
        pairs
    }
}
