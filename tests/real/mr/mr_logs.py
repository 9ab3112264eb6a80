"""Checks jobs on access logs and JSON logs against Python and awk."""
import collections
import datetime
import gzip
import json
import random
import re
import shlex
import unittest
from pathlib import Path

from mr_case import JobCase, counters, parts, tool, write

BLANKS = "--field-separator=blanks"
QUOTED = "--input-format=csv", BLANKS
CSV = "--input-format=csv", "--header"
JSONL = "--input-format=jsonl"
PERIODS = {"minute": 16, "hour": 13, "day": 10, "month": 7}


def access_line(n, time="31/May/2024:08:15:00 +0000"):
    return f'10.0.0.{n % 7} - - [{time}] "GET /{n} HTTP/1.1" 200 {n} "-" "Agent {n % 3} (X11)"'


def counted(keys):
    return "".join(f"{key}\t{n}\n" for key, n in sorted(collections.Counter(keys).items())).encode()


class CutLines(JobCase):
    def test_a_line_may_be_cut_anywhere(self):
        whole = access_line(1)
        cut = [whole[:n] for n in range(1, len(whole))]
        bad = sum(line.count('"') % 2 for line in cut)
        for lines in [line for short in cut for line in (short, whole)], [whole] * len(cut) + cut:
            write("in", "\n".join(lines))
            self.refused("line .*: the line is cut off", *QUOTED, "--by=10")
            for size in "300", "1M":
                self.assertEqual(self.job(*QUOTED, "--by=10", "--skip-bad=999", f"--split-size={size}"),
                                 f"\t{len(cut) - bad}\nAgent 1 (X11)\t{len(cut)}\n".encode())
                self.assertEqual(counters()["skipped_records"], bad)

    def test_every_mapper_skips_the_line(self):
        good = ['a "x y" 1', 'b "z" 2']
        write("other", "a p\nb q\n")
        jobs = {"--by=2 --compute=sum:3": "x y\t1\nz\t2\n", "--sort-key=3,3nr": f"{good[1]}\n{good[0]}\n",
                "--map=cat --reducers=0": f"{good[0]}\n{good[1]}\n",
                "--app=join --with=other --on=1": "a\tx y\t1\tp\nb\tz\t2\tq\n"}
        for cut in 'c "x y', 'c "x yd "z" 3':
            for job, output in jobs.items():
                write("in", gzip.compress(f"{good[0]}\r\n{cut}\r\n{good[1]}\r\n".encode()))
                options = *job.split(), "--input-format=csv", "--field-separator= "
                self.refused("line 2: the line is cut off", *options)
                self.assertEqual(self.job(*options, "--skip-bad=1").decode(), output, job)

    def test_a_live_log(self):
        write("in", f"{access_line(1)}\n{access_line(2)[:-3]}\n{access_line(3)[:-3]}")
        self.assertEqual(self.job(*QUOTED, "--by=10", "--growing", "--skip-bad=1"), b"Agent 1 (X11)\t1\n")

    def test_other_separators_still_fail(self):
        write("in", 'a,"x\nb,"y"\n')
        self.refused("text follows a closing quote", "--input-format=csv", "--by=1", "--skip-bad=9")


class Headers(JobCase):
    def test_a_word_before_the_names_is_refused(self):
        write("other", "k\tw\n")
        for text, options in (("#fields\tk\tv\tw\n#types\ta\tb\tc\na\t1\t2\n", []),
                              ("#Fields: k v w\na 1 2\n", [BLANKS]),
                              ("#,k,v,w\na\na,1,2\n", ["--input-format=csv"])):
            write("in", text)
            for job in ["--by=k"], ["--where=k=a"], ["--sort-key=k"]:
                self.refused("the names may be off by one", "--header", "--skip-bad=9", *options, *job)
        write("in", "#id,k,v\n1,a\n2,a,5\n")
        self.refused("the row has 2 fields", *CSV, "--by=k")

    def test_names_need_the_width_of_the_header(self):
        for rows in "a 1\nb 2\n", "x a 1 2\nx b 2 3\n":
            write("in", "k v w\n" + rows)
            for job in "--where=v~.", "--by=w":
                self.refused("line 2: the row has . fields, but the header has 3", "--header", BLANKS, job)
            self.job("--header", BLANKS, "--by=1")


class MissingFields(JobCase):
    def test_short_lines_equal_awk(self):
        rng = random.Random(1)
        write("in", "".join(" ".join(str(rng.randrange(3)) for _ in range(rng.randint(1, 4))) + "\n"
                            for _ in range(500)))
        sums = """awk '{s[$%d] += $%d} END {for (k in s) print k "\t" s[k]}' in | LC_ALL=C sort"""
        jobs = {"--by=3 --compute=sum:4": sums % (3, 4), "--reduce=sum --columns=3,2": sums % (3, 2),
                "--where=3=": """awk '$3 == ""' in""", "--where=3!~1 --columns=4,1": "awk '$3 !~ 1 {print $4, $1}' in",
                "--where=4>0": "awk '$4 > 0' in", "--sort-key=3,3": "sort -s -k3,3 in"}
        for job, command in jobs.items():
            self.assertEqual(self.job(*job.split(), BLANKS, "--split-size=1k"), tool("sh", "-c", command), job)
        short = int(tool("awk", "NF < 3 { n++ } END { print n }", "in"))
        self.assertIn(f"{short} rows with a missing field", self.said)


class QuietNights(JobCase):
    def test_the_report_is_empty(self):
        jobs = ["--where=level=error --by=error.code", "--where=level=error --where=error.code>=500 --by=hour:error.at",
                "--where=error.code>=500 --where=error.code!= --by=hour:error.at --limit=3",
                "--where=level=error --sort-key=error.code", "--where=level=error --columns=error.code",
                "--where=level=error --by=error.code --then --header --sort-key=count:nr"]
        for job in jobs:
            write("in", '{"level":"error","error":{"code":500,"at":1717143300}}\n')
            self.assertNotEqual(self.job(JSONL, *job.split()), b"")
            write("in", '{"level":"info"}\n{"level":"in\n')
            self.assertEqual(self.job(JSONL, "--skip-bad=1", *job.split(), warning="no line has the path"), b"")

    def test_a_path_that_drops_the_rows_keeps_the_report(self):
        write("in", '{"level":"error","code":500}\n{"level":"info"}\n')
        report = self.job(JSONL, "--where=level=error", "--by=code")
        for job in ("--where=levle=error --by=code", "--where=level=error --where=cdoe>=500", "--where=levle~e --by=at",
                    "--where=level!= --where=levle=error --sort-key=code", "--where=1=error --columns=code"):
            self.refused("no line has the path '(levle|cdoe|1)', so nothing was published", JSONL, *job.split())
            self.assertEqual(parts(), report)
        advice = shlex.split(re.search(r"add (--where \S+)", self.said)[1])
        self.assertEqual(self.job(JSONL, *job.split(), *advice, warning="no line has the path"), b"")

    def test_skipped_matches_still_fail(self):
        write("in", '{"level":"info"}\n{"level":"in\n{"level":"error","ms":"slow"}\n')
        self.refused("had to be skipped", JSONL, "--skip-bad=9", "--where=level=error", "--compute=sum:ms")

    def test_an_access_log_with_a_cut_line(self):
        write("in", f"{access_line(1)}\n{access_line(2)[:-3]}\n")
        self.assertEqual(self.job(*QUOTED, "--skip-bad=1", "--where=7>=500", "--by=1", warning="no row passes"), b"")


class Rankings(JobCase):
    def test_the_top_rows_take_one_job(self):
        rng = random.Random(1)
        rows = [(f"client {rng.randrange(60000)}", rng.randrange(-9, 999)) for _ in range(90000)]
        write("in", "client,size\n" + "".join(f"{client},{size}\n" for client, size in rows))
        sums = collections.Counter()
        for client, size in rows:
            sums[client] += size
        ranked = [f"{client}\t{sums[client]}" for client in sorted(sorted(sums), key=sums.get, reverse=True)]
        job = *CSV, "--by=client", "--compute=sum:size", "--memory=8M", "--split-size=500k"
        self.assertEqual(self.job(*job, "--sort-key=sum_size:r").decode().splitlines(), ranked)
        self.assertEqual(self.job(*job, "--sort-key=sum:size:nr", "--limit=10", "--reducers=auto", how="--workers=2")
                         .decode().splitlines(), ranked[:10])
        self.assertEqual(counters()["output_lines"], 10)
        self.assertEqual(self.job(*job, "--limit=2").decode().splitlines(), sorted(ranked)[:2])

    def test_names_positions_and_formats(self):
        write("in", 'Code,v\n10,1\n9,1\n9,\n"a\tb",5\n200,\n')
        job = *CSV, "--by=1", "--compute=count,max:v"
        orders = {"code:n": '9 10 200 "a', "2,2nr 1nr": '9 200 10 "a', "max_v:r Code:n": '"a 9 10 200',
                  "1,1V": '9 10 200 "a'}
        for keys, order in orders.items():
            rows = self.job(*job, *(f"--sort-key={key}" for key in keys.split())).decode().splitlines()
            self.assertEqual([row.split("\t")[0] for row in rows], order.split(), keys)
        self.assertEqual(self.job(*job, "--sort-key=count:r", "--limit=1", "--output-format=csv"),
                         b"Code,count,max_v\n9,2,1\n")
        self.assertEqual(self.job(*job, "--sort-key=count:r", "--limit=1", "--then", "--columns=2"), b"2\n")
        self.refused("has the columns 'Code,count,max_v'", *job, "--sort-key=4,4")


class Periods(JobCase):
    def test_every_form_of_time_equals_python(self):
        rng = random.Random(1)
        first = datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC)
        seconds = [rng.choice([-rng.randrange(10 ** 9), rng.randrange(21 * 10 ** 8, 10 ** 10),
                               951782400 + rng.randrange(-99999, 99999)]) for _ in range(2000)]
        times = [(first + datetime.timedelta(seconds=n)).astimezone(
            datetime.timezone(datetime.timedelta(minutes=rng.choice([0, 120, -210])))) for n in seconds]
        apache = [f"{time:%d/%b/%Y:%T %z}" for time in times]
        logs = [([JSONL, "--type=t=time:%s"], "t",
                 [json.dumps({"t": rng.choice([n, n + 0.5, str(n), f"{n}000e-3"])}) for n in seconds]),
                ([JSONL], "a.t", [json.dumps({"a": {"t": text}}) for text in apache]),
                (CSV, '"t, UTC"', ['"t, UTC"', *(time.isoformat() for time in times)]),
                ([BLANKS], "4", [access_line(1, text) for text in apache]),
                ([*QUOTED, "--missing=x"], "4", [access_line(1, text) for text in apache]),
                ([BLANKS], "2", [f"a {time:%F %T %z} b" for time in times]),
                ([BLANKS], "3", [f"a b [{time:%FT%T %z}] -0100" for time in times]),
                (["--field-separator= ", "--where=1=a"], "2", [f"a {time:%F %I:%M:%S %p %z}" for time in times]),
                ([BLANKS], "1", [f"{time.astimezone(datetime.UTC):%F %T} -1234" for time in times]),
                ([BLANKS], "1", [f"{time.astimezone(datetime.UTC):%F %T},123 INFO" for time in times])]
        for options, column, lines in logs:
            write("in", "\n".join(lines))
            for period, length in PERIODS.items():
                keys = (time.astimezone(datetime.UTC).isoformat()[:length] + ":00" * (period == "hour")
                        for time in times)
                result = self.job(*options, f"--by={period}:{column}")
                self.assertEqual(result, counted(keys), (period, lines[1]))
            self.assertEqual("converted to UTC" in self.said, column not in ("t", "1"))

    def test_other_keys_headers_and_empty_cells(self):
        write("in", "t,s\n2024-05-31T23:30-01:00,a\n,a\n 2024-06-02 ,a\n")
        self.assertEqual(self.job(*CSV, "--by=s,month:t", "--sort-key=month:t", "--output-header"),
                         b"s\tmonth_t\tcount\na\t2024-06\t2\na\t\t1\n")

    def test_a_cell_that_is_no_time_is_bad(self):
        for cell in ("17171433000", "2024-02-30", "[31/Mai/2024:08:15:00", "[31/May/2024:08:15:00 +2", "1e99", ".",
                     "+0200]", "-0700]"):
            write("in", f"1717143300\n{cell}\n")
            self.refused("line 2: .* is not a time", BLANKS, "--by=day:1")

    def test_a_line_that_is_cut_inside_its_time_is_bad(self):
        for time in "31/May/2024:08:15:00 +0230", "2024-05-31 08:15:00 +0230", "1717134300":
            line = f"a [{time}] b"
            write("in", "".join(line[:n] + "\n" for n in range(3, len(line) + 1)))
            for options in [BLANKS], QUOTED, [BLANKS, "--compute=count:3"]:
                self.assertRegex(self.job(*options, "--by=hour:2", "--skip-bad=99"), rb"\A2024-05-31T05:00\t\d\n\Z")
                self.assertEqual(counters()["table_rows_used"], 3)

    def test_a_column_may_have_that_very_name(self):
        write("in/a", "day:t,t\nmon,0\n")
        self.assertEqual(self.job(*CSV, "--by=day:t"), b"mon\t1\n")
        write("in/a", '{"t":0}\n{"day:t":"mon","t":0}\n')
        self.assertEqual(self.job(JSONL, "--by=day:t"), b"\t1\nmon\t1\n")


class Defaults(JobCase):
    def test_the_options_choose_the_mapper(self):
        lines = ['{"s": 500, "t": 10}\n', '{"s": 200}\n', '{"t": 9,  "s": 503}\n']
        write("in", "".join(lines))
        jobs = {"--where=s>=500": lines[0] + lines[2], "--where=s>=500 --sort-key=t": lines[2] + lines[0],
                "--sort-key=s:r --limit=1": lines[2], "--columns=s": "500\n200\n503\n", "--compute=max:t": "10\n",
                "--columns=s --sort-key=s": "200\n500\n503\n", "--columns=s --where=s=200 --reduce=count": "200\t1\n"}
        for job, output in jobs.items():
            self.assertEqual(self.job(JSONL, *job.split()).decode(), output, job)
        self.refused("needs --map", JSONL, "--limit=1", status=2)

    def test_more_parts_than_a_job_makes(self):
        write("in", "a\nb\n")
        for job in "--compute=count", "--by=1 --sort-key=count", "--app=sort --limit=2":
            output = self.job(*job.split())
            self.assertEqual(self.job(*job.split(), "--reducers=3", warning="one part instead of 3"), output)
            self.assertEqual(len(list(Path("out").glob("part-*"))), 1)


class Resuming(JobCase):
    def test_a_job_of_this_release_keeps_its_tasks(self):
        write("in", '{"v":10}\n{"v":9}\n')
        job = JSONL, "--sort-key=v", "--then", "--map=test -e go && cat", "--reducers=0"
        self.job(*job, status=1)
        write("go", "")
        self.assertNotIn("previous release", self.mr("run", "--resume=out", "--local"))
        self.assertEqual(parts(), b'{"v":9}\n{"v":10}\n')


unittest.main()
