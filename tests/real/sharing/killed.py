"""Killing a mount process that is blocked in a page notification leaves no process blocked."""
import contextlib
import mmap
import os
import resource
import signal
import subprocess
import time
from pathlib import Path

from harness import PAGE, Case, thread_states


class Killed(Case):
    def test_kill_during_a_notification(self):
        mount = int(Path(os.environ["MOUNT_A"] + ".pid").read_text())
        guard = int(subprocess.check_output(["pgrep", "--parent", str(mount), "--full", "^qfs-guard"]))
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
        (self.a / "f").write_bytes(bytes(1024 * PAGE))

        def repeat(top, action):
            fd = os.open(top / "f", os.O_RDWR)
            mapping = mmap.mmap(fd, 0)
            mapping.madvise(mmap.MADV_RANDOM)
            with contextlib.suppress(OSError):
                while True:
                    action(fd, mapping)

        def freeze_in_notification():
            """A thread that cannot stop is waiting for a page that the stopped loop would have to fill."""
            os.kill(mount, signal.SIGSTOP)
            self.wait_until(lambda: set(thread_states(mount)) <= {"T", "D"})
            if "D" in thread_states(mount):
                time.sleep(0.2)
                if "D" in thread_states(mount):
                    return True
            os.kill(mount, signal.SIGCONT)
            return False

        writer = self.start(repeat, self.b, lambda fd, _: os.pwrite(fd, b"x", 0))
        users = [self.start(repeat, self.a, action) for action in
                 (lambda fd, _: os.fstat(fd), lambda _, mapping: mapping[::PAGE], lambda _, mapping: mapping[::-PAGE])]
        self.wait_until(freeze_in_notification)
        os.kill(mount, signal.SIGKILL)
        self.wait_until(lambda: set(thread_states(mount) + thread_states(guard)) <= {"Z"})
        if os.environ.get("RESTARTS"):
            self.assertEqual(len((self.a / "f").read_bytes()), 1024 * PAGE)
            for user in users:
                user.kill()
        self.wait_until(lambda: not any(user.is_alive() for user in users))
        writer.kill()
