//! Computes the desired state of each ldmsd, and the commands that bring the daemon to that state.
//!
//! [`IndexedCluster::daemon_config`] derives the desired state from the cluster configuration. [`changes`] turns the
//! difference between that state and an [`Observation`] into commands. Both functions are pure. A daemon in its desired
//! state yields no change, so reconciliation is idempotent.
//!
//! Some configuration is *write-only*: ldmsd accepts it but never reports it. [`LastApplied`] records what was sent.
//!
//! Where the order of commands matters to a running daemon, the module that builds them documents it (producers,
//! updaters, storage policies, plugins).
//!
//! Each module answers one question, and uses only the modules above it in this table. `tests/sources.rs` enforces that.
//!
//! | Module | Question |
//! |---|---|
//! | [`subject`], [`advertiser_names`], [`derived_names`], [`inventory`] | What are the objects of a daemon called, and which does maestro manage? |
//! | [`config`], [`plugin_config`] | What does a desired state consist of? Which `config` does a plugin get on this node? |
//! | [`derived_policies`] | Which policy stores one of several lists of metrics? |
//! | [`comparison`] | Does a reported value equal the desired one? |
//! | [`write_only`], [`applied_key`], [`change`], [`last_applied`] | What is a change, and what is recorded of the commands that a daemon does not report? |
//! | [`services`], [`plugin_variables`] | When are the environment, the options and the listeners sent? Which plugin has read an outdated one? |
//! | [`advertising`], [`producer_listeners`] | To which aggregators does a daemon advertise itself, and which listeners accept it? |
//! | [`indexed_cluster`], [`omitted_auth`] | What is derived once for each configuration? Which authentication applies if the file gives none? |
//! | [`updaters`], [`producers`], [`policies`] | Which commands add, replace and remove these objects, in which order? |
//! | [`destinations`], [`store_plugins`], [`plugins`] | When may a plugin be loaded, configured or unloaded? |
//! | [`write_meter`] | When does a CSV store get the plugin that counts its written bytes? |
//! | [`variable_order`] | What waits for a variable? |
//! | [`set_names`], [`renamed`] | What is a metric set called, and would a reload rename it? |
//! | [`second_cluster`], [`advertiser_hosts`], [`unmanaged`], [`doubled_data`] | Which objects belong to someone else, and which of them double maestro's data? |
//! | [`withholding`] | Which objects are left out, because they would crash the daemon? |
//! | [`pruning`], [`review`](mod@review) | Which objects has the configuration lost? Which records no longer match the daemon? |
//! | [`startup`] | What does the generated file of a daemon contain? |
//! | [`daemon_config`] | What is the desired state of one daemon? |
//! | [`edits`](mod@edits) | What becomes of each object that a daemon reports, for a preview? |

mod advertiser_hosts;
mod advertiser_names;
mod advertising;
mod applied_key;
mod change;
mod comparison;
mod config;
mod daemon_config;
mod derived_names;
mod derived_policies;
mod destinations;
mod doubled_data;
mod edits;
mod indexed_cluster;
mod inventory;
mod last_applied;
mod omitted_auth;
mod plugin_config;
mod plugin_variables;
mod plugins;
mod policies;
mod producer_listeners;
mod producers;
mod pruning;
mod renamed;
mod review;
mod second_cluster;
mod services;
mod set_names;
pub mod startup;
mod store_plugins;
mod subject;
#[cfg(test)]
mod tests;
mod unmanaged;
mod updaters;
mod variable_order;
mod withholding;
pub(crate) mod write_meter;
mod write_only;

pub(crate) use advertiser_hosts::AdvertiserHosts;
pub(crate) use advertiser_names::advertiser_in_use;
pub use applied_key::AppliedKey;
pub use change::{AppliedEntry, Change, Step, WriteAhead};
pub(crate) use comparison::{Difference, Edit};
pub use config::{
    AdvertiserWanted, Advertising, Assignment, Binding, BoostConfig, DaemonConfig, ListenWanted, PluginWanted,
    PolicyWanted, ProducerDefinition, ProducerWanted, Roles, Run, Schedule, SetNaming, UpdaterWanted,
};
pub(crate) use derived_names::{OPENER_PREFIX, Suffix, derived_from};
pub(crate) use doubled_data::{duplicate_plugins, duplicate_policies};
pub(crate) use edits::edits;
pub use indexed_cluster::IndexedCluster;
pub use inventory::{Inventory, ManagedPlugin};
pub(crate) use plugin_variables::outdated_variables;
pub(crate) use plugins::DaemonPlugins;
pub use plugins::{SamplerPlugin, samplers};
pub(crate) use policies::{has_desired_attributes, is_narrowed};
pub(crate) use producers::to_delete as producers_to_delete;
pub use producers::undeletable;
pub(crate) use producers::{invalidate_message_subscriptions, needs_shorter_timer};
pub(crate) use pruning::record_removed_objects;
pub use renamed::Renamed;
pub(crate) use review::removed_items_needing_restart;
pub use review::review;
pub use services::is_enabled;
pub(crate) use services::{failed_to_listen_entry, has_per_log_levels, no_log_file_entry};
pub(crate) use store_plugins::{is_premature_policy, record_store_change, stores_needing_restart};
pub use subject::Subject;
pub(crate) use unmanaged::{UnmanagedObjects, untouched_objects};
pub(crate) use updaters::ownership::{implemented_by, is_made_by_maestro};
pub(crate) use updaters::{boosts_in, sets_by_name};
pub use withholding::Withheld;

use crate::ldmsd::{Numbering, Observation, Standing};
pub use last_applied::{DaemonRecord, LastApplied};

/// Returns the changes that bring a daemon to the state `config`.
///
/// `last_applied` holds the write-only configuration that was sent to the daemon's current process.
pub fn changes(
    config: &DaemonConfig,
    observed: &Observation,
    last_applied: &LastApplied,
    numbering: Numbering,
) -> Vec<Change> {
    let mut changes = Vec::new();
    let plugins = DaemonPlugins::new(config, observed, last_applied, numbering);
    services::changes(config, last_applied, numbering, &mut changes);
    // Old samplers are unloaded first, because new ones may publish sets of the same names.
    plugins.prune(false, &mut changes);
    plugins.changes(&mut changes);
    // Only the development branch has these commands, so the daemon must have been identified.
    if observed.build.standing != Standing::Unread {
        services::sampler_policy(config, last_applied, &mut changes);
    }
    services::logs(config, last_applied, numbering, &mut changes);
    let to_delete = producers::to_delete(config, observed, last_applied);
    producers::changes(config, observed, last_applied, &to_delete, &mut changes);
    advertising::changes(config, observed, last_applied, &mut changes);
    producer_listeners::changes(config, observed, last_applied, &mut changes);
    policies::changes(config, observed, last_applied, numbering, &mut changes);
    // A store plugin can be unloaded only when no policy uses it.
    plugins.prune(true, &mut changes);
    updaters::changes(config, observed, last_applied, &to_delete, &mut changes);
    producers::start_standbys(config, observed, &to_delete, &mut changes);
    variable_order::apply(&mut changes, &plugins, last_applied);
    // Attributes that the daemon has already do not wait, because a failover may need them.
    for change in &mut changes {
        if change.remember.as_ref().is_some_and(|entry| last_applied.has_new_attributes(entry)) {
            change.write_ahead = WriteAhead::IfPossible;
        }
    }
    changes
}
