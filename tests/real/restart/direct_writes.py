"""Threads use one file at once. Some order of their calls must explain every result, and the file's final contents."""
import concurrent.futures
import contextlib
import dataclasses
import errno
import fcntl
import functools
import itertools
import math
import mmap
import os
import random
import re
import time
import unittest
from collections.abc import Callable, Iterator

from served import WRITEBACK, Served, frozen_nodes, wait_until

THREADS, BLOCKS, PAGE = 8, 16, 4096
ROUNDS = int(os.environ["ROUNDS"])
DIRECT = os.O_RDWR | os.O_CREAT | os.O_DIRECT
COMMITTED = os.O_DSYNC if WRITEBACK else 0      # makes each write wait for the cluster
KERNEL = tuple(map(int, re.findall(r"\d+", os.uname().release)[:2]))
PARALLEL = THREADS if KERNEL >= (6, 9) else 1
TAG_BYTES = 4
TAGS = itertools.count(1)

Contents = tuple[int, ...]      # for each block, the tag of the call that wrote it, or 0


@dataclasses.dataclass(eq=False)
class Call:
    kind: str
    fd: int
    first: int
    count: int
    tag: int = dataclasses.field(default_factory=TAGS.__next__)
    began: float = 0
    ended: float = math.inf     # stays infinite if a crash has left the outcome open
    seen: Contents = ()

    def apply(self, file: Contents) -> Contents | None:
        """Returns None if the call cannot have found these contents."""
        if self.kind == "read":
            return file if self.seen == file[self.first:self.first + self.count] else None
        first = len(file) if self.kind == "append" else self.first
        head = (file + (0,) * first)[:first]
        return head if self.kind == "truncate" else head + (self.tag,) * self.count + file[first + self.count:]


def is_linearizable(before: Contents, calls: list[Call], after: Contents) -> bool:
    @functools.cache
    def search(file: Contents | None, left: frozenset[Call]) -> bool:
        first_end = min((call.ended for call in left), default=math.inf)
        if file == after and first_end == math.inf:
            return True
        return file is not None and any(search(call.apply(file), left - {call})
                                        for call in left if call.began <= first_end)
    return search(before, frozenset(calls))


class DirectWrites(Served):
    block = PAGE
    misalignment = 0    # of the buffers

    def setUp(self) -> None:
        super().setUp()
        self.pool = self.enterContext(concurrent.futures.ThreadPoolExecutor(THREADS + 1))
        self.draw = random.Random(self.name)
        self.contents: Contents = ()

    def decode(self, data: bytes) -> Contents:
        blocks = [data[at:at + self.block] for at in range(0, len(data), self.block)]
        self.assertTrue(all(block == block[:TAG_BYTES] * (self.block // TAG_BYTES) for block in blocks), "a torn block")
        return tuple(int.from_bytes(block[:TAG_BYTES], "little") for block in blocks)

    def perform(self, call: Call) -> None:
        offset, size = call.first * self.block, call.count * self.block
        buffer = memoryview(mmap.mmap(-1, self.misalignment + size))[self.misalignment:]
        buffer[:] = call.tag.to_bytes(TAG_BYTES, "little") * (size // TAG_BYTES)
        call.began = time.monotonic()
        if call.kind == "truncate":
            os.ftruncate(call.fd, offset)
        elif call.kind == "read":
            call.seen = self.decode(bytes(buffer[:os.preadv(call.fd, [buffer], offset)]))
        else:
            self.assertEqual(os.pwrite(call.fd, buffer, offset), size)
        call.ended = time.monotonic()

    def any_call(self, kind: str, fd: int) -> Call:
        first, end = sorted(self.draw.sample(range(BLOCKS + 1), 2))
        return Call(kind, fd, first, end - first)

    def check(self, calls: list[Call]) -> None:
        after = self.decode((self.top / "file").read_bytes())
        self.assertTrue(is_linearizable(self.contents, calls, after), (self.contents, calls, after))
        self.contents = after

    def check_other_mount(self) -> None:
        self.assertEqual(self.decode((self.other / "file").read_bytes()), self.contents)

    def together(self, calls: list[Call]) -> None:
        list(self.pool.map(self.perform, calls))
        self.check(calls)

    def repeat(self, rounds: int, choose: Callable[[], Call]) -> None:
        for _ in range(rounds):
            self.together([choose() for _ in range(THREADS)])
        self.check_other_mount()

    def open_filled(self, flags: int = DIRECT) -> int:
        fd = self.open("file", flags)
        self.together([Call("write", fd, 0, BLOCKS)])
        return fd

    @contextlib.contextmanager
    def in_flight(self, calls: list[Call], count: int) -> Iterator[list[concurrent.futures.Future[None]]]:
        """Requires that exactly so many of the calls reach the mount while none can be committed."""
        with frozen_nodes():
            results = [self.pool.submit(self.perform, call) for call in calls]
            wait_until(lambda: all(call.began for call in calls) and self.stat("waiting_requests") >= count, 10)
            time.sleep(0.1 if count < len(calls) else 0)
            self.assertEqual(self.stat("waiting_requests"), count)
            yield results
        concurrent.futures.wait(results)
        self.check(calls)
        self.check_other_mount()

    def assert_at_once(self, count: int, fd: int, kind: str = "write") -> None:
        with self.in_flight([self.any_call(kind, fd) for _ in range(THREADS)], count) as results:
            pass
        self.assertEqual([result.exception() for result in results], [None] * THREADS)

    def test_created_and_opened(self) -> None:
        self.assert_at_once(PARALLEL, self.open_filled(DIRECT | COMMITTED | os.O_EXCL))
        self.assert_at_once(PARALLEL, self.open("file", os.O_WRONLY | os.O_DIRECT | COMMITTED))

    def test_pagecache(self) -> None:
        self.remount("pagecache")
        fd = self.open_filled(DIRECT | COMMITTED)
        with open(self.top / "file", "rb"):
            self.assert_at_once(1, fd)
        self.assert_at_once(PARALLEL, fd)
        self.repeat(ROUNDS // 5, lambda: self.any_call("write", fd))

    def test_noparallelwrites(self) -> None:
        self.remount("noparallelwrites")
        self.assert_at_once(1, self.open_filled(DIRECT | COMMITTED | os.O_EXCL))
        self.assert_at_once(1, self.open("file", os.O_WRONLY | os.O_DIRECT | COMMITTED))

    def test_serial_writes(self) -> None:
        direct, plain = self.open_filled(DIRECT | COMMITTED), self.open("file", os.O_WRONLY | COMMITTED)
        self.assert_at_once(1, plain)
        fcntl.fcntl(plain, fcntl.F_SETFL, os.O_DIRECT)
        self.assert_at_once(1, plain)
        fcntl.fcntl(direct, fcntl.F_SETFL, os.O_DIRECT | os.O_APPEND)
        self.assert_at_once(1, direct, "append")

    def test_overlaps(self) -> None:
        fd = self.open_filled()
        self.repeat(ROUNDS, lambda: self.any_call(self.draw.choice(["write", "write", "read"]), fd))

    def repeat_whole_file(self) -> None:
        fd = self.open_filled()
        self.repeat(ROUNDS // 20, lambda: Call(self.draw.choice(["write", "read"]), fd, 0, BLOCKS))

    def test_largest_aligned_calls(self) -> None:
        self.block = 1024 * 1024 // BLOCKS
        self.repeat_whole_file()

    def test_largest_unaligned_calls(self) -> None:
        self.block, self.misalignment = 1020 * 1024 // BLOCKS, 512
        self.repeat_whole_file()

    def test_size_changes_on_two_mounts(self) -> None:
        """The other mount's truncations make the kernel take writes that extend the file for overwrites."""
        choices = [("write", self.open_filled())] * 10
        for path in self.top / "file", self.other / "file":
            choices += [(kind, self.open(path, DIRECT)) for kind in ("write", "truncate")]
            choices += [("append", self.open(path, DIRECT | os.O_APPEND))]
        for _ in range(ROUNDS):
            self.repeat(1, lambda: self.any_call(*self.draw.choice(choices)))
            self.assertEqual(os.lseek(choices[0][1], 0, os.SEEK_END), len(self.contents) * self.block)

    def test_kernel_pages(self) -> None:
        """A private mapping leaves the writes parallel. Another process keeps loading the pages."""
        fd = self.open_filled(DIRECT | COMMITTED)
        pages = self.enterContext(mmap.mmap(fd, 0, mmap.MAP_PRIVATE, mmap.PROT_READ))
        self.assert_at_once(PARALLEL, fd)
        loader = self.start("python3", "-c", "import mmap, time\npages = mmap.mmap(0, 0, mmap.MAP_PRIVATE)\n"
                            "while pages[:]: time.sleep(0.001)", stdin=fd)
        for _ in range(ROUNDS):
            list(self.pool.map(self.perform, calls := [self.any_call("write", fd) for _ in range(THREADS)]))
            mapped = self.decode(pages[:])      # A read(2) would refresh the pages.
            self.check(calls)
            self.assertEqual(mapped, self.contents)
        self.assertIsNone(loader.poll())

    def test_shared_mapping(self) -> None:
        fd = self.open_filled(DIRECT | COMMITTED)
        with open(self.top / "file", "r+b") as file, mmap.mmap(file.fileno(), 0) as pages:
            self.assert_at_once(1, fd)
            pages[:], self.contents = bytes(len(pages)), (0,) * BLOCKS
            self.repeat(1, lambda: self.any_call("write", fd))
        self.assert_at_once(PARALLEL, fd)

    def test_crash(self) -> None:
        for restarts in 1, 2, 3:
            fd = self.open_filled(DIRECT | COMMITTED)
            with self.in_flight([self.any_call("write", fd) for _ in range(PARALLEL)], PARALLEL) as results:
                self.kill()
            for result in results:
                self.assert_fails(errno.ECONNABORTED, result.result)
            self.assertEqual(self.stat("restarts"), restarts)
            if WRITEBACK:       # The old descriptor may be fenced, and one fsync reports the possible loss.
                fd = self.open("file", DIRECT | COMMITTED)
                with contextlib.suppress(OSError):
                    os.fsync(fd)
            self.assert_at_once(PARALLEL, fd)

    def test_upgrade(self) -> None:
        fd = self.open_filled(DIRECT | COMMITTED)
        upgrade = self.pool.submit(self.upgrade)
        while not upgrade.done():
            self.together([self.any_call("write", fd) for _ in range(THREADS)])
        self.assertEqual(self.stat("upgrades"), 1, upgrade.result())
        self.assert_at_once(PARALLEL, fd)


unittest.main()
