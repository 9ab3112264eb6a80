"""The memory and idle processor time of the Helm chart in the cluster of tests/kubernetes, and what its cache costs."""
import argparse
import contextlib
import os
import re
import shutil
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

from .report import markdown, number
from .system import TOP, Failure, Settings, run

TESTS = TOP / "tests/kubernetes"
CACHES = ("quickstat,cache=16M", "quickstat")       # the chart's, and a mount's own default
ROUNDS = 3


def provide() -> None:
    os.environ["PATH"] = f"{TOP}/build-kubernetes/bin:{os.environ['PATH']}"
    subprocess.run([TOP / "scripts/setup", "--basic-tests", "--kubernetes"], stdout=sys.stderr)
    server = shutil.which("kube-apiserver")
    if not server:
        raise Failure("Kubernetes is not installed; put its programs or micromamba in PATH")
    os.environ["TOOLS"] = str(Path(server).parent.parent)


def time_again(point: Path, command: str) -> float:
    """Returns the seconds of a command's second run."""
    run("sh", "-c", f'cd "$0" && {command} >/dev/null', point)
    start = time.monotonic()
    run("sh", "-c", f'cd "$0" && {command} >/dev/null', point)
    return time.monotonic() - start


def compare_caches(root: Path, program: Path) -> str:
    work = {"Read a file of 8 MiB again": "cat small", "Read a file of 100 MiB again": "cat large",
            "Read 5,000 files of 8 KiB again": "tar -c tree | cat", "List those files again": "ls -l tree"}
    cluster, points = root / "cluster", [root / "chart", root / "usual"]
    run(program, "up", "--dir", cluster, "--no-mount")
    with contextlib.ExitStack() as stack:
        stack.callback(run, program, "down", "--dir", cluster)
        for point, options in zip(points, CACHES):
            point.mkdir()
            run(program, "mount", "-o", options, cluster, point)
            stack.callback(run, "umount", point)
        run("sh", "-ec", 'cd "$0"; head -c 8M /dev/urandom >small; head -c 100M /dev/urandom >large; mkdir tree;'
            "head -c 40000K large | split -b 8K -a 4 - tree/", points[1])
        rows = [["Speed", "The chart's cache, s", "The usual cache, s", "Ratio"]]
        for title, command in work.items():
            rounds = [[time_again(point, command) for point in points] for _ in range(ROUNDS)]
            chart, usual = (statistics.median(each[side] for each in rounds) for side in (0, 1))
            rows.append([title, number(chart), number(usual), number(chart / usual)])
    return markdown(rows)


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    os.environ["LAB"] = str(root / "lab")
    run(TESTS / "build", settings.build / "quorumfs", root)
    try:
        run(TESTS / "lab", "up")
        command = [TESTS / "lab", "run", "env", f"BUILT={root}", "QFS_DEADLINE_FACTOR=3", TESTS / "steps",
                   "install", "idle", "twenty_volumes"]
        output = subprocess.run(list(map(str, command)), stdout=subprocess.PIPE, text=True).stdout
    finally:
        run(TESTS / "lab", "down")
    figures = re.findall(r"(\d+) KiB", output)      # The step also fails if it misses a target, but prints these first.
    if not figures:
        raise Failure("the chart has failed; see the output above")
    two, further = map(int, figures)
    yield markdown([["Memory", "MiB", "Target, MiB"],
                    ["A Node with a member and two small volumes", number(two / 1024), "100"],
                    ["Each of twenty further volumes", number(further / 1024), "15"]])
    idle = {part: int(used) / 1e4 for part, used in re.findall(r"^idle (?:pod )?(\w+) ?: (\d+) us/s", output, re.M)}
    yield markdown([["Idle on three Nodes", "% of a core", "Target"],
                    ["The chart's pods", number(idle["node"] + idle["control"] + idle["agent"]), "3"],
                    ["Of that, the members with their probes", number(idle["node"]), ""],
                    ["Of that, the controllers", number(idle["control"]), ""],
                    ["Of that, the agents", number(idle["agent"]), ""],
                    ["Four mounts of idle applications", number(idle["mount"]), ""]])
    yield compare_caches(root, settings.build / "quorumfs")
