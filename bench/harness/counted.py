"""Runs shell scripts on the hosts of a cluster, and counts what they cost."""
import dataclasses
import io
import json
import os
import random
import tarfile
import time
from collections.abc import Iterable
from pathlib import Path

from .observed import cpu_seconds
from .quorumfs import TcpQuorumfs
from .report import markdown
from .system import System, run

TEXT = b"".join(b"line %d of a small source file\n" % n for n in range(400))
FILES_PER_DIRECTORY = 10


@dataclasses.dataclass
class Counts:
    ms: int
    processor_ms: int       # of the script, the servers and the mounts
    commits: int = 0
    queries: int = 0
    sends: int = 0          # TCP segments with data from the script's host


def shell(system: System, script: str, host: int) -> str:
    """Runs the script in the system's directory, where $Q is the program with the cluster's address and an identity."""
    variables = [f"Q={system.root}/quorumfs"]
    if isinstance(system, TcpQuorumfs):
        variables += [f"QUORUMFS_CLUSTER={system.members}", f"QUORUMFS_IDENTITY={system.root}/ca/admin.pem"]
    return run(*system.machine.on(host), "env", "-C", system.root, "LC_ALL=C", *variables, "bash", "-ec", script)


def prepare(system: System) -> None:
    """Copies the program, because an ordinary user may be unable to reach the build directory."""
    if isinstance(system, TcpQuorumfs):
        run("cp", system.program, system.root)
        system.wait_for("the leader on host 1", system.lead_from_first_node)


def counters(system: System, host: int) -> tuple[int, int, int]:
    if not isinstance(system, TcpQuorumfs):
        return 0, 0, 0
    members = json.loads(system.status())["members"]
    names, values = run(*system.machine.on(host), "grep", "^TcpExt", "/proc/net/netstat").splitlines()
    return (max(member["commit"] for member in members), sum(member["reads"] for member in members),
            int(values.split()[names.split().index("TCPOrigDataSent")]))


def processor_seconds(system: System) -> float:
    return sum(os.times()[2:4]) + sum(map(cpu_seconds, [*system.servers().values(), *system.clients.values()]))


def count(system: System, script: str, host: int) -> Counts:
    before = counters(system, host)
    used, start = processor_seconds(system), time.monotonic()
    shell(system, script, host)
    seconds, used = time.monotonic() - start, processor_seconds(system) - used
    return Counts(round(1000 * seconds), round(1000 * used),
                  *(new - old for new, old in zip(counters(system, host), before)))


def against_baseline(new: dict[str, list[Counts]], old: dict[str, list[Counts]]) -> str:
    """Compares the sums of the rows that both builds have run."""
    def row(title: str) -> list[str]:
        pairs = [[sum(getattr(counts, field) for counts in rows[title]) for rows in (new, old)]
                 for field in ("ms", "processor_ms", "commits", "queries")]
        return [title, *(f"{ours:,.0f} / {theirs:,.0f}" for ours, theirs in pairs),
                f"{pairs[0][1] / max(pairs[0][0], 1):.2f}x"]

    return markdown([["This build / the baseline", "Milliseconds", "Processor ms", "Commits", "Queries", "Speed"],
                     *(row(title) for title in new if title in old)])


def tree(files: int, top: str = "src") -> list[str]:
    return [f"{top}/{n // FILES_PER_DIRECTORY // 30}/{n // FILES_PER_DIRECTORY}/f{n}" for n in range(files)]


def write_archive(path: Path, names: Iterable[str], links: Iterable[tuple[str, str]] = ()) -> None:
    """Writes what tar would: each directory precedes its entries."""
    chance, written = random.Random(1), {""}
    with tarfile.open(path, "w") as out:
        def add(name: str, kind: bytes, target: str = "") -> None:
            if (parent := name.rpartition("/")[0]) not in written:
                written.add(parent)
                add(parent, tarfile.DIRTYPE)
            member = tarfile.TarInfo(name)
            member.type, member.linkname, member.mode = kind, target, 0o755
            member.size = chance.randrange(1, 6000) if kind == tarfile.REGTYPE else 0
            out.addfile(member, io.BytesIO(TEXT[:member.size]))
        for name in names:
            add(name, tarfile.REGTYPE)
        for name, target in links:
            add(name, tarfile.LNKTYPE, target)
