"""A cluster whose processes are observed through /proc, and the command line of bench/capacity and bench/fragments."""
import argparse
import contextlib
import dataclasses
import json
import re
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

from . import prepare
from .quorumfs import Quorumfs
from .system import COMMAND_SECONDS, TOP, Failure, Process, Settings


@dataclasses.dataclass
class Cost:
    wall: float = 0
    cpu: float = 0      # of the nodes and mounts, in seconds


def median(costs: Sequence[Cost]) -> Cost:
    return Cost(statistics.median(cost.wall for cost in costs), statistics.median(cost.cpu for cost in costs))


def proc_number(process: Process, file: str, field: str) -> int:
    return int(re.findall(rf"{field}:\s*(\d+)", Path(f"/proc/{process.pid}/{file}").read_text())[0])


def cpu_seconds(process: Process) -> float:
    return time.clock_gettime(~process.pid << 3 | 2)       # Linux's clock_getcpuclockid()


class Observed(Quorumfs):
    node_options: Sequence[str] = ()

    def start_node(self, node: int, *how: str) -> Process:
        return self.spawn(self.program, "node", "--id", node, "--data", self.root / f"n{node}", "--listen",
                          self.address(node), *(how or ("--cluster", self.members, "--new")), *self.node_options)

    def kill_node(self, node: int) -> None:
        self.nodes[node].kill()
        self.nodes.pop(node).wait()

    def mount_with(self, name: str, options: str) -> Path:
        self.options = ["-o", options] if options else []
        self.mount(self.root / name)
        return self.root / name

    def member_status(self) -> list[dict[str, Any]]:
        """Also works while the cluster is degraded."""
        command = [str(self.program), "status", "-C", self.members, "--json"]
        return list(json.loads(subprocess.run(command, capture_output=True).stdout or "{}").get("members", []))

    def wait_for_member(self, what: str, condition: Callable[[dict[str, Any]], object]) -> dict[str, Any]:
        start = time.monotonic()
        while (waited := time.monotonic() - start) < COMMAND_SECONDS:
            for member in self.member_status():
                if member["answered"] and condition(member):
                    return member
            time.sleep(0.01 + waited / 50)
        raise self.failure(f"timed out waiting for {what}")

    def leader(self) -> dict[str, Any]:
        return self.wait_for_member("a leader", lambda member: member["role"] == "leader")

    def cpu(self) -> float:
        return sum(cpu_seconds(process) for process in [*self.nodes.values(), *self.clients.values()])

    @contextlib.contextmanager
    def timed(self) -> Iterator[Cost]:
        cost = Cost(-time.monotonic(), -self.cpu())
        yield cost
        cost.wall += time.monotonic()
        cost.cpu += self.cpu()


def print_table(rows: list[list[str]]) -> None:
    lines = ["| " + " | ".join(row) + " |" for row in rows]
    print("", lines[0], "|---|" + "--:|" * (len(rows[0]) - 1), *lines[1:], sep="\n", flush=True)


def verdict(met: bool, target: str) -> str:
    return f"{'meets' if met else '**misses**'} {target}"


def run_benchmark(parser: argparse.ArgumentParser,
                  measure: Callable[[argparse.Namespace, Path, Settings], None]) -> None:
    add = parser.add_argument
    add("--scale", type=float, default=1.0, metavar="F", help="multiply sizes and counts by F (at least 0.001)")
    add("--build-dir", type=Path, metavar="DIR", help="measure this build as it is, instead of a new release build")
    add("--data-dir", type=Path, default="/var/tmp", metavar="DIR", help="store the data here (default: /var/tmp)")
    args = parser.parse_args()
    if not args.scale >= 0.001:
        parser.error("--scale must be at least 0.001")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    build = (args.build_dir or TOP / "build-bench").resolve()
    try:
        if not args.build_dir:
            prepare.build_release(TOP, build)
        start = time.monotonic()
        print(f"Measured on {prepare.hardware(args.data_dir)}.")
        with tempfile.TemporaryDirectory(prefix="qfs-", dir=args.data_dir.resolve()) as root:
            measure(args, Path(root), Settings(build, build, build, build, args.scale, keep_caches=True))
        print(f"{parser.prog}: took {time.monotonic() - start:.0f} s", file=sys.stderr)
    except (Failure, OSError, subprocess.TimeoutExpired) as error:
        sys.exit(f"{parser.prog}: {error}")
    except KeyboardInterrupt:
        sys.exit(f"{parser.prog}: interrupted")
