"""Runs tests in parallel, each with a log and a time limit, and counts the results."""
import concurrent.futures
import dataclasses
import os
import re
import shutil
import subprocess
import threading
import time

from . import TOP, processes

EXIT_SKIPPED = 77
LOG_LINES_SHOWN = 60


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
        self.lock = threading.Lock()

    def add(self, kind, name, note):
        with self.lock:
            getattr(self, kind).append(name)
            print(f"{self.WORDS[kind]:8} {name}  {note}".rstrip(), flush=True)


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
        tail = "".join("\n    | " + line for line in lines[-LOG_LINES_SHOWN:])
        results.add("failed", test.name, f"{used}  {reason}, log {test.log}{kept}{tail}")


def run_one(test, results):
    if test.scratch:
        os.makedirs(test.cwd)
    outcome, used = spawn(test)
    left = processes.reap(test.cwd) if test.scratch else []
    with open(test.log, errors="replace") as log:
        output = log.read()
    if outcome == 0 and left:
        outcome = f"left running: {left}"
    if outcome == 0 and not re.search(test.expect, output):
        outcome = f"the output does not match {test.expect}"
    report(test, outcome, used, output, results)
    if test.scratch and outcome in (0, EXIT_SKIPPED):
        shutil.rmtree(test.cwd, ignore_errors=True)


def run_all(tests, jobs, results):
    """Runs `jobs` tests at a time, the longest time limits first, and then those that must run alone."""
    shared = sorted((test for test in tests if not test.alone), key=lambda test: -test.limit)
    with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
        list(pool.map(lambda test: run_one(test, results), shared))
    for test in tests:
        if test.alone:
            run_one(test, results)
