//! Records the transcripts of the ldmsd that `MAESTRO_TEST_LDMSD` names, and replaces the fixture of its version.

use std::time::Duration;

use futures_util::{StreamExt, stream};
use maestro::ldmsd::{Client, ClientError, Command, Verb};
use maestro::simulation::testbed::{FreePort, RealDaemon, real_ldmsd};
use serde_json::Value;
use tokio::time::sleep;

use super::facts::{self, STATE_QUERIES};
use super::placeholders::{DECOMPOSITION, Placeholders};
use super::sequences::{self, PEER_SETUP, SETTLING_TIME, Sequence, parse_line};
use super::transcript::{self, Step, Transcript};

/// A daemon that does not respond within this time counts as down.
const TIMEOUT: Duration = Duration::from_secs(10);
/// A state counts once it has lasted this long.
const STEADY: Duration = Duration::from_millis(250);
const CONCURRENT_SEQUENCES: usize = 32;

/// The name of this test does not contain `real`, so that a run of the tests with real daemons changes no fixture.
#[tokio::test]
#[ignore = "replaces a fixture, and needs an ldmsd: set MAESTRO_TEST_LDMSD"]
async fn record_transcripts() {
    let (version, release) = (RealDaemon::version(&real_ldmsd()).await, RealDaemon::release(&real_ldmsd()));
    let sequences = sequences::scripted().into_iter().chain(sequences::random()).enumerate();
    let recordings = stream::iter(sequences).map(|(index, sequence)| async move { (index, record(sequence).await) });
    let mut transcripts: Vec<_> = recordings.buffer_unordered(CONCURRENT_SEQUENCES).collect().await;
    transcripts.sort_by_key(|(index, _)| *index);
    transcript::write(version, release, transcripts.into_iter().map(|(_, transcript)| transcript).collect());
}

async fn start() -> (RealDaemon, Client) {
    let daemon = RealDaemon::start(&real_ldmsd(), &[]);
    let client = daemon.connect().await;
    (daemon, client)
}

async fn record(Sequence { name, lines }: Sequence) -> Transcript {
    let ((daemon, mut client), (peer_daemon, mut peer)) = (start().await, start().await);
    let (unused, spare) = (FreePort::reserve(), FreePort::reserve());
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join(DECOMPOSITION), r#"{ "type": "as_is" }"#).unwrap();
    let ports = [daemon.port(), peer_daemon.port(), unused.number(), spare.number()];
    let placeholders = Placeholders {
        addresses: ports.map(|port| ("127.0.0.1".to_owned(), port)),
        advertised_host: nix::unistd::gethostname().unwrap().into_string().unwrap(),
        directory: directory.path().to_str().unwrap().to_owned(),
    };
    for line in PEER_SETUP {
        assert!(peer.request(placeholders.command(line)).await.unwrap().is_ok(), "{line}");
    }
    let mut steps = Vec::new();
    for line in lines {
        let outcome = async {
            let (is_for_peer, command) = parse_line(&line);
            let reply = send(&placeholders, if is_for_peer { &mut peer } else { &mut client }, command).await?;
            sleep(SETTLING_TIME).await;
            Ok::<_, ClientError>((reply, steady_state(&placeholders, &mut client).await?))
        };
        let Ok((reply, state)) = outcome.await else {
            steps.push(Step { line, reply: Value::Null, state: facts::down() });
            break;
        };
        steps.push(Step { line, reply, state });
    }
    Transcript { sequence: name, steps }
}

async fn send(placeholders: &Placeholders, client: &mut Client, line: &str) -> Result<Value, ClientError> {
    let command = placeholders.command(line);
    let verb = command.verb;
    match client.request_all(vec![Command::new(Verb::CfgCntr), command, Command::new(Verb::CfgCntr)], TIMEOUT).await {
        Err(ClientError::Encode(_)) => Ok(Value::Null),
        responses => responses.map(|all| facts::reply(placeholders, verb, &all[1], [&all[0], &all[2]])),
    }
}

async fn steady_state(placeholders: &Placeholders, client: &mut Client) -> Result<Value, ClientError> {
    let mut previous = Value::Null;
    for _ in 0..40 {
        let responses = client.request_all(STATE_QUERIES.map(Command::new).to_vec(), TIMEOUT).await?;
        let state = facts::state(placeholders, &responses, &client.directory(TIMEOUT).await?);
        if state == previous {
            return Ok(state);
        }
        previous = state;
        sleep(STEADY).await;
    }
    panic!("the state keeps changing: {previous}");
}
