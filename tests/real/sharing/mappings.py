"""Shared mappings stay coherent with read(2) and write(2)."""
import errno
import mmap
import os

from harness import DIRECT_MMAP, PAGE, ROUNDS, Case


class Mappings(Case):
    def map(self, contents):
        (self.a / "f").write_bytes(contents)
        self.fd = self.open(self.a / "f")
        mapping = mmap.mmap(self.fd, 0)
        self.addCleanup(mapping.close)
        return mapping

    def test_sees_writes_despite_concurrent_faults(self):
        mapping = self.map(bytes(PAGE))
        writers = [self.fd, self.open(self.a / "f", os.O_WRONLY)]
        with self.meanwhile(lambda: mapping[0]):
            for n in range(ROUNDS):
                os.pwrite(writers[n % 2], b"%08d" % n, 0)
                self.assertEqual(mapping[:8], b"%08d" % n)

    def test_sees_appends(self):
        mapping = self.map(bytes(PAGE))
        os.ftruncate(self.fd, 1)
        appender = self.open(self.a / "f", os.O_WRONLY | os.O_APPEND)
        for at in range(1, 20):
            os.write(appender, b"x")
            self.assertEqual(mapping[at], ord("x"))

    def test_write_and_dirty_page_both_survive(self):
        mapping = self.map(b"....")
        writer = self.open(self.a / "f", os.O_WRONLY)
        mapping[:2] = b"mm"
        os.pwrite(writer, b"ww", 2)
        mapping.flush()
        self.assertEqual((self.b / "f").read_bytes(), b"mmww")

    def test_stores_beside_a_write_do_not_undo_it(self):
        mapping = self.map(bytes(PAGE))
        writer, remote = self.open(self.a / "f", os.O_WRONLY), self.open(self.b / "f")

        def count():
            before = mapping[0]
            mapping[0] = after = (before + 1) % 256
            self.assertEqual(mapping[0], after)

        with self.meanwhile(count):
            for n in range(ROUNDS):
                os.pwrite(writer, b"%08d" % n, PAGE // 2)
                self.assertEqual(os.pread(self.fd, 8, PAGE // 2), b"%08d" % n)
        mapping.flush()
        self.assertEqual(os.pread(remote, 8, PAGE // 2), b"%08d" % n)

    def test_read_sees_dirty_page(self):
        self.map(b"old")[:] = b"new"
        self.assertEqual(os.pread(self.fd, 3, 0), b"new")

    def test_other_mount_sees_it_after_msync_or_close(self):
        mapping = self.map(bytes(8))
        reader = self.open(self.b / "f")
        for n in range(40):
            mapping[:] = b"%08d" % n
            mapping.flush() if n % 2 else os.close(os.dup(self.fd))
            self.assertEqual(os.pread(reader, 8, 0), b"%08d" % n)

    def test_remote_write_shows_after_open_stat_or_read(self):
        mapping = self.map(bytes(8))
        writer = self.open(self.b / "f")
        looks = [lambda: self.open(self.a / "f"), lambda: os.fstat(self.fd), (self.a / "f").stat,
                 lambda: os.pread(self.fd, 1, 0)]
        for n, look in enumerate(looks * 3):
            os.pwrite(writer, b"%08d" % n, 0)
            os.utime(writer, (1, 1))
            look()
            self.assertEqual(mapping[:], b"%08d" % n)

    def test_file_opened_for_appending(self):
        fd = self.open(self.a / "f", os.O_RDWR | os.O_CREAT | os.O_APPEND)
        os.write(fd, b"old")
        if not DIRECT_MMAP:
            with self.assertRaises(OSError) as failure:
                mmap.mmap(fd, 0)
            self.assertEqual(failure.exception.errno, errno.ENODEV)
            return
        with mmap.mmap(fd, 0) as mapping:
            mapping[:1] = b"O"
            mapping.flush()
        self.assertEqual((self.b / "f").read_bytes(), b"Old")
