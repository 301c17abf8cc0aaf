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

/// The buffer limit of the record assembler in these targets.
const LIMIT_BYTES: usize = 1 << 16;

/// Checks that zap frames decode identically however the stream is chunked, and that they round-trip. The first byte
/// selects the chunk size; the rest is the stream.
pub fn zap(data: &[u8]) {
    let Some((chunk, stream)) = data.split_first() else { return };
    let whole = frames(std::iter::once(stream));
    assert_eq!(frames(stream.chunks(usize::from(*chunk) + 1)), whole);
    for frame in whole.0 {
        assert_eq!(frames(std::iter::once(frame.encode().as_slice())), (vec![frame], None));
    }
}

fn frames<'a>(chunks: impl Iterator<Item = &'a [u8]>) -> (Vec<Frame>, Option<ZapError>) {
    let mut decoder = FrameDecoder::new();
    let mut frames = Vec::new();
    for chunk in chunks {
        decoder.push(chunk);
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

/// Checks that a decoded LDMS transport message or connect message round-trips.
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

/// Assembles records, each with a two-byte length prefix, and checks that the resulting requests and responses
/// round-trip.
pub fn records(data: &[u8]) {
    let mut assembler = RecordAssembler::new(MAX_RECORD_BYTES, LIMIT_BYTES);
    let mut rest = data;
    while let Some((length, tail)) = rest.split_first_chunk() {
        let length = usize::from(u16::from_be_bytes(*length)).min(tail.len());
        let (record, tail) = tail.split_at(length);
        rest = tail;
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
                // If a daemon would respond to this error, the response must round-trip.
                let answer = error.answer().map(|answer| Response::decode(&answer.encode()) == Ok(answer));
                assert_ne!(answer, Some(false));
            }
        }
    }
}

/// Parses the input as each kind of ldmsd status reply. Such replies are not always valid JSON.
pub fn status(data: &[u8]) {
    let text = String::from_utf8_lossy(data);
    if let Ok(value) = parse::<serde_json::Value>(&text) {
        // The serialized value is valid JSON and must round-trip, unless it has a backslash, which the parser may take
        // literally.
        let proper = value.to_string();
        assert!(proper.contains('\\') || parse::<serde_json::Value>(&proper).is_ok_and(|again| again == value));
    } else {
        // The error message quotes only an excerpt of the input.
        let error = parse::<serde_json::Value>(&text).err().map(|error| error.to_string());
        assert!(error.is_some_and(|error| error.chars().count() < 250));
    }
    let _ = (parse::<Vec<ObservedProducer>>(&text), parse::<Vec<CollectedSet>>(&text), parse::<ProducerCounts>(&text));
    let _ = (parse::<Vec<ObservedListener>>(&text), parse::<Vec<ObservedUpdater>>(&text));
    let _ = (parse::<Vec<UpdaterMatches>>(&text), parse::<Vec<ObservedPolicy>>(&text));
    let _ = (parse::<Vec<ObservedPlugin>>(&text), parse::<Vec<PluginSets>>(&text));
    let _ = (parse::<DaemonVersion>(&text), UpdateHint::parse(&text));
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

/// Parses the input as a secret file, then feeds it to the handshake of each authentication plugin in each role. The
/// `ovis` and `munge` handshakes must not complete. The first byte selects where the rest is split into two messages.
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

/// Checks that a client session behaves identically however the daemon's stream is chunked. The first byte selects the
/// authentication plugin, the second selects the chunk size, and the rest is the stream.
pub fn session(data: &[u8]) {
    let [plugin, chunk, stream @ ..] = data else { return };
    let whole = run_session(*plugin, std::iter::once(stream));
    assert_eq!(run_session(*plugin, stream.chunks(usize::from(*chunk) + 1)), whole);
    // The client's output is bounded by the size of its input.
    assert!(whole.1.len() <= 1_000 + 3 * stream.len(), "{} bytes", whole.1.len());
    // The stream does not contain the secret, so `ovis` authentication must not succeed.
    let connected = whole.0.iter().any(|event| matches!(event, Event::Connected(_)));
    assert!(!connected || !matches!(method(*plugin), AuthMethod::Ovis(_)));
}

fn run_session<'a>(plugin: u8, chunks: impl Iterator<Item = &'a [u8]>) -> (Vec<Event>, Vec<u8>, Option<SessionError>) {
    let method = method(plugin);
    let credential = matches!(method, AuthMethod::Munge(_)).then(|| b"MUNGE:ours:\0".to_vec().into());
    let auth = Auth { domain: "d".into(), method };
    let options = SessionOptions { auth, pid: 1, rail_gn: 2, challenge: 3_141_592_653_589_793_238, credential };
    let mut session = ClientSession::new(options);
    session.directory();
    let mut output = session.take_output();
    let (mut events, mut error) = (Vec::new(), None);
    for chunk in chunks {
        let mut outcome = session.receive(chunk, SystemTime::UNIX_EPOCH);
        if session.unchecked_credential().is_some() {
            // The simulated munged accepts every credential.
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
