#!/usr/bin/env python3
"""Builds and runs the tests: lint, unit tests, simulations, and cases on real processes and mounts.

The last line is 'N passed, N failed, N skipped'. The exit code is 0 if a test passed and none failed.
See docs/TESTING.md."""
import argparse
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time

from runner import TOP, catalog, processes
from runner.build import Build, run_quietly
from runner.execute import Results, run_all

# Line tables are enough for stack traces, and they compile much faster than full debug information.
OPTIONS = ("-Dwerror=true", "-Ddebug=false")
OPTIMIZED = ("build-test", *OPTIONS, "-Doptimization=2", "-Dc_args=-g1")
# GCC reports these two warnings for correct code when sanitizers are on.
SANITIZED = ("build-asan", *OPTIONS, "-Doptimization=1", "-Db_sanitize=address,undefined",
             "-Dc_args=-g1 -Wno-format-truncation -Wno-maybe-uninitialized")
LEFT_TO_LONG = "fuzzing, full seed counts and state searches, full-size real cases, every program in both builds"


def parse_arguments():
    parser = argparse.ArgumentParser(prog="scripts/test", description=__doc__)
    tiers = parser.add_mutually_exclusive_group()
    tiers.add_argument("--quick", dest="tier", action="store_const", const="quick", default="default",
                       help="run only the fast programs and a few real cases, without sanitizers")
    tiers.add_argument("--long", dest="tier", action="store_const", const="long", help="add " + LEFT_TO_LONG)
    tiers.add_argument("--old-kernel", action="store_true",
                       help="run the sharing cases, or the named real cases, on Debian's kernel under QEMU")
    tiers.add_argument("--systemd", action="store_true",
                       help="install the Debian package on three containers that run systemd, and test it there")
    parser.add_argument("--real", action="store_true", help="run only the cases on real processes and mounts")
    parser.add_argument("--build-dir", metavar="DIR", type=os.path.realpath,
                        help="use only this existing build directory, and install no packages")
    parser.add_argument("--jobs", metavar="N", type=int, default=len(os.sched_getaffinity(0)),
                        help="use N cores (default: all)")
    parser.add_argument("--list", action="store_true", help="print the selected tests instead of running them")
    parser.add_argument("names", metavar="NAME", nargs="*",
                        help="run only tests whose name contains NAME, from any tier; NAME$ matches the end of a name")
    args = parser.parse_intermixed_args()
    if args.old_kernel and args.list:
        parser.error("--list cannot be combined with --old-kernel; use --list sharing-")
    if args.systemd and (args.list or args.names or args.real or args.build_dir):
        parser.error("--systemd runs one test, builds its own packages, and takes no other arguments")
    if args.jobs < 1:
        parser.error("--jobs must be at least 1")
    if args.build_dir and not os.path.exists(os.path.join(args.build_dir, "build.ninja")):
        parser.error(f"{args.build_dir} is not a build directory; create it with scripts/build DIR")
    return args


def select_programs(args, main, selection):
    """Maps each build to the programs that run in it. The default tier runs each program in one build only."""
    if args.real:
        return {main: []}
    if args.build_dir or args.tier == "quick":
        return {main: catalog.programs(main, selection, lambda suites: True)}
    sanitized, both = Build(*SANITIZED), args.tier == "long"
    return {main: catalog.programs(main, selection, lambda suites: both or "unit" not in suites),
            sanitized: catalog.programs(sanitized, selection,
                                        lambda suites: "unit" in suites or (both and "mutants" not in suites))}


def run_tests(args, selection, base, results):
    main = Build(args.build_dir) if args.build_dir else Build(*OPTIMIZED)
    by_build = select_programs(args, main, selection)
    programs = [test for tests in by_build.values() for test in tests]
    programs += [] if args.real else catalog.lint(main, selection)
    fuzzers = list(catalog.fuzzers(selection)) if args.tier == "long" and not (args.real or args.build_dir) else []
    cases = list(catalog.cases(main, selection, base))
    if selection.unmatched:
        sys.exit(f"test: no test matches {', '.join(sorted(selection.unmatched))}; see scripts/test --long --list")
    if args.list:
        print("\n".join(test.name for test in programs + fuzzers + cases))
        sys.exit(0)
    for build, tests in by_build.items():
        targets = [target for test in tests for target in test.targets]
        if build is main:
            targets += [target for test in cases for target in test.targets] if args.names else main.tools()
        build.make(targets, args.jobs)
    if fuzzers:
        run_quietly([catalog.FUZZ, *(test.targets[0] for test in fuzzers), "0"])
    run_all(programs + fuzzers, args.jobs + 1, results)
    run_all(cases, args.jobs + 2, results)      # Most cases spend their time waiting.


def run_on_old_kernel(args):
    if not args.build_dir:
        run_quietly([os.path.join(TOP, "scripts", "setup"), "--old-kernel"])
    build = Build(args.build_dir) if args.build_dir else Build(*OPTIMIZED)
    build.make(["quorumfs"], args.jobs)
    binary = os.path.join(TOP, args.build_dir or OPTIMIZED[0], "quorumfs")
    return subprocess.run([os.path.join(TOP, "tests", "old-kernel", "run"), binary, *args.names]).returncode


def run_under_systemd():
    if os.geteuid() != 0:
        sys.exit("test: --systemd needs root")
    cache = os.path.join(TOP, "build-systemd")
    run_quietly([os.path.join(TOP, "scripts", "setup"), "--package", "--systemd"])
    return (subprocess.run([os.path.join(TOP, "tests", "systemd", "prepare"), cache]).returncode or
            subprocess.run([os.path.join(TOP, "tests", "systemd", "run"), cache]).returncode)


def summarize(selection, results, seconds):
    print(f"\nall tests took {seconds:.0f} s")
    if selection.tier == "quick" and not selection.words:
        print(f"left to a run without --quick: sanitizers and {len(selection.left_out)} tests")
    if selection.tier == "default" and not selection.words:
        print("left to --long:", ", ".join([LEFT_TO_LONG, *sorted(selection.left_out)]))
    for name in results.skipped:
        print("skipped:", name)
    for name in results.failed:
        print("FAILED:", name)
    print(f"{len(results.passed)} passed, {len(results.failed)} failed, {len(results.skipped)} skipped")


def clean_up_on_signals(base):
    """The handler replaces the process, which stops the threads that would otherwise start more tests."""
    def handler(number, _frame):
        os.execv(sys.executable, [sys.executable, os.path.abspath(__file__), "--clean-up", str(number), base])

    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) != signal.SIG_IGN:      # nohup ignores SIGHUP.
            signal.signal(number, handler)


def clean_up(number, base):
    processes.kill_descendants()
    processes.reap(base)
    shutil.rmtree(base, ignore_errors=True)
    print("interrupted: all test processes were stopped and their mounts removed")
    return 128 + number


def main():
    if sys.argv[1:2] == ["--clean-up"]:
        return clean_up(int(sys.argv[2]), sys.argv[3])
    args = parse_arguments()
    if args.systemd:
        return run_under_systemd()
    if not args.build_dir and subprocess.run([os.path.join(TOP, "scripts", "setup"), "--tests"]).returncode:
        return 1
    if args.old_kernel:
        return run_on_old_kernel(args)
    start, results, selection = time.monotonic(), Results(), catalog.Selection(args.tier, args.names)
    base = tempfile.mkdtemp(prefix="quorumfs-test-", dir=os.environ.get("TMPDIR", "/var/tmp"))
    clean_up_on_signals(base)
    try:
        run_tests(args, selection, base, results)
    finally:
        if not any(name.startswith("real/") for name in results.failed):
            shutil.rmtree(base, ignore_errors=True)
    summarize(selection, results, time.monotonic() - start)
    return 1 if results.failed or not results.passed else 0


if __name__ == "__main__":
    sys.exit(main())
