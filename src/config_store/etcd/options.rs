//! The options for connecting to etcd: endpoints, TLS files and credentials.

use std::fmt;
use std::path::PathBuf;

#[derive(Debug, Clone, Default)]
pub struct EtcdOptions {
    /// The members of the etcd cluster as `host:port`, an IPv6 address in brackets. All of them are tried, in this
    /// order at first.
    pub endpoints: Vec<String>,
    /// The TLS files. Without them, the connection is unencrypted.
    pub tls: Option<TlsFiles>,
    /// The login, if etcd's authentication is enabled.
    pub login: Option<Login>,
    /// The etcd.yaml that has these options, for messages.
    pub file: Option<PathBuf>,
}

/// The files for TLS, all in PEM format.
#[derive(Debug, Clone)]
pub struct TlsFiles {
    /// Certificates of the authorities that signed the members' certificates.
    pub ca: PathBuf,
    /// The client certificate and its key, if etcd requires them.
    pub identity: Option<(PathBuf, PathBuf)>,
}

/// A user of etcd. Its role must grant reading and writing of `/PREFIX/` and `/maestro/PREFIX/`.
#[derive(Clone)]
pub struct Login {
    pub user: String,
    /// Omitted from the `Debug` output.
    pub password: String,
}

impl fmt::Debug for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Login").field("user", &self.user).finish_non_exhaustive()
    }
}
