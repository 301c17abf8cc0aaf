//! The HTTP port of maestro, with the tasks that report to systemd and to the notification program.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::connections::serve;
use super::question::{ControlLoop, Overview, Question};
use super::{ConfigSource, Metrics, Notify, notify_command, paths, systemd};
use crate::facts::Facts;
use crate::facts::catalog::events::service::HttpListening;
use crate::facts::catalog::host::{ListenFailed, ListenLoopbackOnly};
use crate::notation::Name;
use crate::notation::address::is_loopback;

/// How many questions wait for the control loop; the clients of others wait to ask.
const QUESTIONS: usize = 8;

/// The pause between two attempts to listen at an address that is taken.
const PAUSE: Duration = Duration::from_secs(10);

/// Where maestro answers questions. It listens until it is dropped.
#[derive(Debug)]
pub struct Port {
    questions: mpsc::Receiver<Question>,
    metrics: Metrics,
    /// They end with the port.
    _tasks: JoinSet<()>,
}

impl Port {
    /// Listens at `address`, `HOST:PORT`, as soon as it is free; nowhere without one. Member `me` of several can also be
    /// asked under the host of its name. What has happened is told from the table of `facts`. systemd and who is to be
    /// notified are told in any case. Needs a running tokio runtime.
    pub fn open(
        address: Option<String>,
        me: Option<&Name>,
        source: ConfigSource,
        facts: Facts,
        notified: Option<Notify>,
    ) -> Port {
        let (sender, questions) = mpsc::channel(QUESTIONS);
        let (metrics, me) = (Metrics::default(), me.map(Name::to_string).unwrap_or_default());
        let mut tasks = JoinSet::new();
        if systemd::listens() {
            tasks.spawn(systemd::tell(ControlLoop::new(sender.clone())));
        }
        if let Some(notified) = notified {
            tasks.spawn(notify_command::tell(notified, ControlLoop::new(sender.clone()), facts.clone()));
        }
        if let Some(address) = address {
            let (counted, told) = (metrics.clone(), facts.clone());
            tasks.spawn(async move {
                let router = paths::router(&[&address, &me], source, sender, counted, facts);
                let listener = listen(&address, &told).await;
                told.clear(ListenFailed::CODE);
                told.emit(HttpListening { address });
                serve(listener, router).await;
            });
        }
        Port { questions, metrics, _tasks: tasks }
    }

    /// The counters for Prometheus.
    pub fn metrics(&self) -> Metrics {
        self.metrics.clone()
    }

    /// The next question to the control loop.
    pub async fn next(&mut self) -> Question {
        match self.questions.recv().await {
            Some(question) => question,
            None => std::future::pending().await,
        }
    }

    /// Answers with this `overview` until the `work` is done, for a maestro that has no control loop meanwhile.
    pub async fn answering<T>(&mut self, overview: impl Fn() -> Overview, work: impl Future<Output = T>) -> T {
        tokio::pin!(work);
        loop {
            tokio::select! {
                done = &mut work => return done,
                question = self.next() => question.answer(&overview, BTreeMap::new),
            }
        }
    }
}

/// Tries until the address is free. Meanwhile, only the port is missing.
async fn listen(address: &str, facts: &Facts) -> TcpListener {
    loop {
        match TcpListener::bind(address).await {
            Ok(listener) => {
                let is_for_here = listener.local_addr().is_ok_and(|bound| bound.ip().is_loopback());
                if is_for_here && !is_loopback(address) {
                    facts.raise(ListenLoopbackOnly { address: address.to_owned() });
                }
                return listener;
            }
            Err(error) => facts.raise(ListenFailed { address: address.to_owned(), error: error.to_string() }),
        }
        sleep(PAUSE).await;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpStream;

    use super::*;
    use crate::status::Status;

    /// A port whose control loop knows the cluster `orion`, and is asked as often as the counter says.
    async fn port() -> (u16, Arc<AtomicUsize>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let number = listener.local_addr().unwrap().port();
        let (sender, questions) = mpsc::channel(1);
        tokio::spawn(serve(
            listener,
            paths::router(
                &["127.0.0.1:0"],
                ConfigSource::File { copy: None },
                sender,
                Metrics::default(),
                Facts::default(),
            ),
        ));
        let times = Arc::new(AtomicUsize::new(0));
        let counter = Arc::clone(&times);
        tokio::spawn(async move {
            let mut port = Port { questions, metrics: Metrics::default(), _tasks: JoinSet::new() };
            loop {
                let overview = || {
                    counter.fetch_add(1, Ordering::Relaxed);
                    let status = Status { cluster: "orion".into(), ..Status::default() };
                    let unready = Some("agg-[1-3] has no plan yet".into());
                    let (me, cluster, others) = ("vm".into(), Arc::default(), Vec::new());
                    Overview { me, status, cluster, unready, is_waiting: false, others }
                };
                port.next().await.answer(overview, BTreeMap::new);
            }
        });
        (number, times)
    }

    async fn ask(port: u16, request: &str) -> String {
        let mut stream = TcpStream::connect(("127.0.0.1", port)).await.unwrap();
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.unwrap();
        answer
    }

    #[tokio::test]
    async fn each_path_has_its_answer() {
        let (port, _) = port().await;
        for (request, status, text) in [
            ("GET /livez HTTP/1.0\r\n\r\n", "200 OK", "maestro"),
            ("GET /readyz HTTP/1.0\r\n\r\n", "503 ", "\r\n\r\nagg-[1-3] has no plan yet\n"),
            ("GET /status HTTP/1.1\r\nHost: localhost:1\r\n\r\n", "200 OK", "\r\n\r\n{\"cluster\":\"orion\","),
            ("GET / HTTP/1.0\r\nAccept: */*\r\n\r\n", "200 OK", "\r\n\r\nCRITICAL: There is no "),
            ("GET / HTTP/1.0\r\nAccept: text/html, */*\r\n\r\n", "200 OK", "<title>maestro</title>"),
            ("GET /etc/passwd HTTP/1.0\r\n\r\n", "404 ", " /livez /readyz "),
            ("POST /status HTTP/1.0\r\n\r\n", "405 ", "GET"),
            ("GET /status HTTP/1.1\r\nHost: evil.example\r\n\r\n", "421 ", "--listen"),
            ("GET /events HTTP/1.0\r\nSec-Fetch-Site: cross-site\r\n\r\n", "403 ", ""),
            ("GET /events?name=n-[0-999999] HTTP/1.0\r\n\r\n", "404 ", "n-[0-999999]"),
        ] {
            let answer = ask(port, request).await;
            assert!(answer[9..].starts_with(status) && answer.contains(text), "{request}: {answer}");
            assert!(answer.contains("x-content-type-options: nosniff\r\n"), "{request}: {answer}");
        }
        assert!(ask(port, "HEAD /status HTTP/1.0\r\n\r\n").await.ends_with("\r\n\r\n"));
        assert!(ask(port, "\u{7}\r\n\r\n").await.starts_with("HTTP/1.1 400 "));
    }

    #[tokio::test]
    async fn the_control_loop_is_asked_once_for_many_clients() {
        let (port, times) = port().await;
        let started = tokio::time::Instant::now();
        let clients = (0..16).map(|_| tokio::spawn(ask(port, "GET /status HTTP/1.0\r\n\r\n")));
        for client in clients.collect::<Vec<_>>() {
            assert!(client.await.unwrap().contains("orion"));
        }
        // On a busy machine they may take longer than one answer lasts.
        let most = 1 + started.elapsed().as_secs() as usize;
        assert!((1..=most).contains(&times.load(Ordering::Relaxed)), "{times:?}");
    }
}
