//! Fetches the first sample of metric sets that arrive by a new path, without a gap and without a duplicate.
//!
//! # The rule
//!
//! A new copy of a set always stores its first fetch. That fetch must therefore find the first sample that the old copy
//! has not stored ([`crate::ldmsd::operations::moving`]). The regular tick for that sample is the *missed tick*. The
//! regular updaters would need two ticks, one to look a set up and one to fetch it.
//!
//! A *boost* is a temporary fast updater that makes the first fetch in their place. Each aggregator on the new path
//! gets one. On a storing aggregator it starts at the missed tick, or at once if that is in doubt, because a duplicate
//! is better than a loss.
//!
//! # What triggers a boost
//!
//! | Trigger | Request |
//! |---|---|
//! | A plan has moved producers ([`MovePhase`]) | [`boosting::for_move`] |
//! | A deliberate disconnection has ended | [`boosting::for_reconnect`] |
//! | A group gets its first plan while a level before it fails over | [`boosting::for_first_plan`] |
//! | The producer for a hung aggregator is stopped, which frees the names of its sets | [`boosting::for_released_sets`] |
//! | An aggregator's tick was too late for the next level ([`late_ticks`]) | [`boosting::for_late_tick`] |
//! | A dead connection is restarted | [`Repair::Reconnect`] |
//! | A producer has its sets again, or they have come back upstream | `daemon::returns` |
//! | The previous maestro instance has left sets without a sample | `daemon::abandoned_sets` |
//! | An aggregator is unresponsive. This boost only tests whether fetches hang | [`boosting::for_suspect`] |
//!
//! # Who decides
//!
//! | Question | Answer |
//! |---|---|
//! | Which aggregators, and which sets? | [`boosting`], as one [`BoostRequest`] for each aggregator |
//! | Up to which tick were the old copies stored? | [`served_ticks`], with the evidence of [`tick_probes`] |
//! | Which tick is then missed, and do the intervals allow an exact move? | [`ExactTiming`] |
//! | Does a handover use a boost, or the regular ticks? When does the previous owner stop? | `group::handover` and `group::handover_progress` |
//!
//! # Who executes
//!
//! 1. The [`Boosts`] of the aggregator's reconciler keep a request until its start, and merge those for the same tick.
//! 2. A boost that is due is part of the desired state, so [`crate::desired`] adds its updater like any other.
//! 3. The reconciler queries the sets until each has a sample, or none makes progress. The boost then leaves the desired
//!    state, and its updater is deleted.
//!
//! A storing aggregator drops its boosts for a moment to stop a producer (`daemon::gate`). [`exit`] ends them when
//! maestro stops.
//!
//! [`BoostRequest`]: super::facts::boost_request::BoostRequest
//! [`Boosts`]: super::daemon::Boosts
//! [`ExactTiming`]: super::facts::update_schedule::ExactTiming
//! [`MovePhase`]: super::group::plan::MovePhase
//! [`Repair::Reconnect`]: super::repairs::connection_repair::Repair::Reconnect

pub(super) mod boosting;
pub(super) mod exit;
pub(super) mod late_ticks;
pub(super) mod served_ticks;
pub(super) mod tick_probes;
