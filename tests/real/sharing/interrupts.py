"""Which handled signals make an existing file look absent. Both mounts are hard and have write-back."""

import contextlib
import ctypes
import errno
import os
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from multiprocessing.process import BaseProcess
from pathlib import Path

import outage
from outage import LIBC, LONGER_THAN_GRACE

WARNING = "cannot see a caller in /proc"


@contextlib.contextmanager
def frozen(mount: str) -> Iterator[None]:
    pid = int(Path(os.environ[mount] + ".pid").read_text())
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


class Interrupts(outage.Blocking):
    def call(self, number: signal.Signals, function: Callable[[], int]) -> BaseProcess:
        """Signals a process that waits in a function of the C library. Its exit code is the call's errno."""
        process = self.blocked(lambda: os._exit(ctypes.get_errno() if function() < 0 else 0), number)
        os.kill(process.pid, number)
        return process

    def probe(self, path: Path, number: signal.Signals) -> BaseProcess:
        return self.call(number, lambda: LIBC.access(bytes(path), os.F_OK))

    def test_only_ctrl_c_ends_a_wait_for_another_mount(self) -> None:
        numbers = signal.SIGINT, signal.SIGTERM, signal.SIGHUP
        for number in numbers:
            (self.b / number.name).mkdir()
            (self.b / number.name / "f").touch()
        subprocess.check_call(["sync", self.b])
        for number in numbers:
            os.utime(self.b / number.name / "f")  # An exclusive lease lasts for a second after a change.
        with frozen("MOUNT_B"):
            interrupted, *waiters = (self.probe(self.a / number.name / "f", number) for number in numbers)
            self.join(interrupted, errno.EINTR)
            time.sleep(LONGER_THAN_GRACE)
            self.assertTrue(all(waiter.is_alive() for waiter in waiters))
        for waiter in waiters:
            self.join(waiter)

    def test_sigterm_ends_no_call_in_an_outage(self) -> None:
        fd = self.open(self.a / "f")
        os.write(fd, b"x")
        os.fsync(fd)
        directory = self.open(self.a, os.O_RDONLY)
        buffer = ctypes.create_string_buffer(4096)
        size, start = ctypes.c_size_t(len(buffer)), ctypes.c_long(0)
        with outage.outage():
            time.sleep(LONGER_THAN_GRACE)
            waiters = [self.call(signal.SIGHUP, lambda: LIBC.pread(fd, buffer, size, start)),
                       self.call(signal.SIGTERM, lambda: LIBC.pread(fd, buffer, size, start)),
                       self.call(signal.SIGTERM, lambda: LIBC.fstatfs(fd, buffer)),
                       self.probe(self.a / "f", signal.SIGTERM),
                       self.call(signal.SIGTERM, lambda: LIBC.fstat(fd, buffer)),
                       self.call(signal.SIGTERM, lambda: LIBC.open(b"/proc/self/fd/%d" % fd, os.O_RDONLY)),
                       self.call(signal.SIGTERM, lambda: LIBC.getdents64(directory, buffer, size))]
            self.join(self.call(signal.SIGINT, lambda: LIBC.pread(fd, buffer, size, start)), errno.EINTR)
            time.sleep(LONGER_THAN_GRACE)
            self.assertTrue(all(waiter.is_alive() for waiter in waiters))
        for waiter in waiters:
            self.join(waiter)

    @contextlib.contextmanager
    def mounted_in(self, *namespace: str) -> Iterator[tuple[Path, Path]]:
        """Mounts in that namespace, and yields the test's directory there and the log."""
        point = Path(tempfile.mkdtemp(dir=os.environ["WORK"]))
        log = point.with_suffix(".log")
        mount = [os.environ["QFS"], "mount", "--log", log, os.environ["CLUSTER"], point]
        with subprocess.Popen([*namespace, "sh", "-c", '"$@" && cat', "sh", *mount], stdin=subprocess.PIPE):
            self.wait_until(point.is_mount)
            yield point / self.a.name, log
            subprocess.check_call(["umount", point])

    def warnings_of(self, *namespace: str) -> int:
        with self.mounted_in(*namespace) as (directory, log):
            for name in "one", "two":
                (directory / name).write_text(name)
        return log.read_text().count(WARNING)

    def test_a_mount_that_cannot_see_its_callers_warns_once(self) -> None:
        self.assertEqual(self.warnings_of(), 0)
        self.assertEqual(self.warnings_of("unshare", "--pid", "--fork"), 1)

    def test_sigkill_cannot_end_a_waiting_writer_that_the_mount_cannot_see(self) -> None:
        with self.mounted_in("unshare", "--pid", "--fork") as (directory, _), (directory / "f").open("wb", 0) as file:
            file.write(b"first")
            with outage.outage():
                writer = self.blocked(lambda: file.write(b"second"))
                self.wait_until(lambda: Path(f"/proc/{writer.pid}/wchan").read_text() == "request_wait_answer")
                writer.kill()
                time.sleep(LONGER_THAN_GRACE)
                self.assertTrue(writer.is_alive())
            self.join(writer, -signal.SIGKILL)
