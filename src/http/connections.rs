//! Accepts HTTP connections, and bounds the open files and the memory that they take.
//!
//! Clients beyond the limit wait in the kernel's listen queue. A connection is closed to make room only if its client
//! stalls: it sends no request, or does not read the response.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::Router;
use hyper::Request;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::{Service, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use socket2::SockRef;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep, timeout};
use tracing::debug;

/// The maximum number of open connections. Each takes a file descriptor, and memory for its response.
const MAX_CONNECTIONS: usize = 32;

/// The length of the listen queue. The kernel limits this to `net.core.somaxconn`; the default would be 128.
const LISTEN_QUEUE_LENGTH: i32 = 4_096;

/// How long a client may stall while other clients are waiting for a connection slot.
const STALL_GRACE_PERIOD: Duration = Duration::from_secs(1);

/// How long a client may take to send its request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a connection may stay open.
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(30);

/// The maximum size of a request head. A browser sends all cookies that other programs on this host have set.
const MAX_REQUEST_BYTES: usize = 64 << 10;

/// The pause before checking again for a stalled client, or accepting again after an error.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// Since when the server has been waiting for a client; `None` while the client is waiting for the server.
#[derive(Clone)]
struct StalledSince(Arc<Mutex<Option<Instant>>>);

impl StalledSince {
    fn lock(&self) -> MutexGuard<'_, Option<Instant>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn exceeds_grace(&self) -> bool {
        self.lock().is_some_and(|since| since.elapsed() >= STALL_GRACE_PERIOD)
    }
}

/// The open connections, oldest first.
#[derive(Default)]
struct Connections {
    tasks: JoinSet<()>,
    clients: Vec<(AbortHandle, StalledSince)>,
}

impl Connections {
    /// Waits until fewer than [`MAX_CONNECTIONS`] are open.
    async fn make_room(&mut self) {
        loop {
            while self.tasks.try_join_next().is_some() {}
            self.clients.retain(|(task, _)| !task.is_finished());
            if self.clients.len() < MAX_CONNECTIONS {
                return;
            }
            if let Some(stalled) = self.clients.iter().position(|(_, since)| since.exceeds_grace()) {
                self.clients.remove(stalled).0.abort();
                return;
            }
            let _ = timeout(RETRY_INTERVAL, self.tasks.join_next()).await;
        }
    }

    fn add(&mut self, stream: TcpStream, router: Router) {
        let stalled_since = StalledSince(Arc::new(Mutex::new(Some(Instant::now()))));
        let responding = respond(stream, router, stalled_since.clone());
        let task = self.tasks.spawn(async move {
            let end = timeout(CONNECTION_TIMEOUT, responding).await;
            debug!(?end, "HTTP connection closed");
        });
        self.clients.push((task, stalled_since));
    }
}

/// Serves the routes until the future is dropped.
pub(super) async fn serve(listener: TcpListener, router: Router) {
    if let Err(error) = SockRef::from(&listener).listen(LISTEN_QUEUE_LENGTH) {
        debug!("cannot enlarge the HTTP listen queue: {error}");
    }
    let mut connections = Connections::default();
    loop {
        match listener.accept().await {
            Ok((stream, _)) => {
                connections.make_room().await;
                connections.add(stream, router.clone());
            }
            Err(error) => {
                debug!("cannot accept an HTTP connection: {error}");
                sleep(RETRY_INTERVAL).await;
            }
        }
    }
}

async fn respond(stream: TcpStream, router: Router, stalled_since: StalledSince) -> hyper::Result<()> {
    let router = TowerToHyperService::new(router);
    let service = service_fn(|request: Request<Incoming>| {
        let response = router.call(request);
        let stalled_since = stalled_since.clone();
        async move {
            *stalled_since.lock() = None;
            let response = response.await?;
            *stalled_since.lock() = Some(Instant::now());
            Ok::<_, !>(response)
        }
    });
    // One request per connection: an idle connection would occupy a slot that another client needs.
    let mut connection = http1::Builder::new();
    connection.keep_alive(false).max_buf_size(MAX_REQUEST_BYTES);
    connection.timer(TokioTimer::new()).header_read_timeout(REQUEST_TIMEOUT);
    connection.serve_connection(TokioIo::new(stream), service).await
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use axum::routing::get;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;
    use crate::simulation::testbed::{TIMEOUT, eventually};

    async fn server() -> SocketAddr {
        let slow = async || {
            sleep(Duration::from_millis(100)).await;
            "done"
        };
        let large = axum::body::Bytes::from(vec![b'x'; 16 << 20]);
        let router = Router::new().route("/slow", get(slow)).route("/large", get(async move || large));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(serve(listener, router));
        address
    }

    async fn send(address: SocketAddr, request: &str) -> TcpStream {
        let mut stream = TcpStream::connect(address).await.unwrap();
        stream.write_all(request.as_bytes()).await.unwrap();
        stream
    }

    async fn is_answered(address: SocketAddr) -> bool {
        let mut response = String::new();
        let read = send(address, "GET /slow HTTP/1.0\r\n\r\n").await.read_to_string(&mut response).await;
        read.is_ok() && response.ends_with("done")
    }

    #[tokio::test]
    async fn clients_beyond_the_limit_wait_and_are_all_answered() {
        let address = server().await;
        let clients: JoinSet<bool> = (0..200).map(|_| is_answered(address)).collect();
        assert_eq!(clients.join_all().await, [true; 200]);
    }

    #[tokio::test]
    async fn hundreds_of_clients_can_connect_while_the_server_is_busy() {
        let address = server().await;
        assert!(is_answered(address).await);
        // These calls block the only thread of the runtime, so the server accepts no connection meanwhile.
        let connect = |_| std::net::TcpStream::connect_timeout(&address, Duration::from_secs(2));
        let clients: Result<Vec<_>, _> = (0..300).map(connect).collect();
        assert_eq!(clients.unwrap().len(), 300);
    }

    #[tokio::test]
    async fn stalled_clients_are_evicted() {
        for request in ["", "GET /large HTTP/1.0\r\n\r\n"] {
            // A busy machine delays some attempts. Without an eviction, each would wait for a request to time out.
            eventually("a client is answered promptly", TIMEOUT, async || {
                let address = server().await;
                let mut stalled = Vec::new();
                for _ in 0..MAX_CONNECTIONS {
                    stalled.push(send(address, request).await);
                }
                let started = Instant::now();
                (is_answered(address).await && started.elapsed() < REQUEST_TIMEOUT - STALL_GRACE_PERIOD).then_some(())
            })
            .await;
        }
    }
}
