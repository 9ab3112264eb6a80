"""--output-format csv keeps every cell, and no cell becomes a formula."""

import csv
import gzip
import io
import os
import random
import signal
import subprocess
import time
import unittest
import xml.etree.ElementTree as ET
from pathlib import Path

from deadlines import scaled
from mr_case import QFS, JobCase, parts, tool, write

IN = ("--input-format=csv", "--header")
OUT = "--output-format=csv"
SUM = ("--map=identity", "--reduce=sum")
FORMULAS = ["=1+1", "+A1", "-1+2", "@SUM(1,2)", " =2", "\t=3", '=HYPERLINK("http://example.invalid","x")']
NUMBERS = ["-5", "+7", "-0.25", "-1e3", "12"]


def table(rows, separator=","):
    text = io.StringIO()
    csv.writer(text, delimiter=separator).writerows(rows)
    return text.getvalue()


def rows_of(data):
    return list(csv.reader(io.StringIO(data.decode(), newline=""), strict=True))


def rows_below(header, unpack=bytes):
    """Returns the rows of all parts, each of which must start with the header."""
    tables = [rows_of(unpack(path.read_bytes())) for path in sorted(Path("out").glob("part-*"))]
    assert tables and all(rows[0] == header for rows in tables), [rows[:1] for rows in tables]
    return [row for rows in tables for row in rows[1:]]


class Cells(JobCase):
    def test_every_way_to_copy_a_table_keeps_its_cells(self):
        rng = random.Random(1)
        jobs = [
            ("--map=identity", "--reducers=0"),
            ("--app=identity", "--reducers=3"),
            ("--app=identity", "--partition=field:1"),
            ("--app=identity", "--sort-key=1,1r"),
            ("--map=identity", "--reduce=sort"),
            ("--app=sort", "--reducers=2"),
            ("--app=sort", "--sort-key=1,1"),
            ("--app=sort", "--set=key-bytes=2"),
            ("--map=sort", "--reduce=identity"),
            ("--map=sort", "--reduce=identity", "--sort-key=1,1"),
        ]
        for width, separator in (1, ","), (2, ","), (2, ";"), (2, "\t"), (3, ","), (3, ";"):
            header = ["k", 'a,"b', "c\td"][:width]
            cells = ["".join(rng.choices('a,;\t"\r\né', k=rng.randrange(4))) for _ in range(200 * width)]
            rows = [[f"{n:03}{cells[n]}", *cells[200 + n::200]] for n in range(200)]
            write("in", table([header, *rows], separator))
            for job in jobs:
                with self.subTest(width=width, separator=separator, job=job):
                    self.mr("run", "--local", "--replace", "--input=in", "--output=out", "--split-size=1k", *IN, OUT,
                            f"--field-separator={separator}", *job)
                    self.assertEqual(sorted(rows_below(header)), rows)

    def test_negative_amounts_stay_numbers(self):
        amounts = ["-5%", "+2.5 %", "-$1,200.50", "-1,50\u00a0€", "-£3"]
        formulas = ["-$A$1", "-5%+1", "=5%", "-$", "-$-1", "-A1%", "-$1:$2"]
        write("in", "".join(f"k\t{cell}\n" for cell in amounts + formulas))
        output = self.job("--map=cat", "--reducers=0", "--output-format=csv").decode()
        self.assertEqual([row[1] for row in csv.reader(output.splitlines())], amounts + ["'" + f for f in formulas])

    def test_keys_of_several_fields_and_empty_cells(self):
        rows = [["", "", ""], ["a,b", 'c"', "d,e"], ["x", "y", ""]]
        write("in", table([["p", "q", "r"], *rows]))
        self.job("--app=identity", "--key-fields=2", *IN, OUT)
        self.assertEqual(rows_below(["p", "q", "r"]), rows)
        self.assertEqual(self.job("--app=sort", "--columns=r", *IN, OUT), b'r\n""\n""\n"d,e"\n')

    def test_csv_is_advised_for_a_key_with_a_line_end(self):
        write("in", 'k,v\n"a\nb",1\n')
        self.refused("cannot carry; .*--output-format csv", *SUM, *IN)
        self.assertEqual(self.job(*SUM, *IN, OUT), b'k,v\n"a\nb",1\n')

    def test_totals(self):
        write("in", 'Sales\nTown;Day;Units\n"a\tb\nc";x,y;-1,5\n"a\tb\nc";x,y;0,25\n')
        for reducer, name, value in ("sum", "Units", "-1.25"), ("max", "Units", "0.25"), ("count", "count", "2"):
            columns = "--columns=town" + ",units" * (reducer != "count")
            self.job("--map=identity", "--reduce", reducer, columns, *IN, OUT, warning="assumed")
            self.assertEqual(rows_below(["Town", name]), [["a\tb\nc", value]])
        out = self.job(*SUM, "--columns=day,day,units", "--key-fields=2", *IN, OUT, warning="assumed")
        self.assertEqual(out, b'Day,Day,Units\n"x,y","x,y",-1.25\n')

    def test_csv_that_is_read_as_lines_is_refused(self):
        write("in", "k,v\na,1\n")
        job = "--app=sort", "--header", OUT
        self.refused("only one field.*--input-format csv", *job)
        self.assertEqual(self.job(*job, "--input-format=csv"), b"k,v\na,1\n")
        self.assertEqual(self.job("--app=sort", *IN, "--output-header", "--then", *job), b"k,v\na,1\n")

    def test_other_programs_are_divided_at_tabs(self):
        write("in", 'b\t"x",y\t=1\na\t\n')
        self.assertEqual(self.job("--map=cat", "--reducers=0", OUT), b'b,"""x"",y","\'=1"\na,\n')
        for header in 'k,"v,w",z', "k\tv,w\tz":
            out = self.job("--map=cat", "--reduce=sed s/a.$/a/", OUT, f"--output-header={header}")
            self.assertEqual(out, b'k,"v,w",z\na\nb,"""x"",y","\'=1"\n')
        self.assertEqual(self.job("--app=wc", OUT), b"a,1\nb,1\nx,1\ny,1\n")
        write("in", "k,v\na,1\n")
        self.refused("divides a program's lines at TABs", "--map=cat", "--reducers=0", *IN, OUT)
        self.assertEqual(self.job("--map=tr , '\\t'", "--reducers=0", *IN, OUT, "--output-header"), b"k,v\na,1\n")


class Formulas(JobCase):
    def setUp(self):
        super().setUp()
        self.rows = [[cell] for cell in FORMULAS + NUMBERS]
        write("in", table([["=name"], *self.rows]))

    def spreadsheet(self):
        """Returns the type and the text of each cell as Gnumeric reads it. A formula has no type."""
        write("part.csv", parts())
        tool("ssconvert", "--export-type=Gnumeric_XmlIO:sax:0", "part.csv", "sheet.xml")
        kinds = {"40": "number", "60": "text", None: "formula"}
        cells = ET.parse("sheet.xml").iter("{http://www.gnumeric.org/v10.dtd}Cell")
        return [(kinds[cell.get("ValueType")], cell.text) for cell in cells]

    def test_text_stays_text_and_numbers_stay_numbers(self):
        self.job("--map=identity", "--reducers=0", *IN, OUT, "--columns=1,1")
        self.assertEqual(rows_below(["'=name"] * 2), [["'" + f] * 2 for f in FORMULAS] + [[n] * 2 for n in NUMBERS])
        cells = self.spreadsheet()[2::2]
        self.assertEqual(cells[: len(FORMULAS)], [("text", formula) for formula in FORMULAS])
        numbers = [(kind, float(text)) for kind, text in cells[len(FORMULAS):]]
        self.assertEqual(numbers, [("number", float(n)) for n in NUMBERS])

    def test_the_option_keeps_the_bytes(self):
        self.job("--map=identity", "--reducers=0", *IN, OUT, "--keep-formulas")
        self.assertEqual(rows_below(["=name"]), self.rows)
        self.assertIn(("formula", "=1+1"), self.spreadsheet())
        self.refused("only to --output-format csv", "--app=sort", "--keep-formulas")

    def test_only_the_last_job_of_a_chain_adds_apostrophes(self):
        first = "--map=identity", "--reducers=0", *IN, OUT, "--then", "--map=identity", "--reducers=0", OUT
        self.job(*first, "--header", "--keep-formulas")
        self.assertEqual(rows_below(["=name"]), self.rows)
        self.assertEqual(rows_of(self.job(*first))[0], ["'=1+1"])


class Workers(JobCase):
    def test_large_map_tasks_on_launched_workers_give_each_part_one_header(self):
        os.chdir(os.environ["M"])
        rows = [[f"={n}", "a,b" * 200] for n in range(12000)]
        write("in", table([["Notes"], ["ID", "TEXT"], *rows], ";"))
        self.job("--map=identity", "--reducers=0", "--columns=id,text", "--split-size=1500k", *IN, OUT,
                 f"--listen=unix:{os.environ['WORK']}/socket", how="--hosts=localhost:2", warning="assumed")
        self.assertTrue(rows_below(["ID", "TEXT"]) == [["'" + key, text] for key, text in rows])

    def test_a_resumed_chain_reads_and_writes_tables_as_it_began(self):
        rows = [[f"={n:04},x", f"{n}.5"] for n in range(2000)]
        write("in", table([["Sales"], ["TOWN", "UNITS"], *rows], ";"))
        write("hold", "")
        # The combiner stops each map task of the first job until the file is gone.
        stall = "[ ! -e hold ] || { touch held; sleep 600; }; cat"
        command = [QFS, "mr", "run", "--input=in", "--output=out", "--workers=1", "--split-size=8k", *IN, *SUM]
        command += ["--columns=town,units", "--combine", stall, "--output-header", "--then", "--app=sort", "--header"]
        command += ["--sort-key=units:n", "--reducers=3", OUT, "--compress=gzip"]
        with subprocess.Popen(command, start_new_session=True, stderr=subprocess.DEVNULL) as job:
            deadline = time.monotonic() + scaled(60)
            while not os.path.exists("held") and job.poll() is None and time.monotonic() < deadline:
                time.sleep(0.05)
            os.killpg(job.pid, signal.SIGKILL)
        self.assertTrue(os.path.exists("held") and not os.path.exists("out"))
        os.unlink("hold")
        self.mr("run", "--resume=out", "--workers=2")
        expected = [["'" + town, units] for town, units in rows]
        self.assertEqual(rows_below(["TOWN", "UNITS"], gzip.decompress), expected)


if __name__ == "__main__":
    unittest.main()
