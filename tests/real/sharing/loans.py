"""The kernel answers for the names of quiet directories, and never with a stale one."""
import contextlib
import errno
import functools
import json
import os
import signal
import subprocess
import time
from pathlib import Path

from harness import DIRECT_MMAP, FORK, ROUNDS, Case

QFS, CLUSTER = os.environ["QFS"], os.environ["CLUSTER"]
NAMES = "file", "other", "sub", "absent"
SEARCHED = [f"header{i}" for i in range(30)]
CHANGES = {
    "create": lambda d: (d / "absent").touch(),
    "unlink": lambda d: (d / "file").unlink(),
    "rename": lambda d: (d / "file").rename(d / "absent"),
    "replace": lambda d: (d / "other").rename(d / "file"),
    "rename-directory": lambda d: (d / "sub").rename(d / "absent"),
    "chmod": lambda d: (d / "file").chmod(0o600),
    "link": lambda d: os.link(d / "file", d / "absent"),
    "grow": lambda d: os.truncate(d / "file", 9),
}


def stats(path):
    return json.loads(os.getxattr(path, "system.quorumfs.stats"))


def look(path):
    with contextlib.suppress(FileNotFoundError):
        st = path.lstat()
        return st.st_ino, st.st_mode, st.st_size, st.st_nlink
    return None


def share_first_cpu():
    os.sched_setaffinity(0, {min(os.sched_getaffinity(0))})


class Quiet(Case):
    def make(self, *names):
        for name in names:
            (self.a / name / "sub").mkdir(parents=True)
            (self.a / name / "file").touch()
            (self.a / name / "other").touch()
        return names

    def requests(self, action):
        root = self.b.parent
        before = stats(root)["requests"]
        action()
        return stats(root)["requests"] - before

    def borrow(self, directory, names=NAMES):
        """Waits until the kernel of mount B answers for each name, and then renews the loans."""
        fd = self.open(self.b / directory, os.O_RDONLY)
        for name in names:
            self.wait_until(lambda: self.requests(lambda: [os.access(name, 0, dir_fd=fd) for _ in range(30)]) < 30)
        for name in names:
            look(self.b / directory / name)

    def assert_same(self, directory, names=NAMES):
        self.assertEqual(*([look(top / directory / name) for name in names] for top in (self.b, self.a)), directory)

    def use_own_mount(self, options):
        """Replaces mount B, and returns the id of the process."""
        point = Path(os.environ["WORK"], self._testMethodName)
        point.mkdir()
        subprocess.check_call([QFS, "mount", "-o", options, "--pidfile", f"{point}.pid", CLUSTER, point])
        self.addCleanup(subprocess.check_call, ["fusermount3", "-uz", point])
        self.b = point / self.a.name
        return int(Path(f"{point}.pid").read_text())


class Visibility(Quiet):
    def test_changes_of_another_mount(self):
        for name in self.make(*CHANGES):
            self.borrow(name)
            CHANGES[name](self.a / name)
            self.assert_same(name)

    def test_changes_of_this_mount(self):
        for name in self.make(*CHANGES):
            self.borrow(name)
            CHANGES[name](self.b / name)
            self.assert_same(name)

    def test_a_search_path(self):
        waits = stats(self.b)["name_waits"]
        for name in self.make(*"123"):
            self.borrow(name, SEARCHED)
            (self.a / name / SEARCHED[-1]).touch()
            self.assert_same(name, SEARCHED[::-1])
        self.assertGreater(stats(self.b)["name_waits"], waits)

    def test_a_renamed_entry_keeps_no_timeout(self):
        self.make("from", "to")
        self.borrow("from")
        (self.b / "from/file").rename(self.b / "to/absent")
        (self.a / "to/absent").unlink()
        self.assertIsNone(look(self.b / "to/absent"))

    def test_a_starved_rename_shows_on_its_own_mount(self):
        def rename(directory):
            share_first_cpu()
            os.nice(19)
            (directory / "sub").rename(directory / "absent")

        with self.meanwhile(share_first_cpu):
            for name in self.make(*"12345"):
                self.borrow(name)
                child = self.start(rename, self.b / name)
                while child.is_alive() and not look(self.a / name / "absent"):
                    look(self.b / name / "sub")
                self.assertIsNone(look(self.b / name / "sub"))
                self.join(child)

    def test_writers_on_both_mounts_get_no_error(self):
        def create(together, path):
            together.wait()
            path.mkdir()
            path.with_suffix(".file").touch()

        for name in self.make(*"123"):
            together = FORK.Barrier(7)
            children = [self.start(create, together, top / name / str(i)) for i, top in enumerate([self.a, self.b] * 3)]
            self.borrow(name)
            together.wait()
            for child in children:
                self.join(child)
            self.assertEqual(len(os.listdir(self.b / name)), 15)

    def test_a_check_for_outputs_borrows_nothing(self):
        directory = self.open(self.b, os.O_RDONLY)
        self.borrow(".", ["absent"])
        lent = stats(directory)["lent_names"]
        for number in range(100):
            self.assertFalse(os.access(f"output{number}", 0, dir_fd=directory))
        self.assertEqual(stats(directory)["lent_names"], lent)

    def test_open_files_keep_their_paths(self):
        self.make("d")
        # Before Linux 6.6, the attributes of a file with a readable descriptor are not lent.
        mode = os.O_RDONLY if DIRECT_MMAP else os.O_PATH
        fds = {name: self.open(self.b / "d" / name, mode) for name in ("file", "sub")}
        self.borrow("d")
        (self.a / "d/absent").touch()
        self.assert_same("d")
        for name, fd in fds.items():
            self.assertEqual(os.readlink(f"/proc/self/fd/{fd}"), str(self.b / "d" / name))

    def test_a_crash(self):
        pid = self.use_own_mount("rw")
        self.borrow(".", SEARCHED)
        os.kill(pid, signal.SIGKILL)
        (self.a / SEARCHED[-1]).touch()
        self.assertIsNotNone(look(self.b / SEARCHED[-1]))
        self.assertEqual(stats(self.b)["restarts"], 1)

    def test_an_upgrade(self):
        self.use_own_mount("rw")
        self.borrow(".", SEARCHED)
        subprocess.check_call([QFS, "mount", "--upgrade", self.b.parent])
        (self.a / SEARCHED[-1]).touch()
        self.assertIsNotNone(look(self.b / SEARCHED[-1]))


class Requests(Quiet):
    """Loans end after a fixed time, so these counts need an otherwise idle machine."""

    def assert_requests(self, most, *command):
        def scan():
            time.sleep(0.15)    # The loans of the previous scan end.
            subprocess.check_call(command, stdout=subprocess.DEVNULL)

        scan()                  # The first scan fills the mount's cache.
        self.assertLessEqual(self.requests(scan), most)

    def populate(self, script):
        self.use_own_mount("writeback")
        subprocess.check_call(["bash", "-ec", f"{script}; sync ."], cwd=self.b)
        self.b = Path(os.environ["MOUNT_B"], self.a.name)

    def test_ls(self):
        self.populate("touch {1..1500}")
        self.assert_requests(1.3 * 1500, "ls", "-l", self.b)

    def test_du(self):
        self.populate("mkdir {1..100}; touch {1..100}/{1..10}")
        self.assert_requests(0.6 * 1000, "du", self.b)

    def growth_during_rm(self, figure):
        subprocess.check_call(["bash", "-ec", "mkdir {1..20}; touch {1..20}/{1..20}; sync ."], cwd=self.b)
        self.assertEqual(len(subprocess.check_output(["du", "-a", self.b]).splitlines()), 421)
        time.sleep(1.2)     # The directories become quiet.
        before = figure(stats(self.b))
        subprocess.check_call("rm -r *", shell=True, cwd=self.b)
        return figure(stats(self.b)) - before

    def test_rm_with_write_back_borrows_no_file_names(self):
        self.use_own_mount("writeback")
        self.assertLess(self.growth_during_rm(lambda s: s["lent_names"]), 200)

    def test_rm_by_default_looks_up_few_names(self):
        self.use_own_mount("rw")
        self.assertLess(self.growth_during_rm(lambda s: s["operations"]["lookup"]["count"]), 200)

    def test_plain_ls_leases_no_files(self):
        self.populate("touch {1..300}")
        leases = stats(self.b)["leases"]
        for _ in range(3):
            self.assert_requests(40, "ls", self.b)
        self.assertLess(stats(self.b)["leases"] - leases, 100)

    def test_labels_stay_visible(self):
        self.populate("touch {10..50}")
        with self.assertRaises(OSError) as failure:
            os.getxattr(self.b / "10", "security.selinux")
        self.assertEqual(failure.exception.errno, errno.ENODATA)
        os.setxattr(self.a / "50", "security.selinux", b"user_u:object_r:tmp_t:s0")
        self.assertIn(b"tmp_t", subprocess.check_output(["ls", "-lZ", self.b]))


class Pages(Quiet):
    def await_cached(self, fd):
        self.wait_until(lambda: self.requests(lambda: [os.pread(fd, 1, i) for i in range(200)]) < 20)

    def test_returned_writes_are_visible(self):
        self.use_own_mount("pagecache")
        for side, top in enumerate((self.a, self.b)):
            for size in 5000, 9000, 300:
                name = f"{side}-{size}"
                writer = self.open(top / name)
                os.write(writer, b"a" * 5000)
                os.utime(writer, (1, 1))
                reader = self.open(self.b / name, os.O_RDONLY)
                if DIRECT_MMAP:
                    self.await_cached(reader)
                self.assertEqual(os.pread(reader, 10000, 0), b"a" * 5000)
                os.pwrite(writer, b"b" * size, 0)
                if size < 5000:
                    os.ftruncate(writer, size)
                os.utime(writer, (1, 1))
                self.assertEqual(os.pread(reader, 10000, 0), b"b" * size)

    def test_followers_of_a_log_read_no_padding(self):
        def follow(fd):
            self.assertNotIn(0, os.read(fd, 65536))
            time.sleep(0.0002)

        def every(seconds, action):
            return lambda: (action(self.b / "log"), time.sleep(seconds))

        self.use_own_mount("pagecache")
        line, lines = b"one more line of the log\n", 0
        writers = [self.open(top / "log", os.O_WRONLY | os.O_CREAT | os.O_APPEND) for top in (self.a, self.b)]
        readers = [self.open(self.b / "log", os.O_RDONLY) for _ in range(4)]
        followers = [functools.partial(follow, fd) for fd in readers[1:]]
        with self.meanwhile(*followers, *[every(0.0002, os.stat)] * 3, every(0.05, os.utime)):
            end = time.monotonic() + 6
            while time.monotonic() < end:
                lines += 1
                os.write(writers[lines % 16 == 0], line)
                if lines % 10 == 0:
                    os.fchmod(writers[0], 0o600 + lines % 8)
                    self.assertEqual(os.read(readers[0], 65536), line * 10)

    def read_during_truncations(self, read, others=1):
        """The file is cut between pages, because any filesystem clears the rest of a page under its readers."""

        def rotate():
            for size in 0, os.sysconf("SC_PAGESIZE"):
                os.write(writer, b"x" * (size + 5000))
                os.write(writer, b"x" * 500)
                os.ftruncate(writer, size)

        def read_too():
            self.assertEqual(os.pread(reader, 32768, 0).count(0), 0)

        writer = self.open(self.a / "log", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
        reader = self.open(self.b / "log", os.O_RDONLY)
        with self.meanwhile(rotate, *[read_too] * others):
            shrinks, previous = 0, b""
            while shrinks < max(40, ROUNDS // others):
                data = read(reader)
                self.assertEqual(data.count(0), 0)
                shrinks, previous = shrinks + (len(data) < len(previous)), data

    def test_a_truncation_shows_no_padding_to_read(self):
        self.use_own_mount("pagecache")
        for others in 1, 45:  # Many readers occupy all ordinary notifier threads.
            self.read_during_truncations(lambda fd: os.pread(fd, 32768, 0), others)

    def test_a_truncation_shows_no_padding_to_sendfile(self):
        def send(fd):
            os.fstat(fd)
            size = os.sendfile(pipe[1], fd, 0, 32768)
            time.sleep(0.002)  # The pipe refers to the cached pages.
            return os.read(pipe[0], size)

        for end in (pipe := os.pipe()):
            self.addCleanup(os.close, end)
        self.read_during_truncations(send)

    def test_a_shorter_rewrite_leaves_the_pages_in_a_pipe_alone(self):
        for end in (pipe := os.pipe()):
            self.addCleanup(os.close, end)
        (self.a / "file").write_bytes(b"a" * 9500)
        fd = self.open(self.b / "file", os.O_RDONLY)
        self.assertEqual(os.sendfile(pipe[1], fd, 0, 32768), 9500)
        (self.a / "file").write_bytes(b"b" * 9000)
        self.assertEqual(os.fstat(fd).st_size, 9000)
        self.assertEqual(os.read(pipe[0], 32768).count(b"a"), 9500)

    def test_snapshots_need_no_option(self):
        for text in b"first", b"again":
            (self.a / "file").write_bytes(text * 100)
            subprocess.check_call([QFS, "snapshot", "create", "pages", "-C", CLUSTER])
            fd = self.open(self.b.parent / ".snapshots/pages" / self.b.name / "file", os.O_RDONLY)
            self.await_cached(fd)
            self.assertEqual(os.pread(fd, 5, 0), text)
            subprocess.check_call([QFS, "snapshot", "delete", "pages", "-C", CLUSTER])
            with self.assertRaises(OSError) as failure:
                os.pread(fd, 5, 0)
            self.assertEqual(failure.exception.errno, errno.ESTALE)
