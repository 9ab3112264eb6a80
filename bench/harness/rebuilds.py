"""Measures an interrupted rebuild, and a follower's return under steady writes, on three hosts with limited links."""
import contextlib
import dataclasses
import json
import os
import shutil
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from .network import Network
from .quorumfs import TcpQuorumfs
from .report import number
from .system import COMMAND_SECONDS, Process, Settings, run

MIB = 2**20
LINK_BYTES_PER_SECOND = 25 * 10**6
WRITE_SHARE = 0.6
WRITERS = 4
BASELINE_SECONDS = 10
DATA_MIB = 400
BLOCK = os.urandom(MIB)
RETURNING = 3


class Rebuilding(TcpQuorumfs):
    def start_node(self, node: int) -> Process:
        return self.spawn(*self.command(node), "node", "--id", node, "--data", self.root / f"n{node}", "--listen",
                          self.addresses[node], "--cluster", self.members, "--new", "--election", "2s")

    def kill_returning(self) -> None:
        self.nodes[RETURNING].kill()
        self.nodes[RETURNING].wait()

    def await_returning(self, what: str, condition: Callable[[dict[str, Any]], object]) -> dict[str, Any]:
        command = [str(word) for word in (*self.command(), "status", "-C", self.members, "--json")]
        end = time.monotonic() + COMMAND_SECONDS
        while time.monotonic() < end:
            status = json.loads(subprocess.run(command, capture_output=True).stdout or "{}")
            for member in status.get("members", []):
                member["health"] = status["health"]
                if member["id"] == RETURNING and member["answered"] and condition(member):
                    return dict(member)
            time.sleep(0.1)
        raise self.failure(f"timed out waiting for {what}")

    def write(self, name: str, mib: int) -> None:
        with open(self.point / name, "wb", buffering=0) as file:
            for _ in range(mib):
                file.write(BLOCK)


def interrupted_rebuild(cluster: Rebuilding, network: Network, mib: int) -> list[list[str]]:
    cluster.write("stored", mib)
    cluster.kill_returning()
    shutil.rmtree(cluster.root / f"n{RETURNING}")
    sent, start = network.sent_bytes(), time.monotonic()
    cluster.nodes[RETURNING] = cluster.start_node(RETURNING)
    cluster.await_returning("a third of the data", lambda member: 0 < member["missing_bytes"] < mib * MIB * 2 / 3)
    run(*cluster.command(), "transfer", "-C", cluster.members, 2)
    cluster.await_returning("two thirds of the data", lambda member: member["missing_bytes"] < mib * MIB / 3)
    cluster.kill_returning()
    cluster.nodes[RETURNING] = cluster.start_node(RETURNING)
    cluster.await_returning("the rebuild", lambda member: member["health"] == "ok")
    speed = mib * MIB / (time.monotonic() - start)
    return [["Bytes sent per stored byte, in a rebuild with a leader change and a restart",
             number((network.sent_bytes() - sent) / (mib * MIB))],
            ["Speed of that rebuild, as a share of the link", number(speed / LINK_BYTES_PER_SECOND)]]


@contextlib.contextmanager
def steady_writes(cluster: Rebuilding) -> Iterator[Callable[[], float]]:
    """Yields a function that returns the share of the link that the writers have achieved."""
    stop, written, start = threading.Event(), [0] * WRITERS, time.monotonic()
    rate = WRITE_SHARE * LINK_BYTES_PER_SECOND / WRITERS

    def write(writer: int) -> None:
        with open(cluster.point / f"stream-{writer}", "wb", buffering=0) as file:
            while not stop.wait(start + written[writer] / rate - time.monotonic()):
                written[writer] += file.write(BLOCK)

    threads = [threading.Thread(target=write, args=(writer,)) for writer in range(WRITERS)]
    for thread in threads:
        thread.start()
    try:
        yield lambda: sum(written) / (time.monotonic() - start) / LINK_BYTES_PER_SECOND
    finally:
        stop.set()
        for thread in threads:
            thread.join()


def return_under_writes(cluster: Rebuilding, mib: int) -> list[list[str]]:
    cluster.wait_for("the leader on host 1", cluster.lead_from_first_node)
    with steady_writes(cluster) as share:
        time.sleep(BASELINE_SECONDS)
        healthy = share()
    cluster.kill_returning()
    cluster.write("missed", mib)
    with steady_writes(cluster) as share:
        start = time.monotonic()
        cluster.nodes[RETURNING] = cluster.start_node(RETURNING)
        member = cluster.await_returning("the follower", lambda m: m["snapshots_installed"] and m["health"] == "ok")
        seconds, meanwhile = time.monotonic() - start, share()
    return [["Steady writes to a healthy cluster, as a share of the link", number(healthy)],
            ["The same while a follower returns", number(meanwhile)],
            ["Snapshots that the follower installs", str(member["snapshots_installed"])],
            ["Its refill, as a share of the link", number(mib * MIB / seconds / LINK_BYTES_PER_SECOND)]]


def rows(root: Path, settings: Settings) -> list[list[str]]:
    mib = int(DATA_MIB * max(1, settings.scale))    # With less, the log could suffice to catch up.
    with contextlib.ExitStack() as stack:
        network = Network(3, f"{LINK_BYTES_PER_SECOND * 8}bit", stack)
        cluster = Rebuilding("default", root, dataclasses.replace(settings, machine=network))
        with cluster.running():
            cluster.wait_for("the leader on host 1", cluster.lead_from_first_node)
            cluster.mount(cluster.point)
            results = interrupted_rebuild(cluster, network, mib) + return_under_writes(cluster, mib)
    return results
