//! Hands messages to an agent. There is a mailbox for each of tens of thousands of daemons, and it is nearly always empty:
//! a channel would take eight times as much memory.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio::sync::Notify;

use super::throttle::Unanswered;
use super::{LeaseCheck, Message};

/// The most letters that wait for an agent. So many are enough, since the controller has one order out at a time.
const MOST_WAITING: usize = 16;

/// A message, the lease check for the changes in it, and a note that these are unanswered.
pub(super) type Letter = (Message, LeaseCheck, Option<Unanswered>);

#[derive(Debug, Default)]
pub(super) struct Mailbox {
    waiting: Mutex<VecDeque<Letter>>,
    arrived: Notify,
}

impl Mailbox {
    /// Drops the letter if too many wait: it is for a connection that no longer exists.
    pub(super) fn put(&self, letter: Letter) {
        let mut waiting = self.waiting();
        if waiting.len() < MOST_WAITING {
            waiting.push_back(letter);
            self.arrived.notify_one();
        }
    }

    /// The next letter, if one waits.
    pub(super) fn take(&self) -> Option<Letter> {
        let mut waiting = self.waiting();
        let letter = waiting.pop_front();
        if waiting.is_empty() {
            *waiting = VecDeque::new();
        }
        letter
    }

    /// Waits for the next letter. Only one may wait at a time.
    pub(super) async fn next(&self) -> Letter {
        loop {
            if let Some(letter) = self.take() {
                return letter;
            }
            self.arrived.notified().await;
        }
    }

    fn waiting(&self) -> MutexGuard<'_, VecDeque<Letter>> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    fn letter(session: u64) -> Letter {
        (Message::Look { session, stores: false }, LeaseCheck::unlimited(), None)
    }

    fn session((message, ..): &Letter) -> Option<u64> {
        if let Message::Look { session, .. } = message { Some(*session) } else { None }
    }

    #[tokio::test]
    async fn letters_come_in_their_order_also_to_one_who_waits() {
        let mailbox = Arc::new(Mailbox::default());
        let read = tokio::spawn({
            let mailbox = Arc::clone(&mailbox);
            async move { [mailbox.next().await, mailbox.next().await].map(|letter| session(&letter)) }
        });
        tokio::task::yield_now().await;
        mailbox.put(letter(1));
        mailbox.put(letter(2));
        assert_eq!(read.await.unwrap(), [Some(1), Some(2)]);
    }

    #[test]
    fn an_agent_that_never_reads_keeps_few_letters() {
        let mailbox = Mailbox::default();
        (0..1_000).for_each(|number| mailbox.put(letter(number)));
        assert_eq!(std::iter::from_fn(|| mailbox.take()).count(), MOST_WAITING);
    }
}
