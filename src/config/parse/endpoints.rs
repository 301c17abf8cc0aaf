//! `endpoints`: reads where daemons listen.

use crate::config::model::Endpoint;
use crate::config::yaml::diagnostic::{Position, Report};
use crate::config::yaml::field::parse_port;
use crate::config::yaml::fields::Fields;
use crate::config::yaml::kinds::TRANSPORTS;
use crate::config::yaml::names::Names;
use crate::config::yaml::node::Node;
use crate::config::yaml::record::Record;
use crate::config::yaml::suggestions::abbreviated;
use crate::util::spread::stretch;
use crate::util::{Name, hostlist};

/// An entry of `endpoints`, which defines `per_daemon` endpoints for each daemon.
pub(super) struct EndpointEntry {
    pub(super) position: Position,
    /// The names of all endpoints, in the order of the daemons.
    pub(super) names: Vec<Name>,
    pub(super) per_daemon: usize,
    /// The host of each endpoint, if the entry has its own `hosts`.
    hosts: Option<Vec<Name>>,
    /// The ports, which repeat if there are fewer ports than endpoints.
    ports: Vec<u16>,
    /// The settings that all endpoints have in common.
    pub(super) template: Endpoint,
}

impl EndpointEntry {
    /// Returns the endpoints of a daemon, given its index in the daemon entry.
    pub(super) fn endpoints_of(&self, daemon: usize) -> impl Iterator<Item = Endpoint> {
        (daemon * self.per_daemon..(daemon + 1) * self.per_daemon).map(|index| Endpoint {
            name: self.names[index].clone(),
            host: self.hosts.as_ref().map(|hosts| hosts[index].to_string()),
            port: self.ports[index % self.ports.len()],
            ..self.template.clone()
        })
    }
}

pub(super) struct EndpointReader<'a> {
    pub(super) names: &'a Names,
    /// The hosts of the daemons, or `None` if the entry's `hosts` is missing or invalid.
    pub(super) hosts: Option<&'a Names>,
    pub(super) report: &'a Report,
}

impl EndpointReader<'_> {
    pub(super) fn read_all(&self, entries: &[Node]) -> Vec<EndpointEntry> {
        entries.iter().filter_map(|node| self.read(&Fields::of(node, Endpoint::WHAT, self.report)?)).collect()
    }

    /// Reads an endpoint entry. Each daemon gets an equal block of consecutive endpoints.
    fn read(&self, fields: &Fields<'_>) -> Option<EndpointEntry> {
        let names = fields.get("names").map(|_| fields.required_names("names"));
        let ports = self.read_ports(fields);
        let hosts = fields.hosts();
        let template = Endpoint::of(fields)?;
        fields.report_unknown_keys();
        let xprt = template.xprt.as_str();
        if template.maestro_comm && TRANSPORTS.contains(&xprt) && xprt != "sock" && !self.report.is_for_files {
            let position = fields.value_position("xprt");
            let message = format!("maestro can connect to daemons only over `sock`, not over `{xprt}`");
            let help = format!(
                "set `maestro_comm: false` here, and add a second endpoint with `xprt: sock` and \
                 `maestro_comm: true`. Start the daemons with both transports, such as \
                 `ldmsd -x {xprt}:411 -x sock:412`"
            );
            self.report.error(position, message, help);
        }

        let (ports_written, ports) = ports?;
        let names = match names {
            Some(names) => names?,
            None => self.names_by_address(hosts.as_ref().or(self.hosts)?, &ports_written, xprt)?,
        };
        if let Some(name) = names.list.iter().find(|name| has_share_suffix(name)) {
            let help =
                "rename the endpoint; maestro uses `NAME~1`, `NAME~2`, … when it splits a sampler between aggregators";
            self.report.error(names.position, format!("endpoint name `{name}` has a reserved suffix"), help);
        }
        // The factor allows for the copies of each endpoint in later stages, such as the keys for etcd.
        let copied_bytes = 2 * size_of::<Endpoint>() + xprt.len() + fields.get("auth").map_or(0, Node::bytes);
        if !self.report.try_reserve(names.list.len(), copied_bytes, names.position) {
            return None;
        }
        let daemons = self.names.list.len();
        let count = names.list.len();
        if !count.is_multiple_of(daemons) {
            report_uneven(("endpoints", &names), ("daemons", self.names), names.position, self.report);
            return None;
        }
        if !count.is_multiple_of(ports.len()) {
            report_uneven(("endpoints", &names), ("ports", &ports_written), ports_written.position, self.report);
            return None;
        }
        let hosts = match hosts {
            Some(hosts) => Some(host_per_name(&hosts, ("endpoints", &names), self.report)?),
            None => None,
        };
        let Names { position, list: names, .. } = names;
        Some(EndpointEntry { position, names, per_daemon: count / daemons, hosts, ports, template })
    }

    /// Returns the default endpoint names: `HOST-PORT`, or `HOST-PORT/XPRT` for a transport other than `sock`.
    fn names_by_address(&self, hosts: &Names, ports: &Names, xprt: &str) -> Option<Names> {
        let daemons = self.names.list.len();
        let ports_of_each = ports.list.len();
        let count = daemons.max(ports_of_each);
        if !count.is_multiple_of(daemons) || !count.is_multiple_of(ports_of_each) {
            report_uneven(("ports", ports), ("daemons", self.names), ports.position, self.report);
            return None;
        }
        let longest_host = hosts.list.iter().map(|host| host.len()).max().unwrap_or(0);
        if !self.report.try_reserve(count, longest_host, ports.position) {
            return None;
        }
        let hosts = host_per_name(hosts, ("daemons", self.names), self.report)?;
        let transport = if xprt == "sock" { String::new() } else { format!("/{xprt}") };
        let address = |index: usize| {
            let host = &hosts[index * daemons / count];
            Name::from(format!("{host}-{}{transport}", ports.list[index % ports_of_each]))
        };
        let list: Vec<Name> = (0..count).map(address).collect();
        Some(Names { written: hostlist::fold(&list).into(), list, position: ports.position })
    }

    fn read_ports(&self, fields: &Fields<'_>) -> Option<(Names, Vec<u16>)> {
        let written = fields.required_names("ports")?;
        let mut ports = Vec::with_capacity(written.list.len());
        for text in &written.list {
            match parse_port(text) {
                Some(port) => ports.push(port),
                None => {
                    let help = "write a number from 1 to 65535, or a range such as `[10001-10004]`";
                    self.report.error(written.position, format!("`{text}` is not a port"), help);
                    return None;
                }
            }
        }
        Some((written, ports))
    }
}

/// Returns whether a name ends in `~` and a number, like the name that maestro gives to one part of a split producer.
fn has_share_suffix(name: &str) -> bool {
    let number = name.rsplit_once('~').map(|(_, number)| number);
    number.is_some_and(|number| !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit()))
}

/// Returns the host for each name. If there are fewer hosts than names, each host serves an equal block of consecutive
/// names. Reports counts that do not divide evenly.
pub(super) fn host_per_name(hosts: &Names, names: (&str, &Names), report: &Report) -> Option<Vec<Name>> {
    let hosts_count = hosts.list.len();
    let count = names.1.list.len();
    if hosts_count == 0 || !count.is_multiple_of(hosts_count) {
        report_uneven(names, ("hosts", hosts), hosts.position, report);
        return None;
    }
    Some(stretch(&hosts.list, count / hosts_count))
}

/// Reports that the length of one hostlist is not a multiple of the length of another, and shows both.
fn report_uneven((many, of_many): (&str, &Names), (few, of_few): (&str, &Names), position: Position, report: &Report) {
    let counts = (of_many.list.len(), of_few.list.len());
    report.error(
        position,
        format!("the number of {many} ({}) is not a multiple of the number of {few} ({})", counts.0, counts.1),
        format!(
            "adjust one of these lists: {many} {}; {few} {}",
            abbreviated(&of_many.list),
            abbreviated(&of_few.list)
        ),
    );
}
