//! Limits the memory that all connections together use for incomplete answers. When the budget is exhausted, a
//! connection stops reading until others have finished, so that no answer is lost.

use tokio::sync::{Semaphore, SemaphorePermit};

/// The number of bytes that a connection may buffer without a reservation. Most answers are smaller.
pub(super) const UNMETERED_BYTES: usize = 64 << 10;

/// The granularity of reservations.
const UNIT_BYTES: usize = UNMETERED_BYTES;

/// The budget for all connections of this process. It fits the status of 30,000 producers from 20 aggregators at a
/// time.
pub(super) static MEMORY_BUDGET: MemoryBudget = MemoryBudget::new(128 << 20);

#[derive(Debug)]
pub(super) struct MemoryBudget {
    units: Semaphore,
    /// Allows one connection to exceed the budget. Otherwise all connections could deadlock waiting for each other's
    /// memory.
    overdraft: Semaphore,
}

impl MemoryBudget {
    const fn new(bytes: usize) -> MemoryBudget {
        MemoryBudget { units: Semaphore::const_new(bytes / UNIT_BYTES), overdraft: Semaphore::const_new(1) }
    }
}

/// One connection's share of the budget.
#[derive(Debug, Default)]
pub(super) struct Reservation {
    units: Option<SemaphorePermit<'static>>,
    overdraft: Option<SemaphorePermit<'static>>,
}

impl Reservation {
    /// Returns whether the reservation has exactly the size that `held_bytes` needs, without an overdraft.
    pub(super) fn fits(&self, held_bytes: usize) -> bool {
        self.overdraft.is_none() && self.units() == held_bytes / UNIT_BYTES
    }

    /// Returns whether `held_bytes` needs more memory than is reserved, and there is no overdraft to cover it.
    pub(super) fn is_too_small_for(&self, held_bytes: usize) -> bool {
        self.overdraft.is_none() && self.units() < held_bytes / UNIT_BYTES
    }

    /// Grows or shrinks the reservation to fit `held_bytes`. Waits if the budget is exhausted.
    pub(super) async fn resize(&mut self, budget: &'static MemoryBudget, held_bytes: usize) {
        let needed = held_bytes / UNIT_BYTES;
        let units = self.units();
        if needed == 0 {
            *self = Reservation::default();
        } else if needed < units {
            drop(self.units.as_mut().and_then(|held| held.split(units - needed)));
        } else if needed > units && self.overdraft.is_none() {
            let more = u32::try_from(needed - units).unwrap_or(u32::MAX);
            // The semaphores are never closed.
            tokio::select! {
                biased;
                Ok(more) = budget.units.acquire_many(more) => match &mut self.units {
                    Some(units) => units.merge(more),
                    None => self.units = Some(more),
                },
                Ok(overdraft) = budget.overdraft.acquire() => self.overdraft = Some(overdraft),
                else => {}
            }
        }
    }

    fn units(&self) -> usize {
        self.units.as_ref().map_or(0, SemaphorePermit::num_permits)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::timeout;

    use super::*;

    /// Ten answers of four units each share a budget of six units. They grow in turn, so that none can reserve enough.
    #[tokio::test]
    async fn answers_that_exceed_the_budget_together_do_not_deadlock() {
        static SMALL: MemoryBudget = MemoryBudget::new(6 * UNIT_BYTES);
        let answers: Vec<_> = (0..10)
            .map(|_| {
                tokio::spawn(async {
                    let mut reservation = Reservation::default();
                    for units in 1..=4 {
                        reservation.resize(&SMALL, units * UNIT_BYTES).await;
                        tokio::task::yield_now().await;
                    }
                    reservation.resize(&SMALL, 0).await;
                })
            })
            .collect();
        for answer in answers {
            timeout(Duration::from_secs(30), answer).await.expect("no answer waits for ever").unwrap();
        }
        assert_eq!((SMALL.units.available_permits(), SMALL.overdraft.available_permits()), (6, 1));
    }

    #[tokio::test]
    async fn budget_may_be_exceeded_by_only_one_connection() {
        static SMALL: MemoryBudget = MemoryBudget::new(6 * UNIT_BYTES);
        let (mut one, mut other, mut third) = (Reservation::default(), Reservation::default(), Reservation::default());
        one.resize(&SMALL, 6 * UNIT_BYTES).await;
        timeout(Duration::from_secs(30), other.resize(&SMALL, 2 * UNIT_BYTES)).await.expect("one goes on");
        assert!(other.overdraft.is_some());
        {
            let waits = third.resize(&SMALL, UNIT_BYTES);
            tokio::pin!(waits);
            assert!(timeout(Duration::ZERO, waits.as_mut()).await.is_err());
            one.resize(&SMALL, 5 * UNIT_BYTES).await;
            waits.await;
        }
        assert!(third.fits(UNIT_BYTES) && !third.fits(0));
    }
}
