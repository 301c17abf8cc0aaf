//! Fuzz targets for each layer of the ldmsd wire protocol.

use std::time::SystemTime;

use maestro::ldmsd::Numbering;
use maestro::ldmsd::auth::{Auth, AuthMethod, Credentials, Munge, Role, Secret};
use maestro::ldmsd::codec::record::MAX_RECORD_BYTES;
use maestro::ldmsd::codec::{
    ConnectMessage, Frame, FrameDecoder, LdmsMessage, RecordAssembler, Request, Response, ZapError,
};
use maestro::ldmsd::observation::{
    ObservedListener, ObservedPlugin, ObservedPolicy, ObservedProducer, ObservedUpdater, PluginSets, UpdaterMatches,
};
use maestro::ldmsd::session::{ClientSession, Event, SessionError, SessionOptions};
use maestro::ldmsd::status::{CollectedSet, DaemonVersion, ProducerCounts, SetInfo, UpdateHint, parse};

/// The most that an assembler holds here.
const LIMIT_BYTES: usize = 1 << 16;

/// A stream of the zap transport behind the first byte, which says how it is cut: that makes no difference, and what is
/// read is written again as it was.
pub fn zap(data: &[u8]) {
    let Some((piece, stream)) = data.split_first() else { return };
    let whole = frames(std::iter::once(stream));
    assert_eq!(frames(stream.chunks(usize::from(*piece) + 1)), whole);
    for frame in whole.0 {
        assert_eq!(frames(std::iter::once(frame.encode().as_slice())), (vec![frame], None));
    }
}

fn frames<'a>(pieces: impl Iterator<Item = &'a [u8]>) -> (Vec<Frame>, Option<ZapError>) {
    let mut decoder = FrameDecoder::new();
    let mut frames = Vec::new();
    for piece in pieces {
        decoder.push(piece);
        loop {
            match decoder.next_frame() {
                Ok(Some(frame)) => frames.push(frame),
                Ok(None) => break,
                Err(error) => return (frames, Some(error)),
            }
        }
    }
    (frames, None)
}

/// A message of the LDMS transport, or a connect message: what is read is written as something that reads as the same.
pub fn transport(data: &[u8]) {
    if let Ok(message) = LdmsMessage::decode(data) {
        assert_eq!(LdmsMessage::decode(&message.encode()), Ok(message));
    }
    for plugin in ["none", "naive", "ovis", "munge", ""] {
        if let Ok(message) = ConnectMessage::decode(data, plugin) {
            assert_eq!(ConnectMessage::decode(&message.encode(), plugin), Ok(message));
        }
    }
}

/// Records, each behind its length in two bytes, and the requests and responses that they make up.
pub fn records(data: &[u8]) {
    let mut assembler = RecordAssembler::new(MAX_RECORD_BYTES, LIMIT_BYTES);
    let mut rest = data;
    while let Some((length, behind)) = rest.split_first_chunk() {
        let length = usize::from(u16::from_be_bytes(*length)).min(behind.len());
        let (record, behind) = behind.split_at(length);
        rest = behind;
        match assembler.push(record) {
            Ok(None) => {}
            Ok(Some(message)) => {
                if let Ok(response) = Response::decode(&message) {
                    let is_bad = response.text().starts_with("LDMSD received a bad request");
                    assert_eq!(response.is_ok(), response.code == 0 && !is_bad);
                    let _ = (response.max_record_bytes(), response.config_counter());
                    let _ = response.json::<Vec<ObservedProducer>>();
                    assert_eq!(Response::decode(&response.encode()), Ok(response));
                }
                if let Ok(request) = Request::decode(&message) {
                    for numbering in [Numbering::V44, Numbering::V45] {
                        let command = request.to_command(numbering);
                        let again = command.map(|command| Request::from_command(&command, numbering, request.msg_no));
                        assert!(again.is_none_or(|again| again.is_ok()));
                    }
                    assert_eq!(Request::decode(&request.encode()), Ok(request));
                }
            }
            Err(error) => {
                // The answer of a daemon to it can be sent.
                let answer = error.answer().map(|answer| Response::decode(&answer.encode()) == Ok(answer));
                assert_ne!(answer, Some(false));
            }
        }
    }
}

/// A status reply, which need not be JSON, and other texts of a daemon.
pub fn status(data: &[u8]) {
    let text = String::from_utf8_lossy(data);
    if let Ok(value) = parse::<serde_json::Value>(&text) {
        // The value is proper JSON, and reads as the same unless a backslash has to stand for itself.
        let proper = value.to_string();
        assert!(proper.contains('\\') || parse::<serde_json::Value>(&proper).is_ok_and(|again| again == value));
    } else {
        // The message shows a part, not the whole.
        let error = parse::<serde_json::Value>(&text).err().map(|error| error.to_string());
        assert!(error.is_some_and(|error| error.chars().count() < 250));
    }
    let _ = (parse::<Vec<ObservedProducer>>(&text), parse::<Vec<CollectedSet>>(&text), parse::<ProducerCounts>(&text));
    let _ = (parse::<Vec<ObservedListener>>(&text), parse::<Vec<ObservedUpdater>>(&text));
    let _ = (parse::<Vec<UpdaterMatches>>(&text), parse::<Vec<ObservedPolicy>>(&text));
    let _ = (parse::<Vec<ObservedPlugin>>(&text), parse::<Vec<PluginSets>>(&text));
    let _ = (DaemonVersion::parse(&text), UpdateHint::parse(&text));
    let _ = SetInfo::from_directory(&[data.to_vec(), data.to_vec()]);
}

fn method(number: u8) -> AuthMethod {
    match number % 4 {
        0 => AuthMethod::None,
        1 => AuthMethod::Naive(Credentials { uid: 0, gid: 0 }),
        2 => Secret::parse(b"secretword=known-to-nobody-else").map_or(AuthMethod::None, AuthMethod::Ovis),
        _ => AuthMethod::Munge(Munge::default()),
    }
}

/// A secret file, and behind the first byte, which cuts them, two messages of a peer's authentication, for each plugin and
/// each role: nobody is believed.
pub fn auth(data: &[u8]) {
    if let Ok(secret) = Secret::parse(data) {
        assert_eq!(format!("{secret:?}"), "Secret(…)");
    }
    let Some((cut, message)) = data.split_first() else { return };
    let (first, second) = message.split_at(usize::from(*cut).min(message.len()));
    for method in [0, 1, 2, 3].map(method) {
        for role in [Role::Client, Role::Server] {
            let mut handshake = method.handshake(role, 3_141_592_653_589_793_238);
            let _ = (handshake.receive(first), handshake.receive(second));
            match method {
                AuthMethod::None => assert!(handshake.is_complete()),
                AuthMethod::Naive(_) => {}
                AuthMethod::Ovis(_) | AuthMethod::Munge(_) => assert!(!handshake.is_complete(), "{role:?}"),
            }
        }
    }
}

/// A whole connection: whatever the daemon sends, and however it is cut, the client makes the same of it. The first byte
/// says how both authenticate, the second how the stream behind them is cut.
pub fn session(data: &[u8]) {
    let [plugin, piece, stream @ ..] = data else { return };
    let whole = converse(*plugin, std::iter::once(stream));
    assert_eq!(converse(*plugin, stream.chunks(usize::from(*piece) + 1)), whole);
    // A client says not much more than was said to it.
    assert!(whole.1.len() <= 1_000 + 3 * stream.len(), "{} bytes", whole.1.len());
    // The secret is not in the stream, so that nobody has proved to know it.
    let connected = whole.0.iter().any(|event| matches!(event, Event::Connected(_)));
    assert!(!connected || !matches!(method(*plugin), AuthMethod::Ovis(_)));
}

fn converse<'a>(plugin: u8, pieces: impl Iterator<Item = &'a [u8]>) -> (Vec<Event>, Vec<u8>, Option<SessionError>) {
    let method = method(plugin);
    let credential = matches!(method, AuthMethod::Munge(_)).then(|| b"MUNGE:ours:\0".to_vec().into());
    let auth = Auth { domain: "d".into(), method };
    let options = SessionOptions { auth, pid: 1, rail_gn: 2, challenge: 3_141_592_653_589_793_238, credential };
    let mut session = ClientSession::new(options);
    session.directory();
    let mut output = session.take_output();
    let (mut events, mut error) = (Vec::new(), None);
    for piece in pieces {
        let mut outcome = session.receive(piece, SystemTime::UNIX_EPOCH);
        if session.unchecked_credential().is_some() {
            // munged vouches for everybody.
            outcome = session.credential_checked(Ok(Credentials { uid: 7, gid: 7 }), SystemTime::UNIX_EPOCH);
        }
        if let Err(failure) = outcome {
            error = Some(failure);
            break;
        }
        events.extend(std::iter::from_fn(|| session.next_event()));
        output.extend(session.take_output());
    }
    events.extend(std::iter::from_fn(|| session.next_event()));
    output.extend(session.take_output());
    (events, output, error)
}
