//! Asks a maestro over its port.

use std::time::Duration;

use axum::body::Bytes;
use axum::http::response::Parts;
use http_body_util::{BodyExt, Empty, Limited};
use hyper::client::conn::http1;
use hyper::{Request, StatusCode, header};
use hyper_util::rt::TokioIo;
use serde::de::DeserializeOwned;
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

use super::{CLUSTER, WAITING};
use crate::notation::excerpt;

/// The longest answer that is read. That of 30 000 nodes whose names cannot be folded takes some MB.
const ANSWER_SIZE_BYTES: usize = 256 << 20;

/// How long a connection may take. A firewall may drop all packets to an instance, and then others are to be asked.
const CONNECTING: Duration = Duration::from_secs(2);

/// The pauses before a request is repeated after its connection broke. A busy maestro closes the connection of a client
/// that stalls, and on a busy host any client can stall.
const RETRY_PAUSES: [Duration; 3] = [Duration::from_millis(50), Duration::from_millis(200), Duration::from_millis(500)];

/// Why a maestro gave no answer.
#[derive(Debug, thiserror::Error)]
pub enum AskError {
    /// Nothing listens at its address, or the connection broke.
    #[error("no maestro answers at {address}: {reason}")]
    Unreachable { address: String, reason: String },
    /// It accepts the connection, but does not respond in time.
    #[error("no maestro answers at {address}: no answer within {} s", timeout.as_secs())]
    TimedOut { address: String, timeout: Duration },
    /// It responds, but cannot answer now.
    #[error("{0}")]
    Unavailable(String),
    /// It refuses the question.
    #[error("{0}")]
    Refused(String),
    /// It keeps another cluster.
    #[error("the maestro at {address} keeps `{found}`, not `{asked}`")]
    OtherCluster {
        address: String,
        /// The cluster that was asked about.
        asked: String,
        /// Its cluster.
        found: String,
    },
    /// It knows nothing of its cluster, because it waits for the end of another maestro.
    #[error("the maestro at {address} only waits to take over from another one, which is the one to ask")]
    Waiting {
        /// The address.
        address: String,
    },
    /// Something else than a maestro answers, or one of another version.
    #[error("{address} does not answer like this version of maestro: {reason}")]
    Strange {
        address: String,
        /// The difference from the expected answer.
        reason: String,
    },
}

/// Asks the maestro at `address`, `HOST:PORT`, for the JSON at `path`. If a `cluster` is named, only its maestro may
/// answer. The whole answer has to come within `patience`.
///
/// # Errors
/// It cannot be reached, is silent for too long, refuses the question, or answers something else.
pub async fn ask<T: DeserializeOwned>(
    address: &str,
    path: &str,
    cluster: Option<&str>,
    patience: Duration,
) -> Result<T, AskError> {
    let answer = timeout(patience, get_with_retries(address, path)).await;
    let answer = answer.map_err(|_| AskError::TimedOut { address: address.to_owned(), timeout: patience })?;
    let unreachable = |error: Failure| AskError::Unreachable { address: address.to_owned(), reason: error.to_string() };
    let (head, body) = answer.map_err(unreachable)?;
    let found = head.headers.get(CLUSTER).map(|name| String::from_utf8_lossy(name.as_bytes()).into_owned());
    if let (Some(asked), Some(found)) = (cluster, found.filter(|found| cluster != Some(found))) {
        return Err(AskError::OtherCluster { address: address.to_owned(), asked: asked.to_owned(), found });
    }
    if head.headers.contains_key(WAITING) {
        return Err(AskError::Waiting { address: address.to_owned() });
    }
    let reason = || excerpt(String::from_utf8_lossy(&body).trim());
    match head.status {
        StatusCode::OK => {}
        StatusCode::SERVICE_UNAVAILABLE => return Err(AskError::Unavailable(reason())),
        _ => return Err(AskError::Refused(reason())),
    }
    let strange =
        |error: serde_json::Error| AskError::Strange { address: address.to_owned(), reason: error.to_string() };
    serde_json::from_slice(&body).map_err(strange)
}

type Failure = Box<dyn std::error::Error + Send + Sync>;

async fn get_with_retries(address: &str, path: &str) -> Result<(Parts, Bytes), Failure> {
    let mut pauses = RETRY_PAUSES.into_iter();
    loop {
        let connecting = timeout(CONNECTING, TcpStream::connect(address)).await;
        let stream = connecting.map_err(|_| format!("no connection within {} s", CONNECTING.as_secs()))??;
        match (get(stream, address, path).await, pauses.next()) {
            (Err(_), Some(pause)) => sleep(pause).await,
            (answer, _) => return answer,
        }
    }
}

async fn get(stream: TcpStream, address: &str, path: &str) -> Result<(Parts, Bytes), Failure> {
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
    let request = Request::get(path).header(header::HOST, address).body(Empty::<Bytes>::new())?;
    let answering = async {
        let (head, body) = sender.send_request(request).await?.into_parts();
        Ok((head, Limited::new(body, ANSWER_SIZE_BYTES).collect().await?.to_bytes()))
    };
    tokio::select! {
        answer = answering => answer,
        // The connection ends first only if it breaks, or if the whole answer has been read.
        Err(error) = connection => Err(error.into()),
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpSocket;
    use tokio::time::Instant;

    use super::*;

    #[tokio::test]
    async fn an_instance_behind_a_firewall_does_not_keep_the_operator_waiting() {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let listener = socket.listen(1).unwrap();
        let address = listener.local_addr().unwrap().to_string();
        // Once its queue is full, the system drops further packets, as a firewall does.
        let mut waiting = Vec::new();
        while let Ok(client) = timeout(Duration::from_millis(200), TcpStream::connect(&address)).await {
            waiting.push(client.unwrap());
        }
        let asked = Instant::now();
        let error = ask::<()>(&address, "/status", None, Duration::from_secs(20)).await.unwrap_err();
        assert!(asked.elapsed() < Duration::from_secs(5), "{error}");
        assert!(matches!(&error, AskError::Unreachable { reason, .. } if reason.contains("2 s")), "{error}");
    }
}
