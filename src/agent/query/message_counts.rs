//! Queries how many messages an aggregator's streams and message tags have received.

use std::collections::BTreeMap;

use super::reading::json;
use crate::config::model::MessagingService;
use crate::ldmsd::status::{MessageStats, Received, StreamStats};
use crate::ldmsd::{Command, Response, Verb};

/// The counters of each service, by stream or tag. A service without a usable reply is missing.
pub type MessageCounts = BTreeMap<MessagingService, BTreeMap<String, Received>>;

pub fn command(service: MessagingService) -> Command {
    Command::new(match service {
        MessagingService::Streams => Verb::StreamStatus,
        MessagingService::Messages => Verb::MsgStats,
    })
}

/// Parses the response to [`command`].
pub fn parse(service: MessagingService, response: &Response) -> Option<BTreeMap<String, Received>> {
    match service {
        MessagingService::Streams => json(Verb::StreamStatus, response).ok().map(|StreamStats(streams)| streams),
        MessagingService::Messages => json(Verb::MsgStats, response).ok().map(|MessageStats(tags)| tags),
    }
}
