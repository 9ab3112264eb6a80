"""The time budget of the gate. A slow machine is no failure, so a phase that exceeds its budget is only reported."""
import contextlib
import sys
import time

# The seconds for each phase, with warm caches on two cores of 2 GHz.
BUDGETS = {"packages": 5, "builds": 85, "lint": 60, "tests": 1050}
# A record is out of date if the test takes this many times its processor time, and this many seconds more.
STALE_FACTOR = 2
STALE_SECONDS = 5


class Phases:
    def __init__(self, clock=time.monotonic):
        self.clock = clock
        self.seconds = dict.fromkeys(BUDGETS, 0)

    @contextlib.contextmanager
    def timing(self, phase):
        start = self.clock()
        yield
        self.seconds[phase] += self.clock() - start

    def table(self):
        rows = [(phase, seconds, BUDGETS[phase]) for phase, seconds in self.seconds.items()]
        rows.append(("total", sum(self.seconds.values()), sum(BUDGETS.values())))
        return ["phase       time  budget with warm caches",
                *(f"{phase:8} {seconds:5.0f} s {budget:5} s{'  over budget' if round(seconds) > budget else ''}"
                  for phase, seconds, budget in rows)]


def record_command(names):
    return "scripts/test --gate --record " + " ".join(f"'{name}$'" for name in sorted(names))


def require_durations(names, durations):
    if missing := set(names) - set(durations):
        sys.exit(f"test: the gate needs the duration of each of its tests; run {record_command(missing)}")


def stale_records(runs, durations):
    """The time of lint depends on its cache."""
    return {run.test.name for run in runs if run.test.name in durations and run.test.name != "lint"
            and run.cpu > STALE_FACTOR * durations[run.test.name][1] + STALE_SECONDS}
