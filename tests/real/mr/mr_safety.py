"""What --replace may delete, and what --resume may reuse."""
import glob
import os
import unittest
from unittest import mock

from mr_case import CAT, JobCase, parts, script, tool, write


class Replace(JobCase):
    def setUp(self):
        super().setUp()
        write("in/a", "otter\n")

    def test_only_job_output_is_replaced(self):
        os.mkdir("out")
        for job in CAT, (*CAT, "--then", "--app=sort"):
            self.job(*job)
            write("out/notes", "precious")
            self.refused("'notes'.*--force", *job)
            self.assertTrue(os.path.exists("out/notes"))
            self.assertEqual(self.job("--force", *job), b"otter\n")
            self.assertFalse(os.path.exists("out/notes"))

    def test_a_file_added_during_the_job_survives(self):
        self.refused("'notes'", "--map=mkdir -p out; echo precious > out/notes; cat", "--reducers=0")
        self.assertEqual(os.listdir("out"), ["notes"])
        self.mr("run", "--resume=out", "--local", "--force")
        self.assertEqual(parts(), b"otter\n")

    def test_scanning_skips_the_output(self):
        for more in ["--input=in"], ["--input=in"], ["--input=in/*"], ["--input=.", "--then", "--app=sort"]:
            self.mr("run", "--local", "--app=wc", "--output=in/out", "--replace", *more)
            self.assertEqual(parts("in/out"), b"otter\t1\n")
        self.mr("run", "--local", "--map=cut -f2", "--reducers=0", "--input=in/out", "--output=in/out", "--replace")
        self.assertEqual(parts("in/out"), b"1\n")


class Resume(JobCase):
    def setUp(self):
        super().setUp()
        write("in/a", "a\n")
        write("in/b", "b\n")

    def test_changed_mapper(self):
        script("my map", 'read l; [ "$l" = a ] && printf "old\\t1\\n"')
        self.job("--map=sh 'my map'", "--reduce=sum", status=1, how="--workers=1")
        script("my map", 'printf "new\\t1\\n"')
        self.assertIn("has changed", self.mr("run", "--resume=out", "--workers=1"))
        self.assertEqual(parts(), b"new\t2\n")

    def test_changed_program_with_an_indirect_name(self):
        commands = "sh ~/job.py", 'sh "$HOME/job.py"', "sh ${PWD}/lib/job.py", "cd lib && ./job.py", "echo -m lib.job"
        with mock.patch.dict(os.environ, HOME=os.path.abspath("lib")):
            for command in commands:
                with self.subTest(command):
                    script("lib/job.py", "echo old")
                    self.job("--map", command, "--reduce=false", status=1)
                    script("lib/job.py", "echo new")
                    self.assertIn("has changed", self.mr("run", "--resume=out", "--local", status=1))

    def test_changed_reducer(self):
        script("reduce", '[ "$MR_TASK" = 0 ] && echo old')
        self.job("--map=cat", "--reduce=./reduce", "--reducers=2", status=1)
        os.utime("reduce")
        self.assertIn("1 of 2 reduce tasks are done", self.mr("run", "--resume=out", "--local", status=1))
        script("reduce", "echo new")
        self.assertIn("has changed", self.mr("run", "--resume=out", "--local"))
        self.assertEqual(parts(), b"new\nnew\n")

    def test_changed_program_of_a_finished_job_in_a_chain(self):
        script("first", "cat")
        script("second", "exit 1")
        self.job("--map=./first", "--reducers=0", "--then", "--map=./second", "--reducers=0", status=1)
        script("first", "rev")
        script("second", "cat")
        self.assertIn("job 1 has changed", self.mr("run", "--resume=out", "--local", status=1))
        self.mr("run", "--resume=out", "--local", "--force")
        self.assertEqual(parts(), b"a\nb\n")

    def test_jobs_of_release_0_1_0(self):
        tool("tar", "xzf", os.environ["TOP"] + "/tests/fixtures/mr/jobs-0.1.0.tgz")
        os.chdir("jobs")
        self.assertEqual(len(glob.glob(".*.mr-*")), 2)
        write("repaired", "")
        self.mr("run", "--resume=job", "--workers=1", "--worker-timeout=10")
        self.assertEqual(sorted(parts("job").split(b"\n")[:-1]),
                         [b"fig\t1\r", b"fig\t5", b"kiwi\t4\r", b"lime\t6", b"pear\t2\r", b"plum\t3\r"])
        self.mr("run", "--resume=chain", "--local")
        self.assertEqual(parts("chain"), b"fig\t2\nkiwi\t1\nlime\t1\npear\t1\nplum\t1\n")
        self.assertEqual(tool("cat", "reduced"), b"1\n1\n", "finished reduce tasks must not run again")

    def test_jobs_of_release_0_2_0(self):
        tool("tar", "xzf", os.environ["TOP"] + "/tests/fixtures/mr/jobs-0.2.0.tgz")
        os.chdir("jobs")
        write("repaired", "")
        for job in "job", "chain", "table", "sorted":
            self.mr("run", "--resume", job, "--workers=1", "--worker-timeout=10")
        # These are the outputs that 0.2.0 produces when it resumes the jobs itself.
        self.assertEqual(parts("job"), b"lime\t6\nfig\t1\nfig\t5\nkiwi\t4\npear\t2\nplum\t3\n")
        self.assertEqual(parts("chain"), b"fig\t2\nkiwi\t1\nlime\t1\npear\t1\nplum\t1\n")
        self.assertEqual(parts("table"),
                         b'"fig, dry",2\t\n' + 3 * b"name,n\t\n" + b'pear,1\t\n"a"b,7\t\n"two\t\nlines",10\t\n')
        self.assertEqual(tool("zcat", data=parts("sorted")).decode(), "lime\t1\ncafé\t20\ncafé\t3\n")
        self.assertEqual(tool("cat", "reduced"), 4 * b"1\n", "finished reduce tasks must not run again")

    def test_jobs_of_release_0_3_0(self):
        self.resume_jobs_of("0.3.0")

    def test_jobs_of_release_0_4_0(self):
        self.resume_jobs_of("0.4.0")
        self.resume_job_with_files()

    def test_jobs_of_release_0_5_0(self):
        self.resume_jobs_of("0.5.0")
        self.resume_job_with_files()
        self.mr("run", "--resume=whole", "--workers=1", "--worker-timeout=10")
        self.assertEqual(parts("whole"), b"31\n13\n")

    def test_jobs_of_release_0_6_0(self):
        self.resume_jobs_of("0.6.0")
        self.resume_job_with_files()
        self.mr("each", "--resume=each", "--workers=1", "--worker-timeout=10")
        self.assertEqual(tool("cat", "each/a", "each/album/b", "each/c", "converted"), b"A\nALBUM/B\nC\nc\n")

    def resume_job_with_files(self):
        tool("env", "REPAIRED=new", os.environ["QFS"], "mr", "run", "--resume=files", "--workers=1",
             "--worker-timeout=10")
        self.assertEqual(parts("files"),
                         b"old lime\t6\nnew fig\t1\nnew fig\t5\nnew kiwi\t4\nnew pear\t2\nnew plum\t3\n")

    def resume_jobs_of(self, release):
        tool("tar", "xzf", f"{os.environ['TOP']}/tests/fixtures/mr/jobs-{release}.tgz")
        os.chdir("jobs")
        write("repaired", "")
        for job in "job", "chain", "sales":
            self.mr("run", "--resume", job, "--local")
        self.assertEqual(parts("job"), b"lime\t6\nfig\t1\nfig\t5\nkiwi\t4\npear\t2\nplum\t3\n")
        self.assertEqual(parts("chain"), b"fig\t2\nkiwi\t1\nlime\t1\npear\t1\nplum\t1\n")
        self.assertEqual(sorted(parts("sales").splitlines()), [b"Oslo\t4", b"Rome\t2.5"])
        self.assertIn(b"sales.csv\t26\t4\t", tool("cat", "sales/_skipped"))
        self.assertEqual(tool("cat", "reduced"), 3 * b"1\n", "finished reduce tasks must not run again")


unittest.main()
