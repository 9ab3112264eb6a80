"""Runs `mr each --update` on a folder that changes."""
import contextlib
import glob
import itertools
import os
import random
import shutil
import signal
import subprocess
import unittest
from pathlib import Path

from mr_case import QFS, JobCase, edit_in_secret, script, tool, write

CONVERT = ("--", "./convert", "{}", "{out}")
UPDATE = ("each", "--update", "--input=in", "--output=out")
MANIFEST = Path("out/.mr-update/manifest")
# The input decides the names and kinds of its results. The process ID makes each result differ from an earlier one.
CONVERTER = """echo "${1##*/}" >> ran; read -r text < "$1"
case $text in
bad) echo half > "$2"; exit 1 ;;
dir*) mkdir -p "$2/empty"; echo "$text$tag $$" > "$2/page" ;;
two*) echo "$text$tag $$" > "$2.$text"; ln -s "${2##*/}.$text" "$2" ;;
nil*) ;;
*) echo "$text$tag $$" > "$2" ;;
esac"""


def tree(root: str = "out") -> dict[str, str]:
    paths = {name: Path(root, name) for name in glob.glob("**/[!_]*", root_dir=root, recursive=True)}
    return {name: os.readlink(path) if path.is_symlink() else "/" if path.is_dir() else path.read_text().split()[0]
            for name, path in paths.items()}


def identities(*paths: str) -> bytes:
    return tool("find", *paths, "-printf", "%p %i %T@ %C@\n")


class UpdateCase(JobCase):
    def setUp(self) -> None:
        super().setUp()
        script("convert", CONVERTER)
        for name in "a", "b", "d/c":
            write(f"in/{name}", name[-1])

    def update(self, *options: str, status: int = 0, how: str = "--local") -> str:
        """Returns the inputs for which the command ran."""
        write("ran", "")
        self.mr(*UPDATE, how, "--attempts=1", *options, *CONVERT, status=status)
        return "".join(sorted(Path("ran").read_text().split()))

    def killed_at(self, step: int, *options: str) -> bool:
        Path("stopped").unlink(missing_ok=True)
        job = subprocess.run([os.environ["FAILPOINTS"], "mr", *UPDATE, "--local", "--delete", *options, *CONVERT],
                             capture_output=True, env=dict(os.environ, QFS_MR_STOP=f"coordinator:{step}:stopped"))
        self.assertIn(job.returncode, (0, -signal.SIGKILL), job.stderr)
        return job.returncode != 0


class Changes(UpdateCase):
    def test_only_changes_run(self) -> None:
        self.assertEqual(self.update(how="--workers=2"), "abc")
        everything, others = identities("out"), identities("out/d")
        self.assertEqual(self.update("--delete", how="--workers=2"), "")
        self.assertNotIn("warning", self.said)
        self.assertEqual(identities("out"), everything)
        edit_in_secret("in/a", "A")
        os.remove("out/b")
        os.chmod("in/d/c", 0o600)
        write("in/e", "e")
        with open("out/a") as reader:
            self.assertEqual(self.update(), "abe")
            self.assertEqual(reader.read(1), "a")
        self.assertEqual(tree(), {"a": "A", "b": "b", "d": "/", "d/c": "c", "e": "e"})
        self.assertEqual(identities("out/d"), others)

    def test_a_second_update_is_refused(self) -> None:
        script("convert", f'[ "$MR_TASK" != 0 ] || ! "{QFS}" mr {" ".join(UPDATE)} -- cat {{}} 2> "$2"')
        self.update()
        self.assertIn("already running", Path("out/a").read_text())


class Rules(UpdateCase):
    def test_another_recipe_runs_everything(self) -> None:
        def result(*args: str) -> str:
            self.mr(*UPDATE, "--local", "--file=word", *args)
            return tree()["a"]

        write("word", "one")
        self.assertEqual(result("--", "cat", "word", "{}"), "onea")
        edit_in_secret("word", "two")
        self.assertEqual(result("--", "cat", "word", "{}"), "twoa")
        self.assertEqual(result("--", "cat", "{}", "word"), "atwo")
        self.update()
        self.assertEqual(self.update("--set=tag=x"), "abc")
        script("convert", CONVERTER.replace("$tag", "!"))
        self.assertEqual(self.update("--set=tag=x"), "abc")
        self.assertIn("script has changed, so 3 files run again", self.said)
        self.assertEqual(tree(), {"a": "a!", "b": "b!", "d": "/", "d/c": "c!"})
        self.assertEqual(self.update("--set=tag=x"), "")

    def test_a_failed_run_leaves_nothing_to_another_script(self) -> None:
        write("in/b", "bad")
        self.assertEqual(self.update(status=1), "ab")
        script("convert", 'echo "${1##*/}" >> ran; echo new > "$2"')
        self.assertIn("repeat its command", self.mr("each", "--resume=out", status=1))
        self.assertEqual(self.update(), "abc")
        self.assertEqual(tree(), {"a": "new", "b": "new", "d": "/", "d/c": "new"})

    def test_failed_files_keep_their_results_and_run_again(self) -> None:
        self.update()
        for name, text in {"a": "new", "b": "bad", "d/c": "bad"}.items():
            write(f"in/{name}", text)
        self.assertEqual(self.update(status=1), "ab")
        self.mr("each", "--resume=out", "--skip-bad=2")
        self.assertEqual(self.update("--skip-bad=2", "--delete"), "bc")
        self.assertEqual(tree(), {"a": "new", "b": "b", "d": "/", "d/c": "c"})
        write("in/b", "B")
        self.assertEqual(self.update(status=1), "bc")
        write("in/d/c", "C")
        self.assertEqual(self.update(), "c")
        self.assertEqual(tree(), {"a": "new", "b": "B", "d": "/", "d/c": "C"})
        self.assertFalse(os.path.exists("out/_skipped"))

    def test_delete_removes_only_results_of_deleted_inputs(self) -> None:
        self.update()
        write("out/d/.DS_Store", "mine")
        before = tree()
        os.rename("in/d", "away")
        self.update()
        self.update("--delete", "--dry-run")
        self.assertEqual(self.said, "# delete d/c\n")
        os.symlink("unmounted", "in/d")
        self.update("--delete", "--exclude=d")
        self.assertEqual(tree(), before)
        os.remove("in/d")
        self.update("--delete", "--exclude=a")
        self.assertEqual(os.listdir("out/d"), [".DS_Store"])
        tool("rm", "in/a", "in/b")
        self.update("--delete", "--force", status=1)
        self.update("--delete", "--input=away", status=1)
        self.assertEqual(set(tree()), set("abd"))

    def test_foreign_and_edited_files_stay(self) -> None:
        write("out/a", "mine")
        self.assertEqual(self.update(status=1), "abc")
        self.assertRegex(self.said, "out/a was made .*--force")
        write("out/b", "retouched")
        self.assertEqual(self.update(status=1), "")
        self.assertEqual(tree(), {"a": "mine", "b": "retouched", "d": "/", "d/c": "c"})
        self.assertEqual(len(glob.glob(".out.mr-*")), 1)
        os.remove("in/b")
        self.assertEqual(self.update("--force", "--delete"), "")
        self.assertEqual(tree(), {"a": "a", "b": "retouched", "d": "/", "d/c": "c"})

    def test_two_inputs_with_one_result(self) -> None:
        write("in/a", "two")
        self.update()
        write("in/a.two", "other")
        self.update("--force", status=1)
        os.remove("in/a")
        self.update(status=1)
        self.assertEqual(tree()["a.two"], "two")
        self.assertIn("deleted input a; move it away", self.said)
        self.update("--delete")
        self.assertEqual(tree()["a.two"], "other")

    def test_results_keep_and_inherit_access(self) -> None:
        os.mkdir("out")
        tool("setfacl", "-m", "default:user:78:rx", "out")
        self.update()
        self.assertIn(b"user:78:r", tool("getfacl", "-n", "out/d/c"))
        os.chmod("out/a", 0o600)
        write("in/a", "secret")
        self.assertEqual(self.update(), "a")
        self.assertEqual(tool("stat", "-c%a", "out/a"), b"600\n")

    def test_a_command_can_make_its_result_private_or_executable(self) -> None:
        self.update()
        tool("setfacl", "-m", "default:user:78:rx", "out")
        os.chmod("out/d/c", 0o600)
        for name, mode in ("a", 0o600), ("b", 0o755), ("d/c", 0o755), ("new", 0o600):
            write(f"in/{name}", "changed", mode)
        self.mr(*UPDATE, "--local", "--", "cp", "-p", "{}", "{out}")
        self.assertEqual(tool("stat", "-c%a", "out/a", "out/b", "out/d/c", "out/new"), b"600\n755\n700\n600\n")

    def test_private_results_and_linked_inputs_keep_their_modes(self) -> None:
        script("convert", """mkdir "$2"; cd "$2"; touch key .hidden twin; ln twin other
            if grep -q secret "$1"; then chmod go= . key; ln "$1" input; else touch input; fi""")
        for how in "--replace", "--update":
            with self.subTest(how):
                out = how.lstrip("-")
                line = "each", how, "--local", "--input=in", f"--output={out}", *CONVERT
                write("in/a", "public")
                self.mr(*line)
                for name, mode in (".", 0o775), ("key", 0o664), (".hidden", 0o640), ("twin", 0o640):
                    os.chmod(f"{out}/a/{name}", mode)
                write("in/a", "secret", 0o660)
                self.mr(*line)
                paths = [f"{out}/a/{name}" for name in (".", "key", ".hidden", "twin")]
                self.assertEqual(tool("stat", "-c%a", "in/a", *paths), b"660\n700\n600\n640\n640\n")

    def test_an_output_that_tar_has_restored(self) -> None:
        self.update()
        tool("tar", "--format=gnu", "--remove-files", "-cf", "backup", "out")
        tool("tar", "-xf", "backup")
        write("in/a", "new")
        os.remove("in/b")
        self.assertEqual(self.update("--delete"), "a")
        self.assertNotIn("warning", self.said)
        self.assertEqual(tree(), {"a": "new", "d": "/", "d/c": "c"})

    def test_mistakes(self) -> None:
        self.update("--replace", status=2)
        self.mr("each", "--delete", *UPDATE[2:], *CONVERT, status=2)
        self.assertIn("holds the input", self.mr(*UPDATE[:3], "--output=in", "--force", *CONVERT, status=1))
        self.update("--dry-run")
        self.assertFalse(os.path.exists("out"))

    def test_a_torn_or_damaged_manifest(self) -> None:
        self.update()
        os.truncate(MANIFEST, MANIFEST.stat().st_size - 1)
        self.assertEqual(self.update(), "c")
        self.assertEqual(self.update(), "")
        MANIFEST.write_text("noise")
        self.update(status=1)
        MANIFEST.unlink()
        self.assertEqual(self.update(), "abc")

    def test_an_output_of_release_0_6_0(self) -> None:
        tool("tar", "--no-same-owner", "-xzf", os.environ["TOP"] + "/tests/fixtures/mr/jobs-0.6.0.tgz")
        os.chdir("jobs")
        write("repaired", "")
        job = "each", "--input=photos", "--local"
        command = "--", "sh", "convert", "{}", "{out}"
        write("copies/.DS_Store", "")
        shutil.rmtree("photos/album")
        self.mr(*job, "--update", "--output=copies", *command)
        self.assertEqual(tree("copies"), {"a": "A", "album": "/", "album/b": "album/b", "c": "C"})
        self.mr(*job, "--update", "--delete", "--output=copies", *command)
        self.assertEqual(tree("copies"), {"a": "A", "c": "C"})
        self.assertTrue(os.path.exists("copies/.DS_Store"))

    def test_a_manifest_of_release_0_7_0_has_no_origins(self) -> None:
        tool("tar", "--no-same-owner", "-xzf", os.environ["TOP"] + "/tests/fixtures/mr/jobs-0.7.0.tgz")
        os.chdir("jobs")
        write("repaired", "")
        write("other/x", "x")
        job = "each", "--update", "--delete", "--local"
        self.mr(*job, "--input=other", "--output=interrupted", "--", "cp", "{}", "{out}")
        self.assertEqual(set(tree("interrupted")), {"a", "b", "disk", "disk/e", "gone", "trip", "trip/d", "x"})
        os.remove("notes/disk/e")
        shutil.rmtree("notes/trip")
        self.mr(*job, "--input=notes", "--output=updated", "--", "sh", "convert", "{}", "{out}")
        self.assertEqual(set(tree("updated")), {"a", "added", "b", "c", "disk", "disk/e"})
        self.assertIn("warning: disk/e is absent", self.said)


class Kills(UpdateCase):
    def test_each_step(self) -> None:
        self.update()
        old, partial = tree(), 0
        for step in itertools.count(1):
            os.rename("in", "away")
            for name, text in {"a": "new", "b": "dir", "d": "two"}.items():
                write(f"in/{name}", text)
            if not self.killed_at(step):
                break
            self.assertIn(tree()["a"], ("a", "new"))
            partial += tree() != old
            shutil.rmtree("in")
            os.rename("away", "in")
            self.update("--delete")
            self.assertEqual(tree(), old, step)
        self.assertGreater(partial, 5)

    def change(self, rng: random.Random) -> None:
        path, other = (Path("in", *rng.choices("bcd", k=rng.randint(1, 3))) for _ in range(2))
        text = rng.choice(["one", "one", "two", "dir", "nil"]) + str(rng.randrange(10))
        files = sorted(file for file in Path("in").rglob("*") if file.is_file() and file.name != "stable")
        with contextlib.suppress(OSError):
            rng.choice([lambda: write(path, text), lambda: write(path, text), lambda: path.rename(other),
                        lambda: edit_in_secret(rng.choice(files), text), path.unlink, lambda: shutil.rmtree(path),
                        Path("out", *rng.choice(files).parts[1:]).unlink])()

    def test_random_changes(self) -> None:
        seed = int(os.environ.get("QFS_SEED", random.randrange(10**6)))
        print(f"QFS_SEED={seed}")
        rng, kills, tag = random.Random(seed), 0, "--set=tag="
        write("out/.DS_Store", "mine")
        write("in/stable", "one")  # An update is refused if no input has a result.
        for _ in range(int(os.environ.get("ROUNDS", 25))):
            for _ in range(rng.randint(1, 3)):
                for _ in range(rng.randrange(8)):
                    self.change(rng)
                if rng.random() < 0.15:
                    tag = f"--set=tag={rng.randrange(2)}"
                kills += self.killed_at(rng.randint(1, 40), tag)
            self.update("--delete", tag, how=rng.choice(["--local", "--workers=2"]))
            self.mr("each", "--input=in", "--output=fresh", "--local", tag, *CONVERT)
            self.assertEqual(tree(), tree("fresh"))
            self.assertEqual(self.update(tag), "")
            shutil.rmtree("fresh")
        self.assertGreater(kills, 0)
        self.assertEqual(Path("out/.DS_Store").read_text(), "mine")


unittest.main()
