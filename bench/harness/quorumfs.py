"""A three-node quorumfs cluster: this build in either mode, or the baseline release."""
import json
import os
import re
from pathlib import Path

from .system import NODES, PORTS, Process, System, load_result, run

BASELINE = "0.1.0"
ONE_WAY_MICROSECONDS = 500


class Quorumfs(System):
    """Uses unix sockets, as `quorumfs up` does."""

    def address(self, node: int) -> str:
        return f"unix:{self.root}/{node}.sock"

    def start(self) -> None:
        self.build = self.settings.baseline if self.name == BASELINE else self.settings.build
        self.program = self.build / "quorumfs"
        self.options = ["-o", "writeback"] if self.name == "writeback" else []
        self.launcher: list[object] = []
        self.addresses = {node: self.address(node) for node in NODES}
        self.members = ",".join(f"{node}={address}" for node, address in self.addresses.items())
        self.nodes = {node: self.start_node(node) for node in NODES}
        self.wait_for("three voters", self.healthy)

    def start_node(self, node: int) -> Process:
        return self.spawn(self.program, "node", "--id", node, "--data", self.root / f"n{node}",
                          "--listen", self.addresses[node], "--cluster", self.members, "--new")

    def status(self) -> str:
        return run(self.program, "status", "-C", self.members, "--json")

    def healthy(self) -> bool:
        members = json.loads(self.status())["members"]
        return (all(member.get("standing") == "voter" for member in members)
                and len({member["commit"] for member in members}) == 1)

    def mount_command(self, point: Path) -> list[object]:
        return [*self.launcher, self.program, "mount", "-f", *self.options, ",".join(self.addresses.values()), point]

    def peak_mount_mib(self) -> float:
        """Excludes the pages of the program and its shared libraries."""
        status = Path(f"/proc/{self.clients[self.point].pid}/status").read_text()
        peak, code = (int(re.findall(rf"{field}:\s*(\d+)", status)[0]) for field in ("VmHWM", "RssFile"))
        return (peak - code) / 1024

    def load(self, operation: str, size: int, clients: int, seconds: float) -> dict[str, float]:
        return load_result(run(self.build / "bench/kvload", self.members, operation, size, clients, seconds))

    def failover_ms(self) -> float:
        """Kills the leader under load, and returns the time until a put sent afterwards is acknowledged."""
        leader = json.loads(self.status())["leader"]
        output = run(self.build / "bench/kvload", self.members, "failover", 256, 16, 1, self.nodes[leader].pid)
        self.nodes[leader].wait(10)
        self.nodes[leader] = self.start_node(leader)
        self.wait_for("the restarted node", self.healthy)
        return load_result(output)["ms"]


class TcpQuorumfs(Quorumfs):
    def address(self, node: int) -> str:
        return f"127.0.0.1:{next(PORTS)}"

    def start_proxies(self) -> list[object]:
        """Returns a launcher for commands that reach the nodes only through bench/delay."""
        holder = self.spawn("unshare", "--net", "sleep", "infinity")
        ours, theirs = (f"/proc/{pid}/ns/net" for pid in (os.getpid(), holder.pid))
        self.wait_for("the network namespace", lambda: os.readlink(ours) != os.readlink(theirs))
        launcher: list[object] = ["nsenter", f"--net={theirs}"]
        run(*launcher, "ip", "link", "set", "lo", "up")
        for address in self.addresses.values():
            port = address.partition(":")[2]
            self.spawn(*launcher, self.settings.build / "bench/delay", ours, ONE_WAY_MICROSECONDS, port)
        return launcher
