"""Runs one test with a log and a time limit, and judges it."""
import dataclasses
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import threading
import time

from . import TOP, load, processes, races

EXIT_SKIPPED = 77
FROZEN_LIMIT = 120              # seconds
EXIT_GRACE = 5                  # seconds; after an unmount, a mount process tries for two to close its session
MEASURE = os.path.join(TOP, "tests", "runner", "measure.py")


def deadline(seconds):
    """Applies the factor that all deadlines of the tests share."""
    factor = os.environ.get("QFS_DEADLINE_FACTOR") or "1"
    if not re.fullmatch("[1-9][0-9]?", factor):
        sys.exit(f"test: QFS_DEADLINE_FACTOR must be a whole number from 1 to 99, not '{factor}'")
    return seconds * int(factor)


@dataclasses.dataclass
class Test:
    name: str
    command: list
    log: str
    limit: int                  # seconds
    env: dict = dataclasses.field(default_factory=dict)
    cwd: str = TOP
    targets: tuple = ()         # what ninja must build first
    alone: bool = False         # no other test runs beside it
    show: bool = False          # the log is printed even if the test passes
    scratch: bool = False       # cwd is created for the test as $WORK, and nothing may be left running in it
    expect: str = ""            # a regular expression that the log must match
    releases: tuple = ()        # the earlier releases that it runs

    def repetition(self, number):
        """Returns the test with a log and a directory of its own, so that the files of a failed run are kept."""
        return dataclasses.replace(self, log=f"{self.log.removesuffix('.log')}.{number}.log", show=False,
                                   cwd=f"{self.cwd}.{number}" if self.scratch else self.cwd)

    def part(self, name):
        """Returns one cmocka test or story of this program. It fails if the program no longer has it."""
        return dataclasses.replace(self, name=f"{self.name}:{name}", log=f"{self.log.removesuffix('.log')}.{name}.log",
                                   env=self.env | {"QFS_ONLY": name}, expect=rf"\] {name}\n")


@dataclasses.dataclass
class Run:
    test: Test
    outcome: object             # the exit code, or the reason for a failure as text
    seconds: float
    cpu: float                  # processor seconds, including those of the test's daemons
    output: str
    load: str
    beside: tuple = ()          # the tests that were running when it ended
    is_reused: bool = False     # the test did not run, because it has passed before (passes.py)

    @property
    def failed(self):
        return self.outcome not in (0, EXIT_SKIPPED)


class Thawer(threading.Thread):
    """Continues the processes that a test has left stopped for too long, because it may be waiting for them."""

    def __init__(self, work, limit):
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
    """Returns the outcome and the processor time."""
    env = {**os.environ, **test.env, "QFS_TEST_LOG": test.log, "TSAN_OPTIONS": races.options(test.log)}
    if test.scratch:
        env.update(WORK=test.cwd, TMPDIR=test.cwd)
    reader, writer = os.pipe()
    with open(test.log, "ab") as log, open(reader) as verdict:
        log.truncate(0)
        command = [sys.executable, "-ES", MEASURE, str(writer), str(deadline(test.limit)), *test.command]
        code = subprocess.call(command, cwd=test.cwd, env=env, stdout=log, stderr=subprocess.STDOUT,
                               stdin=subprocess.DEVNULL, pass_fds=[writer], start_new_session=True)
        os.close(writer)
        return json.load(verdict) if code == 0 else (f"its supervisor ended with {code}", 0)


def run_one(test):
    meter, thawer = load.Meter(), Thawer(test.cwd, deadline(FROZEN_LIMIT))
    if test.scratch:
        os.makedirs(test.cwd)
        thawer.start()
    outcome, cpu = spawn(test)
    thawer.finished.set()
    with open(test.log, errors="replace") as log:
        run = Run(test, outcome, meter.seconds(), cpu, log.read(), meter.describe())
    if thawer.thawed:
        run.outcome = f"processes were frozen for more than {thawer.limit} s: {thawer.thawed}"
    left = processes.reap(test.cwd, deadline(EXIT_GRACE)) if test.scratch else []
    if reports := races.collect(test.log):
        run.output += reports
        run.outcome = run.outcome if run.failed else "ThreadSanitizer has made a report"
    if run.outcome == 0 and left:
        run.outcome = f"left running: {left}"
    if run.outcome == 0 and not re.search(test.expect, run.output):
        run.outcome = f"the output does not match {test.expect}"
    if test.scratch and not run.failed:
        shutil.rmtree(test.cwd, ignore_errors=True)
    return run
