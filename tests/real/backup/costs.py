"""See restore-costs.sh and backup-history.sh."""
import json
import os
import shutil
import tarfile
import unittest
from contextlib import contextmanager
from pathlib import Path

from common import QFS, Case, describe, shell

USER = 2001
FILES = [f"{a}/{b}/{c}" for a in range(10) for b in range(10) for c in range(10)]


class Counted(Case):
    def count(self, what):
        members = json.loads(self.q("status", "--json"))["members"]
        return sum(member[what] for member in members)

    @contextmanager
    def at_most(self, limit, what, label):
        before = self.count(what)
        yield
        self.used = self.count(what) - before
        print(f"{label}: {self.used} {what}, at most {limit}")
        self.assertLessEqual(self.used, limit, label)

    def make_source(self, names=FILES):
        self.source = self.local / "source"
        for name in names:
            (self.source / name).parent.mkdir(parents=True, exist_ok=True)
            (self.source / name).write_text(name)

    def load(self):
        shell(f"tar -c -H pax . | '{QFS}' restore -q --to {self.tree} -", self.source)

    def snapshot(self, suffix):
        self.q("snapshot", "create", self.name + suffix)
        return self.name + suffix

    def assert_equal_trees(self, first, second, ignore=("atime_ns",)):
        self.assertFalse(sorted(describe(first, ignore).items() ^ describe(second, ignore).items(), key=repr)[:10])


class Commits(Counted):
    def plain_limit(self):
        """Returns twice the commits of a plain backup, and some more because a busy machine makes smaller batches."""
        self.load()
        self.backup()
        with self.at_most(len(FILES) // 5, "commit", "plain"):
            self.restore()
        return 2 * self.used + 40

    def contents(self, top):
        return shell("find . -type f -printf '%p %s %n\\n' | sort", top)

    def test_foreign_archives(self):
        self.make_source()
        limit = self.plain_limit()
        orders = {"in order": "find .", "directories last": "find . -depth", "no directories": "find . -type f",
                  "interleaved": "find . | rev | sort | rev", "twice": "(find .; find .)"}
        for label, names in orders.items():
            for links in ([""] if label != "twice" else ["", "--hard-dereference"]):
                shell(f"{names} | tar -cf {self.archive} -H pax --no-recursion {links} -T -", self.source)
                self.copy = self.tree.with_name(f"{self.name} {label}{links}")
                with self.at_most(limit, "commit", label + links):
                    self.restore()
                self.assertEqual(self.contents(self.copy), self.contents(self.source), label)
                if label != "no directories":
                    times = "find . -type d -printf '%p %m %T@\\n' | sort"
                    self.assertEqual(shell(times, self.copy), shell(times, self.source), label)

    def test_increments(self):
        self.make_source()
        limit = self.plain_limit()
        self.q("backup", "--path", self.tree, "--snapshot", self.snapshot("1"), self.local / "full")
        for name in FILES[::10]:
            (self.tree / name).write_text("changed")
        (self.tree / "9").rename(self.tree / "nine")
        newer = self.snapshot("2")
        self.q("backup", "--path", self.tree, "--snapshot", newer, "--since", self.name + "1", self.archive)
        with self.at_most(limit, "commit", "chain"):
            self.q("restore", "--to", self.copy / "chain", self.local / "full", self.archive)
        self.assert_equal_trees(self.tree, self.copy / "chain")

    def test_hard_links(self):
        self.make_source()
        limit = self.plain_limit()
        shell("rm -r [5-9]; for d in 0 1 2 3; do cp -al $d far$d; done", self.source)
        shell("for f in 4/*/*; do ln $f $f.near; done", self.source)
        self.tree = self.tree / "linked"
        self.copy = self.tree.with_name("copy")
        with self.at_most(limit, "commit", "links from tar"):
            self.load()
        self.q("backup", "--path", self.tree, self.archive)
        with self.at_most(limit, "commit", "links from a backup"):
            self.restore()
        self.assertEqual(self.contents(self.copy), self.contents(self.source))
        snapshot = self.snapshot("")
        with self.at_most(limit, "commit", "undelete --to"):
            self.q("undelete", "--from", snapshot, "--to", self.copy / "again", self.tree)
        self.assertEqual(self.contents(self.copy / "again"), self.contents(self.source))
        shell("rm -r far[0-3] 4", self.tree)
        with self.at_most(limit, "commit", "undelete in place"):
            self.q("undelete", "--from", snapshot, self.tree)
        self.assertEqual(self.contents(self.tree), self.contents(self.source))

    def test_an_ordinary_user_shares_commits(self):
        self.make_source(FILES[:300])
        shell(f"chown -R {USER}:{USER} .", self.source)
        self.load()
        snapshot = self.snapshot("")
        self.copy.mkdir()
        os.chown(self.copy, USER, USER)
        program = shutil.copy(QFS, self.local)
        with self.at_most(2 * 300, "commit", "an ordinary user"):
            shell(f"env -u QUORUMFS_CLUSTER setpriv --reuid {USER} --regid {USER} --clear-groups {program} "
                  f"undelete --from {snapshot} --to {self.copy}/mine {self.tree}")
        self.assert_equal_trees(self.tree, self.copy / "mine")


class Queries(Counted):
    def test_one_change(self):
        self.make_source(FILES + [f"many/{n}" for n in range(4000)] + ["a/b/c/d/e/deep"])
        os.link(self.source / "1/1/1", self.source / "link")
        self.load()
        for number, name in enumerate(["5/5/5", "a/b/c/d/e/deep", "link"]):
            path, older = self.tree / name, self.snapshot(f"{number}a")
            contents = path.read_text()
            path.unlink()
            with self.at_most(49, "reads", f"undelete of {name}"):
                self.q("undelete", "--from", older, self.tree)
            self.assertEqual(path.read_text(), contents)
            older = self.snapshot(f"{number}b")
            path.write_text("changed")
            newer = self.snapshot(f"{number}c")
            with self.at_most(49, "reads", f"increment of {name}"):
                self.q("backup", "--path", self.tree, "--snapshot", newer, "--since", older, self.archive)
            with tarfile.open(self.archive) as archive:
                self.assertEqual(archive.extractfile(name).read(), b"changed")
            # A file with two names is two changes.
            with self.at_most(59 if name == "link" else 52, "reads", f"rollback of {name}"):
                self.q("undelete", "--replace", "--from", older, self.tree)
            self.assertEqual(path.read_text(), contents)
        self.assertTrue((self.tree / "link").samefile(self.tree / "1/1/1"))


class History(Counted):
    """What the changed paths alone do not show."""

    def setUp(self):
        super().setUp()
        self.make_source(FILES[:30])
        self.load()

    def assert_increment_and_rollback(self, change):
        older = self.snapshot("1")
        self.q("backup", "--path", self.tree, "--snapshot", older, self.local / "full")
        before = describe(self.tree, ["atime_ns"])
        change()
        self.q("backup", "--path", self.tree, "--snapshot", self.snapshot("2"), "--since", older, self.archive)
        self.q("restore", "--to", self.copy, self.local / "full", self.archive)
        self.assert_equal_trees(self.tree, self.copy)
        self.q("undelete", "--replace", "--from", older, self.tree)
        self.assertEqual(describe(self.tree, ["atime_ns"]), before)

    def test_a_link_in_a_renamed_directory(self):
        os.link(self.tree / "0/0/0", self.tree / "0/1/link")
        self.assert_increment_and_rollback(lambda: (self.tree / "0/1").rename(self.tree / "moved"))

    def test_the_time_of_a_directory(self):
        self.assert_increment_and_rollback(lambda: os.utime(self.tree / "0/2", (5, 5)))

    def test_a_directory_that_a_put_has_made(self):
        self.q("kv", "put", f"{self.name}/put/a/key", "1")
        self.assert_increment_and_rollback(lambda: self.q("kv", "put", f"{self.name}/put/a/key", "2"))
        self.q("kv", "delete", f"{self.copy.name}/put/a/key")
        self.assertFalse((self.copy / "put").exists())

    def test_a_lock_on_an_unchanged_file_under_a_name_elsewhere(self):
        outside = self.tree.with_name("!lock")
        outside.touch()
        os.link(outside, self.tree / "lock")
        older = self.snapshot("")
        (self.tree / "0/0/0").write_text("changed")
        said = shell(f"! flock '{outside}' '{QFS}' undelete --replace --from {older} {self.tree} 2>&1")
        self.assertIn(b"lock is locked by process", said)
        self.assertEqual((self.tree / "0/0/0").read_text(), "changed")

    def test_undelete_takes_no_original_for_its_own_copy(self):
        shell("ln 0/0/0 link; chattr +i link", self.tree)
        older = self.snapshot("")
        shell("chattr -i link; chmod 1700 0/1; rm 0/1/1", self.tree)
        self.q("undelete", "--from", older, self.tree)
        self.assertEqual((self.tree / "0/1").stat().st_mode & 0o7777, 0o1700)
        (self.tree / "link").write_text("still mutable")

    def test_undelete_protects_only_its_own_copy(self):
        shell("echo 1 >a; echo 1 >b; touch -d @1 a b; chattr +i a b", self.tree)
        older = self.snapshot("")
        shell("chattr -i a b; cp -p b c; mv c b; echo 2 >c; touch -d @1 c; mv c a; rm 0/0/0", self.tree)
        self.q("undelete", "--from", older, self.tree)
        self.assertEqual(shell("lsattr -l a b", self.tree).split(), b"a --- b Immutable".split())

    def test_undelete_links_no_name_to_other_contents(self):
        shell(f"echo 1 >a; ln a b; echo 2 >c; touch -d @1 a c; chown -R {USER}:{USER} .", self.tree)
        older = self.snapshot("")
        shell("mv c a", self.tree)
        program = shutil.copy(QFS, self.local)
        for prefix in ["", f"env -u QUORUMFS_CLUSTER setpriv --reuid {USER} --regid {USER} --clear-groups"]:
            found = shell(f"rm b; {prefix} {program} undelete --from {older} {self.tree} >&2; cat a b", self.tree)
            self.assertEqual(found, b"2\n1\n", prefix)

    def test_a_survivor_in_another_volume(self):
        self.q("volume", "create", self.tree / "v")
        shell("echo text >v/a; ln v/a v/b; ln v/a v/c", self.tree)
        older = self.snapshot("")
        shell("mv v w; rm w/a", self.tree)
        self.q("undelete", "--from", older, self.tree)
        self.assert_equal_trees(Path(self.tree.parent, ".snapshots", older, self.name, "v"), self.tree / "v")


if __name__ == "__main__":
    unittest.main()
