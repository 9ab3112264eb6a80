"""Jobs in a write-back mount beside DuckDB, Spark, GNU parallel and make. A peer that is not in PATH is left out.

Each system gets two workers or threads and a cached input. Its time includes syncing its output, and its result must
equal ours. Spark is already running, and has run the job twice. The others are timed with their start. With
--baseline, that build's program runs the jobs too, in the same mount."""
import argparse
import base64
import collections
import contextlib
import itertools
import json
import random
import shlex
import shutil
import statistics
import string
import subprocess
import time
import zlib
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import NamedTuple

from .features import Samples
from .quorumfs import Quorumfs
from .report import markdown, number
from .system import TOP, Failure, Settings, run
from .workloads import timed

PEERS = {"DuckDB": "duckdb", "Spark": "spark-sql", "GNU parallel": "parallel"}
BASELINE = "the baseline"
RIVALS = [*PEERS, BASELINE]
SMALL_FILES = 5000
UPDATE_FILES = 50_000
MAKEFILE = "all: $(patsubst in/%,made/%,$(wildcard in/*/*))\nmade/%: in/% ; cp $< $@\n"
SALES_COLUMNS = {"id": "bigint", "town": "string", "buyer": "string", "amount": "decimal(9,2)", "day": "string",
                 "note": "string"}
LINE_COLUMNS = {"line": "string"}
BUYER_COLUMNS = {"buyer": "string", "name": "string"}
SPARK_WARM_UPS = 2
SCRIPTS = {
    "tag.awk": 'BEGIN { FS = ","; OFS = "\\t" } NF == 2 { print $1, "b", $2; next } { print $3, "s", $1 }',
    "join.awk": 'BEGIN { FS = OFS = "\\t" } $2 == "b" { id = $1; name = $3; next } $1 == id { print name, $3 }',
    "longest.py": "import sys\nfor line in sys.stdin: sys.stdout.write(max(line.split(), key=len) + '\\t1\\n')",
}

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
    sources: str = "in"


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
    "join": Query(sales, SALES_COLUMNS, "--map 'mawk -f tag.awk' --reduce 'mawk -f join.awk'",
                  "select name, id from input join buyers using (buyer)", "buyers in"),
    "script": Query(text, LINE_COLUMNS, "--map '/usr/bin/python3 longest.py' --reduce sum",
                    "select word, sum(n) from (select transform(line) using '/usr/bin/python3 DIR/longest.py' "
                    "as (word string, n int) row format delimited fields terminated by '\\t' from input) group by 1"),
}
ROWS = [*QUERIES, "each", "update"]


def tables(query: Query) -> Iterator[tuple[str, str, dict[str, str], bool]]:
    """Yields the name, file and columns of each table, and whether it has a header."""
    yield "input", "in/data", query.columns, query.lines is sales
    if "buyers" in query.sources:
        yield "buyers", "buyers", BUYER_COLUMNS, False


def duckdb_command(query: Query) -> list[object]:
    views = ", ".join(f"{name} as (from read_csv('{file}', columns = {columns}, header = {header}, "
                      "auto_detect = false))" for name, file, columns, header in tables(query))
    return ["duckdb", "-bail", "-c", f"set threads = 2; set preserve_insertion_order = {'order by' in query.sql}; "
            f"copy (with {views} {query.sql}) to 'out/part-0' (header false, delimiter '\t')"]


def spark_statements(query: Query) -> list[object]:
    views = (f"create or replace temporary view {name} ({', '.join(map(' '.join, columns.items()))}) "
             f"using csv options (path '{file}', header {header})" for name, file, columns, header in tables(query))
    sql = query.sql.replace("unnest", "explode").replace("DIR", str(Path.cwd()))
    return [*views,
            f"insert overwrite directory 'out' using csv options (sep '\\t') {sql}"]


@contextlib.contextmanager
def running_spark() -> Iterator[Callable[..., float]]:
    """Yields a function that times statements. It uses the Python that is installed beside Spark."""
    python = Path(shutil.which(PEERS["Spark"]) or "").with_name("python3")
    with subprocess.Popen(["env", "SPARK_LOCAL_IP=127.0.0.1", python, TOP / "bench/peers/spark.py"], text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as session:
        def execute(*statements: object) -> float:
            started = time.monotonic()
            print(*statements, sep="; ", file=session.stdin, flush=True)
            if not session.stdout or "done\n" not in session.stdout:
                raise Failure("Spark has failed")
            return time.monotonic() - started
        yield execute


def prepare(row: str, settings: Settings) -> Commands:
    """Writes the input, and returns the command of each system."""
    program, common = settings.build / "quorumfs", ["--output=out", "--replace", "--workers=2"]
    random.seed(1)
    Path("in").mkdir()
    if row == "each":
        for name in range(int(SMALL_FILES * settings.scale)):
            Path(f"in/part-{name}").write_bytes(random.randbytes(4096))
        return {"quorumfs": [program, "mr", "each", "--input=in", *common, "--", "cp", "{}", "{out}"],
                "GNU parallel": ["sh", "-c", "ls in | parallel --will-cite -j2 cp in/{} out/{}"]}
    query = QUERIES[row]
    with open("in/data", "w", buffering=1 << 20) as file:
        file.writelines(line + "\n" for line in query.lines(settings.scale))
    for script, code in SCRIPTS.items():
        Path(script).write_text(code + "\n")
    if "buyers" in query.sources:
        Path("buyers").write_text("".join(f"user{n},name{n}\n" for n in range(int(1_000_000 * settings.scale))))
    commands: Commands = {"quorumfs": [program, "mr", "run", *common, "--reducers=2", *shlex.split(query.options),
                                       "--input", *query.sources.split()], "Spark": spark_statements(query)}
    return commands if "transform" in query.sql else commands | {"DuckDB": duckdb_command(query)}


def take_checksum(ordered: bool) -> int:
    """Also removes the output."""
    data = b"".join(part.read_bytes() for part in sorted(Path("out").glob("part-*")))
    shutil.rmtree("out")
    return zlib.crc32(data) if ordered else sum(map(zlib.crc32, data.splitlines()))


def compare(row: str, commands: Commands, rounds: int) -> list[str]:
    samples: Samples = collections.defaultdict(list)
    checksums = set()
    timers: dict[str, Callable[..., float]] = {name: timed for name in commands
                                               if name not in PEERS or shutil.which(PEERS[name])}
    with contextlib.ExitStack() as stack:
        if "Spark" in timers:
            timers["Spark"] = stack.enter_context(running_spark())
            for _ in range(SPARK_WARM_UPS):
                timers["Spark"](*commands["Spark"])
            shutil.rmtree("out")
        for name in list(timers) * rounds:
            run("sh", "-ec", "mkdir out; find . -type f -exec cat {} + > /dev/null; sync .")
            samples[name].append(timers[name](*commands[name]) + timed("sync", "."))
            checksums.add(take_checksum(row in ("sort", "each")))
            if len(checksums) > 1:
                raise Failure(f"{name} gave another result for {row}")
    ours = statistics.median(samples["quorumfs"])
    return [row, number(ours),
            *(f"{statistics.median(samples[name]) / ours:.2f}x" if name in samples else "-" for name in RIVALS)]


def committed(system: Quorumfs) -> int:
    run("sync", ".")
    return int(max(member["commit"] for member in json.loads(system.status())["members"]))


def update(system: Quorumfs, settings: Settings, rounds: int) -> str:
    """Adds one file to a folder that has been converted."""
    files = int(UPDATE_FILES * settings.scale)
    commands: Commands = {
        "quorumfs": [settings.build / "quorumfs", "mr", "each", "--update", "--input=in", "--output=out",
                     "--workers=2", "--", "cp", "{}", "{out}"],
        "make": ["make", "--no-builtin-rules", "--silent", "-j2"],
        "find": ["sh", "-c", "find in out -ls > /dev/null"]}
    for index in range(files):
        path = Path(f"in/{index // 500}/{index}")
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(random.randbytes(4096))
    Path("Makefile").write_text(MAKEFILE)
    run("cp", "-a", "in", "made")
    for command in commands.values():
        run(*command)
    seconds: Samples = collections.defaultdict(list)
    entries: Samples = collections.defaultdict(list)
    for index in range(rounds):
        Path(f"in/0/new-{index}").write_bytes(random.randbytes(4096))
        for name, command in commands.items():
            before = committed(system)
            seconds[name].append(timed(*command) + timed("sync", "."))
            entries[name].append(committed(system) - before)
    run("diff", "-r", "--exclude=[._]*", "made", "out")
    ours, make, find = (statistics.median(seconds[name]) for name in commands)
    return markdown([["Job", "Files", "quorumfs, s", "Log entries", "Speed against make", "Speed against find -ls"],
                     ["update", str(files), number(ours), str(max(entries["quorumfs"])), f"{make / ours:.2f}x",
                      f"{find / ours:.2f}x"]])


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    table = [["Job", "quorumfs, s", *(f"Speed against {name}" for name in RIVALS)]]
    updates = []
    for row in args.rows:
        system = Quorumfs("writeback", root / "cluster", settings)
        with system.running():
            system.mount(system.point)
            with contextlib.chdir(system.point):
                if row == "update":
                    updates.append(update(system, settings, args.rounds or 3))
                else:
                    commands = prepare(row, settings)
                    if args.baseline:
                        commands[BASELINE] = [args.baseline / "quorumfs", *commands["quorumfs"][1:]]
                    table.append(compare(row, commands, args.rounds or 3))
    if table[1:]:
        yield markdown(table)
    yield from updates
