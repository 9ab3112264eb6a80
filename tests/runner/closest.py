"""Leads from a source file to the cheapest tests that execute it. scripts/test --coverage writes the table."""
import collections
import heapq
import itertools
import os
import re
import subprocess
import sys
from pathlib import Path

from . import TOP

TABLE = os.path.join(TOP, "tests", "runner", "closest.txt")
HEADING = "# The numbers of the tests, and then the closest tests of each file. scripts/test --coverage writes this.\n"
BUDGET_SECONDS = 60
# Linking and starting a program, and starting one more part of it, take about this long.
PROGRAM_OVERHEAD_SECONDS = 0.2
PART_OVERHEAD_SECONDS = 0.05
# These weights were fitted to the tests that the mutants name.
REPEAT_WEIGHT = 0.98    # of a line, for each chosen test that executes it
CASE_WEIGHT = 1 / 3     # of a real case, which executes much that it does not check
PARTS_EXPONENT = 0.5
COST_EXPONENT = 0.8

# The processor seconds of a test, the numbers of the lines that it executes in each file, and how many parts it has.
Covering = collections.namedtuple("Covering", "cost lines parts", defaults=[1])


def is_source(path):
    return path.endswith((".c", ".h")) and not path.startswith(("..", "tests/", "bench/", "build"))


def whole_of(name):
    """The name unit/sim-raft:test_restart means one cmocka test or story of a program, which is called a part."""
    return name.partition(":")[0]


def part_of(name):
    return name.partition(":")[2]


def choose(path, coverings):
    """Returns tests within the budget. Each is the one with the most worth for its cost, given those before it.

    A line is worth more if few tests execute it, and less for each chosen test that does. A program with many parts
    checks more about the same lines than a program with one."""
    lines = {name: covering.lines[path] for name, covering in coverings.items() if path in covering.lines}
    users = collections.Counter(line for numbers in lines.values() for line in numbers)
    worth = {line: 1 / count for line, count in users.items()}
    cost = {name: coverings[name].cost + (PART_OVERHEAD_SECONDS if part_of(name) else PROGRAM_OVERHEAD_SECONDS)
            for name in lines}

    def rank(name):
        weight = CASE_WEIGHT if name.startswith("real/") else coverings[name].parts ** PARTS_EXPONENT
        return -weight * sum(worth[line] for line in lines[name]) / cost[name] ** COST_EXPONENT, name

    # A test's worth only falls, so only the first rank in the heap has to be current.
    heap, chosen, left = sorted(map(rank, lines)), [], BUDGET_SECONDS
    while heap:
        name = heap[0][1]
        if cost[name] > left:
            heapq.heappop(heap)
        elif heap[0] != (current := rank(name)):
            heapq.heapreplace(heap, current)
        else:
            chosen.append(heapq.heappop(heap)[1])
            left -= cost[name]
            for line in lines[name]:
                worth[line] *= REPEAT_WEIGHT
    return chosen


def source_files():
    listed = subprocess.check_output(["git", "-C", TOP, "ls-files", "*.c"], text=True)
    return {path for path in listed.splitlines() if is_source(path)}


def with_rows_for(sources, coverings, table):
    """Adds the missing rows. A C file that no test executes gets an empty one, so that it does not seem to be new."""
    paths = sources.union(*(covering.lines for covering in coverings.values()))
    return table | {path: choose(path, coverings) for path in paths - set(table)}


def words_of_tests():
    """The cmocka tests and the stories that exist are among these words."""
    return {word for path in Path(TOP, "tests").rglob("*.[ch]") for word in re.findall(r"\w+", path.read_text())}


def without_obsolete(table, tests):
    """Removes the files and tests that no longer exist, given the names of all programs and cases."""
    parts = words_of_tests() | {""}
    return {path: [name for name in row if whole_of(name) in tests and part_of(name) in parts]
            for path, row in table.items() if Path(TOP, path).exists()}


def write(table, file=TABLE):
    numbers = {name: str(number) for number, name in enumerate(sorted(set().union(*table.values())))}
    with open(file, "w") as f:
        f.write(HEADING)
        f.writelines(f"{number} {name}\n" for name, number in numbers.items())
        f.writelines(" ".join([path, *map(numbers.get, table[path])]) + "\n" for path in sorted(table))


def read(file=TABLE):
    """Maps each file to the names of its tests, the best first."""
    with open(file) as f:
        rows = {key: values for key, *values in (line.split() for line in f if not line.startswith("#"))}
    return {path: [rows[number][0] for number in numbers] for path, numbers in rows.items() if not path.isdigit()}


def tests_of(path, table):
    """A header without code of its own has the tests of the C file of its name."""
    return table.get(path) or table.get(re.sub(r"\.h$", ".c", path), [])


def staleness(table, sources, tests):
    """Lists what has changed since the table was written, given the present C files and the names of all tests."""
    current = without_obsolete(table, tests)
    gone = {name for path, row in current.items() for name in table[path] if name not in row}
    return [*(f"{path} has no row" for path in sorted(sources - set(table))),
            *(f"{name} no longer exists" for name in sorted(set(table) - set(current)) + sorted(gone))]


class Closest:
    """Selects the closest tests of some files, as changed.Changes selects those of their folders."""

    def __init__(self, files, table):
        self.files = files
        # The files take turns, so that the best test of each comes early.
        ranks = itertools.zip_longest(*(tests_of(path, table) for path in files))
        self.names = dict.fromkeys(name for rank in ranks for name in rank if name)

    def concern(self, name, tier):
        return any(name == whole_of(chosen) for chosen in self.names)

    def arrange(self, tests):
        """Returns what the table names of these programs and cases, in its order."""
        wholes, parts = {test.name: test for test in tests}, words_of_tests()
        arranged = []
        for name in self.names:
            whole, part = wholes.get(whole_of(name)), part_of(name)
            if part and part not in parts:
                print(f"{name} no longer exists; see scripts/test --coverage check", file=sys.stderr)
            elif whole:
                arranged.append(whole.part(part) if part else whole)
        return arranged


def of_arguments(arguments):
    """Refuses a file for which the table has no test, because the others would seem to cover it."""
    files = [os.path.relpath(os.path.realpath(argument), os.path.realpath(TOP)) for argument in arguments]
    table = read()
    for argument, path in zip(arguments, files):
        if not os.path.isfile(argument):
            sys.exit(f"test: '{argument}' is not a file; name a C file or header of the product")
        if not tests_of(path, table):
            sys.exit(f"test: tests/runner/closest.txt has no test that executes {path}; use --changed, which also "
                     "selects the tests of its folder")
    return Closest(files, table)
