"""The short suites, each of which measures the cost of one feature: TLS, backups and locks."""
import argparse
import collections
import contextlib
import fcntl
import mmap
import os
import statistics
import time
from collections.abc import Iterator
from pathlib import Path

from .quorumfs import Quorumfs, TcpQuorumfs
from .report import markdown, number
from .system import Settings, run, stop
from .workloads import rate

MIB = 1 << 20
LARGE_MIB, SMALL_FILES, SMALL_BYTES = 512, 4000, 4096
PUT_SECONDS, LOCK_SECONDS = 10, 3

Samples = dict[str, list[float]]


def comparison(samples: Samples, first: str, second: str, ratio_of: str) -> list[str]:
    a, b = statistics.median(samples[first]), statistics.median(samples[second])
    return [number(a), number(b), f"{a / b if ratio_of == first else b / a:.2f}"]


def tls(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    samples: Samples = collections.defaultdict(list)
    for name in ["default", "tls"] * (args.rounds or 5):
        with TcpQuorumfs(name, root / name, settings).running() as system:
            system.mount(system.point)
            samples[f"{name} puts"].append(system.load("put", 256, 64, PUT_SECONDS * args.scale)["rate"])
            samples[f"{name} write"].append(rate(system, "seq_write", system.point / "large", LARGE_MIB))
    labels = {"puts": "Puts of 256 bytes, 64 clients, per second", "write": "Sequential write, MiB/s"}
    yield markdown([["Workload", "Plaintext", "TLS", "Ratio"],
                    *([label, *comparison(samples, f"default {row}", f"tls {row}", f"tls {row}")]
                      for row, label in labels.items())])


def backup_round(root: Path, settings: Settings, mode: str, write: list[object]) -> dict[str, tuple[float, float]]:
    """Returns the seconds and the peak MiB of each step. Backups and reads discard their output.

    The memory of the step `survivor` is a share of its node's."""
    def timed(*command: object) -> tuple[float, float]:
        run("sync", "-f", root)
        start = time.monotonic()
        run("/usr/bin/time", "-f", "%M", "-o", root / "memory", *command)
        return time.monotonic() - start, int((root / "memory").read_text()) / 1024

    system, archive = Quorumfs(mode, root / "cluster", settings), root / "backup.tar"
    with system.running():
        system.mount(system.point)
        steps = {"write": timed("sh", "-ec", 'cd "$0"; "$@"; sync .', system.point, *write)}
        run(system.program, "backup", "-q", "-C", system.members, archive)
        system.unmount(system.point)
        system.mount(system.point)
        # GNU tar does not read the files if the archive is /dev/null.
        steps["read"] = timed("tar", "-b", 2048, "-cf", "/dev/zero", "-C", system.point, ".")
        steps["backup"] = timed(system.program, "backup", "-q", "-C", system.members, "/dev/null")
        system.unmount(system.point)
        system.wait_for("all voters", system.healthy)
        peak_kib = Path(f"/proc/{system.nodes[1].pid}/status").read_text().split("VmHWM:")[1].split()[0]
        for node in system.nodes.values():
            stop(node)
        seconds, mib = timed(system.program, "backup", "-q", "--from-survivor", system.root / "n1", "/dev/null")
        steps["survivor"] = seconds, mib * 1024 / int(peak_kib)
    with system.running():
        steps["restore"] = timed(system.program, "restore", "-q", "-C", system.members, archive)
    archive.unlink()
    return steps


def backup(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    mib, files = max(1, int(LARGE_MIB * args.scale)), max(1, int(SMALL_FILES * args.scale))
    run("dd", "if=/dev/urandom", f"of={root}/large", "bs=1M", f"count={mib}", "iflag=fullblock")
    for index in range(files):
        (root / f"small/{index // 100}").mkdir(parents=True, exist_ok=True)
        (root / f"small/{index // 100}/{index}").write_bytes(os.urandom(SMALL_BYTES))
    run("tar", "-cf", root / "small.tar", "-C", root, "small")
    workloads: list[tuple[str, int, list[object]]] = [
        ("one large file, MiB/s", mib, ["dd", f"if={root}/large", "of=large", "bs=1M"]),
        ("4 KiB files, per second", files, ["tar", "-xf", root / "small.tar"])]
    table = [["Workload", "Command", "Through a mount", "Ratio", "Peak memory, MiB"]]
    offline = [["Workload", "From a survivor", "From the cluster", "Ratio", "Share of the node's peak memory"]]
    for label, amount, write in workloads:
        rounds = [backup_round(root, settings, args.systems[0], write) for _ in range(args.rounds or 3)]
        samples = {step: [amount / steps[step][0] for steps in rounds] for step in rounds[0]}
        for verb, step, other in (("Back up", "backup", "read"), ("Restore", "restore", "write")):
            memory = statistics.median(steps[step][1] for steps in rounds)
            table.append([f"{verb} {label}", *comparison(samples, step, other, step), f"{memory:.0f}"])
        share = statistics.median(steps["survivor"][1] for steps in rounds)
        offline.append([f"Back up {label}", *comparison(samples, "survivor", "backup", "survivor"), f"{share:.2f}"])
    yield markdown(table)
    yield markdown(offline)


def lock_rate(paths: list[Path], seconds: float) -> float:
    """Locks and unlocks the paths in turn."""
    with contextlib.ExitStack() as stack:
        files = [stack.enter_context(open(path, "a")) for path in paths]
        pairs, start = 0, time.monotonic()
        while not pairs or time.monotonic() < start + seconds:
            for file in files:
                fcntl.lockf(file, fcntl.LOCK_EX)
                fcntl.lockf(file, fcntl.LOCK_UN)
                pairs += 1
    return pairs / (time.monotonic() - start)


def mapped_rate(path: Path, seconds: float) -> float:
    """Stores to the pages of a mapping in turn, each under a lock of its own."""
    path.write_bytes(bytes(MIB))
    with open(path, "r+b") as file, mmap.mmap(file.fileno(), 0) as view:
        stores, start = 0, time.monotonic()
        while not stores or time.monotonic() < start + seconds:
            at = stores * mmap.PAGESIZE % MIB
            fcntl.lockf(file, fcntl.LOCK_EX, 1, at)
            view[at] ^= 1
            fcntl.lockf(file, fcntl.LOCK_UN, 1, at)
            stores += 1
        return stores / (time.monotonic() - start)


def compare_mappings(args: argparse.Namespace, root: Path, settings: Settings) -> str:
    samples: Samples = collections.defaultdict(list)
    with contextlib.ExitStack() as stack:
        systems = {name: stack.enter_context(Quorumfs(name, root / name, settings).running())
                   for name in ("default", "old")}
        for system in systems.values():
            system.mount(system.point)
        for index in range(args.rounds or 3):
            for name, system in systems.items():
                samples[name].append(mapped_rate(system.point / str(index), LOCK_SECONDS * args.scale))
    return markdown([["Program", "Per second", "The baseline's", "Ratio"],
                     ["Locked stores to a mapping, alone", *comparison(samples, "default", "old", "default")]])


def locks(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    table = [["Where", "Lock and unlock pairs per second"]]
    with Quorumfs("default", root / "cluster", settings).running() as system:
        first, second = system.point, system.root / "second"
        system.mount(first)
        system.mount(second)
        places = {"Local filesystem": [root], "One mount": [first], "Two mounts in turn": [first, second]}
        for label, folders in places.items():
            paths = [folder / "file" for folder in folders]
            rates = [lock_rate(paths, LOCK_SECONDS * args.scale) for _ in range(args.rounds or 1)]
            table.append([label, number(statistics.median(rates))])
    yield markdown(table)
    if args.baseline:
        yield compare_mappings(args, root, settings)
