"""Runs the same line of a crontab on input that changes, is absent or does not fit. Needs its own mount namespace."""
import glob
import itertools
import json
import os
import re
import shlex
import shutil
import subprocess
import unittest
from pathlib import Path

from mr_case import QFS, JobCase, script, tool, write

COPY = ("--", "cp", "{}", "{out}")


def create(*names):
    for name in names:
        write(name, name + "\n")


def results(root="out"):
    names = glob.glob("**", root_dir=root, recursive=True)
    return " ".join(sorted(name for name in names if os.path.isfile(f"{root}/{name}")
                           and name not in ("_SUCCESS", "_counters", "_skipped")))


class NightlyCase(JobCase):
    def each(self, *options, source="in", output="out", command=COPY, status=0):
        """Returns the names of the results."""
        self.mr("each", "--local", "--attempts=1", f"--input={source}", f"--output={output}", *options, *command,
                status=status)
        return results(output)

    def night(self, *options, **where):
        return self.each("--update", "--delete", *options, **where)

    def mount(self, directory, *how):
        os.makedirs(directory, exist_ok=True)
        tool("mount", *(how or ("-t", "tmpfs", "none")), directory)
        self.addCleanup(tool, "sh", "-c", '! mountpoint -q "$0" || umount -l "$0"', os.path.abspath(directory))

    def deletions(self, *options, **where):
        self.night("--dry-run", "--json", *options, **where)
        return json.loads(self.said.splitlines()[-1])["deletions"]

    def exact_night(self, *options, **where):
        """Also checks that the run removes just what --dry-run has listed."""
        before, listed = set(results().split()), self.deletions(*options, **where)
        after = self.night(*options, **where)
        self.assertCountEqual(listed, before - set(after.split()))
        return after


class Selection(NightlyCase):
    def test_a_pattern_does_not_match_above_the_input(self):
        create("top/in/a", "top/in/sub/b")
        absolute = os.path.abspath("top/in")
        first = absolute.split("/")[1]
        for source in absolute, absolute + "/", "top/in", "./top/in", absolute + "/*":
            written = source.rstrip("/*")
            for pattern in "/*/", "./*/", "[a-z]*/", "/sub", f"{written}/sub", f"{written}/s*/":
                self.assertEqual(self.each("--replace", f"--exclude={pattern}", source=source), "a", pattern)
            for pattern in f"/{first}", f"/{first}/", f"/{first[0]}*", "top/", os.getcwd():
                self.assertEqual(self.each("--replace", f"--exclude={pattern}", source=source), "a sub/b", pattern)
            self.assertEqual(self.each("--replace", "--include=/*/*", source=source), "sub/b")

    def test_a_pattern_can_choose_among_the_inputs(self):
        create("2023/x/a", "2023/x/raw/b", "2024/x/c")
        for top in "", os.getcwd() + "/":
            for pattern, wanted in ("2023/", "c"), ("2023/x", "c"), ("20*/x/raw", "a c"):
                found = self.each(f"--input={top}2024/x", f"--exclude={top}{pattern}", source=f"{top}2023/x")
                self.assertEqual(found, wanted, pattern)
                tool("rm", "-r", "out")

    def test_inputs_below_different_top_directories(self):
        top = os.getcwd().split("/")[1]
        self.mount("/mnt")
        create("in/a", f"in/{top}/junk", "/mnt/in/b", "/mnt/in/mnt/junk")
        for patterns in [f"/{top}", "/mnt"], [f"/{top}/", "/mnt/j*"]:
            excludes = [f"--exclude={pattern}" for pattern in patterns]
            self.assertEqual(self.each("--replace", "--input=/mnt/in", *excludes, source=os.path.abspath("in")), "a b")

    def test_a_list_in_another_unicode_form(self):
        create("in/caf\u00e9", "in/the\u0301", "in/other")
        write("list", "cafe\u0301\r\nth\u00e9\r\n")
        self.assertEqual(self.each("--files-from=list"), "caf\u00e9 the\u0301")

    def test_nothing_is_omitted_in_silence(self):
        for name in "_logs/b", "_temporary/b", "_spark_metadata/b", "_skipped/b", "_counters":
            top = name.split("/")[0]
            create(f"{top}.in/a", f"{top}.in/{name}")
            found = self.each(source=f"{top}.in", output=f"{top}.each")
            self.assertEqual(found, "_logs/b a" if top == "_logs" else "a")
            self.assertEqual(f"/{top} was not read" in self.said, top != "_logs")
            self.assertIn(f"/{top} was not read",
                          self.mr("run", "--local", "--app=wc", f"--input={top}.in", f"--output={top}.run"))
        self.each(source="_temporary.each")
        self.assertNotIn("warning", self.said)


class Advice(NightlyCase):
    def assert_harmless(self, advice):
        self.assertIn(advice, self.said)
        self.assertNotRegex(self.said, "remove (it|the)|delete it|omit it|add --(force|delete)|cancel it")

    def test_an_empty_input(self):
        create("in/a")
        self.night()
        self.each(status=1)
        self.assert_harmless("--update")
        os.remove("in/a")
        self.night(status=1)
        self.assert_harmless("run without --delete")
        self.assertEqual(self.each("--update"), "a")
        self.each("--replace", status=1)
        self.assert_harmless("choose another --output")
        self.each("--replace", output="another")
        self.assertEqual(results(), "a")

    def test_an_edited_result(self):
        create("in/a")
        self.night()
        write("out/a", "retouched")
        self.each("--replace", status=1)
        self.assert_harmless("rename this one")
        self.night()
        self.assert_harmless("move it away")
        os.rename("out/a", "mine")
        self.assertEqual(self.night(), "a")

    def test_a_manifest_of_a_later_release(self):
        create("in/a")
        self.night()
        write("out/.mr-update/manifest", "quorumfs mr manifest 99\n")
        self.night(status=1)
        self.assert_harmless("with that release")

    def test_finished_files_whose_input_is_gone(self):
        create("in/a", "in/b")
        only_a = "--", "grep", "/a", "{}"
        self.each(command=only_a, status=1)
        tool("rm", "in/a", "in/b")
        self.each(command=only_a, status=1)
        self.assert_harmless("publish those files")
        tool(*shlex.split(self.said.splitlines()[-1]))
        self.assertEqual(results(), "a")


class Evidence(NightlyCase):
    def test_an_unmounted_disk_costs_no_result(self):
        create("disk/a", "disk/trip/b", "in/new/n", "in/new/gone")
        self.mount("in/archive", "--bind", "disk")
        sources = {"out": "in", "by-pattern": "in/*"}
        for output, source in sources.items():
            self.night(source=source, output=output)
        tool("umount", "in/archive")
        os.remove("in/new/gone")
        for absence in lambda: None, lambda: os.rmdir("in/archive"), lambda: self.mount("in/archive"):
            absence()
            for output, source in sources.items():
                self.assertEqual(self.night(source=source, output=output), "archive/a archive/trip/b new/n")
                self.assertRegex(self.said, "warning: .*in/archive does not have the filesystem")
        self.mount("in/archive", "--bind", "disk")
        shutil.rmtree("disk/trip")
        self.assertEqual(self.night(), "archive/a new/n")
        self.assertIn("2 unchanged", self.said)
        self.assertNotIn("warning", self.said)

    def test_another_disk_at_the_same_path(self):
        for name in "first", "second":
            self.mount("in")
            create(f"in/{name}")
            self.night()
            tool("umount", "in")
        create("in/NOT-MOUNTED")
        self.assertEqual(self.night(), "NOT-MOUNTED first second")
        tool("rm", "out/first", "out/second")
        self.night()
        self.assertNotIn("warning", self.said)

    def test_a_mount_that_hides_files(self):
        create("in/a", "in/d/b")
        self.night()
        self.mount("in/d")
        self.assertEqual(self.night(), "a d/b")

    def test_old_files_below_an_unmounted_disk(self):
        create("in/d/a", "in/d/b")
        shutil.copytree("in/d", "disk")
        self.mount("in/d", "--bind", "disk")
        create("in/d/new")
        self.night()
        tool("umount", "in/d")
        for _ in range(2):
            self.assertEqual(self.night(), "d/a d/b d/new")
        self.mount("in/d", "--bind", "disk")
        os.remove("disk/new")
        self.assertEqual(self.night(), "d/a d/b")

    def test_two_lines_share_an_output(self):
        create("ann/a", "ann/gone", "ann/trip/t", "bo/b")
        self.night(source="ann")
        self.assertEqual(self.night(source="bo"), "a b gone trip/t")
        self.assertIn("3 files from another --input", self.said)
        os.remove("ann/gone")
        os.rename("ann/trip", "bo/trip")
        os.rename("ann", "away")
        self.assertEqual(self.night(source="bo"), "a b gone trip/t")
        os.rename("away", "ann")
        self.assertEqual(self.night(source="ann"), "a b trip/t")
        create("bo/a")
        self.assertIn("a", self.night(source="bo"))
        self.assertRegex(self.said, "warning: the results of .*bo/a replace those of .*ann/a")

    def test_an_input_that_has_moved(self):
        create(*(f"in/{name}" for name in "abcdef"))
        self.night()
        os.symlink("in", "link")
        os.remove("in/f")
        self.assertEqual(self.night(source="link"), "a b c d e")
        shutil.copytree("in", "copy")
        os.remove("copy/e")
        self.assertEqual(self.night("--dry-run", source="copy"), "a b c d e")
        self.assertNotIn("# delete", self.said)
        shutil.rmtree("in")
        self.each("--update", source="copy")
        self.assertEqual(self.night(source="copy"), "a b c d")

    def test_an_empty_input_blocks_only_its_own_deletions(self):
        create("in/a", "in/b")
        os.mkdir("inbox")
        self.night("--input=inbox")
        os.remove("in/b")
        self.assertEqual(self.night("--input=inbox"), "a")

    def test_a_resumed_job_keeps_the_origins(self):
        create("disk/a", "in/back", "in/gone")
        self.night()
        self.mount("in/archive", "--bind", "disk")
        tool("rm", "in/back", "in/gone")
        create("in/z")
        command = "--", "sh", "-c", '[ "${0##*/}" = a -o -e repaired ] && cp "$0" "$1"', "{}", "{out}"
        self.night(command=command, status=1)
        tool("umount", "in/archive")
        create("repaired", "in/back")
        self.mr("each", "--resume=out", "--local")
        self.assertEqual(results(), "archive/a back z")
        self.assertEqual(self.night(command=command), "archive/a back z")

    def test_max_delete(self):
        create(*(f"in/{name}" for name in "abcde"))
        self.night()
        tool("rm", "in/b", "in/c", "in/d", "in/e")
        create("in/new")
        self.each("--update", "--max-delete=1", status=2)
        self.assertEqual(self.deletions(), list("bcde"))
        self.assertEqual(self.deletions("--max-delete=1"), ["b"])
        self.assertEqual(self.night("--max-delete=0", status=1), "a b c d e new")
        self.assertEqual(self.night("--max-delete=1", status=1), "a c d e new")
        self.assertIn("keeps 3 further results", self.said)
        self.assertEqual(self.night("--max-delete=3"), "a new")

    def test_an_edited_or_missing_result_is_no_deletion(self):
        create(*(f"in/{name}" for name in "abcd"))
        self.night()
        tool("rm", "in/a", "in/b", "in/c", "out/a")
        write("out/b", "retouched")
        self.assertEqual(self.exact_night("--max-delete=1"), "b d")

    def test_an_empty_list_is_a_quiet_night(self):
        create("in/a", "in/b", "in/c")
        self.night()
        for text in "", "\n", "\ufeff\r\n":
            write("list", text)
            self.assertEqual(self.night("--files-from=list"), "a b c")
            self.assertNotIn("warning", self.said)
        write("list", "a\nb\n")
        self.night("--files-from=list", command=("--", "grep", "/a", "{}"), status=1)
        write("list", "b\n")
        os.remove("in/c")
        self.assertEqual(self.night("--files-from=list", "--exclude=b"), "a b")
        self.assertEqual(len(glob.glob(".out.mr-*")), 1)
        tool("rm", "in/a", "in/b")
        self.assertEqual(self.night("--files-from=list", status=1), "a b")


class Series(NightlyCase):
    def test_dated_folders_and_snapshots_that_are_kept(self):
        forms = "export-2024-05-0{}", "x/2024/05/0{}/photos", "2024050{0}T020{0}", "pool/.zfs/snapshot/n{}/photos"
        for form, copy in itertools.product(forms, (shutil.copy2, shutil.copy)):
            self.setUp()
            create(*(f"live/{name}" for name in "abcde"))
            for night, gone in enumerate("edc", 1):
                os.remove(f"live/{gone}")
                shutil.copytree("live", form.format(night), copy_function=copy)
                self.assertEqual(self.exact_night(source=form.format(night)), results("live"), form)
                self.assertNotIn("warning", self.said)

    def test_other_copies_count_once_the_earlier_one_is_gone(self):
        create(*(f"monday/{name}" for name in "abcde"))
        self.night(source="monday")
        for day in "tuesday", "wednesday", "thursday":
            shutil.copytree("monday", day, ignore=shutil.ignore_patterns("e"))
            self.assertEqual(self.exact_night(source=day), "a b c d e")
        shutil.copytree("thursday", "friday")
        shutil.rmtree("monday")
        self.assertEqual(self.exact_night(source="friday"), "a b c d")

    def test_a_second_job_on_a_partial_copy(self):
        self.mount("disk1")
        create(*(f"disk1/{name}" for name in "abcde"))
        shutil.copytree("disk1", "disk2", ignore=shutil.ignore_patterns("e"))
        for source in "disk1", "disk2", "disk1", "disk2":
            self.assertEqual(self.night(source=source), "a b c d e")
        tool("umount", "disk1")
        self.assertEqual(self.night(source="disk2"), "a b c d e")

    def test_folders_of_the_new_files_of_each_day(self):
        create("2024-05-01/a", "2024-05-01/b", "2024-05-01/index", "2024-05-02/c", "2024-05-02/index")
        self.night(source="2024-05-01")
        self.assertEqual(self.night(source="2024-05-02"), "a b c index")
        self.assertIn("which has the same name", self.said)

    def test_other_files_with_the_same_names(self):
        create(*(f"2024-05-01/{name}" for name in "abc"), "2024-05-02/a", "2024-05-02/b")
        self.night(source="2024-05-01")
        self.assertEqual(self.night(source="2024-05-02"), "a b c")
        self.assertIn("which has the same name", self.said)

    def test_a_day_with_only_the_shared_file(self):
        create("2024-05-01/a", "2024-05-01/b", "2024-05-01/readme")
        shutil.copytree("2024-05-01", "2024-05-02", ignore=shutil.ignore_patterns("?"))
        self.night(source="2024-05-01")
        self.assertEqual(self.night(source="2024-05-02"), "a b readme")

    def test_a_link_to_the_next_folder(self):
        create(*(f"2024-05-01/{name}" for name in "abc"))
        shutil.copytree("2024-05-01", "2024-05-02", ignore=shutil.ignore_patterns("c"))
        os.symlink("2024-05-02", "latest")
        self.night(source="2024-05-01")
        self.assertEqual(self.night(source="latest"), "a b")

    def test_copies_that_keep_shrinking(self):
        create(*(f"copy0/{name}" for name in "abcdef"))
        self.night(source="copy0")
        for n, gone in enumerate("fedc"):
            shutil.copytree(f"copy{n}", f"copy{n + 1}", ignore=shutil.ignore_patterns(gone))
            self.night(source=f"copy{n + 1}")
        tool("rm", "-r", *glob.glob("copy[0-3]"))
        self.assertEqual(self.night(source="copy4"), "a b")

    def test_a_number_is_not_a_date(self):
        for first, second in ("c20010017", "c20010023"), ("c720240501", "c720240502"):
            create(*(f"{first}/{name}" for name in "abc"))
            shutil.copytree(first, second, ignore=shutil.ignore_patterns("c"))
            self.night(source=first)
            self.assertEqual(self.night(source=second), "a b c")

    def test_a_rewritten_export_that_shrinks(self):
        create(*(f"2024-05-01/{name}" for name in "abcde"), "2024-05-02/a", "2024-05-03/a")
        self.night(source="2024-05-01")
        self.night(source="2024-05-02")
        shutil.rmtree("2024-05-01")
        self.assertEqual(self.night(source="2024-05-03"), "a")

    def test_a_disk_that_is_not_mounted_in_the_next_folder(self):
        self.mount("2024-05-01/disk")
        create("2024-05-01/disk/x", *(f"2024-05-01/{name}" for name in "abc"))
        self.night(source="2024-05-01")
        tool("umount", "2024-05-01/disk")
        shutil.copytree("2024-05-01", "2024-05-02", ignore=shutil.ignore_patterns("c"))
        self.assertEqual(self.night(source="2024-05-02"), "a b disk/x")


class Adoption(NightlyCase):
    def test_the_results_of_deleted_inputs_go(self):
        create("in/1.jpg", "in/10.jpg", "in/2.jpg", "in/3.jpg", "in/d/4.jpg", "in/5.png")
        self.each()
        tool("rm", "-r", "in/10.jpg", "in/2.jpg", "in/d")
        self.assertEqual(sorted(self.deletions("--include=*.jpg")), ["10.jpg", "2.jpg", "d/4.jpg"])
        self.assertEqual(len(self.night("--include=*.jpg", "--max-delete=1", status=1).split()), 5)
        self.assertEqual(self.night("--include=*.jpg"), "1.jpg 3.jpg 5.png")
        self.assertIn("such as 5.png", self.said)
        self.assertFalse(os.path.exists("out/d"))

    def test_a_pattern_and_a_failure_keep_theirs(self):
        create("in/a.jpg", "in/b.jpg", "in/c.png", "in/d/e.jpg", "in/gone.jpg")
        self.each(command=("--", "cp", "{}", "{out.}-small"))
        os.remove("in/gone.jpg")
        found = self.night("--skip-bad=1", source="in/*.jpg", command=("--", "grep", "/a", "{}"))
        self.assertEqual(found, "a-small a.jpg b-small c-small d/e-small")

    def test_results_with_other_names_need_a_complete_run(self):
        create("in/a.jpg", "in/b.png", "in/c.jpg")
        script("convert", 'cp "$1" "${2%/*}/small-${2##*/}"')
        command = "--", "./convert", "{}", "{out}"
        self.each(command=command)
        os.remove("in/c.jpg")
        for options in ["--include=*.jpg"], ["--input=in/a.jpg", "--exclude=b*"]:
            self.assertEqual(self.night(*options, command=command), "small-a.jpg small-b.png small-c.jpg")
        self.assertEqual(self.night(source="in/*.jpg", command=command), "small-a.jpg small-b.png small-c.jpg")
        self.assertEqual(self.exact_night(command=command), "small-a.jpg small-b.png small-c.jpg")
        self.assertEqual(self.exact_night(command=command), "small-a.jpg small-b.png")

    def test_a_deleted_input_whose_name_begins_every_result(self):
        create("in/a", "in/b", "in/small")
        command = "--", "sh", "-c", 'cp "$0" "${1%/*}/small-${1##*/}"', "{}", "{out}"
        self.each(command=command)
        os.remove("in/small")
        self.assertEqual(self.exact_night("--exclude=b", command=command), "small-a small-b small-small")

    def test_the_results_of_another_command_go_in_the_second_night(self):
        create("in/a.jpg")
        self.each(command=("--", "cp", "{}", "{out.}.png"))
        self.assertEqual(self.exact_night(), "a.jpg a.png")
        self.assertEqual(self.exact_night(), "a.jpg")

    def test_the_directory_of_a_job_whose_output_was_replaced(self):
        create("ann/a", "in/b")
        self.each("--input=ann", output="both")
        os.utime("both/_counters", (0, 1e9))
        self.each()
        shutil.rmtree("out")
        os.rename("both", "out")
        create("in/new")
        for _ in range(2):
            self.assertEqual(self.exact_night(), "a b new")

    def test_nothing_goes_without_the_directory_of_the_plain_job(self):
        create("ann/a", "ann/b.old", "in/b")
        self.each("--input=ann")
        tool("rm", "-r", *glob.glob(".out.mr-*"))
        create("in/new")
        for _ in range(2):
            self.assertEqual(self.exact_night(), "a b b.old new")
            self.assertIn("2 results from before the first update", self.said)
        os.remove("in/b")
        self.assertEqual(self.exact_night(), "a b.old new")

    def test_another_line_keeps_the_results(self):
        create("ann/a", "ann/gone", "bo/b", "bo/old")
        self.each("--input=bo", source="ann")
        tool("rm", "ann/gone", "bo/old")
        self.assertEqual(self.night("--dry-run", source="bo"), "a b gone old")
        self.assertEqual(self.said.count("# delete"), 1)
        for _ in range(2):
            self.assertEqual(self.night(source="bo"), "a b gone")
        self.assertEqual(self.night(source="ann"), "a b")
        self.assertEqual(self.night(source="bo"), "a b")

    def test_an_unmounted_disk_keeps_its_results(self):
        self.mount("in/archive")
        create("in/a", "in/archive/b")
        self.each()
        tool("umount", "in/archive")
        self.assertEqual(self.night(), "a archive/b")


class Recovery(NightlyCase):
    def sort(self, lines, *more, status=0):
        if lines:
            write("in/log", tool("seq", str(lines)))
        self.mr("run", "--local", "--attempts=1", "--input=in", "--app=sort", "--reducers=16", *more,
                "--output=web/out", "--replace", status=status)

    def fail_in_second_part(self, *first):
        self.mr("run", "--local", "--attempts=1", "--input=in", "--output=out", *first, "--map=cat", "--reducers=2",
                "--reduce=test $MR_TASK = 0", status=1)

    def test_a_run_that_did_not_fit_gives_up_its_space(self):
        self.mount("web", "-t", "tmpfs", "-o", "size=1M", "none")
        for more in [], ["--then", "--map=head -1", "--reducers=0"]:
            self.sort(30000, *more)
            self.sort(300000, *more, status=1)
            self.assertIn("No space left", self.said)
            self.sort(30001, *more)
            self.assertIn("could not be resumed", self.said)
            self.assertEqual(len(glob.glob("web/.out.mr-*")), 1)

    def test_a_run_that_could_be_resumed_gives_up_its_space(self):
        self.mount("web", "-t", "tmpfs", "-o", "size=1M", "none")
        write("web/ballast", bytes(400000))
        self.sort(120000, status=1)
        self.assertIn("No space left", self.said)
        os.remove("web/ballast")
        self.sort(0)
        self.assertIn("needs its space", self.said)

    def test_only_a_changed_input_ends_a_run(self):
        self.mount("in/disk")
        create("in/a", "in/b", "in/disk/c")
        self.fail_in_second_part()
        tool("umount", "in/disk")
        self.fail_in_second_part()
        self.assertNotIn("was removed", self.said)
        for change in lambda: write("in/a", "other"), lambda: os.remove("in/b"):
            change()
            self.fail_in_second_part()
            self.assertEqual(len(glob.glob(".out.mr-*")), 1)

    def test_the_runs_of_another_machine_do_not_pile_up(self):
        create("in/a")
        for is_killed in False, True, False:
            self.fail_in_second_part()
            newest = Path(re.search("kept in (.*)", self.said)[1], "epoch-0")
            write(newest / "owner", "another-boot 1 1")
            if is_killed:
                os.remove(newest / "failed")
                os.utime(newest / "beat", (0, 0))
            self.assertLessEqual(len(glob.glob(".out.mr-*")), 2)
        self.mr("run", "--local", "--input=in", "--output=out", "--app=wc")
        self.assertEqual(len(glob.glob(".out.mr-*")), 1)

    def test_unwanted_files_of_a_failed_run_give_up_their_space(self):
        self.mount("web", "-t", "tmpfs", "-o", "size=1M", "none")
        for name in "abc":
            write(f"in/{name}", bytes(400000))
        self.night(output="web/out", status=1)
        self.assertIn("No space left", self.said)
        os.remove("in/a")
        self.assertEqual(self.night(output="web/out"), "b c")
        self.assertIn("1 of 2 files are kept", self.said)

    def test_obsolete_results_go_first_if_space_is_short(self):
        self.mount("web", "-t", "tmpfs", "-o", "size=4M", "none")
        for name in "abc":
            write(f"in/{name}", bytes(1000000))
        self.night(output="web/out")
        os.rename("in/a", "in/d")
        os.rename("in/b", "in/e")
        self.assertEqual(self.night("--dry-run", output="web/out"), "a b c")
        self.assertEqual(self.night(output="web/out"), "c d e")
        subprocess.run(["dd", "if=/dev/zero", "of=web/ballast", "bs=4k"], stderr=subprocess.DEVNULL)
        os.remove("in/c")
        self.assertEqual(self.night(output="web/out"), "d e")
        self.each("--replace", "--dry-run", output="web/out")

    def test_obsolete_results_of_a_plain_job_go_first(self):
        self.mount("web", "-t", "tmpfs", "-o", "size=5M", "none")
        for name in "abcde":
            write(f"in/{name}", bytes(900000))
        self.each(output="web/out")
        tool("rm", "in/b", "in/c", "in/d", "in/e")
        write("in/new", bytes(900000))
        self.assertRegex(self.night("--max-delete=3", output="web/out", status=1), "^a [b-e] new$")
        self.assertEqual(self.night(output="web/out"), "a new")

    def test_obsolete_results_go_first_after_a_run_that_did_not_fit(self):
        self.mount("web", "-t", "tmpfs", "-o", "size=4M", "none")
        command = "--", "xargs", "-a", "{}", "head", "/dev/zero", "-c"
        write("in/old", "1000000")
        self.night(output="web/out", command=command)
        os.remove("in/old")
        write("in/new", "3500000")
        self.assertEqual(self.night(output="web/out", command=command, status=1), "old")
        self.assertIn("No space left", self.said)
        self.assertEqual(self.night(output="web/out", command=command), "new")


class TwoUsers(NightlyCase):
    def setUp(self):
        super().setUp()
        self.mount("/mnt")
        os.chdir("/mnt")
        shutil.copy(QFS, "quorumfs")
        os.chown(".", 2001, 2001)
        os.chmod(".", 0o755)

    def as_user(self, status=0):
        done = subprocess.run(["setpriv", "--reuid=2001", "--regid=2001", "--clear-groups", "./quorumfs", "mr", "each",
                               "--update", "--delete", "--local", "--input=in", "--output=out", "--workdir=.", *COPY],
                              capture_output=True, text=True)
        self.said = done.stderr
        self.assertEqual(done.returncode, status, self.said)
        return results()

    def test_a_closed_folder_costs_only_its_results(self):
        create("in/a/changed", "in/a/gone", "in/z/gone")
        self.as_user()
        os.chown("out/a", 0, 0)
        tool("rm", "in/a/gone", "in/z/gone")
        create("in/z/new")
        write("in/a/changed", "new")
        for mode in 0o755, 0o755, 0o700:
            os.chmod("out/a", mode)
            self.assertEqual(self.as_user(status=1), "a/changed a/gone z/new")
            self.assertRegex(self.said, "(?s)except for 2 inputs.*a/gone: .*Permission denied")
            self.assertEqual(len(glob.glob(".out.mr-*")), 1)
        os.chown("out/a", 2001, 2001)
        self.assertEqual(self.as_user(), "a/changed z/new")
        self.assertEqual(Path("out/a/changed").read_text(), "new")

    def test_a_closed_folder_in_an_adopted_output(self):
        create("in/a/1", "in/b")
        self.each()
        os.chown("out", 2001, 2001)
        write("in/a/1", "new")
        self.as_user(status=1)
        os.chown("out/a", 2001, 2001)
        self.as_user()
        self.assertEqual(Path("out/a/1").read_text(), "new")

    def test_one_run_by_root_changes_nothing_for_the_user(self):
        create("in/a/1")
        self.as_user()
        create("in/b/2", "in/b/3")
        with open("out/.mr-update/manifest", "a") as manifest:
            manifest.write("a torn record, so root writes the manifest anew")
        self.night()
        write("in/b/2", "new")
        os.remove("in/b/3")
        self.assertEqual(self.as_user(), "a/1 b/2")
        self.assertEqual(Path("out/b/2").read_text(), "new")
        self.assertEqual(len(glob.glob(".out.mr-*")), 1)


class Feedback(NightlyCase):
    def test_an_output_below_the_input(self):
        create("in/a")
        for source in "in", "in", "in/*":
            self.assertEqual(self.night(source=source, output="in/out"), "a")
        self.assertIn("warning: in/out holds results of this job", self.said)
        self.night("--exclude=out", output="in/out")
        self.assertNotIn("warning", self.said)
        create("in/b")
        write("list", tool("find", "in", "-type", "f"))
        self.assertEqual(self.night("--files-from=list", output="in/out"), "a b")
        self.assertIn("in/out holds results of this job", self.said)

    def test_a_pattern_of_the_shell_finds_the_output(self):
        def total(*inputs, status=0):
            self.mr("run", "--local", "--map=identity", "--reduce=sum", "--output=out", "--replace", "--input", *inputs,
                    status=status)
            return Path("out/part-00000").read_text()
        write("in/a", "k\t1\n")
        os.mkdir("out")
        self.assertEqual(total("in", "out"), "k\t1\n")
        for pattern in "*", "*/", "*/*":
            self.assertEqual(total(*glob.glob(pattern), status=1), "k\t1\n")
            self.assertRegex(self.said, r"is also an input.*in quotes.*/out/\.")
            self.assertEqual(total(pattern), "k\t1\n")
        self.assertEqual(total("in", "out/."), "k\t2\n")

    def test_an_output_for_each_day(self):
        create("in/a", "other/x")
        self.each(source="other", output="in/imported")
        for day, source in enumerate(["in", "in", "in/*"]):
            self.assertEqual(self.each(source=source, output=f"in/day{day}"), "a imported/x")
        self.assertIn("warning: in/day0 holds results of this job", self.said)
        self.assertIn("day0/a", self.each(output="in/another", command=("--", "cat", "{}")))
        self.assertEqual(self.each(source="in/day0", output="in/named"), "a imported/x")

    def test_a_count_for_each_day(self):
        for top, more in ("job", []), ("chain", ["--then", "--app=sort"]):
            write(f"{top}/a", "otter\n")
            for day in range(3):
                self.mr("run", "--local", f"--input={top}", "--app=wc", *more, f"--output={top}/day{day}")
                self.assertEqual(Path(f"{top}/day{day}/part-00000").read_text(), "otter\t1\n")

    def count(self, *options, output):
        os.makedirs(os.path.dirname(output), exist_ok=True)
        self.mr("run", "--local", "--map=cat", "--reducers=0", *options, f"--output={output}")
        return len(tool("sh", "-c", f"cat {output}/part-*").splitlines())

    def test_a_directory_for_each_month(self):
        create("first/a", "in/a")
        for source, day in ("in", "01/31"), ("in", "02/01"), ("in/*", "03/01"):
            self.assertEqual(self.count("--input=first", f"--input={source}", output=f"in/counts/{day}"), 2)
            self.assertEqual("counts/01/31 holds results of this job" in self.said, day != "01/31")

    def test_the_same_programs_can_combine_their_results(self):
        create("in/jan/a", "in/feb/b")
        for month in "jan", "feb":
            self.count(f"--input=in/{month}", output=f"in/{month}-total")
        self.assertEqual(self.count("--input=in/*-total", output="in/year"), 2)
        self.assertEqual(self.count("--input=in", "--include=*-total/*", output="in/again"), 2)

    def test_a_list_that_has_earlier_results(self):
        create("in/a")
        self.each(output="in/day1")
        write("list", "in/a\nin/day1/a\n")
        self.assertEqual(self.each("--files-from=list", output="in/day2"), "a day1/a")
        self.assertIn("in/day1 holds results of this job", self.said)

    def test_results_that_were_set_aside(self):
        create("in/a", "in/b", "in/replaced-2024010112/c")
        self.each(output="in/out")
        self.each("--replace", "--skip-bad=1", output="in/out", command=("--", "grep", "/[ac]", "{}"))
        self.assertIn("are kept in", self.said)
        self.assertEqual(self.each("--replace", output="in/out"), "a b replaced-2024010112/c")

    def test_results_that_were_copied_into_the_input(self):
        create("in/a", "in/b")
        command = "--", "cp", "{}", "{out}.bak"
        self.night(command=command)
        shutil.copy("out/a.bak", "in")
        write("in/b.bak", "mine\n")
        self.assertEqual(self.night(command=command), "a.bak b.bak b.bak.bak")
        self.assertIn("in/a.bak is a copy of a result", self.said)


unittest.main()
