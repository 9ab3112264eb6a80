"""Checks every use of a time against Python's datetime."""
import collections
import datetime
import json
import random
import re
import unittest

from mr_case import JobCase, counters, write

BLANKS = "--field-separator=blanks"
CSV = "--input-format=csv", "--header"
JSONL = "--input-format=jsonl"
START = datetime.datetime(2024, 2, 28, 20, tzinfo=datetime.UTC)


def written(pattern, hours=0.0):
    zone = datetime.timezone(datetime.timedelta(hours=hours))
    return lambda time: time.astimezone(zone).strftime(pattern)


def count_of(per_second):
    return lambda time: str(int(time.timestamp()) * per_second)


TEXTS = {
    "ISO": written("%FT%TZ"),
    "ISO with an offset": written("%FT%T.000%z", 5.75),
    "log4j": written("%F %T,000"),
    "PostgreSQL with an offset": written("%F %T.000 -03", -3),
    "PostgreSQL with a name": written("%F %T CEST", 2),
    "JavaScript": written("%F %T GMT%z", -9.5),
    "pm": lambda time: written("%F %-I:%M:%S %p", -7)(time).lower() + " PDT",
    "attached PM": written("%F %I:%M:%S%p"),
    "nginx": written("%Y/%m/%d %T"),
    "Apache": written("[%d/%b/%Y:%T %z]", 13),
    "brackets": written("[%F %T %z]", -2),
    "basic ISO": written("%Y%m%dT%H%M%SZ"),
    "digits and a clock": written("%Y%m%d %T"),
}
NUMBERS = {
    "digits": written("%Y%m%d%H%M%S"),
    "seconds": count_of(1),
    "milliseconds": count_of(10 ** 3),
    "microseconds": count_of(10 ** 6),
    "nanoseconds": count_of(10 ** 9),
}
# The options, the column of the time, its sort key, the header, and the row for a label and a time.
LAYOUTS = {
    "log": ([BLANKS], "2", "2,2t", "", lambda label, text: f"{label} {text} INFO -1234"),
    "csv": (CSV, "t", "t:t", "id,t,next\n", lambda label, text: f'{label},"{text}",01:30'),
    "jsonl": ([JSONL], "t", "t:t", "", lambda label, text: json.dumps({"id": label, "t": text})),
}


class Agreement(JobCase):
    def labels(self, *job):
        return [int(label) for label in re.findall(rb"row(\d+)", self.job(*job))]

    def check(self, layout, spellings, extremes=True, typed=False):
        options, column, key, header, row = LAYOUTS[layout]
        options = *options, *[f"--type={column}=time"] * typed
        rng = random.Random(1)
        times = [START + datetime.timedelta(seconds=n) for n in sorted(rng.sample(range(2 * 86400), 150))]
        texts = [rng.choice(spellings)(time) for time in times]
        order = rng.sample(range(len(times)), len(times))
        write("in", header + "".join(row(f"row{n}", texts[n]) + "\n" for n in order))
        self.assertEqual(self.labels(*options, f"--sort-key={key}", "--reducers=2"), sorted(order))
        self.assertEqual(self.labels(*options, f"--where={column}>={times[40]:%F %T}",
                                     f"--where={column}<{spellings[0](times[90])}"), [n for n in order if 40 <= n < 90])
        groups = collections.defaultdict(list)
        for time, text in zip(times, texts):
            groups[f"{time:%FT%H}:00"].append(text)
        figures = f",min:{column},max:{column}" * extremes
        self.assertEqual(self.job(*options, f"--by=hour:{column}", "--compute=count" + figures).decode().splitlines(),
                         [f"{hour}\t{len(group)}" + f"\t{group[0]}\t{group[-1]}" * extremes
                          for hour, group in groups.items()])

    def test_each_spelling(self):
        for name, spelling in (TEXTS | NUMBERS).items():
            for layout in LAYOUTS:
                with self.subTest(name, layout=layout):
                    self.check(layout, [spelling], (name, layout) != ("digits and a clock", "log"))

    def test_all_spellings_in_one_column(self):
        for layout in LAYOUTS:
            self.check(layout, [*TEXTS.values(), NUMBERS["seconds"]], extremes=False)
            self.check(layout, [TEXTS["ISO"], TEXTS["log4j"], NUMBERS["milliseconds"]], typed=True)


class Dates(JobCase):
    LOG = "2024-05-30 23:00 a\n2024-05-31 07:59 b\n2024-05-31 08:15 c\n2024-06-01 00:10 d\n"

    def kept(self, condition, *options):
        return "".join(line[-1] for line in self.job(f"--where={condition}", *options).decode().splitlines())

    def test_a_date_and_a_time_in_two_fields(self):
        for separator, options in (" ", [BLANKS]), ("\t", []), (",", ["--input-format=csv"]):
            write("in", self.LOG.replace(" ", separator))
            for condition, rows in {"1<=2024-05-31": "abc", "1>2024-05-31": "d", "1>=20240531": "bcd"}.items():
                self.assertEqual(self.kept(condition, *options), rows, condition)
            if separator == " ":
                self.assertEqual(self.kept("1>=2024-05-31 08:00", *options), "cd")
                self.assertEqual(self.kept("1<2024-05-31 08:00", *options), "ab")
            else:
                for job in "--by=hour:1", "--where=1>=2024-05-31 08:00":
                    self.refused("has no time of day", *options, job)
            self.assertEqual(self.job(*options, "--by=hour:1..2", "--where=3=c"), b"2024-05-31T08:00\t1\n")
            self.assertEqual(self.job(*options, "--sort-key=1,2tr", "--limit=2").split()[-1][-1:], b"c")

    def test_a_sort_reads_the_time_of_day_that_is_not_selected(self):
        write("in", self.LOG)
        self.assertEqual(self.job(BLANKS, "--columns=1,3", "--sort-key=1,1tr").split()[1::2], [b"d", b"c", b"b", b"a"])

    def test_a_date_is_not_taken_for_midnight(self):
        write("in", "2024-05-30\ta\n20240531\tb\n")
        self.refused("line 1: .* has no time of day", "--by=hour:1")
        self.refused("line 2: .* has no time of day", "--where=1>=2024-05-31 08:00")
        self.assertEqual(self.kept("1<=2024-05-31 23:59:59"), "ab")
        self.assertEqual(self.kept("1>=2024-05-31 00:00"), "b")
        self.assertEqual(self.job("--by=day:1"), b"2024-05-30\t1\n2024-05-31\t1\n")

    def test_the_next_word_is_a_zone_or_something_else(self):
        for word, hour in {"CEST:": 6, "+02,": 6, "+05:30:": 2, "p.m.": 20, "UTC:10.0.0.1": 8, "GET": 8, "-37": 8,
                           "-1234": 8, "-": 8, "AMQP": 8, "T": 8, "POST": 8, "ALERT": 8, "(CEST)": 6, "utc": 8}.items():
            write("in", f"2024-05-31 08:15:00 {word} x\n")
            self.assertEqual(self.job(BLANKS, "--by=hour:1"), f"2024-05-31T{hour:02}:00\t1\n".encode(), word)
        for word in "ET", "MESZ", "MEZ:", "PT", "cest", "Europe/Berlin", "Eastern Time", "EST5EDT", "UTC +02:00", "МСК":
            write("in", f"2024-05-31 08:15:00 {word} x\n")
            self.refused("certain zone", BLANKS, "--by=hour:1")
        write("in", "2024-05-31 08:15:00 -5 x\n")
        self.refused("certain zone", BLANKS, "--by=hour:1")
        write("in", "2024-05-31 08:15:00 +1000\n2024-05-31 08:16:00 -17\n")
        for typed in [], ["--type=1=time"]:
            for job in "--by=hour:1", "--where=1>2024-01-01", "--compute=max:1", "--sort-key=1,1" + "t" * (not typed):
                self.refused(r"both '\+1000' and '-17', of which only one", BLANKS, job, *typed, "--task-records=1")
        self.assertEqual(self.job(BLANKS, "--by=hour:1", "--type=1=time:%F %T"), b"2024-05-31T08:00\t2\n")

    def test_a_comma_after_the_seconds(self):
        write("in", "2016-09-28 04:30:30, Info\n2016-09-28T04:31:30, Info\n2016-09-28 04:32:30,5 Info\n")
        self.assertEqual(self.job(BLANKS, "--by=hour:1"), b"2016-09-28T04:00\t3\n")

    def test_text_after_a_closing_bracket(self):
        write("in", "[31/May/2024:08:15:00 +0200], x\n[2024-05-31 06:15:00,120][INFO] -0100\n")
        self.assertEqual(self.job(BLANKS, "--by=hour:1", "--compute=count,max:1"),
                         b"2024-05-31T06:00\t2\t[2024-05-31 06:15:00,120]\n")

    def test_an_uncertain_time_fails_every_use(self):
        jobs = "--by=day:1", "--where=1>2024-01-01", "--compute=max:1", "--sort-key=1,1t"
        for clock in "08:15 CST", "08:15 -10", "08:15 +2", "08:15 -3.5", "08:15 UTC+02":
            write("in", f"2024-05-31 07:00\n2024-05-31 {clock}\n")
            for job in jobs:
                self.refused("line 2: .*certain zone", BLANKS, job, "--skip-bad=1")
        write("in", "2024-05-31 07:00\n2024-05-31 25:00\n")
        for job in jobs:
            self.refused("line 2: .*time of day is invalid", BLANKS, job)
        self.assertEqual(self.job(BLANKS, "--sort-key=1,1t", "--skip-bad=1"), b"2024-05-31 07:00\n")

    def test_a_number_is_not_taken_for_a_day_of_1970(self):
        for cell in "0", "-1", "200", "2024", "202405", "240531", "31052024", "20240531.0815", "45443.5":
            write("in", f"1717143300\n{cell}\n")
            for job in "--by=day:1", "--sort-key=1,1t":
                self.refused(f"line 2: .*'{cell}' .*has one meaning", job)
        write("in", "999999999\n1717143300.5\n2024133108\n253402300799\n")
        self.assertEqual(self.job("--by=month:1").split()[::2], [b"2001-09", b"2024-05", b"2034-02", b"9999-12"])

    def test_a_format_reads_any_count_of_seconds(self):
        write("in", "0\n-1.5\n1e3\n2024053108\n")
        job = "--type=1=time:%s", "--by=1", "--sort-key=1"
        self.assertEqual(self.job(*job).decode().split()[::2],
                         ["1969-12-31T23:59:58.5Z", "1970-01-01", "1970-01-01T00:16:40Z", "2034-02-20T12:58:28Z"])
        write("in", "1717143300000\n")
        self.refused("does not fit", *job)
        self.refused("does not fit", "--type=1=time:%s", "--by=day:1")

    def test_a_format_says_whether_a_number_is_a_date(self):
        for cell, form in ("2024053108", "%H"), ("202405310815", "%H%M"):
            write("in", f"1717143300\n{cell}\n")
            for job in "--by=day:1", "--where=1>2030-01-01", "--sort-key=1,1t":
                self.refused("line 2: .*may be a date or a count", job, "--skip-bad=1")
            write("in", f"{cell}\n")
            self.assertEqual(self.job("--by=hour:1", f"--type=1=time:%Y%m%d{form}"), b"2024-05-31T08:00\t1\n")

    def test_a_column_counts_in_one_unit(self):
        for other in "1717143300", "-4726080000":
            write("in", f"1600000000000\n2024-05-31\n{other}\n")
            for job in "--by=day:1", "--where=1>=2024-05-31", "--sort-key=1,1t":
                for more in "--task-records=1", "--task-records=3", "--type=1=time":
                    self.refused("line 3: .*different units", job, more)
        write("in", "-47260800000\n")
        self.refused("has one meaning", "--by=month:1")

    def test_two_numbers_are_compared_as_numbers(self):
        write("in", "512\n500000000000\n1717143300\n")
        self.assertEqual(self.job("--where=1>1073741824"), b"500000000000\n1717143300\n")
        self.assertEqual(self.job("--compute=max:1"), b"500000000000\n")

    def test_numbers_have_no_maximum_beside_a_date(self):
        write("in", "2024-05-31\n1717400000\n")
        self.refused("both dates and numbers", "--compute=max:1")
        self.assertEqual(self.job("--compute=max:1", "--type=1=time"), b"1717400000\n")


class SortKeys(JobCase):
    def test_a_number_that_is_a_position_and_a_name(self):
        write("in", "mon apple\n" * 3 + "mon pear\n")
        job = BLANKS, "--by=2", "--limit=1"
        for key, top in ("2r", b"apple"), ("2,2r", b"apple"), ("2", b"pear"):
            self.assertEqual(self.job(*job, f"--sort-key={key}").split()[0], top, key)
        self.refused("give the position in the result, as in 1r", *job, "--sort-key=2:r")
        self.assertEqual(self.job(*job, "--sort-key=count:r"), b"apple\t3\n")
        self.assertEqual(self.job(*job, "--sort-key=1r"), b"pear\t1\n")
        write("in", "id,1,1d\na,2,1\nb,1,2\n")
        for key, top in ("1:", b"b"), ("1,1", b"a"):
            self.assertEqual(self.job(*CSV, f"--sort-key={key}")[:1], top, key)
        self.refused("also the name of another column", *CSV, "--sort-key=1d")

    def test_all_spellings_of_a_position_rank_a_summary_alike(self):
        write("in", "a\n" * 9 + "b\n" * 10)
        for key in "2r", "2:r", "2,2r", "2:nr", "count:r":
            self.assertEqual(self.job("--by=1", f"--sort-key={key}"), b"b\t10\na\t9\n", key)

    def test_a_limit_does_not_hide_numbers_in_the_order_of_text(self):
        for rest in "", "\tx":
            write("in", f"a\t120{rest}\nb\t9{rest}\n")
            for key in "2", "2r", "2,2r":
                self.refused("both '120' and '9'.*option n", f"--sort-key={key}", "--limit=1", "--task-records=1")
                self.assertEqual(self.job(f"--sort-key={key}")[:1], b"b" if "r" in key else b"a")
            self.assertEqual(self.job("--sort-key=2br", "--limit=1")[:1], b"b")
        write("in", "a\t120\nb\t009\n")
        self.assertEqual(self.job("--sort-key=2", "--limit=1"), b"b\t009\n")
        write("in", '{"v": 10}\n{"v": 9}\n')
        self.assertEqual(self.job(JSONL, "--columns=v", "--sort-key=1,1"), b"9\n10\n")


class Resuming(JobCase):
    def test_a_job_of_this_release_keeps_its_tasks(self):
        write("in", "".join(f"2024-05-{day}\n" for day in range(10, 30)))
        self.job("--map=identity", "--sort-key=1,1t", "--reducers=2", "--reduce=test $MR_TASK = 0 -o -e go && cut -f1",
                 status=1)
        write("go", "")
        self.assertIn("1 of 2 reduce tasks are done", self.mr("run", "--resume=out", "--local"))
        self.assertEqual(counters()["output_lines"], 20)


unittest.main()
