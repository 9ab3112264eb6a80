"""Two nodes with a store on a modelled hard disk each, and a witness, beside ext4 on the same disk."""
import argparse
import contextlib
import json
import os
import random
import shutil
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from .quorumfs import Quorumfs
from .report import markdown
from .system import Process, Settings, is_mounted, load_result, run, stop

MIB = 2**20
WRITE_BYTES = 128 * 1024
SMALL_BYTES = 32 * 1024
STORAGE_NODES = (1, 2)
FILLER_MIB = 160        # pushes the measured files out of the log
JOURNAL_SECONDS = 6     # ext4 commits its journal every five seconds

Cost = dict[str, float]


class Cluster(Quorumfs):
    def disk(self, node: int) -> Path:
        return self.root / f"disk{node}"

    def start(self) -> None:
        for node in STORAGE_NODES:
            self.plug(self.disk(node))
        super().start()

    def plug(self, point: Path) -> None:
        image = point.with_suffix(".image")
        image.touch()
        point.mkdir()
        self.spawn(self.settings.build / "bench/hard_disk", image, max(4096, int(4096 * self.settings.scale)))
        self.wait_for("the disk", lambda: is_mounted(image))
        run("mkfs.ext4", "-qF", "-E", "nodiscard,lazy_itable_init,lazy_journal_init", image)
        run("mount", "-t", "ext4", "-o", "loop,noinit_itable,no_prefetch_block_bitmaps", image, point)
        self.cleanup.callback(run, "umount", point)

    def start_node(self, node: int) -> Process:
        role = ["--store", self.disk(node) / "store"] if node in STORAGE_NODES else ["--witness"]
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


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    rows = [["Mode", "Workload", "Against ext4's read speed", "By the disk's busy time", "Seeks per MiB"]]
    for mode in args.systems:
        system = Cluster(mode, root / "cluster", settings)
        with system.running():
            rows += rows_of(system, max(8, int(512 * settings.scale)))
    yield markdown(rows)
