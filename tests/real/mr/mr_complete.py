"""A job's output is complete, or the job says what it left out: in its input, in a chain, and when it replaces."""
import glob
import os
import shutil
import stat
import struct
import subprocess
import unittest
from pathlib import Path

from mr_case import CAT, QFS, JobCase, counters, parts, script, write

CSV = "--input-format=csv", "--header"
SUM = "--map=identity", "--reduce=sum"
COUNT = "--then", "--map=cat", "--reduce=wc -l"
ACCESS, DEFAULT = "system.posix_acl_access", "system.posix_acl_default"


def acl(user, rights):
    """Returns an ACL in which the owner has all rights, `user` has `rights`, and nobody else has any."""
    none = 0xffffffff
    entries = (1, 7, none), (2, rights, user), (4, 0, none), (16, rights, none), (32, 0, none)
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHI", *entry) for entry in entries)


def access(path):
    status = os.stat(path)
    return status.st_uid, status.st_gid, stat.S_IMODE(status.st_mode), \
        {name: os.getxattr(path, name) for name in os.listxattr(path)}


def skipped():
    return [line.split("\t")[:2] for line in Path("out/_skipped").read_text().splitlines()]


class Replace(JobCase):
    def setUp(self):
        os.mkdir(os.path.join(os.environ["M"], self.id()))
        os.chdir(os.path.join(os.environ["M"], self.id()))
        write("in/a", "otter\n")

    def volume(self, path):
        subprocess.run([QFS, "volume", "create", f"/{self.id()}/{path}"], check=True, stdout=subprocess.DEVNULL)

    def test_a_volume_is_refused_before_the_job_starts(self):
        self.volume("out")
        for job in CAT, (*CAT, "--force"), (*CAT, "--then", *CAT), (*CAT, "--dry-run"):
            self.refused("out: it is a volume or a mount point", *job)
            self.assertEqual(sorted(os.listdir()), ["in", "out"])
        for _ in range(2):
            self.mr("run", "--local", *CAT, "--input=in", "--output=out/result", "--replace")
        self.assertEqual(parts("out/result"), b"otter\n")

    def test_a_volume_or_mount_point_inside_the_output_is_refused(self):
        os.makedirs("out/deep/point")
        subprocess.run(["mount", "-t", "tmpfs", "none", "out/deep/point"], check=True)
        self.refused("contains .*/out/deep/point, which is a volume or a mount point", *CAT, "--force")
        subprocess.run(["umount", "out/deep/point"], check=True)
        self.volume("out/deep/team")
        write("out/deep/team/notes", "precious")
        self.refused("contains .*/out/deep/team, which is a volume", *CAT, "--force")
        self.assertEqual(Path("out/deep/team/notes").read_text(), "precious")

    def test_a_volume_made_during_the_job_stays(self):
        self.refused("it is a volume", f"--map={QFS} volume create /{self.id()}/out", "--reducers=0", "--force")
        self.assertEqual(os.listdir("out"), [])

    def test_a_volume_that_an_earlier_release_moved_is_not_emptied(self):
        self.job(*CAT)
        self.volume("team")
        write("team/notes", "precious")
        moved = glob.glob(".out.mr-*")[0] + "/out-0"
        os.rename("team", moved)
        self.job(*CAT, warning="out-0 is a volume or a mount point, so it was not removed")
        self.assertEqual(Path(moved, "notes").read_text(), "precious")
        os.rename(moved, "team")
        self.job(*CAT)
        self.assertFalse(os.path.exists(os.path.dirname(moved)))
        self.assertEqual(Path("team/notes").read_text(), "precious")

    def test_access_is_kept(self):
        for job in CAT, (*CAT, "--then", *CAT):
            self.job(*job)
            for path in "out", "out/part-00000":
                os.chown(path, 1234, 4321)
                os.setxattr(path, ACCESS, acl(99, 4))
            os.chmod("out", 0o2750)
            os.setxattr("out", DEFAULT, acl(98, 5))
            os.setxattr("out", "user.purpose", b"payroll")
            before = [access(path) for path in ("out", "out/part-00000", "out/_SUCCESS")]
            write("in/b", "seal\n")
            self.job(*job)
            self.assertEqual([access(path) for path in ("out", "out/part-00000", "out/_SUCCESS")], before)
            self.assertEqual(access("out/part-00001"), before[1])
            self.assertEqual(access(glob.glob(".out.mr-*")[0])[1:3], (4321, 0o2750))
            os.remove("in/b")
            shutil.rmtree("out")

    def test_parts_inherit_from_an_empty_output(self):
        os.mkdir("out")
        os.chown("out", 0, 4321)
        os.chmod("out", 0o2770)
        os.setxattr("out", DEFAULT, acl(98, 5))
        Path("out/model").touch()
        wanted = access("out/model")
        os.remove("out/model")
        self.job(*CAT)
        self.assertEqual(access("out/part-00000"), wanted)

    def test_a_group_that_cannot_be_kept_is_refused(self):
        os.mkdir("out", 0o750)
        os.chown("out", 0, 4321)
        done = subprocess.run(["setpriv", "--bounding-set=-chown", QFS, "mr", "run", "--local", *CAT, "--input=in",
                               "--output=out", "--replace"], capture_output=True, text=True)
        self.assertEqual(done.returncode, 1)
        self.assertIn("keep its group 4321", done.stderr)
        self.assertEqual(sorted(os.listdir()), ["in", "out"])
        subprocess.run(["setpriv", "--groups=4321", *done.args[1:]], check=True)
        self.assertEqual((os.stat("out").st_gid, Path("out/_SUCCESS").exists()), (4321, True))


class Input(JobCase):
    def test_linked_directories_and_partitions_are_read(self):
        write("in/jan/data", "1\n")
        write("archive/feb/data", "2\n")
        write("in/_SUCCESS", "")
        os.symlink("jan", "in/latest")
        os.symlink("..", "in/jan/up")
        os.symlink("../archive/feb", "in/feb")
        write("in/jan/_region=north/data", "4\n")
        self.assertEqual(self.job(*CAT), b"2\n4\n1\n")
        self.mr("run", "--local", *CAT, "--input=in/jan/*=*/data", "--output=other")
        self.assertEqual(parts("other"), b"4\n")

    def test_a_short_row_is_named_with_its_line(self):
        write("in/a.csv", 'town,units,price,note\n\nOslo,1,100,"two\nlines"\n' + "Rome,1,1,x\n" * 20 + "Oslo,200,y\n")
        for job in (*SUM, "--columns=town,units"), (*SUM, "--columns=1,2"), ("--app=sort", "--sort-key=units:n"):
            for size in "--split-size=1M", "--split-size=40":
                self.refused("a.csv, line 25: the row has 3 fields, but the header has 4", *job, *CSV, size)
        self.assertEqual(self.job(*SUM, *CSV, "--columns=1,2", "--skip-bad=1"), b"Oslo\t1\nRome\t20\n")

    def test_a_cell_that_sum_cannot_read_is_named_and_can_be_skipped(self):
        write("in/a.csv", "kind,minutes\nfilm,10\nfilm,\\N\nfilm,5.5\nfilm,\n")
        command = "--map=tail -n +2 | tr , '\\t'", "--reduce=sum"
        for combine in "--combine=none", "--combine=sum":
            self.refused("a.csv, line 3: the key 'film' has a value that cannot be summed", *SUM, *CSV, combine)
            self.refused("output for .*a.csv, the key 'film' .*--skip-bad", *command, *CSV, combine)
            for programs in SUM, command:
                self.assertEqual(self.job(*programs, *CSV, combine, "--skip-bad=1"), b"film\t15.5\n")
                self.assertEqual(skipped(), [[os.path.abspath("in/a.csv"), "21"]])

    def test_a_point_alone_or_twice_is_no_number(self):
        write("in/a", "k\t.\nk\t1.2.3\nk\t1.\nk\t.5\n")
        self.assertEqual(self.job(*SUM, "--skip-bad=2"), b"k\t1.5\n")

    def test_many_named_columns(self):
        names = [f"c{n}" for n in range(12000)]
        write("in/wide.csv", ",".join(names + ["twin", '"twin"']) + "\n" + ",".join(names + ["x", "y"]) + "\n")
        wanted = ",".join(names[::-2])
        self.assertEqual(self.job("--map=identity", "--reducers=0", *CSV, "--columns", wanted).decode(), wanted + "\n")
        self.refused("several columns 'twin'", "--map=identity", "--reducers=0", *CSV, "--columns=twin")


class Chain(JobCase):
    def test_headers_are_not_records(self):
        write("in/a.csv", "town,units\nOslo,1\nRome,5\nOslo,2\n")
        first = *SUM, *CSV, "--reducers=2"
        for header in "--output-header", "--output-header=town\tunits":
            self.assertEqual(self.job(*first, header, *COUNT), b"2\n")
            self.assertEqual(self.job(*first, header, "--then", "--app=sort", "--header", "--sort-key=units:nr",
                                      "--output-header"), b"town\tunits\nRome\t5\nOslo\t3\n")
        self.assertEqual(self.job(*CAT, *CSV, "--output-header", "--split-size=8", *COUNT), b"3\n")
        self.refused("give that job --output-header", *first, "--then", "--app=sort", "--header")

    def test_records_pass_unchanged(self):
        write("in/a", "x\n")
        for records in b"a\rb\nc\r\n", b"\xef\xbb\xbfa\n", b"\xff\xfea\n", b"\x1f\x8b\x08a\n", b"PK\x03\x04\n":
            write("records", records)
            for more in [], ["--compress=gzip"], ["--compress=zstd"]:
                for later in CAT, ("--map=identity", "--reducers=0"):
                    self.assertEqual(self.job("--map=cat records", "--reducers=0", *more, "--then", *later), records)

    def test_a_later_grep_compares_characters(self):
        write("in/a", "wörld\n")
        for pattern in "WÖRLD", "^w.rld$":
            grep = *CAT, "--then", "--app=grep", f"--set=pattern={pattern}", "--set=ignore-case=1"
            self.assertRegex(self.job(*grep).decode(), ":0:wörld\n$")
            self.assertEqual(self.job(*grep, "--raw-input"), b"")

    def test_a_later_job_keeps_padded_keys(self):
        write("in/a", "k \t1\n")
        self.assertEqual(self.job(*CAT, "--then", *SUM), b"k \t1\n")

    def test_csv_and_pairs_pass_as_records(self):
        write("in/a", "x\n")
        write("records", b"a\rb,1\r\na\rb,2\r\n")
        self.assertEqual(self.job("--map=cat records", "--reducers=0", "--then", *SUM, "--input-format=csv"),
                         b"a\rb\t3\n")
        self.assertEqual(self.job("--app=wc", "--output-format=pairs", "--then", *SUM), b"x\t1\n")

    def test_the_output_accounts_for_every_job(self):
        write("in/a", "one\nBAD\ntwo\nWORSE\n")
        script("map", 'echo "reporter:counter:all jobs,runs,1" >&2; echo "reporter:counter:only,$1,5" >&2\n'
                      'awk -v bad="$1" \'$0 == bad { exit 1 } { print }\'')
        stages = "--map=./map BAD", "--reducers=0", "--skip-bad=1", "--then", "--map=./map WORSE", "--reducers=0", \
            "--skip-bad=1", "--then", "--map=[ -e go ] && cat", "--reducers=0"
        self.job(*stages, status=1)
        write("go", "")
        self.assertIn("made by 3 jobs; 2 bad records left out", self.mr("run", "--resume=out", "--local"))
        self.assertEqual(parts(), b"one\ntwo\n")
        self.assertEqual([(os.path.basename(path), offset) for path, offset in skipped()],
                         [("a", "4"), ("part-00000", "8")])
        self.assertEqual({name: n for name, n in counters().items() if ":" in name or "skipped" in name},
                         {"skipped_records": 2, "all jobs:runs": 2, "only:BAD": 5, "only:WORSE": 5})


unittest.main()
