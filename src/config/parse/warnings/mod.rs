//! Warns about configurations that are valid but probably unintended, such as data that is never fetched, daemons that
//! are never configured, and updaters and stores that receive nothing.
//!
//! All checks except [`spelling`] examine the finished [`Cluster`]. There is no warning if the file does not determine
//! the outcome.

mod authentication;
mod configuration;
mod data;
mod hints;
mod instances;
mod offsets;
pub(super) mod pairing;
mod placement;
mod reconnect;
mod set_names;
pub(super) mod spelling;
mod stored_twice;
mod stores;
mod streams;
mod unpulled;
mod unstored;
mod updaters;
mod variables;

use std::sync::Arc;

use crate::config::model::{Cluster, Relations};
use crate::config::yaml::diagnostic::Report;
use data::SampledData;

pub(super) fn check(cluster: &Cluster, report: &Report) {
    let relations = Relations::of(cluster);
    let data = SampledData::of(cluster, &relations);
    let mut resolved = cluster.clone();
    resolved.resolve_interval_variables();
    offsets::check(&resolved, &relations, report);
    variables::check(&resolved, report);
    authentication::check(cluster, report);
    instances::check(cluster, &relations, report);
    configuration::check(cluster, &relations, report);
    let has_useless_updater = updaters::check(cluster, &relations, &data, report);
    stores::check(cluster, &relations, &data, report);
    unstored::check(cluster, &relations, &data, report);
    let resolved = Arc::new(cluster.clone()).resolved_for_daemons();
    updaters::check_push(&resolved, &relations, report);
    reconnect::check(&resolved, report);
    hints::check(&resolved, &relations, report);
    placement::check(&resolved, &relations, report);
    if !has_useless_updater {
        unpulled::check(&resolved, &relations, report);
    }
    streams::check(cluster, &relations, report);
    set_names::check(cluster, &relations, report);
}
