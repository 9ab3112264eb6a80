"""Measures filesystems as they are deployed: a server and a mount on each host, with links of limited speed.

Host 1 has the quorumfs leader or the MooseFS master. The hosts share this machine's processors and disk."""
import argparse
import concurrent.futures
import contextlib
import dataclasses
import itertools
import os
import select
import statistics
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from .fs_peers import GlusterFS, MooseFS, Passthrough
from .network import Network
from .quorumfs import TcpQuorumfs
from .report import markdown, number
from .system import COMMAND_SECONDS, TOP, Failure, Process, Settings, System, run
from .workloads import untar

FILE_MIB = 128
MIB = 1 << 20
IDLE_SECONDS = 1
SURVEY_WRITES = 32
PROBE_PAUSE_SECONDS = 0.01

SYSTEMS: dict[str, tuple[str, type[System]]] = {
    "init": ("Default", TcpQuorumfs),
    "init-writeback": ("Write-back", TcpQuorumfs),
    "default": ("Default, plaintext", TcpQuorumfs),
    "writeback": ("Write-back, plaintext", TcpQuorumfs),
    "tls": ("Default, no snapshots", TcpQuorumfs),
    "tls-writeback": ("Write-back, no snapshots", TcpQuorumfs),
    "old-init": ("Older, default", TcpQuorumfs),
    "old-init-writeback": ("Older, write-back", TcpQuorumfs),
    "old": ("Older, default, plaintext", TcpQuorumfs),
    "old-writeback": ("Older, write-back, plaintext", TcpQuorumfs),
    "moosefs": ("MooseFS", MooseFS),
    "gluster": ("GlusterFS", GlusterFS),
    "ext4": ("Local files", System),
    "passthrough": ("FUSE passthrough", Passthrough),
}
USUAL_SYSTEMS = ["init", "init-writeback", "moosefs", "gluster", "ext4", "passthrough"]
ONLY_ROW = {"ext4": "word_count", "passthrough": "read_twice"}      # These systems are not distributed.


def exit_code(process: Process) -> int:
    """Popen.wait() with a timeout polls, and would add up to 50 ms to a measurement."""
    if process.returncode is None:
        with open(os.pidfd_open(process.pid), "rb", buffering=0) as ended:
            select.select([ended], [], [], COMMAND_SECONDS)
    return process.wait(1)


def await_survey(point: Path) -> None:
    """A new cluster measures its links after three seconds of use, which must not count for a row."""
    for _ in range(SURVEY_WRITES):
        run("dd", "if=/dev/urandom", f"of={point}/survey", "bs=512K", "count=1", "conv=fsync")
        time.sleep(0.25)
    (point / "survey").unlink()


class Trial:
    """One system with a mount on every host. Rates are returned with the network bytes per byte of data."""

    def __init__(self, system: System, network: Network, source: Path) -> None:
        self.system, self.network, self.source = system, network, source
        self.hosts = network.hosts
        self.remount()

    def point(self, host: int) -> Path:
        return self.system.root / ("mnt" if self.system.name == "ext4" else f"mnt{host}")

    def remount(self) -> None:
        """Empties the clients' caches. The servers' page cache stays warm, so the shared disk limits no read."""
        for host in self.hosts:
            self.system.unmount(self.point(host))
            self.system.mount(self.point(host), host)

    def finish(self, processes: list[Process]) -> None:
        if any([exit_code(process) for process in processes]):
            raise self.system.failure("a command failed")

    def timed(self, files: int, start: Callable[[], list[Process]]) -> list[float]:
        sent, started = self.network.sent_bytes(), time.monotonic()
        self.finish(start())
        seconds, size = time.monotonic() - started, files * self.source.stat().st_size
        return [size / MIB / seconds, (self.network.sent_bytes() - sent) / size]

    def start_write(self, host: int, name: str) -> Process:
        return self.system.spawn("dd", f"if={self.source}", f"of={self.point(host) / name}", "bs=1M", "conv=fsync",
                                 "status=none")

    def write(self, host: int) -> list[float]:
        result = self.timed(1, lambda: [self.start_write(host, f"from{host}")])
        run("cmp", self.source, self.point(3) / f"from{host}")
        return result

    def write_all(self) -> list[float]:
        (self.point(1) / "text").mkdir()
        return self.timed(len(self.hosts), lambda: [self.start_write(host, f"text/{host}") for host in self.hosts])

    def prepare_reading(self) -> None:
        if not (self.point(1) / "text").exists():
            self.write_all()
        self.remount()

    def start_read(self, host: int) -> Process:
        """Reads the file that the next host wrote."""
        path = self.point(host) / f"text/{host % len(self.hosts) + 1}"
        return self.system.spawn("dd", f"if={path}", "of=/dev/null", "bs=1M", "status=none")

    def read(self, hosts: tuple[int, ...]) -> list[float]:
        self.prepare_reading()
        return self.timed(len(hosts), lambda: [self.start_read(host) for host in hosts])

    def read_twice(self) -> list[float]:
        """Returns the speeds of two passes over one file, and that of both together."""
        first = self.read((3,))[0]
        second = self.timed(1, lambda: [self.start_read(3)])[0]
        return [first, second, statistics.harmonic_mean([first, second])]

    def small_files(self, host: int, writer: int | None) -> list[float]:
        """Returns the median milliseconds for creating and syncing a small file, while `writer` writes a large one."""
        folder = Path(tempfile.mkdtemp(dir=self.point(host)))
        load = self.start_write(writer, f"load{host}") if writer else self.system.spawn("sleep", IDLE_SECONDS)
        times: list[float] = []
        while not times or load.poll() is None:
            start = time.monotonic()
            with open(os.open(folder / str(len(times)), os.O_CREAT | os.O_WRONLY), "wb", buffering=0) as file:
                file.write(b"x" * 100)
                os.fsync(file.fileno())
            times.append(time.monotonic() - start)
            time.sleep(PROBE_PAUSE_SECONDS)
        self.finish([load])
        return [1000 * statistics.median(times)]

    def mapreduce(self, host: int, *arguments: object) -> Process:
        system = self.system
        work = system.root / f"work{host}"
        work.mkdir()
        command = system.command(host) if isinstance(system, TcpQuorumfs) else [
            *self.network.on(host), system.settings.build / "quorumfs"]
        return system.spawn(*command, "mr", *arguments, "--workdir", work)

    def join_job(self, host: int, coordinator: Process) -> None:
        """A worker may fail because a short job is already over, so only the coordinator's exit code counts."""
        while coordinator.poll() is None:
            if list(self.point(host).glob(".counts.mr-*/now/progress")):
                self.mapreduce(host, "worker", self.point(host) / "counts", "--host", f"host{host}")
                return
            time.sleep(0.02)

    def start_word_count(self) -> list[Process]:
        coordinator = self.mapreduce(1, "run", "--app", "wc", "--input", self.point(1) / "text", "--output",
                                     self.point(1) / "counts", "--reducers", len(self.hosts), "--workers", 1,
                                     "--listen", f"{self.network.address(1)}:7070")
        with concurrent.futures.ThreadPoolExecutor(len(self.hosts)) as pool:
            list(pool.map(self.join_job, self.hosts[1:], itertools.repeat(coordinator)))
        return [coordinator]

    def word_count(self) -> list[float]:
        self.prepare_reading()
        return self.timed(len(self.hosts), self.start_word_count)


TRAFFIC = "The same, network bytes per byte"
ROWS: dict[str, tuple[Callable[[Trial], list[float]], list[str]]] = {
    "write_leader": (lambda trial: trial.write(1), ["Write on the leader's host, MiB/s"]),
    "write_follower": (lambda trial: trial.write(2), ["Write on a follower's host, MiB/s", TRAFFIC]),
    "write_all": (Trial.write_all, ["Write on all hosts, MiB/s"]),
    "small_idle": (lambda trial: trial.small_files(3, None), ["Create and sync a small file, ms"]),
    "small_beside": (lambda trial: trial.small_files(3, 2), ["The small file while another host writes, ms"]),
    "small_same_mount": (lambda trial: trial.small_files(2, 2), ["The small file while its own mount writes, ms"]),
    "read_follower": (lambda trial: trial.read((3,)), ["Read on a follower's host, MiB/s", TRAFFIC]),
    "read_all": (lambda trial: trial.read(trial.hosts), ["Read on all hosts, MiB/s"]),
    "read_twice": (Trial.read_twice, ["First pass over a large file, MiB/s", "The second pass", "Both together"]),
    "word_count": (Trial.word_count, ["MapReduce word count on all hosts, MiB/s", TRAFFIC]),
    "untar": (lambda trial: [untar(trial.system, trial.point(2) / "tree")], ["Unpack a tree on a follower's host, s"]),
}


def make_text(root: Path, size: int) -> Path:
    run(sys.executable, TOP / "tests/real/lib/corpus.py", root / "books")
    text = b"".join(path.read_bytes() for path in sorted(root.glob("books/pg-*.txt")))
    text = text.decode(errors="ignore").replace("\ufeff", "").encode()
    (root / "source").write_bytes((text * (size // len(text) + 1))[:size].rpartition(b"\n")[0] + b"\n")
    return root / "source"


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    source = make_text(root, int(FILE_MIB * MIB * args.scale))
    results: dict[tuple[str, str], list[list[float]]] = {}
    with contextlib.ExitStack() as stack:
        network = Network(args.nodes, args.rate, stack, args.delay)
        settings = dataclasses.replace(settings, machine=network)
        for _, name in itertools.product(range(args.rounds or 3), args.systems):
            rows = [row for row in args.rows if ONLY_ROW.get(name, row) == row]
            if not rows:
                continue
            if not settings.keep_caches:
                os.sync()
            with SYSTEMS[name][1](name, root / name, settings).running() as system:
                if isinstance(system, TcpQuorumfs):
                    system.wait_for("the leader on host 1", system.lead_from_first_node)
                trial = Trial(system, network, source)
                if isinstance(system, TcpQuorumfs):
                    await_survey(trial.point(1))
                for row in rows:
                    try:
                        values = ROWS[row][0](trial)
                    except Failure as error:
                        raise Failure(f"{row} failed on {name}: {error}") from error
                    results.setdefault((row, name), []).append(values)
                    print(f"{name:14} {row:18}", *map(number, values), file=sys.stderr)

    def cell(row: str, name: str, position: int) -> str:
        if (row, name) not in results:
            return "-"
        value = statistics.median(values[position] for values in results[row, name])
        return f"{value:.2f}" if ROWS[row][1][position] == TRAFFIC else number(value)

    yield markdown([[f"{args.nodes} hosts, links of {args.rate}/s", *(SYSTEMS[name][0] for name in args.systems)],
                    *([label, *(cell(row, name, position) for name in args.systems)]
                      for row in args.rows for position, label in enumerate(ROWS[row][1]))])
