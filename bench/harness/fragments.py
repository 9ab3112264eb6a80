"""Measures fragmented files before and after defragmentation, and how long freeing them delays another client."""
import argparse
import os
import random
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

from .observed import Cost, Observed, median, proc_number
from .report import markdown
from .system import NODES, Failure, Settings, run

MIB, BLOCK, RECORD = 1 << 20, 4096, 100
APPENDS, OVERWRITES, IMAGE_BLOCKS = 200_000, 100_000, 512 * MIB // BLOCK
ROUNDS = 31     # Single reads vary by a factor of two.
LOG_CACHE = 32 * MIB
SWEEP_SECONDS = 3


def write_files(point: Path, scale: float) -> None:
    """Writes each fragmented file, and the same contents sequentially as NAME.fresh."""
    log = os.urandom(int(APPENDS * scale) * RECORD)
    with open(point / "log", "ab", buffering=0) as file:
        for offset in range(0, len(log), RECORD):
            file.write(log[offset:offset + RECORD])
    image = bytearray(os.urandom(BLOCK)) * int(IMAGE_BLOCKS * scale)
    (point / "image").write_bytes(image)
    with open(point / "image", "r+b", buffering=0) as file:
        for offset in random.choices(range(0, len(image), BLOCK), k=int(OVERWRITES * scale)):
            image[offset:offset + BLOCK] = block = os.urandom(BLOCK)
            os.pwrite(file.fileno(), block, offset)
    (point / "log.fresh").write_bytes(log)
    (point / "image.fresh").write_bytes(image)


class Trial(Observed):
    node_options = ["--no-defrag"]

    def bytes_read(self) -> int:
        return sum(proc_number(process, "io", "rchar") for process in self.nodes.values())

    def read(self, name: str) -> tuple[Cost, int]:
        """Reads the file through a new mount, and returns the cost and the bytes that the nodes read."""
        point, buffer = self.mount_with("reader", ""), bytearray(MIB)
        before = self.bytes_read()
        with self.timed() as cost, open(point / name, "rb", buffering=0) as file:
            while file.readinto(buffer):
                pass
        total = self.bytes_read() - before
        self.unmount(point)
        return cost, total

    def read_rows(self, state: str, rounds: int) -> list[list[str]]:
        rows = []
        (self.point / "filler").write_bytes(bytes(LOG_CACHE + MIB))     # No file may be served from the log cache.
        for name in ("log", "image"):
            run("cmp", self.point / name, self.point / f"{name}.fresh")
            stat = (self.point / name).stat()
            results = [(*self.read(name), self.read(f"{name}.fresh")[0]) for _ in range(rounds)]
            cost, fresh = median([result[0] for result in results]), median([result[2] for result in results])
            amplification = sorted(result[1] for result in results)[rounds // 2] / stat.st_size
            rows.append([f"{name.capitalize()}, {state}", f"{stat.st_size / MIB / cost.wall:.0f}",
                         f"{fresh.wall / cost.wall:.2f}x", f"{fresh.cpu / cost.cpu:.2f}x", f"{amplification:.2f}x",
                         f"{stat.st_blocks * 512 / stat.st_size:.2f}x"])
        return rows

    def stall_row(self, label: str, *command: object) -> list[str]:
        """Runs the command on a copy of the image, which has the same extents, while another mount keeps writing."""
        victim = self.point / "victim"
        waits: list[Cost] = []
        with open(self.point / "image", "rb") as source, open(victim, "wb") as target:
            while os.copy_file_range(source.fileno(), target.fileno(), 1 << 30):
                pass
        with open(self.root / "other/probe", "wb", buffering=0) as probe:
            process = subprocess.Popen([str(word) for word in (*command, victim)])
            end = time.monotonic() + SWEEP_SECONDS * self.settings.scale
            while not waits or process.poll() is None or time.monotonic() < end:
                with self.timed() as cost:
                    os.pwrite(probe.fileno(), b"x", 0)
                waits.append(cost)
        if process.wait():
            raise Failure(f"{command[0]} exited with {process.returncode}")
        longest = 1000 * max(cost.wall for cost in waits)
        return [label, f"{longest:.0f}", f"{1000 * max(cost.cpu for cost in waits):.0f}"]

    def stall_rows(self) -> list[list[str]]:
        size = (self.point / "image").stat().st_size
        self.mount_with("other", "")
        return [self.stall_row("Nothing", "true"),
                self.stall_row("Truncate to half", "truncate", "-s", size // 2),
                self.stall_row("Punch out the middle half", "fallocate", "-p", "-o", size // 4, "-l", size // 2),
                self.stall_row("Truncate to zero", "truncate", "-s", 0),
                self.stall_row("Delete", "rm")]

    def settle(self) -> Cost:
        self.node_options = []
        for node in NODES:
            self.kill_node(node)
        self.nodes = {node: self.start_node(node, "--cluster", self.members) for node in NODES}
        with self.timed() as cost:
            self.wait_for_member("defragmentation", lambda member: member["role"] == "leader"
                                 and member["defrag_bytes"] > 0 and member["defrag_pending"] == 0)
        return cost


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    trial = Trial("default", root / "cluster", settings)
    with trial.running():
        writer = trial.mount_with("writer", "writeback" if "writeback" in args.systems else "")
        write_files(writer, args.scale)
        trial.unmount(writer)
        trial.mount_with("mnt", "cache=64M")
        fragmented = trial.read_rows("fragmented", 1)
        yield markdown([["Operation on the fragmented image", "Longest wait, ms", "CPU ms"], *trial.stall_rows()])
        cost = trial.settle()
        yield markdown([["File", "MiB/s", "vs. fresh", "By CPU time", "Read amplification", "`du` / size"],
                        *fragmented, *trial.read_rows("settled", args.rounds or ROUNDS)])
        yield (f"Defragmentation rewrote {trial.leader()['defrag_bytes'] / MIB:.0f} MiB in {cost.wall:.0f} s "
               f"({cost.cpu:.1f} s of CPU time).")
