"""A cluster whose processes are observed through /proc."""
import contextlib
import dataclasses
import json
import re
import statistics
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

from .quorumfs import Quorumfs
from .system import COMMAND_SECONDS, Process


@dataclasses.dataclass
class Cost:
    wall: float = 0
    cpu: float = 0      # of the nodes and mounts, in seconds


def median(costs: Sequence[Cost]) -> Cost:
    return Cost(statistics.median(cost.wall for cost in costs), statistics.median(cost.cpu for cost in costs))


def proc_number(process: Process, file: str, field: str) -> int:
    return int(re.findall(rf"{field}:\s*(\d+)", Path(f"/proc/{process.pid}/{file}").read_text())[0])


def cpu_seconds(process: Process) -> float:
    return cpu_seconds_of(process.pid)


def cpu_seconds_of(pid: int) -> float:
    return time.clock_gettime(~pid << 3 | 2)       # Linux's clock_getcpuclockid()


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
