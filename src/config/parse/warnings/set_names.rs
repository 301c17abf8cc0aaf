//! Warns about names in the `config` of sampler plugins that are too long for LDMS, or that refer to a missing metric
//! set.

use crate::config::model::{Cluster, Daemon, Plugin, Relations, may_be_same_set};
use crate::config::yaml::diagnostic::Report;
use crate::config::yaml::places::ClusterPart;
use crate::ldmsd::PluginProperty;
use crate::util::HasVariable;

/// The longest producer name. ldmsd silently drops a longer one.
const MAX_PRODUCER_BYTES: usize = 63;
/// The longest name of a metric set or a schema. LDMS keeps the length, with the final null, in one byte.
const MAX_NAME_BYTES: usize = 254;

pub(super) fn check(cluster: &Cluster, relations: &Relations, report: &Report) {
    let samplers = cluster
        .samplers
        .iter()
        .map(|(name, entry)| (ClusterPart::Samplers(name.clone()), &entry.daemons, &entry.plugins));
    let aggregators = cluster
        .groups
        .iter()
        .map(|(name, group)| (ClusterPart::Peers(name.clone()), &group.aggregators, &group.plugins));
    for (part, daemons, plugins) in samplers.chain(aggregators) {
        // The daemons of an entry differ little, so the one with the longest name stands for all.
        let longest = daemons.iter().rev().max_by_key(|name| name.len());
        let Some(daemon) = longest.and_then(|name| cluster.daemons.get(name)) else { continue };
        let plugins: Vec<&Plugin> = plugins.iter().filter_map(|key| cluster.plugins.get(key)).collect();
        let sampling = plugins.iter().filter(|plugin| plugin.makes_sets());
        if let Some((message, help)) = sampling.into_iter().find_map(|plugin| find_long_name(daemon, plugin)) {
            report.warn_at(&part, message, help);
        }
        for plugin in plugins {
            warn_about_unknown_job_set(cluster, relations, daemon, plugin, &part, report);
        }
    }
}

/// Returns the message and the help for the first name of a plugin that is too long.
fn find_long_name(daemon: &Daemon, plugin: &Plugin) -> Option<(String, String)> {
    let producer = plugin.option("producer").unwrap_or(&daemon.name);
    let names = [
        ("producer", daemon.expand(producer), MAX_PRODUCER_BYTES, "rows will have no producer name"),
        ("instance", plugin.set_name_on(daemon), MAX_NAME_BYTES, "the metric set cannot be collected"),
        (
            "schema",
            daemon.expand(plugin.option("schema").unwrap_or("")),
            MAX_NAME_BYTES,
            "the metric set cannot be stored",
        ),
    ];
    // A hostlist stands for one value per daemon, and a variable for an unknown one.
    let is_literal = |name: &str| !name.has_variable() && !name.contains('[');
    let (option, name, limit, effect) =
        names.into_iter().find(|(_, name, limit, _)| name.len() > *limit && is_literal(name))?;
    let message = format!(
        "`{option}` of plugin `{}` has {} bytes on `{}`, but LDMS allows {limit}, so {effect}",
        plugin.instance,
        name.len(),
        daemon.name
    );
    let help = if plugin.option(option).is_some() {
        format!("shorten `{option}` in the plugin's `config`")
    } else {
        format!("shorten the daemon names, or set a shorter `{option}` for each daemon in each plugin's `config`")
    };
    Some((message, help))
}

fn warn_about_unknown_job_set(
    cluster: &Cluster,
    relations: &Relations,
    daemon: &Daemon,
    plugin: &Plugin,
    part: &ClusterPart,
    report: &Report,
) {
    let Some(configured) = plugin.option("job_set") else { return };
    let job_set = daemon.expand(configured);
    let others = || relations.plugins_of(cluster, &daemon.name).filter(|other| other.instance != plugin.instance);
    if others().any(|other| may_be_same_set(&job_set, &other.set_name_on(daemon))) {
        return;
    }
    let help = match others().find(|other| other.library().has(PluginProperty::MakesJobSet)) {
        Some(job_plugin) => format!(
            "plugin `{}` creates `{}`. Use that name in `job_set`, or add `instance: {configured}` to that plugin's `config`",
            job_plugin.instance,
            job_plugin.set_name_on(daemon)
        ),
        None => format!("add a plugin such as `slurm_sampler` with `instance: {configured}`, or remove `job_set`"),
    };
    let is_default_on_4_4 = |other: &Plugin| {
        other.option("instance").is_none() && may_be_same_set(&job_set, &format!("{}/{}", daemon.name, other.plugin))
    };
    let versions = if others().any(is_default_on_4_4) { "on LDMS 4.5, " } else { "" };
    let message = format!(
        "{versions}no plugin creates the `job_set` `{job_set}` on `{}`, so the rows of `{}` will have no job ID",
        daemon.name, plugin.instance
    );
    report.warn_at(part, message, help);
}
