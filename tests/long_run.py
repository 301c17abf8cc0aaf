"""Runs the random tests with new seeds until the time is up, and then lists the failures by message.

First runs the checks that are too slow for CI: every scenario in every variant, the property tests outside the
simulation with a new seed, and the scale benchmark. These always run to their end.
"""

import argparse
import itertools
import json
import os
import random
import re
import shlex
import subprocess
import sys
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

PROFILE = ["--locked", "--profile", "long-run"]
VARIANTS = ["peers", "advertise", "aliased", "sets"]
WORLD_TIMEOUT_S = 300
# A smaller sample says little about the share of failures that had a loss limit.
MIN_COUNTED_FAILURES = 100


def functions(directory):
    """Yields the module path, the name and the text of each test function."""
    for path in sorted(Path(directory).rglob("*.rs")):
        module = [part for part in path.relative_to(directory).with_suffix("").parts if part != "mod"]
        for found in re.finditer(r"^( *)#\[test\]\n *fn (\w+).*?^\1}", path.read_text(), re.MULTILINE | re.DOTALL):
            yield module, found[2], found[0]


def is_property(text):
    """Only the tests of proptest have parameters."""
    return not re.match(r"[^(]*\(\)", text)


def build_worlds():
    command = ["cargo", "test", *PROFILE, "--test", "worlds", "--no-run", "--message-format", "json-render-diagnostics"]
    messages = map(json.loads, subprocess.check_output(command, text=True).splitlines())
    return next(each["executable"] for each in messages if each.get("target", {}).get("name") == "worlds")


def message_of(output):
    """Returns the first complaint of a failed test, without the numbers and sets in which similar failures differ."""
    output = output.partition("minimal failing input")[0]
    found = re.search(r'^ +"(.* .*)",$', output, re.MULTILINE) or re.search(r"panicked at .*\n(.*)", output)
    text = found[1] if found else (output.strip().splitlines() or ["no output"])[-1]
    return re.sub(r"\d[\d.]*", "N", re.sub(r"[\w-]+/\w+", "SET", text))[:100]


class LongRun:
    def __init__(self):
        self.program = build_worlds()
        self.failures = []
        self.loss_limits = []

    def run(self, variables, command, timeout=None):
        """Returns whether a command has succeeded, and its output."""
        quick = {"RUST_BACKTRACE": "0", "PROPTEST_MAX_SHRINK_ITERS": "0"}
        try:
            done = subprocess.run(
                command, env=os.environ | quick | variables, capture_output=True, text=True, timeout=timeout, check=False
            )
        except subprocess.TimeoutExpired:
            return False, "the test does not end"
        return done.returncode == 0, done.stderr + done.stdout

    def fail(self, variables, command, output):
        line = shlex.join([*(f"{name}={value}" for name, value in variables.items()), *command])
        print(f"long_run.sh: FAILED: {line}", flush=True)
        self.failures.append((message_of(output), line))

    def cargo_test(self, variables, options, filters=()):
        command = ["cargo", "test", *options, "--no-fail-fast", "--"]
        print("long_run.sh:", *variables.values(), *command[:-2], flush=True)
        passed, output = self.run(variables, [*command, *filters])
        if not passed:
            sections = re.split(r"^---- (\S+) stdout ----$", output, flags=re.MULTILINE)[1:] or ["", output]
            for test, text in zip(sections[::2], sections[1::2], strict=True):
                self.fail(variables, [*command, test], text)

    def slow_checks(self, seed):
        for variant in VARIANTS:
            self.cargo_test({"MAESTRO_SIMULATION_VARIANT": variant}, [*PROFILE, "--test", "worlds"])
        # Optimizing these targets would take longer than running them.
        tests = itertools.chain(*map(functions, ["src", "tests/daemons", "tests/files"]))
        properties = [name for _, name, text in tests if is_property(text)]
        targets = ["--locked", "--lib", "--test", "daemons", "--test", "files"]
        self.cargo_test({"PROPTEST_RNG_SEED": str(seed)}, targets, [*properties, "fuzzed"])
        subprocess.run(["cargo", "build", *PROFILE, "--example", "ldmsd_sim"], check=True)
        self.cargo_test({}, [*PROFILE, "--bench", "scale"])

    def world(self, test, text, seed):
        variables = {"MAESTRO_SIMULATION_SEED": str(seed)}
        if is_property(text):
            variant = VARIANTS[seed % len(VARIANTS)]
            variables = {"PROPTEST_RNG_SEED": str(seed), "PROPTEST_CASES": "1", "MAESTRO_SIMULATION_VARIANT": variant}
        passed, output = self.run(variables, [self.program, "--exact", test, "--show-output"], WORLD_TIMEOUT_S)
        self.loss_limits.extend(re.findall(r"(\d+) of (\d+) aggregator failures had a loss limit", output))
        if not passed or " 1 passed" not in output:
            self.fail(variables, ["cargo", "test", *PROFILE, "--test", "worlds", test], output)

    def worlds(self, tests, seeds, deadline):
        """Runs each test in turn, at least once. Returns the number of runs."""
        count = 0
        for test, text in itertools.cycle(tests):
            if count >= len(tests) and time.monotonic() >= deadline:
                break
            self.world(test, text, seeds.randrange(10**6, 10**8))
            count += 1
        return count

    def report(self):
        """Prints the result, and returns the exit status."""
        limited, total = (sum(int(counts[column]) for counts in self.loss_limits) for column in (0, 1))
        print(f"long_run.sh: {limited} of {total} aggregator failures had a loss limit")
        if total >= MIN_COUNTED_FAILURES and 2 * limited < total:
            self.failures.append(("fewer than half of the failures had a loss limit", "tests/long_run.sh --only ''"))
        groups = defaultdict(list)
        for message, command in self.failures:
            groups[message].append(command)
        for message, commands in sorted(groups.items(), key=lambda group: -len(group[1])):
            print(f"\n{len(commands)} x {message}", *commands, sep="\n    ")
        print(f"\nlong_run.sh: FAILED: {len(self.failures)}" if groups else "long_run.sh: nothing found")
        return 1 if groups else 0


def main():
    parser = argparse.ArgumentParser(prog="tests/long_run.sh", description=__doc__)
    parser.add_argument("minutes", nargs="?", type=float, default=28, help="the time budget, with builds (default: 28)")
    parser.add_argument("seed", nargs="?", type=int, default=random.randrange(10**8), help="determines all other seeds")
    parser.add_argument("--only", metavar="TEXT", help="run only the random worlds whose names contain TEXT; '' for all")
    arguments = parser.parse_args()
    deadline = time.monotonic() + 60 * arguments.minutes
    tests = [("::".join([*module, name]), text) for module, name, text in functions("tests/worlds")]
    tests = [(test, text) for test, text in tests if "chosen_seeds(" in text or is_property(text)]
    tests = [(test, text) for test, text in tests if (arguments.only or "") in test]
    if not tests:
        sys.exit(f"long_run.sh: no random test has `{arguments.only}` in its name")

    print(f"long_run.sh: {arguments.minutes:g} minutes with the seed {arguments.seed}", flush=True)
    run = LongRun()
    if arguments.only is None:
        run.slow_checks(arguments.seed)
    streams = [random.Random(f"{arguments.seed} {core}") for core in range(len(os.sched_getaffinity(0)))]
    with ThreadPoolExecutor(len(streams)) as pool:
        count = sum(pool.map(lambda seeds: run.worlds(tests, seeds, deadline), streams))
    print(f"long_run.sh: {count} new seeds in {len(tests)} random tests")
    return run.report()


if __name__ == "__main__":
    sys.exit(main())
