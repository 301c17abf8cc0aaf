//! Defines the cost of collecting metric sets, and the tolerated imbalance between aggregators.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::util::words::{pluralize, rate};

/// The cost of collecting a set, in millionths of a byte per second. In this unit, even a set that is small and
/// rarely collected counts, and the weights of sets with different intervals can be added.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Weight(pub(crate) u64);

impl Weight {
    pub fn of(data_size_bytes: u64, interval_us: u64) -> Weight {
        let per_second = u128::from(data_size_bytes) * 1_000_000_000_000 / u128::from(interval_us.max(1));
        Weight(u64::try_from(per_second).unwrap_or(u64::MAX))
    }

    /// Returns the weight of each producer when balancing by count.
    pub fn unit() -> Weight {
        Weight(1_000_000)
    }

    pub fn bytes_per_s(self) -> f64 {
        self.0 as f64 / 1e6
    }

    pub fn scaled(self, times: usize, divided_by: usize) -> Weight {
        let scaled = u128::from(self.0) * times as u128 / divided_by.max(1) as u128;
        Weight(u64::try_from(scaled).unwrap_or(u64::MAX))
    }

    /// Returns the mean weight, or zero for an empty slice.
    pub(crate) fn average(weights: &[Weight]) -> Weight {
        let total: Weight = weights.iter().copied().sum();
        Weight(total.0 / (weights.len().max(1) as u64))
    }
}

/// `31.2 kB/s`
impl std::fmt::Display for Weight {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&rate(self.bytes_per_s()))
    }
}

impl std::iter::Sum for Weight {
    fn sum<I: Iterator<Item = Weight>>(weights: I) -> Weight {
        Weight(weights.map(|weight| weight.0).fold(0, u64::saturating_add))
    }
}

/// The tolerated imbalance: how far the heaviest load may exceed the optimum before producers move just for balance.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Tolerance {
    /// The tolerance in percent of the optimum.
    pub percent: u64,
}

impl Default for Tolerance {
    fn default() -> Tolerance {
        Tolerance { percent: 10 }
    }
}

impl Tolerance {
    /// A tolerance so wide that only producers without an aggregator are placed.
    pub(crate) const NO_BALANCING: Tolerance = Tolerance { percent: 10_000 };

    /// Returns the heaviest tolerated load, given the optimum `best`.
    pub(super) fn limit(self, best: u64) -> u64 {
        let percent = u128::from(self.percent);
        u64::try_from(u128::from(best) * (100 + percent) / 100).unwrap_or(u64::MAX)
    }
}

/// The number and the total weight of some metric sets.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Load {
    pub weight: Weight,
    pub sets: usize,
}

impl Load {
    pub fn and(self, other: Load) -> Load {
        Load { weight: [self.weight, other.weight].into_iter().sum(), sets: self.sets + other.sets }
    }

    pub fn of(weight: Weight) -> Load {
        Load { weight, sets: 1 }
    }
}

/// `31.2 kB/s (14 sets)`
impl fmt::Display for Load {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.weight, pluralize(self.sets, "set"))
    }
}
