"""Resumes the jobs that the previous release has begun."""
import os
import subprocess
import unittest

from deadlines import scaled
from mr_case import QFS, JobCase, parts, tool, write

SECOND_FAILS = "--reducers=2", "--reduce=test $MR_TASK = 0 -o -e go && echo $MR_TASK >>runs && cat"
TABLE = "--input-format=csv", "--header"


class PreviousJobs(JobCase):
    def fail_in_old(self, *args):
        done = subprocess.run([os.environ["OLD"], "mr", *args], capture_output=True, text=True, timeout=scaled(120))
        self.assertEqual(done.returncode, 1, done.stderr)
        write("go", "")
        return done.stderr

    def begin(self, *job, command="run"):
        self.fail_in_old(command, "--input=in", "--output=out", "--local", "--attempts=1", *job)

    def test_finished_tasks_are_kept(self):
        write("in", "a\t1\nb\t2\n")
        self.begin("--map=cat", *SECOND_FAILS)
        self.assertIn("1 of 2 reduce tasks are done", self.mr("run", "--resume=out", "--local"))
        self.assertEqual(sorted(parts().splitlines()), [b"a\t1", b"b\t2"])
        self.assertEqual(tool("cat", "runs"), b"0\n1\n")

    def test_finished_files_are_kept(self):
        for name in "ab":
            write(f"in/{name}", name)
        self.begin("--", "sh", "-c", 'grep -q a "$1" || test -e go && cat "$1" | tee -a runs', "sh", "{}",
                   command="each")
        self.mr("each", "--resume=out", "--local")
        self.assertEqual(tool("cat", "out/a", "out/b", "runs"), b"abab")

    def test_tasks_on_tables_run_again(self):
        write("in", "k,v\na,1\nb,2\n")
        self.begin(*TABLE, "--map=identity", "--columns=k,v", *SECOND_FAILS)
        self.assertIn("its tasks run again", self.mr("run", "--resume=out", "--local"))
        self.assertEqual(sorted(parts().splitlines()), [b"a\t1", b"b\t2"])
        self.assertEqual(tool("cat", "runs"), b"0\n0\n1\n")

    def test_a_finished_job_of_a_chain_is_kept(self):
        write("in", "k,v\na,1\nb,2\n")
        self.begin(*TABLE, "--by=k", "--compute=sum:v", "--then", "--map=cat", *SECOND_FAILS)
        self.mr("run", "--resume=out", "--local")
        self.assertEqual(sorted(parts().splitlines()), [b"a\t1", b"b\t2"])

    def test_its_sums_are_kept(self):
        """The first map output is still in the working directory."""
        write("in/a", "k\t1\n" * 100)
        write("in/b", "k\t2\n")
        os.mkdir("work")
        self.fail_in_old("run", "--input=in", "--output=out", "--workers=1", "--workdir=work", "--attempts=1",
                         "--map=test $MR_TASK = 0 -o -e go && cat", "--reduce=sum")
        self.assertNotIn("run again", self.mr("run", "--resume=out", "--workdir=work"))
        self.assertEqual(parts(), b"k\t102\n")

    def test_its_worker_is_refused(self):
        write("in", "2\n1\n")
        address = f"unix:{os.getcwd()}/s"
        job = subprocess.Popen([QFS, "mr", "coordinator", "--input=in", "--output=out", "--app=sort",
                                f"--listen={address}"])
        self.addCleanup(job.kill)
        self.assertIn("run the same release on every machine", self.fail_in_old("worker", "--wait", address))
        self.mr("worker", address)
        self.assertEqual(job.wait(scaled(60)), 0)
        self.assertEqual(parts(), b"1\n2\n")


unittest.main()
