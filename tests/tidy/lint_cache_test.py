#!/usr/bin/env python3
"""Runs scripts/lint with the real linters on a small project, to test when it may reuse a result."""
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

SCRIPTS = Path(__file__).resolve().parents[2] / "scripts"
DIVIDES = '#include "outer.h"\n\nint half(int x) { return x / divisor(); }\n'
FILES = {
    ".clang-tidy": "Checks: -*,clang-analyzer-core.DivideZero\nWarningsAsErrors: '*'\n",
    ".shellcheckrc": "external-sources=true\n",
    "src/half.c": DIVIDES,
    "src/other.c": "int other(void) { return 1; }\n",
    "outer.h": '#include "inner.h"\n',
    "inner.h": "static inline int divisor(void) { return 2; }\n",
    "greet.sh": '#!/bin/sh\n. ./outer.sh\necho "$name"\n',
    "outer.sh": "# shellcheck shell=sh\n. ./inner.sh\n",
    "inner.sh": "# shellcheck shell=sh\nexport name=ann\n",
    "user.py": "from tool import size\n\ntotal: int = size()\n",
    "tool.py": "def size() -> int:\n    return 1\n",
    "scripts/lint-exempt.txt": "",
    "build/compile_commands.json": json.dumps([{"command": "cc -std=gnu11 -DLEVEL=1 -c src/half.c"}]),
}


class Cache(unittest.TestCase):
    def setUp(self):
        self.home = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.top = self.home / "checkout"
        for name, text in FILES.items():
            self.write(name, text)
        for name in "lint", "lint_cache.py":
            shutil.copy(SCRIPTS / name, self.top / "scripts")

    def write(self, name, text):
        (self.top / name).parent.mkdir(parents=True, exist_ok=True)
        (self.top / name).write_text(text)

    def lint(self, *files, finding=None):
        """Returns how many linters ran, as opposed to being answered from the cache."""
        done = subprocess.run([sys.executable, "scripts/lint", *files], cwd=self.top, capture_output=True, text=True,
                              env={**os.environ, "XDG_CACHE_HOME": str(self.home / "cache")})
        self.assertEqual(done.returncode, 1 if finding else 0, done.stdout + done.stderr)
        self.assertIn(finding or "0 failures", done.stdout)
        cached, total = re.search(r"(\d+) of (\d+) results came from the cache", done.stdout).groups()
        return int(total) - int(cached)

    def test_another_checkout_reuses_the_results(self):
        self.assertEqual(self.lint("src/half.c", "greet.sh"), 3)
        self.top = self.top.rename(self.home / "elsewhere")
        self.assertEqual(self.lint("src/half.c", "greet.sh"), 0)

    def test_a_changed_header_invalidates_only_the_files_that_include_it(self):
        self.lint("src/half.c", "src/other.c")
        self.write("inner.h", FILES["inner.h"].replace("2", "0"))
        for _ in range(2):      # A failure is never cached.
            self.assertEqual(self.lint("src/half.c", "src/other.c", finding="Division by zero"), 1)

    def test_a_new_header_that_hides_another_invalidates_the_result(self):
        self.lint("src/half.c")
        self.write("src/outer.h", "static inline int divisor(void) { return 0; }\n")
        self.lint("src/half.c", finding="Division by zero")

    def test_a_header_that_is_included_later_invalidates_the_result(self):
        self.lint("src/half.c")
        self.write("inner.h", '#include "late.h"\n')
        self.write("late.h", FILES["inner.h"])
        self.lint("src/half.c")
        self.write("late.h", FILES["inner.h"].replace("2", "0"))
        self.lint("src/half.c", finding="Division by zero")

    def test_unchanged_files_are_not_preprocessed_again(self):
        self.lint("src/half.c")
        self.write("build/cc", "#!/bin/sh\nexit 1\n")
        (self.top / "build/cc").chmod(0o755)
        with mock.patch.dict(os.environ, PATH=f"{self.top}/build:{os.environ['PATH']}"):
            self.assertEqual(self.lint("src/half.c"), 0)

    def test_a_changed_file_is_checked_again(self):
        self.lint("src/half.c")
        self.write("src/half.c", DIVIDES.replace("x / ", "x  / "))
        self.lint("src/half.c", finding="clang-format-violations")

    def test_changed_flags_invalidate_the_result(self):
        self.write("inner.h", FILES["inner.h"].replace("2", "LEVEL"))
        self.lint("src/half.c")
        self.write("build/compile_commands.json", FILES["build/compile_commands.json"].replace("LEVEL=1", "LEVEL=0"))
        self.lint("src/half.c", finding="Division by zero")

    def test_a_new_configuration_in_a_folder_invalidates_the_result(self):
        self.lint("src/half.c")
        self.write("src/.clang-tidy", "InheritParentConfig: true\nChecks: readability-identifier-length\n")
        self.lint("src/half.c", finding="readability-identifier-length")

    def test_a_changed_sourced_script_invalidates_the_result(self):
        self.lint("greet.sh")
        self.write("inner.sh", "# shellcheck shell=sh\nexport other=ann\n")
        self.lint("greet.sh", finding="SC2154")

    def test_a_changed_module_invalidates_the_type_check(self):
        self.lint("user.py")
        self.write("tool.py", 'def size() -> str:\n    return "1"\n')
        self.lint("user.py", finding="Incompatible types")


unittest.main()
