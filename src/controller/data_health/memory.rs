//! Checks whether the aggregators of a group have enough memory for their metric sets, and to take over from each other.

use std::collections::{BTreeMap, BTreeSet};

use crate::controller::facts::copies::SetCopies;
use crate::ldmsd::status::SetMemory;
use crate::report::Condition;
use crate::report::catalog::metric_sets::SetMemoryLow;
use crate::util::Name;

/// The percentage of set memory that can be filled. Deleted sets leave holes of different sizes.
const USABLE_PERCENT: f64 = 90.0;

/// An aggregator that has reported its memory for metric sets.
struct MemoryUsage<'a> {
    aggregator: &'a Name,
    copies: &'a SetCopies,
    memory: SetMemory,
}

impl MemoryUsage<'_> {
    fn usable_kb(&self) -> f64 {
        self.memory.total_kb * USABLE_PERCENT / 100.0
    }

    fn is_full(&self) -> bool {
        self.memory.used_kb * 100.0 > self.memory.total_kb * USABLE_PERCENT
    }

    fn producer_count(&self) -> usize {
        self.copies.all().map(|(_, copy)| &copy.producer).collect::<BTreeSet<_>>().len()
    }
}

fn memory_usages<'a>(aggregators: &[(&'a Name, &'a SetCopies)]) -> Vec<MemoryUsage<'a>> {
    aggregators
        .iter()
        .filter_map(|&(aggregator, copies)| Some(MemoryUsage { aggregator, copies, memory: copies.memory? }))
        .collect()
}

/// Returns how many producers fit into the memory of each aggregator of a group. Aggregators with room for all
/// `producer_count` producers are omitted.
pub(crate) fn producer_limits(aggregators: &[(&Name, &SetCopies)], producer_count: usize) -> BTreeMap<Name, u32> {
    let usages = memory_usages(aggregators);
    let kb_per_producer = average_kb_per_producer(&usages);
    let mut limits = BTreeMap::new();
    if kb_per_producer > 0.0 {
        for usage in &usages {
            let limit = (usage.usable_kb() / kb_per_producer) as u32;
            if (limit as usize) < producer_count {
                limits.insert(usage.aggregator.clone(), limit);
            }
        }
    }
    limits
}

/// Estimates the memory that one producer needs. Full aggregators are ignored if possible: some of their sets may have
/// found no room, which makes their producers seem smaller than they are.
fn average_kb_per_producer(usages: &[MemoryUsage<'_>]) -> f64 {
    let can_ignore_full = usages.iter().any(|usage| !usage.is_full() && !usage.copies.sets.is_empty());
    let mut used_kb = 0.0;
    let mut producer_count = 0;
    for usage in usages {
        if can_ignore_full && usage.is_full() {
            continue;
        }
        used_kb += usage.memory.used_kb;
        producer_count += usage.producer_count();
    }
    used_kb / producer_count.max(1) as f64
}

/// Returns a warning if an aggregator is nearly full, or if its producers would not fit on the undrained rest of its
/// group. A producer needs room on one member, and counts as the average of those on its aggregator.
pub(crate) fn memory_warning(
    group: &Name,
    aggregators: &[(&Name, &SetCopies)],
    is_drained: impl Fn(&Name) -> bool,
) -> Option<Condition> {
    let mut usages = memory_usages(aggregators);
    usages.sort_by(|left, right| left.memory.used_kb.total_cmp(&right.memory.used_kb));
    let warning = |usage: &MemoryUsage<'_>, unfitting| {
        let (group, aggregator) = (group.clone(), usage.aggregator.clone());
        SetMemoryLow { group, aggregator, memory: usage.memory.into(), unfitting }.into()
    };
    if let Some(full) = usages.iter().rfind(|usage| usage.is_full()) {
        return Some(warning(full, None));
    }
    let available: Vec<_> = usages.iter().filter(|usage| !is_drained(usage.aggregator)).collect();
    usages.iter().rev().filter(|usage| usage.memory.used_kb > 0.0).find_map(|failing| {
        let producers = failing.producer_count();
        let kb_each = failing.memory.used_kb / producers as f64;
        let others = available.iter().filter(|other| other.aggregator != failing.aggregator);
        let room = others.map(|other| ((other.memory.total_kb - other.memory.used_kb) / kb_each) as usize);
        let unfitting = producers.saturating_sub(room.reduce(usize::saturating_add)?);
        (unfitting > 0).then(|| warning(failing, Some((unfitting, producers))))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::agent::Collected;
    use crate::controller::fakes::listing;
    use crate::util::MonoTime;

    /// Each member is its used memory, its total memory and its number of producers. Returns the aggregator of the
    /// warning, and how many of its producers do not fit.
    fn warning(members: &[(f64, f64, usize)], drained: &str) -> Option<(String, Option<usize>)> {
        let member = |(index, &(used_kb, total_kb, producers)): (usize, &(f64, f64, usize))| {
            let names: Vec<String> = (0..producers).map(|number| format!("n{number}")).collect();
            let sets: Vec<(&str, &str)> = names.iter().map(|name| (name.as_str(), name.as_str())).collect();
            let memory = Some(SetMemory { sets: producers as u64, total_kb, used_kb });
            let mut copies = SetCopies::default();
            copies.record(Collected { memory, ..listing(&sets, 1) }, MonoTime::ORIGIN);
            (Name::from(format!("agg-{}", index + 1)), copies)
        };
        let members: Vec<_> = members.iter().enumerate().map(member).collect();
        let members: Vec<_> = members.iter().map(|(name, copies)| (name, copies)).collect();
        let found = memory_warning(&"agg".into(), &members, |name| *name == drained)?;
        found
            .details
            .get::<SetMemoryLow>()
            .map(|low| (low.aggregator.to_string(), low.unfitting.map(|(count, _)| count)))
    }

    #[test]
    fn warning_is_given_if_a_failover_would_run_out_of_memory() {
        assert_eq!(warning(&[(320.0, 512.0, 80); 2], ""), Some(("agg-2".into(), Some(32))));
        assert_eq!(warning(&[(212.0, 512.0, 80); 2], ""), None);
    }

    #[test]
    fn warning_names_the_aggregator_whose_sets_do_not_fit_into_a_smaller_one() {
        let named = |members: [(f64, f64, usize); 2]| warning(&members, "").map(|(name, _)| name);
        assert_eq!(named([(300.0, 4096.0, 80), (310.0, 512.0, 80)]).as_deref(), Some("agg-1"));
        assert_eq!(named([(310.0, 512.0, 80), (300.0, 4096.0, 80)]).as_deref(), Some("agg-2"));
        assert_eq!(named([(200.0, 4096.0, 80), (210.0, 512.0, 80)]), None);
    }

    #[test]
    fn producer_needs_its_room_on_one_member() {
        assert_eq!(warning(&[(100.0, 160.0, 1); 3], ""), Some(("agg-3".into(), Some(1))));
        assert_eq!(warning(&[(100.0, 160.0, 10); 3], ""), None);
    }

    #[test]
    fn drained_member_offers_no_room() {
        let members = [(100.0, 160.0, 10), (100.0, 160.0, 10), (0.0, 160.0, 0)];
        assert_eq!(warning(&members, ""), None);
        assert_eq!(warning(&members, "agg-3"), Some(("agg-2".into(), Some(4))));
    }

    #[test]
    fn sole_aggregator_gets_the_warning_only_if_it_is_nearly_full() {
        assert_eq!(warning(&[(300.0, 312.0, 3)], ""), Some(("agg-1".into(), None)));
        assert_eq!(warning(&[(187.0, 312.0, 3)], ""), None);
    }
}
