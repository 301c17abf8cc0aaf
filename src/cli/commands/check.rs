//! `--check`: checks the YAML of a cluster.

use super::Selection;
use crate::cli;
use crate::cli::output::{errln, outln};
use crate::config::model::Cluster;
use crate::desired::startup::invalid_options;
use crate::util::hostlist;
use crate::util::words::pluralize;

/// Validates a cluster YAML file and prints a summary. Warnings go to standard error.
///
/// # Errors
/// The file cannot be read or is invalid. The message lists each error with its line and column.
pub fn check(selection: &Selection) -> anyhow::Result<()> {
    let ldms_config = selection.yaml()?;
    let cluster = cli::read_cluster(ldms_config)?;
    for (error, daemons) in invalid_options(&cluster) {
        errln!(
            "{}: warning: {} would not start from a generated configuration file: {error}",
            ldms_config.display(),
            hostlist::fold(&daemons)
        );
    }
    outln!("{} is valid: {}", ldms_config.display(), describe_size(&cluster));
    Ok(())
}

/// Returns a summary such as `12 daemons, including 4 aggregators in 2 groups`.
pub(super) fn describe_size(cluster: &Cluster) -> String {
    let aggregators: usize = cluster.groups.values().map(|group| group.aggregators.len()).sum();
    let daemons = pluralize(cluster.daemons.len(), "daemon");
    if aggregators == 0 {
        return format!("{daemons}, no aggregators");
    }
    format!(
        "{daemons}, including {} in {}",
        pluralize(aggregators, "aggregator"),
        pluralize(cluster.groups.len(), "group")
    )
}
