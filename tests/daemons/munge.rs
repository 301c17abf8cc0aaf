//! Tests MUNGE authentication over loopback with a private munged. These tests fail if munge is not installed.

use std::assert_matches;
use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::Duration;

use maestro::ldmsd::auth::{Auth, AuthError, AuthMethod, Credentials, MungeError, Role};
use maestro::ldmsd::codec::LdmsMessage;
use maestro::ldmsd::codec::transport::Rail;
use maestro::ldmsd::session::SessionError;
use maestro::ldmsd::{Client, ClientError, ConnectOptions};
use maestro::simulation::testbed::Munged;
use tokio::io::AsyncReadExt;
use tokio::net::TcpListener;

use crate::peer::Peer;

fn method(socket: &Path) -> AuthMethod {
    let options = BTreeMap::from([("socket".to_owned(), socket.display().to_string())]);
    AuthMethod::from_options("munge", &options).expect("whoever has munged has libmunge")
}

/// A mock daemon that authenticates one client with MUNGE and returns the client's credentials.
async fn serve_one(listener: TcpListener, method: AuthMethod) -> Result<Credentials, AuthError> {
    let mut peer = Peer::accept(&listener, "munge", Some(Rail::single(77, 1))).await;
    let mut handshake = method.handshake(Role::Server, 0);
    handshake.set_credential(method.credential(peer.stream.local_addr().unwrap()).unwrap().unwrap());
    peer.send_message(LdmsMessage::Auth(handshake.start().unwrap())).await;
    let LdmsMessage::Auth(message) = peer.message().await else { panic!("no credential") };
    handshake.receive(&message).unwrap();
    assert!(!handshake.is_complete(), "the handshake completed with an unchecked credential");
    let credentials = method.check(handshake.unchecked_credential().unwrap());
    // Wait for the client to disconnect, so that it sees the authentication result instead of a closed connection.
    let _ = peer.stream.read(&mut [0; 16]).await;
    handshake.checked(credentials?);
    assert!(handshake.is_complete());
    Ok(handshake.peer())
}

async fn listen() -> (TcpListener, u16) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    (listener, port)
}

fn options(port: u16, method: AuthMethod) -> ConnectOptions {
    let auth = Auth { domain: "cluster".into(), method };
    ConnectOptions { connect_timeout: Duration::from_secs(20), ..ConnectOptions::new("127.0.0.1", port, auth) }
}

/// The munge error that ended a handshake in the domain `cluster`.
#[track_caller]
fn munge_error(error: ClientError) -> MungeError {
    match error {
        ClientError::Handshake(SessionError::Auth { domain, source: AuthError::Munge(error) })
            if domain == "cluster" =>
        {
            error
        }
        error => panic!("{error:?}"),
    }
}

#[tokio::test]
async fn munge_authenticates_both_sides() {
    let munged = Munged::start().await;
    let (listener, port) = listen().await;
    let served = tokio::spawn(serve_one(listener, method(&munged.socket())));
    let client = Client::connect(options(port, method(&munged.socket()))).await.unwrap();
    assert_eq!(client.peer_pid(), Some(77));
    drop(client);
    // A process's files belong to its user.
    let own = tempfile::NamedTempFile::new().unwrap().as_file().metadata().unwrap();
    assert_eq!(served.await.unwrap(), Ok(Credentials { uid: own.uid(), gid: own.gid() }));
}

#[tokio::test]
async fn daemon_with_different_key_is_rejected() {
    let ours = Munged::start().await;
    let theirs = Munged::start().await;
    let (listener, port) = listen().await;
    let served = tokio::spawn(serve_one(listener, method(&theirs.socket())));
    let error = Client::connect(options(port, method(&ours.socket()))).await.unwrap_err();
    assert_matches!(munge_error(error), MungeError::Credential(_));
    assert_matches!(served.await.unwrap(), Err(AuthError::Munge(MungeError::Credential(_))));
}

#[tokio::test]
async fn nothing_is_sent_to_daemon_without_munged() {
    let munged = Munged::start().await;
    let nowhere = munged.socket().with_file_name("nobody-listens-here");
    let (listener, port) = listen().await;
    let error = munge_error(Client::connect(options(port, method(&nowhere))).await.unwrap_err());
    assert_matches!(&error, MungeError::Service(text) if text.contains("nobody-listens-here"));
    let (mut stream, _) = listener.accept().await.unwrap();
    let read = stream.read(&mut [0; 16]).await.map_err(|error| error.kind());
    assert_eq!(read, Ok(0), "the client has sent data, or has reset the connection");
}
