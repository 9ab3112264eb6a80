"""read(2) and write(2) are linearizable for any number of processes per mount."""
import fcntl
import os
import subprocess

from harness import PAGE, ROUNDS, Case


class Fresh(Case):
    """These hold on every kernel, with or without -o strict."""

    def test_read_beside_other_readers_and_writers(self):
        (self.a / "f").write_bytes(bytes(16 * PAGE))
        writer, reader, other = self.open(self.a / "f"), self.open(self.b / "f"), self.open(self.b / "f")
        with self.meanwhile(lambda: os.pread(other, 8, 8 * PAGE), lambda: os.pwrite(other, b"x", 12 * PAGE)):
            for n in range(ROUNDS):
                os.pwrite(writer, b"%08d" % n, 0)
                self.assertEqual(os.pread(reader, 8, 0), b"%08d" % n)

    def test_seek_end_beside_stat(self):
        writer, seeker = self.open(self.a / "f"), self.open(self.b / "f")
        with self.meanwhile(*[lambda: os.fstat(seeker), (self.b / "f").stat] * 2):
            for size in range(1, 4 * ROUNDS):
                os.write(writer, b"x")
                self.assertEqual(os.lseek(seeker, 0, os.SEEK_END), size)

    def test_seek_end_after_shrinking(self):
        writer, seeker = self.open(self.a / "f"), self.open(self.b / "f")
        with self.meanwhile(*[lambda: os.fstat(seeker), (self.b / "f").stat] * 2):
            for size in reversed(range(2 * ROUNDS)):
                os.ftruncate(writer, size)
                self.assertEqual(os.lseek(seeker, 0, os.SEEK_END), size)

    def test_holes_are_whole_blocks(self):
        writer, seeker = self.open(self.a / "f"), self.open(self.b / "f")
        for offset in (3, 700, PAGE + 9, 9 * PAGE + 1):
            os.pwrite(writer, b"hi", offset)
        for offset, data, hole in [(0, 0, 2 * PAGE), (PAGE + 99, PAGE + 99, 2 * PAGE),
                                   (2 * PAGE + 1, 9 * PAGE, 2 * PAGE + 1), (9 * PAGE, 9 * PAGE, 9 * PAGE + 3)]:
            self.assertEqual([os.lseek(seeker, offset, kind) for kind in (os.SEEK_DATA, os.SEEK_HOLE)], [data, hole])
        archive = subprocess.check_output(["tar", "-cS", "f"], cwd=self.b)
        (self.a / "copy").mkdir()
        subprocess.run(["tar", "-x"], input=archive, cwd=self.a / "copy", check=True)
        self.assertEqual((self.a / "copy/f").read_bytes(), (self.a / "f").read_bytes())

    def test_append_set_by_fcntl(self):
        def append(path, letter):
            fd = os.open(path, os.O_WRONLY | os.O_CREAT)
            fcntl.fcntl(fd, fcntl.F_SETFL, os.O_APPEND)
            for _ in range(ROUNDS):
                os.write(fd, letter * 1500 + b"\n")

        for process in [self.start(append, self.a / "f", b"a"), self.start(append, self.b / "f", b"b")]:
            self.join(process)
        lines = (self.a / "f").read_bytes().splitlines()
        self.assertEqual([len(lines), lines.count(b"a" * 1500), lines.count(b"b" * 1500)], [2 * ROUNDS, ROUNDS, ROUNDS])


class Atomic(Case):
    """Before Linux 6.6 these need -o strict."""

    def test_records_across_a_page_boundary(self):
        a, b, at = self.open(self.a / "f"), self.open(self.b / "f"), PAGE - 100
        with self.meanwhile(lambda: os.pwrite(a, b"a" * 200, at), lambda: os.pread(b, 1, 0)):
            for _ in range(ROUNDS):
                os.pwrite(b, b"b" * 200, at)
                self.assertIn(os.pread(b, 200, at), (b"a" * 200, b"b" * 200))

    def test_following_a_log_reads_no_zeros(self):
        writer, reader = self.open(self.a / "f"), self.open(self.b / "f", os.O_RDONLY)

        def follow():
            self.assertNotIn(0, os.read(reader, PAGE))

        with self.meanwhile(follow, lambda: os.fstat(reader), (self.b / "f").stat):
            for _ in range(ROUNDS):
                os.write(writer, b"line\n")
            self.wait_until(lambda: os.lseek(reader, 0, os.SEEK_CUR) == 5 * ROUNDS)
