"""Runs tests from one queue, and records what each of them costs."""
import concurrent.futures
import os
import statistics

from . import TOP
from .execute import run_one

DURATIONS = os.path.join(TOP, "tests", "runner", "durations.txt")
HEADING = "# Elapsed seconds, and processor seconds including daemons. See scripts/test --record.\n"
# A test that mostly waits still needs a processor promptly, so it counts as at least this part of a core.
LEAST_CORES = 0.25


def recorded_durations():
    """Maps the name of each test to its elapsed seconds and its processor seconds."""
    with open(DURATIONS) as f:
        return {name: (float(seconds), float(cpu))
                for seconds, cpu, name in (line.split() for line in f if not line.startswith("#"))}


def record_durations(runs, existing=None):
    """Updates the tests that passed. If the names of all tests are given, it also forgets any others."""
    durations = {name: times for name, times in recorded_durations().items() if existing is None or name in existing}
    passes = {}
    for run in runs:
        if run.outcome == 0 and "QFS_ONLY" not in run.test.env:
            passes.setdefault(run.test.name, []).append((run.seconds, run.cpu))
    durations.update({name: tuple(map(statistics.median, zip(*times))) for name, times in passes.items()})
    with open(DURATIONS, "w") as f:
        f.write(HEADING)
        f.writelines(f"{seconds:.1f} {cpu:.1f} {name}\n" for name, (seconds, cpu) in sorted(durations.items()))


def cores_of(name, durations):
    seconds, cpu = durations.get(name, (1, 1))
    return max(cpu / max(seconds, 0.1), LEAST_CORES)


def next_test(waiting, running, cores, durations):
    """Returns the first waiting test if those that run leave part of a core idle. No test runs beside itself."""
    if any(test.alone for test in running) or sum(cores_of(test.name, durations) for test in running) >= cores:
        return None
    names = {test.name for test in running}
    return next((test for test in waiting if test.name not in names and not (test.alone and running)), None)


def run_queue(tests, cores, report, repeat=1, until_failure=False):
    """Runs each test `repeat` times and passes each run to report().

    The longest tests start first, and those that must run alone come last. With `until_failure`, the tests start in
    the given order instead, and none starts after one has failed."""
    durations = recorded_durations()
    if not until_failure:
        tests = sorted(tests, key=lambda test: -durations.get(test.name, (test.limit,))[0])
    waiting = [test.repetition(number) if number > 1 else test for number in range(1, repeat + 1) for test in tests]
    waiting.sort(key=lambda test: test.alone and not until_failure)
    running = {}
    with concurrent.futures.ThreadPoolExecutor(max(len(tests), 1)) as pool:
        while waiting or running:
            while test := next_test(waiting, running.values(), cores, durations):
                waiting.remove(test)
                running[pool.submit(run_one, test)] = test
            for future in concurrent.futures.wait(running, return_when=concurrent.futures.FIRST_COMPLETED).done:
                del running[future]
                run = future.result()
                run.beside = tuple(test.name for test in running.values())
                report(run)
                if until_failure and run.failed:
                    waiting.clear()
