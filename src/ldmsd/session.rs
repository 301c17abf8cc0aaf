//! The client's side of a connection as a state machine: bytes in, bytes and events out, no socket.
//!
//! The session connects, authenticates, and then sends requests and directory queries, any number of them in flight. Of
//! the other messages of a daemon it answers SET_DELETE and ignores the rest ([`crate::ldmsd::protocol::messages`]).

use std::collections::{BTreeMap, VecDeque};
use std::time::SystemTime;

use super::auth::{Auth, AuthError, Credential, Credentials, Handshake, Role};
use super::codec::record::{MAX_RECORD_BYTES, MessageKind, UNIDENTIFIED};
use super::codec::transport::{Directory, Rail};
use super::codec::{
    ConnectError, ConnectMessage, Frame, FrameBody, FrameDecoder, LdmsMessage, RecordAssembler, RecordError, Request,
    Response, TransportError, ZapError,
};
use super::verb::Numbering;
use crate::notation::excerpt;

/// The most memory that the unfinished answers of a daemon may take: ten times the status of 30 000 producers.
const MAX_UNFINISHED_BYTES: usize = 64 << 20;

/// How many messages a daemon may send until it has authenticated itself. The authentication takes two at most.
const MAX_HANDSHAKE_MESSAGES: usize = 16;

#[derive(Debug)]
pub struct SessionOptions {
    pub auth: Auth,
    /// The id of this process.
    pub pid: u32,
    /// Random: a daemon refuses a connection if another one has the same address, process id and rail number
    /// ([`crate::ldmsd::protocol::connect`]).
    pub rail_gn: u64,
    /// Random and unpredictable: with its answer, the daemon proves that it knows the secret.
    pub challenge: u64,
    /// The credential that [`AuthMethod::credential`](super::auth::AuthMethod::credential) made for this connection.
    pub credential: Option<Credential>,
}

#[derive(Debug, PartialEq, Eq)]
pub enum Event {
    /// The connection is authenticated; requests may be sent.
    Connected(Peer),
    Response(Response),
    /// The answer to a directory query, complete.
    Directory(DirectoryAnswer),
}

/// All that the daemon says of itself when it accepts a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Peer {
    pub numbering: Numbering,
    /// Its process id; a daemon of the 4.4 line does not report it.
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

/// Why a connection has ended. The texts are for the operator.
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
        suspicion(plugin)
    )]
    ClosedDuringAuthentication { domain: String, plugin: &'static str },
    /// The daemon closed the connection.
    #[error("the daemon closed the connection")]
    Closed,
    /// The daemon sent a message that is not allowed at this point.
    #[error("the daemon sent an unexpected message")]
    OutOfTurn,
    /// The daemon sent something else than the zap transport.
    #[error(transparent)]
    Zap(#[from] ZapError),
    /// The daemon sent something else than the LDMS transport.
    #[error(transparent)]
    Transport(#[from] TransportError),
    /// The daemon sent something else than the request protocol.
    #[error(transparent)]
    Record(#[from] RecordError),
    /// The directory of the daemon is larger than anything reasonable.
    #[error("the daemon's list of metric sets is larger than {MAX_UNFINISHED_BYTES} bytes")]
    DirectoryTooLarge,
}

/// The probable reason why a daemon with this plugin has closed the connection. The daemon itself gives none.
fn suspicion(plugin: &str) -> &'static str {
    match plugin {
        "ovis" => ", probably because its secret differs from maestro's",
        "munge" => ", probably because its munge key or its clock differs from maestro's",
        _ => " without giving a reason",
    }
}

/// One connection, seen from the client.
#[derive(Debug)]
pub struct ClientSession {
    state: State,
    options: SessionOptions,
    handshake: Handshake,
    frames: FrameDecoder,
    records: RecordAssembler,
    /// The parts of unfinished directories by xid.
    directories: BTreeMap<u64, Vec<Vec<u8>>>,
    directory_bytes: usize,
    output: Vec<u8>,
    events: VecDeque<Event>,
    /// How many messages have come before the daemon had authenticated itself.
    handshake_messages: usize,
    last_frame_xid: u32,
    last_msg_no: u32,
    last_directory_xid: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    /// CONNECT is on its way.
    Connecting,
    /// The daemon has accepted the connection; this side is not content with the daemon yet.
    Authenticating(Peer),
    Connected,
}

impl ClientSession {
    /// A session whose output begins with CONNECT.
    pub fn new(mut options: SessionOptions) -> ClientSession {
        let credential = options.credential.take();
        let method = &options.auth.method;
        let connect = ConnectMessage {
            auth_plugin: method.plugin().to_owned(),
            rail: Some(Rail::single(options.pid, options.rail_gn)),
        };
        let mut handshake = method.handshake(Role::Client, options.challenge);
        if let Some(credential) = credential {
            handshake.introduce_with(credential);
        }
        let mut session = ClientSession {
            state: State::Connecting,
            options,
            handshake,
            frames: FrameDecoder::from_stranger(),
            records: RecordAssembler::new(MAX_RECORD_BYTES, MAX_UNFINISHED_BYTES),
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

    /// Takes bytes from the daemon. `now` is the time at which they arrived, which the daemon is told when it asks for
    /// consent to delete a set.
    ///
    /// # Errors
    /// The connection has to be closed, and the session cannot be used any more.
    pub fn receive(&mut self, bytes: &[u8], now: SystemTime) -> Result<(), SessionError> {
        self.frames.push(bytes);
        self.proceed(now)
    }

    /// Handles the messages that have arrived. Messages behind an unchecked credential wait until it has been checked.
    fn proceed(&mut self, now: SystemTime) -> Result<(), SessionError> {
        while self.handshake.unchecked_credential().is_none()
            && let Some(frame) = self.frames.next_frame()?
        {
            match frame.body {
                FrameBody::Accepted(data) => self.accepted(&data)?,
                FrameBody::Rejected(data) => return Err(self.rejected(&data)),
                FrameBody::SendRecv(_) if self.state == State::Connecting => return Err(SessionError::OutOfTurn),
                FrameBody::SendRecv(data) => self.message(LdmsMessage::decode(&data)?, now)?,
                FrameBody::Connect(_) | FrameBody::AckAccepted => return Err(SessionError::OutOfTurn),
            }
        }
        Ok(())
    }

    /// The daemon's credential, while it is unchecked. The caller has to check it with the authentication method of the
    /// connection, and to pass the outcome to [`ClientSession::credential_checked`].
    pub fn unchecked_credential(&self) -> Option<&Credential> {
        self.handshake.unchecked_credential()
    }

    /// Takes the outcome of checking the daemon's credential, and then handles the messages that arrived behind it.
    /// `now` is the same as for [`ClientSession::receive`].
    ///
    /// # Errors
    /// The credential is not genuine or could not be checked, or a message behind it is wrong. The connection has to be
    /// closed.
    pub fn credential_checked(
        &mut self,
        outcome: Result<Credentials, AuthError>,
        now: SystemTime,
    ) -> Result<(), SessionError> {
        self.handshake.checked(outcome.map_err(|source| self.auth_failed(source))?);
        self.connected_if_content();
        self.proceed(now)
    }

    /// The meaning of the end of the byte stream at this point.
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

    /// How many bytes it holds of messages and answers that have not arrived whole.
    pub fn held_bytes(&self) -> usize {
        self.frames.held_bytes() + self.records.held_bytes() + self.directory_bytes
    }

    /// The next event, in the order in which things happened.
    pub fn next_event(&mut self) -> Option<Event> {
        let event = self.events.pop_front();
        if event.is_none() {
            // Most sessions are idle.
            self.events.shrink_to_fit();
        }
        event
    }

    /// The bytes to send to the daemon that have come up since the last call.
    pub fn take_output(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.output)
    }

    pub fn output_bytes(&self) -> usize {
        self.output.len()
    }

    /// Sends a request under a message number that the session chooses, and returns the number. Call this only once
    /// connected: a daemon does not answer earlier requests.
    pub fn request(&mut self, mut request: Request) -> u32 {
        self.last_msg_no = match self.last_msg_no.wrapping_add(1) {
            UNIDENTIFIED => 1,
            next => next,
        };
        request.msg_no = self.last_msg_no;
        for record in request.encode().records(MAX_RECORD_BYTES) {
            self.send(&LdmsMessage::Send(record));
        }
        self.last_msg_no
    }

    /// Asks for the directory of metric sets as it is now; returns the xid that the answer will have.
    pub fn directory(&mut self) -> u64 {
        self.last_directory_xid += 1;
        let xid = self.last_directory_xid;
        self.directories.insert(xid, Vec::new());
        self.send(&LdmsMessage::Dir { xid, flags: 0 });
        xid
    }

    fn accepted(&mut self, data: &[u8]) -> Result<(), SessionError> {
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
        self.connected_if_content();
        Ok(())
    }

    fn rejected(&self, data: &[u8]) -> SessionError {
        if self.state != State::Connecting {
            return SessionError::OutOfTurn;
        }
        let reason = excerpt(String::from_utf8_lossy(data).trim_end_matches('\0'));
        let auth = &self.options.auth;
        SessionError::Rejected { reason, domain: auth.domain.clone(), plugin: auth.method.plugin() }
    }

    fn message(&mut self, message: LdmsMessage, now: SystemTime) -> Result<(), SessionError> {
        if self.state != State::Connected {
            self.handshake_messages += 1;
            // Messages that need no answer are ignored, but not without end.
            let belongs = matches!(message, LdmsMessage::Auth(_) | LdmsMessage::Other { .. });
            if !belongs || self.handshake_messages > MAX_HANDSHAKE_MESSAGES {
                return Err(SessionError::OutOfTurn);
            }
        }
        match message {
            LdmsMessage::Auth(message) => self.authenticate(&message),
            LdmsMessage::Send(record) => self.record(&record),
            LdmsMessage::DirReply(directory) => self.directory_part(directory),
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

    fn authenticate(&mut self, message: &[u8]) -> Result<(), SessionError> {
        let reply = self.handshake.receive(message);
        let reply = reply.map_err(|source| self.auth_failed(source))?;
        if let Some(reply) = reply {
            self.send(&LdmsMessage::Auth(reply));
        }
        self.connected_if_content();
        Ok(())
    }

    fn auth_failed(&self, source: AuthError) -> SessionError {
        SessionError::Auth { domain: self.options.auth.domain.clone(), source }
    }

    fn connected_if_content(&mut self) {
        if let State::Authenticating(peer) = self.state
            && self.handshake.is_content()
        {
            self.state = State::Connected;
            self.frames.trust();
            self.events.push_back(Event::Connected(peer));
        }
    }

    fn record(&mut self, record: &[u8]) -> Result<(), SessionError> {
        // Requests of the daemon are meant for other daemons, so they are ignored.
        if let Some(message) = self.records.push(record)?
            && message.kind == MessageKind::Response
        {
            self.events.push_back(Event::Response(Response::decode(&message)?));
        }
        Ok(())
    }

    fn directory_part(&mut self, part: Directory) -> Result<(), SessionError> {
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
            // An empty map keeps room for some entries.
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
