"""An upgrade keeps everything, and a failed one leaves the old process in service."""
import fcntl
import os
import shutil
import signal
import subprocess
from pathlib import Path

from served import QFS, WORK, Served, can_lock, frozen_nodes, wait_until


class Upgrade(Served):
    def install(self, script):
        self.program.unlink(missing_ok=True)
        self.program.write_text(script)
        self.program.chmod(0o755)

    def assert_upgrades(self):
        pid, upgrades = self.pid(), self.stat("upgrades")
        result = self.upgrade()
        self.assertEqual(result.returncode, 0, result.stderr)
        self.assertEqual((self.pid(), self.stat("upgrades")), (pid, upgrades + 1))

    def assert_refused(self, reason):
        result = self.upgrade()
        self.assertEqual(result.returncode, 1)
        self.assertIn(reason, result.stderr)
        self.assertEqual((self.stat("upgrades"), self.stat("restarts")), (0, 0))

    def test_runs_the_installed_program(self):
        self.program.unlink()
        shutil.copy(QFS, self.program)
        self.assert_upgrades()
        descriptors = len(os.listdir(f"/proc/{self.pid()}/fd"))
        for _ in range(3):
            self.assert_upgrades()
        self.assertEqual(Path(f"/proc/{self.pid()}/exe").resolve(), self.program)
        wait_until(lambda: len(os.listdir(f"/proc/{self.pid()}/fd")) <= descriptors + 2)
        self.assertFalse(can_lock(WORK / f"{self.name}.pid"))
        self.crash()
        self.assert_upgrades()

    def test_files_survive(self):
        unlinked, dirty = self.open("unlinked"), self.open("dirty")
        os.write(unlinked, b"no name")
        os.unlink(self.top / "unlinked")
        (self.top / "removed").mkdir()
        removed = self.open("removed", os.O_RDONLY)
        (self.top / "removed").rmdir()
        (self.top / "path").write_text("only a path")
        path = self.open("path", os.O_PATH)
        (self.top / "dir").mkdir()
        names = [f"name-{i:0100}" for i in range(600)]
        for name in names:
            (self.top / "dir" / name).touch()
        with os.scandir(self.top / "dir") as listing:
            listed = [next(listing).name]
            for name in names[1:400]:
                (self.top / "dir" / name).unlink()
            os.write(dirty, b"not synced")
            self.assert_upgrades()
            listed += [entry.name for entry in listing]
        self.assertEqual(listed, sorted(set(listed)))
        self.assertEqual(listed[-200:], names[400:])
        (self.top / "path").unlink()
        self.assert_upgrades()
        self.assertEqual(os.pread(unlinked, 20, 0), b"no name")
        self.assertEqual(Path(f"/proc/self/fd/{path}").read_text(), "only a path")
        self.assertEqual(os.fstat(removed).st_nlink, 0)
        os.fsync(dirty)
        self.assertEqual((self.other / "dirty").read_text(), "not synced")

    def test_locks_and_waiters_survive(self):
        here = self.open("here")
        fcntl.flock(here, fcntl.LOCK_EX)
        with open(self.other / "there", "w") as there:
            fcntl.flock(there, fcntl.LOCK_EX)
            waiters = []
            for name, word in ("here", "local"), ("there", "first"), ("there", "second"), ("there", "killed"):
                waiters.append(self.start("flock", self.top / name, "sh", "-c", f"echo {word} >>{self.other}/order"))
                wait_until(lambda: self.stat("waiting_requests") == len(waiters))
                self.assert_upgrades()
            self.assertEqual([waiter.poll() for waiter in waiters], [None] * 4)
            waiters[-1].kill()
            waiters.pop().wait(60)
            self.assertFalse(can_lock(self.other / "here"))
        self.assertEqual([waiter.wait(60) for waiter in waiters[1:]], [0, 0])
        os.write(here, b"not fenced")
        fcntl.flock(here, fcntl.LOCK_UN)
        self.assertEqual(waiters[0].wait(60), 0)
        self.assertEqual((self.other / "order").read_text().split(), ["first", "second", "local"])

    def test_unfit_programs(self):
        fd = self.open("file")
        for script, reason in (("#!/bin/sh\necho too old >&2; exit 2", "too old"), ("#!/bin/sh\n", "without a message"),
                               ("#!/bin/sh\nkill -SEGV $$", "Segmentation fault"), ("no program", "cannot be run")):
            self.install(script)
            self.assert_refused(reason)
        self.program.unlink()
        self.assert_refused("cannot be run")
        self.assertEqual(os.write(fd, b"still served"), 12)

    def test_only_the_owner_may_ask(self):
        for directory in WORK, WORK.parent:
            directory.chmod(0o755)
        program = shutil.copy(QFS, WORK / "for-nobody")
        result = subprocess.run([program, "mount", "--upgrade", self.top], user=65534, capture_output=True, text=True)
        self.assertIn("only root and the owner", result.stderr)

    def test_package_hook(self):
        """The script sees only this test's mount, through a bind mount whose name findmnt escapes."""
        tools, point = self.program.parent, WORK / "with a space"
        point.mkdir()
        subprocess.check_call(["mount", "--bind", self.top, point])
        self.addCleanup(subprocess.call, ["umount", point])
        (tools / "findmnt").write_text(f'#!/bin/sh\n{shutil.which("findmnt")} "$@" | grep -F {WORK}/with\n')
        (tools / "findmnt").chmod(0o755)
        subprocess.check_call([Path(os.environ["TOP"], "packaging/upgrade-mounts")],
                              env={"PATH": f"{tools}:/usr/bin:/bin"})
        self.assertEqual(self.stat("upgrades"), 1)

    def test_outage(self):
        """Only the writer has the file open, because on Linux 6.1 a close waits for a write in progress."""
        with open(self.top / "file", "w") as file:
            writer = self.start("dd", "conv=fsync", "status=none", stdin=subprocess.PIPE, stdout=file)
        with frozen_nodes():
            writer.stdin.write(b"data")
            writer.stdin.close()
            wait_until(lambda: self.stat("waiting_requests"))
            self.assert_refused("waiting")
        self.assertEqual(writer.wait(60), 0)
        self.assert_upgrades()

    def test_crash_at_each_step(self):
        for call, count in (("memfd_create", 1), ("wait4", 1), ("pwrite64", 1), ("ioctl", 1), ("kill", 1),
                            ("ftruncate", 1), ("connect", 1)):
            self.remount("rw")
            with self.subTest(call=call), open(self.top / "file", "w+b", buffering=0) as file:
                file.write(call.encode())
                os.fsync(file.fileno())
                guard = self.guard()
                if call == "kill":      # The upgrade kills the previous guard only if that has not exited yet.
                    os.kill(guard, signal.SIGSTOP)
                tracer = self.kill_at(self.pid(), call, count)
                self.upgrade()
                if call == "kill":
                    os.kill(guard, signal.SIGCONT)
                self.await_kill(tracer)
                self.assertGreater(self.stat("restarts"), 0)
                self.assertEqual(os.pread(file.fileno(), 100, 0), call.encode())
                self.assert_upgrades()
