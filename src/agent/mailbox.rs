//! Shares an [`Inbox`] between the control loop and the task of an agent.
//!
//! Each of tens of thousands of agents has a mailbox, which is nearly always empty. Its content is therefore boxed.

use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio::sync::Notify;

use super::throttle::PendingChangesGuard;
use super::{Inbox, LeaseCheck, Message};

/// Everything that has arrived since the agent last emptied its mailbox.
#[derive(Debug, Default)]
pub(super) struct Mail {
    pub(super) inbox: Inbox,
    /// `None` if no message contained changes.
    pub(super) pending_changes: Option<PendingChangesGuard>,
}

#[derive(Debug, Default)]
pub(super) struct Mailbox {
    mail: Mutex<Option<Box<Mail>>>,
    arrived: Notify,
}

impl Mailbox {
    pub(super) fn push(&self, message: Message, lease: LeaseCheck, pending_changes: Option<PendingChangesGuard>) {
        let mut slot = self.lock();
        let mail = slot.get_or_insert_default();
        mail.inbox.push(message, lease);
        if pending_changes.is_some() {
            mail.pending_changes = pending_changes;
        }
        self.arrived.notify_one();
    }

    /// Empties the mailbox without waiting.
    pub(super) fn try_recv(&self) -> Option<Box<Mail>> {
        self.lock().take()
    }

    /// Waits for a message, and empties the mailbox. Only one task may wait at a time.
    pub(super) async fn recv(&self) -> Box<Mail> {
        loop {
            if let Some(mail) = self.try_recv() {
                return mail;
            }
            self.arrived.notified().await;
        }
    }

    fn lock(&self) -> MutexGuard<'_, Option<Box<Mail>>> {
        self.mail.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::agent::{ApplyRequest, Scope};

    #[tokio::test]
    async fn waiting_receiver_gets_an_order_that_follows_any_number_of_probes() {
        let mailbox = Arc::new(Mailbox::default());
        let receiver = tokio::spawn({
            let mailbox = Arc::clone(&mailbox);
            async move { mailbox.recv().await }
        });
        tokio::task::yield_now().await;
        let send = |message| mailbox.push(message, LeaseCheck::unlimited(), None);
        for number in 0..1_000 {
            send(Message::QuerySets { session: 1, sets: vec![format!("n{}/meminfo", number % 64)], is_urgent: true });
        }
        let order = ApplyRequest {
            session: 1,
            changes: Arc::default(),
            scope: Scope::default(),
            within: None,
            has_slow_plugin: false,
        };
        send(Message::ApplyRequest(order));

        let work = receiver.await.unwrap().inbox.work;
        assert!(work.order.is_some());
        assert_eq!(work.probe.sets.len(), 64);
    }
}
