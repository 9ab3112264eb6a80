#!/usr/bin/env python3
"""usage: passes_test.py SIMULATION

Runs small programs through the runner, to test which passes it reuses and what makes a program run again."""
import contextlib
import dataclasses
import io
import os
import shlex
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
import run  # noqa: E402
from runner import TOP, changed, execute, passes, results, schedule  # noqa: E402

SIMULATION = sys.argv.pop()
HEADERS = "".join(f"#include <{name}.h>\n" for name in ("pthread", "stdio", "stdlib", "time", "unistd", "sys/random"))


class Programs(unittest.TestCase):
    def setUp(self):
        self.base = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(mock.patch.dict(os.environ, XDG_CACHE_HOME=str(self.base / "cache")))
        self.printed = self.enterContext(contextlib.redirect_stdout(io.StringIO()))

    def compile(self, name, source, *options):
        subprocess.run(["cc", "-w", "-o", name, "-xc", "-", "-xnone", *options], input=HEADERS + source, text=True,
                       cwd=self.base, check=True)
        return execute.Test("unit/" + name, [str(self.base / name)], str(self.base / f"{name}.log"), 100,
                            cwd=str(self.base))

    def program(self, body, *options, before="", name="program"):
        return self.compile(name, f"{before}\nint main(int argc, char **argv) {{ {body} }}", *options)

    def outcome(self, test, fresh=False, meanwhile=lambda: None):
        self.results = results.Results()
        earlier = passes.Passes(self.results.add)
        queue = [test] if fresh else earlier.reuse([test])
        meanwhile()
        schedule.run_queue(queue, 1, earlier.add)
        done, = self.results.runs
        return "reused" if done.is_reused else "failed" if done.failed else "ran"

    def assert_warms(self, test):
        self.assertEqual([self.outcome(test), self.outcome(test)], ["ran", "reused"])

    def test_a_reused_pass_is_printed_and_counted_and_has_its_log(self):
        test = self.program('puts("figures");')
        self.assertEqual(self.outcome(test), "ran")
        Path(test.log).write_text("the log of another version")
        self.assertEqual(self.outcome(test), "reused")
        self.results.print_verdict()
        self.assertRegex(self.printed.getvalue(), r"\nreused   unit/program\n1 of the .*--fresh.*\n1 passed, 0 failed")
        self.assertEqual(Path(test.log).read_text(), "figures\n")

    def test_changed_code_constants_and_data_run_again(self):
        def version(code=0, constant=0, data=0):
            return self.program(f"return {code} + constant[argc] + data;",
                                before=f"const char constant[2] = {{1, {constant}}}; int data = {data} + 1, one = 1;"
                                       "\n#define data (data - one)")
        self.assert_warms(version())
        for change in "code", "constant", "data":
            self.assertEqual(self.outcome(version(**{change: 1})), "failed", change)
        self.assertEqual(self.outcome(version()), "reused")

    def test_another_commit_and_other_debug_information_change_nothing(self):
        def version(commit, *options):
            source = Path(TOP, "sim/commit.c.in").read_text().replace("@COMMIT@", commit)
            return self.program("puts(sim_commit);", "-I" + TOP, "-Wl,--build-id", *options, before=source)
        self.assertEqual([self.outcome(version("0123456789ab")), self.outcome(version("ba9876543210-dirty", "-g"))],
                         ["ran", "reused"])

    def test_a_changed_library_runs_again(self):
        def library(result):
            self.compile("libgf.so", f"int gf_result(void) {{ return {result}; }}", "-shared", "-fPIC")
        library(0)
        test = self.program("return gf_result();", "-L.", "-lgf", f"-Wl,-rpath,{self.base}", before="int gf_result();")
        self.assert_warms(test)
        library(1)
        self.assertEqual(self.outcome(test), "failed")

    def test_other_arguments_variables_and_expectations_run_again(self):
        test = self.program('return argc > 1 || getenv("ANY_NAME");')
        self.assert_warms(test)
        for change in {"command": [*test.command, "word"]}, {"env": {"ANY_NAME": ""}}, {"expect": "a part"}:
            self.assertEqual(self.outcome(dataclasses.replace(test, **change)), "failed", change)
        for name, outcome in ("ANY_NAME", "failed"), ("CMOCKA_TEST_ABORT", "ran"), ("UNRELATED", "reused"):
            with mock.patch.dict(os.environ, {name: "1"}):
                self.assertEqual(self.outcome(test), outcome, name)

    def test_a_program_that_reads_a_fixture_always_runs(self):
        test = self.program("return fgetc(fopen(\"fixture\", \"r\")) != 'a';")
        for text, outcome in ("a", "ran"), ("a", "ran"), ("b", "failed"):
            (self.base / "fixture").write_text(text)
            self.assertEqual(self.outcome(test), outcome)

    def test_a_program_that_could_use_the_system_always_runs(self):
        for call in ("time(0)", "clock()", "pthread_create(0, 0, 0, 0)", "fork()", "getrandom(0, 0, 0)", "syscall(0)",
                     'fopen("", "")', 'system("")'):
            self.assertIsNone(passes.key_of(self.program(f"if (argc > 1) {call};")), call)
        self.assertIsNone(passes.key_of(self.program("", "-static")))

    def test_scripts_and_real_cases_always_run(self):
        test = self.program("")
        self.assertIsNone(passes.key_of(dataclasses.replace(test, scratch=True)))
        self.assertIsNone(passes.key_of(dataclasses.replace(test, command=[__file__])))

    def test_a_failure_or_a_skip_is_not_remembered(self):
        for code, outcome in (1, "failed"), (execute.EXIT_SKIPPED, "ran"):
            test = self.program(f"return {code};")
            self.assertEqual([self.outcome(test), self.outcome(test)], [outcome] * 2)

    def test_a_failure_of_a_fresh_run_removes_the_pass(self):
        test = self.program("")
        self.assert_warms(test)
        with mock.patch.object(execute, "spawn", return_value=(1, 0)):
            self.assertEqual(self.outcome(test, fresh=True), "failed")
        self.assert_warms(test)

    def test_a_program_that_a_build_has_replaced_is_not_credited_with_the_pass(self):
        self.assertEqual(self.outcome(self.program("return 1;"), meanwhile=lambda: self.program("")), "ran")
        self.assertEqual(self.outcome(self.program("return 1;")), "failed")

    def test_the_simulator_is_deterministic(self):
        sections = passes.loaded_sections(SIMULATION)
        self.assertEqual([name for name in passes.imports_of(sections) if not passes.HARMLESS.fullmatch(name)], [])

    def test_a_change_of_code_adds_the_deterministic_programs_and_those_without_a_row(self):
        bodies = {"mr-pure": "", "mr-clock": "time(0);", "new-clock": "time(0);", "selected": "", "done": ""}
        tests = {name: self.program(body, name=name) for name, body in bodies.items()}
        with mock.patch.object(run.catalog, "programs", return_value=tests.values()):
            further = run.further_programs(SimpleNamespace(tier="full", list=False, jobs=1), mock.Mock(),
                                           changed.Changes(["raft/raft.h"], ["unit/done"]), [tests["selected"]])
        self.assertEqual([test.name for test in further], ["unit/mr-pure", "unit/new-clock"])
        self.assertEqual([changed.Changes([path]).has_code for path in ("kv/proto/ops.h", "README.md")], [True, False])


class Options(unittest.TestCase):
    def is_fresh(self, words):
        with mock.patch.object(sys, "argv", ["test", *shlex.split(words)]):
            return run.parse_arguments().fresh

    def test_only_a_developers_plain_run_reuses_passes(self):
        for words in "", "--quick", "--gate", "--changed", "fs-ops":
            self.assertFalse(self.is_fresh(words), words)
        for words in "--fresh", "--long", "--repeat 2", "--record", "--load":
            self.assertTrue(self.is_fresh(words), words)

    def test_ci_and_the_nightly_run_execute_everything(self):
        for path, start in (".ci/run", "exec scripts/test"), (".github/workflows/nightly.yml", "command: scripts/test"):
            self.assertTrue(self.is_fresh(Path(TOP, path).read_text().split(start)[1].splitlines()[0]), path)


unittest.main()
