#!/usr/bin/env python3
"""usage: execute_test.py QUORUMFS

Runs small cases through the runner's queue, to test its measurements, its deadlines and its reports."""
import contextlib
import io
import json
import os
import re
import socket
import sys
import tempfile
import unittest
import unittest.mock
from pathlib import Path

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
import run  # noqa: E402
from runner import TOP, catalog, execute, load, results, schedule  # noqa: E402

QFS = os.path.realpath(sys.argv.pop())
RACY = """
#include <pthread.h>
#include <signal.h>
static long shared, done;
static void *run(void *arg)
{
    shared++;
    __atomic_store_n(&done, 1, __ATOMIC_RELAXED);
    return arg;
}
int main(void)
{
    pthread_t thread;
    pthread_create(&thread, 0, run, 0);
    while (!__atomic_load_n(&done, __ATOMIC_RELAXED)) continue;
    shared++;
    raise(SIGKILL);
}
"""


class Cases(unittest.TestCase):
    def setUp(self):
        self.base = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.results = results.Results()
        self.printed = self.enterContext(contextlib.redirect_stdout(io.StringIO()))

    def case(self, script, limit=100, **env):
        """The script begins in line 2."""
        path = self.base / "case.sh"
        path.write_text(f'. "$TOP/tests/real/lib/lib.sh"\n{script}\n')
        return execute.Test("real/case", ["bash", str(path)], str(self.base / "case.log"), limit,
                            {"QFS": QFS, "TOP": TOP, "NEEDS": "nothing", **env}, str(self.base / "case"), scratch=True)

    def run_case(self, test, repeat=1):
        schedule.run_queue([test], 2, self.results.add, repeat)
        return self.results.runs[-1]

    def program(self, name, script):
        return execute.Test(name, ["sh", "-c", script], str(self.base / f"{name}.log"), 100)

    def test_the_closest_tests_run_in_order_until_one_fails(self):
        tests = [self.program("first", "true"), self.program("second", "false"), self.program("third", "true")]
        tests[2].limit *= 2     # Otherwise this one would start first.
        schedule.run_queue(tests, 1, self.results.add, until_failure=True)
        self.assertEqual([run.test.name for run in self.results.runs], ["first", "second"])

    def test_a_part_fails_if_its_program_does_not_run_it(self):
        program = self.program("parts", '[ "$QFS_ONLY" != present ] || echo "[ RUN      ] present"')
        self.assertEqual([self.run_case(program.part(name)).failed for name in ("present", "absent")], [False, True])

    def verdict(self):
        with contextlib.redirect_stdout(io.StringIO()) as text:
            self.results.print_verdict()
        return text.getvalue()

    def test_a_failure_shows_the_assertion_the_status_the_logs_and_the_load(self):
        self.run_case(self.case('up --no-mount --nodes 1\ncheck() { test "$(kv list)" = absent; }\n'
                                'seq 500\ncheck >/dev/null 2>&1'))
        text = self.verdict()
        self.assertRegex(text, r'assertion:\n.*exit code 1 from: test "\$\(kv list\)" = absent')
        self.assertRegex(text, r"at \S+case.sh:3\n.*at \S+case.sh:5\n")
        status = json.loads(re.search(r'^    \| (\{ "leader".*)', text, re.M)[1])
        self.assertEqual([member["role"] for member in status["members"]], ["leader"])
        self.assertRegex(text, r"## the end of \S+/log/n1.log\n(.*\n)*.*leader of term 1")
        self.assertRegex(text, r"load:\n.*load average \d")
        self.assertTrue(text.endswith("\n0 passed, 1 failed, 0 skipped\n"), text)

    def test_a_failure_sends_nothing_to_a_recorded_port_of_the_host(self):
        server = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        server.setblocking(False)
        self.run_case(self.case('record() { mkdir "$1"; printf "quorumfs cluster 1\\n1 $2\\n" >"$1/cluster"; }\n'
                                f'for dir in "$D" unpacked; do record $dir 127.0.0.1:{server.getsockname()[1]}; done\n'
                                'record own unix:n1.sock\nfalse'))
        self.assertRaises(BlockingIOError, server.accept)
        self.assertEqual(re.findall(r"## the status of \S+/(\w+)", self.verdict()), ["own"])

    def test_a_late_case_shows_what_it_waited_for(self):
        # The node starts before the case's time does.
        cluster = self.base / "cluster"
        self.addCleanup(os.system, f"'{QFS}' down --dir '{cluster}' >/dev/null")
        self.assertEqual(os.system(f"'{QFS}' up --no-mount --nodes 1 --dir '{cluster}' >/dev/null"), 0)
        late = self.run_case(self.case(f"C={cluster}\nsleep 1000 >/dev/null", limit=3))
        self.assertRegex(late.outcome, "time limit")
        self.assertRegex(self.verdict(), r'(?s)the time limit ended: sleep 1000.*"role": "leader"')

    def test_a_missed_deadline_shows_the_last_output(self):
        self.run_case(self.case("until_ok 0 sh -c 'echo not $((6 * 7)); false'"))
        self.assertIn("not 42", self.verdict())

    def test_a_race_in_a_killed_daemon_fails_its_case(self) -> None:
        (self.base / "racy.c").write_text(RACY)
        case = self.case("cc -fsanitize=thread -pthread -o racy ../racy.c || skip no ThreadSanitizer\n"
                         "./racy 2>/dev/null || true")
        racy = self.run_case(catalog.under_tsan(case))
        if racy.outcome == execute.EXIT_SKIPPED or "setarch: " in racy.output:      # Containers can forbid it.
            self.skipTest(racy.output)
        self.assertEqual(racy.outcome, "ThreadSanitizer has made a report")
        self.assertRegex(self.verdict(), "SUMMARY: ThreadSanitizer: data race")

    def test_a_skip_is_repeated_at_the_end_with_its_reason(self):
        self.run_case(self.case("skip no such kernel"))
        self.assertEqual(self.verdict(), "skipped: real/case: no such kernel\n0 passed, 0 failed, 1 skipped\n")

    def test_further_runs_do_not_turn_a_failure_into_a_pass(self):
        self.run_case(self.case(f"echo >>{self.base}/runs; [ $(wc -l <{self.base}/runs) -gt 2 ]"))
        run.measure_rates(self.results, 2)
        self.assertRegex(self.verdict(), "failed in 1 of 5 further runs.*\n0 passed, 1 failed, 0 skipped\n$")

    def test_each_repetition_counts_and_a_failed_one_keeps_its_files(self):
        self.run_case(self.case(f"echo >>{self.base}/runs; touch kept; [ $(wc -l <{self.base}/runs) != 2 ]"), repeat=4)
        self.assertRegex(self.verdict(), "3 passed, 1 failed")
        self.assertEqual(list(self.base.glob("*/kept")), [self.base / "case.2/kept"])

    def test_the_time_of_a_daemon_is_counted(self):
        spin = "import os, time\nwhile time.process_time() < 1: pass\nopen('done', 'w').write(str(os.getpid()))"
        measured = self.run_case(self.case(f'setsid -f python3 -c "{spin}"\nuntil_ok 60 test -s done\n'
                                           'until_ok 60 sh -c "! kill -0 $(cat done)"'))
        self.assertEqual(measured.outcome, 0, measured.output)
        self.assertGreaterEqual(measured.cpu, 1)

    def test_all_deadlines_share_one_factor(self):
        with unittest.mock.patch.dict(os.environ, QFS_DEADLINE_FACTOR="30"):
            scaled = self.run_case(self.case("python3 -c 'import deadlines; print(deadlines.scaled(2))'\n"
                                             "within 1 sleep 2\nfrom=$SECONDS\n"
                                             'later() { ((SECONDS > from + 2)); }\nuntil_ok 1 later', limit=1))
        self.assertEqual((scaled.outcome, scaled.output), (0, "60\n"))
        for factor in "0", "1.5", "fast":
            with unittest.mock.patch.dict(os.environ, QFS_DEADLINE_FACTOR=factor):
                self.assertRaisesRegex(SystemExit, "whole number", execute.deadline, 1)

    def test_a_case_must_declare_the_release_that_it_runs(self):
        self.run_case(self.case('"$TOP/tests/real/old/build.sh" 0.4.0', QFS_DECLARED_RELEASE="none"))
        self.assertIn("needs the header '# release: 0.4.0'", self.verdict())


class Queue(unittest.TestCase):
    DURATIONS = {"busy": (10, 10), "also-busy": (10, 10), "waits": (10, 1), "half": (10, 5), "alone": (10, 1)}

    def next_of(self, waiting, running):
        waiting, running = ([execute.Test(name, [], "", 1, alone=name == "alone") for name in names.split()]
                            for names in (waiting, running))
        test = schedule.next_test(waiting, running, 2, self.DURATIONS)
        return test and test.name

    def test_a_test_starts_while_part_of_a_core_is_idle(self):
        self.assertEqual(self.next_of("also-busy waits", "busy half"), "also-busy")
        self.assertIsNone(self.next_of("waits", "busy also-busy"))

    def test_an_unknown_test_counts_as_a_whole_core(self):
        self.assertIsNone(self.next_of("waits", "busy new"))

    def test_no_test_runs_beside_itself_or_beside_one_that_must_be_alone(self):
        self.assertEqual(self.next_of("waits half", "waits"), "half")
        self.assertIsNone(self.next_of("alone", "waits"))
        self.assertIsNone(self.next_of("waits", "alone"))
        self.assertEqual(self.next_of("alone", ""), "alone")

    def test_the_load_covers_each_core_and_ends(self):
        with load.busy_processors() as loops:
            self.assertEqual([loop.poll() for loop in loops], [None] * len(loops))
            self.assertEqual(sorted(core for loop in loops for core in os.sched_getaffinity(loop.pid)),
                             sorted(os.sched_getaffinity(0)))
        self.assertNotIn(None, [loop.poll() for loop in loops])


unittest.main()
