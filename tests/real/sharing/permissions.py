"""A call that begins after a change of permissions has returned is judged by the new ones, on every mount."""

import contextlib
import ctypes
import fcntl
import mmap
import os
import signal
import struct
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

from harness import FORK
from loans import CLUSTER, QFS, Quiet, stats

USER, OTHER = 4321, 4322
FLIPS = 40
FS_IOC_SETFLAGS, FS_NODUMP_FL, CLONE_NEWUSER = 0x40086602, 0x40, 0x10000000
Change = Callable[[Path, bool], None]


@contextlib.contextmanager
def as_user(user: int = USER) -> Iterator[None]:
    os.setegid(user)
    os.seteuid(user)
    try:
        yield
    finally:
        os.seteuid(0)
        os.setegid(0)


def permitted(action: Callable[[], object], user: int = USER) -> bool:
    with as_user(user), contextlib.suppress(PermissionError):
        action()
        return True
    return False


def may_open(directory: int, name: str = "file") -> bool:
    return permitted(lambda: os.close(os.open(name, os.O_RDONLY, dir_fd=directory)))


def by_mode(path: Path, allow: bool) -> None:
    path.chmod(0o755 if allow else 0o700)


def by_owner(path: Path, allow: bool) -> None:
    os.chown(path, USER if allow else 0, 0)


def by_group(path: Path, allow: bool) -> None:
    os.chown(path, 0, USER if allow else OTHER)


def by_acl(path: Path, allow: bool) -> None:
    entries = (1, 7, -1), (2, 5 * allow, USER), (4, 0, -1), (16, 5, -1), (32, 0, -1)
    value = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)
    os.setxattr(path, "system.posix_acl_access", value)


CHANGES: dict[str, Change] = {change.__name__: change for change in (by_mode, by_owner, by_group, by_acl)}


def load_pages(path: Path) -> None:
    with path.open() as file, mmap.mmap(file.fileno(), 0, mmap.MAP_PRIVATE, mmap.PROT_READ) as pages:
        pages.read()


class Shared(Quiet):
    def prepare(self, *names: str) -> dict[str, int]:
        """Returns descriptors on mount B of new directories, each with a file that USER cannot read."""
        os.setgroups([])
        for name in self.make(*names):
            (self.a / name).chmod(0o755)
            (self.a / name / "file").write_text("public")
            (self.a / name / "file").chmod(0o750)
        return {name: self.open(self.b / name, os.O_RDONLY) for name in names}

    @contextlib.contextmanager
    def sleeper(self, path: Path, nap: float) -> Iterator[None]:
        """A process uses the name, and then takes uninterruptible naps, as it would on a slow disk."""
        used = FORK.Event()

        def sleep(fifo: str) -> None:
            path.stat()
            used.set()
            while os.path.exists(fifo):
                with contextlib.suppress(FileNotFoundError):
                    os.posix_spawn("/bin/true", ["true"], {}, file_actions=[(os.POSIX_SPAWN_OPEN, 0, fifo, 0, 0)])

        def wake(fifo: str) -> None:
            time.sleep(nap)
            os.close(os.open(fifo, os.O_RDWR))

        with tempfile.TemporaryDirectory(dir=os.environ["WORK"]) as local:
            os.mkfifo(fifo := f"{local}/fifo")
            with self.meanwhile(partial(wake, fifo)):
                child = self.start(sleep, fifo)
                used.wait()
                yield
            self.open(fifo, os.O_RDWR)
        self.join(child)


class Permissions(Shared):
    def flip(self, path: Path, change: Change, probe: Callable[[], bool]) -> None:
        for turn in range(FLIPS):
            change(path, allow := turn % 2 == 0)
            self.assertEqual(probe(), allow, f"{change.__name__}, turn {turn}")

    def test_a_quiet_file_with_pages(self) -> None:
        directories = self.prepare(*CHANGES)
        for name, change in CHANGES.items():
            change(self.a / name / "file", True)
        for name, change in CHANGES.items():
            writer = self.open(self.a / name / "file")
            self.borrow(name, ["file"])
            load_pages(self.b / name / "file")
            self.assertTrue(may_open(directories[name]))
            change(self.a / name / "file", False)
            os.write(writer, b"secret")
            self.assertFalse(may_open(directories[name]), name)

    def test_only_the_new_owner_may_use_a_lent_name(self) -> None:
        calls: dict[str, Callable[[int], None]] = {
            "file": lambda directory: os.chmod("file", 0o777, dir_fd=directory),
            "sub": lambda directory: os.utime("sub", (1, 1), dir_fd=directory),
            "other": lambda directory: os.unlink("other", dir_fd=directory),
        }
        directories = self.prepare(*calls)
        for name in calls:
            (self.a / name).chmod(0o1777)
            os.chown(self.a / name / name, USER, USER)
        for name, call in calls.items():
            self.borrow(name, [name])
            os.chown(self.a / name / name, OTHER, OTHER)
            self.assertFalse(permitted(partial(call, directories[name])), name)
            self.assertTrue(permitted(partial(call, directories[name]), OTHER), name)

    def test_a_descriptor_gives_a_former_owner_no_rights(self) -> None:
        self.prepare("d")
        fd = self.open(self.b / "d/file")
        calls = [partial(os.fchmod, fd, 0o4755), partial(os.fchown, fd, USER, USER), partial(os.utime, fd, (1, 1))]
        calls.append(partial(by_acl, Path(f"/proc/self/fd/{fd}"), True))
        calls += [partial(os.utime, fd), partial(fcntl.ioctl, fd, FS_IOC_SETFLAGS, struct.pack("l", FS_NODUMP_FL))]
        for call in calls:
            by_owner(self.a / "d/file", True)
            os.fstat(fd)
            self.assertTrue(permitted(call), call)
            by_owner(self.a / "d/file", False)
            self.assertFalse(permitted(call), call)
        os.removexattr(self.a / "d/file", "system.posix_acl_access")
        (self.a / "d/file").chmod(0o666)
        self.assertTrue(permitted(partial(os.utime, fd)))

    def test_the_root_of_a_container_keeps_its_rights_over_its_users(self) -> None:
        def contained(fd: int, owner: int) -> None:
            self.assertEqual(ctypes.CDLL(None).unshare(CLONE_NEWUSER), 0)
            os.kill(os.getpid(), signal.SIGSTOP)
            os.setuid(0)
            with contextlib.nullcontext() if owner == OTHER else self.assertRaises(PermissionError):
                os.fchmod(fd, 0o600)

        if subprocess.call(["unshare", "--user", "true"]):
            self.skipTest("user namespaces are not available")
        self.prepare("d")
        for owner in OTHER, OTHER + 1:
            by_owner(self.a / "d/file", True)
            child = self.start(contained, self.open(self.b / "d/file"), owner)
            os.waitpid(child.pid, os.WUNTRACED)
            Path(f"/proc/{child.pid}/uid_map").write_text(f"0 {USER} 1\n1 {OTHER} 1\n")
            os.chown(self.a / "d/file", owner, 0)
            os.kill(child.pid, signal.SIGCONT)
            self.join(child)

    def test_a_file_that_this_mount_writes(self) -> None:
        for name, directory in self.prepare(*CHANGES).items():
            writer = self.open(self.b / name / "file")
            with self.meanwhile(partial(os.write, writer, b"x"), partial(os.fstat, writer)):
                self.flip(self.a / name / "file", CHANGES[name], partial(may_open, directory, f"/dev/fd/{writer}"))

    def test_a_file_that_this_mount_resizes(self) -> None:
        directory = self.prepare("d")["d"]
        writer = self.open(self.b / "d/file")
        with self.meanwhile(partial(os.ftruncate, writer, 9), partial(os.posix_fallocate, writer, 0, 99)):
            self.flip(self.a / "d/file", by_mode, partial(may_open, directory))

    def test_a_busy_file_that_has_lost_its_path(self) -> None:
        directory = self.prepare("d")["d"]
        writer = self.open(self.b / "d/file")
        with self.meanwhile(partial(os.ftruncate, writer, 9)):
            os.dup2(directory, writer)  # Only the other process keeps the file open.
            (self.a / "d").rename(self.a / "moved")
            self.flip(self.a / "moved/file", by_mode, partial(may_open, directory))
            link = f"/dev/fd/{self.open(self.b / 'moved/file')}"
            (self.a / "moved/file").rename(self.a / "renamed")
            self.flip(self.a / "renamed", by_mode, partial(may_open, directory, link))

    def test_a_busy_directory(self) -> None:
        for name, directory in self.prepare(*CHANGES).items():
            (self.a / name).chmod(0o750)
            with self.meanwhile(*[partial(may_open, directory, ".")] * 2):
                self.flip(self.a / name, CHANGES[name], partial(may_open, directory, "."))

    def test_calls_that_wait_for_a_name_together(self) -> None:
        for name, directory in self.prepare(*"12").items():
            self.borrow(name)
            load_pages(self.b / name / "file")  # Only the name of such a file stays lent while its borrower sleeps.
            time.sleep(0.15)  # The sleeper gets a loan of its own.
            with self.sleeper(self.b / name / "file", 0.3):
                os.chown(self.a / name, OTHER, OTHER)
                early = self.start(may_open, directory, "other")
                time.sleep(0.05)
                by_mode(self.a / name, False)
                self.assertFalse(may_open(directory, "other"))
            self.join(early)


class Detached(Shared):
    def test_a_mount_without_its_mount_point(self) -> None:
        def flip(probe: Callable[[], bool]) -> None:
            for turn in range(FLIPS):
                by_mode(self.a / "d/file", allow := turn % 2 == 0)
                self.assertEqual(probe(), allow, f"turn {turn}")

        self.prepare("d")
        top = Path(tempfile.mkdtemp(dir=os.environ["WORK"]))
        top.chmod(0o755)
        point, bound = top / "point", top / "bound"
        point.mkdir()
        bound.mkdir()
        subprocess.check_call([QFS, "mount", CLUSTER, point])
        subprocess.check_call(["mount", "--bind", point / self.a.name / "d", bound])
        subprocess.check_call(["umount", point])
        writer = os.open(bound / "file", os.O_WRONLY)
        with self.meanwhile(partial(os.ftruncate, writer, 9)):
            os.close(writer)
            flip(partial(may_open, self.open(top, os.O_RDONLY), "bound/file"))
            directory = self.open(bound, os.O_RDONLY)
            subprocess.check_call(["umount", "--lazy", bound])
            flip(partial(may_open, directory))
        self.assertEqual(stats(directory)["failed_attribute_checks"], 0)


class Unreachable(Shared):
    """The mount point is covered and the callers are outside the mount's PID namespace, so every check fails."""

    def cover(self) -> int:
        if subprocess.call(["unshare", "--pid", "--fork", "true"]):
            self.skipTest("PID namespaces are not available")
        self.prepare("d")
        point = Path(tempfile.mkdtemp(dir=os.environ["WORK"]))
        command = ["unshare", "--pid", "--fork", "sh", "-c", '"$@" && cat', "sh", QFS, "mount", CLUSTER, str(point)]
        self.addCleanup(subprocess.Popen(command, stdin=subprocess.PIPE).communicate)
        self.wait_until(point.is_mount)
        self.addCleanup(subprocess.check_call, ["umount", "--lazy", point])
        directory = self.open(point / self.a.name / "d", os.O_RDONLY)
        subprocess.check_call(["mount", "-t", "tmpfs", "cover", point])
        self.addCleanup(subprocess.check_call, ["umount", point])
        return directory

    def withdraw(self, path: Path, change: Change, probe: Callable[[], bool]) -> None:
        for turn in range(FLIPS // 2):
            change(path, True)
            self.wait_until(probe)
            change(path, False)
            self.assertFalse(probe(), f"{change.__name__}, turn {turn}")

    def test_a_busy_file(self) -> None:
        directory = self.cover()
        writer = self.open(Path(f"/dev/fd/{directory}/file"))
        with self.meanwhile(partial(os.ftruncate, writer, 9)):
            for change in by_owner, by_group, by_mode:
                self.withdraw(self.a / "d/file", change, partial(may_open, directory))
        self.assertGreater(stats(directory)["failed_attribute_checks"], 0)

    def test_a_busy_directory(self) -> None:
        directory = self.cover()
        by_mode(self.a / "d/file", True)
        with self.meanwhile(*[partial(os.fstat, directory)] * 2):
            for name in ".", "file":
                self.withdraw(self.a / "d", by_mode, partial(may_open, directory, name))
        self.assertGreater(stats(directory)["failed_attribute_checks"], 0)

    def test_changes_and_extended_attributes(self) -> None:
        directory = self.cover()
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(directory)
        os.setxattr("file", "user.note", b"secret")
        calls = (partial(os.truncate, "file", 9), partial(os.getxattr, "file", "user.note"),
                 partial(os.setxattr, "file", "user.note", b"other"), lambda: os.close(os.open("file", os.O_WRONLY)))
        with self.meanwhile(partial(os.ftruncate, self.open(Path("file")), 9)):
            for call in calls:
                with self.subTest(call):
                    self.withdraw(self.a / "d/file", by_owner, partial(permitted, call))
        self.assertGreater(stats(directory)["failed_attribute_checks"], 0)

    def test_a_supplementary_group_keeps_a_right_that_nobody_has_lost(self) -> None:
        directory = self.cover()
        os.chown(self.a / "d/file", 0, OTHER)
        os.setgroups([OTHER])
        self.addCleanup(os.setgroups, [])
        for mode in 0o750, 0o640, 0o660:
            (self.a / "d/file").chmod(mode)
            self.assertTrue(may_open(directory), oct(mode))
        self.assertGreater(stats(directory)["failed_attribute_checks"], 0)


class Sleepers(Shared):
    def test_names_stay_exact_while_a_borrower_sleeps_elsewhere(self) -> None:
        for name in self.prepare("sub", "file"):
            self.borrow(name)
            load_pages(self.b / name / "file")
            time.sleep(0.15)
            with self.sleeper(self.b / name / name, 0.5):
                (self.a / name / name).rename(self.a / name / "absent")
                self.join(self.start(self.assert_same, name))


class Successors(Shared):
    def close_during(self, event: Callable[[], object]) -> None:
        """The path in /proc reaches the inode without a lookup, so one GETATTR decides."""
        directory = self.prepare("d")["d"]
        by_mode(self.a / "d/file", True)
        path = f"/proc/self/fd/{self.open(self.b / 'd/file', os.O_RDONLY)}"
        load_pages(self.b / "d/file")
        self.assertTrue(may_open(directory, path))
        by_mode(self.a / "d/file", False)
        (self.a / "d/file").write_text("secret")
        event()
        self.assertFalse(may_open(directory, path))

    def test_a_crash(self) -> None:
        pid = self.use_own_mount("rw")

        def crash() -> None:
            os.kill(pid, signal.SIGKILL)
            self.wait_until(lambda: os.access(self.b, os.F_OK))

        self.close_during(crash)
        self.assertEqual(stats(self.b)["restarts"], 1)

    def test_an_upgrade(self) -> None:
        self.use_own_mount("rw")
        self.close_during(lambda: subprocess.check_call([QFS, "mount", "--upgrade", self.b.parent]))
