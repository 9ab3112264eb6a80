#!/usr/bin/env python3
"""usage: gate_rules.py BUILD

Checks that the gate covers what it must, stays within its time, and has no case that depends on the machine's speed."""
import json
import os
import re
import sys
import unittest
from pathlib import Path

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from runner import TOP, budget, catalog, changed, schedule  # noqa: E402

TEST_SECONDS_MAX = budget.BUDGETS["tests"]
CASE_SECONDS_MAX = 90
CORES = 2

with open(os.path.join(sys.argv.pop(), "meson-info", "intro-tests.json")) as tests_file:
    PROGRAMS = json.load(tests_file)
DURATIONS = schedule.recorded_durations()


def in_gate(tier):
    return catalog.TIERS.index(tier) <= catalog.TIERS.index("gate")


def gate_cases():
    """Yields the name, the path and the headers of each run of a case."""
    for path in changed.all_cases():
        headers = catalog.headers_of(path.read_text())
        for name, tier, _ in catalog.case_variants(path, headers):
            if in_gate(tier):
                yield "real/" + name, path, headers


def gate_programs():
    """Maps the name of each program to whether it runs alone."""
    return {f"{'asan' if 'unit' in catalog.suites(test) else 'unit'}/{test['name']}": not test["is_parallel"]
            for test in PROGRAMS if in_gate(catalog.program_tier(test))}


class Coverage(unittest.TestCase):
    paths = {path for _, path, _ in gate_cases()}

    def test_each_area_has_a_case(self):
        self.assertEqual({path.parent.name for path in self.paths}, {path.parent.name for path in changed.all_cases()})

    def test_the_labs_and_the_basic_tests_are_included(self):
        self.assertEqual({path for path in changed.all_cases() if path.parent.name == "labs"} - self.paths, set())
        self.assertEqual(catalog.BASIC - {name for name, _, _ in gate_cases()} - set(gate_programs()), set())

    def test_the_cases_that_open_fixtures_are_included(self):
        """A case that also runs an old release is exempt, because the gate builds none."""
        readers = [path for path in Path(TOP, "tests/real").glob("*/*")
                   if path.is_file() and path.parent.name not in changed.HELPER_FOLDERS
                   and "tests/fixtures" in path.read_text()]
        self.assertTrue(readers)
        for case in changed.cases_using(readers):
            if "release" not in catalog.headers_of(case.read_text()):
                self.assertIn(case, self.paths)

    def test_no_mutant_relies_on_a_test_that_is_left_out(self):
        names = {name.partition("/")[2] for name in [*gate_programs(), *(case[0] for case in gate_cases())]}
        for patch in Path(TOP, "tests/mutants").rglob("*.patch"):
            catchers = re.search("^Caught by: (.*)", patch.read_text(), re.M)[1]
            self.assertLessEqual({catcher.split()[0] for catcher in catchers.split(",")}, names, patch.name)


class Time(unittest.TestCase):
    def test_no_old_release_is_built(self):
        self.assertEqual([name for name, _, headers in gate_cases() if "release" in headers], [])

    def test_each_case_is_short(self):
        """The runner itself refuses a test without a duration."""
        for name in DURATIONS.keys() & {name for name, _, _ in gate_cases()}:
            self.assertLessEqual(DURATIONS[name][0], CASE_SECONDS_MAX, f"split {name}")

    def test_the_recorded_durations_fit(self):
        alone = {name: headers.get("alone") == "yes" for name, _, headers in gate_cases()} | gate_programs()
        seconds = sum(DURATIONS[name][0] * (1 if alone[name] else schedule.cores_of(name, DURATIONS) / CORES)
                      for name in alone if name in DURATIONS)
        print(f"the recorded durations predict {seconds:.0f} s of at most {TEST_SECONDS_MAX}")
        self.assertLessEqual(seconds, TEST_SECONDS_MAX)


class Chance(unittest.TestCase):
    def lines_matching(self, pattern):
        return [f"{path.name}:{number}: {line}" for path in sorted(Coverage.paths)
                for number, line in enumerate(path.read_text().splitlines(), 1) if re.search(pattern, line)]

    def test_each_deadline_has_the_shared_factor(self):
        self.assertEqual(self.lines_matching(r"^[^#]*(?<![-.\w])timeout \d"), [], "use `within SECONDS`")

    def test_each_fixed_sleep_gives_its_reason(self):
        self.assertEqual(self.lines_matching(r"^\s*sleep [\d.]*[1-9][\d.]*(?<!0\.1)\s*$"), [],
                         "use `until_ok`, or say in a comment why there is no event to wait for")


unittest.main()
