"""Each test stores to a sparse file, and closes no descriptor of it, because that would write the pages back."""
import mmap
import os
import subprocess
import unittest
from pathlib import Path

PAGE, STRIDE, SIZE = 4096, 1 << 18, 1 << 21


class DirtyPages(unittest.TestCase):
    def setUp(self):
        self.shell = self.enterContext(subprocess.Popen(["sh"], 0, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        self.path = Path(os.environ["M"], self._testMethodName)
        self.copy = self.path.with_suffix(".copy")
        self.fd = self.enterContext(self.path.open("w+b")).fileno()
        os.ftruncate(self.fd, SIZE)
        self.pages = self.enterContext(mmap.mmap(self.fd, 0))

    def stores(self):
        for at in range(STRIDE, SIZE, STRIDE):
            self.pages[at] = 1
            yield at

    def check_command(self, command):
        for _ in self.stores():
            self.shell.stdin.write(f"{command}; echo $?\n".encode())
            self.assertEqual(self.shell.stdout.readline(), b"0\n")
            self.assertTrue(self.copy.read_bytes() == self.pages[:])

    def test_seek_data(self):
        for at in self.stores():
            self.assertEqual(os.lseek(self.fd, at - 8 * PAGE, os.SEEK_DATA), at)

    def test_seek_hole(self):
        for at in self.stores():
            self.assertEqual(os.lseek(self.fd, at, os.SEEK_HOLE), at + PAGE)

    def test_blocks(self):
        for _ in range(100):  # The kernel gets to cache the attributes.
            self.assertEqual(os.fstat(self.fd).st_blocks, 0)
        for _ in self.stores():
            self.assertGreater(os.fstat(self.fd).st_blocks, 0)

    def test_copy_file_range(self):
        with self.copy.open("w+b") as copy:
            for at in self.stores():
                self.assertEqual(os.copy_file_range(self.fd, copy.fileno(), 1, at, at), 1)
                self.assertEqual(os.pread(copy.fileno(), 1, at), b"\1")

    def test_cp(self):
        self.check_command(f"cp '{self.path}' '{self.copy}'")

    def test_tar(self):
        self.check_command(f"tar -cSPf '{self.path}.tar' '{self.path}' && tar -xOPf '{self.path}.tar' >'{self.copy}'")
