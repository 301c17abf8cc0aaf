//! maestro's HTTP server with a fixed status instead of a running cluster.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use maestro::config::parse::read_cluster;
use maestro::http::{ConfigSource, HttpServer, Metrics, Overview};
use maestro::report::EventRecorder;
use maestro::report::catalog::events::daemons::SamplerReturned;
use maestro::report::status::{Gaps, Status};
use maestro::simulation::testbed::{FreePort, eventually};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::samples;

pub(crate) struct Server {
    pub(crate) address: String,
    pub(crate) metrics: Metrics,
    /// How often the server has asked for a new status.
    pub(crate) overviews: Arc<AtomicUsize>,
    _port: FreePort,
}

pub(crate) struct Response {
    pub(crate) code: String,
    pub(crate) head: String,
    pub(crate) body: String,
}

impl Server {
    /// Serves the cluster of `config/small.yaml`. A `waiting` server is not ready and waits for another instance.
    pub(crate) async fn start(waiting: bool) -> Server {
        let overview = Overview {
            me: "mgmt-1".into(),
            status: Status { is_spare: waiting, ..samples::status() },
            cluster: Arc::new(read_cluster("small.yaml", include_str!("../../../config/small.yaml")).0.unwrap()),
            unready: waiting.then(|| "not ready".to_owned()),
            is_starting: false,
            others: Vec::new(),
            working_address: None,
            gaps_of_absent: Gaps::default(),
        };
        let (free, recorder) = (FreePort::reserve(), EventRecorder::default());
        recorder.emit(SamplerReturned { sampler: "node-1".into() });
        let mut port = HttpServer::open(
            Some(free.endpoint()),
            &[],
            ConfigSource::File { copy: Some(std::env::temp_dir().join("small.json")) },
            recorder,
        );
        let overviews = Arc::<AtomicUsize>::default();
        let server = Server {
            address: free.endpoint(),
            metrics: port.metrics(),
            overviews: Arc::clone(&overviews),
            _port: free,
        };
        tokio::spawn(async move {
            loop {
                let placement = || ["agg-[1-2]", "top"].map(|group| (group.into(), samples::placement_input()));
                let counted = || {
                    overviews.fetch_add(1, Ordering::Relaxed);
                    overview.clone()
                };
                port.next().await.respond(counted, || BTreeMap::from(placement()));
            }
        });
        let connect = async || TcpStream::connect(&server.address).await.ok();
        eventually("the server is listening", Duration::from_mins(1), connect).await;
        server
    }

    pub(crate) async fn get(&self, path: &str) -> Response {
        self.request("GET", path, "").await
    }

    /// Each of the `headers` ends with CR LF.
    pub(crate) async fn request(&self, method: &str, path: &str, headers: &str) -> Response {
        let mut stream = TcpStream::connect(&self.address).await.unwrap();
        stream.write_all(format!("{method} {path} HTTP/1.0\r\n{headers}\r\n").as_bytes()).await.unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).await.unwrap();
        let (head, body) = response.split_once("\r\n\r\n").unwrap();
        Response { code: head.split(' ').nth(1).unwrap().to_owned(), head: head.to_owned(), body: body.to_owned() }
    }
}
