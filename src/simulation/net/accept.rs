//! The server's side of a new connection: connect messages ([`crate::ldmsd::protocol::connect`]) and authentication
//! ([`crate::ldmsd::protocol::authentication`]).

use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};

use tokio::net::TcpStream;

use super::wire::{Wire, io_error};
use crate::ldmsd::auth::{AuthMethod, Handshake, Role};
use crate::ldmsd::codec::transport::Rail;
use crate::ldmsd::codec::{ConnectMessage, FrameBody, LdmsMessage};
use crate::simulation::daemon::LdmsVersion;

/// The rails (LDMS's bundles of parallel connections) that clients have open to a daemon. Each connection is identified
/// by client address, process id, rail number and index within the rail.
#[derive(Debug, Clone, Default)]
pub(super) struct Rails(Arc<Mutex<BTreeSet<RailKey>>>);

type RailKey = (IpAddr, u32, u64, u32);

/// Keeps a rail registered until the connection is closed.
#[derive(Debug)]
pub(super) struct RailGuard {
    rails: Rails,
    key: RailKey,
}

impl Rails {
    fn reserve(&self, key: RailKey) -> Option<RailGuard> {
        let is_free = self.0.lock().unwrap_or_else(PoisonError::into_inner).insert(key);
        is_free.then(|| RailGuard { rails: self.clone(), key })
    }
}

impl Drop for RailGuard {
    fn drop(&mut self) {
        self.rails.0.lock().unwrap_or_else(PoisonError::into_inner).remove(&self.key);
    }
}

/// The properties that the server presents to clients.
#[derive(Debug, Clone)]
pub(super) struct ServerProperties {
    pub(super) imitation: LdmsVersion,
    pub(super) pid: u32,
    pub(super) auth: AuthMethod,
    pub(super) rails: Rails,
}

#[derive(Debug)]
pub(super) struct Accepted {
    pub(super) wire: Wire,
    pub(super) handshake: Handshake,
    pub(super) _rail: Option<RailGuard>,
}

/// Performs the server's side of the connect and authentication handshakes. A failure closes the connection, after a
/// REJECTED message if ldmsd would send one.
pub(super) async fn accept(stream: TcpStream, host: &ServerProperties) -> io::Result<Accepted> {
    let address = stream.peer_addr()?.ip();
    let mut wire = Wire::new(stream)?;
    let Some(FrameBody::Connect(data)) = wire.frame().await? else {
        return Err(io_error("the first message is no CONNECT"));
    };
    let client = match ConnectMessage::decode(&data, host.auth.plugin()) {
        Ok(client) => client,
        Err(error) => return reject(wire, &error.to_string()).await,
    };
    // A 4.4 daemon ignores what follows the first 20 bytes of the connect message.
    let client_rail = if host.imitation == LdmsVersion::V44 { None } else { client.rail };
    let mut rail_guard = None;
    let mut rail = None;
    if let Some(client) = client_rail {
        let index = client.index;
        if index >= client.connections {
            let last = client.connections.saturating_sub(1);
            return reject(wire, &format!("bad ep_idx {index} (should be in 0..{last} range)")).await;
        }
        rail_guard = host.rails.reserve((address, client.pid, client.rail_gn, index));
        if rail_guard.is_none() {
            return reject(wire, &format!("bad ep_idx {index}, the endpoint already existed")).await;
        }
        rail = Some(Rail { connections: client.connections, index, ..Rail::single(host.pid, client.rail_gn) });
    }
    let answer = ConnectMessage { auth_plugin: host.auth.plugin().to_owned(), rail };
    wire.send_frame(FrameBody::Accepted(answer.encode())).await?;
    let Some(FrameBody::AckAccepted) = wire.frame().await? else { return Err(io_error("no ACK_ACCEPTED")) };
    let handshake = authenticate(&mut wire, &host.auth, Role::Server).await?;
    Ok(Accepted { wire, handshake, _rail: rail_guard })
}

async fn reject(mut wire: Wire, reason: &str) -> io::Result<Accepted> {
    let mut text = reason.as_bytes().to_vec();
    text.push(0);
    wire.send_frame(FrameBody::Rejected(text)).await?;
    Err(io_error(reason))
}

/// Performs one side of the authentication, without waiting for the peer to begin. Requests that arrive before it
/// completes are dropped.
pub(super) async fn authenticate(wire: &mut Wire, method: &AuthMethod, role: Role) -> io::Result<Handshake> {
    let mut handshake = method.handshake(role, rand::random::<u64>() >> 1);
    if let Some(credential) = method.credential(wire.local_addr()?).map_err(io_error)? {
        handshake.set_credential(credential);
    }
    if let Some(message) = handshake.start() {
        wire.send(&LdmsMessage::Auth(message)).await?;
    }
    while !handshake.is_complete() {
        match wire.message().await? {
            Some(LdmsMessage::Auth(message)) => {
                if let Some(answer) = handshake.receive(&message).map_err(io_error)? {
                    wire.send(&LdmsMessage::Auth(answer)).await?;
                }
                if let Some(credential) = handshake.unchecked_credential() {
                    let peer = method.check(credential).map_err(io_error)?;
                    handshake.checked(peer);
                }
            }
            Some(_) => {}
            None => return Err(io_error("the peer left during the authentication")),
        }
    }
    Ok(handshake)
}
