"""Counts the metadata that real programs leave in a node's memory, for each byte that they store."""
import argparse
import array
import os
import random
import shutil
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from .observed import Observed
from .report import markdown
from .system import COMMAND_SECONDS, Settings, run

KIB, MIB = 1 << 10, 1 << 20
SOURCE_MIB = 256
PIECE, BLOCK = 256 * KIB, 16 * KIB      # of BitTorrent
EXPIRY_SECONDS = 8                      # after which all snapshots have been replaced


def write_source(path: Path, mebibytes: int) -> None:
    """Each KiB of the 32-bit counts ends in zeros, and each MiB ends in an empty 128 KiB."""
    counts = array.array("i", range(1, 257)).tobytes()
    path.write_bytes((counts * 896 + bytes(128 * KIB)) * mebibytes)


def old_rsync(source: Path, target: Path) -> None:
    """Makes the writes of `rsync -S` up to 3.4.1, whichever release is installed."""
    data = source.read_bytes()
    with open(target, "wb", buffering=0) as file:
        for offset in range(0, len(data), KIB):
            if piece := data[offset:offset + KIB].rstrip(b"\0"):
                os.pwrite(file.fileno(), piece, offset)
        file.truncate(len(data))


def download(source: Path, target: Path) -> None:
    """Fetches eight random pieces at a time, and writes each block as it arrives."""
    data = source.read_bytes()
    pieces = list(range(0, len(data), PIECE))
    random.Random(1).shuffle(pieces)
    with open(target, "wb", buffering=0) as file:
        file.truncate(len(data))
        for first in range(0, len(pieces), 8):
            for offset in (piece + block for block in range(0, PIECE, BLOCK) for piece in pieces[first:first + 8]):
                os.pwrite(file.fileno(), data[offset:offset + BLOCK], offset)


def postgres(target: Path, program: str, *words: str, script: str = "") -> None:
    """Runs a program as an unprivileged user, who sees the data directory at /mnt."""
    programs = max(Path("/usr/lib/postgresql").glob("*/bin"))
    launcher = 'mount --bind "$0" /mnt && cd /mnt && exec setpriv --reuid nobody --regid nogroup --clear-groups "$@"'
    subprocess.run(["unshare", "--mount", "sh", "-c", launcher, str(target), str(programs / program), *words],
                   input=script.encode(), stdout=subprocess.DEVNULL, check=True, timeout=COMMAND_SECONDS)


def create_database(target: Path) -> None:
    target.mkdir()
    shutil.chown(target, "nobody")
    postgres(target, "initdb", "-D", "/mnt", "--no-sync", "--auth=trust", "--wal-segsize=1")


def fill_database(source: Path, target: Path) -> None:
    """Loads a table, and then updates a tenth of its pages at random."""
    rows = source.stat().st_size // KIB
    script = ["create table t (n int primary key, filler text) with (fillfactor = 85)",
              f"insert into t select n, repeat('x', 900) from generate_series(1, {rows}) n", "checkpoint"]
    script += [f"update t set filler = 'y' where n = {n}" for n in random.Random(1).sample(range(rows), rows // 70)]
    postgres(target, "postgres", "--single", "-D", "/mnt", "-c", "exit_on_error=on", "-c", "log_checkpoints=off",
             "postgres", script="\n".join(script) + "\n")


ROWS: dict[str, Callable[[Path, Path], object]] = {
    "rsync": lambda source, target: run("rsync", "-S", source, target),
    "old-rsync": old_rsync,
    "cp": lambda source, target: run("cp", "--sparse=always", source, target),
    "qemu-img": lambda source, target: run("qemu-img", "convert", "-f", "raw", "-O", "raw", source, target),
    "download": download,
    "postgres": fill_database,
}


class Trial(Observed):
    def settled_sizes(self) -> tuple[int, int]:
        """Returns the bytes of metadata and of files."""
        self.wait_for_member("defragmentation", lambda node: node["role"] == "leader" and not node["defrag_pending"])
        leader = self.leader()
        return leader["map_bytes"], leader["bytes"]

    def cost(self, row: str, source: Path, options: str, snapshots: bool) -> float:
        """Returns GB per TB. The snapshots are so frequent that they get all data before defragmentation does."""
        target = self.mount_with("mnt", options) / row
        if row == "postgres":
            create_database(target)
            run("sync", target)
        if snapshots:
            self.administer("snapshot", "schedule", "--every", "2s", "--keep", 2)
        before = self.settled_sizes()
        ROWS[row](source, target)
        run("sync", target)
        self.settled_sizes()
        if snapshots:
            time.sleep(EXPIRY_SECONDS)
        after = self.settled_sizes()
        if target.is_file():
            run("cmp", source, target)
        return 1000 * (after[0] - before[0]) / (after[1] - before[1])


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    source = root / "source"
    write_source(source, max(1, int(SOURCE_MIB * args.scale)))
    columns = [(mode, snapshots) for mode in args.systems for snapshots in (False, True)]
    table = [["GB of memory per TB", *(mode + ", snapshots" * snapshots for mode, snapshots in columns)]]
    for row in args.rows or ROWS:
        table.append([row])
        for mode, snapshots in columns:
            trial = Trial(mode, root / "cluster", settings)
            with trial.running():
                table[-1].append(f"{trial.cost(row, source, 'writeback' * ('writeback' in mode), snapshots):.2f}")
    yield markdown(table)
