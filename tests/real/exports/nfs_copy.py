"""usage: nfs_copy.py NFS_MOUNT OTHER_MOUNT CLUSTER PID_FILE_OF_THE_EXPORTED_MOUNT"""
import json
import os
import signal
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

MIB = 1 << 20
nfs, other, cluster, pid_file = map(Path, sys.argv[1:])
BLOCK = os.urandom(MIB + 1)     # No two requests have the same contents.


def commits() -> int:
    status = json.loads(subprocess.check_output([os.environ["QFS"], "status", "-C", cluster, "--json"]))
    return int(status["members"][0]["commit"])


def write(name: str, data: bytes, access: int = os.O_WRONLY) -> None:
    fd = os.open(nfs / name, os.O_CREAT | access, 0o666)
    try:
        assert os.write(fd, data) == len(data)
        os.fsync(fd)
    finally:
        os.close(fd)


def crash() -> None:
    old = pid_file.read_text()
    os.kill(int(old), signal.SIGKILL)
    while pid_file.read_text() in ("", old):
        time.sleep(0.05)


def check_copy(name: str, mib: int, access: int) -> None:
    data, before = BLOCK * mib, commits()
    write(name, data, access)
    crash()
    used = commits() - before
    print(f"{mib} MiB took {used} commits")
    assert used <= 4 * mib
    assert (other / name).read_bytes() == data
    with open(other / name, "r+b") as file:
        file.write(b"changed")
    with open(nfs / name, "rb") as file:
        assert file.read(7) == b"changed"
    (nfs / name).unlink()


def check_crash_during_copy() -> None:
    """The client must get an error or a whole file, and a second attempt must work."""
    data, copy = BLOCK * 16, other / "interrupted"
    with ThreadPoolExecutor() as pool:
        call = pool.submit(write, copy.name, data)
        while not call.done() and not (copy.exists() and copy.stat().st_size):
            time.sleep(0.001)
        assert not call.done(), f"the copy has ended before the crash: {call.exception()}"
        crash()
        print(f"the interrupted copy ended with {call.exception()}")
        if call.exception():
            write(copy.name, data)
    assert copy.read_bytes() == data
    (nfs / copy.name).unlink()


check_copy("write-only", 64, os.O_WRONLY)
check_copy("read-write", 8, os.O_RDWR)
check_crash_during_copy()
