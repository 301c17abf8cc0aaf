//! Runs this program again as process 1 of new user, network, mount and PID namespaces. When that process exits, the
//! kernel removes all its daemons, hosts and files.

use std::io::{self, Write};
use std::panic::UnwindSafe;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::Context;
use maestro::ldmsd::LdmsVersion;
use maestro::simulation::testbed::{RealDaemon, real_ldmsd};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::alternatives::trial::{Count, Trial};
use crate::harness::replay::as_file;
use crate::harness::timeline::{Timeline, VersionText};
use crate::harness::variants::{Variant, use_variants};
use crate::player::{self, Outcome};

const INSIDE: &str = "--inside-sandbox";
/// The working directory. It is a private tmpfs, so that the `fsync` of each row takes no time.
const SCRATCH: &str = "/run";

#[derive(Serialize, Deserialize)]
enum Task {
    FindVersion,
    Play { timeline: Box<Timeline>, programs: PathBuf, keep: Option<PathBuf> },
    Count { trial: Trial, programs: PathBuf, keep: Option<PathBuf> },
}

#[derive(Serialize, Deserialize)]
struct Version(#[serde(with = "VersionText")] LdmsVersion);

pub(crate) fn ldms_version() -> anyhow::Result<LdmsVersion> {
    let Version(version) = request(&Task::FindVersion).context("cannot start the ldmsd")?;
    Ok(version)
}

pub(crate) fn play(timeline: &Timeline, programs: &Path, keep: Option<PathBuf>) -> Outcome {
    let keep = keep.map(|keep| std::path::absolute(keep).unwrap());
    request(&Task::Play { timeline: Box::new(timeline.clone()), programs: programs.to_owned(), keep })
        .unwrap_or_else(|error| Outcome { failures: vec![format!("{error:#}")], ..Outcome::default() })
}

pub(crate) fn count(trial: &Trial, programs: &Path, keep: Option<PathBuf>) -> Result<Count, String> {
    let keep = keep.map(|keep| std::path::absolute(keep).unwrap());
    request(&Task::Count { trial: trial.clone(), programs: programs.to_owned(), keep })
        .unwrap_or_else(|error| Err(format!("{error:#}")))
}

fn request<T: DeserializeOwned>(task: &Task) -> anyhow::Result<T> {
    let mut child = Command::new("unshare")
        .args(["--map-root-user", "--net", "--mount-proc", "--pid", "--kill-child"])
        .arg(std::env::args_os().next().unwrap())
        .arg(INSIDE)
        .env("MAESTRO_TEST_LDMSD", real_ldmsd().canonicalize()?)
        .env("TMPDIR", SCRATCH)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()?;
    let mut lifeline = child.stdin.take().unwrap();
    writeln!(lifeline, "{}", json!(task))?;
    let output = child.wait_with_output()?;
    serde_json::from_slice(&output.stdout).ok().with_context(|| format!("the player has given up ({})", output.status))
}

pub(crate) fn is_inside() -> bool {
    std::process::id() == 1 && std::env::args().any(|argument| argument == INSIDE)
}

/// Reads a task from the standard input, and prints its result.
pub(crate) fn serve() {
    let task = serde_json::from_str(&io::stdin().lines().next().unwrap().unwrap()).unwrap();
    // Job control must not reach the daemons. Its SIGCONT would end an injected hang.
    nix::unistd::setsid().unwrap();
    // The pipe closes however the parent ends.
    std::thread::spawn(|| {
        let _ = io::copy(&mut io::stdin(), &mut io::sink());
        std::process::exit(1);
    });
    run(Command::new("mount").args(["-t", "tmpfs", "scratch", SCRATCH]), "");
    std::env::set_current_dir(SCRATCH).unwrap();
    match task {
        Task::FindVersion => {
            run(Command::new("ip").args(["link", "set", "lo", "up"]), "");
            let version = tokio::runtime::Runtime::new().unwrap().block_on(RealDaemon::version(&real_ldmsd()));
            println!("{}", json!(Version(version)));
        }
        Task::Play { timeline, programs, keep } => {
            std::fs::write("scenario.yaml", as_file(&*timeline, "timeline")).unwrap();
            print_result(|| player::play(&timeline, &programs), keep);
        }
        Task::Count { trial, programs, keep } => {
            use_variants(&[Variant::Peers]);
            print_result(|| trial.play(&programs), keep);
        }
    }
}

/// Copies the files of the play to `keep`, even if it panics.
fn print_result<T: Serialize>(play: impl FnOnce() -> T + UnwindSafe, keep: Option<PathBuf>) {
    let result = std::panic::catch_unwind(play);
    if let Some(keep) = keep {
        std::fs::create_dir_all(&keep).unwrap();
        run(Command::new("cp").args(["-r", "."]).arg(keep), "");
    }
    println!("{}", json!(result.unwrap_or_else(|panic| std::panic::resume_unwind(panic))));
}

/// Runs a command that must succeed.
pub(crate) fn run(command: &mut Command, input: &str) {
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
    let output = child.wait_with_output().unwrap();
    assert!(output.status.success(), "{command:?} {input}: {}", String::from_utf8_lossy(&output.stderr));
}
