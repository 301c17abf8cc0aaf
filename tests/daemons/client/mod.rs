//! Tests the client against a scripted daemon over loopback.

mod misbehaving_peers;

use std::assert_matches;
use std::net::SocketAddr;
use std::time::Duration;

use maestro::ldmsd::auth::{Auth, AuthMethod};
use maestro::ldmsd::client::ConnectPhase;
use maestro::ldmsd::codec::transport::{Directory, Rail};
use maestro::ldmsd::codec::{EncodeError, FrameBody, LdmsMessage};
use maestro::ldmsd::session::SessionError;
use maestro::ldmsd::{Attribute, Client, ClientError, CloseReason, Command, ConnectOptions, Hazard, Numbering, Verb};
use tokio::io::AsyncReadExt;
use tokio::net::TcpListener;
use tokio::time::{Instant, timeout};

use crate::peer::{Peer, TIMEOUT};

async fn listen() -> (TcpListener, ConnectOptions) {
    let listener = TcpListener::bind(SocketAddr::from(([127, 0, 0, 1], 0))).await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let auth = Auth { domain: "open".into(), method: AuthMethod::None };
    let options = ConnectOptions {
        connect_timeout: TIMEOUT,
        request_timeout: TIMEOUT,
        ..ConnectOptions::new("127.0.0.1", port, auth)
    };
    (listener, options)
}

async fn connected_to(rail: Option<Rail>) -> (Client, Peer) {
    let (listener, options) = listen().await;
    let (client, daemon) = tokio::join!(Client::connect(options), Peer::accept(&listener, "none", rail));
    (client.unwrap(), daemon)
}

async fn connected() -> (Client, Peer) {
    connected_to(Some(Rail::single(77, 1))).await
}

fn greeting(name: impl ToString) -> Command {
    Command::new(Verb::Greeting).with(Attribute::Name, name)
}

/// Answers every greeting with its name.
async fn echo(daemon: &mut Peer, count: usize) {
    for _ in 0..count {
        let request = daemon.request().await;
        let name = request.get(Attribute::Name, Numbering::V45).unwrap().into_owned();
        daemon.respond(&request, &name).await;
    }
}

#[tokio::test]
async fn peer_is_identified_after_connecting() {
    let (client, _daemon) = connected().await;
    assert_eq!((client.numbering(), client.peer_pid()), (Numbering::V45, Some(77)));

    let (client, _daemon) = connected_to(None).await;
    assert_eq!((client.numbering(), client.peer_pid()), (Numbering::V44, None));
}

#[tokio::test]
async fn responses_are_returned_in_command_order() {
    let (mut client, mut daemon) = connected().await;
    let serve = async {
        // Respond to each pair of requests in reverse order.
        for _ in 0..50 {
            let (first, second) = (daemon.request().await, daemon.request().await);
            for request in [second, first] {
                let name = request.get(Attribute::Name, Numbering::V45).unwrap().into_owned();
                daemon.respond(&request, &name).await;
            }
        }
    };
    let commands = (0..100).map(greeting).collect();
    let (responses, ()) = tokio::join!(client.request_all(commands, TIMEOUT), serve);
    let texts: Vec<String> = responses.unwrap().iter().map(|response| response.text().into_owned()).collect();
    assert_eq!(texts, (0..100).map(|number| number.to_string()).collect::<Vec<_>>());
}

#[tokio::test]
async fn requests_in_flight_are_bounded_and_all_are_answered() {
    let (mut client, mut daemon) = connected().await;
    let serve = async {
        // Withhold all responses until the client stops sending.
        let mut waiting = Vec::new();
        while waiting.len() < 100 {
            waiting.push(daemon.request().await);
        }
        while let Ok(request) = timeout(Duration::from_millis(300), daemon.request()).await {
            waiting.push(request);
        }
        let in_flight = waiting.len();
        for request in &waiting {
            daemon.respond(request, "").await;
        }
        echo(&mut daemon, 3000 - in_flight).await;
        in_flight
    };
    let commands = (0..3000).map(greeting).collect();
    let (responses, in_flight) = tokio::join!(client.request_all(commands, TIMEOUT), serve);
    assert_eq!(responses.unwrap().len(), 3000);
    assert!(in_flight < 1000, "{in_flight} requests in flight");
}

/// Like ldmsd, this daemon does not set TCP_NODELAY, so each response waits for the ACK of the previous one. By
/// default, Linux delays that ACK by 40 ms.
#[cfg(target_os = "linux")]
#[tokio::test]
async fn small_responses_are_not_held_up_by_delayed_acks() {
    const ROUNDS: usize = 100;
    let (mut client, mut daemon) = connected().await;
    let send_requests = async {
        let mut durations = Vec::new();
        for _ in 0..ROUNDS {
            let began = Instant::now();
            client.request_all((0..3).map(greeting).collect(), TIMEOUT).await.unwrap();
            durations.push(began.elapsed());
        }
        durations
    };
    let (durations, ()) = tokio::join!(send_requests, echo(&mut daemon, 3 * ROUNDS));
    // Linux acknowledges the first packets at once. A busy machine delays some rounds, but a delayed ACK delays all.
    assert!(durations[ROUNDS / 2..].iter().any(|round| *round < Duration::from_millis(35)), "{durations:?}");
}

#[tokio::test]
async fn abandoned_request_does_not_affect_others() {
    let (mut client, mut daemon) = connected().await;
    let abandoned = timeout(Duration::from_millis(50), client.request(greeting("first"))).await;
    assert!(abandoned.is_err());
    let (response, ()) = tokio::join!(client.request(greeting("second")), echo(&mut daemon, 2));
    assert_eq!(response.unwrap().text(), "second");
}

#[tokio::test]
async fn unresponsive_daemon_times_out_request_and_connection() {
    let (mut client, mut daemon) = connected().await;
    let began = Instant::now();
    let within = Duration::from_millis(200);
    let error = client.request_all(vec![greeting("x")], within).await.unwrap_err();
    assert_matches!(&error, ClientError::Timeout { what, within: limit } if what == "greeting" && *limit == within, "{error}");
    assert!(began.elapsed() >= within);

    let error = client.request(greeting("y")).await.unwrap_err();
    assert_matches!(error, ClientError::Closed(CloseReason::Unanswered(_)), "{error}");
    // The daemon sees the connection closed, and nothing of the second request.
    daemon.request().await;
    assert_eq!(daemon.frame().await, None);
}

#[tokio::test]
async fn disconnect_is_detected_while_idle() {
    let (mut client, daemon) = connected().await;
    let pending = client.next();
    drop(daemon);
    let end = timeout(TIMEOUT, pending).await.expect("noticed without a request");
    assert_matches!(end, Err(ClientError::Closed(CloseReason::Session(SessionError::Closed))));
}

#[tokio::test]
async fn reset_fails_in_flight_requests_before_their_timeout() {
    let (mut client, mut daemon) = connected().await;
    let serve = async move {
        daemon.request().await;
        daemon.stream.set_zero_linger().unwrap();
    };
    let (response, ()) = tokio::join!(client.request(greeting("x")), serve);
    assert_matches!(response, Err(ClientError::Closed(CloseReason::Session(SessionError::Closed))));
}

#[tokio::test]
async fn unanswered_connection_is_closed_without_a_reset() {
    let (listener, options) = listen().await;
    let mut daemon = tokio::select! {
        result = Client::connect(options) => panic!("{result:?}"),
        daemon = async {
            let mut daemon = Peer::over(listener.accept().await.unwrap().0);
            assert_matches!(daemon.frame().await, Some(FrameBody::Connect(_)));
            daemon
        } => daemon,
    };
    let end = daemon.stream.read_to_end(&mut Vec::new()).await;
    assert_eq!(end.map_err(|error| error.kind()), Ok(0));
}

#[tokio::test]
async fn responses_received_before_disconnect_are_delivered() {
    let (mut client, mut daemon) = connected().await;
    let serve = async move { echo(&mut daemon, 1).await };
    let (response, ()) = tokio::join!(client.request(greeting("last words")), serve);
    assert_eq!(response.unwrap().text(), "last words");
}

#[tokio::test]
async fn batch_with_unsupported_command_is_not_sent() {
    let (mut client, mut daemon) = connected_to(None).await;
    let error = client.request_all(vec![greeting("x"), Command::new(Verb::MsgEnable)], TIMEOUT).await.unwrap_err();
    assert_matches!(error, ClientError::Encode(EncodeError::Verb(Verb::MsgEnable)), "{error}");
    drop(client);
    assert_eq!(daemon.frame().await, None);
}

fn command(line: &str) -> Command {
    Command::from_words(line.split(' ')).unwrap()
}

#[tokio::test]
async fn hazardous_commands_are_not_sent() {
    let (mut client, mut daemon) = connected().await;
    let batch = vec![greeting("x"), command("start name=m interval=0"), greeting("y")];
    let (index, error) = client.first_unsendable(&batch).unwrap();
    assert_eq!(index, 1);
    assert_matches!(&error, ClientError::Hazard(Hazard::NoInterval { interval }) if interval == "0", "{error}");
    let error = client.request_all(batch, TIMEOUT).await.unwrap_err();
    assert_matches!(error, ClientError::Hazard(Hazard::NoInterval { .. }), "{error}");
    // The connection is still usable.
    let (response, ()) = tokio::join!(client.request(greeting("z")), echo(&mut daemon, 1));
    assert_eq!(response.unwrap().text(), "z");
}

#[tokio::test]
async fn multi_message_directory_is_one_response() {
    let (mut client, mut daemon) = connected().await;
    let recorded = String::from_utf8(crate::recordings::Recording::named("dir").directory().remove(0)).unwrap();
    let recorded: serde_json::Value = maestro::ldmsd::status::parse(&recorded).unwrap();
    let serve = async {
        let LdmsMessage::Dir { xid, flags: 0 } = daemon.message().await else { panic!("no DIR") };
        let part = |more, json: &str| Directory { xid, code: 0, kind: 0, more, json: json.into() };
        let listing = |name| {
            let mut directory = recorded.clone();
            directory["directory"][0]["name"] = serde_json::Value::from(name);
            directory["directory"].as_array_mut().unwrap().truncate(1);
            directory.to_string()
        };
        let unsolicited = Directory { xid: xid + 1, ..part(false, "nonsense") };
        for message in [
            LdmsMessage::DirReply(part(true, &listing("a"))),
            LdmsMessage::DirReply(unsolicited),
            LdmsMessage::DirUpdate(part(false, "nonsense")),
            LdmsMessage::Other { xid: 0, command: 10, body: vec![0; 8] },
            LdmsMessage::DirReply(part(true, r#"{ "directory" : []}"#)),
            LdmsMessage::DirReply(part(false, &listing("b"))),
        ] {
            daemon.send_message(message).await;
        }
        let LdmsMessage::Dir { xid, .. } = daemon.message().await else { panic!("no DIR") };
        let refusal = Directory { xid, code: 12, kind: 0, more: false, json: Vec::new() };
        daemon.send_message(LdmsMessage::DirReply(refusal)).await;
    };
    let send_requests = async {
        let sets = client.directory(TIMEOUT).await.unwrap();
        let names: Vec<&str> = sets.iter().map(|set| set.name.as_str()).collect();
        assert_eq!(names, ["a", "b"]);
        assert_matches!(client.directory(TIMEOUT).await, Err(ClientError::Directory(12)));
    };
    tokio::join!(send_requests, serve);
}

#[tokio::test]
async fn connect_times_out_if_host_accepts_but_does_not_respond() {
    let (_listener, mut options) = listen().await;
    options.connect_timeout = Duration::from_millis(200);
    let error = timeout(TIMEOUT, Client::connect(options)).await.unwrap().unwrap_err();
    let ClientError::ConnectTimeout { phase, .. } = error else { panic!("{error}") };
    assert_eq!(phase, ConnectPhase::Authenticating);
}

#[tokio::test]
async fn refused_connection_is_reported_with_address() {
    let (listener, options) = listen().await;
    let address = listener.local_addr().unwrap();
    drop(listener);
    let error = Client::connect(options).await.unwrap_err();
    assert_matches!(error, ClientError::Connect { address: tried, .. } if tried == address, "{error}");
    assert!(error.to_string().contains(&address.to_string()), "{error}");
}
