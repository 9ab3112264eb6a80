"""Mixed shell work and jobs at a constant amount of data, on three hosts with snapshots, a standby and monitoring.

Snapshots, scrubs and health checks have short periods, so that each happens many times. Host 4 is the standby."""
import argparse
import concurrent.futures
import json
import os
import re
import statistics
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from .network import Network
from .observed import cpu_seconds_of
from .report import markdown, number
from .system import NODES, TOP, Failure, Settings, System, run

SECONDS, INTERVALS = 1200, 12
STANDBY = 4
GENERATIONS = 8
# Each round replaces the oldest generation, which another host has written, under new names.
ROUND = """
q=$1 tree=$2 new=g$3 previous=g$(($3 - 1))
rm -rf g$4
mkdir $new
tar -xf "$tree" -C $new
head -c 4M /dev/urandom >$new/large
for line in $(seq 50); do echo $line >>$new/log; done
[ ! -d $previous ] || diff -r $previous/base $new/base
ls -lR >/dev/null
mkdir -p inbox
cp $new/log inbox/$new
rm -f inbox/g$4
"$q" lock job.lock -- "$q" mr each --update --delete --workers 1 --input inbox --output packed -- gzip -c {}
zcat <packed/$new | cmp - $new/log
"$q" mr run --app wc --workers 1 --input $new/base --output $new/counts
sync .
"""


def fill_watch_history(mount: Path, status: Callable[[], Any]) -> None:
    """Each node keeps 16 MiB of events. Ordinary work would fill them so slowly that it would look like a leak."""
    def oldest_event() -> int:
        return min(int(node["history_from"]) for node in status()["members"])

    top, before = mount / "history", oldest_event()
    path = top.joinpath(*["x" * 250] * 14)
    path.parent.mkdir(parents=True)
    with path.open("wb", buffering=0) as file:
        for _ in range(5000):
            file.write(b"x")
    run("rm", "-r", top)
    if oldest_event() == before:
        raise Failure("the watch history is not full")


class Cluster(System):
    def start(self) -> None:
        self.network = Network(STANDBY, "1gbit", self.cleanup)
        self.program = self.settings.build / "quorumfs"
        self.rounds = 0
        self.pauses: list[float] = []
        for host in NODES:
            words = ["join", self.at(1, "token", "create").strip(), "--writeback"] if host > 1 else ["init"]
            self.add(host, *words)
        self.add(STANDBY, "init", "--standby", self.at(1, "token", "create", "--standby").strip())
        for host in 1, STANDBY:
            self.at(host, "snapshot", "schedule", "--every", f"{self.period(20)}s", "--keep", 6)
        (self.root / "notify.conf").write_text("NOTIFY=cat\n")
        run("tar", "-cf", self.root / "tree.tar", "-C", TOP, "base", "fs")

    def period(self, seconds: int) -> int:
        return max(2, round(seconds * self.settings.scale))

    def add(self, host: int, *words: object) -> None:
        self.at(host, *words, "--address", self.network.address(host), "--http", "127.0.0.1:7180")
        self.cleanup.callback(self.at, host, "down")

    def at(self, host: int, *words: object) -> str:
        return run(*self.network.on(host), self.program, *words, "--dir", self.root / f"h{host}")

    def status(self) -> Any:
        return json.loads(self.at(1, "status", "--json"))

    def work(self) -> None:
        host = NODES[self.rounds % len(NODES)]
        run(*self.network.on(host), "env", "-C", self.root / f"h{host}/mnt", "sh", "-ec", ROUND, "round", self.program,
            self.root / "tree.tar", self.rounds, self.rounds - GENERATIONS)
        self.rounds += 1

    def probe(self) -> None:
        started = time.monotonic()
        (self.root / "h1/mnt/probe").write_text("x")
        self.pauses.append(time.monotonic() - started)

    def monitor(self) -> None:
        for host in self.network.hosts:
            run(*self.network.on(host), "curl", "-fsS", "--noproxy", "*",
                "http://127.0.0.1:7180/{metrics,status.json}")
        self.at(1, "notify", "--config", self.root / "notify.conf", "--state", self.root / "notified")
        self.at(1, "du")

    def scrub(self) -> None:
        self.at(1, "scrub", "--rate", "50M")

    def processes(self) -> dict[str, list[int]]:
        def pids(pattern: str) -> list[int]:
            return [int(path.read_text().split()[0]) for path in sorted(self.root.glob(pattern))]
        standby = pids(f"h{STANDBY}/n*/lock")
        standby += map(int, run("pgrep", "--parent", standby[0], "--full", "standby run").split())
        return {"Nodes": pids("h[123]/n*/lock"), "Mounts": pids("h[123]/mnt.pid"), "Standby": standby}

    def check_upkeep(self) -> None:
        """Requires that the periodic work has happened, and that the standby has the last round."""
        if not all(member.get("scrub_passes") for member in self.status()["members"]):
            raise Failure("a member has completed no scrub")
        if len(list((self.root / "h1/mnt/.snapshots").iterdir())) < 2:
            raise Failure("the schedule has taken no snapshots")
        self.at(1, "snapshot", "create")
        self.at(1, "standby", "sync")
        run("diff", "-r", self.root / "h1/mnt", f"{self.root}/h{STANDBY}/mnt/latest/")


def repeat(action: Callable[[], None], pause: float, finished: threading.Event) -> None:
    try:
        while not finished.wait(pause):
            action()
    finally:
        finished.set()


def anonymous_mib(pid: int) -> float:
    return int(re.findall(r"RssAnon:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())[0]) / 1024


def sample(cluster: Cluster, groups: dict[str, list[int]], until: float) -> dict[str, float]:
    """Works for one interval. A process that has been restarted meanwhile makes it fail."""
    pids = [pid for group in groups.values() for pid in group]
    started, rounds, cpu = time.monotonic(), cluster.rounds, sum(map(cpu_seconds_of, pids))
    while cluster.rounds == rounds or time.monotonic() < until:
        cluster.work()
    rounds = cluster.rounds - rounds
    pauses, cluster.pauses = cluster.pauses, []
    return {"Rounds per minute": 60 * rounds / (time.monotonic() - started),
            "Longest pause, ms": 1000 * max(pauses, default=0),
            "CPU per round, ms": 1000 * (sum(map(cpu_seconds_of, pids)) - cpu) / rounds,
            **{f"{name}, MiB": sum(map(anonymous_mib, group)) for name, group in groups.items()},
            "Descriptors": sum(len(os.listdir(f"/proc/{pid}/fd")) for pid in pids)}


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    cluster, finished = Cluster("endurance", root / "hosts", settings), threading.Event()
    interval = SECONDS * settings.scale / INTERVALS
    with cluster.running(), concurrent.futures.ThreadPoolExecutor() as pool:
        fill_watch_history(cluster.root / "h1/mnt", cluster.status)
        while cluster.rounds < GENERATIONS:
            cluster.work()
        groups, started = cluster.processes(), time.monotonic()
        tasks = (cluster.probe, 0.05), (cluster.monitor, 5.0), (cluster.scrub, cluster.period(100))
        observers = [pool.submit(repeat, *task, finished) for task in tasks]
        try:
            samples = [sample(cluster, groups, started + interval * count) for count in range(1, INTERVALS + 1)
                       if not finished.is_set()]
        finally:
            finished.set()
        for observer in observers:
            observer.result()
        quarter = INTERVALS // 4
        ratios = (statistics.mean(row[column] for row in samples[-quarter:]) /
                  statistics.mean(row[column] for row in samples[:quarter]) for column in samples[0])
        yield markdown([["Until, s", *samples[0]],
                        *([f"{interval * count:.0f}", *map(number, row.values())]
                          for count, row in enumerate(samples, 1)),
                        ["Last quarter against the first", *(f"{ratio:.2f}x" for ratio in ratios)]])
        cluster.check_upkeep()
