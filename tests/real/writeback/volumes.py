"""The process of an ordinary mount crashes while it has unsent changes in a volume that writes back."""
import errno
import os
import shutil
import subprocess

from served import CLUSTER, QFS, Served, frozen_nodes, wait_until


class Crash(Served):
    def setUp(self):
        super().setUp()
        volume = f"/{self.name}/fast"
        subprocess.check_call([QFS, "volume", "create", "-C", CLUSTER, "--absolute", volume, "--writeback"])
        (self.other / "source").write_text("the only copy")

    def copy(self):
        shutil.copy(self.top / "source", self.top / "fast/copy")

    def test_no_write_or_fsync_outside_fails(self):
        (self.top / "db").mkdir()
        table, directory = self.open("db/table"), self.open("db", os.O_RDONLY)
        log = self.open("db/log", os.O_WRONLY | os.O_CREAT | os.O_DSYNC)
        for _ in range(3):
            self.copy()
            os.pwrite(table, b"row", 0)
        self.crash_after(self.copy)
        self.assertIn("may be lost", self.log())
        os.pwrite(table, b"new", 0)
        os.write(log, b"commit")
        for fd in table, log, directory, self.open("db/table"), self.open("db/new"):
            os.fsync(fd)
        self.assertEqual((self.other / "db/table").read_text(), "new")
        self.assert_fails(errno.EIO, os.unlink, self.top / "source")
        self.assert_fails(errno.EIO, os.fsync, self.open("fast/other"))

    def test_sqlite_outside_works_in_the_session_that_lost_changes(self):
        query = ["sqlite3", self.top / "db"]
        subprocess.check_call([*query, "CREATE TABLE t(x); INSERT INTO t VALUES (1)"])
        self.remount("rw")  # The mount keeps the lock for a while.
        self.crash_after(self.copy)
        self.assertEqual(subprocess.check_output([*query, "INSERT INTO t VALUES (2); SELECT sum(x) FROM t"]), b"3\n")
        for command in ["rm"], ["shred"], ["setsid", "-w", "rm"]:
            self.assertEqual(subprocess.call([*command, self.top / "source"]), 1)
        self.assertEqual((self.other / "source").read_text(), "the only copy")

    def test_the_sync_command_reports_a_crash_to_any_user_in_any_directory(self):
        (self.top / "bound").mkdir()
        self.crash_after(self.copy)
        status = subprocess.call(["sync", "bound"], cwd=self.top, start_new_session=True, user=1234)
        self.assertEqual(status, 1)

    def test_a_remount_with_sync_ends_write_back(self):
        wait_until(lambda: self.copy() or self.stat("local_changes"))
        subprocess.check_call([QFS, "mount", "-o", "remount,sync", CLUSTER, self.top])
        self.assertEqual((self.stat("uncommitted_bytes"), self.stat("writeback_volumes")), (0, 0))
        for event in lambda: None, self.crash:
            subprocess.check_call(["sync", self.top])
            event()
            before = self.stat("local_changes")
            for _ in range(20):
                (self.top / "fast/dir").mkdir()
                (self.top / "fast/dir").rmdir()
            self.assertEqual(self.stat("local_changes"), before)

    def test_a_sync_of_the_mount_point_waits_and_one_outside_does_not(self):
        root = self.open(".", os.O_RDONLY)
        self.assert_waits(lambda: os.fsync(root))

    def test_the_sync_command_waits_for_any_directory(self):
        (self.top / "bound").mkdir()
        os.fstat(self.open("bound", os.O_RDONLY))
        self.assert_waits(lambda: subprocess.check_call(["sync", self.top / "bound"]))

    def assert_waits(self, sync):
        source = self.open("source")
        wait_until(lambda: self.copy() or self.stat("local_changes"))
        for _ in range(20):
            copy = self.open("fast/copy")
            os.pread(source, 1, 0)
            os.write(copy, b"x")
            with frozen_nodes(2) as thawed:
                os.write(copy, b"x")
                os.fsync(source)
                if thawed.is_set():
                    continue
                self.assertGreater(self.stat("uncommitted_bytes"), 0)
                sync()
                self.assertTrue(thawed.is_set())
                return
        self.fail("the change was never made locally")
