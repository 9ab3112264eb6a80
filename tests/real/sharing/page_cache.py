"""read(2) through the kernel's pages."""
import ctypes
import errno
import json
import mmap
import os
import signal
import time

import outage
from harness import thread_states

MIB = 1 << 20


class PageCache(outage.Blocking):
    def create(self) -> tuple[int, int]:
        """Returns a writer on one mount, and a reader on the other."""
        writer = self.open(self.a / "f", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
        os.write(writer, b"x" * 8 * MIB)
        os.fsync(writer)
        return writer, self.open(self.b / "f", os.O_RDONLY)

    def stats(self) -> dict[str, int]:
        return dict(json.loads(os.getxattr(self.b, "system.quorumfs.stats")))

    def fetched(self) -> int:
        stats = self.stats()
        return sum(stats[f"read_{source}_bytes"] for source in ("local", "follower", "leader"))

    def is_leased(self, fd: int) -> bool:
        """Without a lease, a reader would wait for the file's attributes instead of its pages."""
        time.sleep(0.2)     # The kernel's own attributes expire.
        before = self.stats()["cache_misses"]
        os.pread(fd, 1, 0)
        return self.stats()["cache_misses"] == before

    def test_a_growing_file_is_fetched_once(self) -> None:
        writer, reader = self.create()
        before = self.fetched()
        for _ in range(48):
            self.assertEqual(os.read(reader, MIB // 8), b"x" * (MIB // 8))
            os.write(writer, b"line\n")
        self.assertLess(self.fetched() - before, 9 * MIB)

    def test_ctrl_c_ends_a_read_but_no_page_fault(self) -> None:
        _, reader = self.create()
        mapping = mmap.mmap(reader, 0, access=mmap.ACCESS_READ)
        self.addCleanup(mapping.close)

        def read() -> None:
            self.assertEqual(outage.LIBC.pread(reader, ctypes.create_string_buffer(1), 1, ctypes.c_long(6 * MIB)), -1)
            self.assertEqual(ctypes.get_errno(), errno.EINTR)

        self.wait_until(lambda: self.is_leased(reader))
        with outage.outage():
            interrupted = self.blocked(read, signal.SIGINT)
            self.wait_until(lambda: thread_states(interrupted.pid) == ["D"])
            waiters = [self.blocked(lambda: self.assertEqual(os.pread(reader, 1, 7 * MIB), b"x")),
                       self.blocked(lambda: self.assertEqual(mapping[3 * MIB], ord("x")), signal.SIGINT)]
            for process in interrupted, waiters[1]:
                os.kill(process.pid, signal.SIGINT)
            self.join(interrupted)
            time.sleep(outage.LONGER_THAN_GRACE)
            self.assertTrue(all(process.is_alive() for process in waiters))
        for process in waiters:
            self.join(process)
        self.assertEqual(mapping[6 * MIB], ord("x"))
