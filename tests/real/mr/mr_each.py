"""Runs `mr each` on local files."""
import glob
import itertools
import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import unittest
from pathlib import Path

from mr_case import JobCase, script, tool, write

COPY = ("--", "cp", "{}", "{out}")
CONVERT = ("--", "./convert", "{}", "{out}")


def results():
    names = {str(path.relative_to("out")) for path in Path("out").rglob("*") if path.is_file()}
    return {name: Path("out", name).read_bytes() for name in names - {"_SUCCESS", "_counters", "_skipped"}}


class EachCase(JobCase):
    def each(self, *args, status=0, source="in", how="--workers=1"):
        self.mr("each", "--input", source, "--output=out", "--replace", how, *args, status=status)
        return results()


class Names(EachCase):
    def test_any_name_and_content_passes_unchanged(self):
        names = ["_DSC0003.JPG", "a b", "-n", "it's $(id);*", "two\nlines", "{out}", "caf\udce9", "x.gz", "_d/e.f/g"]
        files = {name: os.fsencode(name) + b"\r\n\0\xff" for name in names} | {"empty.gz": b""}
        for name, data in files.items():
            write(f"in/{name}", data)
        os.link("in/-n", "in/link")
        files["link"] = files["-n"]
        self.assertEqual(self.each(*COPY, how="--workers=2"), files)
        self.assertEqual(self.each("--", "cat", "{}", "-", how="--local"), files)
        self.assertNotIn("warning", self.said)
        os.rename("out", "first")
        self.assertEqual(self.each(*COPY, source="first"), files)
        self.assertNotIn("warning", self.said)

    def test_names_are_relative_to_the_input(self):
        write("in/d/_a.x", "")
        path = os.path.abspath("in/d/_a.x").encode()
        sources = {"./in//": "d/_a.x", "in/d/_a.x": "_a.x", "in/*/*.x": "d/_a.x", "i?": "in/d/_a.x", ".": "in/d/_a.x"}
        for source, name in sources.items():
            self.assertEqual(self.each("--", "printf", "%s", "{}", source=source), {name: path})
        self.each(*COPY, source="i?/../in", status=1)

    def test_only_the_last_extension_is_removed(self):
        for name in "a.tar.gz", "v1.2/plain", ".hidden":
            write(f"in/{name}", "")
        self.assertEqual(set(self.each("--", "dd", "if={}", "of={out.}.new")), {"a.tar.new", "v1.2/plain.new"})
        self.assertIn("in/.hidden is hidden", self.said)

    def test_files_are_published_without_a_copy(self):
        write("in/a", "")
        tool("truncate", "--size=5G", "in/a")
        script("convert", 'mkdir "$2"; stat -c %s "$1" > "$2/size"; stat -c %i "$2/size" > "$2/inode"')
        self.assertEqual(self.each(*CONVERT),
                         {"a/size": b"%d\n" % (5 << 30), "a/inode": b"%d\n" % os.stat("out/a/size").st_ino})
        self.assertEqual(os.stat("out/a/size").st_nlink, 1)

    def test_directories_keep_their_attributes(self):
        def attributes(path):
            return tool("stat", "-c%a %y", path), {name: os.getxattr(path, name) for name in os.listxattr(path)}

        write("in/a", "")
        write("tree/shared/file", "")
        os.chmod("tree", 0o2777)
        tool("setfacl", "-m", "user:56:rwx,group::-,default:user:78:r", "tree/shared")
        tool("touch", "-d2001-02-03", "tree", "tree/shared")
        self.each("--", "cp", "-a", "tree", "{out}")
        for name in ".", "shared":
            self.assertEqual(attributes(f"out/a/{name}"), attributes(f"tree/{name}"))

    def test_two_inputs_with_one_output(self):
        write("in/a.jpg", "1")
        write("in/a.png", "2")
        self.each("--", "cp", "{}", "{out.}.gif", status=1)
        self.assertRegex(self.said, "in/a.jpg and .*in/a.png would both produce a.gif")
        script("convert", 'cp "$1" "${2%.*}"')
        self.assertEqual(self.each(*CONVERT, status=1), {})
        second = re.search(r"in/a.jpg and .*in/a.png both produce a; .* rename (\S+)", self.said)[1]
        os.rename(second, second + "2")
        self.mr("each", "--resume=out")
        self.assertEqual(results(), {"a": b"1", "a2": b"2"})

    def test_replace_keeps_access_and_foreign_files(self):
        write("in/d/a", "")
        self.each(*COPY)
        os.chmod("out/d", 0o700)
        self.each(*COPY)
        self.assertEqual(tool("stat", "-c%a", "out/d"), b"700\n")
        write("out/d/notes", "precious")
        self.assertIn("d/notes", self.each(*COPY, status=1))
        self.assertNotIn("d/notes", self.each("--force", *COPY))

    def test_dry_run_and_empty_input(self):
        write("in/a b", "")
        self.each("--dry-run", "--", "gzip", "-c", "{}")
        self.assertEqual(self.said, f"gzip -c '{os.getcwd()}/in/a b' > 'out/a b'\n")
        self.assertEqual(os.listdir(), ["in"])
        os.remove("in/a b")
        self.assertEqual(self.each(*COPY), {})
        self.assertIn("is empty", self.said)


class Commands(EachCase):
    def setUp(self):
        super().setUp()
        write("in/a", "a")

    def test_mistakes(self):
        cases = [([], 2, "needs a command"), (["gzip", "-c", "{}"], 2, "put -- before"),
                 (["--", "gzip -c {}"], 2, "without quotes"), (["--reducers=2", *COPY], 2, "--reducers"),
                 (["--", "missing-program", "{}"], 1, "no program"), (["--", "wc"], 0, "has no {}"),
                 (["--", "sh", "-c", "cat {}"], 0, "as arguments"), (["--", "echo", "{}", "{.}"], 0, "not replaced"),
                 (["--", "true", "{}", "{out}"], 0, "wrote no file")]
        for args, status, message in cases:
            self.each(*args, status=status)
            self.assertIn(message, self.said)

    def test_commands_that_work_in_place(self):
        self.assertEqual(self.each("--", "gzip", "{}"), {"a": b""})
        self.assertIn("all results are empty", self.said)
        self.assertIn("in/a is gone", self.said)
        self.each("--", "gzip", "-c", "{}")
        self.assertNotIn("warning", self.said)
        self.each("--", "truncate", "--size=+1", "{}", status=1)
        self.assertIn("edits {} in place", self.said)

    def test_a_moved_input_outlives_its_attempt(self):
        for ending, skips in itertools.product(["exit 1", "kill -9 $PPID"], [False, True]):
            write("in/a", "only copy")
            script("convert", f'mv "$1" "$2"; {ending}')
            self.each(*["--skip-bad=1"] * skips, *CONVERT, status=0 if skips else 1)
            report = Path("out/_skipped").read_text() if skips else self.said
            kept = Path(re.search(r"left are in (\S+\d)", report)[1])
            self.assertEqual(kept.parent, Path.cwd())
            self.assertEqual([file.read_text() for file in kept.glob("*/a")], ["only copy"])

    def test_its_words_are_not_our_options(self):
        script("show", 'echo "$greeting" "$@"')
        words = "--then", "--help", "", "--identity", "--"
        self.assertEqual(self.each("--file=show", "--set=greeting=hi", "--", "./show", *words),
                         {"a": b"hi --then --help  --identity --\n"})

    def test_a_busy_command_outlasts_the_timeout(self):
        script("convert", 'timeout 5 sh -c "while :; do :; done"; cp "$1" "$2"')
        self.assertEqual(self.each("--task-timeout=3", "--attempts=1", *CONVERT), {"a": b"a"})
        self.each("--task-timeout=1", "--attempts=1", "--", "sleep", "100", status=1)
        self.assertRegex(self.said, "in/a: .*no progress")

    def test_progress(self):
        write("in/b", "b")
        script("convert", 'grep a "$1" || until grep -s "1/2 files.* s left" .out.mr-*/now/progress; do sleep .1; done')
        self.assertIn(b"1/2 files", self.each("--json", "--", "./convert", "{}")["b"])
        self.assertEqual(json.loads(self.said.splitlines()[-1])["files"], 2)

    def test_a_failed_attempt_leaves_nothing(self):
        script("convert", 'cp "$1" "$2.$MR_ATTEMPT"; [ "$MR_ATTEMPT" = 2 ] || kill -9 "$PPID"')
        self.assertEqual(self.each(*CONVERT), {"a.2": b"a"})


class Failures(EachCase):
    def setUp(self):
        super().setUp()
        for name in "abcd":
            write(f"in/{name}", "bad" if name == "c" else name)
        script("convert", 'printf "${1##*/}" >> ran; cp "$1" "$2"; grep -qv bad "$1" || { echo no image >&2; exit 1; }')

    def fail_on_c(self, how="--workers=1"):
        self.each(*CONVERT, status=1, how=how)
        self.assertRegex(self.said, "failed on .*in/c: ")
        self.assertIn("no image", self.said)
        self.assertFalse(os.path.exists("out"))
        os.remove("ran")

    def test_resume_after_a_repair(self):
        self.fail_on_c("--local")
        write("in/c", "c")
        write("in/later", "")
        self.assertRegex(self.mr("run", "--resume=out", "--workers=1"), "2 of 4 files are done.* added .* not read")
        self.assertEqual(results(), {name: name.encode() for name in "abcd"})
        self.assertEqual(Path("ran").read_text(), "cd")

    def test_resume_repeats_changed_inputs_and_lost_results(self):
        self.fail_on_c()
        write("in/a", "new")
        shutil.rmtree(*glob.glob(".out.mr-*/attempts/map-1-0"))
        script("convert", 'cp "$1" "$2"')
        self.assertIn("has changed", self.mr("each", "--resume=out"))
        self.assertEqual(results(), {"a": b"new", "b": b"b", "c": b"bad", "d": b"d"})

    def test_the_advised_command_skips_the_file(self):
        self.fail_on_c()
        tool(*shlex.split(re.search(".* mr each --skip-bad .*", self.said)[0]))
        self.assertEqual(set(results()), set("abd"))
        self.assertEqual(sorted(Path("ran").read_text()), list("ccd"))
        self.assertRegex(Path("out/_skipped").read_text(), "^[^\n]*in/c\t0\t3\t.*no image\n$")

    def test_too_many_bad_files(self):
        write("in/a", "bad")
        for how in "--local", "--workers=1":
            self.each("--skip-bad=1", *CONVERT, status=1, how=how)
            self.assertIn("2 bad files", self.said)
        self.mr("each", "--resume=out", "--skip-bad=2")
        self.assertEqual(set(results()), set("bd"))

    def test_the_coordinator_dies_at_each_step(self):
        first_step_of_a_live_job = 7
        old = self.each("--", "echo", "{}")
        os.rename("out", "old")
        new = {path.name: path.read_bytes() for path in Path("in").iterdir()}
        published = set()
        for step in itertools.count(first_step_of_a_live_job):
            shutil.copytree("old", "out")
            job = subprocess.run([os.environ["FAILPOINTS"], "mr", "each", "--input=in", "--output=out", "--replace",
                                  "--local", *COPY], capture_output=True,
                                 env=dict(os.environ, QFS_MR_STOP=f"coordinator:{step}:stopped{step}"))
            if job.returncode == 0:
                break
            self.assertEqual(job.returncode, -signal.SIGKILL)
            self.assertIn(results(), (old, new))
            published.add(results() == new)
            self.mr("each", "--resume=out", "--local")
            self.assertEqual(results(), new)
            shutil.rmtree("out")
        self.assertEqual(published, {False, True})

    def test_a_fault_of_the_machine_skips_nothing(self):
        for fault in "missing-program", "kill -9 $$", 'LC_ALL=C cat "$1" > /dev/full':
            script("convert", f'grep -qv bad "$1" || {fault}')
            self.each("--skip-bad=1", *CONVERT, status=1)


unittest.main()
