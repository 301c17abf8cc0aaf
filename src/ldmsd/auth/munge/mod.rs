//! The `munge` plugin: each side sends a MUNGE credential, which identifies its creator, and verifies the peer's
//! credential with munged ([`crate::ldmsd::protocol::authentication`]).
//!
//! munged is the local service that creates and verifies credentials, and a call to it may block. An [`Exchange`], like
//! the handshake that contains it, therefore only holds the credentials. Its owner must obtain this side's credential
//! beforehand, and verify the peer's credential.

mod library;

use std::ffi::{CStr, CString};
use std::fmt;
use std::net::{IpAddr, SocketAddr};

use self::library::Library;
use super::{AuthError, Credentials};

/// Creates and verifies credentials through munged.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Munge {
    /// The socket of munged; `None` for libmunge's built-in default.
    socket: Option<CString>,
}

/// A MUNGE credential as it is sent: NUL-terminated text. `Debug` redacts it, because anyone who reads it before it
/// expires can use it once.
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
    /// munged rejects the credential: it was created with a different key, has expired, or has been replayed.
    #[error("munged rejected the credential: {0}")]
    Credential(String),
    /// The data is not in the format of a credential.
    #[error("the munge credential is malformed")]
    Malformed,
    /// The path of the socket contains a NUL.
    #[error("option `socket` of the `munge` authentication plugin is not a valid path")]
    Socket,
}

impl Munge {
    /// Creates a client of the munged at `socket`, or at libmunge's default socket.
    ///
    /// # Errors
    /// Fails if libmunge is not installed, or if the path contains a NUL.
    pub fn new(socket: Option<&str>) -> Result<Munge, MungeError> {
        Library::get()?;
        let socket = socket.map(CString::new).transpose().map_err(|_| MungeError::Socket)?;
        Ok(Munge { socket })
    }

    /// Requests a credential from munged for a connection with the local address `local`. Blocks, for seconds if munged
    /// hangs.
    ///
    /// # Errors
    /// Fails if libmunge or munged is unavailable.
    pub fn credential(&self, local: SocketAddr) -> Result<Credential, MungeError> {
        let credential = Library::get()?.encode(self.socket.as_deref(), &payload(local))?;
        // The terminating NUL is sent too.
        Ok(Credential(credential.into_bytes_with_nul()))
    }

    /// Verifies a peer's credential with munged, and returns the user and group that created it. Blocks, for seconds if
    /// munged hangs.
    ///
    /// The payload is ignored, because a daemon that listens on all addresses fills it with arbitrary bytes.
    ///
    /// # Errors
    /// Fails if libmunge or munged is unavailable, or if munged rejects the credential.
    pub fn check(&self, credential: &Credential) -> Result<Credentials, MungeError> {
        let credential = CStr::from_bytes_until_nul(credential.as_bytes()).map_err(|_| MungeError::Malformed)?;
        Library::get()?.decode(self.socket.as_deref(), credential)
    }
}

/// Returns the payload of a credential: the sender's socket address as a native `sockaddr`. The payload must not be
/// empty, because an empty payload crashes an ldmsd of the development branch.
fn payload(local: SocketAddr) -> Vec<u8> {
    // The address family is in native byte order. Ports and addresses are in network byte order.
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

/// One side's state in the exchange of credentials.
#[derive(Debug, Default)]
pub(super) struct Exchange {
    own: Option<Credential>,
    /// The peer's credential, until it has been checked.
    unchecked: Option<Credential>,
    peer: Option<Credentials>,
}

impl Exchange {
    pub(super) fn set_credential(&mut self, credential: Credential) {
        self.own = Some(credential);
    }

    pub(super) fn first_message(&self) -> Option<Vec<u8>> {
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
    fn payload_encodes_the_address_as_ldmsd_does() {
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
    fn second_credential_is_rejected() {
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
    fn peer_is_not_trusted_without_a_credential() {
        let mut exchange = Exchange::default();
        exchange.checked(Credentials { uid: 0, gid: 0 });
        assert_eq!(exchange.peer(), None);
    }
}
