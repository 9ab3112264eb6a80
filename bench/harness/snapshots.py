"""Measures what named snapshots cost in time and memory."""
import argparse
import collections
import concurrent.futures
import contextlib
import json
import os
import random
import statistics
import time
from collections.abc import Iterator
from pathlib import Path

from .capacity import FILES_PER_DIRECTORY
from .observed import Observed
from .report import markdown, number
from .system import Settings, run
from .workloads import rate

FEW, MANY, CHANGING = 1000, 1_000_000, 100_000
KEPT, HISTORY, SMALL_FILES, LARGE_MIB = 30, 100, 2000, 256


class Cluster(Observed):
    def populate(self, files: int) -> None:
        run(self.build / "bench/populate", self.members, files, 100)

    def snapshot(self, *arguments: object) -> str:
        return run(self.program, "snapshot", "-C", self.members, *arguments)

    def create_ms(self) -> float:
        start = time.monotonic()
        self.snapshot("create")
        return 1000 * (time.monotonic() - start)

    def change(self, numbers: list[int]) -> None:
        """Gives each file other contents."""
        for first in range(0, len(numbers), 100):
            script = "".join(f"then put data/dir-{n // FILES_PER_DIRECTORY:06}/file-{n:08}.txt "
                             f"{os.urandom(50).hex()}\n" for n in numbers[first:first + 100])
            (self.root / "script").write_text(script)
            run("sh", "-c", 'exec "$0" kv -C "$1" txn <"$2"', self.program, self.members, self.root / "script")

    def is_freed(self) -> bool:
        return not json.loads(self.snapshot("list", "--json"))["freeing"]

    def delete_and_wait(self, name: str) -> None:
        self.snapshot("delete", name)
        self.wait_for("the deletion", self.is_freed)


def row(label: str, without: float, with_them: float) -> list[str]:
    return [label, number(without), number(with_them), f"{with_them / without:.2f}"]


def longest_wait_ms(cluster: Cluster, task: concurrent.futures.Future[None]) -> float:
    longest = 0.0
    with open(cluster.point / "probe", "wb", buffering=0) as file:
        while not longest or not task.done():
            start = time.monotonic()
            file.write(b"x")
            longest = max(longest, time.monotonic() - start)
    task.result()
    return 1000 * longest


def creation_and_deletion(root: Path, settings: Settings, rounds: int) -> Iterator[list[str]]:
    small, large = (Cluster("default", root / name, settings) for name in ("few", "many"))
    many = max(FEW, int(MANY * settings.scale))
    with small.running(), large.running(), concurrent.futures.ThreadPoolExecutor() as pool:
        small.populate(FEW)
        large.populate(many)
        large.snapshot("create", "large")
        large.populate(many)       # The snapshot now holds an old row of every file.
        large.mount(large.point)
        idle = longest_wait_ms(large, pool.submit(time.sleep, 3 * min(1, settings.scale)))
        deleting = longest_wait_ms(large, pool.submit(large.delete_and_wait, "large"))
        times = [(small.create_ms(), large.create_ms()) for _ in range(5 * rounds)]
        yield row(f"Create a snapshot of {FEW:,} and of {many:,} files, ms",
                  statistics.median(pair[0] for pair in times), statistics.median(pair[1] for pair in times))
        yield row(f"Longest write, idle and while a snapshot of {many:,} changed files is deleted, ms", idle, deleting)


def memory(root: Path, settings: Settings) -> list[str]:
    cluster, files = Cluster("default", root / "memory", settings), max(100, int(CHANGING * min(1, settings.scale)))
    with cluster.running():
        cluster.populate(files)
        before = cluster.leader()["map_bytes"]
        for _ in range(HISTORY):
            cluster.snapshot("create")
            cluster.change(random.sample(range(files), files // 100))
        return row(f"Metadata of {files:,} files, alone and with {HISTORY} snapshots that differ in 1 %, MiB",
                   before / 2**20, cluster.leader()["map_bytes"] / 2**20)


def writes(root: Path, settings: Settings, rounds: int) -> Iterator[list[str]]:
    files = max(1, int(SMALL_FILES * min(1, settings.scale)))
    for index in range(files):
        (root / f"tree/{index // 100}").mkdir(parents=True, exist_ok=True)
        (root / f"tree/{index // 100}/{index}").write_bytes(os.urandom(4096))
    run("tar", "-cf", root / "tree.tar", "-C", root, "tree")
    samples: dict[tuple[str, int], list[float]] = collections.defaultdict(list)
    with contextlib.ExitStack() as stack:
        clusters = {kept: Cluster("default", root / f"kept{kept}", settings) for kept in (0, KEPT)}
        for kept, cluster in clusters.items():
            stack.enter_context(cluster.running())
            cluster.mount(cluster.point)
            for _ in range(kept):
                cluster.snapshot("create")
        for turn in range(rounds):
            for kept, cluster in clusters.items():
                (target := cluster.point / str(turn)).mkdir()
                start = time.monotonic()
                run("tar", "-xf", root / "tree.tar", "-C", target)
                samples["Untar, files/s", kept].append(files / (time.monotonic() - start))
                samples["Sequential write, MiB/s", kept].append(rate(cluster, "seq_write", target / "large", LARGE_MIB))
    for label in ("Untar, files/s", "Sequential write, MiB/s"):
        yield row(f"{label}, without and with {KEPT} snapshots",
                  *(statistics.median(samples[label, kept]) for kept in (0, KEPT)))


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    rounds = args.rounds or 3
    yield markdown([["Measurement", "First", "Second", "Ratio"], *creation_and_deletion(root, settings, rounds),
                    memory(root, settings), *writes(root, settings, rounds)])
