//! Replays recorded clients to the simulated daemon over a socket and compares its responses with the recorded ones.

use maestro::ldmsd::codec::record::MAX_RECORD_BYTES;
use maestro::ldmsd::codec::{FrameBody, LdmsMessage, RecordAssembler, Response};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

use super::simulation::Simulation;
use crate::peer::Peer;
use crate::recordings::{From, Recording};

/// A server's action, without the details that vary between runs.
#[derive(Debug, PartialEq)]
enum ServerAction {
    /// The server accepted the connection, with a connect message of this many bytes.
    Accepted(usize),
    Rejected(String),
    /// A record that does not complete a response.
    Record,
    /// A response: message number, result code, and the maximum record size if a record was too long.
    Answer(u32, i32, Option<usize>),
    /// An LDMS transport message of this kind.
    Message(std::mem::Discriminant<LdmsMessage>),
    Closed,
}

fn server_action(frame: Option<FrameBody>, records: &mut RecordAssembler) -> ServerAction {
    let Some(body) = frame else { return ServerAction::Closed };
    match body {
        FrameBody::Accepted(data) => ServerAction::Accepted(data.len()),
        FrameBody::Rejected(data) => ServerAction::Rejected(String::from_utf8(data).unwrap()),
        FrameBody::SendRecv(data) => match LdmsMessage::decode(&data).unwrap() {
            LdmsMessage::Send(record) => records.push(&record).unwrap().map_or(ServerAction::Record, |message| {
                let response = Response::decode(&message).unwrap();
                ServerAction::Answer(response.msg_no, response.code, response.max_record_bytes())
            }),
            message => ServerAction::Message(std::mem::discriminant(&message)),
        },
        other => panic!("a server does not send {other:?}"),
    }
}

/// Plays the client of a recording to a fresh daemon, and compares what the daemon does with what was recorded.
async fn replay(recording: &Recording) {
    let version = match recording.name.get(..4) {
        Some("b44-") => "4.4",
        Some("b45-") => "4.5",
        _ => "main",
    };
    let is_naive = recording.client().is_some_and(|client| client.auth_plugin == "naive");
    let daemon = if is_naive && recording.name != "reject-auth-mismatch" {
        Simulation::authenticating(version, "plugin: naive").await
    } else {
        Simulation::start(version).await
    };
    let (mut connections, mut recorded) = (Vec::new(), Vec::new());
    for (index, entry) in recording.entries.iter().enumerate() {
        let number = usize::try_from(entry.connection).unwrap();
        while connections.len() <= number {
            let stream = TcpStream::connect(("127.0.0.1", daemon.sampler.number())).await.unwrap();
            connections.push(Peer::over(stream));
            recorded.push(RecordAssembler::new(MAX_RECORD_BYTES, 8 << 20));
        }
        let connection = &mut connections[number];
        if entry.from == From::Client {
            // The daemon may have closed the connection by then.
            let _ = connection.stream.write_all(&entry.bytes).await;
            continue;
        }
        let expected = (!entry.bytes.is_empty()).then(|| entry.frame().unwrap().body);
        let expected = server_action(expected, &mut recorded[number]);
        let actual = server_action(connection.frame().await, &mut connection.records);
        assert_eq!(actual, expected, "{} entry {index}", recording.name);
    }
}

#[tokio::test]
async fn recorded_clients_get_the_recorded_responses() {
    let skipped = [
        // Challenges and credentials differ for every connection.
        "ovis",
        "munge",
        // The recorded daemon was configured beforehand, or changed by other clients during the recording.
        "large-",
        "dir",
        "set-delete",
        "prdcr_listen",
        // Ports and secret files of the recording machine.
        "listen-auth",
        "auth_add-listen",
        "connect-quota-listen",
        // A real daemon responds on a rail's first connection. The simulated daemon responds on the requesting one.
        "rail-2-endpoints",
    ];
    let mut replayed = 0;
    for recording in Recording::all() {
        // The development branch has changed its codes for `start` since the recording `plugn`. The transcripts have them.
        if recording.name == "plugn" || skipped.iter().any(|part| recording.name.contains(part)) {
            continue;
        }
        replay(&recording).await;
        replayed += 1;
    }
    assert!(replayed >= 32, "only {replayed} recordings");
}
