//! The HTTP client that `maestro_ctrl` and other instances use to query a maestro instance.

use std::time::Duration;

use axum::body::Bytes;
use axum::http::response::Parts;
use http_body_util::{BodyExt, Empty, Limited};
use hyper::client::conn::http1;
use hyper::{HeaderMap, Request, StatusCode, header};
use hyper_util::rt::TokioIo;
use serde::de::DeserializeOwned;
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

use super::{CLUSTER_HEADER, WAITING_HEADER};
use crate::util::excerpt;

/// The maximum size of a response. For 30,000 nodes whose names do not compress into hostlists, it takes a few MB.
const MAX_RESPONSE_BYTES: usize = 256 << 20;

/// The connect timeout. It is short, so that other instances are tried soon if a firewall drops all packets to one.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// The delays before a request is retried after its connection broke. A busy maestro closes the connection of a client
/// that stalls, and on a busy host any client can stall.
const RETRY_DELAYS: [Duration; 3] = [Duration::from_millis(50), Duration::from_millis(200), Duration::from_millis(500)];

/// The reason why a query to a maestro instance failed.
#[derive(Debug, thiserror::Error)]
pub enum QueryError {
    /// Nothing is listening at the address, or the connection broke.
    #[error("no maestro answers at {address}: {reason}")]
    Unreachable { address: String, reason: String },
    /// The instance accepted the connection, but did not respond in time.
    #[error("no maestro answers at {address}: no answer within {} s", timeout.as_secs())]
    TimedOut { address: String, timeout: Duration },
    /// The instance is temporarily unable to serve the request (HTTP 503).
    #[error("{0}")]
    Unavailable(String),
    /// The instance rejected the request.
    #[error("{0}")]
    Refused(String),
    /// The instance manages a different cluster.
    #[error("the maestro at {address} manages the cluster `{found}`, not `{expected}`")]
    OtherCluster {
        address: String,
        /// The requested cluster.
        expected: String,
        /// The cluster that the instance manages.
        found: String,
    },
    /// The instance has no data, because it is a spare and cannot reach the working one.
    #[error(
        "the maestro at {address} is a spare, and cannot reach the working instance. Check that the spare reaches \
         etcd, and then the --listen option of the working instance"
    )]
    Waiting { address: String },
    /// The response is not from maestro, or is from an incompatible version.
    #[error("{address} is not a maestro of a compatible version: {reason}")]
    InvalidResponse {
        address: String,
        /// Why the response could not be parsed.
        reason: String,
    },
}

/// Fetches and parses the JSON at `path` from the instance at `address` (`HOST:PORT`).
///
/// If `cluster` is specified, the instance must manage that cluster. `time_limit` covers the whole request, including
/// retries.
///
/// # Errors
/// Fails if the instance is unreachable, times out, rejects the request, or sends an unexpected response.
pub async fn get_json<T: DeserializeOwned>(
    address: &str,
    path: &str,
    cluster: Option<&str>,
    time_limit: Duration,
) -> Result<T, QueryError> {
    get_json_with_headers(address, path, &HeaderMap::new(), cluster, time_limit).await
}

/// Like [`get_json`], with further request headers.
pub(super) async fn get_json_with_headers<T: DeserializeOwned>(
    address: &str,
    path: &str,
    headers: &HeaderMap,
    cluster: Option<&str>,
    time_limit: Duration,
) -> Result<T, QueryError> {
    let response = timeout(time_limit, get_with_retries(address, path, headers)).await;
    let response = response.map_err(|_| QueryError::TimedOut { address: address.to_owned(), timeout: time_limit })?;
    let unreachable =
        |error: BoxError| QueryError::Unreachable { address: address.to_owned(), reason: error.to_string() };
    let (head, body) = response.map_err(unreachable)?;
    let found = head.headers.get(CLUSTER_HEADER).map(|name| String::from_utf8_lossy(name.as_bytes()).into_owned());
    if let (Some(expected), Some(found)) = (cluster, found.filter(|found| cluster != Some(found))) {
        return Err(QueryError::OtherCluster { address: address.to_owned(), expected: expected.to_owned(), found });
    }
    if head.headers.contains_key(WAITING_HEADER) {
        return Err(QueryError::Waiting { address: address.to_owned() });
    }
    let reason = || excerpt(String::from_utf8_lossy(&body).trim());
    match head.status {
        StatusCode::OK => {}
        StatusCode::SERVICE_UNAVAILABLE => return Err(QueryError::Unavailable(reason())),
        _ => return Err(QueryError::Refused(reason())),
    }
    let invalid = |error: serde_json::Error| QueryError::InvalidResponse {
        address: address.to_owned(),
        reason: error.to_string(),
    };
    serde_json::from_slice(&body).map_err(invalid)
}

type BoxError = Box<dyn std::error::Error + Send + Sync>;

pub(super) async fn get_with_retries(
    address: &str,
    path: &str,
    headers: &HeaderMap,
) -> Result<(Parts, Bytes), BoxError> {
    let mut delays = RETRY_DELAYS.into_iter();
    loop {
        let connecting = timeout(CONNECT_TIMEOUT, TcpStream::connect(address)).await;
        let stream = connecting.map_err(|_| format!("no connection within {} s", CONNECT_TIMEOUT.as_secs()))??;
        match (get(stream, address, path, headers).await, delays.next()) {
            (Err(_), Some(delay)) => sleep(delay).await,
            (response, _) => return response,
        }
    }
}

async fn get(stream: TcpStream, address: &str, path: &str, headers: &HeaderMap) -> Result<(Parts, Bytes), BoxError> {
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
    let mut request = Request::get(path).header(header::HOST, address).body(Empty::<Bytes>::new())?;
    request.headers_mut().extend(headers.clone());
    let exchange = async {
        let (head, body) = sender.send_request(request).await?.into_parts();
        Ok((head, Limited::new(body, MAX_RESPONSE_BYTES).collect().await?.to_bytes()))
    };
    tokio::select! {
        response = exchange => response,
        // The connection finishes first only if it breaks, or if the whole response has been read.
        Err(error) = connection => Err(error.into()),
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use tokio::net::TcpSocket;

    use super::*;

    #[tokio::test]
    async fn connection_to_firewalled_instance_times_out_quickly() {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let listener = socket.listen(1).unwrap();
        let address = listener.local_addr().unwrap().to_string();
        // Once the listen queue is full, the kernel drops further packets, as a firewall does.
        let mut waiting = Vec::new();
        while let Ok(client) = timeout(Duration::from_millis(200), TcpStream::connect(&address)).await {
            waiting.push(client.unwrap());
        }
        let error = get_json::<()>(&address, "/status", None, Duration::from_secs(20)).await.unwrap_err();
        assert_matches!(&error, QueryError::Unreachable { reason, .. } if reason.contains("2 s"), "{error}");
    }
}
