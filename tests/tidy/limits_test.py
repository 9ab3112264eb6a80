#!/usr/bin/env python3
"""Checks how limits.py counts fields, and that it notices a record that has risen, in any kind of checkout."""
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

import limits

HEADER = f"# Fields, {limits.COUNTING}.\n"


class Tree(unittest.TestCase):
    def setUp(self):
        self.top = tempfile.mkdtemp()
        self.addCleanup(shutil.rmtree, self.top)

    def write(self, name, text):
        Path(self.top, name).parent.mkdir(parents=True, exist_ok=True)
        Path(self.top, name).write_text(text)


class Fields(Tree):
    def test_only_a_pointer_hides_fields(self):
        self.write("base/list.h", "struct list {\n    struct list *next, *prev;\n};\n")
        self.write("a/sub/inner.h", "struct inner {\n    int x, y; /* z; */\n    struct list link;\n};\n")
        self.write("a/middle.h", "struct middle {\n    struct inner one;\n    void (*f)(int a, int b);\n};\n")
        self.write("a/a.c", "struct embeds {\n    struct middle first, *pointer, second;\n};\n"
                            "struct nests {\n    struct {\n        struct inner deep;\n    } part;\n};\n"
                            "struct hides {\n    struct middle *opaque;\n};\n")
        self.assertEqual(limits.struct_sizes(self.top, "a"), {"middle": 4, "embeds": 9, "nests": 3, "hides": 1})


@unittest.skipUnless(shutil.which("git"), "git is not installed")
class History(Tree):
    def git(self, *arguments):
        subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=no",
                        *arguments], cwd=self.top, check=True, capture_output=True)

    def commit(self, text):
        self.write(limits.LIMITS, text)
        self.git("add", ".")
        self.git("commit", "-m", "records")

    def setUp(self):
        super().setUp()
        self.write("a/file", "")
        self.git("init")
        self.commit("a big 10\n")
        self.commit(HEADER + "a big 50\n")
        self.commit(HEADER + "a big 40\n")

    def rises(self, rows, header=HEADER):
        self.write(limits.LIMITS, header + rows)
        return len(list(limits.rises(self.top)))

    def test_a_record_may_stay_or_fall(self):
        self.assertEqual([self.rises(f"a big {size}\n") for size in (39, 40, 41)], [0, 0, 1])

    def test_a_committed_rise_is_still_reported(self):
        self.commit(HEADER + "a big 45\n")
        self.assertEqual(self.rises("a big 45\n"), 1)

    def test_a_new_row_gains_nothing(self):
        rows = ["a renamed 40\n", "a renamed 41\n", "a (cycle) 4\n", "a big 40\nb big 26\n"]
        self.assertEqual([self.rises(row) for row in rows], [0, 1, 1, 1])

    def test_a_struct_may_move(self):
        self.assertEqual([self.rises("b big 40\n"), self.rises("b big 41\n")], [0, 1])

    def test_a_folder_may_move(self):
        Path(self.top, "a").rename(Path(self.top, "b"))
        self.assertEqual([self.rises("b big 40\n"), self.rises("b big 41\n")], [0, 1])

    def test_the_comment_cannot_be_dropped(self):
        self.assertEqual(self.rises("a big 40\n", header=""), 1)

    def test_a_shallow_clone_compares_with_what_it_has(self):
        self.git("clone", "--depth", "1", Path(self.top).as_uri(), "clone")
        self.top += "/clone"
        self.assertEqual([self.rises("a big 40\n"), self.rises("a big 41\n")], [0, 1])

    def test_an_archive_has_no_history(self):
        shutil.rmtree(Path(self.top, ".git"))
        self.assertEqual(self.rises("a big 99\n"), 0)


if __name__ == "__main__":
    unittest.main()
