"""The longest iteration of any node's event loop during a large read over HTTP, in processor time."""
import argparse
import collections
import contextlib
import http.client
import json
import statistics
import time
from collections.abc import Iterator
from pathlib import Path

from .gateway import HIDDEN_KEYS, TRANSACTION_KEYS, Gateway, create_tree, transaction
from .report import markdown
from .system import Failure, Settings

SESSIONS, VALUES, VALUE_BYTES, TREES = 4096, 32, 512 << 10, 128


class TimedGateway(Gateway):
    def command(self, host: int = 1) -> list[object]:
        return ["env", f"LD_PRELOAD={self.settings.build}/bench/loop_time.so", f"LOOP_TIME_FILE={self.root}/times",
                *super().command(host)]

    def longest_iteration(self, link: http.client.HTTPConnection, route: str, body: bytes | None) -> float:
        times = self.root / "times"
        if not times.exists():
            raise Failure(f"{self.settings.build}/bench/loop_time.so has recorded nothing; build it")
        times.write_text("")
        self.request(link, route, body)
        time.sleep(0.05)    # The iteration that has sent the reply may still run.
        return max(map(float, times.read_text().split()), default=0.0)


def prepare_reads(system: Gateway, link: http.client.HTTPConnection,
                  scale: float) -> dict[str, tuple[str, bytes | None]]:
    keys, sessions = max(TRANSACTION_KEYS, int(HIDDEN_KEYS * scale)), int(SESSIONS * min(scale, 1))
    create_tree(system, link, keys)
    for n in range(VALUES):
        system.request(link, f"kv/large/{n}", b"x" * VALUE_BYTES)
    for _ in range(sessions):
        system.request(link, "session/create", json.dumps({"TTL": "1h", "Name": "x" * 255}).encode())
    return {
        f"List one name above {keys:,} keys": ("kv/app/?keys&separator=/", None),
        f"List their {keys // TRANSACTION_KEYS:,} folders": ("kv/app/data/?keys&separator=/", None),
        "List all those keys": ("kv/app/?keys", None),
        "Read all those keys": ("kv/app/?recurse", None),
        f"Read {TREES} folders in a transaction":
            ("txn", transaction("get-tree", [f"app/data/{n}/" for n in range(TREES)])),
        f"Read {VALUES} values of {VALUE_BYTES >> 10} KiB": ("kv/large/?recurse", None),
        f"List {sessions:,} sessions": ("session/list", None),
    }


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    cells: dict[str, list[str]] = collections.defaultdict(list)
    for name in args.systems:
        system = TimedGateway(name, root / name, settings)
        with system.running(), contextlib.closing(system.connect()) as link:
            for label, read in prepare_reads(system, link, args.scale).items():
                times = [system.longest_iteration(link, *read) for _ in range(args.rounds or 9)]
                cells[label] += [f"{statistics.median(times):.1f}", f"{max(times):.1f}"]
    head = ["Longest iteration, ms", *(f"{name}, {kind}" for name in args.systems for kind in ("median", "worst"))]
    yield markdown([head, *([label, *row] for label, row in cells.items())])
