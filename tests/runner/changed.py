"""Selects the tests that concern a set of changed files."""
import os
import re
import subprocess
import sys
from pathlib import Path

from . import TOP

SIMULATIONS = r"(sim|lab|fault)-"
# For each folder, the start of the names of its test programs and of its real cases. Any other file selects the
# quick tier, and so do the folders in SHARED.
COVERAGE = {
    "raft": (rf"raft-|explore|fuzz-(peer|log)|{SIMULATIONS}",
             "node-failures|members|rebuild|damage|scrub|relay|upgrade"),
    "base": (r"base-", None),
    "cli": (r"cli-", "cli-arguments|bad-input|mistakes|kv-cli|started-from"),
    "cluster": (r"setup-", "init-join|machine|member|tls-|no-quorum|started-from"),
    "fs": (r"fs-|kv-|fuzz-store|sim-(cluster|snapshots|volumes)", "shell-tools|attributes|snapshots|volumes"),
    "kv": (rf"kv-|fuzz-(wire|store|server|client)|{SIMULATIONS}", "kv-|two-mounts|locks$|upgrade"),
    "cache": (r"mount-|sim-(cache|writeback|mounts|nearby)", "cache|writeback$|sharing-(data|names)"),
    "io": (r"io-", "tls$|network-mistakes|up-down"),
    "mount": (r"mount-|fuzz-ledger", "two-mounts|shell-tools|sharing-|subdir|mount-|inotify"),
    "daemon": (r"mount-", "mount-"),
    "mr": (r"mr-|fuzz-(mr|coord|worker|lab|data)", "mr-|mapreduce"),
    "sim": (SIMULATIONS, "sim$"),
    "verify": (r"verify", "verify"),
    "backup": (r"backup-|fuzz-pax", "backup-|undelete|snapshots$|volume-backup"),
    "setup": (r"setup-", "init-join|three-commands|up-down|machine|down-waits"),
    "monitor": (r"cli-monitor", "monitoring|status-page"),
    "bench": (None, "bench"),
    "debian": (None, "install|units"),
    "packaging": (None, "install|units|monitoring"),
    "docs": (None, "mr-examples|three-commands|three-machines"),
    "man": (None, None),
    "README.md": (None, "readme|three-commands"),
    "CONTRIBUTING.md": (None, None),
}
SHARED = "base", "cli", "admin"
VARIANT = "(-writeback|-inotify)?$"
ALWAYS = r"\w+/(tidy|manual)$|lint$"


def git(*arguments):
    done = subprocess.run(["git", "-c", f"safe.directory={TOP}", *arguments], cwd=TOP, capture_output=True, text=True)
    if done.returncode:
        sys.exit(f"test: --changed needs a git checkout and an existing revision: {done.stderr.strip()}")
    return [name for name in done.stdout.split("\0") if name]


def files_since(revision):
    """The files that differ from the revision, including those that git does not track yet."""
    return sorted({*git("diff", "-z", "--name-only", "--relative", "--no-renames", revision, "--"),
                   *git("ls-files", "-z", "--others", "--exclude-standard")})


def cases_that_mention(word):
    return [case.stem for case in Path(TOP, "tests/real/cases").iterdir() if word in case.read_text()]


def pattern_of(path):
    """Returns a regular expression for the names of the tests that cover a file, or None for the quick tier."""
    folder, stem = path.partition("/")[0], os.path.splitext(os.path.basename(path))[0]
    if path.startswith("tests/real/cases/"):
        return f"real/{re.escape(stem)}{VARIANT}"
    if path.startswith("tests/real/") and not path.startswith("tests/real/lib/"):
        users = cases_that_mention(path.removeprefix("tests/real/"))
        return f"real/({'|'.join(map(re.escape, users))}){VARIANT}" if users else None
    if folder == "tests" and path.endswith(".c") and re.match("test_|fuzz_", stem):
        return r"\w+/" + stem.removeprefix("test_").replace("_", "[-_]") + r"(-\w+)?$"
    if folder not in COVERAGE:
        return None
    programs, cases = COVERAGE[folder]
    return "|".join([ALWAYS, *([f"(unit|asan)/({programs})"] if programs else []),
                     *([f"real/({cases})"] if cases else [])])


class Changes:
    def __init__(self, files):
        self.files = files
        self.patterns = {ALWAYS, *map(pattern_of, files)}
        if any(path.partition("/")[0] in SHARED for path in files):
            self.patterns.add(None)

    def concern(self, name, tier):
        return any(tier == "quick" if pattern is None else re.match(pattern, name) for pattern in self.patterns)
