"""Counts the results of a run, and explains its failures."""
import collections
import re

from .execute import EXIT_SKIPPED

FAILURES_EXPLAINED = 10
ASSERTION_LINES = 8
OUTPUT_LINES = 40
STATE_LINES = 250
# How the cases, the labs, unittest, cmocka, the simulator, check(), the sanitizers and the linters report a failure.
ASSERTION = re.compile(r"^FAILED: |\.\.\. FAILED|^(FAIL|ERROR): |^\w*Error\b|^\[ +(ERROR|LINE) +\]|^Could not run test|"
                       r"^--- FAILED|^VIOLATION|check failed|runtime error: |ERROR: \w+Sanitizer|^\S+:\d+:\d+: ")
# A failed case appends the status of its clusters and the logs of its daemons under such headings.
STATE = re.compile(r"^## (the end|the status) of ", re.M)


def split_output(run):
    """Returns the lines that the test printed, and the lines about its clusters that follow them."""
    state = STATE.search(run.output)
    start = state.start() if state else len(run.output)
    return run.output[:start].strip().splitlines(), run.output[start:].strip().splitlines()


def assertions(run):
    return [line for line in split_output(run)[0] if ASSERTION.search(line)][:ASSERTION_LINES]


def reason(run):
    return f"exit {run.outcome}" if isinstance(run.outcome, int) else run.outcome


def headline(run):
    return "; ".join([reason(run), *(line.removeprefix("FAILED: ")[:200] for line in assertions(run)[:1])])


def explanation(run):
    own, state = split_output(run)
    parts = {"assertion": assertions(run),
             "the end of the output": own[-OUTPUT_LINES:],
             "status and logs": state[:STATE_LINES],
             "load": [run.load, "other tests at that time: " + (", ".join(run.beside) or "none")],
             "files": [run.test.log, *([run.test.cwd] if run.test.scratch else [])]}
    lines = [f"===== {run.test.name} failed after {run.seconds:.1f} s: {reason(run)}"]
    for title, part in parts.items():
        if part:
            lines += [title + ":", *("    | " + line for line in part)]
    return "\n".join(lines)


class Results:
    def __init__(self):
        self.runs, self.skipped = [], []
        self.rates = {}     # for a failed test, the results of further runs, which do not change the verdict

    @property
    def passed(self):
        return [run for run in self.runs if run.outcome == 0]

    @property
    def failed(self):
        return [run for run in self.runs if run.failed]

    def skip(self, name, why):
        self.skipped.append(f"{name}: {why}")
        print(f"skipped  {name}  {why}", flush=True)

    def add(self, run):
        self.runs.append(run)
        name, used = run.test.name, f"({run.seconds:.1f} s, CPU {run.cpu:.1f} s)"
        if run.outcome == EXIT_SKIPPED:
            self.skip(name, "".join(run.output.strip().splitlines()[-1:]).removeprefix("skipped: "))
        elif run.failed:
            print(f"FAILED   {name}  {used}  {headline(run)}", flush=True)
        else:
            line = f"reused   {name}" if run.is_reused else f"ok       {name}  {used}"
            print(line + (f"\n{run.output.rstrip()}" if run.test.show else ""), flush=True)
            for part, why in re.findall(r"^skipped: ([\w-]+): (.*)$", run.output, re.M):
                self.skip(f"{name}: {part}", why)

    def add_to_rate(self, run):
        self.rates.setdefault(run.test.name, []).append(run.failed)

    def print_repetitions(self):
        passes = collections.Counter(run.test.name for run in self.passed)
        for name, count in sorted(collections.Counter(run.test.name for run in self.runs).items()):
            print(f"{name} passed {passes[name]} of {count} runs")

    def print_verdict(self):
        for run in self.failed[:FAILURES_EXPLAINED]:
            print(f"\n{explanation(run)}\n")
        for line in self.skipped:
            print("skipped:", line)
        for run in self.failed:
            print(f"FAILED: {run.test.name}: {headline(run)} (log {run.test.log})")
        for name, failures in self.rates.items():
            print(f"{name} failed in {sum(failures)} of {len(failures)} further runs, which only measure its rate")
        if reused := sum(run.is_reused for run in self.runs):
            print(f"{reused} of the passes were reused from earlier runs; --fresh runs those tests too")
        print(f"{len(self.passed)} passed, {len(self.failed)} failed, {len(self.skipped)} skipped")
