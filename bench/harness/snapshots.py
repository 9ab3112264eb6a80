"""The snapshots of volumes. Two clusters run side by side, and only the crowded one has many scheduled volumes.

- `create` takes snapshots of a small and a large volume in both clusters. No figure should grow.
- `writes` works outside the scheduled volumes. The crowded cluster should keep 0.9 of the other's speed, between the
  runs of its schedules and while they run all the time.
- `adopt` has clusters of its own, which adoption.py describes."""
import argparse
import contextlib
import json
import statistics
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from . import adoption
from .counted import processor_seconds, tree, write_archive
from .quorumfs import Quorumfs
from .report import markdown
from .system import Settings, run

ROWS = ["create", "writes", "adopt"]
VOLUMES, LARGE_FILES, WRITTEN_FILES = 1000, 20000, 100
PERIOD_SECONDS = 10
VOUCH_SECONDS = 1.2     # The reply to a change of the snapshots waits until no mount relies on their old list.

Cost = tuple[float, float, float]   # milliseconds, processor milliseconds, commits


def cost(system: Quorumfs, work: Callable[[], object]) -> Cost:
    def commit() -> int:
        return int(max(member["commit"] for member in json.loads(system.status())["members"]))

    before = commit()
    used, start = processor_seconds(system), time.monotonic()
    work()
    seconds, used = time.monotonic() - start, processor_seconds(system) - used
    return 1000 * seconds, 1000 * used, commit() - before


def medians(costs: list[Cost]) -> list[float]:
    return [statistics.median(column) for column in zip(*costs)]


def schedule_volumes(system: Quorumfs, count: int, **schedule: int) -> None:
    directory = {"mode": 0o755, "uid": 0, "gid": 0}
    volumes = [{"path": f"/many/v{n}", "directories": [directory, directory], "snapshots": True, "user_quotas": True,
                "scheduled_snapshots": False, "exclusive": False,
                "schedule": {"hourly": 0, "daily": 0, "weekly": 0, "every_seconds": 0, "keep": 0} | schedule}
               for n in range(count)]
    document = system.root / "volumes.json"
    document.write_text(json.dumps({"quorumfs_volumes": 1, "volumes": volumes, "quotas": []}))
    run("sh", "-c", '"$0" volume import -C "$1" <"$2"', system.program, system.members, document)

    def have_run() -> bool:
        listed = json.loads(system.administer("snapshot", "list", "--json"))["volumes"]
        return len([volume for volume in listed if volume["count"]]) >= count

    system.wait_for("the scheduled snapshots", have_run)


def create(clusters: dict[str, Quorumfs], files: int, rounds: int) -> str:
    sizes = {"small": 10, "large": files}
    costs: dict[tuple[str, str], list[Cost]] = {}
    for system in clusters.values():
        for volume, size in sizes.items():
            write_archive(system.root / "files.tar", tree(size))
            system.administer("volume", "create", f"/{volume}")
            system.administer("restore", "-q", "--to", f"/{volume}", system.root / "files.tar")
    for _ in range(rounds):
        for name, system in clusters.items():
            for volume in sizes:
                time.sleep(VOUCH_SECONDS)
                costs.setdefault((name, volume), []).append(
                    cost(system, lambda: system.administer("snapshot", "create", "--volume", f"/{volume}")))
    for system in clusters.values():
        for volume in sizes:
            system.administer("snapshot", "delete", "--all", "--volume", f"/{volume}")
    return markdown([["`snapshot create --volume`", "Files", "Milliseconds", "Processor ms", "Commits"],
                     *([name, f"{sizes[volume]:,}", *(f"{value:.0f}" for value in medians(each))]
                       for (name, volume), each in costs.items())])


def rewrite(directory: Path, files: int) -> None:
    directory.mkdir(exist_ok=True)
    for n in range(files):
        (directory / f"f{n}").write_bytes(bytes(4096))


def writes(clusters: dict[str, Quorumfs], title: str, files: int, rounds: int) -> list[str]:
    costs: dict[str, list[Cost]] = {name: [] for name in clusters}
    for _ in range(rounds):
        for name, system in clusters.items():
            costs[name].append(cost(system, lambda: rewrite(system.point / "other", files)))
    plain, crowded = ([sum(column) for column in zip(*each)] for each in costs.values())
    return [title, f"{plain[0] / crowded[0]:.2f}", f"{plain[1] / max(crowded[1], 1):.2f}"]


def beside_schedules(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    volumes, files = max(2, int(VOLUMES * args.scale)), max(10, int(WRITTEN_FILES * args.scale))
    rounds = args.rounds or 5
    clusters = {title: Quorumfs("default", root / name, settings)
                for name, title in [("plain", "No other volume"), ("crowded", f"{volumes:,} scheduled volumes")]}
    crowded = list(clusters.values())[-1]
    with contextlib.ExitStack() as stack:
        for system in clusters.values():
            stack.enter_context(system.running())
            system.mount(system.point)
            rewrite(system.point / "other", files)
        schedule_volumes(crowded, volumes, daily=7)
        if "create" in args.rows:
            yield create(clusters, max(20, int(LARGE_FILES * args.scale)), rounds)
        if "writes" in args.rows:
            rows = [[f"Rewriting files beside {volumes:,} schedules", "Speed", "By processor time"],
                    writes(clusters, "`--daily 7`", files, 4 * rounds)]
            schedule_volumes(crowded, volumes, every_seconds=PERIOD_SECONDS, keep=1)
            time.sleep(PERIOD_SECONDS * min(1, args.scale))
            yield markdown([*rows, writes(clusters, f"`--every {PERIOD_SECONDS}s --keep 1`", files, 4 * rounds)])


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    if {"create", "writes"} & set(args.rows):
        yield from beside_schedules(args, root, settings)
    if "adopt" in args.rows:
        yield adoption.measure(root / "adoption", settings)
