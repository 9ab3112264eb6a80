"""Measures what parity gains and costs, on five hosts with three copies or 3+2 columns, and on three with a
parity volume."""
import argparse
import contextlib
import dataclasses
import os
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from .copies import HOSTS, Placed, Rows
from .hosts import MIB, Trial
from .network import Network
from .observed import proc_number
from .report import markdown, number
from .system import Settings, run
from .terabytes import Lone

ROWS = ("data", "volumes", "start")
FILE_MIB = 256
MIN_FILE_MIB = 32
DISK_FILES = 5          # the size of each disk
FURTHER_FILES = 5       # Together they outweigh the segments that await compaction.
STORED_TB = 10
QUIET_SECONDS = 5
PROBE_PAUSE_SECONDS = 0.01
READER = 3
VOLUME_HOSTS = 3


def disk_bytes(cluster: Placed) -> int:
    """Returns the blocks of all segments, once compaction has come to rest."""
    def total() -> int:
        listing = run("find", *(cluster.root / f"n{node}" for node in cluster.nodes), "-ignore_readdir_race",
                      "(", "-name", "seg-*", "-o", "-name", "pay-*", ")", "-printf", "%b ")
        return 512 * sum(map(int, listing.split()))

    before = -1
    while (now := total()) != before:
        before = now
        time.sleep(QUIET_SECONDS)
    return now


def await_coded(cluster: Placed, size: int) -> None:
    def is_coded(placement: dict[str, Any]) -> bool:
        return bool(placement["parity"]["coded_bytes"] >= size - MIB and not placement["moving_bytes"])

    cluster.await_copies("the coding", is_coded)


def commit_times(trial: Trial, count: int) -> list[float]:
    """Overwrites a file that is small enough to add no data to any band."""
    times = []
    with open(trial.point(READER) / "probe", "wb", buffering=0) as file:
        for _ in range(count):
            start = time.monotonic()
            os.pwrite(file.fileno(), b"x" * 100, 0)
            os.fsync(file.fileno())
            times.append(time.monotonic() - start)
            time.sleep(PROBE_PAUSE_SECONDS)
    return times


def coding(cluster: Placed, trial: Trial, size: int) -> Rows:
    """Commits count from the command until the last band is coded."""
    cluster.await_placed(3)
    copied = disk_bytes(cluster)
    idle = statistics.median(commit_times(trial, 200))
    busy: list[float] = []

    def sample(placement: dict[str, Any]) -> bool:
        is_done = bool(placement["parity"]["coded_bytes"] >= size - MIB)
        if not is_done:
            busy.extend(commit_times(trial, 5))
        return is_done

    sent = trial.network.sent_bytes()
    cluster.administer("parity", "on", "--after", "0s", "--columns", 3)
    busy += commit_times(trial, 5)
    cluster.await_copies("the coding", sample)
    return [["Disk bytes per byte with copies", f"{copied / size:.2f}"],
            ["Network bytes per byte that is coded", f"{(trial.network.sent_bytes() - sent) / size:.2f}"],
            ["A small commit on an idle cluster, ms", number(1000 * idle)],
            [f"The same while bands are coded, against that ({len(busy)} commits)",
             f"{statistics.median(busy) / idle:.2f}x"]]


def further_data(cluster: Placed, trial: Trial, size: int) -> Rows:
    await_coded(cluster, size)
    before = disk_bytes(cluster)
    for count in range(1, FURTHER_FILES + 1):
        trial.finish([trial.start_write(1, f"further{count}")])
        await_coded(cluster, (1 + count) * size)
    growth = disk_bytes(cluster) - before
    return [["Disk bytes for each further byte with parity", f"{growth / size / FURTHER_FILES:.3f}"]]


def large_read(title: str, trial: Trial, rounds: int) -> Rows:
    path = trial.point(READER) / "file"
    results = []
    for _ in range(rounds):
        trial.remount()
        results.append(trial.timed(1, lambda: [trial.system.spawn("dd", f"if={path}", "of=/dev/null", "bs=1M")]))
    run("cmp", trial.source, path)
    speed, traffic = (statistics.median(values) for values in zip(*results, strict=True))
    return [[f"{title}, against one link", f"{speed * MIB / trial.network.bytes_per_second:.2f}x"],
            ["Its network bytes per byte", f"{traffic:.2f}"]]


def data_rows(args: argparse.Namespace, root: Path, settings: Settings) -> Rows:
    mib = max(MIN_FILE_MIB, int(FILE_MIB * settings.scale))
    with open(root / "source", "wb") as file:
        file.writelines(os.urandom(MIB) for _ in range(mib))
    with contextlib.ExitStack() as stack:
        network = Network(HOSTS, args.rate, stack)
        cluster = Placed(root / "cluster", dataclasses.replace(settings, machine=network),
                         [DISK_FILES * mib * MIB] * HOSTS)
        stack.enter_context(cluster.running())
        cluster.wait_for("the leader on host 1", cluster.lead_from_first_node)
        cluster.copies(3)
        trial = Trial(cluster, network, root / "source")
        trial.hosts = (READER,)
        trial.finish([trial.start_write(1, "file")])
        rows = coding(cluster, trial, mib * MIB) + further_data(cluster, trial, mib * MIB)
        rows += large_read("A large read", trial, args.rounds or 3)
        for node in (2, HOSTS):
            cluster.nodes[node].kill()
            cluster.nodes[node].wait()
        rows += large_read("The same without two machines", trial, args.rounds or 3)
    return rows


@contextlib.contextmanager
def three_hosts(args: argparse.Namespace, root: Path, settings: Settings, with_parity: bool) -> Iterator[Trial]:
    """The volume /films has the option, or else the cluster has no parity at all."""
    source = root.parent / "source"
    with contextlib.ExitStack() as stack:
        network = Network(VOLUME_HOSTS, args.rate, stack)
        cluster = Placed(root, dataclasses.replace(settings, machine=network),
                         [DISK_FILES * source.stat().st_size] * VOLUME_HOSTS)
        stack.enter_context(cluster.running())
        cluster.wait_for("the leader on host 1", cluster.lead_from_first_node)
        cluster.copies(3)
        cluster.administer("volume", "create", "--absolute", "/films", *(["--parity"] if with_parity else []))
        if with_parity:
            cluster.administer("parity", "on", "--volumes")
        yield Trial(cluster, network, source)


def full_ratio(trial: Trial) -> float:
    """Writes films until no more fit, and returns the bytes of the disks for each of theirs."""
    cluster, films = trial.system, trial.point(1) / "films"
    assert isinstance(cluster, Placed)
    before = stored = 0
    while not before or stored > before + cluster.segment_bytes():
        subprocess.run(["dd", "if=/dev/urandom", f"of={films}/{stored}", "bs=1M", "conv=fsync"],
                       stderr=subprocess.DEVNULL, check=False)
        time.sleep(QUIET_SECONDS)
        before, stored = stored, sum(film.stat().st_size for film in films.iterdir())
        assert stored
    return disk_bytes(cluster) / stored


def volume_rows(args: argparse.Namespace, root: Path, settings: Settings) -> Rows:
    root.mkdir()
    with open(root / "source", "wb") as file:
        file.writelines(os.urandom(MIB) for _ in range(max(MIN_FILE_MIB, int(FILE_MIB * settings.scale))))
    speeds: dict[bool, list[float]] = {False: [], True: []}
    rounds = args.rounds or 3
    for count in range(rounds):
        for with_parity, results in speeds.items():
            with three_hosts(args, root / f"cluster{count}{with_parity:d}", settings, with_parity) as trial:
                results.append(trial.timed(1, lambda: [trial.start_write(1, "films/first")])[0])
                ratio = full_ratio(trial) if with_parity and count == rounds - 1 else 0
    return [["Disk bytes for each byte of film on full machines", f"{ratio:.2f}"],
            ["A large write, against a cluster without the option",
             f"{statistics.median(speeds[True]) / statistics.median(speeds[False]):.2f}x"]]


def start_costs(system: str, layout: str, root: Path, settings: Settings) -> tuple[float, float, float]:
    """One of five members starts by itself, because the others could not supply its synthetic data."""
    print(f"inflating a member with {layout}", file=sys.stderr)
    member = Lone(root / "member", settings, HOSTS, system)
    with member.running():
        member.inflate(STORED_TB * settings.scale, layout)
        seconds = min(member.restart() for _ in range(3))
        return proc_number(member.nodes[1], "status", "RssAnon") / 1024, seconds, member.cpu()


def start_rows(root: Path, settings: Settings, with_baseline: bool) -> Rows:
    titles = (f"Memory of a node at {STORED_TB * settings.scale:g} TB, MiB", "Its start, CPU s",
              "Its start and background checks, CPU s")
    costs = zip(titles, start_costs("old" if with_baseline else "default", "copies", root, settings),
                start_costs("default", "columns", root, settings), strict=True)
    reference = "the baseline's copies" if with_baseline else "copies"
    return [[f"{title}: {reference}; parity", f"{number(copies)}; {number(columns)} ({columns / copies:.2f}x)"]
            for title, copies, columns in costs]


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    if "data" in args.rows:
        yield markdown([[f"Links of {args.rate}/s", "Result"], *data_rows(args, root, settings)])
    if "volumes" in args.rows:
        yield markdown([["Three hosts with a parity volume", "Result"], *volume_rows(args, root / "volumes", settings)])
    if "start" in args.rows:
        yield markdown([["Synthetic metadata", "Result"], *start_rows(root, settings, bool(args.baseline))])
