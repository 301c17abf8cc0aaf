//! Decides whether the losses of some metric sets are lasting, and how large their share is.

use std::collections::VecDeque;
use std::time::Duration;

use super::ledger::{Gap, Misses};
use crate::util::{MonoTime, Name, NameSet};

/// A loss is lasting once it has shown in this many readings in a row, or at this many separate times. A single
/// interruption shows in at most two readings, which follow each other.
const OCCASIONS: usize = 3;
/// Some of the newest readings with misses may never be confirmed.
const MAX_READINGS: usize = 3 * OCCASIONS;
/// A loss has ended if it would have cost this many more samples by now, and would have shown in [`OCCASIONS`] readings.
const MIN_SPARED_SAMPLES: f64 = 5.0;
/// A loss is large at this multiple of the smallest reported one.
const LARGE_LOSS_FACTOR: f64 = 3.0;

/// A reading in which a gap began.
#[derive(Debug)]
pub(super) struct Occasion {
    /// The time of the previous reading.
    pub(super) after: MonoTime,
    pub(super) seen_at: MonoTime,
    /// The values of [`Trend::readings`], [`Trend::rises`] and [`Trend::due`] after this reading.
    reading: usize,
    rises: u64,
    due: u64,
    /// The fetches that were due in this reading alone.
    own_due: u64,
    pub(super) lost: Misses,
    pub(super) samplers: NameSet,
}

#[derive(Debug, Default)]
pub(super) struct Trend {
    readings: usize,
    /// The number of all fetches that were due.
    due: u64,
    /// The readings in which that number has risen.
    rises: u64,
    /// When it last rose.
    pub(super) due_at: MonoTime,
    /// The interval of the fastest set.
    pub(super) interval: Duration,
    occasions: VecDeque<Occasion>,
    is_lasting: bool,
}

impl Trend {
    /// Takes in the fetches of a reading, and the misses with which gaps have begun in it. Misses far below `threshold` are
    /// no occasion: among many sets, they would make every single interruption look lasting.
    pub(super) fn add(&mut self, due: u64, suspected: u64, threshold: f64, now: MonoTime) {
        self.readings += 1;
        if due > 0 {
            (self.due, self.due_at) = (self.due + due, now);
            self.rises += 1;
        }
        if suspected as f64 > due as f64 * threshold / 2.0 {
            if self.occasions.len() == MAX_READINGS {
                self.occasions.pop_front();
            }
            let (lost, samplers) = (Misses::default(), NameSet::default());
            let (reading, rises, own_due, due) = (self.readings, self.rises, due, self.due);
            self.occasions.push_back(Occasion {
                after: now,
                seen_at: now,
                reading,
                rises,
                due,
                own_due,
                lost,
                samplers,
            });
        }
    }

    pub(super) fn confirm(&mut self, gap: &Gap, sampler: &Name) {
        if let Some(occasion) = self.occasions.iter_mut().find(|occasion| occasion.seen_at == gap.seen_at) {
            occasion.after = gap.after;
            occasion.lost += gap.misses;
            occasion.samplers.insert(sampler.clone());
        }
    }

    /// Lets the next review judge only the size of the loss.
    pub(super) fn assume_recurrence(&mut self) {
        self.is_lasting = true;
    }

    /// Updates whether the loss is lasting. It begins at a share of `threshold`, and ends below half of that.
    pub(super) fn review(&mut self, threshold: f64, now: MonoTime) {
        let least = if self.is_lasting { threshold / 2.0 } else { threshold };
        self.is_lasting =
            (self.is_lasting || self.has_recurred(threshold, now)) && self.share() >= least && !self.has_ended();
    }

    fn has_recurred(&self, threshold: f64, now: MonoTime) -> bool {
        let with_loss = self.occasions.iter().filter(|occasion| occasion.lost.total() > 0 || occasion.seen_at == now);
        let readings: Vec<usize> = with_loss.map(|occasion| occasion.reading).collect();
        let runs = || readings.chunk_by(|earlier, later| earlier + 1 == *later);
        // The newest gap may be a set that stands still. Only a large loss is reported before that is known.
        let is_large = self.share() >= LARGE_LOSS_FACTOR * threshold;
        runs().filter(|run| is_large || run[0] != self.readings).count() >= OCCASIONS
            || runs().any(|run| run.len() >= OCCASIONS)
    }

    pub(super) fn is_lasting(&self) -> bool {
        self.is_lasting
    }

    /// Returns whether the reading at `time` has counted fetches, and no gap has begun in it.
    pub(super) fn was_clean_at(&self, time: MonoTime) -> bool {
        self.due_at == time && self.suspected_at() != Some(time)
    }

    /// Returns when the latest gap was seen.
    pub(super) fn suspected_at(&self) -> Option<MonoTime> {
        self.occasions.back().map(|newest| newest.seen_at)
    }

    /// Returns the latest occasions on which samples were lost, the newest first.
    pub(super) fn recent(&self) -> impl Iterator<Item = &Occasion> {
        self.occasions.iter().rev().filter(|occasion| occasion.lost.total() > 0).take(OCCASIONS)
    }

    /// Returns the share of the samples that were lost after the oldest recent occasion, up to the newest.
    pub(super) fn share(&self) -> f64 {
        let Some((newest, oldest)) = self.recent().next().zip(self.recent().last()) else { return 0.0 };
        if self.is_lasting && newest.reading == oldest.reading {
            return (newest.lost.total() as f64 / newest.own_due.max(1) as f64).min(1.0);
        }
        let lost = self.recent().map(|occasion| occasion.lost.total()).sum::<u64>() - oldest.lost.total();
        (lost as f64 / (newest.due - oldest.due).max(1) as f64).min(1.0)
    }

    fn has_ended(&self) -> bool {
        let Some((newest, oldest)) = self.recent().next().zip(self.recent().last()) else { return true };
        // A blocked aggregator is read rarely, so the fetches between its readings do not show how often it loses one.
        let usual = (newest.rises - oldest.rises) as f64 / (self.recent().count() - 1).max(1) as f64;
        // A gap that is not confirmed yet is no sign of an end.
        let last = self.occasions.back().unwrap_or(newest);
        (self.rises - last.rises) as f64 > usual.max(1.0) * OCCASIONS as f64
            && (self.due - last.due) as f64 * self.share() >= MIN_SPARED_SAMPLES
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::fakes::{at, name};

    /// Returns whether these misses in successive readings of 250,000 fetches are ever a lasting loss of 1%.
    fn becomes_lasting(misses: &[u64]) -> bool {
        let mut trend = Trend::default();
        let mut unconfirmed = None;
        (1..).zip(misses).any(|(number, &skipped)| {
            let (after, seen_at) = (at(100 * (number - 1)).mono, at(100 * number).mono);
            if let Some(gap) =
                unconfirmed.replace(Gap { after, seen_at, misses: Misses { skipped, ..Misses::default() } })
            {
                trend.confirm(&gap, &name("s-1"));
            }
            trend.add(250_000, skipped, 0.01, seen_at);
            trend.review(0.01, seen_at);
            trend.is_lasting()
        })
    }

    #[test]
    fn single_interruption_among_stray_misses_is_not_lasting() {
        assert!(!becomes_lasting(&[1, 2, 1, 30_000, 20_000, 1, 1, 3]));
        assert!(becomes_lasting(&[1, 3_000, 3_000, 3_000]));
    }

    #[test]
    fn two_interruptions_are_not_lasting_and_three_are() {
        assert!(!becomes_lasting(&[30_000, 20_000, 0, 0, 30_000, 20_000, 0]));
        assert!(becomes_lasting(&[30_000, 20_000, 0, 30_000, 0, 30_000]));
    }
}
