//! Moves bytes between the socket and the session, and matches each answer to its query.

use std::collections::VecDeque;
use std::future::{Future, poll_fn};
use std::io::ErrorKind;
use std::mem::MaybeUninit;
use std::net::Shutdown;
use std::pin::{Pin, pin};
use std::task::{Context, Poll, Waker};
use std::time::SystemTime;

use socket2::SockRef;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt, Interest, ReadBuf};
use tokio::net::TcpStream;
use tokio::task::{consume_budget, unconstrained};

use super::CloseReason;
use super::memory::{MEMORY_BUDGET, Reservation, UNMETERED_BYTES};
use super::service::check;
use super::socket::{enable_quickack, reset_on_close};
use crate::ldmsd::auth::AuthMethod;
use crate::ldmsd::codec::Request;
use crate::ldmsd::codec::lookup::{self, Step};
use crate::ldmsd::session::{ClientSession, Event, Peer, SessionError};

#[cfg(test)]
mod tests;

/// The maximum number of requests in flight: enough to keep a daemon busy, but few enough that an urgent request does
/// not wait long behind a burst.
const MAX_IN_FLIGHT: usize = 256;

/// The number of unsent bytes at which further requests are held back and reading stops.
const MAX_UNSENT_BYTES: usize = 1 << 20;

const READ_BYTES: usize = 32 << 10;

/// The number of consecutive socket reads before other tasks may run and answers are delivered.
const MAX_CONSECUTIVE_READS: usize = 16;

#[derive(Debug)]
pub(super) enum Query {
    Request(Request),
    Directory,
}

/// A query that has been sent to the daemon.
#[derive(Debug)]
struct SentQuery {
    id: QueryId,
    /// The daemon's answer, from its arrival until it is delivered.
    answer: Option<Event>,
}

/// The ID that matches an answer to its query: a message number or a directory xid.
#[derive(Debug, PartialEq, Eq)]
enum QueryId {
    Request(u32),
    Directory(u64),
}

#[derive(Debug)]
pub(super) struct Connection {
    stream: TcpStream,
    session: ClientSession,
    unsent: Vec<u8>,
    /// The number of bytes of `unsent` that have been written.
    sent: usize,
    /// A write has failed, so nothing more is written. The next read reports the reason.
    write_failed: bool,
    /// Queries that are held back until earlier ones have been answered.
    queued: VecDeque<Query>,
    in_flight: VecDeque<SentQuery>,
    /// The number of queries at the front of `in_flight` whose answers are to be discarded.
    abandoned: usize,
    /// This connection's share of the memory budget for incomplete answers.
    memory: Reservation,
}

impl Connection {
    pub(super) fn new(stream: TcpStream, session: ClientSession) -> Connection {
        Connection {
            stream,
            session,
            unsent: Vec::new(),
            sent: 0,
            write_failed: false,
            queued: VecDeque::new(),
            in_flight: VecDeque::new(),
            abandoned: 0,
            memory: Reservation::default(),
        }
    }

    /// Returns whether reading is paused because the memory budget is exhausted.
    pub(super) fn is_throttled(&self) -> bool {
        self.memory.is_too_small_for(self.session.held_bytes())
    }

    /// Queues queries for sending. Drops the queries that are still queued, and abandons those in flight.
    pub(super) fn enqueue(&mut self, queries: impl Iterator<Item = Query>) {
        self.abandoned = self.in_flight.len();
        self.queued = queries.collect();
    }

    pub(super) fn has_pending_answers(&self) -> bool {
        self.in_flight.len() > self.abandoned || !self.queued.is_empty()
    }

    /// Returns the answer to the oldest query that was not abandoned, if it has arrived.
    pub(super) fn next_answer(&mut self) -> Option<Event> {
        while let Some(answer) = self.in_flight.front_mut().and_then(|query| query.answer.take()) {
            self.in_flight.pop_front();
            if self.in_flight.is_empty() && self.queued.is_empty() {
                // Frees the capacity, because there may be thousands of idle connections.
                self.in_flight = VecDeque::new();
                self.queued = VecDeque::new();
            }
            if self.abandoned == 0 {
                return Some(answer);
            }
            self.abandoned -= 1;
        }
        None
    }

    /// Reads the memory of a metric set. The connection must be new, because the session is bypassed.
    pub(super) async fn look_up(mut self, set: &str) -> Option<Vec<u8>> {
        let mut step =
            Step::Send([&self.unsent[self.sent..], &self.session.take_output(), &lookup::request(set)].concat());
        loop {
            match step {
                Step::Send(bytes) => self.stream.write_all(&bytes).await.ok()?,
                Step::Wait => {}
                Step::Done(memory) => return Some(memory),
            }
            let mut header = lookup::Header::default();
            self.stream.read_exact(&mut header).await.ok()?;
            let mut body = vec![0; lookup::body_bytes(&header)?];
            self.stream.read_exact(&mut body).await.ok()?;
            step = lookup::next_step(&header, &body)?;
        }
    }

    pub(super) fn close(&self) {
        // An error means that the socket is already closed.
        let _ = SockRef::from(&self.stream).shutdown(Shutdown::Both);
    }

    /// Waits until the daemon has accepted the connection and the authentication is complete.
    pub(super) async fn authenticated(&mut self, method: &AuthMethod, is_urgent: bool) -> Result<Peer, CloseReason> {
        loop {
            self.write();
            if let Some(Event::Connected(peer)) = self.session.next_event() {
                reset_on_close(&self.stream).map_err(|error| CloseReason::Network(error.kind()))?;
                return Ok(peer);
            }
            if let Some(credential) = self.session.unchecked_credential() {
                let outcome = check(method.clone(), is_urgent, credential.clone()).await;
                self.session.credential_checked(outcome, SystemTime::now())?;
                continue;
            }
            self.ready().await;
            // Read only once: the data that follows a credential must wait until the credential has been verified.
            self.read(1)?;
            enable_quickack(&self.stream);
        }
    }

    /// Sends as much as possible, then waits for the socket and reads what has arrived. The method is cancel safe.
    ///
    /// # Errors
    /// Fails if the connection is closed.
    pub(super) async fn drive(&mut self) -> Result<(), CloseReason> {
        // Reading pauses until memory is available, which applies backpressure to the daemon.
        if !self.memory.fits(self.session.held_bytes()) {
            // Boxed to keep this future small, since few connections wait for memory at a time.
            Box::pin(self.memory.resize(&MEMORY_BUDGET, self.session.held_bytes())).await;
        }
        while self.can_send_query()
            && let Some(query) = self.queued.pop_front()
        {
            let id = match query {
                Query::Request(request) => QueryId::Request(self.session.request(request)),
                Query::Directory => QueryId::Directory(self.session.directory()),
            };
            self.in_flight.push_back(SentQuery { id, answer: None });
        }
        self.write();
        // Lets other tasks run while a large answer arrives.
        consume_budget().await;
        self.ready().await;
        let read = self.read(MAX_CONSECUTIVE_READS);
        self.assign_answers();
        if self.in_flight.back().is_some_and(|last| last.answer.is_none()) {
            enable_quickack(&self.stream);
        }
        if read.is_ok() && self.in_flight.is_empty() && self.session.held_bytes() >= UNMETERED_BYTES {
            // The daemon is sending a large message although no query is outstanding.
            return Err(SessionError::OutOfTurn.into());
        }
        read
    }

    fn unsent_bytes(&self) -> usize {
        if self.write_failed { 0 } else { self.unsent.len() - self.sent + self.session.output_bytes() }
    }

    /// Waits until there is something to read, or room to write the unsent bytes.
    async fn ready(&self) {
        let interest = match self.unsent_bytes() {
            0 => Interest::READABLE,
            1..MAX_UNSENT_BYTES => Interest::READABLE | Interest::WRITABLE,
            _ => Interest::WRITABLE,
        };
        // A socket error is reported again by the next read.
        let _ = self.stream.ready(interest).await;
    }

    /// Reads from the socket up to `times` times without blocking, and passes the data to the session.
    fn read(&mut self, times: usize) -> Result<(), CloseReason> {
        // On the stack: a buffer for each of thousands of idle connections would be a waste.
        let mut buffer = [MaybeUninit::uninit(); READ_BYTES];
        // No waker is needed, because `ready` does the waiting.
        let mut context = Context::from_waker(Waker::noop());
        for _ in 0..times {
            // Some messages require a reply. If the daemon does not read the replies, reading stops so that they cannot
            // pile up.
            if self.unsent_bytes() >= MAX_UNSENT_BYTES {
                return Ok(());
            }
            let mut buffer = ReadBuf::uninit(&mut buffer);
            let read = poll_fn(|context| Pin::new(&mut self.stream).poll_read(context, &mut buffer));
            match pin!(unconstrained(read)).poll(&mut context) {
                Poll::Pending => return Ok(()),
                Poll::Ready(Ok(())) if buffer.filled().is_empty() => return Err(self.session.end_of_stream().into()),
                Poll::Ready(Ok(())) => {
                    self.session.receive(buffer.filled(), SystemTime::now())?;
                    if !self.memory.fits(self.session.held_bytes()) {
                        return Ok(());
                    }
                }
                Poll::Ready(Err(error)) => match error.kind() {
                    ErrorKind::Interrupted => {}
                    // A daemon that closes its socket with data still in flight resets the connection.
                    ErrorKind::ConnectionReset | ErrorKind::BrokenPipe => {
                        return Err(self.session.end_of_stream().into());
                    }
                    kind => return Err(CloseReason::Network(kind)),
                },
            }
        }
        Ok(())
    }

    /// Writes as much as the socket accepts without blocking.
    fn write(&mut self) {
        loop {
            if self.sent == self.unsent.len() {
                self.sent = 0;
                self.unsent = self.session.take_output();
            }
            if self.unsent.is_empty() || self.write_failed {
                return;
            }
            match self.stream.try_write(&self.unsent[self.sent..]) {
                Ok(count) => self.sent += count,
                Err(error) if error.kind() == ErrorKind::WouldBlock => return,
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(_) => self.write_failed = true,
            }
        }
    }

    /// Matches the received answers to their queries. Unsolicited answers are dropped.
    fn assign_answers(&mut self) {
        while let Some(event) = self.session.next_event() {
            let id = match &event {
                Event::Response(response) => QueryId::Request(response.msg_no),
                Event::Directory(directory) => QueryId::Directory(directory.xid),
                Event::Connected(_) => continue,
            };
            if let Some(query) = self.in_flight.iter_mut().find(|query| query.id == id) {
                query.answer = Some(event);
            }
        }
    }

    fn can_send_query(&self) -> bool {
        self.in_flight.len() < MAX_IN_FLIGHT && self.unsent_bytes() < MAX_UNSENT_BYTES
    }
}
