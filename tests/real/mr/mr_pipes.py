"""Jobs in pipes leave no files, and --resume confirms only the last run."""
import gzip
import os
import signal
import subprocess
import time
import unittest
from pathlib import Path

from deadlines import scaled
from mr_case import QFS, JobCase, parts, write

TABLE = b"k,v\n" + b"".join(b"k%d,%d\n" % (n % 7, n) for n in range(500))
CSV = "--input-format=csv", "--header"
BOTH = "--input", "-", "--output", "-"


def files():
    return sorted(str(path) for path in Path().rglob("*"))


class Pipes(JobCase):
    def setUp(self):
        super().setUp()
        os.mkdir("tmp")
        os.environ["TMPDIR"] = os.path.abspath("tmp")

    def pipe(self, data, *args, status=0):
        done = subprocess.run([QFS, "mr", "run", *args], input=data, capture_output=True, timeout=scaled(120))
        self.said = done.stderr.decode()
        self.assertEqual(done.returncode, status, self.said)
        return done.stdout

    def test_the_result_has_one_header_and_nothing_else(self):
        for how in ("--local",), ("--workers=2", "--json"), ("--launcher=env",):
            self.assertEqual(self.pipe(TABLE, *BOTH, *CSV, *how, "--where=v>=0", "--split-size=500",
                                       "--output-format=csv"), TABLE)
            self.assertEqual(files(), ["tmp"])
        got = self.pipe(gzip.compress(TABLE), *BOTH, *CSV, "--where=v>0", "--then", "--by=k", "--reducers=3",
                        "--output-header", "--compress=gzip")
        header, *rows = gzip.decompress(got).splitlines()
        self.assertEqual((header, sorted(row[:2] for row in rows)), (b"k\tcount", [b"k%d" % n for n in range(7)]))

    def test_stdin_may_be_one_of_several_inputs(self):
        write("in", "b\n")
        self.pipe(b"a\n", "--input", "in", "-", "--output=out", "--app=sort")
        self.assertEqual((parts(), os.listdir("tmp")), (b"a\nb\n", []))

    def test_a_retry_reads_the_input_again(self):
        self.assertEqual(self.pipe(b"a\n", *BOTH, "--map=cat; test -e failed || ! touch failed", "--reducers=0"),
                         b"a\n")
        self.assertTrue(os.path.exists("failed"))

    def test_a_failure_prints_and_leaves_nothing(self):
        fails = "--reduce=cat; test $MR_TASK = 0", "--reducers=2", "--attempts=1"
        for output in "-", "out":
            for job in ("--map=cat", *fails), ("--app=sort", "--then", "--map=cat", *fails), ("--map=cat", *fails,
                                                                                              "--local"):
                got = self.pipe(TABLE, "--input=-", "--output", output, *job, status=1)
                self.assertNotIn(b"k1", got)
                self.assertNotIn("--resume", self.said)
                self.assertEqual(files(), ["tmp"])

    def test_a_signal_leaves_nothing(self):
        for number in signal.SIGTERM, signal.SIGKILL:
            job = subprocess.Popen([QFS, "mr", "run", *BOTH, "--local", "--map=touch began; exec sleep 2",
                                    "--reducers=0"],
                                   stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
            job.stdin.write(b"a\n")
            job.stdin.close()
            limit = time.monotonic() + scaled(30)
            while not os.path.exists("began") and time.monotonic() < limit:
                time.sleep(0.01)
            os.remove("began")
            job.send_signal(number)
            self.assertEqual(job.stdout.read(), b"")
            job.stdout.close()
            self.assertNotEqual(job.wait(), 0)
            self.assertEqual(files(), ["tmp"])

    def test_a_reader_that_leaves_or_is_full(self):
        write("in", TABLE * 50)
        job = f"{QFS} mr run --input in --output - --app sort 2>said"
        self.assertEqual(subprocess.run(["bash", "-c", f"{job} | head -1; exit ${{PIPESTATUS[0]}}"],
                                        stdout=subprocess.DEVNULL).returncode, 128 + signal.SIGPIPE)
        self.assertEqual(subprocess.run(f"{job} >/dev/full", shell=True).returncode, 1)
        self.assertIn("cannot write the result to stdout", Path("said").read_text())
        self.assertEqual(files(), ["in", "said", "tmp"])

    def test_a_closed_stream_is_not_an_empty_one(self):
        write("in", "a\n")
        self.job("--app=sort")
        for job in ("--input in --output - >&-", "--input - --output out --replace <&-",
                    "--files-from - --output new <&-"):
            done = subprocess.run(f"{QFS} mr run --app sort {job}", shell=True, stderr=subprocess.PIPE, text=True)
            self.assertEqual((done.returncode, "it is closed" in done.stderr), (1, True), done.stderr)
        self.assertEqual(parts(), b"a\n")
        subprocess.run(f"{QFS} mr run --app sort --input in --output new <&- >&- 2>&-", shell=True, check=True)

    def test_the_other_table_needs_a_file(self):
        write("in", TABLE)
        for before in (), ("--where=v>0", "--then"):
            self.pipe(TABLE, "--input=in", "--output=-", *CSV, *before, "--app=join", "--with", "-", "--on=1", status=2)
            self.assertIn("--with cannot read stdin", self.said)

    def test_skipped_records_go_to_stderr(self):
        self.assertEqual(self.pipe(b"a\t1\nb\tx\n", *BOTH, "--compute=sum:2", "--skip-bad=1"), b"1\n")
        self.assertRegex(self.said, r"stdin\t4\t4\t")

    def test_what_a_pipe_cannot_do(self):
        self.pipe(b"a\n", *BOTH, "--map=cat", "--reduce=cat >$MR_FILES/x", status=1)
        self.assertIn("would be lost", self.said)
        for option, message in ("--replace", "no --replace"), ("--files-from=-", "only once"), ("--include=a",
                                                                                                "not apply"):
            self.pipe(b"a\n", *BOTH, "--app=sort", option, status=2)
            self.assertIn(message, self.said)
        self.assertIn("takes no -", self.mr("each", *BOTH, "--", "cat", "{}", status=2))
        self.pipe(b"a\n", "--input=-", "--output=./-", "--app=sort")
        self.pipe(b"a\n", *BOTH, "--app=sort", status=2)
        self.assertIn("write ./-", self.said)


class Resume(JobCase):
    def test_only_the_last_run_is_confirmed(self):
        write("in", "a\n")
        for first in ("--app=sort",), ("--app=sort", "--then", "--app=sort"):
            for refused, status in ((("--input=absent", "--replace"), 1), (("--input=in",), 1),
                                    (("--input=in", "--replace", "--no-such-option"), 2)):
                self.mr("run", "--input=in", "--output=out", "--replace", *first)
                self.mr("run", "--input=in", "--output=out", "--replace", "--dry-run", *first)
                self.mr("run", "--input=in", "--output", "out", "--replace", "--dry", *first)
                self.mr("each", "--dry-run", "--input=in", "--output=other", "--", "echo", "{}", "--output=out")
                self.assertIn("is done", self.mr("run", "--resume=out"))
                self.mr("run", *refused, "--output=out", *first, status=status)
                said = self.mr("run", "--resume=out", status=1)
                if not list(Path().glob(".out.mr-*")):  # A chain removes the record before it plans its first job.
                    continue
                self.assertIn("start it again without --resume", said)
                self.assertIn("a later run", self.mr("status", "out"))
                [directory] = Path().glob(".out.mr-*")
                self.assertIn("is done", self.mr("run", f"--resume={directory}"))

    def test_a_run_that_is_killed_while_it_plans(self):
        write("in", "a\n")
        self.job("--app=sort")
        os.mkfifo("list")
        job = subprocess.Popen([QFS, "mr", "run", "--files-from=list", "--output=out", "--replace", "--app=sort"])
        with open("list", "w"):
            job.kill()
            job.wait()
        self.assertIn("has not begun a job", self.mr("run", "--resume=out", status=1))


if __name__ == "__main__":
    unittest.main()
