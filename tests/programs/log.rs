//! Tests the log: the JSON format, a blocked reader, and panics.

use std::io::{BufRead, BufReader, PipeReader, Write};
use std::process::{Command, Stdio};

use maestro::cli::{LogFormat, LogLevel, Logging, run_daemon};
use maestro::simulation::testbed::{Process, eventually};
use serde_json::Value;

use crate::site::{DEFAULT_PLACEMENT, Site, TIMEOUT, WITH_FILE, WITHOUT_SECOND, has_line_with, patient_timing};

/// The environment variable that makes the child process panic.
const SHOULD_PANIC: &str = "MAESTRO_TEST_DEFECT";

#[tokio::test]
async fn json_log_has_one_object_per_line() {
    let site = Site::without_daemons();
    let mut maestro = site.maestro(&[&WITH_FILE[..], &["--log-format", "json"]].concat());
    maestro.until("it is at work", |status| !status.groups.is_empty()).await;
    let log = maestro.log();
    // The last line may be incomplete.
    for line in log[..=log.rfind('\n').unwrap()].lines() {
        let line: Value = serde_json::from_str(line).unwrap();
        assert!(["timestamp", "level", "message"].iter().all(|key| line[key].is_string()), "{line}");
    }
}

#[tokio::test]
async fn options_of_the_python_maestro_append_the_log_to_a_file() {
    let site = Site::without_daemons();
    site.write_text("own.log", "earlier\n");
    let options = ["-l", "own.log", "--loop_timeout", "15", "--benchmark", "times.json"];
    let _maestro = site.maestro(&[&WITH_FILE[..], &options].concat());
    let has_note = |log: &String| has_line_with(log, &["--loop_timeout", "ignored", "--probe-interval"]);
    let read = async || std::fs::read_to_string(site.path("own.log")).ok().filter(has_note);
    assert!(eventually("the log is in the file", TIMEOUT, read).await.starts_with("earlier\n"));
}

#[tokio::test]
async fn json_lines_have_the_code_the_daemons_and_the_group() {
    let site = Site::start().await;
    let mut maestro = site.maestro(&[&WITH_FILE[..], &["--log-format", "json"]].concat());
    maestro.until_healthy().await;
    let until_line = async |code: &str, is_resolved: bool| {
        eventually(code, TIMEOUT, async || {
            let log = maestro.log();
            // The last line may be incomplete.
            let mut lines = log.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
            lines.find(|line| line["code"] == code && (line["resolved"] == true) == is_resolved)
        })
        .await
    };
    for (order, level, is_resolved) in [("kill", "WARN", false), ("start", "INFO", true)] {
        site.sim_command(order, &["agg-2"]);
        let line = until_line("AGGREGATOR_DOWN", is_resolved).await;
        assert_eq!([&line["level"], &line["daemons"], &line["group"]], [level, "agg-2", "agg-[1-3]"], "{line}");
    }
    site.sim_command("kill", &["sampler-3"]);
    let line = until_line("SAMPLER_DOWN", false).await;
    assert!(line["daemons"] == "sampler-3" && line.get("group").is_none(), "{line}");
}

/// Starts maestro with its log on a pipe that is already full.
fn start_with_full_pipe(site: &Site) -> (Process, PipeReader) {
    let (reader, mut writer) = std::io::pipe().unwrap();
    writer.write_all(&[b'\n'; 1 << 16]).unwrap();
    let mut command = site.command(env!("CARGO_BIN_EXE_maestro"));
    command.args(WITH_FILE).args(["--listen", "off"]).args(patient_timing(&[])).stderr(Stdio::from(writer));
    (Process::start(&mut command, "cargo builds it for this test"), reader)
}

#[tokio::test]
async fn blocked_log_does_not_stall_maestro_and_catches_up_later() {
    let site = Site::start().await;
    let (maestro, reader) = start_with_full_pipe(&site);
    site.until_placed(DEFAULT_PLACEMENT).await;
    site.sim_command("kill", &["agg-2"]);
    site.until_placed(WITHOUT_SECOND).await;
    let (sender, mut lines) = tokio::sync::mpsc::unbounded_channel();
    let is_loss = |line: &String| has_line_with(line, &[" agg-2 ", "[AGGREGATOR_DOWN]"]);
    let mut log = BufReader::new(reader).lines().map_while(Result::ok).filter(is_loss);
    std::thread::spawn(move || log.try_for_each(|line| sender.send(line)));
    eventually("the loss is logged", TIMEOUT, async || lines.try_recv().ok()).await;
    drop(maestro);

    let (mut maestro, _reader) = start_with_full_pipe(&site);
    site.sim_command("start", &["agg-2"]);
    site.until_placed(DEFAULT_PLACEMENT).await;
    maestro.signal("TERM");
    assert_eq!(maestro.exit_code_within(TIMEOUT).await, Some(0));
}

#[test]
fn task_panic_is_logged_with_its_location_and_ends_the_process() {
    if std::env::var_os(SHOULD_PANIC).is_some() {
        return run_panicking_daemon();
    }
    let mut command = Command::new(std::env::current_exe().unwrap());
    let name = "log::task_panic_is_logged_with_its_location_and_ends_the_process";
    let ended = command.args(["--exact", "--nocapture", name]).env(SHOULD_PANIC, "1").output().unwrap();
    let log = String::from_utf8(ended.stderr).unwrap();
    assert_eq!(ended.status.code(), Some(101), "{log}");
    let expected = ["INFO started", "ERROR ", "[INTERNAL_ERROR]", "tests/programs/log.rs:", "the answer is 42"];
    assert!(expected.iter().all(|text| log.contains(text)), "{log}");
}

fn run_panicking_daemon() {
    let _never_returned = run_daemon(Logging { level: LogLevel::Info, format: LogFormat::Text }, None, || {
        tokio::runtime::Runtime::new()?.block_on(async {
            tracing::info!(target: "maestro", "started");
            tokio::spawn(async { panic!("the answer is {}", 42) });
            std::future::pending().await
        })
    });
}
