"""Shell commands on large directories and trees."""
import argparse
import collections
import concurrent.futures
import contextlib
import dataclasses
import json
import os
import statistics
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from .fs_peers import MooseFS
from .quorumfs import Quorumfs, TcpQuorumfs
from .report import markdown, number
from .system import Settings, System, run
from .workloads import MODES, scaled, timed

PEERS: dict[str, type[System]] = {"moosefs": MooseFS, "ext4": System}
USUAL_SYSTEMS = [*MODES, *PEERS]
FILES_PER_DIRECTORY = 10
COMMANDS = {"ls -l": "ls -lR .", "du": "du -s .", "find -mtime": "find . -mtime +1", "rsync -n": "rsync -an . /absent/"}

Values = Iterator[tuple[str, float]]


@dataclasses.dataclass(frozen=True)
class Tree:
    """Either one directory, or one with a subdirectory for every ten files."""
    files: int
    flat: bool

    def __str__(self) -> str:
        return f"a {'directory' if self.flat else 'tree'} of {self.files:,}"

    def create(self, parent: Path) -> None:
        for index in range(self.files):
            folder = f"{parent}/{self}" if self.flat else f"{parent}/{self}/{index // FILES_PER_DIRECTORY}"
            if index % (self.files if self.flat else FILES_PER_DIRECTORY) == 0:
                os.makedirs(folder)
            os.close(os.open(f"{folder}/file{index}", os.O_CREAT | os.O_WRONLY, 0o644))
        run("sync", parent)

    def scan(self, parent: Path, command: str) -> float:
        return timed("sh", "-ec", f'cd "$0"; {COMMANDS[command]} >/dev/null', parent / str(self))


@contextlib.contextmanager
def writing_back(system: System) -> Iterator[Path]:
    """Yields a mount point at which preparing files takes little time."""
    if not isinstance(system, Quorumfs):
        yield system.point
        return
    point, options = system.root / "writer", system.options
    system.options = ["-o", "writeback"]
    system.mount(point)
    system.options = options
    yield point
    system.unmount(point)


def usual_scans(system: System) -> list[tuple[str, Tree]]:
    directory, tree = Tree(scaled(system, 20_000), True), Tree(scaled(system, 40_000), False)
    with writing_back(system) as point:
        directory.create(point)
        tree.create(point)
    return [("ls -l", directory), ("du", tree), ("rsync -n", tree)]


def statistic(system: Quorumfs, name: str) -> int:
    return int(json.loads(run(system.program, "stats", "--json", system.point))[name])


def first_scan(system: System, command: str, tree: Tree, where: str = "", below: str = "") -> Values:
    system.make_cold()
    yield f"First {command} of {tree}{where}, s", tree.scan(system.point / below, command)
    if isinstance(system, Quorumfs):
        yield f"Its waits per 100 files ({command}{where})", 100 * statistic(system, "cache_misses") / tree.files


def scans(system: System) -> Values:
    usual = usual_scans(system)
    for command, tree in usual:
        yield from first_scan(system, command, tree)
        yield f"Second {command} of {tree}, s", tree.scan(system.point, command)
    if isinstance(system, Quorumfs):
        system.administer("snapshot", "create", "nightly")
        for command, tree in usual:
            yield from first_scan(system, command, tree, " in a snapshot", ".snapshots/nightly")


def latency(system: System) -> Values:
    assert isinstance(system, TcpQuorumfs)
    launchers: dict[str, list[object]] = {" over TCP": [], " with 1 ms": system.start_proxies()}
    for command, tree in usual_scans(system):
        for where, system.launcher in launchers.items():
            yield from first_scan(system, command, tree, where)


def sizes(system: System) -> Values:
    """Creating and removing always use write-back."""
    assert isinstance(system, Quorumfs)
    for tree in (Tree(5000, True), Tree(scaled(system, 200_000), True),
                 Tree(5000, False), Tree(scaled(system, 1_000_000), False)):
        with writing_back(system) as point:
            start = time.monotonic()
            tree.create(point)
            seconds = {"Creating": time.monotonic() - start}
        for command in COMMANDS:
            system.make_cold()
            seconds[command] = tree.scan(system.point, command)
        yield f"The mount after {tree}, MiB", system.peak_mount_mib()
        system.make_cold()
        with writing_back(system) as point:
            seconds["rm -r"] = timed("sh", "-ec", 'rm -r "$0/$1"; sync "$0"', point, tree)
        yield from ((f"{name}, {tree}, µs per file", 1e6 * value / tree.files) for name, value in seconds.items())


def neighbor(system: System) -> Values:
    """The scanning mount is replaced after each du, so that every one needs new leases."""
    command, tree = usual_scans(system)[1]
    other = system.root / "other"
    finished = threading.Event()

    def keep_scanning() -> None:
        while not finished.is_set():
            system.mount(other)
            tree.scan(other, command)
            system.unmount(other)

    def untar(name: str) -> float:
        return timed("sh", "-ec", 'mkdir "$1"; tar xf "$0" -C "$1"; sync "$1"', system.settings.tree,
                     system.point / name)

    yield "Untar alone, s", untar("alone")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        scanning = pool.submit(keep_scanning)
        try:
            seconds = untar("beside")
        finally:
            finished.set()
        scanning.result()
    yield "Untar beside du on another mount, s", seconds


ROWS: dict[str, Callable[[System], Values]] = {row.__name__: row for row in (scans, latency, neighbor, sizes)}


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    for row in args.rows:
        names = [name for name in args.systems if row == "scans" or name not in PEERS]
        samples: dict[str, dict[str, list[float]]] = collections.defaultdict(lambda: collections.defaultdict(list))
        for name in names * (args.rounds or (1 if row == "sizes" else 3)):
            kind = PEERS.get(name, TcpQuorumfs if row == "latency" else Quorumfs)
            with kind(name, root / name, settings).running() as system:
                system.mount(system.point)
                for label, value in ROWS[row](system):
                    samples[label][name].append(value)
                system.unmount(system.point)
        lines = [[label, *(number(statistics.median(of[name])) if of[name] else "-" for name in names)]
                 for label, of in samples.items()]
        yield markdown([[row.capitalize(), *names], *lines])
