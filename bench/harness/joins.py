"""The built-in join of 2.5 million orders with 500,000 customers, beside DuckDB if that is in PATH.

Each system has two workers or threads, reads from the cache of one write-back mount, and must write and sync the same
rows. With skewed keys, 80 % of the orders belong to one customer. The growth rows run in a local directory, and compare
the processor time for ten times the orders, or for ten times both tables. Processor times leave out the servers."""
import argparse
import contextlib
import os
import random
import shutil
import statistics
import zlib
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from .quorumfs import Quorumfs
from .report import markdown, number
from .system import Failure, Settings, run
from .workloads import timed

ORDERS = 2_500_000
CUSTOMERS = 500_000
HOT_SHARES = {"even": 0.0, "skewed": 0.8}
GROWTH = {"growth-orders": (10, 1), "growth-both": (10, 10)}
ROWS = [*HOT_SHARES, *GROWTH]
DUCKDB: list[object] = [
    "duckdb", "-bail", "-c",
    "set threads = 2; set preserve_insertion_order = false; copy (select o.*, c.* exclude (id) "
    "from read_csv('orders.csv', header = true, all_varchar = true) o "
    "join read_csv('customers.csv', header = true, all_varchar = true) c on o.customer = c.id) "
    "to 'out/part-0' (header false, delimiter '\t')"]


class Cost(NamedTuple):
    wall: float
    processor: float


def write_tables(orders: int, customers: int, hot_share: float) -> None:
    random.seed(1)
    with open("customers.csv", "w", buffering=1 << 20) as file:
        file.write("id,name,town\n")
        file.writelines(f"{n},name{n},town{n % 100}\n" for n in range(customers))
    with open("orders.csv", "w", buffering=1 << 20) as file:
        file.write("order,customer,amount,day,note\n")
        for n in range(orders):
            customer = 0 if random.random() < hot_share else int(random.random() * customers)
            note = "fine" if n % 10 else '"late, damaged"'
            file.write(f"{n},{customer},{random.random() * 1000:.2f},2020-01-01,{note}\n")


def our_command(settings: Settings) -> list[object]:
    return [settings.build / "quorumfs", "mr", "run", "--app=join", "--input=orders.csv", "--with=customers.csv",
            "--on=customer=id", "--input-format=csv", "--header", "--output=out", "--replace", "--workers=2"]


def run_once(command: list[object], rows: int) -> tuple[Cost, int]:
    """Also returns a checksum of the result, and removes it."""
    run("sh", "-ec", "mkdir out; cat *.csv > /dev/null; sync . *.csv")
    before = sum(os.times()[2:4])
    wall = timed(*command) + timed("sh", "-c", "sync . out/part-*")
    cost = Cost(wall, sum(os.times()[2:4]) - before)
    (part,) = Path("out").glob("part-*")
    checksum = lines = 0
    with part.open("rb", buffering=1 << 20) as file:
        for lines, line in enumerate(file, 1):
            checksum += zlib.crc32(line)
    shutil.rmtree("out")
    if lines != rows:
        raise Failure(f"{command[0]} wrote {lines} rows instead of {rows}")
    return cost, checksum


def medians(commands: list[list[object]], rows: int, rounds: int) -> list[Cost]:
    """The commands take turns."""
    results = [[run_once(command, rows) for command in commands] for _ in range(rounds)]
    if len({checksum for turn in results for _, checksum in turn}) > 1:
        raise Failure("the joins gave different results")
    return [Cost(statistics.median(cost.wall for cost, _ in runs),
                 statistics.median(cost.processor for cost, _ in runs)) for runs in zip(*results)]


def compare(row: str, root: Path, settings: Settings, rounds: int) -> list[str]:
    system = Quorumfs("writeback", root / "cluster", settings)
    orders = int(ORDERS * settings.scale)
    with system.running():
        system.mount(system.point)
        with contextlib.chdir(system.point):
            write_tables(orders, int(CUSTOMERS * settings.scale), HOT_SHARES[row])
            ours, *peer = medians([our_command(settings), *[DUCKDB] * bool(shutil.which("duckdb"))], orders, rounds)
    ratios = [f"{theirs / own:.2f}x" for own, theirs in zip(ours, peer[0])] if peer else ["-", "-"]
    return [row, number(ours.wall), number(ours.processor), *ratios]


def grow(row: str, root: Path, settings: Settings, rounds: int) -> list[str]:
    seconds = []
    with contextlib.chdir(root):
        for more_orders, more_customers in (1, 1), GROWTH[row]:
            orders = int(ORDERS * settings.scale) * more_orders
            write_tables(orders, int(CUSTOMERS * settings.scale) * more_customers, 0)
            seconds.append(medians([our_command(settings)], orders, rounds)[0].processor)
    return [row, *map(number, seconds), f"{seconds[1] / seconds[0]:.1f}x"]


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    rounds = args.rounds or 3
    if speeds := [compare(row, root, settings, rounds) for row in args.rows if row in HOT_SHARES]:
        yield markdown([["Keys", "quorumfs, s", "Processor, s", "Speed against DuckDB", "DuckDB's processor time"],
                        *speeds])
    if growth := [grow(row, root, settings, rounds) for row in args.rows if row in GROWTH]:
        yield markdown([["Growth", "Processor, s", "With ten times as much, s", "Ratio"], *growth])
