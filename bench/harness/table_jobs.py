"""Everyday jobs on tables and logs beside DuckDB, which must be in PATH and also makes the inputs.

Each input has 100 MB before compression, times --scale. Each system has two workers or threads, reads local files from
the page cache, and must write the same rows. Processor times include all child processes, and are the least of the
rounds. With --baseline, that build's program runs the jobs too."""
import argparse
import contextlib
import os
import shlex
import shutil
import subprocess
import zlib
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from .report import markdown, number
from .system import Failure, Settings, run

MACROS = """
create macro pick(i, salt, n) as (hash(i * 64 + salt) % n::ubigint)::bigint;
create macro money(i) as (pick(i, 1, 100000) * 0.01)::decimal(9, 2);
create macro moment(i) as timestamp '2024-05-01' + to_seconds(i);
"""
SALES = """select i as id, 'town' || pick(i, 2, 100) as town, 'user' || pick(i, 3, ROWS // 4) as buyer,
    money(i) as amount, date '2020-01-01' + pick(i, 4, 2000)::int as day,
    if(i % 10 = 0, 'late, damaged', 'fine') as note"""
BUYERS = "select 'user' || i as buyer, 'region' || pick(i, 2, 50) as region, md5(i::text) as mail"
LOG = """select format('10.0.{}.{} - - [{} +0000] "GET /item/{} HTTP/1.1" {} {} "-" "Mozilla/5.0 (X11; Linux)"',
    pick(i, 1, 40), pick(i, 2, 250), strftime(moment(i), '%d/%b/%Y:%H:%M:%S'), pick(i, 3, 50000),
    [200, 200, 200, 304, 404, 500][1 + pick(i, 4, 6)], pick(i, 5, 90000))"""
WIDE = ", ".join(f"'{'v' if k % 9 else 'Lee, B'}' || pick(i, {k}, 900) as c{k}" for k in range(6, 64))
EVENTS = """select moment(i) as ts,
    {'id': pick(i, 1, 90000), 'geo': {'country': 'c' || pick(i, 2, 60), 'city': 'town' || pick(i, 3, 900)}} as client,
    {'uri': '/item/' || pick(i, 4, 50000), 'agent': 'Mozilla/5.0 (X11; Linux)', 'tags': ['a', 'b']} as request,
    {'status': 200, 'ms': pick(i, 5, 2000)} as response"""
SOME_TIME = "timestamp '1995-01-01 04:00' + to_days(pick(i, 4, 10950)::int) + to_seconds(pick(i, 5, 72000))"
TIMES = f"""select 'user' || pick(i, 1, ROWS // 5) as usr, {SOME_TIME} as iso,
    strftime(iso, '%d.%m.%Y %H:%M:%S') as local, 1 + pick(i, 3, 1e15) / 1e15::double * 999 as reading"""
DAYS = "select strftime(date '2020-01-01' + i::int, '%d.%m.%Y') as since, 'season' || i % 4 as season"
CODES = "select i || '.0' as id, 'kind' || i % 7 as kind"
LINES = "header false, quote '', escape '', delimiter '\t'"
# The rows of each input at full scale, their columns, and its format.
INPUTS = {
    "sales.csv": (2_050_000, SALES, "header"),
    "buyers.csv": (512_500, BUYERS, "header"),
    "access.log.gz": (900_000, LOG, LINES + ", compression gzip"),
    "access.log.zst": (900_000, LOG, LINES + ", compression zstd"),
    "wide.csv": (220_000, f"select 'town' || pick(i, 2, 100) as town, {WIDE}, money(i) as amount",
                 "header, force_quote *"),
    "events.jsonl": (440_000, EVENTS, "format json"),
    "times.csv": (1_450_000, TIMES, "header"),
    "days.csv": (2000, DAYS, "header"),
    "codes.csv": (512_500, CODES, "header"),
    "tiny": (2_050_000, SALES + ", i // 400 as p", "header, partition_by p"),
}
MAPPER = """import sys
for line in sys.stdin:
    f = line.split(',')
    if f[0] != 'id':
        sys.stdout.write(f'{f[4][:7]}\\t{f[3]}\\n')
"""
AWK_SUM = """awk '{ s[$1] += $2 } END { for (k in s) printf "%s\\t%.2f\\n", k, s[k] }'"""
CSV = "--input-format csv --header"
table = "read_csv('{}', types = {{amount: 'decimal(9,2)'}})".format
access = "read_csv('{}', delim = ' ', header = false, all_varchar = true)".format
TIMED = ("read_csv('times.csv', header = true, auto_detect = false, timestampformat = '%d.%m.%Y %H:%M:%S', "
         "columns = {usr: 'varchar', iso: 'varchar', local: 'timestamp', reading: 'double'}) group by 1")
LOCAL = f"--input times.csv {CSV} --type 'local=time:%d.%m.%Y %H:%M:%S"


class Job(NamedTuple):
    options: str
    peer: str  # a query, or ! and a shell command
    is_ordered: bool = False
    is_rounded: bool = False  # The peer rounds the last column, so that is not compared.


JOBS = {
    "sorted-groups": Job(f"--input sales.csv {CSV} --by buyer --columns buyer,day,id --sort-key day --sort-key id "
                         "--reduce cat", f"select buyer, day, id from {table('sales.csv')} order by all", True),
    "wide-quoted": Job(f"--input wide.csv {CSV} --by town --compute sum:amount",
                       f"select town, sum(amount) from {table('wide.csv')} group by 1"),
    "sort-csv": Job(f"--input sales.csv {CSV} --columns day,amount,id,town,buyer --sort-key day --sort-key amount:nr "
                    "--sort-key id:n", "select concat_ws(',', day, amount, id, town, buyer) "
                    f"from {table('sales.csv')} order by day, amount desc, id", True),
    "large-join": Job(f"--app join --input sales.csv --with buyers.csv --on buyer {CSV}",
                      f"select s.*, region, mail from {table('sales.csv')} s join 'buyers.csv' using (buyer)"),
    "gzip-log": Job("--input access.log.gz --field-separator blanks --by 9 --compute count,sum:10",
                    f"select column6, count(*), sum(column7::bigint) from {access('access.log.gz')} group by 1"),
    "zstd-log": Job("--input access.log.zst --field-separator blanks --by hour:4",
                    "select strftime(strptime(column3, '[%d/%b/%Y:%H:%M:%S'), '%Y-%m-%dT%H:00'), count(*) "
                    f"from {access('access.log.zst')} group by 1"),
    "nested-json": Job("--input events.jsonl --input-format jsonl --by client.geo.country "
                       "--compute count,sum:response.ms",
                       "select client.geo.country, count(*), sum(response.ms) from 'events.jsonl' group by 1"),
    "tiny-files": Job(f"--input tiny {CSV} --by town --compute sum:amount",
                      f"select town, sum(amount) from {table('tiny/*/*.csv')} group by 1"),
    "python-mapper": Job("--input sales.csv --input-format csv --map 'python3 map.py' --reduce sum",
                         f"!python3 map.py <sales.csv | {AWK_SUM} >out/part-0"),
    "zoned-months": Job(f"{LOCAL}@Europe/Berlin' --by month:local", "select strftime(m, '%Y-%m'), n from (select "
                        "date_trunc('month', timezone('UTC', timezone('Europe/Berlin', local))) m, "
                        f"count(*) n from {TIMED})"),
    "formatted-days": Job(f"{LOCAL}' --by day:local", f"select local::date, count(*) from {TIMED}"),
    "first-and-last": Job(f"--input times.csv {CSV} --by usr --compute min:iso,max:iso",
                          f"select usr, min(iso::timestamp), max(iso::timestamp) from {TIMED}"),
    "formatted-extremes": Job(f"{LOCAL}' --by usr --compute min:local,max:local",
                              "select usr, strftime(min(local), '%d.%m.%Y %H:%M:%S'), "
                              f"strftime(max(local), '%d.%m.%Y %H:%M:%S') from {TIMED}"),
    "distinct-times": Job(f"{LOCAL}' --by usr --compute distinct:local",
                          f"select usr, count(distinct local) from {TIMED}"),
    "long-floats": Job(f"--input times.csv {CSV} --by usr --compute sum:reading",
                       f"select usr, sum(reading) from {TIMED}", is_rounded=True),
    "date-join": Job(f"--app join --input sales.csv --with days.csv --on day=since {CSV} --type day=time "
                     "--type since=time:%d.%m.%Y", f"select s.*, season from {table('sales.csv')} s join "
                     "read_csv('days.csv', dateformat = '%d.%m.%Y') on day = since"),
    "number-join": Job(f"--app join --input sales.csv --with codes.csv --on id {CSV} --type id=number",
                       f"select s.*, kind from {table('sales.csv')} s join 'codes.csv' using (id)"),
}
ROWS = list(JOBS)


def write_inputs(jobs: list[Job], scale: float) -> None:
    Path("map.py").write_text(MAPPER)
    for name, (rows, columns, form) in INPUTS.items():
        if any(name in job.options.split() for job in jobs):
            query = f"{columns} from range(ROWS) t(i)".replace("ROWS", str(int(rows * scale)))
            run("duckdb", "-bail", "-c", f"{MACROS} copy ({query}) to '{name}' ({form})")


def own_command(build: Path, job: Job) -> list[str]:
    return [str(build / "quorumfs"), "mr", "run", "--output=out", "--workers=2", *shlex.split(job.options)]


def peer_command(job: Job) -> list[str]:
    if job.peer.startswith("!"):
        return ["sh", "-c", job.peer[1:]]
    return ["duckdb", "-bail", "-c", f"set threads = 2; copy ({job.peer}) to 'out/part-0' ({LINES})"]


def processor_time(command: list[str]) -> float:
    shutil.rmtree("out", ignore_errors=True)
    if "--output=out" not in command:
        os.mkdir("out")
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONUNBUFFERED"}
    with open("said", "w") as said:
        child = subprocess.Popen(command, stdout=said, stderr=said, env=environment)
        _, child.returncode, usage = os.wait4(child.pid, 0)
    if child.returncode:
        raise Failure(f"{shlex.join(command)} failed:\n{Path('said').read_text()}")
    return float(usage.ru_utime + usage.ru_stime)


def digest(job: Job) -> int:
    result = b"".join(part.read_bytes() for part in sorted(Path("out").glob("part-*")))
    if job.is_ordered:
        return zlib.crc32(result)
    return sum(zlib.crc32(line.rpartition(b"\t")[0] if job.is_rounded else line) for line in result.splitlines())


def compare(row: str, args: argparse.Namespace, settings: Settings) -> list[str]:
    job = JOBS[row]
    commands = [own_command(settings.build, job), peer_command(job)]
    if args.baseline:
        commands.append(own_command(args.baseline, job))
    first = [(processor_time(command), digest(job)) for command in commands]
    if any(not result or result != first[0][1] for _, result in first):
        raise Failure(f"the results of {row} differ")
    later = [[processor_time(command) for command in commands] for _ in range(1, args.rounds or 3)]
    own, *others = (min([seconds, *(turn[n] for turn in later)]) for n, (seconds, _) in enumerate(first))
    return [row, number(own), *(f"{other / own:.2f}x" for other in others)]


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    if not shutil.which("duckdb"):
        raise Failure("duckdb is not in PATH; scripts/setup --peers installs it")
    with contextlib.chdir(root):
        write_inputs([JOBS[row] for row in args.rows], settings.scale)
        yield markdown([["Job", "Processor, s", "The peer's processor time", *["The baseline's"] * bool(args.baseline)],
                        *(compare(row, args, settings) for row in args.rows)])
