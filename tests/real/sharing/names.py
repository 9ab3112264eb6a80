"""A path that always exists never fails, and descriptors outlive their names."""
import ctypes
import os
import stat
import struct
import time

from harness import ROUNDS, Case

AT_FDCWD, RENAME_EXCHANGE = -100, 2
REPLAYS = os.environ.get("MOUNT_OPTIONS") == "inotify"


def exchange(first, second):
    if ctypes.CDLL(None, use_errno=True).renameat2(AT_FDCWD, bytes(first), AT_FDCWD, bytes(second), RENAME_EXCHANGE):
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()), str(first))


class Replaced(Case):
    def race(self, make, use):
        """Keeps renaming a new object over one name while both mounts use that name."""
        make(self.a / "name")
        with self.meanwhile(*[lambda: use(self.a / "name"), lambda: use(self.b / "name")] * 2):
            for _ in range(ROUNDS):
                make(self.a / "next")
                os.rename(self.a / "next", self.a / "name")

    def test_file_read(self):
        self.race(lambda path: path.write_text("text"), lambda path: self.assertEqual(path.read_text(), "text"))

    def test_file_changed(self):
        self.race(os.mknod, lambda path: (path.write_text("x"), path.chmod(0o600), os.truncate(path, 0)))

    def test_symbolic_link_within_the_path(self):
        (self.a / "release").mkdir()
        (self.a / "release/f").write_text("text")
        self.race(lambda path: path.symlink_to("release"),
                  lambda path: self.assertEqual((path / "f").read_text(), "text"))

    def test_directory(self):
        self.race(os.mkdir, lambda path: (os.listdir(path), path.chmod(0o700), os.listxattr(path)))

    def test_fifo(self):
        self.race(os.mkfifo, lambda path: (path.stat(), os.utime(path)))


class Moved(Case):
    """Mount A moves directories that the kernel of mount B has cached under another parent."""

    def setUp(self):
        super().setUp()
        for name in ("new/job/sub", "running", "done"):
            (self.a / name).mkdir(parents=True)
        (self.b / "new/job/sub/f").write_text("text")

    def test_moved_on(self):
        for _ in range(3):
            os.rename(self.a / "new/job", self.a / "running/job")
            os.rename(self.b / "running/job", self.b / "done/job")
            os.rename(self.a / "done/job", self.a / "running/job")
            os.rename(self.b / "running/job", self.b / "new/job")
        self.assertEqual((self.a / "new/job/sub/f").read_text(), "text")

    def test_many_are_moved_on_at_once(self):
        """Each call holds the kernel's rename lock for 100 ms, and its repetition queues behind all the others."""
        jobs = [str(number) for number in range(28)]
        for job in jobs:
            (self.a / "new" / job).mkdir()
            self.open(self.b / "new" / job / "f")
            os.rename(self.a / "new" / job, self.a / "running" / job)
        for mover in [self.start(os.rename, self.b / "running" / job, self.b / "done" / job) for job in jobs]:
            self.join(mover)
        self.assertCountEqual(os.listdir(self.a / "done"), jobs)

    def test_moved_back(self):
        os.rename(self.a / "new/job", self.a / "running/job")
        os.rename(self.b / "running/job", self.b / "new/job")
        self.assertEqual((self.a / "new/job/sub/f").read_text(), "text")

    def test_read_beside_other_renames(self):
        def rename():
            os.rename(self.b / "other", self.b / "done/other")
            os.rename(self.b / "done/other", self.b / "other")

        (self.b / "other").touch()
        with self.meanwhile(rename):
            for source, target in [("new/job", "running/job"), ("running/job", "new/job")] * 10:
                os.rename(self.a / source, self.a / target)
                self.assertEqual((self.b / target / "sub/f").read_text(), "text")

    def test_open_directory_follows(self):
        fd = self.open(self.b / "new/job", os.O_RDONLY)
        if REPLAYS:     # The replay moves the directory only to a parent that the kernel holds.
            self.open(self.b / "done", os.O_RDONLY)
        os.rename(self.a / "new/job", self.a / "done/job")
        if REPLAYS:     # A lookup during a replay cannot move the directory; see docs/LIMITS.md.
            self.wait_until(lambda: os.readlink(f"/proc/self/fd/{fd}") == str(self.b / "done/job"))
        self.assertEqual(os.listdir(self.b / "done/job"), os.listdir(fd))
        self.assertEqual(os.readlink(f"/proc/self/fd/{fd}"), str(self.b / "done/job"))

    def test_moved_on_while_in_use(self):
        fd = self.open(self.b / "new/job/sub/f")
        inode = (self.a / "new/job").stat().st_ino
        for target in ("done/job", "running/renamed", "new/job"):
            self.open(self.b / "new/job/sub", os.O_RDONLY)
            os.rename(self.a / "new/job", self.a / "running/job")
            os.rename(self.b / "running/job", self.b / target)
            self.assertEqual((self.b / target).stat().st_ino, inode)
            self.assertEqual((self.b / target / "sub/f").read_text(), "text")
            os.rename(self.a / target, self.a / "new/job")
        self.assertEqual(os.pread(fd, 9, 0), b"text")

    def test_descriptors_of_old_and_new_path_agree(self):
        old = self.open(self.b / "new/job", os.O_RDONLY)
        os.rename(self.a / "new/job", self.a / "running/job")
        os.rename(self.b / "running/job", self.b / "done/job")
        new = self.open(self.b / "done/job", os.O_RDONLY)
        writer, reader, end = old, new, time.monotonic() + 3    # Caching resumes a second after a recall.
        while time.monotonic() < end:
            writer, reader = reader, writer
            os.fstat(reader)        # The kernel may cache these attributes.
            os.mknod("child", dir_fd=writer)
            self.assertEqual(os.fstat(reader).st_mtime_ns, os.fstat(writer).st_mtime_ns)
            self.assertEqual(sorted(os.listdir(reader)), ["child", "sub"])
            os.unlink("child", dir_fd=reader)
            os.fsync(writer)
        os.rename("sub", self.b / "sub", src_dir_fd=new)
        os.rmdir(self.a / "done/job")
        self.assertEqual([os.fstat(fd).st_nlink for fd in (old, new)], [0, 0])

    def test_exchanged_while_in_use(self):
        def read(name):
            return lambda: self.assertEqual((self.b / name / "sub/f").read_text(), "text")

        def create_and_rename():
            (self.b / "other").touch()
            os.rename(self.b / "other", self.b / "done/other")

        (self.a / "current/sub").mkdir(parents=True)
        (self.a / "current/sub/f").write_text("text")
        for name in ("current", "new/job"):
            self.open(self.b / name / "sub/f")
        with self.meanwhile(read("current"), read("current"), read("new/job"), create_and_rename):
            for _ in range(ROUNDS):
                exchange(self.a / "current", self.a / "new/job")


class Reopened(Case):
    """An NFS server opens a directory for each request and seeks to where its last reply ended."""

    def batch(self, directory, offset):
        buffer, names, at = ctypes.create_string_buffer(1024), [], 0
        fd = os.open(directory, os.O_RDONLY)
        os.lseek(fd, offset, os.SEEK_SET)
        size = ctypes.CDLL(None).getdents64(fd, buffer, len(buffer))
        os.close(fd)
        self.assertGreaterEqual(size, 0)
        while at < size:
            _, offset, length = struct.unpack_from("QqH", buffer, at)
            names.append(ctypes.string_at(ctypes.addressof(buffer) + at + struct.calcsize("QqHB")).decode())
            at += length
        return names, offset

    def check(self, mounts, deletes):
        created, listed, offset = [f"message-{n:04}" for n in range(200)], [], 0
        for name in created:
            os.mknod(self.a / name)
        for directory in mounts * len(created):
            names, offset = self.batch(directory, offset)
            if not names:
                break
            for name in names:
                if name in created:
                    listed.append(name)
                    if deletes(name):
                        os.unlink(self.a / name)
        self.assertEqual(listed, created)

    def test_some_names_are_deleted(self):
        self.check([self.b], lambda name: name[-1] != "0")

    def test_offsets_of_another_mount(self):
        self.check([self.a, self.b], lambda name: False)

    def test_offsets_of_another_mount_whose_names_are_deleted(self):
        self.check([self.a, self.b], lambda name: True)


class Removed(Case):
    def descriptors(self, make, remove, flags):
        for top in (self.a, self.b):
            make(self.a / "name")
            fd = self.open(self.a / "name", flags)
            remove(top / "name")
            self.assertEqual(os.fstat(fd).st_nlink, 0)
            yield fd

    def test_file(self):
        for fd in self.descriptors(lambda path: path.write_text("text"), os.unlink, os.O_PATH):
            self.assertEqual(os.read(self.open(f"/proc/self/fd/{fd}", os.O_RDONLY), 9), b"text")

    def test_symbolic_link(self):
        for fd in self.descriptors(lambda path: path.symlink_to("target"), os.unlink, os.O_PATH | os.O_NOFOLLOW):
            self.assertEqual(os.readlink("", dir_fd=fd), "target")

    def test_fifo(self):
        for fd in self.descriptors(os.mkfifo, os.unlink, os.O_RDWR):
            self.assertTrue(stat.S_ISFIFO(os.fstat(fd).st_mode))

    def test_directory(self):
        for fd in self.descriptors(os.mkdir, os.rmdir, os.O_RDONLY):
            os.fchmod(fd, 0o711)
            os.fsync(fd)
            self.assertEqual(os.fstat(fd).st_mode, stat.S_IFDIR | 0o711)
            self.assertEqual(os.listdir(fd), [])
