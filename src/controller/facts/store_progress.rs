//! Tracks whether a storage policy keeps up with the samples of one metric set.

use crate::ldmsd::status::StoredSet;
use crate::util::time::WallTime;

/// A set counts as not stored after this many polls that show newer samples while the stored count stays the same.
const STALLED_POLL_THRESHOLD: u32 = 2;

/// How many samples of one metric set a storage policy has stored, and for how many polls it has stored none.
#[derive(Debug)]
pub(crate) struct StoreProgress {
    /// `None` if the policy takes no samples of the set.
    pub(crate) stored: Option<StoredSet>,
    /// The timestamp of the newest sample that had arrived by the last poll.
    sampled_at: Option<WallTime>,
    /// The number of polls that have shown a newer sample since the stored count last changed.
    stalled_polls: u32,
}

impl StoreProgress {
    /// Combines the result of a poll with the state at the previous poll.
    pub(crate) fn after_poll(
        previous: Option<&StoreProgress>,
        stored: Option<StoredSet>,
        sampled_at: Option<WallTime>,
    ) -> StoreProgress {
        let mut progress = StoreProgress { stored, sampled_at, stalled_polls: 0 };
        if let Some(previous) = previous
            && previous.stored_samples() == progress.stored_samples()
        {
            let has_newer_sample = previous.sampled_at.is_some() && sampled_at > previous.sampled_at;
            progress.stalled_polls = previous.stalled_polls + u32::from(has_newer_sample);
        }
        progress
    }

    /// Returns whether new samples keep arriving without being stored.
    pub(crate) fn is_stalled(&self) -> bool {
        self.stalled_polls >= STALLED_POLL_THRESHOLD
    }

    /// Returns whether at least one new sample has arrived without being stored.
    pub(crate) fn is_suspect(&self) -> bool {
        self.stalled_polls > 0
    }

    /// Returns how many samples are known to have arrived since the last stored one.
    pub(crate) fn unstored_samples(&self) -> u32 {
        self.stalled_polls
    }

    pub(crate) fn stored_samples(&self) -> u64 {
        self.stored.map_or(0, |stored| stored.samples)
    }
}
