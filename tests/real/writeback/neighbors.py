"""What else happens on an ordinary mount while it has unsent changes in a volume that writes back."""
import itertools
import os
import signal
import subprocess
import tempfile
from pathlib import Path

from deadlines import scaled
from served import CLUSTER, QFS, WORK, Served, is_running, wait_until

BIN, DATABASE_USER = Path(os.environ["PG_BIN"]), 65534
NUMBERS = itertools.count()


class Neighbors(Served):
    def setUp(self):
        super().setUp()
        volume = f"/{self.name}/fast"
        subprocess.check_call([QFS, "volume", "create", "-C", CLUSTER, "--absolute", volume, "--writeback"])
        (self.other / "fast").chmod(0o777)
        (self.other / "fast/file").touch()
        subprocess.check_call(["sync", self.other])

    def append(self):
        with open(self.top / "fast/file", "a") as file:
            file.write("mine")

    def pause_with_unsent_change(self):
        """The node restarts, so that it never reads the change from its socket. The change appends `self.last`."""
        pid, node = self.pid(), int((CLUSTER / "n1/lock").read_text())
        for _ in range(20):
            self.last = f"<{next(NUMBERS)}>"
            for _ in range(3):
                self.append()
            os.kill(node, signal.SIGSTOP)
            writer = self.start("sh", "-c", f"printf '{self.last}' >>fast/file", cwd=self.top)
            try:
                writer.wait(scaled(2))
                break
            except subprocess.TimeoutExpired:
                os.kill(node, signal.SIGCONT)
                writer.wait()
        self.assertGreater(self.stat("uncommitted_bytes"), 0)
        os.kill(pid, signal.SIGSTOP)
        self.addCleanup(lambda: is_running(pid) and os.kill(pid, signal.SIGCONT))
        os.kill(node, signal.SIGKILL)
        wait_until(lambda: not is_running(node))
        return pid

    def start_node(self):
        subprocess.check_call([QFS, "up", "--dir", CLUSTER, "--no-mount"])

    def as_database(self, program, *arguments):
        return subprocess.check_output([BIN / program, *arguments], user=DATABASE_USER, cwd="/", text=True)

    def sql(self, text):
        return self.as_database("psql", "-XAtq", "-v", "ON_ERROR_STOP=1", "-h", self.local, "-c", text, "postgres")

    def start_database(self):
        self.local = Path(tempfile.mkdtemp(dir=WORK))
        os.chown(self.local, DATABASE_USER, -1)
        self.as_database("initdb", "-N", "--no-locale", "--wal-segsize", "1", "-D", self.local / "data")
        self.remount("writeback")
        subprocess.check_call(["cp", "-a", self.local / "data", self.top])
        self.remount("rw")
        server = self.start(BIN / "postgres", "-D", self.top / "data", "-h", "", "-k", self.local, "-B", "64", "-c",
                            "dynamic_shared_memory_type=sysv", user=DATABASE_USER, cwd="/", start_new_session=True)
        self.addCleanup(lambda: (server.send_signal(signal.SIGQUIT), server.wait()))
        wait_until(lambda: subprocess.call([BIN / "pg_isready", "-qh", self.local]) == 0)
        self.sql("CREATE TABLE t (x int)")
        return server

    def assert_database_works(self, rows):
        """The statements overwrite, truncate, remove and replace files. A recovery would start a new checkpointer."""
        for text in "INSERT INTO t VALUES (1)", "VACUUM FULL t", "CHECKPOINT":
            self.sql(text)
        self.assertEqual(self.sql("SELECT count(*) FROM t"), f"{rows}\n")
        return self.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'")

    def test_postgresql_keeps_running(self):
        self.start_database()
        checkpointer = self.assert_database_works(1)

        self.crash_after(self.append)
        self.assertIn("may be lost", self.log())
        self.assertEqual(self.assert_database_works(2), checkpointer)
        self.assertEqual(subprocess.call(["sync", self.top]), 1)
        (self.top / "fast/file").write_text("")

        for rows, others_write, message in (3, False, "applied late"), (4, True, "saved /fast/lost+found/"):
            pid = self.pause_with_unsent_change()
            self.start_node()
            with open(self.other / "fast/file", "a" if others_write else "r") as file:
                if others_write:
                    file.write("theirs")
                    file.flush()
                    os.fsync(file.fileno())
                else:
                    self.assertNotIn(self.last, file.read())
            os.kill(pid, signal.SIGCONT)
            self.assertEqual(self.assert_database_works(rows), checkpointer)
            wait_until(lambda: message in self.log())
        rescued, = self.other.glob("fast/lost+found/*/file")
        self.assertTrue(rescued.read_text().endswith(self.last))
        self.assertFalse((self.other / "lost+found").exists())

    def test_a_crash_fences_a_server_that_has_lost_changes(self):
        script = 'set -C; echo $$ >server.pid; while read -r line; do printf x >>fast/file; echo $?; done'
        server = self.start("bash", "-c", script, cwd=self.top, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                            text=True, start_new_session=True)
        self.addCleanup(server.stdin.close)
        self.addCleanup(server.stdout.close)

        def write():
            print(file=server.stdin, flush=True)
            return int(server.stdout.readline())

        self.crash_after(write)
        self.assertEqual(write(), 1)
        self.assertIn("locks were lost in the crash", self.log())

    def test_z_a_shutdown_waits_for_the_changes(self):
        """It comes last, because the script stops every mount."""
        self.assertTrue(os.environ.get("QFS_ISOLATED"), "the mounts of the whole machine would be stopped")
        pid = self.pause_with_unsent_change()
        os.kill(pid, signal.SIGCONT)
        shutdown = self.start(Path(os.environ["TOP"], "packaging/wait-for-mounts"), stdout=subprocess.PIPE, text=True)
        self.addCleanup(shutdown.stdout.close)
        self.assertTrue(any(line.endswith(f" {pid}\n") for line in iter(shutdown.stdout.readline, "")))
        self.start_node()
        self.assertEqual(shutdown.wait(scaled(60)), 0)
        value = subprocess.check_output([QFS, "kv", "-C", CLUSTER, "get", f"{self.name}/fast/file"], text=True)
        self.assertTrue(value.endswith(self.last))
