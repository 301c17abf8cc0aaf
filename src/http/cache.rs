//! A cache for one value, which is computed at most once a second regardless of the number of callers.

use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::Instant;

const TTL: Duration = Duration::from_secs(1);

/// The cached value, and when its computation finished.
#[derive(Debug)]
pub(super) struct TtlCache<T>(Mutex<Option<(Instant, T)>>);

impl<T> Default for TtlCache<T> {
    fn default() -> TtlCache<T> {
        TtlCache(Mutex::new(None))
    }
}

impl<T: Clone> TtlCache<T> {
    /// Returns the cached value, or computes a new one if it has expired. Concurrent callers share one computation.
    pub(super) async fn get<E>(&self, compute: impl Future<Output = Result<T, E>>) -> Result<T, E> {
        let mut last = self.0.lock().await;
        if let Some((since, value)) = &*last
            && since.elapsed() < TTL
        {
            return Ok(value.clone());
        }
        let value = compute.await?;
        // The TTL starts after the computation. Otherwise, a slow value would be recomputed for each waiting caller.
        *last = Some((Instant::now(), value.clone()));
        Ok(value)
    }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use tokio::time::sleep;

    use super::*;

    #[tokio::test]
    async fn slow_value_is_computed_once_for_all_callers() {
        let cache = TtlCache::default();
        let mut times = 0;
        for _ in 0..3 {
            let slow = async {
                times += 1;
                sleep(TTL + Duration::from_millis(100)).await;
                Ok::<_, Infallible>(())
            };
            let Ok(()) = cache.get(slow).await;
        }
        assert_eq!(times, 1);
    }
}
