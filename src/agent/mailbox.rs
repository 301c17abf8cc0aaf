//! The message queue of an agent.
//!
//! Each of tens of thousands of agents has a mailbox, which is nearly always empty. A channel would take eight times as
//! much memory.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio::sync::Notify;

use super::throttle::PendingChangesGuard;
use super::{LeaseCheck, Message};

/// The capacity of a mailbox. A small one is enough, because the controller has only one order in flight at a time.
const MAX_QUEUED_MESSAGES: usize = 16;

/// A message, and what the agent needs to send the changes in it.
#[derive(Debug)]
pub(super) struct Envelope {
    pub(super) message: Message,
    pub(super) lease: LeaseCheck,
    /// `None` if the message contains no changes.
    pub(super) pending_changes: Option<PendingChangesGuard>,
}

#[derive(Debug, Default)]
pub(super) struct Mailbox {
    queue: Mutex<VecDeque<Envelope>>,
    arrived: Notify,
}

impl Mailbox {
    /// Queues a message. If the mailbox is full, the message is dropped: its connection no longer exists.
    pub(super) fn push(&self, envelope: Envelope) {
        let mut queue = self.lock_queue();
        if queue.len() < MAX_QUEUED_MESSAGES {
            queue.push_back(envelope);
            self.arrived.notify_one();
        }
    }

    /// Returns the next message without waiting.
    pub(super) fn try_recv(&self) -> Option<Envelope> {
        let mut queue = self.lock_queue();
        let envelope = queue.pop_front();
        if queue.is_empty() {
            // Frees the buffer.
            *queue = VecDeque::new();
        }
        envelope
    }

    /// Waits for the next message. Only one task may wait at a time.
    pub(super) async fn recv(&self) -> Envelope {
        loop {
            if let Some(envelope) = self.try_recv() {
                return envelope;
            }
            self.arrived.notified().await;
        }
    }

    fn lock_queue(&self) -> MutexGuard<'_, VecDeque<Envelope>> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    fn envelope(session: u64) -> Envelope {
        let message = Message::ListSets { session, stores: false, fetches: false, senders: Vec::new() };
        Envelope { message, lease: LeaseCheck::unlimited(), pending_changes: None }
    }

    fn session_of(envelope: Envelope) -> Option<u64> {
        if let Message::ListSets { session, .. } = envelope.message { Some(session) } else { None }
    }

    #[tokio::test]
    async fn waiting_receiver_gets_messages_in_order() {
        let mailbox = Arc::new(Mailbox::default());
        let receiver = tokio::spawn({
            let mailbox = Arc::clone(&mailbox);
            async move { [mailbox.recv().await, mailbox.recv().await].map(session_of) }
        });
        tokio::task::yield_now().await;
        mailbox.push(envelope(1));
        mailbox.push(envelope(2));
        assert_eq!(receiver.await.unwrap(), [Some(1), Some(2)]);
    }

    #[test]
    fn full_mailbox_drops_further_messages() {
        let mailbox = Mailbox::default();
        for session in 0..1_000 {
            mailbox.push(envelope(session));
        }
        assert_eq!(std::iter::from_fn(|| mailbox.try_recv()).count(), MAX_QUEUED_MESSAGES);
    }
}
