"""Compares --input-format jsonl with Python's json module."""
import collections
import csv
import gzip
import io
import json
import random
import re
import shlex
import unittest
from decimal import Decimal
from pathlib import Path

from mr_case import QFS, JobCase, counters, parts, tool, write

JSONL = "--input-format=jsonl"
SUMMARY = "--app=summary", JSONL
COPY = "--map=identity", "--reducers=0", JSONL
NAMES = ["a", "b", "a.b", "a-", "ü", "2"]
PATHS = [*NAMES, "a.a", "a.b.ü", "b.2"]
TEXTS = ["", "x", '"', "\\", "\t", "\n", "\r", ",", "Köln", "😀", "a longer text", "{}"]
NUMBERS = ["0", "-0.0", "1.200", "6e-05", "1E+2", "9007199254740993", "1" * 24]
LOG = '{"r":{"u":"/a"},"s":200,"t":1.200}\n{"s":500,"r.u":"x\\ty","t":6e-05}\n\n{"r":{"u":"/a"},"s":503,"t":null}\n'


def random_json(rng, depth=0):
    def string(text):
        return rng.choice(["", "", " ", "\t"]) + json.dumps(text, ensure_ascii=rng.random() < 0.5)
    kind = rng.randrange(3 if depth > 3 else 6) if depth else 5
    if kind < 3:
        return rng.choice([NUMBERS, ["true", "false", "null", "NaN"], [string("".join(rng.choices(TEXTS, k=2)))]][kind])
    if kind == 3:
        return f"[{' ,'.join(random_json(rng, depth + 1) for _ in range(rng.randrange(3)))}]"
    members = (f"{string(name)}:{random_json(rng, depth + 1)}" for name in rng.sample(NAMES, rng.randrange(5)))
    return "{" + ",".join(members) + "}"


def damage(rng, line):
    at = rng.randrange(len(line))
    return rng.choice([line[:at + 1], line + line, line[:at] + rng.choice('"\\,:]}0e.\x01') + line[at + 1:]])


def vary(rng, line):
    """Replaces some values, as the lines of a log do, and now and then repeats or moves a member."""
    if rng.random() < 0.2:
        line = re.sub(r'"[^"]+":', lambda old: f'"{rng.choice(NAMES)}":' if rng.random() < 0.3 else old[0], line)
    line = re.sub(r'(?<=":)[\w.+-]+', lambda old: random_json(rng, 2) if rng.random() < 0.3 else old[0], line)
    return damage(rng, line) if rng.random() < 0.1 else line


def load(text):
    """Numbers stay text, and an object is a tuple of its members."""
    return json.loads(text, parse_int=str, parse_float=str, parse_constant=str, object_pairs_hook=tuple)


def follow(value, path):
    for name, member in value if isinstance(value, tuple) else ():
        if name == path:
            yield member
        elif path.startswith(name + "."):
            yield from follow(member, path[len(name) + 1:])


def row_of(line, paths):
    """Returns the values of each path, or None for a bad line."""
    try:
        value = load(line)
    except ValueError:
        return None
    row = [list(follow(value, path)) for path in paths]
    return row if isinstance(value, tuple) and max(map(len, row)) < 2 else None


def table():
    return list(csv.reader(io.StringIO(parts().decode(), newline="")))


class Results(JobCase):
    def test_random_documents_equal_python(self):
        for seed in range(12):
            rng = random.Random(seed)
            lines = ["{}", *(damage(rng, random_json(rng)) if n % 4 == 0 else random_json(rng) for n in range(600))]
            lines += [vary(rng, line) for line in lines[1:9] for _ in range(40)]
            write("in", rng.choice(["\n", "\r\n"]).join(lines))
            paths = rng.sample(PATHS, rng.randint(1, 5))
            wanted = [row for line in lines if (row := row_of(line, paths))]
            self.job(*COPY, f"--columns={','.join(paths)}", "--output-format=csv", "--keep-formulas", "--skip-bad=999")
            header, *found = table()
            self.assertEqual(header, paths)
            self.assertEqual(counters()["table_rows_skipped"], len(lines) - len(wanted))
            self.assertEqual(counters()["table_cells_absent"], sum(row.count([]) for row in wanted))
            for ours, theirs in zip(found, wanted, strict=True):
                for cell, (value, *_) in zip(ours, (values + [None] for values in theirs), strict=True):
                    if value is None or isinstance(value, str):
                        self.assertEqual(cell, re.sub("[\ud800-\udfff]", "\ufffd", value or ""), seed)
                    else:
                        self.assertEqual(load(cell), value, seed)

    def test_random_sums_equal_python(self):
        rng = random.Random(1)
        keys = [f"{text}k" for text in TEXTS if text.strip()] + ["", "t\tab", "two\nlines"]
        rows = [(rng.choice(keys), rng.choice([*NUMBERS[:-1], "7", "null"]), rng.randrange(9)) for _ in range(4000)]
        lines = [f'{{"v":{v},"r":{{"k":{json.dumps(k)},"s":{s}}}}}\n' for k, v, s in rows]
        write("in/log", "\ufeff" + "".join(lines[:3000]))
        write("in/log.1.gz", gzip.compress("".join(lines[3000:]).encode()))
        sums = collections.Counter()
        for key, value, status in rows:
            sums[key] += Decimal(value) if value != "null" and status > 2 else 0
        for job in "--app=summary --by=r.k --compute=sum:v", "--map=identity --reduce=sum --columns=r.k,v":
            self.job(*job.split(), JSONL, "--where=r.s>2", "--split-size=20k", "--output-format=csv", how="--workers=2")
            self.assertEqual({key: Decimal(total) for key, total in table()[1:]}, sums)
            self.assertEqual(counters()["table_rows_read"], len(rows))
            self.assertEqual(counters()["table_rows_used"], sum(status > 2 for *_, status in rows))

    def test_an_object_without_values_is_a_row(self):
        write("in", '{"k":null}\n{}\n \n{}\n')
        self.assertEqual(self.job(*SUMMARY), b"3\n")
        self.assertEqual(self.job(*SUMMARY, "--by=k", "--where=k="), b"\t3\n")
        self.assertRegex(self.said, "2 rows without the path 'k', as in .*line 2")
        write("in", "")
        self.assertEqual(self.job(*SUMMARY, "--compute=sum:v", warning="empty"), b"0\n")

    def test_sorts_joins_and_filters(self):
        write("in", LOG)
        write("other", 'r.u,owner\n"x\ty",me\n')
        columns, rank = "--columns=r.u,t", ("--app=sort", "--sort-key=t:n")
        self.assertEqual(self.job(*rank, JSONL, columns), b'"x\ty"\t6e-05\n/a\t1.200\n/a\t\n')
        self.assertEqual(self.job(*COPY, columns, "--then", "--header", *rank, "--limit=1"), b'"x\ty"\t6e-05\n')
        self.assertEqual(self.job(*COPY, columns, "--then", "--header", "--app=join", "--with=other", "--on=r.u",
                                  "--input-format=csv"), b'"x\ty"\t6e-05\tme\n')
        self.assertEqual(self.job(*COPY, "--where=s=500").decode(), LOG.splitlines(True)[1])
        self.assertEqual(self.job(*COPY, "--where=s>200", "--then", *SUMMARY, "--compute=min:s"), b"500\n")
        self.assertEqual(self.mr("task", "--only=map:0", "--input=in", *SUMMARY, "--compute=sum:t"), "1.20006\n")

    def test_rotated_and_live_logs(self):
        write("in/log", LOG + '{"s":5')
        write("in/log.1.gz", gzip.compress(LOG.encode() * 9999))
        self.assertEqual(self.job(*SUMMARY, "--by=s", "--growing", "--split-size=auto", how="--workers=3"),
                         b"200\t10000\n500\t10000\n503\t10000\n")

    def test_many_keys_stay_within_the_memory(self):
        write("in", "".join(f'{{"k":{n},"unused":"{"x" * 300}"}}\n' for n in range(150000)))
        tool("time", "-o", "peak", "-f", "%M", QFS, "mr", "run", "--local", "--input=in", "--output=out", *SUMMARY,
             "--by=k", "--memory=8M")
        self.assertEqual(parts().count(b"\t1\n"), 150000)
        if b"libasan" not in tool("ldd", QFS):
            self.assertLess(int(Path("peak").read_text()), 32 * 1024)


class Mistakes(JobCase):
    def test_a_bad_line_is_named_and_can_be_skipped(self):
        bad = {'{"s":1,"t":"cu{"s":1}': "not one valid", "null": "not one valid", '{"s":1,"s":2}': "'s' twice",
               '{"x":' + "[" * 10 ** 6: "more than 256", '{"s":"1,5"}': "'1,5' in column s is not a number"}
        for line, message in bad.items():
            write("in", f"{LOG}{line}\n{LOG}")
            self.refused(f"in, line 5: .*{message}", *SUMMARY, "--compute=sum:s")
            self.assertEqual(self.job(*SUMMARY, "--compute=sum:s", "--skip-bad=1"), b"2406\n")

    def test_a_path_must_occur_in_some_file(self):
        write("in/a", LOG)
        for option in "--by=r.U", "--compute=count:r.U", "--where=r.U!=x", "--where=r.U=x", "--missing=r.U=NA":
            self.refused("no line has the path 'r.U'", *SUMMARY, option)
            self.assertFalse(Path("out").exists())
        write("in/b", '{"r":{"U":"x"}}\n')
        self.assertEqual(self.job(*SUMMARY, "--by=r.U"), b"\t3\nx\t1\n")

    def test_the_advice_works(self):
        job = *SUMMARY, "--compute=sum:v"
        for text in '[{"v":1},{"v":2}]', '[\n{"v":1},\n{"v":2}\n]\n', '{\n "v": 1\n}\n{"v":2}\n':
            write("in", text)
            self.refused("line 1: .*jq -c", *job, "--skip-bad=9")
            write("in", tool(*shlex.split(re.search(r"jq -c \S+", self.said)[0]), "in"))
            self.assertEqual(self.job(*job), b"3\n")
        write("in", '{"v":NaN}\n{"v":"2"}\n')
        self.refused("line 1: 'NaN'", *job)
        self.assertEqual(self.job(*job, *re.search(r"--missing \S+", self.said)[0].split()), b"2\n")

    def test_the_advice_for_a_join_works(self):
        write("other", "k,w\na,2\n")
        join = "--app=join", "--with=other", "--on=k"
        for text, options in ('{"k":"a","v":1}\n', [JSONL]), ("k  v\na  1\n", ["--field-separator=blanks", "--header"]):
            write("in", text)
            self.refused("make a table first", *join, *options)
            advice = re.search("with (--map .*), and join it after (.*)", self.said.replace("LIST", "k,v"))
            self.assertEqual(self.job(*options, *" ".join(advice.groups()).split(), *join, "--field-separator=,"),
                             b"a\t1\t2\n")

    def test_a_refused_result_is_not_offered_for_resuming(self):
        for text, how in (LOG, "--local"), (LOG, "--workers=1"), ("cut\n", "--local"):
            write("in", text)
            self.job(*SUMMARY, "--by=typo", "--skip-bad=1", how=how, status=1)
            self.assertNotIn("--resume", self.said)
            kept = Path(self.said.split()[-1])
            self.assertTrue(kept.exists())
            if text != LOG:
                write("in", LOG)
            self.job(*SUMMARY, "--by=s")
            self.assertFalse(kept.exists())

    def test_options_that_do_not_apply(self):
        write("in", LOG)
        mistakes = {"--app=summary --header": "omit --header", "--app=summary --decimal-mark=,": "omit",
                    "--sort-key=2,2": "needs --columns", "--app=sort --columns=s,": "expected paths",
                    "--map=cat --reducers=0": "built-in mappers", "--app=join --with=in --on=s": "after --then"}
        for options, message in mistakes.items():
            self.refused(message, JSONL, *options.split())
        for header in [], ["--header"]:
            self.refused("--input-format jsonl", "--app=summary", "--by=r.u", *header)


unittest.main()
