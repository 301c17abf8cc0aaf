//! Authentication between the two ends of a connection ([`crate::ldmsd::protocol::authentication`]).
//!
//! A [`Handshake`] is the state machine of one side. It exchanges messages and does no I/O. All plugins are symmetric,
//! so the same handshake serves the client and the server. The two differ only in when they consider the peer
//! authenticated ([`Role`]). No message signals success: a side that rejects its peer closes the connection.
//!
//! Only `munge` needs a local service, and calls to that service may block. The caller therefore obtains the
//! handshake's own credential beforehand ([`AuthMethod::credential`], [`Handshake::set_credential`]), and verifies the
//! peer's credential on its behalf ([`Handshake::unchecked_credential`], [`AuthMethod::check`],
//! [`Handshake::checked`]).

mod munge;
mod naive;
mod ovis;
mod secret;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::num::ParseIntError;

pub use munge::{Credential, Munge, MungeError};
pub use naive::Credentials;
pub use secret::{Secret, SecretError, SecretFileError};

/// An authentication domain, with everything that is needed to connect to its daemons.
#[derive(Debug, Clone)]
pub struct Auth {
    /// The name of the domain, for messages.
    pub domain: String,
    pub method: AuthMethod,
}

#[derive(Debug, Clone)]
pub enum AuthMethod {
    /// No authentication.
    None,
    /// Each side sends its user and group ID, which are not verified.
    Naive(Credentials),
    /// Each side proves that it knows a shared secret.
    Ovis(Secret),
    /// Each side sends a credential from its local munged.
    Munge(Munge),
}

#[derive(Debug, thiserror::Error)]
pub enum AuthConfigError {
    /// A plugin that maestro does not support.
    #[error("authentication plugin `{0}` is not supported: use none, naive, ovis or munge")]
    Plugin(String),
    /// A user or group id that is not a number.
    #[error("option `{option}` of the `naive` authentication plugin must be a number, not `{value}`")]
    Id {
        /// `uid` or `gid`.
        option: &'static str,
        value: String,
        source: ParseIntError,
    },
    /// The secret of the plugin `ovis` cannot be read.
    #[error(transparent)]
    Secret(#[from] SecretFileError),
    /// The plugin `munge` cannot be used on this host.
    #[error(transparent)]
    Munge(#[from] MungeError),
}

impl AuthMethod {
    /// Builds the method from a plugin name and its options: `uid` and `gid` for `naive`, `conf` (the path of the
    /// secret file) for `ovis`, `socket` (the socket of munged) for `munge`. Without `conf`, ldmsd's default locations
    /// of the secret file are tried. Reads the secret file or loads libmunge, as needed.
    ///
    /// # Errors
    /// Fails if the plugin is unknown or its options are invalid. The message is intended for the operator.
    pub fn from_options(plugin: &str, options: &BTreeMap<String, String>) -> Result<AuthMethod, AuthConfigError> {
        match plugin {
            "none" => Ok(AuthMethod::None),
            "naive" => {
                let id = |option| match options.get(option) {
                    None => Ok(Credentials::NOBODY),
                    Some(value) => value.parse().map_err(|source| {
                        let value = value.clone();
                        AuthConfigError::Id { option, value, source }
                    }),
                };
                Ok(AuthMethod::Naive(Credentials { uid: id("uid")?, gid: id("gid")? }))
            }
            "ovis" => Ok(AuthMethod::Ovis(match options.get("conf") {
                Some(path) => Secret::read(path.as_ref())?,
                None => Secret::read_default()?,
            })),
            "munge" => Ok(AuthMethod::Munge(Munge::new(options.get("socket").map(String::as_str))?)),
            other => Err(AuthConfigError::Plugin(other.to_owned())),
        }
    }

    /// Returns the name of the plugin, which the two sides compare when they connect.
    pub fn plugin(&self) -> &'static str {
        match self {
            AuthMethod::None => "none",
            AuthMethod::Naive(_) => "naive",
            AuthMethod::Ovis(_) => "ovis",
            AuthMethod::Munge(_) => "munge",
        }
    }

    /// Creates one side's handshake for a new connection. `challenge` must be unpredictable; only `ovis` uses it.
    pub fn handshake(&self, role: Role, challenge: u64) -> Handshake {
        Handshake(match self {
            AuthMethod::None => Plugin::None,
            AuthMethod::Naive(own) => Plugin::Naive(naive::Naive::new(*own)),
            AuthMethod::Ovis(secret) => Plugin::Ovis(ovis::Ovis::new(role, secret.clone(), challenge)),
            AuthMethod::Munge(_) => Plugin::Munge(munge::Exchange::default()),
        })
    }

    /// Returns whether a handshake needs [`AuthMethod::credential`] and [`AuthMethod::check`], which may block.
    pub(crate) fn needs_service(&self) -> bool {
        matches!(self, AuthMethod::Munge(_))
    }

    /// Creates this side's credential for a connection with the local address `local`. Returns `None` for plugins that
    /// need no credential. May block.
    ///
    /// # Errors
    /// Fails if munged is unavailable.
    pub fn credential(&self, local: SocketAddr) -> Result<Option<Credential>, AuthError> {
        match self {
            AuthMethod::Munge(munge) => Ok(Some(munge.credential(local)?)),
            AuthMethod::None | AuthMethod::Naive(_) | AuthMethod::Ovis(_) => Ok(None),
        }
    }

    /// Verifies a peer's credential, and returns the user and group that created it. May block.
    ///
    /// # Errors
    /// Fails if the credential is invalid, or if munged is unavailable.
    pub fn check(&self, credential: &Credential) -> Result<Credentials, AuthError> {
        match self {
            AuthMethod::Munge(munge) => Ok(munge.check(credential)?),
            AuthMethod::None | AuthMethod::Naive(_) | AuthMethod::Ovis(_) => {
                Err(AuthError::Malformed { plugin: self.plugin() })
            }
        }
    }
}

/// The end of the connection that a handshake serves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// The client's handshake is complete when the server has authenticated itself and the client has answered the
    /// server's challenge.
    Client,
    /// The server's handshake is complete when the client has authenticated itself. The client need not challenge the
    /// server.
    Server,
}

/// An authentication failure. The connection must be closed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AuthError {
    /// The answer to the challenge was wrong.
    #[error("the daemon did not prove that it knows the secret")]
    WrongSecret,
    /// The peer sent a message that is invalid for the plugin.
    #[error("the daemon sent an invalid message for authentication plugin {plugin}")]
    Malformed { plugin: &'static str },
    /// MUNGE cannot create this side's credential or verify the peer's.
    #[error(transparent)]
    Munge(#[from] MungeError),
}

/// One side's state in the authentication of a connection.
#[derive(Debug)]
pub struct Handshake(Plugin);

#[derive(Debug)]
enum Plugin {
    None,
    Naive(naive::Naive),
    Ovis(ovis::Ovis),
    Munge(munge::Exchange),
}

impl Handshake {
    /// Sets this side's credential, as returned by [`AuthMethod::credential`].
    pub fn set_credential(&mut self, credential: Credential) {
        if let Plugin::Munge(exchange) = &mut self.0 {
            exchange.set_credential(credential);
        }
    }

    /// Returns the message to send as soon as the connection is accepted, without waiting for the peer.
    pub fn start(&self) -> Option<Vec<u8>> {
        match &self.0 {
            Plugin::None => None,
            Plugin::Naive(naive) => Some(naive.first_message()),
            Plugin::Ovis(ovis) => Some(ovis.challenge()),
            Plugin::Munge(exchange) => exchange.first_message(),
        }
    }

    /// Handles a message from the peer, and returns the reply to send, if any.
    ///
    /// # Errors
    /// Fails if the message is malformed or the peer's proof is wrong.
    pub fn receive(&mut self, message: &[u8]) -> Result<Option<Vec<u8>>, AuthError> {
        match &mut self.0 {
            Plugin::None => Err(AuthError::Malformed { plugin: "none" }),
            Plugin::Naive(naive) => naive.receive(message).map(|()| None),
            Plugin::Ovis(ovis) => ovis.receive(message),
            Plugin::Munge(exchange) => exchange.receive(message).map(|()| None),
        }
    }

    /// Returns the peer's credential if it still has to be verified before the handshake can complete.
    pub fn unchecked_credential(&self) -> Option<&Credential> {
        match &self.0 {
            Plugin::Munge(exchange) => exchange.unchecked(),
            Plugin::None | Plugin::Naive(_) | Plugin::Ovis(_) => None,
        }
    }

    /// Records that the peer's credential is valid and was created by `peer`.
    pub fn checked(&mut self, peer: Credentials) {
        if let Plugin::Munge(exchange) = &mut self.0 {
            exchange.checked(peer);
        }
    }

    /// Returns whether this side's handshake has completed successfully.
    pub fn is_complete(&self) -> bool {
        match &self.0 {
            Plugin::None => true,
            Plugin::Naive(naive) => naive.peer().is_some(),
            Plugin::Ovis(ovis) => ovis.is_complete(),
            Plugin::Munge(exchange) => exchange.peer().is_some(),
        }
    }

    /// Returns the user and group of the peer, for permission checks. Meaningful only once the handshake is complete.
    pub fn peer(&self) -> Credentials {
        let nobody = Credentials { uid: Credentials::NOBODY, gid: Credentials::NOBODY };
        match &self.0 {
            Plugin::None | Plugin::Ovis(_) => Credentials { uid: 0, gid: 0 },
            Plugin::Naive(naive) => naive.peer().unwrap_or(nobody),
            Plugin::Munge(exchange) => exchange.peer().unwrap_or(nobody),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;
    use std::collections::VecDeque;

    use super::*;

    /// Exchanges messages between two handshakes until neither has any left to send.
    fn exchange(client: &mut Handshake, server: &mut Handshake) -> Result<(), AuthError> {
        let mut to_server: VecDeque<Vec<u8>> = client.start().into_iter().collect();
        let mut to_client: VecDeque<Vec<u8>> = server.start().into_iter().collect();
        while !(to_server.is_empty() && to_client.is_empty()) {
            if let Some(message) = to_server.pop_front() {
                to_client.extend(server.receive(&message)?);
            }
            if let Some(message) = to_client.pop_front() {
                to_server.extend(client.receive(&message)?);
            }
        }
        Ok(())
    }

    fn ovis(word: &str) -> AuthMethod {
        AuthMethod::Ovis(Secret::parse(format!("secretword={word}").as_bytes()).unwrap())
    }

    #[test]
    fn both_sides_complete_when_they_share_the_secret() {
        let naive = AuthMethod::Naive(Credentials { uid: 1000, gid: 100 });
        for method in [AuthMethod::None, naive, ovis("correct-horse")] {
            let mut client = method.handshake(Role::Client, 1);
            let mut server = method.handshake(Role::Server, u64::MAX);
            exchange(&mut client, &mut server).unwrap();
            assert!(client.is_complete() && server.is_complete(), "{}", method.plugin());
        }
    }

    #[test]
    fn peer_with_a_different_secret_is_rejected() {
        let mut client = ovis("correct-horse").handshake(Role::Client, 1);
        let mut server = ovis("battery-staple").handshake(Role::Server, 2);
        assert_eq!(exchange(&mut client, &mut server), Err(AuthError::WrongSecret));
        assert!(!client.is_complete() && !server.is_complete());
    }

    #[test]
    fn naive_peer_is_trusted_with_the_ids_it_sends() {
        let client = AuthMethod::Naive(Credentials { uid: 1000, gid: 100 });
        let server = AuthMethod::Naive(Credentials { uid: 0, gid: 0 });
        let (mut client, mut server) = (client.handshake(Role::Client, 1), server.handshake(Role::Server, 2));
        exchange(&mut client, &mut server).unwrap();
        assert_eq!(server.peer(), Credentials { uid: 1000, gid: 100 });
        assert_eq!(client.peer(), Credentials { uid: 0, gid: 0 });
    }

    #[test]
    fn naive_takes_its_ids_from_the_options() {
        let options = |uid: &str| BTreeMap::from([("uid".to_owned(), uid.to_owned())]);
        let method = AuthMethod::from_options("naive", &options("0")).unwrap();
        assert_matches!(method, AuthMethod::Naive(Credentials { uid: 0, gid: Credentials::NOBODY }));
        let error = AuthMethod::from_options("naive", &options("root")).unwrap_err();
        assert_matches!(&error, AuthConfigError::Id { option: "uid", value, .. } if value == "root");
    }

    #[test]
    fn unsupported_plugin_is_named_in_the_error() {
        let error = AuthMethod::from_options("kerberos", &BTreeMap::new()).unwrap_err();
        assert!(error.to_string().contains("`kerberos`"), "{error}");
    }
}
