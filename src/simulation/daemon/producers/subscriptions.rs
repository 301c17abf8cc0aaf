//! Subscriptions to the streams and messages of producers.

use super::producer_regex;
use crate::ldmsd::{Attribute, Verb};
use crate::simulation::daemon::request::{Attributes, Outcome, Reply, errno};
use crate::simulation::daemon::services::SubscriptionKind;
use crate::simulation::daemon::{Action, Daemon, LdmsVersion};

impl Daemon {
    /// Validates and records a subscription. No stream or message data is simulated, and a real aggregator cannot be
    /// queried for its subscriptions either.
    pub(crate) fn prdcr_subscribe(&mut self, verb: Verb, attributes: &Attributes) -> Outcome {
        // A real daemon also names the wrong verb in this message.
        let text = attributes.require(Attribute::Regex, "The attribute 'regex' is required by prdcr_stop_regex.")?;
        producer_regex(text)?;
        match (attributes.get(Attribute::Stream), attributes.get(Attribute::MessageTag)) {
            (Some(stream), Some(tag)) if verb == Verb::PrdcrSubscribe => {
                let text = format!(
                    "Only one of the 'stream' or `msg` attributes can be specified. Got: stream={stream} and message={tag}"
                );
                Err(Reply::error(errno::EINVAL, text))
            }
            (None, None) if self.imitation == LdmsVersion::V44 => {
                Err(Reply::error(errno::EINVAL, "The attribute 'stream' is required by prdcr_subscribe_regex."))
            }
            (None, None) => Err(Reply::error(errno::EINVAL, "One of the 'stream' or `msg` attributes is required.")),
            (stream, _) => {
                let kind = if stream.is_some() { SubscriptionKind::Stream } else { SubscriptionKind::Messages };
                if verb == Verb::PrdcrSubscribe {
                    self.services.subscriptions.push(kind);
                    self.services.subscribed_streams.extend(stream.map(str::to_owned));
                } else {
                    self.unsubscribe(kind);
                }
                Ok(Reply::ok())
            }
        }
    }

    /// Removes subscriptions. From 4.5 on, ldmsd crashes if a message subscription follows the stream subscription that
    /// is removed.
    fn unsubscribe(&mut self, kind: SubscriptionKind) {
        let mut later = self.services.subscriptions.iter().skip_while(|subscribed| **subscribed != kind);
        let mixed = kind == SubscriptionKind::Stream && later.any(|subscribed| *subscribed != kind);
        if mixed && self.imitation != LdmsVersion::V44 {
            self.actions
                .push(Action::Exit { reason: "4.5 and later die of prdcr_unsubscribe of a stream before messages" });
        }
        self.services.subscriptions.retain(|subscribed| *subscribed != kind);
    }
}
