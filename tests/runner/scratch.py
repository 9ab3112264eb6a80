"""The directory in which the real cases of a run work, and its removal when the run is interrupted."""
import contextlib
import os
import shutil
import signal
import subprocess
import sys
import tempfile

from . import TOP, processes


def clean_up_on_signals(base):
    """The handler replaces the process, which stops the threads that would otherwise start more tests."""
    def handler(number, _frame):
        os.execv(sys.executable, [sys.executable, os.path.join(TOP, "tests/run.py"), "--clean-up", str(number), base])

    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) != signal.SIG_IGN:      # nohup ignores SIGHUP.
            signal.signal(number, handler)


def unseal(base: str) -> None:
    """The volume plugin leaves immutable directories."""
    subprocess.run(["chattr", "-R", "-f", "-i", base], stderr=subprocess.DEVNULL, check=False)


def remove(base: str) -> None:
    shutil.rmtree(base, ignore_errors=True)
    if os.path.exists(base):
        unseal(base)
        shutil.rmtree(base, ignore_errors=True)


def clean_up(number, base):
    processes.kill_descendants()
    processes.reap(base)
    remove(base)
    print("interrupted: all test processes were stopped and their mounts removed")
    return 128 + number


@contextlib.contextmanager
def directory(results):
    """The directory is kept if a case has failed."""
    base = tempfile.mkdtemp(prefix="quorumfs-test-", dir=os.environ.get("TMPDIR", "/var/tmp"))
    clean_up_on_signals(base)
    try:
        yield base
    finally:
        if any(run.test.scratch for run in results.failed):
            unseal(base)
        else:
            remove(base)
