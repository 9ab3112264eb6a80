"""Measures what jobs send over the network when five hosts keep two copies of their input.

Each host runs one worker, and its mount is empty at the start of each job. With --baseline, that build's program runs
the same jobs in the same cluster, and the outputs must agree."""
import argparse
import contextlib
import dataclasses
import os
import shlex
import shutil
import statistics
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from .copies import Placed
from .hosts import MIB, Trial, await_survey, make_text
from .network import Network
from .report import markdown, number
from .system import Failure, Settings, run

HOSTS = 5
FILE_MIB = 32
SEGMENT_BYTES = 2 * MIB
BAND_IDLE_SECONDS = 5       # The leader makes a band of the data that it has had for this long.
SLOW_BYTES_PER_SECOND = 100 * 10**6 // 8
# The size of a disk, in input files. Bands grow with the disks, and small ones are merged onto the same hosts.
DISK_FILES = {"input on all hosts": 80, "input on two hosts": 8000}
# The first pattern is rare, as in the MapReduce paper. The output of the second has a twelfth of the input's size.
ROWS = {"grep": "--app=grep --set=pattern=xyz", "grep-frequent": "--app=grep --set=pattern=^Zz|qq",
        "wc": "--app=wc", "wc-100mbit": "--app=wc"}

# It stands in for ssh. Each host has its own network, mount and directory for intermediate data.
SSH = """#!/bin/sh
while [ "$1" != -- ]; do shift; done
cd "$(dirname "$0")/.." && host=${2##*.} &&
exec nsenter --net="/proc/$(cat "pid$host")/ns/net" unshare --mount sh -ec '
    mount --bind "mnt$1" mnt; mount -t tmpfs none work; cd mnt; exec sh -c "$2"' sh "$host" "$3"
"""


class Cost(NamedTuple):
    seconds: float
    traffic: float      # network bytes for each input byte


class ShortLog(Placed):
    """Members drop the data of other holders only when it has left their log."""

    def segment_bytes(self) -> int:
        return SEGMENT_BYTES

    def tuning(self) -> list[object]:
        return ["--segment", SEGMENT_BYTES, "--checkpoint", 4 * SEGMENT_BYTES, "--trail", SEGMENT_BYTES]


def store_input(system: ShortLog, trial: Trial) -> None:
    await_survey(trial.point(1))
    system.copies(2)
    (trial.point(1) / "text").mkdir()
    for host in trial.hosts:
        trial.finish([trial.start_write(host, f"text/{host}")])
        time.sleep(BAND_IDLE_SECONDS)
    run("dd", "if=/dev/urandom", f"of={trial.point(1)}/later", f"bs={SEGMENT_BYTES}", "count=16", "conv=fsync")
    time.sleep(BAND_IDLE_SECONDS)
    system.await_placed(2)


def install_ssh(root: Path, network: Network) -> Path:
    for name in "bin", "mnt", "work":
        (root / name).mkdir()
    for host, pid in network.pids.items():
        (root / f"pid{host}").write_text(str(pid))
    ssh = root / "bin/ssh"
    ssh.write_text(SSH)
    ssh.chmod(0o755)
    return ssh


def run_job(trial: Trial, ssh: Path, build: Path, options: str) -> tuple[Cost, bytes]:
    network, output = trial.network, trial.point(1) / "out"
    command = shlex.join([str(build / "quorumfs"), "mr", "run", "--input=text", "--output=out", *options.split(),
                          f"--workdir={trial.system.root}/work",
                          "--hosts=" + ",".join(f"{network.address(host)}:1" for host in trial.hosts)])
    trial.remount()
    mib_per_second, traffic = trial.timed(HOSTS, lambda: [trial.system.spawn(
        "env", f"PATH={ssh.parent}:{os.environ['PATH']}", ssh, "--", network.address(1), command)])
    result = b"".join(part.read_bytes() for part in sorted(output.glob("part-*")))
    shutil.rmtree(output)
    return Cost(HOSTS * trial.source.stat().st_size / MIB / mib_per_second, traffic), result


def median(costs: Sequence[Cost]) -> Cost:
    return Cost(statistics.median(cost.seconds for cost in costs), statistics.median(cost.traffic for cost in costs))


def compare(row: str, trial: Trial, ssh: Path, builds: list[Path], rounds: int) -> list[str]:
    for host in trial.hosts:
        trial.network.limit(host, SLOW_BYTES_PER_SECOND / trial.network.bytes_per_second if "100mbit" in row else 1)
    costs, results = zip(*(run_job(trial, ssh, build, ROWS[row]) for build in builds * rounds))
    if len(set(results)) > 1:
        raise Failure(f"the outputs of {row} differ")
    own, *old = (median(costs[n::len(builds)]) for n in range(len(builds)))
    output_share = len(results[0]) / (HOSTS * trial.source.stat().st_size)
    return [number(own.seconds), f"{output_share:.3f}", f"{own.traffic:.2f}",
            *([f"{old[0].traffic:.2f}", f"{old[0].seconds / own.seconds:.2f}x"] if old else ["-", "-"])]


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    source = make_text(root, int(FILE_MIB * MIB * args.scale))
    builds = [settings.build, *([args.baseline] if args.baseline else [])]
    table = [["Job", "Seconds", "Output bytes per byte", "Network bytes per byte", "The baseline's",
              "Speed against the baseline"]]
    for layout, disk_files in DISK_FILES.items():
        with contextlib.ExitStack() as stack:
            network = Network(HOSTS, args.rate, stack)
            disks = [disk_files * source.stat().st_size] * HOSTS
            system = ShortLog(root / "cluster", dataclasses.replace(settings, machine=network), disks)
            stack.enter_context(system.running())
            trial = Trial(system, network, source)
            store_input(system, trial)
            ssh = install_ssh(system.root, network)
            table += ([f"{row}, {layout}", *compare(row, trial, ssh, builds, args.rounds or 3)] for row in args.rows)
    yield markdown(table)
