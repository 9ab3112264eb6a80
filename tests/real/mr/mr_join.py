"""Tests --app join. SQLite gives the expected rows."""
import csv
import gzip
import io
import itertools
import os
import random
import re
import signal
import sqlite3
import subprocess
import unittest
from pathlib import Path
from unittest import mock

from deadlines import scaled
from mr_case import JobCase, QFS, counters, failpoint, parts, script, write

JOIN = "--app=join", "--with", "other"
CSV = "--input-format=csv", "--header"
KINDS = "inner", "left", "anti"
METHODS = {False: "fits into memory", True: "are shuffled"}
PLAIN = ["", "", "1", "01", "1.0", " 1", "a", "A", "é", "Lee, Bo", "a;b", '"', '""', '"a"', 'say "hi"', "\\", "x" * 90]
BREAKS = ["a\tb", "a\nb", "a\r\nb", "\r", "\t", '"\n', "1\t1", 'a"\t"b']
ORDERS = "item,customer,price\nlamp,2,1.5\ndesk,1,20\nsofa,3,300\nrug,2,4000\nvase,,50000\n"
CUSTOMERS = 'id,name\n1,Ann\n2,"Lee, Bo"\n,Nobody\n'
JOINED = b"desk\t1\t20\tAnn\nlamp\t2\t1.5\tLee, Bo\nrug\t2\t4000\tLee, Bo\n"
csv.field_size_limit(1 << 24)


def as_csv(rows, **style):
    text = io.StringIO()
    csv.writer(text, **style).writerows(rows)
    return text.getvalue()


def as_lines(rows):
    return "".join("\t".join(row) + "\n" for row in rows)


def read_quoted(data, delimiter="\t"):
    return list(csv.reader(io.StringIO(data.decode("utf-8-sig"), newline=""), delimiter=delimiter, strict=True))


def in_order(data):
    return b"".join(sorted(data.splitlines(keepends=True)))


def filler(width, keys):
    """Returns rows that match nothing, and that do not fit into 8 MiB. Only their keys need to be stored."""
    return [[f"{n}{'f' * 100_000}" if column == keys[0] else "f" for column in range(width)] for n in range(64)]


def sqlite_join(kind, tables, widths, keys):
    database = sqlite3.connect(":memory:")
    for name, rows, width in zip("ab", tables, widths):
        database.execute(f"create table {name} ({', '.join(f'c{n} text' for n in range(width))})")
        database.executemany(f"insert into {name} values ({', '.join('?' * width)})", rows)
    on = " and ".join(f"a.c{x} = b.c{y} and a.c{x} != ''" for x, y in zip(*keys))
    added = "".join(f", ifnull(b.c{n}, '')" for n in range(widths[1]) if n not in keys[1])
    query = (f"select a.* from a where not exists (select 1 from b where {on})" if kind == "anti" else
             f"select a.*{added} from a {kind} join b on {on}")
    return sorted(map(list, database.execute(query)))


class JoinCase(JobCase):
    def shop(self, shuffles=False):
        write("in", ORDERS)
        write("other", CUSTOMERS + (as_csv(filler(2, [0]), lineterminator="\n") if shuffles else ""))
        return *JOIN, *CSV, "--on=customer=id", "--memory=8M"

    def assert_method(self, shuffles, *args):
        self.assertIn(METHODS[shuffles], self.mr("run", "--input=in", "--output=plan", "--dry-run", *args))


class Property(JoinCase):
    def write_table(self, name, rows, header, quoted):
        files = random.randint(1, 3)
        for index in range(files):
            some = header + rows[index::files]
            text = as_lines(some) if not quoted else as_csv(
                some, quoting=random.choice([csv.QUOTE_MINIMAL, csv.QUOTE_ALL]), lineterminator="\r\n")
            write(f"{name}/{index}", gzip.compress(text.encode(), 1) if random.random() < 0.2 else text)

    def check_seed(self, seed):
        random.seed(seed)
        quoted, named, shuffles, kind = seed % 5 != 0, random.random() < 0.5, seed % 2 == 1, KINDS[seed % 3]
        values = PLAIN + BREAKS if quoted else [value for value in PLAIN if value != '"']
        key_fields = random.choice([1, 1, 2])
        widths = [random.randint(key_fields if quoted else 2, 4) for _ in "ab"]
        keys = [random.sample(range(width), key_fields) for width in widths]
        pool = random.sample([value for value in values if value == value.strip()], 12 // key_fields)
        tables = [[[random.choice(pool if column in key else values) for column in range(width)]
                   for _ in range(random.choice([1, 8, 40, 150]))] for width, key in zip(widths, keys)]
        tables = [[row for row in rows if quoted or "".join(row).strip()] or [["z"] * len(rows[0])] for rows in tables]
        for name, rows, width, key in zip(("in", "other"), tables, widths, keys):
            rows = rows + (filler(width, key) if shuffles and name == "other" else [])
            self.write_table(name, rows, [[f"{name}{n}" for n in range(width)]] * named, quoted)
        tables[0] = [row for row in tables[0] if any(row) or len(row) == 1 or not named]  # Empty rows are ignored.
        on = ",".join(f"in{x}=other{y}" if named else f"{x + 1}={y + 1}" for x, y in zip(*keys))
        options = [*JOIN, "--on", on, "--join", kind, "--memory=8M", f"--reducers={random.randint(1, 3)}",
                   f"--split-size={random.choice(['1M', '100k' if shuffles else '300'])}"]
        options += ["--input-format=csv", "--field-separator=,"] * quoted + ["--header"] * named
        self.assert_method(shuffles, *options)
        if seed % 11 < 3:
            self.mr("run", "--input=in", "--output=csv", "--local", "--output-format=csv", "--keep-formulas", *options)
            rows = [row for part in Path("csv").glob("part-*") for row in read_quoted(part.read_bytes(), ",")[named:]]
            self.assertEqual(sorted(rows), sqlite_join(kind, tables, widths, keys))
        self.mr("run", "--input=in", "--output=out", "--workers=2" if seed % 7 == 0 else "--local", *options)
        rows = read_quoted(parts()) if quoted else [line.split("\t") for line in parts().decode().splitlines()]
        self.assertEqual(sorted(rows), sqlite_join(kind, tables, widths, keys))

    def test_random_tables(self):
        for seed in range(int(os.environ.get("QFS_JOIN_SEEDS", 60))):
            with self.subTest(seed=seed):
                self.setUp()
                self.check_seed(seed)


class Tables(JoinCase):
    def test_header_and_one_part(self):
        for shuffles in METHODS:
            header, rows = self.job(*self.shop(shuffles), "--output-header", "--task-records=1").split(b"\n", 1)
            self.assertEqual((header, in_order(rows)), (b"item\tcustomer\tprice\tname", JOINED))
            self.assertEqual(len(list(Path("out").glob("part-*"))), 1)
            self.assertEqual(in_order(self.job(*self.shop(shuffles), "--output-header", "--join=anti")),
                             b"item\tcustomer\tprice\nsofa\t3\t300\nvase\t\t50000\n")

    def test_csv_output(self):
        for shuffles in METHODS:
            options = *self.shop(shuffles), "--output-format=csv"
            write("in", 'item,customer,price\n"=a\tb",2,-1.5\n')
            row = ["'=a\tb", "2", "-1.5", "Lee, Bo"]
            self.assertEqual(read_quoted(self.job(*options), ","), [["item", "customer", "price", "name"], row])
            self.assertEqual(read_quoted(self.job(*options, "--output-header=a\tb\tc\td"), ","), [list("abcd"), row])

    def test_each_file_is_read_as_it_was_saved(self):
        write("in", "Orders of May;;\n;;\n" + ORDERS.replace(",", ";").replace("customer", "CUSTOMER"))
        write("other/a", "ID\tName\r\n1\tAnn\r\n".encode("utf-16"))
        write("other/b", "sep=;\nid;name\n2;Lee, Bo\n")
        self.assertEqual(in_order(self.job(*JOIN, *CSV, "--on=customer=id", warning="other/b")), JOINED)

    def test_a_table_joins_itself_by_a_shared_name(self):
        write("in", '"a,b=",n\nx,1\nx,2\n')
        self.assertEqual(self.job("--app=join", "--with=in", *CSV, '--on="a,b="'),
                         b"x\t1\t1\nx\t1\t2\nx\t2\t1\nx\t2\t2\n")

    def test_operands_continue_with(self):
        write("in", "a\nb\n")
        write("other", "a\t1\n")
        write("more", "b\t2\n")
        self.assertEqual(self.job(*JOIN, "more", "--on=1"), b"a\t1\nb\t2\n")

    def test_small_and_large_tables_give_the_same_bytes(self):
        """Rows search a small table one by one, and a large one in batches."""
        rng = random.Random(1)
        write("in", as_lines([str(rng.randrange(120)) * (n % 9 > 0), str(n)] for n in range(3000)))
        other = [[str(rng.randrange(100)), str(n)] for n in range(200)]
        for kind in KINDS:
            results = []
            for unused in 0, 30000:
                write("other", as_lines(other + [[f"unused {n}", "x"] for n in range(unused)]))
                options = *JOIN, "--on=1", f"--join={kind}"
                self.assert_method(False, *options)
                self.mr("run", "--local", "--input=in", "--output=out", "--replace", *options)
                results.append(parts())
            self.assertGreater(len(results[0]), 3000)
            self.assertEqual(*results)

    def test_many_files(self):
        write("in", "7\n1500\n")
        for count in 1023, 1600:
            for n in range(count):
                write(f"other/{n}", f"{n}\tn{n}\n")
            self.assertEqual(in_order(self.job(*JOIN, "--on=1")), b"1500\tn1500\n" * (count > 1500) + b"7\tn7\n")

    def test_short_rows_are_bad(self):
        write("in", "k,a,b\n1,x,\n\n2\n")
        write("other", "k,c,\n1,y\n")
        self.refused("line 4: the row has 1 field, but the header has 3", *JOIN, *CSV, "--on=k", "--join=left")
        self.assertEqual(self.job(*JOIN, *CSV, "--on=k", "--join=left", "--skip-bad=1"), b"1\tx\t\ty\t\n")

    def test_bad_rows(self):
        bad = {"1,1,1,1": "has 4 fields", "1": "has 1 field"}
        for name, (row, message) in itertools.product(("in", "other"), bad.items()):
            write("in", "a,k\nx,1\ny,2\n")
            write("other", "b,k\nz,1\n")
            write(name, Path(name).read_text() + row + "\n")
            options = *JOIN, *CSV, "--on=k", "--task-records=1"
            self.refused(f"/{name}, line [34]: the row .*{message}", *options)
            self.assertEqual(self.job(*options, "--skip-bad=1"), b"x\t1\tz\n")
            self.assertEqual(counters()["skipped_records"], 1)
            self.assertIn(f"/{name}\t", Path("out/_skipped").read_text())

    def test_the_advised_command_reruns_the_task(self):
        options = self.shop()
        write("in", ORDERS + "a,b,c,d\n")
        self.refused("has 4 fields", *options)
        command = re.search(r"to run just this task:\n(.*)", self.said)[1]
        write("in", ORDERS)
        self.assertEqual(in_order(subprocess.check_output(command, shell=True)), JOINED)

    def test_a_tab_in_a_field_needs_quotes(self):
        write("in", "a\tb,1\n")
        write("other", "1,x\n")
        self.refused("TAB inside a field", *JOIN, "--on=2=1", "--field-separator=,")
        self.assertEqual(self.job(*JOIN, "--on=2=1", "--input-format=csv"), b'"a\tb"\t1\tx\n')

    def test_csv_that_is_read_as_lines(self):
        write("in", "1,lamp\n")
        write("other", "1,Ann\n")
        self.refused("give --input-format csv", *JOIN, "--on=1", "--join=anti")
        self.assertEqual(self.job(*JOIN, "--on=1", "--join=anti", "--input-format=csv"), b"")

    def test_empty_tables(self):
        options = self.shop()
        write("other", "id,name\n")
        self.assertEqual(self.job(*options, "--join=left", warning="empty").count(b"\t\n"), 5)
        write("other", "")
        write("in", "a\n")
        self.assertEqual(self.job(*JOIN, "--on=1", "--join=anti", warning="empty"), b"a\n")

    def test_a_truncated_table_replaces_no_result(self):
        self.job(*self.shop())
        for name, message in ("in", "no input has a header"), ("other", "--with .*other is empty"):
            for data, kind in zip((b"", gzip.compress(b""), b"\xef\xbb\xbf"), KINDS):
                options = *self.shop(), "--join", kind
                write(name, data)
                self.refused(message, *options)
                self.refused(message, *options, "--then", "--app=sort")
                self.assertEqual(in_order(parts()), JOINED)
        self.refused(message, "--app=sort", *CSV, "--output-format=csv", "--then", *options)
        self.assertEqual(in_order(parts()), JOINED)

    def test_a_missing_disk_replaces_no_result(self):
        for name, message in ("in", "will not delete"), ("other", "has no file to read"):
            self.setUp()
            options = self.shop()
            self.job(*options)
            os.remove(name)
            os.mkdir(name)
            self.refused(message, *options)
            self.assertEqual(in_order(parts()), JOINED)

    def test_an_empty_other_table_is_not_called_the_input(self):
        options = self.shop()
        write("other", "id,name\n")
        self.assertEqual(self.job(*options, warning="a table of the join is empty"), b"")

    def test_refusals(self):
        options = self.shop()
        for message, *args in [("needs --with", "--app=join"), ("needs --with FILES and --on", *JOIN),
                               ("only to --app join", "--app=sort", "--with=other"),
                               ("invalid --on", *JOIN, "--on=a=b=c"), ("invalid --on", *JOIN, "--on=a,"),
                               ("--on needs numbers", *JOIN, "--on=id"),
                               ("--on names 'nr', .*other", *JOIN, *CSV, "--on=customer=nr"),
                               ("lacks a column of --on", *JOIN, *CSV, "--on=2=3"),
                               ("no input matches", *options, "--with=absent"),
                               ("differs from", *JOIN, *CSV, "--on=1", "--with=in"),
                               ("after --then", *options, "--reduce=sum"), ("keeps all", *options, "--columns=1"),
                               ("no order", *options, "--sort-key=1"), ("no.* parameter", *options, "--set=a=b"),
                               ("writes a table", *options, "--output-format=raw")]:
            with self.subTest(message):
                self.refused(message, *args)

    def test_earlier_command_lines_keep_their_meaning(self):
        write("in", "k\t1\n")
        script("bin/join", "sed s/k/kk/")
        with mock.patch.dict(os.environ, PATH=f"{Path('bin').absolute()}:{os.environ['PATH']}"):
            self.assertEqual(self.job("--app=join"), b"kkk\t1\n")


class OtherTable(JoinCase):
    def test_keys_lose_their_outer_spaces(self):
        for shuffles in METHODS:
            options = self.shop(shuffles)
            write("in", "item,customer,price\nbed, 1,7\npen,Zoe\u0308,1\n")
            write("other", Path("other").read_text() + "Zo\u00eb ,Cy\n")
            self.assertEqual(sorted(row.split(b"\t")[-1] for row in self.job(*options).splitlines()), [b"Ann", b"Cy"])

    def test_keys_that_never_match_cause_a_warning(self):
        for shuffles, kind in itertools.product(METHODS, KINDS):
            options = *self.shop(shuffles), "--join", kind
            self.job(*options)
            self.assertEqual(counters()["join:matched_rows"], 3)
            write("in", "item,customer\nlamp,2.0\ndesk,01\n")
            self.job(*options, warning="no row of the input has a match", how="--workers=2")
        self.job(*self.shop(), "--then", *JOIN, *CSV, "--on=item=id", warning="no row of the input has a match")

    def test_no_option_is_advised_that_applies_only_to_the_input(self):
        options = self.shop()
        os.remove("other")
        os.mkfifo("other")
        self.refused("other is neither a file nor a directory", *options, "--skip-bad=1", "--exclude=other")
        self.assertNotIn("leave it out", self.said)

    def test_the_advice_for_a_directory_names_with(self):
        options = self.shop()
        os.remove("other")
        write("other/all", CUSTOMERS)
        write("other/_new", "id,name\n3,Cy\n")
        self.job(*options, warning="_new was not read .* name it with --with")
        self.assertIn(b"Cy", self.job(*options, "--with=other/_new"))
        for _ in range(2):
            self.mr("run", "--local", "--input=in", "--output=other/out", "--replace", *options)
        self.assertIn("holds results of this job and was not read; choose an --output", self.said)


class Chains(JoinCase):
    def test_join_and_sum(self):
        for shuffles in METHODS:
            options = self.shop(shuffles)
            write("in", ORDERS + '"two\nlines",1,0.25\n"a\ttab",1,1\n"""",1,2\n')
            self.assertEqual(self.job(*options, "--then", "--header", "--columns=name,price", "--map=identity",
                                      "--reduce=sum"), b"Ann\t23.25\nLee, Bo\t4001.5\n")
            self.assertEqual(self.job(*options, "--then", "--columns=4", "--map=identity", "--reduce=count"),
                             b"Ann\t4\nLee, Bo\t2\n")

    def test_quotes_outlast_the_jobs_that_copy_rows(self):
        options = self.shop()
        write("other", 'id,name\n1,"Ann\nB"\n3,"""x"",\ty"\n')
        write("rooms", "desk\tstudy\n")
        rows = [["desk", "1", "20", "Ann\nB"], ["sofa", "3", "300", '"x",\ty']]
        sort, copy = ("--then", "--app=sort"), ("--then", "--map=identity", "--reducers=0")
        for first in options, (*options, "--output-format=csv"):
            self.assertEqual(read_quoted(self.job(*first, *sort, *copy, *sort, "--output-format=csv"), ","), rows)
            result = self.job(*first, *sort, "--then", "--app=join", "--with=rooms", "--on=1")
            self.assertEqual(read_quoted(result), [[*rows[0], "study"]])

    def test_a_result_with_tabs_is_not_joined_at_commas(self):
        self.shop()
        first = *CSV, "--columns=customer,item,price", "--map=identity", "--reduce=identity", "--output-header"
        join = "--then", *JOIN, *CSV, "--on=1"
        self.refused("has a TAB in its first field.*--output-format csv", *first, *join)
        self.assertEqual(in_order(self.job(*first, "--output-format=csv", *join)),
                         b"1\tdesk\t20\tAnn\n2\tlamp\t1.5\tLee, Bo\n2\trug\t4000\tLee, Bo\n")

    def test_a_spreadsheet_becomes_a_spreadsheet(self):
        options = self.shop()
        write("in", ORDERS.replace(",", ";").replace(".", ","))
        result = self.job(*options, "--then", "--header", "--columns=name,price", "--map=identity", "--reduce=mean",
                          "--output-format=csv", warning="separator ';'")
        self.assertEqual(read_quoted(result, ","), [["name", "price"], ["Ann", "20"], ["Lee, Bo", "2000.75"]])

    def test_a_number_with_two_meanings_stays_in_doubt(self):
        total = "--then", "--header", "--columns=name,price", "--map=identity", "--reduce=sum"
        write("towns", "name,town\nAnn,Oslo\n")
        for between in (), ("--then", "--app=join", "--with=towns", *CSV, "--on=name"):
            options = *self.shop(), *between, *total
            write("in", "item,customer,price\ndesk,1,1.234\n")
            self.assertEqual(self.job(*options), b"Ann\t1.234\n")
            self.assertEqual(self.job(*options, "--decimal-mark=,"), b"Ann\t1234\n")
            write("in", "item;customer;price\ndesk;1;1.234\n")
            self.refused("1.234.*--decimal-mark", *options)
            self.assertEqual(self.job(*options, "--decimal-mark=,", warning="separator"), b"Ann\t1234\n")

    def test_the_doubt_reaches_every_later_job(self):
        join = self.shop()
        total = "--then", "--header", "--columns=name,price", "--map=identity", "--reduce=sum"
        copy = "--then", "--header", "--columns=name,price", "--map=identity", "--reducers=0", "--output-header"
        by_price = "--then", "--header", "--app=sort", "--sort-key=price:n"
        write("late", "item;customer;price\ndesk;1;1.234\nlamp;1;900\n")
        write("in", "item,customer,price\npen,1,5\n")  # Only the second file has semicolons.
        for later, result in ((total, b"Ann\t2139\n"), (copy + total, b"Ann\t2139\n"),
                              (copy + by_price, b"Ann\t5\nAnn\t900\nAnn\t1.234\n")):
            self.refused("'1.234' is ambiguous", "--input=late", *join, *later)
            self.assertEqual(self.job("--input=late", *join, *later, "--decimal-mark=,", warning="';'"), result)
        write("in", Path("late").read_text())
        write("other", "id;name\n1;Ann\n")
        self.refused("'1.234' is ambiguous", *join, "--field-separator=;", *total)

    def test_a_sum_ends_the_doubt(self):
        join = self.shop()
        write("in", "item;customer;price\ndesk;1;1,2\nlamp;1;0,034\npen;2;900\n")
        result = self.job(*join, "--then", "--header", "--columns=name,price", "--map=identity", "--reduce=sum",
                          "--then", "--app=sort", "--sort-key=2,2n", warning="';'")
        self.assertEqual(result, b"Ann\t1.234\nLee, Bo\t900\n")

    def test_the_printed_task_fails_like_the_job(self):
        join = self.shop()
        copy = *CSV, "--map=identity", "--reducers=0", "--output-format=csv"
        total = "--header", "--columns=name,price", "--map=identity", "--reduce=sum"
        write("tabs", "1\tAnn\n")
        cases = [("a,b\n1,5\n2,6,7\n", (*copy, "--then", "--app=join", "--with=tabs", "--on=1"), "has 3 fields"),
                 ("item;customer;price\ndesk;1;1.234\n", (*join, "--then", *total), "is ambiguous")]
        for table, options, message in cases:
            write("in", table)
            self.refused(message, *options)
            command = re.search("just this task:\n(.*)", self.said)[1]
            done = subprocess.run(command, shell=True, capture_output=True, text=True, timeout=scaled(120))
            self.assertEqual(done.returncode, 1)
            self.assertIn(message, done.stderr)

    def test_earlier_results_are_no_part_of_the_other_table(self):
        write("in", "1\tlamp\n")
        join = *JOIN, "--on=1"
        write("other/all", "1\tAnn\n")
        for chain in (*join, "--then", "--app=sort"), ("--app=sort", "--then", *join):
            for night in "other/monday", "other/tuesday":
                self.mr("run", "--local", "--input=in", "--output", night, "--replace", *chain)
                self.assertEqual(parts(night), b"1\tlamp\tAnn\n")

    def test_sum_and_join(self):
        self.shop()
        first = *CSV, "--columns=customer,price", "--map=identity", "--reduce=sum"
        self.assertEqual(self.job(*first, "--output-header", "--then", *JOIN, *CSV, "--on=customer=id"),
                         b"1\t20\tAnn\n2\t4001.5\tLee, Bo\n")
        write("other", "1,Jürgen\r\n".encode("latin1"))
        self.assertEqual(self.job(*first, "--then", *JOIN, "--input-format=csv", "--encoding=latin1", "--on=1"),
                         "1\t20\tJürgen\n".encode())

    def test_two_joins(self):
        options = self.shop()
        write("in", ORDERS + '"two\r\nlines",1,7\n')
        write("towns", "name,town\nAnn,Oslo\n")
        for form in "--output-format=lines", "--output-format=csv":
            self.assertEqual(self.job(*options, form, "--then", "--app=join", "--with=towns", *CSV, "--on=name"),
                             b'desk\t1\t20\tAnn\tOslo\n"two\r\nlines"\t1\t7\tAnn\tOslo\n')

    def test_a_wrong_table_is_refused_before_the_first_job(self):
        self.shop()
        for table, message in ("absent", "no input matches"), ("in", "--on names 'id'"):
            self.refused(message, "--map=touch ran; cat", "--reducers=0", "--then", "--app=join", "--with", table,
                         *CSV, "--on=customer=id")
            self.assertFalse(Path("ran").exists())


class Crashes(JoinCase):
    def killed_at(self, who, step, *options):
        Path("stopped").unlink(missing_ok=True)
        done = subprocess.run([os.environ["FAILPOINTS"], "mr", "run", "--input=in", "--output=out", "--workers=1",
                               "--worker-timeout=1", "--task-records=2", "--reducers=2", *options],
                              env=failpoint(who, step),
                              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, timeout=scaled(120))
        self.assertTrue(Path("stopped").exists())
        return done.returncode

    def test_a_worker_dies(self):
        for shuffles, step in itertools.product(METHODS, (2, 5, 11)):
            self.setUp()
            self.assertEqual(self.killed_at("worker", step, *self.shop(shuffles)), 0)
            self.assertEqual(in_order(parts()), JOINED)

    def test_the_coordinator_dies(self):
        for shuffles, (who, step) in itertools.product(METHODS, [("scribe", 1), ("scribe", 3), ("publisher", 1)]):
            self.setUp()
            self.assertEqual(self.killed_at(who, step, *self.shop(shuffles)), -signal.SIGKILL)
            self.assertFalse(Path("out").exists())
            self.mr("run", "--resume=out", "--workers=1")
            self.assertEqual(in_order(parts()), JOINED)

    def test_the_other_table_changes(self):
        for shuffles in METHODS:
            self.setUp()
            self.killed_at("scribe", 1, *self.shop(shuffles))
            write("other", CUSTOMERS + "3,Eve\n")
            self.assertRegex(self.mr("run", "--resume=out", "--local", status=1), "other.* changed")
            self.assertFalse(Path("out").exists())

    def test_resume_needs_the_memory_for_the_table(self):
        self.killed_at("scribe", 1, *self.shop(shuffles=True), "--memory=64M")
        advice = re.search(r"--memory \d+M", self.mr("run", "--resume=out", "--local", "--memory=8M", status=1))
        self.mr("run", "--resume=out", "--local", *advice[0].split())
        self.assertEqual(in_order(parts()), JOINED)

    def test_a_chain_resumes_in_another_place(self):
        os.mkdir("here")
        os.chdir("here")
        self.shop()
        self.job("--map=test -e ../ready && cat", "--reducers=0", "--then", *JOIN, *CSV, "--on=customer=id", status=1)
        write("../ready", "")
        os.chdir("..")
        os.rename("here", "there")
        self.mr("run", "--resume=there/out", "--local")
        self.assertEqual(in_order(parts("there/out")), JOINED)


class Memory(JoinCase):
    ROWS = 100_000  # With PADDING, a table has ten times the memory.
    PADDING = "p" * 840

    def peak_mib(self, *options):
        subprocess.run(["time", "--format=%M", "--output=peak", QFS, "mr", "run", "--input=in", "--output=out",
                        "--replace", "--local", "--memory=8M", *JOIN, "--on=1", *options], check=True,
                       capture_output=True, timeout=scaled(120))
        return int(Path("peak").read_text()) / 1024

    def check(self, input_keys, other_keys, expected_rows):
        write("in", "1\n")
        write("other", "1\n")
        idle = self.peak_mib()
        for name, keys in ("in", input_keys), ("other", other_keys):
            with open(name, "w") as file:
                file.writelines(f"{key}\t{n}\t{self.PADDING}\n" for n, key in enumerate(keys))
        peak = self.peak_mib()
        if b"__asan_init" not in Path(QFS).read_bytes():  # It keeps freed memory.
            self.assertLess(peak - idle, 8 + 12)  # The buffers for reading and writing come on top.
        with open("out/part-00000") as part:
            pairs = [(int(row[1]), int(row[3])) for row in (line.split("\t") for line in part)]
        self.assertEqual((len(pairs), len(set(pairs))), (expected_rows, expected_rows))
        self.assertTrue(all(input_keys[x] == other_keys[y] for x, y in pairs))
        subprocess.run(["rm", "-r", "in", "other", "out"], check=True)

    def hot_keys(self):
        return [n if n % 5 == 0 else 1 for n in range(self.ROWS)]

    def test_a_hot_key_in_the_input(self):
        self.check(self.hot_keys(), range(self.ROWS), self.ROWS)

    def test_a_hot_key_in_the_other_table(self):
        self.check([1, *range(self.ROWS)], self.hot_keys(), self.ROWS * 9 // 5)

    def test_a_table_that_just_fits(self):
        self.check([n % 6500 for n in range(self.ROWS)], range(6500), self.ROWS)


unittest.main()
