"""Measures compression on the hosts of hosts.py. Host 2 writes, and host 3 reads.

The data comes from this machine. It is repeated up to the size of the file, which independent blocks cannot exploit."""
import argparse
import contextlib
import dataclasses
import itertools
import json
import os
import random
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

from .fs_peers import MooseFS
from .hosts import MIB, Trial, await_survey
from .network import Network
from .quorumfs import TcpQuorumfs
from .report import markdown, number
from .system import Failure, Settings, System, run

FILE_MIB = 64
PAGE = 4096
RANDOM_READS = 2000
SYSTEMS = {"old-init": "Older", "init": "Off", "init-lz4": "On", "old-init-writeback": "Write-back, older",
           "init-writeback": "Write-back, off", "init-writeback-lz4": "Write-back, on", "moosefs": "MooseFS"}
FILES = {"logs": "var/log/dpkg.log", "source": "usr/include/**/*.h", "binaries": "usr/bin/*"}
ROWS = [*FILES, "random"]
CALLS = {"1 MiB": MIB, "128 KiB": MIB // 8}
Figures = dict[str, float]


def make_data(kind: str, size: int) -> bytes:
    if kind == "random":
        return os.urandom(size)
    paths = sorted(path for path in Path("/").glob(FILES[kind]) if path.is_file() and not path.is_symlink())
    random.Random(1).shuffle(paths)
    data = bytearray()
    for path in itertools.takewhile(lambda _: len(data) < size, paths):
        data += path.read_bytes()[:size // 8]
    if len(data) < MIB // 16:
        raise Failure(f"/{FILES[kind]} has too little data; leave out the row {kind}")
    return bytes(data * (size // len(data) + 1))[:size]


def own_ratio(source: Path, block: int) -> float:
    output = subprocess.run(["lz4", f"-B{block}", "-c", source], capture_output=True, check=True).stdout
    return len(output) / source.stat().st_size


def amounts(system: System) -> tuple[int, int]:
    """Returns the bytes of the leader's file data and metadata."""
    if not isinstance(system, TcpQuorumfs):
        return 0, 0
    leader = json.loads(system.status())["members"][0]
    return leader["log_live_bytes"], leader["map_bytes"]


def dd(trial: Trial, *operands: str) -> list[float]:
    return trial.timed(1, lambda: [trial.system.spawn("dd", *operands, "status=none")])


def write(trial: Trial, name: str, call: int) -> Figures:
    before, size = amounts(trial.system), trial.source.stat().st_size
    speed, sent = dd(trial, f"if={trial.source}", f"of={trial.point(2) / name}", f"bs={call}", "conv=fsync")
    stored, metadata = ((new - old) / size for new, old in zip(amounts(trial.system), before))
    return {"MiB/s": speed, "link bytes per byte": sent, "disk bytes per byte": stored,
            "metadata bytes per MiB": metadata * MIB}


def read_randomly(path: Path) -> float:
    count = path.stat().st_size // PAGE
    pages = random.Random(1).sample(range(count), min(count, RANDOM_READS))
    with open(path, "rb", buffering=0) as file:
        start = time.monotonic()
        for page in pages:
            os.pread(file.fileno(), PAGE, page * PAGE)
        return len(pages) / (time.monotonic() - start)


def measure_file(trial: Trial, name: str) -> Figures:
    """Each kind of read gets a file that its mount has never read."""
    figures = {f"Calls of {label}, {unit}": value for label, call in CALLS.items()
               for unit, value in write(trial, f"{name}-{call}", call).items()}
    first, second = (trial.point(3) / f"{name}-{call}" for call in CALLS.values())
    figures["Sequential read, MiB/s"] = dd(trial, f"if={first}", "of=/dev/null", "bs=1M")[0]
    figures["Random reads of 4 KiB per second"] = read_randomly(second)
    run("cmp", trial.source, first)
    return figures


def prepare_cluster(trial: Trial) -> None:
    if isinstance(system := trial.system, TcpQuorumfs):
        system.wait_for("the leader on host 1", system.lead_from_first_node)
        if system.name.endswith("lz4"):
            system.administer("compression", "on")
        await_survey(trial.point(1))


def table(source: Path, results: dict[str, list[Figures]]) -> str:
    def cell(rounds: list[Figures], label: str) -> str:
        value = statistics.median(figures[label] for figures in rounds)
        return "-" if not value else f"{value:.3f}" if label.endswith("per byte") else number(value)

    title = (f"{source.name} (lz4 itself: {own_ratio(source, 16384):.3f} in blocks of 16 KiB, "
             f"{own_ratio(source, 4 * MIB):.3f} in 4 MiB)")
    labels = next(iter(results.values()))[0]
    return markdown([[title, *(SYSTEMS[name] for name in results)],
                     *([label, *(cell(rounds, label) for rounds in results.values())] for label in labels)])


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    results: dict[str, dict[str, list[Figures]]] = {kind: {name: [] for name in args.systems} for kind in args.rows}
    for kind in args.rows:
        (root / kind).write_bytes(make_data(kind, max(MIB, int(FILE_MIB * MIB * args.scale))))
        run("sync", root / kind)
    with contextlib.ExitStack() as stack:
        network = Network(3, args.rate, stack)
        settings = dataclasses.replace(settings, machine=network)
        for name in args.systems:
            with (MooseFS if name == "moosefs" else TcpQuorumfs)(name, root / name, settings).running() as system:
                trial = Trial(system, network, root)
                prepare_cluster(trial)
                for turn, kind in itertools.product(range(args.rounds or 3), args.rows):
                    trial.source = root / kind
                    results[kind][name].append(figures := measure_file(trial, f"{kind}{turn}"))
                    print(f"{name:19} {kind:9}", *map(number, figures.values()), file=sys.stderr)
    for kind in args.rows:
        yield table(root / kind, results[kind])
