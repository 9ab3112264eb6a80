"""What --replace may delete, and what --resume may reuse."""
import os
import unittest
from unittest import mock

from mr_case import CAT, JobCase, parts, script, write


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


unittest.main()
