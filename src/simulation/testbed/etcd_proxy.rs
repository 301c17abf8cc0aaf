//! A gRPC proxy for etcd that rejects selected methods, to simulate an overloaded etcd or another version.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex};

use http_body_util::{Either, Empty};
use hyper::body::{Bytes, Incoming};
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{JoinHandle, JoinSet};

use super::FreePort;
use super::proxy::NETWORK;

/// The rejected methods, such as `Maintenance/Status`, with their gRPC status code and message.
type RefusedMethods = Arc<Mutex<BTreeMap<&'static str, (u16, &'static str)>>>;

pub struct EtcdProxy {
    port: FreePort,
    refused: RefusedMethods,
    running: JoinHandle<()>,
}

impl EtcdProxy {
    /// Starts a proxy for the etcd at `target` (`host:port`). Initially it forwards all calls.
    pub async fn of(target: String) -> EtcdProxy {
        let port = FreePort::reserve();
        let refused = RefusedMethods::default();
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port.number()));
        let listener = NETWORK.spawn(TcpListener::bind(address)).await.unwrap().expect("the port is reserved");
        let known = Arc::clone(&refused);
        let running = NETWORK.spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((client, _)) = listener.accept().await {
                connections.spawn(serve(client, target.clone(), Arc::clone(&known)));
            }
        });
        EtcdProxy { port, refused, running }
    }

    /// Returns the client endpoint as `host:port`.
    pub fn endpoint(&self) -> String {
        self.port.endpoint()
    }

    /// Rejects every call of a method, such as `Maintenance/Status`, with a gRPC status code and message.
    pub fn refuse(&self, method: &'static str, code: u16, text: &'static str) {
        self.refused.lock().unwrap().insert(method, (code, text));
    }

    /// Resumes forwarding the calls of a method.
    pub fn accept(&self, method: &'static str) {
        self.refused.lock().unwrap().remove(method);
    }
}

impl Drop for EtcdProxy {
    fn drop(&mut self) {
        self.running.abort();
    }
}

async fn serve(client: TcpStream, target: String, refused: RefusedMethods) {
    let Ok(server) = TcpStream::connect(target).await else { return };
    let opened = hyper::client::conn::http2::handshake(TokioExecutor::new(), TokioIo::new(server)).await;
    let Ok((etcd, connection)) = opened else { return };
    let answer = service_fn(move |request: Request<Incoming>| {
        let method = request.uri().path().trim_start_matches("/etcdserverpb.");
        let refusal = refused.lock().unwrap().get(method).copied();
        let mut etcd = etcd.clone();
        async move {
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
