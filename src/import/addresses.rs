//! Resolves the address of each producer to a daemon: either the daemon of another imported file, or one that no file
//! describes. Also chooses unique names for daemons and endpoints.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::DEFAULT_PORT;
use super::parsed::{ParsedDaemon, ParsedProducer, to_hostlist_name};
use super::remark::Remarks;
use crate::config::model::{AuthDomain, Daemon, Endpoint, MessagingService, Producer};
use crate::util::{Name, address, hostlist};

/// The daemons of the cluster, each with its parsed configuration.
pub(super) struct Addresses {
    pub(super) nodes: Vec<Node>,
}

impl Addresses {
    /// Identifies the daemons that the files describe and the daemons that their producers refer to.
    pub(super) fn find(parsed: Vec<ParsedDaemon>, remarks: &mut Remarks) -> Addresses {
        let owners = AddressOwnerIndex::new(&parsed);
        // The producers that refer to each daemon.
        let mut found: BTreeMap<AddressOwner, Vec<&ParsedProducer>> = BTreeMap::new();
        let mut of_producers: Vec<Vec<AddressOwner>> = Vec::new();
        for (index, daemon) in parsed.iter().enumerate() {
            let of_daemon: Vec<AddressOwner> =
                daemon.producers.iter().map(|producer| owners.resolve(index, producer)).collect();
            for (owner, producer) in of_daemon.iter().zip(&daemon.producers) {
                found.entry(owner.clone()).or_default().push(producer);
            }
            of_producers.push(of_daemon);
        }
        let seen: BTreeSet<usize> = found.keys().filter_map(AddressOwner::file).collect();
        found.extend(
            (0..parsed.len())
                .filter(|index| !seen.contains(index))
                .map(|index| (AddressOwner::File(index), Vec::new())),
        );

        let named = parsed.iter().flat_map(|parsed| &parsed.producers).map(|parsed| parsed.producer.name.clone());
        let mut names = NameAllocator { of_producers: named.collect(), ..NameAllocator::default() };
        let mut nodes: BTreeMap<AddressOwner, Node> = BTreeMap::new();
        for (owner, producers) in found {
            let file = owner.file().and_then(|index| parsed.get(index));
            let node = names.build_node(&owner, file, &producers, remarks);
            nodes.insert(owner, node);
        }
        remark_on_shared_files(&parsed, &nodes, remarks);
        let by_owner: HashMap<AddressOwner, Daemon> =
            nodes.iter().map(|(owner, node)| (owner.clone(), node.daemon())).collect();
        for (index, (of_daemon, parsed)) in of_producers.iter().zip(&parsed).enumerate() {
            let Some(node) = nodes.get_mut(&AddressOwner::File(index)) else { continue };
            let mut collected: HashMap<Name, &Name> = HashMap::new();
            for (owner, producer) in of_daemon.iter().zip(&parsed.producers) {
                let Some(found) = by_owner.get(owner).and_then(|of| resolve_producer(producer, of, remarks)) else {
                    continue;
                };
                let name = &producer.producer.name;
                let first = *collected.entry(found.name.clone()).or_insert(name);
                if first != name {
                    remarks.omit(
                        &producer.location,
                        format!("producer `{name}` has the same address as producer `{first}`"),
                    );
                    continue;
                }
                if !producer.is_started {
                    node.standby.insert(found.name.clone());
                }
                if found.name != *name {
                    node.former_names.insert(found.name.clone(), name.clone());
                }
                node.collects.push(found);
            }
        }
        Addresses { nodes: nodes.into_values().collect() }
    }

    /// Returns the daemons. Their environments still lack the per-node variables of samplers.
    pub(super) fn daemons(&self) -> BTreeMap<Name, Daemon> {
        let daemon = |node: &Node| {
            let mut daemon = node.daemon();
            daemon.endpoints.sort_by(|a, b| a.name.cmp(&b.name));
            if let Some(parsed) = &node.parsed {
                daemon.environment.clone_from(&parsed.environment);
                let is_on = |service| parsed.services.get(&service).copied();
                daemon.stream_enable = is_on(MessagingService::Streams);
                daemon.msg_enable = is_on(MessagingService::Messages);
                daemon.options.clone_from(&parsed.options);
            }
            (node.name.clone(), daemon)
        };
        self.nodes.iter().map(daemon).collect()
    }
}

/// Returns the producer with its daemon and endpoint filled in, or `None` if no endpoint has its port.
fn resolve_producer(parsed: &ParsedProducer, daemon: &Daemon, remarks: &mut Remarks) -> Option<Producer> {
    let ParsedProducer { producer, port, xprt, location, .. } = parsed;
    let endpoint = daemon.endpoints.iter().find(|endpoint| endpoint.port == *port && endpoint.xprt == *xprt);
    let endpoint = endpoint.or_else(|| daemon.endpoints.iter().find(|endpoint| endpoint.port == *port))?;
    remark_on_changed_connection(parsed, daemon.host_of(endpoint), &endpoint.auth, remarks);
    let (daemon, endpoint) = (&daemon.name, &endpoint.name);
    if *endpoint != producer.name {
        let text = format!(
            "producer `{}` is renamed to `{endpoint}`, the name of its endpoint. maestro will re-create the producer \
             under the new name",
            producer.name
        );
        remarks.add(location, text);
    }
    Some(Producer { name: endpoint.clone(), daemon: daemon.clone(), endpoint: endpoint.clone(), ..producer.clone() })
}

/// Remarks on a producer that gets the host or the authentication of its endpoint, and had another.
fn remark_on_changed_connection(parsed: &ParsedProducer, host: &str, auth: &AuthDomain, remarks: &mut Remarks) {
    let ParsedProducer { producer: Producer { name, .. }, location, .. } = parsed;
    // `localhost` stands for the host of the aggregator.
    if parsed.host != host && !address::is_localhost(&parsed.host) {
        let text = format!(
            "producer `{name}` connects to `{host}` instead of `{}`, because an endpoint has one host. To keep both, add \
             an endpoint",
            parsed.host
        );
        remarks.omit(location, text);
    }
    if (&parsed.auth.plugin, &parsed.auth.options) != (&auth.plugin, &auth.options) {
        let text = format!(
            "producer `{name}` gets the authentication of the daemon that it connects to, which has another plugin or \
             other options. Check `auth`, or import the command lines too"
        );
        remarks.omit(location, text);
    }
}

/// Allocates unique names to daemons and endpoints.
#[derive(Default)]
struct NameAllocator {
    daemons: BTreeSet<Name>,
    endpoints: BTreeSet<Name>,
    /// The names of all producers. Each is reserved for the endpoint that the producer connects to.
    of_producers: BTreeSet<Name>,
}

impl NameAllocator {
    /// Builds a daemon with its endpoints. `producers` are the producers that collect from it.
    fn build_node(
        &mut self,
        owner: &AddressOwner,
        parsed: Option<&ParsedDaemon>,
        producers: &[&ParsedProducer],
        remarks: &mut Remarks,
    ) -> Node {
        let first = producers.first();
        let (preferred, host) = owner.name_and_host(parsed, producers);
        let port = first.map_or(DEFAULT_PORT, |producer| producer.port);
        let name = reserve_name(
            &mut self.daemons,
            [to_hostlist_name(&preferred), to_hostlist_name(&format!("{preferred}-{port}"))],
        );
        // Two files with the same name are unlikely to describe the same daemon, so the unique name is the host.
        let host = host.unwrap_or_else(|| name.to_string());
        let mut node = Node { name, host, parsed: parsed.cloned(), ..Node::default() };
        self.add_endpoints(&mut node, parsed, producers);
        match parsed {
            Some(parsed) => self.complete_endpoints(&mut node, parsed, producers.is_empty(), remarks),
            None => producers.iter().for_each(|producer| {
                let text = "no imported file describes this producer's daemon. The daemon will be collected, but \
                            maestro will not configure it";
                remarks.add(&producer.location, text);
            }),
        }
        node
    }

    /// Adds the addresses that a daemon listens on according to its file, and the addresses that producers connect to.
    fn add_endpoints(&mut self, node: &mut Node, parsed: Option<&ParsedDaemon>, producers: &[&ParsedProducer]) {
        for listen in parsed.iter().flat_map(|parsed| &parsed.listens) {
            let host = listen.host.clone().filter(|own| *own != node.host);
            if let Some(endpoint) = self.add_endpoint(node, (listen.port, &listen.xprt), &listen.auth, producers) {
                *endpoint = Endpoint { name: std::mem::take(&mut endpoint.name), host, ..listen.clone() };
            }
        }
        // A listener that the file lacks is on a command line, which may also set its authentication.
        let configured = parsed.map(|parsed| &parsed.default_auth).filter(|auth| !auth.is_omitted);
        for producer in producers {
            self.add_endpoint(node, (producer.port, &producer.xprt), configured.unwrap_or(&producer.auth), producers);
        }
        // The first producer of an endpoint decides its host, unless the daemon's file does.
        for endpoint in &mut node.endpoints {
            let Some(producer) = producers.iter().find(|producer| producer.connects_to(endpoint)) else { continue };
            let is_bound = parsed.is_some_and(|parsed| parsed.is_bound(producer));
            if !is_bound && producer.host != node.host && !address::is_localhost(&producer.host) {
                endpoint.host = Some(producer.host.clone());
            }
        }
    }

    /// Adds an endpoint unless it exists. The endpoint is named after the first producer that connects to it.
    fn add_endpoint<'n>(
        &mut self,
        node: &'n mut Node,
        (port, xprt): (u16, &str),
        auth: &AuthDomain,
        producers: &[&ParsedProducer],
    ) -> Option<&'n mut Endpoint> {
        if node.endpoints.iter().any(|endpoint| endpoint.port == port && endpoint.xprt == xprt) {
            return None;
        }
        let is_only_one = node.parsed.as_ref().is_some_and(|parsed| parsed.listens.len() == 1);
        let of_daemon = Some(&node.name).filter(|name| is_only_one && !self.of_producers.contains(*name));
        let mut of_address = producers.iter().filter(|producer| producer.port == port && producer.xprt == xprt);
        let named = of_address.next().map(|producer| &producer.producer.name).or(of_daemon);
        // An endpoint is not named after a producer called `localhost`, because that name is not unique to a host.
        let named = named.filter(|name| !address::is_localhost(name) || address::is_localhost(&node.host)).cloned();
        let own = Name::from(format!("{}-{port}", node.name));
        let with_xprt = Name::from(format!("{own}-{xprt}"));
        node.endpoints.push(Endpoint {
            name: reserve_name(&mut self.endpoints, [named.unwrap_or_else(|| own.clone()), own, with_xprt]),
            port,
            xprt: xprt.to_owned(),
            auth: auth.clone(),
            ..Endpoint::default()
        });
        node.endpoints.last_mut()
    }

    /// Selects the endpoint through which maestro configures a daemon, and remarks on a guessed host or port.
    fn complete_endpoints(
        &mut self,
        node: &mut Node,
        parsed: &ParsedDaemon,
        is_uncollected: bool,
        remarks: &mut Remarks,
    ) {
        if is_uncollected && parsed.own_host().is_none() {
            let text = "the host of this daemon is unknown, so the YAML file uses the daemon's name. Check `hosts`";
            remarks.add(&parsed.location, text);
        }
        if node.endpoints.is_empty() {
            let text =
                format!("the port of this daemon is unknown, so the YAML file uses {DEFAULT_PORT}. Check `ports`");
            remarks.add(&parsed.location, text);
            self.add_endpoint(node, (DEFAULT_PORT, "sock"), &parsed.default_auth, &[]);
        }
        let by_sock = node.endpoints.iter_mut().filter(|endpoint| endpoint.xprt == "sock");
        match by_sock.min_by_key(|endpoint| endpoint.host.as_deref().is_some_and(address::is_localhost)) {
            Some(endpoint) => endpoint.maestro_comm = true,
            None => {
                remarks.add(&parsed.location, "this daemon has no `sock` endpoint, so maestro cannot configure it");
            }
        }
    }
}

/// Reserves and returns the first unused candidate. If all are in use, appends a number to the last one.
fn reserve_name<const N: usize>(taken: &mut BTreeSet<Name>, candidates: [Name; N]) -> Name {
    let last = candidates.last().cloned().unwrap_or_else(|| Name::from("ldmsd"));
    let numbered = (2..).map(|number: u64| Name::from(format!("{last}-{number}")));
    let name = candidates.into_iter().chain(numbered).find(|name| !taken.contains(name)).unwrap_or(last);
    taken.insert(name.clone());
    name
}

/// Remarks on each file that is assumed to configure several daemons.
fn remark_on_shared_files(parsed: &[ParsedDaemon], nodes: &BTreeMap<AddressOwner, Node>, remarks: &mut Remarks) {
    let mut of_files: BTreeMap<usize, Vec<&Name>> = BTreeMap::new();
    for (owner, node) in nodes {
        if let AddressOwner::Shared(index, _) = owner {
            of_files.entry(*index).or_default().push(&node.name);
        }
    }
    for (index, mut names) in of_files {
        names.sort();
        if let Some(parsed) = parsed.get(index) {
            let text = format!("this file names no host, so it is assumed to configure {}", hostlist::fold(&names));
            remarks.add(&parsed.location, text);
        }
    }
}

/// A daemon of the imported cluster.
#[derive(Default)]
pub(crate) struct Node {
    pub(crate) name: Name,
    pub(crate) host: String,
    /// The content of the daemon's file; `None` if no file describes the daemon.
    pub(crate) parsed: Option<ParsedDaemon>,
    pub(crate) endpoints: Vec<Endpoint>,
    pub(crate) collects: Vec<Producer>,
    /// The producers in `collects` that the daemon does not start.
    pub(crate) standby: BTreeSet<Name>,
    /// The names that the renamed producers in `collects` have in the daemon's file, by their new names.
    pub(crate) former_names: BTreeMap<Name, Name>,
}

impl Node {
    /// Returns the daemon with only its names and addresses.
    fn daemon(&self) -> Daemon {
        Daemon {
            group: self.name.clone(),
            name: self.name.clone(),
            host: self.host.clone(),
            endpoints: self.endpoints.clone(),
            ..Daemon::default()
        }
    }
}

/// Identifies the daemon at an address.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum AddressOwner {
    /// The daemon of a file, by the index of the file.
    File(usize),
    /// One of the daemons that share a file, by the index of the file and the daemon's host.
    Shared(usize, String),
    /// A daemon that no file describes, by host and port.
    External(String, u16),
}

impl AddressOwner {
    pub(super) fn file(&self) -> Option<usize> {
        match self {
            AddressOwner::File(index) | AddressOwner::Shared(index, _) => Some(*index),
            AddressOwner::External(..) => None,
        }
    }

    /// Returns the daemon's name, and its host if known. `producers` collect from the daemon.
    pub(super) fn name_and_host(
        &self,
        parsed: Option<&ParsedDaemon>,
        producers: &[&ParsedProducer],
    ) -> (String, Option<String>) {
        match (self, parsed) {
            (AddressOwner::Shared(_, host) | AddressOwner::External(host, _), _) => (host.clone(), Some(host.clone())),
            (AddressOwner::File(_), parsed) => {
                let name = parsed.map_or_default(|parsed| parsed.identity().to_owned());
                let listens_at = parsed.and_then(|parsed| parsed.listens.iter().find_map(|listen| listen.host.clone()));
                let known = parsed.and_then(|parsed| parsed.host.clone());
                let is_only_clue = |producer: &&&ParsedProducer| {
                    !address::is_localhost(&producer.host) && parsed.is_some_and(|parsed| !parsed.is_bound(producer))
                };
                let host_of = |producer: &&ParsedProducer| producer.host.clone();
                let seen_at = producers.iter().find(is_only_clue).map(host_of);
                (name, known.or(seen_at).or(listens_at).or_else(|| producers.first().map(host_of)))
            }
        }
    }
}

/// An index for finding the daemon at an address.
pub(super) struct AddressOwnerIndex<'s> {
    parsed: &'s [ParsedDaemon],
    /// The files that specify a host and a port.
    by_address: HashMap<(&'s str, u16), usize>,
    /// The files by the name of their daemon.
    by_name: BTreeMap<&'s str, Vec<usize>>,
    /// The sampler files that do not identify a particular daemon.
    shared: Vec<usize>,
}

impl<'s> AddressOwnerIndex<'s> {
    pub(super) fn new(parsed: &'s [ParsedDaemon]) -> AddressOwnerIndex<'s> {
        let mut by_address = HashMap::new();
        let mut by_name: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
        for (index, daemon) in parsed.iter().enumerate() {
            for listen in &daemon.listens {
                if let Some(host) = listen.host.as_deref().or(daemon.own_host()) {
                    by_address.entry((host, listen.port)).or_insert(index);
                }
            }
            by_name.entry(daemon.name.as_str()).or_default().push(index);
            if daemon.identity() != daemon.name.as_str() {
                by_name.entry(daemon.identity()).or_default().push(index);
            }
        }
        let mut owners = AddressOwnerIndex { parsed, by_address, by_name, shared: Vec::new() };
        let is_shared = |daemon: &ParsedDaemon| {
            !daemon.plugins.is_empty()
                && !daemon.is_aggregator()
                && daemon.identity() == daemon.name.as_str()
                && daemon.listens.iter().all(|listen| listen.host.is_none())
        };
        let producers = || parsed.iter().enumerate().flat_map(|(at, from)| from.producers.iter().map(move |p| (at, p)));
        let seen: BTreeSet<usize> =
            producers().filter_map(|(at, producer)| owners.file_index_of_producer(at, producer)).collect();
        owners.shared = parsed
            .iter()
            .enumerate()
            .filter(|(index, daemon)| is_shared(daemon) && !seen.contains(index))
            .map(|(index, _)| index)
            .collect();
        owners
    }

    /// Returns the host of a producer in the file `from`. `localhost` resolves to the host of that file's daemon.
    fn host_of<'p>(&'p self, from: usize, producer: &'p ParsedProducer) -> &'p str {
        if !address::is_localhost(&producer.host) {
            return &producer.host;
        }
        self.parsed.get(from).and_then(ParsedDaemon::own_host).unwrap_or(&producer.host)
    }

    /// Returns the daemon that a producer in the file `from` refers to.
    pub(super) fn resolve(&self, from: usize, producer: &ParsedProducer) -> AddressOwner {
        let host = self.host_of(from, producer);
        if let Some(index) = self.file_index_of_producer(from, producer) {
            return AddressOwner::File(index);
        }
        let mut sharing = self.shared.iter().filter(|index| self.may_listen(**index, producer.port));
        match (sharing.next(), sharing.next()) {
            (Some(index), None) => AddressOwner::Shared(*index, host.to_owned()),
            _ => AddressOwner::External(host.to_owned(), producer.port),
        }
    }

    /// Returns the index of the file whose daemon is at the address of a producer.
    fn file_index_of_producer(&self, from: usize, producer: &ParsedProducer) -> Option<usize> {
        let host = self.host_of(from, producer);
        let port = producer.port;
        if let Some(index) = self.by_address.get(&(host, port)) {
            return Some(*index);
        }
        // The file may be named after the host, with or without the domain.
        let short = if address::ip(host).is_some() { host } else { host.split('.').next().unwrap_or(host) };
        let named = [host, short].into_iter().filter_map(|name| self.by_name.get(name)).flatten();
        let mut named = named.filter(|index| **index != from && self.may_listen(**index, port));
        if let Some(index) = named.next() {
            return Some(*index);
        }
        if !address::is_loopback(&format!("{host}:{port}")) {
            return None;
        }
        // On the same machine, the port identifies the daemon.
        let listens =
            |daemon: &ParsedDaemon| daemon.listens.iter().any(|listen| listen.port == port && listen.host.is_none());
        let mut local = self.parsed.iter().enumerate().filter(|(index, daemon)| *index != from && listens(daemon));
        match (local.next(), local.next()) {
            (Some((index, _)), None) => Some(index),
            _ => None,
        }
    }

    /// Returns whether the daemon of a file may listen on a port. A file without listeners matches any port, because
    /// the port can be set on the command line.
    fn may_listen(&self, index: usize, port: u16) -> bool {
        self.parsed.get(index).is_some_and(|daemon| {
            daemon.listens.is_empty()
                || daemon.listens.iter().any(|listen| listen.port == port && listen.host.is_none())
        })
    }
}
