"""The minimum, mean and maximum for each key of 10 million rows, beside DuckDB if that is in PATH.

Each system has two workers or threads, reads from the cache of one write-back mount, and must write and sync the same
figures. The growth is the processor time against that for a tenth of the rows. Processor times leave out the servers.
With --baseline, that build's program runs each job too, and the row "others" compares the processor time of other jobs
on a tenth of the rows.
The row "json" sums by key over 100 MB of JSON Lines, with --memory 64M, and repeats that with one cut line in 1,000.
The row "hours" counts the requests for each hour of that log."""
import argparse
import contextlib
import json
import math
import random
import resource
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
ROWS = [*KEYS, "others", "json", "hours"]
LOG_BYTES = 100_000_000
CUT_EVERY = 1000
COLUMNS = ["quorumfs, s", "Speed against DuckDB", "DuckDB's processor time", "Growth", "Speed against the baseline"]
SUMMARY = "--app=summary --by=station --compute=min:degrees,mean:degrees,max:degrees"
OTHERS = {**{name: f"--map=identity --reduce={name} --columns=station,degrees" for name in ("sum", "mean")},
          "sort": "--app=sort --sort-key=degrees:n", "text sort": "--app=sort --sort-key=station",
          "copy": "--map=identity --reducers=0 --output-format=csv",
          "where": "--app=summary --where=degrees!=0.5 --where=degrees>-40 --by=station",
          "cat": "--map=cat --reducers=0", "wc": "--app=wc", "join": "--app=join --with=other.csv --on=station",
          "shuffled join": "--app=join --with=other.csv --on=station --memory=8M"}
DUCKDB: list[object] = [
    "duckdb", "-bail", "-c",
    "set threads = 2; set preserve_insertion_order = false; "
    "copy (select station, min(degrees), avg(degrees), max(degrees) from read_csv('all.csv', header = true, "
    "auto_detect = false, columns = {station: 'varchar', degrees: 'double'}) group by station) "
    "to 'peer/part-00000' (header false, delimiter '\t')"]
DUCKDB_JSON: list[object] = [
    "duckdb", "-bail", "-c",
    "set threads = 2; set preserve_insertion_order = false; "
    "copy (select request.uri, sum(size) from read_ndjson('all.jsonl', "
    "columns = {request: 'struct(uri varchar)', size: 'bigint'}) group by 1) "
    "to 'peer/part-00000' (header false, delimiter '\t')"]
DUCKDB_HOURS: list[object] = [
    "duckdb", "-bail", "-c",
    "set threads = 2; set preserve_insertion_order = false; "
    "copy (select strftime(hour, '%Y-%m-%dT%H:00'), requests from ("
    "select date_trunc('hour', make_timestamp(floor(ts)::bigint * 1000000)) as hour, count(*) as requests "
    "from read_ndjson('all.jsonl', columns = {ts: 'double'}) group by 1)) "
    "to 'peer/part-00000' (header false, delimiter '\t')"]
# The options of each job on the log, and DuckDB's equivalent.
LOG_JOBS = {"json": ("--by=request.uri --compute=sum:size", DUCKDB_JSON), "hours": ("--by=hour:ts", DUCKDB_HOURS)}
LOG_TITLES = {"json": "Sum by key in JSON Lines", "hours": "Requests for each hour in JSON Lines"}


def write_table(name: str, rows: float, keys: int) -> None:
    random.seed(1)
    degrees = [f"{n / 10}\n" for n in range(-500, 500)]
    with open(name, "w", buffering=1 << 20) as file:
        file.write("station,degrees\n")
        file.writelines(f"station {int(random.random() * keys)},{end}" for end in random.choices(degrees, k=int(rows)))


def job(build: Path, options: str, table: str, output: str) -> list[object]:
    return [build / "quorumfs", "mr", "run", *options.split(), f"--input={table}", "--input-format=csv", "--header",
            f"--output={output}", "--replace", "--workers=2"]


def processor_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def cost_of(output: str, command: list[object]) -> Cost:
    run("sh", "-ec", f"rm -rf {output}; mkdir {output}; cat *.* > /dev/null; sync . *.*")
    before = processor_seconds()
    return Cost(timed(*command) + timed("sh", "-c", f"sync . {output}/part-*"), processor_seconds() - before)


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


def race(commands: dict[str, list[object]], duckdb: list[object], baseline: Path | None,
         rounds: int) -> dict[str, Cost]:
    """Adds DuckDB and the baseline to the commands if they are there, and checks DuckDB's result against ours."""
    if shutil.which("duckdb"):
        commands["peer"] = duckdb
    if baseline:
        commands["old"] = [baseline / "quorumfs",
                           *("--output=old" if word == "--output=own" else word for word in commands["own"][1:])]
    costs = dict(zip(commands, take_turns(commands, rounds)))
    if "peer" in costs:
        check_figures()
    return costs


def describe(costs: dict[str, Cost]) -> list[str]:
    """Returns the cells for COLUMNS."""
    own = costs["own"]
    ratios = [f"{theirs / ours:.2f}x" for ours, theirs in zip(own, costs["peer"])] if "peer" in costs else ["-", "-"]
    return [number(own.wall), *ratios, f"{own.processor / max(costs['tenth'].processor, 0.01):.1f}x",
            f"{costs['old'].wall / own.wall:.2f}x" if "old" in costs else "-"]


def compare(keys: int, settings: Settings, baseline: Path | None, rounds: int) -> list[str]:
    write_table("all.csv", MEASUREMENTS * settings.scale, keys)
    write_table("tenth.csv", MEASUREMENTS * settings.scale / 10, keys)
    commands = {"own": job(settings.build, SUMMARY, "all.csv", "own"),
                "tenth": job(settings.build, SUMMARY, "tenth.csv", "tenth")}
    return [f"{keys:,}", *describe(race(commands, DUCKDB, baseline, rounds))]


def compare_others(settings: Settings, rounds: int) -> Iterator[list[str]]:
    Path("all.csv").unlink(missing_ok=True)
    write_table("tenth.csv", MEASUREMENTS * settings.scale / 10, KEYS["few"])
    Path("other.csv").write_text("station,town\n" + "".join(f"station {n},town\n" for n in range(200_000)))
    builds = {"own": settings.build, "old": settings.baseline}
    for name, options in OTHERS.items():
        own, old = take_turns({out: job(build, options, "tenth.csv", out) for out, build in builds.items()}, rounds)
        run("cmp", "own/part-00000", "old/part-00000")
        yield [name, number(own.processor), f"{own.processor / max(old.processor, 0.01):.2f}x"]


def log_line() -> str:
    """Returns a record like those in the access log of a web server."""
    request = {"remote_ip": f"192.0.2.{random.randrange(256)}", "proto": "HTTP/2.0", "method": "GET",
               "host": "example.org", "uri": f"/page/{random.randrange(KEYS['few'])}",
               "headers": {"User-Agent": ["Mozilla/5.0 (X11; Linux x86_64)"], "Accept-Encoding": ["gzip, br"]}}
    record = {"level": "info", "ts": random.uniform(1.7e9, 1.8e9), "msg": "handled request", "request": request,
              "duration": round(random.random(), 6), "size": random.randrange(100_000), "status": 200,
              "resp_headers": {"Etag": [f'"{random.getrandbits(48):x}"'], "Content-Type": ["text/html"]}}
    return json.dumps(record, separators=(",", ":")) + "\n"


def compare_json(row: str, settings: Settings, baseline: Path | None, rounds: int) -> list[str]:
    options, duckdb = LOG_JOBS[row]
    run("sh", "-c", "rm -f *.csv")
    random.seed(1)
    lines = [log_line() for _ in range(int(LOG_BYTES * settings.scale / 10 / len(log_line())) + 2)]
    cut = [line[:len(line) // 2] + "\n" if n % CUT_EVERY == 0 else line for n, line in enumerate(lines)]
    commands: dict[str, list[object]] = {}
    for output, name, text in ("own", "all", lines * 10), ("tenth", "tenth", lines), ("cut", "cut", cut * 10):
        Path(f"{name}.jsonl").write_text("".join(text))
        commands[output] = [settings.build / "quorumfs", "mr", "run", "--app=summary", "--input-format=jsonl",
                            f"--input={name}.jsonl", *options.split(), "--memory=64M",
                            f"--output={output}", "--replace", "--workers=2"]
    commands["cut"].append("--skip-bad=1000000")
    costs = race(commands, duckdb, baseline, rounds)
    if json.loads(Path("cut/_counters").read_text())["skipped_records"] != 10 * len(lines[::CUT_EVERY]):
        raise Failure("the job did not skip exactly the cut lines")
    return [LOG_TITLES[row], *describe(costs), f"{costs['cut'].processor / max(costs['own'].processor, 0.01):.2f}x"]


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    rounds = args.rounds or 3
    system = Quorumfs("writeback", root / "cluster", settings)
    with system.running():
        system.mount(system.point)
        with contextlib.chdir(system.point):
            if speeds := [compare(KEYS[row], settings, args.baseline, rounds) for row in args.rows if row in KEYS]:
                yield markdown([["Keys", *COLUMNS], *speeds])
            if "others" in args.rows and args.baseline:
                yield markdown([["Job", "Processor, s", "Against the baseline"], *compare_others(settings, rounds)])
            if logs := [compare_json(row, settings, args.baseline, rounds) for row in args.rows if row in LOG_JOBS]:
                yield markdown([["Job", *COLUMNS, "Processor time with cut lines"], *logs])
