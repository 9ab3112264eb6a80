"""Jobs on logs that are being appended to."""
import gzip
import json
import os
import unittest

from mr_case import CAT, JobCase, parts, tool, write

LINES = b"".join(b"%06d\n" % n for n in range(30000))


def meanwhile(command):
    """Returns a job that copies its input, and whose first task also runs the command."""
    return f"--map=cat; [ $MR_TASK != 0 ] || {{ {command}; }}", "--reducers=0", "--split-size=80K"


class Growing(JobCase):
    def test_the_refusal_names_the_option(self):
        job = meanwhile("echo more >> in")
        write("in", LINES)
        self.refused("changed while the job ran.*start the job again with --growing", *job)
        self.assertNotIn("--resume", self.said)
        failed = self.said.split()[-1]
        self.assertTrue(os.path.exists(failed))
        write("in", LINES + b"cut")
        self.assertEqual(self.job(*job, "--growing", how="--workers=2"), LINES)
        self.assertIn("8 bytes left unread (3 in unfinished records, 5 appended later)", self.said)
        self.assertFalse(os.path.exists(failed))
        self.assertEqual(self.job(*job, "--growing", "--json"), LINES + b"cutmore\n")
        done = json.loads(self.said.splitlines()[-1])
        self.assertEqual((done["unfinished_bytes"], done["appended_bytes"]), (0, 5))

    def test_any_other_change_fails_the_job(self):
        overwrite = "printf x | dd of=in conv=notrunc status=none bs=1 seek="
        for change in (": > in", "truncate -s -1 in", "seq 900000 > in", "cp -p in new; mv new in",
                       f"{overwrite}0", f"{overwrite}{len(LINES) - 2}"):
            for how in "--local", "--workers=1":
                write("in", LINES)
                self.job(*meanwhile(change), "--growing", how=how, status=1)
                self.assertRegex(self.said, "replaced, shortened or overwritten.*accepts no copy")
                self.assertFalse(os.path.exists("out"))

    def test_a_removed_input_is_not_offered_for_resuming(self):
        for change, how, *options in (("mv in in.1", "--local", "--growing"), ("rm in", "--workers=1", "--growing"),
                                      ("gzip in", "--local", "--growing", "--then", *CAT),
                                      ("rm other", "--workers=1", "--input=other")):
            write("in", LINES)
            write("other", "a\n")
            self.job(*meanwhile(change), *options, how=how, status=1)
            self.assertNotIn("--resume", self.said)
            failed = self.said.split()[-1]
            self.assertTrue(os.path.exists(failed))
            write("in", "new\n")
            self.assertEqual(self.job(*CAT), b"new\n")
            self.assertFalse(os.path.exists(failed))

    def test_a_job_is_resumed_when_the_disk_of_its_input_returns(self):
        write("in/log", LINES)
        self.refused("to resume", *meanwhile("[ -e returned ] || mv in away"), "--growing")
        os.rename("away", "in")
        write("returned", "")
        self.mr("run", "--resume=out", "--local")
        self.assertEqual(parts(), LINES)

    def test_only_complete_records_are_read(self):
        for complete, rest, options in (("a\r\n", "b", ""), ("a\r", "b", ""), ("a\n", "b" * 200000, ""),
                                        ("a\n", "\u0a0a\u0100", ""), ("a\nb\n", "c\nd", "--record-lines=2"),
                                        ('"a\nb",1\n', '"c\nd', "--input-format=csv")):
            for encoding, mark in ("utf-8", ""), ("utf-16-le", "\ufeff"), ("utf-16-be", "\ufeff"):
                write("in", (mark + complete + rest).encode(encoding) + b"\xc3")
                got = self.job(*CAT, "--growing", *options.split(), warning="still open" if '"' in rest else None)
                self.assertEqual(got.decode().splitlines(), complete.splitlines())
                self.assertIn(f"; {len(rest.encode(encoding)) + 1} bytes left unread", self.said)
        write("in", "abcdefg")
        self.assertEqual(self.job(*CAT, "--growing", "--record-size=3", "--output-format=raw"), b"abcdef")
        self.assertEqual(self.job(*CAT, "--growing", warning="no records"), b"")

    def test_many_logs_of_which_some_are_compressed(self):
        for n in range(60):
            write(f"in/{n:02}", "a\nb" if n else "")
        write("in/old.gz", gzip.compress(b"c\nd"))
        job = meanwhile("for log in in/??; do echo >> $log; done; echo e | gzip >> in/old.gz")
        self.assertEqual(self.job(*job, "--growing", how="--workers=1"), b"a\n" * 59 + b"c\nd\n")

    def test_rotated_logs_of_json_and_of_padded_fields(self):
        for line, options in (('{"a": {"day": %d}, "n": 2}\n', "--input-format=jsonl --by=a.day --compute=sum:n"),
                              ("Jan %2d  2\n", "--field-separator=blanks --by=2 --compute=sum:3")):
            text = (line % 9 + line % 10).encode() * 1000
            write("in/log", text + text[:6])
            write("in/log.1.gz", gzip.compress(text * 2))
            got = self.job("--app=summary", *options.split(), "--growing", "--split-size=auto", "--reducers=auto",
                           how="--workers=3")
            self.assertEqual(sorted(got.splitlines()), [b"10\t6000", b"9\t6000"])
            self.assertRegex(self.said, "(?s)5 map and 3 reduce.* 6000 rows read.*; 6 bytes left unread")

    def test_a_resumed_job_keeps_its_end(self):
        write("in", LINES + b"cut")
        self.job("--map=cat; test $MR_TASK = 0 -o -e repaired", "--reducers=0", "--split-size=80K", "--growing",
                 how="--workers=1", status=1)
        first = self.said.split("to resume: ")[1].split()[4]
        tool("sh", "-c", "echo more >> in; touch repaired")
        self.job("--map=false", "--reducers=0", status=1)  # It would remove a run whose input has changed.
        self.assertIn("8 bytes left unread", self.mr("run", "--resume", first, "--workers=2"))
        self.assertEqual(parts(), LINES)

    def test_the_other_table_of_a_join_is_read_whole(self):
        write("in", "a\t1\nb\t2\nb\t3")
        write("other", "a\tx\nb\ty")
        self.assertEqual(self.job("--app=join", "--with=other", "--on=1", "--growing"), b"a\t1\tx\nb\t2\ty\n")

    def test_mistakes(self):
        write("in", LINES)
        self.refused("does not apply to whole files", *CAT, "--growing", "--input-format=files")
        self.refused("before the first --then", *CAT, "--then", *CAT, "--growing", status=2)
        write("in", b'"stray,1\n' + LINES * 6)
        self.refused("line 1: .* never closed", *CAT, "--growing", "--input-format=csv")


unittest.main()
