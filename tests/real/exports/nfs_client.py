"""usage: nfs_client.py NFS_MOUNT EXPORTED_MOUNT OTHER_MOUNT NODE_PID"""
import fcntl
import os
import signal
import sys
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

nfs, exported, other = map(Path, sys.argv[1:4])
node = int(sys.argv[4])


def append(file):
    with open(file, "a") as stream:
        stream.write("more")


CHANGES = {
    "write": append,
    "rename": lambda file: file.rename(file.with_name("new")),
    "mkdir": lambda file: file.with_name("new").mkdir(),
    "symlink": lambda file: file.with_name("new").symlink_to("file"),
    "chmod": lambda file: file.chmod(0o600),
    "truncate": lambda file: os.truncate(file, 1),
    "unlink": lambda file: file.unlink(),
}

os.umask(0)
for name, change in CHANGES.items():
    # A local program gives the exported mount the exclusive leases with which it could reply by itself.
    (exported / name).mkdir()
    (nfs / name / "file").write_text("data")
    with ThreadPoolExecutor() as pool:
        os.kill(node, signal.SIGSTOP)
        call = pool.submit(change, nfs / name / "file")
        acknowledged = wait([call], timeout=1).done
        os.kill(node, signal.SIGCONT)
        call.result()
    assert not acknowledged, f"{name} was acknowledged while the node was stopped"


def can_lock(file):
    try:
        fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


for first, second in ((nfs, other), (other, nfs)):
    with open(first / "lock", "w") as holder, open(second / "lock", "w") as rival:
        assert can_lock(holder) and not can_lock(rival), f"{second} ignores a lock on {first}"
        fcntl.lockf(holder, fcntl.LOCK_UN)
        assert can_lock(rival)
