"""Shared support for the sharing tests. run.sh provides two mounts of one cluster in MOUNT_A and MOUNT_B."""
import contextlib
import multiprocessing
import os
import re
import tempfile
import time
import unittest
from pathlib import Path

from deadlines import scaled

PAGE = 4096
PATIENCE = scaled(60)       # seconds to wait for something that must happen
ROUNDS = int(os.environ.get("ROUNDS", 300))
KERNEL = tuple(map(int, re.findall(r"\d+", os.uname().release)[:2]))
DIRECT_MMAP = KERNEL >= (6, 6)
FORK = multiprocessing.get_context("fork")


def thread_states(pid):
    """A thread that exits during the scan is left out; it does not hide the others."""
    states = []
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        for thread in os.listdir(f"/proc/{pid}/task"):
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                states.append(Path(f"/proc/{pid}/task/{thread}/stat").read_text().split()[2])
    return states


class Case(unittest.TestCase):
    """self.a and self.b are the same empty directory, seen through the two mounts."""

    def setUp(self):
        self.a = Path(tempfile.mkdtemp(dir=os.environ["MOUNT_A"]))
        self.b = Path(os.environ["MOUNT_B"], self.a.name)

    def open(self, path, flags=os.O_RDWR | os.O_CREAT):
        fd = os.open(path, flags)
        self.addCleanup(os.close, fd)
        return fd

    def start(self, function, *args):
        process = FORK.Process(target=function, args=args)
        process.start()
        self.addCleanup(process.kill)
        return process

    def join(self, process, exitcode=0):
        self.wait_until(lambda: not process.is_alive())
        self.assertEqual(process.exitcode, exitcode)

    def wait_until(self, condition):
        deadline = time.monotonic() + PATIENCE
        while not condition():
            self.assertLess(time.monotonic(), deadline, "timed out")
            time.sleep(0.005)

    @contextlib.contextmanager
    def meanwhile(self, *actions):
        """Repeats each action in a process of its own during the block. A failed action fails the test."""
        stop, started = FORK.RawValue("b"), FORK.Semaphore(0)

        def repeat(action):
            try:
                action()
            finally:
                started.release()
            while not stop.value:
                action()

        processes = [self.start(repeat, action) for action in actions]
        for _ in processes:
            self.assertTrue(started.acquire(timeout=PATIENCE))
        yield
        stop.value = 1
        for process in processes:
            self.join(process)
