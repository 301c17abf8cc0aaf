//! Renders the status of a cluster as plain text, for `maestro_ctrl status` and for `curl`.

mod conditions;
mod name_lists;
mod overview;
mod table;

pub use overview::overview;
pub(crate) use overview::{samplers, service, since, state, upgrades, wrap_below_first_line};
pub(crate) use table::table;
