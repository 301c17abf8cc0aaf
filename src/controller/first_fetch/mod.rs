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
//! # When a sample is stored twice
//!
//! The first fetch does not wait for the missed tick, and may store a sample twice, in these cases:
//!
//! - The set's own interval is below 2 s or above 60 s.
//! - An aggregator fails while a tick is being stored. maestro allows 250 ms for that, plus 1 s for every 25,000 metric sets,
//!   or until the storing aggregator has responded after its tick.
//! - A storing aggregator hangs. When it wakes up, it also stores again until maestro has stopped its producers.
//! - maestro cannot reach a storing aggregator that is still running, and fails over.
//! - An aggregator fails while the first samples of an earlier move, or of a restarted sampler, are on their way. The same
//!   holds for a few seconds after a brief stall ([`late_ticks`]).
//! - A downstream aggregator restarts during a handover.
//! - maestro exits during a move, or another instance takes over.
//! - A metric set is sampled less often than it is fetched. For example, a set that is sampled every 5 s and fetched every
//!   second has a sample stored twice in most drains. To avoid that, give its updaters the same interval.
//! - An updater's `offset` is less than 100 ms after that of the samplers or of any upstream level, or less than 1.3 s
//!   before their next tick. `check` notes such offsets.
//! - The updater is a `push` updater, or an `auto_interval` updater whose `interval` is not that of both the set and its
//!   fastest hint, or it collects directly from samplers that the YAML file does not describe.
//! - A planned move takes place between storing aggregators that subscribe to streams or messages, or whose fastest updater
//!   is of one of the kinds above.
//!
//! If maestro is killed, loses its quorum or is paused between a move and the next sample, the moved metric sets lose that
//! sample unless an instance acts before the sample after it. The exposure lasts for up to one interval. On SIGTERM, maestro
//! fetches the pending samples before it exits, which takes up to 5 s.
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
