"""The classic jobs, and some that nobody has tuned for, through a mount of three nodes beside DuckDB or a pipeline.

Each input has about 100 MB, times --scale. DuckDB must be in PATH, and also makes the inputs, which stay in OUT for
later runs. Each system has two workers or threads, reads a cached input, and must write and sync the same rows.
Processor times leave out the servers.
With --baseline, that build's program runs the jobs too, and must write the same bytes."""
import argparse
import contextlib
import shlex
import shutil
import zlib
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from .quorumfs import Quorumfs
from .report import markdown, number
from .summaries import take_turns
from .system import Failure, Settings, run
from .table_jobs import CSV, LINES, MACROS

SYSTEMS = ["writeback", "default"]
BASELINE_COLUMNS = ["Speed against the baseline", "The baseline's processor time"]
WORDS = """
create macro zipf(i, n) as least(exp(pick(i, 9, 1 << 30) / (1 << 30) * (ln(n) + 0.5772) - 0.5772)::bigint, n);
create macro words(letters) as table select list(translate(md5(r::text)[:2 + length(r::text)], '0123456789abcdef',
    letters) order by r) as known from range(1, 500001) t(r);
create macro line(i, known) as array_to_string([known[zipf(i * 12 + w, 500000)] for w in range(12)], ' ');
"""
NOTE = "if(i % 10 = 0, 'late, damaged', 'fine') as note"
SALES = ("i as id, 'town' || pick(i, 2, 100) as town, 'user' || {} as buyer, money(i) as amount, "
         f"date '2020-01-01' as day, {NOTE} from range(ROWS) t(i)")
TEXT = "line(i, known) from range(ROWS) t(i), words('{}')"
# The rows of each input at full scale, their query, and its format.
INPUTS = {
    "text": (1_400_000, TEXT.format("etaoinshrdlucmfw"), LINES),
    "cyrillic": (760_000, TEXT.format("оеаинтсрвлкмдпуй"), LINES),
    "hangul": (520_000, TEXT.format("이다는의에을가하고지한로기서사은"), LINES),
    "records": (1_000_000, "base64(encode(sha256(i::text)))[:36] || sha256(i::text) from range(ROWS) t(i)", LINES),
    "sales": (2_000_000, SALES.format("pick(i, 3, ROWS // 2)"), "header"),
    "shoppers": (2_000_000, SALES.format("pick(i, 3, ROWS // 4)"), "header"),
    "skew": (2_000_000, SALES.format("if(i % 2, 7, zipf(i, ROWS // 2))"), "header"),
    "buyers": (1_000_000, "'user' || i, 'name' || i from range(ROWS) t(i)", "header false"),
    "orders": (2_300_000, "i as id, pick(i, 2, ROWS * 36 // 100) as customer, pick(i, 3, 400) as shop, money(i) as "
               f"amount, date '2024-05-01' + (i % 28)::int as day, {NOTE} from range(ROWS) t(i)", "header"),
    "shops": (0, "i as shop, 'town' || i % 50 as town from range(400) t(i)", "header"),
    "urls": (1_000_000, "format('https://shop.example/catalog/department-{}/articles/{:016x}/details?session={}', "
             "u % 7, hash(u), u) as url, pick(i, 2, 90000) as bytes "
             "from (select i, pick(i, 3, ROWS * 3 // 10) as u from range(ROWS) t(i))", "header"),
}
DOCUMENT_LINES = 280
SCRIPTS = {
    "tag.awk": r'BEGIN { FS = ","; OFS = "\t" } NF == 2 { print $1, "b", $2; next } { print $3, "s", $1 }',
    "join.awk": r'BEGIN { FS = OFS = "\t" } $2 == "b" { id = $1; name = $3; next } $1 == id { print name, $3 }',
    "longest.py": "import sys\nfor line in sys.stdin:\n    sys.stdout.write(max(line.split(), key=len) + '\\t1\\n')",
    "add.py": "import itertools, sys\n"
              "for key, rows in itertools.groupby((line.split('\\t') for line in sys.stdin), lambda row: row[0]):\n"
              "    sys.stdout.write(f'{key}\\t{sum(int(row[1]) for row in rows)}\\n')",
}
PARALLEL = "parallel --will-cite -j2 --pipepart --block -1 -k -a"
SORT = "LC_ALL=C sort -s -t \"$(printf '\\t')\" -k1,1 -S 256M --parallel=2"
PYTHON = "/usr/bin/python3"


def table(name: str, columns: str, more: str = "header = true") -> str:
    types = ", ".join("{}: '{}'".format(*column.split(":")) for column in columns.split())
    return f"read_csv('{name}', columns = {{{types}}}, auto_detect = false, {more})"


def lines(name: str) -> str:
    return table(name, "line:varchar", "header = false, delim = '|', filename = true")


def sales(name: str) -> str:
    return table(name, "id:bigint town:varchar buyer:varchar amount:decimal(9,2) day:varchar note:varchar")


def count_words(name: str) -> str:
    return f"select w, count(*) from (select unnest(split(line, ' ')) w from {lines(name)}) group by 1"


ORDERS = table("orders", "id:bigint customer:bigint shop:bigint amount:decimal(9,2) day:date note:varchar")
SUM_BY = f"--input sales {CSV} --map identity --reduce sum --reducers 2 --columns"
BY_BUYER = f"--input sales {CSV} --by buyer --compute sum:amount"
SUM_MANY = f"select buyer, sum(amount) from {sales('sales')} group by 1"


class Job(NamedTuple):
    options: str
    peer: str  # a query, or ! and a shell command
    chain: str = ""  # for a baseline that lacks these options


JOBS = {
    "words": Job("--input text --app wc --reducers 2", count_words("text")),
    "sum-few": Job(f"{SUM_BY} town,amount", f"select town, sum(amount) from {sales('sales')} group by 1"),
    "sum-many": Job(f"{SUM_BY} buyer,amount", SUM_MANY),
    "top-groups": Job(f"--input orders {CSV} --by customer --compute sum:amount --sort-key sum_amount:nr --limit 10",
                      f"select customer, sum(amount) from {ORDERS} group by 1 "
                      "order by 2 desc, customer::text limit 10"),
    "distinct": Job(f"--input shoppers {CSV} --by town --compute distinct:buyer",
                    f"select town, count(distinct buyer) from {sales('shoppers')} group by 1",
                    f"--input shoppers {CSV} --by town,buyer --then --by 1"),
    "join-sum": Job(f"--input orders {CSV} --with shops --on shop --by town --compute sum:amount",
                    f"select town, sum(amount) from {ORDERS} join {table('shops', 'shop:bigint town:varchar')} "
                    "using (shop) group by 1",
                    f"--input orders {CSV} --app join --with shops --on shop --then --header --by town "
                    "--compute sum:amount"),
    "sort": Job("--input records --app sort --reducers 2", f"select line from {lines('records')} order by 1"),
    "awk-join": Job("--input buyers sales --map 'mawk -f tag.awk' --reduce 'mawk -f join.awk' --reducers 2",
                    f"!{{ {PARALLEL} buyers mawk -f tag.awk; {PARALLEL} sales mawk -f tag.awk; }} | {SORT} | "
                    "mawk -f join.awk"),
    "python": Job(f"--input text --map '{PYTHON} longest.py' --reduce '{PYTHON} add.py' --reducers 2",
                  f"!{PARALLEL} text {PYTHON} longest.py | {SORT} | {PYTHON} add.py"),
    "skewed": Job(f"--input skew {CSV} --by buyer --compute count,sum:amount,max:amount",
                  f"select buyer, count(*), sum(amount), max(amount) from {sales('skew')} group by 1"),
    "last-day": Job(f"--input orders {CSV} --by shop --compute max:day",
                    f"select shop, max(day) from {ORDERS} group by 1"),
    "long-keys": Job(f"--input urls {CSV} --by url --compute sum:bytes",
                     f"select url, sum(bytes) from {table('urls', 'url:varchar bytes:bigint')} group by 1"),
    "sort-urls": Job("--input urls --app sort", f"select line from {lines('urls')} order by 1"),
    "cyrillic": Job("--input cyrillic --app wc", count_words("cyrillic")),
    "hangul": Job("--input hangul --app wc", count_words("hangul")),
    "small-files": Job("--input docs --app wc", count_words("docs/*")),
    "index": Job("--input docs --app ii", "select w, count(*) || ' ' || string_agg(f, ',' order by f) from (select "
                 f"distinct unnest(split(line, ' ')) w, filename[6:] f from {lines('docs/*')}) group by 1"),
    "uniq-c": Job("--input records --map identity --reduce count",
                  f"select line, count(*) from {lines('records')} group by 1"),
    "one-part": Job(BY_BUYER, SUM_MANY),
    "low-memory": Job(f"{BY_BUYER} --reducers 2 --memory 64M", SUM_MANY),
}
ROWS = list(JOBS)


def write_input(name: str, scale: float) -> None:
    if Path(name).exists():
        return
    if name == "docs":
        write_input("text", scale)
        Path("docs.new").mkdir(exist_ok=True)
        run("split", "-l", DOCUMENT_LINES, "-a", 5, "-d", "text", "docs.new/d")
    else:
        rows, query, form = INPUTS[name]
        run("duckdb", "-bail", "-c", f"{MACROS} {WORDS} copy (select {query.replace('ROWS', str(int(rows * scale)))}) "
                                     f"to '{name}.new' (format csv, {form})")
    Path(f"{name}.new").rename(name)


def own_command(build: Path, options: str, output: str) -> list[object]:
    return [build / "quorumfs", "mr", "run", f"--output={output}", "--replace", "--workers=2", *shlex.split(options)]


def peer_command(peer: str) -> list[object]:
    if peer.startswith("!"):
        return ["sh", "-c", f"{peer[1:]} >peer/part-00000"]
    return ["duckdb", "-bail", "-c", f"set threads = 2; set preserve_insertion_order = {'order by 1' in peer}; "
                                     f"copy ({peer}) to 'peer/part-00000' ({LINES})"]


def result(output: str) -> bytes:
    return b"".join(part.read_bytes() for part in sorted(Path(output).glob("part-*")))


def compare(row: str, args: argparse.Namespace, settings: Settings) -> list[str]:
    job = JOBS[row]
    names = [word for word in job.options.split() if word in INPUTS or word == "docs"]
    kept = args.out / f"classic-{settings.scale:g}"
    kept.mkdir(parents=True, exist_ok=True)
    for name in (name for name in names if not Path(name).exists()):
        with contextlib.chdir(kept):
            write_input(name, settings.scale)
        run("cp", "-r", kept / name, name)
    run("sh", "-c", f"sync .; find {' '.join(names)} -type f -exec cat {{}} + >/dev/null")
    commands = {"own": own_command(settings.build, job.options, "own"), "peer": peer_command(job.peer)}
    if args.baseline:
        commands["old"] = own_command(args.baseline, job.chain or job.options, "old")
    own, *others = take_turns(commands, args.rounds or 3)
    ours, theirs = (sum(map(zlib.crc32, result(output).splitlines())) for output in ("own", "peer"))
    if not ours or ours != theirs or (args.baseline and result("own") != result("old")):
        raise Failure(f"the results of {row} differ")
    return [row, *map(number, own), *(f"{cost / max(base, 0.001):.2f}x" for other in others
                                      for cost, base in zip(other, own))]


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    if not shutil.which("duckdb"):
        raise Failure("duckdb is not in PATH; scripts/setup --peers installs it")
    for name in args.systems:
        system = Quorumfs(name, root / name, settings)
        with system.running():
            system.mount(system.point)
            with contextlib.chdir(system.point):
                for script, code in SCRIPTS.items():
                    Path(script).write_text(code + "\n")
                yield markdown([[f"Job, {name}", "quorumfs, s", "Processor, s", "Speed against the peer",
                                 "The peer's processor time",
                                 *(BASELINE_COLUMNS if args.baseline else [])],
                                *(compare(row, args, settings) for row in args.rows)])
