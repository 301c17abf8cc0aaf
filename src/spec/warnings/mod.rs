//! Warns of what a file may say, but hardly means: data that nobody fetches, daemons that nobody configures, updaters and
//! stores that wait for something that does not come.
//!
//! All but [`spelling`] is found in the finished [`Cluster`]. Where the file leaves open what there will be, nothing is said.

mod configuration;
mod data;
mod instances;
mod offsets;
mod set_names;
pub(super) mod spelling;
mod stores;
mod streams;
mod unstored;
mod updaters;
mod variables;

use super::diagnostic::Report;
use crate::cluster::{Cluster, Relations};
use data::Data;

pub(super) fn raise(cluster: &Cluster, report: &Report) {
    let relations = Relations::of(cluster);
    let data = Data::of(cluster);
    let mut resolved = cluster.clone();
    resolved.resolve_times();
    offsets::check(&resolved, report);
    variables::check(&resolved, report);
    instances::check(cluster, &relations, report);
    configuration::check(cluster, &relations, report);
    updaters::check(cluster, &relations, &data, report);
    stores::check(cluster, &relations, &data, report);
    unstored::check(cluster, &relations, &data, report);
    streams::check(cluster, &relations, report);
    set_names::check(cluster, &relations, report);
}
