"""The jobs of releases before 0.13.0 do not resume, but their finished files and manifests stay usable."""
import glob
import os
import unittest

from mr_case import JobCase, parts, tool, write

CONVERT = "--", "sh", "convert", "{}", "{out}"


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
        for version in 2, 3, 4:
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

    def test_the_jobs_of_release_0_13_0_resume_or_are_refused(self):
        """The second job of `fused` ran its first one inside its map tasks."""
        unpack("0.13.0")
        self.assertIn("its tasks run again", self.mr("run", "--resume=sums", "--local"))
        self.assertEqual(parts("sums"), b"a\t3\nb\t2\n")
        [later] = glob.glob(".fused.mr-*/.stage-2.mr-*")
        self.assertIn("another release", self.mr("run", f"--resume={later}", "--local", status=1))

    def test_the_manifest_of_each_release(self):
        for release in "0.7.0", "0.8.0", "0.9.0", "0.10.0", "0.11.0":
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
