//! Property tests over the command lines of both programs: no argument crashes a program or reaches the terminal raw.
//!
//! The options come from the definitions of the programs, so a new option is covered without a change here.

use std::process::{Command, Stdio};

use clap::Arg;
use maestro::cli::{maestro_ctrl_definition, maestro_definition};
use maestro::simulation::testbed::Finished;
use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;

use crate::site::{Site, WITH_ETCD, WITH_FILE, ran_in_own_network};

const CASES_PER_COMMAND: usize = 16;

/// Options and commands that keep running until something else happens.
const ENDLESS: [&str; 5] = ["watch", "follow", "wait", "local", "start_aggregators"];

/// A value for an option: valid, at or beyond a limit, or hostile. No value contains a slash or a host name to look up.
fn value(option: &Arg) -> BoxedStrategy<String> {
    let typical: &[&str] = match option.get_value_names().and_then(<[_]>::first).map(|name| name.as_str()) {
        Some("TIME" | "SECONDS") => &["30m", "7-00:00:00", "7900y", "9999y", "18446744073709551615s", "1ns", "NaN"],
        Some("NAME" | "AGGREGATOR") => &["agg-1", "sampler-[1-8]", "n[0-18446744073709551615]", "n[1-", "*", ","],
        Some("PERCENT" | "N") => &["0", "1", "100", "4294967295", "-1"],
        Some("FILE") => &["cluster.yaml", "etcd.yaml", "."],
        Some("HOST:PORT" | "ADDRESS") => {
            return select(&["127.0.0.1:1", "127.0.0.1:65536", ":", "[", "", "\u{1b}[2J"][..])
                .prop_map(String::from)
                .boxed();
        }
        _ => &["wide", "$(id)", "DIMM"],
    };
    let hostile = prop_oneof![r"[0-9]{1,20}(ms|s|m|M|h|d|y)?", "[a-zé\u{1b}\u{7}\u{9b}\r'\"%|,\\[\\]-]{0,10}"];
    prop_oneof![2 => select(typical).prop_map(String::from), 1 => hostile].boxed()
}

/// Some of the options of a command, each with a value if it takes one.
fn arguments(command: &clap::Command) -> impl Strategy<Value = Vec<String>> + use<> {
    let words = |option: &Arg| {
        let long = option.get_long().map(|long| format!("--{long}"));
        match long {
            Some(long) if !option.get_action().takes_values() => Just(long).boxed(),
            Some(long) => value(option).prop_map(move |value| format!("{long}={value}")).boxed(),
            None => value(option),
        }
    };
    let options = command.get_arguments().filter(|option| !ENDLESS.contains(&option.get_id().as_str()));
    let (required, optional): (Vec<&Arg>, Vec<&Arg>) = options.partition(|option| option.is_required_set());
    let required: Vec<_> = required.into_iter().map(words).collect();
    let optional: Vec<_> = optional.into_iter().map(words).collect();
    let most = optional.len().min(3);
    let optional = subsequence(optional, 0..=most).prop_flat_map(|chosen| chosen);
    (required, optional).prop_map(|(required, optional)| [required, optional].concat())
}

fn draw(strategy: &impl Strategy<Value = Vec<String>>, runner: &mut TestRunner) -> Vec<String> {
    strategy.new_tree(runner).unwrap().current()
}

#[track_caller]
fn assert_harmless(command: &mut Command) {
    let Finished { code, stdout, stderr } = command.stdin(Stdio::null()).output().unwrap().into();
    assert!(matches!(code, Some(0..=3)) && !stderr.contains("panicked"), "{command:?}: {code:?} {stderr}");
    let is_raw = |character: char| character.is_ascii_control() && !matches!(character, '\n' | '\t');
    assert!(!stdout.contains(is_raw) && !stderr.contains(is_raw), "{command:?}: {stdout:?} {stderr:?}");
}

#[tokio::test]
#[ignore = "slow; `tests/run.sh --all` runs it"]
async fn in_namespace_no_argument_of_maestro_ctrl_crashes_it_or_the_running_maestro() {
    if ran_in_own_network() {
        return;
    }
    let mut runner = TestRunner::default();
    for source in [WITH_FILE, WITH_ETCD] {
        let site = Site::start().await;
        let _etcd = site.start_etcd().await;
        site.load();
        let mut maestro = site.maestro(&source);
        maestro.until_healthy().await;
        let program = maestro_ctrl_definition();
        let subcommands = program.get_subcommands().map(|command| (command.get_name(), command));
        for (name, command) in subcommands.filter(|(name, _)| !ENDLESS.contains(name)).chain([("", &program)]) {
            let strategy = arguments(command);
            for _ in 0..CASES_PER_COMMAND {
                assert_harmless(site.ctrl_command(name).args(draw(&strategy, &mut runner)));
            }
            // The status prints whatever the commands have stored.
            assert_harmless(&mut site.ctrl_command("status"));
            assert!(maestro.process.is_running(), "after {name}: {}", maestro.log());
        }
        assert_eq!(maestro.end("TERM").await, Some(0));
    }
}

#[test]
fn no_argument_of_maestro_crashes_it() {
    let site = Site::without_daemons();
    let mut runner = TestRunner::default();
    let strategy = arguments(&maestro_definition());
    for _ in 0..10 * CASES_PER_COMMAND {
        let mut maestro = site.command(env!("CARGO_BIN_EXE_maestro"));
        // The missing file makes maestro exit once it has processed its options.
        assert_harmless(maestro.args(["--ldms_config", "missing.yaml"]).args(draw(&strategy, &mut runner)));
    }
}

#[tokio::test]
async fn command_suggested_by_drain_ends_the_drain_and_runs_nothing_else() {
    let site = Site::without_daemons();
    let _etcd = site.start_etcd().await;
    site.write("cluster.yaml", &[("\"agg-[1-3]\"", "\"a$(>made),b';>made;',-c\"")]);
    site.load();
    for name in ["a$(>made)", "b';>made;'", "-c"] {
        let drained = site.ctrl_ok(&format!("--cluster etcd.yaml drain -- {name}"));
        let offered = drained.split('`').nth(1).unwrap().replacen("maestro_ctrl", "\"$0\"", 1);
        let pasted: Finished =
            site.command("sh").args(["-c", &offered, env!("CARGO_BIN_EXE_maestro_ctrl")]).output().unwrap().into();
        assert!(pasted.code == Some(0) && pasted.stdout.contains(name), "{offered}: {pasted:?}");
        let repeated = site.ctrl_json(&format!("--cluster etcd.yaml undrain --json -- {name}"));
        assert_eq!(repeated["unchanged"]["count"], 1, "{offered} has not ended the drain");
        assert!(!site.path("made").exists(), "{offered}");
    }
}
