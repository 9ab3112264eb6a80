"""Measures the costs that could grow with the stored data, on a node with the metadata of up to 10 TB."""
import argparse
import dataclasses
import errno
import itertools
import os
import shutil
import socket
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from . import rebuilds
from .observed import Observed, cpu_seconds, proc_number
from .report import markdown, number
from .system import Failure, Machine, Settings, run

MIB, GIB, GB, TB = 2**20, 2**30, 10**9, 10**12
SIZES = (0.001, 1, 10)      # TB
ROWS = ("start", "compaction", "writes", "cp", "space", "rebuild")
BLOCK = os.urandom(MIB)
COMPACTED_FILES = 360
STATUS_CALLS = 20
QUIET_SECONDS = 1


def with_nodes(settings: Settings, count: int) -> Settings:
    machine = Machine()
    machine.hosts = tuple(range(1, count + 1))
    return dataclasses.replace(settings, machine=machine)


class Lone(Observed):
    """One node, whose peers stop when it is inflated. It must not scrub, because the inflated data does not exist."""

    def __init__(self, root: Path, settings: Settings, members: int = 1, name: str = "default") -> None:
        super().__init__(name, root, with_nodes(settings, members))
        self.data = root / "n1"
        self.use_options("--checkpoint", "1000", "--eager")

    def use_options(self, *options: str) -> None:
        self.node_options = ("--scrub-interval", "off", *options)

    def facts(self) -> dict[str, Any]:
        return self.leader()

    def loop_seconds(self) -> float:
        return int(Path(f"/proc/{self.nodes[1].pid}/schedstat").read_text().split()[0]) / 1e9

    def written(self) -> int:
        return proc_number(self.nodes[1], "io", "wchar")

    def listens(self) -> bool:
        if self.nodes[1].poll() is not None:
            raise self.failure("the node has stopped")
        with socket.socket(socket.AF_UNIX) as probe:
            return probe.connect_ex(str(self.root / "1.sock")) == 0

    def wait_until_quiet(self) -> None:
        before = -1.0
        while (now := self.loop_seconds()) - before > QUIET_SECONDS / 200:
            before = now
            time.sleep(QUIET_SECONDS)

    def inflate(self, size: float, *layout: str) -> None:
        for _ in range(10):
            run(self.program, "kv", "put", "-C", self.members, "key", "x" * 200)
        self.wait_for_member("a checkpoint", lambda member: member["id"] == 1 and member["checkpoint"])
        for node in list(self.nodes):
            self.kill_node(node)
        shutil.copytree(self.data, self.root / "copy")
        run(self.settings.build / "bench/inflate", self.root / "copy", self.data, max(1, int(size * TB / MIB)), *layout)

    def restart(self, *options: str) -> float:
        """Returns the processor time until the node listens."""
        if self.nodes:
            self.kill_node(1)
        self.use_options(*options)
        self.nodes[1] = self.start_node(1)
        while not self.listens():
            time.sleep(0.02)
        seconds = cpu_seconds(self.nodes[1])
        if len(self.addresses) == 1:
            self.facts()
        self.wait_until_quiet()
        return seconds

    def measure_start(self) -> dict[str, str]:
        seconds = self.restart("--eager", "--trail", "1M")
        resident = 1024 * proc_number(self.nodes[1], "status", "RssAnon")
        settled, before = self.cpu(), self.loop_seconds()
        for _ in range(STATUS_CALLS):
            self.member_status()
        return {
            "Start, CPU s": number(seconds),
            "Start and background checks, CPU s": number(settled),
            "Memory, GB": number(resident / GB),
            "Checkpoint, GB": number(max(path.stat().st_size for path in self.data.glob("ckpt-*")) / GB),
            "Status call, ms of the event loop": number((self.loop_seconds() - before) / STATUS_CALLS * 1000),
        }

    def measure_compaction(self) -> dict[str, str]:
        """Deletes two thirds of the data in some segments."""
        self.mount(self.point)
        files = [self.point / f"compacted-{i}" for i in range(COMPACTED_FILES)]
        for file in files:
            file.write_bytes(BLOCK)
        self.wait_for_member("a checkpoint", lambda member: member["log_replay_bytes"] < 64 * MIB)
        self.wait_until_quiet()
        compactions = self.facts()["log_compactions"]
        seconds = self.loop_seconds()
        for file in files[1::3] + files[2::3]:
            file.unlink()
        self.unmount(self.point)
        self.wait_until_quiet()
        seconds, compactions = self.loop_seconds() - seconds, self.facts()["log_compactions"] - compactions
        if not compactions:
            raise Failure("no segment was compacted")
        return {"Compacting a segment, ms of the event loop": number(seconds / compactions * 1000)}

    def reserved_header(self) -> bytes:
        """Returns the start of the file for the next checkpoint, which changes when that checkpoint begins."""
        try:
            with open(self.data / "tmp-ckpt", "rb") as file:
                return file.read(64).rstrip(b"\0")
        except FileNotFoundError:
            return b""

    def measure_writes(self) -> dict[str, str]:
        """Writes until a checkpoint is due, and counts that checkpoint too. The first cycle may be a partial one."""
        self.restart()
        self.mount(self.point)
        replay = self.facts()["log_replay_bytes"]
        checkpoints, before, data = set(self.data.glob("ckpt-*")), self.written() - replay, replay
        known, header = max(checkpoints).name, self.reserved_header()
        with open(self.point / "large", "wb", buffering=0) as file:
            while self.reserved_header() == header and (self.data / known).exists():
                data += file.write(BLOCK)
        self.wait_for_member("the checkpoint", lambda _: not (self.data / known).exists())
        self.unmount(self.point)
        return {"Bytes written per byte": number((self.written() - before) / data)}


def measure_size(size: float, rows: list[str], root: Path, settings: Settings) -> dict[str, str]:
    print(f"inflating a node to {size:g} TB", file=sys.stderr)
    node = Lone(root, settings)
    with node.running():
        node.inflate(size)
        column = {"Stored, TB": f"{size:g}"} | node.measure_start()
        if "compaction" in rows:
            column |= node.measure_compaction()
        if "writes" in rows:
            column |= node.measure_writes()
    return column


def measure_cp(options: str, root: Path, settings: Settings) -> str:
    """Returns the size of an average write. The inflated nodes assume 1 MiB."""
    node = Lone(root, settings)
    node.use_options()
    with node.running():
        (root / "source").write_bytes(BLOCK * 64)
        point = node.mount_with("mnt", options)
        before = node.facts()["commit"]
        run("cp", root / "source", point / "copy")
        node.unmount(point)
        facts = node.facts()
        return number(facts["write_bytes"] / MIB / (facts["commit"] - before))


class Small(Observed):
    """Its nodes have disks of the given sizes."""

    def __init__(self, root: Path, settings: Settings, *disks: int) -> None:
        super().__init__("default", root, with_nodes(settings, len(disks)))
        self.disks = disks

    def address(self, node: int) -> str:
        return f"127.0.0.{node}:7100"       # Nodes on unix sockets would assume that they share a disk.

    def start(self) -> None:
        for node, size in enumerate(self.disks, 1):
            (disk := self.root / f"n{node}").mkdir()
            run("mount", "-t", "tmpfs", "-o", f"size={size}", "small", disk)
            self.cleanup.callback(run, "umount", disk)
        super().start()
        self.wait_for("the first node to lead", self.lead_from_first_node)
        self.mount(self.point)

    def fill(self, prefix: str) -> list[Path]:
        files = []
        try:
            for i in itertools.count():
                (self.point / f"{prefix}-{i}").write_bytes(BLOCK)
                files.append(self.point / f"{prefix}-{i}")
        except OSError as error:
            if error.errno != errno.ENOSPC:
                raise
        return files


def measure_space(root: Path, settings: Settings) -> list[list[str]]:
    cluster = Small(root, settings, 600 * MIB)
    with cluster.running():
        deleted = [file for i, file in enumerate(cluster.fill("old")) if i % 5 < 2]
        for file in deleted:
            file.unlink()
        cluster.make_cold()     # The mount releases the deleted files.
        regained = len(cluster.fill("new")) / len(deleted)
    cluster = Small(root, settings, 100 * GIB, 2300 * MIB)
    with cluster.running():
        offered = shutil.disk_usage(cluster.point).free
        stored = len(cluster.fill("file")) * MIB
    return [["Space that is writable after two of five files on a full disk are deleted", number(regained)],
            ["Bytes that can be written, per byte that `df` offers; the follower has the smaller disk",
             number(stored / offered)]]


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    if {"start", "compaction", "writes"} & set(args.rows):
        columns = [measure_size(size * args.scale, args.rows, root / "node", settings) for size in SIZES]
        yield markdown([[label, *(column[label] for column in columns)] for label in columns[0]])
    rows = []
    if "cp" in args.rows:
        rows += [[f"MiB per log entry of `cp`, {name} mount", measure_cp(options, root / "node", settings)]
                 for name, options in (("default", ""), ("write-back", "writeback"))]
    if "space" in args.rows:
        rows += measure_space(root / "small", settings)
    if "rebuild" in args.rows:
        rows += rebuilds.rows(root / "rebuild", settings)
    if rows:
        yield markdown([["Measurement", "Result"], *rows])
