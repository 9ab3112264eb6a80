"""Resumes jobs on tables whose first map tasks were run by release 0.8.0, which kept no account."""
import os
import subprocess
import unittest

from deadlines import scaled
from mr_case import JobCase, counters, parts, write

LONG = "b" * 70000  # Only the last map task writes this key, and exceeds the limit on the size of files.


class OldMaps(JobCase):
    def resume(self, *job, title=""):
        self.setUp()
        write("in", title + "key,n\n" + "a,1.5\n" * 200 + f"a,203.5\n{LONG},2\n")
        write("other", "key,m\na,x\n")
        done = subprocess.run(["prlimit", "--fsize=65536", "--core=0", os.environ["OLD"], "mr", "run", "--input=in",
                               "--output=out", "--input-format=csv", "--header", "--split-size=500", "--workers=1",
                               "--attempts=1", "--worker-timeout=1", f"--workdir={os.getcwd()}", *job],
                              capture_output=True, text=True, timeout=scaled(120))
        self.assertIn("map task 2 failed", done.stderr)
        self.mr("run", "--resume=out", "--workers=1", "--worker-timeout=10", f"--workdir={os.getcwd()}")
        self.assertNotIn("rows read", self.said, "an account would lack the rows of the tasks that were kept")
        self.assertEqual([name for name in counters() if name.startswith("table_")], [])
        return parts().decode().replace(LONG, "b")

    def test_reducers(self):
        for reducer, result in ("sum", 503.5), ("mean", 503.5 / 201), ("min", 1.5):
            cells = self.resume("--map=identity", f"--reduce={reducer}", "--columns=key,n", "--reducers=1").split()
            self.assertAlmostEqual(float(cells.pop(1)), result, places=5)
            self.assertEqual(cells, ["a", "b", "2"])

    def test_sort(self):
        self.assertEqual(self.resume("--app=sort", "--sort-key=n:nr", "--reducers=1"),
                         "a,203.5\nb,2\n" + "a,1.5\n" * 200)

    def test_join(self):
        self.assertEqual(self.resume("--app=join", "--join=left", "--with=other", "--on=key"),
                         "a\t1.5\tx\n" * 200 + "a\t203.5\tx\nb\t2\t\n")

    def test_a_title_keeps_its_reading(self):
        self.assertEqual(self.resume("--map=identity", "--reducers=0", title="Sales\n"),
                         "key,n\n" + "a,1.5\n" * 200 + "a,203.5\nb,2\n")


unittest.main()
