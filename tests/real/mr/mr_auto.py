"""Jobs whose tasks fit their workers."""
import bz2
import gzip
import json
import lzma
import os
import re
import shlex
import unittest
from pathlib import Path
from unittest import mock

from mr_case import CAT, JobCase, counters, parts, script, tool, write

AUTO = "--split-size=auto"
LINES = b"".join(b"%06d\n" % n for n in range(12000))
COUNT = ("--map=wc -l", "--reducers=0")


class Plans(JobCase):
    def plan(self, *args):
        """Returns the numbers of map and reduce tasks."""
        self.mr("run", "--input=in", "--output=new", "--dry-run", *args)
        return tuple(map(int, re.search(r"(\d+) map tasks, (\d+) reduce", self.said).groups()))

    def test_a_command_keeps_its_defaults(self):
        write("in", LINES * 100)
        job = ("--map=cat", "--reduce=cat", "--workers=4")
        self.assertEqual(self.plan(*job), (1, 1))
        self.assertEqual(self.plan(*job, AUTO), (24, 1))
        self.assertEqual(self.plan(*job, "--reducers=auto"), (1, 4))

    def test_a_built_in_mapper_fits_unless_its_result_could_change(self):
        write("in", LINES * 100)
        for job in "--app=wc --reducers=2", "--app=sort", "--app=summary --by=1", "--map=identity --reduce=cat":
            self.assertEqual(self.plan(*job.split(), "--workers=4")[0], 4, job)
        for job in ("--app=sort --reducers=2", "--map=identity --reducers=0", "--app=wc --split-size=16M",
                    "--map=wc --combine=sum --reduce=cat", "--map=wc --combine=uniq --reduce=uniq"):
            self.assertEqual(self.plan(*job.split(), "--workers=4")[0], 1, job)

    def test_a_single_part_stays(self):
        write("in", LINES)
        for job in "--app=summary --compute=count", "--app=sort --limit=3":
            self.assertEqual(self.plan(*job.split(), "--reducers=auto", "--workers=4")[1], 1)

    def test_hosts_report_their_processors(self):
        write("in", LINES * 100)
        script("bin/ssh", 'case "$*" in *" down "*) exit 255; esac; echo hello; for last; do :; done; sh -c "$last"')
        script("bin/nproc", "echo 9")
        job = ("--map=cat", "--reduce=cat", AUTO, "--reducers=auto")
        with mock.patch.dict(os.environ, PATH=f"{os.getcwd()}/bin:{os.environ['PATH']}"):
            self.assertEqual(self.plan(*job, "--hosts=large,small:2", "--workers=1"), (72, 12))
            self.assertEqual(self.plan(*job, "--hosts=large,down")[1], 9 + os.cpu_count())
        self.assertEqual(self.plan(*job, "--launcher=false")[1], 16)
        self.assertEqual(self.plan(*job, "--launcher=false", "--fit-workers=3"), (18, 3))

    def test_mistakes(self):
        write("in", LINES)
        self.refused("a size such as 64M or auto, not 'automatic'", *CAT, "--split-size=automatic", status=2)
        self.refused("both size the tasks", *CAT, AUTO, "--task-records=5")
        self.refused("omit --reducers", "--map=cat", "--reduce=none", "--reducers=auto")
        self.refused("--fit-workers has no effect", *CAT, "--fit-workers=2")


class Results(JobCase):
    def test_a_compressed_file_is_divided_evenly(self):
        for pack in gzip.compress, bz2.compress, lzma.compress, lambda text: text.decode().encode("utf-16"):
            write("in", pack(LINES))
            self.assertEqual(self.job(*CAT, AUTO, how="--workers=3"), LINES)
            self.assertEqual(counters()["input_bytes"], os.path.getsize("in"))
            self.assertEqual([round(int(n), -2) for n in self.job(*COUNT, AUTO, "--fit-workers=3").split()], [2000] * 6)

    def test_rotated_logs_count_by_their_text(self):
        write("in/log", LINES)
        for n in range(40):
            write(f"in/log.{n}.gz", gzip.compress(b"------\n" * (12000 if n == 7 else 300)))
        counts = [int(n) for n in self.job(*COUNT, AUTO, "--fit-workers=3").split()]
        self.assertEqual((sum(counts), round(max(counts), -3)), (35700, 2000))

    def test_few_lines_make_no_empty_task(self):
        write("in", "a long line\n" * 5)
        self.assertEqual(self.job(*COUNT, AUTO, "--fit-workers=8"), b"1\n" * 5)

    def test_compressed_tables(self):
        rows = "".join(f'k{n % 7},{n},"two\nlines"\n' for n in range(3000))
        write("in", gzip.compress(f"Title\nkey,n,note\n{rows}".encode()))
        write("other", "key,m\nk1,x\n")
        for job in ("--app=summary --by=key --compute=sum:n", "--app=sort --sort-key=n:nr --reducers=3",
                    "--app=join --with=other --on=key --output-format=csv"):
            results = []
            for how in [], [AUTO, "--fit-workers=5"]:
                self.mr("run", "--input=in", "--output=out", "--replace", "--local", "--input-format=csv", "--header",
                        *job.split(), *how)
                results.append((parts(), re.search(r"\d+ rows read.*", self.said)[0], counters()["input_bytes"]))
            self.assertIn("5 map and", self.said)
            self.assertEqual(*results)

    def test_bad_records_and_damage_in_a_later_share(self):
        write("in", gzip.compress(LINES))
        job = ("--map=awk '/00900[05]/ { exit 1 } 1'", "--reducers=0", AUTO, "--fit-workers=2")
        self.assertEqual(self.job(*job, "--skip-bad=2"), re.sub(b"00900[05]\n", b"", LINES))
        self.assertIn("in\t63000\t7\t", Path("out/_skipped").read_text())
        write("in", gzip.compress(LINES)[:-3])
        self.refused("is damaged", *CAT, AUTO, "--fit-workers=2")

    def test_the_largest_tasks_start_first(self):
        for name, lines in ("a", 700), ("b", 900), ("c", 800), *((f"d{n}", 600) for n in range(6)):
            write(f"in/{name}", LINES[:7 * lines])
        self.assertEqual(self.job("--map=wc -l | tee -a order", "--reducers=0", AUTO)[:12], b"700\n900\n800\n")
        self.assertEqual(Path("order").read_text().split()[:4], ["900", "800", "700", "600"])

    def test_the_plan_outlasts_its_workers(self):
        write("in", gzip.compress(LINES))
        script("map", '[ "$MR_TASK" != 4 ] || [ -e repaired ] || exit 1; wc -l')
        self.job("--map=./map", "--reduce=cat", AUTO, "--reducers=auto", how="--workers=3", status=1)
        write("repaired", "")
        alone = tool(*shlex.split(re.search("just this task:\n(.*)", self.said)[1]))
        self.assertEqual(round(int(alone), -2), 2000)
        self.assertIn("6 map and 3 reduce tasks", self.mr("run", "--resume=out", "--workers=1"))
        self.assertEqual(sum(map(int, parts().split())), 12000)

    def test_a_later_job_of_a_chain_divides_pairs(self):
        write("in", LINES)
        self.job("--app=identity", "--output-format=pairs", "--then", "--input-format=pairs", "--map=wc -l",
                 "--reduce=cut -f1", AUTO, "--reducers=auto", how="--workers=2")
        self.assertIn("12 map and 2 reduce tasks", self.said)
        self.assertEqual(sum(map(int, parts().split())), 12000)


class Advice(JobCase):
    def setUp(self):
        super().setUp()
        script("slow", "[ -e advised ] || sleep 5; wc -l")

    def follow(self, cause, *job):
        self.job(*job, how="--workers=3")
        summary = self.said.splitlines()[-1]
        if "--json" in job:
            self.assertGreater(json.loads(summary)["map_idle"], 0.5)
            summary = json.loads(summary)["idle_advice"]
        self.assertRegex(summary, rf"the 3 workers were idle for \d+ s, because {cause}")
        write("advised", "")
        self.job(*job[:2], *" ".join(re.findall(r"use (--\S+ \w+)", summary)).split(), how="--workers=3")
        self.assertNotIn("idle", self.said)

    def test_few_tasks(self):
        write("in", LINES)
        self.follow("the input made only 1 map task.*only 1 reduce task", "--map=./slow", "--reduce=./slow")
        self.assertIn("18 map and 3 reduce tasks", self.said)

    def test_a_compressed_file(self):
        write("in/old.gz", gzip.compress(LINES))
        self.follow("old.gz is compressed", "--map=./slow", "--reduce=sort", "--json")
        self.assertIn("6 map and", self.said)


unittest.main()
