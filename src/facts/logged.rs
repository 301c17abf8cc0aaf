//! Notes in the event log what is logged. So nothing that an operator is told can be missing there. But everybody can read
//! the event log, and the log may quote files that hold secrets. What a message quotes, it has on further lines, or the
//! whole message is for the log only.

use std::fmt;

use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::layer::{Context, Layer};

use super::event::LOG_ONLY;
use super::logged_event::public;
use super::{Facts, LoggedEvent};

/// Notes the first line of each message of the log. Which messages these are is decided by the filter that this layer is
/// given.
#[derive(Debug)]
pub struct Logged(pub Facts);

impl<S: Subscriber> Layer<S> for Logged {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        if event.metadata().target() == LOG_ONLY {
            return;
        }
        let mut message = Message::default();
        event.record(&mut message);
        let (line, says_more) = message.0.split_once('\n').map_or((&*message.0, false), |(first, _)| (first, true));
        self.0.note(LoggedEvent::told(*event.metadata().level() <= Level::WARN, public(line, says_more)));
    }
}

#[derive(Default)]
struct Message(String);

impl Visit for Message {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        if field.name() == "message" {
            self.0 = format!("{value:?}");
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tracing::{info, subscriber, warn};
    use tracing_subscriber::prelude::*;

    use super::*;

    #[test]
    fn what_a_message_quotes_stays_in_the_log() {
        let facts = Facts::default();
        subscriber::with_default(tracing_subscriber::registry().with(Logged(facts.clone())), || {
            warn!("agg-1 has ended; its log ends:\n    password hunter2");
            warn!(target: LOG_ONLY, "`hunter2` is no variable with a value");
            info!("taken: password=hunter2");
        });
        let texts: Vec<String> = facts.since(Duration::MAX, None).into_iter().map(|event| event.text).collect();
        assert_eq!(texts, ["agg-1 has ended; its log ends (the log of maestro says more)", "taken: password=(hidden)"]);
    }
}
