//! `check`: checks the YAML of a cluster.

use std::cell::LazyCell;
use std::sync::Arc;

use anyhow::bail;
use clap::Args;

use super::Selection;
use crate::cli;
use crate::cli::output::outln;
use crate::config::model::{Cluster, Daemon, Relations};
use crate::config::parse::{ExtraWarning, Purpose};
use crate::config::yaml::diagnostic::DiagnosticLevel;
use crate::config::yaml::nesting;
use crate::config::yaml::places::ClusterPart;
use crate::config::yaml::record::Record;
use crate::desired::startup::{OptionError, StartupError, StartupFiles};
use crate::ldmsd::Verb;
use crate::util::words::pluralize;
use crate::util::{Name, NameSet};

/// The options of `maestro_ctrl check`.
#[derive(Debug, Clone, Args)]
pub struct CheckArguments {
    /// Exit with status 1 if the file has any warning. Notes are allowed
    #[arg(long)]
    strict: bool,
}

/// Validates a cluster YAML file and prints a summary. Warnings go to standard error.
///
/// # Errors
/// - The file cannot be read or is invalid. The message lists each error with its line and column.
/// - The file has a warning, and `--strict` is given.
pub fn check(selection: &Selection, arguments: &CheckArguments) -> anyhow::Result<()> {
    let path = selection.yaml()?;
    let purpose = Purpose::Check(startup_warnings);
    let file = cli::read_cluster_file(path, purpose)?;
    cli::print_warnings(path, &file);
    let warnings = file.warnings.iter().filter(|found| found.severity == DiagnosticLevel::Warning).count();
    if arguments.strict && warnings > 0 {
        bail!("{} has {}, which --strict does not allow", path.display(), pluralize(warnings, "warning"));
    }
    let count = if warnings > 0 { format!(" ({})", pluralize(warnings, "warning")) } else { String::new() };
    outln!("{} is valid: {}{count}", path.display(), describe_size(&file.cluster));
    Ok(())
}

/// Returns a warning for each reason for which a daemon's configuration file cannot be generated.
fn startup_warnings(cluster: &Cluster) -> Vec<ExtraWarning> {
    let files = StartupFiles::of(&Arc::new(cluster.clone()));
    let relations = LazyCell::new(|| Relations::of(cluster));
    let warning = |(error, daemons): (StartupError, Vec<&Name>)| {
        let first = cluster.daemons.get(*daemons.first()?)?;
        let part = match (&error, relations.sampler_groups_of(&first.name).first()) {
            (StartupError::Line { verb: Verb::Config, .. }, Some(samplers)) => ClusterPart::Samplers(samplers.clone()),
            _ => ClusterPart::Daemons(first.group.clone()),
        };
        let names: NameSet = daemons.into_iter().cloned().collect();
        let misplaced = match &error {
            StartupError::Option { error: OptionError::Unknown { option, .. }, .. } => {
                nesting::help(Daemon::WHAT, option)
            }
            _ => None,
        };
        Some(ExtraWarning {
            part,
            message: format!(
                "{} would not start from a generated configuration file: {}",
                names.excerpt(),
                error.cause()
            ),
            help: misplaced.unwrap_or_else(|| {
                "correct or remove this setting, unless only a running maestro configures these daemons".to_owned()
            }),
        })
    };
    files.failures().into_iter().filter_map(warning).collect()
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
