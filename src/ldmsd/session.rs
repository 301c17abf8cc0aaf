//! The client side of a connection as a state machine without I/O. It consumes bytes, and produces bytes and events.
//!
//! The session connects, authenticates, and then sends requests and directory queries, any number of which may be in
//! flight. It acknowledges SET_DELETE, and ignores all other unsolicited messages
//! ([`crate::ldmsd::protocol::messages`]).

use std::collections::{BTreeMap, VecDeque};
use std::time::SystemTime;

use super::auth::{Auth, AuthError, Credential, Credentials, Handshake, Role};
use super::codec::record::{MAX_RECORD_BYTES, MessageKind, UNIDENTIFIED};
use super::codec::transport::{Directory, Rail};
use super::codec::{
    ConnectError, ConnectMessage, Frame, FrameBody, FrameDecoder, LdmsMessage, RecordAssembler, RecordError, Request,
    Response, TransportError, ZapError,
};
use super::verb::{Numbering, Verb};
use crate::util::excerpt;

/// The memory limit for the incomplete answers of one daemon: ten times the status of 30,000 producers.
pub(crate) const MAX_RESPONSE_MIB: usize = 64;
const MAX_UNFINISHED_BYTES: usize = MAX_RESPONSE_MIB << 20;

/// The number of messages that a daemon may send before it has authenticated itself. Authentication takes at most two.
const MAX_HANDSHAKE_MESSAGES: usize = 16;

#[derive(Debug)]
pub struct SessionOptions {
    pub auth: Auth,
    /// The id of this process.
    pub pid: u32,
    /// A random rail number. A daemon refuses a connection if another one has the same address, process ID and rail
    /// number ([`crate::ldmsd::protocol::connect`]).
    pub rail_gn: u64,
    /// An unpredictable number. The daemon's reply to it proves that the daemon knows the secret.
    pub challenge: u64,
    /// The credential that [`AuthMethod::credential`](super::auth::AuthMethod::credential) made for this connection.
    pub credential: Option<Credential>,
}

#[derive(Debug, PartialEq, Eq)]
pub enum Event {
    /// The connection is authenticated; requests may be sent.
    Connected(Peer),
    Response(Response),
    /// The complete answer to a directory query.
    Directory(DirectoryAnswer),
}

/// What the daemon reports about itself when it accepts a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Peer {
    pub numbering: Numbering,
    /// The daemon's process ID, which LDMS 4.4 does not report.
    pub pid: Option<u32>,
}

/// The directory of a daemon's metric sets, as JSON texts.
#[derive(Debug, PartialEq, Eq)]
pub struct DirectoryAnswer {
    /// The xid of the query.
    pub xid: u64,
    /// 0 or an errno.
    pub code: i32,
    /// The messages of the answer, each a JSON object ([`crate::ldmsd::protocol::directory`]).
    pub parts: Vec<Vec<u8>>,
}

/// The reason why a session has ended. The messages are intended for the operator.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SessionError {
    /// The daemon refused the connection.
    #[error("the daemon refused the connection: {reason} (authentication domain {domain}, plugin {plugin})")]
    Rejected { reason: String, domain: String, plugin: &'static str },
    /// The daemon's connect message is not acceptable.
    #[error("the daemon sent an invalid handshake: {0}")]
    Connect(#[from] ConnectError),
    /// The authentication failed on this side.
    #[error("authentication domain {domain}: {source}")]
    Auth { domain: String, source: AuthError },
    /// The daemon closed the connection before it accepted it.
    #[error(
        "the daemon closed the connection before completing the handshake. Check that the port belongs to an \
         ldmsd with the `sock` transport"
    )]
    ClosedBeforeAccepted,
    /// The daemon closed the connection during authentication: that is how it refuses a client.
    #[error(
        "the daemon closed the connection during authentication{} (authentication domain {domain}, plugin {plugin})",
        likely_cause(plugin)
    )]
    ClosedDuringAuthentication { domain: String, plugin: &'static str },
    /// The daemon closed the connection.
    #[error("the daemon closed the connection")]
    Closed,
    /// The daemon sent a message that is not allowed at this point.
    #[error("the daemon sent an unexpected message")]
    OutOfTurn,
    /// The daemon violated the zap transport protocol.
    #[error(transparent)]
    Zap(#[from] ZapError),
    /// The daemon violated the LDMS transport protocol.
    #[error(transparent)]
    Transport(#[from] TransportError),
    /// The daemon violated the request protocol.
    #[error(transparent)]
    Record(#[from] RecordError),
    /// The daemon's directory exceeds the memory limit.
    #[error("the daemon's list of metric sets is larger than {MAX_UNFINISHED_BYTES} bytes")]
    DirectoryTooLarge,
}

/// Returns the likely reason why a daemon with this plugin closed the connection. The daemon itself gives none.
fn likely_cause(plugin: &str) -> &'static str {
    match plugin {
        "ovis" => ", probably because its secret differs from maestro's",
        "munge" => ", probably because its munge key or its clock differs from maestro's",
        _ => " without giving a reason",
    }
}

/// The client's protocol state for one connection.
#[derive(Debug)]
pub struct ClientSession {
    state: State,
    options: SessionOptions,
    handshake: Handshake,
    frames: FrameDecoder,
    records: RecordAssembler,
    /// The outstanding requests for all collected sets, each with whether its response has exceeded the limit. The
    /// session discards such a response, and stays connected.
    listings: BTreeMap<u32, bool>,
    /// The parts of unfinished directories by xid.
    directories: BTreeMap<u64, Vec<Vec<u8>>>,
    directory_bytes: usize,
    output: Vec<u8>,
    events: VecDeque<Event>,
    /// The number of messages received before the daemon authenticated itself.
    handshake_messages: usize,
    last_frame_xid: u32,
    last_msg_no: u32,
    last_directory_xid: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    /// Waiting for the daemon's reply to CONNECT.
    Connecting,
    /// The daemon has accepted the connection, but authentication is not complete.
    Authenticating(Peer),
    Connected,
}

impl ClientSession {
    /// Creates a session and queues its CONNECT message.
    pub fn new(mut options: SessionOptions) -> ClientSession {
        let credential = options.credential.take();
        let method = &options.auth.method;
        let connect = ConnectMessage {
            auth_plugin: method.plugin().to_owned(),
            rail: Some(Rail::single(options.pid, options.rail_gn)),
        };
        let mut handshake = method.handshake(Role::Client, options.challenge);
        if let Some(credential) = credential {
            handshake.set_credential(credential);
        }
        let mut session = ClientSession {
            state: State::Connecting,
            options,
            handshake,
            frames: FrameDecoder::unauthenticated(),
            records: RecordAssembler::new(MAX_RECORD_BYTES, MAX_UNFINISHED_BYTES),
            listings: BTreeMap::new(),
            directories: BTreeMap::new(),
            directory_bytes: 0,
            output: Vec::new(),
            events: VecDeque::new(),
            handshake_messages: 0,
            last_frame_xid: 0,
            last_msg_no: 0,
            last_directory_xid: 0,
        };
        session.send_frame(FrameBody::Connect(connect.encode()));
        session
    }

    /// Handles bytes from the daemon. `now` is their arrival time, which is sent back in the acknowledgement of a
    /// SET_DELETE.
    ///
    /// # Errors
    /// After an error, the connection must be closed and the session cannot be used any more.
    pub fn receive(&mut self, bytes: &[u8], now: SystemTime) -> Result<(), SessionError> {
        self.frames.push(bytes);
        self.process_frames(now)
    }

    /// Handles the messages that have arrived. Messages that follow an unverified credential wait until it is verified.
    fn process_frames(&mut self, now: SystemTime) -> Result<(), SessionError> {
        while self.handshake.unchecked_credential().is_none()
            && let Some(frame) = self.frames.next_frame()?
        {
            match frame.body {
                FrameBody::Accepted(data) => self.on_accepted(&data)?,
                FrameBody::Rejected(data) => return Err(self.rejection_error(&data)),
                FrameBody::SendRecv(_) if self.state == State::Connecting => return Err(SessionError::OutOfTurn),
                FrameBody::SendRecv(data) => self.on_message(LdmsMessage::decode(&data)?, now)?,
                FrameBody::Connect(_) | FrameBody::AckAccepted => return Err(SessionError::OutOfTurn),
            }
        }
        Ok(())
    }

    /// Returns the daemon's credential while it is unverified. The caller must verify it with the connection's
    /// authentication method, and pass the outcome to [`ClientSession::credential_checked`].
    pub fn unchecked_credential(&self) -> Option<&Credential> {
        self.handshake.unchecked_credential()
    }

    /// Records the outcome of verifying the daemon's credential, and then handles the messages that arrived after it.
    /// `now` has the same meaning as in [`ClientSession::receive`].
    ///
    /// # Errors
    /// Fails if the credential is invalid or could not be verified, or if a later message is invalid. The connection
    /// must then be closed.
    pub fn credential_checked(
        &mut self,
        outcome: Result<Credentials, AuthError>,
        now: SystemTime,
    ) -> Result<(), SessionError> {
        self.handshake.checked(outcome.map_err(|source| self.auth_failed(source))?);
        self.finish_handshake_if_complete();
        self.process_frames(now)
    }

    /// Returns the error that an end of the byte stream means in the current state.
    pub fn end_of_stream(&self) -> SessionError {
        match self.state {
            State::Connecting => SessionError::ClosedBeforeAccepted,
            State::Authenticating(_) => {
                let auth = &self.options.auth;
                SessionError::ClosedDuringAuthentication { domain: auth.domain.clone(), plugin: auth.method.plugin() }
            }
            State::Connected => SessionError::Closed,
        }
    }

    /// Returns the number of bytes that are buffered for incomplete messages and answers.
    pub(crate) fn held_bytes(&self) -> usize {
        self.frames.held_bytes() + self.records.held_bytes() + self.directory_bytes
    }

    /// Returns the oldest pending event.
    pub fn next_event(&mut self) -> Option<Event> {
        let event = self.events.pop_front();
        if event.is_none() {
            // Frees the capacity, because most sessions are idle.
            self.events.shrink_to_fit();
        }
        event
    }

    /// Takes the bytes that are queued for sending to the daemon.
    pub fn take_output(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.output)
    }

    pub(crate) fn output_bytes(&self) -> usize {
        self.output.len()
    }

    /// Queues a request with a new message number, and returns that number. Call this only after [`Event::Connected`],
    /// because a daemon does not answer earlier requests.
    pub fn request(&mut self, mut request: Request) -> u32 {
        self.last_msg_no = match self.last_msg_no.wrapping_add(1) {
            UNIDENTIFIED => 1,
            next => next,
        };
        request.msg_no = self.last_msg_no;
        // The command has the same number in every version.
        if Some(request.id) == Verb::PrdcrSetStatus.id(Numbering::V44) && request.attributes.is_empty() {
            self.listings.insert(request.msg_no, false);
        }
        for record in request.encode().records(MAX_RECORD_BYTES) {
            self.send(&LdmsMessage::Send(record));
        }
        self.last_msg_no
    }

    /// Queues a query for the current directory of metric sets, and returns the xid that the answer will have.
    pub fn directory(&mut self) -> u64 {
        self.last_directory_xid += 1;
        let xid = self.last_directory_xid;
        self.directories.insert(xid, Vec::new());
        self.send(&LdmsMessage::Dir { xid, flags: 0 });
        xid
    }

    fn on_accepted(&mut self, data: &[u8]) -> Result<(), SessionError> {
        if self.state != State::Connecting {
            return Err(SessionError::OutOfTurn);
        }
        let server = ConnectMessage::decode(data, self.options.auth.method.plugin())?;
        let peer = Peer { numbering: server.numbering(), pid: server.rail.map(|rail| rail.pid) };
        self.state = State::Authenticating(peer);
        self.send_frame(FrameBody::AckAccepted);
        if let Some(message) = self.handshake.start() {
            self.send(&LdmsMessage::Auth(message));
        }
        self.finish_handshake_if_complete();
        Ok(())
    }

    fn rejection_error(&self, data: &[u8]) -> SessionError {
        if self.state != State::Connecting {
            return SessionError::OutOfTurn;
        }
        let reason = excerpt(String::from_utf8_lossy(data).trim_end_matches('\0'));
        let auth = &self.options.auth;
        SessionError::Rejected { reason, domain: auth.domain.clone(), plugin: auth.method.plugin() }
    }

    fn on_message(&mut self, message: LdmsMessage, now: SystemTime) -> Result<(), SessionError> {
        if self.state != State::Connected {
            self.handshake_messages += 1;
            // Unknown messages are tolerated during the handshake, but only up to a limit.
            let is_allowed = matches!(message, LdmsMessage::Auth(_) | LdmsMessage::Other { .. });
            if !is_allowed || self.handshake_messages > MAX_HANDSHAKE_MESSAGES {
                return Err(SessionError::OutOfTurn);
            }
        }
        match message {
            LdmsMessage::Auth(message) => self.on_auth_message(&message),
            LdmsMessage::Send(record) => self.on_record(&record),
            LdmsMessage::DirReply(directory) => self.on_directory_part(directory),
            LdmsMessage::SetDelete { xid, .. } => {
                let since_1970 = now.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
                let received = Some((since_1970.as_secs(), u64::from(since_1970.subsec_nanos())));
                self.send(&LdmsMessage::SetDeleteReply { xid, code: 0, received });
                Ok(())
            }
            LdmsMessage::Dir { .. }
            | LdmsMessage::DirCancel { .. }
            | LdmsMessage::DirCancelReply { .. }
            | LdmsMessage::DirUpdate(_)
            | LdmsMessage::SetDeleteReply { .. }
            | LdmsMessage::Other { .. } => Ok(()),
        }
    }

    fn on_auth_message(&mut self, message: &[u8]) -> Result<(), SessionError> {
        let reply = self.handshake.receive(message);
        let reply = reply.map_err(|source| self.auth_failed(source))?;
        if let Some(reply) = reply {
            self.send(&LdmsMessage::Auth(reply));
        }
        self.finish_handshake_if_complete();
        Ok(())
    }

    fn auth_failed(&self, source: AuthError) -> SessionError {
        SessionError::Auth { domain: self.options.auth.domain.clone(), source }
    }

    fn finish_handshake_if_complete(&mut self) {
        if let State::Authenticating(peer) = self.state
            && self.handshake.is_complete()
        {
            self.state = State::Connected;
            self.frames.trust();
            self.events.push_back(Event::Connected(peer));
        }
    }

    fn on_record(&mut self, record: &[u8]) -> Result<(), SessionError> {
        let message = match self.records.push(record) {
            Err(RecordError::TooMuch { msg_no, .. }) if self.listings.contains_key(&msg_no) => {
                self.listings.insert(msg_no, true);
                self.records.discard_start(msg_no);
                self.records.push(record)?
            }
            result => result?,
        };
        // Requests from the daemon are intended for other daemons, so they are ignored.
        if let Some(message) = message.filter(|message| message.kind == MessageKind::Response) {
            let is_too_large = self.listings.remove(&message.msg_no) == Some(true);
            let response = if is_too_large { Response::too_large(message.msg_no) } else { Response::decode(&message)? };
            self.events.push_back(Event::Response(response));
        }
        Ok(())
    }

    fn on_directory_part(&mut self, part: Directory) -> Result<(), SessionError> {
        let Some(parts) = self.directories.get_mut(&part.xid) else { return Ok(()) };
        self.directory_bytes += part.json.len();
        if self.directory_bytes > MAX_UNFINISHED_BYTES {
            return Err(SessionError::DirectoryTooLarge);
        }
        parts.push(part.json);
        if part.more && part.code == 0 {
            return Ok(());
        }
        let parts = self.directories.remove(&part.xid).unwrap_or_default();
        if self.directories.is_empty() {
            // An emptied map keeps an allocated node.
            self.directories = BTreeMap::new();
        }
        self.directory_bytes -= parts.iter().map(Vec::len).sum::<usize>();
        self.events.push_back(Event::Directory(DirectoryAnswer { xid: part.xid, code: part.code, parts }));
        Ok(())
    }

    fn send(&mut self, message: &LdmsMessage) {
        self.send_frame(FrameBody::SendRecv(message.encode()));
    }

    fn send_frame(&mut self, body: FrameBody) {
        self.last_frame_xid = self.last_frame_xid.wrapping_add(1).max(1);
        Frame::new(self.last_frame_xid, body).encode_into(&mut self.output);
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;
    use crate::ldmsd::auth::AuthMethod;
    use crate::ldmsd::codec::record::Message;

    /// Sends a request, and passes in a response of `bytes` bytes.
    fn exchange(session: &mut ClientSession, verb: Verb, bytes: usize) -> Result<Option<Event>, SessionError> {
        let msg_no =
            session.request(Request { msg_no: 0, id: verb.id(Numbering::V45).unwrap(), attributes: Vec::new() });
        let response = Message { kind: MessageKind::Response, msg_no, code: 0, body: vec![0; bytes] };
        response.records(MAX_RECORD_BYTES).iter().try_for_each(|record| session.on_record(record))?;
        Ok(session.next_event())
    }

    #[test]
    fn only_the_list_of_collected_sets_may_exceed_the_limit() {
        let auth = Auth { domain: "open".into(), method: AuthMethod::None };
        let session =
            &mut ClientSession::new(SessionOptions { auth, pid: 1, rail_gn: 1, challenge: 1, credential: None });
        let too_many = MAX_UNFINISHED_BYTES + 2 * MAX_RECORD_BYTES;
        assert_eq!(
            exchange(session, Verb::PrdcrSetStatus, too_many),
            Ok(Some(Event::Response(Response::too_large(1))))
        );
        assert_eq!(session.held_bytes(), 0);
        let error = exchange(session, Verb::PrdcrStatus, too_many).unwrap_err();
        assert_matches!(error, SessionError::Record(RecordError::TooMuch { msg_no: 2, .. }), "{error}");
    }
}
