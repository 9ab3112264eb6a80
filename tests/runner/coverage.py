"""scripts/test --coverage: runs the gate's tests in an instrumented build, and writes the table of closest.py."""
import collections
import os
import re
import statistics
import subprocess
import sys
from pathlib import Path

from . import TOP, catalog, closest, scratch
from .build import QUICKSTART, Build, builder, install_packages, run_quietly, share_compiler_cache
from .results import Results
from .schedule import LEAST_CORES, recorded_durations, run_queue

DIRECTORY = "build-coverage"
# A program that costs more than this is measured and chosen by its parts, if QFS_ONLY can select them.
SPLIT_SECONDS = 8
# Shorter records are too coarse to compare the speeds of two machines.
COMPARABLE_SECONDS = 2


def instrumented_build():
    tracer = os.path.join(TOP, DIRECTORY, "trace_blocks.o")
    run_quietly(["mkdir", "-p", DIRECTORY], **builder())
    run_quietly(["cc", "-O2", "-fPIC", "-c", "tests/runner/trace_blocks.c", "-o", tracer], **builder())
    return Build(DIRECTORY, "-Dc_args=-g1 -fsanitize-coverage=trace-pc", f"-Dc_link_args={tracer}",
                 f"-Dcpp_link_args={tracer}")


def all_tests(build, tier, base):
    selection = catalog.Selection(tier, [])
    programs = catalog.programs(build, selection, lambda suites: True)
    return [*(test for test in programs if test.command[0].startswith(build.path)),
            *catalog.cases(build, selection, base)]


def executed_addresses(test, program):
    record = Path(test.env["QFS_COVERAGE"], str(os.path.getsize(program)))
    # A slot holds the address after a call, so the byte before the slot belongs to that call.
    return [4 * slot.start() - 1 for slot in re.finditer(b"\1", record.read_bytes())] if record.exists() else []


def source_lines(program, addresses):
    """Maps the addresses that belong to the product to their files and line numbers."""
    places = subprocess.check_output(["addr2line", "-e", program], text=True,
                                     input="".join(f"{address:x}\n" for address in addresses))
    found = ((address, re.match(r"(/.*):(\d+)", place)) for address, place in zip(addresses, places.splitlines()))
    lines = ((address, os.path.relpath(match[1], TOP), int(match[2])) for address, match in found if match)
    return {address: (sys.intern(path), number) for address, path, number in lines if closest.is_source(path)}


def executed_lines(build, tests):
    """Maps the name of each test to the numbers of the lines that it has executed in each file."""
    lines = {test.name: collections.defaultdict(tuple) for test in tests}
    for target in {target for test in tests for target in test.targets}:
        program = os.path.join(build.path, target)
        executed = {test.name: executed_addresses(test, program) for test in tests if target in test.targets}
        places = source_lines(program, list(set().union(*executed.values())))
        for name, addresses in executed.items():
            by_file = collections.defaultdict(set)
            for path, number in filter(None, map(places.get, addresses)):
                by_file[path].add(number)
            for path, numbers in by_file.items():
                lines[name][path] = tuple(numbers.union(lines[name][path]))
    return lines


def costs(runs, durations):
    """Maps each test to its processor seconds on the machine of the recorded durations.

    A test without a record of its own is scaled by the speeds of the two machines. Waiting counts in part, but never
    beyond the record, so that a busy machine gives the same costs."""
    ratios = [durations[run.test.name][1] / run.cpu for run in runs
              if run.cpu and durations.get(run.test.name, (0, 0))[1] >= COMPARABLE_SECONDS]
    scale = statistics.median(ratios or [1])

    def cost(run):
        name, program = run.test.name, closest.whole_of(run.test.name)
        longest, most = durations.get(program) or durations.get(program.replace("unit/", "asan/")) or \
            (run.seconds, run.cpu * scale)
        return max(most if name in durations else min(most, run.cpu * scale), min(run.seconds, longest) * LEAST_CORES)

    return {run.test.name: cost(run) for run in runs}


def parts_of(run):
    """Returns the names of the stories that a program has run, or else those of its cmocka tests."""
    stories, tests = (set(re.findall(rf"^\[ {word} +\] (\w+)$", run.output, re.M)) for word in ("STORY", "RUN"))
    return sorted(stories or tests)


def can_split(run):
    return not run.test.scratch and parts_of(run) and b"QFS_ONLY\0" in Path(run.test.command[0]).read_bytes()


def measure(names, jobs, base, results):
    """Returns a closest.Covering for each test that has passed."""
    build, named = instrumented_build(), catalog.Selection("gate", names)
    tests = [test for test in all_tests(build, "gate", base) if named.includes(test.name, "gate")]
    named.require_matches()
    build.make([target for test in tests for target in test.targets], jobs)

    def trace(tests):
        for test in tests:
            test.env["QFS_COVERAGE"] = os.path.join(base, "coverage", test.name)
            os.makedirs(test.env["QFS_COVERAGE"])
        run_queue(tests, jobs, results.add)
        return costs(results.passed, recorded_durations())

    cost = trace(tests)
    split = [run for run in results.passed if cost[run.test.name] > SPLIT_SECONDS and can_split(run)]
    cost = trace([run.test.part(name) for run in split for name in parts_of(run)])
    runs = {run.test.name: run for run in results.passed if run not in split}
    lines = executed_lines(build, [run.test for run in runs.values()])
    return {name: closest.Covering(cost[name], lines[name], len(parts_of(run)) or 1) for name, run in runs.items()}


def check():
    tests = {test.name for test in all_tests(Build(*QUICKSTART), "long", "")}
    if stale := closest.staleness(closest.read(), closest.source_files(), tests):
        sys.exit("\n".join([*stale, "test: tests/runner/closest.txt is out of date; run sudo scripts/test --coverage"]))
    print("tests/runner/closest.txt is up to date")


def command(args):
    """Does all that --coverage asks, and returns the exit code."""
    others = args.changed, args.distro, args.build_dir, args.list, args.real, args.record, args.load, args.repeat != 1
    if any(others) or bool(args.names) != (args.coverage == "add"):
        sys.exit("test: use --coverage, --coverage add NAME... or --coverage check, with no other option than --jobs")
    install_packages("--basic-tests" if args.coverage == "check" else "--gate")
    share_compiler_cache()
    if args.coverage == "check":
        return check()
    results = Results()
    with scratch.directory(results) as base:
        coverings = measure(args.names, args.jobs, base, results)
    kept = closest.read() if args.coverage == "add" else {}
    existing = {test.name for test in all_tests(instrumented_build(), "long", "")}
    table = closest.with_rows_for(closest.source_files(), coverings, closest.without_obsolete(kept, existing))
    closest.write(table)
    for path in sorted(path for path in table if path not in kept and not table[path]):
        print(f"none of these tests executes {path}")
    print("\nwrote tests/runner/closest.txt" + (", without the tests that failed" if results.failed else ""))
    results.print_verdict()
    return 1 if results.failed else 0
