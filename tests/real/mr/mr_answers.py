"""A job gives the right answer, or fails and names the cause. Text stays text."""
import gzip
import os
import resource
import subprocess
import unittest

from mr_case import CAT, QFS, JobCase, counters, parts, tool, write

CSV = "--input-format=csv", "--header"
TOTAL = *CSV, "--by=town", "--compute=sum:units"
SUM = *CSV, "--map=identity", "--reduce=sum", "--columns=town,units"
ROWS = "Köln,1\n" * 40


class Tables(JobCase):
    def test_keys_have_one_form(self):
        write("in", "town,units\n" + 'Köln,1\n Köln ,1\nKo\u0308ln,1\n "Köln",1\n" Köln",1\n' * 40)
        for job in TOTAL, SUM:
            self.assertEqual(self.job(*job).decode(), " Köln\t40\nKöln\t160\n")
        self.assertEqual(self.job(*CSV, "--by=town", "--reduce=cut -f1 | uniq").decode(), " Köln\nKöln\n")

    def test_files_that_were_joined_with_cat(self):
        for mark, end, count in ("", "\n", 2), ("\ufeff", "\r\n", 3):
            write("in", f"{mark}town,units\n{ROWS}".replace("\n", end) * count)
            for size in "--split-size=1M", "--split-size=111", "--task-records=41":
                self.assertEqual(self.job(*TOTAL, size).decode(), f"Köln\t{40 * count}\n")
                self.assertEqual(counters()["table_rows_header"], count)
            self.assertEqual(self.job(*CSV, "--map=sed 1d", "--reducers=0").decode(), ROWS * count)

    def test_a_further_header_may_differ_in_its_quotes(self):
        for first, later in (("town,units", '"town","units"'), ('"town","units"', "town,units"),
                             ("town,units", '"town", units ')):
            write("in", f"{first}\n{ROWS}" + f"{later}\n{ROWS}{later}\n{first}\n" * 2)
            for size in "--split-size=1M", "--split-size=111":
                self.assertEqual(self.job(*CSV, "--by=town", size).decode(), "Köln\t120\n")
                self.assertEqual(counters()["table_rows_header"], 7)

    def test_a_further_header_in_another_order_ends_the_job(self):
        for later in "units,town", '"units","town"\r', "\ufeffunits, town", "Units,Town", "TOWN,UNITS":
            write("in", f"town,units\n{ROWS}{later}\n" + "2,7\n" * 40)
            for job in TOTAL, (*CSV, "--by=town", "--split-size=111"), (*TOTAL, "--skip-bad=99"), (*CSV, *CAT):
                self.refused("line 42.* has the names of the header.*separate files", *job)
        write("in", "town  units\nBonn  1\nunits town\n2  7\n")
        self.refused("line 3.* has the names of the header", "--header", "--field-separator=blanks", "--by=town")
        write("in", 'town,"sold\nunits"\nBonn,1\n"sold\nunits",town')
        self.refused("line 4.* has the names of the header", *CSV, "--by=town")
        write("in", f"town,units\n{ROWS}")
        write("rest", "units,town\n2,Köln\n")
        self.assertEqual(self.job("--input=rest", *TOTAL).decode(), "Köln\t42\n")

    def test_a_row_may_have_some_names_of_the_header(self):
        write("in", "town,units\n" + "units,units\nunits,wont\ntown,town\n" * 40)
        self.assertEqual(self.job(*CSV, "--by=town"), b"town\t40\nunits\t80\n")
        write("in", "id\nID\n")
        self.assertEqual(self.job(*CSV, "--by=id"), b"ID\t1\n")

    def test_a_further_header_is_found_among_cells_that_have_its_names(self):
        for rows in range(5):
            table = "année,station no\n" + "année 1,station no 1\n" * rows
            write("in", table + table + "année 1,x\n")
            self.assertEqual(self.job(*CSV, "--by=année").decode(), f"année 1\t{2 * rows + 1}\n")
            write("in", table + "STATION NO,ANNÉE\nx,y\n")
            self.refused("has the names of the header", *CSV, "--by=année")

    def test_a_row_that_equals_a_header_of_numbers_may_be_data(self):
        write("in", "0,1\n1,1\n0,1\n0,0\n")
        self.refused("line 3.* has the names of the header.*rename a column", *CSV, "--by=0")
        write("in", "0,b\n1,1\n0,1\n0,b\n0,0\n")
        self.assertEqual(self.job(*CSV, "--by=0"), b"0\t2\n1\t1\n")

    def test_a_space_may_precede_the_quotes_of_a_name_or_number(self):
        write("in", '"town", "units"\n"a", "10"\n"b", "9"\n"a", 11\n')
        for job in TOTAL, SUM:
            self.assertEqual(self.job(*job), b"a\t21\nb\t9\n")
        self.assertEqual(self.job(*CSV, "--where=units<10", "--by=town"), b"b\t1\n")
        self.assertEqual(self.job(*CSV, "--sort-key=units"), b'"b", "9"\n"a", "10"\n"a", 11\n')
        self.assertEqual(self.job(*CSV, "--by=town", "--sort-key=units", "--reduce=grep -o '[0-9]*'"), b"10\n11\n9\n")

    def test_an_amount_is_not_ranked_as_text(self):
        for cell in "(500)", "($1,200.50)", "500-":
            write("in", f'units\n9\n"{cell}"\n')
            self.refused("--type units=text", *CSV, "--sort-key=units")
        write("in", "units\n900\n1.5K\n")
        self.refused("--type units=text", *CSV, "--sort-key=units:r", "--limit=1")
        write("in", "units\n9 kg\n100 kg\n")
        self.assertEqual(self.job(*CSV, "--sort-key=units:b", "--limit=1"), b"100 kg\n")
        write("in", "units\n12a\n10\n9\n(none)\n-\n")
        self.assertEqual(self.job(*CSV, "--sort-key=units", "--type=units=text"), b"(none)\n-\n10\n12a\n9\n")
        write("in", "street\n12 Main Street\n1 Bay Road\n")
        self.assertEqual(self.job(*CSV, "--sort-key=street", "--limit=1"), b"1 Bay Road\n")

    def test_a_zone_after_a_time_is_not_ignored(self):
        job = "--field-separator=blanks", "--by=minute:1"
        for zone, utc in ("+5:30", "06:30"), ("-5:00", "17:00"), ("Started at Standard Time", "12:00"):
            write("in", f"2024-05-31 12:00:00 {zone} text\n")
            self.assertEqual(self.job(*job).decode(), f"2024-05-31T{utc}\t1\n")
        for zone in "W. Europe Standard Time", "Tokyo Standard Time", "(British Summer Time)":
            write("in", f"2024-05-31 12:00:00 {zone} text\n")
            self.refused("not a time with a certain zone", *job)

    def test_an_empty_mount_point_among_the_inputs_keeps_the_output(self):
        for name in "in", "disk/a":
            write(name, "town,units\na,1\n")
        for job in TOTAL, (*TOTAL, "--then", *CAT):
            self.assertEqual(self.job("--input=disk", *job), b"a\t2\n")
            os.rename("disk/a", "a")
            self.refused("disk is empty.*check that it is mounted", "--input=disk", *job)
            self.assertEqual(parts(), b"a\t2\n")
            os.rename("a", "disk/a")
        os.rename("disk/a", "disk/_SUCCESS")
        self.assertEqual(self.job("--input=disk", *TOTAL, warning="disk is empty"), b"a\t1\n")

    def test_a_pattern_does_not_pass_over_a_closed_directory(self):
        for name in "in/a/log", "in/b/log", "in/c/other", "in/file":
            write(name, "line\n")
        drop = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"] if os.geteuid() == 0 else []
        job = *drop, QFS, "mr", "run", "--local", *CAT, "--input=in/*/log", "--output=out", "--replace"
        tool(*job)
        os.chmod("in/b", 0)
        done = subprocess.run(job, capture_output=True, text=True)
        os.chmod("in/b", 0o755)
        self.assertIn("in/b/log: Permission denied", done.stderr)
        self.assertEqual((done.returncode, parts()), (1, b"line\nline\n"))

    def test_a_year_may_name_a_column(self):
        write("in", "town,2024\nb,2\na,10\n")
        self.assertEqual(self.job(*CSV, "--sort-key=2024"), b"b,2\na,10\n")
        self.assertEqual(self.job(*CSV, "--by=1", "--compute=sum:2024"), b"a\t10\nb\t2\n")
        self.refused("a number where a name belongs", *CSV, "--by=1", "--compute=sum:2")

    def test_a_header_inside_a_cell_is_data(self):
        table = 'a,"x\ntown,units\n\ufeffy"\n'
        write("in", "town,units\n" + table)
        self.assertEqual(self.job(*CSV, "--app=sort").decode(), table)

    def test_a_failure_keeps_the_earlier_output(self):
        write("in", "town,units\n" + ROWS)
        before = self.job(*TOTAL)
        for cause, data in (("no input has a header", b""), ("the row has 3 fields", b"town,units\na,1,2\n"),
                            ("the row has 1 field", b"town,units\na\n"), ("hold totals", b"town,units,n\n,Total,1\n"),
                            ("not valid UTF-8", b"town,units\n" + b"K\xf6ln,1\n" * 40),
                            ("NUL bytes", b"town,units\na\0,1\n"),
                            ("trailing bytes", gzip.compress(b"town,units\n") + b"a,1\n")):
            write("in", data)
            for job in TOTAL, (*CSV, "--by=1", "--compute=sum:2"):
                self.refused(cause, *job)
                self.assertEqual(parts(), before)

    def test_only_the_cells_that_a_job_uses_are_checked(self):
        write("in", b"town,units,note,\nOslo,1,caf\xe9\n")
        self.assertEqual(self.job(*TOTAL), b"Oslo\t1\n")
        self.refused("not valid UTF-8", *TOTAL, "--where=note!=café")
        self.assertTrue(self.job("--app=grep", "--set=pattern=Oslo").endswith(b"caf\xe9\n"))
        self.refused("not valid UTF-8", "--app=grep", "--set=pattern=é")
        write("in", 'Oslo,"Lee, Bo",1\n')
        self.assertEqual(self.job("--field-separator=,", "--by=1"), b"Oslo\t1\n")
        self.refused("--input-format csv", "--field-separator=,", "--by=3")

    def test_totals_stay_out_below_a_condition_and_above_a_footnote(self):
        job = *CSV, "--compute=sum:units"
        write("in", "town,year,units\na,2024,1\nb,2024,2\nTotal,2024,3\n")
        self.refused("hold totals", *job, "--where=year=2024")
        self.assertEqual(self.job(*job, "--where=town=Total", "--type=town=text"), b"3\n")
        write("in", "town,units\na,1\nb,2\nTotal,3\n\nSource: census,\n")
        self.refused("hold totals", *job)
        write("in", "town,units\na,1\nb,2\nTotal,3\nSource: census\n")
        self.assertEqual(self.job(*job, "--skip-bad=2"), b"3\n")

    def test_a_condition_refuses_its_number_in_another_spelling(self):
        job = *CSV, "--compute=mean:price"
        write("in", "status,price\nvoid,5.00\npaid,7.00\npaid,0.00\npaid,0\n")
        for condition in "price!=0", "price!=0.00", "price=7", "price=7.000":
            self.refused("equals the number in --where", *job, "--where=status!=void", f"--where={condition}",
                         "--skip-bad=9")
        for way_on in ("price!=0", "price!=0.00"), ("price>0",), ("price!~^0",):
            self.assertEqual(self.job(*job, "--where=status!=void", *(f"--where={c}" for c in way_on)), b"7.00\n")
        write("in", "id\n1\n10\n01\n1.05\n1.0.0\n1e10\n")
        self.assertEqual(self.job(*CSV, "--compute=count", "--where=id=1"), b"1\n")

    def test_a_saved_result_keeps_its_numbers_in_doubt(self):
        write("towns", "town;land\nBonn;NRW\n")
        join = *CSV, "--app=join", "--with=towns", "--on=town", "--output-format=csv"
        for other, mark, total in ("950", ",", b"Bonn\t2150\n"), ("2.5", ".", b"Bonn\t3.700\n"):
            write("in", f"town;units\nBonn;1.200\nBonn;{other}\n")
            for job in join, (*CSV, "--where=town=Bonn", "--output-header"):
                self.job(*job, warning="';'" if job is join else None)
                tool("rm", "-r", "in")
                os.rename("out", "in")
                self.assertEqual(self.job(*CSV, "--by=town"), b"Bonn\t2\n")
                self.refused("'1.200' is ambiguous", *TOTAL)
                self.assertEqual(self.job(*TOTAL, f"--decimal-mark={mark}"), total)
            tool("rm", "-r", "in")

    def test_the_end_of_a_chain_guards_against_formulas(self):
        write("in", "town,units\n=1+1,5\n")
        first = *TOTAL, "--output-format=csv"
        for later in ("--header", "--sort-key=sum_units:n"), ("--header", "--where=town~^="), CAT:
            self.assertEqual(self.job(*first, "--then", *later), b"\"'=1+1\",5\n")
            self.assertEqual(self.job(*first, "--keep-formulas", "--then", *later), b"=1+1,5\n")
        self.assertEqual(self.job(*first, "--then", "--by=1"), b"=1+1\t1\n")


class Programs(JobCase):
    def test_a_command_divides_its_own_lines(self):
        write("in", "town,units\nOslo,1\nOslo,2\n")
        job = "--header", "--map=sed 1d | tr , '\t'", "--reduce=sum"
        self.assertEqual(self.job(*job, "--sort-key=1,1"), b"Oslo\t3\n")

    def test_binary_output_needs_the_raw_format(self):
        write("in", "a\n")
        for job in ("--map=gzip", "--reducers=0"), ("--map=gzip", "--reduce=cat"), ("--map=cat", "--reduce=gzip"):
            self.refused("binary data.*--output-format raw", *job)
        self.assertEqual(gzip.decompress(self.job("--map=gzip", "--reducers=0", "--output-format=raw")), b"a\n")
        self.assertEqual(self.job("--map=printf a", "--reducers=0"), b"a\n")

    def test_an_oversized_pattern_needs_no_memory(self):
        write("in", "a\n")
        for pattern in "((a{999}){999}){999}", r"(\w{999}){80}", r"(a{30000})\1", "(" * 30 + "a" + "+)" * 30 + "[":
            done = subprocess.run([QFS, "mr", "run", "--local", "--input=in", "--output=out", "--app=grep",
                                   f"--set=pattern={pattern}"], capture_output=True, text=True)
            self.assertIn("too large", done.stderr)
        self.assertLess(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss, 300_000)

    def test_results_that_went_beside_the_input_are_not_published_empty(self):
        write("in/a.log", "text\n")
        for how in "--replace", "--update":
            job = "each", "--local", "--input=in", "--include=*.log", f"--output=out{how}", how, "--"
            self.assertIn("all results are empty", self.mr(*job, "awk", "/ERROR/", "{}"))
            self.mr(*job, "gzip", "-c", "{}")
            for _ in range(2):
                self.assertIn("has written a.log.gz beside", self.mr(*job, "gzip", "-kf", "{}", status=1))
                self.assertEqual(tool("zcat", f"out{how}/a.log"), b"text\n")

    def test_a_command_that_writes_no_file_keeps_the_results(self):
        write("in/a", "text\n")
        for how in "--replace", "--update":
            job = "each", "--local", "--input=in", f"--output=out{how}", how, "--"
            self.mr(*job, "true", "{}", "{out}")
            self.mr(*job, "cp", "{}", "{out}")
            self.assertIn("wrote no file for any input", self.mr(*job, "echo", "{}", ">", "{out}", status=1))
            self.assertEqual(tool("cat", f"out{how}/a"), b"text\n")
            os.remove(f"out{how}/a")
            self.mr(*job, "echo", "{}", ">", "{out}")

    def test_the_counters_of_gnu_parallel_are_refused(self):
        write("in/a", "text\n")
        job = "each", "--local", "--input=in", "--output=out", "--"
        for word in "{out}-{#}", "{out}-{%}", "{..}":
            self.assertIn("would not be replaced", self.mr(*job, "cp", "{}", word, status=1))
        self.mr(*job, "sh", "-c", "echo ${#}", "sh", "{}")
        self.assertEqual(tool("cat", "out/a"), b"1\n")

    def test_a_compressed_csv_file_reaches_a_command_whole(self):
        write("in/a.csv.gz", gzip.compress(b'1,"a\nb"\n' * 50_000))
        job = "--map=wc -l", "--reducers=0", "--split-size=auto"
        self.assertEqual(self.job(*job, how="--workers=2"), b"100000\n")

    def test_a_name_never_reaches_a_script(self):
        write("in/a; touch ran; b", "text\n")
        job = "each", "--local", "--input=in", "--output=out", "--"
        for command in (("sh", "-c", "cat {}"), ("bash", "-c", "-e", "{}"),
                        ("env", "bash", "-eo", "pipefail", "-c", "{}"),
                        ("flock", "in", "-c", "cat {}"), ("python3", "-c", "open('{}')"), ("perl", "-e", "f({})"),
                        ("flock", "-w", "5", "in", "-c", "{}"), ("su", "root", "-c", "{}"), ("script", "-qc", "{}"),
                        ("sh", "-c", 'cat "$1" >{out}', "sh", "{}")):
            self.assertIn("pass names as arguments", self.mr(*job, *command, status=1))
            self.assertEqual(os.listdir(), ["in"])
        self.mr(*job, "flock", "-s", "in", "wc", "-c", "{}")
        tool("rm", "-r", "out")
        self.mr(*job, "sh", "-c", 'cp "$1" "$2"', "sh", "{}", "{out} (copy)")
        self.assertEqual(tool("cat", "out/a; touch ran; b (copy)"), b"text\n")


unittest.main()
