"""Finds and removes the processes and mounts that a test leaves behind."""
import contextlib
import os
import re
import signal
import subprocess
import time


def proc_files(name):
    """Yields (pid, contents of /proc/PID/name) for every process."""
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError), open(f"/proc/{pid}/{name}", "rb") as f:
            yield int(pid), f.read()


def kill(pid, number=signal.SIGKILL):
    with contextlib.suppress(ProcessLookupError):
        os.kill(pid, number)


def mentions(work):
    return re.compile(re.escape(work) + r"(?![\w.+-])")


def frozen(work):
    """The processes whose arguments name the directory, and which a signal has stopped."""
    stopped = {pid for pid, stat in proc_files("stat") if stat.rpartition(b")")[2].split()[:1] == [b"T"]}
    return {pid for pid, arguments in proc_files("cmdline")
            if pid in stopped and mentions(work).search(arguments.decode(errors="replace"))}


def running(work):
    """Maps the processes whose arguments name the directory to their command lines."""
    commands = {pid: text.replace(b"\0", b" ").decode(errors="replace") for pid, text in proc_files("cmdline")}
    return {pid: text.strip() for pid, text in commands.items() if mentions(work).search(text) and pid != os.getpid()}


def reap(work, grace=0):
    """Kills the directory's processes that outlast the grace period, and returns their command lines.

    It also unmounts the mounts in the directory."""
    inside, deadline = mentions(work), time.monotonic() + grace
    while (left := running(work)) and time.monotonic() < deadline:
        time.sleep(0.1)
    for pid in left:
        kill(pid)
    with open("/proc/mounts", errors="replace") as f:
        points = [line.split()[1] for line in f]
    unmount = ["umount", "-l"] if os.geteuid() == 0 else ["fusermount3", "-uz"]
    for point in filter(inside.match, reversed(points)):
        subprocess.run([*unmount, point], stderr=subprocess.DEVNULL)
    return list(left.values())


def descendants(parent):
    children = [pid for pid, stat in proc_files("stat") if int(stat.rpartition(b")")[2].split()[1]) == parent]
    return children + [pid for child in children for pid in descendants(child)]


def kill_descendants():
    while pids := descendants(os.getpid()):
        for pid in pids:
            kill(pid)
        for pid in pids:
            with contextlib.suppress(ChildProcessError):
                os.waitpid(pid, 0)
