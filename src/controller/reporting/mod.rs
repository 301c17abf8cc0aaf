//! What the controller tells operators and other maestro instances. [`crate::report`] has the texts.
//!
//! | Module | Job |
//! |---|---|
//! | [`status`] | Builds the status |
//! | [`conditions`] | Merges each kind of finding into one condition |
//! | [`health_events`] | Decides which changes of a daemon's health are reported |
//! | [`restart_loss`] | Estimates the samples that a sampler's restart has cost |
//! | [`source_publisher`] | Sends a bulletin at once if the commands of another instance depend on a daemon |

pub(super) mod conditions;
pub(super) mod health_events;
pub(super) mod restart_loss;
pub(super) mod source_publisher;
pub(super) mod status;
