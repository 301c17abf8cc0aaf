//! The message counts of an aggregator's subscriptions. They raise no condition, because silence is normal between jobs.

use serde::{Deserialize, Serialize};

use crate::util::printable;
use crate::util::words::{format_elapsed, pluralize};

/// A subscription of an aggregator.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Subscribed {
    pub kind: SubscriptionKind,
    /// The stream, or the expression for message tags, as configured.
    pub name: String,
    /// The streams or tags of which messages have arrived; `None` if that is unknown.
    pub received: Option<Vec<Arrivals>>,
    /// The number of further tags, which `received` has no room for.
    pub unlisted: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SubscriptionKind {
    Stream,
    MessageTag,
}

/// The messages of one stream or tag since the start of a daemon.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Arrivals {
    /// The name that a publisher has chosen.
    pub name: String,
    pub count: u64,
    /// When the last message arrived by the daemon's clock, in milliseconds since the epoch.
    pub last_ms: u64,
}

impl SubscriptionKind {
    /// Returns the key of such a subscription in the YAML file.
    pub(crate) fn key(self) -> &'static str {
        match self {
            SubscriptionKind::Stream => "stream",
            SubscriptionKind::MessageTag => "message_tag",
        }
    }
}

impl Subscribed {
    /// Returns a line for each stream or tag.
    pub(super) fn lines(&self, now_ms: u64) -> Vec<String> {
        let line =
            |name: &str, text: &str| format!("{} {}: {text}", self.kind.key().replace('_', " "), printable(name));
        let received = match self.received.as_deref() {
            None => return vec![line(&self.name, "unknown")],
            Some([]) => return vec![line(&self.name, "none yet")],
            Some(received) => received,
        };
        let listed = received.iter().map(|Arrivals { name, count, last_ms }| {
            let age = format_elapsed(now_ms.saturating_sub(*last_ms));
            line(name, &format!("{}, the last {age} ago", pluralize(*count as usize, "message")))
        });
        let unlisted = format!("{} with older messages", pluralize(self.unlisted, "more tag"));
        listed.chain((self.unlisted > 0).then(|| line(&self.name, &unlisted))).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_tell_silence_from_ignorance_and_keep_names_on_one_line() {
        let lines = |received, unlisted| {
            Subscribed { kind: SubscriptionKind::MessageTag, name: "app.*".into(), received, unlisted }.lines(8_000)
        };
        assert_eq!(lines(None, 0), ["message tag app.*: unknown"]);
        assert_eq!(lines(Some(Vec::new()), 0), ["message tag app.*: none yet"]);
        let arrivals = Arrivals { name: "app\nOK".into(), count: 12, last_ms: 5_000 };
        assert_eq!(
            lines(Some(vec![arrivals]), 2),
            [
                r"message tag app\nOK: 12 messages, the last 3 s ago",
                "message tag app.*: 2 more tags with older messages"
            ]
        );
    }
}
