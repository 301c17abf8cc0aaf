//! Prevents two maestro processes on one host from managing the same configuration file. Without etcd, they have no
//! other way to detect each other.

use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixListener, UnixStream};
use std::path::Path;
use std::time::Duration;

use sha2::{Digest, Sha256};
use tokio::time::sleep;

use crate::report::ClusterEvent;
use crate::report::catalog::events::instances::{FileClaimFailed, FileInUse};

/// The delay between two attempts to claim a file.
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// An exclusive claim on a file, held as an abstract Unix socket. The claim applies to all users of the host, and the
/// kernel releases it when the process exits.
#[derive(Debug)]
pub(crate) struct FileClaim {
    _listener: UnixListener,
}

impl FileClaim {
    /// Claims a file.
    ///
    /// # Errors
    /// An event that describes the failure. Usually another process has claimed the file.
    pub(crate) fn on(path: &Path) -> Result<FileClaim, Box<ClusterEvent>> {
        let failed =
            |error: io::Error| Box::new(FileClaimFailed { path: path.to_owned(), error: error.to_string() }.into());
        let whole = path.canonicalize().unwrap_or_else(|_| path.to_owned());
        let digest: String =
            Sha256::digest(whole.as_os_str().as_encoded_bytes()).iter().map(|b| format!("{b:02x}")).collect();
        let address = SocketAddr::from_abstract_name(format!("maestro/{digest}")).map_err(failed)?;
        match UnixListener::bind_addr(&address) {
            Ok(listener) => Ok(FileClaim { _listener: listener }),
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => {
                Err(Box::new(FileInUse { path: path.to_owned(), pid: listener_pid(&address) }.into()))
            }
            Err(error) => Err(failed(error)),
        }
    }

    /// Waits until the file can be claimed.
    pub(crate) async fn wait_for(path: &Path) -> FileClaim {
        loop {
            match FileClaim::on(path) {
                Ok(claim) => return claim,
                Err(_) => sleep(RETRY_DELAY).await,
            }
        }
    }
}

fn listener_pid(address: &SocketAddr) -> Option<i32> {
    let stream = UnixStream::connect_addr(address).ok()?;
    stream.set_nonblocking(true).ok()?;
    tokio::net::UnixStream::from_std(stream).ok()?.peer_cred().ok()?.pid()
}
