"""Interrupts write-back mounts of a real cluster. tests/real/writeback/writeback-faults.sh names the scenario."""
import errno
import fcntl
import json
import os
import signal
import socket
import subprocess
import sys
import threading
import time
from pathlib import Path

from deadlines import scaled

QFS, WORK = os.environ["QFS"], Path(os.environ["WORK"])
CLUSTER = WORK / "c"
OTHER = CLUSTER / "mnt"  # a mount in the default mode
USER = 1234


def q(*words):
    return subprocess.run([QFS, *map(str, words)], check=True, text=True, stdout=subprocess.PIPE).stdout


def wait_for(condition):
    deadline = time.time() + scaled(60)
    while not condition():
        assert time.time() < deadline, "a condition was not met within a minute"
        time.sleep(0.05)


def signal_nodes(number):
    for lock in CLUSTER.glob("n*/lock"):
        os.kill(int(lock.read_text()), number)


def node_logs():
    return "".join(log.read_text() for log in CLUSTER.glob("log/n*"))


def fails_with_eio(call, *args):
    try:
        call(*args)
    except OSError as error:
        return error.errno == errno.EIO
    return False


class Mount:
    """A write-back mount with an open file, NAME/deep/f, that contains "synced"."""

    def __init__(self, name, options=""):
        self.name, self.point, self.log = name, WORK / name, CLUSTER / "log" / f"mount-{name}"
        (OTHER / name / "deep").mkdir(parents=True)
        self.point.mkdir()
        pidfile = WORK / f"{name}.pid"
        q("mount", "-o", "writeback" + options, "--pidfile", pidfile, "--log", self.log, CLUSTER, self.point)
        self.pid = int(pidfile.read_text().split()[0])
        self.path = self.point / ("" if "subdir" in options else name) / "deep/f"
        self.remote = OTHER / name / "deep/f"
        self.fd = os.open(self.path, os.O_CREAT | os.O_RDWR | os.O_APPEND)
        os.fchown(self.fd, USER, USER)
        os.write(self.fd, b"synced")

    def stat(self, key):
        return json.loads(os.getxattr(self.point, "system.quorumfs.stats"))[key]

    def changes_locally(self):
        before = self.stat("local_changes")
        os.utime(self.fd)
        os.fsync(self.fd)
        return self.stat("local_changes") > before

    def signal(self, number):
        os.kill(self.pid, number)


def write_without_quorum(mounts):
    wait_for(lambda: all([mount.changes_locally() for mount in mounts]))
    signal_nodes(signal.SIGSTOP)
    for mount in mounts:
        os.write(mount.fd, b"+more")
        assert mount.stat("uncommitted_bytes") > 0


def pause_with_changes(mounts):
    """Restarts the nodes, so that they never read the chunks in their sockets."""
    write_without_quorum(mounts)
    # A child would close the mounts' descriptors, and wait for the paused processes.
    script = 'read -r _; "$0" up --dir "$1" --no-mount'
    restart = subprocess.Popen(["sh", "-c", script, QFS, CLUSTER], stdin=subprocess.PIPE)
    for mount in mounts:
        mount.signal(signal.SIGSTOP)
    pids = [int(lock.read_text()) for lock in CLUSTER.glob("n*/lock")]
    signal_nodes(signal.SIGKILL)
    wait_for(lambda: not any(is_running(pid) for pid in pids))
    restart.communicate(b"\n")
    assert restart.returncode == 0


def is_running(pid):
    try:
        return "\nState:\tZ" not in Path(f"/proc/{pid}/status").read_text()
    except (FileNotFoundError, ProcessLookupError):
        return False


def together(*calls):
    threads = [threading.Thread(target=call) for call in calls]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()


def check_late(mount):
    os.fsync(mount.fd)
    assert mount.remote.read_text() == "synced+more"
    assert (mount.stat("late_changes"), mount.stat("losses")) == (1, 0)


def check_rescued(mount, in_place):
    assert fails_with_eio(os.fsync, mount.fd) and fails_with_eio(os.write, mount.fd, b"x")
    assert mount.remote.read_text() == in_place
    [saved] = mount.point.glob(f"lost+found/{socket.gethostname()}-*Z*/{mount.path.relative_to(mount.point)}")
    assert saved.read_bytes() == b"\0" * len("synced") + b"+more"
    assert (saved.stat().st_uid, saved.stat().st_mode & 0o777) == (USER, 0o600)
    assert (saved.parent.stat().st_uid, saved.parent.stat().st_mode & 0o777) == (USER, 0o700)
    assert f"saved /{saved.relative_to(mount.point)}\n" in mount.log.read_text()
    assert (mount.stat("rescued_files"), mount.stat("late_changes")) == (1, 0)


def revoked():
    late, changed, locked = Mount("late"), Mount("changed"), Mount("locked")
    below = Mount("below", ",subdir=/below")
    mounts = [late, changed, locked, below]
    lock = os.open(OTHER / "lock", os.O_CREAT | os.O_RDWR)
    fcntl.flock(os.open(locked.point / "lock", os.O_RDWR), fcntl.LOCK_EX)
    pause_with_changes(mounts)
    together(late.remote.stat, lambda: changed.remote.write_text("theirs"), lambda: below.remote.write_text("theirs"),
             lambda: fcntl.flock(lock, fcntl.LOCK_EX))
    assert late.remote.read_text() == "synced"
    for mount in mounts:
        mount.signal(signal.SIGCONT)
    check_late(late)
    check_rescued(changed, "theirs")
    check_rescued(below, "theirs")
    check_rescued(locked, "synced")

    good = changed.path.with_name("good")
    assert fails_with_eio(os.rename, changed.path, good) and fails_with_eio(os.link, changed.path, good)
    top = changed.point / changed.name
    assert fails_with_eio(os.rename, top, changed.point / "published")
    assert "because /changed/deep/f has lost changes" in changed.log.read_text()
    changed.path.write_text("again")
    changed.path.rename(good)
    top.rename(changed.point / "published")

    assert "write-back: 1 change applied late; 3 changes rescued, with 3 files" in q("status", "-C", CLUSTER)
    assert "1 files saved in lost+found" in q("stats", changed.point)
    assert "1 changes were applied after an interruption" in q("stats", late.point)


def expired():
    mount = Mount("expired")
    pause_with_changes([mount])
    time.sleep(70)      # The length of the pause is the fault. A child process would wait for the paused mount.
    mount.signal(signal.SIGCONT)
    check_late(mount)
    assert "the session expired" in mount.log.read_text()


def nodes_paused():
    mount = Mount("healthy")
    revocations = node_logs().count("revoking all")
    wait_for(mount.changes_locally)
    mount.signal(signal.SIGSTOP)
    reader = threading.Thread(target=mount.remote.stat)
    reader.start()
    time.sleep(0.4)
    assert reader.is_alive(), "no recall is waiting"
    signal_nodes(signal.SIGSTOP)
    mount.signal(signal.SIGCONT)
    time.sleep(11)      # The length of the pause is the fault.
    signal_nodes(signal.SIGCONT)
    reader.join()
    assert node_logs().count("revoking all") == revocations


def times():
    mount = Mount("times")
    stamp = os.open(OTHER / "stamp", os.O_CREAT | os.O_WRONLY)
    for _ in range(8):
        wait_for(mount.changes_locally)
        time.sleep(0.15)
        mount.signal(signal.SIGSTOP)
        time.sleep(0.4)
        os.write(stamp, b"x")
        mount.signal(signal.SIGCONT)
        time.sleep(0.02)
        os.write(mount.fd, b"x")
        assert os.fstat(mount.fd).st_mtime_ns > os.fstat(stamp).st_mtime_ns


def shutdown():
    """It comes last, because the script stops every mount."""
    mount = Mount("shutdown")
    write_without_quorum([mount])
    os.close(mount.fd)
    subprocess.run([Path(os.environ["TOP"], "packaging/wait-for-mounts"), "8"], check=True, timeout=scaled(60))
    wait_for(lambda: not is_running(mount.pid))
    for message in "still waiting to commit changes to", "could not commit changes to":
        assert f"{message} /shutdown/deep/f (inode" in mount.log.read_text()


globals()[sys.argv[1]]()
