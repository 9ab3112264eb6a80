"""The memory of a Node under the Helm chart, in the cluster of tests/kubernetes."""
import argparse
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from .report import markdown, number
from .system import TOP, Failure, Settings, run

TESTS = TOP / "tests/kubernetes"


def provide() -> None:
    os.environ["PATH"] = f"{TOP}/build-kubernetes/bin:{os.environ['PATH']}"
    subprocess.run([TOP / "scripts/setup", "--basic-tests", "--kubernetes"], stdout=sys.stderr)
    server = shutil.which("kube-apiserver")
    if not server:
        raise Failure("Kubernetes is not installed; put its programs or micromamba in PATH")
    os.environ["TOOLS"] = str(Path(server).parent.parent)


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    os.environ["LAB"] = str(root / "lab")
    run(TESTS / "build", settings.build / "quorumfs", root)
    try:
        run(TESTS / "lab", "up")
        command = [TESTS / "lab", "run", "env", f"BUILT={root}", "QFS_DEADLINE_FACTOR=3", TESTS / "steps",
                   "install", "twenty_volumes"]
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
