//! Decides what every ldmsd should be, and what to send so that it becomes so.
//!
//! [`Site::daemon_config`] is the one place that knows what a cluster asks of a daemon, [`changes`] the one place that
//! turns the difference between that and an [`Observation`] into commands. Both are pure. A daemon that is as it should
//! be yields no change, so applying the changes twice sends nothing the second time.
//!
//! Where the order of commands matters to a live daemon, the module that makes them says so
//! (producers, updaters, storage policies, plugins).

mod advertising;
mod change;
mod config;
mod coverage;
mod daemon_config;
mod inventory;
mod plugin_config;
mod plugins;
mod policies;
mod producers;
mod pruning;
mod renamed;
mod review;
mod second_cluster;
mod sent;
mod services;
mod site;
pub mod startup;
mod store_plugins;
mod strangers;
#[cfg(test)]
mod tests;
mod unshown;
mod updaters;

pub use advertising::advertisers_to_all;
pub use change::{AppliedEntry, Change, Step, Subject};
pub use config::{
    AdvertiserWanted, Advertising, Assignment, BoostConfig, DaemonConfig, ListenWanted, PluginWanted, PolicyWanted,
    ProducerDefinition, ProducerWanted, Roles, Run, Schedule, UpdaterWanted,
};
pub use coverage::Coverage;
pub use inventory::{GivenPlugin, Inventory};
pub use plugins::{SamplerPlugin, revival, samplers};
pub use producers::{doubt_messages, undeletable};
pub use pruning::note_what_left;
pub use renamed::Renamed;
pub use review::{needing_restart, review};
pub use second_cluster::is_shared;
pub use services::{failed_to_listen, has_levels_of_logs, is_enabled, no_log_file};
pub use site::Site;
pub use store_plugins::{record_store_change, stores_needing_restart, withhold_premature_policies};
pub use strangers::Strangers;
pub use updaters::{JUST_MORE_THAN_A_SECOND_US, boost_interval_us, sets_by_name};
pub(crate) use updaters::{belongs_to, is_made_by_maestro};

use crate::ldmsd::{Numbering, Observation};
pub use sent::{DaemonRecord, LastApplied};

/// The changes that make a daemon what `config` says.
///
/// `last_applied` holds what has been sent to this run of the daemon and cannot be observed.
pub fn changes(
    config: &DaemonConfig,
    observed: &Observation,
    last_applied: &LastApplied,
    numbering: Numbering,
) -> Vec<Change> {
    let mut changes = Vec::new();
    services::changes(config, last_applied, numbering, &mut changes);
    // Old samplers go before new ones are loaded, which may publish sets of the same names.
    plugins::prune(config, observed, last_applied, numbering, false, &mut changes);
    plugins::changes(config, observed, last_applied, numbering, &mut changes);
    services::sampler_policy(config, last_applied, &mut changes);
    services::logs(config, last_applied, numbering, &mut changes);
    let going = producers::going(config, observed, last_applied);
    producers::changes(config, observed, last_applied, &going, &mut changes);
    advertising::changes(config, observed, last_applied, &mut changes);
    policies::changes(config, observed, last_applied, numbering, &mut changes);
    // A store plugin can only go when no policy uses it any more.
    plugins::prune(config, observed, last_applied, numbering, true, &mut changes);
    updaters::changes(config, observed, last_applied, &going, &mut changes);
    producers::start_standbys(config, observed, &going, &mut changes);
    changes
}
