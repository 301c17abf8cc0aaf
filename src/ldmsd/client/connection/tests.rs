//! Tests a connection to a daemon that does not read.

use std::io::{Read, Write};
use std::net::TcpListener;

use super::*;
use crate::ldmsd::auth::Auth;
use crate::ldmsd::codec::{ConnectMessage, Frame, FrameBody, LdmsMessage};
use crate::ldmsd::session::SessionOptions;

/// Returns both ends of a connection whose handshake is complete.
async fn connected() -> (Connection, std::net::TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let stream = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let (mut daemon, _) = listener.accept().unwrap();
    let connect = ConnectMessage { auth_plugin: "none".into(), rail: None };
    daemon.write_all(&Frame::new(1, FrameBody::Accepted(connect.encode())).encode()).unwrap();
    let auth = Auth { domain: "open".into(), method: AuthMethod::None };
    let options = SessionOptions { auth, pid: 1, rail_gn: 1, challenge: 1, credential: None };
    let mut connection = Connection::new(stream, ClientSession::new(options));
    connection.authenticated(&AuthMethod::None, false).await.unwrap();
    (connection, daemon)
}

#[tokio::test]
async fn closed_connection_delivers_nothing_later() {
    let (connection, mut daemon) = connected().await;
    // The daemon does not read, so the last bytes stay with the sender's kernel.
    connection.stream.writable().await.unwrap();
    let mut written = 0;
    while let Ok(count) = connection.stream.try_write(&[0; 4_096]) {
        written += count;
    }
    drop(connection);
    let mut received = Vec::new();
    let result = daemon.read_to_end(&mut received);
    assert_eq!(result.map_err(|error| error.kind()), Err(ErrorKind::ConnectionReset));
    assert!(received.len() < written);
}

#[tokio::test]
async fn reading_stops_when_the_daemon_does_not_read_replies() {
    let (mut connection, mut daemon) = connected().await;
    // The thread exits when the connection is dropped.
    let daemon = std::thread::spawn(move || {
        let request = LdmsMessage::SetDelete { xid: 1, instance: "a".into() };
        let requests = Frame::new(1, FrameBody::SendRecv(request.encode())).encode().repeat(1000);
        while daemon.write_all(&requests).is_ok() {}
    });

    while connection.unsent_bytes() < MAX_UNSENT_BYTES {
        connection.stream.readable().await.unwrap();
        connection.read(1).unwrap();
    }
    let unsent_bytes = connection.unsent_bytes();
    connection.stream.readable().await.unwrap();
    connection.read(MAX_CONSECUTIVE_READS).unwrap();
    assert_eq!(connection.unsent_bytes(), unsent_bytes, "nothing more is read");
    drop(connection);
    daemon.join().unwrap();
}
