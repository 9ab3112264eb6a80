"""Finds and removes the processes and mounts that a test leaves behind."""
import contextlib
import os
import re
import signal
import subprocess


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


def reap(work):
    """Kills the processes whose arguments name the directory, unmounts its mounts, and returns the command lines."""
    inside = mentions(work)
    left = []
    for pid, arguments in proc_files("cmdline"):
        command = arguments.replace(b"\0", b" ").decode(errors="replace")
        if inside.search(command) and pid != os.getpid():
            left.append(command.strip()[:120])
            kill(pid)
    with open("/proc/mounts", errors="replace") as f:
        points = [line.split()[1] for line in f]
    unmount = ["umount", "-l"] if os.geteuid() == 0 else ["fusermount3", "-uz"]
    for point in filter(inside.match, reversed(points)):
        subprocess.run([*unmount, point], stderr=subprocess.DEVNULL)
    return left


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
