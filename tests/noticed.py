#!/usr/bin/env python3
"""Which behaviour of maestro would the tests miss? Changes the program, one behaviour at a time, and tells who notices.

    tests/noticed.py [--check] [WORD…]

Each function below returns what is written beside it. With WORDs, only changes that have one of them are tried. All
this is built once, in a copy below target/noticed, where a variable of the environment chooses the change.
--check only type-checks that copy.

A change that nobody notices is a rule that lacks a test, or one that nobody needs.
"""

import argparse
import json
import os
import re
import shutil
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from threading import Timer

ROOT = Path(__file__).resolve().parent.parent
COPY = ROOT / "target/noticed/source"
# Test programs with their arguments, the largest worlds last. The totals, the costs of the pairs and the golden files
# would notice any change, whether or not it breaks a promise.
WORLDS = ["worlds --skip totals --skip golden --skip large_ --skip heavy_samplers", "lib", "worlds large_ heavy_samplers"]
LONGEST_SECONDS = 900
# The release profile would optimize the whole program again for each test binary.
PROFILE = ["--config", "profile.dev.package.maestro.opt-level=2", "--config", "profile.dev.package.maestro.debug=false"]

# What is no longer so; the function, and what it returns then; who should notice.
FUNCTIONS = [
    ("who is out of reach may still work", "src/controller/failure_detector/evidence.rs", "evidence", "Some(Evidence::Disconnected)", WORLDS),
    ("a lost aggregator is found out by the level above", "src/controller/failure_detector/evidence.rs", "evidence", "None", WORLDS),
    ("a busy aggregator is not down", "src/controller/failover/patience.rs", "excused_until", "self.since", WORLDS),
    ("dead connections are renewed", "src/controller/repairs/connection_repair.rs", "diagnose", "Liveness::Cleared", WORLDS),
    ("who fails again and again rests", "src/controller/repairs/crash_loops.rs", "on_down", "", WORLDS),
    ("who cannot store does not collect", "src/controller/failover/store_failover.rs", "poll", "None", WORLDS),
    ("stops fall far from ticks", "src/controller/facts/update_schedule.rs", "until_best_handover", "Duration::ZERO", WORLDS),
    ("handovers wait for the first update", "src/controller/group/handover_progress/pending.rs", "earliest_stop", "MonoTime::ORIGIN", WORLDS),
    ("who takes over is updated faster at first", "src/controller/daemon/boosts.rs", "due", "Vec::new()", WORLDS),
    ("who changes what maestro set gets a truce", "src/controller/daemon/gate/conflicts.rs", "postpone_stops", "None", WORLDS),
    ("what is refused is tried less and less often", "src/controller/daemon/gate/retries.rs", "wait_of", "None", WORLDS),
    ("a policy that ends its daemon is withheld", "src/controller/repairs/crash_loops.rs", "begin_search", "", WORLDS),
    ("a heavy sampler is cut", "src/controller/planning/producer_splits.rs", "split_heavy", "false", WORLDS),
    ("who just returned may go again", "src/controller/group/eligibility.rs", "return_delay", "Duration::ZERO", WORLDS),
    ("a new host inherits no backoff", "src/controller/group/eligibility.rs", "forget", "", WORLDS),
    ("homes outlive maestro", "src/controller/checkpoint/mod.rs", "homes", "BTreeMap::new()", WORLDS),
    ("the cost of a loss is counted", "src/controller/failover/last_delivery.rs", "gap", "None", WORLDS),
    ("silence is noticed", "src/agent/session/silence.rs", "on_timeout", "None", WORLDS),
    ("a suspended instance sends nothing", "src/agent/lease.rs", "is_valid", "true", WORLDS),
    ("a majority has to be alive", "src/ha/role.rs", "majority", "members.min(1)", WORLDS),
    ("who reaches no daemon gets none", "src/ha/role.rs", "eligible_members",
     "configured(members, live).into_iter().map(|member| member.name.clone()).collect()", WORLDS),
    ("who gets a daemon knows what it was sent", "src/ha/coordinator.rs", "adopt_checkpoint",
     "{ self.set_daemons(self.shard.clone()); vec![self.shard_event()] }", WORLDS),
    ("what a daemon does not show is remembered", "src/desired/write_only.rs", "contradicts", "false", WORLDS),
    ("what was sent outlives maestro", "src/desired/last_applied.rs", "to_remember", "LastApplied::default()", WORLDS),
    ("a set that does not arrive is missed", "src/controller/facts/copies.rs", "is_late", "false", WORLDS),
    ("rows that are not stored are missed", "src/controller/data_health/mod.rs", "find_missing_sets", "Default::default()", WORLDS),
    ("a sampler that stopped is started again", "src/controller/sampling/mod.rs", "decide_restart", "None", WORLDS),
    ("what kills daemons is withheld", "src/ldmsd/hazards.rs", "check", "Ok(())", ["lib", "daemons"]),
    ("what lasts is told once", "src/report/recorder.rs", "raise", "self.emit(condition.into().started())", ["lib", "programs"]),
    ("secrets are hidden", "src/report/logged_event.rs", "public", "line.to_owned()", ["lib", "programs"]),
    ("a group of which nobody tells counts as such", "src/report/status/join.rs", "add_unknown_groups", "", ["lib"]),
    ("stores whose aggregator is lost are named", "src/report/status/conditions/aggregators.rs", "lost_stores", "NameSet::default()", WORLDS),
    ("a mistyped file removes no cluster", "src/runtime/large_removals.rs", "excessive_removal", "None", ["lib", "programs large_removals", "programs"]),
    ("nor does it while maestro is stopped", "src/runtime/active_config.rs", "previous_configuration", "Ok(None)", ["programs large_removals refused_files", "programs"]),
    ("one maestro of a host works on a file", "src/runtime/file_claim.rs", "on",
     "FileClaim { path: path.to_owned(), working_address: Default::default(),"
     " state: UnixListener::bind(socket_name(&path.join(std::process::id().to_string())))"
     ".map_or_else(State::Failed, State::Held) }", ["programs two_maestros", "programs"]),
    ("an instance that ends gives up its place", "src/runtime/peers.rs", "leave", "", ["programs members", "programs"]),
    ("so does a single maestro", "src/runtime/single.rs", "leave", "", ["programs two_maestros", "programs"]),
    ("foreign pages get no answer", "src/http/host.rs", "has", "true", ["lib", "programs"]),
    ("a notice that hangs is ended", "src/push/notify_command.rs", "run_command", "Ok(())", ["programs notifying", "programs"]),
    ("systemd hears that maestro is ready", "src/push/systemd.rs", "notify", "", ["programs systemd", "programs"]),
    ("a full log holds nothing up", "src/cli/log.rs", "log_without_waiting", "{ log_to_stderr(LogLevel::Info); Ok(()) }",
     ["programs log::", "programs"]),
    ("one save at a time", "src/config_store/etcd/lock.rs", "is_held", "Compare::version(\"-\", CompareOp::Equal, 0)",
     ["etcd"]),
    ("a half saved cluster is not read", "src/config_store/etcd/read.rs", "is_unmodified", "true", ["etcd"]),
    ("who has lost its place writes nothing", "src/config_store/etcd/membership/keep_alive.rs", "fencing_token",
     "FencingToken { key: self.key.clone() + \"-\", create_revision: 0 * since_revision }", ["etcd", "programs"]),
]

SWITCH = """
//! Chooses the change under which this program runs.
use std::sync::LazyLock;

static CHANGE: LazyLock<Option<usize>> = LazyLock::new(|| std::env::var("MAESTRO_CHANGE").ok()?.parse().ok());

pub fn is(number: usize) -> bool {
    *CHANGE == Some(number)
}
"""


def copy():
    """Copies what git knows, as it is in the work tree."""
    shutil.rmtree(COPY, ignore_errors=True)
    files = subprocess.run(["git", "ls-files", "-z"], cwd=ROOT, capture_output=True, check=True, text=True).stdout
    for file in files.split("\0")[:-1]:
        (COPY / file).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy2(ROOT / file, COPY / file)


def change_functions(changes):
    """Has each function return at once what it is to return."""
    for behaviour, path, function, returned, tests in FUNCTIONS:
        text = (COPY / path).read_text()
        begin = re.search(rf"^ *(pub(\([a-z_: ]+\))? )?(async )?fn {function}\b.*?\{{$", text, re.M | re.S)
        if not begin:
            sys.exit(f"noticed.py: {path} has no function {function}: mend the list of functions")
        number = len(changes)
        changes.append((f"not so: {behaviour} ({path}, {function})", str(number), tests))
        text = f"{text[:begin.end()]} if crate::changes::is({number}) {{ return {returned}; }}{text[begin.end():]}"
        (COPY / path).write_text(text)


def build(targets):
    """Builds the tests; returns the program of each."""
    selected = [word for target in targets for word in (["--lib"] if target == "lib" else ["--test", target])]
    command = ["cargo", "test", *PROFILE, "--no-run", "--locked", "--message-format=json", *selected]
    env = {**os.environ, "CARGO_TARGET_DIR": str(COPY.parent / "build")}
    built = subprocess.run(command, cwd=COPY, env=env, stdout=subprocess.PIPE, text=True)
    # Tests of the programs start simulated daemons.
    examples = [] if set(targets) <= {"worlds", "lib"} else ["cargo", "build", *PROFILE, "--locked", "--examples"]
    if built.returncode or (examples and subprocess.run(examples, cwd=COPY, env=env).returncode):
        sys.exit("noticed.py: the changed program cannot be built")
    messages = [json.loads(line) for line in built.stdout.splitlines() if line.startswith("{")]
    programs = [m for m in messages if m.get("executable") and m["profile"]["test"]]
    return {"lib" if m["target"]["kind"] == ["lib"] else m["target"]["name"]: m["executable"] for m in programs}


def noticing(programs, change, tests):
    """The first test that fails under a change."""
    for target, *arguments in map(str.split, tests):
        # Worlds compute, and several changes are tried at once; the others wait for processes.
        command = ["nice", programs[target], *arguments, f"--test-threads={1 if target == 'worlds' else 8}"]
        env = {**os.environ, "MAESTRO_CHANGE": change, "PROPTEST_RNG_SEED": "1", "MAESTRO_SIMULATION_NO_COSTS": "1"}
        # Tests find the examples beside the programs, which cargo would name.
        env["CARGO_BIN_EXE_maestro"] = str(COPY.parent / "build/debug/maestro")
        test = subprocess.Popen(
            command, cwd=COPY, env=env, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True, start_new_session=True
        )
        end = Timer(LONGEST_SECONDS, os.killpg, (test.pid, signal.SIGKILL))
        end.start()
        running = "nothing"
        for line in test.stdout:
            running = line.split()[1] if line.startswith("test ") else running
            if "FAILED" in line:
                break
        else:
            if test.wait() == 0:
                end.cancel()
                continue
        end.cancel()
        if test.poll() is None:
            os.killpg(test.pid, signal.SIGKILL)
        test.wait()
        return f"{target} {running}"
    return None


def main():
    options = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    options.add_argument("--check", action="store_true")
    options.add_argument("words", nargs="*", metavar="WORD")
    options = options.parse_args()

    changes = []
    copy()
    change_functions(changes)
    (COPY / "src/changes.rs").write_text(SWITCH)
    with (COPY / "src/lib.rs").open("a") as lib:
        lib.write("\n#[allow(missing_docs)]\npub mod changes;\n")
    if options.check:
        env = {**os.environ, "CARGO_TARGET_DIR": str(COPY.parent / "build")}
        if subprocess.run(["cargo", "check", "--locked", "--lib", "--profile", "test"], cwd=COPY, env=env).returncode:
            sys.exit("noticed.py: the changed program cannot be built")
        print(f"{len(changes)} changes compile")
        return
    if options.words:
        changes = [change for change in changes if any(word in change[0] for word in options.words)]

    programs = build(sorted({test.split()[0] for _, _, tests in changes for test in tests}))
    for target in programs:
        if noticed := noticing(programs, "", [target]):
            sys.exit(f"noticed.py: fails without any change: {noticed}")
    unnoticed = 0
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        tried = pool.map(lambda change: noticing(programs, *change[1:]), changes)
        for (what, _, _), noticed in zip(changes, tried):
            unnoticed += noticed is None
            print(f"{what}: {noticed or 'UNNOTICED'}", flush=True)
    print(f"{len(changes) - unnoticed} of {len(changes)} changes are noticed")


main()
