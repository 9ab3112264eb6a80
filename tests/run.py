#!/usr/bin/env python3
"""Builds and runs the tests. Without options it runs the basic ones, which need neither root nor a server: the labs,
the simulator, and a few cases on real processes and mounts.

The last line is 'N passed, N failed, N skipped'. The exit code is 0 if a test passed and none failed.
See docs/dev/TESTING.md."""
import argparse
import contextlib
import os
import sys
import textwrap
import time

from runner import budget, catalog, changed, closest, coverage, load, passes, platforms, scratch
from runner.build import (OPTIMIZED, QUICKSTART, SANITIZED, THREAD_SANITIZED, Build, build_releases, install_packages,
                          run_quietly, share_compiler_cache)
from runner.execute import Test, deadline
from runner.results import Results
from runner.schedule import record_durations, recorded_durations, run_queue

# After a failure, a case runs this many times more to measure its rate. Many failures at once are not due to chance.
FURTHER_RUNS = 5
RATES_MEASURED = 3
LEFT_TO_LONG = "fuzzing, full seed counts and state searches, full-size real cases, every program in both builds"


def make_parser():
    parser = argparse.ArgumentParser(prog="scripts/test", description=__doc__)
    tiers = parser.add_mutually_exclusive_group()
    tiers.add_argument("--quick", dest="tier", action="store_const", const="quick", default="basic",
                       help="run the fast unit tests and a few real cases, without sanitizers")
    tiers.add_argument("--gate", dest="tier", action="store_const", const="gate",
                       help="run what CI runs: lint, the test programs with sanitizers, the simulations, the labs, and "
                            "real cases from each area; this needs root, and installs no server")
    tiers.add_argument("--full", dest="tier", action="store_const", const="full",
                       help="add to --gate the other real cases, the slowest programs, the mutants and --tsan; this "
                            "installs up to 3.5 GB of packages, among them servers, which are left disabled")
    tiers.add_argument("--long", dest="tier", action="store_const", const="long", help="add to --full: " + LEFT_TO_LONG)
    tiers.add_argument("--tsan", action="store_true",
                       help="run the cases of reads and writes, or the named real cases, under ThreadSanitizer")
    tiers.add_argument("--old-kernel", action="store_true",
                       help="run the cases that depend on the kernel, or the named real cases, in QEMU's guests")
    tiers.add_argument("--systemd", action="store_true",
                       help="test the Debian package in booted containers: all or the named parts of tests/systemd/run")
    tiers.add_argument("--portable", action="store_true",
                       help="build the portable archives, and run all or the named parts of tests/portable/run")
    tiers.add_argument("--kubernetes", action="store_true",
                       help="run the provisioner and the Helm chart with real kubelets and pods, in private namespaces")
    tiers.add_argument("--arm64", action="store_true",
                       help="cross-build, run the fast unit tests under QEMU, and compare seeds with the native build")
    tiers.add_argument("--for", dest="sources", metavar="FILE", nargs="+",
                       help="run the cheapest tests that execute these source files, for at most about a minute each, "
                            "and stop at the first failure")
    tiers.add_argument("--coverage", nargs="?", choices=("write", "add", "check"), const="write",
                       help="write the table that --for uses, from an instrumented run of the gate's tests; add only "
                            "the rows of new files, from the named tests; or check that it has all files and no "
                            "obsolete test")
    parser.add_argument("--guest", metavar="NAME", action="append",
                        help=f"with --old-kernel, boot only this one of {', '.join(platforms.GUESTS)}, or the kernel "
                             "that is unpacked in this directory")
    parser.add_argument("--distro", metavar="NAME",
                        help="run the quickstart and the tests of the last commit in a fresh root of Debian 12, 13 or "
                             "unstable")
    parser.add_argument("--changed", action="store_true",
                        help="run the tests of --for the changed files, and if they pass, those of their folders and "
                             "all deterministic programs, without sanitizers")
    parser.add_argument("--since", metavar="REV", help="with --changed, compare with REV instead of the last commit")
    parser.add_argument("--fresh", action="store_true",
                        help="also run the deterministic programs that have passed before and are unchanged; --long, "
                             "--repeat, --load and --record always do")
    parser.add_argument("--repeat", metavar="N", type=int, default=1,
                        help="run each test N times; every run must pass")
    parser.add_argument("--load", action="store_true", help="keep every core busy while the tests run")
    parser.add_argument("--record", action="store_true",
                        help="save the durations of the tests that pass in tests/runner/durations.txt")
    parser.add_argument("--real", action="store_true", help="run only the cases on real processes and mounts")
    parser.add_argument("--build-dir", metavar="DIR", type=os.path.realpath,
                        help="use only this existing build directory, and install no packages")
    parser.add_argument("--jobs", metavar="N", type=int, default=len(os.sched_getaffinity(0)),
                        help="use N cores (default: all)")
    parser.add_argument("--list", action="store_true", help="print the selected tests instead of running them")
    parser.add_argument("names", metavar="NAME", nargs="*",
                        help="run only tests whose name contains NAME, from any tier; NAME$ matches the end of a name")
    return parser


def check_platform(parser, args):
    if args.distro is not None and not platforms.suite_of(args.distro):
        parser.error(f"--distro needs 12, 13 or unstable, not '{args.distro}'")
    selects = args.list or args.real or args.changed or args.record
    if args.distro and (selects or args.build_dir or args.arm64 or args.old_kernel or args.systemd):
        parser.error("--distro can be combined only with names, --quick, --gate, --full and --long")
    if (args.repeat != 1 or args.load) and (args.distro or args.arm64 or args.old_kernel or args.systemd):
        parser.error("--repeat and --load cannot be combined with --distro, --arm64, --old-kernel or --systemd")
    if args.portable and (selects or args.build_dir or args.distro or args.repeat != 1 or args.load):
        parser.error("--portable can be combined only with the names of its parts")
    if args.tsan and (args.build_dir or args.changed or args.distro):
        parser.error("--tsan cannot be combined with --build-dir, --changed or --distro")
    if args.arm64 and selects:
        parser.error("--arm64 can be combined only with names, --build-dir and --jobs")
    if args.kubernetes and (selects or args.names or args.distro):
        parser.error("--kubernetes can be combined only with --build-dir and --jobs")
    if args.guest and not args.old_kernel:
        parser.error("--guest needs --old-kernel")
    if args.old_kernel and args.list:
        parser.error("--list cannot be combined with --old-kernel; use --list sharing-")
    if args.systemd and (args.list or args.real or args.build_dir):
        parser.error("--systemd builds its own packages, and can be combined only with the names of its parts")


def implied_tier(args):
    """The tier of a command that names none. Repeating a basic test must not install the packages of the full suite."""
    if args.arm64:
        return "quick"
    return "full" if args.changed or args.sources or args.real or not set(args.names) <= catalog.BASIC else "basic"


def parse_arguments():
    parser = make_parser()
    args = parser.parse_intermixed_args()
    check_platform(parser, args)
    if args.changed and (args.names or args.old_kernel or args.systemd):
        parser.error("--changed cannot be combined with names, --old-kernel or --systemd")
    if args.sources and (args.names or args.changed or args.distro):
        parser.error("--for cannot be combined with names, --changed or --distro")
    if args.since and not args.changed:
        parser.error("--since needs --changed")
    if args.record and (args.load or args.tier == "long"):
        parser.error("--record cannot be combined with --load or --long, because they change the durations")
    if args.kubernetes:
        args.real, args.names = True, ["real/kubernetes$", "real/chart$", "real/chart-values$"]
    args.real |= args.tsan
    if args.tier == "basic":
        args.tier = implied_tier(args)
    args.fresh |= args.tier == "long" or args.repeat != 1 or args.load or args.record
    args.one_build = args.tier in ("basic", "quick") or args.changed or bool(args.sources)
    if args.jobs < 1 or args.repeat < 1:
        parser.error("--jobs and --repeat must be at least 1")
    if args.build_dir and not os.path.exists(os.path.join(args.build_dir, "build.ninja")):
        parser.error(f"{args.build_dir} is not a build directory; create it with scripts/build DIR")
    return args


def select_programs(args, main, selection):
    """Maps each build to the programs that run in it. Only --long runs every program in both builds."""
    if args.real:
        return {main: []}
    if args.build_dir or args.one_build:
        return {main: catalog.programs(main, selection, lambda suites: True)}
    sanitized, both = Build(*SANITIZED), args.tier == "long"
    return {main: catalog.programs(main, selection, lambda suites: both or "unit" not in suites),
            sanitized: catalog.programs(
                sanitized, selection, lambda suites: suites & catalog.SANITIZED or (both and "mutants" not in suites))}


def targets_of(tests):
    return [target for test in tests for target in test.targets]


def further_programs(args: argparse.Namespace, main: Build, changes: changed.Changes,
                     selected: list[Test]) -> list[Test]:
    """Returns the programs that run after any change of C code. Only a built program shows if it is deterministic."""
    others = [test for test in catalog.programs(main, catalog.Selection(args.tier, []), lambda suites: True)
              if test not in selected and test.name not in changes.done]
    with contextlib.redirect_stdout(sys.stderr if args.list else sys.stdout):
        main.make(targets_of(others), args.jobs)
    return [test for test in others if passes.is_deterministic(test) or not changed.has_row(test.name)]


def measure_rates(results, jobs):
    """Runs the failed cases again to tell a constant failure from a rare one. They count as failed in any event."""
    failed = [run for run in results.failed if run.test.scratch and not str(run.outcome).startswith("time limit")]
    if failed and len(results.failed) <= RATES_MEASURED:
        print(f"running each failed case {FURTHER_RUNS} more times, only to report its rate", flush=True)
        run_queue([run.test.repetition("rate") for run in failed], jobs, results.add_to_rate, FURTHER_RUNS)


def is_whole_tier(args):
    narrowed = args.names or args.changed or args.sources or args.real or args.build_dir
    return args.tier in ("gate", "full", "long") and not narrowed


def is_gate(args):
    return args.tier == "gate" and is_whole_tier(args)


def main_build(args: argparse.Namespace) -> Build:
    if args.build_dir:
        return Build(args.build_dir)
    return Build(*(THREAD_SANITIZED if args.tsan else QUICKSTART if args.one_build else OPTIMIZED))


def run_tests(args, selection, base, results, phases):
    with phases.timing("builds"):
        main = main_build(args)
        by_build = select_programs(args, main, selection)
        if isinstance(selection.changes, changed.Changes) and selection.changes.has_code and not args.real:
            by_build[main] += further_programs(args, main, selection.changes, by_build[main])
        if is_whole_tier(args):
            build = main if is_gate(args) else Build(*THREAD_SANITIZED)     # The gate only names these as left out.
            by_build.setdefault(build, []).extend(catalog.cases(build, selection, base, tsan=True))
    programs = [test for tests in by_build.values() for test in tests]
    lint = [] if args.real else list(catalog.lint(main, selection))
    fuzzers = list(catalog.fuzzers(selection)) if args.tier == "long" and not (args.real or args.build_dir) else []
    cases = list(catalog.cases(main, selection, base, main.finds_races))
    selection.require_matches()
    is_closest = isinstance(selection.changes, closest.Closest)
    queue = selection.changes.arrange(programs + cases) if is_closest else programs + fuzzers + cases
    if args.list:
        sys.stdout.writelines(test.name + "\n" for test in lint + queue)
        return
    if is_gate(args) and not args.record:
        budget.require_durations((test.name for test in programs + cases), recorded_durations())
    # The compilers and the linters finish before the first test starts, so that they cannot make one late.
    for_cases = targets_of(cases) if args.names or args.one_build or main.finds_races else main.tools()
    with phases.timing("builds"):
        for build, tests in by_build.items():
            build.make(targets_of(tests) + (for_cases if build is main else []), args.jobs)
        if fuzzers:
            run_quietly([catalog.FUZZ, *(test.targets[0] for test in fuzzers), "0"])
        build_releases(release for test in cases for release in test.releases)
    with phases.timing("lint"):
        run_queue(lint, args.jobs, results.add)
    with load.busy_processors() if args.load else contextlib.nullcontext():
        with phases.timing("tests"):
            earlier = passes.Passes(results.add)
            run_queue(queue if args.fresh else earlier.reuse(queue), args.jobs, earlier.add, args.repeat,
                      until_failure=is_closest)
        if is_whole_tier(args) and args.repeat == 1:
            measure_rates(results, args.jobs)
    if args.record:
        existing = {*selection.left_out, *(run.test.name for run in results.runs)}
        record_durations(results.runs, existing if is_whole_tier(args) else None)


def selections(args):
    """Each one runs only if the earlier ones have passed."""
    if args.sources:
        return [catalog.Selection(args.tier, [], closest.of_arguments(args.sources))]
    if not args.changed:
        return [catalog.Selection(args.tier, args.names)]
    first = closest.Closest(changed.files_since(args.since or "HEAD"), closest.read())
    return [catalog.Selection(args.tier, [], changes) for changes in (first, changed.Changes(first.files, first.names))]


def packages_for(args):
    if args.sources:
        return ["--basic-tests" if args.list else "--gate"]
    if args.kubernetes:
        return ["--basic-tests", "--kubernetes"]
    if args.arm64:
        return ["--basic-tests", "--arm64"]
    if args.tier == "basic" or args.list:
        return ["--basic-tests"]
    if args.tier == "gate" and (args.record or not args.names):
        return ["--gate"]
    return ["--quick-tests" if args.tier == "quick" and not (args.names or args.changed) else "--tests"]


def print_left_out(selection):
    for tier, more in ("full", []), ("long", [LEFT_TO_LONG]):
        names = sorted(name for name, its_tier in selection.left_out.items() if its_tier == tier)
        if names or (more and selection.tier != tier):
            text = f"left to --{tier} ({len(names)} tests): " + "; also ".join(filter(None, [", ".join(names), *more]))
            print(textwrap.fill(text, 120, subsequent_indent="    ", break_on_hyphens=False))


def print_budget(results, phases):
    print("\n".join(phases.table()))
    if stale := budget.stale_records(results.passed, recorded_durations()):
        print("some tests took far more processor time than recorded; on the reference machine, run",
              budget.record_command(stale))


def summarize(args, selection, results, phases, seconds):
    print()
    if args.repeat > 1:
        results.print_repetitions()
    if selection.changes:
        print(f"selected by {len(selection.changes.files)} files; --full tests everything")
    elif selection.tier in ("basic", "quick") and not selection.words:
        print(f"left to --gate, --full and --long: sanitizers and {len(selection.left_out)} tests")
    elif not selection.words:
        print_left_out(selection)
    if is_gate(args):
        print_budget(results, phases)
    print(f"all tests took {seconds:.0f} s")
    results.print_verdict()


def main():
    if sys.argv[1:2] == ["--clean-up"]:
        return scratch.clean_up(int(sys.argv[2]), sys.argv[3])
    args = parse_arguments()
    deadline(0)     # This rejects a bad factor before anything is installed.
    if args.coverage:
        return coverage.command(args)
    if args.systemd:
        return platforms.run_under_systemd(args.names)
    if args.portable:
        return platforms.run_portable(args.names)
    if args.distro:
        return platforms.run_in_distro(args)
    if args.kubernetes:
        platforms.provide_kubernetes(may_install=not args.build_dir)
    phases = budget.Phases()
    if not args.build_dir:
        with phases.timing("packages"):
            install_packages(*packages_for(args))
    share_compiler_cache()
    if args.old_kernel:
        return platforms.run_on_old_kernel(args)
    stages = selections(args)
    start, results = time.monotonic(), Results()
    with scratch.directory(results) as base:
        if args.arm64:
            platforms.run_on_arm64(args, stages[0], results)
        else:
            for selection in stages:
                if not results.failed:
                    run_tests(args, selection, base, results, phases)
    if args.list:
        return 0
    summarize(args, stages[-1], results, phases, time.monotonic() - start)
    return 1 if results.failed or not results.passed else 0


if __name__ == "__main__":
    sys.exit(main())
