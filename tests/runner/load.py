"""Measures the load of the machine, and creates some for --load."""
import contextlib
import os
import re
import subprocess
import time

RESOURCES = {"cpu": "a processor", "io": "a disk", "memory": "memory"}


def stalls():
    """Returns the seconds for which some process has waited for each resource, if the kernel counts them."""
    found = {}
    for resource in RESOURCES:
        with contextlib.suppress(OSError), open(f"/proc/pressure/{resource}") as f:
            found[resource] = int(re.search(r"^some .*total=(\d+)", f.read())[1]) / 1e6
    return found


class Meter:
    def __init__(self):
        self.start, self.stalls = time.monotonic(), stalls()

    def seconds(self):
        return time.monotonic() - self.start

    def describe(self):
        """Describes the load since the meter was created."""
        waits = [f"{(total - self.stalls[resource]) / self.seconds():.0%} for {RESOURCES[resource]}"
                 for resource, total in stalls().items()]
        text = f"load average {os.getloadavg()[0]:.1f} on {len(os.sched_getaffinity(0))} cores"
        return text + (f"; share of the time in which a process waited: {', '.join(waits)}" if waits else "")


@contextlib.contextmanager
def busy_processors():
    """Runs an endless loop on each core. The loops also end if the runner is killed."""
    loops = [subprocess.Popen(["sh", "-c", f"while kill -0 {os.getpid()}; do :; done 2>/dev/null"])
             for _ in os.sched_getaffinity(0)]
    try:
        for loop, core in zip(loops, os.sched_getaffinity(0)):
            os.sched_setaffinity(loop.pid, {core})
        yield loops
    finally:
        for loop in loops:
            loop.kill()
            loop.wait()
