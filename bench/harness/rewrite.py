"""Compares `compression rewrite` with overwriting each file by dd, on the hosts of hosts.py."""
import argparse
import contextlib
import dataclasses
import json
import re
import time
from collections.abc import Iterator
from pathlib import Path

from .compression import make_data, prepare_cluster
from .hosts import MIB, Trial
from .network import Network
from .quorumfs import TcpQuorumfs
from .report import markdown, number
from .system import Settings, run

FILES = {"large": (16, 16 * MIB), "small": (500, MIB // 32)}  # count and size
OVERWRITE = """for file in "$0"/*; do
    time=$(stat -c %y "$file")
    dd if="$file" of="$file" bs=1M conv=notrunc,sparse,fsync status=none
    touch -m -d "$time" "$file"
done"""


def convert(system: TcpQuorumfs, trial: Trial, method: str, count: int, data: bytes) -> list[float]:
    """Host 2 converts the files that host 1 has written."""
    prepare_cluster(trial)
    (trial.point(1) / "logs").mkdir()
    for name in range(count):
        (trial.point(1) / f"logs/{name}").write_bytes(data)
    system.administer("compression", "on")
    trial.remount()
    commands: dict[str, list[object]] = {
        "dd": ["sh", "-ec", OVERWRITE, trial.point(2) / "logs"],
        "rewrite": [*system.command(2), "compression", "rewrite", "/logs", "-C", system.members]}
    peak, started = system.root / "peak", time.monotonic()
    run("time", "-f", "%M", "-o", peak, *commands[method])
    seconds = time.monotonic() - started
    leader_kib = int(re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{system.nodes[1].pid}/status").read_text())[0])
    amounts = json.loads(system.administer("compression", "--json"))
    return [count * len(data) / MIB / seconds, 100 * amounts["stored_bytes"] / amounts["bytes"],
            int(peak.read_text()) / 1024, leader_kib / 1024]


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    rows = [["Files and method", "MiB/s", "Stored, %", "Command's peak, MiB", "Leader's peak, MiB"]]
    with contextlib.ExitStack() as stack:
        network = Network(3, args.rate, stack)
        settings = dataclasses.replace(settings, machine=network)
        for row in args.rows:
            count, size = FILES[row]
            data = make_data("logs", max(size, MIB))[:size]
            for method in ("dd", "rewrite"):
                system = TcpQuorumfs("init-writeback", root / f"{row}-{method}", settings)
                with system.running():
                    trial = Trial(system, network, root)
                    figures = convert(system, trial, method, max(1, int(count * args.scale)), data)
                rows.append([f"{row}, {method}", *map(number, figures)])
    yield markdown(rows)
