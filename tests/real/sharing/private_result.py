"""usage: private_result.py OWNER READER DIRECTORY...

The last step of private-result.sh. One process acts on all machines, so that no loan times out between the calls.
"""

import mmap
import os
import sys
import time

RESULT = "counts/part-00000"
OWNER, READER = map(int, sys.argv[1:3])
MACHINES = [os.open(path, os.O_PATH) for path in sys.argv[3:]]


def become(user: int, machine: int) -> None:
    os.seteuid(0)
    os.seteuid(user)
    os.fchdir(machine)


def may_read(machine: int) -> bool:
    become(READER, machine)
    try:
        with open(RESULT, "rb") as file, mmap.mmap(file.fileno(), 0, mmap.MAP_PRIVATE, mmap.PROT_READ) as pages:
            return bool(pages.readline())
    except PermissionError:
        return False


for path in "counts", RESULT:
    become(OWNER, MACHINES[0])
    os.chmod("counts", 0o755)
    with open(RESULT, "ab", 0) as result:
        for _ in range(20):
            time.sleep(0.15)
            assert all(map(may_read, MACHINES)), "the public result is unreadable"
        become(OWNER, MACHINES[0])
        os.chmod(path, 0o700)
        result.write(b"secret\n" if path == RESULT else b"")
    assert not any(map(may_read, reversed(MACHINES))), f"the result was read after chmod 700 {path}"
