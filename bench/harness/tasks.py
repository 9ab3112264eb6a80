"""How long six workers idle while a slow script maps 50 MB of logs, with and without --split-size auto.

The mapper records when it runs, so the idle share does not rely on the job's own accounting. With --baseline, the row
"existing" compares the speed and the output of common jobs on the same logs with those of that build."""
import argparse
import contextlib
import gzip
import random
import shlex
from collections.abc import Iterator
from pathlib import Path

from .quorumfs import Quorumfs
from .report import markdown, number
from .summaries import take_turns
from .system import Failure, Settings, run
from .workloads import timed

WORKERS = 6
LINES = 580_000
INPUTS = {"plain": "log", "gzip": "log.gz", "rotated": "rotated"}
ROWS = [*INPUTS, "existing"]
ROTATED = {"log": 8, "log.1": 22, "log.2.gz": 15, "log.3.gz": 40, "log.4.gz": 10, "log.5.gz": 5}  # in percent
MAPPER = """import collections, hashlib, sys
counts = collections.Counter(hashlib.pbkdf2_hmac("sha1", line, b"", 16)[0] for line in sys.stdin.buffer)
for key, count in counts.items(): print(key, count, sep="\\t")
"""
TABLE = "--input=log.csv --input-format=csv"
EXISTING = {
    "wc": "--input=log.csv --app=wc",
    "wc, rotated": "--input=rotated --app=wc",
    "grep": "--input=log.csv --app=grep --set=pattern=page12",
    "grep, gzip": "--input=log.gz --app=grep --set=pattern=page12",
    "sort": "--input=log.csv --app=sort --reducers=2",
    "numeric sort": f"{TABLE} --app=sort --sort-key=3,3n",
    "summary": f"{TABLE} --app=summary --by=2 --compute=count,mean:3 --where=3>10",
    "sum of many keys": f"{TABLE} --map=identity --reduce=sum --columns=1,3",
    "join": f"{TABLE} --app=join --with=pages.csv --on=2=1",
    "commands": "--input=log.csv '--map=cut -d, -f2' '--reduce=uniq -c'",
    "copy": "--input=log.csv --map=cat --reducers=0",
}


def write_logs(count: int) -> None:
    random.seed(1)
    lines = [f"user{random.randrange(100_000)},/page{random.randrange(500)},{random.randrange(9000)},"
             f"{1700000000 + n},Mozilla/5.0 (X11; Linux x86_64) Gecko Firefox/115.0\n".encode() for n in range(count)]
    files = {"log": lines, "log.csv": lines, "log.gz": lines,
             "pages.csv": [b"/page%d,title\n" % n for n in range(0, 500, 10)]}
    before = 0
    for name, percent in ROTATED.items():
        files[f"rotated/{name}"] = lines[count * before // 100:count * (before + percent) // 100]
        before += percent
    Path("rotated").mkdir()
    for name, part in files.items():
        Path(name).write_bytes(gzip.compress(b"".join(part), 3) if name.endswith(".gz") else b"".join(part))


def job(build: Path, output: str, *options: str) -> list[object]:
    return [build / "quorumfs", "mr", "run", f"--output={output}", "--replace", *options]


def check_parts(name: str) -> None:
    own, old = (b"".join(map(Path.read_bytes, sorted(Path(output).glob("part-*")))) for output in ("own", "old"))
    if own != old or not own:
        raise Failure(f"the outputs of '{name}' are empty or differ")


def idle_row(row: str, build: Path, log: Path) -> list[str]:
    mapper = f"start=$(date +%s.%N); /usr/bin/python3 map.py && date \"+$start %s.%N\" >> {shlex.quote(str(log))}"
    cells, seconds = [row], []
    for output, size in ("old", "16M"), ("own", "auto"):
        log.write_text("")
        seconds.append(timed(*job(build, output, f"--input={INPUTS[row]}", f"--map={mapper}", "--reduce=sum",
                                  f"--workers={WORKERS}", f"--split-size={size}", "--attempts=1")))
        times = [float(word) for word in log.read_text().split()]
        busy = (sum(times[1::2]) - sum(times[::2])) / WORKERS / (max(times) - min(times))
        cells.append(f"{100 * (1 - busy):.0f} %")
    check_parts(row)
    return [*cells, f"{seconds[0] / seconds[1]:.2f}x"]


def existing_row(name: str, settings: Settings, rounds: int) -> list[str]:
    options = [*shlex.split(EXISTING[name]), "--workers=2"]
    builds = {"own": settings.build, "old": settings.baseline}
    own, old = take_turns({output: job(build, output, *options) for output, build in builds.items()}, rounds)
    check_parts(name)
    return [name, number(own.wall), *(f"{theirs / max(ours, 0.01):.2f}x" for ours, theirs in zip(own, old))]


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    if args.rows == ["existing"] and not args.baseline:
        raise Failure("the row 'existing' needs --baseline")
    system = Quorumfs("writeback", root / "cluster", settings)
    with system.running():
        system.mount(system.point)
        with contextlib.chdir(system.point):
            write_logs(int(LINES * settings.scale))
            Path("map.py").write_text(MAPPER)
            run("sync", ".")
            if rows := [idle_row(row, settings.build, root / "times") for row in args.rows if row in INPUTS]:
                yield markdown([["Input", "Idle by default", "Idle with auto", "Speed with auto"], *rows])
            if "existing" in args.rows and args.baseline:
                yield markdown([["Job", "Seconds", "Speed against the baseline", "The baseline's processor time"],
                                *(existing_row(name, settings, args.rounds or 5) for name in EXISTING)])
