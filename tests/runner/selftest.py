#!/usr/bin/env python3
"""Tests the selection of tests by changed files, and the deadline for frozen processes."""
import os
import subprocess
import sys
import tempfile
import unittest

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from runner import catalog, changed, execute  # noqa: E402

TESTS = {"lint": "full", "unit/tidy": "quick", "unit/fs-ops": "quick", "unit/mr-job": "full",
         "unit/sim-lock-faults": "quick", "real/mr-ssh": "full", "real/subdir": "full",
         "real/subdir-writeback": "full", "real/mr-record-limit": "long", "real/cli-arguments": "full"}


def selected(*files, tier="full"):
    selection = catalog.Selection(tier, [], changed.Changes(files))
    return {name for name, tier in TESTS.items() if selection.includes(name, tier)} - {"lint", "unit/tidy"}


class Selection(unittest.TestCase):
    def test_a_folder_selects_its_tests_within_the_tier(self):
        self.assertEqual(selected("mr/job/job.c"), {"unit/mr-job", "real/mr-ssh"})
        self.assertEqual(selected("mr/job/job.c", "fs/inode.c", tier="quick"), {"unit/fs-ops"})

    def test_storage_selects_the_cases_about_copies_and_disks(self):
        for path in "kv/space/place.c", "raft/log/store.c", "raft/data/refill.c":
            for case in "copies-witness", "stores", "recover", "power-cut":
                self.assertTrue(changed.Changes([path]).concern("real/" + case, "full"), (path, case))

    def test_a_case_that_no_folder_selects_is_an_error(self):
        with tempfile.TemporaryDirectory() as top:
            os.makedirs(top + "/tests/real/unknown")
            open(top + "/tests/real/unknown/case.sh", "w").close()
            self.assertRaisesRegex(SystemExit, "no folder selects", changed.all_cases, top)

    def test_a_test_selects_itself(self):
        self.assertEqual(selected("tests/real/volumes/subdir.sh"), {"real/subdir", "real/subdir-writeback"})
        self.assertEqual(selected("tests/sim/test_sim_lock_faults.c"), {"unit/sim-lock-faults"})

    def test_a_helper_selects_the_cases_that_run_it(self):
        self.assertEqual(selected("tests/real/cli/cli_arguments.py"), {"real/cli-arguments"})

    def test_shared_code_selects_its_tests_and_the_quick_tier(self):
        self.assertEqual(selected("cli/main.c"), {"real/cli-arguments", "unit/fs-ops", "unit/sim-lock-faults"})

    def test_any_other_file_selects_the_quick_tier(self):
        self.assertEqual(selected("meson.build"), {"unit/fs-ops", "unit/sim-lock-faults"})
        self.assertEqual(selected(), set())


class Basic(unittest.TestCase):
    def test_the_basic_tests_and_the_rest_are_the_full_suite(self):
        basic, rest = catalog.Selection("basic", []), catalog.Selection("full", [], omitted=catalog.BASIC)
        for name, tier in {**TESTS, **dict.fromkeys(catalog.BASIC, "full")}.items():
            self.assertEqual(basic.includes(name, tier) + rest.includes(name, tier), tier != "long", name)
        basic.require_matches()

    def test_a_basic_test_that_has_disappeared_is_an_error(self):
        self.assertRaisesRegex(SystemExit, "real/lab-raft", catalog.Selection("basic", []).require_matches)


class Frozen(unittest.TestCase):
    def test_only_the_processes_of_the_test_are_continued(self):
        with tempfile.TemporaryDirectory() as work:
            ours, other = (subprocess.Popen(["sh", "-c", "kill -STOP $$", name]) for name in (work, work + "-other"))
            self.addCleanup(other.wait)
            self.addCleanup(other.kill)
            self.addCleanup(ours.kill)
            os.waitid(os.P_PID, other.pid, os.WSTOPPED)
            thawer = execute.Thawer(work, limit=0.2)
            thawer.start()
            self.assertEqual(ours.wait(30), 0)
            thawer.finished.set()
            thawer.join()
            self.assertEqual(set(thawer.thawed), {ours.pid})


unittest.main()
