"""Everyday shell work on one of three hosts, and the cost of a lone commit.

Each system has its own servers, and the systems take turns at every row. A row with write-back ends with a sync.
The system "volume" is an ordinary mount that works in a volume with write-back.
At the end, a mount on another host checks that all systems have the same files."""
import argparse
import collections
import contextlib
import dataclasses
import itertools
import json
import os
import resource
import statistics
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from .counted import counters
from .disks import plug
from .fs_peers import MooseFS
from .hosts import await_survey
from .network import Network
from .observed import cpu_seconds
from .quorumfs import TcpQuorumfs
from .report import markdown, number
from .shell_rows import COMMITS, VARIABLES, WORK, Row, generate
from .system import Failure, Process, Settings, System, admit_user, run

ROWS = {row.name: row for row in [*WORK, *COMMITS]}
SYSTEMS = {"moosefs": "MooseFS", "default": "Default", "old": "Older, default", "volume": "Write-back volume",
           "writeback": "Write-back", "old-writeback": "Older, write-back"}
WRITING_BACK = ("volume", "writeback", "old-writeback")
PLACES = {"other": "is on another host", "same": "is on the writer's host"}
FILES, FILES_MIN = 300, 25
CALLS_PER_FILE = 4
WORST_ROWS = 5
# Git's own files, archives and programs contain times, paths or random names.
DIGEST = r"""find . \( -name .git -o -name '*.zip' -o -name venv -o -name __pycache__ -o -name make \) -prune \
                 -o -type f -exec cksum {} + -o -printf '%y %p\n' | grep -v 'package.*json$' | sort"""

Cost = dict[str, float]
Costs = dict[str, dict[str, Cost]]      # row: system: the medians


def wake_ups(process: Process) -> int:
    total = 0
    for status in Path(f"/proc/{process.pid}/task").glob("*/status"):
        with contextlib.suppress(OSError):
            total += int(status.read_text().partition("\nvoluntary_ctxt_switches:")[2].split()[0])
    return total


class Cluster(TcpQuorumfs):
    disks: dict[int, Path] = {}     # the modelled disk of each host

    def start_node(self, node: int) -> Process:
        if self.disks:
            (self.disks[node] / self.name).mkdir()
            (self.root / f"n{node}").symlink_to(self.disks[node] / self.name)
        return super().start_node(node)

    def leader(self) -> int:
        return int(json.loads(self.status())["leader"])


class Writer:
    """A system with a mount."""

    def __init__(self, system: System, place: str, variables: list[str]) -> None:
        self.system, self.variables = system, variables
        self.writes_back = system.name.removesuffix("-tls") in WRITING_BACK
        if isinstance(system, Cluster):
            system.wait_for("the leader on host 1", system.lead_from_first_node)
        self.host = 1 if place == "same" else 2
        system.mount(system.point, self.host)
        if isinstance(system, Cluster):
            await_survey(system.point)
        if isinstance(system, Cluster) and system.name == "volume-tls":
            system.administer("volume", "create", "--absolute", "/work", "--writeback")
        else:
            (system.point / "work").mkdir()

    def shell(self, script: str, where: Path) -> str:
        return run(*self.system.machine.on(self.host), "env", "-C", where, *self.variables, "bash", "-ec", script)

    def counts(self) -> Cost:
        if not isinstance(self.system, Cluster):
            return {}
        requests = json.loads(run(self.system.program, "stats", "--json", self.system.point))["requests"]
        return dict(zip(("commits", "queries"), counters(self.system, self.host)), requests=requests)

    def usage(self) -> Cost:
        processes = [*self.system.servers().values(), *self.system.clients.values()]
        return {"wake_ups": sum(map(wake_ups, processes)), "daemons": sum(map(cpu_seconds, processes)),
                "program": sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])}

    def cost(self, row: Row, turn: int) -> Cost:
        where = self.system.point / "work" / str(turn)
        where.mkdir(exist_ok=True)
        self.shell(f"rm -rf $SCRATCH/*; {row.before}", where)
        before = self.counts() | self.usage()
        start = time.monotonic()
        self.shell(row.script + ("; sync ." if self.writes_back else ""), where)
        seconds = time.monotonic() - start
        after = self.usage() | self.counts()
        cost = {key: after[key] - before[key] for key in after}
        return cost | {"seconds": seconds, "processor": cost["daemons"] + cost["program"]}

    def files(self) -> set[str]:
        point = self.system.root / "check"
        self.system.mount(point, self.host % 3 + 1)
        listing = self.shell(DIGEST, point / "work/0")
        self.system.unmount(point)
        return set(listing.splitlines())

    def is_beside_leader(self) -> str:
        leader = self.system.leader() if isinstance(self.system, Cluster) else 1
        return "yes" if leader == self.host else "no"


def work_tables(costs: Costs, writers: dict[str, Writer]) -> Iterator[str]:
    """Every ratio compares a speed with that of the first system."""
    def speeds(name: str, key: str = "seconds") -> dict[str, float]:
        return {title: row[first][key] / row[name][key] for title, row in costs.items()}

    def cell(title: str, name: str) -> str:
        cost = costs[title][name]
        counts = " / ".join(f"{cost[key]:.0f}" for key in ("requests", "commits", "queries") if key in cost)
        speed = number(1000 * cost["seconds"]) + " ms" if name == first else f"{speeds(name)[title]:.2f}x"
        return f"{speed} ({counts})" if counts else speed

    def summary(name: str) -> list[str]:
        worst = sorted(speeds(name).items(), key=lambda pair: pair[1])[:WORST_ROWS]
        means = (f"{statistics.geometric_mean(speeds(name, key).values()):.2f}x" for key in ("seconds", "processor"))
        return [SYSTEMS[name], *means, writers[name].is_beside_leader(),
                "; ".join(f"`{title}` {speed:.2f}x" for title, speed in worst)]

    first, *others = writers
    yield markdown([["Speed (FUSE requests / commits / queries)", *(SYSTEMS[name] for name in writers)],
                    *([f"`{title}`", *(cell(title, name) for name in writers)] for title in costs)])
    if others:
        yield markdown([[f"{len(costs)} rows, against {SYSTEMS[first]}", "Geometric mean", "By processor time",
                         "The writer's host leads at the end", "Worst rows"], *map(summary, others)])


def commit_table(costs: Costs, calls: int) -> str:
    """The processor time and the wake-ups are those of the mount and the servers."""
    def cell(row: dict[str, Cost], name: str, key: str, unit: float) -> str:
        share = f" ({row[name][key] / row['old'][key]:.2f} of the older)" if name == "default" and "old" in row else ""
        return number(unit * row[name][key] / calls) + share

    figures = (("seconds", 1e6), ("daemons", 1e6), ("wake_ups", 1))
    return markdown([[f"One of {calls:,} calls", "System", "Elapsed µs", "Processor µs", "Wake-ups"],
                     *([title, SYSTEMS[name], *(cell(row, name, *figure) for figure in figures)]
                       for title, row in costs.items() for name in row)])


def take_turns(rows: list[Row], writers: dict[str, Writer], rounds: int) -> Costs:
    """The order rotates, because a system's background work slows the next one down."""
    costs: Costs = {}
    order = collections.deque(writers)
    for row in rows:
        samples: dict[str, list[Cost]] = {name: [] for name in writers}
        for turn in range(rounds):
            for name in order:
                samples[name].append(writers[name].cost(row, turn))
            order.rotate()
        costs[row.title] = {name: {key: statistics.median(cost[key] for cost in each) for key in each[0]}
                            for name, each in samples.items()}
        print(f"{row.title:20}", *(f"{1000 * cost['seconds']:7.0f}" for cost in costs[row.title].values()), "ms",
              file=sys.stderr)
    return costs


def require_same_files(writers: list[Writer]) -> None:
    with ThreadPoolExecutor(len(writers)) as pool:
        listings = list(pool.map(Writer.files, writers))
    if differing := [line for listing in listings for line in listing ^ listings[0]]:
        raise Failure(f"the systems have different files, such as {min(differing)}")


def compare(args: argparse.Namespace, bench: System, flush_ms: int, place: str) -> Iterator[str]:
    """A slow flush gets fewer files, so that a round takes about as long."""
    def start(name: str) -> Writer:
        system: System = MooseFS(name, bench.root / name, bench.settings)
        if name != "moosefs":
            system = Cluster(f"{name}-tls", bench.root / name, bench.settings)
            system.disks = disks
        return Writer(bench.cleanup.enter_context(system.running()), place, variables)

    files = max(FILES_MIN, int(FILES * args.scale / (1 + flush_ms)))
    calls = CALLS_PER_FILE * files // 16 * 16
    memory = bench.root / "memory"
    memory.mkdir()
    run("mount", "-t", "tmpfs", "-o", "mode=755", "none", memory)
    bench.cleanup.callback(run, "umount", memory)
    (memory / "scratch").mkdir()
    variables = [*VARIABLES, f"IN={memory}/in", f"SCRATCH={memory}/scratch", f"TMPDIR={memory}/scratch",
                 f"FILES={files}", f"CALLS={calls}", f"PATH={Path(sys.executable).parent}:{os.environ['PATH']}"]
    disks = {host: bench.root / f"disk{host}" for host in bench.machine.hosts if flush_ms}
    for disk in disks.values():
        plug(bench, disk, 1000 * flush_ms)
    names = [name for name in SYSTEMS if name in args.systems]
    with ThreadPoolExecutor(len(names)) as pool:
        started = pool.map(start, names)
        generate(memory / "in", files)
        writers = dict(zip(names, started))
    disk_text = f"disks that flush in {flush_ms} ms" if flush_ms else "the real disk"
    yield f"### {files} files on {disk_text}; the leader {PLACES[place]}"
    if rows := [row for row in WORK if row.name in args.rows]:
        yield from work_tables(take_turns(rows, writers, args.rounds or 1), writers)
        require_same_files(list(writers.values()))
    synchronous = {name: writer for name, writer in writers.items() if not writer.writes_back}
    if synchronous and (rows := [row for row in COMMITS if row.name in args.rows]):
        yield commit_table(take_turns(rows, synchronous, args.rounds or 1), calls)


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    admit_user(root)
    if any(map(int, args.flush)) and not os.access(settings.build / "bench/hard_disk", os.X_OK):
        raise Failure(f"{settings.build} has no bench/hard_disk; build it, or pass --flush 0")
    with contextlib.ExitStack() as stack:
        settings = dataclasses.replace(settings, machine=Network(3, args.rate, stack))
        for flush, place in itertools.product(args.flush, args.leader):
            with System("bench", root / "bench", settings).running() as bench:
                yield from compare(args, bench, int(flush), place)
