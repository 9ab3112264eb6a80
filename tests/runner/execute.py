"""Runs tests in parallel, each with a log and a time limit, and counts the results."""
import concurrent.futures
import dataclasses
import os
import re
import shutil
import signal
import subprocess
import threading
import time

from . import TOP, processes

EXIT_SKIPPED = 77
LOG_LINES_SHOWN = 60
FROZEN_LIMIT = 120              # seconds
EXIT_GRACE = 5                  # seconds; after an unmount, a mount process tries for two to close its session
DURATIONS = os.path.join(TOP, "tests", "runner", "durations.txt")


@dataclasses.dataclass
class Test:
    name: str
    command: list
    log: str
    limit: int                  # seconds
    env: dict = dataclasses.field(default_factory=dict)
    cwd: str = TOP
    targets: tuple = ()         # what ninja must build first
    alone: bool = False         # needs an otherwise idle machine
    show: bool = False          # the log is printed even if the test passes
    scratch: bool = False       # cwd is created for the test, and nothing may be left running in it
    expect: str = ""            # a regular expression that the log must match


class Results:
    WORDS = {"passed": "ok", "failed": "FAILED", "skipped": "skipped"}

    def __init__(self):
        self.passed, self.failed, self.skipped = [], [], []
        self.seconds = {}
        self.lock = threading.Lock()

    def add(self, kind, name, note):
        with self.lock:
            getattr(self, kind).append(name)
            print(f"{self.WORDS[kind]:8} {name}  {note}".rstrip(), flush=True)


class Thawer(threading.Thread):
    """Continues the processes that a test has left stopped for too long, because it may be waiting for them."""

    def __init__(self, work, limit=FROZEN_LIMIT):
        super().__init__(daemon=True)
        self.work, self.limit, self.finished, self.thawed = work, limit, threading.Event(), []

    def run(self):
        since = {}
        while not self.finished.wait(self.limit / 20):
            since = {pid: since.get(pid, time.monotonic()) for pid in processes.frozen(self.work)}
            for pid in [pid for pid, start in since.items() if time.monotonic() - start > self.limit]:
                self.thawed.append(pid)
                processes.kill(pid, signal.SIGCONT)


def spawn(test):
    """Returns the exit code, or the reason for a failure as text, and the time used as text."""
    start = time.monotonic()
    with open(test.log, "wb") as log:
        try:
            child = subprocess.Popen(test.command, cwd=test.cwd, env={**os.environ, **test.env}, stdout=log,
                                     stderr=subprocess.STDOUT, stdin=subprocess.DEVNULL, start_new_session=True)
        except OSError as error:
            return f"cannot run {test.command[0]}: {error.strerror}", ""
    timer = threading.Timer(test.limit, processes.kill, [-child.pid])
    timer.start()
    _, status, usage = os.wait4(child.pid, 0)
    timer.cancel()
    child.returncode = os.waitstatus_to_exitcode(status)
    seconds = time.monotonic() - start
    outcome = child.returncode if seconds < test.limit else f"time limit of {test.limit} s"
    return outcome, f"({seconds:.1f} s, CPU {usage.ru_utime + usage.ru_stime:.1f} s)"


def report(test, outcome, used, output, results):
    lines = output.strip().splitlines()
    if outcome == 0:
        results.add("passed", test.name, f"{used}\n{output}" if test.show else used)
        for part, why in re.findall(r"^skipped: ([\w-]+): (.*)$", output, re.M):
            results.add("skipped", f"{test.name}: {part}", why)
    elif outcome == EXIT_SKIPPED:
        results.add("skipped", test.name, "".join(lines[-1:]))
    else:
        reason = f"exit {outcome}" if isinstance(outcome, int) else outcome
        kept = f", files in {test.cwd}" if test.scratch else ""
        # A case appends the logs of its daemons, which must not displace the failed assertion.
        own = next((n for n, line in enumerate(lines) if line.startswith("## the end of ")), len(lines))
        tail = "".join("\n    | " + line for line in lines[:own][-LOG_LINES_SHOWN:] + lines[own:][-LOG_LINES_SHOWN:])
        results.add("failed", test.name, f"{used}  {reason}, log {test.log}{kept}{tail}")


def run_one(test, results):
    start, thawer = time.monotonic(), Thawer(test.cwd)
    if test.scratch:
        os.makedirs(test.cwd)
        thawer.start()
    outcome, used = spawn(test)
    thawer.finished.set()
    results.seconds[test.name] = time.monotonic() - start
    if thawer.thawed:
        outcome = f"processes were frozen for more than {FROZEN_LIMIT} s: {thawer.thawed}"
    left = processes.reap(test.cwd, EXIT_GRACE) if test.scratch else []
    with open(test.log, errors="replace") as log:
        output = log.read()
    if outcome == 0 and left:
        outcome = f"left running: {left}"
    if outcome == 0 and not re.search(test.expect, output):
        outcome = f"the output does not match {test.expect}"
    report(test, outcome, used, output, results)
    if test.scratch and outcome in (0, EXIT_SKIPPED):
        shutil.rmtree(test.cwd, ignore_errors=True)


def recorded_durations():
    with open(DURATIONS) as f:
        return {name: float(seconds) for seconds, name in (line.split() for line in f if not line.startswith("#"))}


def record_durations(results):
    with open(DURATIONS, "w") as f:
        f.write("# Seconds for each test, for the order in which tests start. See scripts/test --record.\n")
        f.writelines(f"{seconds:.0f} {name}\n" for name, seconds in sorted(results.seconds.items()))


def run_shared(tests, jobs, results):
    """Runs `jobs` tests at a time, the longest first. A test without a recorded duration counts with its time limit."""
    seconds = recorded_durations()
    shared = sorted((test for test in tests if not test.alone), key=lambda test: -seconds.get(test.name, test.limit))
    with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
        list(pool.map(lambda test: run_one(test, results), shared))


def run_alone(tests, results):
    for test in tests:
        if test.alone:
            run_one(test, results)
