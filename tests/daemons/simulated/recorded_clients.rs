//! Replays recorded clients to the simulated daemon over a socket and compares its responses with the recorded ones.

use maestro::ldmsd::codec::record::MAX_RECORD_BYTES;
use maestro::ldmsd::codec::{FrameBody, LdmsMessage, RecordAssembler, Response};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

use super::site::Simulation;
use crate::peer::Peer;
use crate::recordings::{From, Recording};

/// A deed of a server, without what differs from day to day.
#[derive(Debug, PartialEq)]
enum Deed {
    /// It accepted, with a connect message of so many bytes.
    Accepted(usize),
    Rejected(String),
    /// A part of an answer.
    Record,
    /// An answer: message number, result code, and how long a record may be if one was too long.
    Answer(u32, i32, Option<usize>),
    /// A message of the LDMS transport: its kind.
    Message(std::mem::Discriminant<LdmsMessage>),
    Closed,
}

fn deed(frame: Option<FrameBody>, records: &mut RecordAssembler) -> Deed {
    let Some(body) = frame else { return Deed::Closed };
    match body {
        FrameBody::Accepted(data) => Deed::Accepted(data.len()),
        FrameBody::Rejected(data) => Deed::Rejected(String::from_utf8(data).unwrap()),
        FrameBody::SendRecv(data) => match LdmsMessage::decode(&data).unwrap() {
            LdmsMessage::Send(record) => records.push(&record).unwrap().map_or(Deed::Record, |message| {
                let answer = Response::decode(&message).unwrap();
                Deed::Answer(answer.msg_no, answer.code, answer.max_record_bytes())
            }),
            message => Deed::Message(std::mem::discriminant(&message)),
        },
        other => panic!("a server does not send {other:?}"),
    }
}

/// Plays the client of a recording to a fresh daemon, and compares what the daemon does with what was recorded.
async fn replay(recording: &Recording) {
    let line = match recording.name.get(..4) {
        Some("b44-") => "4.4",
        Some("b45-") => "4.5",
        _ => "main",
    };
    let is_naive = recording.client().is_some_and(|client| client.auth_plugin == "naive");
    let daemon = if is_naive && recording.name != "reject-auth-mismatch" {
        Simulation::authenticating(line, "plugin: naive").await
    } else {
        Simulation::start(line).await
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
        let expected = deed(expected, &mut recorded[number]);
        let done = deed(connection.frame().await, &mut connection.records);
        assert_eq!(done, expected, "{} entry {index}", recording.name);
    }
}

#[tokio::test]
async fn recorded_clients_get_the_recorded_responses() {
    let elsewhere = [
        // Challenges and credentials are new at every connection.
        "ovis",
        "munge",
        // A daemon that was prepared before, or changed by others meanwhile.
        "large-",
        "dir",
        "set-delete",
        "prdcr_listen",
        // Ports and secret files of the recording machine.
        "listen-auth",
        "auth_add-listen",
        "connect-quota-listen",
        // A real daemon answers on the first connection of a rail; the simulated one where it was asked.
        "rail-2-endpoints",
    ];
    let mut replayed = 0;
    for recording in Recording::all() {
        if elsewhere.iter().any(|part| recording.name.contains(part)) {
            continue;
        }
        replay(&recording).await;
        replayed += 1;
    }
    assert!(replayed >= 32, "only {replayed} recordings");
}
