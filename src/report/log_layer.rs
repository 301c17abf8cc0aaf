//! A `tracing` layer that copies log messages to the event log, so that the event log misses nothing.
//!
//! Everybody can read the event log, but a log message may quote a file that contains secrets. Such a message must put
//! the quotation after its first line, or use the target [`LOG_ONLY`].

use std::fmt;

use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::layer::{Context, Layer};

use super::event::LOG_ONLY;
use super::logged_event::public;
use super::{EventRecorder, LoggedEvent};
use crate::util::{Name, hostlist};

/// Copies the first line of each log message to the event log, with its code, daemons and group. The filter of this
/// layer decides which messages it sees.
#[derive(Debug)]
pub(crate) struct EventLogLayer(pub EventRecorder);

impl<S: Subscriber> Layer<S> for EventLogLayer {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        if event.metadata().target() == LOG_ONLY {
            return;
        }
        let mut fields =
            EventFieldVisitor(LoggedEvent::from_text(*event.metadata().level() <= Level::WARN, String::new()));
        event.record(&mut fields);
        self.0.record(fields.0);
    }
}

/// Fills in an event from the fields that [`ClusterEvent::log`](super::ClusterEvent::log) sets.
struct EventFieldVisitor(LoggedEvent);

impl Visit for EventFieldVisitor {
    fn record_str(&mut self, field: &Field, value: &str) {
        match field.name() {
            "code" => self.0.code = value.to_owned().into(),
            "daemons" if !value.is_empty() => {
                self.0.daemons = hostlist::expand(value).unwrap_or_default().into_iter().map(Name::from).collect();
            }
            "group" => self.0.group = Some(value.into()),
            _ => {}
        }
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        if field.name() == "resolved" {
            self.0.is_resolved = value;
        }
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        if field.name() == "message" {
            let message = format!("{value:?}");
            self.0.text = match message.split_once('\n') {
                Some((first_line, _)) => public(first_line, true),
                None => public(&message, false),
            };
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tracing::{info, warn};
    use tracing_subscriber::prelude::*;

    use super::*;
    use crate::report::{ClusterEvent, Code};
    use crate::simulation::testbed::with_subscriber;

    #[test]
    fn logged_event_keeps_its_code_daemons_and_group() {
        let recorder = EventRecorder::default();
        let daemons = ["agg-1", "agg-2"].map(Name::from);
        let event = ClusterEvent {
            code: Code::new("SOME_CODE"),
            is_resolved: true,
            what: "up".into(),
            ..ClusterEvent::default()
        };
        let event = event.of(&daemons).in_group(&"level-1".into());
        with_subscriber(tracing_subscriber::registry().with(EventLogLayer(recorder.clone())), || event.log());
        let recorded = recorder.own_since(Duration::MAX);
        assert_eq!(recorded.len(), 1);
        assert_eq!(*recorded[0], LoggedEvent { at_ms: recorded[0].at_ms, ..LoggedEvent::from(&event) });
    }

    #[test]
    fn quoted_lines_are_not_copied_to_the_event_log() {
        let recorder = EventRecorder::default();
        with_subscriber(tracing_subscriber::registry().with(EventLogLayer(recorder.clone())), || {
            warn!("agg-1 has ended; its log ends:\n    password hunter2");
            warn!(target: LOG_ONLY, "`hunter2` is no variable with a value");
            info!("taken: password=hunter2");
        });
        let texts: Vec<String> = recorder.since(Duration::MAX).into_iter().map(|event| event.text).collect();
        assert_eq!(texts, [&*public("agg-1 has ended; its log ends", true), "taken: password=(hidden)"]);
    }
}
