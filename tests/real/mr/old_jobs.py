"""The jobs of releases before 0.14.0 do not resume, but their finished files and manifests stay usable."""
import glob
import os
import unittest

from mr_case import JobCase, parts, tool, write

CONVERT = "--", "sh", "convert", "{}", "{out}"
RESULTS = {
    "job": ["fig\t1", "fig\t5", "kiwi\t4", "lime\t6", "pear\t2", "plum\t3"],
    "sales": ["Oslo\t4", "Rome\t2.5"],
    "joined": ["a\t1.5", "b\t2"],
    "requests": ["/a\t2\t10.5", "/b\t2\t8", "/d\t1\t20", "/e\t1\t0"] + ["/z" + "0" * 18] * 5,
    "in-first": ["fig\t4", "pear\t2", "plum\t4"],
    "typed": ["01.02.2024\t5"],
}


def unpack(release):
    tool("tar", "--no-same-owner", "-xzf", f"{os.environ['TOP']}/tests/fixtures/mr/jobs-{release}.tgz")
    os.chdir("jobs")
    write("repaired", "")


def listing(directory):
    return sorted(tool("find", directory, "-type", "f", "-printf", "%p %s\n").splitlines())


class OldJobs(JobCase):
    def test_an_old_job_is_refused(self):
        for release in "0.1.0", "0.11.0":
            self.setUp()
            unpack(release)
            for job in "job", "chain":
                [directory] = glob.glob(f".{job}.mr-*")
                before = listing(directory)
                self.assertRegex(self.mr("run", "--resume", job, "--local", status=1), "another release.*mr cancel")
                self.assertEqual(listing(directory), before)

    def test_cancel_removes_an_old_job(self):
        """The job is made here, because an archive does not keep the inode number that its journal has."""
        write("in", "a\n")
        for version in 2, 3, 4, 5:
            self.job("--map=false", "--reducers=0", status=1)
            [directory] = glob.glob(".out.mr-*")
            with open(f"{directory}/job", "r+b") as description:
                description.seek(len("QFSMRJOB"))
                description.write(bytes([version]))
            self.assertIn("another release", self.mr("run", "--resume=out", status=1))
            self.mr("cancel", "out")
            self.assertEqual(os.listdir(), ["in"])

    def test_finished_files_stay(self):
        unpack("0.11.0")
        [directory] = glob.glob(".each.mr-*")
        before = listing(f"{directory}/attempts")
        self.assertEqual(len(before), 2)
        self.assertIn("another release", self.mr("each", "--resume=each", "--local", status=1))
        self.mr("each", "--input=photos", "--output=each", "--local", *CONVERT)
        self.assertEqual(tool("cat", "each/a", "each/album/b", "each/c"), b"A\nALBUM/B\nC\n")
        self.assertEqual(listing(f"{directory}/attempts"), before)

    def test_the_jobs_of_release_0_13_0_are_refused(self):
        unpack("0.13.0")
        before = listing(".")
        for job in "sums", "fused":
            self.assertRegex(self.mr("run", "--resume", job, "--local", status=1), "another release.*mr cancel")
        self.assertEqual(listing("."), before)

    def test_the_jobs_of_release_0_14_0_resume(self):
        unpack("0.14.0")
        for job, lines in RESULTS.items():
            self.mr("run", "--resume", job, "--local")
            self.assertEqual(sorted(line[:20] for line in parts(job).decode().splitlines()), lines, job)
        self.mr("each", "--resume=each", "--local")
        self.assertEqual(tool("cat", "each/a", "each/album/b", "each/c", "converted"), b"A\nALBUM/B\nC\nc\n")

    def test_the_manifest_of_each_release(self):
        for release in "0.7.0", "0.8.0", "0.9.0", "0.10.0", "0.11.0", "0.14.0":
            self.setUp()
            unpack(release)
            self.mr("each", "--update", "--delete", "--input=notes", "--local", "--output=updated", *CONVERT)
            self.assertEqual(tool("sh", "-c", "cd updated; cat [a-c]* */?"), b"A\nADDED\nB\nC\nDISK/E\nTRIP/D\n")
            self.assertFalse(os.path.exists("updated/gone"), release)
            self.assertEqual(tool("cat", "converted"), b"added\nc\n", "unchanged files must not run again")

    def test_another_input_keeps_the_results_of_release_0_7_0(self):
        unpack("0.7.0")
        write("other/new", "new\n")
        before = set(os.listdir("updated"))
        self.mr("each", "--update", "--delete", "--input=other", "--local", "--output=updated",
                "--", "sh", "convert", "{}", "{out}")
        self.assertEqual(set(os.listdir("updated")), before | {"new"})

    def test_an_input_with_some_files_of_release_0_7_0_keeps_the_others(self):
        for has_job in True, False:
            unpack("0.7.0")
            os.mkdir("other")
            os.rename("notes/a", "other/a")
            if not has_job:
                tool("rm", "-r", *glob.glob(".updated.mr-*"))
            before = set(os.listdir("updated"))
            for _ in range(2):
                self.mr("each", "--update", "--delete", "--input=other", "--local", "--output=updated",
                        "--", "sh", "convert", "{}", "{out}")
                self.assertEqual(set(os.listdir("updated")), before)


unittest.main()
