//! The plugin `munge`: each side sends a MUNGE credential, which says who made it, and lets munged check the credential
//! of its peer ([`crate::ldmsd::protocol::authentication`]).
//!
//! munged is a service of this host that makes and checks credentials, and a call to it may block. So an [`Exchange`],
//! like the handshake that it is a part of, only holds the credentials. Its owner has to obtain the credential of this
//! side beforehand, and to have the peer's credential checked.

mod library;

use std::ffi::{CStr, CString};
use std::fmt;
use std::net::{IpAddr, SocketAddr};

use self::library::Library;
use super::{AuthError, Credentials};

/// Makes and checks credentials.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Munge {
    /// The socket of munged; `None` for the one that libmunge was built for.
    socket: Option<CString>,
}

/// A MUNGE credential as it is sent: text with a NUL at its end. `Debug` conceals it, since whoever reads it in time
/// can use it once.
#[derive(Clone, PartialEq, Eq)]
pub struct Credential(Vec<u8>);

impl Credential {
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }
}

impl From<Vec<u8>> for Credential {
    fn from(bytes: Vec<u8>) -> Credential {
        Credential(bytes)
    }
}

impl fmt::Debug for Credential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Credential(…)")
    }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MungeError {
    /// libmunge is not installed.
    #[error(
        "munge authentication requires libmunge, which cannot be loaded on this host ({0}). Install libmunge2 \
         (Debian) or munge-libs (Red Hat)"
    )]
    Library(String),
    /// munged cannot be reached.
    #[error("cannot use munged ({0}). Check that munged is running on this host")]
    Service(String),
    /// munged does not accept the credential: it was made with another key, too long ago, or has been used before.
    #[error("munged rejected the credential: {0}")]
    Credential(String),
    /// The text cannot be a credential.
    #[error("the munge credential is malformed")]
    Malformed,
    /// The path of the socket contains a NUL.
    #[error("option `socket` of the `munge` authentication plugin is not a valid path")]
    Socket,
}

impl Munge {
    /// Uses the munged with this socket, or the one that libmunge was built for.
    ///
    /// # Errors
    /// libmunge is not installed, or the path contains a NUL.
    pub fn new(socket: Option<&str>) -> Result<Munge, MungeError> {
        Library::get()?;
        let socket = socket.map(CString::new).transpose().map_err(|_| MungeError::Socket)?;
        Ok(Munge { socket })
    }

    /// Asks munged for a credential for a connection whose end on this host is `local`. Blocks, for seconds if munged
    /// hangs.
    ///
    /// # Errors
    /// libmunge or munged is missing.
    pub fn credential(&self, local: SocketAddr) -> Result<Credential, MungeError> {
        let credential = Library::get()?.encode(self.socket.as_deref(), &payload(local))?;
        // The NUL at the end is sent, too.
        Ok(Credential(credential.into_bytes_with_nul()))
    }

    /// Asks munged to check the credential of a peer, and returns who made it. Blocks, for seconds if munged hangs.
    ///
    /// The payload is not looked at: a daemon that listens on all addresses puts arbitrary bytes into it.
    ///
    /// # Errors
    /// libmunge or munged is missing, or munged does not accept the credential.
    pub fn check(&self, credential: &Credential) -> Result<Credentials, MungeError> {
        let credential = CStr::from_bytes_until_nul(credential.as_bytes()).map_err(|_| MungeError::Malformed)?;
        Library::get()?.decode(self.socket.as_deref(), credential)
    }
}

/// The payload of a credential: the socket address of the sender's end, as the C structure of its host. It must not be
/// empty: a daemon of the development line dies of an empty payload.
fn payload(local: SocketAddr) -> Vec<u8> {
    // The families' numbers are in native order, ports and addresses in network order.
    let family = |family: i32| u16::try_from(family).unwrap_or_default().to_ne_bytes();
    let mut out = Vec::with_capacity(28);
    match local.ip().to_canonical() {
        IpAddr::V4(address) => {
            out.extend(family(libc::AF_INET));
            out.extend(local.port().to_be_bytes());
            out.extend(address.octets());
            out.extend([0; 8]);
        }
        IpAddr::V6(address) => {
            out.extend(family(libc::AF_INET6));
            out.extend(local.port().to_be_bytes());
            out.extend([0; 4]);
            out.extend(address.octets());
            out.extend([0; 4]);
        }
    }
    out
}

/// One side's part of the exchange of credentials.
#[derive(Debug, Default)]
pub(super) struct Exchange {
    own: Option<Credential>,
    /// The peer's credential, until it has been checked.
    unchecked: Option<Credential>,
    peer: Option<Credentials>,
}

impl Exchange {
    pub(super) fn introduce_with(&mut self, credential: Credential) {
        self.own = Some(credential);
    }

    pub(super) fn introduction(&self) -> Option<Vec<u8>> {
        self.own.as_ref().map(|credential| credential.as_bytes().to_vec())
    }

    pub(super) fn receive(&mut self, message: &[u8]) -> Result<(), AuthError> {
        if self.unchecked.is_some() || self.peer.is_some() {
            return Err(AuthError::Malformed { plugin: "munge" });
        }
        self.unchecked = Some(Credential(message.to_vec()));
        Ok(())
    }

    pub(super) fn unchecked(&self) -> Option<&Credential> {
        self.unchecked.as_ref()
    }

    pub(super) fn checked(&mut self, peer: Credentials) {
        if self.unchecked.take().is_some() {
            self.peer = Some(peer);
        }
    }

    pub(super) fn peer(&self) -> Option<Credentials> {
        self.peer
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_credential_carries_the_address_as_the_daemons_do() {
        let v4 = "127.0.0.1:45678".parse().unwrap();
        let mut expected = libc::AF_INET.to_ne_bytes()[..2].to_vec();
        if cfg!(target_endian = "big") {
            expected = libc::AF_INET.to_ne_bytes()[2..].to_vec();
        }
        expected.extend([0xb2, 0x6e, 127, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0]);
        assert_eq!(payload(v4), expected);
        assert_eq!(payload("[::ffff:127.0.0.1]:45678".parse().unwrap()), expected);
        assert_eq!(payload("[::1]:45678".parse().unwrap()).len(), 28);
    }

    #[test]
    fn a_second_credential_is_out_of_turn() {
        let mut exchange = Exchange::default();
        exchange.receive(b"MUNGE:first:\0").unwrap();
        assert_eq!(exchange.receive(b"MUNGE:second:\0"), Err(AuthError::Malformed { plugin: "munge" }));
        assert_eq!(exchange.unchecked().map(Credential::as_bytes), Some(&b"MUNGE:first:\0"[..]));
        assert!(!format!("{exchange:?}").contains("first"), "{exchange:?}");
        assert_eq!(exchange.peer(), None);
        exchange.checked(Credentials { uid: 7, gid: 8 });
        assert_eq!((exchange.unchecked(), exchange.peer()), (None, Some(Credentials { uid: 7, gid: 8 })));
        assert!(exchange.receive(b"MUNGE:third:\0").is_err());
    }

    #[test]
    fn nobody_is_trusted_without_a_credential() {
        let mut exchange = Exchange::default();
        exchange.checked(Credentials { uid: 0, gid: 0 });
        assert_eq!(exchange.peer(), None);
    }
}
