//! The client against a real ldmsd, of any supported version. These tests are ignored by default. To run them:
//!
//! ```text
//! MAESTRO_TEST_LDMSD=/opt/ovis/sbin/ldmsd cargo test --test daemons real:: -- --ignored --nocapture
//! ```

use std::assert_matches;
use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use maestro::ldmsd::auth::{Auth, AuthError, AuthMethod, MungeError};
use maestro::ldmsd::observation::{
    ObservedListener, ObservedPlugin, ObservedPolicy, ObservedProducer, ObservedUpdater, PluginSets, ProducerState,
    UpdaterMatches,
};
use maestro::ldmsd::session::SessionError;
use maestro::ldmsd::status::{CollectedSet, ProducerCounts, SetState};
use maestro::ldmsd::{Attribute, Client, ClientError, Command, ConnectOptions, Numbering, Response, Verb};
use maestro::simulation::testbed::{FreePort, Munged, RealDaemon, TIMEOUT, eventually, real_ldmsd};
use serde::de::DeserializeOwned;

fn command(line: &str) -> Command {
    Command::from_words(line.split(' ')).unwrap()
}

fn method(plugin: &str, options: &[(&str, &str)]) -> AuthMethod {
    let options: BTreeMap<String, String> =
        options.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
    AuthMethod::from_options(plugin, &options).unwrap()
}

async fn connect(daemon: &RealDaemon, method: AuthMethod) -> Result<Client, ClientError> {
    let auth = Auth { domain: "test".into(), method };
    let mut options = ConnectOptions::new("127.0.0.1", daemon.port(), auth);
    options.connect_timeout = TIMEOUT;
    options.request_timeout = TIMEOUT;
    Client::connect(options).await
}

/// The error that ends the handshake of a client with the wrong credentials.
async fn handshake_error(daemon: &RealDaemon, method: AuthMethod) -> SessionError {
    match connect(daemon, method).await.unwrap_err() {
        ClientError::Handshake(error) => error,
        error => panic!("{error:?}"),
    }
}

/// Connects as soon as the daemon listens and `daemon_status` succeeds.
async fn connected(daemon: &RealDaemon, method: AuthMethod) -> Client {
    eventually("the daemon is ready", TIMEOUT, async || {
        let mut client = connect(daemon, method.clone()).await.ok()?;
        client.request(command("daemon_status")).await.ok()?.is_ok().then_some(client)
    })
    .await
}

/// Starts a daemon without authentication, and connects a client to it.
async fn open_daemon() -> (RealDaemon, Client) {
    let daemon = RealDaemon::start(&real_ldmsd(), &["-a", "none"]);
    let client = connected(&daemon, AuthMethod::None).await;
    (daemon, client)
}

async fn answer(client: &mut Client, line: &str) -> Response {
    client.request(command(line)).await.unwrap_or_else(|error| panic!("{line}: {error}"))
}

/// Sends a command and asserts its result code.
async fn expect(client: &mut Client, code: i32, line: &str) {
    let answer = answer(client, line).await;
    assert_eq!(answer.code, code, "{line}: {}", answer.text());
}

async fn read<T: DeserializeOwned>(client: &mut Client, line: &str) -> T {
    let answer = answer(client, line).await;
    assert!(answer.is_ok(), "{line}: {} {}", answer.code, answer.text());
    answer.json().unwrap_or_else(|error| panic!("{line}: {error}"))
}

fn secret(dir: &Path, name: &str, word: &str) -> PathBuf {
    let path = dir.join(name);
    std::fs::write(&path, format!("# of the test\nsecretword={word}\n")).unwrap();
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600)).unwrap();
    path
}

#[tokio::test]
#[ignore = "needs an ldmsd: set MAESTRO_TEST_LDMSD"]
async fn release_line_is_detected_on_connect() {
    let (mut daemon, mut client) = open_daemon().await;
    let version = answer(&mut client, "version").await;
    eprintln!(
        "tested against ldmsd {}, numbering {:?}, process {:?}",
        version.text(),
        client.numbering(),
        client.peer_pid()
    );
    // LDMS 4.4 reports its version as plain text, and no PID.
    let is_old = version.json::<serde_json::Value>().is_err();
    assert_eq!(client.numbering() == Numbering::V44, is_old);
    assert_eq!(client.peer_pid().is_none(), is_old);
    assert!(daemon.is_running());
}

#[tokio::test]
#[ignore = "needs an ldmsd: set MAESTRO_TEST_LDMSD"]
async fn naive_authentication_succeeds() {
    let program = real_ldmsd();
    let daemon = RealDaemon::start(&program, &["-a", "naive", "-A", "uid=0", "-A", "gid=0"]);
    let mut root = connected(&daemon, method("naive", &[("uid", "0"), ("gid", "0")])).await;
    expect(&mut root, 0, "load name=meminfo").await;
    // The default UID and GID are 65534. The daemon also has these IDs regardless of its options, and its own user is
    // privileged.
    expect(&mut connected(&daemon, method("naive", &[])).await, 0, "load name=vmstat").await;
    let mut other_user = connected(&daemon, method("naive", &[("uid", "65533"), ("gid", "65533")])).await;
    expect(&mut other_user, 0, "plugn_status").await;
    expect(&mut other_user, 1, "term name=vmstat").await;
    let error = handshake_error(&daemon, AuthMethod::None).await;
    assert_matches!(&error, SessionError::Rejected { reason, .. } if reason.contains("Auth mismatch"), "{error}");
}

#[tokio::test]
#[ignore = "needs an ldmsd: set MAESTRO_TEST_LDMSD"]
async fn ovis_authentication_accepts_correct_secret() {
    let program = real_ldmsd();
    let dir = tempfile::tempdir().unwrap();
    let right = secret(dir.path(), "right", "correct-horse-battery");
    let wrong = secret(dir.path(), "wrong", "battery-staple-correct");
    let daemon = RealDaemon::start(&program, &["-a", "ovis", "-A", &format!("conf={}", right.display())]);
    let with = |path: &Path| method("ovis", &[("conf", path.to_str().unwrap())]);
    let mut client = connected(&daemon, with(&right)).await;
    expect(&mut client, 0, "load name=meminfo").await;
    let error = handshake_error(&daemon, with(&wrong)).await;
    // Either side may notice first.
    assert_matches!(
        error,
        SessionError::Auth { source: AuthError::WrongSecret, .. }
            | SessionError::ClosedDuringAuthentication { plugin: "ovis", .. },
        "{error}"
    );
    assert!(!error.to_string().contains("battery"), "{error}");
    expect(&mut client, 0, "daemon_status").await;
}

#[tokio::test]
#[ignore = "needs an ldmsd: set MAESTRO_TEST_LDMSD"]
async fn munge_authenticates_both_sides() {
    let program = real_ldmsd();
    let munged = Munged::start().await;
    let other_munged = Munged::start().await;
    let socket = munged.socket().display().to_string();
    let other_socket = other_munged.socket().display().to_string();
    let mut daemon = RealDaemon::start(&program, &["-a", "munge", "-A", &format!("socket={socket}")]);
    let mut client = connected(&daemon, method("munge", &[("socket", &socket)])).await;
    // The daemon's own user is privileged.
    expect(&mut client, 0, "load name=meminfo").await;
    let error = handshake_error(&daemon, method("munge", &[("socket", &other_socket)])).await;
    // Either side may notice first.
    assert_matches!(
        error,
        SessionError::Auth { source: AuthError::Munge(MungeError::Credential(_)), .. }
            | SessionError::ClosedDuringAuthentication { plugin: "munge", .. },
        "{error}"
    );
    expect(&mut client, 0, "daemon_status").await;
    assert!(daemon.is_running());
}

/// Sends every command that maestro uses, in a realistic order, and parses the responses.
#[tokio::test]
#[ignore = "needs an ldmsd: set MAESTRO_TEST_LDMSD"]
async fn every_maestro_command_has_its_intended_effect() {
    let (mut sampler, mut to_sampler) = open_daemon().await;
    let (mut aggregator, mut to_aggregator) = open_daemon().await;
    let is_old = to_sampler.numbering() == Numbering::V44;

    for client in [&mut to_sampler, &mut to_aggregator] {
        if !is_old {
            expect(client, 0, "stream_enable").await;
            expect(client, 0, "msg_enable").await;
        }
        expect(client, 0, "env SITE=here RACK=r1").await;
    }
    start_sampling(&mut to_sampler).await;
    start_collecting(&mut to_aggregator, sampler.port()).await;
    check_listeners(&sampler, &mut to_sampler, &aggregator, &mut to_aggregator).await;
    check_storage(&aggregator, &mut to_aggregator, is_old).await;
    remove_updater_and_producer(&mut to_aggregator).await;
    stop_sampling(&mut to_sampler).await;

    for (daemon, mut client) in [(&mut sampler, to_sampler), (&mut aggregator, to_aggregator)] {
        let counter = answer(&mut client, "cfg_cntr").await.config_counter();
        assert!(counter.is_some_and(|count| count > 5), "{counter:?}");
        assert!(daemon.is_running(), "{}", daemon.log());
    }
}

async fn start_sampling(client: &mut Client) {
    expect(client, 0, "load name=meminfo plugin=meminfo").await;
    expect(client, 17, "load name=meminfo plugin=meminfo").await;
    expect(client, 0, "config name=meminfo producer=n1 instance=n1/meminfo schema=meminfo perm=0600").await;
    expect(client, 0, "start name=meminfo interval=200000 offset=0").await;
    expect(client, 16, "start name=meminfo interval=200000 offset=0").await;
    let plugins: Vec<ObservedPlugin> = read(client, "plugn_status").await;
    assert_eq!(plugins.iter().map(|plugin| plugin.name.as_str()).collect::<Vec<_>>(), ["meminfo"]);
    let sets: Vec<PluginSets> = read(client, "plugn_sets").await;
    assert_eq!(sets[0].sets, ["n1/meminfo"]);
    let directory = client.directory(TIMEOUT).await.unwrap();
    assert_eq!(directory.len(), 1);
    let hint = directory[0].update_hint.expect("starting writes the hint");
    assert_eq!((hint.interval_us, hint.offset_us), (200_000, Some(0)));
}

async fn start_collecting(client: &mut Client, port: u16) {
    let add = format!("prdcr_add name=n1 type=active xprt=sock host=127.0.0.1 port={port} reconnect=500000");
    expect(client, 0, &add).await;
    expect(client, 17, &add).await;
    expect(client, 0, "prdcr_subscribe regex=^n1$ stream=slurm").await;
    expect(client, 0, "prdcr_start_regex regex=^n1$").await;
    for line in [
        "updtr_add name=updtr_0 interval=200000 offset=50000",
        "updtr_prdcr_add name=updtr_0 regex=.*",
        "updtr_match_add name=updtr_0 regex=^n\\d?1/mem match=inst",
        "updtr_prdcr_del name=updtr_0 regex=^nobody$",
        "updtr_match_del name=updtr_0 regex=^n\\d?1/mem match=inst",
        "updtr_match_add name=updtr_0 regex=^n1/ match=inst",
        "updtr_start name=updtr_0",
    ] {
        expect(client, 0, line).await;
    }
    expect(client, 16, "updtr_start name=updtr_0").await;
    eventually("the set is collected", TIMEOUT, async || {
        let producers: Vec<ObservedProducer> = read(client, "prdcr_status name=n1").await;
        let ready = producers[0].sets.iter().any(|set| set.state == SetState::Ready);
        (producers[0].state == ProducerState::Connected && ready).then_some(())
    })
    .await;
    let counts: ProducerCounts = read(client, "prdcr_stats").await;
    assert_eq!((counts.producers, counts.connected), (1, 1), "{counts:?}");
    eventually("a sample arrives", TIMEOUT, async || {
        let sets: Vec<CollectedSet> = read(client, "prdcr_set_status").await;
        sets.iter().any(|set| set.instance == "n1/meminfo" && set.timestamp_us.is_some_and(|us| us > 0)).then_some(())
    })
    .await;
    let updaters: Vec<ObservedUpdater> = read(client, "updtr_status").await;
    assert_eq!((updaters.len(), updaters[0].running), (1, true));
    let matches: Vec<UpdaterMatches> = read(client, "updtr_match_list").await;
    assert_eq!(matches[0].matches.iter().map(|entry| entry.regex.as_str()).collect::<Vec<_>>(), ["^n1/"]);
}

async fn check_listeners(
    sampler: &RealDaemon,
    to_sampler: &mut Client,
    aggregator: &RealDaemon,
    to_aggregator: &mut Client,
) {
    expect(to_aggregator, 0, "prdcr_listen_add name=computes regex=.* disable_start=true").await;
    expect(to_aggregator, 0, "prdcr_listen_start name=computes").await;
    let advertise = "host=127.0.0.1 xprt=sock reconnect=200000";
    expect(to_sampler, 0, &format!("advertiser_add name=a {advertise} port={}", aggregator.port())).await;
    expect(to_sampler, 0, "advertiser_start name=a").await;
    let advertised = eventually("the sampler advertises itself", TIMEOUT, async || {
        let producers: Vec<ObservedProducer> = read(to_aggregator, "prdcr_status").await;
        producers.into_iter().find(ObservedProducer::is_advertised).map(|producer| producer.name)
    })
    .await;
    let listeners: Vec<ObservedListener> = read(to_aggregator, "prdcr_listen_status").await;
    assert_eq!((listeners[0].name.as_str(), listeners[0].running), ("computes", true));
    assert!(advertised.ends_with(&format!(":{}", sampler.port())), "{advertised}");
    let producers: Vec<ObservedProducer> = read(to_aggregator, &format!("prdcr_status name={advertised}")).await;
    assert_eq!(producers[0].state, ProducerState::Standby);
    let domain = "auth_add name=second plugin=naive uid=0 gid=0";
    expect(to_aggregator, 0, domain).await;
    expect(to_aggregator, 17, domain).await;
    let extra_port = FreePort::reserve();
    expect(to_aggregator, 0, &format!("listen xprt=sock port={} auth=second", extra_port.number())).await;
    let auth = Auth { domain: "second".into(), method: method("naive", &[("uid", "0"), ("gid", "0")]) };
    let mut second = Client::connect(ConnectOptions::new("127.0.0.1", extra_port.number(), auth)).await.unwrap();
    expect(&mut second, 0, "daemon_status").await;
    expect(to_sampler, 0, "advertiser_stop name=a").await;
    expect(to_aggregator, 0, "prdcr_listen_stop name=computes").await;
}

async fn check_storage(aggregator: &RealDaemon, client: &mut Client, is_old: bool) {
    let path = aggregator.dir().join("csv");
    expect(client, 0, "load name=store_csv plugin=store_csv").await;
    expect(client, 0, &format!("config name=store_csv path={} buffer=0", path.display())).await;
    client.query_hazard_context().await.unwrap();
    for line in [
        "strgp_add name=mem plugin=store_csv container=memory schema=meminfo flush=1000000 perm=0600",
        "strgp_prdcr_add name=mem regex=.*",
        "strgp_start name=mem",
    ] {
        expect(client, 0, line).await;
    }
    let policies: Vec<ObservedPolicy> = read(client, "strgp_status").await;
    assert_eq!((policies[0].name.as_str(), policies[0].running), ("mem", true));
    assert_eq!(policies[0].producers, [".*"]);
    let again = client.request(command("strgp_add name=mem plugin=store_csv container=memory schema=meminfo")).await;
    assert_matches!(again, Err(ClientError::Hazard(_)));
    eventually("something is stored", TIMEOUT, async || {
        let stored = std::fs::read_dir(path.join("memory")).ok()?.filter_map(Result::ok);
        stored.filter_map(|entry| entry.metadata().ok()).any(|file| file.len() > 200).then_some(())
    })
    .await;
    // Stop and re-create the policy without a pause. A policy that has stored data may stay busy briefly.
    expect(client, 0, "strgp_stop name=mem").await;
    expect(client, 16, "strgp_stop name=mem").await;
    eventually("the policy can be deleted", TIMEOUT, async || {
        (answer(client, "strgp_del name=mem").await.code == 0).then_some(())
    })
    .await;
    expect(client, 0, "strgp_add name=mem plugin=store_csv container=memory schema=meminfo").await;
    expect(client, 0, "strgp_del name=mem").await;
    // An idle store can be unloaded.
    let term = answer(client, "term name=store_csv").await;
    assert!(term.is_ok(), "4.4: {is_old}: {} {}", term.code, term.text());
}

async fn remove_updater_and_producer(client: &mut Client) {
    expect(client, 0, "updtr_stop name=updtr_0").await;
    expect(client, 0, "updtr_stop name=updtr_0").await;
    expect(client, 0, "updtr_del name=updtr_0").await;
    expect(client, 0, "prdcr_stop name=n1").await;
    eventually("the producer has stopped", TIMEOUT, async || {
        let producers: Vec<ObservedProducer> = read(client, "prdcr_status name=n1").await;
        (producers[0].state == ProducerState::Stopped).then_some(())
    })
    .await;
    // The producer was started only by regular expression, so every LDMS version can delete it.
    eventually("the producer can be deleted", TIMEOUT, async || {
        (answer(client, "prdcr_del name=n1").await.code == 0).then_some(())
    })
    .await;
    expect(client, 2, "prdcr_status name=n1").await;
    expect(client, 2, "prdcr_start name=n1").await;
}

async fn stop_sampling(client: &mut Client) {
    expect(client, 0, "stop name=meminfo").await;
    expect(client, 22, "stop name=meminfo").await;
    expect(client, 0, "term name=meminfo").await;
    let plugins: Vec<ObservedPlugin> = read(client, "plugn_status").await;
    assert_eq!(plugins, []);
}

#[tokio::test]
#[ignore = "needs an ldmsd: set MAESTRO_TEST_LDMSD"]
async fn ten_thousand_producers_are_added_and_reported() {
    const COUNT: usize = 10_000;
    let (mut daemon, mut client) = open_daemon().await;
    let add = |number: usize| {
        command(&format!("prdcr_add name=n{number:05} type=active xprt=sock host=127.0.0.1 port=1 reconnect=20000000"))
    };
    let began = Instant::now();
    let added = client.request_all((0..COUNT).map(add).collect(), TIMEOUT).await.unwrap();
    let add_time = began.elapsed();
    assert!(added.iter().all(Response::is_ok));
    let began = Instant::now();
    let status = answer(&mut client, "prdcr_status").await;
    let producers: Vec<ObservedProducer> = status.json().unwrap();
    let status_time = began.elapsed();
    assert_eq!(producers.len(), COUNT);
    // The daemon sorts producers by name.
    assert!(producers.iter().enumerate().all(|(number, producer)| producer.name.as_str() == format!("n{number:05}")));
    let bytes = status.text().len();
    assert!(bytes > maestro::ldmsd::codec::record::MAX_RECORD_BYTES, "{bytes} bytes fit one record");
    let counts: ProducerCounts = read(&mut client, "prdcr_stats").await;
    assert_eq!((counts.producers, counts.stopped), (10_000, 10_000), "{counts:?}");
    eprintln!(
        "{COUNT} producers added in {add_time:.1?}; their status of {bytes} bytes asked and read in {status_time:.1?}"
    );
    assert!(daemon.is_running());
}

/// A directory this large needs many instances of one plugin, and LDMS 4.4 allows only one.
#[tokio::test]
#[ignore = "needs an ldmsd: set MAESTRO_TEST_LDMSD to version 4.5 or later"]
async fn multi_message_directory_is_read_completely_since_4_5() {
    const COUNT: usize = 5_000;
    let (mut daemon, mut client) = open_daemon().await;
    assert_ne!(client.numbering(), Numbering::V44, "this test needs LDMS 4.5 or later: pass `--skip since_4_5`");
    let instance = |number: usize| {
        let load = format!("load name=m{number} plugin=meminfo");
        let config = format!("config name=m{number} producer=n{number} instance=n{number}/meminfo");
        [command(&load), command(&config)]
    };
    let responses = client.request_all((0..COUNT).flat_map(instance).collect(), TIMEOUT).await.unwrap();
    let refused = responses.iter().find(|answer| !answer.is_ok());
    assert!(refused.is_none(), "{refused:?}");
    let sets = client.directory(TIMEOUT).await.unwrap();
    assert_eq!(sets.len(), COUNT);
    let mut names: Vec<&str> = sets.iter().map(|set| set.name.as_str()).collect();
    names.sort_unstable();
    names.dedup();
    assert_eq!(names.len(), COUNT);
    assert!(daemon.is_running());
}

/// Covers a request that spans several records, and requests that the daemon rejects.
#[tokio::test]
#[ignore = "needs an ldmsd: set MAESTRO_TEST_LDMSD"]
async fn long_requests_and_rejected_requests_get_responses() {
    let (mut daemon, mut client) = open_daemon().await;
    let long = "x".repeat(3 << 20);
    let greeting = Command::new(Verb::Greeting).with(Attribute::Name, &long);
    let echo = client.request(greeting).await.unwrap();
    // The daemon echoes as much of the name as fits in its buffer.
    assert!(echo.is_ok() && echo.text().starts_with("Hello 'xxx"), "{} {}", echo.code, echo.text());
    expect(&mut client, 2, "prdcr_start name=nobody").await;
    expect(&mut client, 22, "prdcr_add name=incomplete").await;
    let negative = "prdcr_add name=p type=active xprt=sock host=127.0.0.1 port=1 reconnect=1s";
    expect(&mut client, 0, negative).await;
    expect(&mut client, -22, "prdcr_start name=p reconnect=-1s").await;
    assert!(!answer(&mut client, "prdcr_start_regex regex=(").await.is_ok());
    assert!(daemon.is_running());
}

#[tokio::test]
#[ignore = "needs an ldmsd"]
async fn metric_names_can_be_read_with_authentication_while_the_set_comes_and_goes() {
    let munged = Munged::start().await;
    let socket = munged.socket().display().to_string();
    let munge = || method("munge", &[("socket", &socket)]);
    let mut daemon = RealDaemon::start(&real_ldmsd(), &["-a", "munge", "-A", &format!("socket={socket}")]);
    let mut client = connected(&daemon, munge()).await;
    for _ in 0..20 {
        for line in ["load name=meminfo", "config name=meminfo producer=n instance=n/meminfo"] {
            assert!(client.request(command(line)).await.unwrap().is_ok(), "{line}");
        }
        let listed = client.directory(TIMEOUT).await.unwrap().remove(0);
        let list = connect(&daemon, munge()).await.unwrap().into_metric_list("n/meminfo").await.unwrap();
        assert_eq!((Some(list.digest), Some(list.names.len() as u32)), (listed.metrics, listed.metric_count));
        assert!(list.names.contains(&"MemFree".to_owned()), "{list:?}");

        let reader = connect(&daemon, munge()).await.unwrap();
        let (_, unloaded) =
            tokio::join!(reader.into_metric_list("n/meminfo"), client.request(command("term name=meminfo")));
        assert!(unloaded.unwrap().is_ok());
    }
    assert_eq!(connect(&daemon, munge()).await.unwrap().into_metric_list("n/meminfo").await, None);
    assert!(daemon.is_running());
}

#[tokio::test]
#[ignore = "needs an ldmsd: set MAESTRO_TEST_LDMSD"]
async fn stalled_daemon_survives_the_attempts_to_reach_it() {
    let (mut daemon, _client) = open_daemon().await;
    let auth = Auth { domain: "test".into(), method: AuthMethod::None };
    let options = ConnectOptions::new("127.0.0.1", daemon.port(), auth);
    for _ in 0..3 {
        daemon.signal("STOP");
        // On a busy host, the daemon can answer an attempt before the signal stops it.
        let mut unanswered = 0;
        while unanswered < 20 {
            let impatient = ConnectOptions { connect_timeout: Duration::from_millis(50), ..options.clone() };
            unanswered += usize::from(Client::connect(impatient).await.is_err());
        }
        daemon.signal("CONT");
        let mut client = connect(&daemon, AuthMethod::None).await.expect("the daemon has survived");
        expect(&mut client, 0, "daemon_status").await;
    }
    assert!(daemon.is_running());
}
