"""What quotas cost: the delay of writes while the existing files are counted, and a user's untar."""
import argparse
import collections
import contextlib
import json
import os
import statistics
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

from .features import Samples, comparison
from .quorumfs import Quorumfs
from .report import markdown, number
from .system import Failure, Settings, run
from .usage import FILE_BYTES, FILES, longest_write_ms

ANN, BOB = 52001, 52002
# Setting a quota takes time, and a new cluster's speed varies with its age, so all variants start at the same age.
START_AGE_S = 3
RETRY_LOOP = "while :; do echo more >>full; sleep 0.1; done"


def as_user(uid: int, script: str) -> list[str]:
    return ["setpriv", f"--reuid={uid}", f"--regid={uid}", "--clear-groups", "bash", "-c", script]


def first_count(root: Path, settings: Settings, files: int, samples: Samples) -> None:
    system = Quorumfs("default", root / "cluster", settings)
    with system.running():
        run(settings.build / "bench/populate", system.members, files, FILE_BYTES)
        system.mount(system.point)
        probe = system.point / "probe"
        start = time.monotonic()
        longest = longest_write_ms(probe, lambda: system.administer("quota", "set", "--default", "--size", "200G"))
        seconds = time.monotonic() - start
        accounts = json.loads(system.administer("quota", "list", "--json"))["accounts"]
        if sum(account["files"] for account in accounts if account["kind"] == "user") < files:
            raise Failure("quorumfs quota has missed files")
        samples["`quota set`, s"].append(seconds)
        samples["Longest write during it, ms"].append(longest)
        samples["Longest write without it, ms"].append(longest_write_ms(probe, lambda: time.sleep(seconds)))


@contextlib.contextmanager
def full_neighbor(system: Quorumfs, home: Path) -> Iterator[None]:
    """Bob is at his limit, and tries to write ten times a second."""
    system.administer("quota", "set", BOB, "--size", "1M")
    filling = subprocess.run(as_user(BOB, "head -c 2M /dev/zero >full"), cwd=home, capture_output=True, check=False)
    if b"quota exceeded" not in filling.stderr:
        raise Failure("the neighbor has not reached the limit")
    with subprocess.Popen(as_user(BOB, RETRY_LOOP), cwd=home, stderr=subprocess.DEVNULL) as writer:
        try:
            yield
        finally:
            writer.terminate()
    time.sleep(0.2)     # Its last sleep(1) keeps the mount busy.


def untar(root: Path, settings: Settings, mode: str, variant: str) -> float:
    system = Quorumfs(mode, root / "cluster", settings)
    with system.running(), contextlib.ExitStack() as stack:
        system.mount(system.point)
        due = time.monotonic() + START_AGE_S
        for uid in (ANN, BOB):
            (system.point / str(uid)).mkdir()
            os.chown(system.point / str(uid), uid, uid)
        if variant != "plain":
            system.administer("quota", "set", "--default", "--size", "200G", "--files", 2_000_000)
        if variant == "neighbor":
            stack.enter_context(full_neighbor(system, system.point / str(BOB)))
        archive = stack.enter_context(settings.tree.open("rb"))
        time.sleep(max(0, due - time.monotonic()))
        start = time.monotonic()
        subprocess.run(as_user(ANN, "tar xf - && sync ."), cwd=system.point / str(ANN), stdin=archive,
                       check=True)
        seconds = time.monotonic() - start
    return seconds


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    rounds, files = args.rounds or 5, int(FILES * args.scale)
    samples: Samples = collections.defaultdict(list)
    for _ in range(rounds):
        first_count(root, settings, files, samples)
    yield markdown([[f"The first quota on {files:,} files", "Median", "Maximum"],
                    *([label, number(statistics.median(v)), number(max(v))] for label, v in samples.items())])
    rows = [["Mode", "Another user", "Untar without quotas, s", "With quotas, s", "Speed with quotas"]]
    for mode in args.systems:
        samples.clear()
        for variant in ["plain", "alone", "neighbor"] * rounds:
            samples[variant].append(untar(root, settings, mode, variant))
        rows.append([mode, "idle", *comparison(samples, "plain", "alone", "plain")])
        rows.append([mode, "at the limit", *comparison(samples, "plain", "neighbor", "plain")])
    yield markdown(rows)
