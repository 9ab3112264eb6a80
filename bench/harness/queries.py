"""A filter and two rankings on 100 MB of CSV, beside DuckDB if that is in PATH.

Each system has two workers or threads, reads from the cache of one write-back mount, and must write and sync the same
rows. Processor times leave out the servers. With --baseline, that build's program runs the jobs too."""
import argparse
import contextlib
import random
import shutil
from collections.abc import Iterator
from pathlib import Path

from .quorumfs import Quorumfs
from .report import markdown, number
from .summaries import take_turns
from .system import Failure, Settings

SALES = 2_300_000
CUSTOMERS = 830_000     # About 777,000 of them buy something.
SHOPS = 400
TOWNS = 50
# The options of each job, and DuckDB's equivalent.
QUERIES = {
    "filter": ("--map=identity --reducers=0 --where=amount>=990", "from sales where amount >= 990"),
    "top-rows": ("--app=sort --sort-key=amount:nr --limit=10", "from sales order by amount desc, id limit 10"),
    "top-groups": ("--app=summary --by=customer --compute=sum:amount --sort-key=sum_amount:nr --limit=10",
                   "select customer, sum(amount) from sales group by 1 order by 2 desc limit 10")}
ROWS = list(QUERIES)
TABLES = {"sales": {"id": "bigint", "customer": "bigint", "shop": "bigint", "amount": "decimal(9,2)", "day": "date",
                    "note": "varchar"},
          "shops": {"shop": "bigint", "town": "varchar"}}


def write_tables(folder: Path, scale: float) -> None:
    random.seed(1)
    (folder / "shops.csv").write_text("shop,town\n" + "".join(f"{n},town{n % TOWNS}\n" for n in range(SHOPS)))
    with open(folder / "sales.csv", "w", buffering=1 << 20) as file:
        file.write(",".join(TABLES["sales"]) + "\n")
        for n in range(int(SALES * scale)):
            note = "fine" if n % 10 else '"late, damaged"'
            file.write(f"{n},{int(random.random() * CUSTOMERS * scale)},{int(random.random() * SHOPS)},"
                       f"{random.random() * 1000:.2f},2024-05-{1 + n % 28:02},{note}\n")


def job(build: Path, options: str, output: str) -> list[object]:
    return [build / "quorumfs", "mr", "run", "--input=sales.csv", "--input-format=csv", "--header", *options.split(),
            "--output-format=csv", f"--output={output}", "--replace", "--workers=2"]


def duckdb(query: str) -> list[object]:
    views = ", ".join(f"{name} as (from read_csv('{name}.csv', header = true, auto_detect = false, "
                      f"columns = {columns}))" for name, columns in TABLES.items())
    return ["duckdb", "-bail", "-c", "set threads = 2; set preserve_insertion_order = false; "
            f"copy (with {views} {query}) to 'peer/part-00000' (header true)"]


def result(output: str) -> list[str]:
    """Returns the rows without the headers."""
    return sorted(line for part in Path(output).glob("part-*") for line in part.read_text().splitlines()[1:])


def compare(row: str, args: argparse.Namespace, settings: Settings) -> list[str]:
    options, query = QUERIES[row]
    commands = {"own": job(settings.build, options, "own")}
    if shutil.which("duckdb"):
        commands["peer"] = duckdb(query)
    if args.baseline:
        commands["old"] = job(args.baseline, options, "old")
    costs = dict(zip(commands, take_turns(commands, args.rounds or 3)))
    if not result("own") or any(result(output) != result("own") for output in commands):
        raise Failure(f"the results of {row} differ")
    return [row, *map(number, costs["own"]),
            *(f"{costs[other][kind] / max(costs['own'][kind], 0.01):.2f}x" if other in costs else "-"
              for other in ("peer", "old") for kind in range(2))]


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    system = Quorumfs("writeback", root / "cluster", settings)
    with system.running():
        system.mount(system.point)
        write_tables(system.point, settings.scale)
        with contextlib.chdir(system.point):
            yield markdown([["Job", "quorumfs, s", "Processor, s", "Speed against DuckDB", "DuckDB's processor time",
                             "Speed against the baseline", "The baseline's processor time"],
                            *(compare(row, args, settings) for row in args.rows)])
