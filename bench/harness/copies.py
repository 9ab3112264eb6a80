"""Measures what keeping fewer copies than members gains and costs, on five hosts with limited links."""
import argparse
import contextlib
import dataclasses
import errno
import json
import os
import statistics
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

from .hosts import MIB, Trial
from .network import Network
from .quorumfs import TcpQuorumfs
from .report import markdown, number
from .system import COMMAND_SECONDS, Machine, Process, Settings, run

HOSTS = 5
FILE_MIB = 256
MOVED_MIB = 1024
DISK_UNIT_MIB = 48
MIN_FILE_MIB = 32
SEGMENTS_PER_DISK = 256
LAYOUTS = (((4, 4, 8, 12, 16), 3), ((4, 4, 4, 4, 16), 3), ((4, 8, 12), 2))     # the disks in units, and the copies
BLOCK = os.urandom(MIB)

Rows = list[list[str]]


class Placed(TcpQuorumfs):
    """A cluster whose nodes have filesystems of given sizes in memory, or else share the data directory's."""

    def __init__(self, root: Path, settings: Settings, disk_bytes: Sequence[int]) -> None:
        super().__init__("default", root, settings)
        self.disk_bytes = disk_bytes

    def segment_bytes(self) -> int:
        return max(64, min(self.disk_bytes) // SEGMENTS_PER_DISK // 4096 * 4) * 1024

    def tuning(self) -> list[object]:
        """Scales the log with the smallest disk, which is thousands of times smaller than a real one."""
        if not self.disk_bytes:
            return []
        segment = self.segment_bytes()
        return ["--segment", segment, "--checkpoint", 4 * segment, "--trail", 2 * segment]

    def start_node(self, node: int) -> Process:
        data = self.root / f"n{node}"
        if self.disk_bytes and not data.exists():
            data.mkdir()
            run("mount", "-t", "tmpfs", "-o", f"size={self.disk_bytes[node - 1]}", "none", data)
            self.cleanup.callback(run, "umount", "-l", data)
        return self.spawn(*self.command(node), "node", "--id", node, "--data", data, "--listen", self.addresses[node],
                          "--cluster", self.members, "--new", "--election", "2s", *self.tuning())

    def copies(self, *arguments: object) -> dict[str, Any]:
        return dict(json.loads(run(*self.command(), "copies", *arguments, "-C", self.members, "--json")))

    def await_copies(self, what: str, condition: Callable[[dict[str, Any]], object]) -> dict[str, Any]:
        end = time.monotonic() + COMMAND_SECONDS
        while time.monotonic() < end:
            if condition(placement := self.copies()):
                return placement
            time.sleep(0.1)
        raise self.failure(f"timed out waiting for {what}")

    def await_placed(self, count: int) -> dict[str, Any]:
        """The newest data may stay on all members, as long as it is less than a segment."""
        def is_placed(placement: dict[str, Any]) -> bool:
            by_copies = placement["bytes_by_copies"]
            return not (placement["moving_bytes"] or sum(by_copies[:count])) and sum(by_copies[count + 1:]) < segment

        segment = self.segment_bytes()
        return self.await_copies(f"{count} copies of the data", is_placed)


@dataclasses.dataclass
class Bench:
    root: Path
    settings: Settings
    network: Network
    link: float         # bytes per second
    rounds: int

    @contextlib.contextmanager
    def trial(self, mib: int, copies: object, in_memory: bool = False) -> Iterator[tuple[Placed, Trial]]:
        """The size of a band follows that of the disks, so small disks in memory give the source file many bands."""
        mib = max(MIN_FILE_MIB, int(mib * self.settings.scale))
        source = self.root / "source"
        with open(source, "wb") as file:
            file.writelines([BLOCK] * mib)
        settings = dataclasses.replace(self.settings, machine=self.network)
        cluster = Placed(self.root / "cluster", settings, [2 * mib * MIB] * HOSTS if in_memory else ())
        with cluster.running():
            cluster.wait_for("the leader on host 1", cluster.lead_from_first_node)
            cluster.copies(copies)
            yield cluster, Trial(cluster, self.network, source)


def bound(disks: Sequence[int], copies: int) -> float:
    """Returns the most data that fits in that many copies on different disks."""
    ascending = sorted(disks)
    return min(sum(ascending[:len(disks) - largest]) / (copies - largest) for largest in range(copies))


def fill(path: Path) -> int:
    """Returns the bytes that were written before the first ENOSPC."""
    written = 0
    with open(path, "wb", buffering=0) as file:
        try:
            while True:
                written += file.write(BLOCK)
        except OSError as error:
            if error.errno != errno.ENOSPC:
                raise
    return written


def fit(bench: Bench) -> Rows:
    rows = []
    for units, copies in LAYOUTS:
        disks = [count * max(4, int(DISK_UNIT_MIB * bench.settings.scale)) * MIB for count in units]
        machine = Machine()
        machine.hosts = tuple(range(1, len(disks) + 1))
        cluster = Placed(bench.root / "cluster", dataclasses.replace(bench.settings, machine=machine), disks)
        with cluster.running():
            cluster.copies(copies)
            cluster.mount(cluster.point)
            share = fill(cluster.point / "filler") / bound(disks, copies)
        rows.append([f"Data that fits on disks of {':'.join(map(str, units))} in {copies} copies, against the bound",
                     f"{100 * share:.0f} %"])
    return rows


def writes(bench: Bench) -> Rows:
    speeds: dict[str, list[float]] = {"all": [], "3": []}
    for _ in range(bench.rounds):
        for copies, values in speeds.items():
            with bench.trial(FILE_MIB, copies) as (_, trial):
                values.append(trial.write(1)[0])
    full, three = (statistics.median(values) for values in speeds.values())
    return [["Write with a copy on each of five hosts, MiB/s", number(full)],
            ["The same with three copies, against that", f"{three / full:.2f}x"]]


def held_bytes(placement: dict[str, Any]) -> dict[int, int]:
    return {member["id"]: member["held_bytes"] for member in placement["members"]}


def remote_read(bench: Bench) -> Rows:
    """With one copy, most of the file is remote. Only that part counts, but all of the time does."""
    with bench.trial(FILE_MIB, 1, in_memory=True) as (cluster, trial):
        trial.finish([trial.start_write(1, "file")])
        held = held_bytes(cluster.await_placed(1))
        host = min(trial.hosts[1:], key=held.__getitem__)
        remote = 1 - held[host] / sum(held.values())
        speeds = []
        for _ in range(bench.rounds):
            trial.remount()
            speeds.append(trial.timed(1, lambda: [cluster.spawn("dd", f"if={trial.point(host)}/file", "of=/dev/null",
                                                                "bs=1M", "status=none")])[0])
        run("cmp", trial.source, trial.point(host) / "file")
    return [["Reading remote data on one host, against the link",
             f"{statistics.median(speeds) * MIB * remote / bench.link:.2f}x"]]


def repair(cluster: Placed, link: float) -> Rows:
    """The time starts when the leader declares the last host's node out."""
    lost = held_bytes(cluster.await_placed(3))[HOSTS]
    cluster.copies("--repair-after", "3s")
    cluster.nodes[HOSTS].kill()
    cluster.nodes[HOSTS].wait()
    cluster.await_copies("the repair to start", lambda p: any(member["state"] == "out" for member in p["members"]))
    start = time.monotonic()
    cluster.await_copies("the repair", lambda p: not sum(p["bytes_by_copies"][:3]))
    return [["Repair on an idle cluster, against one link", f"{lost / (time.monotonic() - start) / link:.2f}x"]]


def small_files_while_moving(cluster: Placed, trial: Trial) -> Rows:
    """The last host returns with an empty disk and takes over its share. A sample counts if data moves before and after
    it."""
    cluster.await_placed(3)
    idle = statistics.median(trial.small_files(3, None)[0] for _ in range(3))
    for file in (cluster.root / f"n{HOSTS}").iterdir():
        file.unlink()
    cluster.nodes[HOSTS] = cluster.start_node(HOSTS)
    cluster.await_copies("the rebalance", lambda p: p["moving_bytes"])
    samples = [trial.small_files(3, None)[0]]
    while cluster.copies()["moving_bytes"]:
        samples.append(trial.small_files(3, None)[0])
    busy = statistics.median(samples[:-1] or samples)
    return [["Create and sync a small file on an idle cluster, ms", number(idle)],
            [f"The same during a rebalance, against that ({len(samples) - 1} whole samples)", f"{busy / idle:.2f}x"]]


def moves(bench: Bench) -> Rows:
    with bench.trial(MOVED_MIB, 3, in_memory=True) as (cluster, trial):
        trial.finish([trial.start_write(1, "file")])
        return repair(cluster, bench.link) + small_files_while_moving(cluster, trial)


ROWS: dict[str, Callable[[Bench], Rows]] = {"fit": fit, "writes": writes, "remote_read": remote_read, "moves": moves}


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    link = int(args.rate[:-4]) * {"k": 1e3, "m": 1e6, "g": 1e9}[args.rate[-4]] / 8
    table = [[f"Links of {args.rate}/s", "Result"]]
    with contextlib.ExitStack() as stack:
        bench = Bench(root, settings, Network(HOSTS, args.rate, stack), link, args.rounds or 3)
        for name in args.rows:
            for row in ROWS[name](bench):
                print(*row, sep=": ", file=sys.stderr)
                table.append(row)
    yield markdown(table)
