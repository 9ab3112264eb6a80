"""Distinct counts, summaries that join, and jobs that end before their directory is complete."""
import collections
import itertools
import os
import random
import subprocess
import unittest
from pathlib import Path

from deadlines import scaled
from mr_case import QFS, JobCase, counters, failpoint, parts, tool, write

CSV = ("--input-format=csv", "--header")
PADDING = "9,9,9,9\n" * 20  # The rows near the end of a file take another path.


class Distinct(JobCase):
    def test_cells_compare_as_keys(self):
        write("in", 'town,buyer,item,units\nOslo,Ann,a,1\nOslo," Ann",a,2\nOslo, Ann ,b,3\nOslo,\u00e9,,4\n'
                    'Oslo,e\u0301,"a",5\nBergen,,,6\nOsl,oAnn,,7\n' + PADDING)
        figures = "--compute=distinct:buyer,count,distinct:item,sum:units,count:item"
        self.assertEqual(self.job(*CSV, "--by=town", figures, "--output-header"),
                         b"town\tdistinct_buyer\tcount\tdistinct_item\tsum_units\tcount_item\n"
                         b"9\t1\t20\t1\t180\t20\nBergen\t0\t1\t0\t6\t0\nOsl\t1\t1\t0\t7\t0\nOslo\t3\t5\t2\t15\t4\n")
        self.assertEqual(self.job(*CSV, "--by=town", "--compute=distinct:buyer"), b"9\t1\nBergen\t0\nOsl\t1\nOslo\t3\n")
        self.assertEqual(self.job(*CSV, "--compute=distinct:town,distinct:units,sum:units"), b"4\t8\t208\n")
        for key in "distinct_buyer:r", "distinct:buyer:r":
            self.assertEqual(self.job(*CSV, "--by=town", "--compute=distinct:buyer", f"--sort-key={key}", "--limit=2"),
                             b"Oslo\t3\n9\t1\n")

    def test_an_empty_table_has_none(self):
        write("in", "town,buyer\n")
        self.assertEqual(self.job(*CSV, "--compute=distinct:buyer", warning="no records"), b"0\n")

    def test_it_spills(self):
        rng = random.Random(1)
        rows = [(f"t{rng.randrange(60000)}", f"buyer {rng.randrange(9):030}") for _ in range(200000)]
        write("in", "".join(f"{town}\t{buyer}\n" for town, buyer in rows))
        counts = collections.Counter(town for town, _ in set(rows))
        for how, *more in ("--workers=2", "--memory=8400001", "--reducers=3"), ("--workers=2",):
            result = self.job("--by=1", "--compute=distinct:2", *more, how=how)
            self.assertEqual(sorted(result.decode().splitlines()), sorted(f"{t}\t{n}" for t, n in counts.items()))


class Tables(JobCase):
    def test_the_combiner_distinct_keeps_many_values_once(self):
        pairs = "".join(f"k\t{n}\n" for n in range(70000))
        write("in", pairs * 2)
        result = self.job("--map=identity", "--combine=distinct", "--reduce=cat")
        self.assertEqual(result.count(b"\n"), 70000)
        self.assertTrue(result == pairs.encode())

    def test_the_combiner_distinct_keeps_long_pairs_once_and_in_order(self):
        values = "b", "z" * 65536, "a", "z" * 70000, "y" * 65535, "c"
        pairs = "".join(f"{key}\t{value}\n" for key in ("k", "l" * 65533, "m" * 70000) for value in values)
        write("in", pairs * 2)
        self.assertTrue(self.job("--map=identity", "--combine=distinct", "--reduce=cat") == pairs.encode())

    def test_a_small_job_does_not_need_address_space_for_all_its_memory(self):
        limited = "prlimit", f"--as={1 << 30}", QFS
        if subprocess.run([*limited, "--version"], capture_output=True, check=False).returncode:
            self.skipTest("a sanitizer needs more address space")
        write("in", "a\t1\na\t1e9\n")
        tool(*limited, "mr", "run", "--input=in", "--output=out", "--local", "--memory=4G", "--by=1",
             "--compute=sum:2,distinct:2")
        self.assertEqual(parts(), b"a\t1000000001\t2\n")


class Ranking(JobCase):
    def test_a_group_with_long_or_vast_sums_is_not_dropped_early(self):
        many = "".join(f"k{n}\t{n}\n" for n in range(20000))
        for rows, best in (["1", "1e9"], "1000000001"), (["9" + "0" * 17] * 11, "99" + "0" * 17):
            write("in", many + "".join(f"z{key:02}\t{cell}\n" for key in range(90) for cell in rows))
            result = self.job("--by=1", "--compute=sum:2", "--sort-key=2,2r", "--limit=5")
            self.assertEqual(result.decode(), "".join(f"z{key:02}\t{best}\n" for key in range(5)))


class Joins(JobCase):
    JOIN = ("--with=shops", "--on=shop=id", *CSV)

    def setUp(self):
        super().setUp()
        write("in", "shop,units,day,buyer\n1,2,2024-05-31,Ann\n2,1.50,2024-06-01,\"Lee, Bo\"\n3,7,2024-06-02,Ann\n"
                    ",1,2024-06-02,Cy\n 1 ,,2024-06-03,Cy\n4,1e2,2024-06-04,Cy\n" + "1,1,2024-01-01,Di\n" * 20)
        write("shops", 'town,id,rent,since\nOslo,1,$10,2020-01-02\n"a\tb",2,$2.5,2021-03-04\nBergen,2,,2019-01-01\n'
                       "Oslo,4,$1,\n,,$3,2000-01-01\n")

    def test_it_equals_a_join_and_a_summary(self):
        summaries = (("--by=town", "--compute=count,sum:units,max:day,distinct:buyer"), ("--compute=count",),
                     ("--by=buyer,month:since,month:day", "--compute=sum:rent,min:since,distinct:town,mean:units"),
                     ("--by=5", "--compute=sum:units", "--sort-key=sum_units:r", "--limit=2"))
        for summary, more in itertools.product(summaries, (("--join=inner",), ("--join=left", "--where=units>1"))):
            chain = self.job("--app=join", *self.JOIN, *more, "--then", "--header", *summary, "--output-format=csv")
            joined = {name: n for name, n in counters().items() if name.startswith("job1_table_rows")}
            self.assertEqual(self.job(*self.JOIN, *more, *summary, "--output-format=csv", "--task-records=9",
                                      how="--workers=2"), chain)
            self.assertEqual({name: counters()[name.removeprefix("job1_")] for name in joined}, joined)
        self.assertEqual(self.job(*self.JOIN, "--by=town", "--compute=sum:units"),
                         b'"a\tb"\t1.50\nBergen\t1.50\nOslo\t122\n')
        self.assertEqual(self.job(*self.JOIN, "--join=anti", "--by=buyer"), b"Ann\t1\nCy\t1\n")

    def test_columns_have_numbers_without_a_header(self):
        write("in", "a\t1\nb\t2\na\t4\n")
        write("shops", "x\ta\ny\tb\n")
        self.assertEqual(self.job("--with=shops", "--on=1=2", "--by=3", "--compute=sum:2"), b"x\t5\ny\t2\n")
        self.refused("column 4, but the joined rows have only 3", "--with=shops", "--on=1=2", "--by=4")

    def test_it_may_follow_another_job(self):
        self.assertEqual(self.job(*CSV, "--by=shop", "--then", *self.JOIN, "--by=town", "--compute=sum:count"),
                         b'"a\tb"\t1\nBergen\t1\nOslo\t23\n')

    def test_a_bad_cell_of_the_other_table_matters_only_with_a_match(self):
        write("shops", "id,rent\n1,5\n7,unknown\n")
        self.assertEqual(self.job(*self.JOIN, "--compute=sum:rent"), b"110\n")
        write("shops", "id,rent\n1,5\n3,1\n3,unknown\n")
        self.refused("in, line 4: in its match in --with, 'unknown'.*--missing rent=unknown", *self.JOIN,
                     "--compute=sum:rent")
        self.assertEqual(self.job(*self.JOIN, "--compute=sum:rent", "--missing=rent=unknown"), b"111\n")
        self.mr("run", "--input=in", "--output=out", "--replace", *self.JOIN, "--compute=sum:rent", "--skip-bad=1")
        self.assertEqual(parts(), b"110\n")

    def test_an_ambiguous_number_is_refused_in_either_table(self):
        write("shops", 'id,rent\n1,1.234\n7,"2,5"\n')
        self.refused("shops, line 2: the number '1.234' is ambiguous", *self.JOIN, "--compute=sum:rent")
        write("in", 'shop,units\n1,1.234\n9,"2,5"\n')
        self.refused("in, line 2: the number '1.234' is ambiguous", *self.JOIN, "--compute=sum:units")

    def test_the_advice_for_a_large_or_damaged_table_works(self):
        summary = "--by=town", "--compute=sum:units"
        write("shops", "id,town\n" + "".join(f"{n},{'town':x<70}\n" for n in range(100000)))
        want = b"town" + b"x" * 66 + b"\t130.50\n"
        self.refused("does not fit; raise --memory, or join first", *self.JOIN, *summary, "--memory=8M")
        self.assertEqual(self.job(*self.JOIN, *summary), want)
        self.assertEqual(self.job("--app=join", *self.JOIN, "--memory=8M", "--then", "--header", *summary), want)
        write("shops", "id,town\n1,Oslo\n2,Bergen,Norway\n")
        self.refused("line 3: the row has 3 fields.*a summary skips no row", *self.JOIN, *summary, "--skip-bad=1")
        self.mr("run", "--input=in", "--output=out", "--replace", "--app=join", *self.JOIN, "--skip-bad=1", "--then",
                "--header", *summary)
        self.assertEqual(parts(), b"Oslo\t22\n")


class Brief(JobCase):
    """The failpoints let a job stay brief however slow the machine is."""
    JOB = ("--input=in", "--output=out", "--app=wc", "--workers=1")

    def brief(self, *args, environment=os.environ, milliseconds=600000):
        command = [os.environ["FAILPOINTS"], "mr", "run", *args]
        return subprocess.run(command, env=dict(environment, QFS_MR_BRIEF=str(milliseconds)), check=False,
                              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, timeout=scaled(60)).returncode

    def assert_no_broken_link(self):
        """Such a link would make grep -R and cp -L fail."""
        self.assertEqual([path for path in Path().glob(".out.mr-*/*") if not path.exists()], [])

    def test_a_published_output_is_confirmed(self):
        write("in", "a b a\n")
        self.assertEqual(self.brief(*self.JOB), 0)
        self.assertEqual(list(Path().glob(".out.mr-*/epoch-0")), [])
        self.assert_no_broken_link()
        self.assertRegex(self.mr("status", "out"), r"done +/.*/out")
        self.assertIn("is done; its output is", self.mr("run", "--resume=out"))
        self.assertEqual(parts(), b"a\t2\nb\t1\n")

    def test_a_crash_at_any_step_leaves_the_old_or_the_new_output(self):
        outcomes = set()
        for step in itertools.count(1):
            write("in", "old\n")
            self.assertEqual(self.brief(*self.JOB, "--replace"), 0)
            write("in", "new\n")
            if self.brief(*self.JOB, "--replace", environment=failpoint("coordinator", step)) == 0:
                break
            os.remove("stopped")
            is_new = {b"old\t1\n": False, b"new\t1\n": True}[parts()]
            outcomes.add(is_new)
            self.assertEqual(" done " in self.mr("status", "out"), is_new, step)
            if not is_new and step > 1:
                self.assertRegex(self.said, "(?s)never began.*start it again")
            self.mr("run", "--resume=out", status=int(not is_new))
            self.assertIn("is done" if is_new else "start it again", self.said)
        self.assertEqual(outcomes, {False, True})

    def test_a_failed_job_can_be_resumed(self):
        write("in", "a\n")
        environment = failpoint("publisher", 1)
        environment["QFS_MR_STOP"] += ":hang"
        job = subprocess.Popen([os.environ["FAILPOINTS"], "mr", "run", *self.JOB], stderr=subprocess.PIPE, text=True,
                               env=dict(environment, QFS_MR_BRIEF="600000"))
        self.addCleanup(job.kill)
        tool("timeout", str(scaled(60)), "sh", "-c",
             "until test -e stopped; do sleep 0.05; done; mkdir out; sleep 0.05; rm stopped")
        blocked_ns = os.stat("out").st_mtime_ns
        self.assertRegex(job.communicate(timeout=scaled(60))[1], "(?s)created by something else.*--resume")
        self.assert_no_broken_link()
        (description,) = Path().glob(".out.mr-*/job")
        self.assertLessEqual(description.stat().st_mtime_ns, blocked_ns, "it has the time at which the job began")
        os.rmdir("out")
        self.assertIn("1 of 1 reduce tasks are done", self.mr("run", "--resume=out"))
        self.assertEqual(parts(), b"a\t1\n")

    def test_a_job_that_lasts_can_be_resumed(self):
        for name in "abc":
            write(f"in/{name}", "word\n")
        self.assertNotEqual(self.brief(*self.JOB, "--task-records=1", environment=failpoint("scribe", 2),
                                       milliseconds=1), 0)
        self.assertIn("resuming the job", self.mr("run", "--resume=out"))
        self.assertEqual(parts(), b"word\t3\n")

    def test_its_output_is_not_the_input_of_the_next_run(self):
        write("logs/a", "word\n")
        for day in "monday", "tuesday":
            self.assertEqual(self.brief("--input=logs", f"--output=logs/{day}", "--app=wc"), 0)
            self.assertEqual(parts(f"logs/{day}"), b"word\t1\n")


unittest.main()
