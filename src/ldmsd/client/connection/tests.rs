//! Tests that a connection bounds its buffers if the daemon never reads.

use std::io::Write;
use std::net::TcpListener;

use super::*;
use crate::ldmsd::auth::Auth;
use crate::ldmsd::codec::{ConnectMessage, Frame, FrameBody, LdmsMessage};
use crate::ldmsd::session::SessionOptions;

#[tokio::test]
async fn reading_stops_when_the_daemon_does_not_read_replies() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let stream = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    // The thread exits when the connection is dropped.
    let daemon = std::thread::spawn(move || {
        let (mut daemon, _) = listener.accept().unwrap();
        let connect = ConnectMessage { auth_plugin: "none".into(), rail: None };
        let request = LdmsMessage::SetDelete { xid: 1, instance: "a".into() };
        let mut next = Frame::new(1, FrameBody::Accepted(connect.encode())).encode();
        while daemon.write_all(&next).is_ok() {
            next = Frame::new(1, FrameBody::SendRecv(request.encode())).encode().repeat(1000);
        }
    });
    let auth = Auth { domain: "open".into(), method: AuthMethod::None };
    let options = SessionOptions { auth, pid: 1, rail_gn: 1, challenge: 1, credential: None };
    let mut connection = Connection::new(stream, ClientSession::new(options));
    connection.authenticated(&AuthMethod::None, false).await.unwrap();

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
