//! Sends control commands to a running simulator and checks their effects through the client.

use std::assert_matches;
use std::time::Duration;

use maestro::ldmsd::auth::{Auth, AuthMethod};
use maestro::ldmsd::client::{Client, ClientError, ConnectOptions};
use maestro::ldmsd::observation::ObservedListener;
use maestro::ldmsd::{Command, Response};
use maestro::simulation::testbed::{FreePort, TIMEOUT, eventually};
use serde_json::Value;

use super::simulation::Simulation;

async fn connect(port: &FreePort) -> Client {
    let auth = Auth { domain: "test".into(), method: AuthMethod::None };
    let options = ConnectOptions {
        request_timeout: Duration::from_secs(2),
        ..ConnectOptions::new("127.0.0.1", port.number(), auth)
    };
    Client::connect(options).await.unwrap()
}

async fn request(client: &mut Client, line: &str) -> Result<Response, ClientError> {
    client.request(Command::from_words(line.split(' ')).unwrap()).await
}

/// Sends commands that must succeed, and returns the last response.
async fn request_ok(client: &mut Client, lines: &[&str]) -> Response {
    let mut last = None;
    for line in lines {
        let response = request(client, line).await.unwrap();
        assert!(response.is_ok(), "{line}: {} {}", response.code, response.text());
        last = Some(response);
    }
    last.unwrap()
}

const START_SAMPLING: [&str; 3] = [
    "load name=meminfo",
    "config name=meminfo producer=s1 instance=s1/meminfo",
    "start name=meminfo interval=200000 offset=0",
];

#[tokio::test]
async fn advertising_sampler_waits_in_standby() {
    let simulation = Simulation::start("main").await;
    let (mut sampler, mut aggregator) = (connect(&simulation.sampler).await, connect(&simulation.aggregator).await);
    let updater = ["updtr_add name=u interval=200000", "updtr_prdcr_add name=u regex=.*", "updtr_start name=u"];
    request_ok(&mut aggregator, &updater).await;
    request_ok(&mut aggregator, &["prdcr_listen_add name=l disable_start=true", "prdcr_listen_start name=l"]).await;
    request_ok(&mut sampler, &START_SAMPLING).await;
    let to = format!("host=127.0.0.1 port={}", simulation.aggregator.number());
    request_ok(&mut sampler, &[&format!("advertiser_start name=adv xprt=sock {to} reconnect=300ms")]).await;

    let name = format!("127.0.0.1:{}", simulation.sampler.number());
    for (verb, wanted) in [("", "STANDBY"), ("prdcr_start", "CONNECTED READY"), ("prdcr_stop", "STANDBY")] {
        if !verb.is_empty() {
            request_ok(&mut aggregator, &[&format!("{verb} name={name}")]).await;
        }
        eventually(&format!("it is {wanted}"), TIMEOUT, async || {
            let status: Value = request(&mut aggregator, "prdcr_status").await.unwrap().json().unwrap();
            let (producer, sets) = (&status[0], status[0]["sets"].as_array().into_iter().flatten());
            let states = [producer].into_iter().chain(sets).filter_map(|each| each["state"].as_str());
            let states = states.collect::<Vec<_>>().join(" ").replace("UPDATING", "READY");
            (producer["name"] == *name && states == wanted).then_some(())
        })
        .await;
    }
}

#[tokio::test]
async fn injected_faults_appear_in_responses() {
    let simulation = Simulation::start("main").await;
    let fault = |words: &str| {
        for fault in ["off", words] {
            let arguments: Vec<&str> = ["sampler"].into_iter().chain(fault.split(' ')).collect();
            let output = simulation.control("fault", &arguments);
            assert!(output.status.success(), "{words}: {output:?}");
        }
    };
    let mut client = connect(&simulation.sampler).await;
    fault("--verb greeting refuse 16");
    assert_eq!(request(&mut client, "greeting name=a").await.unwrap().code, 16);
    request_ok(&mut client, &["daemon_status"]).await;
    fault("--verb greeting bad-request");
    let bad = request(&mut client, "greeting name=a").await.unwrap();
    assert!(bad.code == 0 && !bad.is_ok());
    for harmless in ["records 30", "quota", "request", "set-delete nothing", "--verb greeting swap"] {
        fault(harmless);
        let both = ["greeting name=a", "greeting name=b"].map(|line| Command::from_words(line.split(' ')).unwrap());
        let responses = client.request_all(both.to_vec(), TIMEOUT).await.unwrap();
        assert_eq!(responses.iter().map(Response::text).collect::<Vec<_>>(), ["Hello 'a'", "Hello 'b'"], "{harmless}");
    }

    fault("garble");
    let garbled = request_ok(&mut client, &["prdcr_listen_add name=l regex=x", "prdcr_listen_status"]).await;
    assert!(serde_json::from_str::<Value>(&garbled.text()).is_err());
    assert_eq!(garbled.json::<Vec<ObservedListener>>().unwrap().len(), 1);
    fault("split-directory 1");
    request_ok(&mut client, &START_SAMPLING).await;
    request_ok(&mut client, &["load name=vmstat", "config name=vmstat producer=s1 instance=s1/vmstat"]).await;
    assert_eq!(client.directory(TIMEOUT).await.unwrap().len(), 2);

    fault("--verb greeting cut");
    request(&mut client, "greeting name=a").await.expect_err("the connection is cut");
    let mut client = connect(&simulation.sampler).await;
    fault("--verb greeting silent");
    let unanswered = request(&mut client, "greeting name=a").await.unwrap_err();
    assert_matches!(unanswered, ClientError::Timeout { .. }, "{unanswered}");
}

#[tokio::test]
async fn invalid_control_commands_are_rejected() {
    let simulation = Simulation::start("main").await;
    let refused = |subcommand: &str, arguments: &[&str]| {
        let output = simulation.control(subcommand, arguments);
        assert_eq!(output.status.code(), Some(1), "{subcommand} {arguments:?}");
        String::from_utf8(output.stderr).unwrap()
    };
    assert!(refused("kill", &["nobody"]).contains("nobody"));
    assert!(refused("start", &["sampler"]).contains("sampler"));
    assert!(refused("fault", &["sampler", "--verb", "fly", "silent"]).contains("fly"));
    assert!(refused("gaps", &["--since", "yesterday"]).contains("yesterday"));
    assert!(simulation.control("down", &[]).status.success());
    assert!(std::net::TcpStream::connect(simulation.aggregator.endpoint()).is_err(), "nobody listens any longer");
    assert!(refused("status", &[]).contains(simulation.dir.path().to_str().unwrap()));
}
