"""Runs the random tests with new seeds until the time is up, and then lists the failures by class and rule.

First runs the checks that are too slow for CI: every scenario in every variant, and the scale benchmark. If MINUTES is
0, that is all. Otherwise the property tests outside the simulation get a new seed, and each stored scenario five new
values of `latencies`. These parts always run to their end.

The exit status is 1 only for a failure that blocks a release. A broken cost of a new world or a stored scenario is only
listed, unless the status has missed a loss.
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
from collections import Counter, defaultdict
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

PROFILE = ["--locked", "--profile", "long-run"]
VARIANTS = ["peers", "advertise", "aliased", "sets"]
# The classes of tests/worlds/harness/judgement.rs, the worst first, and one for the failures of all other checks.
CLASSES = ["Safety", "Recovery", "PromisedCost", "Other"]
WORLD_TIMEOUT_S = 300
# From FIRST_NEW_SEED in tests/worlds/harness/seeds.rs on.
NEW_SEEDS = range(10**6, 10**8)
STORED = Path("tests/worlds/regressions")
NEW_LATENCIES = 5
# A smaller sample says little about the share of failures that had a loss limit.
MIN_COUNTED_FAILURES = 100


def functions(directory):
    """Yields the module path, the name and the text of each test function."""
    for path in sorted(Path(directory).rglob("*.rs")):
        module = [part for part in path.relative_to(directory).with_suffix("").parts if part != "mod"]
        for found in re.finditer(r"^( *)#\[test\]\n *(?:pub\(crate\) )?fn (\w+).*?^\1}", path.read_text(), re.MULTILINE | re.DOTALL):
            yield module, found[2], found[0]


def is_property(text):
    """Only the tests of proptest have parameters."""
    return not re.match(r"[^(]*\(\)", text)


def build_worlds():
    command = ["cargo", "test", *PROFILE, "--test", "worlds", "--no-run", "--message-format", "json-render-diagnostics"]
    messages = map(json.loads, subprocess.check_output(command, text=True).splitlines())
    return next(each["executable"] for each in messages if each.get("target", {}).get("name") == "worlds")


def rule_of(output):
    """Returns the worst class and rule that a failed test names. Without any, its message stands for the rule."""
    if broken := re.findall(rf"\[({'|'.join(CLASSES)}): (\w+)\]", output):
        return min(broken, key=lambda each: CLASSES.index(each[0]))
    found = re.search(r"panicked at .*\n(.*)", output)
    text = found[1] if found else (output.strip().splitlines() or ["no output"])[-1]
    return "Other", re.sub(r"\d[\d.]*", "N", text)[:100]


def blocks_release(output, is_drawn):
    """`is_drawn` says that nobody has written the scenario to hold in this variant, or with these latencies."""
    return not is_drawn or rule_of(output)[0] != "PromisedCost" or "[PromisedCost: MissedAlarm]" in output


def print_failures(heading, failures):
    groups = defaultdict(list)
    for rule, command in failures:
        groups[rule].append(command)
    if groups:
        print(f"\nlong_run.sh: {heading}")
    for rule in sorted(groups, key=lambda rule: (CLASSES.index(rule[0]), -len(groups[rule]), rule)):
        print(f"\n{len(groups[rule])} x {': '.join(rule)}", *groups[rule], sep="\n    ")


class LongRun:
    def __init__(self):
        self.program = build_worlds()
        self.failures = []
        self.broken_costs = []
        self.loss_limits = []
        self.ldmsd_defects = []

    def run(self, variables, command, timeout=None):
        """Returns whether a command has succeeded, and its output."""
        quick = {"RUST_BACKTRACE": "0", "PROPTEST_MAX_SHRINK_ITERS": "0", "MAESTRO_SIMULATION_NO_SHRINKING": "1"}
        try:
            done = subprocess.run(
                command, env=os.environ | quick | variables, capture_output=True, text=True, timeout=timeout, check=False
            )
        except subprocess.TimeoutExpired:
            return False, "the test does not end"
        return done.returncode == 0, done.stderr + done.stdout

    def fail(self, variables, command, output, is_drawn):
        line = shlex.join([*(f"{name}={value}" for name, value in variables.items()), *command])
        rule = rule_of(output)
        blocks = blocks_release(output, is_drawn)
        print(f"long_run.sh: {'FAILED' if blocks else 'broken cost'}: {': '.join(rule)}: {line}", flush=True)
        (self.failures if blocks else self.broken_costs).append((rule, line))

    def cargo_test(self, variables, options, filters=()):
        command = ["cargo", "test", *options, "--no-fail-fast", "--"]
        print("long_run.sh:", *variables.values(), *command[:-2], flush=True)
        passed, output = self.run(variables, [*command, *filters])
        if not passed:
            sections = re.split(r"^---- (\S+) stdout ----$", output, flags=re.MULTILINE)[1:] or ["", output]
            for test, text in zip(sections[::2], sections[1::2], strict=True):
                self.fail(variables, [*command, test], text, is_drawn=test.startswith("regressions::"))

    def slow_checks(self):
        for variant in VARIANTS:
            # The results of these tests hold only for the variants that they state.
            skipped = ["--skip", "totals", "--skip", "open_scenarios"]
            self.cargo_test({"MAESTRO_SIMULATION_VARIANT": variant}, [*PROFILE, "--test", "worlds"], skipped)
        subprocess.run(["cargo", "build", *PROFILE, "--example", "ldmsd_sim"], check=True)
        self.cargo_test({}, [*PROFILE, "--bench", "scale"])

    def properties(self, seed):
        # Optimizing these targets would take longer than running them.
        tests = itertools.chain(*map(functions, ["src", "tests/daemons", "tests/files"]))
        properties = [name for _, name, text in tests if is_property(text)]
        targets = ["--locked", "--lib", "--test", "daemons", "--test", "files"]
        self.cargo_test({"PROPTEST_RNG_SEED": str(seed)}, targets, [*properties, "fuzzed"])

    def stored_scenario(self, name, latencies):
        variables = {"MAESTRO_SIMULATION_CASE": name, "MAESTRO_SIMULATION_LATENCIES": f"{latencies}..{latencies + 1}"}
        test = "regressions::open_scenarios" if name.startswith("open/") else "regressions::stored_scenarios"
        passed, output = self.run(variables, [self.program, "--exact", test], WORLD_TIMEOUT_S)
        if not passed or " 1 passed" not in output:
            self.fail(variables, ["cargo", "test", *PROFILE, "--test", "worlds", test], output, is_drawn=True)

    def stored_scenarios(self, seeds, cores):
        names = sorted(str(path.relative_to(STORED)) for path in STORED.rglob("*.y*ml"))
        with ThreadPoolExecutor(cores) as pool:
            for latencies in seeds.sample(NEW_SEEDS, NEW_LATENCIES):
                print(f"long_run.sh: {len(names)} stored scenarios with the latencies {latencies}", flush=True)
                list(pool.map(self.stored_scenario, names, itertools.repeat(latencies)))

    def world(self, test, seed):
        variables = {"MAESTRO_SIMULATION_SEED": str(seed)}
        passed, output = self.run(variables, [self.program, "--exact", test, "--show-output"], WORLD_TIMEOUT_S)
        self.loss_limits.extend(re.findall(r"(\d+) of (\d+) aggregator failures had a loss limit", output))
        for count, defect in re.findall(r"accepted (\d+) x the ldmsd defect (\w+)", output):
            self.ldmsd_defects.extend([defect] * int(count))
        if not passed or " 1 passed" not in output:
            self.fail(variables, ["cargo", "test", *PROFILE, "--test", "worlds", test], output, is_drawn=True)

    def worlds(self, tests, seeds, deadline, most):
        """Runs each test in turn, at least once, until the deadline or `most` runs. Returns the number of runs."""
        count = 0
        for test in itertools.islice(itertools.cycle(tests), most):
            if count >= len(tests) and time.monotonic() >= deadline:
                break
            self.world(test, seeds.choice(NEW_SEEDS))
            count += 1
        return count

    def report(self):
        """Prints the result, and returns the exit status."""
        limited, total = (sum(int(counts[column]) for counts in self.loss_limits) for column in (0, 1))
        if total:
            print(f"long_run.sh: {limited} of {total} aggregator failures had a loss limit")
        if total >= MIN_COUNTED_FAILURES and 2 * limited < total:
            rule = ("Other", "fewer than half of the failures had a loss limit")
            self.failures.append((rule, "tests/long_run.sh --only ''"))
        for defect, count in sorted(Counter(self.ldmsd_defects).items()):
            print(f"long_run.sh: accepted {count} x the ldmsd defect {defect}")
        print_failures("these broken costs block no release:", self.broken_costs)
        print_failures("these failures block a release:", self.failures)
        result = f"FAILED: {len(self.failures)}" if self.failures else "passed"
        print(f"\nlong_run.sh: {result}; broken costs: {len(self.broken_costs)}")
        return 1 if self.failures else 0


def main():
    parser = argparse.ArgumentParser(prog="tests/long_run.sh", description=__doc__)
    parser.add_argument("minutes", nargs="?", type=float, default=28, help="the time budget, with builds (default: 28)")
    parser.add_argument("seed", nargs="?", type=int, default=random.randrange(10**8), help="determines all other seeds")
    part = parser.add_mutually_exclusive_group()
    part.add_argument("--stored", action="store_true", help="run only the stored scenarios, with new latencies")
    part.add_argument("--only", metavar="TEXT", help="run only the random worlds whose names contain TEXT; '' for all")
    parser.add_argument("--worlds", metavar="COUNT", type=int, help="end after COUNT new worlds, if time is left")
    arguments = parser.parse_args()
    deadline = time.monotonic() + 60 * arguments.minutes
    tests = [("::".join([*module, name]), text) for module, name, text in functions("tests/worlds")]
    tests = [test for test, text in tests if "run_random_worlds(" in text and (arguments.only or "") in test]
    if not tests:
        sys.exit(f"long_run.sh: no random test has `{arguments.only}` in its name")

    print(f"long_run.sh: {arguments.minutes:g} minutes with the seed {arguments.seed}", flush=True)
    run = LongRun()
    cores = len(os.sched_getaffinity(0))
    if arguments.stored:
        run.stored_scenarios(random.Random(arguments.seed), cores)
        return run.report()
    if arguments.only is None:
        run.slow_checks()
        if arguments.minutes == 0:
            return run.report()
        run.properties(arguments.seed)
        run.stored_scenarios(random.Random(arguments.seed), cores)

    def work(core):
        most = None if arguments.worlds is None else len(range(core, arguments.worlds, cores))
        return run.worlds(tests, random.Random(f"{arguments.seed} {core}"), deadline, most)

    with ThreadPoolExecutor(cores) as pool:
        count = sum(pool.map(work, range(cores)))
    print(f"long_run.sh: {count} new seeds in {len(tests)} random tests")
    return run.report()


if __name__ == "__main__":
    sys.exit(main())
