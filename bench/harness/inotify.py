"""What -o inotify costs: the delay of an event, and the speed of writers on another mount."""
import argparse
import collections
import contextlib
import statistics
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

from .features import Samples, comparison
from .quorumfs import Quorumfs
from .report import markdown, number
from .system import Settings
from .workloads import timed

EVENTS = 50
IDLE_SECONDS = 0.05
FILES = 3000


@contextlib.contextmanager
def two_mounts(root: Path, settings: Settings, mode: str, inotify: bool) -> Iterator[tuple[Quorumfs, Path]]:
    """Yields the system, whose own mount point is the watching one, and the mount point of the writer."""
    system = Quorumfs(mode, root / "cluster", settings)
    with system.running():
        writer = system.root / "writer"
        system.mount(writer)
        system.options = ["-o", "inotify"] if inotify else []
        system.mount(system.point)
        yield system, writer


@contextlib.contextmanager
def watching(point: Path, *options: str) -> Iterator[Iterator[bytes]]:
    with subprocess.Popen(["inotifywait", "-m", *options, point], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT) as watcher:
        assert watcher.stdout
        try:
            next(line for line in watcher.stdout if b"Watches established" in line)
            yield watcher.stdout
        finally:
            watcher.kill()


def delays(root: Path, settings: Settings, mode: str) -> list[float]:
    """Returns the milliseconds from each close to its IN_CLOSE_WRITE."""
    samples = []
    with two_mounts(root, settings, mode, True) as (system, writer):
        with watching(system.point, "-e", "close_write") as lines:
            for index in range(EVENTS):
                time.sleep(IDLE_SECONDS)
                (writer / str(index)).write_bytes(b"x")
                closed = time.monotonic()
                next(lines)
                samples.append(1000 * (time.monotonic() - closed))
    return samples


def untar(root: Path, settings: Settings, mode: str, case: str) -> tuple[float, float]:
    """Returns the seconds, and the peak memory of the watching mount in MiB."""
    options = ["-o", "/dev/null", *(["-r"] if case == "tree" else [])]
    with two_mounts(root, settings, mode, case != "off") as (system, writer), watching(system.point, *options):
        return timed("sh", "-ec", 'tar xf "$0" -C "$1"; sync "$1"', settings.tree, writer), system.peak_mount_mib()


def fill(root: Path, settings: Settings, mode: str, inotify: bool) -> float:
    """Returns the seconds to create small files in a directory that the other mount has only listed."""
    with two_mounts(root, settings, mode, inotify) as (system, writer):
        (writer / "listed").mkdir()
        list((system.point / "listed").iterdir())
        script = 'for i in $(seq "$0"); do echo x >"$1/$i"; done; sync "$1"'
        return timed("sh", "-ec", script, str(FILES), writer / "listed")


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    rows = [["Writer", "Median delay, ms", "Longest delay, ms"]]
    for mode in args.systems:
        times = delays(root, settings, mode)
        rows.append([mode, number(statistics.median(times)), number(max(times))])
    yield markdown(rows)
    rows = [["Writer", "Watched", "Untar without the option, s", "With it, s", "Speed", "Watching mount, MiB"]]
    for mode in args.systems:
        samples: Samples = collections.defaultdict(list)
        for case in ["off", "top", "tree"] * (args.rounds or 5):
            seconds, mib = untar(root, settings, mode, case)
            samples[case].append(seconds)
            samples[f"{case} memory"].append(mib)
        for case, label in ("top", "the top directory"), ("tree", "every directory"):
            rows.append([mode, label, *comparison(samples, "off", case, "off"), number(max(samples[f"{case} memory"]))])
    yield markdown(rows)
    rows = [["Writer", "Filling a listed directory without the option, s", "With it, s", "Speed"]]
    for mode in args.systems:
        samples = collections.defaultdict(list)
        for case in ["off", "on"] * (args.rounds or 5):
            samples[case].append(fill(root, settings, mode, case == "on"))
        rows.append([mode, *comparison(samples, "off", "on", "off")])
    yield markdown(rows)
