//! Watches a metric set for the sample that opens a SOS container.

use crate::ldmsd::status::CollectedSet;
use crate::util::MonoTime;

/// The wait of one table for a sample of another schema.
#[derive(Debug)]
pub(super) struct Opening {
    /// The set of that schema.
    pub(super) set: String,
    pub(super) until: MonoTime,
    pub(super) progress: Progress,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Progress {
    /// No policy is running for the set yet.
    Unwatched,
    /// The set's first timestamp since then, once it has been read.
    Watched(Option<u64>),
    Opened,
}

impl Opening {
    pub(super) fn record_samples(&mut self, sets: &[CollectedSet]) {
        let Some(found) = sets.iter().find(|found| found.instance == self.set) else { return };
        self.progress = match self.progress {
            Progress::Watched(None) => Progress::Watched(Some(found.sampled_us())),
            Progress::Watched(Some(first_us)) if found.sampled_us() > first_us => Progress::Opened,
            unchanged => unchanged,
        };
    }
}
