//! Reserves ports and loopback networks for tests. The reservations hold across processes and users.

use std::net::{Ipv4Addr, TcpListener};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};

/// The ports for tests. They are below the ephemeral range, so that a server can be restarted on its port.
const PORTS: std::ops::Range<u16> = 15_000..30_000;

/// An unused TCP port on the loopback address, reserved across processes until this guard is dropped.
pub struct FreePort {
    port: u16,
    _reservation: UnixDatagram,
}

impl FreePort {
    pub fn reserve() -> FreePort {
        for _ in 0..1000 {
            let port = rand::random_range(PORTS);
            let Some(reservation) = reserve(&port.to_string()) else { continue };
            if TcpListener::bind(("127.0.0.1", port)).is_ok() {
                return FreePort { port, _reservation: reservation };
            }
        }
        panic!("no free port in {PORTS:?}");
    }

    pub fn number(&self) -> u16 {
        self.port
    }

    /// Returns the address and port, such as `127.0.0.1:15000`.
    pub fn endpoint(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }
}

/// A network of 254 loopback addresses, reserved for one test until this guard is dropped.
pub struct LoopbackNetwork {
    second: u8,
    third: u8,
    _reservation: UnixDatagram,
}

impl LoopbackNetwork {
    pub fn reserve() -> LoopbackNetwork {
        for _ in 0..1000 {
            let (second, third) = (rand::random_range(100..250), rand::random());
            if let Some(reservation) = reserve(&format!("127.{second}.{third}")) {
                return LoopbackNetwork { second, third, _reservation: reservation };
            }
        }
        panic!("no free loopback network");
    }

    /// Returns the first three octets of the addresses, such as `127.100.0`.
    pub fn prefix(&self) -> String {
        format!("127.{}.{}", self.second, self.third)
    }

    pub fn address(&self, host: u8) -> String {
        Ipv4Addr::new(127, self.second, self.third, host).to_string()
    }
}

/// Reserves the port or network `name`, unless another test has. An abstract socket has no owner and leaves no file.
fn reserve(name: &str) -> Option<UnixDatagram> {
    let address = SocketAddr::from_abstract_name(format!("maestro-test/{name}")).expect("a short name");
    UnixDatagram::bind_addr(&address).ok()
}
