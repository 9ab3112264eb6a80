"""The rules for totals, titles, formats of times and zones. Each refusal's first advice is followed on ten tables."""
import datetime
import random
import re
import shlex
import unittest
import zoneinfo
from collections import Counter

from mr_case import JobCase, write

CSV = "--input-format csv --header "
TOTALS = "shop,year,amount\nOslo,2024,5\nRome,2024,9\nTotal,2024,14\n"
BERLIN = CSV + "--type 'ts=time:%d.%m.%Y %H:%M@Europe/Berlin' "
AUTUMN = "ts,n\n27.10.2024 01:30,1\n27.10.2024 02:30,2\n27.10.2024 02:10,4\n27.10.2024 03:30,8\n"
# The options, the separator and the line end of ten ways to save a table.
DIALECTS = [(CSV, ",", "\n"), (CSV, ",", "\r\n"), (CSV + "--field-separator ';'", ";", "\n"), ("--header", "\t", "\n"),
            ("--header --field-separator '|'", "|", "\n")] * 2
NAMES = "v", "net amount", "a=b", "2024", "größe", "it's", "x<y", "V", "n.o", "v_2"


class Case(JobCase):
    def lines(self, options, **how):
        return self.job(*shlex.split(options), **how).decode().replace("\t", " ").splitlines()

    def gives(self, data, options, expected, **how):
        write("in", data)
        self.assertEqual(self.lines(options, **how), expected.split("|"), options)

    def fails(self, data, options, message):
        write("in", data)
        self.refused(message, *shlex.split(options))


class FirstAdvice(Case):
    def follow(self, number, rows, options, message):
        """Saves rows of an id and a cell, and returns the ids in the result after the refusal's first option."""
        dialect, separator, end = DIALECTS[number]
        quote = '"{}"'.format if "csv" in dialect else str
        write("in", "".join(separator.join(map(quote, row)) + end for row in [("id", NAMES[number]), *rows]))
        job = [*shlex.split(dialect), *(option.replace("COLUMN", NAMES[number]) for option in options)]
        self.refused(message, *job)
        option, word = re.search(r"(--(?:missing|type|where|skip-bad)) ((?:'[^']*'|\\'|[^\s';])+)", self.said).groups()
        got = self.job(*job, option, *shlex.split(word)).decode()
        return [re.split(r"[,;|\t]", line)[0].strip('"') for line in got.splitlines()]

    def test_a_placeholder_among_numbers(self):
        for number, placeholder in enumerate(("NA", "n/a", "-", "?", "NULL", "None", "NaN", "#N/A", "..", "withheld")):
            rows = [("a", "9.25"), ("b", placeholder), ("c", "12000"), ("d", "100")]
            rows = rows[number % 4:] + rows[:number % 4]
            self.assertEqual(self.follow(number, rows, ["--sort-key=COLUMN:r"], "no common order"), list("cdab"))

    def test_times_that_need_a_format(self):
        times = {"a": (2023, 12, 31, 21, 50), "b": (2024, 1, 25, 9, 5), "c": (2024, 11, 13, 13, 0)}
        for number, form in enumerate(("%d.%m.%Y", "%m/%d/%Y", "%d/%m/%Y", "%-m/%-d/%Y  %-I:%M:%S %p", "%d-%b-%Y",
                                       "%b %-d %Y", "%d.%m.%Y %H:%M", "%d.%m.%y", "%B %Y", "%d %B %Y %T")):
            rows = [(name, datetime.datetime(*times[name]).strftime(form)) for name in "cab"]
            self.assertEqual(self.follow(number, rows, ["--sort-key=COLUMN:r"], "no certain value"), list("cba"), form)

    def test_codes(self):
        for number, code in enumerate(("02134-1234", "A12", "12b4", "1.2.3", "K1A 0B1", "7-11", "x9", "0x1F", "1_0",
                                       "B2")):
            rows = [("a", code), ("b", "00501"), ("c", "99")]
            self.assertEqual(self.follow(number, rows, ["--sort-key=COLUMN:r"], "no common order"),
                             [name for name, _ in sorted(rows, key=lambda row: row[1], reverse=True)])

    def test_a_row_of_totals(self):
        labels = "Total", "TOTAL", "total:", "Totals", "Grand Total", "Sum", "SUM:", "Summe", "Gesamt", "total"
        for number, label in enumerate(labels):
            rows = [("5", "Oslo"), ("9", "Rome"), ("14", label)]
            self.assertEqual(self.follow(number, rows, ["--sort-key=id:r", "--limit=1"], "hold totals"), ["9"])

    def test_a_repeated_hour(self):
        for number, (dialect, separator, end) in enumerate(DIALECTS):
            rows = [("id", "t"), ("a", f"27.10.2024 02:{40 + number}"), ("b", "27.10.2024 01:59"),
                    ("c", f"27.10.2024 02:0{number}"), ("d", "27.10.2024 03:00")]
            job = f"{dialect} --sort-key t --type 't=time:%d.%m.%Y %R@Europe/Berlin'"
            self.fails("".join(separator.join(row) + end for row in rows), job, "after the zone")
            word = re.search(r"add (@\w+)", self.said)[1]
            self.assertEqual([line[0] for line in self.lines(job + word)], list("bcad"))

    def test_a_title_above_the_header(self):
        for number, (dialect, separator, end) in enumerate(DIALECTS):
            title = [("Sales",), *[("May",)] * (number // 5), *[()] * (number % 2)]
            rows = *title, ("id", "town", "amount"), ("1", "Oslo", "5"), ("2", "Rome", "6")
            self.fails("".join(separator.join(row) + end for row in rows), dialect + " --compute count",
                       "give the columns by their names")
            self.assertEqual(self.lines(dialect + " --compute count:id", warning="header on line"), ["2"])

    def test_a_day_that_may_be_a_month_gets_no_format_to_copy(self):
        self.fails("d\n01/02/2024\n02/01/2024\n", CSV + "--sort-key d",
                   "time:FORMAT, where FORMAT is '%m/%d/%Y' or '%d/")
        self.assertNotIn("=text", self.said)

    def test_amounts_and_infinities_are_not_advised_as_text_first(self):
        self.fails("v\n9 kg\n10 kg\n", CSV + "--sort-key v", "value; write all cells as plain numbers")
        self.fails("v\ninf\n9\n10\n", CSV + "--sort-key v", "the option g")
        self.gives("v\ninf\n9\n10\n", CSV + "--sort-key v:g", "9|10|inf")
        self.fails("v\nZoom\n1984\n", CSV + "--sort-key v", "if the column has names, give --type v=text")


class Totals(Case):
    def test_the_row_is_bad_in_every_job(self):
        write("other", "shop,land\nOslo,NO\n")
        for job in ("--by shop", "--sort-key shop", "--where year=2024", "--columns amount", "--app sort",
                    "--map identity --reducers 0", "--where shop=Total", "--app join --with other --on shop",
                    "--columns year,amount --reduce cat", "--where year=2024 --then --sort-key amount:r --limit 1",
                    "--map cat --reducers 0 --output-header --then " + CSV + "--compute sum:amount"):
            self.fails(TOTALS, CSV + job, "hold totals")
        self.fails("year,shop,n\n2024,a,$1\n2024,Total,$1\n", CSV + "--by year", "--where 'shop!=Total'")

    def test_the_other_table_of_a_join(self):
        write("other", TOTALS)
        job = CSV + "--app join --with other --on shop "
        self.fails("shop\nOslo\n", job, "leave it out with --skip-bad 1")
        self.gives("shop\nOslo\n", job + "--skip-bad 1", "Oslo 2024 5")

    def test_a_footer_does_not_hide_the_row(self):
        for footer in "Exported,2024-05-01", "Source,ERP\nExported by,ann", "# page one, of one":
            table = f"shop,n\nA,1\nB,2\nTotal,3\n{footer}\n"
            self.fails(table, CSV + "--by shop", "hold totals")
        table = "shop,n\nA,1\nB,2\nTotal,3\nExported,2024-05-01\n"
        self.fails(table, CSV + "--compute sum:n --skip-bad 1", "skip-bad")
        self.gives(table, CSV + "--compute sum:n --skip-bad 2", "3")

    def test_the_advice_also_drops_subtotals(self):
        table = "region,product,n\nN,a,1\nN,b,2\nN,Total,3\nS,a,4\nS,Total,4\nTotal,Total,7\n"
        self.fails(table, CSV + "--compute sum:n", "with --where 'product!=Total'")
        self.gives(table, CSV + "--compute sum:n --where product!=Total", "7")

    def test_statistics_below_the_row(self):
        table, job = "shop,n\nA,1\nB,2\nSum,3\nMean,1.5\n", CSV + "--compute sum:n "
        self.fails(table, job, "--where 'shop!=Sum'")
        self.fails(table, job + "--where shop!=Sum", "--where 'shop!=Mean'")
        self.gives(table, job + "--where shop!=Sum --where shop!=Mean", "3")
        self.gives(table, job + "--type shop=text", "7.5")
        self.gives("rating,n\nGood,1\nAverage,2\n", job, "3")

    def test_the_other_table_of_a_summary(self):
        write("other", "id,shop\n1,Shell\n2,Total\n")
        job = CSV + "--with other --on id --by shop --compute sum:n "
        self.fails("id,n\n1,5\n2,6\n", job, "'2,Total'; if it is data, give --type shop=text")
        self.gives("id,n\n1,5\n2,6\n", job + "--type shop=text", "Shell 5|Total 6")

    def test_the_row_may_be_data(self):
        self.gives(TOTALS, CSV + "--by shop --type shop=text --then --compute sum:count", "3")
        self.gives("word,kind\nadd,verb\nsum,noun\n", CSV + "--columns word", "add|sum")
        self.gives("sum\t1\ntotal\t2\n", "--compute sum:2", "3")

    def test_an_earlier_label_counts_for_1000_rows_whatever_the_splits(self):
        for size in "1M", "700":
            job = CSV + f"--compute count --split-size {size}"
            self.gives("k,v\ntotal,1\n" + "a,1\n" * 999 + "total,1\n", job, "1001")
            self.fails("k,v\ntotal,1\n" + "a,1\n" * 1000 + "total,1\n", job, "hold totals")


class Titles(Case):
    def test_a_count_takes_no_title_for_the_header(self):
        for title in "Sales\nMay\n\n", "Sales,,\nMay,,\n", "Sales,May\n", "# by day, place, and sum\n":
            table = title + "id,town,amount\n1,Oslo,5\n2,Rome,6\n"
            self.fails(table, CSV + "--compute count", "give the columns by their names")
            self.gives(table, CSV + "--compute count:town", "2", warning="header on line")

    def test_a_cell_is_no_header_for_a_key_by_position(self):
        table = "k,v\na,1\nb,10\nc,2\n"
        job = CSV + "--by k --compute sum:v --then --sort-key "
        self.fails(table, job + "2:r", "expected field numbers such as 2,2nr")
        self.gives(table, job + "2,2nr", "b 10|c 2|a 1")

    def test_ordinary_tables_are_counted(self):
        for table in "#id,n\n1,2\n3,4\n", "x,y\nNA,NA\n1,2\n", "a,b\nr1,1,2\nr2,3,4\n", "name\nAnn\nLee, Bo\n":
            self.gives(table, CSV + "--compute count", "2")


class Formats(Case):
    def test_each_printed_time_is_read_back(self):
        draw = random.Random(1)
        times = [datetime.datetime(1969, 1, 1) + datetime.timedelta(seconds=draw.randrange(99 * 365 * 86400))
                 for _ in range(300)]
        for form in ("%y%m%d%H%M", "%a %b %e %T %Y", "%A %-d %B %Y %-l:%M %P", "%Y-%j %R", "%c", "%D %r",
                     "%C%y/%m/%d %k.%M", "%u %F %H%%%M", "%w %^a %#b %_d %Y %0l:%M %#p", "%-j %Y %_H:%-M",
                     "%B %Ey %Od %2H %M"):
            write("in", "t\n" + "".join(f"{time:{form}}\n" for time in times))
            job = f"--header --type 't=time:{form}' --by "
            for key, printed in ("minute:t", "%FT%R"), ("t", form):
                self.assertEqual(self.lines(job + key),
                                 [f"{text} {n}" for text,
                                  n in sorted(Counter(f"{t:{printed}}" for t in times).items())])

    def test_a_cell_that_the_format_would_not_print(self):
        for form, cell in (("%y%m%d", "50312"), ("%m%d%y", "11224"), ("%H%M%S", "13045"), ("%Y-%j", "2023-366"),
                           ("%a %F", "Mon 2024-05-28"), ("%F %j", "2024-01-02 001"), ("%d %m %Y", "112 2024"),
                           ("%F", "2023-02-29"), ("%F %R%z", "2024-01-01 10:00+2"), ("%b %Y", "Marc 2024")):
            self.fails(f"t\n{cell}\n", f"--header --type 't=time:{form}' --by t", "does not fit")
        self.fails("t\nMon 09:00\n", "--header --type 't=time:%a %R' --by t", "only beside a whole date")

    def test_case_spaces_and_zeros_may_differ(self):
        cells = "6/1/2021  9:50 pm", "06/01/2021 09:50 PM", "6/1/2021 9:50\u202fPM", "6/1/2021 9:50PM"
        self.gives("t\n" + "\n".join(cells), "--header --type 't=time:%m/%d/%Y %I:%M %p' --by t",
                   "06/01/2021 09:50 PM 4")

    def test_a_day_and_a_time_in_two_columns(self):
        table = "day,time,id\n01.01.2024,8:00,c\n31.12.2023,23:00,a\n01.01.2024,07:00,b\n"
        for form in "%d.%m.%Y", "%d.%m.%Y %H:%M":
            job = CSV + f"--type 'day=time:{form}' "
            self.gives(table, job + "--sort-key day,time:t --then --columns 3", "a|b|c")
            self.gives(table, job + "--by hour:day..time", "2023-12-31T23:00 1|2024-01-01T07:00 1|2024-01-01T08:00 1")
            self.fails(table + "01.01.2024,soon,d\n", job + "--sort-key day,time:t", "does not fit")


class Extremes(Case):
    LAYOUTS = [""] + [mark + clock for mark in " T"
                      for clock in ("%R", "%T", "%TZ", "%T+00:00", "%T.%f", "%T.%fZ", "%T.007")]

    def test_the_first_and_last_time_in_each_layout(self):
        draw, rows = random.Random(3), []
        for n in range(6000):
            key = draw.randrange(600)
            layout = self.LAYOUTS[(key if key < 400 else n) % len(self.LAYOUTS)]
            year = draw.choice((2024, 2024, 2024, 2024, 1000, 2999)) if key % 50 else 3500
            time = datetime.datetime(year, 1, 1) + datetime.timedelta(seconds=draw.uniform(0, 365 * 86400))
            rows.append((f"k{key:03}", f"{time:%F{layout}}" if n % 7 else "", n))
        write("in", "k,t,n\n" + "".join("%s,%s,%d\n" % row for row in rows))
        for most in 400, 600:
            expected = []
            for key in sorted({row[0] for row in rows if row[0] < f"k{most}"}):
                cells = sorted((datetime.datetime.fromisoformat(t).replace(tzinfo=None), t) for k, t,
                               _ in rows if k == key and t)
                expected.append(f"{key} {cells[0][1]} {cells[-1][1]} {len(cells)}")
            job = CSV + f"--where k<k{most} --type k=text --by k --compute min:t,max:t,count:t --split-size 30K"
            self.assertEqual(self.lines(job), expected)

    def test_the_first_and_last_time_with_a_type_is_printed_as_it_was_written(self):
        draw, berlin = random.Random(4), zoneinfo.ZoneInfo("Europe/Berlin")
        for kind, forms in (("time", ("%F %T", "%FT%TZ", "%Y/%m/%d %T")),
                            ("time:%d.%m.%Y %T", ("%d.%m.%Y %T", "%-d.%-m.%Y %-H:%M:%S", "%d.%m.%Y  %H:%-M:%S")),
                            ("time:%m/%d/%Y %r@Europe/Berlin@later",
                             ("%-m/%-d/%Y %-I:%M:%S %p", "%m/%d/%Y %I:%M:%S %P")),
                            ("time:%b %e %T.%f@2024", ("%b %e %T", "%B %d %T", "%b %e %T.50"))):
            groups = {}
            for n, second in enumerate(draw.sample(range(1704100000, 1729900000, 2), 3000)):
                key, time = n % 500, datetime.datetime.fromtimestamp(second, berlin)
                form = forms[(key if key < 400 else n // 7) % len(forms)]
                groups.setdefault(key, []).append((second, f"{time:{form}}"))
            write("in", "k,t\n" + "".join(f"{key},{row[n][1]}\n" for n in range(6) for key, row in groups.items()))
            job = CSV + f"--type 't={kind}' --by k --compute min:t,max:t,count:t --split-size 20K "
            lines = {key: f"{key} {min(row)[1]} {max(row)[1]} 6" for key, row in groups.items()}
            self.assertEqual(self.lines(job), [lines[key] for key in sorted(groups, key=str)], kind)
            self.assertEqual(self.lines(job + "--where k=0"), [lines[0]], kind)
            self.assertEqual(self.lines(job + "--sort-key max_t:r --limit 1"),
                             [lines[max(groups, key=lambda key: max(groups[key]))]], kind)

    def test_a_type_by_number_in_files_with_another_order(self):
        write("in/a", "t,k\n20240101,x\n")
        write("in/b", "k,t\ny,02.01.2024\n")
        self.assertEqual(self.lines(CSV + "--type 2=time:%d.%m.%Y --where t!=20240101 --compute max:t"), ["02.01.2024"])

    def test_a_leap_second_is_printed_as_it_was_written(self):
        self.gives("t\n31.12.2016 23:59:60\n", CSV + "--type 't=time:%d.%m.%Y %T' --compute max:t",
                   "31.12.2016 23:59:60")

    def test_times_of_several_layouts_are_ranked_by_their_value(self):
        table = "k,t\n" + "".join(f"k{n},2024-01-{1 + n % 28:02}T10:00\n" for n in range(300)) + "z,2024-02-01\n"
        self.gives(table, CSV + "--by k --compute max:t --sort-key max_t:r --limit 1", "z 2024-02-01")

    def test_a_cell_that_only_has_the_layout(self):
        for cell in ("2023-02-29", "2024-13-01", "2024-00-01", "2024-01-32", "2024-01-01 25:00", "2024-01-01T10:60:00",
                     "2024-01-0:"):
            self.fails(f"t\n2024-01-01\n{cell}\n", CSV + "--compute max:t", "line 3")
            self.fails(f"t\n{cell}\n", CSV + "--type 't=time:%F" + {10: "'", 16: " %R'",
                                                                    19: "T%T'"}[len(cell)] + " --by t", "does not fit")
        self.fails("t\n2024-01-01\n5\n2024-01-02\n", CSV + "--compute max:t", "both dates and numbers")


class Zones(Case):
    def test_offsets_and_periods_agree_with_python(self):
        draw, utc = random.Random(2), datetime.timezone.utc
        times = [datetime.datetime.fromtimestamp(60 * draw.randrange(3_000_000, 40_000_000), utc) for _ in range(2000)]
        times += [datetime.datetime(2024, month, day, tzinfo=utc) + datetime.timedelta(minutes=10 * n)
                  for month, day in ((3, 30), (4, 6), (10, 5), (10, 26), (11, 3), (12, 28)) for n in range(300)]
        for name in "Europe/Berlin", "America/St_Johns", "Australia/Lord_Howe", "Pacific/Apia":
            local = [time.astimezone(zoneinfo.ZoneInfo(name)) for time in times]
            write("in", "utc,local,fold\n" + "".join(f"{a:%FT%RZ},{b:%F %R},{b.fold}\n" for a, b in zip(times, local)))
            self.assertEqual(
                self.lines(CSV + f"--by minute:utc@{name},week:utc@{name},year:utc"),
                [f"{key} {n}" for key,
                 n in sorted(Counter(f"{b:%FT%R %G-W%V} {a:%Y}" for a, b in zip(times, local)).items())])
            for fold, word in enumerate(("earlier", "later")):
                rows = self.lines(CSV + f"--where fold={fold} --type 'local=time:%F %R@{name}@{word}' "
                                  "--by minute:local,minute:utc")
                self.assertTrue((rows or fold) and all(row.split()[0] == row.split()[1] for row in rows), name)

    def test_a_period_in_a_zone(self):
        self.gives('{"a":{"t":"2024-12-29T23:30Z"}}\n',
                   "--input-format jsonl --by week:a.t@Europe/Paris --output-header",
                   "week_a.t count|2025-W01 1")
        self.gives('"a,b"\n2024-12-31T23:30Z\n', CSV + "--by 'year:\"a,b\"@Asia/Tokyo'", "2025 1")
        self.gives("d\n2024-01-01\n", CSV + "--by day:d@America/Lima", "2024-01-01 1")
        self.fails("d\n2024-01-01\n", CSV + "--by day:d@Europe/Gotham", "'d@Europe/Gotham', .* no time zone")

    def test_a_chain_keeps_the_zone_of_a_period(self):
        table = "t,v\n2024-12-31T22:30:00Z,1\n"
        for key in "hour:t@Europe/Berlin", "'minute:\"t\"@Europe/Berlin'":
            first = CSV + f"--by {key},v --then "
            self.gives(table, first + "--by day:1@Europe/Berlin", "2024-12-31 1")
            self.gives(table, first + "--where '1<2024-12-31T23:00Z' --compute count", "1")
        self.gives(table, CSV + "--by day:t@Asia/Tokyo --then --by year:1@America/Lima", "2025 1")

    def test_a_bound_in_another_format_needs_an_offset(self):
        table = "ts,n\n31.05.2024 23:30,1\n01.06.2024 00:30,2\n01.06.2024 02:30,4\n"
        for bound, total in (("01.06.2024 00:00", 6), ("2024-06-01T00:00Z", 4), ("2024-06-01 00:00 +02:00", 6),
                             ("1717200000", 4)):
            self.gives(table, BERLIN + f"--where 'ts>={bound}' --compute sum:n", str(total))
        for bound in "2024-06-01", "2024-06-01 00:00", "20240601", "2024-03-31 02:30", "2024-10-27 02:30":
            self.fails(table, BERLIN + f"--where 'ts>={bound}' --compute sum:n", "its column or in UTC")
        self.gives(table, BERLIN.replace("Berlin", "London") + "--where ts>=2024-01-01 --compute sum:n", "7")

    def test_the_advice_for_a_bound_gives_either_reading(self):
        for number, name in enumerate(("Europe/Berlin", "America/New_York", "Asia/Kolkata", "America/St_Johns",
                                       "Australia/Lord_Howe", "Pacific/Apia", "Asia/Kathmandu", "Europe/London",
                                       "America/Lima", "Asia/Tokyo")):
            zone, bound = zoneinfo.ZoneInfo(name), datetime.datetime(2024, 1 + number, 15, number, 0, number)
            cells = [bound + datetime.timedelta(minutes=15 * n) for n in range(-60, 60)]
            job = CSV + f"--type 'ts=time:%d.%m.%Y %T@{name}' --compute count --where "
            self.fails("ts\n" + "".join(f"{cell:%d.%m.%Y %T}\n" for cell in cells), job + f"'ts<{bound}'", "or in UTC")
            advice = re.search(r"write (\S+) for the first, or (\S+) for UTC", self.said).groups()
            for value, meant in zip(advice, (zone, datetime.timezone.utc)):
                count = sum(cell.replace(tzinfo=zone) < bound.replace(tzinfo=meant) for cell in cells)
                self.assertEqual(self.lines(job + f"ts<{value}"), [str(count)], name)

    def test_a_repeated_hour_that_does_not_matter(self):
        for job, expected in (("--by month:ts --compute sum:n", "2024-10 15"),
                              ("--where ts>=2024-01-01T00:00Z --compute count", "4"),
                              ("--by hour:ts@Europe/Berlin --then --columns 2", "1|2|1"),
                              ("--compute min:ts,max:ts", "27.10.2024 01:30 27.10.2024 03:30"),
                              ("--where n<4 --compute max:ts", "27.10.2024 02:30"),
                              ("--where n!=4 --sort-key ts:r --then --columns n", "8|2|1")):
            for size in "1M", "20":
                self.gives(AUTUMN, BERLIN + f"--split-size {size} {job}", expected)

    def test_a_repeated_hour_that_matters(self):
        for job, expected in (("--by hour:ts --then --columns 2", "1|2|1"),
                              ("--sort-key ts --then --columns n", "1|4|2|8"),
                              ("--where ts>2024-10-27T01:00Z --compute sum:n", "8"), ("--compute distinct:ts", "4"),
                              ("--where n<8 --compute max:ts", "27.10.2024 02:30"),
                              ("--where n<8 --columns 3,ts --reduce max", "x 27.10.2024 02:30")):
            table = AUTUMN.replace("\n", ",x\n")
            for size in "1M", "20":
                self.fails(table, BERLIN + f"--skip-bad 9 --split-size {size} {job}", "add @earlier or @later")
            self.gives(table, BERLIN.replace("Berlin", "Berlin@earlier") + job, expected)


if __name__ == "__main__":
    unittest.main()
