"""Helpers for the lock tests: child processes that run calls on request, and the locking system calls."""
import errno
import fcntl
import json
import multiprocessing
import os
import signal
import struct
import subprocess
import time

from deadlines import scaled

PATIENCE = scaled(60)
KINDS = ("flock", "posix", "ofd")
READ, WRITE, UNLOCK = fcntl.F_RDLCK, fcntl.F_WRLCK, fcntl.F_UNLCK
FLOCK_STRUCT = "hhqqi4x"


def lock(fd, kind, mode, wait=False, start=0, length=0):
    if kind == "flock":
        operation = {READ: fcntl.LOCK_SH, WRITE: fcntl.LOCK_EX, UNLOCK: fcntl.LOCK_UN}[mode]
        fcntl.flock(fd, operation | (0 if wait else fcntl.LOCK_NB))
    else:
        commands = {"posix": (fcntl.F_SETLK, fcntl.F_SETLKW), "ofd": (fcntl.F_OFD_SETLK, fcntl.F_OFD_SETLKW)}
        fcntl.fcntl(fd, commands[kind][wait], struct.pack(FLOCK_STRUCT, mode, os.SEEK_SET, start, length, 0))
    return "ok"


def conflict(fd, mode, start=0, length=0):
    """Returns the mode, start, length and pid that F_GETLK reports, or None."""
    reply = fcntl.fcntl(fd, fcntl.F_GETLK, struct.pack(FLOCK_STRUCT, mode, os.SEEK_SET, start, length, 0))
    mode, _, start, length, pid = struct.unpack(FLOCK_STRUCT, reply)
    return None if mode == UNLOCK else (mode, start, length, pid)


def interrupt(*_):
    raise OSError(errno.EINTR, "interrupted")


def serve(pipe):
    signal.signal(signal.SIGUSR1, interrupt)
    while True:
        function, args = pipe.recv()
        try:
            pipe.send(function(*args))
        except OSError as error:
            pipe.send("EDEADLK" if error.errno == errno.EDEADLK else errno.errorcode[error.errno])


class Process:
    """A process with one open file. A call returns its result or the name of its errno. SIGUSR1 interrupts it."""

    def __init__(self, path):
        self.pipe, other = multiprocessing.Pipe()
        self.child = multiprocessing.get_context("fork").Process(target=serve, args=(other,), daemon=True)
        self.child.start()
        self.pid = self.child.pid
        self.fd = self.open(path)

    def start(self, function, *args):
        self.pipe.send((function, args))

    def result(self):
        assert self.pipe.poll(PATIENCE), "a call did not return"
        return self.pipe.recv()

    def call(self, function, *args):
        self.start(function, *args)
        return self.result()

    def open(self, path):
        return self.call(os.open, path, os.O_RDWR | os.O_CREAT)

    def lock(self, *args):
        return self.call(lock, self.fd, *args)

    def enqueue(self, kind, mode, *extent):
        self.start(lock, self.fd, kind, mode, True, *extent)
        until(self.is_waiting)

    def is_waiting(self):
        return any(entry["state"] == "waiting" and entry["pid"] == self.pid for entry in listing())

    def kill(self):
        self.child.kill()
        self.child.join(PATIENCE)
        assert not self.child.is_alive(), "SIGKILL did not end a process"


def quorumfs(*args):
    return subprocess.check_output([os.environ["QFS"], *args], text=True)


def listing():
    return json.loads(quorumfs("locks", "--json"))["locks"]


def until(condition):
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline, "a condition did not become true"
        time.sleep(0.02)


def expect(actual, wanted):
    assert actual == wanted, f"got {actual!r} instead of {wanted!r}"


def kill_all():
    for child in multiprocessing.active_children():
        child.kill()
        child.join()
