"""Two nodes with a store on a modelled hard disk each, and a witness, beside ext4 on the same disk."""
import argparse
import contextlib
import json
import os
import random
import re
import shutil
import sqlite3
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from .quorumfs import OLD_MODES, Quorumfs
from .report import markdown
from .system import Process, Settings, System, is_mounted, load_result, run, stop

MIB = 2**20
WRITE_BYTES = 128 * 1024
SMALL_BYTES = 32 * 1024
STORAGE_NODES = (1, 2)
FILLER_MIB = 160        # pushes the measured files out of the log
JOURNAL_SECONDS = 6     # ext4 commits its journal every five seconds
READ_AHEAD_SECTORS = 256
PROBES = 300            # random reads in a row of the SSD cache's table
THUMBNAIL_BYTES = 16000
ROW_BYTES = 1000

Cost = dict[str, float]


def plug(system: System, point: Path, *model: int) -> None:
    """Mounts ext4 on a new disk. `model` has the further arguments of bench/hard_disk."""
    image = point.with_suffix(".image")
    image.touch()
    point.mkdir()
    system.spawn(system.settings.build / "bench/hard_disk", image, max(4096, int(4096 * system.settings.scale)), *model)
    system.wait_for("the disk", lambda: is_mounted(image))
    run("mkfs.ext4", "-qF", "-E", "nodiscard,lazy_itable_init,lazy_journal_init", image)
    run("mount", "-t", "ext4", "-o", "loop,noinit_itable,no_prefetch_block_bitmaps", image, point)
    system.cleanup.callback(run, "umount", point)
    # A loop device keeps the read-ahead of its last user, which can halve the seeks.
    device = run("findmnt", "-no", "SOURCE", point).strip()
    system.cleanup.callback(run, "blockdev", "--setra", run("blockdev", "--getra", device).strip(), device)
    run("blockdev", "--setra", READ_AHEAD_SECTORS, device)


class Cluster(Quorumfs):
    ssd_cache: str | None = "off"   # None is the node's default

    def disk(self, node: int) -> Path:
        return self.root / f"disk{node}"

    def start(self) -> None:
        for node in STORAGE_NODES:
            plug(self, self.disk(node))
        super().start()

    def start_node(self, node: int) -> Process:
        role = ["--store", self.disk(node) / "store"] if node in STORAGE_NODES else ["--witness"]
        if self.ssd_cache and self.name not in OLD_MODES:
            role += ["--ssd-cache", self.ssd_cache]
        return self.spawn(*self.command(node), "node", "--id", node, "--data", self.root / f"n{node}", *role,
                          "--listen", self.addresses[node], "--cluster", self.members, "--new")

    def counters(self) -> list[Cost]:
        return [load_result(os.getxattr(self.disk(node).with_suffix(".image"), "user.counters").decode())
                for node in STORAGE_NODES]

    def cost(self, action: Callable[[], object]) -> Cost:
        """Returns the elapsed time, and the figures of the busier disk."""
        before, start = self.counters(), time.monotonic()
        action()
        seconds, after = time.monotonic() - start, self.counters()
        return {key: max(new[key] - old[key] for old, new in zip(before, after)) for key in after[0]} | {"s": seconds}

    def settle(self) -> None:
        self.wait_for("idle disks", lambda: self.cost(lambda: time.sleep(2))["requests"] < 5)
        for node in STORAGE_NODES:
            run("sync", "-f", self.disk(node))
            for path in [*self.disk(node).glob("store/pay-*"), *self.disk(node).glob("plain")]:
                with open(path, "rb") as file:
                    os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def restart(self) -> None:
        """Leaves no file data in the memory of the mount, the nodes or the data disks' filesystems."""
        self.unmount(self.point)
        for node in STORAGE_NODES:
            stop(self.nodes[node])
            self.nodes[node] = self.start_node(node)
        self.wait_for("all voters", self.healthy)
        self.wait_for("the leader", self.lead_from_first_node)
        self.mount(self.point)
        self.settle()

    def age(self) -> None:
        write_together([self.point / "filler"], FILLER_MIB)
        self.settle()
        self.restart()

    def read(self, path: Path) -> Cost:
        self.settle()
        return self.cost(lambda: run("dd", f"if={path}", "of=/dev/null", "bs=1M"))

    def scan(self, directory: Path, step: int) -> Cost:
        self.settle()
        return self.cost(lambda: [len(path.read_bytes()) for path in sorted(directory.iterdir())[::step]])

    def rebuild(self) -> tuple[Cost, float]:
        """Empties the second store. Returns the cost of refilling it, and the MiB that it lacked."""
        def missing() -> int:
            members = json.loads(self.status())["members"]
            return sum(member.get("missing_bytes") or 0 for member in members)

        def refill() -> None:
            self.nodes[2] = self.start_node(2)
            self.wait_for("the loss", missing)
            self.wait_for("the rebuild", lambda: not missing())

        store = self.disk(2) / "store"
        stop(self.nodes[2])
        shutil.rmtree(store)
        store.mkdir()
        (store / "new").touch()
        self.settle()
        cost = self.cost(refill)
        return cost, cost["written"] / MIB


def write_together(paths: list[Path], mib: int) -> None:
    block = os.urandom(WRITE_BYTES)
    with contextlib.ExitStack() as stack:
        files = [stack.enter_context(open(path, "wb", 0)) for path in paths]
        for file in files * (mib * MIB // WRITE_BYTES):
            file.write(block)
        for file in files:
            os.fsync(file)


def write_small_files(directory: Path, count: int) -> None:
    """Their order on the disk has nothing to do with their names."""
    directory.mkdir()
    for number in random.Random(1).sample(range(count), count):
        (directory / str(number)).write_bytes(os.urandom(SMALL_BYTES))


def rows_of(system: Cluster, mib: int) -> Iterator[list[str]]:
    def row(label: str, cost: Cost, size: float) -> list[str]:
        ratios = (f"{plain[key] / mib * size / max(cost[key], 1e-9):.2f}x" for key in ("s", "busy_us"))
        return [system.name, label, *ratios, f"{cost['seeks'] / size:.2f}"]

    system.wait_for("the leader", system.lead_from_first_node)
    system.mount(system.point)
    write_together([system.disk(1) / "plain"], mib)
    write_together([system.point / "one"], mib)
    write_together([system.point / f"part{n}" for n in range(8)], mib // 8)
    small_mib = max(8, mib // 8)
    for name in ("all", "some"):
        write_small_files(system.point / name, small_mib * MIB // SMALL_BYTES)
    write_together([system.point / "filler"], FILLER_MIB)
    system.unmount(system.point)
    system.mount(system.point)
    plain = system.read(system.disk(1) / "plain")
    yield row("Read one file", system.read(system.point / "one"), mib)
    yield row("Read one of eight that were written together", system.read(system.point / "part3"), mib // 8)
    yield row("Read a directory of small files", system.scan(system.point / "all", 1), small_mib)
    yield row("Read every fourth of them", system.scan(system.point / "some", 4), small_mib / 4)
    system.unmount(system.point)
    yield row("Rebuild", *system.rebuild())
    system.settle()
    time.sleep(JOURNAL_SECONDS)
    system.settle()
    idle = system.cost(lambda: time.sleep(max(5, 60 * system.settings.scale)))
    yield [system.name, "Requests to an idle store, per minute", f"{idle['requests'] * 60 / idle['s']:.0f}", "", ""]


def execute(database: Path, statement: str, keys: list[int]) -> None:
    with contextlib.closing(sqlite3.connect(database)) as connection, connection:
        connection.execute("CREATE TABLE IF NOT EXISTS t(k INTEGER PRIMARY KEY, v)")
        for key in keys:
            connection.execute(statement, (key,)).fetchall()


def small_file_figures(system: Cluster, count: int, film_mib: int) -> Iterator[tuple[str, float]]:
    def probe() -> None:
        for number in draw.sample(range(count), min(count, PROBES)):
            (files / str(number)).read_bytes()

    def probe_beside_film() -> None:
        with ThreadPoolExecutor() as pool:
            playing = pool.submit(run, "dd", f"if={film}", "of=/dev/null", "bs=1M")
            probe()
            playing.result()

    draw, files, film = random.Random(1), system.point / "thumbnails", system.point / "film"
    files.mkdir()
    for number in range(count):
        (files / str(number)).write_bytes(os.urandom(THUMBNAIL_BYTES))
    write_together([film], film_mib)
    system.age()
    yield f"Seeks for {PROBES} random small files", system.cost(probe)["seeks"]
    system.restart()
    yield "The same beside a film", system.cost(probe_beside_film)["seeks"]


def database_figures(system: Cluster, rows: int) -> Iterator[tuple[str, float]]:
    def query(count: int) -> None:
        execute(database, "SELECT length(v) FROM t WHERE k = ?", draw.choices(range(rows), k=count))

    draw, database = random.Random(1), system.point / "database"
    execute(database, f"INSERT INTO t VALUES (?, randomblob({ROW_BYTES}))", list(range(rows)))
    system.age()
    query(2 * PROBES)
    system.restart()
    yield f"Seeks for {PROBES} queries of a database in use", system.cost(lambda: query(PROBES))["seeks"]
    for _ in range(max(1, rows // 1600)):
        execute(database, f"UPDATE t SET v = randomblob({ROW_BYTES}) WHERE k = ?", draw.choices(range(rows), k=100))
    system.wait_for("defragmentation",
                    lambda: not any(member.get("defrag_pending") for member in json.loads(system.status())["members"]))
    system.age()
    yield "The same after updates and defragmentation", system.cost(lambda: query(PROBES))["seeks"]


def cost_figures(system: Cluster, mib: int) -> Iterator[tuple[str, float]]:
    def commit() -> None:
        with open(system.point / "database", "r+b", 0) as file:
            for page in random.Random(1).choices(range(os.fstat(file.fileno()).st_size // 4096), k=PROBES):
                os.pwrite(file.fileno(), os.urandom(4096), page * 4096)
                os.fsync(file)

    large = system.point / "large"
    yield "Large write, MiB/s", mib / system.cost(lambda: write_together([large], mib))["s"]
    yield "Small commits per second", PROBES / system.cost(commit)["s"]
    system.age()
    yield "Large read, MiB/s", mib / system.read(large)["s"]
    status = Path(f"/proc/{system.nodes[1].pid}/status").read_text()
    yield "Memory of the node after that, MiB", int(re.findall(r"RssAnon:\s*(\d+)", status)[0]) / 1024


def ssd_cache_table(mode: str, root: Path, settings: Settings) -> str:
    """Each probe follows a restart. The last column permits a tenth of the database."""
    rows, mib = max(4000, int(64000 * settings.scale)), max(8, int(512 * settings.scale))
    limits = {"Off": "off", "Default": None, "A tenth of the working set": str(rows * ROW_BYTES // 10)}
    table: dict[str, list[str]] = {}
    for limit in limits.values():
        system = Cluster(mode, root / "cluster", settings)
        system.ssd_cache = limit
        with system.running():
            system.mount(system.point)
            for label, figure in [*small_file_figures(system, rows // 32, max(8, mib // 4)),
                                  *database_figures(system, rows), *cost_figures(system, mib)]:
                table.setdefault(label, [label]).append(f"{figure:.0f}")
    return markdown([[f"SSD cache, {mode}", *limits], *table.values()])


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    rows = [["Mode", "Workload", "Against ext4's read speed", "By the disk's busy time", "Seeks per MiB"]]
    for mode in args.systems:
        system = Cluster(mode, root / "cluster", settings)
        with system.running():
            rows += rows_of(system, max(8, int(512 * settings.scale)))
    yield markdown(rows)
    yield from (ssd_cache_table(mode, root, settings) for mode in args.systems if mode not in OLD_MODES)
