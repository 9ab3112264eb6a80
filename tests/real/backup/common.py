"""Helpers for the backup tests. The case has started a cluster in WORK/c and mounted it in write-back mode."""
import errno
import fcntl
import hashlib
import os
import stat
import subprocess
import time
import unittest
from pathlib import Path

from deadlines import scaled

QFS = os.environ["QFS"]
WORK = Path(os.environ["WORK"])
MOUNT = WORK / "c/mnt"
MIB = 1 << 20
FS_IOC_GETFLAGS = 0x80086601


def shell(script, cwd=WORK):
    return subprocess.check_output(["bash", "-euo", "pipefail", "-c", script], cwd=cwd, timeout=scaled(120))


def wait_until(condition, what):
    deadline = time.monotonic() + scaled(40)
    while not condition():
        assert time.monotonic() < deadline, f"timed out waiting until {what}"
        time.sleep(0.05)


def contents(fd):
    """Hashes the pages that are not zero, without reading holes."""
    digest, at = hashlib.sha256(), 0
    try:
        while True:
            start = os.lseek(fd, at, os.SEEK_DATA)
            for at in range(start - start % 4096, os.lseek(fd, start, os.SEEK_HOLE), 4096):
                page = os.pread(fd, 4096, at).rstrip(b"\0")
                digest.update(b"%d:%s" % (at, page) if page else b"")
            at += 4096
    except OSError as error:
        assert error.errno == errno.ENXIO
    return digest.hexdigest()


def describe(top, ignore=()):
    """Maps each path and property to its value."""
    found, first_names = {}, {}
    for path in [top, *sorted(top.rglob("*"))]:
        st, name = path.lstat(), str(path.relative_to(top))
        facts = {key: getattr(st, "st_" + key) for key in "mode uid gid nlink rdev size atime_ns mtime_ns".split()}
        facts["first name"] = first_names.setdefault(st.st_ino, name)
        for key in os.listxattr(path, follow_symlinks=False):
            facts[key] = hashlib.sha256(os.getxattr(path, key, follow_symlinks=False)).hexdigest()
        if stat.S_ISLNK(st.st_mode):
            facts["target"] = os.readlink(path)
        elif path.is_file() or path.is_dir():
            fd = os.open(path, os.O_RDONLY)
            facts["flags"] = fcntl.ioctl(fd, FS_IOC_GETFLAGS, bytes(8))
            facts["contents"] = path.is_file() and contents(fd)
            os.close(fd)
        found.update({(name, key): value for key, value in facts.items() if key not in ignore})
    return found


class Case(unittest.TestCase):
    def setUp(self):
        self.name = self._testMethodName
        self.tree, self.copy, self.local = MOUNT / self.name, MOUNT / (self.name + ".copy"), WORK / self.name
        self.tree.mkdir()
        self.local.mkdir()
        self.archive = self.local / "b.tar"

    def q(self, *words, status=0, says="", **options):
        done = subprocess.run([QFS, *words], capture_output=True, timeout=scaled(120), **options)
        self.assertEqual(done.returncode, status, done.stderr)
        self.assertRegex(done.stderr.decode(errors="replace"), says or "^")
        return done.stdout

    def backup(self, **options):
        self.q("backup", "--path", self.name, self.archive, **options)

    def restore(self, **options):
        self.q("restore", "--to", self.copy.relative_to(MOUNT), "-" if "input" in options else self.archive, **options)

    def assert_copied(self, ignore=()):
        difference = describe(self.tree, ignore).items() ^ describe(self.copy, ignore).items()
        self.assertFalse(sorted(difference, key=repr)[:20])
