"""The longest pause that programs see when the process of a busy mount is killed or upgraded."""
import argparse
import contextlib
import json
import multiprocessing
import os
import select
import signal
import statistics
import time
from collections.abc import Callable, Iterator
from multiprocessing.connection import Connection
from pathlib import Path

from .quorumfs import Quorumfs
from .report import markdown, number
from .system import Failure, Settings, run
from .workloads import MODES

INODES = 50_000
PER_DIRECTORY = 500
BLOCK = bytes(128 * 1024)
FILE_BLOCKS = 64
MARGIN_SECONDS = 1.5        # of load before and after the event

Step = Callable[[Path], None]
Event = Callable[[Quorumfs], None]


def look(point: Path) -> None:
    (point / "tree/0/0").read_bytes()
    time.sleep(0.002)


def write(point: Path) -> None:
    """Appends a block to a file that starts over when it is full."""
    with open(point / "load", "ab", buffering=0) as file:
        if file.tell() >= FILE_BLOCKS * len(BLOCK):
            file.truncate(0)
        file.write(BLOCK)


def repeat(step: Step, point: Path, parent: Connection) -> None:
    """When asked, reports the longest time between two successful steps, and how many steps have failed."""
    longest, failures, last = 0.0, 0, time.monotonic()
    while not parent.poll():
        try:
            step(point)
        except OSError:
            failures += 1
            continue
        now = time.monotonic()
        longest, last = max(longest, now - last), now
    parent.send((max(longest, time.monotonic() - last), failures))


def count(system: Quorumfs, key: str) -> int:
    return int(json.loads(os.getxattr(system.point, "system.quorumfs.stats"))[key])


def mount_pid(system: Quorumfs) -> int:
    return int((system.root / "pid").read_text())


def crash(system: Quorumfs) -> None:
    before = count(system, "restarts")
    os.kill(mount_pid(system), signal.SIGKILL)

    def restarted() -> bool:
        with contextlib.suppress(OSError):
            return count(system, "restarts") > before
        return False

    system.wait_for("the restart", restarted)


def upgrade(system: Quorumfs) -> None:
    run(system.program, "mount", "--upgrade", system.point)


def pauses(system: Quorumfs, event: Event | None) -> list[float]:
    """Returns those of the reader and of the writer, in milliseconds."""
    run("find", system.point / "tree", "-size", "+1")       # fills the caches of the kernel and of the mount
    pipes = []
    with contextlib.ExitStack() as stack:
        for step in look, write:
            ours, theirs = multiprocessing.Pipe()
            process = multiprocessing.get_context("fork").Process(target=repeat, args=(step, system.point, theirs))
            process.start()
            stack.callback(process.join)
            stack.callback(process.kill)
            pipes.append(ours)
        time.sleep(MARGIN_SECONDS)
        if event:
            event(system)
        time.sleep(MARGIN_SECONDS)
        for pipe in pipes:
            pipe.send(None)
        results = [pipe.recv() for pipe in pipes]
    if event is not crash and any(failures for _, failures in results):
        raise Failure("a call failed although the mount did not crash")
    return [1000 * seconds for seconds, _ in results]


@contextlib.contextmanager
def mounted(system: Quorumfs, options: list[str]) -> Iterator[None]:
    """A mount in the foreground would not be restarted."""
    system.point.mkdir(exist_ok=True)
    run(system.program, "mount", "--pidfile", system.root / "pid", "--log", system.root / "log", *options,
        system.members, system.point)
    try:
        yield
    finally:
        process = os.pidfd_open(mount_pid(system))
        run("umount", "-l", system.point)
        system.wait_for("the end of the mount process", lambda: select.select([process], [], [], 0)[0])
        os.close(process)


def populate(system: Quorumfs, files: int) -> None:
    with mounted(system, ["-o", "writeback"]):
        for index in range(files):
            directory = system.point / "tree" / str(index // PER_DIRECTORY)
            if index % PER_DIRECTORY == 0:
                directory.mkdir(parents=True)
            (directory / str(index % PER_DIRECTORY)).write_bytes(b"x")
        run("sync", system.point)


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    files = max(1, int(INODES * settings.scale))
    rows = [["Mode", "Event", "Reader, ms", "Writer, ms"]]
    system = Quorumfs("default", root / "cluster", settings)
    with system.running():
        populate(system, files)
        for mode in MODES:
            for label, event in ("none", None), ("`kill -9`", crash), ("`--upgrade`", upgrade):
                samples = []
                for _ in range(args.rounds or 3):
                    with mounted(system, ["-o", "writeback"] if mode == "writeback" else []):
                        samples.append(pauses(system, event))
                cells = [f"{number(statistics.median(each))} ({number(max(each))})" for each in zip(*samples)]
                rows.append([mode, label, *cells])
    yield (f"The longest pause of each program, with {files:,} cached files: the median of the rounds, and the worst "
           f"in parentheses.\n\n{markdown(rows)}")
