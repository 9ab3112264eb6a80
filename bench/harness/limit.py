"""The time of a lone write of 4 KiB in the default mode, as a multiple of this machine's limit.

The limit is the least that a write can cost if it is durable on two machines when it returns: one FUSE request, one TLS
round trip, and two flushes side by side. bench/limit_stage does only that. Further rows have its parts, and the same
work spread over three processes, as in the product. The rows take turns. Processor time includes the caller's."""
import argparse
import contextlib
import dataclasses
import itertools
import os
import statistics
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from .network import Network
from .observed import cpu_seconds
from .report import markdown, number
from .shell import PLACES, SYSTEMS, Cluster, Writer
from .system import PORTS, Failure, Process, Settings, System

BLOCK = os.urandom(4096)
CALLS = 300
WARM_UP_CALLS = 5000    # A new cluster zeroes its spare segments meanwhile.
LIMIT = "The limit: FUSE, TLS and two flushes"

Stage = tuple[int, bool]    # a host, and whether it has a log; the first stage is the mount
MODELS: dict[str, list[Stage]] = {
    "FUSE alone": [(2, False)],
    "FUSE and a flush": [(2, True)],
    "FUSE and a TLS round trip": [(2, False), (3, False)],
    LIMIT: [(2, True), (3, True)],
    "The same with a leader on the writer's host": [(2, False), (2, True), (3, True)],
    "The same with a leader on another host": [(2, False), (1, True), (3, True)],
}


class Model(System):
    stages: list[Stage] = []

    def start(self) -> None:
        links = [f"unix:{self.root}/socket" if host == before else f"tls:{self.machine.address(host)}:{next(PORTS)}"
                 for (before, _), (host, _) in itertools.pairwise(self.stages)]
        self.commands: list[list[object]] = [
            [self.settings.build / "bench/limit_stage", source, target, self.root / f"log{host}" if logs else "-"]
            for (host, logs), source, target in zip(self.stages, [f"fuse:{self.point}", *links], [*links, "-"])]
        self.later = {f"n{host}": self.spawn(*self.machine.on(host), *command)
                      for (host, _), command in zip(self.stages[1:], self.commands[1:])}
        self.mount(self.point, self.stages[0][0])

    def servers(self) -> dict[str, Process]:
        return self.later

    def mount_command(self, point: Path, host: int) -> list[object]:
        return self.commands[0]


class Series:
    """The writes to one system. Each extends its file."""

    def __init__(self, system: System) -> None:
        self.processes = [*system.servers().values(), *system.clients.values()]
        self.fd = os.open(system.point / "file", os.O_WRONLY | os.O_CREAT)
        system.cleanup.callback(os.close, self.fd)
        self.seconds: list[float] = []
        self.processor = 0.0

    def used(self) -> float:
        return time.process_time() + sum(map(cpu_seconds, self.processes))

    def write(self) -> float:
        start = time.perf_counter()
        os.write(self.fd, BLOCK)
        return time.perf_counter() - start

    def take_turn(self, calls: int) -> None:
        before = self.used()
        self.seconds += [self.write() for _ in range(calls)]
        self.processor += self.used() - before

    def cells(self, limit: "Series") -> list[str]:
        median = statistics.median(self.seconds)
        return [number(1e6 * median), f"{median / statistics.median(limit.seconds):.2f}",
                number(1e6 * self.processor / len(self.seconds)), f"{self.processor / limit.processor:.2f}"]


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    def start_model(position: int, stages: list[Stage]) -> Series:
        model = Model("model", root / f"model{position}", settings)
        model.stages = stages
        return Series(stack.enter_context(model.running()))

    def start_cluster(name: str, place: str) -> Series:
        cluster = stack.enter_context(Cluster(f"{name}-tls", root / f"{name}-{place}", settings).running())
        series = Series(Writer(cluster, place, []).system)
        for _ in range(int(WARM_UP_CALLS * args.scale)):
            series.write()
        return series

    if not os.access(settings.build / "bench/limit_stage", os.X_OK):
        raise Failure(f"{settings.build} has no bench/limit_stage; build it")
    with contextlib.ExitStack() as stack:
        settings = dataclasses.replace(settings, machine=Network(3, args.rate, stack))
        rows = {title: start_model(position, stages) for position, (title, stages) in enumerate(MODELS.items())}
        with ThreadPoolExecutor() as pool:
            clusters = {f"{SYSTEMS[name]}; the leader {PLACES[place]}": pool.submit(start_cluster, name, place)
                        for name, place in itertools.product(args.systems, args.leader)}
        rows |= {title: cluster.result() for title, cluster in clusters.items()}
        for _, series in itertools.product(range(args.rounds or 5), rows.values()):
            series.take_turn(max(1, int(CALLS * args.scale)))
    yield markdown([["A write of 4 KiB", "Median, µs", "Multiple of the limit", "Processor time, µs", "Multiple"],
                    *([title, *series.cells(rows[LIMIT])] for title, series in rows.items())])
