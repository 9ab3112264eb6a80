"""The memory of nodes during two hours of steady work on a fixed number of small files, with a fault every two minutes.

Nodes 1 and 2 are never restarted. Node 3 is, so it shows what a process needs for the same state without a past."""
import argparse
import fcntl
import itertools
import json
import os
import random
import signal
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from .endurance import anonymous_mib, fill_watch_history
from .report import markdown, number
from .system import NODES, Failure, Settings, System, run

SECONDS, INTERVALS, FAULT_SECONDS = 7200, 24, 120
DIRECTORIES, FILES, FILES_PER_SECOND = 20, 100, 12


class Cluster(System):
    def start(self) -> None:
        self.cleanup.callback(self.command, "down")
        self.command("up")
        self.random = random.Random(1)
        self.files = [self.point / f"d{folder}" / f"f{file}" for folder in range(DIRECTORIES) for file in range(FILES)]
        for path in self.files:
            path.parent.mkdir(exist_ok=True)
            path.write_bytes(b"first")
        fill_watch_history(self.point, self.status)

    def command(self, *words: object) -> str:
        return run(self.settings.build / "quorumfs", *words, "--dir", self.root)

    def status(self) -> Any:
        return json.loads(self.command("status", "--json"))

    def pid(self, node: int) -> int:
        return int((self.root / f"n{node}/lock").read_text().split()[0])

    def work(self) -> None:
        for path in self.random.sample(self.files, FILES_PER_SECOND):
            data, new = self.random.randbytes(self.random.randrange(1, 4096)), path.with_suffix(".new")
            new.write_bytes(data)
            new.replace(path)
        with path.open("ab") as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            file.write(b"more")
        path.chmod(0o640)
        if path.read_bytes() != data + b"more" or len(os.listdir(path.parent)) != FILES:
            raise Failure(f"{path} or its directory has changed")
        self.command("kv", "list", f"{path.parent.name}/")

    def restart_node(self) -> None:
        killed = self.pid(3)
        os.kill(killed, signal.SIGKILL)
        self.work()
        self.wait_for("node 3", lambda: self.command("up") and self.pid(3) != killed)

    def freeze_leader(self) -> None:
        leader = self.status()["leader"]
        os.kill(self.pid(leader), signal.SIGSTOP)
        try:
            self.work()
        finally:
            os.kill(self.pid(leader), signal.SIGCONT)

    def remount(self) -> None:
        run("umount", self.point)
        self.wait_for("the mount", lambda: self.command("up") and self.point.is_mount())

    def sample(self) -> list[str]:
        member = self.status()["members"][0]
        return [*(number(anonymous_mib(self.pid(node))) for node in NODES), number(member["map_bytes"] / 2**20),
                f"{member['applied']:,}", f"{member['applied'] - member['history_from']:,}", str(member["term"])]


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    cluster = Cluster("soak", root / "cluster", settings)
    faults = itertools.cycle([cluster.restart_node, cluster.freeze_leader, cluster.remount])
    rows = [["Minute", *(f"Node {node}, MiB" for node in NODES), "Map, MiB", "Entries", "In the watch history", "Term"]]
    with cluster.running():
        lasting = cluster.pid(1), cluster.pid(2)
        started = next_fault = time.monotonic()
        for count in range(1, INTERVALS + 1):
            while (now := time.monotonic()) < started + SECONDS * settings.scale * count / INTERVALS:
                if now >= next_fault:
                    next(faults)()
                    next_fault += FAULT_SECONDS * settings.scale
                cluster.work()
                time.sleep(max(0, now + 1 - time.monotonic()))
            rows.append([f"{(now - started) / 60:.0f}", *cluster.sample()])
            print(*rows[-1], flush=True)
        if lasting != (cluster.pid(1), cluster.pid(2)) or rows[-1][-1] == "1":
            raise Failure("a node that should have lasted was restarted, or the faults caused no election")
    yield markdown(rows)
