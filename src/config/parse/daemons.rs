//! `daemons`: reads every ldmsd and the endpoints that it listens on.

use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::net::IpAddr;

use foldhash::fast::RandomState;
use foldhash::{HashMap, HashMapExt, HashSet};
use indexmap::map::{Entry, IndexMap};
use itertools::Itertools;

use super::daemon_options::{COMMAND_PERM, COMMAND_SEPARATOR, expected};
use super::endpoints::{EndpointEntry, EndpointReader, host_per_name};
use super::environment::Environment;
use super::workload::WorkloadEntry;
use crate::config::model::{AggregatorGroup, AuthDomain, Daemon, Endpoint};
use crate::config::yaml::diagnostic::{DiagnosticLevel, Position, Report};
use crate::config::yaml::field::{list_of, text_of, warn_about_regex};
use crate::config::yaml::fields::Fields;
use crate::config::yaml::names::Names;
use crate::config::yaml::node::{Node, Value};
use crate::config::yaml::places::ClusterPart;
use crate::config::yaml::record::Record;
use crate::config::yaml::suggestions::{abbreviated, suggestion};
use crate::util::address::{is_localhost, is_loopback};
use crate::util::{Name, Permission, hostlist};

/// The approximate memory of a daemon, excluding its names and endpoints.
const DAEMON_BYTES: usize = 1500;

/// Names in the order of the file. A file refers to each several times, and a search in a sorted map is slower.
type NameIndex<T> = IndexMap<Name, T, RandomState>;

/// The daemon of an endpoint.
pub(super) struct Owner {
    pub(super) daemon: Name,
    /// See [`Daemon::group`].
    pub(super) group: Name,
    /// Where the endpoint is named.
    position: Position,
}

#[derive(Default)]
pub(super) struct Daemons {
    pub(super) by_name: BTreeMap<Name, Daemon>,
    /// Where each daemon is named.
    positions: NameIndex<Position>,
    /// The authentication domain of each endpoint entry, and where its endpoints are named.
    domains: Vec<(Position, AuthDomain)>,
    endpoints: NameIndex<Owner>,
    /// Whether an entry of the `daemons` section could not be read. Unknown names are then not reported, since that
    /// entry may define them.
    incomplete: bool,
    /// The `weight` and `drained` of each entry that has one of these keys.
    pub(super) workloads: Vec<WorkloadEntry>,
}

impl Daemons {
    pub(super) fn read(section: Option<&Node>, report: &Report) -> Daemons {
        let entries = section.and_then(|node| list_of(node, "daemons", report));
        let mut daemons = Daemons { incomplete: entries.is_none(), ..Daemons::default() };
        let mut all = Vec::new();
        for node in entries.unwrap_or_default() {
            match Fields::of(node, Daemon::WHAT, report) {
                Some(fields) => daemons.read_entry(&fields, &mut all, report),
                None => daemons.incomplete = true,
            }
        }
        daemons.by_name = BTreeMap::from_iter(all);
        daemons.warn_about_ambiguous_domains(report);
        daemons
    }

    pub(super) fn endpoint(&self, name: &Name) -> Option<(&Daemon, &Endpoint)> {
        let daemon = self.by_name.get(&self.owner_of(name)?.daemon)?;
        Some((daemon, daemon.endpoints.iter().find(|endpoint| endpoint.name == *name)?))
    }

    pub(super) fn owner_of(&self, endpoint: &Name) -> Option<&Owner> {
        self.endpoints.get(endpoint)
    }

    /// Returns the names that are daemons, and reports the others.
    pub(super) fn resolve(&self, names: &Names, report: &Report) -> Vec<Name> {
        self.known(names, "daemon", &self.positions, report)
    }

    /// Returns the names that are endpoints, and reports the others.
    pub(super) fn resolve_endpoints(&self, names: &Names, report: &Report) -> Vec<Name> {
        self.known(names, "endpoint", &self.endpoints, report)
    }

    fn known<T>(&self, names: &Names, kind: &str, all: &NameIndex<T>, report: &Report) -> Vec<Name> {
        let (known, unknown): (Vec<Name>, Vec<Name>) =
            names.list.iter().cloned().partition(|name| all.contains_key(name));
        // The search for a suggestion reads all names.
        if self.incomplete || report.has_too_many_errors() {
            return known;
        }
        let Some(first) = unknown.first() else { return known };
        let message = match unknown.as_slice() {
            [name] => format!("unknown {kind} `{name}`"),
            _ => format!("unknown {kind}s {}", abbreviated(&unknown)),
        };
        let series: Vec<&Name> =
            all.keys().filter(|name| without_digits(name).eq(without_digits(first))).sorted().collect();
        let help = if series.is_empty() {
            let otherwise =
                format!("correct `{}`, or define each missing {kind} in the `daemons` section", names.written);
            suggestion(first, all.keys().map(Name::as_str), &otherwise)
        } else {
            format!(
                "the `daemons` section defines `{}`; correct the name, or add the {kind} there",
                hostlist::fold(&series)
            )
        };
        report.error(names.position, message, help);
        known
    }

    /// Returns the default endpoint to collect from for each daemon: its control endpoint, or otherwise its first.
    pub(super) fn endpoints_to_collect_from(&self, daemons: &Names, report: &Report) -> Option<Names> {
        let named = self.resolve(daemons, report);
        let named = named.iter().filter_map(|name| self.by_name.get(name));
        let endpoints = named.filter_map(|daemon| daemon.control_endpoint().or(daemon.endpoints.first()));
        let list: Vec<Name> = endpoints.map(|endpoint| endpoint.name.clone()).collect();
        let names = Names { written: daemons.written.clone(), list, position: daemons.position };
        Some(names).filter(|names| !names.list.is_empty())
    }

    /// Warns of different authentication domains with the same name. An aggregator knows a domain by its name only, so
    /// it cannot collect from endpoints of both.
    fn warn_about_ambiguous_domains(&self, report: &Report) {
        let mut uses: Vec<(Position, &AuthDomain)> =
            self.domains.iter().map(|(position, domain)| (*position, domain)).collect();
        uses.sort();
        let mut first_uses: BTreeMap<&Name, (Position, &AuthDomain)> = BTreeMap::new();
        for (position, domain) in uses {
            let (first, other) = *first_uses.entry(&domain.name).or_insert((position, domain));
            if other != domain {
                let message = format!(
                    "authentication domain `{}` is defined differently for the endpoints on line {}",
                    domain.name, first.line
                );
                report.warning(
                    position,
                    message,
                    "give each domain a unique name; an aggregator can use only one definition per name",
                );
            }
        }
    }

    /// Reports daemons that listen on the same address. This is an error if both are collected or both endpoints have
    /// `maestro_comm`. Otherwise it is a warning, because the file may be valid for other tools.
    pub(super) fn check_shared_addresses(&self, groups: &BTreeMap<Name, AggregatorGroup>, report: &Report) {
        let producers = || groups.values().flat_map(|group| group.producers.values());
        let collected = LazyCell::new(|| producers().map(|producer| &producer.daemon).collect::<HashSet<&Name>>());
        let connected = LazyCell::new(|| producers().map(|producer| &producer.endpoint).collect::<HashSet<&Name>>());
        // Each host has its own `localhost` and `0.0.0.0`, but whatever connects to these reaches only one.
        let is_own = |host: &str| is_localhost(host) || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_unspecified());
        let is_private = |daemon: &Daemon, endpoint: &Endpoint| {
            !is_loopback(&format!("{}:1", daemon.host)) && !endpoint.maestro_comm && !connected.contains(&endpoint.name)
        };
        let mut local_users = HashMap::new();
        let mut users: HashMap<_, (&Daemon, &Endpoint)> = HashMap::with_capacity(self.endpoints.len());
        for daemon in self.by_name.values().filter(|daemon| !daemon.host.is_empty()) {
            for endpoint in &daemon.endpoints {
                let address = (daemon.host_of(endpoint), endpoint.port, endpoint.xprt.as_str());
                let is_fatal = |other: &Daemon, first: &Endpoint| {
                    (collected.contains(&other.name) && collected.contains(&daemon.name))
                        || (first.maestro_comm && endpoint.maestro_comm)
                };
                let anywhere = *users.entry(address).or_insert((daemon, endpoint));
                let on_host = is_own(address.0)
                    .then(|| *local_users.entry((address, &daemon.host)).or_insert((daemon, endpoint)));
                let (other, first) = on_host.filter(|_| is_private(daemon, endpoint)).unwrap_or(anywhere);
                if other.name == daemon.name {
                    continue;
                }
                let position = self.endpoints.get(&endpoint.name).map(|owner| owner.position);
                let Some(position) = position.filter(|position| !report.has_diagnostic_at(*position)) else { continue };
                let (host, port, _) = address;
                let message = format!(
                    "endpoints `{}` and `{}` both listen on port {port} of `{host}`",
                    first.name, endpoint.name
                );
                let help = format!(
                    "give daemons `{}` and `{}` different ports, for example with a range in `ports`",
                    other.name, daemon.name
                );
                let is_error = is_fatal(other, first) && is_fatal(anywhere.0, anywhere.1);
                report.add(
                    if is_error { DiagnosticLevel::Error } else { DiagnosticLevel::Warning },
                    position,
                    message,
                    help,
                );
            }
        }
    }

    /// Appends the daemons of an entry to `all`.
    fn read_entry(&mut self, fields: &Fields<'_>, all: &mut Vec<(Name, Daemon)>, report: &Report) {
        let names = fields.required_names("names");
        let hosts = fields.required_hosts();
        let endpoints = fields.require("endpoints").and_then(|node| list_of(node, "endpoints", report));
        let environment = fields.get("environment").zip(names.as_ref());
        let environment =
            environment.and_then(|(node, names)| Environment::read(node, names, report)).unwrap_or_default();
        let template = Daemon::of(fields).unwrap_or_default();
        let workload = WorkloadEntry::read(fields, names.as_ref());
        let options = read_options(fields, report);
        let copied_bytes = DAEMON_BYTES
            + environment.bytes_of_each()
            + options.iter().map(|(key, value)| key.len() + value.len()).sum::<usize>();
        let Some(names) = names.filter(|names| report.try_reserve(names.list.len(), copied_bytes, names.position))
        else {
            self.incomplete = true;
            return;
        };

        self.incomplete |= endpoints.is_none();
        let endpoints = endpoints.unwrap_or_default();
        let entries = EndpointReader { names: &names, hosts: hosts.as_ref(), report }.read_all(endpoints);
        self.incomplete |= entries.len() < endpoints.len();
        let group = &Daemon::group_name(&names.written, &names.list);
        for entry in &entries {
            self.claim_endpoints(entry, &names, group, report);
        }
        let hosts = hosts.and_then(|hosts| host_per_name(&hosts, ("daemons", &names), report));
        report.record_position(ClusterPart::Endpoints(group.clone()), fields.value_position("endpoints"));
        report.record_position(ClusterPart::Daemons(group.clone()), names.position);
        self.positions.reserve(names.list.len());
        all.reserve(names.list.len());
        let mut duplicates = Vec::new();
        for (index, name) in names.list.iter().enumerate() {
            match self.positions.entry(name.clone()) {
                Entry::Vacant(vacant) => _ = vacant.insert(names.position),
                Entry::Occupied(first) => {
                    duplicates.push((name.clone(), *first.get()));
                    continue;
                }
            }
            let mut endpoints = Vec::with_capacity(entries.iter().map(|entry| entry.per_daemon).sum());
            endpoints.extend(entries.iter().flat_map(|entry| entry.endpoints_of(index)));
            endpoints.sort_by(|a, b| a.name.cmp(&b.name));
            let daemon = Daemon {
                name: name.clone(),
                // Without hosts the file has an error, and the daemon is only kept so that references to it are found.
                host: hosts.as_ref().map_or_default(|hosts| hosts[index].to_string()),
                group: group.clone(),
                endpoints,
                environment: environment.of(index),
                drained: workload.drained.contains(name),
                options: options.clone(),
                ..template.clone()
            };
            all.push((name.clone(), daemon));
        }
        report_duplicates("daemon", &duplicates, names.position, report);
        self.workloads.extend(Some(workload).filter(WorkloadEntry::is_specified));
    }

    fn claim_endpoints(&mut self, entry: &EndpointEntry, daemons: &Names, group: &Name, report: &Report) {
        let mut duplicates = Vec::new();
        self.endpoints.reserve(entry.names.len());
        for (daemon, names) in daemons.list.iter().zip(entry.names.chunks(entry.per_daemon)) {
            for name in names {
                match self.endpoints.entry(name.clone()) {
                    Entry::Occupied(first) => duplicates.push((name.clone(), first.get().position)),
                    Entry::Vacant(vacant) => {
                        vacant.insert(Owner { daemon: daemon.clone(), group: group.clone(), position: entry.position });
                    }
                }
            }
        }
        if duplicates.len() < entry.names.len() {
            self.domains.push((entry.position, entry.template.auth.in_effect().clone()));
        }
        report_duplicates("endpoint", &duplicates, entry.position, report);
    }
}

fn without_digits(name: &str) -> impl Iterator<Item = u8> {
    name.bytes().filter(|byte| !byte.is_ascii_digit())
}

fn report_duplicates(kind: &str, duplicates: &[(Name, Position)], position: Position, report: &Report) {
    let Some((_, first)) = duplicates.first() else { return };
    let names: Vec<&Name> = duplicates.iter().map(|(name, _)| name).collect();
    let (plural, are) = if names.len() == 1 { ("", "is") } else { ("s", "are") };
    report.error(
        position,
        format!("{kind}{plural} {} {are} already defined on line {}", abbreviated(&names), first.line),
        format!("give each {kind} a unique name"),
    );
}

/// Reads all remaining YAML keys of a daemon entry as ldmsd options. An option with several parameters may be written
/// as a mapping.
fn read_options(fields: &Fields<'_>, report: &Report) -> BTreeMap<String, String> {
    let mut options = BTreeMap::new();
    for entry in fields.others() {
        // ldmsd has many options, so a key counts as a typo only if its length differs from that of a known key by at
        // most one character.
        if fields.report_if_typo(entry, 1) {
            continue;
        }
        let value = match entry.value.value() {
            Value::Absent => continue,
            Value::Map(_) | Value::List(_) if *entry.key == *COMMAND_PERM => read_command_perms(&entry.value, report),
            Value::Map(_) => read_parameters(&entry.value, report),
            _ => text_of(&entry.value, &entry.key, report).map(str::to_owned),
        };
        if let Some((expected, value)) = value.as_ref().and_then(|value| Some((expected(&entry.key, value)?, value))) {
            let message = format!("`{}`: `{value}` is not {expected}", entry.key);
            report.error(
                entry.value.position,
                message,
                "correct the value; ldmsd would misinterpret it or fail to start",
            );
        }
        if let Some(value) = value {
            options.insert(entry.key.to_string(), value);
        }
    }
    options
}

/// Turns `[{name: [env, listen], perm: none}, …]` into `name=env,listen perm=none; …`.
fn read_command_perms(node: &Node, report: &Report) -> Option<String> {
    let read = |entry: &Node| {
        let fields = Fields::of(entry, "an entry of `command_perm`", report)?;
        let mut words = BTreeMap::new();
        for field in fields.others() {
            let values = one_or_more(&field.value).iter().map(|value| text_of(value, &field.key, report));
            let text = values.collect::<Option<Vec<&str>>>()?.join(",");
            words.insert(field.key.to_string(), text.split(',').map(str::trim).join(","));
        }
        Some(words.iter().map(|(key, value)| format!("{key}={value}")).join(" "))
    };
    let entries: Vec<String> = one_or_more(node).iter().map(read).collect::<Option<_>>()?;
    (!entries.is_empty()).then(|| entries.join(COMMAND_SEPARATOR))
}

fn one_or_more(node: &Node) -> &[Node] {
    match node.value() {
        Value::List(items) => items,
        _ => std::slice::from_ref(node),
    }
}

/// Turns `{uid: 0, perm: "777"}` into `perm=0777 uid=0`.
fn read_parameters(node: &Node, report: &Report) -> Option<String> {
    let fields = Fields::of(node, "an option", report)?;
    let permission = fields.permission("perm").map(|perm: Permission| ("perm".to_owned(), perm.to_string()));
    let mut parameters: BTreeMap<String, String> = permission.into_iter().collect();
    for entry in fields.others() {
        let value = text_of(&entry.value, &entry.key, report)?;
        if &*entry.key == "regex" {
            warn_about_regex(&entry.value, value, report);
        }
        parameters.insert(entry.key.to_string(), value.to_owned());
    }
    Some(parameters.iter().map(|(key, value)| format!("{key}={value}")).join(" "))
}
