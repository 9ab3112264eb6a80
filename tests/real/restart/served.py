"""A mount whose process the tests kill or upgrade. It runs a private link to the program, which they can replace."""
import contextlib
import errno
import fcntl
import json
import os
import signal
import subprocess
import threading
import time
import unittest
from pathlib import Path

from deadlines import scaled

QFS, WORK = os.environ["QFS"], Path(os.environ["WORK"])
CLUSTER, OTHER = WORK / "c", WORK / "c/mnt"
WRITEBACK = os.environ.get("MOUNT_OPTIONS") == "writeback"


def wait_until(condition, seconds=60):
    deadline = time.monotonic() + scaled(seconds)
    while not (result := condition()):
        assert time.monotonic() < deadline, "the condition did not become true"
        time.sleep(0.02)
    return result


def is_running(pid):
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0] != "Z"
    except (FileNotFoundError, ProcessLookupError):
        return False


def can_lock(path):
    with open(path) as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return False
        fcntl.flock(file, fcntl.LOCK_UN)
        return True


def free_bytes(path):
    """Returns those of four offsets that can be locked. The path must be on another mount than the test's locks."""
    free = []
    with open(path, "r+") as file:
        for offset in 0, 10, 20, 30:
            with contextlib.suppress(BlockingIOError):
                fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, offset)
                free.append(offset)
    return free


@contextlib.contextmanager
def frozen_nodes(seconds=90):
    """Yields an event that is set if the nodes were thawed early, because a call in the block needed them."""
    pids = [int(lock.read_text()) for lock in CLUSTER.glob("n*/lock")]
    thawed = threading.Event()

    def thaw():
        thawed.set()
        for pid in pids:
            os.kill(pid, signal.SIGCONT)

    deadline = threading.Timer(scaled(seconds), thaw)
    try:
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
        deadline.start()
        yield thawed
    finally:
        deadline.cancel()
        thaw()


class Served(unittest.TestCase):
    """`top` is a sub-directory mount, and `other` is the same directory on a mount that stays untouched."""

    def setUp(self):
        self.name = self._testMethodName
        self.top, self.other, self.program = WORK / self.name, OTHER / self.name, WORK / f"{self.name}.bin/quorumfs"
        for directory in self.top, self.other, self.program.parent:
            directory.mkdir()
        subprocess.check_call(["sync", self.other])
        self.program.symlink_to(QFS)
        self.addCleanup(subprocess.call, ["umount", "-q", "-f", "-l", self.top])
        self.mount()

    def mount(self, options="rw"):
        """The paths are relative, because a successor has another working directory."""
        subprocess.check_call([self.program.relative_to(WORK), "mount", "--pidfile", f"{self.name}.pid", "--log",
                               f"c/log/{self.name}", "-o", options + (",writeback" if WRITEBACK else ""),
                               f"c:/{self.name}", self.name], cwd=WORK)

    def remount(self, options):
        pid = self.pid()
        subprocess.check_call(["umount", self.top])
        wait_until(lambda: not is_running(pid))
        self.mount(options)

    def pid(self):
        return int(wait_until((WORK / f"{self.name}.pid").read_text))

    def guard(self):
        return int(subprocess.check_output(["pgrep", "--parent", str(self.pid()), "--exact", "qfs-guard"]))

    def log(self):
        return (CLUSTER / "log" / self.name).read_text()

    def stat(self, key):
        return json.loads(os.getxattr(self.top, "system.quorumfs.stats"))[key]

    def open(self, name, flags=os.O_RDWR | os.O_CREAT):
        fd = os.open(self.top / name, flags)
        self.addCleanup(os.closerange, fd, fd + 1)
        return fd

    def start(self, *command, **options):
        child = subprocess.Popen(command, **options)
        self.addCleanup(child.wait)
        self.addCleanup(child.kill)
        return child

    def kill(self):
        pid = self.pid()
        os.kill(pid, signal.SIGKILL)
        wait_until(lambda: not is_running(pid))

    def crash(self):
        restarts = self.stat("restarts")
        self.kill()
        self.assertEqual(self.stat("restarts"), restarts + 1)

    def crash_after(self, change):
        """Repeats the change until it has returned without being committed, and then crashes the mount."""
        for _ in range(20):
            for _ in range(3):
                change()  # These bring the leases.
            with frozen_nodes(2) as thawed:
                change()
                if self.stat("uncommitted_bytes") and not thawed.is_set():
                    self.kill()
                    break
        else:
            self.fail("the change was never made locally")
        self.assertGreater(self.stat("restarts"), 0)

    def upgrade(self):
        return subprocess.run([QFS, "mount", "--upgrade", self.top], capture_output=True, text=True, timeout=scaled(90))

    def assert_fails(self, code, call, *arguments):
        with self.assertRaises(OSError) as failure:
            call(*arguments)
        self.assertEqual(errno.errorcode[failure.exception.errno], errno.errorcode[code])

    def kill_at(self, pid, call, count):
        """Kills the process, or a child that it starts later, on entry to the `count`th use of a system call."""
        tracer = self.start("strace", "-f", "-o", WORK / "trace", "-e", f"trace={call}", "-e",
                            f"inject={call}:signal=KILL:when={count}", "-p", str(pid), stderr=subprocess.DEVNULL)
        wait_until(lambda: "TracerPid:\t0\n" not in Path(f"/proc/{pid}/status").read_text())
        return tracer

    def await_kill(self, tracer):
        wait_until(lambda: "killed by SIGKILL" in (WORK / "trace").read_text())
        tracer.terminate()
        tracer.wait()
        wait_until(lambda: subprocess.call(["ls", self.top], stdout=subprocess.DEVNULL) == 0)
