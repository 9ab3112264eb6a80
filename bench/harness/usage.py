"""`quorumfs du` beside du(1) on a mount, the delay that it causes to writes, and the cost of `quorumfs top`."""
import argparse
import collections
import concurrent.futures
import json
import os
import statistics
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from .features import Samples
from .observed import Observed
from .report import markdown
from .system import Failure, Settings, run

FILES, FILE_BYTES = 1_000_000, 100
WRITES = 20_000


def du_of_cluster(system: Observed) -> int:
    return int(json.loads(system.administer("du", "--json"))["inodes"])


def longest_write_ms(path: Path, work: Callable[[], object]) -> float:
    """Makes one committed write after another while `work` runs."""
    longest = 0.0
    with path.open("wb", buffering=0) as file, concurrent.futures.ThreadPoolExecutor() as pool:
        job = pool.submit(work)
        while not job.done():
            start = time.monotonic()
            os.pwrite(file.fileno(), b"x", 0)
            longest = max(longest, time.monotonic() - start)
        job.result()
    return longest * 1000


def measure_du(system: Observed, settings: Settings, files: int, rounds: int, samples: Samples) -> None:
    run(settings.build / "bench/populate", system.members, files, FILE_BYTES)
    point = system.mount_with("du", "")
    if system.name == "old":
        with system.timed() as cost:
            run("du", "-s", point)
        samples["du(1) on a new mount of the baseline, s"].append(cost.wall)
        return
    if du_of_cluster(system) < files:
        raise Failure("quorumfs du has missed files")
    for _ in range(rounds):
        with system.timed() as cost:
            du_of_cluster(system)
        samples["`quorumfs du`, s"].append(cost.wall)
        samples["Longest write during it, ms"].append(longest_write_ms(point / "probe", lambda: du_of_cluster(system)))
        samples["Longest write without it, ms"].append(longest_write_ms(point / "probe", lambda: time.sleep(cost.wall)))


def measure_top(system: Observed, writes: int, rounds: int, samples: Samples) -> None:
    """Small writes to a write-back mount are its cheapest requests, so counting matters most there."""
    points = {name: system.mount_with(name, "writeback") for name in ("unwatched", "watched")}
    for _ in range(rounds):
        run(system.program, "top", points["watched"])       # The mount keeps counting for some seconds.
        for name, point in points.items():
            with (point / name).open("wb", buffering=0) as file, system.timed() as cost:
                for _ in range(writes):
                    file.write(b"x")
                os.fsync(file.fileno())
            samples[f"CPU time per write, {name} by `top`, µs"].append(cost.cpu / writes * 1e6)


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    samples: Samples = collections.defaultdict(list)
    files, rounds = int(FILES * args.scale), args.rounds or 9
    for name in args.systems:
        system = Observed(name, root / name, settings)
        with system.running():
            if name != "old":
                measure_top(system, int(WRITES * args.scale), rounds, samples)
            measure_du(system, settings, files, rounds, samples)
    rows = [[label, f"{statistics.median(values):.3f}", f"{max(values):.3f}"] for label, values in samples.items()]
    yield markdown([[f"{files:,} files", "Median", "Worst"], *rows])
