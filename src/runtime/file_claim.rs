//! Prevents two maestro processes on one host from managing the same configuration file. Without etcd, they have no
//! other way to detect each other.
//!
//! The claim is an abstract Unix socket, which any user can take. The service therefore never waits for an ordinary
//! user's process, and such a process exits as soon as it meets the service.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::anyhow;
use nix::unistd::Uid;
use sha2::{Digest, Sha256};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::watch;
use tokio::time::sleep;

use super::ProcessOwner;
use crate::report::catalog::events::instances::{FileClaimFailed, FileInUse};
use crate::report::catalog::host::FileUsedByOtherUser;
use crate::report::{ClusterEvent, EventRecorder};
use crate::util::encoding::hex;

/// The delay between two attempts to claim a file.
const RETRY_DELAY: Duration = Duration::from_millis(500);
const MAX_ADDRESS_BYTES: usize = 512;

/// The right to manage the cluster of a file. The kernel releases it when the process exits.
#[derive(Debug)]
pub(crate) struct FileClaim {
    path: PathBuf,
    state: State,
    /// The HTTP address of the process that has the claim, which it sends to each connection.
    pub(super) working_address: watch::Sender<Option<String>>,
}

#[derive(Debug)]
enum State {
    Held(UnixListener),
    /// Another process has the socket. `None` if it accepts no connection, so that it cannot be identified.
    Taken(Option<Peer>),
    Failed(io::Error),
}

#[derive(Debug)]
struct Peer {
    connection: UnixStream,
    pid: Option<i32>,
    owner: ProcessOwner,
}

impl FileClaim {
    /// Tries to claim a file.
    pub(crate) async fn on(path: &Path) -> FileClaim {
        let mut claim =
            FileClaim { path: path.to_owned(), state: State::Taken(None), working_address: watch::Sender::default() };
        claim.attempt().await;
        claim
    }

    pub(super) fn is_free(path: &Path) -> bool {
        UnixListener::bind(socket_name(path)).is_ok()
    }

    /// Returns why this process has to wait, or `None` if it may manage the cluster.
    ///
    /// # Errors
    /// This is the process of an ordinary user, and another user has claimed the file.
    pub(crate) fn obstacle(&self) -> anyhow::Result<Option<ClusterEvent>> {
        let (me, path) = (ProcessOwner::own(), self.path.clone());
        Ok(match &self.state {
            State::Held(_) => None,
            State::Failed(error) => Some(FileClaimFailed { path, error: error.to_string() }.into()),
            State::Taken(None) if me.is_service => None,
            State::Taken(Some(peer)) if me.outranks(peer.owner) => None,
            State::Taken(Some(peer)) if !me.is_service && me.user != peer.owner.user => return Err(self.lost_to(peer)),
            State::Taken(peer) => Some(FileInUse { path, pid: peer.as_ref().and_then(|peer| peer.pid) }.into()),
        })
    }

    /// Waits until this process may manage the cluster.
    ///
    /// # Errors
    /// See [`FileClaim::obstacle`].
    pub(crate) async fn wait(&mut self) -> anyhow::Result<()> {
        while self.obstacle()?.is_some() {
            self.retry().await;
        }
        Ok(())
    }

    /// Keeps the right to manage the cluster. Returns when another process has the better right.
    pub(crate) async fn keep(&mut self, address: Option<&str>, recorder: &EventRecorder) -> anyhow::Error {
        let me = ProcessOwner::own();
        let listener = loop {
            match &self.state {
                State::Held(listener) => break listener,
                State::Taken(Some(peer)) if !me.outranks(peer.owner) => return self.lost_to(peer),
                State::Taken(peer) => {
                    let process = peer.as_ref().map_or_else(|| "an unknown process".to_owned(), Peer::describe);
                    recorder.raise(FileUsedByOtherUser { path: self.path.clone(), process });
                }
                State::Failed(_) => {}
            }
            self.retry().await;
        };
        recorder.clear(FileUsedByOtherUser::CODE);
        loop {
            let Ok((mut connection, _)) = listener.accept().await else {
                sleep(RETRY_DELAY).await;
                continue;
            };
            // The peer may have left already.
            let _ = connection.write_all(address.unwrap_or_default().as_bytes()).await;
            if !me.is_service
                && let Some(peer) = Peer::of(connection)
                && peer.owner.outranks(me)
            {
                return self.lost_to(&peer);
            }
        }
    }

    async fn retry(&mut self) {
        // A holder that is stopped accepts no connection, and further ones would fill its backlog.
        if let State::Taken(Some(peer)) = &mut self.state {
            let mut buffer = [0; MAX_ADDRESS_BYTES];
            let length = peer.connection.read(&mut buffer).await.unwrap_or(0);
            self.working_address
                .send_replace((length > 0).then(|| String::from_utf8_lossy(&buffer[..length]).into_owned()));
        }
        sleep(RETRY_DELAY).await;
        self.attempt().await;
    }

    async fn attempt(&mut self) {
        let name = socket_name(&self.path);
        // The holder may exit between the two calls, so a failed connection is checked once more.
        for _ in 0..2 {
            self.state = match UnixListener::bind(&name) {
                Ok(listener) => State::Held(listener),
                Err(error) if error.kind() == io::ErrorKind::AddrInUse => {
                    State::Taken(UnixStream::connect(&name).await.ok().and_then(Peer::of))
                }
                Err(error) => State::Failed(error),
            };
            if !matches!(self.state, State::Taken(None)) {
                return;
            }
            sleep(RETRY_DELAY).await;
        }
    }

    fn lost_to(&self, peer: &Peer) -> anyhow::Error {
        anyhow!("{} is managed by another maestro, {}. Stop that process first", self.path.display(), peer.describe())
    }
}

impl Peer {
    fn of(connection: UnixStream) -> Option<Peer> {
        let credentials = connection.peer_cred().ok()?;
        let pid = credentials.pid();
        Some(Peer { connection, pid, owner: ProcessOwner::new(Uid::from_raw(credentials.uid()), pid) })
    }

    fn describe(&self) -> String {
        let process = self.pid.map_or_else(|| "a process".to_owned(), |pid| format!("process {pid}"));
        format!("{process} of {}", self.owner)
    }
}

/// The leading zero byte makes the socket abstract.
fn socket_name(path: &Path) -> String {
    let whole = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let digest = hex(&Sha256::digest(whole.as_os_str().as_encoded_bytes()));
    format!("\0maestro/{digest}")
}
