"""Measures what jobs send over the network when five hosts keep two copies of their input.

Each host runs one worker, and its mount is empty at the start of each job. With --baseline, that build's program runs
the same jobs in the same cluster, and the outputs must agree. The row "join" joins a CSV file with a small one and
sums the result. The row "client" starts a summary of that file on a sixth machine, which only mounts."""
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
from .queries import write_tables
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
CLIENT = HOSTS + 1
# The options of each job on a table, and the host that starts it.
TABLE_ROWS = {"join": ("--with=shops.csv --on=shop --by=town --compute=sum:amount", 1),
              "client": ("--app=summary --by=shop --compute=sum:amount", CLIENT)}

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
    settle(system, trial)


def settle(system: ShortLog, trial: Trial) -> None:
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


class Job(NamedTuple):
    options: str
    input_bytes: int
    host: int = 1


def run_job(trial: Trial, ssh: Path, build: Path, job: Job) -> tuple[Cost, bytes]:
    network, output = trial.network, trial.point(job.host) / "out"
    command = shlex.join([str(build / "quorumfs"), "mr", "run", *job.options.split(), "--output=out",
                          f"--workdir={trial.system.root}/work",
                          "--hosts=" + ",".join(f"{network.address(host)}:1" for host in network.hosts)])
    trial.remount()
    sent, started = network.sent_bytes(), time.monotonic()
    trial.finish([trial.system.spawn("env", f"PATH={ssh.parent}:{os.environ['PATH']}", ssh, "--",
                                     network.address(job.host), command)])
    cost = Cost(time.monotonic() - started, (network.sent_bytes() - sent) / job.input_bytes)
    result = b"".join(part.read_bytes() for part in sorted(output.glob("part-*")))
    shutil.rmtree(output)
    return cost, result


def median(costs: Sequence[Cost]) -> Cost:
    return Cost(statistics.median(cost.seconds for cost in costs), statistics.median(cost.traffic for cost in costs))


def compare(job: Job, trial: Trial, ssh: Path, builds: list[Path], rounds: int) -> list[str]:
    costs, results = zip(*(run_job(trial, ssh, build, job) for build in builds * rounds))
    if len(set(results)) > 1:
        raise Failure(f"the outputs of {job.options} differ")
    own, *old = (median(costs[n::len(builds)]) for n in range(len(builds)))
    return [number(own.seconds), f"{len(results[0]) / job.input_bytes:.3f}", f"{own.traffic:.2f}",
            *([f"{old[0].traffic:.2f}", f"{old[0].seconds / own.seconds:.2f}x"] if old else ["-", "-"])]


@contextlib.contextmanager
def cluster(root: Path, source: Path, disk_files: int, rate: str,
            settings: Settings) -> Iterator[tuple[ShortLog, Trial]]:
    with contextlib.ExitStack() as stack:
        network = Network(CLIENT, rate, stack)
        network.hosts = network.hosts[:HOSTS]
        disks = [disk_files * source.stat().st_size] * HOSTS
        system = ShortLog(root / "cluster", dataclasses.replace(settings, machine=network), disks)
        stack.enter_context(system.running())
        yield system, Trial(system, network, source)


def text_jobs(rows: list[str], system: ShortLog, trial: Trial) -> Iterator[tuple[str, Job]]:
    network = trial.network
    store_input(system, trial)
    for row in rows:
        for host in trial.hosts:
            network.limit(host, SLOW_BYTES_PER_SECOND / network.bytes_per_second if "100mbit" in row else 1)
        yield row, Job(f"--input=text {ROWS[row]}", HOSTS * trial.source.stat().st_size)


def table_jobs(rows: list[str], system: ShortLog, trial: Trial, scale: float) -> Iterator[tuple[str, Job]]:
    await_survey(trial.point(1))
    system.copies(2)
    write_tables(trial.point(1), scale)
    run("sync", trial.point(1) / "sales.csv", trial.point(1) / "shops.csv")
    time.sleep(BAND_IDLE_SECONDS)
    settle(system, trial)
    trial.hosts = (*trial.hosts, CLIENT)
    for row in rows:
        options, host = TABLE_ROWS[row]
        yield row, Job(f"--input=sales.csv --input-format=csv --header {options}",
                       (trial.point(1) / "sales.csv").stat().st_size, host)


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    source = make_text(root, int(FILE_MIB * MIB * args.scale))
    builds = [settings.build, *([args.baseline] if args.baseline else [])]
    rounds = args.rounds or 3
    table = [["Job", "Seconds", "Output bytes per byte", "Network bytes per byte", "The baseline's",
              "Speed against the baseline"]]
    text_rows = [row for row in args.rows if row in ROWS]
    table_rows = [row for row in args.rows if row in TABLE_ROWS]
    for layout, disk_files in DISK_FILES.items() if text_rows else ():
        with cluster(root, source, disk_files, args.rate, settings) as (system, trial):
            ssh = install_ssh(system.root, trial.network)
            table += ([f"{row}, {layout}", *compare(job, trial, ssh, builds, rounds)]
                      for row, job in text_jobs(text_rows, system, trial))
    if table_rows:
        with cluster(root, source, DISK_FILES["input on all hosts"], args.rate, settings) as (system, trial):
            ssh = install_ssh(system.root, trial.network)
            table += ([row, *compare(job, trial, ssh, builds, rounds)]
                      for row, job in table_jobs(table_rows, system, trial, args.scale))
    yield markdown(table)
