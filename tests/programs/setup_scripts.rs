//! `tests/run.sh` and the demo check the machine first, and `tests/run.sh` ends with a true summary.

use std::fs;

use maestro::simulation::testbed::Finished;

use crate::sandbox::Sandbox;

/// A cargo whose target `$BROKEN` fails its first `$FAILURES` runs.
const CARGO: &str = r#"
echo "$*" >> calls
case "$*" in *"$BROKEN "*) [ "$(grep -c -e "$BROKEN " calls)" -le "$FAILURES" ] || exit 0 ;; *) exit 0 ;; esac
printf "thread 'some::test' panicked at a.rs:1:1:\nthe reason\n\nfailures:\n    some::test\n\n"
exit 101"#;

/// Returns a copy of the scripts, with stand-ins for all that they would build, run or install.
fn machine() -> Sandbox {
    let sandbox = Sandbox::new();
    let files = "Cargo.toml tests/run.sh tests/prerequisites.sh examples/quickstart.sh examples/show.sh";
    sandbox.run(&format!("cd \"$REPOSITORY\" && cp --parents {files} \"$OLDPWD\"")).assert(0, &[]);
    for program in ["cargo-deny", "jq", "mdbook", "unshare"] {
        sandbox.stub(program, "");
    }
    sandbox.stub("cargo", CARGO);
    sandbox.stub("rustc", "echo rustc 1.1000.0");
    sandbox.stub("apt-get", "echo apt-get >> calls");
    sandbox.stub("sudo", "exec \"$@\"");
    sandbox
}

fn run(sandbox: &Sandbox, command: &str) -> Finished {
    sandbox.run(&format!("unset MAESTRO_TEST_LDMSD; export BROKEN=none; {command}"))
}

#[test]
fn all_that_is_missing_is_named_before_any_installation_or_build() {
    for script in ["tests/run.sh", "examples/quickstart.sh"] {
        let sandbox = machine();
        sandbox.stub("rustc", "echo rustc 1.63.0");
        run(&sandbox, &format!("PROTOC_INCLUDE=$PWD {script}")).assert(1, &["instead of 1.63.0", "libprotobuf-dev"]);
        assert!(!sandbox.path("calls").exists());
    }
}

#[test]
fn user_without_sudo_is_told_the_package() {
    let sandbox = machine();
    sandbox.stub("id", "echo 1000");
    sandbox.stub("sudo", "exit 1");
    run(&sandbox, "PROTOC_INCLUDE=$PWD tests/run.sh").assert(1, &["lacks", "libprotobuf-dev"]);
    assert!(!sandbox.path("calls").exists());
}

#[test]
fn only_the_short_run_does_without_user_namespaces() {
    let sandbox = machine();
    sandbox.stub("unshare", "exit 1");
    let short = run(&sandbox, "tests/run.sh");
    short.assert(0, &[]);
    assert!(short.stdout.lines().last().unwrap().contains("no user namespaces"), "{short:?}");
    assert!(fs::read_to_string(sandbox.path("calls")).unwrap().contains("--skip=in_namespace_"));
    run(&sandbox, "tests/run.sh --all").assert(1, &["user namespaces"]);
}

#[test]
fn short_run_repeats_a_test_of_processes_once_and_names_it() {
    let once = run(&machine(), "BROKEN=--test=etcd FAILURES=1 tests/run.sh");
    once.assert(0, &["the reason"]);
    assert!(once.stdout.ends_with("passed only when repeated: some::test\n"), "{once:?}");
    for failure in ["BROKEN=--test=etcd FAILURES=2", "BROKEN=--lib FAILURES=1"] {
        run(&machine(), &format!("{failure} tests/run.sh")).assert(1, &["the reason", "FAILED at: some::test\n"]);
    }
}

#[test]
fn full_run_repeats_nothing() {
    let sandbox = machine();
    sandbox.run("cp bin/jq tests/lint.sh && cp bin/jq examples/quickstart.sh").assert(0, &[]);
    run(&sandbox, "BROKEN=--test=etcd FAILURES=1 tests/run.sh --all")
        .assert(1, &["the reason", "FAILED at: some::test\n"]);
}
