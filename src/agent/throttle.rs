//! Decides in which order agents begin, send changes and look at their daemons, how often one may ask for everything, and how
//! often all together try to reach what is down.
//! When thousands of samplers are changed at once, all changes go out before any agent looks at the result, because
//! the changes are urgent and the looks are not.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering};
use std::time::Duration;

use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, SemaphorePermit};
use tokio::time::timeout;

use crate::notation::MonoTime;

/// The most samplers that are connected to for the first time at once. The answers of aggregators wait behind no more than
/// these, and what maestro has of a sampler is still in the processor's cache when the sampler answers.
const BEGINNING_AT_ONCE: usize = 128;
/// While hosts that do not answer have all turns, one more agent begins after each such pause.
const BEGINNING_PAUSE: Duration = Duration::from_micros(500);

/// The most samplers that are looked at after a change at the same time.
const LOOKING_AT_ONCE: usize = 64;
/// A daemon that hangs delays the looks at other daemons for no longer than this.
const LONGEST_WAIT: Duration = Duration::from_millis(500);

/// How often all agents together try to reach samplers that are down, in a second. That takes half of a processor.
const ATTEMPTS_A_SECOND: u32 = 10_000;

#[derive(Debug)]
pub struct Turns {
    beginning: Arc<Semaphore>,
    /// How many agents wait to begin.
    waiting: AtomicU32,
    /// How many samplers are down.
    missing: AtomicUsize,
    unanswered: AtomicUsize,
    all_answered: Notify,
    looking: Semaphore,
}

/// Stands for changes that have been handed to an agent, until the daemon has answered them or never will.
#[derive(Debug)]
pub(super) struct Unanswered(Arc<Turns>);

impl Drop for Unanswered {
    fn drop(&mut self) {
        if self.0.unanswered.fetch_sub(1, Ordering::AcqRel) == 1 {
            self.0.all_answered.notify_waiters();
        }
    }
}

/// Stands for a sampler that is down.
#[derive(Debug)]
pub(super) struct Missing(Arc<Turns>);

impl Drop for Missing {
    fn drop(&mut self) {
        self.0.missing.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Turns {
    pub fn new() -> Arc<Turns> {
        let looking = Semaphore::new(LOOKING_AT_ONCE);
        let (missing, unanswered) = (AtomicUsize::new(0), AtomicUsize::new(0));
        let (beginning, waiting) = (Arc::new(Semaphore::new(BEGINNING_AT_ONCE)), AtomicU32::new(0));
        Arc::new(Turns { beginning, waiting, missing, unanswered, all_answered: Notify::new(), looking })
    }

    /// Waits until it is time to connect to a sampler for the first time; `None` if the agent may do so without a turn.
    pub(super) async fn begin(&self) -> Option<OwnedSemaphorePermit> {
        let before = self.waiting.fetch_add(1, Ordering::Relaxed);
        let turn = timeout(BEGINNING_PAUSE * before, Arc::clone(&self.beginning).acquire_owned()).await;
        self.waiting.fetch_sub(1, Ordering::Relaxed);
        turn.ok()?.ok()
    }

    /// Takes note that a sampler is down, until the result is dropped.
    pub(super) fn miss(self: &Arc<Turns>) -> Missing {
        self.missing.fetch_add(1, Ordering::Relaxed);
        Missing(Arc::clone(self))
    }

    /// The shortest pause between two attempts to reach a sampler: it is long when a large machine is switched off.
    pub(super) fn pause_of_missing(&self) -> Duration {
        let missing = u32::try_from(self.missing.load(Ordering::Relaxed)).unwrap_or(u32::MAX);
        Duration::from_secs(1) * missing / ATTEMPTS_A_SECOND
    }

    /// Takes note that changes are on their way to a daemon, until the result is dropped.
    pub(super) fn send(self: &Arc<Turns>) -> Unanswered {
        self.unanswered.fetch_add(1, Ordering::AcqRel);
        Unanswered(Arc::clone(self))
    }

    /// Waits until it is time to look at a daemon that has been changed: when all changes have been answered and few
    /// other agents look. After [`LONGEST_WAIT`] it returns `None`, and the agent may look without a turn.
    pub(super) async fn look(&self) -> Option<SemaphorePermit<'_>> {
        let turn = async {
            loop {
                let answered = self.all_answered.notified();
                if self.unanswered.load(Ordering::Acquire) == 0 {
                    break;
                }
                answered.await;
            }
            self.looking.acquire().await.ok()
        };
        timeout(LONGEST_WAIT, turn).await.ok().flatten()
    }
}

/// After a daemon has told everything, it is left alone for this many times as long as that took. Otherwise an
/// aggregator of 100 000 metric sets, some of which come and go all the time, would do little else than tell of them.
const REST: u32 = 2;

/// When a daemon may be asked for everything again.
#[derive(Debug, Clone, Copy)]
pub(super) struct Pace {
    next: MonoTime,
}

impl Default for Pace {
    fn default() -> Pace {
        Pace { next: MonoTime::ORIGIN }
    }
}

impl Pace {
    /// The pace after the daemon has told everything, which took from `began` to `ended`.
    pub(super) fn after(began: MonoTime, ended: MonoTime) -> Pace {
        Pace { next: ended + REST * (ended - began) }
    }

    pub(super) fn allows(self, now: MonoTime) -> bool {
        now >= self.next
    }

    /// This time, or a later one if the daemon is left alone until then.
    pub(super) fn after_rest(self, at: MonoTime) -> MonoTime {
        at.max(self.next)
    }
}

#[cfg(test)]
mod tests {
    use std::future::{Future, poll_fn};
    use std::pin::Pin;
    use std::task::Poll;

    use super::*;

    /// The result of a future if it is ready without any waiting.
    async fn at_once<T>(mut future: Pin<&mut impl Future<Output = T>>) -> Option<T> {
        poll_fn(|context| match future.as_mut().poll(context) {
            Poll::Ready(value) => Poll::Ready(Some(value)),
            Poll::Pending => Poll::Ready(None),
        })
        .await
    }

    #[tokio::test]
    async fn who_looks_lets_all_changes_go_first() {
        let turns = Turns::new();
        let (one, other) = (turns.send(), turns.send());
        let look = turns.look();
        tokio::pin!(look);
        assert!(at_once(look.as_mut()).await.is_none());
        drop(one);
        assert!(at_once(look.as_mut()).await.is_none(), "another change is unanswered");
        drop(other);
        assert!(at_once(look).await.flatten().is_some());
    }

    #[test]
    fn the_more_samplers_are_down_the_longer_each_is_left_alone() {
        let turns = Turns::new();
        let missing: Vec<Missing> = (0..20_000).map(|_| turns.miss()).collect();
        assert_eq!(turns.pause_of_missing(), Duration::from_secs(2));
        drop(missing);
        assert_eq!(turns.pause_of_missing(), Duration::ZERO);
    }

    #[tokio::test]
    async fn few_begin_at_once_and_hosts_that_do_not_answer_delay_the_others_but_little() {
        let turns = Turns::new();
        let mut beginning = Vec::new();
        for _ in 0..BEGINNING_AT_ONCE {
            beginning.extend(turns.begin().await);
        }
        assert_eq!(beginning.len(), BEGINNING_AT_ONCE);
        assert!(turns.begin().await.is_none(), "without a turn, but not for ever");
        beginning.pop();
        assert!(turns.begin().await.is_some());
    }

    #[tokio::test]
    async fn few_look_at_once() {
        let turns = Turns::new();
        let mut looking = Vec::new();
        for _ in 0..LOOKING_AT_ONCE {
            looking.extend(turns.look().await);
        }
        let next = turns.look();
        tokio::pin!(next);
        assert!(at_once(next.as_mut()).await.is_none());
        looking.pop();
        assert!(at_once(next).await.flatten().is_some());
    }

    #[tokio::test]
    async fn a_daemon_that_never_answers_delays_no_look_for_long() {
        let turns = Turns::new();
        let _hanging = turns.send();
        assert!(turns.look().await.is_none(), "without a turn, but not for ever");
    }

    #[test]
    fn a_daemon_that_takes_long_is_left_alone_for_longer() {
        let at = MonoTime::from_micros;
        let pace = Pace::after(at(100), at(700));
        assert_eq!([800, 1_899, 1_900].map(|now| pace.allows(at(now))), [false, false, true]);
        assert!(Pace::after(at(100), at(105)).allows(at(120)));
    }
}
