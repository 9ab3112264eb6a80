"""Runs a fixed number of new seeds of the random simulations, and prints the command that replays each failure.

The exit code is 0 if all seeds passed, 1 if one failed, and 2 if the simulations could not be run.
"""

import argparse
import os
import re
import secrets
import shlex
import signal
import subprocess
import sys
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

# The tests use lower seeds, and those do not draw all features.
FIRST_SEEDS = range(10**7, 10**12)
RUN_SECONDS_MAX = 1800
USUAL_SEEDS = 1000  # of the whole system
JUDGMENT = re.compile(r"^--- JUDGMENT (law \d+)", re.MULTILINE)
VERDICT = re.compile(r"^--- FAILED.*|check failed.*|^\[  ERROR   \].*", re.MULTILINE)


@dataclass(eq=False)
class Simulation:
    """A program that runs the seed in QFS_SEED, and its results so far."""

    name: str
    program: str
    test: str = ""
    seeds: int = 10  # in a campaign of USUAL_SEEDS
    arguments: tuple[str, ...] = ()
    judgments: Counter[str] = field(default_factory=Counter)  # runs by law
    runs: int = 0
    failures: int = 0
    seconds: float = 0

    def count(self, total: int) -> int:
        """Returns its number of seeds if the whole system gets that many."""
        return max(1, round(self.seeds * total / USUAL_SEEDS))

    def command(self, build: Path, seed: int) -> list[str]:
        """Returns the command that runs one seed."""
        only = [f"QFS_ONLY={self.test}"] if self.test else []
        return ["env", *only, f"QFS_SEED={seed}", str(build / self.program), *self.arguments]


# These run clients against clusters of production servers, under all kinds of faults.
WHOLE_SYSTEM = [
    Simulation("mounts", "tests/sim/test_sim_mounts", seeds=250),
    Simulation("laws", "tests/sim/laws/test_sim_laws", "test_laws", 200),
    Simulation("laws-disks", "tests/sim/laws/test_sim_laws", "test_laws_on_failing_disks", 120),
    Simulation("laws-volumes", "tests/sim/laws/test_sim_laws", "test_laws_with_parity_volumes", 70),
    Simulation("laws-protection", "tests/sim/laws/test_sim_laws", "test_laws_with_late_protection", 60),
    Simulation("cluster", "tests/sim/test_sim_cluster", "test_swarm", 120),
    Simulation("standby", "tests/sim/standby/test_sim_standby", "test_faults", 120),
    Simulation("cluster-churn", "tests/sim/test_sim_cluster", "test_churn", 30),
    Simulation("full-member", "tests/sim/laws/test_sim_full_member", "test_every_moment", 30),
]
PARTS = [
    Simulation("unsent", "tests/sim/standby/test_sim_unsent",
               "random_changes_of_protection_keep_each_copy_equal_to_its_origin", 100),
    Simulation("locks", "tests/sim/test_sim_lock_faults", "test_locks_under_faults", 20),
    Simulation("exclusive", "tests/sim/test_sim_exclusive", "test_one_writer_under_faults", 20),
    Simulation("kept", "tests/sim/test_sim_kept", "test_random_changes_from_all_clients"),
    Simulation("kept-rule", "tests/sim/test_sim_kept_rule", "test_two_mounts_map_the_same_files"),
    Simulation("members", "tests/sim/test_sim_member", "test_churn"),
    Simulation("relay", "tests/sim/test_sim_relay", "test_random_faults"),
    Simulation("thin", "tests/sim/test_sim_thin", "test_random_faults", 20),
    Simulation("loans", "tests/explore/test_loans_model", "cached_names_are_true_and_calls_end"),
    Simulation("core", "tests/unit/raft/test_raft_core_cluster"),
    Simulation("log", "tests/unit/raft/test_raft_log"),
    Simulation("scheduler", "tests/unit/mr/test_mr_sched", "random_jobs"),
    Simulation("lab-raft", "tests/lab/test_lab_sim", arguments=("raft", "1")),
    Simulation("lab-kv", "tests/lab/test_lab_sim", arguments=("kv", "1")),
]
SIMULATIONS = WHOLE_SYSTEM + PARTS


def run_seed(command: list[str]) -> tuple[str | None, set[str]]:
    """Returns why the seed has failed, and the laws whose judgments it has counted."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith("QFS_")}
    try:
        result = subprocess.run(command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                errors="replace", timeout=RUN_SECONDS_MAX, check=False)
    except subprocess.TimeoutExpired:
        return f"it did not end within {RUN_SECONDS_MAX} s", set()
    if result.returncode == -signal.SIGINT:
        raise KeyboardInterrupt
    judgments = set(JUDGMENT.findall(result.stdout))
    if result.returncode == 0:
        counts = set(re.findall(r"\] (\d+) test\(s\) run", result.stdout))  # one for each group of tests
        return "the program has no such test" if counts == {"0"} else None, judgments
    verdict = VERDICT.search(result.stdout)
    return verdict.group() if verdict else f"exit status {result.returncode}", judgments


def run_simulation(simulation: Simulation, options: argparse.Namespace) -> None:
    """Runs its seeds, which depend only on --first and --seeds."""
    commands = [simulation.command(options.build_dir, options.first + i)
                for i in range(simulation.count(options.seeds))]
    start = time.monotonic()
    pool = ThreadPoolExecutor(options.jobs)
    try:
        for command, (failure, judgments) in zip(commands, pool.map(run_seed, commands)):
            simulation.runs += 1
            simulation.seconds = time.monotonic() - start
            simulation.judgments.update(judgments)
            if judgments:
                print(f"counted QFS_STRICT=1 {shlex.join(command[1:])}", flush=True)
            if failure:
                simulation.failures += 1
                print(f"FAILED  {shlex.join(command[1:])}\n        {failure}", flush=True)
    finally:
        pool.shutdown(cancel_futures=True)


def parse_options() -> argparse.Namespace:
    """Returns the command line's options, or exits with a usage error."""
    parser = argparse.ArgumentParser(prog="scripts/seeds", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help="run only these simulations")
    parser.add_argument("--seeds", type=int, default=USUAL_SEEDS,
                        help="of all simulations of the whole system together (default %(default)s)")
    parser.add_argument("--jobs", type=int, default=len(os.sched_getaffinity(0)), help="default: one for each core")
    parser.add_argument("--first", type=int, default=secrets.choice(FIRST_SEEDS),
                        help="the first seed (default: random)")
    parser.add_argument("--build-dir", type=Path, default=Path("build"), help="default: build")
    parser.add_argument("--list", action="store_true", help="print the simulations and their numbers of seeds")
    options = parser.parse_args()
    for name in set(options.names) - {s.name for s in SIMULATIONS}:
        parser.error(f"there is no simulation '{name}'; --list prints their names")
    if not (options.seeds > 0 and options.jobs > 0 and options.first > 0):
        parser.error("--seeds, --jobs and --first must be positive")
    return options


def report(simulations: list[Simulation]) -> None:
    """Prints the counts of each simulation, because the cheap ones would dominate a total."""
    for s in simulations:
        print(f"{s.name:14} {s.runs:6} seeds {s.failures:4} failed {s.seconds:6.0f} s")
        for law, runs in sorted(s.judgments.items()):
            print(f"{'':14} {runs:6} of them missed {law} under overlapping faults, which is only counted")
    failed = ", ".join(f"{s.failures} of {s.runs} in {s.name}" for s in simulations if s.failures)
    print(f"seeds failed: {failed}" if failed else "no seed failed")


def main() -> int:
    """Builds the simulations, runs the campaign and prints its counts."""
    options = parse_options()
    chosen = [s for s in SIMULATIONS if not options.names or s.name in options.names]
    if options.list:
        for s in chosen:
            print(f"{s.name:14} {s.count(options.seeds):6}")
        return 0
    ninja = ["ninja", "--quiet", "-C", str(options.build_dir), *(s.program for s in chosen)]
    if not (options.build_dir / "build.ninja").exists() or subprocess.call(ninja):
        print(f"seeds: cannot build the simulations in {options.build_dir}; run scripts/test first", file=sys.stderr)
        return 2
    print(f"to run the same seeds again, use --first {options.first} --seeds {options.seeds}", flush=True)
    try:
        for s in chosen:
            run_simulation(s, options)
    finally:
        report(chosen)
    return 1 if any(s.failures for s in chosen) else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
