"""A mount is restarted after a crash, unless somebody has ended it."""
import contextlib
import errno
import fcntl
import mmap
import os
import shutil
import signal
import sqlite3
import subprocess
import threading
import unittest
from pathlib import Path

from deadlines import scaled
from served import CLUSTER, QFS, WRITEBACK, Served, can_lock, free_bytes, frozen_nodes, is_running, wait_until

AS_OTHER = "setpriv --reuid 1234 --regid 1234 --clear-groups"


def suppressed(call, *arguments):
    with contextlib.suppress(OSError):
        call(*arguments)


class Restart(Served):
    def test_open_things_keep_working(self):
        (self.top / "dir").mkdir()
        names = {f"name-{i:0100}" for i in range(600)}
        for name in names:
            (self.top / "dir" / name).touch()
        shutil.copy("/bin/sh", self.top / "sh")
        script = f"mount --bind {self.top}/dir /mnt && cd /mnt && echo ready && read x && echo inside >new"
        shell = self.start("unshare", "-m", self.top / "sh", "-c", script, stdin=subprocess.PIPE,
                           stdout=subprocess.PIPE)
        self.assertEqual(shell.stdout.readline(), b"ready\n")
        fd = self.open("file")
        os.write(fd, b"before")
        os.fsync(fd)
        with mmap.mmap(fd, 6, prot=mmap.PROT_READ) as mapping, os.scandir(self.top / "dir") as listing:
            listed = [next(listing).name]
            self.assertEqual(mapping[:], b"before")
            old = self.pid()
            self.crash()
            self.assertCountEqual(listed + [entry.name for entry in listing], names)
            with open(self.other / "file", "r+b") as file:
                file.write(b"BEFORE")
            os.fstat(fd)
            self.assertEqual(mapping[:], b"BEFORE")
        self.assertTrue(self.pid() != old and is_running(self.pid()))
        os.write(fd, b" after")
        os.fsync(fd)
        shell.communicate(b"\n", timeout=scaled(60))
        self.assertEqual((self.other / "dir/new").read_text(), "inside\n")
        os.unlink(self.top / "file")
        self.assertEqual(os.pread(fd, 20, 0), b"BEFORE after")
        self.assertIn("takes over (restart 1)", self.log())
        self.assertIn("1 restarts", subprocess.check_output([QFS, "stats", self.top], text=True))

    def test_locks_survive(self):
        """One table is delegated to the mount, and the other mount has recalled the second one."""
        whole, ranges, log, unlinked = (self.open(name) for name in ("whole", "ranges", "log", "unlinked"))
        os.write(unlinked, b"no name")
        os.unlink(self.top / "unlinked")
        fcntl.flock(whole, fcntl.LOCK_EX)
        fcntl.lockf(ranges, fcntl.LOCK_EX, 30, 0)
        fcntl.lockf(ranges, fcntl.LOCK_UN, 10, 10)
        self.assertEqual(free_bytes(self.other / "ranges"), [10, 30])
        for event in self.crash, lambda: self.upgrade().check_returncode(), self.crash, self.crash:
            os.fsync(log)
            event()
            os.write(log, b".")
        self.assertFalse(can_lock(self.other / "whole"))
        self.assertEqual(free_bytes(self.other / "ranges"), [10, 30])
        self.assertEqual(((self.other / "log").read_text(), os.pread(unlinked, 9, 0)), ("....", b"no name"))
        os.close(whole)
        os.close(ranges)
        wait_until(lambda: can_lock(self.other / "whole"))
        self.assertEqual(free_bytes(self.other / "ranges"), [0, 10, 20, 30])

    def test_a_close_in_flight_releases_its_lock(self):
        """The duplicate keeps the handle open, so only the FLUSH can release the POSIX lock."""
        for lock in fcntl.flock, fcntl.lockf:
            fd = self.open("file")
            other = os.dup(fd) if lock is fcntl.lockf else None
            lock(fd, fcntl.LOCK_EX)
            self.assertFalse(can_lock(self.other / "file") and free_bytes(self.other / "file"))
            with frozen_nodes():
                closer = threading.Thread(target=suppressed, args=(os.close, fd))
                closer.start()
                wait_until(lambda: not os.path.lexists(f"/proc/self/fd/{fd}"))
                self.crash()
            closer.join()
            wait_until(lambda: can_lock(self.other / "file") and free_bytes(self.other / "file"))
            if other:
                os.close(other)

    def test_sqlite_carries_on(self):
        with contextlib.closing(sqlite3.connect(self.top / "db", isolation_level=None)) as database:
            database.executescript("CREATE TABLE t(x); BEGIN EXCLUSIVE; INSERT INTO t VALUES (1);")
            subprocess.check_call(["sync", self.top])
            self.crash()
            with contextlib.closing(sqlite3.connect(self.other / "db", timeout=0)) as rival:
                self.assertRaisesRegex(sqlite3.OperationalError, "locked", rival.execute, "SELECT * FROM t")
                database.execute("COMMIT")
                self.assertEqual(rival.execute("SELECT * FROM t").fetchall(), [(1,)])

    @unittest.skipUnless(WRITEBACK, "needs write-back")
    def test_a_possible_loss_under_a_lock_fences(self):
        locked, guarded, dirty = self.open("locked"), self.open("guarded"), self.open("dirty")
        fcntl.flock(locked, fcntl.LOCK_EX)
        self.crash_after(lambda: os.write(dirty, b"at risk"))
        for _ in range(2):
            self.assert_fails(errno.EIO, os.write, guarded, b"x")
            self.assert_fails(errno.EIO, os.unlink, self.top / "guarded")
            self.assertTrue(can_lock(self.other / "locked"))
            self.crash()

    @unittest.skipUnless(WRITEBACK, "needs write-back")
    def test_every_sync_of_a_lost_rename_fails(self):
        def rename():
            name, = os.listdir(self.top / "dir")
            os.rename(self.top / "dir" / name, self.top / "dir" / f"{int(name) + 1}")

        for name in "dir", "clean":
            (self.top / name).mkdir()
        (self.top / "dir/0").touch()
        handles = [self.open("dir", os.O_RDONLY) for _ in range(2)]
        os.fsync(handles[0])
        for reopens in False, True:
            self.crash_after(rename)
            self.assert_fails(errno.EIO, os.fsync, self.open("clean", os.O_RDONLY))
            os.fsync(self.open("clean", os.O_RDONLY))
            for fd in [self.open("dir", os.O_RDONLY)] if reopens else handles:
                self.assert_fails(errno.EIO, os.fsync, fd)
                os.fsync(fd)

    @unittest.skipUnless(WRITEBACK, "needs write-back")
    def test_possible_loss_is_reported(self):
        clean, dirty = self.open("clean"), self.open("dirty")
        for fd in clean, dirty:
            os.write(fd, b"stored")
            os.fsync(fd)
        self.crash_after(lambda: os.write(dirty, b"at risk"))
        self.assertIn("may be lost", self.log())
        self.assert_fails(errno.EIO, os.fsync, clean)
        self.assert_fails(errno.EIO, os.fsync, dirty)
        self.assert_fails(errno.EIO, os.write, dirty, b"after a gap")
        os.write(clean, b" more")
        os.fsync(clean)

    @unittest.skipUnless(WRITEBACK, "needs write-back")
    def test_a_partly_committed_file_replaces_nothing(self):
        good, temporary = self.top / "good", self.top / "temporary"
        good.write_bytes(b"good")
        temporary.touch()
        subprocess.check_call(["sync", temporary])

        def append():
            with open(temporary, "ab") as file:
                file.write(b"at risk")

        self.crash_after(append)
        for event in lambda: None, self.crash, lambda: self.upgrade().check_returncode(), self.crash:
            event()
            self.assert_fails(errno.EIO, os.rename, temporary, good)
            self.assert_fails(errno.EIO, os.link, temporary, self.top / "link")
        self.assertEqual(good.read_bytes(), b"good")
        self.assert_fails(errno.EIO, os.fsync, self.open("good"))
        os.fsync(self.open("good"))
        self.assert_fails(errno.EIO, os.fsync, self.open("temporary"))
        temporary.write_bytes(b"written again")
        os.fsync(self.open("temporary"))
        self.crash()
        temporary.rename(good)

    @unittest.skipUnless(WRITEBACK, "needs write-back")
    def test_a_file_that_was_cut_by_name_replaces_nothing(self):
        os.fsync(self.open("temporary"))
        self.crash_after(lambda: os.truncate(self.top / "temporary", 0))
        self.assert_fails(errno.EIO, os.rename, self.top / "temporary", self.top / "good")

    def shell(self):
        """Starts a shell in a new session. Returns a function that runs a line there and returns its status."""
        shell = self.start("bash", cwd=self.top, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                           start_new_session=True)
        self.addCleanup(shell.stdin.close)
        self.addCleanup(shell.stdout.close)

        def run(line):
            print(f"{{ {line}; }} </dev/null >&2; echo $?", file=shell.stdin, flush=True)
            return int(shell.stdout.readline())

        return run

    def lose_copy(self, run, copy="cp"):
        """Leaves the synced files `source` and `dir/old`, and loses a copy that the shell has made."""
        (self.other / "dir").mkdir(exist_ok=True)
        for name in "source", "dir/old":
            (self.other / name).write_text("the only copy")
        self.other.chmod(0o777)
        subprocess.check_call(["sync", self.other])
        self.crash_after(lambda: self.assertEqual(run(f"{copy} source copy"), 0))

    @unittest.skipUnless(WRITEBACK, "needs write-back")
    def test_a_session_that_lost_changes_destroys_no_older_file(self):
        run = self.shell()
        run("set -m")  # Each command has its own process group, as in a terminal.
        self.lose_copy(run)
        sync_root = "python3 -c 'import os; os.fsync(os.open(\".\", 0))'"
        for event in lambda: run(sync_root), self.crash, lambda: self.upgrade().check_returncode():
            event()
            for line in ("rm source", "rm -r dir", "mv dir/old source", "gzip -f source", ": >source",
                         "shred -u source", "truncate -s 1 source", "sed -i s/only// source",
                         "fallocate -p -l 4 source",
                         "echo x | dd of=source conv=notrunc", "cp dir/old source", "timeout 60 rm source",
                         "su -c 'rm source'", "setsid -w rm source", f"{AS_OTHER} rm -f source",
                         "rsync --remove-source-files source dir/"):
                self.assertNotEqual(run(line), 0, line)
            for name in "source", "dir/old":
                self.assertEqual((self.other / name).read_text(), "the only copy")
        self.assertIn(f"run `sync {self.top}` as that user", self.log())
        self.assertEqual([run(f"sync {self.top}") for _ in range(2)], [1, 0])
        self.crash()
        self.assertEqual(run("rm source"), 0)

    @unittest.skipUnless(WRITEBACK, "needs write-back")
    def test_only_sync_of_a_mount_point_ends_the_restriction(self):
        """A container sees only a bind mount of a subdirectory."""
        run = self.shell()
        self.lose_copy(run)
        run("sync source")
        self.assertEqual([run("sync dir"), run("sync dir"), run("rm source")], [1, 1, 1])
        bound = "unshare --mount sh -c 'mount --bind dir dir && sync dir'"
        self.assertEqual([run(bound), run(bound), run("sync dir"), run("rm source")], [1, 0, 0, 0])

    @unittest.skipUnless(WRITEBACK, "needs write-back")
    def test_a_loss_leaves_other_work_alone(self):
        run, bystander = self.shell(), self.shell()
        self.assertEqual(bystander("echo log >log && : >empty && sync log"), 0)
        self.assertEqual(run("exec 5<>table && echo row >&5 && exec 5<>table && sync table"), 0)
        self.lose_copy(run, "su -c 'cp \"$0\" \"$1\"' root")
        for line in ("cat source", "echo more >>log", "echo new >empty", "echo x >&5", "chmod 600 source",
                     "touch source",
                     "cp source new && cp dir/old new", "sed -i s/only// new", "gzip new && gunzip new.gz",
                     "mv new newer && rm newer", "ln -s source link && rm link", "cp -r dir tree && rm -r tree",
                     "tar cf archive dir && truncate -s 1 archive", "mv log renamed",
                     f"setsid -w {AS_OTHER} rm -f renamed"):
            self.assertEqual(run(line), 0, line)
        self.assertEqual(run("rm source"), 1)
        self.assertEqual(bystander(f"{AS_OTHER} mv -f empty source && {AS_OTHER} rm -f source"), 0)

    @unittest.skipUnless(WRITEBACK, "needs write-back")
    def test_a_later_session_of_the_same_user_keeps_the_source(self):
        """Each command has its own session, as with `ssh host cp && ssh host rm`."""
        def run(line):
            return subprocess.call(line, shell=True, cwd=self.top, start_new_session=True)

        self.lose_copy(run, f"{AS_OTHER} cp")
        self.assertEqual([run(f"{AS_OTHER} rm -f source"), run("rm dir/old")], [1, 0])
        self.assertEqual([run("sync ."), run("sync ."), run(f"{AS_OTHER} rm -f source")], [1, 0, 1])
        self.assertEqual([run(f"{AS_OTHER} sync ."), run(f"{AS_OTHER} rm -f source")], [1, 0])

    @unittest.skipUnless(WRITEBACK, "needs write-back")
    def test_a_failed_fsync_frees_its_process_until_the_next_loss(self):
        for name in "first", "second":
            (self.other / name).write_text("the only copy")
            subprocess.check_call(["sync", self.other])
            self.crash_after(lambda: shutil.copy(self.top / name, self.top / "copy"))
            self.assert_fails(errno.EIO, os.unlink, self.top / name)
            self.assert_fails(errno.EIO, os.fsync, self.open("copy"))
            self.assertEqual(subprocess.call(["rm", self.top / name]), 1)
            os.unlink(self.top / name)
            os.unlink(self.top / "copy")

    def test_appends_under_load(self):
        """A failed append may have happened, but only once and before the next one."""
        done, failed, stop = [], [], threading.Event()

        def append():
            while not stop.is_set():
                number = len(done) + len(failed)
                try:
                    with open(self.top / "log", "ab", buffering=0) as file:
                        file.write(b"%d\n" % number)
                        os.fsync(file.fileno())
                    done.append(number)
                except OSError:
                    failed.append(number)

        writer = threading.Thread(target=append, daemon=True)
        writer.start()
        for last in False, False, False, False, True:
            count = len(done)
            wait_until(lambda: len(done) > count + 10)
            with frozen_nodes() if last else contextlib.nullcontext():
                wait_until(lambda: not last or self.stat("waiting_requests"))
                self.crash()
        stop.set()
        writer.join()
        stored = [int(line) for line in (self.other / "log").read_text().split()]
        self.assertTrue(failed, "no call was in flight during a crash")
        self.assertEqual(stored, sorted(set(stored)))
        self.assertLessEqual(set(done), set(stored))

    def test_crash_at_each_step_of_a_restart(self):
        for call, count in ("execve", 1), ("flock", 1), ("ioctl", 1), ("eventfd2", 2), ("ftruncate", 2), ("connect", 1):
            self.remount("rw")
            with self.subTest(call=call), open(self.top / "file", "w+b", buffering=0) as file:
                file.write(call.encode())
                os.fsync(file.fileno())
                tracer = self.kill_at(self.guard(), call, count)
                self.kill()
                self.await_kill(tracer)
                self.assertEqual(os.pread(file.fileno(), 100, 0), call.encode())

    def test_metrics_count_restarts(self):
        def reported():
            status = subprocess.check_output([QFS, "status", "-C", CLUSTER, "--json"], text=True)
            return '"mount_restarts": 2' in status

        self.crash()
        self.crash()
        wait_until(reported)


class Ending(Served):
    def has_successor(self):
        for environment in Path("/proc").glob("[0-9]*/environ"):
            with contextlib.suppress(OSError):
                if f"QUORUMFS_MOUNT_POINT={self.top}\0".encode() in environment.read_bytes():
                    return True
        return False

    def assert_ends(self, action):
        processes = self.pid(), self.guard()
        action()
        wait_until(lambda: not any(map(is_running, processes)))
        wait_until(lambda: not self.has_successor())

    def test_umount(self):
        self.crash()
        self.assert_ends(lambda: subprocess.check_call(["umount", self.top]))

    def test_kill_after_sigterm(self):
        fd = self.open("busy")
        os.kill(self.pid(), signal.SIGTERM)
        wait_until(lambda: not self.top.is_mount())
        self.assert_ends(self.kill)
        self.assert_fails(errno.ENOTCONN, os.write, fd, b"x")

    def test_kill_after_lazy_umount(self):
        fd = self.open("busy")
        subprocess.check_call(["umount", "-l", self.top])
        self.assert_ends(self.kill)
        self.assert_fails(errno.ENOTCONN, os.write, fd, b"x")

    def test_norestart(self):
        self.remount("norestart")
        self.assert_ends(self.kill)
        self.assert_fails(errno.ENOTCONN, os.listdir, self.top)

    def test_repeated_crashes(self):
        for _ in range(10):
            self.crash()
        self.assert_ends(self.kill)
        self.assert_fails(errno.ENOTCONN, os.listdir, self.top)
        self.assertIn("is not restarted", self.log())

    def test_kill_and_mount_again(self):
        for end in lambda: os.kill(self.pid(), signal.SIGKILL), self.kill, self.crash:
            os.fsync(self.open("busy"))
            end()
            self.mount()
            self.assertEqual(self.stat("restarts"), 0)
            self.assertTrue(is_running(self.pid()))
            with open("/proc/mounts") as table:
                self.assertEqual(table.read().count(f" {self.top} "), 1)
        self.assertTrue((self.other / "busy").exists())

    def test_kill_during_an_outage(self):
        with frozen_nodes():
            self.crash()
            self.mount("nowait")
            self.assertEqual(self.stat("restarts"), 0)
            self.crash()
            self.assert_ends(lambda: subprocess.check_call(["umount", self.top], timeout=scaled(30)))
