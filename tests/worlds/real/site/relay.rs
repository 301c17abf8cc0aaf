//! Passes maestro's connections on to the ldmsd of the same host. The relay records the commands, and injects the faults
//! that an ldmsd cannot be told to have. Samples do not pass through it.

use std::io;
use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use maestro::ldmsd::codec::record::MAX_RECORD_BYTES;
use maestro::ldmsd::codec::{Frame, FrameBody, FrameDecoder, LdmsMessage, RecordAssembler};
use maestro::ldmsd::{Command, Numbering, Request, Verb};
use maestro::simulation::now_us;
use maestro::simulation::testbed::{TIMEOUT, eventually};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use crate::configuration::MANAGEMENT_PORT;

const DAEMON: (Ipv4Addr, u16) = (Ipv4Addr::LOCALHOST, MANAGEMENT_PORT);
const BUFFER_BYTES: usize = 1 << 16;

#[derive(Clone)]
pub(crate) struct Relay {
    pub(super) numbering: Numbering,
    pub(super) reply_delay: Duration,
    pub(crate) state: Arc<Mutex<State>>,
}

#[derive(Default)]
pub(crate) struct State {
    pub(super) refused: Option<Verb>,
    /// The position at which the next batch with a change breaks.
    pub(crate) break_position: Option<u64>,
    /// The relay's observations that the player has not read yet, each with its wall-clock time.
    pub(crate) seen: Vec<(u64, Seen)>,
}

pub(crate) enum Seen {
    Change { command: Command, refused: bool },
    BrokenBatch,
}

impl Relay {
    /// Listens once the daemon does. Aborting the task resets all connections.
    pub(super) async fn serve(self, address: Ipv4Addr) {
        eventually("the ldmsd listens", TIMEOUT, async || TcpStream::connect(DAEMON).await.ok()).await;
        let listener = TcpListener::bind((address, MANAGEMENT_PORT)).await.unwrap();
        let mut connections = JoinSet::new();
        while let Ok((maestro, _)) = listener.accept().await {
            connections.spawn(self.clone().forward(maestro));
        }
    }

    async fn forward(self, mut maestro: TcpStream) -> io::Result<()> {
        let mut daemon = TcpStream::connect(DAEMON).await?;
        for stream in [&maestro, &daemon] {
            stream.set_nodelay(true)?;
            stream.set_zero_linger()?;
        }
        let ((from_maestro, to_maestro), (from_daemon, to_daemon)) = (maestro.split(), daemon.split());
        // As in the worlds, the handshake of a slow daemon is prompt.
        let delay = Mutex::new(Duration::ZERO);
        tokio::select! {
            result = self.pass_requests(from_maestro, to_daemon, &delay) => result,
            result = pass_replies(from_daemon, to_maestro, &delay) => result,
        }
    }

    async fn pass_requests(
        &self,
        mut from: ReadHalf<'_>,
        mut to: WriteHalf<'_>,
        delay: &Mutex<Duration>,
    ) -> io::Result<()> {
        let mut buffer = Vec::with_capacity(BUFFER_BYTES);
        while from.read_buf(&mut buffer).await? > 0 {
            // maestro writes a batch at once.
            let frames = std::iter::from_fn(|| take_frame(&mut buffer));
            let mut batch: Vec<_> = frames.map(|frame| (self.decode(&frame), frame)).collect();
            if batch.iter().any(|(request, _)| request.is_some()) {
                *delay.lock().unwrap() = self.reply_delay;
            }
            let is_changing = batch.iter().flat_map(|(request, _)| request).any(|(_, sent)| !sent.verb.is_query());
            let break_position = self.state.lock().unwrap().break_position.take_if(|_| is_changing);
            if let Some(position) = break_position {
                batch.truncate(position as usize % (batch.len() + 1));
            }
            let frames: Vec<_> =
                batch.into_iter().map(|(request, frame)| self.intercept(request).unwrap_or(frame)).collect();
            to.write_all(&frames.concat()).await?;
            if break_position.is_some() {
                self.state.lock().unwrap().seen.push((now_us(), Seen::BrokenBatch));
                break;
            }
        }
        Ok(())
    }

    /// Records a change. Returns another frame for it if the daemon is to refuse it.
    fn intercept(&self, request: Option<(Request, Command)>) -> Option<Vec<u8>> {
        let (request, command) = request.filter(|(_, command)| !command.verb.is_query())?;
        let mut state = self.state.lock().unwrap();
        let refused = state.refused == Some(command.verb);
        state.seen.push((now_us(), Seen::Change { command, refused }));
        // The daemon itself refuses a command without attributes, so the responses keep their order and their timing.
        refused.then(|| {
            let record = Request { attributes: Vec::new(), ..request }.encode().records(MAX_RECORD_BYTES).remove(0);
            Frame::new(0, FrameBody::SendRecv(LdmsMessage::Send(record).encode())).encode()
        })
    }

    fn decode(&self, frame: &[u8]) -> Option<(Request, Command)> {
        let mut decoder = FrameDecoder::new();
        decoder.push(frame);
        let FrameBody::SendRecv(payload) = decoder.next_frame().ok()??.body else { return None };
        let LdmsMessage::Send(record) = LdmsMessage::decode(&payload).ok()? else { return None };
        let message = RecordAssembler::new(MAX_RECORD_BYTES, MAX_RECORD_BYTES).push(&record).ok()??;
        let request = Request::decode(&message).ok()?;
        request.to_command(self.numbering).map(|command| (request, command))
    }
}

/// Removes the first frame if it is complete. [`FrameDecoder`] would drop the frames of a lookup.
fn take_frame(buffer: &mut Vec<u8>) -> Option<Vec<u8>> {
    let length = u32::from_be_bytes(*buffer.get(4..)?.first_chunk()?) as usize;
    (length <= buffer.len()).then(|| buffer.drain(..length).collect())
}

async fn pass_replies(mut from: ReadHalf<'_>, mut to: WriteHalf<'_>, delay: &Mutex<Duration>) -> io::Result<()> {
    let (sender, mut pieces) = mpsc::unbounded_channel();
    let receive = async {
        let mut buffer = vec![0; BUFFER_BYTES];
        while let size @ 1.. = from.read(&mut buffer).await? {
            sender.send((Instant::now() + *delay.lock().unwrap(), buffer[..size].to_vec())).unwrap();
        }
        Ok(())
    };
    let send = async {
        while let Some((due, piece)) = pieces.recv().await {
            if due > Instant::now() {
                sleep_until(due).await;
            }
            to.write_all(&piece).await?;
        }
        Ok(())
    };
    tokio::select! {
        result = receive => result,
        result = send => result,
    }
}
