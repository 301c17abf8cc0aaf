//! Daemons converge to the configuration, from any state and through any change.

pub(crate) mod addresses;
pub(crate) mod checkpoint;
pub(crate) mod drift;
pub(crate) mod edits;
mod generated_files;
pub(crate) mod initial_states;
pub(crate) mod omitted_auth;
mod removed_advertisers;
pub(crate) mod set_deletions;
pub(crate) mod set_names;
pub(crate) mod settings;
pub(crate) mod subscriptions;
mod variables;
