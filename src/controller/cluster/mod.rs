//! All daemons together: their views, and the paths of metric sets through them.
//!
//! | Module | Job |
//! |---|---|
//! | [`daemons`] | Holds the daemons of this maestro instance, and the views of the others |
//! | [`views`] | What a decision may read about any daemon |
//! | [`downstream`] | Follows the metric sets of a daemon through the levels |
//! | [`set_counts`] | Estimates how many metric sets a producer offers |

pub(super) mod daemons;
pub(super) mod downstream;
pub(super) mod set_counts;
pub(super) mod views;
