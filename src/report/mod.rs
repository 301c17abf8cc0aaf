//! Conditions and events: everything that maestro reports to operators.
//!
//! A [`Condition`] is a current problem or state, such as an aggregator that is down. A [`ClusterEvent`] happens once,
//! such as the start or the end of a condition. Both have a stable [`Code`], and both are declared in the [`catalog`],
//! which holds their texts. The log, status, web UI, metrics and notifications are views of these two.
//! [`status`] holds the status of a cluster, and derives conditions and notifications from it.

mod addresses;
mod answer;
pub mod catalog;
mod code;
pub mod completeness;
mod condition;
mod condition_log;
mod deferred_lines;
mod details;
mod down_reason;
mod event;
mod event_filter;
pub mod incidents;
mod log_layer;
mod logged_event;
mod recent;
mod recorder;
pub mod status;
mod template;
mod way;

pub use answer::Answer;
pub use catalog::severity::{Impact, Severity};
pub use code::Code;
pub use condition::{Cases, Condition, ConditionId};
pub(crate) use condition_log::{ConditionLog, Endings};
pub use down_reason::{DownCause, DownReason, Rejection};
pub use event::{ClusterEvent, Gap, MetricUpdate, Moving, SamplerGap};
pub use event_filter::{EventFilter, select};
pub(crate) use log_layer::EventLogLayer;
pub use logged_event::LoggedEvent;
pub(crate) use logged_event::{complete_since_ms, now_ms};
pub use recorder::EventRecorder;
pub use status::reason::StatusReason;
pub use template::{MessageTemplate, TOGETHER_MS};
pub(crate) use template::{clock, utc};
