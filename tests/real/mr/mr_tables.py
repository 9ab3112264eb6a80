"""Each file's separator and header are found from the named columns; doubtful files and numbers are refused."""

import collections
import csv
import gzip
import io
import lzma
import random
import unittest
from pathlib import Path

from mr_case import JobCase, write

CSV = ("--input-format=csv", "--header")
SUM = ("--map=identity", "--reduce=sum", "--columns=town,units")
PLAIN = "day,town,units\nmon,Oslo,1\nmon,Rome,5\ntue,Oslo,2.5\n"
SEMICOLONS = PLAIN.replace(",", ";")
TOTALS = b"Oslo\t3.5\nRome\t5\n"


def units(separator, *values):
    return f"town{separator}units\n" + "".join(f'a{separator}"{value}"\n' for value in values)


class Layouts(JobCase):
    def test_each_form_gives_the_same_sums_and_says_what_was_assumed(self):
        forms = [
            (PLAIN, None),
            (SEMICOLONS, "separator ';'"),
            (PLAIN.replace(",", "\t"), r"separator '\\t'"),
            ("sep=|\n" + PLAIN.replace(",", "|"), r"separator '\|'"),
            ('"SEP=;";;\r\n' + SEMICOLONS, "header on line 2"),
            (PLAIN.replace("town,units", 'Town," UNITS"'), "letter case"),
            ("Weekly sales,,\n,,\n" + PLAIN, "header on line 3"),
            ('"Sales by\nday,town,units\nof May"\n' + PLAIN, "header on line 4"),
            ('# a,b,c,"d\n# columns: day,town,units\n\n' + SEMICOLONS, "header on line 4"),
            ("Sales\n" + SEMICOLONS.replace("day", "#"), "header on line 2"),
            (f"# {'x' * 200}\n" * 500 + PLAIN, "header on line 501"),
            ("Sales\n" + PLAIN.replace("day", "d" * 100000), "header on line 2"),
        ]
        for text, warning in forms:
            with self.subTest(text[:40]):
                write("in", text)
                self.assertEqual(self.job(*SUM, *CSV, warning=warning), TOTALS)

    def test_encodings_line_ends_and_compression(self):
        text = "sep=;\nSales\n" + SEMICOLONS.upper().replace("OSLO", "Oslo").replace("ROME", "Rome")
        packed = gzip.compress(text.encode("utf-8-sig")), lzma.compress(text.encode("utf-16"))
        for data in text.encode("utf-8-sig"), text.replace("\n", "\r"), text.replace("\n", "\r\n"), *packed:
            write("in", data)
            for options in CSV, ("--header",):
                self.assertEqual(self.job(*SUM, *options, "--split-size=9", warning="header on line 3"), TOTALS)

    def test_every_split_size_reads_each_row_once(self):
        write("in", "\ufeffWeekly sales\n\n# of May\n" + SEMICOLONS)
        for options in CSV, ("--header",):
            for size in *(f"--split-size={n}" for n in (1, 2, 7, 25, 26, 27, 40, 41, 42)), "--task-records=1":
                self.assertEqual(self.job(*SUM, *options, size, warning="header on line 4"), TOTALS, size)

    def test_files_of_one_job_may_differ(self):
        rng = random.Random(1)
        rows, totals = [], collections.Counter()
        for n, separator in enumerate(";,\t;,"):
            part = [[f"{n}-{i:03}", "".join(rng.choices('a,;\t"\n', k=3)) + "x", str(i)] for i in range(100)]
            text = io.StringIO()
            writer = csv.writer(text, delimiter=separator)
            writer.writerows([["Title"]] * n + [["day", "Town" if n % 2 else "town", "units"]] + part)
            write(f"in/{n}", text.getvalue())
            rows += part
            totals.update({row[0]: int(row[2]) for row in part})
        options = *CSV, "--split-size=300", "--reducers=3"
        out = self.job("--app=sort", "--sort-key=day", *options, warning="assumed", how="--workers=2")
        self.assertEqual(list(csv.reader(io.StringIO(out.decode(), newline=""), delimiter=";")), rows)
        out = self.job(*SUM[:2], "--columns=day,units", *options, warning="assumed", how="--workers=2")
        self.assertEqual(sorted(out.decode().splitlines()), [f"{key}\t{n}" for key, n in sorted(totals.items())])

    def test_names_in_other_scripts(self):
        write("in", "STRASSE;ЦЕНА;A\u0308\nx;1;y\n")
        self.assertEqual(self.job(*SUM[:2], *CSV, "--columns=straße,цена", warning="letter case"), b"x\t1\n")
        self.assertEqual(self.job("--app=wc", *CSV, "--columns=ä", warning="letter case"), b"y\t1\n")

    def test_an_exact_name_and_an_explicit_separator_win(self):
        write("in", "town,Units,units\na,1,2\n")
        self.assertEqual(self.job(*SUM, *CSV), b"a\t2\n")
        write("in", "x;town;units;y,town,units\n;a;1;,b,2\n")
        self.assertEqual(self.job(*SUM, *CSV), b"b\t2\n")
        self.assertEqual(self.job(*SUM, *CSV, "--field-separator=;"), b"a\t1\n")
        write("in", "sep=,\n" + SEMICOLONS)
        self.assertEqual(self.job(*SUM, *CSV, "--field-separator=;", warning="header on line 2"), TOTALS)
        self.refused("names 'town'", *SUM, *CSV, "--field-separator=,")

    def test_without_names_nothing_is_assumed(self):
        write("in", "Title\nb;1\na;2\n")
        self.assertEqual(self.job("--app=sort", *CSV, "--columns=1"), b"a;2\nb;1\n")

    def test_two_readings_are_refused(self):
        write("in", "x;town;units;y\ttown\tunits\n;a;1;\tb\t2\n")
        self.refused("two readings.*';' and with '.t'; choose one with --field-separator", *SUM, *CSV)
        self.assertEqual(self.job(*SUM, *CSV, "--field-separator=\\t"), b"b\t2\n")
        write("in", "Sales\ntown,units\n" + PLAIN)
        self.refused("two readings: line 2, .* and line 3", *SUM, *CSV)
        write("in", "kind,name\nplace,x\ntown,units\nOslo,1\n")
        self.refused("two readings: line 3, .* line 1 above it has as many cells", *SUM, *CSV)
        write("in", "town,Units,UNITS\na,1,2\n")
        self.refused("several columns 'units'", *SUM, *CSV)
        write("in", "id;state\n2;ID\n1;WA\n")
        self.assertEqual(self.job("--app=sort", "--sort-key=id", *CSV, warning="';'"), b"1;WA\n2;ID\n")

    def test_a_title_with_the_name_is_not_silently_the_header(self):
        write("other", "town\nOslo\n")
        count = "--map=identity", "--reduce=count", "--columns=town", *CSV
        for text in "town\n" + SEMICOLONS, "# by: day,units,town\n" + PLAIN, "town,May,\n" + PLAIN:
            write("in", text)
            self.refused("two readings: line 1, .* and line 2", *count)
            self.refused("two readings: line 1, .* and line 2", "--app=join", "--with=other", "--on=town", *CSV)
            self.refused("two readings: line 1, .* and line 2", "--app=sort", "--sort-key=town", *CSV)
        write("in", "town\nold;town\n")
        self.refused("two readings", *count)
        self.assertEqual(self.job(*count, "--field-separator=,"), b"old;town\t1\n")
        write("in", "town,kind\nOslo,town\n")
        self.assertEqual(self.job(*count), b"Oslo\t1\n")

    def test_headers_that_differ_in_more_than_case_are_refused(self):
        write("in/a", "k,v,V\nx,1,2\n")
        write("in/b", "k;V;v\nx;2;1\n")
        self.refused("differs from", "--app=sort", "--sort-key=k", *CSV)

    def test_a_missing_name_is_reported_against_the_likely_header(self):
        write("in", "Sales\n" + SEMICOLONS.replace("units", "pieces"))
        self.refused("names 'units', but the header of .* is 'day;town;pieces'", *SUM, *CSV)

    def test_lines_keep_their_numbers(self):
        write("in", "Sales\n\n" + SEMICOLONS + "wed;Oslo;n/a\n")
        self.refused("in, line 7: .*'n/a'", *SUM, *CSV)
        self.assertEqual(self.job(*SUM, *CSV, "--skip-bad=1", warning="line 3"), TOTALS)
        self.assertEqual(Path("out/_skipped").read_text().split("\t")[1], str(len("Sales\n\n" + SEMICOLONS)))

    def test_a_row_of_totals_is_bad(self):
        for row in "Total,,8.5\n,,\n", '"SUM:",,8.5', "Total,,8.5\n" + PLAIN.splitlines()[0]:
            write("in", PLAIN + row)
            self.refused("seems to hold totals", *SUM, *CSV, "--split-size=20")
            self.assertEqual(self.job(*SUM, *CSV, "--skip-bad=1"), TOTALS)
        write("in", PLAIN + "wed,Total Oil,1\n")
        self.job(*SUM, *CSV)

    def test_an_empty_row_is_not_data(self):
        count = "--map=identity", "--reduce=count"
        write("other", "town,land\nOslo,NO\n,,,\n")
        write("in", 'town,units\r\nOslo,1\r\n,\r\n"",""\r\n,2\r\n,,,\r\n')
        for columns in [], ["--columns=town"]:
            self.assertEqual(self.job(*count, *CSV, *columns), b"\t1\nOslo\t1\n")
            self.assertRegex(self.said, "ignored as blank.* line 3")
        join = "--app=join", "--with=other", "--on=town", *CSV
        self.assertEqual(self.job(*join), b"Oslo\t1\tNO\n")
        self.assertEqual(self.job(*join, "--join=left"), b"Oslo\t1\tNO\n\t2\t\n")
        self.assertRegex(self.said, "ignored as blank.* line 3")
        self.assertEqual(self.job(*join, "--join=anti"), b"\t2\n")
        self.assertRegex(self.said, "ignored as blank.* line 3")
        write("in", "town\tunits\nOslo\t1\n\t\n")
        self.assertEqual(self.job(*count, "--header"), b"Oslo\t1\n")
        self.assertRegex(self.said, "ignored as blank.* line 3")

    def test_a_formatted_number_is_read(self):
        for value, total in ("\u22122.25", b"-2.25"), ("1 200", b"1200"), ("1'200.5", b"1200.5"):
            write("in", units(",", value))
            for job in SUM, SUM[:2]:
                self.assertEqual(self.job(*job, *CSV), b"a\t" + total + b"\n")
                self.assertEqual(self.job(*job, *CSV, "--decimal-mark=."), b"a\t" + total + b"\n")

    def test_quotes_need_csv(self):
        write("in", units(";", 1))
        self.refused("line 2: a field starts with a quote; use --input-format csv", *SUM, "--header")
        self.assertEqual(self.job(*SUM, *CSV, warning="';'"), b"a\t1\n")


class Numbers(JobCase):
    def test_a_number_with_one_meaning_is_read(self):
        values = "2,5", "1.000,25", "1\u00a0000", "0,125", "\u22121,0", "1,000,000", "1,5e1", "0.5"
        for separator in ";,\t":
            write("in", units(separator, *values))
            self.assertEqual(self.job(*SUM, *CSV, warning=separator != "," and "separator"), b"a\t1002017.375\n")
            self.assertRegex(self.said, "7 cells converted .* line 2: '2,5'")

    def test_a_number_with_two_meanings_is_refused_until_the_user_decides(self):
        cases = (",", "1,234", 1234, 1.234), (";", "1,234", 1234, 1.234), (";", "1.234", 1.234, 1234)
        for separator, number, point, comma in cases:
            write("in", f'town{separator}units\na{separator}"{number}"\n' + f"b{separator}0\n" * 20)
            self.refused(f"line 2: the number '{number}' is ambiguous: it is {point} with .* {comma} with", *SUM, *CSV)
            for mark, value in (".", point), (",", comma):
                out = self.job(*SUM, *CSV, f"--decimal-mark={mark}", warning=separator == ";" and "';'")
                self.assertEqual(out, f"a\t{value}\nb\t0\n".encode())

    def test_a_point_is_doubtful_in_every_split_of_a_file_with_decimal_commas(self):
        write("in", units(",", "2,5", *[1] * 300, "1.234", *[1] * 300))
        self.refused("line 303: the number '1.234' is ambiguous", *SUM, *CSV, "--split-size=500")

    def test_two_cells_are_not_summed_as_one_number(self):
        write("in", "town,day,units\nOslo,3,100\n")
        for reducer in "sum", "max":
            job = *CSV, "--map=identity", f"--reduce={reducer}"
            for options in (), ("--decimal-mark=,",), ("--decimal-mark=.",), ("--columns=town,day,units",):
                self.refused("'3,100'.* several fields.*--columns", *job, *options)
                self.assertNotIn("give --decimal-mark", self.said)
            self.assertEqual(self.job(*job, "--columns=town,units"), b"Oslo\t100\n")
        write("in", "town,day,hour,units\nOslo,mon,3,100\n")
        self.refused("several fields", *CSV, "--map=identity", "--reduce=sum", "--key-fields=2", "--decimal-mark=,")

    def test_a_file_with_decimal_points_has_no_thousands_points(self):
        write("in", units(";", "2.5", "1.234"))
        self.assertEqual(self.job(*SUM, *CSV, warning="';'"), b"a\t3.734\n")
        write("in", units(";", "2.5", "1.234", *[0] * 200, "2,5"))
        self.refused("line 3: the number '1.234' is ambiguous", *SUM, *CSV)
        self.refused("line 2: the number '2.5' does not fit --decimal-mark ','", *SUM, *CSV, "--decimal-mark=,")

    def test_a_numeric_sort_key_ends_with_its_first_field(self):
        for separator, mark, rows in (",", ".", ["3,100", "4,1", "5,200"]), (";", ",", ["2,25;b", "2,5;a", "1.000;c"]):
            write("in", f"units{separator}code\n" + "".join(f"{row}\n" for row in reversed(rows)))
            for key in "--sort-key=1n", "--sort-key=1g", "--sort-key=units,code:n", "--set=numeric=1":
                out = self.job(*CSV, "--app=sort", key, f"--field-separator={separator}", f"--decimal-mark={mark}")
                self.assertEqual(out.decode().split(), rows)

    def test_named_semicolons_are_as_doubtful(self):
        write("in", units(";", "1.234"))
        self.refused("ambiguous", *SUM, *CSV, "--field-separator=;")

    def test_the_other_reducers_and_sort_read_the_same_numbers(self):
        write("in", "town;units\na;2,5\na;2,25\na;-1.000,0\n")
        for reducer, result in ("min", "-1000.0"), ("max", "2.5"):
            out = self.job(*SUM, *CSV, f"--reduce={reducer}", warning="';'")
            self.assertEqual(float(out.split()[1]), float(result))
        out = self.job("--app=sort", "--sort-key=units:n", *CSV, warning="';'")
        self.assertEqual(out, b"a;-1.000,0\na;2,25\na;2,5\n")
        write("in", "town;units\na;1,234\na;2\n")
        self.refused("'1,234' is ambiguous", "--app=sort", "--sort-key=units:n", *CSV)
        out = self.job("--app=sort", "--sort-key=units:n", *CSV, "--decimal-mark=.", warning="';'")
        self.assertEqual(out, b"a;2\na;1,234\n")

    def test_a_sort_passes_the_doubt_on(self):
        for separator, options in (";", ()), (",", ("--decimal-mark=,",)):
            write("in", units(separator, "1.234", "900"))
            chain = "--app=sort", "--sort-key=town", *CSV, *options, "--output-format=csv", "--then", *SUM, "--header"
            self.refused("'1.234' is ambiguous", *chain)
            self.assertEqual(self.job(*chain, "--decimal-mark=,", warning=not options and "';'"), b"a\t2134\n")

    def test_skip_bad_does_not_hide_an_ambiguous_number(self):
        for number in "1.234", "1,234":
            write("in", units(";", "900", "n/a", number))
            for program in SUM, ("--app=sort", "--sort-key=units:n"):
                self.refused(f"'{number}' is ambiguous", *program, *CSV, "--skip-bad=9")
            self.assertEqual(self.job(*SUM, *CSV, "--skip-bad=9", "--decimal-mark=" + ",."[number[1] == ","],
                                      warning="';'"), b"a\t2134\n")

    def test_every_numeric_sort_refuses_an_ambiguous_number(self):
        by_set = "--app=sort", "--columns=town,units", "--set=key=2", "--set=numeric=1", *CSV
        by_identity = "--map=identity", "--reduce=sort", "--sort-key=units:n", *CSV
        chained = "--app=sort", "--sort-key=town", *CSV, "--output-format=csv", "--then", *by_identity
        write("in", units(";", "1.234", "900"))
        for options in by_set, by_identity, chained:
            self.refused("is ambiguous", *options)
        self.assertEqual(self.job(*by_set, "--decimal-mark=,", warning="';'"), b'a;"900"\na;"1.234"\n')
        write("in", units(";", "900", "1.5"))
        self.assertEqual(self.job(*by_identity, warning="';'"), b'a;"1.5"\na;"900"\n')

    def test_the_mark_needs_no_header(self):
        write("in", "a\t2,500\n")
        self.refused("2.500 with --decimal-mark ','", *SUM[:2])
        self.assertEqual(self.job(*SUM[:2], "--decimal-mark=,", how="--workers=1"), b"a\t2.500\n")
        self.refused("--decimal-mark applies only", "--app=wc", "--decimal-mark=,")


if __name__ == "__main__":
    unittest.main()
