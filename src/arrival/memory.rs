//! Whether the aggregators of a group have enough memory for metric sets to take over from each other.

use std::collections::{BTreeMap, BTreeSet};

use super::SetCopies;
use crate::facts::Fact;
use crate::ldmsd::status::SetMemory;
use crate::notation::Name;

pub(super) const MORE_MEMORY: &str = "Start it again with `-m 1G`; what is not used costs nothing";

/// Of the memory, so many percent can be filled: metric sets leave holes of different sizes when they go.
const FILLED_PERCENT: f64 = 90.0;

/// How many producers the aggregators of a group have memory for. Those with room for `all` are left out.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "neither negative nor large")]
pub fn producer_limits(copies: &[(&Name, &SetCopies)], all: usize) -> BTreeMap<Name, u32> {
    let memories = || copies.iter().filter_map(|(name, copies)| Some((*name, *copies, copies.memory?)));
    // Where sets have found no room, producers seem to need less than they do.
    let is_filled = |memory: &SetMemory| (memory.total_kb - memory.free_kb) * 100.0 > memory.total_kb * FILLED_PERCENT;
    let has_open = memories().any(|(_, copies, memory)| !is_filled(&memory) && !copies.sets.is_empty());
    let (mut used_kb, mut producers) = (0.0, 0);
    for (_, copies, memory) in memories().filter(|(_, _, memory)| !has_open || !is_filled(memory)) {
        used_kb += memory.total_kb - memory.free_kb;
        producers += copies.all().map(|(_, copy)| &copy.producer).collect::<BTreeSet<_>>().len();
    }
    let each_kb = used_kb / producers.max(1) as f64;
    let most = memories().map(|(name, _, memory)| (name, (memory.total_kb * FILLED_PERCENT / 100.0 / each_kb) as u32));
    most.filter(|(_, most)| each_kb > 0.0 && (*most as usize) < all).map(|(name, most)| (name.clone(), most)).collect()
}

/// Told before an aggregator is lost whose sets would find no room.
pub fn memory_warning(group: &Name, copies: &[(&Name, &SetCopies)]) -> Option<Fact> {
    let memories: Vec<_> = copies.iter().filter_map(|(name, copies)| Some((*name, copies.memory?))).collect();
    let free_kb: f64 = memories.iter().map(|(_, memory)| memory.free_kb).sum();
    let taken = memories.iter().map(|(name, memory)| (*name, memory.total_kb - memory.free_kb, memory.free_kb));
    let (lost, needs_kb, own_kb) = taken.max_by(|(_, one, _), (_, other, _)| one.total_cmp(other))?;
    let room_kb = free_kb - own_kb;
    if memories.len() < 2 || needs_kb <= room_kb {
        return None;
    }
    let what = format!(
        "the others of {group} cannot take over all from {lost}: {needs_kb:.0} kB of metric sets, room for {room_kb:.0} kB"
    );
    let doing = format!("some sets would be lost. {MORE_MEMORY}");
    Some(Fact { key: format!("memory of {group}"), ..Fact::warning(what).because(doing) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::agent::Collected;

    fn told(free_kb: [f64; 2]) -> Option<String> {
        let names = ["agg-1", "agg-2"].map(Name::from);
        let copies = free_kb.map(|free_kb| {
            let mut copies = SetCopies::default();
            let memory = SetMemory { sets: 80, total_kb: 512.0, free_kb };
            copies
                .record(Collected { memory: Some(memory), ..Collected::default() }, crate::notation::MonoTime::ORIGIN);
            copies
        });
        memory_warning(&"agg-[1-2]".into(), &names.iter().zip(&copies).collect::<Vec<_>>()).map(|fact| fact.what)
    }

    #[test]
    fn what_would_find_no_room_is_told_before() {
        let what = "the others of agg-[1-2] cannot take over all from agg-2: 320 kB of metric sets, room for 192 kB";
        assert_eq!(told([192.0, 192.0]).as_deref(), Some(what));
        assert_eq!(told([300.0, 300.0]), None);
    }
}
