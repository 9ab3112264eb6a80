"""What programs see of kept pages. The files belong to a user whose quota has space for one page."""
import ctypes
import errno
import fcntl
import json
import mmap
import os
import resource
import signal
import sqlite3
import subprocess
import time
import unittest
from pathlib import Path

import lmdb
from deadlines import scaled

ANN = int(os.environ["ANN"])
PAGE, MIB = 4096, 1 << 20
SIZE = 16 * PAGE
BOUND = 64 * MIB
LOCAL = Path(os.environ["OTHER"]).with_name("local-copy")


def quorumfs(*arguments):
    return subprocess.run([os.environ["QFS"], *arguments], check=True, stdout=subprocess.PIPE).stdout


def set_quota(size):
    quorumfs("quota", "set", str(ANN), "--size", size, "-C", os.environ["CLUSTER"])


def stats():
    return json.loads(quorumfs("stats", "--json", os.environ["M"]))


def create(path, size):
    fd = os.open(path, os.O_RDWR | os.O_CREAT | os.O_EXCL)
    os.fchown(fd, ANN, ANN)
    os.ftruncate(fd, size)
    os.fsync(fd)
    return fd


def store_and_exit(path):
    mmap.mmap(create(path, SIZE), 0)[:] = b"k" * SIZE
    os._exit(0)


def status_of(action):
    """Runs the function in a child process, and returns its exit code or negated signal."""
    child = os.fork()
    if child == 0:
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
        try:
            action()
            os._exit(0)
        finally:
            os._exit(1)
    return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])


class Databases(unittest.TestCase):
    """Only the index belongs to the user, whose quota is too small for it."""

    def check_opens_elsewhere(self, name, index, write, read):
        here, there = (Path(os.environ[mount], name) for mount in ("M", "OTHER"))
        here.mkdir()
        self.addCleanup(subprocess.run, ["rm", "-r", here], check=True)
        self.assertEqual(status_of(lambda: write(here)), 0)
        self.assertIn(f"cannot write back the mapping of /{name}/{index}", Path(os.environ["LOG"]).read_text())
        (there / index).read_bytes()
        self.assertEqual(status_of(lambda: self.assertEqual(read(there), b"value")), 0)

    def test_lmdb(self):
        def write(path):
            os.close(create(path / "lock.mdb", 0))
            os.write(create(path / "filler", 0), bytes(PAGE))
            with lmdb.open(str(path)) as env, env.begin(write=True) as transaction:
                transaction.put(b"key", b"value")

        self.check_opens_elsewhere("lmdb", "lock.mdb", write, lambda path: lmdb.open(str(path)).begin().get(b"key"))

    def test_sqlite(self):
        def write(path):
            db = sqlite3.connect(path / "db")
            db.executescript("pragma journal_mode=wal; create table t(v); pragma wal_checkpoint(truncate)")
            subprocess.run(["fallocate", "--punch-hole", "-o", "4K", "-l", "28K", path / "db-shm"], check=True)
            os.chown(path / "db-shm", ANN, ANN)
            db.executescript("insert into t values(cast('value' as blob))")
            os._exit(0)

        self.check_opens_elsewhere("sqlite", "db-shm", write,
                                   lambda path: sqlite3.connect(path / "db").execute("select * from t").fetchone()[0])


class Kept(unittest.TestCase):
    def setUp(self):
        self.here, self.there = (Path(os.environ[mount], self._testMethodName) for mount in ("M", "OTHER"))
        self.fd = create(self.here, SIZE)
        self.pages = mmap.mmap(self.fd, 0)
        self.pages[:] = self.expected = bytearray(b"k" * SIZE)
        self.refused(self.pages.flush)

    def tearDown(self):
        self.pages.close()
        self.here.unlink()
        ctypes.CDLL(None).close(self.fd)
        self.wait(lambda: stats()["kept_bytes"] == 0)  # The other mount has not released the file yet.
        set_quota("4K")

    def wait(self, condition):
        end = time.monotonic() + scaled(10)
        while not condition():
            self.assertLess(time.monotonic(), end)
            time.sleep(0.1)

    def refused(self, call, *arguments, code=errno.EDQUOT):
        with self.assertRaises(OSError) as caught:
            call(*arguments)
        self.assertEqual(caught.exception.errno, code)

    def check_here(self):
        self.assertEqual(self.here.read_bytes(), self.expected)
        with self.here.open("rb") as file, mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as again:
            self.assertEqual(again[:], self.expected)

    def check_written_later(self):
        self.check_here()
        set_quota("1G")
        self.assertEqual(self.there.read_bytes(), self.expected)
        os.fsync(self.fd)

    def test_every_sync_reports_until_the_pages_are_written(self):
        for _ in range(2):
            self.refused(self.pages.flush)
            self.refused(os.fsync, self.fd)
            self.refused(os.close, os.dup(self.fd))
        self.assertRegex(Path(os.environ["LOG"]).read_text(), f"mapping of /{self.here.name} .*quota")
        set_quota("1G")
        self.pages.flush()
        self.assertEqual(self.there.read_bytes(), self.expected)
        os.close(os.dup(self.fd))

    def test_a_failed_close_releases_the_locks(self):
        fcntl.lockf(self.fd, fcntl.LOCK_EX)
        self.pages[0] = 1
        self.refused(os.close, os.dup(self.fd))
        with self.there.open("r+b") as file:
            fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)

    def test_the_file_can_be_copied(self):
        copy = self.here.with_name("copy")
        for command in 'cp "$0" "$1"', 'cat "$0" >"$1"', 'tar -cSPf - "$0" | tar -xOPf - >"$1"':
            subprocess.run(["sh", "-c", command, self.here, copy], check=True)
            self.assertEqual(copy.read_bytes(), self.expected, command)
            copy.unlink()

    def test_no_command_copies_it_on_another_mount(self):
        for command in ('cp "$0" "$1"', 'cp "$0" "$0.copy"', 'cat "$0"', 'mv "$0" "$1"', 'tar -cSPf "$1" "$0"',
                        'grep k "$0"', '"$QFS" kv get "$0"'):
            done = subprocess.run(["sh", "-c", command, self.there, LOCAL], capture_output=True)
            self.assertIn(b"quota", done.stderr, command)
            self.assertNotEqual(done.returncode, 0, command)
        self.refused(os.truncate, self.there, 1)
        self.check_written_later()

    def test_both_mounts_keep_pages(self):
        set_quota("1G")
        os.ftruncate(self.fd, 2 * SIZE)
        with self.there.open("r+b") as file, mmap.mmap(file.fileno(), 0) as theirs, mmap.mmap(self.fd, 0) as ours:
            self.assertEqual(theirs[:], ours[:])
            self.expected = bytearray(ours)
            set_quota("4K")
            ours[SIZE] = self.expected[SIZE] = theirs[-1] = self.expected[-1] = 1
            self.refused(ours.flush)
            self.refused(theirs.flush)
            self.refused(self.here.read_bytes)
            self.refused(self.there.read_bytes)
            set_quota("1G")
            self.check_written_later()

    def test_emptying_it_elsewhere_discards_them(self):
        os.truncate(self.there, 0)
        os.truncate(self.there, SIZE)
        self.expected = bytes(SIZE)
        self.check_written_later()

    def test_later_changes_on_this_mount_win(self):
        os.pwrite(self.fd, bytes(5), 10)
        self.expected[10:15] = bytes(5)
        size = 5 * PAGE + 1
        os.truncate(self.here, size)
        os.truncate(self.here, SIZE)
        self.expected[size:] = bytes(SIZE - size)
        self.check_here()
        self.pages[2 * PAGE] = self.expected[2 * PAGE] = 1
        self.check_written_later()

    def test_an_upgrade_keeps_them(self):
        upgrades = stats()["upgrades"]
        quorumfs("mount", "--upgrade", os.environ["M"])
        self.assertEqual(stats()["upgrades"], upgrades + 1)
        self.refused(self.there.read_bytes)
        self.refused(os.fsync, self.fd)
        self.check_written_later()

    def test_a_crash_is_reported(self):
        """The log must have the loss before the cluster replies, because the successor may not live that long."""
        log, inode, node = Path(os.environ["LOG"]), os.fstat(self.fd).st_ino, int(os.environ["NODE_PID"])
        os.kill(node, signal.SIGSTOP)
        try:
            os.kill(int(Path(os.environ["PIDFILE"]).read_text()), signal.SIGKILL)
            self.wait(lambda: f"has lost what programs stored to a mapping of inode {inode};" in log.read_text())
        finally:
            os.kill(node, signal.SIGCONT)
        self.wait(lambda: f"inode {inode}, whose stores the crash has lost, is /{self.here.name}\n" in log.read_text())
        self.refused(os.fsync, self.fd, code=errno.EIO)
        self.refused(os.pread, self.fd, 1, 0, code=errno.EIO)
        self.assertEqual(self.there.read_bytes(), bytes(SIZE))

    def test_faults_above_the_bound_raise_sigbus(self):
        """The program has loaded all pages beforehand. Every store that has returned must stay."""
        size, progress = 2 * BOUND, mmap.mmap(-1, 8)
        os.ftruncate(self.fd, size)

        def fill():
            pages = mmap.mmap(self.fd, 0)
            pages.find(b"absent")
            for at in range(0, size, PAGE):
                pages[at:at + PAGE] = b"s" * PAGE  # While the mount has locks, it keeps only the changed bytes.
                progress[:] = (at + PAGE).to_bytes(8, "little")
                if at % MIB == 0:
                    ctypes.CDLL(None).fsync(self.fd)

        self.assertEqual(status_of(fill), -signal.SIGBUS)
        stored = int.from_bytes(progress[:], "little")
        self.assertGreaterEqual(stored, BOUND)
        self.assertEqual(status_of(lambda: mmap.mmap(self.fd, 0)[PAGE]), 0)
        self.assertEqual(self.here.read_bytes()[:stored:PAGE], b"s" * (stored // PAGE))
        set_quota("1G")
        os.fsync(self.fd)
        self.assertEqual(self.there.read_bytes()[:stored:PAGE], b"s" * (stored // PAGE))
        self.assertEqual(status_of(lambda: mmap.mmap(self.fd, 0)[size - 1]), 0)
