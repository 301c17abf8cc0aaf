//! Conditions about the `--notify` program.

use std::path::PathBuf;
use std::time::Duration;

use super::declare::conditions;
use crate::report::Condition;
use crate::util::Name;

/// Why the notification program has failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NotifierError {
    NotFound,
    /// The text is the error of the operating system.
    CannotStart(String),
    /// The text is the exit status or the signal.
    Failed(String),
    TimedOut(Duration),
}

conditions! {
    /// The notification program is missing, or its last run has failed.
    NOTIFICATION_FAILED = NotificationFailed { instance: Name, program: PathBuf, error: NotifierError } => {
        let program = program.display();
        let cause = match error {
            NotifierError::NotFound => format!("`{program}` does not exist or is not executable. Check `--notify`."),
            NotifierError::CannotStart(error) => format!("`{program}` cannot be started: {error}."),
            NotifierError::Failed(status) => format!("`{program}` failed ({status}). Its errors are in maestro's log."),
            NotifierError::TimedOut(limit) => format!("`{program}` was killed after {} s.", limit.as_secs()),
        };
        Condition::advisory(format!("maestro instance {instance} cannot send notifications"))
            .advice(format!("{cause} maestro retries each notification with backoff while it is still true."))
            .resolution(format!("the notification program `{program}` is working again"))
    }
}
