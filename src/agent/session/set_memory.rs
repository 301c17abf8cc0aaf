//! Decides when a listing of metric sets also asks for the set memory. Each such request leaks memory in LDMS 4.4.

use std::time::Duration;

use crate::agent::Collected;
use crate::agent::query::Fingerprint;
use crate::ldmsd::status::SetMemory;
use crate::util::MonoTime;

const MAX_AGE: Duration = Duration::from_mins(1);

/// The latest response, which stands in for later ones while the daemon has the same sets.
#[derive(Debug)]
pub(super) struct MemoryReading {
    memory: Option<SetMemory>,
    sets: usize,
    fingerprint: Fingerprint,
    valid_until: MonoTime,
}

impl MemoryReading {
    pub(super) fn of(listing: &Collected, fingerprint: Fingerprint, now: MonoTime) -> MemoryReading {
        MemoryReading { memory: listing.memory, sets: listing.sets.len(), fingerprint, valid_until: now + MAX_AGE }
    }

    pub(super) fn is_current(&self, fingerprint: &Fingerprint, now: MonoTime) -> bool {
        now < self.valid_until && self.fingerprint == *fingerprint
    }

    /// Adds the memory to a listing. The reading expires if the listing has other sets, or one that may lack memory.
    pub(super) fn complete(&mut self, listing: &mut Collected) {
        listing.memory = self.memory;
        if listing.sets.len() != self.sets || listing.sets.iter().any(|set| !set.state.is_ready()) {
            self.valid_until = MonoTime::ORIGIN;
        }
    }
}
