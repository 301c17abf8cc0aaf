//! Daemons converge to the configuration, from any state and through any change.

mod addresses;
mod checkpoint;
mod drift;
mod edits;
pub(crate) mod generated_files;
pub(crate) mod initial_states;
mod omitted_auth;
mod optional_keys;
mod reconnect;
mod removed_advertisers;
pub(crate) mod set_deletions;
mod set_names;
mod settings;
mod subscriptions;
mod takeover;
mod users_example;
mod variables;
