//! Checks whether the aggregators of a group have enough memory for metric sets to take over from each other.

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
    fn used_kb(&self) -> f64 {
        self.memory.total_kb - self.memory.free_kb
    }

    fn usable_kb(&self) -> f64 {
        self.memory.total_kb * USABLE_PERCENT / 100.0
    }

    fn is_full(&self) -> bool {
        self.used_kb() * 100.0 > self.memory.total_kb * USABLE_PERCENT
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
        used_kb += usage.used_kb();
        producer_count += usage.producer_count();
    }
    used_kb / producer_count.max(1) as f64
}

/// Returns a warning if the sets of any aggregator would not fit on the rest of its group. That is the case if its total
/// memory exceeds the free memory of the whole group, so the one with the most is tested.
pub(crate) fn memory_warning(group: &Name, aggregators: &[(&Name, &SetCopies)]) -> Option<Condition> {
    let usages = memory_usages(aggregators);
    if usages.len() < 2 {
        return None;
    }
    let largest = usages.iter().max_by(|left, right| {
        left.memory.total_kb.total_cmp(&right.memory.total_kb).then(left.used_kb().total_cmp(&right.used_kb()))
    })?;
    let total_free_kb: f64 = usages.iter().map(|usage| usage.memory.free_kb).sum();
    let needed_kb = largest.used_kb();
    let room_kb = total_free_kb - largest.memory.free_kb;
    if needed_kb <= room_kb {
        return None;
    }
    let aggregator = largest.aggregator.clone();
    Some(SetMemoryLow { group: group.clone(), aggregator, needed_kb, free_kb: room_kb }.into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::agent::Collected;
    use crate::util::MonoTime;

    /// Returns the warning for two aggregators that each have 512 kB, of which `free_kb` are free.
    fn warning_with(free_kb: f64) -> Option<SetMemoryLow> {
        let memory = SetMemory { sets: 80, total_kb: 512.0, free_kb };
        let mut copies = SetCopies::default();
        copies.record(Collected { memory: Some(memory), ..Collected::default() }, MonoTime::ORIGIN);
        let names = ["agg-1", "agg-2"].map(Name::from);
        let aggregators = names.each_ref().map(|name| (name, &copies));
        memory_warning(&"agg-[1-2]".into(), &aggregators).map(|warning| warning.details.get().cloned().unwrap())
    }

    #[test]
    fn warning_is_given_if_a_failover_would_run_out_of_memory() {
        let warning = warning_with(192.0).unwrap();
        assert_eq!((warning.group.as_str(), warning.aggregator.as_str()), ("agg-[1-2]", "agg-2"));
        assert_eq!((warning.needed_kb, warning.free_kb), (320.0, 192.0));
        assert!(warning_with(300.0).is_none());
    }

    #[test]
    fn warning_names_the_aggregator_whose_sets_do_not_fit_into_a_smaller_one() {
        let warning = |sizes_kb: [(f64, f64); 2]| {
            let copies = sizes_kb.map(|(total_kb, used_kb)| {
                let memory = SetMemory { sets: 80, total_kb, free_kb: total_kb - used_kb };
                let mut copies = SetCopies::default();
                copies.record(Collected { memory: Some(memory), ..Collected::default() }, MonoTime::ORIGIN);
                copies
            });
            let names = ["agg-1", "agg-2"].map(Name::from);
            let found = memory_warning(&"agg-[1-2]".into(), &Vec::from_iter(names.iter().zip(&copies)))?;
            found.details.get::<SetMemoryLow>().map(|low| low.aggregator.to_string())
        };
        assert_eq!(warning([(4096.0, 300.0), (512.0, 310.0)]).as_deref(), Some("agg-1"));
        assert_eq!(warning([(512.0, 310.0), (4096.0, 300.0)]).as_deref(), Some("agg-2"));
        assert_eq!(warning([(4096.0, 200.0), (512.0, 210.0)]), None);
    }
}
