//! Records the transcripts of the ldmsd that `MAESTRO_TEST_LDMSD` names, to replace its fixture or to compare with it.

use std::time::Duration;

use futures_util::{StreamExt, stream};
use maestro::ldmsd::{Client, ClientError, Command, LdmsVersion, Verb};
use maestro::simulation::testbed::{FreePort, RealDaemon, real_ldmsd, recordings};
use serde_json::Value;
use tokio::time::sleep;

use super::comparison::differences;
use super::facts::{self, STATE_QUERIES};
use super::placeholders::{DECOMPOSITION, Placeholders};
use super::sequences::{self, PEER_SETUP, SETTLING_TIME, Sequence, is_withheld, parse_line};
use super::transcript::{self, FOLDER, Step, Transcript};

/// A daemon that does not respond within this time counts as down.
const TIMEOUT: Duration = Duration::from_secs(10);
/// A state counts once it has lasted this long.
const STEADY: Duration = Duration::from_millis(250);
const CONCURRENT_SEQUENCES: usize = 32;
const ATTEMPTS: usize = 2;

/// The name of this test does not contain `real`, so that a run of the tests with real daemons changes no fixture.
#[tokio::test]
#[ignore = "replaces a fixture, and needs an ldmsd: set MAESTRO_TEST_LDMSD"]
async fn record_transcripts() {
    let transcripts = record_all(sequences::scripted().into_iter().chain(sequences::random())).await;
    let path = recordings::of_build(FOLDER, &real_ldmsd()).await;
    transcript::write(&path, RealDaemon::release(&real_ldmsd()), transcripts);
}

#[tokio::test]
#[ignore = "tests/check_ldms.sh runs it"]
async fn installed_ldms_behaves_as_recorded() {
    let path = recordings::of_build(FOLDER, &real_ldmsd()).await;
    let mut differing = transcript::read(&path);
    let mut found = Vec::new();
    // A stall of the host can change a state, so a sequence counts only if it differs each time.
    for _ in 0..ATTEMPTS {
        let sequences = differing.iter().map(|Transcript { sequence, steps }| Sequence {
            name: sequence.clone(),
            lines: steps.iter().map(|step| step.line.clone()).collect(),
        });
        let played = record_all(sequences).await;
        let compared = differing.into_iter().zip(played).map(|(recorded, played)| {
            let found = differences(&recorded, played.steps.into_iter(), "but this build has");
            (recorded, found)
        });
        (differing, found) = compared.filter(|(_, found)| !found.is_empty()).unzip();
    }
    assert!(found.is_empty(), "this build differs from {}:\n{}", path.display(), found.concat().join("\n"));
}

async fn record_all(sequences: impl Iterator<Item = Sequence>) -> Vec<Transcript> {
    let version = RealDaemon::version(&real_ldmsd()).await;
    let plays = stream::iter(sequences.enumerate())
        .map(|(index, sequence)| async move { (index, record(version, sequence).await) });
    let mut transcripts: Vec<_> = plays.buffer_unordered(CONCURRENT_SEQUENCES).collect().await;
    transcripts.sort_by_key(|(index, _)| *index);
    transcripts.into_iter().map(|(_, transcript)| transcript).collect()
}

async fn start() -> (RealDaemon, Client) {
    let daemon = RealDaemon::start(&real_ldmsd(), &[]);
    let client = daemon.connect().await;
    (daemon, client)
}

async fn record(version: LdmsVersion, Sequence { name, lines }: Sequence) -> Transcript {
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
            let reply =
                send(version, &placeholders, if is_for_peer { &mut peer } else { &mut client }, command).await?;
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

async fn send(
    version: LdmsVersion,
    placeholders: &Placeholders,
    client: &mut Client,
    line: &str,
) -> Result<Value, ClientError> {
    let command = placeholders.command(line);
    let verb = command.verb;
    if is_withheld(version, verb) {
        return Ok(Value::Null);
    }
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
