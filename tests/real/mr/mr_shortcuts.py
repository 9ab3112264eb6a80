"""Guessed cuts in CSV files and rows dropped for --limit change no result."""
import json
import os
import random
import subprocess
import unittest
from pathlib import Path

from deadlines import scaled
from mr_case import QFS, JobCase, counters, failpoint, parts, write

CSV = ("--input-format=csv", "--header")
SUM = ("--app=summary", "--by=shop", "--compute=sum:units", "--split-size=200K", *CSV)
JOIN = ("--app=join", "--with=shops", "--on=shop", "--split-size=200K", *CSV)
SCANS = ("--map=cat", "--reducers=0", "--split-size=200K", *CSV)
BY_TOWN = ("--app=summary", "--header", "--by=town", "--compute=sum:units")
ROWS = 30000
RESTARTS = "starts again"
HOSTS = "--hosts=127.0.0.2:1,127.0.0.3:1"
# It stands in for ssh.
SSH = '#!/bin/sh\nwhile [ "$1" != -- ]; do shift; done\nexec sh -c "$3"\n'


def write_sales(units=lambda n: 1, note=lambda n: "nothing to say about this sale"):
    write("in", "shop,units,note\n" + "".join(f"{n % 3},{units(n)},{note(n)}\n" for n in range(ROWS)))
    write("shops", "shop,town\n0,Oslo\n1,Oslo\n2,Bergen\n")


def table_in_a_field(n):
    """The lines around the first cut look like rows."""
    return '"' + "7,1000,inner\n" * 20000 + '"' if n == 1000 else "nothing to say about this sale"


class Shortcuts(JobCase):
    def interrupt(self, *args, step):
        command = [os.environ["FAILPOINTS"], "mr", "run", "--input=in", "--output=out", "--workers=1", *args]
        Path("stopped").unlink(missing_ok=True)
        subprocess.run(command, env=failpoint("scribe", step), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                       timeout=scaled(60), check=False)
        self.assertTrue(Path("stopped").exists())
        self.assertFalse(Path("out").exists())

    def on_hosts(self, *args):
        write("bin/ssh", SSH, 0o755)
        command = [QFS, "mr", "run", "--input=in", "--output=out", "--replace", HOSTS, *args]
        done = subprocess.run(command, env=dict(os.environ, PATH=f"{os.getcwd()}/bin:{os.environ['PATH']}"), text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=scaled(60), check=False)
        self.assertEqual(done.returncode, 0, done.stdout)
        self.assertIn(RESTARTS, done.stdout)


class Cuts(Shortcuts):
    TOTALS = b"0\t10000\n1\t10000\n2\t10000\n"

    def cuts(self, job=SUM):
        plan = json.loads(self.mr("run", "--input=in", "--output=out", "--dry-run", "--json", *job))
        return [split["offset"] for split in plan["splits"]]

    def test_the_guesses_are_the_cuts_of_a_scan(self):
        notes = ("plain", '"late,\ndamaged"', '"ends in a line end\n"', '"a ""quote"",\r\nand more"', '""', '5" nail',
                 '"' + "a long text, with, commas, in it\n" * 100 + '"')
        write_sales(note=lambda n: notes[n % 6 if n % 100 else 6])
        self.assertGreater(len(self.cuts()), 5)
        self.assertEqual(self.cuts(), self.cuts(SCANS))
        self.assertEqual(self.job(*SUM), self.TOTALS)
        self.assertNotIn(RESTARTS, self.said)

    def test_a_wrong_guess_is_noticed(self):
        write_sales(note=table_in_a_field)
        self.assertNotEqual(self.cuts(), self.cuts(SCANS))
        for how, more in ("--local", ("--skip-bad=100000",)), ("--workers=2", ()):
            self.assertEqual(self.job(*SUM, *more, how=how), self.TOTALS)
            self.assertIn(RESTARTS, self.said)
            self.assertEqual(counters()["table_rows_read"], ROWS + 1)
        self.on_hosts(*SUM)
        self.assertEqual(parts(), self.TOTALS)
        self.assertEqual(self.job(*JOIN, "--then", *BY_TOWN, how="--workers=2"), b"Bergen\t10000\nOslo\t20000\n")

    def test_a_wrong_guess_is_noticed_after_a_resume(self):
        write_sales(note=lambda n: table_in_a_field(n - 28000))
        self.interrupt(*SUM, step=1)
        self.assertIn(RESTARTS, self.mr("run", "--resume=out"))
        self.assertEqual(parts(), self.TOTALS)

    def test_a_command_that_may_have_effects_gets_only_whole_records(self):
        write_sales(note=table_in_a_field)
        self.job("--map=tee -a seen", "--reducers=0", "--split-size=200K", "--input-format=csv", "--attempts=2")
        self.assertEqual(Path("seen").read_bytes(), Path("in").read_bytes())

    def test_a_damaged_file_is_refused_with_its_first_fault(self):
        write_sales(note=lambda n: '"closed"early' if n in (100, 20000) else "nothing to say about this sale")
        self.refused("in, line 102: text follows a closing quote", *SUM)
        self.assertEqual(list(Path().glob(".out*")), [])

    def test_a_bad_row_does_not_restart_the_job(self):
        write_sales(units=lambda n: "many" if n == 20000 else 1)
        self.job(*SUM, status=1, how="--workers=2")
        self.assertRegex(self.said, "(?s)line 20002: 'many'.*to resume")
        self.assertNotIn(RESTARTS, self.said)


class Limits(JobCase):
    def test_a_ranking_has_the_first_rows_of_the_whole_order(self):
        """Most rows are dropped without a key. The numbers have ties, several scales and other spellings."""
        generator = random.Random(1)
        cells = [f"{generator.uniform(-50, 50):.{n % 3}f}" if n % 1000 else f"{n % 7}e1" for n in range(ROWS)]
        rows = [f"{n},{cell}\n" for n, cell in enumerate(cells)]
        write("in", "id,value\n" + "".join(rows))
        for option, sign, limit in ("n", 1, 300), ("nr", -1, 5), ("gr", -1, 5000):
            ranked = sorted(range(10, ROWS), key=lambda n, sign=sign: sign * float(cells[n]))
            result = self.job("--app=sort", *CSV, f"--sort-key=value:{option}", f"--limit={limit}", "--where=id>=10")
            self.assertEqual(result.decode(), "".join(rows[n] for n in ranked[:limit]))
            expected = {"map_output_pairs": ROWS - 10, "table_rows_filtered": 10, "table_rows_read": ROWS + 1}
            self.assertEqual(counters(), counters() | expected)

    def test_a_ranking_of_groups_has_the_first_of_the_whole_order(self):
        generator = random.Random(1)
        values = {f"key {n:05}": generator.randrange(-2000, 2000) for n in range(ROWS)}
        write("in", "key,value\n" + "".join(f"{key},{value}\n" for key, value in values.items()))
        for option, sign in ("", 1), (":r", -1):
            ranked = sorted(values, key=lambda key, sign=sign: sign * values[key])
            result = self.job("--app=summary", *CSV, "--by=key", "--compute=sum:value,count", "--limit=20",
                              f"--sort-key=sum_value{option}")
            self.assertEqual(result.decode(), "".join(f"{key}\t{values[key]}\t1\n" for key in ranked[:20]))

    def test_a_row_beyond_the_limit_is_still_examined(self):
        for row, error in ("0,1,extra", "has 3 fields"), ('0,"2,5"\n0,1.234', "'1.234' is ambiguous"):
            write("in", "id,value\n" + "".join(f"{n},{n % 1000}.5\n" for n in range(ROWS)) + row + "\n" + "0,0\n" * 100)
            self.refused(error, "--app=sort", *CSV, "--sort-key=value:nr", "--limit=1")


class Pass(JobCase):
    """The pass takes no row near the end of a chunk, so tasks of one row give the mapper's own result."""

    CELLS = {"k": ["a", "b", '"a"', " a", "", "é", "e\u0301", '"x,y"', '"q""r"', '"t\tab"', '5" nail'],
             "n": ["1", "01", "-2.5", "10", "1e1", "", '"7"', " 8 ", "NA", "0.50", '"1,000.5"'],
             "d": ["2024-05-31", "2023-12-01", '"2024-01-01"', "", "2024-05-31 08:15 CEST", "2024-05-31T06:15:00.5Z"],
             "t": ["plain", '"two\nlines"', '"a ""b"""', "", "ü", '"c, d"', " padded "]}
    JOBS = ["--by=k --compute=count,count:t", "--by=k,day:d --missing=NA --compute=sum:n",
            "--sort-key=d --sort-key=n:nr", "--columns=t,n,k --sort-key=k:r --sort-key=n:n --where=d!=",
            "--sort-key=n:nr --limit=9", "--by=k --sort-key=d:t --sort-key=n:n --reduce=cat",
            "--by=month:d,k --columns=n,k,d --sort-key=t:f --reduce=cat", "--where=t~a --sort-key=1"]

    def test_it_agrees_with_the_mapper(self):
        for seed, end in enumerate(["\n", "\r\n"]):
            rng = random.Random(seed)
            rows = [",".join(map(rng.choice, self.CELLS.values())) for _ in range(60)]
            write("in", end.join(["k,n,d,t", *rows, ""]))
            for job in self.JOBS:
                results = [(self.job(*CSV, *job.split(), f"--task-records={records}"),
                            {name: n for name, n in counters().items() if name.startswith("table_")})
                           for records in (1, 100)]
                self.assertEqual(*results, job)


if __name__ == "__main__":
    unittest.main()
