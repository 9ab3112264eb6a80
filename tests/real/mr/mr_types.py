"""Ordinary tables give the right result, and the options that a refusal names do too."""
import os
import re
import resource
import shlex
import unittest
from pathlib import Path

from mr_case import JobCase, write

CSV = "--input-format csv --header "
DAYS = "k,d\na,12/31/2023\nb,1/2/2024\nc,\na,11/05/2023\n"
US = CSV + "--type d=time:%m/%d/%Y "
STAGES = "stage,s\nload,1\ntotal,3\nload,3\ntotal,7\n"


class Case(JobCase):
    def gives(self, data, options, expected, **how):
        write("in", data)
        got = self.job(*shlex.split(options), **how).decode()
        self.assertEqual(got.replace("\t", " ").splitlines(), expected.split("|"), options)

    def fails(self, data, options, message):
        write("in", data)
        self.refused(message, *shlex.split(options))


class DamagedLines(Case):
    def test_nul(self):
        log = b"a x\r\n\0\0\0b y\r\nc x\r\n"
        for job in "--field-separator blanks --by 2", "--map 'cut -c3' --reduce count":
            self.fails(log, job, "line 2: .*NUL.*--skip-bad")
            self.gives(log, job + " --skip-bad 1", "x 2")
        self.gives(log, "--app wc --skip-bad 1", "a 1|c 1|x 2")

    def test_cut_character(self):
        log = "été\nété\n".encode() + b"cut \xc3\n"
        for job in "--app wc", "--app wc --encoding utf-8,cp1252", "--map cat --reduce count":
            self.fails(log, job, "use --skip-bad")
            self.assertNotIn("--encoding NAME", self.said)
            self.gives(log, job + " --skip-bad 1", "été 2")
        self.fails(log, "--app wc --encoding latin1", "would garble")
        self.gives(b"\xe9t\xe9\n\xe9t\xe9\n", "--app wc --encoding utf-8,cp1252", "été 2")


class OrdinaryRows(Case):
    def test_a_label_that_other_rows_have_is_data(self):
        self.gives(STAGES, CSV + "--by stage --compute mean:s --skip-bad 1", "load 2|total 5")
        self.gives(STAGES, CSV + "--where s>3", "total,7")
        self.gives(STAGES, CSV + "--by stage --then --sort-key stage:r", "total 2|load 2")
        self.gives(STAGES, CSV + "--compute sum:s", "14")

    def test_one_equal_cell(self):
        words, joined = "word\na\nword\n", "id\n1\nid\n3\n"
        self.fails(words, CSV + "--by word", "line 3: 'word' may be data or a further header.*--type NAME=text")
        self.gives(words, CSV + "--by word --type 1=text", "a 1|word 1")
        self.gives(words, CSV + "--by word --type 1=text --then --by word", "a 1|word 1")
        self.gives("term\na\nword\nTerm\n", CSV + "--compute count", "3")
        self.fails(joined, CSV + "--compute count", "give joined files separately")
        self.gives(joined, CSV + "--compute count --type id=number", "2")
        self.gives(",v\n0,a\n,v\n0,b\n", CSV + "--compute count", "2")

    def test_keys_that_differ_in_case_punctuation_or_width_are_kept_apart(self):
        self.gives("k\nUS\nus\nUS.\n\uff35S\n", CSV + "--by k", "US 1|US. 1|us 1|\uff35S 1")

    def test_an_emptied_cell_counts_once(self):
        self.gives("v\n1\nNA\n", CSV + "--missing NA --compute distinct:v,sum:v", "1 1")
        self.assertIn("1 cell emptied", self.said)

    def test_short_rows(self):
        table = "k,a,b\nx,1,2\nx,3\n"
        write("other", "k,c,d\nx,5\n")
        self.fails(table, CSV + "--by k", "--fill-rows")
        self.gives(table, CSV + "--by k --compute count,count:b --fill-rows", "x 2 1")
        self.gives(table, CSV + "--app join --with other --on k --where b= --fill-rows", "x 3  5 ")

    def test_comments(self):
        table = 'k,v\n# one\na,"x\n# data"\n#b,2\nc,3\n# end\n'
        self.fails(table, CSV + "--compute count", "--comment '#'")
        for size in "5", "1M":
            self.gives(table, CSV + f"--compute count --comment '#' --split-size {size}", "2")
        for key in "k", "1":
            self.gives("%k,v\nk,v\n%a,1\nb,2\n", CSV + f"--by {key} --comment %", "b 1", warning="header on line 2")
        self.fails("k,v\na,1\nSource: census\n", CSV + "--compute count", "has 1 field")

    def test_quotes_in_comments(self):
        rows = 'a,"1\n#,"\n' * 30
        for comment in '#,"open', '#,"closed" and more', '#,"open\nb,2\n#close",':
            table, count = f"{comment.split()[0]}\nk,v\n{rows}{comment}\n{rows}{comment}", 60 + 2 * ("b,2" in comment)
            for text, size in (table, "1M"), (table, "100"), (table.replace("\n", "\r"), "1M"):
                self.gives(text, CSV + f"--compute count:k --comment '#' --split-size {size}", str(count),
                           warning="header on line 2")
        self.gives('k;v\n#;"x\na;1\n', "--header --by k --comment '#'", "a 1", warning="separator")
        write("other", '#,"x\na,2\n')
        self.gives('#"\na,1,x\n', "--input-format csv --app join --with other --on 1 --comment '#'", "a 1 x 2")

    def test_totals_take_no_place_in_a_ranking(self):
        table = "k,v\na,1\nb,2\nTotal,3\n"
        self.fails(table, CSV + "--sort-key v:r --limit 1", "seems to hold totals.*--where")
        self.gives(table, CSV + "--sort-key v:r --limit 1 --where k!=Total", "b,2")

    def test_signs_of_unused_rows(self):
        write("other", "k,rent\na,$2\nb,€3\n")
        table, join = "k,v\n" + "a,$1\nc,€1\nc,1\n" * 20, CSV + "--with other --on k --compute sum:v,sum:rent"
        self.gives(table, join, "20 40")
        self.gives(table, CSV + "--where k=a --compute sum:v", "20")
        self.fails(table, join + " --join left", r"'\$1' and '€1'")
        self.fails(table + "b,$1\n", join, r"'\$2' and '€3'")


class Bytes(Case):
    def test_keys_are_not_altered(self):
        self.gives(" in\t1\nin \t2\ne\u0301\t3\n", "--map identity --reduce sum", " in 1|e\u0301 3|in  2")

    def test_quotes_are_data(self):
        self.gives('"a\t1\nb"\t2\n', "--compute sum:2", "3")


class Types(Case):
    def test_time(self):
        self.gives(DAYS, US + "--sort-key d", "a,11/05/2023|a,12/31/2023|b,1/2/2024|c,")
        self.gives(DAYS, US + "--sort-key d:r --limit 1", "b,1/2/2024")
        self.gives(DAYS, US + "--compute min:d,max:d --split-size 9", "11/05/2023 1/2/2024")
        self.gives(DAYS, US + "--by month:d --where d!=", "2023-11 1|2023-12 1|2024-01 1")
        self.gives(DAYS, US + "--by d --sort-key d", "11/05/2023 1|12/31/2023 1|01/02/2024 1| 1")
        self.gives(DAYS, US + "--by k --compute max:d --sort-key max:d --limit 1", "a 12/31/2023")
        for condition in "d>12/31/2023", "d>=2024-01-01", "d=01/02/2024":
            self.gives(DAYS, US + "--where " + condition, "b,1/2/2024")
        self.fails("k,d\na,2/30/2024\n", US + "--sort-key d", "'2/30/2024' does not fit")
        self.fails(DAYS, US + "--compute sum:d", "no sum")

    def test_syslog(self):
        log = "Oct  9 10:00:00 b\nFeb 29 09:00:00 a\n"
        job = "--field-separator blanks --type '1=time:%b %d %T@2024' "
        self.gives(log, job + "--by day:1", "2024-02-29 1|2024-10-09 1")
        self.gives(log, job + "--compute min:1", "Feb 29 09:00:00")
        self.gives(log, job + "--sort-key 1,1", "Feb 29 09:00:00 a|Oct  9 10:00:00 b")
        self.fails(log, job.replace("@2024", "") + "--by day:1", "a format with a year")

    def test_text_and_number(self):
        table = "v\n9\n10\n1e+01\n"
        self.gives(table, CSV + "--type v=text --compute min:v,max:v", "10 9")
        self.gives(table, CSV + "--type v=text --where v>1f", "9")
        self.gives(table, CSV + "--type v=number --where v=10.0", "10|1e+01")
        self.gives(table, CSV + "--where v=10", "10|1e+01")
        self.gives('{"v":"b"}\n{"v":"a"}\n', "--input-format jsonl --type v=text --compute max:v", "b")
        self.fails(table, CSV + "--type w=text --sort-key v", "--type 'w=text' names no column")

    def test_equal_values_are_one_key(self):
        for times in 1, 30:
            table, job = "v,w\n" + '5,1\n5.0,1\n05e0,1\n"1,200.50",1\n-0.0,1\n0,1\n' * times, CSV + "--type v=number "
            for how in "--by v", "--by v --compute sum:w", "--columns v --reduce count", "--columns v,w --reduce sum":
                self.gives(table, job + how, f"0 {2 * times}|1200.5 {times}|5 {3 * times}")
            self.gives(table, job + "--by v --reduce uniq", "0 1|1200.5 1|5 1")
            self.gives(table, job + "--columns v,w --key-fields 2 --reduce count",
                       f"0 1 {2 * times}|1200.5 1 {times}|5 1 {3 * times}")
            self.gives(table, job + "--compute distinct:v", "3")
            self.gives(table, job + "--sort-key v --set unique=1", '-0.0,1|5,1|"1,200.50",1')
            self.gives(table, job + "--where w=1 --then --columns v --reduce count --then --compute count", "3")
        self.gives("d\n1/2/2024\n01/02/2024\n1/1/0001\n", US + "--by d --sort-key d", "01/01/0001 1|01/02/2024 2")
        self.gives("d\n2024-05-31T08:00:00.50+02\n2024/05/31 6:00:00.5\n20240531\n", CSV + "--type d=time --by d",
                   "2024-05-31 1|2024-05-31T06:00:00.5Z 2")
        self.gives('v\n1.200\n"2,5"\n', CSV + "--type v=number --by v --decimal-mark , --sort-key v", "2.5 1|1200 1")
        self.fails('v\n1.200\n"2,5"\n', CSV + "--type v=number --by v", "'1.200' is ambiguous")
        self.fails("v\n$5\n€5\n", CSV + "--type v=number --by v", "differ in a currency")
        self.fails("v\n5\nx\n", CSV + "--type v=number --by v", "'x' does not fit")

    def test_fractions(self):
        table = "t\n1.2.24 1:00:05.25 PM\n1.2.24 1:00:05 PM\n1.2.24 1:00:05.250 PM\n1.2.24 2:00:05.1 AM\n"
        job = CSV + "--type 't=time:%d.%m.%y %I:%M:%S.%f %p' "
        self.gives(table, job + "--by t --sort-key t",
                   "01.02.24 02:00:05.1 AM 1|01.02.24 01:00:05 PM 1|01.02.24 01:00:05.25 PM 2")
        self.gives(table, job + "--where t>2024-02-01T13:00:05.2 --compute count", "2")

    def test_named_zone(self):
        table = "t\n2024-01-31 22:15 ET\n2024-07-31 22:15 ET\n2024-11-03 00:30 ET\n2024-11-03 02:30 ET\n"
        job = CSV + "--type 't=time:%F %R ET@America/New_York' --by hour:t"
        self.fails(table, CSV + "--by hour:t", "certain zone.*--type")
        self.gives(table, job, "2024-02-01T03:00 1|2024-08-01T02:00 1|2024-11-03T04:00 1|2024-11-03T07:00 1")
        for twice_or_never in "2024-11-03 01:30", "2024-03-10 02:30":
            self.fails(f"{table}{twice_or_never} ET\n", job, "change of the clocks")
        for zone in "America/Gotham", "zone.tab":
            self.fails(table, job.replace("America/New_York", zone), "a zone in /usr/share/zoneinfo")
        self.gives("Jul  1 01:00:00 a\n", "--field-separator blanks --type '1=time:%b %d %T@2024@Europe/Paris' "
                   "--by day:1 --reduce 'cut -f1; echo $TZ.'", f"2024-06-30|{os.environ.get('TZ', '')}.")

    def test_join(self):
        write("other", "id,since\n5.0,31.12.2023\n5e0,1.2.2024\n")
        table, join = "k,d\n5,1/2/2024\n05,12/31/2023\n6,1/2/2024\n", US + "--with other --on k=id "
        for key in "k", "id", "1":
            self.gives(table, f"{join} --type {key}=number --type since=time:%d.%m.%Y --by d --compute max:since "
                              "--sort-key d", "12/31/2023 1.2.2024|01/02/2024 1.2.2024")
        self.gives(table, join + "--type k=number --type 3=time:%d.%m.%Y --compute min:3", "31.12.2023")
        self.gives(table, join + "--app join --type id=number --where d<2024-01-01 --then --by d", "12/31/2023 2")
        self.gives(table, US + "--app join --with other --on d=since --type since=time:%d.%m.%Y", "05 12/31/2023 5.0")
        self.gives(table, f"{CSV} --type k=number --by k --then {CSV} --with other --on k=id --compute sum:count", "4")
        self.fails(table, join + "--type x=text --by d", "--type 'x=text' names no column")
        write("other", "id,x\n" + "".join(f"{n}.0,{'x' * 90}\n" for n in range(90000)))
        self.gives(table, join + "--app join --type k=number --memory 8M --then --by k", "5 2|6 1")

    def test_reducers(self):
        for times in 1, 30:
            table = DAYS + "a,11/05/2023\n" * times
            self.gives(table, US + "--map identity --reduce max --split-size 90", "a 12/31/2023|b 1/2/2024|c ")
            self.gives(table, CSV + "--type d=text --map identity --reduce min", "a 11/05/2023|b 1/2/2024|c ")
        self.gives("k,v\na,1\na,2\n", CSV + "--type v=number --map identity --reduce mean", "a 1.5")
        self.fails(DAYS, US + "--map identity --reduce mean", "no sum or mean")

    def test_rows_far_from_the_end_give_the_same(self):
        table = DAYS + DAYS[4:] * 29
        self.gives(table, US + "--by k --compute min:d,count:d,distinct:d", "a 11/05/2023 60 2|b 1/2/2024 30 1|c  0 0")
        self.gives(table, US + "--sort-key d:r --limit 31", "b,1/2/2024|" * 30 + "a,12/31/2023")
        self.gives("v\n" + "9\n10\n" * 60, CSV + "--type v=text --sort-key v --limit 60", "|".join(["10"] * 60))
        self.gives("v\n9\n10\n" + "11\n" * 60, CSV + "--type v=text --compute min:v,max:v", "10 9")
        self.gives("d\n2024-05-31\n" + "2024-01-01\n" * 30, CSV + "--compute max:d", "2024-05-31")
        self.fails("d\n2024-02-31\n" + "2024-01-01\n" * 30, CSV + "--compute max:d", "line 2")

    def test_mixed_column(self):
        for job, expected in (("--sort-key d:r", "b,2022-07|a,2021-03-04"),
                              ("--by d --sort-key d:r", "2022-07 1|2021-03-04 1")):
            table = "k,d\na,2021-03-04\nb,2022-07\n"
            self.fails(table, CSV + job, "'2021-03-04' and '2022-07'")
            advice = re.search(r"--type \S+", self.said)[0]
            self.gives(table, f"{CSV}{job} {advice}", expected)
        self.fails("v\n1\ninf\n", CSV + "--sort-key v", "'1' and 'inf'")

    def test_amounts_are_not_sorted_as_text(self):
        for cells in "9 kg\n10 kg", "(60)\n(500)":
            for job in "--sort-key w", "--sort-key w:r --limit 1", "--by w --sort-key w":
                self.fails(f"w\n{cells}\n", CSV + job, "looks like an amount.*--type w=text")
        self.gives("w\n9 kg\n10 kg\n", CSV + "--sort-key w --type w=text", "10 kg|9 kg")
        for job in "--sort-key w", "--by w --sort-key w --limit 1":
            self.fails("w\nunknown\n9 kg\n10 kg\n", CSV + job, "looks like an amount")

    def test_one_name_that_looks_like_an_amount_or_time_is_text(self):
        for name in "3M", "7UP", "3:10 to Yuma":
            table = f"w\nZoom\n{name}\n1-800-Flowers\n{name}\n"
            self.gives(table, CSV + "--sort-key w --task-records 1", f"1-800-Flowers|{name}|{name}|Zoom")
            self.gives(table, CSV + "--by w --sort-key count:r --sort-key w --limit 2", f"{name} 2|1-800-Flowers 1")
        for cells, kind in ("900\n1.5K", "text"), ("2024-05-31\n12/31/2023", "time"), ("2K\n1M\nunknown", "text"):
            self.fails(f"w\n{cells}\n", CSV + "--sort-key w --task-records 1", "--type w=" + kind)

    def test_a_cell_with_two_readings_is_not_skipped(self):
        for cell in "2024-05-31 08:15 CST", "2024053108":
            self.fails(f"t\n2024-05-31\n{cell}\n", CSV + "--by day:t --skip-bad 1", "line 3: .*--type")
        for cut in "+0", "+02:", "+02:0":
            self.gives(f"t\n2024-05-31\n2024-05-31T08:15{cut}\n", CSV + "--by day:t --skip-bad 1", "2024-05-31 1")

    def test_times_of_day(self):
        for cells in "9:55|09:56|10:05", "9:00:00|9:00:00.5|25:10:00|100:00:00", "12:01 AM|9:55am|12:00 pm|1:05 PM":
            table = "t\n" + "".join(f"{cell}\n" for cell in reversed(cells.split("|")))
            for key in "t", "t:t":
                self.gives(table, CSV + f"--sort-key {key}", cells)
        for cells in "59:30\n01:02:03", "9:55 am\n1:05":
            self.fails(f"t\n{cells}\n", CSV + "--sort-key t --skip-bad 1", "no common order")
        self.gives("t\n10:05\n9:55\n", CSV + "--sort-key t --type t=time:%H:%M", "9:55|10:05")

    def test_sort_keys_of_other_mappers(self):
        for how in "", " --reducers 2 --partition range":
            self.gives(DAYS, US + "--columns d,k --reduce sort --sort-key d --where d!=" + how,
                       "11/05/2023 a|12/31/2023 a|1/2/2024 b")
            self.gives(DAYS, US + "--columns d --reduce count --sort-key d:r --where d!=" + how,
                       "01/02/2024 1|12/31/2023 1|11/05/2023 1")
        command = CSV + "--map 'sed 1d' --reduce sort --sort-key 1,1 --sort-key 2,2 --type "
        self.gives(DAYS, command + "2=time:%m/%d/%Y", "a,11/05/2023|a,12/31/2023|b,1/2/2024|c,")
        self.fails(DAYS, command.replace("sed 1d", "sed 1d | tr , :") + "2=text", "by field 2, which it lacks")
        self.fails(DAYS, command + "2=number", "'12/31/2023' does not fit")
        self.fails(DAYS, command + "d=text", "names no column")
        self.gives("10\n9\n", "--map cat --reduce sort --sort-key 1 --type 1=number", "9|10")
        table, job = 'v\n10\n"9,5"\n', CSV + "--map identity --reduce sort --sort-key 1,1 --type v=number"
        self.gives(table, job, '"9,5"|10')
        self.fails(table + "1.234\n", job, "'1.234' is ambiguous")
        self.gives("v\n9\n10\n", CSV + "--type v=text --where v!= --then --reduce sort --sort-key v", "10|9")

    def test_the_option_t_uses_the_format(self):
        table, typed = "t\n1/2/2024\n12/31/2023\n", " --type t=time:%m/%d/%Y"
        self.fails(table, CSV + "--sort-key t:t", "give its format")
        self.gives(table, CSV + "--sort-key t:t" + typed, "12/31/2023|1/2/2024")
        self.gives(table, CSV + "--by t --sort-key t:t" + typed, "12/31/2023 1|01/02/2024 1")
        self.gives("t\n1717143300\n0\n", CSV + "--sort-key t:t --type t=time:%s", "0|1717143300")
        self.gives("d,t\n2024-05-31,10:05\n2024-05-31,9:55\n", CSV + "--sort-key d,t:t --type d=time",
                   "2024-05-31,9:55|2024-05-31,10:05")

    def test_a_format_invents_nothing(self):
        for cell, form in ("1/2/24", "%m/%d/%Y"), ("240531", "%Y%m%d"), ("130", "%H%M"):
            self.fails(f"d\n{cell}\n", CSV + f"--type d=time:{form} --sort-key d", "does not fit")
        self.gives("d\n20240531\n00010101\n", CSV + "--type d=time:%Y%m%d --compute min:d", "00010101")
        log, job = "1:00 PM x\n2:00 AM y\n", "--field-separator blanks --sort-key 1,1 --type "
        self.fails(log, job + "1=time:%H:%M", "does not fit")
        self.fails(log, job + "'1=time:%H:%M %p'", "%I with %p")
        self.gives(log, job + "'1=time:%I:%M %p'", "2:00 AM y|1:00 PM x")
        self.fails("d\n10:00\n", CSV + "--type d=time:%H:%M --by hour:d", "lacks the day or month")
        self.fails("d\n2022-07\n", CSV + "--type d=time:%Y-%m --by day:d", "lacks the day or month")
        self.gives("d\n2022-07\n", CSV + "--type d=time:%Y-%m --by month:d", "2022-07 1")

    def test_extremes_of_days(self):
        days = "d\n2024-03-01\n2024-05-01\n2024-04-01\n2024-02-01\n2024-05-01T08:00\n2024-05-01\n"
        self.gives(days, CSV + "--compute min:d,max:d,count:d", "2024-02-01 2024-05-01T08:00 6")

    def test_examples_of_the_manual(self):
        page = (Path(__file__).parents[3] / "man/quorumfs-mr-tables.1.scd").read_text()
        examples = re.findall(r"--input orders.csv --output \w+ (.*)", page.replace("\\\\\n", ""))
        write("shops.csv", "shop,town\na,Oslo\nb,Oslo\n")
        orders = "shop,day,amount\na,31.12.2023,9\nb,02.01.2024,10\n"
        for options, expected in zip(examples, ("b 10|a 9", "Oslo 19", "b,02.01.2024,10"), strict=True):
            self.gives(orders, options, expected)

    def test_chain(self):
        self.gives(DAYS, US + "--by k --compute max:d --then --sort-key max_d:r --limit 1", "b 1/2/2024")
        self.gives("k,v\na,10\nb,9\n", CSV + "--type v=text --by k --compute min:v --then --compute max:min_v", "9")
        self.gives(DAYS, US + "--where k!=c --then --sort-key d:r --limit 1", "b,1/2/2024")
        self.gives(DAYS, US + "--by d --then --compute max:d", "01/02/2024")
        self.gives('k,v\n"a,b",1\n', CSV + "--where v>0 --then --by k --compute sum:v", "a,b 1")


class Others(Case):
    def test_bad_data_fails_at_once(self):
        for how in "--local", "--workers=1":
            write("in", "a\tx\n")
            self.job("--map=identity", "--reduce=sum", "--attempts=4", status=1, how=how)
            self.assertRegex(self.said, "map task 0 failed: ")
            self.assertLessEqual(self.said.count("cannot be summed"), 2)

    def test_search_for_ssh(self):
        write("logs/a", "sshd\ncron\n")
        self.mr("each", "--local", "--input=logs", "--output=out", "--", "grep", "-c", "ssh", "{}")
        self.assertEqual(Path("out/a").read_text(), "1\n")
        self.mr("each", "--local", "--input=logs", "--output=o2", "--dry-run", "--", "env", "ssh", "{}", status=1)

    def test_cell_of_many_lines(self):
        cell = '"' + 'a ""line""\n' * 200000 + '"'
        before = resource.getrusage(resource.RUSAGE_CHILDREN).ru_utime
        write("in", f"k,{cell}\n")
        got = self.job("--input-format=csv", "--by=1", "--reduce=cat", "--output-format=csv")
        self.assertTrue(got.decode() == f"k,{cell}\n")
        self.assertLess(resource.getrusage(resource.RUSAGE_CHILDREN).ru_utime - before, 10)


if __name__ == "__main__":
    unittest.main()
