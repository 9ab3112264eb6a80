"""Runs new seeds of the random simulations for a given time, and prints the command that replays each failure.

The exit code is 0 if all seeds passed, 1 if one failed, and 2 if the simulations could not be run.
"""

import argparse
import itertools
import os
import re
import secrets
import shlex
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

# The tests use lower seeds, and those do not draw all features.
FIRST_SEEDS = range(10**7, 10**12)
RUN_SECONDS_MAX = 1800
VERDICT = re.compile(r"^--- FAILED.*|check failed.*|^\[  ERROR   \].*", re.MULTILINE)


@dataclass
class Simulation:
    """A program that runs the seed in QFS_SEED, and its results so far."""

    name: str
    program: str
    test: str = ""
    share: int = 1  # of the time
    arguments: tuple[str, ...] = ()
    runs: int = 0
    failures: int = 0
    seconds: float = 0

    def command(self, build: Path, seed: int) -> list[str]:
        """Returns the command that runs one seed."""
        only = [f"QFS_ONLY={self.test}"] if self.test else []
        return ["env", *only, f"QFS_SEED={seed}", str(build / self.program), *self.arguments]


SIMULATIONS = [
    Simulation("laws", "tests/sim/laws/test_sim_laws", "test_laws", 16),
    Simulation("laws-disks", "tests/sim/laws/test_sim_laws", "test_failing_disks", 8),
    Simulation("full-member", "tests/sim/laws/test_sim_full_member", "test_every_moment"),
    Simulation("standby", "tests/sim/standby/test_sim_standby", "test_faults", 8),
    Simulation("cluster", "tests/sim/test_sim_cluster", "test_swarm", 8),
    Simulation("cluster-churn", "tests/sim/test_sim_cluster", "test_churn", 2),
    Simulation("mounts", "tests/sim/test_sim_mounts", share=6),
    Simulation("locks", "tests/sim/test_sim_lock_faults", "test_locks_under_faults", 2),
    Simulation("members", "tests/sim/test_sim_member", "test_churn"),
    Simulation("relay", "tests/sim/test_sim_relay", "test_random_faults"),
    Simulation("thin", "tests/sim/test_sim_thin", "test_random_faults", 2),
    Simulation("loans", "tests/explore/test_loans_model", "cached_names_are_true_and_calls_end"),
    Simulation("core", "tests/unit/raft/test_raft_core_cluster"),
    Simulation("log", "tests/unit/raft/test_raft_log"),
    Simulation("scheduler", "tests/unit/mr/test_mr_sched", "random_jobs"),
    Simulation("lab-raft", "tests/lab/test_lab_sim", arguments=("raft", "1")),
    Simulation("lab-kv", "tests/lab/test_lab_sim", arguments=("kv", "1")),
]


def failure_of(command: list[str]) -> str | None:
    """Runs one seed, and returns why it has failed."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith("QFS_")}
    try:
        result = subprocess.run(command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                errors="replace", timeout=RUN_SECONDS_MAX, check=False)
    except subprocess.TimeoutExpired:
        return f"it did not end within {RUN_SECONDS_MAX} s"
    if result.returncode == 0:
        return "the program has no such test" if "] 0 test(s) run" in result.stdout else None
    verdict = VERDICT.search(result.stdout)
    return verdict.group() if verdict else f"exit status {result.returncode}"


class Campaign:
    """Gives each seed to the simulation that is furthest below its share of the time."""

    def __init__(self, simulations: list[Simulation], options: argparse.Namespace) -> None:
        self.simulations = simulations
        self.build = options.build_dir
        self.seeds = itertools.count(options.first)
        self.deadline = time.monotonic() + 60 * options.minutes
        self.lock = threading.Lock()

    def work(self) -> None:
        """Runs one seed after another until the time is over."""
        while time.monotonic() < self.deadline:
            with self.lock:
                simulation = min(self.simulations, key=lambda s: s.seconds / s.share)
                command = simulation.command(self.build, next(self.seeds))
            start = time.monotonic()
            failure = failure_of(command)
            with self.lock:
                simulation.runs += 1
                simulation.seconds += time.monotonic() - start
                if failure:
                    simulation.failures += 1
                    print(f"FAILED  {shlex.join(command[1:])}\n        {failure}", flush=True)

    def run(self, jobs: int) -> None:
        """Runs so many seeds at a time."""
        with ThreadPoolExecutor(jobs) as pool:
            try:
                for worker in [pool.submit(self.work) for _ in range(jobs)]:
                    worker.result()
            finally:
                self.deadline = 0


def parse_options() -> argparse.Namespace:
    """Returns the command line's options, or exits with a usage error."""
    parser = argparse.ArgumentParser(prog="scripts/seeds", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help="run only these simulations")
    parser.add_argument("--minutes", type=float, default=20, help="start no seed after this time (default 20)")
    parser.add_argument("--jobs", type=int, default=len(os.sched_getaffinity(0)), help="default: one for each core")
    parser.add_argument("--first", type=int, default=secrets.choice(FIRST_SEEDS),
                        help="the first seed (default: random)")
    parser.add_argument("--build-dir", type=Path, default=Path("build"), help="default: build")
    parser.add_argument("--list", action="store_true", help="print the names of the simulations")
    options = parser.parse_args()
    for name in set(options.names) - {s.name for s in SIMULATIONS}:
        parser.error(f"there is no simulation '{name}'; --list prints their names")
    if not (options.minutes > 0 and options.jobs > 0 and options.first > 0):
        parser.error("--minutes, --jobs and --first must be positive")
    return options


def main() -> int:
    """Builds the simulations, runs the campaign and prints its totals."""
    options = parse_options()
    chosen = [s for s in SIMULATIONS if not options.names or s.name in options.names]
    if options.list:
        print("\n".join(s.name for s in chosen))
        return 0
    ninja = ["ninja", "--quiet", "-C", str(options.build_dir), *(s.program for s in chosen)]
    if not (options.build_dir / "build.ninja").exists() or subprocess.call(ninja):
        print(f"seeds: cannot build the simulations in {options.build_dir}; run scripts/test first", file=sys.stderr)
        return 2
    print(f"running seeds from {options.first} for {options.minutes:g} minutes", flush=True)
    Campaign(chosen, options).run(options.jobs)
    for s in chosen:
        print(f"{s.name:14} {s.runs:6} seeds {s.failures:4} failed {s.seconds:6.0f} s")
    failures = sum(s.failures for s in chosen)
    print(f"{failures} of {sum(s.runs for s in chosen)} seeds failed")
    return 1 if failures else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
