//! The real counterpart of a world: a host for each ldmsd, for each maestro instance and for etcd.

mod daemon;
mod etcd;
mod instance;
pub(crate) mod manager;
mod network;
pub(crate) mod relay;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::Path;
use std::process::Command;
use std::sync::mpsc::{self, Receiver};

use maestro::report::status::Status;
use maestro::simulation::testbed::Process;
use maestro::util::Name;

use self::daemon::Daemon;
use self::etcd::Etcd;
use self::instance::Instance;
use self::manager::Manager;
use self::network::{Host, Router, Traffic, data_address, management_address};
use crate::configuration::data_name;
use crate::harness::cuts::{Cut, Direction, Towards};
use crate::harness::instances::faults::PeerFault;
use crate::harness::world::World;
use crate::sandbox::run;

pub(crate) struct Site {
    instances: Vec<Instance>,
    pub(crate) daemons: BTreeMap<Name, Daemon>,
    etcd: Etcd,
    router: Router,
    /// The responses of all instances.
    pub(crate) statuses: Receiver<Status>,
}

impl Site {
    /// Starts etcd and the daemons, but no maestro.
    pub(crate) fn build(world: &World, programs: &Path, manager: &Manager, instance_count: usize) -> Site {
        let router = Router::start();
        let mut hosts_file = vec!["127.0.0.1 localhost\n".to_owned()];
        let mut boot = |name: &str, own_name: &str| {
            let number = u8::try_from(hosts_file.len()).unwrap();
            let (management, data) = (management_address(number), data_address(number));
            let alias = if own_name == name { "" } else { own_name };
            hosts_file.push(format!("{management} {name}\n{data} {} {alias}\n", data_name(name)));
            Host::boot(number, own_name)
        };
        let mut daemons = BTreeMap::new();
        for (name, daemon) in world.cluster.daemons.iter() {
            let host = boot(&daemon.host, &world.variant.host_name(&daemon.host));
            daemons.insert(name.clone(), Daemon::new(name, host, world, manager));
        }
        let names: Vec<String> = (1..=instance_count).map(|number| format!("maestro-{number}")).collect();
        let (sender, statuses) = mpsc::channel();
        let mut instances = Vec::new();
        for name in &names {
            let host = boot(name, name);
            match manager {
                Manager::Maestro => {
                    let instance = Instance::maestro(name, host, programs, &world.settings, names.len() > 1);
                    instance.poll_status(sender.clone());
                    instances.push(instance);
                }
                Manager::Python(script) => instances.push(Instance::python(name, host, script)),
                Manager::Pairs | Manager::Files => {}
            }
        }
        let etcd_host = boot("etcd", "etcd");
        std::fs::write("hosts", hosts_file.concat()).unwrap();
        run(Command::new("mount").args(["--bind", "hosts", "/etc/hosts"]), "");
        let mut site =
            Site { instances, daemons, etcd: Etcd::start(etcd_host, programs, manager, &names), router, statuses };
        site.follow(world);
        site
    }

    /// Gives the site the configuration of the world, and the faults of its daemons and networks.
    pub(crate) fn follow(&mut self, world: &World) {
        self.router.drop_only(self.dropped_traffic(world));
        self.daemons.values_mut().for_each(|daemon| daemon.follow(world));
        self.etcd.follow(world);
    }

    pub(crate) fn wait_for_drain(&self, daemon: &Name) {
        self.etcd.ctrl(&["drain", "--wait"], daemon);
    }

    /// Cuts take effect with the next [`Site::follow`].
    pub(crate) fn inject_peer_fault(&mut self, fault: PeerFault) {
        match fault {
            PeerFault::Stop { instance, resigns } => self.instances[instance - 1].stop(resigns),
            PeerFault::Start(instance) => self.instances[instance - 1].start(),
            PeerFault::Pause(instance) => self.instances[instance - 1].set_paused(true),
            PeerFault::Wake(instance) => self.instances[instance - 1].set_paused(false),
            PeerFault::CutFromEtcd(instance) => self.instances[instance - 1].is_cut_from_etcd = true,
            PeerFault::ReachEtcd(instance) => self.instances[instance - 1].is_cut_from_etcd = false,
            PeerFault::Blind(instance) => self.instances[instance - 1].is_blind = true,
            PeerFault::See(instance) => self.instances[instance - 1].is_blind = false,
            PeerFault::EtcdDown => self.etcd.is_down = true,
            PeerFault::EtcdUp => self.etcd.is_down = false,
        }
    }

    /// Lets every instance run without a fault. Returns whether that has changed anything.
    pub(crate) fn restore_instances(&mut self) -> bool {
        let was_whole = self.is_managed() && self.instances.iter().all(Instance::is_working);
        self.etcd.is_down = false;
        for instance in &mut self.instances {
            (instance.is_blind, instance.is_cut_from_etcd) = (false, false);
            instance.set_paused(false);
            instance.start();
        }
        !was_whole
    }

    /// Returns whether a majority of unharmed instances is running.
    pub(crate) fn is_managed(&self) -> bool {
        let working = self.instances.iter().filter(|instance| instance.is_working()).count();
        2 * working > self.instances.len() && !self.etcd.is_down && !self.instances.iter().any(|each| each.is_blind)
    }

    pub(crate) fn take_crashed_instances(&mut self) -> Vec<String> {
        self.instances.iter_mut().filter_map(|instance| instance.take_crash().then(|| instance.name.clone())).collect()
    }

    fn dropped_traffic(&self, world: &World) -> BTreeSet<Traffic> {
        let management = |host: &Host| Some(management_address(host.number));
        let data = |host: &Host| Some(data_address(host.number));
        let mut dropped = BTreeSet::new();
        let mut cut = |own, peer, direction| {
            dropped.extend((direction != Direction::Inbound).then_some((own, peer)));
            dropped.extend((direction != Direction::Outbound).then_some((peer, own)));
        };
        for (name, Daemon { host, .. }) in &self.daemons {
            let is_silent = world.network.is_silent(world.host(name));
            if is_silent {
                cut(data(host), None, Direction::Both);
            }
            if is_silent || world.out_of_reach.get(name) == Some(&false) {
                cut(management(host), None, Direction::Both);
            }
            for instance in self.instances.iter().filter(|instance| instance.is_blind) {
                cut(management(host), management(&instance.host), Direction::Both);
            }
        }
        for instance in self.instances.iter().filter(|instance| instance.is_cut_from_etcd || self.etcd.is_down) {
            cut(management(&instance.host), management(&self.etcd.host), Direction::Both);
        }
        for Cut { daemon, direction, towards } in &world.cuts {
            let host = &self.daemons[daemon].host;
            match towards {
                Towards::Daemons(peers) if peers.is_empty() => cut(data(host), None, *direction),
                Towards::Daemons(peers) => {
                    peers.iter().for_each(|peer| cut(data(host), data(&self.daemons[peer].host), *direction));
                }
                Towards::Maestro(instance) => {
                    let peer = instance.and_then(|instance| management(&self.instances[instance - 1].host));
                    cut(management(host), peer, *direction);
                }
            }
        }
        dropped
    }
}

/// Starts a program that appends its output to `NAME.log`.
fn start_with_log(host: &Host, mut command: Command, name: &str) -> Process {
    let log = File::options().create(true).append(true).open(format!("{name}.log")).unwrap();
    command.stdout(log.try_clone().unwrap()).stderr(log);
    host.run(async move { Process::start(&mut command, "tests/real.sh needs it") })
}
