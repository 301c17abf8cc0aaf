//! Conversations recorded from real daemons, replayed through the codec and the client's session.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use maestro::ldmsd::Numbering;
use maestro::ldmsd::auth::{AuthMethod, Credentials, Role, Secret};
use maestro::ldmsd::codec::record::MAX_RECORD_BYTES;
use maestro::ldmsd::codec::{
    ConnectMessage, FrameBody, FrameDecoder, LdmsMessage, RecordAssembler, Request, Response, ZapError,
};
use maestro::ldmsd::session::{ClientSession, Event, SessionError};
use serde_json::Value;

use crate::recordings::{Entry, From, Recording, with_directory_xid};

/// The frame bodies in a byte stream, without their sequence numbers.
fn bodies(bytes: &[u8]) -> Vec<FrameBody> {
    let mut decoder = FrameDecoder::new();
    decoder.push(bytes);
    std::iter::from_fn(|| decoder.next_frame().unwrap()).map(|frame| frame.body).collect()
}

#[test]
fn recorded_messages_round_trip_exactly() {
    for recording in Recording::all() {
        for (index, entry) in recording.entries.iter().enumerate().filter(|(_, entry)| !entry.bytes.is_empty()) {
            let location = format!("{} entry {index}", recording.name);
            let frame = match entry.frame() {
                Ok(frame) => frame,
                Err(error) => {
                    let expected = match recording.name.as_str() {
                        "close-bad-zap-version" => matches!(error, ZapError::Version(_)),
                        "close-bad-zap-signature" => error == ZapError::Signature,
                        _ => false,
                    };
                    assert!(expected, "{location}: {error}");
                    continue;
                }
            };
            assert!(frame.encode() == entry.bytes, "{location}: frame");
            match &frame.body {
                FrameBody::SendRecv(data) => {
                    assert!(LdmsMessage::decode(data).unwrap().encode() == *data, "{location}: LDMS message");
                }
                FrameBody::Accepted(data) => {
                    let plugin = entry.decoded["auth"].as_str().unwrap();
                    let message = ConnectMessage::decode(data, plugin).unwrap();
                    assert_eq!(message.encode(), *data, "{location}: connect message");
                    let is_old = recording.name.starts_with("b44-") || recording.name.ends_with("legacy20");
                    let expected = if is_old { Numbering::V44 } else { Numbering::V45 };
                    assert_eq!(message.numbering(), expected, "{location}");
                }
                _ => {}
            }
        }
    }
}

#[test]
fn recorded_requests_and_responses_round_trip_exactly() {
    let mut messages = 0;
    for recording in Recording::all().iter().filter(|recording| recording.name != "record-errors") {
        for from in [From::Client, From::Server] {
            let mut assembler = RecordAssembler::new(MAX_RECORD_BYTES, 4 << 20);
            let mut records: Vec<Vec<u8>> = Vec::new();
            for record in recording.of(from).filter_map(Entry::record) {
                let message = assembler.push(&record).unwrap();
                records.push(record);
                let Some(message) = message else { continue };
                let again = match from {
                    From::Client => Request::decode(&message).unwrap().encode(),
                    From::Server => Response::decode(&message).unwrap().encode(),
                };
                assert!(again.records(records[0].len()) == records, "{}: message {}", recording.name, message.msg_no);
                records.clear();
                messages += 1;
            }
            assert!(records.is_empty(), "{}: a message has not ended", recording.name);
        }
    }
    assert!(messages > 600, "only {messages} messages");
}

#[test]
fn commands_encode_as_they_were_recorded() {
    let mut commands = 0;
    for recording in Recording::all().iter().filter(|recording| recording.name != "multi-record-request") {
        let numbering = recording.numbering();
        let mut assembler = RecordAssembler::new(MAX_RECORD_BYTES, 4 << 20);
        for record in recording.of(From::Client).filter_map(Entry::record) {
            let Ok(Some(message)) = assembler.push(&record) else { continue };
            let Ok(request) = Request::decode(&message) else { continue };
            let Some(command) = request.to_command(numbering) else { continue };
            let mut expected = request.clone();
            expected.attributes.retain(|attribute| attribute.value != b"\0");
            assert_eq!(Request::from_command(&command, numbering, request.msg_no), Ok(expected), "{command}");
            commands += 1;
        }
    }
    assert!(commands > 250, "only {commands} commands");
}

/// Stands in for munged: accepts the recorded daemon's credential as root's.
fn accept_credential(session: &mut ClientSession) {
    if session.unchecked_credential().is_some() {
        let _ = session.credential_checked(Ok(Credentials { uid: 0, gid: 0 }), SystemTime::UNIX_EPOCH);
    }
}

/// Feeds a server's bytes to a session. Returns the session's events, its output and the error that ended it, if any.
fn outcome<'a>(
    recording: &Recording,
    pieces: impl Iterator<Item = &'a [u8]>,
) -> (Vec<Event>, Vec<u8>, Option<SessionError>) {
    let mut session = recording.session();
    session.directory();
    let mut events = Vec::new();
    let mut error = None;
    for piece in pieces {
        if let Err(failure) = session.receive(piece, SystemTime::UNIX_EPOCH) {
            error = Some(failure);
            break;
        }
        accept_credential(&mut session);
        events.extend(std::iter::from_fn(|| session.next_event()));
    }
    events.extend(std::iter::from_fn(|| session.next_event()));
    (events, session.take_output(), error)
}

#[test]
fn session_decodes_every_recorded_response() {
    let mut responses = 0;
    for recording in Recording::all() {
        let bytes = recording.server_bytes();
        let (events, _, _) = outcome(&recording, std::iter::once(bytes.as_slice()));
        let received = events.iter().filter_map(|event| match event {
            Event::Response(response) => Some(response),
            _ => None,
        });
        let expected: Vec<&Value> =
            recording.of(From::Server).map(|entry| &entry.decoded).filter(|value| value["rsp_err"].is_u64()).collect();
        let received: Vec<&Response> = received.collect();
        assert_eq!(received.len(), expected.len(), "{}", recording.name);
        for (response, expected) in received.iter().zip(expected) {
            assert_eq!(u64::from(response.code.cast_unsigned()), expected["rsp_err"], "{}", recording.name);
            if let Some(text) = expected["text"].as_str().filter(|_| expected["rec_len_advice_native_endian"].is_null())
            {
                assert_eq!(response.text(), text.trim_end(), "{}", recording.name);
            } else if !expected["json"].is_null() {
                let json: Value = serde_json::from_str(&response.text()).unwrap();
                assert_eq!(json, expected["json"], "{}", recording.name);
            }
            responses += 1;
        }
    }
    assert!(responses > 280, "only {responses} responses");
}

#[test]
fn decoding_is_independent_of_tcp_segmentation() {
    for recording in Recording::all() {
        let bytes = recording.server_bytes();
        let whole = outcome(&recording, std::iter::once(bytes.as_slice()));
        for piece in [1, 2, 7, 25, 99, 1_000, 70_000] {
            assert!(outcome(&recording, bytes.chunks(piece)) == whole, "{} in pieces of {piece} bytes", recording.name);
        }
    }
}

/// Makes the session send the recorded request or directory query. The session sends protocol replies automatically.
fn replay_client_message(session: &mut ClientSession, entry: &Entry) {
    match entry.message() {
        Some(LdmsMessage::Send(record)) => {
            let message = RecordAssembler::new(MAX_RECORD_BYTES, 1).push(&record).unwrap().unwrap();
            session.request(Request::decode(&message).unwrap());
        }
        Some(LdmsMessage::Dir { flags: 0, .. }) => {
            session.directory();
        }
        _ => {}
    }
}

#[test]
fn session_sends_what_the_recording_client_sent() {
    // Skip clients that did what a session never does: violate the protocol on purpose, use a different connect
    // message, split requests into small records, or subscribe to directory changes.
    let skipped = [
        "bad-command",
        "close-bad",
        "dir-notify",
        "legacy20",
        "multi-record-request",
        "rail-",
        "reject-ldms",
        "reject-rail",
        "reject-ovis",
        "record-errors",
        "set-delete",
    ];
    let mut replayed = 0;
    for recording in Recording::all() {
        if skipped.iter().any(|part| recording.name.contains(part)) {
            continue;
        }
        let mut session = recording.session();
        let (mut sent, mut recorded) = (Vec::new(), Vec::new());
        for entry in recording.entries.iter().filter(|entry| !entry.bytes.is_empty()) {
            match entry.from {
                From::Client => {
                    replay_client_message(&mut session, entry);
                    sent.extend(bodies(&session.take_output()));
                    recorded.extend(bodies(&with_directory_xid(&entry.bytes, 1)));
                }
                From::Server => {
                    let _ = session.receive(&with_directory_xid(&entry.bytes, 1), SystemTime::UNIX_EPOCH);
                    accept_credential(&mut session);
                }
            }
        }
        assert!(sent == recorded, "{}", recording.name);
        replayed += 1;
    }
    assert!(replayed >= 40, "only {replayed} recordings");
}

#[test]
fn both_sides_of_a_recorded_authentication_are_reproduced() {
    for name in ["connect-ovis", "b45-connect-ovis", "b44-connect-ovis", "connect-naive"] {
        let recording = Recording::named(name);
        let messages = |from| -> Vec<Vec<u8>> { recording.of(from).filter_map(Entry::auth).collect() };
        for (role, own, peer) in
            [(Role::Client, From::Client, From::Server), (Role::Server, From::Server, From::Client)]
        {
            let (own, peer) = (messages(own), messages(peer));
            let method = if name.ends_with("naive") {
                let id = |range| u32::from_be_bytes(<[u8; 4]>::try_from(&own[0][range]).unwrap());
                AuthMethod::Naive(Credentials { uid: id(0..4), gid: id(4..8) })
            } else {
                AuthMethod::Ovis(Secret::parse(b"secretword=correct-horse-battery").unwrap())
            };
            let challenge = own[0].get(4..12).map_or(0, |bytes| u64::from_be_bytes(bytes.try_into().unwrap()));
            let mut handshake = method.handshake(role, challenge);
            let mut sent: Vec<Vec<u8>> = handshake.start().into_iter().collect();
            for message in &peer {
                sent.extend(handshake.receive(message).unwrap());
            }
            assert_eq!(sent, own, "{name} as {role:?}");
            assert!(handshake.is_complete(), "{name} as {role:?}");
        }
    }
}

#[test]
fn rejections_include_the_daemons_reason() {
    for (name, reason) in [
        ("reject-auth-mismatch", "Auth mismatch"),
        ("reject-ldms-version", "Version mismatch"),
        ("reject-rail-bad-index", "bad ep_idx 1 (should be in 0..0 range)"),
        ("reject-rail-bad-length", "Bad msg"),
    ] {
        let recording = Recording::named(name);
        let bytes = recording.server_bytes();
        let (events, _, error) = outcome(&recording, std::iter::once(bytes.as_slice()));
        assert_eq!(events, []);
        let Some(SessionError::Rejected { reason: actual, domain, .. }) = error else { panic!("{name}: {error:?}") };
        assert_eq!((actual.as_str(), domain.as_str()), (reason, "recorded"));
    }
}

#[test]
fn end_of_stream_error_depends_on_position() {
    let recording = Recording::named("connect-ovis");
    let mut session = recording.session();
    assert_eq!(session.end_of_stream(), SessionError::ClosedBeforeAccepted);
    let mut server = recording.of(From::Server);
    session.receive(&server.next().unwrap().bytes, SystemTime::UNIX_EPOCH).unwrap();
    let during_authentication = SessionError::ClosedDuringAuthentication { domain: "recorded".into(), plugin: "ovis" };
    assert_eq!(session.end_of_stream(), during_authentication);
    for entry in server {
        session.receive(&entry.bytes, SystemTime::UNIX_EPOCH).unwrap();
    }
    assert_eq!(session.end_of_stream(), SessionError::Closed);
}

#[test]
fn set_deletion_is_acknowledged() {
    let recording = Recording::named("b45-set-delete");
    let acknowledgement = recording.of(From::Client).find_map(|entry| match entry.message() {
        Some(LdmsMessage::SetDeleteReply { received: Some((seconds, nanoseconds)), .. }) => {
            Some((entry.frame().unwrap().body, Duration::new(seconds, u32::try_from(nanoseconds).unwrap())))
        }
        _ => None,
    });
    let (recorded, since_1970) = acknowledgement.unwrap();
    let mut session = recording.session();
    session.receive(&recording.server_bytes(), SystemTime::UNIX_EPOCH + since_1970).unwrap();
    assert_eq!(bodies(&session.take_output()).last(), Some(&recorded));
}

#[test]
fn malformed_request_fails_despite_result_code_0() {
    let recording = Recording::named("record-errors");
    let bytes = recording.server_bytes();
    let (events, _, _) = outcome(&recording, std::iter::once(bytes.as_slice()));
    let by_number: BTreeMap<u32, bool> = events
        .iter()
        .filter_map(|event| match event {
            Event::Response(response) if response.code == 0 => Some((response.msg_no, response.is_ok())),
            _ => None,
        })
        .collect();
    assert_eq!(by_number, BTreeMap::from([(61, false), (62, false), (1, true)]));
}
