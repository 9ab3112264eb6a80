"""Stalls, and signals during an outage, neither repeat nor fail an operation."""
import contextlib
import ctypes
import errno
import fcntl
import mmap
import os
import resource
import signal
import subprocess
import time
from pathlib import Path

from harness import DIRECT_MMAP, FORK, PAGE, Case, thread_states

LONGER_THAN_GRACE = 3      # seconds; the mount waits 2 s before it returns EINTR, and leases last 2 s
LIBC = ctypes.CDLL(None, use_errno=True)      # Python's own wrappers would hide EINTR.


@contextlib.contextmanager
def outage():
    nodes = [int(lock.read_text()) for lock in Path(os.environ["CLUSTER"]).glob("n*/lock")]
    assert len(nodes) == 3
    for pid in nodes:
        os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        for pid in nodes:
            os.kill(pid, signal.SIGCONT)


class Blocking(Case):
    def blocked(self, action, *handled):
        """Starts the action in a process that handles the given signals, and returns once it has begun."""
        ready = FORK.Event()

        def run():
            resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
            signal.signal(signal.SIGQUIT, signal.SIG_DFL)
            for number in handled:
                signal.signal(number, lambda *_: None)
            ready.set()
            action()

        process = self.start(run)
        self.wait_until(ready.is_set)
        self.wait_until(lambda: thread_states(process.pid) in (["S"], ["D"]))
        return process


class Outage(Blocking):
    def test_signals_that_do_not_kill(self):
        (self.b / "mapped").write_bytes(b"m")
        mapping = mmap.mmap(self.open(self.a / "mapped"), 0)
        self.addCleanup(mapping.close)
        fd = self.open(self.a / "log", os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_SYNC)
        with outage():
            writer = self.blocked(lambda: os.write(fd, b"once"), signal.SIGALRM)
            os.kill(writer.pid, signal.SIGALRM)
            time.sleep(LONGER_THAN_GRACE)
            timed = self.blocked(lambda: self.assertEqual(LIBC.access(bytes(self.a), os.F_OK), 0), signal.SIGALRM)
            os.kill(timed.pid, signal.SIGALRM)
            waiters = {signal.SIGTSTP: self.blocked((self.a / "log").stat),
                       signal.SIGCHLD: self.blocked((self.a / "log").stat, signal.SIGCHLD),
                       signal.SIGALRM: self.blocked(lambda: self.assertEqual(mapping[:], b"m"), signal.SIGALRM)}
            for number, process in waiters.items():
                os.kill(process.pid, number)
            time.sleep(LONGER_THAN_GRACE)
            os.kill(waiters[signal.SIGTSTP].pid, signal.SIGCONT)
            self.assertTrue(all(process.is_alive() for process in [writer, timed, *waiters.values()]))
        for process in [writer, timed, *waiters.values()]:
            self.join(process)
        self.assertEqual((self.b / "log").read_bytes(), b"once")

    def test_eintr_means_that_nothing_was_written(self):
        fd = self.open(self.a / "f", os.O_WRONLY | os.O_CREAT)
        error = FORK.RawValue("i")

        def write():
            error.value = ctypes.get_errno() if LIBC.write(fd, b"x", 1) < 0 else 0

        with outage():
            self.blocked(lambda: os.statvfs(self.a))      # The mount notices the outage and stops sending.
            time.sleep(LONGER_THAN_GRACE + 1)
            writer = self.blocked(write, signal.SIGINT)
            os.kill(writer.pid, signal.SIGINT)
            self.wait_until(lambda: error.value)
        self.assertEqual(os.strerror(error.value), "Interrupted system call")
        os.fsync(self.open(self.a / "later"))
        self.assertEqual((self.b / "f").read_bytes(), b"")

    def test_fatal_signal_after_a_handled_one(self):
        for fatal in (signal.SIGKILL, signal.SIGTERM, signal.SIGQUIT):
            fd = self.open(self.a / fatal.name, os.O_WRONLY | os.O_CREAT | os.O_SYNC)
            with outage():
                writer = self.blocked(lambda: os.write(fd, b"x"), signal.SIGUSR1)
                os.kill(writer.pid, signal.SIGUSR1)
                time.sleep(0.1)
                os.kill(writer.pid, fatal)
                self.join(writer, -fatal)

    def test_killing_the_first_writer_releases_the_second(self):
        """The second writer waits for the kernel's lock on the file, and that wait ignores signals."""
        fd, other = (self.open(self.a / "f", os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_SYNC) for _ in range(2))
        with outage():
            first = self.blocked(lambda: os.write(fd, b"1"))
            self.wait_until(lambda: Path(f"/proc/{first.pid}/wchan").read_text() == "request_wait_answer")
            second = self.blocked(lambda: os.write(other, b"2"))
            self.wait_until(lambda: thread_states(second.pid) == ["D"])
            second.kill()
            first.kill()
            self.join(first, -signal.SIGKILL)
            self.join(second, -signal.SIGKILL)

    def test_lock_waiter_of_a_stopping_mount(self):
        point = Path(os.environ["WORK"], "stopping")
        pidfile = point.with_suffix(".pid")
        point.mkdir()
        subprocess.run([os.environ["QFS"], "mount", "--pidfile", pidfile, os.environ["CLUSTER"], point], check=True)
        mount = int(pidfile.read_text())
        fcntl.flock(self.open(self.a / "lock"), fcntl.LOCK_EX)

        def wait(lock):
            with self.assertRaises(OSError) as failure:
                lock(os.open(point / self.a.name / "lock", os.O_RDWR), fcntl.LOCK_EX)
            self.assertEqual(failure.exception.errno, errno.ENOTCONN)

        def stop():
            """The first signal waits for the open files, and the second one does not."""
            with contextlib.suppress(ProcessLookupError):
                os.kill(mount, signal.SIGTERM)
            return set(thread_states(mount)) <= {"Z"}

        fcntl.lockf(self.open(self.a / "lock"), fcntl.LOCK_EX)
        waiters = [self.start(wait, lock) for lock in (fcntl.flock, fcntl.lockf)]
        self.wait_until(lambda: subprocess.check_output(
            [os.environ["QFS"], "locks", "-C", os.environ["CLUSTER"]], text=True).count("waiting") == len(waiters))
        self.wait_until(stop)
        for waiter in waiters:
            self.join(waiter)

    def test_uncommitted_write_is_invisible(self):
        (self.a / "f").write_bytes(b"o" * PAGE)
        fd = self.open(self.a / "f", (os.O_RDWR if DIRECT_MMAP else os.O_WRONLY) | os.O_SYNC)
        other, seen = self.open(self.a / "f", os.O_RDONLY), FORK.RawValue("c")
        os.pread(other, 1, 0)
        with outage():
            if os.environ["MOUNT_OPTIONS"] == "writeback":
                time.sleep(LONGER_THAN_GRACE)      # Under a valid lease, this mode shows local changes by design.
            writer = self.blocked(lambda: os.pwrite(fd, b"n" * PAGE, 0))
            reader = self.start(lambda: setattr(seen, "value", os.pread(other, 1, 0)))
            time.sleep(0.3)
            self.assertNotEqual(seen.value, b"n")
        self.join(writer)
        self.join(reader)


class StalledMount(Case):
    def test_rename_of_a_moved_directory(self):
        """The kernel looks the directory up twice. Each lookup waits 100 ms, so a stall hits both."""
        self.assertTrue(any(self.outlasts_stalls(self.a / name, self.b / name) for name in "12345"))

    def outlasts_stalls(self, a, b):
        """The rename must succeed. Returns False if this process was too slow to stall it twice."""
        mount = int(Path(os.environ["MOUNT_B"] + ".pid").read_text())
        self.addCleanup(os.kill, mount, signal.SIGCONT)
        for name in ("new/job", "running", "done"):
            (a / name).mkdir(parents=True)
        self.open(b / "new/job/f")
        os.rename(a / "new/job", a / "running/job")
        os.kill(mount, signal.SIGSTOP)
        mover = self.start(os.rename, b / "running/job", b / "done/job")
        self.wait_until(lambda: thread_states(mover.pid) in (["S"], ["D"]))
        for _ in range(2):
            os.kill(mount, signal.SIGCONT)
            time.sleep(0.05)
            os.kill(mount, signal.SIGSTOP)
            time.sleep(2.2)
        was_waiting = mover.is_alive()
        os.kill(mount, signal.SIGCONT)
        self.join(mover)
        self.assertEqual(os.listdir(a / "done/job"), ["f"])
        return was_waiting
