//! A gRPC proxy for etcd that counts, delays or rejects selected methods, to simulate an overloaded etcd or another version.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use http_body_util::{Either, Empty};
use hyper::body::{Bytes, Incoming};
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{JoinHandle, JoinSet};

use super::FreePort;
use super::proxy::NETWORK;

/// By name, such as `Maintenance/Status`.
type Methods = Arc<Mutex<BTreeMap<String, Method>>>;

#[derive(Default, Clone, Copy)]
struct Method {
    calls: usize,
    delay: Duration,
    /// The gRPC status code and message.
    refusal: Option<(u16, &'static str)>,
}

pub struct EtcdProxy {
    port: FreePort,
    methods: Methods,
    running: JoinHandle<()>,
}

impl EtcdProxy {
    /// Starts a proxy for the etcd at `target` (`host:port`). Initially it forwards all calls.
    pub async fn of(target: String) -> EtcdProxy {
        let port = FreePort::reserve();
        let methods = Methods::default();
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port.number()));
        let listener = NETWORK.spawn(TcpListener::bind(address)).await.unwrap().expect("the port is reserved");
        let known = Arc::clone(&methods);
        let running = NETWORK.spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((client, _)) = listener.accept().await {
                connections.spawn(serve(client, target.clone(), Arc::clone(&known)));
            }
        });
        EtcdProxy { port, methods, running }
    }

    /// Returns the client endpoint as `host:port`.
    pub fn endpoint(&self) -> String {
        self.port.endpoint()
    }

    /// Rejects every call of a method, such as `Maintenance/Status`, with a gRPC status code and message.
    pub fn refuse(&self, method: &'static str, code: u16, text: &'static str) {
        self.methods.lock().unwrap().entry(method.to_owned()).or_default().refusal = Some((code, text));
    }

    /// Resumes forwarding the calls of a method.
    pub fn accept(&self, method: &'static str) {
        self.methods.lock().unwrap().entry(method.to_owned()).or_default().refusal = None;
    }

    pub fn delay(&self, method: &str, delay: Duration) {
        self.methods.lock().unwrap().entry(method.to_owned()).or_default().delay = delay;
    }

    pub fn calls(&self, method: &str) -> usize {
        self.methods.lock().unwrap().get(method).map_or(0, |method| method.calls)
    }
}

impl Drop for EtcdProxy {
    fn drop(&mut self) {
        self.running.abort();
    }
}

async fn serve(client: TcpStream, target: String, methods: Methods) {
    let Ok(server) = TcpStream::connect(target).await else { return };
    let opened = hyper::client::conn::http2::handshake(TokioExecutor::new(), TokioIo::new(server)).await;
    let Ok((etcd, connection)) = opened else { return };
    let answer = service_fn(move |request: Request<Incoming>| {
        let method = request.uri().path().trim_start_matches("/etcdserverpb.");
        let mut methods = methods.lock().unwrap();
        let method = methods.entry(method.to_owned()).or_default();
        method.calls += 1;
        let Method { delay, refusal, .. } = *method;
        let mut etcd = etcd.clone();
        async move {
            if !delay.is_zero() {
                tokio::time::sleep(delay).await;
            }
            let Some((code, text)) = refusal else {
                return Ok::<_, hyper::Error>(etcd.send_request(request).await?.map(Either::Left));
            };
            let answer = Response::builder().header("content-type", "application/grpc");
            let answer = answer.header("grpc-status", code).header("grpc-message", text);
            Ok(answer.body(Either::Right(Empty::<Bytes>::new())).expect("an answer"))
        }
    });
    let serving = hyper::server::conn::http2::Builder::new(TokioExecutor::new());
    tokio::select! {
        _ = serving.serve_connection(TokioIo::new(client), answer) => {}
        _ = connection => {}
    }
}
