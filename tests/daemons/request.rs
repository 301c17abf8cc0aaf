//! Tests the output and exit statuses of `ldmsd_request` against a simulated daemon.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use maestro::ldmsd::Hazard;
use maestro::ldmsd::auth::AuthError;
use maestro::ldmsd::session::SessionError;
use maestro::simulation::testbed::example;
use serde_json::{Value, json};

use crate::simulated::simulation::{SECRET, Simulation};

async fn start(version: &str) -> Simulation {
    Simulation::authenticating(version, "plugin: ovis, conf: SECRET").await
}

impl Simulation {
    /// Sends a command and returns the exit status, stdout and stderr.
    fn request(&self, arguments: &str) -> (i32, String, String) {
        let conf = self.dir.path().join("secret");
        run(&format!("--port {} --auth ovis --conf {} {arguments}", self.sampler.number(), conf.display()))
    }
}

fn run(arguments: &str) -> (i32, String, String) {
    run_with_secret_file("", arguments)
}

/// Like `run`, but sets `LDMS_AUTH_FILE` to `path` unless `path` is empty.
fn run_with_secret_file(path: &str, arguments: &str) -> (i32, String, String) {
    let mut command = Command::new(example("ldmsd_request"));
    command.args(arguments.split_whitespace()).env_remove("LDMS_AUTH_FILE");
    if !path.is_empty() {
        command.env("LDMS_AUTH_FILE", path);
    }
    let output = command.output().unwrap();
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).unwrap();
    (output.status.code().unwrap(), text(output.stdout), text(output.stderr))
}

#[tokio::test]
async fn responses_are_formatted_and_result_code_is_exit_status() {
    let daemon = start("main").await;
    let add = "prdcr_add name=p type=active xprt=sock host=127.0.0.1 port=1 reconnect=1s";
    assert_eq!(daemon.request(add), (0, String::new(), String::new()));
    let (status, output, stderr) = daemon.request(add);
    assert_eq!((status, output.as_str()), (17, ""));
    // The verb, the error number, the operating system's text for it, and ldmsd's reply.
    for part in ["prdcr_add", "17", "File exists", "The prdcr p already exists."] {
        assert!(stderr.contains(part), "{stderr}");
    }

    let (status, output, _) = daemon.request("prdcr_status");
    assert_eq!(status, 0);
    let producers: Value = serde_json::from_str(&output).unwrap();
    assert_eq!((&producers[0]["name"], &producers[0]["state"]), (&json!("p"), &json!("STOPPED")));
    assert!(output.lines().count() > 10, "{output}");
    let (_, output, _) = daemon.request("--table prdcr_status");
    let lines: Vec<&str> = output.lines().collect();
    assert_eq!(lines.len(), 2, "{output}");
    assert!(lines[0].starts_with("NAME  TYPE    HOST") && lines[1].starts_with("p     active  127.0.0.1"), "{output}");

    assert_eq!(daemon.request("greeting name=you"), (0, "Hello 'you'\n".into(), String::new()));
    assert_eq!(daemon.request("dir").1, "[]\n");
    daemon.request("load name=meminfo");
    daemon.request("config name=meminfo producer=n1 instance=n1/meminfo");
    let sets: Value = serde_json::from_str(&daemon.request("dir").1).unwrap();
    assert_eq!(sets[0]["name"], json!("n1/meminfo"));
}

#[tokio::test]
async fn hazardous_commands_require_force() {
    let daemon = start("main").await;
    let (status, _, stderr) = daemon.request("xprt_stats");
    assert_eq!(status, 254);
    assert!(stderr.contains(&Hazard::TransportStatistics.to_string()) && stderr.contains("--force"), "{stderr}");
    assert_eq!(daemon.request("--force xprt_stats").0, 0);

    // `ldmsd_request` queries the storage policies first, and adds a policy only if its name is unused.
    daemon.request("load name=store_csv");
    daemon.request("config name=store_csv path=/tmp");
    let add = "strgp_add name=s plugin=store_csv container=c schema=m";
    assert_eq!(daemon.request(add).0, 0);
    assert_eq!(daemon.request(add).0, 254);
    assert_eq!(daemon.request("strgp_status name=s").0, 0, "the policy survives");
}

#[tokio::test]
async fn connection_errors_give_the_cause_but_not_the_secret() {
    let daemon = start("4.4").await;
    let port = daemon.sampler.number();
    let (status, _, stderr) = run(&format!("--port {port} daemon_status"));
    assert_eq!(status, 254);
    assert!(stderr.contains("Auth mismatch") && stderr.contains("none"), "{stderr}");

    let other = daemon.dir.path().join("other");
    std::fs::write(&other, "secretword=battery-staple\n").unwrap();
    std::fs::set_permissions(&other, std::fs::Permissions::from_mode(0o644)).unwrap();
    let with_conf = |conf: &Path| run(&format!("--port {port} --auth ovis --conf {} daemon_status", conf.display()));
    let open = with_conf(&other);
    assert!(open.0 == 254 && open.2.contains("chmod 600"), "{open:?}");
    std::fs::set_permissions(&other, std::fs::Permissions::from_mode(0o600)).unwrap();
    let wrong = with_conf(&other);
    // Either side may notice first.
    let closed = SessionError::ClosedDuringAuthentication { domain: "ovis".into(), plugin: "ovis" };
    let reasons = [AuthError::WrongSecret.to_string(), closed.to_string()];
    assert!(wrong.0 == 254 && reasons.iter().any(|reason| wrong.2.contains(reason)), "{wrong:?}");
    std::fs::write(&other, "secretword=short\n").unwrap();
    let short = with_conf(&other);
    assert!(short.0 == 254 && short.2.contains("5 bytes"), "{short:?}");
    for shown in [open.2, wrong.2, short.2, daemon.request("--table daemon_status").1] {
        assert!(!shown.contains("battery-staple") && !shown.contains(SECRET) && !shown.contains("short"), "{shown}");
    }
}

#[tokio::test]
async fn environment_names_the_secret_file_as_for_ldmsd() {
    let daemon = start("4.5").await;
    let arguments = format!("--port {} --auth ovis daemon_status", daemon.sampler.number());
    let secret = daemon.dir.path().join("secret").display().to_string();
    assert_eq!(run_with_secret_file(&secret, &arguments).0, 0);
    // The variable applies even if the file does not exist.
    let missing = run_with_secret_file(&format!("{secret}-missing"), &arguments);
    assert!(missing.0 == 254 && missing.2.contains("secret-missing"), "{missing:?}");
}

#[test]
fn invalid_command_line_is_reported_without_connecting() {
    for (arguments, expected) in [
        ("prdcr_ad name=p", "`prdcr_ad`"),
        ("prdcr_add nmae=p", "`nmae`"),
        ("--prot 1 daemon_status", "--prot"),
        ("", "VERB"),
    ] {
        let (status, output, stderr) = run(arguments);
        assert_eq!((status, output.as_str()), (255, ""), "{arguments}");
        assert!(stderr.contains(expected), "{stderr}");
    }
    let (status, help, _) = run("--help");
    // An example, and the exit statuses.
    assert!(status == 0 && ["ldmsd_request --port", "254", "255"].iter().all(|part| help.contains(part)), "{help}");
}
