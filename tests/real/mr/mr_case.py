"""Shared helpers for tests that run MapReduce jobs in a scratch directory."""
import json
import os
import subprocess
import tempfile
import unittest
from pathlib import Path

from deadlines import scaled

QFS = os.environ["QFS"]
CAT = ("--map", "cat", "--reducers", "0")


def write(name, data, mode=0o644):
    path = Path(name)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(data.encode() if isinstance(data, str) else data)
    path.chmod(mode)


def edit_in_secret(name: str | Path, text: str) -> None:
    """Keeps the file's inode and mtime."""
    before = os.stat(name)
    Path(name).write_text(text)
    os.utime(name, ns=(before.st_atime_ns, before.st_mtime_ns))


def script(name, body):
    write(name, f"#!/bin/sh\n{body}\n", 0o755)


def tool(*command, data=b""):
    env = dict(os.environ, LC_ALL="C.UTF-8")
    return subprocess.run(command, input=data, stdout=subprocess.PIPE, env=env, check=True).stdout


def parts(directory="out"):
    return b"".join(path.read_bytes() for path in sorted(Path(directory).glob("part-*")))


def counters():
    return json.loads(Path("out/_counters").read_bytes())


def failpoint(who, step):
    """Returns the environment in which that process creates the file `stopped` and dies. See step_point.c."""
    suffix = ":hold" if who == "scribe" else ""
    return dict(os.environ, QFS_MR_STOP=f"{who}:{step}:{Path('stopped').absolute()}{suffix}")


class JobCase(unittest.TestCase):
    def setUp(self):
        os.chdir(tempfile.mkdtemp(dir=os.environ["WORK"]))

    def mr(self, *args, status=0):
        """Runs `quorumfs mr`, checks its exit status and returns everything that it printed."""
        done = subprocess.run([QFS, "mr", *args], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=scaled(120))
        self.said = done.stdout.decode()
        self.assertEqual(done.returncode, status, f"{args}\n{self.said}")
        return self.said

    def job(self, *args, status=0, warning=None, how="--local"):
        """Runs a job from `in` to `out` and returns its output. An unexpected warning fails the test."""
        attempts = [] if any(arg.startswith("--attempts") for arg in args) else ["--attempts=1"]
        self.mr("run", "--input", "in", "--output", "out", "--replace", *attempts, how, *args, status=status)
        if warning:
            self.assertRegex(self.said, "warning: .*" + warning)
        elif status == 0:
            self.assertNotIn("warning", self.said)
        return parts()

    def refused(self, message, *args, status=1):
        self.job(*args, status=status)
        self.assertRegex(self.said, message)
