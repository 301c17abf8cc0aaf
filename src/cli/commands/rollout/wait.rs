//! Polls the status for a [`Judge`], and notices when another configuration replaces the one that it judges.

use std::time::Duration;

use itertools::Itertools;
use tokio::time::{Instant, sleep};

use super::failure::Failure;
use super::judge::{Judge, Ruling};
use crate::cli::commands::drain::wait::{PATIENCE, POLL_INTERVAL, leader_status};
use crate::cli::commands::saving::Interruptions;
use crate::cli::output::errln;
use crate::cli::selection::EtcdTarget;
use crate::config_store::StoreError;
use crate::report::severity::GRACE_PERIOD;
use crate::report::status::Status;
use crate::util::printable;

/// The least time between two lines about the progress.
const LINE_INTERVAL: Duration = Duration::from_secs(5);

/// A stored configuration to wait for.
#[derive(Clone, Copy)]
pub(super) struct Wait<'a> {
    pub(super) target: &'a EtcdTarget,
    /// The number in the history.
    pub(super) number: u32,
    pub(super) revision: i64,
    pub(super) timeout: Duration,
}

pub(super) enum Ending {
    /// With remarks.
    Succeeded(Vec<String>),
    Failed(Box<Failure>),
    /// With the message.
    Replaced(String),
    Interrupted,
}

impl Wait<'_> {
    /// Prints what is awaited until the wait ends.
    pub(super) async fn follow(self, judge: Judge<'_>, interruptions: &mut Interruptions) -> Ending {
        tokio::select! {
            ending = self.poll(judge) => ending,
            () = interruptions.next() => Ending::Interrupted,
        }
    }

    async fn poll(self, mut judge: Judge<'_>) -> Ending {
        let started = Instant::now();
        let (mut answered_at, mut next_line_at, mut shown) = (started, started, String::new());
        // Up to this revision, etcd has had no other configuration. A load of the same file can also raise it.
        let (mut own_until, mut active) = (Some(self.revision), None);
        loop {
            sleep(POLL_INTERVAL).await;
            let mut ruling = match leader_status(&self.target.maestro).await {
                Ok(status) => {
                    (answered_at, active) = (Instant::now(), status.configuration.revision);
                    judge.observe(&status)
                }
                Err(reason) if answered_at.elapsed() > PATIENCE => failed(&judge, "maestro is gone", &reason),
                Err(reason) => {
                    judge.on_leaderless();
                    Ruling::Waiting(format!("waiting for maestro: {reason}"))
                }
            };
            let is_late = started.elapsed() >= self.timeout;
            if active > own_until || is_late || !matches!(ruling, Ruling::Waiting(_)) {
                match self.replacement().await {
                    Ok(Some(message)) => return Ending::Replaced(message),
                    Ok(None) => own_until = own_until.max(active),
                    Err(error) if active > own_until => ruling = Ruling::Waiting(format!("waiting for etcd: {error}")),
                    Err(_) => {}
                }
            }
            if is_late && let Ruling::Waiting(awaited) = &ruling {
                ruling =
                    failed(&judge, &format!("gave up after {}", humantime::format_duration(self.timeout)), awaited);
            }
            match ruling {
                Ruling::Succeeded(remarks) => return Ending::Succeeded(remarks),
                Ruling::Failed(failure) => return Ending::Failed(failure),
                Ruling::Waiting(awaited) if awaited != shown && Instant::now() >= next_line_at => {
                    errln!("{}", awaited.lines().map(printable).join("\n"));
                    (shown, next_line_at) = (awaited, Instant::now() + LINE_INTERVAL);
                }
                Ruling::Waiting(_) => {}
            }
        }
    }

    /// Returns the message if etcd has another configuration now.
    async fn replacement(self) -> Result<Option<String>, StoreError> {
        let Wait { target, number, .. } = self;
        let what = match target.store.editions(&target.prefix).await?.first() {
            Some(active) if active.number == number => return Ok(None),
            Some(active) => format!("replaced by configuration {}", active.number),
            None => "deleted".to_owned(),
        };
        Ok(Some(format!(
            "configuration {number} was {what} during the wait, and is not judged. See `maestro_ctrl history`"
        )))
    }
}

fn failed(judge: &Judge<'_>, outcome: &str, cause: &str) -> Ruling {
    Ruling::Failed(judge.failure(outcome, cause.lines().map(str::to_owned).collect()).into())
}

/// Returns the status, or `None` if no maestro is running. While instances start or take over, the status lacks old
/// problems, which would later seem new. It is then read again, for a limited time.
pub(super) async fn complete_status(target: &EtcdTarget) -> Option<Status> {
    let is_complete = |status: &Status| {
        let are_all_heard = status.maestros.iter().all(|instance| instance.silent.is_none());
        status.configuration.daemons == 0
            || (are_all_heard && status.samplers.unknown.is_empty() && status.is_settled())
    };
    let limit = Instant::now() + PATIENCE;
    let mut trusted_from = None;
    loop {
        let status = target.maestro.query::<Status>("/status").await.ok();
        if status.is_none() && !target.has_instances().await {
            return None;
        }
        let now = Instant::now();
        if !status.as_ref().is_some_and(is_complete) {
            if trusted_from.replace(now + GRACE_PERIOD).is_none() {
                errln!("waiting for a complete status before the change, for at most {} s", PATIENCE.as_secs());
            }
        } else if trusted_from <= Some(now) {
            return status;
        }
        if now >= limit {
            return Some(status.unwrap_or_default());
        }
        sleep(POLL_INTERVAL).await;
    }
}
