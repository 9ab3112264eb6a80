"""databases.py FIRST SECOND UNGUARDED RESTARTED: SQLite in WAL mode and LMDB on several mounts. It kills SECOND."""
import os
import signal
import sqlite3
import subprocess
import sys
from pathlib import Path

import lmdb
from process import READ, WRITE, Process, expect, listing, quorumfs, until

first, second, unguarded, restarted = sys.argv[1:]
INDEXES = {"wal.db": "wal.db-shm", "directory": "directory/lock.mdb", "single": "single-lock"}
opened: list[sqlite3.Connection | lmdb.Environment] = []


def add_row(mount: str, name: str) -> int | str:
    """Commits a row, leaves the database open, and returns the number of rows."""
    try:
        if name == "wal.db":
            database = sqlite3.connect(f"{mount}/{name}", isolation_level=None)
            opened.append(database)
            database.executescript("pragma journal_mode=wal; create table if not exists t(n); insert into t values(1)")
            return database.execute("select count(*) from t").fetchone()[0]
        opened.append(lmdb.open(f"{mount}/{name}", subdir=name == "directory"))
        with opened[-1].begin(write=True) as transaction:
            transaction.put(os.urandom(16), b"")
        return opened[-1].stat()["entries"]
    except (sqlite3.OperationalError, lmdb.LockError):
        return "refused"


def close_all() -> None:
    while opened:
        opened.pop().close()


def add_rows(process: Process, mount: str) -> set[int | str]:
    return {process.call(add_row, mount, name) for name in INDEXES}


def shares(mounts: tuple[str, str], name: str, byte: int) -> bool:
    processes = [Process(os.devnull) for _ in mounts]
    for process, mount in zip(processes, mounts, strict=True):
        process.fd = process.call(os.open, f"{mount}/{name}", os.O_RDONLY | os.O_CREAT)
    results = [process.lock("posix", READ, False, byte, 1) for process in processes]
    for process in processes:
        process.kill()
    assert results in (["ok", "ok"], ["ok", "EAGAIN"]), results
    return results[1] == "ok"


def upgrade(mount: str) -> None:
    quorumfs("mount", "--upgrade", mount)


def crash(mount: str) -> None:
    os.kill(int(Path(f"{mount}.pid").read_text()), signal.SIGKILL)
    until(lambda: subprocess.call(["stat", "-f", mount], stdout=subprocess.DEVNULL) == 0)


owner, neighbor, rival = (Process(os.devnull) for _ in range(3))
print("--- processes of one mount share a database, and another mount is refused", flush=True)
expect(add_rows(owner, first), {1})
expect(add_rows(neighbor, first), {2})
owner.call(close_all)
expect(add_rows(rival, second), {"refused"})
log = Path(f"{second}.log").read_text().splitlines()
for index in INDEXES.values():
    expect(sum(Path(index).name in line and f":{first}" in line for line in log), 1)
    expect({entry["mount"].split(":")[1] for entry in listing() if entry["path"] == index}, {first})

print("--- other locks, snapshots and mounts with -o nodbguard are not affected", flush=True)
quorumfs("snapshot", "create", "open")
assert not shares((first, second), "other-shm", 128)
assert shares((first, unguarded), "other-shm", 128)
for case in ("other-shm", 127), ("other", 128), ("other-lock", 0), (".snapshots/open/wal.db-shm", 128):
    assert shares((first, second), *case), case

print("--- another name of the index does not hide it", flush=True)
os.link(f"{second}/other-shm", f"{second}/a-link")
assert not shares((first, second), "other-shm", 128)

print("--- nor does an upgrade or a crash while a program opens the database", flush=True)
expect(Process(f"{first}/other").lock("posix", READ, False, 128, 1), "ok")
for restart in upgrade, crash:
    wal, single, other = (Process(f"{restarted}/{name}") for name in ("wal.db-shm", "single-lock", "other"))
    expect(single.lock("posix", WRITE, False, 0, 1), "EAGAIN")
    restart(restarted)
    expect(single.lock("posix", READ, True, 0, 1), "EAGAIN")
    expect(wal.lock("posix", READ, False, 128, 1), "EAGAIN")
    expect(other.lock("posix", READ, False, 128, 1), "ok")

print("--- the database moves when it is closed", flush=True)
neighbor.call(close_all)
expect(add_rows(rival, second), {3})

print("--- and when its mount dies without having written the index back", flush=True)
os.kill(int(Path(f"{second}.pid").read_text()), signal.SIGKILL)
until(lambda: owner.call(add_row, first, "single") != "refused")
owner.call(close_all)
expect([owner.call(add_row, first, name) for name in INDEXES], [4, 4, 5])
