"""The minimum, mean and maximum for each key of 10 million rows, beside DuckDB if that is in PATH.

Each system has two workers or threads, reads from the cache of one write-back mount, and must write and sync the same
figures. The growth is the processor time against that for a tenth of the rows. Processor times leave out the servers.
With --baseline, the row "others" compares the processor time of other jobs on a tenth of the rows with that build's."""
import argparse
import contextlib
import math
import os
import random
import shutil
import statistics
from collections.abc import Iterator
from pathlib import Path

from .joins import Cost
from .quorumfs import Quorumfs
from .report import markdown, number
from .system import Failure, Settings, run
from .workloads import timed

MEASUREMENTS = 10_000_000
KEYS = {"few": 400, "many": 1_000_000}
ROWS = [*KEYS, "others"]
SUMMARY = "--app=summary --by=station --compute=min:degrees,mean:degrees,max:degrees"
OTHERS = {**{name: f"--map=identity --reduce={name} --columns=station,degrees" for name in ("sum", "mean")},
          "sort": "--app=sort --sort-key=degrees:n", "copy": "--map=identity --reducers=0 --output-format=csv",
          "cat": "--map=cat --reducers=0", "wc": "--app=wc", "join": "--app=join --with=other.csv --on=station",
          "shuffled join": "--app=join --with=other.csv --on=station --memory=8M"}
DUCKDB: list[object] = [
    "duckdb", "-bail", "-c",
    "set threads = 2; set preserve_insertion_order = false; "
    "copy (select station, min(degrees), avg(degrees), max(degrees) from read_csv('all.csv', header = true, "
    "auto_detect = false, columns = {station: 'varchar', degrees: 'double'}) group by station) "
    "to 'peer/part-00000' (header false, delimiter '\t')"]


def write_table(name: str, rows: float, keys: int) -> None:
    random.seed(1)
    degrees = [f"{n / 10}\n" for n in range(-500, 500)]
    with open(name, "w", buffering=1 << 20) as file:
        file.write("station,degrees\n")
        file.writelines(f"station {int(random.random() * keys)},{end}" for end in random.choices(degrees, k=int(rows)))


def job(build: Path, options: str, table: str, output: str) -> list[object]:
    return [build / "quorumfs", "mr", "run", *options.split(), f"--input={table}", "--input-format=csv", "--header",
            f"--output={output}", "--replace", "--workers=2"]


def cost_of(output: str, command: list[object]) -> Cost:
    run("sh", "-ec", f"rm -rf {output}; mkdir {output}; cat *.csv > /dev/null; sync . *.csv")
    before = sum(os.times()[2:4])
    return Cost(timed(*command) + timed("sh", "-c", f"sync . {output}/part-*"), sum(os.times()[2:4]) - before)


def take_turns(commands: dict[str, list[object]], rounds: int) -> list[Cost]:
    """Each command is listed under its output. Returns their median costs."""
    turns = [[cost_of(*entry) for entry in commands.items()] for _ in range(rounds)]
    return [Cost(statistics.median(c.wall for c in costs), statistics.median(c.processor for c in costs))
            for costs in zip(*turns)]


def check_figures() -> None:
    ours, theirs = (sorted(Path(output, "part-00000").read_text().splitlines()) for output in ("own", "peer"))
    for own, other in zip(ours, theirs, strict=True):
        cells = zip(own.split("\t"), other.split("\t"), strict=True)
        if not all(a == b or math.isclose(float(a), float(b), abs_tol=1e-9) for a, b in cells):
            raise Failure(f"the summaries differ: '{own}' and '{other}'")


def compare(keys: int, settings: Settings, rounds: int) -> list[str]:
    write_table("all.csv", MEASUREMENTS * settings.scale, keys)
    write_table("tenth.csv", MEASUREMENTS * settings.scale / 10, keys)
    commands = {"own": job(settings.build, SUMMARY, "all.csv", "own"),
                "tenth": job(settings.build, SUMMARY, "tenth.csv", "tenth")}
    own, tenth, *peer = take_turns(commands | ({"peer": DUCKDB} if shutil.which("duckdb") else {}), rounds)
    if peer:
        check_figures()
    ratios = [f"{theirs / ours:.2f}x" for ours, theirs in zip(own, peer[0])] if peer else ["-", "-"]
    return [f"{keys:,}", number(own.wall), *ratios, f"{own.processor / max(tenth.processor, 0.01):.1f}x"]


def compare_others(settings: Settings, rounds: int) -> Iterator[list[str]]:
    Path("all.csv").unlink(missing_ok=True)
    write_table("tenth.csv", MEASUREMENTS * settings.scale / 10, KEYS["few"])
    Path("other.csv").write_text("station,town\n" + "".join(f"station {n},town\n" for n in range(200_000)))
    builds = {"own": settings.build, "old": settings.baseline}
    for name, options in OTHERS.items():
        own, old = take_turns({out: job(build, options, "tenth.csv", out) for out, build in builds.items()}, rounds)
        run("cmp", "own/part-00000", "old/part-00000")
        yield [name, number(own.processor), f"{own.processor / max(old.processor, 0.01):.2f}x"]


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    rounds = args.rounds or 3
    system = Quorumfs("writeback", root / "cluster", settings)
    with system.running():
        system.mount(system.point)
        with contextlib.chdir(system.point):
            if speeds := [compare(KEYS[row], settings, rounds) for row in args.rows if row in KEYS]:
                yield markdown([["Keys", "quorumfs, s", "Speed against DuckDB", "DuckDB's processor time", "Growth"],
                                *speeds])
            if "others" in args.rows and args.baseline:
                yield markdown([["Job", "Processor, s", "Against the baseline"], *compare_others(settings, rounds)])
