"""Jobs in a write-back mount beside DuckDB, Spark and GNU parallel. A peer that is not in PATH is left out.

Each system gets two workers or threads and a cached input. Its time includes its start and syncing its output, and its
result must equal ours."""
import argparse
import base64
import collections
import contextlib
import itertools
import random
import shutil
import statistics
import string
import zlib
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import NamedTuple

from .features import Samples
from .quorumfs import Quorumfs
from .report import markdown, number
from .system import Failure, Settings, run
from .workloads import timed

PEERS = {"DuckDB": "duckdb", "Spark": "spark-sql", "GNU parallel": "parallel"}
SMALL_FILES = 5000
SALES_COLUMNS = {"id": "bigint", "town": "string", "buyer": "string", "amount": "decimal(9,2)", "day": "string",
                 "note": "string"}
LINE_COLUMNS = {"line": "string"}

Commands = dict[str, list[object]]


def text(scale: float) -> Iterator[str]:
    words = ["".join(random.choices(string.ascii_lowercase, k=2 + len(str(rank)))) for rank in range(500_000)]
    zipf = list(itertools.accumulate(1 / (rank + 1) for rank in range(len(words))))
    for _ in range(int(1_400_000 * scale)):
        yield " ".join(random.choices(words, cum_weights=zipf, k=12))


def records(scale: float) -> Iterator[str]:
    for _ in range(int(1_000_000 * scale)):
        yield base64.b64encode(random.randbytes(75)).decode()


def sales(scale: float) -> Iterator[str]:
    rows = int(2_000_000 * scale)
    yield ",".join(SALES_COLUMNS)
    for row in range(rows):
        note = "fine" if row % 10 else '"late, damaged"'
        yield (f"{row},town{random.randrange(100)},user{random.randrange(rows // 2)},{random.uniform(0, 1000):.2f},"
               f"2020-01-01,{note}")


class Query(NamedTuple):
    lines: Callable[[float], Iterator[str]]
    columns: dict[str, str]
    options: str
    sql: str


def sum_by(key: str) -> Query:
    return Query(sales, SALES_COLUMNS,
                 f"--input-format csv --header --columns {key},amount --map identity --reduce sum",
                 f"select {key}, sum(amount) from input group by 1")


QUERIES = {
    "words": Query(text, LINE_COLUMNS, "--app wc",
                   "select word, count(*) from (select unnest(split(line, ' ')) as word from input) group by 1"),
    "sort": Query(records, LINE_COLUMNS, "--app sort", "select line from input order by 1"),
    "sum-few": sum_by("town"),
    "sum-many": sum_by("buyer"),
}
ROWS = [*QUERIES, "each"]


def duckdb_command(query: Query) -> list[object]:
    source = f"read_csv('in/data', columns = {query.columns}, header = {query.lines is sales}, auto_detect = false)"
    return ["duckdb", "-bail", "-c", f"set threads = 2; set preserve_insertion_order = {'order by' in query.sql}; "
            f"copy (with input as (from {source}) {query.sql}) to 'out/part-0' (header false, delimiter '\t')"]


def spark_command(query: Query) -> list[object]:
    schema = ", ".join(f"{name} {kind}" for name, kind in query.columns.items())
    settings = "ui.enabled=false", "sql.shuffle.partitions=2", "sql.catalogImplementation=in-memory"
    return ["env", "SPARK_LOCAL_IP=127.0.0.1", "spark-sql", "--master=local[2]",
            *(f"--conf=spark.{setting}" for setting in settings), "-e",
            f"create temporary view input ({schema}) using csv options (path 'in', header {query.lines is sales}); "
            f"insert overwrite directory 'out' using csv options (sep '\\t') {query.sql.replace('unnest', 'explode')}"]


def prepare(row: str, settings: Settings) -> Commands:
    """Writes the input, and returns the command of each system."""
    program, common = settings.build / "quorumfs", ["--input=in", "--output=out", "--replace", "--workers=2"]
    random.seed(1)
    Path("in").mkdir()
    if row == "each":
        for name in range(int(SMALL_FILES * settings.scale)):
            Path(f"in/part-{name}").write_bytes(random.randbytes(4096))
        return {"quorumfs": [program, "mr", "each", *common, "--", "cp", "{}", "{out}"],
                "GNU parallel": ["sh", "-c", "ls in | parallel --will-cite -j2 cp in/{} out/{}"]}
    query = QUERIES[row]
    with open("in/data", "w", buffering=1 << 20) as file:
        file.writelines(line + "\n" for line in query.lines(settings.scale))
    return {"quorumfs": [program, "mr", "run", *common, "--reducers=2", *query.options.split()],
            "DuckDB": duckdb_command(query), "Spark": spark_command(query)}


def take_checksum(ordered: bool) -> int:
    """Also removes the output."""
    data = b"".join(part.read_bytes() for part in sorted(Path("out").glob("part-*")))
    shutil.rmtree("out")
    return zlib.crc32(data) if ordered else sum(map(zlib.crc32, data.splitlines()))


def compare(row: str, commands: Commands, rounds: int) -> list[str]:
    samples: Samples = collections.defaultdict(list)
    checksums = set()
    for name in [name for name in commands if name not in PEERS or shutil.which(PEERS[name])] * rounds:
        run("sh", "-ec", "mkdir out; find in -type f -exec cat {} + > /dev/null; sync .")
        samples[name].append(timed(*commands[name]) + timed("sync", "."))
        checksums.add(take_checksum(row in ("sort", "each")))
        if len(checksums) > 1:
            raise Failure(f"{name} gave another result for {row}")
    ours = statistics.median(samples["quorumfs"])
    return [row, number(ours),
            *(f"{statistics.median(samples[name]) / ours:.2f}x" if name in samples else "-" for name in PEERS)]


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    table = [["Job", "quorumfs, s", *(f"Speed against {name}" for name in PEERS)]]
    for row in args.rows:
        with Quorumfs("writeback", root / "cluster", settings).running() as system:
            system.mount(system.point)
            with contextlib.chdir(system.point):
                table.append(compare(row, prepare(row, settings), args.rounds or 3))
    yield markdown(table)
