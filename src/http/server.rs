//! Starts the HTTP server, and passes its queries on to the control loop.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::connections::serve;
use super::control_loop::{ControlLoop, ControlQuery, Overview};
use super::{ConfigSource, Metrics, paths};
use crate::config_store::GapRecord;
use crate::report::EventRecorder;
use crate::report::catalog::events::service::HttpListening;
use crate::report::catalog::host::{ListenFailed, ListenLoopbackOnly};
use crate::util::address::is_loopback;

/// The capacity of the query channel to the control loop. When it is full, further clients wait.
const QUERY_QUEUE_CAPACITY: usize = 8;

/// The delay between attempts to bind an address that is in use.
const BIND_RETRY_DELAY: Duration = Duration::from_secs(10);

/// The HTTP server of a maestro instance. It listens until it is dropped.
#[derive(Debug)]
pub struct HttpServer {
    sender: mpsc::Sender<ControlQuery>,
    queries: mpsc::Receiver<ControlQuery>,
    /// Its sender is dropped after the first attempt to bind, or at once if there is no address.
    until_bind_attempted: watch::Receiver<()>,
    metrics: Metrics,
    gap_record: Arc<GapRecord>,
    /// Dropping the set aborts the tasks.
    _tasks: JoinSet<()>,
}

impl HttpServer {
    /// Starts the server on `address` (`HOST:PORT`), retrying until the address is free. Requires a tokio runtime.
    ///
    /// Without an address, nothing listens, but the status can still be queried in this process. `hosts` has
    /// further names to accept in the `Host` header, each as `HOST` or `HOST:PORT`. Events are served from `recorder`.
    pub fn open(
        address: Option<String>,
        hosts: &[String],
        source: ConfigSource,
        recorder: EventRecorder,
    ) -> HttpServer {
        let (sender, queries) = mpsc::channel(QUERY_QUEUE_CAPACITY);
        let (metrics, gap_record) = (Metrics::default(), Arc::new(GapRecord::new()));
        let (binding, until_bind_attempted) = watch::channel(());
        let mut tasks = JoinSet::new();
        if let Some(address) = address {
            let (sender, metrics, gap_record) = (sender.clone(), metrics.clone(), Arc::clone(&gap_record));
            let hosts = [hosts, std::slice::from_ref(&address)].concat();
            tasks.spawn(async move {
                let router = paths::router(&hosts, source, sender, metrics, recorder.clone(), gap_record);
                let first_attempt = bind(&address, &recorder).await;
                drop(binding);
                let listener = match first_attempt {
                    Some(listener) => listener,
                    None => bind_with_retries(&address, &recorder).await,
                };
                recorder.clear(ListenFailed::CODE);
                recorder.emit(HttpListening { address });
                serve(listener, router).await;
            });
        }
        HttpServer { sender, queries, until_bind_attempted, metrics, gap_record, _tasks: tasks }
    }

    /// Returns a handle to the Prometheus metrics.
    pub fn metrics(&self) -> Metrics {
        self.metrics.clone()
    }

    pub(crate) fn gap_record(&self) -> Arc<GapRecord> {
        Arc::clone(&self.gap_record)
    }

    pub(crate) fn control_loop(&self) -> ControlLoop {
        ControlLoop::new(self.sender.clone())
    }

    /// Waits until the server listens, or has failed to at its first attempt.
    pub(crate) fn bind_attempted(&self) -> impl Future<Output = ()> + use<> {
        let mut binding = self.until_bind_attempted.clone();
        async move { drop(binding.changed().await) }
    }

    /// Waits for the next query to the control loop.
    pub async fn next(&mut self) -> ControlQuery {
        match self.queries.recv().await {
            Some(query) => query,
            None => std::future::pending().await,
        }
    }

    /// Responds to queries with `overview` until `work` completes. For use while no control loop is running.
    pub async fn serve_while<T>(&mut self, overview: impl Fn() -> Overview, work: impl Future<Output = T>) -> T {
        tokio::pin!(work);
        loop {
            tokio::select! {
                done = &mut work => return done,
                query = self.next() => query.respond(&overview, BTreeMap::new),
            }
        }
    }
}

/// Binds the address, or reports why that has failed.
async fn bind(address: &str, recorder: &EventRecorder) -> Option<TcpListener> {
    match TcpListener::bind(address).await {
        Ok(listener) => {
            let is_bound_to_loopback = listener.local_addr().is_ok_and(|bound| bound.ip().is_loopback());
            if is_bound_to_loopback && !is_loopback(address) {
                recorder.raise(ListenLoopbackOnly { address: address.to_owned() });
            }
            Some(listener)
        }
        Err(error) => {
            recorder.raise(ListenFailed { address: address.to_owned(), error: error.to_string() });
            None
        }
    }
}

/// Retries a failed [`bind`] until it succeeds. The rest of maestro keeps running in the meantime.
async fn bind_with_retries(address: &str, recorder: &EventRecorder) -> TcpListener {
    loop {
        sleep(BIND_RETRY_DELAY).await;
        if let Some(listener) = bind(address, recorder).await {
            return listener;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpStream;

    use super::*;
    use crate::report::status::{Gaps, Status};

    /// Starts a server for the cluster `orion`. Returns its port, and a counter of the overviews that were computed.
    async fn port() -> (u16, Arc<AtomicUsize>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let number = listener.local_addr().unwrap().port();
        let (sender, queries) = mpsc::channel(1);
        tokio::spawn(serve(
            listener,
            paths::router(
                &[],
                ConfigSource::File { copy: None },
                sender.clone(),
                Metrics::default(),
                EventRecorder::default(),
                Arc::new(GapRecord::new()),
            ),
        ));
        let times = Arc::new(AtomicUsize::new(0));
        let counter = Arc::clone(&times);
        tokio::spawn(async move {
            let (_, until_bind_attempted) = watch::channel(());
            let mut port = HttpServer {
                gap_record: Arc::new(GapRecord::new()),
                sender,
                queries,
                until_bind_attempted,
                metrics: Metrics::default(),
                _tasks: JoinSet::new(),
            };
            loop {
                let overview = || {
                    counter.fetch_add(1, Ordering::Relaxed);
                    let status = Status { cluster: "orion".into(), ..Status::default() };
                    let unready = Some("agg-[1-3] has no plan yet".into());
                    let cluster = Arc::default();
                    Overview {
                        me: "vm".into(),
                        status,
                        cluster,
                        unready,
                        working_address: None,
                        gaps_of_absent: Gaps::default(),
                        is_starting: true,
                        others: Vec::new(),
                    }
                };
                port.next().await.respond(overview, BTreeMap::new);
            }
        });
        (number, times)
    }

    async fn send(port: u16, request: &str) -> String {
        let mut stream = TcpStream::connect(("127.0.0.1", port)).await.unwrap();
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).await.unwrap();
        response
    }

    #[tokio::test]
    async fn routes_return_the_expected_responses() {
        let (port, _) = port().await;
        for (request, status, text) in [
            ("GET /livez HTTP/1.0\r\n\r\n", "200 OK", "maestro"),
            ("GET /readyz HTTP/1.0\r\n\r\n", "503 ", "\r\n\r\nagg-[1-3] has no plan yet\n"),
            ("GET /status HTTP/1.1\r\nHost: localhost:1\r\n\r\n", "200 OK", "\r\n\r\n{\"cluster\":\"orion\","),
            ("GET / HTTP/1.0\r\nAccept: */*\r\n\r\n", "200 OK", "\r\n\r\nCRITICAL: There is no "),
            ("GET / HTTP/1.0\r\nAccept: text/html, */*\r\n\r\n", "200 OK", "<title>maestro</title>"),
            ("GET /etc/passwd HTTP/1.0\r\n\r\n", "404 ", " /livez /readyz "),
            ("POST /status HTTP/1.0\r\n\r\n", "405 ", "GET"),
            ("GET /status HTTP/1.1\r\nHost: evil.example\r\n\r\n", "421 ", "--allow-host"),
            ("GET /livez HTTP/1.1\r\nHost: evil.example\r\n\r\n", "200 OK", "\r\n\r\n200 OK\n"),
            ("GET /readyz HTTP/1.1\r\nHost: evil.example\r\n\r\n", "503 ", "\r\n\r\n503 Service Unavailable\n"),
            ("GET /events HTTP/1.0\r\nSec-Fetch-Site: cross-site\r\n\r\n", "403 ", ""),
            ("GET /events?name=n-[0-999999] HTTP/1.0\r\n\r\n", "404 ", "n-[0-999999]"),
        ] {
            let answer = send(port, request).await;
            assert!(answer[9..].starts_with(status) && answer.contains(text), "{request}: {answer}");
            assert!(answer.contains("x-content-type-options: nosniff\r\n"), "{request}: {answer}");
        }
        assert!(send(port, "HEAD /status HTTP/1.0\r\n\r\n").await.ends_with("\r\n\r\n"));
        assert!(send(port, "\u{7}\r\n\r\n").await.starts_with("HTTP/1.1 400 "));
    }

    #[tokio::test]
    async fn control_loop_is_queried_once_for_many_clients() {
        let (port, times) = port().await;
        let started = tokio::time::Instant::now();
        let clients = (0..16).map(|_| tokio::spawn(send(port, "GET /status HTTP/1.0\r\n\r\n")));
        for client in clients.collect::<Vec<_>>() {
            assert!(client.await.unwrap().contains("orion"));
        }
        // On a busy machine, the requests may take longer than the cache's TTL.
        let most = 1 + started.elapsed().as_secs() as usize;
        assert!((1..=most).contains(&times.load(Ordering::Relaxed)), "{times:?}");
    }
}
