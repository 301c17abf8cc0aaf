//! Names the written offsets that maestro replaces. The other changes show only the offsets in use.

use std::cell::LazyCell;

use super::updaters::Updaters;
use super::{Change, ChangeKind, Comparison, Loss, Object, OptionChange, OptionValues};
use crate::config::model::Updater;
use crate::desired::Subject;
use crate::util::Interval;

impl Comparison<'_> {
    /// Records each displaced offset that the active configuration does not have.
    pub(super) fn compare_displaced_offsets(&mut self) {
        for (name, group) in &self.after.cluster.groups {
            let previous = self.predecessors.get(name).map(|previous| &self.before.cluster.groups[*previous]);
            let is_new = |updater: &&Updater| {
                let mut before = previous.into_iter().flat_map(|previous| &previous.updaters);
                before.all(|was| (&was.offset, &was.displaced_offset) != (&updater.offset, &updater.displaced_offset))
            };
            let updaters = LazyCell::new(|| Updaters::of(group));
            let displaced = group.updaters.iter().filter(|updater| updater.displaced_offset.is_some()).filter(is_new);
            for change in displaced.filter_map(|updater| displacement(updater, &updaters.describe(&updater.name))) {
                self.changes.record(&group.aggregators, change);
            }
        }
    }
}

/// Returns `None` unless maestro replaces the written offset of an updater.
pub(super) fn displacement(updater: &Updater, label: &str) -> Option<Change> {
    let subject = Subject::Updater(updater.name.clone());
    let summary = format!("{label} {}", updater.describe_displacement()?);
    let [old, new] = [&updater.displaced_offset, &updater.offset].map(|offset| offset.as_ref().map(Interval::in_units));
    Some(Change {
        object: Object::of(&subject),
        options: vec![OptionChange { name: "offset".to_owned(), values: Some(OptionValues { old, new }) }],
        ..Change::new(ChangeKind::OffsetReplaced, Loss::Nothing, &summary)
    })
}
