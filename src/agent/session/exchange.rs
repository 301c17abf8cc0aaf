//! A batch of commands that is in flight, and the responses that have arrived for it.

use std::sync::Arc;

use crate::agent::query::StatusQuery;
use crate::ldmsd::status::SetInfo;
use crate::ldmsd::{Command, Response};
use crate::util::MonoTime;

/// Commands to send without waiting for responses in between.
#[derive(Debug, Clone)]
pub struct Batch {
    /// Pass the responses to [`Session::on_response`](super::Session::on_response), in the same order.
    pub commands: Arc<[Command]>,
    /// Whether to request the directory of metric sets after the commands. Pass the result to
    /// [`Session::on_directory`](super::Session::on_directory).
    pub directory: bool,
}

/// Why a batch is sent, which determines how its responses are parsed.
#[derive(Debug)]
pub(super) enum Purpose {
    /// A probe, followed by one query for each of these metric sets.
    Probe { sets: Vec<String> },
    /// A listing of all metric sets that an aggregator collects.
    SetListing,
    /// A query for everything, or for the parts that may have changed.
    Status(StatusQuery),
    /// Changes of the current `ApplyRequest`.
    Changes,
    /// A query after the changes of the current `ApplyRequest`.
    ReadBack(StatusQuery),
}

#[derive(Debug)]
pub(super) struct Exchange {
    pub(super) purpose: Purpose,
    pub(super) batch: Batch,
    pub(super) responses: Vec<Response>,
    pub(super) directory: Option<Vec<SetInfo>>,
    pub(super) sent_at: MonoTime,
    /// When the wait for the next response began: normally at the previous response, or when the batch was sent.
    pub(super) waiting_since: MonoTime,
    /// When the grace period at the end of the current timeout began; `None` before that.
    pub(super) grace_since: Option<MonoTime>,
    /// Whether all responses get `AgentSettings::timeout` instead of the shorter `probe_deadline`, whatever the
    /// command.
    pub(super) expects_slow_responses: bool,
}

impl Exchange {
    pub(super) fn new(purpose: Purpose, batch: Batch, expects_slow_responses: bool, now: MonoTime) -> Exchange {
        Exchange {
            purpose,
            responses: Vec::with_capacity(batch.commands.len()),
            batch,
            directory: None,
            sent_at: now,
            waiting_since: now,
            grace_since: None,
            expects_slow_responses,
        }
    }

    /// Returns the command whose response is next, or `None` if the directory is next.
    pub(super) fn awaited_command(&self) -> Option<&Command> {
        self.batch.commands.get(self.responses.len())
    }

    pub(super) fn is_complete(&self) -> bool {
        self.responses.len() >= self.batch.commands.len() && self.directory.is_some() == self.batch.directory
    }
}
