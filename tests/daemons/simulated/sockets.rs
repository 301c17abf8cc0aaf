//! Behavior of simulated daemons that depends on their sockets, and that the replay of transcripts therefore misses.

use std::time::Duration;

use maestro::ldmsd::auth::{Auth, AuthMethod};
use maestro::ldmsd::status::ProducerCounts;
use maestro::ldmsd::{Client, Command, ConnectOptions, Verb};
use maestro::simulation::testbed::{FreePort, eventually};

use super::simulation::Simulation;

async fn configured(port: &FreePort, lines: &[&str]) -> Client {
    let auth = Auth { domain: "none".into(), method: AuthMethod::None };
    let mut client = Client::connect(ConnectOptions::new("127.0.0.1", port.number(), auth)).await.unwrap();
    for line in lines {
        let response = client.request(Command::from_words(line.split(' ')).unwrap()).await.unwrap();
        assert!(response.is_ok(), "{line}");
    }
    client
}

#[tokio::test]
async fn advertised_sampler_becomes_a_connected_producer_on_every_version() {
    for version in ["main", "4.5", "4.4"] {
        let simulation = Simulation::start(version).await;
        let listen = ["prdcr_listen_add name=in", "prdcr_listen_start name=in"];
        let mut aggregator = configured(&simulation.aggregator, &listen).await;
        let port = simulation.aggregator.number();
        let add = format!("advertiser_add name=out xprt=sock host=127.0.0.1 port={port} reconnect=100ms");
        configured(&simulation.sampler, &[&add, "advertiser_start name=out"]).await;

        eventually(&format!("the producer connects on {version}"), Duration::from_secs(20), async || {
            let response = aggregator.request(Command::new(Verb::PrdcrStats)).await.unwrap();
            (response.json::<ProducerCounts>().unwrap().connected == 1).then_some(())
        })
        .await;
    }
}

#[tokio::test]
async fn listen_on_the_endpoint_of_the_command_line_finds_that_it_exists() {
    const EEXIST: i32 = 17;
    let simulation = Simulation::start("4.5").await;
    let listen = format!("listen xprt=sock host=127.0.0.1 port={}", simulation.sampler.number());
    let mut client = configured(&simulation.sampler, &[]).await;
    assert_eq!(client.request(Command::from_words(listen.split(' ')).unwrap()).await.unwrap().code, EEXIST);
}
