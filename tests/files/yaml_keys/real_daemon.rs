//! Runs the commands of each case on a real ldmsd, both over a connection and as its configuration file.
//!
//! The test is ignored by default. To run it:
//!
//! ```text
//! MAESTRO_TEST_LDMSD=/opt/ovis/sbin/ldmsd cargo test --test files real_daemon -- --ignored
//! ```

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Duration;

use maestro::ldmsd::auth::{Auth, AuthMethod};
use maestro::ldmsd::{Client, Command, ConnectOptions, LdmsVersion, Numbering, Verb};
use maestro::simulation::testbed::{FreePort, LoopbackNetwork, RealDaemon, eventually, real_ldmsd};
use serde_json::Value;

use super::{CASES, CLUSTER, Case, lines, lines_for};

const TIMEOUT: Duration = Duration::from_secs(20);

/// The outcome of a case's command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Outcome {
    /// ldmsd rejects the command, or the client withholds it because it would harm the daemon.
    Refused,
    /// ldmsd accepts the command, and its status output does not change.
    Taken,
    /// ldmsd accepts the command, and its status output changes.
    Shown,
}

/// The LDMS branches.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Branch {
    Main,
    V45,
    V44,
}

#[tokio::test]
#[ignore = "needs an ldmsd: set MAESTRO_TEST_LDMSD"]
async fn each_command_does_on_a_real_daemon_what_its_case_says() {
    let program = real_ldmsd();
    let launcher = Launcher { program, network: LoopbackNetwork::reserve(), dir: tempfile::tempdir().unwrap() };
    launcher.write_files();
    let branch = launcher.branch().await;
    let mut baseline = BTreeMap::new();
    for daemon in ["s-1", "a", "l"] {
        let (_, status) = launcher.send(branch, &lines(CLUSTER, daemon), "").await;
        baseline.insert(daemon, status);
    }
    let (mut report, mut wrong) = (String::new(), 0);
    for case @ Case { key, daemon, line: wanted, on_a_real_daemon, .. } in CASES {
        let edited = lines(&case.applied_to(CLUSTER), daemon);
        let (is_accepted, status) = launcher.send(branch, &edited, wanted).await;
        let outcome = match is_accepted {
            Some(true) if status == baseline[daemon] => Outcome::Taken,
            Some(true) => Outcome::Shown,
            Some(false) => Outcome::Refused,
            // The line is an option, not a command, so it is valid only in a file.
            None => Outcome::Taken,
        };
        let expected = expected(on_a_real_daemon, branch);
        let version = if branch == Branch::V44 { Numbering::V44 } else { Numbering::V45 };
        let in_a_file = launcher.starts_with(&lines_for(version, &case.applied_to(CLUSTER), daemon)).await;
        let starts = in_a_file != (*on_a_real_daemon == "refused");
        let is_wrong = outcome != expected || !starts;
        wrong += usize::from(is_wrong);
        let mark = if is_wrong { "!!!" } else { "   " };
        let _infallible =
            writeln!(report, "{mark} {on_a_real_daemon} {key:?}: {outcome:?}, in a file {in_a_file}: {wanted}");
    }
    println!("{branch:?}\n{report}");
    assert_eq!(wrong, 0, "{branch:?}\n{report}");
}

/// Parses the expected outcome on a branch from a string such as `shown` or `shown; 4.4: taken`.
fn expected(spec: &str, branch: Branch) -> Outcome {
    let name = match branch {
        Branch::Main => "main",
        Branch::V45 => "4.5",
        Branch::V44 => "4.4",
    };
    let mut parts = spec.split("; ");
    let usual = parts.next().unwrap();
    let for_branch = parts.find_map(|part| part.strip_prefix(name)?.strip_prefix(": "));
    match for_branch.unwrap_or(usual) {
        "shown" => Outcome::Shown,
        "taken" => Outcome::Taken,
        "refused" => Outcome::Refused,
        other => panic!("{other} in {spec}"),
    }
}

/// The ldmsd binary, loopback network and directory that the daemons use.
struct Launcher {
    program: std::path::PathBuf,
    network: LoopbackNetwork,
    dir: tempfile::TempDir,
}

impl Launcher {
    /// Writes the files that the commands refer to.
    fn write_files(&self) {
        use std::os::unix::fs::PermissionsExt;
        let secret = self.dir.path().join("secret");
        std::fs::write(&secret, "secretword=correct-horse-battery\n").unwrap();
        std::fs::set_permissions(&secret, std::fs::Permissions::from_mode(0o600)).unwrap();
        let decomposition = r#"{ "type": "as_is", "indices": [] }"#;
        std::fs::write(self.dir.path().join("decomposition"), decomposition).unwrap();
    }

    /// Replaces the hosts, ports and paths in a command with ones that are usable on this machine.
    fn localize(&self, line: &str, ports: &mut Vec<FreePort>) -> String {
        // The hosts of the cluster and of its edits.
        const HOSTS: [&str; 11] = ["h-1", "h-2", "b", "c", "g-1", "g-2", "i-1", "i-2", "x-1", "x-2", "z"];
        let file = |name: &str| self.dir.path().join(name).display().to_string();
        let listens_everywhere = line.starts_with("listen ") && !line.contains(" host=");
        let word = |word: &str| match word.split_once('=') {
            Some(("host", host)) => {
                let number = HOSTS.iter().position(|known| *known == host).unwrap() + 1;
                format!("host={}.{number}", self.network.prefix())
            }
            Some(("port", _)) if listens_everywhere => {
                ports.push(FreePort::reserve());
                format!("port={}", ports.last().unwrap().number())
            }
            Some(("conf", "/s")) => format!("conf={}", file("secret")),
            Some(("decomposition", _)) => format!("decomposition={}", file("decomposition")),
            Some(("path", "/store")) => format!("path={}", file("store")),
            _ => word.to_owned(),
        };
        let words: Vec<String> = line.split(' ').map(word).collect();
        words.join(" ")
    }

    async fn branch(&self) -> Branch {
        match RealDaemon::version(&self.program).await {
            LdmsVersion::V44 => Branch::V44,
            LdmsVersion::V45 => Branch::V45,
            LdmsVersion::Main => Branch::Main,
        }
    }

    /// Sends `lines` to a new daemon. Returns whether `wanted` succeeded (`None` if it cannot be sent), and the
    /// daemon's status afterward. All other commands must succeed, except those that enable services on 4.4 and those
    /// after a rejected `wanted`.
    async fn send(&self, branch: Branch, lines: &[String], wanted: &str) -> (Option<bool>, String) {
        let mut daemon = RealDaemon::start(&self.program, &["-a", "none"]);
        let mut client = connected(&mut daemon).await.expect("the daemon is ready");
        client.query_hazard_context().await.unwrap();
        let mut ports = Vec::new();
        let mut is_accepted = None;
        let libraries: BTreeMap<&str, &str> = lines.iter().filter_map(|line| loaded(line)).collect();
        for text in lines.iter().filter(|line| !line.is_empty() && !line.starts_with('#')) {
            let mut real = self.localize(text, &mut ports);
            if branch == Branch::V44 {
                real = with_library_names(&real, &libraries);
            }
            let Ok(command) = Command::from_words(real.split(' ')) else { continue };
            let absent = branch == Branch::V44 && matches!(command.verb, Verb::StreamEnable | Verb::MsgEnable);
            let response = match client.request(command).await {
                Ok(response) => Ok(response.code)
                    .and_then(|code| if code == 0 { Ok(()) } else { Err(response.text().into_owned()) }),
                Err(error) => Err(error.to_string()),
            };
            if text == wanted {
                if let Err(reason) = &response {
                    println!("{branch:?} {real}: {reason}");
                }
                is_accepted = Some(response.is_ok());
            } else if !absent && is_accepted != Some(false) {
                assert_eq!(response, Ok(()), "{real}");
            }
        }
        assert!(daemon.is_running(), "{lines:?}");
        (is_accepted, status_snapshot(&mut client).await)
    }

    /// Whether a daemon starts with these lines as its file.
    async fn starts_with(&self, lines: &[String]) -> bool {
        let mut ports = Vec::new();
        let text: Vec<String> = lines.iter().map(|line| self.localize(line, &mut ports)).collect();
        let file = self.dir.path().join("daemon.conf");
        std::fs::write(&file, text.join("\n")).unwrap();
        let mut daemon = RealDaemon::start(&self.program, &["-a", "none", "-c", file.to_str().unwrap()]);
        let is_ready = connected(&mut daemon).await.is_some();
        if !is_ready || !daemon.is_running() {
            println!("{}\n{}", text.join("\n"), daemon.log());
        }
        is_ready && daemon.is_running()
    }
}

/// The name of the instance that a command loads, and its library.
fn loaded(line: &str) -> Option<(&str, &str)> {
    line.strip_prefix("load name=")?.split_once(" plugin=")
}

/// Rewrites a command as maestro does for LDMS 4.4, which identifies plugins by library name.
fn with_library_names(line: &str, libraries: &BTreeMap<&str, &str>) -> String {
    let verb = line.split(' ').next().unwrap();
    let attribute = match verb {
        "load" | "config" | "start" => "name",
        "strgp_add" => "plugin",
        _ => return line.to_owned(),
    };
    let word = |word: &str| match word.split_once('=') {
        Some((key, name)) if key == attribute => format!("{key}={}", libraries.get(name).unwrap_or(&name)),
        _ => word.to_owned(),
    };
    line.split(' ').map(word).collect::<Vec<_>>().join(" ")
}

/// Connects once the daemon is ready. Returns `None` if the daemon exits.
async fn connected(daemon: &mut RealDaemon) -> Option<Client> {
    let auth = Auth { domain: "none".into(), method: AuthMethod::None };
    eventually("the daemon is ready, or has ended", TIMEOUT, async || {
        if !daemon.is_running() {
            return Some(None);
        }
        let mut options = ConnectOptions::new("127.0.0.1", daemon.port(), auth.clone());
        options.connect_timeout = TIMEOUT;
        options.request_timeout = TIMEOUT;
        let mut client = Client::connect(options).await.ok()?;
        let status = client.request(Command::new(Verb::DaemonStatus)).await.ok()?;
        status.text().contains("ready").then_some(Some(client))
    })
    .await
}

/// Returns the daemon's status output, without the fields that change over time.
async fn status_snapshot(client: &mut Client) -> String {
    const QUERIES: [Verb; 7] = [
        Verb::PrdcrStatus,
        Verb::PrdcrListenStatus,
        Verb::UpdtrStatus,
        Verb::UpdtrMatchList,
        Verb::StrgpStatus,
        Verb::PlugnStatus,
        Verb::PlugnSets,
    ];
    let mut snapshot = String::new();
    for query in QUERIES {
        let response = client.request(Command::new(query)).await.unwrap();
        let mut value: Value = response.json().unwrap_or(Value::Null);
        remove_volatile_fields(&mut value);
        let _infallible = writeln!(snapshot, "{query}: {value}");
    }
    for set in client.directory(TIMEOUT).await.unwrap() {
        let _infallible = writeln!(snapshot, "{} {} {:?}", set.name, set.schema, set.update_hint);
    }
    snapshot
}

fn remove_volatile_fields(value: &mut Value) {
    match value {
        Value::Object(entries) => {
            entries.retain(|key, _| !matches!(key.as_str(), "state" | "outstanding count" | "oversampled count"));
            entries.values_mut().for_each(remove_volatile_fields);
        }
        Value::Array(items) => items.iter_mut().for_each(remove_volatile_fields),
        _ => {}
    }
}
