"""Compares summaries with SQLite and with Python's decimal module."""
import csv
import datetime
import decimal
import io
import os
import random
import re
import sqlite3
import unittest
from pathlib import Path
from unittest import mock

from mr_case import QFS, JobCase, counters, parts, script, tool, write
from mr_summaries import summarize

CSV = "--input-format=csv", "--header"
SUMMARY = "--app=summary", *CSV
SALES = 'town,units,day\nOslo,1,2024-05-02\n"Lee\tBo",NA,2023-12-31\nOslo,2.5,2024-04-30\nRome,9,\n'
CONDITIONS = {"a=x": "a = 'x'", "b!=": "b != ''", "n>0": "n > 0", "n<=25": "n <= 25", "p >= -3.5": "p >= -3.5",
              "p<10": "p < 10", "a~^[xy]": "a glob '[xy]*'", "b!~,": "b not glob '*,*'",
              "d>2024-06-15": "d > '2024-06-15'"}
FIGURES = ["count", "count:d", "min:d", "max:d",
           *(f"{function}:{column}" for function in ("count", "sum", "min", "max", "mean") for column in "np")]


def as_sql(figure):
    function, _, column = figure.partition(":")
    return f"{dict(sum='total', mean='avg').get(function, function)}({column or '*'})"


def random_row(rng):
    keys = rng.choices(["x", "y", "", "a,b", 'q"', '"q', "t\tab", "two\nlines", "Köln", "long" * 9, "1.1", "1.10"], k=2)
    values = [rng.randrange(-99, 99), f"{rng.uniform(-50, 50):.{rng.randrange(5)}f}",
              f"2024-{rng.randint(1, 12):02}-{rng.randint(1, 28):02}"]
    return ["row", *keys, *(None if rng.random() < 0.15 else value for value in values)]


class Results(JobCase):
    def test_random_tables_equal_sqlite(self):
        for seed in range(80):
            rng = random.Random(seed)
            rows = [random_row(rng) for _ in range(rng.choice([1, 20, 600]))]
            with open("in", "w", newline="", encoding="utf-8") as file:
                writer = csv.writer(file, quoting=rng.choice([csv.QUOTE_MINIMAL, csv.QUOTE_ALL]),
                                    lineterminator=rng.choice(["\n", "\r\n"]))
                writer.writerow("iabnpd")
                writer.writerows([rng.choice(["", "NA", "-"]) if c is None else c for c in row] for row in rows)
            db = sqlite3.connect(":memory:")
            db.execute("create table t (i, a text, b text, n integer, p real, d text)")
            db.executemany("insert into t values (?, ?, ?, ?, ?, ?)", rows)
            keys, figures = rng.sample("ab", rng.randrange(3)), rng.sample(FIGURES, rng.randint(1, 6))
            conditions = rng.sample(sorted(CONDITIONS), rng.randrange(3))
            wanted = db.execute(f"select {','.join([*keys, *map(as_sql, figures)])} from t "
                                f"where {' and '.join(['1', *map(CONDITIONS.get, conditions)])} "
                                + (f"group by {','.join(keys)} order by {','.join(keys)}" if keys else "")).fetchall()
            self.mr("run", "--local", "--input=in", "--output=out", "--replace", *SUMMARY, "--missing=NA,-",
                    f"--compute={','.join(figures)}", *(f"--by={key}" for key in keys), "--output-format=csv",
                    *(f"--where={c}" for c in conditions), f"--split-size={rng.choice(['2k', '1M'])}")
            header, *found = csv.reader(io.StringIO(parts().decode(), newline=""))
            self.assertEqual(header, keys + [figure.replace(":", "_") for figure in figures])
            for ours, theirs in zip(sorted(found), wanted, strict=True):
                for cell, value in zip(ours, theirs, strict=True):
                    if isinstance(value, (int, float)):
                        self.assertAlmostEqual(float(cell), value, msg=seed)
                    else:
                        self.assertEqual(cell, value or "", seed)

    def test_figures_are_exact(self):
        rng = random.Random(1)
        short = ["7", "7.00", "-0.0", "-.25", "007", "", "9" * 18, "-" + "9" * 18, "." + "0" * 16 + "1"]
        other = ["+3", "5.", "1e6", "2E-40", "9" * 38, " 4 ", "1e1000", "1e-1000"]
        groups = {f"k{n:03}": rng.choices(short + other * (n % 2), k=rng.randint(1, 9)) for n in range(600)}
        groups["overflow"] = ["9" * 18] * 4000 + short
        rows = [f"{key},{value}\n" for key, values in groups.items() for value in values]
        rng.shuffle(rows)
        write("in", "k,v\n" + "".join(rows))
        wanted = [[key, f"{sum((decimal.Decimal(v) for v in values if v), decimal.Decimal(0)):f}",
                   *(summarize(name, values) for name in ("min", "max", "mean"))] for key, values in groups.items()]
        for size in "9k", "1M":
            out = self.job(*SUMMARY, "--by=k", "--compute=sum:v,min:v,max:v,mean:v", f"--split-size={size}",
                           "--reducers=3", how="--workers=2")
            for ours, theirs in zip(sorted(out.decode().splitlines()), wanted, strict=True):
                self.assertEqual(ours.split("\t"), theirs)

    def test_keys_that_begin_to_repeat_late(self):
        count = 280_000
        write("in", "k,v\n" + "".join(f"{key:06},{key + turn}\n" for turn in (1, 0) for key in range(count)))
        for job, line in (("--by=k --compute=count,sum:v,max:v", lambda n: f"{n:06}\t2\t{2 * n + 1}\t{n + 1}\n"),
                          ("--map=identity --reduce=min", lambda n: f"{n:06}\t{n}\n")):
            self.assertTrue(self.job(*CSV, *job.split()).decode() == "".join(map(line, range(count))))
            self.assertEqual(counters()["map_output_pairs"], 2 * count)
            if job.startswith("--by"):
                self.assertGreater(counters()["reduce_input_pairs"], count)

    def test_random_values_while_the_table_pauses(self):
        rng = random.Random(1)
        once = [f"{key},1\n" for key in range(275_000)]
        groups = {f"k{n:03}": rng.choices(["", "7", "7.00", "-.25", "9" * 18, "9" * 38, "1e6"], k=rng.randint(1, 9))
                  for n in range(600)}
        rows = [f"{key},{value}\n" for key, values in groups.items() for value in values]
        rng.shuffle(rows)
        write("in", "".join(["k,v\n", *rows[:500], *once, *rows[500:]]))
        out = self.job(*SUMMARY, "--by=k", "--compute=count,min:v,max:v,mean:v").decode().splitlines()
        self.assertEqual([line.split("\t") for line in out[len(once):]],
                         [[key, str(len(values)), *(summarize(name, values) for name in ("min", "max", "mean"))]
                          for key, values in groups.items()])
        self.assertGreater(counters()["reduce_input_pairs"], len(once) + 3 * len(groups))

    def test_dates_are_compared_as_instants(self):
        rng = random.Random(1)
        groups = {}
        for n in range(200):
            start = datetime.datetime(rng.choice([1900, 2000, 2023, 2024]), n % 12 + 1, 1, tzinfo=datetime.UTC)
            times = sorted(start + datetime.timedelta(hours=rng.uniform(-9, 9)) for _ in range(4))
            zones = (datetime.timezone(datetime.timedelta(minutes=30 * rng.randint(-24, 24))) for _ in times)
            groups[f"{n:03}"] = [t.astimezone(zone).isoformat(rng.choice("T ")) for t, zone in zip(times, zones)]
        write("in", "k,t\n" + "".join(f"{k},{t}\n" for k, times in groups.items() for t in rng.sample(times, 4)))
        self.assertEqual(self.job(*SUMMARY, "--by=k", "--compute=min:t,max:t").decode(),
                         "".join(f"{key}\t{times[0]}\t{times[-1]}\n" for key, times in groups.items()))
        for cell, message in ("2023-02-29", "line 3: .* or a date"), ("0", "both dates and numbers"):
            write("in", f"t\n2024-02-29\n{cell}\n")
            self.refused(message, *SUMMARY, "--compute=max:t")

    def test_many_keys_stay_within_the_memory(self):
        keys = [f"key {n:06}" for n in range(150000)]
        write("in", "k,v,d\n" + "".join(f"{key},{v},2024/05/0{v}\n" for v in (1, 2) for key in keys))
        peaks = []
        for memory in "8M", "256M":
            tool("time", "-o", "peak", "-f", "%M", QFS, "mr", "run", "--local", "--input=in", "--output=out",
                 "--replace", *SUMMARY, "--by=k", "--compute=count,mean:v,max:d", f"--memory={memory}")
            peaks.append(int(Path("peak").read_text()))
            self.assertTrue(parts().decode() == "".join(f"{key}\t2\t1.5\t2024/05/02\n" for key in keys))
            self.assertEqual(counters()["reduce_input_pairs"] > len(keys), memory == "8M")
        if b"libasan" not in tool("ldd", QFS):
            self.assertLess(peaks[0], min(32 * 1024, peaks[1] / 2))

    def test_the_next_job_gets_the_header_and_the_quotes(self):
        write("in", SALES)
        write("other", 'town,land\n"Lee\tBo",X\n')
        first = *SUMMARY, "--by=1", "--compute=count,sum:units", "--missing=NA", "--reducers=2", "--then", "--header"
        self.assertEqual(self.job(*first, "--app=sort", "--sort-key=sum_units:n", "--limit=2", "--output-format=csv"),
                         b'town,count,sum_units\n"Lee\tBo",1,0\nOslo,2,3.5\n')
        self.assertEqual(self.job(*first, "--app=summary", "--where=count<2", "--compute=max:sum_units"), b"9\n")
        self.assertEqual(self.job(*first, "--app=join", "--with=other", "--on=town", CSV[0]), b'"Lee\tBo"\t1\t0\tX\n')

    def test_a_log_and_an_empty_table(self):
        write("in", "/a 404 -\n/b 404 5\n/a 200 7\n/b 404 1\n")
        log = "--app=summary", "--field-separator= ", "--where=2=404", "--missing=-", "--compute=count,sum:3"
        self.assertEqual(self.job(*log, "--by=1", "--output-header"), b"1\tcount\tsum_3\n/a\t1\t0\n/b\t2\t6\n")
        self.assertEqual(self.mr("task", "--only=map:0", "--input=in", *log), "3\t6\n")
        write("in", "v\n")
        self.assertEqual(self.job(*SUMMARY, "--compute=count,min:v", warning="empty"), b"0\t\n")
        write("in", "")
        self.refused("no input has a header", *SUMMARY, "--compute=count,min:v")


class Options(JobCase):
    def test_where_applies_to_every_built_in_mapper(self):
        write("other", "town\nOslo\nRome\n")
        jobs = ("--app=wc", "--app=ii", "--app=sort", "--map=identity --reducers=0", "--map=identity --reduce=count",
                "--app=join --with=other --on=town", "--map=identity --reduce=mean --columns=town,units")
        for job in jobs:
            write("in", "town,units,day\n" + "Oslo,2.5,2024-04-30\nRome,9,\n" * 9)
            wanted = self.job(*job.split(), *CSV)
            write("in", SALES + SALES.split("\n", 1)[1] * 8)
            self.assertEqual(self.job(*job.split(), *CSV, "--where=units>2", "--missing=NA"), wanted, job)
        self.assertEqual(self.job("--app=grep", "--set=pattern=2024", "--where=units=1", *CSV).count(b"\n"), 9)

    def test_a_limit_gives_the_start_of_the_sorted_rows(self):
        rng = random.Random(1)
        write("in", "".join(f"{n}\t{rng.randrange(40)}\n" for n in range(3000)))
        for options in [], ["--sort-key=2,2nr"], ["--sort-key=2,2n", "--set=unique=1"]:
            job = "--app=sort", "--task-records=1000", *options
            rows = self.job(*job).splitlines()
            for limit in 1, 30, 5000:
                self.assertEqual(self.job(*job, f"--limit={limit}").splitlines(), rows[:limit])
                self.assertLessEqual(counters()["reduce_input_pairs"], 3 * limit)

    def test_the_advice_for_a_placeholder_works(self):
        write("in", SALES)
        self.refused("line 3: 'NA'", *SUMMARY, "--compute=sum:units")
        self.assertEqual(self.job(*SUMMARY, "--compute=sum:units", *re.search(r"--missing \S+", self.said)[0].split()),
                         b"12.5\n")

    def test_mistakes_are_named(self):
        write("in", SALES)
        mistakes = {"--compute=avg:units": "mean:COLUMN", "--compute=sum": "sum:COLUMN", "--by=town,": "invalid --by",
                    '--by="town': "invalid --by", "--by=city": "names 'city'", "--where=city=x": "--where names",
                    "--where=units": "quotes for the shell", "--where=town==x": "one of =", "--where=units>1,5": "1234",
                    "--where=town~(": "regular expression", "--where=town>1": "line 2: --where cannot compare 'Oslo'",
                    "--sort-key=town": "has the columns 'count'", "--columns=town": "omit --columns",
                    "--compute=sum:day": "not a number", "--compute=count" + ",count" * 1000: "at most 1000"}
        for option, message in mistakes.items():
            self.refused(message, *SUMMARY, option)
        self.refused("makes such a cell empty", *SUMMARY, "--missing=NA", "--where=units!=NA")
        self.assertEqual(self.job(*SUMMARY, "--missing=NA", "--where=units!="), b"3\n")
        self.refused("without quotes", *SUMMARY, '--where=town!="Oslo"')
        write("second", "units,town,day\n1,Oslo,\n")
        self.refused("differs from .* with --where", *SUMMARY, "--input=second", "--by=town", "--where=2=1")
        self.refused("only to the built-in", "--map=cat", "--reducers=0", "--where=1=x")
        self.refused("only to --app summary", "--app=sort", "--by=1")
        self.refused("built-in reducers are .*mean", "--map=identity", "--reduce=avg")
        self.refused("built-in applications are wc", "--app=wordcount")

    def test_doubtful_conditions_and_marks(self):
        write("in", 'k,2024\n a,"1.200,50"\nb,"900,00"\n')
        self.refused("'1.000' is ambiguous", *SUMMARY, "--where=2>1.000")
        self.assertEqual(self.job(*SUMMARY, "--where=2>1.000", "--decimal-mark=,", "--compute=sum:2024"), b"1200.50\n")
        self.refused("omit --decimal-mark", *SUMMARY, "--then", "--app=sort", "--decimal-mark=,")
        self.job(*SUMMARY, "--where=k!=A", warning="removed no row")

    def test_a_program_named_summary_has_precedence(self):
        write("in", "k\t1\n")
        script("bin/summary", "sed s/k/mine/")
        with mock.patch.dict(os.environ, PATH=f"{Path('bin').absolute()}:{os.environ['PATH']}"):
            self.assertEqual(self.job("--app=summary"), b"mine\t1\n")
            self.assertEqual(self.job("--app=summary", "--by=1"), b"k\t1\n")


unittest.main()
