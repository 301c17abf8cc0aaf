//! Lets other processes control a running simulation over a Unix domain socket. A request and its response are one line
//! of JSON each.

use std::io::{BufRead, BufReader, Write};
use std::os::unix::net::UnixStream as StdUnixStream;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::{Mutex, Notify};

use super::cluster::SimulatedCluster;
use super::net::{Fault, now_us};
use super::report::{gaps_text, running, status, status_text};

/// A request to a running simulation. `names` are hostlists of its daemons.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ControlRequest {
    Kill {
        names: Vec<String>,
    },
    Start {
        names: Vec<String>,
    },
    Restart {
        names: Vec<String>,
    },
    /// Makes daemons hang.
    Pause {
        names: Vec<String>,
    },
    Resume {
        names: Vec<String>,
    },
    Fault {
        names: Vec<String>,
        fault: Fault,
    },
    /// Reports which daemon collects from which producers.
    Status {
        json: bool,
    },
    /// Reports which sets are being sampled.
    Sampling,
    /// Reports which producers are running.
    Running,
    /// Reports missed and duplicated samples.
    Gaps {
        since_us: u64,
        /// Samples more recent than this are not counted.
        margin_us: u64,
        /// Also lists samplers without losses.
        all: bool,
        json: bool,
    },
    /// Stops the simulation.
    Down,
}

#[derive(Debug, Serialize, Deserialize)]
struct ControlResponse {
    error: Option<String>,
    text: String,
}

pub fn socket_path(dir: &Path) -> PathBuf {
    dir.join("control")
}

pub fn send(dir: &Path, request: &ControlRequest) -> anyhow::Result<String> {
    let path = socket_path(dir);
    let mut stream =
        StdUnixStream::connect(&path).with_context(|| format!("no simulation runs in {}", dir.display()))?;
    stream.set_read_timeout(Some(Duration::from_mins(1)))?;
    writeln!(stream, "{}", serde_json::to_string(request)?)?;
    let mut line = String::new();
    BufReader::new(stream).read_line(&mut line).context("the simulation does not answer")?;
    let response: ControlResponse = serde_json::from_str(&line).context("the simulation has ended")?;
    match response.error {
        Some(error) => bail!(error),
        None => Ok(response.text),
    }
}

pub fn wait_for_shutdown(dir: &Path) -> anyhow::Result<()> {
    let deadline = Instant::now() + Duration::from_secs(10);
    while socket_path(dir).exists() {
        ensure!(Instant::now() < deadline, "the simulation does not end");
        std::thread::sleep(Duration::from_millis(10));
    }
    Ok(())
}

/// Serves requests until one of them stops the simulation.
pub async fn serve(listener: UnixListener, cluster: SimulatedCluster) {
    let cluster = Arc::new(Mutex::new(cluster));
    let end = Arc::new(Notify::new());
    loop {
        tokio::select! {
            () = end.notified() => return,
            accepted = listener.accept() => {
                if let Ok((stream, _)) = accepted {
                    tokio::spawn(serve_one(stream, Arc::clone(&cluster), Arc::clone(&end)));
                }
            }
        }
    }
}

async fn serve_one(stream: UnixStream, cluster: Arc<Mutex<SimulatedCluster>>, end: Arc<Notify>) {
    let mut stream = tokio::io::BufReader::new(stream);
    let mut line = String::new();
    if !matches!(stream.read_line(&mut line).await, Ok(length) if length > 0) {
        return;
    }
    let request = serde_json::from_str::<ControlRequest>(&line).context("not an order");
    let ends = matches!(request, Ok(ControlRequest::Down));
    let result = match request {
        Ok(request) => execute(request, &mut *cluster.lock().await).await,
        Err(error) => Err(error),
    };
    let response = match result {
        Ok(text) => ControlResponse { error: None, text },
        Err(error) => ControlResponse { error: Some(format!("{error:#}")), text: String::new() },
    };
    // Serializing two strings cannot fail. If it did, the client would see the end of the stream.
    if let Ok(mut text) = serde_json::to_string(&response) {
        text.push('\n');
        let _client_is_gone = stream.get_mut().write_all(text.as_bytes()).await;
    }
    if ends {
        end.notify_one();
    }
}

async fn execute(request: ControlRequest, cluster: &mut SimulatedCluster) -> anyhow::Result<String> {
    match request {
        ControlRequest::Kill { names } => cluster.kill(&cluster.named(&names)?).await?,
        ControlRequest::Start { names } => cluster.start_again(&cluster.named(&names)?)?,
        ControlRequest::Restart { names } => {
            let names = cluster.named(&names)?;
            cluster.kill(&names).await?;
            cluster.start_again(&names)?;
        }
        ControlRequest::Pause { names } => cluster.pause(&cluster.named(&names)?)?,
        ControlRequest::Resume { names } => cluster.resume(&cluster.named(&names)?)?,
        ControlRequest::Fault { names, fault } => cluster.fault(&cluster.named(&names)?, &fault)?,
        ControlRequest::Status { json } => {
            let reports = status(cluster).await;
            return if json { Ok(serde_json::to_string_pretty(&reports)?) } else { Ok(status_text(&reports)) };
        }
        ControlRequest::Running => return Ok(serde_json::to_string(&running(cluster).await)?),
        ControlRequest::Sampling => return Ok(serde_json::to_string_pretty(&cluster.journal.sampled_sets())?),
        ControlRequest::Gaps { since_us, margin_us, all, json } => {
            let until_us = now_us().saturating_sub(margin_us);
            let nodes = cluster.by_address();
            let node_at = |host: &str, port| nodes.get(&(host, port)).copied().cloned();
            let gaps = cluster.journal.gaps(since_us, until_us, &node_at);
            return if json { Ok(serde_json::to_string_pretty(&gaps)?) } else { Ok(gaps_text(&gaps, all)) };
        }
        ControlRequest::Down => {
            let all: Vec<_> = cluster.slots.keys().cloned().collect();
            cluster.kill(&all).await?;
        }
    }
    Ok(String::new())
}
