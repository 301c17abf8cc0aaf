//! Hosts with an address on the management network and one on the data network. The sandbox routes between them.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::process::Command;

use nix::sched::{CloneFlags, unshare};
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinHandle;

use crate::sandbox::run;

const ROUTER: &str = "203.0.113.1";
/// All interfaces have this address, as a permanent neighbor. Many clusters would overflow the kernel's ARP table, which
/// all namespaces share.
const MAC: &str = "02:00:00:00:00:01";

pub(super) fn management_address(number: u8) -> Ipv4Addr {
    Ipv4Addr::new(192, 0, 2, number)
}

pub(super) fn data_address(number: u8) -> Ipv4Addr {
    Ipv4Addr::new(198, 51, 100, number)
}

/// Packets from a source to a destination. `None` stands for every address.
pub(super) type Traffic = (Option<Ipv4Addr>, Option<Ipv4Addr>);

pub(super) struct Router {
    dropped: BTreeSet<Traffic>,
}

impl Router {
    pub(super) fn start() -> Router {
        // The reverse path filter would extend a cut in one direction to both.
        for (key, value) in [("ip_forward", "1"), ("conf/all/rp_filter", "0"), ("conf/default/rp_filter", "0")] {
            std::fs::write(format!("/proc/sys/net/ipv4/{key}"), value).unwrap();
        }
        Router { dropped: BTreeSet::new() }
    }

    /// Drops this traffic without telling its senders, and forwards all other traffic.
    pub(super) fn drop_only(&mut self, dropped: BTreeSet<Traffic>) {
        let rule = |verb: &str, (from, to): &Traffic| {
            let [from, to] = [from, to].map(|end| end.map_or("all".to_owned(), |address| address.to_string()));
            // A deletion takes `all` for any address, so the priority must tell such rules from narrower ones.
            let priority = 1 + u8::from(from == "all") + 2 * u8::from(to == "all");
            format!("rule {verb} priority {priority} from {from} to {to} blackhole\n")
        };
        let added = dropped.difference(&self.dropped).map(|traffic| rule("add", traffic));
        let lines: String =
            added.chain(self.dropped.difference(&dropped).map(|traffic| rule("del", traffic))).collect();
        if !lines.is_empty() {
            ip(&lines);
        }
        self.dropped = dropped;
    }
}

/// A thread in a network namespace of its own. The sockets and processes that it creates belong to the host.
pub(super) struct Host {
    pub(super) number: u8,
    name: String,
    runtime: Runtime,
}

impl Host {
    pub(super) fn boot(number: u8, name: &str) -> Host {
        let (management, data) = (management_address(number), data_address(number));
        let enter = || {
            unshare(CloneFlags::CLONE_NEWNET | CloneFlags::CLONE_NEWUTS).unwrap();
            nix::unistd::sethostname(name).unwrap();
            ip(&format!(
                "link set lo up
                link add name eth0 up address {MAC} type veth peer name host{number} address {MAC} netns 1
                address add {management} dev eth0
                address add {data} dev eth0
                neighbor add {ROUTER} lladdr {MAC} dev eth0
                route add {}/24 via {ROUTER} dev eth0 onlink src {management}
                route add {}/24 via {ROUTER} dev eth0 onlink src {data}\n",
                management_address(0),
                data_address(0),
            ));
            // The worker inherits the namespaces of this thread.
            Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap()
        };
        let runtime = std::thread::scope(|scope| scope.spawn(enter).join().unwrap());
        let route = |to| format!("route add {to} dev host{number}\nneighbor add {to} lladdr {MAC} dev host{number}\n");
        ip(&format!("link set host{number} up\n{}{}", route(management), route(data)));
        Host { number, name: name.to_owned(), runtime }
    }

    /// Replaces the namespace, so that the host forgets its connections without closing them.
    pub(super) fn reboot(&mut self) {
        ip(&format!("link del host{}\n", self.number));
        *self = Host::boot(self.number, &self.name);
    }

    pub(super) fn spawn<T: Send + 'static>(&self, task: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
        self.runtime.spawn(task)
    }

    pub(super) fn run<T: Send + 'static>(&self, task: impl Future<Output = T> + Send + 'static) -> T {
        self.wait_for(self.spawn(task)).unwrap()
    }

    /// Polls the future on the calling thread, and so outside the host's namespaces.
    pub(super) fn wait_for<T>(&self, future: impl Future<Output = T>) -> T {
        self.runtime.block_on(future)
    }
}

fn ip(lines: &str) {
    run(Command::new("ip").args(["-batch", "-"]), lines);
}
