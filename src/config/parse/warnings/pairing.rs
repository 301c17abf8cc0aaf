//! Reports the `daemons` entries whose names the Python programs of LDMS 4.5 pair with other hosts. They sort both
//! lists alphabetically first.

use std::collections::BTreeMap;

use crate::config::model::{Cluster, Daemon};
use crate::config::yaml::diagnostic::Report;
use crate::config::yaml::places::ClusterPart;
use crate::util::Name;

const HELP: &str = "if these programs have used this file, check which daemon runs on which host. To get the same \
                    pairs from both, write names and hosts in alphabetical order, for example with zero padding";

pub(crate) fn check(cluster: &Cluster, report: &Report) {
    let mut entries: BTreeMap<&Name, Vec<&Daemon>> = BTreeMap::new();
    for daemon in cluster.daemons.values() {
        entries.entry(&daemon.group).or_default().push(daemon);
    }
    for (entry, mut daemons) in entries.into_iter().filter(|(_, daemons)| daemons.len() > 1) {
        daemons.sort_by(|one, other| one.name.as_str().cmp(other.name.as_str()));
        let mut hosts: Vec<&str> = daemons.iter().map(|daemon| daemon.host.as_str()).collect();
        hosts.sort_unstable();
        let different = daemons.into_iter().zip(hosts).find(|(daemon, host)| daemon.host != *host);
        let position = report.position_of(&ClusterPart::Daemons(entry.clone()));
        if let Some(((Daemon { name, host, .. }, sorted_host), position)) = different.zip(position) {
            let message = format!(
                "maestro puts `{name}` on `{host}`, but the Python programs of LDMS 4.5 put it on `{sorted_host}`"
            );
            report.environment_warning(position, message, HELP);
        }
    }
}
