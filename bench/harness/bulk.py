"""Finds the thread that limits a filesystem on links without a speed limit.

Hosts 1 to 3 have servers, host 1 leads, and host 4 only mounts. quorumfs uses TLS; MooseFS neither encrypts nor syncs.
Each round has new servers, and each row a new mount. Processor times include the polling of idle loops."""
import argparse
import collections
import contextlib
import dataclasses
import json
import os
import re
import statistics
import sys
import time
from collections.abc import Iterator
from pathlib import Path

from .fs_peers import MooseFS
from .hosts import MIB
from .network import SUBNET, Network
from .quorumfs import TcpQuorumfs
from .report import markdown, number
from .system import COMMAND_SECONDS, Settings, System, load_result, run

SYSTEMS = ["default", "old", "moosefs"]
FOLLOWER, CLIENT = 2, 4
FILE_MIB, CACHED_MIB, SAMPLE_MIB = 512, 128, 16
ROW_SECONDS = 1.5
SURVEY_SECONDS = 5      # A new cluster measures its links after three seconds of use, which must not count for a row.
LAG_SECONDS = 1         # for the third copy of the large file
UNITS = {"read": "MiB", "reread": "MiB", "write": "MiB", "small": "files"}      # Other loads count calls of 4 KiB.


@dataclasses.dataclass
class Row:
    load: str                   # a kind of bench/bulkload
    threads: int = 1
    depth: int = 1              # calls in flight, with AIO
    host: int = FOLLOWER
    options: str = "rw"         # of a quorumfs mount
    cold: bool = False          # The servers' files leave the page cache first.
    limited: bool = False       # The links have 1 Gbit/s.
    compressed: bool = False    # The data is text, and compression is on.

    @property
    def reads(self) -> bool:
        return self.load not in ("write", "small", "randwrite")


ROWS = {
    "read_cold": Row("read", cold=True),
    "read": Row("read"),
    "read_long": Row("read", options="cache=32M"),
    "read_client": Row("read", options="cache=32M", host=CLIENT),
    "read_8": Row("read", threads=8),
    "read_cached": Row("reread"),
    "randread_1": Row("randread"),
    "randread_32": Row("randread", depth=32),
    "randread_32_cold": Row("randread", depth=32, cold=True),
    "write": Row("write"),
    "write_wb": Row("write", options="writeback"),
    "write_wb_lz4": Row("write", options="writeback", compressed=True),
    "write_8": Row("write", threads=8),
    "write_1gbit": Row("write", limited=True),
    "small_8": Row("small", threads=8),
    "small_8_wb": Row("small", threads=8, options="writeback"),
    "randwrite_1": Row("randwrite"),
    "randwrite_32": Row("randwrite", depth=32),
    "randwrite_threads": Row("randwrite", threads=32),
    "randwrite_32_wb": Row("randwrite", depth=32, options="writeback"),
    "mixed_32": Row("mixed", depth=32),
    "mixed_32_wb": Row("mixed", depth=32, options="writeback"),
}


@dataclasses.dataclass
class Result:
    """Times are microseconds of a processor for each unit of work."""

    speed: float
    total_us: float
    busiest_us: float
    node_mib: float
    mount_mib: float
    threads_us: list[tuple[str, float]]     # the busiest first


def process_ns(pid: int) -> int:
    """Includes the threads that have ended. The number is that of clock_getcpuclockid(3), which Python lacks."""
    return time.clock_gettime_ns(~pid << 3 | 2)


def thread_ns(pids: dict[str, int]) -> collections.Counter[tuple[str, str]]:
    """The keys are the name and the id of each thread."""
    times: collections.Counter[tuple[str, str]] = collections.Counter()
    for label, pid in pids.items():
        for task in Path(f"/proc/{pid}/task").iterdir():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                name = "main" if task.name == str(pid) else f"thread {(task / 'comm').read_text().strip()}"
                times[f"{label} {name}", task.name] = int((task / "schedstat").read_text().split()[0])
    return times


def peak_mib(pid: int) -> float:
    return int(re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())[0]) / 1024


class Trial:
    """One round of one system."""

    def __init__(self, system: System, network: Network) -> None:
        self.system, self.network = system, network
        self.scale = system.settings.scale
        self.mib = max(round(FILE_MIB * self.scale), SAMPLE_MIB)
        self.stored: list[Path] = []        # the servers' files that hold the large file

    def load(self, row: Row, name: str, mib: int, seconds: float = COMMAND_SECONDS) -> dict[str, float]:
        pattern = self.system.root.with_name("text" if row.compressed else "noise")
        return load_result(run(self.system.settings.build / "bench/bulkload", row.load, self.system.point / name,
                               pattern, mib, seconds, row.threads, row.depth))

    @contextlib.contextmanager
    def mounted(self, row: Row) -> Iterator[None]:
        system = self.system
        with contextlib.ExitStack() as stack:
            if isinstance(system, TcpQuorumfs):
                system.wait_for("the leader on host 1", system.lead_from_first_node)
                system.options = ["-o", row.options]
                if row.compressed:
                    system.administer("compression", "on")
                    stack.callback(system.administer, "compression", "off")
            for host in self.network.hosts if row.limited else ():
                self.network.limit(host, 1)
                stack.callback(self.network.lift_limit, host)
            system.mount(system.point, row.host)
            yield
            if isinstance(system, MooseFS):     # It has synced, and would take seconds to end.
                system.clients[system.point].kill()
            system.unmount(system.point)

    def prepare(self, fills: bool) -> None:
        with self.mounted(ROWS["write_wb"]):
            start, pace = time.monotonic(), min(self.scale, 1)
            if fills:
                self.load(Row("write"), "large", self.mib)
            end = max(start + SURVEY_SECONDS * pace, time.monotonic() + LAG_SECONDS * pace)
            while time.monotonic() < end:
                self.load(Row("write"), "survey", 1)
                time.sleep(0.25)
        self.stored = list(filter(Path.is_file, self.system.root.glob("n?/**/*")))

    def set_page_cache(self, cold: bool) -> None:
        for path in self.stored:
            with contextlib.suppress(FileNotFoundError), open(path, "rb", buffering=0) as file:
                os.fdatasync(file.fileno())
                if cold:
                    os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
                while not cold and file.read(MIB):
                    pass

    def observe(self, row: Row, name: str, mib: int) -> Result:
        servers = {label: process.pid for label, process in self.system.servers().items()}
        pids = servers | {"mount": self.system.clients[self.system.point].pid}
        for pid in servers.values():
            Path(f"/proc/{pid}/clear_refs").write_text("5")     # resets VmHWM
        total, threads = sum(map(process_ns, pids.values())), thread_ns(pids)
        done = self.load(row, name, mib, ROW_SECONDS * self.scale)
        threads, total = thread_ns(pids) - threads, sum(map(process_ns, pids.values())) - total
        each = [(thread, ns / 1000 / done["units"]) for (thread, _), ns in threads.most_common()]
        return Result(done["units"] / done["seconds"], total / 1000 / done["units"], each[0][1],
                      max(map(peak_mib, servers.values())), peak_mib(pids["mount"]), each)

    def measure(self, label: str) -> Result:
        row = ROWS[label]
        name, mib = "large" if row.reads else label, min(self.mib, CACHED_MIB) if row.load == "reread" else self.mib
        path = self.system.point / name
        if row.reads:
            self.set_page_cache(row.cold)
        with self.mounted(row):
            self.load(Row("write"), f"before-{label}", SAMPLE_MIB if row.load == "write" else 1)
            if row.load == "randwrite":
                run("truncate", "-s", mib * MIB, path)
            elif row.load == "reread":
                self.load(Row("read"), name, mib)
            result = self.observe(row, name, mib)
            if row.load == "randwrite":
                path.unlink()       # Its defragmentation would count for later rows.
            elif row.load != "small":
                self.load(Row("verify", compressed=row.compressed), name, min(SAMPLE_MIB, path.stat().st_size // MIB))
        return result


def make_network(stack: contextlib.ExitStack) -> Network:
    network = Network(CLIENT, "1gbit", stack)
    for host in network.hosts:
        network.lift_limit(host)
        run(*network.on(host), "ip", "route", "replace", f"{SUBNET}.0/24", "dev", "eth0", "congctl", "cubic")
    network.hosts = network.hosts[:-1]
    return network


def run_round(name: str, rows: list[str], root: Path, settings: Settings, network: Network) -> dict[str, Result]:
    system: System = TcpQuorumfs(f"{name}-tls", root / name, settings)
    if name == "moosefs":
        system, rows = MooseFS(name, root / name, settings), [row for row in rows if ROWS[row].options != "writeback"]
    if not rows:
        return {}
    with system.running():
        trial = Trial(system, network)
        trial.prepare(any(ROWS[row].reads for row in rows))
        return {row: trial.measure(row) for row in rows}


def cells(rounds: list[Result], old: list[Result] | None) -> Iterator[str]:
    for field in "speed", "total_us", "busiest_us", "node_mib", "mount_mib":
        value, base = (statistics.median(getattr(one, field) for one in some) for some in (rounds, old or rounds))
        comparison = f" ({value - base:+.0f})" if field.endswith("_mib") else f" ({value / base:.2f}x)"
        yield number(value) + (comparison if old else "")
        if field == "busiest_us":
            yield statistics.mode(one.threads_us[0][0] for one in rounds)


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    (root / "noise").write_bytes(os.urandom(MIB))
    (root / "text").write_bytes(b"".join(map(Path.read_bytes, sorted(Path("/usr/include/linux").glob("*.h")))))
    results: dict[str, dict[str, list[Result]]] = {row: {} for row in args.rows}
    with contextlib.ExitStack() as stack:
        network = make_network(stack)
        settings = dataclasses.replace(settings, machine=network)
        for name in list(args.systems) * (args.rounds or 3):
            for row, result in run_round(name, args.rows, root, settings, network).items():
                results[row].setdefault(name, []).append(result)
                print(f"{name:8} {row:18}", *cells([result], None), sep="  ", file=sys.stderr)
            (args.out / "bulk.json").write_text(json.dumps(results, default=dataclasses.asdict))
    yield ("Each value is a median, and parentheses compare it with `old`. Processor times are per unit of work, and "
           "cover the servers and the mount. Memory is the peak during the row.")
    yield markdown([["Row", "System", "Per second", "Processor, µs", "Busiest thread, µs", "That thread",
                     "Largest server, MiB", "Mount, MiB"],
                    *([f"{row}, {UNITS.get(ROWS[row].load, 'calls')}", name,
                       *cells(rounds, systems.get("old") if name == "default" else None)]
                      for row, systems in results.items() for name, rounds in systems.items())])
