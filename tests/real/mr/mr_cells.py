"""Checks how the cells of a table are divided, ranked, compared and emptied."""
import datetime
import json
import random
import re
import shlex
import unittest
from decimal import Decimal

from mr_case import JobCase, counters, parts, tool, write

CSV = "--input-format=csv", "--header"
SUMMARY = "--app=summary", *CSV
SORT = "--app=sort", *CSV


def random_cell(rng):
    """Returns a cell and its value."""
    if rng.random() < 0.2:
        return rng.choice(["", " ", "NA", '""']), None
    digits = rng.choice([0, 5, 50, 51, 10 ** 25 + rng.randrange(3), rng.randrange(10 ** 6)])
    value = Decimal(f"{rng.choice('+-')}{digits}e{rng.choice([-400, -9, -2, -1, 0, 0, 3, 400])}")
    forms = [f"{value:f}", f"{value:e}", f"{value:+E}", f" {value:f} ", f'"{value:f}"']
    return rng.choice(forms + [f'"{value:,f}"'] * ("." in forms[0])), value


def random_time(rng):
    instant = datetime.datetime(2023, 12, 31, 22, tzinfo=datetime.UTC) + datetime.timedelta(
        seconds=rng.choice([0, 1800 * rng.randrange(9), rng.randrange(10 ** 8) / 4]))
    zoned = instant.astimezone(datetime.timezone(datetime.timedelta(minutes=rng.choice([0, 60, -330]))))
    return rng.choice([zoned.isoformat(), zoned.isoformat(" "), instant.isoformat()[:-6]]), instant


def random_amount(rng, form):
    value = Decimal(rng.randrange(-999, 10 ** rng.randrange(3, 8))) / 100
    return form(value), value


# Each kind of value has a source of cells, and the option that sorts them by value.
KINDS = {
    "integers": (lambda rng: (str(n := rng.randrange(10 ** rng.randrange(1, 4))), n), "n"),
    "padded": (lambda rng: (f"{(n := rng.randrange(999)):03}", n), "n"),
    "decimals": (lambda rng: random_amount(rng, "{:.2f}".format), "n"),
    "exponents": (lambda rng: (text := f"{rng.randrange(1, 10)}e{rng.randrange(-3, 4)}", Decimal(text)), "n"),
    "commas": (lambda rng: random_amount(rng, lambda v: f"{v:.2f}".replace(".", ",")), "n"),
    "thousands": (lambda rng: random_amount(rng, "{:,.2f}".format), "n"),
    "percents": (lambda rng: random_amount(rng, "{:.2f}%".format), "n"),
    "days": (lambda rng: (f"{(t := random_time(rng)[1]):%F}", t.date()), "t"),
    "zones": (random_time, "t"),
}


class Agreement(JobCase):
    """A sort, min, max and --where give one order, with and without options."""

    def ranked(self, *options):
        self.mr("run", "--local", "--input=in", "--output=out", "--replace", "--split-size=200", *options)
        return [int(re.search(r"\d+", row)[0]) for row in parts().decode().splitlines()]

    def check(self, rng, kind, form):
        source, letter = KINDS[kind]
        cells = [source(rng) for _ in range(rng.choice([2, 3, 40]))]
        texts, values = zip(*cells, *[("", None)] * rng.choice([0, 0, 2]))
        if form == "csv":
            write("in", "k,v\n" + "".join(f'{n},"{text}"\n' for n, text in enumerate(texts)))
        else:
            quote = json.dumps if form == "strings" else lambda text: text or "null"
            write("in", "".join(f'{{"k":{n},"v":{quote(text)}}}\n' for n, text in enumerate(texts)))
        reading = CSV if form == "csv" else ["--input-format=jsonl"]
        reverse = rng.random() < 0.5
        rows = range(len(cells))
        by_value = sorted(rows, key=values.__getitem__, reverse=reverse) + list(range(len(cells), len(texts)))
        how, count = rng.choice([("--reducers=1", None), ("--reducers=3", None), ("--limit=1", 1)])
        found = self.ranked(*reading, how, "--sort-key=v" + ":r" * reverse)
        self.assertEqual(found, by_value[:count])
        self.assertNotIn("warning", self.said)
        key = f"v:{letter}{'r' * reverse}"
        self.assertEqual(self.ranked(*reading, how, f"--sort-key={key}"), by_value[:count])
        figure = "max:v" if reverse else "min:v"
        extreme = self.job(*reading, f"--compute={figure}").decode().strip()
        self.assertEqual(self.ranked(*reading, f"--where=v{'<>'[reverse]}={extreme}"),
                         [n for n in rows if values[n] == values[by_value[0]]])
        groups = self.ranked(*reading, "--by=k", f"--compute={figure}", f"--sort-key={figure}" + ":r" * reverse)
        self.assertEqual([values[n] for n in groups], [values[n] for n in by_value])

    def test_every_kind_of_value(self):
        forms = {"csv": KINDS, "numbers": ["integers", "decimals", "exponents"],
                 "strings": ["integers", "padded", "exponents", "days", "zones"]}
        for form, kinds in forms.items():
            for kind in kinds:
                for seed in range(4):
                    with self.subTest(form=form, kind=kind, seed=seed):
                        self.check(random.Random(f"{form}{kind}{seed}"), kind, form)

    def test_json_keeps_the_order_of_strings(self):
        values = ["10", '"b"', "null", "-1e3", '"a"', "9.5", "true"]
        write("in", "".join(f'{{"k":{n},"v":{value}}}\n' for n, value in enumerate(values)))
        for job in [], ["--columns=k,v"], ["--columns=k,v", "--reduce=sort"]:
            self.assertEqual(self.ranked("--input-format=jsonl", *job, "--sort-key=v:n"), [3, 5, 0, 4, 1, 6, 2])
            self.assertEqual(self.ranked("--input-format=jsonl", *job, "--sort-key=v:nr"), [0, 5, 3, 6, 1, 4, 2])
        self.assertEqual(self.ranked("--input-format=jsonl", "--sort-key=v:n", "--missing=v=9.5")[:4], [3, 0, 4, 1])

    def test_a_range_of_names_sorts_each_column_by_value(self):
        write("in", "k,v,w\n1,10,1\n2,9,10\n3,9,9\n")
        self.assertEqual(self.ranked(*SORT, "--sort-key=v,w"), [3, 2, 1])
        self.assertEqual(self.ranked(*CSV, "--by=k,v,w", "--sort-key=v,w:r"), [1, 2, 3])

    def test_cells_in_their_order(self):
        for cells in ("00:05:00|09:55:00|09:55:30.5|10:05:00|23:00:00|",
                      "10.0.0.1|192.168.100.200|192.168.100.3|9.9.9.9", "1.2.10|2023-05|MAY-123|May|Mayo 5",
                      "-1e400|-1e60|-11|-1.01|-1|-1e-40|-1e-41|0|1e-41|1e-40|1e-39|1|1.001|1.01|1e58|1e59|1e60|1e61"):
            cells = cells.split("|")
            write("in", "k,v\n" + "".join(f"{n},{cell}\n" for n, cell in reversed(list(enumerate(cells)))))
            self.assertEqual(self.ranked(*SORT, "--sort-key=v"), list(range(len(cells))))

    def test_cells_without_a_certain_place(self):
        for cell in ("12/31/2023", "31.12.23", "1/5/24 9:55", "12/2023", "2023-5-1", "2023-02-30", "Apr 1 2000",
                     "01-APR-00", "Mon, 1 Apr 2000", "1st April", "2024-05-31 08:15 ET", "9:55 CET", "9 p.m."):
            write("in", f'k,v\n1,"{cell}"\n2,1/1/2020\n')
            for job in SORT, (*CSV, "--by=v"), (*CSV, "--columns=v", "--map=identity", "--reduce=count"):
                self.refused(f"'{cell}'(.* looks like| is not a time)", *job, "--sort-key=v")
                self.job(*job, "--sort-key=v:b")
        for first, second in ("$5", "€4"), ("5%", "0.07"), ("9:55", "10"), ("9:55", "2024-05-31"):
            write("in", f"k,v\n1,{first}\n2,{second}\n")
            self.refused("no common order", *SORT, "--sort-key=v", "--task-records=1")

    def test_a_position_sorts_numbers_of_any_length(self):
        cells = ["-" + "9" * 40000, "-1", "0." + "0" * 40000 + "1", ".5", "9" * 40000, "1" + "0" * 40000]
        write("in", "".join(f"{n}\t{cell}\n" for n, cell in reversed(list(enumerate(cells)))))
        self.assertEqual(self.ranked("--sort-key=2,2n"), list(range(len(cells))))

    def test_unique_keeps_each_spelling(self):
        write("in", "k,v\n1,1\n2,01\n3,1\n")
        self.assertEqual(self.ranked(*SORT, "--sort-key=v", "--set=unique=1"), [2, 1])


class Ranks(JobCase):
    def names(self, *options, **how):
        return [row.split(",")[0] for row in self.job(*options, **how).decode().splitlines()]

    def test_the_first_row_has_the_minimum_or_maximum(self):
        for seed in range(20):
            rng = random.Random(seed)
            cells = [random_cell(rng) for _ in range(rng.choice([3, 200]))] + [("-1", Decimal(-1))]
            write("in", "k,v\n" + "".join(f"{n:03},{text}\n" for n, (text, _) in enumerate(cells)))
            values = {f"{n:03}": value for n, (_, value) in enumerate(cells) if value is not None}
            empty = [f"{n:03}" for n, (_, value) in enumerate(cells) if value is None]
            common = "--missing=v=NA", "--split-size=4k"
            extremes = self.job(*SUMMARY, *common, "--compute=min:v,max:v").decode().split()
            for reverse, extreme in enumerate(extremes):
                key = rng.choice([[f"--sort-key=v:{rng.choice('ng')}{'r' * reverse}"],
                                  ["--sort-key=v", "--set=numeric=1", f"--set=reverse={reverse}"]])
                first, = self.names(*SORT, *common, *key, "--limit=1")
                self.assertEqual(values.get(first), Decimal(extreme), seed)
                ranked = sorted(values, key=values.get, reverse=reverse)
                self.assertEqual(self.names(*SORT, *common, *key, "--reducers=3"), ranked + empty, seed)
                self.assertEqual(self.names(*SORT, *common, f"--where=v{'<>'[reverse]}={extreme}"),
                                 [name for name in ranked if values[name] == values[first]], seed)

    def test_other_text_follows_the_numbers(self):
        write("in", "k,v\na,\nb,NA\nc,-1\nd,7\ne,1e-3\nf,0.5\ng,inf\n")
        for key, order in ("v:n", "cefdbga"), ("v:nr", "dfecgba"), ("v:gr", "gdfecba"):
            self.assertEqual(self.names(*SORT, f"--sort-key={key}"), list(order))
        write("in", "k,v\na,10kg\nb,9kg\nc,NA\n")
        self.refused("line 2: .*'10kg' is not a number", *SORT, "--sort-key=v:n")
        self.assertEqual(self.names(*SORT, "--sort-key=2,2n"), list("cba"))
        write("in", "k,v\na,\nb,1M\nc,2K\n")
        self.assertEqual(self.names(*SORT, "--sort-key=v:h"), list("cba"))

    def test_the_mapper_identity_has_the_same_order(self):
        write("in", 'k,v\na,\nb,"2,5"\nc,6e-05\nd,"2,25"\n')
        self.assertEqual(self.names(*CSV, "--map=identity", "--reduce=sort", "--sort-key=v:n"), list("cdba"))


class Conditions(JobCase):
    def test_each_condition_has_a_count(self):
        write("in", "s,p\n" + "void,0\nvoid,5\npaid,7\npaid,99\n" * 300)
        job = *SUMMARY, "--where=s!=void", "--where=p!=0", "--where=p<50", "--split-size=2k"
        self.assertEqual(self.job(*job, how="--workers=2"), b"300\n")
        self.assertEqual([counters().get(f"table_where_{n}") for n in (1, 2, 3)], [600, 0, 300])
        self.assertRegex(self.said, "300 of them by 'p<50', as in .*line 5")
        self.job(*job, "--where=s!=lost", "--then", "--app=sort", warning="'s!=lost' has removed no row")
        self.assertEqual(counters()["job1_table_where_3"], 300)

    def test_equality_ignores_only_outer_spaces_and_composition(self):
        alike = [("void", " void "), ("void", ' "void"'), ("", " "), ("Köln", "Ko\u0308ln"), ("Ko\u0308ln", "Köln")]
        distinct = [("7", "007"), ("7", "70"), ("0", ""), ("void", "VOID"), ("void", '" void"')]
        for operand, cell in alike + distinct:
            write("in", "k,v\n" + f"a,{operand}\nb,{cell}\n" * 50)
            expected = b"100\n" if (operand, cell) in alike else b"50\n"
            self.assertEqual(self.job(*SUMMARY, f"--where=v={operand}"), expected, cell)
        write("in", "k,v\na,0\nb,0.00\n")
        self.refused("equals the number in --where", *SUMMARY, "--where=v=0")


class Marks(JobCase):
    def test_two_files(self):
        write("in/a", 'k,v\nx,"1.234,50"\n')
        write("in/b", "k,v\nx,1.200\nx,800\n")
        total = *SUMMARY, "--compute=sum:v"
        reduced = *CSV, "--map=identity", "--reduce=sum"
        for job in total, reduced, (*SORT, "--sort-key=v:n"), (*SUMMARY, "--where=v>5"):
            self.refused("in/b, line 2: the number '1.200' is ambiguous", *job)
        self.assertEqual(self.job(*total, "--decimal-mark=,"), b"3234.50\n")

    def test_two_columns_or_rows(self):
        write("in", "a,b\n" + "1,1\n" * 99 + '"2,5",1.200\n' + "1,1\n" * 99)
        self.refused("'1.200' is ambiguous", *SUMMARY, "--compute=sum:a,sum:b")
        write("in", 'a,b\n"2,5",1.200\n2.5,1.5\n')
        self.assertEqual(self.job(*SUMMARY, "--compute=sum:a,sum:b"), b"5.0\t2.700\n")


class Missing(JobCase):
    def test_the_advice_keeps_the_keys(self):
        for name in "amount", '"net, in =$"':
            write("in", f"region,{name}\n" + "EU,NA\nEU,2\nNA,5\n,7\n" * 10)
            job = *SUMMARY, "--by=region", f"--compute=sum:{name}"
            self.refused("line 2", *job)
            advice = shlex.split(re.search("(--missing .*) reads", self.said)[1])
            self.assertEqual(self.job(*job, *advice), b"\t70\nEU\t20\nNA\t50\n")

    def test_an_emptied_key_is_refused(self):
        write("in", "amount,region\nNA,EU\n5,NA\n")
        write("other", "region,name\nNA,America\nEU,NA\n")
        join = "--app=join", "--with=other", "--on=region"
        for job in ("--app=summary", "--by=region"), ("--map=identity", "--reduce=sum", "--columns=2,1"), join:
            self.refused("would empty the key 'NA'", *CSV, *job, "--missing=NA")
            self.assertNotIn(b"NA", self.job(*CSV, *job, "--missing=NA,region=NA"))
        self.assertEqual(self.job(*CSV, *join, "--missing=name=NA"), b"NA\tEU\t\n5\tNA\tAmerica\n")

    def test_each_file_has_its_own_columns(self):
        write("in/a", "k,v\n" + "9,9\n9,1\n" * 30)
        write("in/b", "v,k\n" + "9,9\n1,9\n" * 30)
        self.assertEqual(self.job(*SUMMARY, "--by=k", "--compute=sum:v", "--missing=v=9"), b"9\t60\n")

    def test_a_placeholder_may_have_an_equals_sign(self):
        write("in", "v\n<=LOD\n2\n")
        self.refused("names no column", *SUMMARY, "--compute=sum:v", "--missing=<=LOD")
        for item in '"<=LOD"', "v=<=LOD", "1=<=LOD":
            self.assertEqual(self.job(*SUMMARY, "--compute=sum:v", f"--missing={item}"), b"2\n")


class Blanks(JobCase):
    BLANKS = "--field-separator=blanks"

    def test_a_tab_may_border_a_quoted_field(self):
        for row, key in (('a  "x y"\t2\n', b"x y"), ('a\t"x\ny" 2\n', b'"x\ny"'), ('\t"a "\t"x"\t"2"\t\n', b"x")):
            write("in", row * 300)
            self.assertEqual(self.job("--app=summary", "--by=2", "--compute=sum:3", "--input-format=csv", self.BLANKS,
                                      "--split-size=1k"), key + b"\t600\n")

    def test_random_lines_equal_awk(self):
        rng = random.Random(1)
        gaps = [" ", " ", "   ", "\t", " \t "]
        write("in", "".join(rng.choice(["", *gaps]) + rng.choice("abc") + rng.choice(gaps) + str(rng.randrange(99))
                            + rng.choice(gaps) + rng.choice("xy") + rng.choice(["", *gaps]) + "\n" for _ in range(900)))
        sums = """awk '{s[$3] += $2} END {for (k in s) print k "\t" s[k]}' in | sort"""
        jobs = {"--app=summary --by=3 --compute=sum:2": sums, "--map=identity --reduce=sum --columns=3,2": sums,
                "--map=identity --reducers=0 --where=3=x": """awk '$3 == "x"' in""",
                "--map=identity --reducers=0 --columns=3,1": "awk '{print $3, $1}' in",
                "--map=identity --reducers=0 --output-format=csv": "awk -v OFS=, '{$1 = $1; print}' in",
                "--app=sort --sort-key=3,3 --sort-key=2,2n --reducers=2": "sort -s -k3b,3 -k2,2n in"}
        for job, command in jobs.items():
            self.assertEqual(self.job(*job.split(), self.BLANKS, "--split-size=3k", how="--workers=2"),
                             tool("sh", "-c", command), job)

    def test_a_header_quotes_and_signs(self):
        write("in", '  name   free\tuse\n' + '"a  b"    -   5%\n c        7  10% \n' * 99)
        job = *SUMMARY, self.BLANKS, "--by=name", "--compute=max:free,max:use", "--missing=free=-", "--split-size=1k"
        self.assertEqual(self.job(*job), b"a  b\t\t5\nc\t7\t10\n")
        write("in", "name free use\na 1 5%\nb  1   7\n")
        self.refused("only if every number", *job)

    def test_a_single_space_is_refused_if_a_run_moves_a_column(self):
        write("in", "".join(f"Jul {day:2} sshd: a  b\n" for day in range(30, 0, -1)))
        for job in ("--app=sort", "--sort-key=3,3"), ("--app=summary", "--where=3~^sshd"):
            self.refused("line 22 has a leading or repeated space", *job, "--field-separator= ")
        self.assertEqual(self.job(*job, *re.search(r"--field-separator \S+", self.said)[0].split()), b"30\n")
        self.assertEqual(self.job("--app=summary", "--by=1", "--field-separator= "), b"Jul\t30\n")
        write("in", "a  1\nb 2 3\n")
        self.refused("line 1 has a leading or repeated", "--app=join", "--with=in", "--on=2", "--field-separator= ")
        self.refused("built-in mappers", "--map=cat", "--reducers=0", self.BLANKS)


unittest.main()
