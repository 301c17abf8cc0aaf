//! Finds out which daemon is at which address: the one of another file, or one that no file describes.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::USUAL_PORT;
use super::remark::Remarks;
use super::stated::{Stated, StatedProducer, as_name};
use crate::cluster::{AuthDomain, Daemon, Endpoint, Producer, Service};
use crate::notation::{Name, address, hostlist};

/// The daemons of the cluster, each with what its file says of it.
pub(super) struct Addresses {
    pub(super) nodes: Vec<Node>,
}

impl Addresses {
    /// Finds the daemons of the files, and of their producers.
    pub(super) fn find(stated: Vec<Stated>, remarks: &mut Remarks) -> Addresses {
        let owners = Owners::new(&stated);
        // The addresses of each daemon, with the names that producers have for them.
        let mut found: BTreeMap<Owner, Vec<&StatedProducer>> = BTreeMap::new();
        let mut of_producers: Vec<Vec<Owner>> = Vec::new();
        for (index, daemon) in stated.iter().enumerate() {
            let of_daemon: Vec<Owner> = daemon.producers.iter().map(|producer| owners.of(index, producer)).collect();
            for (owner, producer) in of_daemon.iter().zip(&daemon.producers) {
                found.entry(owner.clone()).or_default().push(producer);
            }
            of_producers.push(of_daemon);
        }
        let seen: BTreeSet<usize> = found.keys().filter_map(Owner::file).collect();
        found.extend(
            (0..stated.len()).filter(|index| !seen.contains(index)).map(|index| (Owner::File(index), Vec::new())),
        );

        let called = stated.iter().flat_map(|stated| &stated.producers).map(|stated| stated.producer.name.clone());
        let mut names = Names { of_producers: called.collect(), ..Names::default() };
        let mut nodes: BTreeMap<Owner, Node> = BTreeMap::new();
        for (owner, producers) in found {
            let file = owner.file().and_then(|index| stated.get(index));
            let node = names.node(&owner, file, &producers, remarks);
            nodes.insert(owner, node);
        }
        remark_on_files_of_many(&stated, &nodes, remarks);
        let by_owner: HashMap<Owner, (Name, Vec<Endpoint>)> =
            nodes.iter().map(|(owner, node)| (owner.clone(), (node.name.clone(), node.endpoints.clone()))).collect();
        for (index, (of_daemon, stated)) in of_producers.iter().zip(&stated).enumerate() {
            let Some(node) = nodes.get_mut(&Owner::File(index)) else { continue };
            let mut collected: HashMap<Name, &Name> = HashMap::new();
            for (owner, producer) in of_daemon.iter().zip(&stated.producers) {
                let Some(found) = by_owner.get(owner).and_then(|of| complete(producer, of, remarks)) else { continue };
                let name = &producer.producer.name;
                let first = *collected.entry(found.name.clone()).or_insert(name);
                if first != name {
                    remarks
                        .omit(&producer.place, format!("producer `{name}` has the same address as producer `{first}`"));
                    continue;
                }
                node.stands_by.extend((!producer.is_started).then(|| found.name.clone()));
                node.collects.push(found);
            }
        }
        Addresses { nodes: nodes.into_values().collect() }
    }

    /// The daemons, without what samplers need in their environment.
    pub(super) fn daemons(&self) -> BTreeMap<Name, Daemon> {
        let daemon = |node: &Node| {
            let (name, host, endpoints) = (node.name.clone(), node.host.clone(), node.endpoints.clone());
            let mut daemon = Daemon { group: name.clone(), name, host, endpoints, ..Daemon::default() };
            daemon.endpoints.sort_by(|a, b| a.name.cmp(&b.name));
            if let Some(stated) = &node.stated {
                daemon.environment.clone_from(&stated.environment);
                let is_on = |service| stated.services.get(&service).copied();
                (daemon.stream_enable, daemon.msg_enable) = (is_on(Service::Streams), is_on(Service::Messages));
                daemon.options.clone_from(&stated.options);
            }
            (node.name.clone(), daemon)
        };
        self.nodes.iter().map(daemon).collect()
    }
}

/// The producer with its daemon and endpoint.
fn complete(
    stated: &StatedProducer,
    (daemon, endpoints): &(Name, Vec<Endpoint>),
    remarks: &mut Remarks,
) -> Option<Producer> {
    let StatedProducer { producer, port, xprt, place, .. } = stated;
    let endpoint = endpoints.iter().find(|endpoint| endpoint.port == *port && endpoint.xprt == *xprt);
    let endpoint = &endpoint.or_else(|| endpoints.iter().find(|endpoint| endpoint.port == *port))?.name;
    if *endpoint != producer.name {
        let text = format!(
            "producer `{}` is renamed to `{endpoint}`, the name of its endpoint. maestro will re-create the producer \
             under the new name",
            producer.name
        );
        remarks.add(place, text);
    }
    Some(Producer { name: endpoint.clone(), daemon: daemon.clone(), endpoint: endpoint.clone(), ..producer.clone() })
}

/// Names of daemons and endpoints that are taken.
#[derive(Default)]
struct Names {
    daemons: BTreeSet<Name>,
    endpoints: BTreeSet<Name>,
    /// The names of all producers, which are for the endpoints that they are.
    of_producers: BTreeSet<Name>,
}

impl Names {
    /// A daemon with its endpoints. `producers` are those that collect from it.
    fn node(
        &mut self,
        owner: &Owner,
        stated: Option<&Stated>,
        producers: &[&StatedProducer],
        remarks: &mut Remarks,
    ) -> Node {
        let first = producers.first();
        let (wanted, host) = owner.name_and_host(stated, first.map(|producer| producer.host.as_str()));
        let port = first.map_or(USUAL_PORT, |producer| producer.port);
        let name = free(&mut self.daemons, [as_name(&wanted), as_name(&format!("{wanted}-{port}"))]);
        // Two files may have one name, but their daemons are hardly one.
        let host = host.unwrap_or_else(|| name.to_string());
        let mut node = Node { name, host, stated: stated.cloned(), ..Node::default() };
        self.add_endpoints(&mut node, stated, producers);
        match stated {
            Some(stated) => self.complete_endpoints(&mut node, stated, producers.is_empty(), remarks),
            None => producers.iter().for_each(|producer| {
                let text = "no imported file describes this producer's daemon. The daemon will be collected, but \
                            maestro will not configure it";
                remarks.add(&producer.place, text);
            }),
        }
        node
    }

    /// Adds the addresses on which a daemon listens according to its file, and those at which others collect from it.
    fn add_endpoints(&mut self, node: &mut Node, stated: Option<&Stated>, producers: &[&StatedProducer]) {
        for listen in stated.iter().flat_map(|stated| &stated.listens) {
            let host = listen.host.clone().filter(|own| *own != node.host);
            if let Some(endpoint) = self.add_endpoint(node, (listen.port, &listen.xprt), &listen.auth, producers) {
                *endpoint = Endpoint { name: std::mem::take(&mut endpoint.name), host, ..listen.clone() };
            }
        }
        for producer in producers {
            // The command line, which is not here, may say how a daemon authenticates. Its aggregators know it, too.
            let said = stated.map(|stated| &stated.default_auth).filter(|auth| **auth != AuthDomain::none());
            let auth = said.unwrap_or(&producer.auth);
            self.add_endpoint(node, (producer.port, &producer.xprt), auth, producers);
        }
    }

    /// Adds an endpoint, unless it is there. It is called as the first producer that collects from it.
    fn add_endpoint<'n>(
        &mut self,
        node: &'n mut Node,
        (port, xprt): (u16, &str),
        auth: &AuthDomain,
        producers: &[&StatedProducer],
    ) -> Option<&'n mut Endpoint> {
        if node.endpoints.iter().any(|endpoint| endpoint.port == port && endpoint.xprt == xprt) {
            return None;
        }
        let is_only_one = node.stated.as_ref().is_some_and(|stated| stated.listens.len() == 1);
        let of_daemon = Some(&node.name).filter(|name| is_only_one && !self.of_producers.contains(*name));
        let mut of_address = producers.iter().filter(|producer| producer.port == port && producer.xprt == xprt);
        let called = of_address.next().map(|producer| &producer.producer.name).or(of_daemon);
        // A producer called `localhost` gives no endpoint its name: each host has a `localhost`.
        let called = called.filter(|name| !address::is_localhost(name) || address::is_localhost(&node.host)).cloned();
        let own = Name::from(format!("{}-{port}", node.name));
        let with_xprt = Name::from(format!("{own}-{xprt}"));
        node.endpoints.push(Endpoint {
            name: free(&mut self.endpoints, [called.unwrap_or_else(|| own.clone()), own, with_xprt]),
            port,
            xprt: xprt.to_owned(),
            auth: auth.clone(),
            ..Endpoint::default()
        });
        node.endpoints.last_mut()
    }

    /// Gives a daemon with a file an endpoint for maestro, and says what of it was guessed.
    fn complete_endpoints(&mut self, node: &mut Node, stated: &Stated, is_unseen: bool, remarks: &mut Remarks) {
        if is_unseen && stated.own_host().is_none() {
            let text = "the host of this daemon is unknown, so the YAML file uses the daemon's name. Check `hosts`";
            remarks.add(&stated.place, text);
        }
        if node.endpoints.is_empty() {
            let text = format!("the port of this daemon is unknown, so the YAML file uses {USUAL_PORT}. Check `ports`");
            remarks.add(&stated.place, text);
            self.add_endpoint(node, (USUAL_PORT, "sock"), &stated.default_auth, &[]);
        }
        match node.endpoints.iter_mut().find(|endpoint| endpoint.xprt == "sock") {
            Some(endpoint) => endpoint.maestro_comm = true,
            None => {
                remarks.add(&stated.place, "this daemon has no `sock` endpoint, so maestro cannot configure it");
            }
        }
    }
}

/// The first of the names that is free, or the last with a number.
fn free<const N: usize>(taken: &mut BTreeSet<Name>, candidates: [Name; N]) -> Name {
    let last = candidates.last().cloned().unwrap_or_else(|| Name::from("ldmsd"));
    let numbered = (2..).map(|number: u64| Name::from(format!("{last}-{number}")));
    let name = candidates.into_iter().chain(numbered).find(|name| !taken.contains(name)).unwrap_or(last);
    taken.insert(name.clone());
    name
}

/// Says which files are taken for those of several daemons.
fn remark_on_files_of_many(stated: &[Stated], nodes: &BTreeMap<Owner, Node>, remarks: &mut Remarks) {
    let mut of_files: BTreeMap<usize, Vec<&Name>> = BTreeMap::new();
    for (owner, node) in nodes {
        if let Owner::Shared(index, _) = owner {
            of_files.entry(*index).or_default().push(&node.name);
        }
    }
    for (index, mut names) in of_files {
        names.sort();
        if let Some(stated) = stated.get(index) {
            let text = format!("this file names no host, so it is assumed to configure {}", hostlist::fold(&names));
            remarks.add(&stated.place, text);
        }
    }
}

#[derive(Default)]
pub(in crate::import) struct Node {
    pub(in crate::import) name: Name,
    pub(in crate::import) host: String,
    /// The content of the daemon's file; `None` if no file describes the daemon.
    pub(in crate::import) stated: Option<Stated>,
    pub(in crate::import) endpoints: Vec<Endpoint>,
    pub(in crate::import) collects: Vec<Producer>,
    /// Those of them that it has not started.
    pub(in crate::import) stands_by: BTreeSet<Name>,
}

/// The daemon at an address.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Owner {
    /// The daemon of a file, by the number of the file.
    File(usize),
    /// One of the daemons that share a file, with its host.
    Shared(usize, String),
    /// A daemon that no file describes, by host and port.
    Stranger(String, u16),
}

impl Owner {
    pub(super) fn file(&self) -> Option<usize> {
        match self {
            Owner::File(index) | Owner::Shared(index, _) => Some(*index),
            Owner::Stranger(..) => None,
        }
    }

    /// The name of the daemon, and its host if that is known. `seen_at` is the host that a producer has for the daemon.
    pub(super) fn name_and_host(&self, stated: Option<&Stated>, seen_at: Option<&str>) -> (String, Option<String>) {
        match (self, stated) {
            (Owner::Shared(_, host) | Owner::Stranger(host, _), _) => (host.clone(), Some(host.clone())),
            (Owner::File(_), stated) => {
                let name = stated.map_or_else(String::new, |stated| stated.identity().to_owned());
                let listens_at = stated.and_then(|stated| stated.listens.iter().find_map(|listen| listen.host.clone()));
                let known = stated.and_then(|stated| stated.host.clone());
                (name, known.or(listens_at).or_else(|| seen_at.map(str::to_owned)))
            }
        }
    }
}

pub(super) struct Owners<'s> {
    stated: &'s [Stated],
    /// The files that say their address.
    by_address: HashMap<(&'s str, u16), usize>,
    /// The files by what their daemons are called.
    by_name: BTreeMap<&'s str, Vec<usize>>,
    /// The sampler files that do not say whose they are.
    shared: Vec<usize>,
}

impl<'s> Owners<'s> {
    pub(super) fn new(stated: &'s [Stated]) -> Owners<'s> {
        let (mut by_address, mut by_name) = (HashMap::new(), BTreeMap::<&str, Vec<usize>>::new());
        for (index, daemon) in stated.iter().enumerate() {
            for listen in &daemon.listens {
                if let Some(host) = listen.host.as_ref().or(daemon.host.as_ref()) {
                    by_address.entry((host.as_str(), listen.port)).or_insert(index);
                }
            }
            by_name.entry(daemon.name.as_str()).or_default().push(index);
            if daemon.identity() != daemon.name.as_str() {
                by_name.entry(daemon.identity()).or_default().push(index);
            }
        }
        let mut owners = Owners { stated, by_address, by_name, shared: Vec::new() };
        let is_shared = |daemon: &Stated| {
            !daemon.plugins.is_empty()
                && !daemon.is_aggregator()
                && daemon.identity() == daemon.name.as_str()
                && daemon.listens.iter().all(|listen| listen.host.is_none())
        };
        let producers = || stated.iter().enumerate().flat_map(|(at, from)| from.producers.iter().map(move |p| (at, p)));
        let seen: BTreeSet<usize> = producers().filter_map(|(at, producer)| owners.file_at(at, producer)).collect();
        owners.shared = stated
            .iter()
            .enumerate()
            .filter(|(index, daemon)| is_shared(daemon) && !seen.contains(index))
            .map(|(index, _)| index)
            .collect();
        owners
    }

    /// The host of a producer in the file `from`: `localhost` is that of the file's daemon.
    fn host_of<'p>(&'p self, from: usize, producer: &'p StatedProducer) -> &'p str {
        let own = self.stated.get(from).filter(|_| address::is_localhost(&producer.host)).and_then(Stated::own_host);
        own.unwrap_or(&producer.host)
    }

    /// The daemon that a producer in the file `from` is.
    pub(super) fn of(&self, from: usize, producer: &StatedProducer) -> Owner {
        let host = self.host_of(from, producer);
        if let Some(index) = self.file_at(from, producer) {
            return Owner::File(index);
        }
        let mut sharing = self.shared.iter().filter(|index| self.may_listen(**index, producer.port));
        match (sharing.next(), sharing.next()) {
            (Some(index), None) => Owner::Shared(*index, host.to_owned()),
            _ => Owner::Stranger(host.to_owned(), producer.port),
        }
    }

    /// The file whose daemon is at the address of a producer.
    fn file_at(&self, from: usize, producer: &StatedProducer) -> Option<usize> {
        let (host, port) = (self.host_of(from, producer), producer.port);
        if let Some(index) = self.by_address.get(&(host, port)) {
            return Some(*index);
        }
        // The host's name may be that of the file, with or without its domain.
        let short = if address::ip(host).is_some() { host } else { host.split('.').next().unwrap_or(host) };
        let called = [host, short].into_iter().filter_map(|name| self.by_name.get(name)).flatten();
        let mut called = called.filter(|index| **index != from && self.may_listen(**index, port));
        if let Some(index) = called.next() {
            return Some(*index);
        }
        if !address::is_loopback(&format!("{host}:{port}")) {
            return None;
        }
        // On the same machine, the port tells.
        let listens =
            |daemon: &Stated| daemon.listens.iter().any(|listen| listen.port == port && listen.host.is_none());
        let mut here = self.stated.iter().enumerate().filter(|(index, daemon)| *index != from && listens(daemon));
        match (here.next(), here.next()) {
            (Some((index, _)), None) => Some(index),
            _ => None,
        }
    }

    /// Whether the daemon of a file may listen on a port. The port can also be on its command line.
    fn may_listen(&self, index: usize, port: u16) -> bool {
        self.stated.get(index).is_some_and(|daemon| {
            daemon.listens.is_empty()
                || daemon.listens.iter().any(|listen| listen.port == port && listen.host.is_none())
        })
    }
}
