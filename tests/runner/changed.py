"""Selects the tests that concern a set of changed files."""
import functools
import re
import subprocess
import sys
from pathlib import Path

from . import TOP

# These simulations link the commands, which can call the system, so they do not count as deterministic.
SIMULATIONS = r"sim-(laws|links|full-member)"
STORAGE = "copies disks upgrade"
# For each folder, the start of the names of its test programs, and its areas in tests/real. A file selects the row of
# each folder above it. A file without a row selects the quick tier, and so do the folders in SHARED.
# Deterministic programs (passes.py) need no row: any change of code selects them, and the programs that no row names.
COVERAGE = {
    "admin/backup": (r"backup-|fuzz-pax", "backup volumes"),
    "admin/change": (r"setup-|sim-laws", "consensus copies disks machines"),
    "admin/client": (r"setup-|cli-", "cli consensus copies machines monitor tls"),
    "admin/hold": (None, "locks volumes"),
    "admin/monitor": (r"cli-monitor", "copies kv monitor"),
    "admin/recover": (None, "copies disks"),
    "admin/service": (r"cli-(local|service)", "locks"),
    "admin/setup": (r"setup-", "copies disks machines manual"),
    "admin/standby": (None, "standby"),
    "admin/verify": (None, "sharing"),
    "base": (r"base-(calendar|check|crc)", ""),
    "bench": (None, "bench"),
    "cli": (r"cli-", "cli"),
    "cli/admin": (None, "consensus copies disks monitor tls"),
    "cli/backup": (None, "backup"),
    "cli/kv": (None, "kv"),
    "cli/lock": (None, "locks"),
    "cli/mount": (None, "install restart"),
    "cli/mr": (None, "mr"),
    "cli/setup": (None, "machines"),
    "cli/volume": (None, "volumes"),
    "daemon": (r"mount-", "kv machines restart"),
    "daemon/csi": (r"daemon-|fuzz-csi", "volumes"),
    "daemon/pod": (r"daemon-", "volumes"),
    "daemon/volume": (r"daemon-", "volumes"),
    "debian": (None, "install"),
    "docs": (None, "manual"),
    "fs": (r"kv-(bounds|store)|fuzz-(store|import)", "backup fs volumes"),
    "io": (r"io-", "disks links tls"),
    "kv": (rf"kv-(bounds|store)|fuzz-(wire|store|server|client)|{SIMULATIONS}", "kv upgrade"),
    "kv/client": (None, "consensus links"),
    "kv/gateway": (r"fuzz-gateway", ""),
    "kv/lock": (None, "locks"),
    "kv/server": (None, "consensus copies labs sharing"),
    "kv/space": (None, f"space {STORAGE}"),
    "kv/store": (None, "backup copies locks sharing volumes"),
    "man": (None, ""),
    "mount": (r"mount-|fuzz-ledger", "exports fs inotify locks restart sharing space volumes"),
    "mount/cache": (None, "writeback"),
    "mr": (r"mr-|fuzz-(mr|coord|worker|lab|data|jsonl)", "mr"),
    "mr/lab": (None, "labs"),
    "packaging": (None, "exports install monitor volumes"),
    "raft": (rf"raft-log_place|fuzz-(peer|log)|{SIMULATIONS}", f"consensus links {STORAGE}"),
    "raft/core": (None, "labs"),
    "sim": (SIMULATIONS, "labs"),
    "scripts": (r"lint-cache", "install"),
    "tests/fixtures": (r"mount-ledger|replay", "backup mr upgrade volumes"),
    "tests/lab": (None, "labs"),
    "tests/mutants": (r"mutants", ""),
    "tests/run.py": (r"runner", "cli"),
    "tests/runner": (r"runner", "cli"),
    "tests/tidy": (r"lint-cache|problem-table", ""),
    "util": (r"io-", "kv locks mr"),
    "CONTRIBUTING.md": (None, ""),
    "README.md": (None, "manual"),
}
SHARED = "base", "cli", "admin/client", "util"
CODE = ".c", ".cc", ".h", ".def", ".c.in", "meson.build"
HELPER_FOLDERS = "lib", "old"
LOADS_MODULE = "(^from |^import |(-m unittest|run_python) .*)"
VARIANT = "(-writeback|-inotify)?$"
ALWAYS = r"\w+/(tidy|manual|gate-rules|mutants-apply)$|lint$"


def git(*arguments):
    done = subprocess.run(["git", "-c", f"safe.directory={TOP}", *arguments], cwd=TOP, capture_output=True, text=True)
    if done.returncode:
        sys.exit(f"test: --changed needs a git checkout and an existing revision: {done.stderr.strip()}")
    return [name for name in done.stdout.split("\0") if name]


def files_since(revision):
    """The files that differ from the revision, including those that git does not track yet."""
    return sorted({*git("diff", "-z", "--name-only", "--relative", "--no-renames", revision, "--"),
                   *git("ls-files", "-z", "--others", "--exclude-standard")})


def all_cases(top=TOP):
    """Returns the paths of the real cases. It is an error if no source folder selects one, or if two share a name."""
    cases = sorted(path for path in Path(top, "tests/real").glob("*/*.sh") if path.parent.name not in HELPER_FOLDERS)
    mapped = {area for _, areas in COVERAGE.values() for area in areas.split()}
    names = [case.stem for case in cases]
    for case in cases:
        if case.parent.name not in mapped:
            sys.exit(f"test: no folder selects {case}; add its area to COVERAGE in tests/runner/changed.py")
        if names.count(case.stem) > 1:
            sys.exit(f"test: another area also has a case named {case.name}; rename {case}")
    return cases


def cases_pattern(wanted):
    return f"real/({'|'.join(re.escape(case.stem) for case in all_cases() if wanted(case))}){VARIANT}"


@functools.cache
def texts_of_real_tests():
    return {path: path.read_text(errors="replace") for path in Path(TOP, "tests/real").glob("*/*") if path.is_file()}


def uses(text, path):
    """Whether a file of the real tests names another file, or loads it as a Python module."""
    if path.stem not in text:
        return False
    imports = path.suffix == ".py" and re.search(rf"{LOADS_MODULE}\b{path.stem}\b", text, re.M)
    return bool(imports) or f"{path.parent.name}/{path.name}" in text


def cases_using(paths):
    """Returns the cases among these files, and those that use one of the files, directly or through other files."""
    found = [Path(TOP, path) for path in paths]
    for path in found:
        found += [user for user, text in texts_of_real_tests().items() if uses(text, path) and user not in found]
    return set(found).intersection(all_cases())


def real_pattern(path):
    """A case selects itself, and a helper selects its area. Both also select the cases that use them."""
    users, is_helper = cases_using([path]), path.suffix != ".sh"
    return cases_pattern(lambda case: case in users or (is_helper and case.parent.name == path.parent.name))


def pattern_of(path):
    """Returns a regular expression for the names of the tests that cover a file, or None for the quick tier."""
    if path.is_relative_to("tests/real"):
        return real_pattern(path)
    if path.is_relative_to("tests") and path.suffix == ".c" and re.match("test_|fuzz_", path.stem):
        return r"\w+/" + path.stem.removeprefix("test_").replace("_", "[-_]") + r"(-\w+)?$"
    rows = [row for folder, row in COVERAGE.items() if path.is_relative_to(folder)]
    if not rows:
        return None
    areas = {area for _, names in rows for area in names.split()}
    return "|".join([*(f"(unit|asan)/({programs})" for programs, _ in rows if programs),
                     cases_pattern(lambda case: case.parent.name in areas)])


def has_row(program: str) -> bool:
    return any(pattern and re.match(pattern, program.partition("/")[2]) for pattern, _ in COVERAGE.values())


class Changes:
    def __init__(self, files, done=()):
        """The tests in `done` have already run."""
        self.files, self.done = files, done
        self.has_code = any(path.endswith(CODE) for path in files)
        self.patterns = {ALWAYS, *map(pattern_of, map(Path, files))}
        if any(Path(path).is_relative_to(folder) for path in files for folder in SHARED):
            self.patterns.add(None)

    def concern(self, name, tier):
        return name not in self.done and any(tier == "quick" if pattern is None else re.match(pattern, name)
                                             for pattern in self.patterns)
