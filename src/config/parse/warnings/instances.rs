//! Warns about plugins that a daemon loads twice. For some plugins, ldmsd accepts a second instance but does not create
//! it. For the others, all data is sampled and stored twice.

use std::collections::{BTreeMap, BTreeSet};

use crate::config::model::{Cluster, Relations};
use crate::config::yaml::diagnostic::Report;
use crate::config::yaml::places::ClusterPart;
use crate::util::{Name, hostlist};

/// The commonly used plugins of LDMS 4.5 that support only one instance.
const SINGLE_INSTANCE_PLUGINS: [&str; 15] = [
    "clock",
    "coretemp",
    "dstat",
    "jobid",
    "lnet_stats",
    "loadavg",
    "procdiskstats",
    "procinterrupts",
    "procnet",
    "procnetdev",
    "procnfs",
    "procstat",
    "slurm_sampler",
    "syspapi_sampler",
    "vmstat",
];

pub(super) fn check(cluster: &Cluster, relations: &Relations, report: &Report) {
    warn_about_overlapping_entries(cluster, relations, report);
    for (name, group) in &cluster.samplers {
        let mut instances: BTreeMap<&str, Vec<&Name>> = BTreeMap::new();
        for plugin in group.plugins.iter().filter_map(|key| cluster.plugins.get(key)) {
            instances.entry(&plugin.plugin).or_default().push(&plugin.instance);
        }
        for (library, instances) in instances {
            let ([first, second, ..], true) = (instances.as_slice(), SINGLE_INSTANCE_PLUGINS.contains(&library)) else {
                continue;
            };
            let message =
                format!("a daemon can load `{library}` only once, so either `{first}` or `{second}` will not run");
            report.warn_at(
                &ClusterPart::Samplers(name.clone()),
                message,
                "keep only the plugin instance with the shorter interval",
            );
        }
    }
}

/// Warns about daemons on which two entries sample the same schema, usually because a hostlist is too wide.
fn warn_about_overlapping_entries(cluster: &Cluster, relations: &Relations, report: &Report) {
    let schemas = |entry: &Name| -> BTreeSet<&str> {
        cluster.samplers[entry].plugins.iter().filter_map(|key| cluster.plugins.get(key)?.schema()).collect()
    };
    for (entry, group) in &cluster.samplers {
        let mut shared: BTreeMap<&Name, Vec<&Name>> = BTreeMap::new();
        for daemon in &group.daemons {
            let before = relations.sampler_groups_of(daemon).iter().take_while(|other| *other != entry);
            before.for_each(|other| shared.entry(other).or_default().push(daemon));
        }
        for (other, daemons) in shared {
            for schema in schemas(entry).intersection(&schemas(other)) {
                let daemons = hostlist::fold(&daemons);
                let message =
                    format!("two samplers entries sample `{schema}` on `{daemons}`, so the data is stored twice");
                report.warn_at(
                    &ClusterPart::Samplers(entry.clone()),
                    message,
                    "remove the plugin or the overlapping daemons from one entry",
                );
            }
        }
    }
}
