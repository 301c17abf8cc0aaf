//! Turns configuration files of ldmsds, written by hand or generated, into one cluster. What a running daemon shows of
//! itself is imported like a file.
//!
//! ```text
//! files ─sources─▶ commands ──stated──▶ what each file says of its daemon
//!                                           │
//!      addresses: who is the daemon at which address ──▶ aggregators, samplers ──▶ Cluster
//! ```
//!
//! The files describe one daemon each. Together they show what none of them says: which daemon a producer is, which
//! aggregators share their work, which samplers are alike. What a cluster has no place for becomes a [`Remark`].

mod addresses;
mod aggregators;
mod limits;
mod lines;
mod node_values;
mod observed;
mod own_names;
mod passive;
mod processes;
mod remark;
mod samplers;
mod script;
mod sources;
mod specifiers;
mod stated;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

pub use limits::{Limit, LimitExceeded, MAX_DAEMONS};
pub use observed::shown_daemon;
pub use remark::{Place, Remark, RemarkKind};

use crate::cluster::Cluster;
use crate::notation::input::with_line_feeds;
use crate::notation::{Name, hostlist};
use crate::spec;
use crate::spec::plugins::PluginTable;
use addresses::Addresses;
use remark::Remarks;
use sources::Source;
use stated::{Expander, Stated};

/// Where a daemon listens if nothing says it.
const USUAL_PORT: u16 = 411;

#[derive(Debug, Clone)]
pub struct ConfigurationFile {
    /// Its path as the operator gave it.
    pub path: String,
    pub text: String,
}

impl ConfigurationFile {
    /// Decodes UTF-8, or UTF-16 with a byte order mark. Invalid bytes are replaced, and all lines end in a line feed.
    pub fn decode(path: String, bytes: Vec<u8>) -> ConfigurationFile {
        let lossy = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let mut text = if bytes.starts_with(b"\xff\xfe") || bytes.starts_with(b"\xfe\xff") {
            spec::decode(&path, bytes.clone()).unwrap_or_else(|_| lossy(&bytes))
        } else {
            String::from_utf8(bytes).unwrap_or_else(|error| lossy(error.as_bytes()))
        };
        // Concatenated files have byte order marks in the middle, too.
        if text.contains('\u{feff}') {
            text = text.replace('\u{feff}', "");
        }
        if let Cow::Owned(converted) = with_line_feeds(&text) {
            text = converted;
        }
        ConfigurationFile { path, text }
    }
}

/// Finds the files that an `include` names, by the path or pattern in it and the path of the file that it is in.
pub type Included<'i> = &'i dyn Fn(&str, &str) -> Result<Vec<ConfigurationFile>, String>;

/// The cluster of files and of running daemons, and what of them is not in it.
///
/// # Errors
/// A file is too large, or expands to too much.
pub fn import(
    files: &[ConfigurationFile],
    running: &[ConfigurationFile],
    included: Included<'_>,
) -> Result<(Cluster, Vec<Remark>), LimitExceeded> {
    let mut remarks = Remarks::default();
    let sources = sources::sources(files, included, &mut remarks)?;
    let mut expander = Expander::default();
    let stated = sources.into_iter().map(|source| Stated::read(source, &mut expander, &mut remarks));
    let mut stated: Vec<Stated> = stated.collect::<Result<_, _>>()?;
    for shown in running {
        let shown = Stated::read(Source::shown(shown), &mut expander, &mut remarks)?;
        match stated.iter_mut().find(|stated| stated.is_at_address_of(&shown)) {
            Some(stated) => stated.complete(shown),
            None => stated.push(shown),
        }
    }
    for place in stated.iter().filter_map(|stated| stated.bare.as_ref()) {
        let text = "this ldmsd starts without a configuration. If you configure the daemon manually, import it with \
                    --live HOST:PORT";
        remarks.add(place, text);
    }
    passive::fill_ports(&mut stated, &mut remarks);
    own_names::share(&mut stated);
    let addresses = Addresses::find(stated, &mut remarks);
    let mut cluster = Cluster { daemons: addresses.daemons().into(), ..Cluster::default() };
    let mut plugins = PluginTable::new(BTreeMap::new());
    cluster.groups = aggregators::groups(&addresses, &mut plugins, &mut remarks);
    cluster.samplers = samplers::groups(&addresses, &cluster.groups, &mut cluster.daemons, &mut plugins);
    cluster.plugins = plugins.into_plugins();
    name_groups_of_daemons(&mut cluster);
    leave_out_options_of_one(&mut cluster, &addresses, &mut remarks);
    Ok((cluster, remarks.into_list()))
}

/// Gives each daemon the hostlist that names it: that of its aggregators, that of samplers like it, or that of the
/// daemons without a file that the same aggregators collect from.
fn name_groups_of_daemons(cluster: &mut Cluster) {
    for group in cluster.groups.values() {
        let below: BTreeSet<&Name> = group.producers.values().map(|producer| &producer.daemon).collect();
        let is_unmanaged = |name: &&Name| !cluster.is_managed(name);
        let unmanaged: Vec<Name> = below.into_iter().filter(is_unmanaged).cloned().collect();
        let name = Name::from(hostlist::fold(&unmanaged));
        for member in unmanaged {
            if let Some(daemon) = cluster.daemons.get_mut(&member) {
                daemon.group = name.clone();
            }
        }
    }
    let of_aggregators = cluster.groups.iter().map(|(name, group)| (name, &group.aggregators));
    let of_samplers = cluster.samplers.iter().map(|(name, group)| (name, &group.daemons));
    for (name, members) in of_samplers.chain(of_aggregators) {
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

/// Leaves out the options that no two daemons of a group have with the same value, such as a log file.
fn leave_out_options_of_one(cluster: &mut Cluster, addresses: &Addresses, remarks: &mut Remarks) {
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
        let (Some(daemon), Some(stated)) = (cluster.daemons.get_mut(&node.name), &node.stated) else { continue };
        let group = daemon.group.clone();
        daemon.options.retain(|option, _| {
            let is_own = own.contains(&(group.clone(), option.clone()));
            if is_own {
                let text = format!(
                    "`{option}` is ignored, because its value differs for each daemon of the group and the YAML file \
                     cannot express that"
                );
                remarks.add(&stated.place, text);
            }
            !is_own
        });
    }
}
