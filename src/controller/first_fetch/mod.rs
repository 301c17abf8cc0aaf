//! Shortens the gap after a move.
//!
//! | Module | Job |
//! |---|---|
//! | [`boosting`] | Decides which aggregators need a boost |
//! | [`served_ticks`] | Finds the tick up to which the moving sets were stored |

pub(super) mod boosting;
pub(super) mod served_ticks;
