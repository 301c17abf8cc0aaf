//! A TCP proxy with which a test can cut, freeze or delay the connections between a client and a server.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::{mpsc, watch};
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{Instant, sleep_until};

use super::{FreePort, eventually};

/// A dedicated runtime for all proxies. A test's own thread blocks while it inspects processes, which would stall the
/// traffic.
pub(super) static NETWORK: LazyLock<Runtime> =
    LazyLock::new(|| Builder::new_multi_thread().worker_threads(1).enable_all().build().expect("a thread"));

pub struct Proxy {
    port: FreePort,
    target: String,
    is_frozen: Arc<watch::Sender<bool>>,
    delay: Arc<watch::Sender<Duration>>,
    running: Option<JoinHandle<()>>,
}

impl Proxy {
    /// Starts a proxy for the server at `target` (`host:port`).
    pub async fn to(target: String) -> Proxy {
        let is_frozen = Arc::new(watch::Sender::new(false));
        let delay = Arc::new(watch::Sender::new(Duration::ZERO));
        let mut proxy = Proxy { port: FreePort::reserve(), target, is_frozen, delay, running: None };
        proxy.restore().await;
        proxy
    }

    /// Returns the client endpoint as `host:port`.
    pub fn endpoint(&self) -> String {
        self.port.endpoint()
    }

    /// Breaks all connections and refuses new ones.
    pub async fn cut(&mut self) {
        if let Some(running) = self.running.take() {
            running.abort();
            // The sockets are closed once the task has finished.
            let _ = running.await;
        }
    }

    pub async fn restore(&mut self) {
        self.cut().await;
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, self.port.number()));
        // A child that another test is spawning may briefly hold the socket that checked whether the port is free.
        let bind = async || NETWORK.spawn(TcpListener::bind(address)).await.unwrap().ok();
        let listener = eventually("the reserved port is free", Duration::from_secs(10), bind).await;
        let (target, is_frozen, delay) = (self.target.clone(), self.is_frozen.clone(), self.delay.clone());
        self.running = Some(NETWORK.spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((client, _)) = listener.accept().await {
                connections.spawn(forward(client, target.clone(), is_frozen.subscribe(), delay.subscribe()));
            }
        }));
    }

    /// Stops forwarding without notifying either side, like a network that has lost its route.
    pub fn freeze(&self) {
        self.is_frozen.send_replace(true);
    }

    /// Sets the latency that is added in each direction.
    pub fn delay_each_way(&self, delay: Duration) {
        self.delay.send_replace(delay);
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        if let Some(running) = &self.running {
            running.abort();
        }
    }
}

async fn forward(
    mut client: TcpStream,
    target: String,
    mut is_frozen: watch::Receiver<bool>,
    delay: watch::Receiver<Duration>,
) {
    let Ok(mut server) = TcpStream::connect(target).await else { return };
    let freeze = async {
        let _ = is_frozen.wait_for(|is_frozen| *is_frozen).await;
    };
    let ((from_client, to_client), (from_server, to_server)) = (client.split(), server.split());
    let both = async { tokio::try_join!(pass(from_client, to_server, &delay), pass(from_server, to_client, &delay)) };
    tokio::select! {
        _ = both => return,
        () = freeze => {}
    }
    // Both connections stay open until the proxy ends.
    std::future::pending::<()>().await;
}

/// Forwards one direction. Each chunk is delayed by the latency that is set when it arrives.
async fn pass(mut from: ReadHalf<'_>, mut to: WriteHalf<'_>, delay: &watch::Receiver<Duration>) -> std::io::Result<()> {
    let (sender, mut pieces) = mpsc::unbounded_channel();
    let take = async move {
        let mut buffer = vec![0; 1 << 16];
        loop {
            let size = from.read(&mut buffer).await?;
            if size == 0 {
                return Ok(());
            }
            let _ = sender.send((Instant::now() + *delay.borrow(), buffer[..size].to_vec()));
        }
    };
    let give = async {
        while let Some((due, piece)) = pieces.recv().await {
            sleep_until(due).await;
            to.write_all(&piece).await?;
        }
        to.shutdown().await
    };
    tokio::try_join!(take, give).map(|_| ())
}
