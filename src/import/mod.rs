//! Converts ldmsd configuration files, hand-written or generated, into one cluster configuration. The state of a
//! running daemon is first rendered as such a file, and then imported in the same way.
//!
//! ```text
//! files ─sources─▶ commands ─parsed─▶ one configuration per daemon
//!       ─addresses─▶ daemons with resolved producers ─aggregators, samplers─▶ Cluster
//! ```
//!
//! Each file describes one daemon. Only the files together reveal which daemon a producer refers to, which aggregators
//! form a group, and which samplers are configured alike. Anything that a cluster configuration cannot express becomes
//! a [`Remark`].

mod addresses;
mod aggregators;
mod host_names;
mod limits;
mod lines;
mod matching;
mod node_values;
mod observed;
mod parsed;
mod passive;
mod processes;
mod remark;
mod samplers;
mod script;
mod selections;
mod shell;
mod sources;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

pub(crate) use limits::MAX_DAEMONS;
pub use limits::{Limit, LimitExceeded};
pub(crate) use observed::render_running_daemon;
pub use remark::{Location, Remark, RemarkKind};

use crate::config::model::{Cluster, Daemon};
use crate::config::parse::plugins::PluginTable;
use crate::util::input::with_line_feeds;
use crate::util::{Name, hostlist};
use addresses::Addresses;
use parsed::{ParsedDaemon, VariableExpander};
use remark::Remarks;
use sources::Source;

/// The ldmsd port that is assumed if no input specifies one.
const DEFAULT_PORT: u16 = 411;

#[derive(Debug, Clone)]
pub struct ConfigurationFile {
    /// The path as the operator specified it.
    pub path: String,
    pub text: String,
}

impl ConfigurationFile {
    /// Decodes UTF-8, or UTF-16 with a byte order mark. Invalid bytes are replaced, and all lines end in a line feed.
    pub fn decode(path: String, bytes: &[u8]) -> ConfigurationFile {
        // Concatenated files have byte order marks in the middle, too.
        let mut text = encoding_rs::UTF_8.decode(bytes).0.replace('\u{feff}', "");
        if let Cow::Owned(converted) = with_line_feeds(&text) {
            text = converted;
        }
        ConfigurationFile { path, text }
    }
}

/// Resolves an `include` to files. The arguments are the included path or pattern, and the path of the including file.
pub(crate) type IncludeResolver<'i> = &'i dyn Fn(&str, &str) -> Result<Vec<ConfigurationFile>, String>;

/// Builds a cluster from files and running daemons. Also returns remarks on what was guessed or omitted.
///
/// # Errors
/// A file is too large, or expands to too much.
pub fn import(
    files: &[ConfigurationFile],
    running: &[ConfigurationFile],
    included: IncludeResolver<'_>,
) -> Result<(Cluster, Vec<Remark>), LimitExceeded> {
    let mut remarks = Remarks::default();
    let sources = sources::sources(files, included, &mut remarks)?;
    let mut expander = VariableExpander::default();
    let parsed = sources.into_iter().map(|source| ParsedDaemon::read(source, &mut expander, &mut remarks));
    let mut parsed: Vec<ParsedDaemon> = parsed.collect::<Result<_, _>>()?;
    for live in running {
        let live = ParsedDaemon::read(Source::running(live), &mut expander, &mut remarks)?;
        match parsed.iter_mut().find(|parsed| parsed.shares_address_with(&live)) {
            Some(parsed) => parsed.merge_running(live),
            None => {
                selections::remark_on_unknown_expressions(&live, &mut remarks);
                parsed.push(live);
            }
        }
    }
    for location in parsed.iter().filter_map(|parsed| parsed.unconfigured_at.as_ref()) {
        let text = "this ldmsd starts without a configuration. If you configure the daemon manually, import it with \
                    --live HOST:PORT";
        remarks.add(location, text);
    }
    passive::fill_ports(&mut parsed, &mut remarks);
    host_names::strip(&mut parsed);
    parsed.iter_mut().for_each(selections::merge_updaters);
    let addresses = Addresses::find(parsed, &mut remarks);
    let mut cluster = Cluster { daemons: addresses.daemons().into(), ..Cluster::default() };
    let mut plugins = PluginTable::new(BTreeMap::new());
    cluster.groups = aggregators::groups(&addresses, &mut plugins, &mut remarks);
    cluster.samplers = samplers::groups(&addresses, &cluster.groups, &mut cluster.daemons, &mut plugins);
    cluster.plugins = plugins.into_plugins();
    name_daemon_groups(&mut cluster);
    remove_per_daemon_options(&mut cluster, &addresses, &mut remarks);
    Ok((cluster, remarks.into_list()))
}

/// Sets the group of each daemon to a hostlist: that of its aggregator group or its sampler group. A daemon without a
/// file is grouped with the other such daemons that the same aggregators collect from.
fn name_daemon_groups(cluster: &mut Cluster) {
    for group in cluster.groups.values() {
        let collected: BTreeSet<&Name> = group.producers.values().map(|producer| &producer.daemon).collect();
        let is_unmanaged = |name: &&Name| !cluster.is_managed(name);
        let unmanaged: Vec<Name> = collected.into_iter().filter(is_unmanaged).cloned().collect();
        let name = Daemon::group_name(&hostlist::fold(&unmanaged).into(), &unmanaged);
        for member in unmanaged {
            if let Some(daemon) = cluster.daemons.get_mut(&member) {
                daemon.group = name.clone();
            }
        }
    }
    let of_aggregators = cluster.groups.iter().map(|(name, group)| (name, &group.aggregators));
    let of_samplers = cluster.samplers.iter().map(|(name, group)| (name, &group.daemons));
    for (name, members) in of_samplers.chain(of_aggregators) {
        let name = Daemon::group_name(name, members);
        for member in members {
            if let Some(daemon) = cluster.daemons.get_mut(member) {
                daemon.group = name.clone();
            }
        }
    }
    for producer in cluster.groups.values_mut().flat_map(|group| group.producers.values_mut()) {
        if let Some(daemon) = cluster.daemons.get(&producer.daemon) {
            producer.daemon_group = daemon.group.clone();
        }
    }
}

/// Removes the options whose value differs for every daemon of a group, such as a log file.
fn remove_per_daemon_options(cluster: &mut Cluster, addresses: &Addresses, remarks: &mut Remarks) {
    let mut values: BTreeMap<(&Name, &str), Vec<&str>> = BTreeMap::new();
    for daemon in cluster.daemons.values() {
        for (option, value) in &daemon.options {
            values.entry((&daemon.group, option)).or_default().push(value);
        }
    }
    values.retain(|_, values| values.len() > 1 && values.iter().collect::<BTreeSet<_>>().len() == values.len());
    let own: BTreeSet<(Name, String)> =
        values.into_keys().map(|(group, option)| (group.clone(), option.to_owned())).collect();
    for node in &addresses.nodes {
        let (Some(daemon), Some(parsed)) = (cluster.daemons.get_mut(&node.name), &node.parsed) else { continue };
        let group = daemon.group.clone();
        daemon.options.retain(|option, _| {
            let is_own = own.contains(&(group.clone(), option.clone()));
            if is_own {
                let text = format!(
                    "`{option}` is ignored, because its value differs for each daemon of the group and the YAML file \
                     cannot express that"
                );
                remarks.add(&parsed.location, text);
            }
            !is_own
        });
    }
}
