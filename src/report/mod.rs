//! Conditions and events: everything that maestro reports to operators.
//!
//! A [`Condition`] is a current problem or state, such as an aggregator that is down. A [`ClusterEvent`] happens once,
//! such as the start or the end of a condition. Both have a stable [`Code`], and both are declared in the [`catalog`],
//! which holds their texts. The log, status, web UI, metrics and notifications are views of these two.
//!
//! Each module uses only those before it in this table. `tests/sources.rs` enforces that.
//!
//! | Module | Content |
//! |---|---|
//! | [`code`], [`details`], [`severity`], [`template`] | What every report has |
//! | [`answer`], [`down_reason`], [`status_reason`], [`memory_use`], [`derived_container`], [`lack`] | Values that several reports share |
//! | [`event`], [`logged_event`], [`condition`] | The two kinds of report |
//! | [`catalog`] | Each report, with its texts and its meaning |
//! | [`addresses`], [`way`], [`condition_log`] | Whom a report concerns, and the events at the start and the end of a condition |
//! | [`recent`], [`incidents`], [`event_filter`] | The recent events, and those that explain a period |
//! | [`deferred_lines`], [`recorder`], [`log_layer`] | The log and the record of one process |
//! | [`status`] | The status of a cluster, and the conditions and notifications that follow from it |
//! | [`completeness`] | How complete the data of a period is |

mod addresses;
mod answer;
pub mod catalog;
mod code;
pub mod completeness;
mod condition;
mod condition_log;
mod deferred_lines;
mod derived_container;
mod details;
mod down_reason;
mod event;
mod event_filter;
pub mod incidents;
mod lack;
mod log_layer;
mod logged_event;
mod memory_use;
mod recent;
mod recorder;
pub(crate) mod severity;
pub mod status;
mod status_reason;
mod template;
mod way;

pub use answer::Answer;
pub use code::Code;
pub use condition::{Cases, Condition, ConditionId};
pub(crate) use condition_log::{ConditionLog, Endings};
pub use derived_container::DerivedContainer;
pub use down_reason::{DownCause, DownReason, Rejection};
pub use event::{ClusterEvent, Gap, MetricUpdate, Moving, SamplerGap};
pub use event_filter::{EventFilter, select};
pub use lack::{Extent, Lack};
pub(crate) use log_layer::EventLogLayer;
pub use logged_event::LoggedEvent;
pub(crate) use logged_event::{complete_since_ms, now_ms};
pub use memory_use::MemoryUse;
pub use recorder::EventRecorder;
pub use severity::{Impact, Severity};
pub use status_reason::StatusReason;
pub use template::{MessageTemplate, TOGETHER_MS};
pub(crate) use template::{clock, utc};
