//! `--check`: checks the YAML of a cluster.

use super::Selection;
use crate::cli;
use crate::cli::output::{errln, outln};
use crate::cluster::Cluster;
use crate::desired::startup::wrong_options;
use crate::notation::hostlist;
use crate::notation::words::many;

/// Reads the YAML of a cluster and says what it holds; warnings go to standard error.
///
/// # Errors
/// The file cannot be read, or has errors. The text lists all of them, each with its place.
pub fn check(selection: &Selection) -> anyhow::Result<()> {
    let ldms_config = selection.yaml()?;
    let cluster = cli::read_cluster(ldms_config)?;
    for (error, daemons) in wrong_options(&cluster) {
        errln!(
            "{}: warning: {} would not start from a generated configuration file: {error}",
            ldms_config.display(),
            hostlist::fold(&daemons)
        );
    }
    outln!("{} is valid: {}", ldms_config.display(), size(&cluster));
    Ok(())
}

/// `12 daemons, including 4 aggregators in 2 groups`
pub(super) fn size(cluster: &Cluster) -> String {
    let aggregators: usize = cluster.groups.values().map(|group| group.aggregators.len()).sum();
    let daemons = many(cluster.daemons.len(), "daemon");
    if aggregators == 0 {
        return format!("{daemons}, no aggregators");
    }
    format!("{daemons}, including {} in {}", many(aggregators, "aggregator"), many(cluster.groups.len(), "group"))
}
