//! Keeps two maestros of one host from working on one file, where no etcd tells them of each other.

use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixListener, UnixStream};
use std::path::Path;
use std::time::Duration;

use sha2::{Digest, Sha256};
use tokio::time::sleep;

use crate::facts::ClusterEvent;
use crate::facts::catalog::events::instances::{FileClaimFailed, FileInUse};

/// The pause between two looks whether the other maestro has ended.
const PAUSE: Duration = Duration::from_millis(500);

/// A name that one process of this host can have, whoever runs it, and that is free as soon as the process ends.
#[derive(Debug)]
pub struct FileClaim {
    _listener: UnixListener,
}

impl FileClaim {
    /// Claims a file.
    ///
    /// # Errors
    /// The event that says why not, usually because another maestro has the file.
    pub fn on(path: &Path) -> Result<FileClaim, Box<ClusterEvent>> {
        let failed =
            |error: io::Error| Box::new(FileClaimFailed { path: path.to_owned(), error: error.to_string() }.into());
        let whole = path.canonicalize().unwrap_or_else(|_| path.to_owned());
        let digest: String =
            Sha256::digest(whole.as_os_str().as_encoded_bytes()).iter().map(|b| format!("{b:02x}")).collect();
        let address = SocketAddr::from_abstract_name(format!("maestro/{digest}")).map_err(failed)?;
        match UnixListener::bind_addr(&address) {
            Ok(listener) => Ok(FileClaim { _listener: listener }),
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => {
                Err(Box::new(FileInUse { path: path.to_owned(), pid: process_at(&address) }.into()))
            }
            Err(error) => Err(failed(error)),
        }
    }

    /// Waits until the file can be claimed.
    pub async fn in_time(path: &Path) -> FileClaim {
        loop {
            match FileClaim::on(path) {
                Ok(claim) => return claim,
                Err(_) => sleep(PAUSE).await,
            }
        }
    }
}

fn process_at(address: &SocketAddr) -> Option<i32> {
    let stream = UnixStream::connect_addr(address).ok()?;
    stream.set_nonblocking(true).ok()?;
    tokio::net::UnixStream::from_std(stream).ok()?.peer_cred().ok()?.pid()
}
