"""See backup-chains.sh."""
import errno
import json
import os
import random
import subprocess
import unittest
from pathlib import Path

from common import MIB, MOUNT, QFS, Case, describe, shell

LONG_LATIN1 = os.fsdecode(b"caf\xe9-" + b"0" * 99)
NAMES = ["a", "b", "a.b", "line\nfeed", "e\u0301" * 60, LONG_LATIN1 + "1.img", LONG_LATIN1 + "2.img"]
REFUSALS = {errno.EEXIST, errno.ENOENT, errno.EISDIR, errno.ENOTDIR, errno.ENOTEMPTY, errno.EXDEV, errno.EINVAL,
            errno.EPERM, errno.EBUSY, errno.ELOOP, errno.ENXIO, errno.ENODATA}


def attempt(*command):
    return subprocess.run(command, capture_output=True).returncode == 0


def remove_tree(path):
    if path.is_symlink() or not path.is_dir():
        return path.unlink(missing_ok=True)
    for child in path.iterdir():
        remove_tree(child)
    if not attempt("rmdir", path):
        assert attempt(QFS, "volume", "delete", path)


class RandomTree:
    """Changes a tree at random. It has few names, so that paths are often reused by objects of another kind."""

    def __init__(self, top, seed):
        self.top, self.random = top, random.Random(seed)

    def existing(self, wanted=lambda path: True):
        paths = [path for path in sorted(self.top.rglob("*")) if not path.is_symlink() and wanted(path)]
        return self.random.choice(paths or [self.top / "absent"])

    def any_name(self):
        parent = self.existing(Path.is_dir) if self.random.random() < 0.7 else self.top
        return parent / self.random.choice(NAMES)

    def write(self):
        fd = os.open(self.any_name(), os.O_WRONLY | os.O_CREAT | os.O_NOFOLLOW | os.O_NONBLOCK)
        data = self.random.randbytes(self.random.choice([1, 5000]))
        os.pwrite(fd, data * (8 if os.environ.get("COMPRESSION") else 1), self.random.choice([0, MIB]))
        os.close(fd)

    def create(self):
        choice = self.random.choice
        choice([os.mkdir, os.mkdir, os.mkfifo, lambda path: os.symlink("/no/" + choice(NAMES), path)])(self.any_name())

    def link(self):
        os.link(self.existing(Path.is_file), self.any_name())

    def rename(self):
        self.existing().rename(self.any_name())

    def swap(self):
        first, second = (self.top / name for name in self.random.sample(NAMES, 2))
        for old, new in (first, self.top / "swap"), (second, first), (self.top / "swap", second):
            old.rename(new)

    def remove(self):
        remove_tree(self.existing())

    def set_attribute(self):
        path, number = self.existing(), self.random.randrange(0o10000)
        self.random.choice([
            lambda: os.chmod(path, number),
            lambda: os.chown(path, number, number + 1),
            lambda: os.utime(path, ns=(number, -number * 10**9 + 1)),
            lambda: os.setxattr(path, f"user.{number % 2}", b"%d" % number),
            lambda: os.removexattr(path, f"user.{number % 2}"),
            lambda: attempt("setfacl", self.random.choice([f"-mu:{number}:r", f"-md:u:{number}:rx", "-b"]), path),
            lambda: attempt("chattr", self.random.choice(["+d", "-d", "+A"]), path),
        ])()

    def replace_volume(self):
        path = self.top / self.random.choice(NAMES[:2])
        remove_tree(path)
        options = self.random.choice([[], ["--no-snapshots"], ["--size", "1G"], ["--files", "900"]])
        assert attempt(QFS, "volume", "create", path, *options)

    def change(self, steps):
        weights = {self.write: 8, self.create: 8, self.link: 3, self.rename: 5, self.swap: 2, self.remove: 1,
                   self.set_attribute: 10, self.replace_volume: 1}
        for step in self.random.choices(list(weights), list(weights.values()), k=steps):
            try:
                step()
            except OSError as error:
                assert error.errno in REFUSALS, error


class Chains(Case):
    def volumes(self, top):
        """Maps the relative path of each volume to its settings."""
        by_inode = {row["id"]: row for row in json.loads(self.q("volume", "list", "--json"))["volumes"]}
        rows = {path.relative_to(top): by_inode.get(path.lstat().st_ino) for path in [top, *top.rglob("*")]}
        return {path: (row["max_bytes"], row["max_files"], row["snapshots"]) for path, row in rows.items() if row}

    def extend_chain(self, top, chain):
        """Adds a backup of `top` to the list, restores the whole chain, and compares the result."""
        name = f"{self.name}-{top.name}-{len(chain)}"
        since = ["--since", chain[-1].name] if chain else []
        chain.append(self.local / name)
        self.q("snapshot", "create", name)
        self.q("backup", "--path", top, "--snapshot", name, *since, chain[-1])
        self.q("restore", "--to", MOUNT / name, *chain)
        origin = describe(MOUNT / ".snapshots" / name / top.relative_to(MOUNT))
        volumes = self.volumes(top)
        for path, (_, _, has_snapshots) in volumes.items():
            if not has_snapshots:   # Its directory still counts the entries that the snapshot leaves out.
                origin.update({(str(path), "size"): 0, (str(path), "nlink"): 2})
        self.assertFalse(sorted(origin.items() ^ describe(MOUNT / name).items(), key=repr)[:10], name)
        self.assertEqual(self.volumes(MOUNT / name), volumes, name)

    def test_random_trees(self):
        for seed in range(int(os.environ["SEEDS"])):
            tree, chain = RandomTree(self.tree / str(seed), seed), []
            tree.top.mkdir()
            for steps in 80, 30, 5, 30:
                tree.change(steps)
                self.extend_chain(tree.top, chain)
            self.q("snapshot", "delete", *[archive.name for archive in chain])

    def test_reused_volume_path(self):
        path, of_parent, of_path = self.tree / "reused", [], []
        for options in ["--size", "1G"], ["--no-snapshots"], ["--files", "9"], [], None, ["--no-snapshots"], None:
            remove_tree(path)
            if options is not None:
                self.q("volume", "create", path, *options)
            (path / "inner").mkdir(parents=True)
            self.extend_chain(self.tree, of_parent)
            if options != ["--no-snapshots"]:   # No snapshot has its files, so such a backup fails.
                self.extend_chain(path, of_path)

    def test_long_sparse_names(self):
        self.archive = Path(os.environ["TOP"], "tests/fixtures/backup-0.5.0-sparse-name.tar.zst")
        self.restore()
        self.q("backup", "--path", self.copy, self.local / "new.tar")
        shell("tar --warning=no-unknown-keyword -xf new.tar", self.local)
        for directory in self.copy, self.local:
            self.assertEqual((directory / (LONG_LATIN1 + "1.img")).read_bytes(), bytes(MIB) + b"1\n")


class Destinations(Case):
    def warnings(self, destination):
        return shell(f"'{QFS}' backup -q --path {self.name} 2>&1 {destination} </dev/null", self.local).decode()

    def test_file_that_is_no_archive(self):
        shell("echo text | tee thesis.txt asked.txt | zstd >table.zst; touch empty; tar -cf old.tar empty", self.local)
        for name in "thesis.txt", "table.zst":
            before = (self.local / name).read_bytes()
            said = shell(f"! '{QFS}' backup -q {name} 2>&1 </dev/null", self.local).decode()
            self.assertIn(f"'{name}' is not an archive", said)
            self.assertEqual((self.local / name).read_bytes(), before)
        for name in "empty", "old.tar", "absent":
            self.assertEqual(self.warnings(name), "")
        for reply, code in (b"\n", 1), (b"no\n", 1), (b"y\n", 0):
            done = subprocess.run(["script", "-qec", f"'{QFS}' backup --path {self.name} asked.txt", "/dev/null"],
                                  input=reply, cwd=self.local, capture_output=True)
            self.assertEqual(done.returncode, code, done.stdout)
            self.assertEqual((self.local / "asked.txt").read_bytes() == b"text\n", code == 1)

    def test_the_cluster_itself(self):
        (self.local / "link").symlink_to(MOUNT)
        for destination in MOUNT / "own.tar", "link/own.tar", "- >link/own.tar":
            self.assertIn("into the cluster itself", self.warnings(destination))


if __name__ == "__main__":
    unittest.main()
