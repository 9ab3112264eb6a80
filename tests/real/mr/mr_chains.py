"""Splits random jobs on a table into chains, and compares each with the one job, locally and with workers."""
import datetime
import json
import os
import random
import shlex
import unittest

from mr_case import JobCase, write

COLUMNS = "shop", "day", "code", "amount"
# The options that read a table, its separator, and whether it has a header.
LAYOUTS = [("--input-format csv --header", ",", True), ("--input-format csv --header", ";", True),
           ("--header", ";", True), ("--header", "\t", True), ("--input-format csv", ",", False),
           ("--field-separator '|'", "|", False), ("--field-separator blanks", "  ", False),
           ("--field-separator blanks --header", " ", True), ("--input-format jsonl", None, True)]


def draw_table(draw, separator, has_header):
    days = [datetime.date(2023, 11, 1) + datetime.timedelta(draw.randrange(120)) for _ in range(8)]
    days += [datetime.date(2024, 1, 15)] * 4  # Some rows pass all conditions.
    rows = [(draw.choice(("Oslo", "Rome", "Bern")), f"{draw.choice(days):%d.%m.%Y}", draw.choice(("9", "10", "010")),
             str(amount)) for amount in draw.sample(range(1, 999), 40)]
    if separator is None:
        return "".join(json.dumps(dict(zip(COLUMNS, row))) + "\n" for row in rows)
    return "".join(separator.join(row) + "\n" for row in [COLUMNS] * has_header + rows)


class Chains(JobCase):
    def draw_jobs(self, draw, options, separator, has_header):
        """Returns one job, and a chain that must give the same."""
        # Only a name finds a separator, and a path of JSON has no number.
        needs_names = separator in (None, ";")

        def name(column, columns=COLUMNS, first=False):
            by_name = has_header and (separator is None or (first and needs_names) or draw.random() < 0.5)
            return column if by_name else columns.index(column) + 1

        def last(columns, is_first):
            day, code, shop, amount = (name(column, columns, is_first) for column in ("day", "code", "shop", "amount"))
            return (f"--by {shop} --compute min:{day},max:{code},sum:{amount}", f"--by month:{day}",
                    f"--by {day} --compute sum:{amount} --sort-key 1,1r --limit 3", f"--by {code},{shop}")[question]

        question = draw.randrange(4)
        conditions = draw.sample([("day", ">=15.12.2023"), ("day", "<2024-02-10"), ("code", ">010"), ("amount", ">99"),
                                  ("shop", "!=Bern")], draw.randint(1, 3))
        start = f"{options} --type {name('day')}=time:%d.%m.%Y --type {name('code')}=text "
        one = start + "".join(f"--where '{name(column, first=True)}{test}' " for column, test in conditions)
        steps, columns = [], COLUMNS
        for column, test in conditions:
            step = f"--where '{name(column, columns, not steps)}{test}'"
            if draw.random() < 0.4 and (separator or not steps):
                shuffled = tuple(draw.sample(COLUMNS, len(COLUMNS)))
                step += " --columns " + ",".join(str(name(column, columns, not steps)) for column in shuffled)
                columns, separator = shuffled, separator or "\t"
            elif draw.random() < 0.3 and separator:
                step += " --sort-key {0},{0}".format(columns.index("shop") + 1)
            steps.append(step)
        if not has_header and draw.random() < 0.3:
            steps.append("--app sort")
        chain = start + " --then ".join([*steps, last(columns, False)])
        separator = None if "jsonl" in options else separator
        return one + last(COLUMNS, True), chain

    def test_a_chain_gives_the_result_of_one_job(self):
        for seed in [int(os.environ["QFS_SEED"])] if "QFS_SEED" in os.environ else range(int(os.getenv("QFS_SEEDS",
                                                                                                       27))):
            draw = random.Random(seed)
            options, separator, has_header = LAYOUTS[seed % len(LAYOUTS)]
            write("in", draw_table(draw, separator, has_header))
            one, chain = self.draw_jobs(draw, options, separator, has_header)
            warning = "separator ';'" if separator == ";" else None
            expected = self.job(*shlex.split(one), warning=warning)
            self.assertTrue(expected, one)
            for how in "--local", "--workers=2":
                self.mr("run", "--input=in", "--output=out", "--replace", "--split-size=400", how, *shlex.split(chain))
                with open("out/part-00000", "rb") as part:
                    self.assertEqual(part.read(), expected, f"QFS_SEED={seed}: {one} against {how} {chain}")

    def test_a_join_passes_the_types_of_both_tables(self):
        write("in", "k;d\n5;01.02.2024\n6;31.12.2023\n")
        write("other", "since;id\n12/31/2020;5.0\n01/02/2021;6\n")
        join = shlex.split("--input-format csv --header --app join --with other --on k=id --type id=number "
                           "--type d=time:%d.%m.%Y --type since=time:%m/%d/%Y --then")
        self.assertEqual(self.job(*join, "--compute=max:2,max:3", warning="';'"), b"01.02.2024\t01/02/2021\n")

    def test_a_join_reads_the_rows_that_a_filter_has_copied(self):
        write("in", "a|01.02.2024\nb|1.2.2024\n")
        write("other", "1.02.2024\tx\n")
        self.assertEqual(self.job("--field-separator=|", "--type=2=time:%d.%m.%Y", "--where=1!=a", "--then",
                                  "--app=join",
                                  "--with=other", "--on=2=1"), b"b\t1.2.2024\tx\n")

    def test_a_number_in_the_header_does_not_move_a_type(self):
        write("in", "2,1\n9,x\n10,y\n")
        self.assertEqual(self.job("--input-format=csv", "--header", "--type=2=text", "--where=1!=y2", "--then",
                                  "--header",
                                  "--compute=max:2", warning="y2"), b"9\n")

    def test_a_resumed_chain_has_the_same_columns(self):
        write("in", "k;d\na;01.02.2024\nb;31.12.2023\n")
        self.job("--header", "--type=d=time:%d.%m.%Y", "--where=k!=", "--then", "--by=d", "--reduce=test -e go && cat",
                 "--sort-key=k", "--then", "--app=sort", status=1)
        write("go", "")
        self.mr("run", "--resume=out", "--local")
        with open("out/part-00000") as part:
            self.assertEqual(part.read(), "01.02.2024\ta\n31.12.2023\tb\n")


if __name__ == "__main__":
    unittest.main()
