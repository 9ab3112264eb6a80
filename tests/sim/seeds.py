"""Runs new seeds of the random simulations for a given time, and prints the command that replays each failure.

The exit code is 0 if all seeds passed, 1 if one failed, and 2 if the simulations could not be run.
"""

import argparse
import contextlib
import itertools
import os
import re
import secrets
import shlex
import signal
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
WHOLE_SYSTEM_SHARE = 0.85  # of the time
FAILED_FACTOR = 3  # for the weight of a simulation that has failed within RECENT_SECONDS
RECENT_SECONDS = 30 * 24 * 3600
VERDICT = re.compile(r"^--- FAILED.*|check failed.*|^\[  ERROR   \].*", re.MULTILINE)


@dataclass(eq=False)
class Simulation:
    """A program that runs the seed in QFS_SEED, and its results so far."""

    name: str
    program: str
    test: str = ""
    weight: int = 1  # within its group
    arguments: tuple[str, ...] = ()
    failed_recently: bool = False
    runs: int = 0
    failures: int = 0
    seconds: float = 0

    def command(self, build: Path, seed: int) -> list[str]:
        """Returns the command that runs one seed."""
        only = [f"QFS_ONLY={self.test}"] if self.test else []
        return ["env", *only, f"QFS_SEED={seed}", str(build / self.program), *self.arguments]


# These run clients against clusters of production servers, under all kinds of faults.
WHOLE_SYSTEM = [
    Simulation("mounts", "tests/sim/test_sim_mounts", weight=8),
    Simulation("laws", "tests/sim/laws/test_sim_laws", "test_laws", 8),
    Simulation("laws-disks", "tests/sim/laws/test_sim_laws", "test_laws_on_failing_disks", 4),
    Simulation("cluster", "tests/sim/test_sim_cluster", "test_swarm", 4),
    Simulation("standby", "tests/sim/standby/test_sim_standby", "test_faults", 4),
    Simulation("cluster-churn", "tests/sim/test_sim_cluster", "test_churn"),
    Simulation("full-member", "tests/sim/laws/test_sim_full_member", "test_every_moment"),
]
PARTS = [
    Simulation("locks", "tests/sim/test_sim_lock_faults", "test_locks_under_faults", 2),
    Simulation("kept", "tests/sim/test_sim_kept", "test_random_changes_from_all_clients"),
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
SIMULATIONS = WHOLE_SYSTEM + PARTS


def failures_folder() -> Path:
    """Returns the folder that has a file for each simulation that has failed, with the time of its last failure."""
    return Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "quorumfs", "seeds")


def has_failed_recently(simulation: Simulation) -> bool:
    """Returns whether an earlier campaign of this user has found a failure of the simulation."""
    try:
        return time.time() - (failures_folder() / simulation.name).stat().st_mtime < RECENT_SECONDS
    except OSError:
        return False


def remember_failure(simulation: Simulation, command: str) -> None:
    """Gives the simulation more time from now on. A folder that cannot be written affects only later campaigns."""
    simulation.failed_recently = True
    with contextlib.suppress(OSError):
        failures_folder().mkdir(parents=True, exist_ok=True)
        (failures_folder() / simulation.name).write_text(command + "\n")


def shares_of(simulations: list[Simulation]) -> dict[str, float]:
    """Returns each simulation's share of the time. Failures of the parts take no time from the whole system."""
    weights = {s.name: s.weight * (FAILED_FACTOR if s.failed_recently else 1) for s in simulations}
    shares = {}
    for group, share in ((WHOLE_SYSTEM, WHOLE_SYSTEM_SHARE), (PARTS, 1 - WHOLE_SYSTEM_SHARE)):
        names = [s.name for s in group if s.name in weights]
        shares.update({name: share * weights[name] / sum(weights[other] for other in names) for name in names})
    return {name: share / sum(shares.values()) for name, share in shares.items()}


def failure_of(command: list[str]) -> str | None:
    """Runs one seed, and returns why it has failed."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith("QFS_")}
    try:
        result = subprocess.run(command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                errors="replace", timeout=RUN_SECONDS_MAX, check=False)
    except subprocess.TimeoutExpired:
        return f"it did not end within {RUN_SECONDS_MAX} s"
    if result.returncode == -signal.SIGINT:
        raise KeyboardInterrupt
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

    def choose(self) -> Simulation:
        """Returns the simulation for the next seed. The parts wait while they have used more than their share."""
        shares = shares_of(self.simulations)
        whole = [s for s in self.simulations if s in WHOLE_SYSTEM]
        is_behind = sum(s.seconds for s in whole) <= WHOLE_SYSTEM_SHARE * sum(s.seconds for s in self.simulations)
        return min(whole if whole and is_behind else self.simulations, key=lambda s: s.seconds / shares[s.name])

    def work(self) -> None:
        """Runs one seed after another until the time is over."""
        while time.monotonic() < self.deadline:
            with self.lock:
                simulation = self.choose()
                command = simulation.command(self.build, next(self.seeds))
            start = time.monotonic()
            failure = failure_of(command)
            with self.lock:
                simulation.runs += 1
                simulation.seconds += time.monotonic() - start
                if failure:
                    simulation.failures += 1
                    remember_failure(simulation, shlex.join(command[1:]))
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
    parser.add_argument("--list", action="store_true", help="print the simulations and their shares of the time")
    options = parser.parse_args()
    for name in set(options.names) - {s.name for s in SIMULATIONS}:
        parser.error(f"there is no simulation '{name}'; --list prints their names")
    if not (options.minutes > 0 and options.jobs > 0 and options.first > 0):
        parser.error("--minutes, --jobs and --first must be positive")
    return options


def report(simulations: list[Simulation]) -> None:
    """Prints the counts of each simulation, because the cheap ones would dominate a total."""
    seconds = sum(s.seconds for s in simulations) or 1
    for s in simulations:
        print(f"{s.name:14} {s.runs:6} seeds {s.failures:4} failed {s.seconds:6.0f} s {s.seconds / seconds:4.0%}")
    whole = sum(s.seconds for s in simulations if s in WHOLE_SYSTEM)
    failed = ", ".join(f"{s.failures} of {s.runs} in {s.name}" for s in simulations if s.failures)
    print(f"the simulations of the whole system had {whole / seconds:.0%} of the time")
    print(f"seeds failed: {failed}" if failed else "no seed failed")


def main() -> int:
    """Builds the simulations, runs the campaign and prints its counts."""
    options = parse_options()
    chosen = [s for s in SIMULATIONS if not options.names or s.name in options.names]
    for s in chosen:
        s.failed_recently = has_failed_recently(s)
    if options.list:
        shares = shares_of(chosen)
        for s in chosen:
            print(f"{s.name:14} {shares[s.name]:4.0%}{'  has failed recently' if s.failed_recently else ''}")
        return 0
    ninja = ["ninja", "--quiet", "-C", str(options.build_dir), *(s.program for s in chosen)]
    if not (options.build_dir / "build.ninja").exists() or subprocess.call(ninja):
        print(f"seeds: cannot build the simulations in {options.build_dir}; run scripts/test first", file=sys.stderr)
        return 2
    print(f"running seeds from {options.first} for {options.minutes:g} minutes", flush=True)
    try:
        Campaign(chosen, options).run(options.jobs)
    finally:
        report(chosen)
    return 1 if any(s.failures for s in chosen) else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
