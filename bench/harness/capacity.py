"""Measures clusters of 100,000, 1 million and 10 million small files."""
import argparse
import contextlib
import os
import random
import shutil
import sys
from collections.abc import Iterator
from pathlib import Path

from .observed import Cost, Observed, median, proc_number
from .report import markdown
from .system import COMMAND_SECONDS, Failure, Settings, run

COUNTS = (100_000, 1_000_000, 10_000_000)
FILES_PER_DIRECTORY = 1000      # as in populate.c
ROUNDS, CREATES, STATS = 200, 3, 15      # Short rounds let a disturbance affect all clusters alike.
NEW_NODE = 4


class Trial(Observed):
    def populate(self, files: int, size: int) -> None:
        self.files, self.size = files, size
        with self.timed() as cost:
            run(self.build / "bench/populate", self.members, files, size)
        for node in self.nodes:
            self.wait_for_member("all files", lambda member: member["id"] == node and member["files"] == files)
        self.costs: dict[str, list[Cost]] = {"load": [cost], "create": [], "stat": []}
        self.resident = self.largest("VmRSS")
        self.map_bytes = self.leader()["map_bytes"]
        self.mount_with("mnt", "cache=0")       # With a cache, the smallest tree would be served from the mount.

    def largest(self, field: str) -> int:
        return 1024 * max(proc_number(process, "status", field) for process in self.nodes.values())

    def random_paths(self, count: int) -> list[str]:
        numbers = random.choices(range(self.files), k=count)
        return [f"{self.point}/data/dir-{n // FILES_PER_DIRECTORY:06}/file-{n:08}.txt" for n in numbers]

    def run_round(self) -> None:
        paths = self.random_paths(CREATES)
        with self.timed() as cost:
            for path in paths:
                Path(f"{path}.{random.getrandbits(48):x}").write_bytes(bytes(self.size))
        self.costs["create"].append(cost)
        paths = self.random_paths(STATS)
        with self.timed() as cost:
            if any(os.stat(path).st_size != self.size for path in paths):
                raise Failure("a file has the wrong size")
        self.costs["stat"].append(cost)

    def restart_and_replace(self) -> None:
        self.unmount(self.point)
        leader = self.leader()
        node = next(node for node in self.nodes if node != leader["id"])
        self.kill_node(node)
        with self.timed() as restart:
            self.nodes[node] = self.start_node(node, "--cluster", self.members)
            self.wait_for_member("the restart",
                                 lambda member: member["id"] == node and member["applied"] >= leader["commit"])
        self.peak = self.largest("VmHWM")
        self.kill_node(node)
        shutil.rmtree(self.root / f"n{node}")
        with self.timed() as replace:
            self.nodes[NEW_NODE] = self.start_node(NEW_NODE, "--join", ",".join(self.addresses.values()))
            self.wait_for("the new node", (self.root / f"{NEW_NODE}.sock").exists)
            run(self.program, "member", "replace", node, f"{NEW_NODE}={self.address(NEW_NODE)}", "-C", self.members,
                "--timeout", f"{COMMAND_SECONDS}s")
            self.wait_for_member("its files",
                                 lambda member: member["id"] == NEW_NODE and member["files"] == leader["files"])
        self.peak = max(self.peak, self.largest("VmHWM"))
        self.costs.update(restart=[restart], replace=[replace])

    def cost(self, name: str) -> Cost:
        return median(self.costs[name])

    def rate(self, name: str, count: int) -> str:
        return f"{count / self.cost(name).wall:,.0f} ({self.cost(name).cpu / count * 1e6:,.0f})"

    def column(self) -> dict[str, str]:
        return {
            "Files": f"{self.files:,}",
            "Map, bytes per file": f"{self.map_bytes / self.files:.0f}",
            "Resident memory, bytes per file": f"{self.resident / self.files:.0f}",
            "Peak resident memory, bytes per file": f"{self.peak / self.files:.0f}",
            "Bulk load, files/s (CPU µs each)": self.rate("load", self.files),
            "Create, files/s (CPU µs each)": self.rate("create", CREATES),
            "Stat, files/s (CPU µs each)": self.rate("stat", STATS),
            **{f"{name.capitalize()} a node, s (CPU s)": f"{self.cost(name).wall:.2f} ({self.cost(name).cpu:.2f})"
               for name in ("restart", "replace")},
        }


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    trials = [Trial("default", root / str(i), settings) for i in range(len(COUNTS))]
    with contextlib.ExitStack() as stack:
        for trial, count in reversed(list(zip(trials, COUNTS))):
            print(f"loading {int(count * args.scale):,} files", file=sys.stderr)
            stack.enter_context(trial.running())
            trial.populate(int(count * args.scale), args.file_size)
        for trial in trials * min(ROUNDS, trials[0].files // 50):
            trial.run_round()
        for trial in trials:
            trial.restart_and_replace()
            trial.cleanup.close()
    columns = [trial.column() for trial in trials]
    yield markdown([[label, *(column[label] for column in columns)] for label in columns[0]])
