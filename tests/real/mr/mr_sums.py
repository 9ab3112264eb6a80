"""Compares sums with those of Python's decimal module."""
import collections
import csv
import decimal
import itertools
import os
import random
import unittest

from mr_case import JobCase, counters, write

SUM = ("--map=identity", "--reduce=sum")
CSV = ("--input-format=csv", "--header", "--columns=town,amount")
LARGEST = 2**63 - 1
decimal.getcontext().prec = 500


def totals(pairs):
    sums = collections.defaultdict(decimal.Decimal)
    for key, value in pairs:
        sums[key] += decimal.Decimal(value or 0)
    return "".join(f"{key}\t{total:f}\n" for key, total in sorted(sums.items())).encode()


class Sums(JobCase):
    def setUp(self):
        super().setUp()
        random.seed(1)

    def check(self, pairs, *options):
        write("in", "".join(f"{key}\t{value}\n" for key, value in pairs))
        self.assertEqual(self.job(*SUM, *options), totals(pairs))

    def test_a_task_shuffles_one_pair_for_each_key(self):
        for form in "{:.0f}", "{:.2f}", "{!r}", "{:.25f}", "{:e}", "{:.0f}000000000":
            with self.subTest(form):
                self.check([(f"town{i % 100}", form.format(random.uniform(-50, 99))) for i in range(5000)])
                kinds = 2 if form == "{!r}" else 1  # Those of up to 18 digits and the longer ones are added apart.
                self.assertLessEqual(counters()["reduce_input_pairs"], 100 * kinds)

    def test_keys_that_repeat_late(self):
        pairs = [(f"user{i % 90000}", f"{i % 977}.25") for i in range(270000)]
        self.check(pairs)
        self.assertGreater(counters()["reduce_input_pairs"], 90000, "the table must have paused")
        self.check(pairs, "--memory=8M")

    def test_every_notation_in_any_order(self):
        values = ["7", "-0.0", "+3", ".5", "-.25", "5.", "007", "1e6", "2E-40", "9" * 38, "-" + "9" * 38, "1e60", " 4 "]
        pairs = [(f"k{random.randrange(700)}", random.choice(values)) for _ in range(3000)]
        for option in "--split-size=1M", "--split-size=4k", "--combine=none", "--sort-key=1,1", "--sort-values":
            self.check(pairs, option)

    def test_only_the_whole_sum_must_fit(self):
        for values in [-LARGEST, 0, LARGEST, LARGEST], ["0.5", 0, LARGEST, LARGEST], ["4e18"] * 4:
            self.check([("k", value) for value in values], "--task-records=2")

    def test_csv_as_programs_write_it(self):
        towns = ["Oslo", "Köln", "Lee, Bo", 'the "Hub"', "x" * 70]
        notes = ["", "fine", "late, damaged", 'a 5" nail', "two\nlines,1,2\n", "y" * 130]
        rows = [{"town": random.choice(towns), "note": random.choice(notes),
                 "amount": random.choice(["", "12", "-0.75", "1234567890.5"])} for _ in range(1000)]
        styles = (csv.QUOTE_MINIMAL, "\n"), (csv.QUOTE_MINIMAL, "\r\n"), (csv.QUOTE_ALL, "\r\n")
        for columns, (quoting, end) in itertools.product(itertools.permutations(rows[0]), styles):
            with open("in", "w", newline="", encoding="utf-8") as file:
                writer = csv.DictWriter(file, columns, quoting=quoting, lineterminator=end)
                writer.writeheader()
                writer.writerows(rows)
            self.assertEqual(self.job(*SUM, *CSV, "--split-size=20k"),
                             totals((row["town"], row["amount"]) for row in rows))

    def test_a_bad_row_among_good_ones(self):
        good = "Oslo,1,x\n" * 50
        for row in "Oslo,1,5,x", "Oslo,1.2.3,x", "Oslo,-,x", "Oslo,.,x", "Oslo", "Oslo" + ",1" * 2000:
            write("in", f"town,amount,note\n{good}{row}\n{good}")
            self.refused("line 52", *SUM, *CSV)
            self.assertEqual(self.job(*SUM, *CSV, "--skip-bad=1"), b"Oslo\t100\n")

    def test_the_cpu_time_of_tasks_counts_for_the_job(self):
        write("in", "x\n")
        write("spin.py", "import time\nwhile time.process_time() < 0.5: pass\n")
        before = os.times()
        self.job("--map=python3 spin.py", "--reducers=0", how="--workers=1")
        after = os.times()
        self.assertGreater(after.children_user + after.children_system,
                           before.children_user + before.children_system + 0.45)


unittest.main()
