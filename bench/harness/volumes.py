"""The cost of a volume's accounting: untar in a plain directory and in a volume with both limits."""
import argparse
import collections
from collections.abc import Iterator
from pathlib import Path

from .features import Samples, comparison
from .quorumfs import Quorumfs
from .report import markdown
from .system import Settings, run
from .workloads import timed


def untar(root: Path, settings: Settings, mode: str, in_volume: bool, whole: bool) -> float:
    system = Quorumfs(mode, root / "cluster", settings)
    with system.running():
        system.mount(system.point)
        target = system.point / "target"
        target.mkdir()
        if in_volume:
            run(system.program, "volume", "create", target, "--size", "100G", "--files", 10_000_000)
        system.unmount(system.point)        # Creating the volume has recalled leases, which a plain directory keeps.
        system.mount(system.point)
        if not whole:
            target = root / "subdir"
            target.mkdir(exist_ok=True)
            run(system.program, "mount", *system.options, f"{system.members}:/target", target)
        try:
            return timed("sh", "-ec", 'tar xf "$0" -C "$1"; sync "$1"', settings.tree, target)
        finally:
            if not whole:
                run("umount", target)


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    rows = [["Mode", "Mount", "Directory, s", "Volume, s", "Speed in the volume"]]
    for mode in args.systems:
        for label, whole in (("the whole cluster", True), ("the directory", False)):
            samples: Samples = collections.defaultdict(list)
            for name in ["plain", "volume"] * (args.rounds or 5):
                samples[name].append(untar(root, settings, mode, name == "volume", whole))
            rows.append([mode, label, *comparison(samples, "plain", "volume", "plain")])
    yield markdown(rows)
