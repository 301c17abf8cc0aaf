//! Warns about variables where maestro needs the value itself. Only ldmsd expands variables from its own environment.

use std::collections::BTreeSet;

use crate::config::model::{Cluster, UpdaterMode};
use crate::config::yaml::diagnostic::Report;
use crate::config::yaml::places::ClusterPart;
use crate::util::HasVariable;

/// `cluster` must have the variables in its intervals and offsets expanded ([`Cluster::resolve_interval_variables`]).
pub(super) fn check(cluster: &Cluster, report: &Report) {
    warn_about_authentication(cluster, report);
    let updaters = cluster.groups.values().flat_map(|group| &group.updaters);
    for updater in updaters.filter(|updater| updater.mode == UpdaterMode::Pull && updater.offset.is_none()) {
        if updater.interval.us().is_none() {
            report.warn_at(
                &ClusterPart::Offset(updater.name.clone()),
                format!(
                    "maestro cannot choose an offset for the interval `{}`, so this updater may miss samples",
                    updater.interval.as_written()
                ),
                "define the variable in `environment`, with one value for all aggregators of the group. Or add an \
                 `offset` that is at least 150 ms later than that of the upstream level",
            );
        }
    }
}

fn warn_about_authentication(cluster: &Cluster, report: &Report) {
    let mut reported = BTreeSet::new();
    for daemon in cluster.daemons.values() {
        let options = daemon.control_endpoint().into_iter().flat_map(|endpoint| &endpoint.auth.options);
        for (option, _) in options.filter(|(_, value)| value.has_variable()) {
            if reported.insert((&daemon.group, option)) {
                report.warn_at(
                    &ClusterPart::Endpoints(daemon.group.clone()),
                    format!(
                        "maestro does not expand the variable in `{option}` of `auth`, so it cannot connect to `{}`",
                        daemon.group
                    ),
                    "write the value itself for the endpoint that has `maestro_comm: true`",
                );
            }
        }
    }
}
