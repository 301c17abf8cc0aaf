//! Passes the record of sent notifications between the task that sends them and the checkpoint.

use tokio::sync::{mpsc, oneshot};

use super::{EventRecorder, lock};

#[derive(Debug, Default)]
pub(super) struct StoredNotifications {
    json: Option<String>,
    write: WriteProgress,
    /// Whether the changes that are not stored yet include a delivery, which a successor would repeat.
    has_unwritten_delivery: bool,
    /// Takes requests to read the state again. Absent or closed unless the checkpoint is in etcd.
    reader: Option<mpsc::UnboundedSender<oneshot::Sender<String>>>,
}

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum WriteProgress {
    Due,
    /// The checkpoint writer has taken the state, and retries until it is stored.
    Begun,
    #[default]
    Done,
}

impl EventRecorder {
    /// Returns the serialized notification state.
    pub(crate) fn notification_state(&self) -> Option<String> {
        lock(&self.0.notification_state).json.clone()
    }

    /// Waits for the notification in progress, if any. No other notification starts while the guard exists.
    pub(crate) async fn lock_notifications(&self) -> tokio::sync::MutexGuard<'_, ()> {
        self.0.notifications.lock().await
    }

    /// Sets the notification state that was read from the checkpoint, unless a newer one has yet to be written.
    pub(crate) fn load_notification_state(&self, notification_state: String) {
        let mut known = lock(&self.0.notification_state);
        if known.write == WriteProgress::Done {
            known.json = Some(notification_state);
        }
    }

    /// Makes the caller the reader for [`Self::reload_notification_state`]. It drops a request that it cannot answer.
    pub(crate) fn notification_state_requests(&self) -> mpsc::UnboundedReceiver<oneshot::Sender<String>> {
        let (reader, requests) = mpsc::unbounded_channel();
        lock(&self.0.notification_state).reader = Some(reader);
        requests
    }

    /// Reads the notification state from etcd, where another instance may have changed it.
    pub(crate) async fn reload_notification_state(&self) {
        let Some(reader) = lock(&self.0.notification_state).reader.clone() else { return };
        let (request, response) = oneshot::channel();
        if reader.send(request).is_ok()
            && let Ok(json) = response.await
        {
            self.load_notification_state(json);
        }
    }

    /// Sets the notification state, and schedules a write if it has changed.
    pub(crate) fn set_notification_state(&self, notification_state: String) {
        let mut known = lock(&self.0.notification_state);
        if known.json.as_ref() != Some(&notification_state) {
            known.json = Some(notification_state);
            known.write = WriteProgress::Due;
            self.0.changed.notify_one();
        }
    }

    /// Returns the notification state if it has changed since the last call.
    pub(crate) fn take_unwritten_notification_state(&self) -> Option<String> {
        let mut known = lock(&self.0.notification_state);
        if known.write != WriteProgress::Due {
            return None;
        }
        known.write = WriteProgress::Begun;
        known.json.clone()
    }

    /// Confirms that the notification state that was last taken is stored.
    pub(crate) fn mark_notification_state_written(&self) {
        let mut known = lock(&self.0.notification_state);
        if known.write == WriteProgress::Begun {
            known.write = WriteProgress::Done;
            known.has_unwritten_delivery = false;
        }
    }

    /// Records that the notification state that was last set includes a new delivery.
    pub(crate) fn mark_delivery(&self) {
        let mut known = lock(&self.0.notification_state);
        known.has_unwritten_delivery = known.write != WriteProgress::Done;
    }

    pub(crate) fn has_unwritten_delivery(&self) -> bool {
        lock(&self.0.notification_state).has_unwritten_delivery
    }

    /// Lets the next read replace the notification state, because another instance now maintains it.
    pub(crate) fn abandon_notification_state(&self) {
        let mut known = lock(&self.0.notification_state);
        known.write = WriteProgress::Done;
        known.has_unwritten_delivery = false;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn read_of_the_checkpoint_keeps_an_unwritten_notification_state() {
        let recorder = EventRecorder::default();
        recorder.set_notification_state("new".to_owned());
        recorder.load_notification_state("old".to_owned());
        assert_eq!(recorder.take_unwritten_notification_state().as_deref(), Some("new"));
    }

    #[test]
    fn delivery_during_a_write_stays_unwritten() {
        let recorder = EventRecorder::default();
        recorder.set_notification_state("first".to_owned());
        assert!(!recorder.has_unwritten_delivery());
        recorder.take_unwritten_notification_state();
        recorder.set_notification_state("second".to_owned());
        recorder.mark_delivery();
        recorder.mark_notification_state_written();
        assert_eq!(recorder.take_unwritten_notification_state().as_deref(), Some("second"));
        assert!(recorder.has_unwritten_delivery());
        recorder.mark_notification_state_written();
        assert!(!recorder.has_unwritten_delivery());
    }
}
