"""Measures what one slow or half-broken machine costs the others.

Each row gets a new cluster with TLS, snapshots and write-back. Host 1 leads, and host 3 is a follower or the witness.
Every file that a row writes is read back through a new mount and compared."""
import argparse
import concurrent.futures
import contextlib
import dataclasses
import itertools
import json
import os
import re
import statistics
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import TypeVar

from .network import Network
from .quorumfs import TcpQuorumfs
from .report import markdown
from .system import Failure, Process, Settings, run

MIB = 1 << 20
SYSTEMS = {"init-writeback": "Write-back", "init": "Default", "old-init-writeback": "Older, write-back"}
ADAPT_SECONDS = 30
HANG_SECONDS = 120
RATE_SECONDS = 5
LONG_COPY_SECONDS = 10
NODE_CACHE_MIB = 40
RANDOM = os.urandom(MIB)

T = TypeVar("T")


class Hang(Failure):
    pass


def block(file: int, index: int, size: int) -> bytes:
    return (f"{file} {index} ".encode() + RANDOM)[:size]


class Cluster(TcpQuorumfs):
    def __init__(self, name: str, root: Path, settings: Settings, network: Network, row: "Row") -> None:
        super().__init__(name, root, dataclasses.replace(settings, machine=network))
        self.network, self.row = network, row
        self.files: list[tuple[int, int]] = []      # the number and the size of each file's blocks
        self.worker = concurrent.futures.ThreadPoolExecutor(1)

    def options_of(self, node: int) -> list[object]:
        return ["--witness"] if node == 3 and self.row.witness else []

    def start_node(self, node: int) -> Process:
        usual = self.environment
        if node == 3 and self.row.slow_disk:
            self.environment = [*usual, f"LD_PRELOAD={self.settings.build}/bench/slow_reads.so",
                                f"SLOW_READS_FLAG={self.root}/slow"]
        process = super().start_node(node)
        self.environment = usual
        return process

    def start(self) -> None:
        super().start()
        self.wait_for("the leader on host 1", self.lead_from_first_node)
        self.mount(self.point, self.row.host)
        self.write(1, 100)

    def bounded(self, work: Callable[[], T]) -> T:
        try:
            return self.worker.submit(work).result(HANG_SECONDS)
        except concurrent.futures.TimeoutError:
            raise Hang(f"no result after {HANG_SECONDS} s") from None

    def write(self, blocks: int, size: int = MIB) -> float:
        """Writes and syncs a new file, and returns the seconds."""
        def work() -> None:
            with open(self.point / str(len(self.files)), "wb") as file:
                file.writelines(block(len(self.files), index, size) for index in range(blocks))
                file.flush()
                os.fsync(file)
        start = time.monotonic()
        self.bounded(work)
        self.files.append((blocks, size))
        return time.monotonic() - start

    def read(self, number: int) -> float:
        """Checks a file, and returns the seconds."""
        def matches() -> bool:
            blocks, size = self.files[number]
            with open(self.point / str(number), "rb") as file:
                return all(file.read(size) == block(number, index, size) for index in range(blocks)) and not file.read()
        start = time.monotonic()
        if not self.bounded(matches):
            raise self.failure(f"file {number} has wrong contents")
        return time.monotonic() - start

    def remount(self) -> None:
        self.unmount(self.point)
        self.mount(self.point, self.row.host)

    def verify(self) -> None:
        self.remount()
        for number in range(len(self.files)):
            self.read(number)

    def mib_for(self, seconds: float) -> int:
        return max(1, round(self.network.bytes_per_second * seconds * self.settings.scale / MIB))

    def power_off(self, host: int) -> None:
        self.network.drop_around(host)
        self.nodes[host].kill()

    def written_by(self, node: int) -> int:
        return int(re.findall(r"^write_bytes: (\d+)", Path(f"/proc/{self.nodes[node].pid}/io").read_text(), re.M)[0])

    def findings(self) -> str:
        with contextlib.suppress(Failure):
            status = json.loads(run(*self.command(self.row.host), "status", "-C", self.members, "--json"))
            return "; ".join([status["health"], *status["problems"], *status.get("slow", [])])
        return "unavailable"


def slow_witness(c: Cluster) -> list[float]:
    c.remount()
    c.network.limit(3, 0.1)
    c.write(c.mib_for(LONG_COPY_SECONDS))
    c.power_off(3 - c.row.host)
    return [c.write(1, 100) + c.read(0)]


def witness_bytes(c: Cluster) -> list[float]:
    c.write(c.mib_for(1))       # The nodes create their first segments.
    mib, received, written = c.mib_for(LONG_COPY_SECONDS), c.network.received_bytes(3), c.written_by(3)
    c.write(mib)
    c.wait_for("the witness", c.healthy)
    return [(c.network.received_bytes(3) - received) / MIB / mib, (c.written_by(3) - written) / MIB / mib]


def speed_after(c: Cluster, fault: Callable[[], None]) -> list[float]:
    healthy = c.write(c.mib_for(RATE_SECONDS))
    fault()
    deadline = time.monotonic() + ADAPT_SECONDS
    while time.monotonic() < deadline:
        c.write(c.mib_for(0.3))
    return [healthy / c.write(c.mib_for(RATE_SECONDS))]


def lossy_leader(c: Cluster) -> list[float]:
    c.network.send_single_packets()
    return speed_after(c, lambda: c.network.drop_around(1, f"meta random < {2**32 * 5 // 100}"))


def black_hole(c: Cluster) -> list[float]:
    c.network.drop_around(1, "meta length > 1400")
    return [c.write(1)]


def partial_cut(c: Cluster) -> list[float]:
    for host, other in (1, 3), (3, 1):
        c.network.drop(host, other)
    return [c.write(1, 100)]


def power_loss(c: Cluster) -> list[float]:
    c.power_off(1)
    return [c.write(1, 100)]


def slow_disk(c: Cluster) -> list[float]:
    mib = c.mib_for(RATE_SECONDS)
    c.write(mib)
    c.write(NODE_CACHE_MIB)
    c.remount()
    (c.root / "slow").touch()
    seconds = c.read(1)
    (c.root / "slow").unlink()
    return [mib * MIB / seconds / c.network.bytes_per_second]


@dataclasses.dataclass
class Row:
    measure: Callable[[Cluster], list[float]]
    labels: list[str]
    host: int = 2       # of the mount
    witness: bool = False
    slow_disk: bool = False


ROWS = {
    "slow_witness": Row(slow_witness, ["The follower dies beside a slow witness: pause, s"], host=1, witness=True),
    "slow_witness_leader": Row(slow_witness, ["The leader dies beside a slow witness: pause, s"], witness=True),
    "witness_bytes": Row(witness_bytes, ["Bytes that a witness receives per byte", "Bytes that it writes per byte"],
                         witness=True),
    "slow_leader": Row(lambda c: speed_after(c, lambda: c.network.limit(1, 0.1)),
                       ["The leader's link has a tenth of its speed: share of the write speed after 30 s"]),
    "lossy_leader": Row(lossy_leader, ["The leader's link loses 5 %: share of the write speed after 30 s"]),
    "black_hole": Row(black_hole, ["The leader's link drops large packets: pause, s"]),
    "partial_cut": Row(partial_cut, ["A machine cannot reach the leader: pause of its mount, s"], host=3),
    "power_loss": Row(power_loss, ["The leader loses power: pause, s"]),
    "slow_disk": Row(slow_disk, ["A mount reads while its node's disk is slow: share of the link"], host=3,
                     slow_disk=True),
}


def run_row(row: str, name: str, rate: str, root: Path, settings: Settings) -> list[float]:
    with contextlib.ExitStack() as stack:
        cluster = Cluster(name, root / name, settings, Network(3, rate, stack), ROWS[row])
        stack.enter_context(cluster.running())
        try:
            values = ROWS[row].measure(cluster)
        except Hang:
            return [float("inf")] * len(ROWS[row].labels)
        print(f"{name:18} {row:20}", *(f"{value:.3f}" for value in values), cluster.findings(), file=sys.stderr)
        cluster.verify()
    return values


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    results: dict[tuple[str, str], list[list[float]]] = {}
    for _, row, name in itertools.product(range(args.rounds or 1), args.rows, args.systems):
        results.setdefault((row, name), []).append(run_row(row, name, args.rate, root, settings))

    def cell(row: str, name: str, position: int) -> str:
        value = statistics.median(values[position] for values in results[row, name])
        return "hangs" if value == float("inf") else f"{value:.3g}"

    yield markdown([[f"3 hosts, links of {args.rate}/s", *(SYSTEMS[name] for name in args.systems)],
                    *([label, *(cell(row, name, position) for name in args.systems)]
                      for row in args.rows for position, label in enumerate(ROWS[row].labels))])
