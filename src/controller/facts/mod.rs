//! The values that the other parts of the controller exchange. Nothing here sends a command.
//!
//! | Module | Job |
//! |---|---|
//! | [`settings`] | Holds the options of the controller |
//! | [`view`] | The part of a daemon's state on which decisions about others depend |
//! | [`contact`] | Answers whether a daemon responds |
//! | [`sampler_report`] | The metric sets and the plugins of a sampler |
//! | [`metric_lists`] | The lists of metrics that the samplers have under each schema |
//! | [`copies`], [`store_progress`], [`sender_progress`] | Track the metric sets that an aggregator holds and stores |
//! | [`subscriptions`] | Picks what the subscriptions of an aggregator have received |
//! | [`drains`] | Holds the drains and pauses |
//! | [`refusing_policies`] | Tracks the storage policies that refuse the current metrics |
//! | [`update_schedule`] | Computes when updaters tick, and when sets can be deleted safely |
//! | [`workload`], [`responsiveness`] | Estimate how long a daemon is busy, from its metric sets and from its silences |
//! | [`boost_request`] | Says which metric sets a boost should fetch, and why |
//! | [`finding`] | A lasting problem that one place has found |

pub(super) mod boost_request;
pub(super) mod contact;
pub(super) mod copies;
pub(super) mod drains;
pub(super) mod finding;
pub(super) mod metric_lists;
pub(super) mod refusing_policies;
pub(super) mod responsiveness;
pub(super) mod sampler_report;
pub(super) mod sender_progress;
pub(super) mod settings;
pub(super) mod store_progress;
pub(super) mod subscriptions;
pub(super) mod update_schedule;
pub(super) mod view;
pub(super) mod workload;
