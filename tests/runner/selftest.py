#!/usr/bin/env python3
"""Tests the selection of tests by changed files, the gate's budget, and the deadline for frozen processes."""
import contextlib
import io
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from types import SimpleNamespace

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from runner import TOP, budget, catalog, changed, closest, coverage, execute  # noqa: E402

TESTS = {"lint": "gate", "unit/tidy": "quick", "unit/fs-ops": "quick", "unit/mr-job": "full",
         "unit/kv-store": "quick", "unit/sim-lock-faults": "quick", "real/mr-ssh": "full", "real/subdir": "full",
         "real/subdir-writeback": "full", "real/mr-record-limit": "long", "real/cli-arguments": "full"}
QUICK = {"unit/fs-ops", "unit/kv-store", "unit/sim-lock-faults"}


def selected(*files, tier="full"):
    selection = catalog.Selection(tier, [], changed.Changes(files))
    return {name for name, tier in TESTS.items() if selection.includes(name, tier)} - {"lint", "unit/tidy"}


class Selection(unittest.TestCase):
    def test_a_folder_selects_its_tests_within_the_tier(self):
        self.assertEqual(selected("mr/job/job.c"), {"unit/mr-job", "real/mr-ssh"})
        self.assertEqual(selected("mr/job/job.c", "fs/inode.c", tier="quick"), {"unit/kv-store"})

    def test_storage_selects_the_cases_about_copies_and_disks(self):
        for path in "kv/space/place.c", "raft/log/stores/store.c", "raft/data/refill.c":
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

    def test_a_library_selects_the_cases_that_use_it_through_other_files(self):
        self.assertEqual(selected("tests/real/lib/net.sh"), {"real/mr-ssh"})
        self.assertTrue(changed.Changes(["tests/real/lib/cluster.sh"]).concern("real/upgrade-0.6.0", "gate"))
        self.assertTrue(changed.Changes(["tests/real/lib/deadlines.py"]).concern("real/mr-sums", "full"))
        self.assertTrue(changed.Changes(["tests/real/restart/served.py"]).concern("real/inotify", "gate"))

    def test_each_folder_of_the_product_has_a_row(self):
        folders = {path.parent.relative_to(TOP) for pattern in ("*/*.c", "admin/*/*.c")
                   for path in Path(TOP).glob(pattern)}
        self.assertIn(Path("admin/backup"), folders)
        self.assertEqual({str(folder) for folder in folders} - set(changed.COVERAGE), set())

    def test_shared_code_selects_its_tests_and_the_quick_tier(self):
        self.assertEqual(selected("cli/main.c"), {"real/cli-arguments", *QUICK})

    def test_any_other_file_selects_the_quick_tier(self):
        self.assertEqual(selected("meson.build"), QUICK)
        self.assertEqual(selected(), set())


class Closest(unittest.TestCase):
    def choose(self, **tests):
        return closest.choose("a.c", {name: closest.Covering(cost, {"a.c": set(lines)} if lines else {"b.c": {1}})
                                      for name, (cost, lines) in tests.items()})

    def test_only_tests_that_execute_the_file_are_chosen_and_the_cheapest_comes_first(self):
        self.assertEqual(self.choose(slow=(9, [1, 2]), quick=(1, [1]), other=(0, [])), ["quick", "slow"])

    def test_the_budget_goes_to_lines_that_no_other_test_executes(self):
        chosen = self.choose(a=(25, [1, 2]), b=(25, [1, 2]), c=(25, [1, 2]), rare=(30, [3, 4]), huge=(61, range(99)))
        self.assertEqual(chosen, ["rare", "a"])

    def test_a_program_with_many_parts_is_preferred(self):
        coverings = {"few": closest.Covering(31, {"a.c": {1}}), "many": closest.Covering(40, {"a.c": {1}}, parts=9)}
        self.assertEqual(closest.choose("a.c", coverings), ["many"])

    def test_only_a_header_without_code_has_the_tests_of_its_c_file(self):
        table = {"a.h": ["inline"], "a.c": ["body"], "b.c": ["other"]}
        self.assertEqual([closest.tests_of(path, table) for path in ("a.h", "b.h", "c.h")], [["inline"], ["other"], []])

    def test_new_files_and_vanished_files_and_tests_make_the_table_stale(self):
        table = {"cli/main.c": ["unit/a", "unit/a:test_laws"]}
        self.assertEqual(closest.staleness(table, {"cli/main.c"}, {"unit/a", "unit/b"}), [])
        table |= {"gone.c": ["unit/a"], "fs/inode.c": ["unit/b", "unit/a:test_that_vanished"]}
        self.assertEqual(closest.staleness(table, {"cli/main.c", "new.c"}, {"unit/a"}),
                         ["new.c has no row", "gone.c no longer exists", "unit/a:test_that_vanished no longer exists",
                          "unit/b no longer exists"])

    def test_added_rows_leave_the_others_as_they_were_written(self):
        coverings = {"unit/new": closest.Covering(1, {"old.c": {1}, "new.c": {1}})}
        with tempfile.NamedTemporaryFile() as file:
            closest.write({"old.c": ["unit/z:part", "unit/a"]}, file.name)
            table = closest.with_rows_for({"old.c", "new.c", "unused.c"}, coverings, closest.read(file.name))
        self.assertEqual(table, {"old.c": ["unit/z:part", "unit/a"], "new.c": ["unit/new"], "unused.c": []})

    def test_a_file_without_tests_is_refused(self):
        self.assertRaisesRegex(SystemExit, "use --changed", closest.of_arguments, [TOP + "/meson.build"])
        self.assertRaisesRegex(SystemExit, "is not a file", closest.of_arguments, [TOP + "/kv"])

    def test_the_files_take_turns_and_a_part_runs_by_itself(self):
        table = {"a.c": ["unit/z", "unit/y:test_laws", "unit/y:test_that_vanished"], "b.c": ["unit/x", "unit/z"]}
        with contextlib.redirect_stderr(io.StringIO()) as notices:
            tests = closest.Closest(list(table), table).arrange(execute.Test("unit/" + n, [], "", 1) for n in "xyz")
        self.assertEqual([(test.name, test.env.get("QFS_ONLY")) for test in tests],
                         [("unit/z", None), ("unit/x", None), ("unit/y:test_laws", "test_laws")])
        self.assertIn("test_that_vanished no longer exists", notices.getvalue())

    def test_changes_start_with_the_closest_tests_and_repeat_only_programs_that_ran_in_part(self):
        first = closest.Closest(["fs/inode.c"], {"fs/inode.c": ["unit/kv-store", "unit/kv-bounds:test_part"]})
        rest = changed.Changes(first.files, first.names)
        stages = {name: (first.concern(name, "quick"), rest.concern(name, "quick"))
                  for name in ("unit/kv-store", "unit/kv-bounds", "real/subdir")}
        self.assertEqual(stages, {"unit/kv-store": (True, False), "unit/kv-bounds": (True, True),
                                  "real/subdir": (False, True)})

    def test_costs_are_those_of_the_reference_machine_whatever_the_load(self):
        recorded = {"unit/a": (6, 6), "asan/waits": (40, 1), "asan/b": (20, 20)}
        used = {"unit/a": (90, 2), "unit/a:part": (45, 1), "unit/waits": (99, 0.1), "unit/b": (1, 1)}
        runs = [SimpleNamespace(test=SimpleNamespace(name=name), seconds=seconds, cpu=cpu)
                for name, (seconds, cpu) in used.items()]
        self.assertEqual(coverage.costs(runs, recorded), {"unit/a": 6, "unit/a:part": 3, "unit/waits": 10, "unit/b": 3})


class Tiers(unittest.TestCase):
    def test_the_gate_names_each_test_that_it_leaves_out(self):
        gate = catalog.Selection("gate", [])
        included = {name for name, tier in TESTS.items() if gate.includes(name, tier)}
        self.assertEqual(included, {"lint", "unit/tidy", *QUICK})
        self.assertEqual(gate.left_out, {name: tier for name, tier in TESTS.items() if name not in included})

    def test_the_full_suite_leaves_out_only_the_long_tests(self):
        full = catalog.Selection("full", [])
        self.assertEqual([name for name, tier in TESTS.items() if not full.includes(name, tier)],
                         ["real/mr-record-limit"])

    def test_a_variant_is_never_in_a_lower_tier_than_its_case(self):
        for tier, variant, expected in ("quick", "gate", "gate"), ("gate", "yes", "full"), ("long", "gate", "long"):
            variants = catalog.case_variants("case.sh", {"tier": tier, "writeback": variant})
            self.assertEqual([run[:2] for run in variants], [("case", tier), ("case-writeback", expected)])

    def test_thread_sanitizer_runs_the_marked_cases_in_the_full_suite_and_any_case_by_name(self) -> None:
        def names(tier: str, *words: str) -> set[str]:
            build = SimpleNamespace(path="build", tools=list)
            return {case.name for case in catalog.cases(build, catalog.Selection(tier, words), "base", tsan=True)}
        self.assertEqual(names("gate"), set())
        self.assertEqual(names("full") & {"tsan/compression", "tsan/kv-cli"}, {"tsan/compression"})
        self.assertEqual(names("full", "kv-cli$"), {"tsan/kv-cli"})

    def test_a_basic_test_that_has_disappeared_is_an_error(self):
        self.assertRaisesRegex(SystemExit, "real/lab-raft", catalog.Selection("basic", []).require_matches)

    def test_a_heavy_program_gets_its_sanitizers_in_the_full_suite(self):
        tiers = [catalog.program_tier({"suite": ["quorumfs:" + suite]}, sanitized)
                 for suite in ("heavy", "unit") for sanitized in (False, True)]
        self.assertEqual(tiers, ["quick", "full", "quick", "quick"])


class Budget(unittest.TestCase):
    def test_each_phase_is_shown_beside_its_budget(self):
        phases = budget.Phases(iter([0, 200, 300, 500, 500, 507]).__next__)
        for phase in "builds", "builds", "tests":
            with phases.timing(phase):
                pass
        self.assertRegex("\n".join(phases.table()),
                         r"builds +400 s +\d+ s  over budget\n.*\ntests +7 s +\d+ s\ntotal +407 s +1200 s$")

    def test_a_test_without_a_duration_is_refused(self):
        budget.require_durations(["unit/old"], {"unit/old": (0, 0)})
        self.assertRaisesRegex(SystemExit, r"--record 'asan/new\$'$",
                               budget.require_durations, ["unit/old", "asan/new"], {"unit/old": (0, 0)})

    def test_a_test_that_has_outgrown_its_record_is_named(self):
        runs = [SimpleNamespace(test=SimpleNamespace(name=name), cpu=cpu)
                for name, cpu in (("grown", 158), ("noisy", 40), ("tiny", 1), ("lint", 700))]
        recorded = {"grown": (30, 29), "noisy": (30, 29), "tiny": (0.1, 0), "lint": (30, 60)}
        self.assertEqual(budget.stale_records(runs, recorded), {"grown"})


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
