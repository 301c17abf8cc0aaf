//! Warns about endpoints whose authentication is not what their peers will use.

use std::collections::BTreeSet;

use crate::config::model::{Cluster, Daemon};
use crate::config::yaml::diagnostic::Report;
use crate::config::yaml::places::ClusterPart;

pub(super) fn check(cluster: &Cluster, report: &Report) {
    let mut entries = BTreeSet::new();
    // The daemons of one entry have the same options, and endpoints with the same authentication.
    for daemon in cluster.daemons.values().filter(|daemon| entries.insert(&daemon.group)) {
        warn_about_default(daemon, report);
        warn_about_shared_listener(daemon, report);
    }
}

/// A daemon that starts from a generated file applies its `default_auth` to an endpoint without `auth`.
fn warn_about_default(daemon: &Daemon, report: &Report) {
    let Some(plugin) = daemon.default_auth_plugin().filter(|plugin| *plugin != "none") else { return };
    if !report.is_for_files && daemon.control_endpoint().is_some_and(|endpoint| endpoint.auth.is_omitted) {
        report.warn_at(
            &ClusterPart::Endpoints(daemon.group.clone()),
            format!(
                "`default_auth` makes `{}` require `{plugin}`, but maestro connects without authentication, because its \
                 endpoint has no `auth`",
                daemon.group
            ),
            format!("add `auth: {plugin}`, with its options, to the endpoint that has `maestro_comm: true`. For no authentication, add `auth: none`"),
        );
    }
}

fn warn_about_shared_listener(daemon: &Daemon, report: &Report) {
    for endpoint in &daemon.endpoints {
        let listener = daemon.listener_for(endpoint);
        if listener.auth != endpoint.auth {
            report.warn_at(
                &ClusterPart::Endpoints(daemon.group.clone()),
                format!(
                    "the `auth` of endpoint `{}` has no effect, because `{}` listens on port {} of all addresses",
                    endpoint.name, listener.name, endpoint.port
                ),
                "give both endpoints the same `auth`, or different ports",
            );
        }
    }
}
