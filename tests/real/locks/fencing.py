"""fencing.py LEADER_PID HEALTHY FROZEN IDLE KILLED: locks under failures. MOUNT.pid has the pid of each mount."""
import mmap
import os
import signal
import sys
from pathlib import Path

from process import UNLOCK, WRITE, Process, expect, listing, lock

healthy, frozen, idle, killed = sys.argv[2:]
mappings = []


def signal_mount(mount, number):
    os.kill(int(Path(mount + ".pid").read_text()), number)


def map_file(fd):
    mappings.append(mmap.mmap(fd, 3))
    return mappings[0][:]


def store():
    mappings[0][:] = b"bad"


def store_and_sync():
    store()
    mappings[0].flush()


names = {frozen: "frozen", idle: "idle", killed: "killed"}
for name in "data", "journal", "mapped", "index", "flushed":
    Path(healthy, name).write_text("old")
holders = {mount: Process(f"{mount}/{name}") for mount, name in names.items()}
rivals = {mount: Process(f"{healthy}/{name}") for mount, name in names.items()}
writer, reader, mapper = Process(f"{frozen}/data"), Process(f"{frozen}/data"), Process(f"{frozen}/mapped")
expect(mapper.call(map_file, mapper.fd), b"old")
indexers = {name: Process(f"{frozen}/{name}") for name in ("index", "flushed")}
for indexer in indexers.values():
    expect(indexer.call(map_file, indexer.fd), b"old")
cached = reader.call(os.open, f"{frozen}/journal", os.O_RDONLY)
expect(reader.call(os.pread, cached, 3, 0), b"old")

print("--- locks and waiters survive the death of the leader", flush=True)
for holder in holders.values():
    expect(holder.lock("posix", WRITE), "ok")
rivals[killed].enqueue("posix", WRITE)
os.kill(int(sys.argv[1]), signal.SIGKILL)
expect(rivals[frozen].lock("posix", WRITE), "EAGAIN")
assert rivals[killed].is_waiting()

print("--- silent mounts lose the locks and delegations that others need", flush=True)
expect(holders[idle].lock("posix", UNLOCK), "ok")
holders[idle].fd, rivals[idle].fd = holders[idle].open(f"{idle}/fresh"), rivals[idle].open(f"{healthy}/fresh")
expect(holders[idle].lock("posix", WRITE), "ok")
expect(holders[idle].lock("posix", UNLOCK), "ok")
for indexer in indexers.values():
    indexer.call(store)
for mount, number in (frozen, signal.SIGSTOP), (idle, signal.SIGSTOP), (killed, signal.SIGKILL):
    signal_mount(mount, number)
flusher = indexers["flushed"]  # The kernel writes its page back before the mount knows of the loss.
flusher.start(os.posix_fadvise, flusher.fd, 0, 0, os.POSIX_FADV_DONTNEED)
writer.start(os.pwrite, writer.fd, b"bad", 0)
reader.start(os.pread, reader.fd, 3, 0)
expect([entry["state"] for entry in listing() if entry["path"] == "fresh"], ["unknown"])
for mount in frozen, idle:
    rivals[mount].start(lock, rivals[mount].fd, "posix", WRITE, True)
for rival in rivals.values():
    expect(rival.result(), "ok")
for name in "data", *indexers:
    Path(healthy, name).write_text("new")
for mount in frozen, idle:
    signal_mount(mount, signal.SIGCONT)

print("--- the mount that lost a lock is fenced", flush=True)
expect(writer.result(), "EIO")
expect(reader.result(), "EIO")
former = holders[frozen]
expect(former.call(os.truncate, f"{frozen}/journal", 0), "EIO")
for process in former, writer:
    for function, *args in ((os.write, b"bad"), (os.read, 1), (os.ftruncate, 0), (os.posix_fallocate, 0, 9),
                            (os.fsync,), (lock, "flock", WRITE)):
        expect((function, process.call(function, process.fd, *args)), (function, "EIO"))
expect(writer.call(os.copy_file_range, writer.open(f"{frozen}/journal"), writer.fd, 3), "EIO")
expect(former.call(os.unlink, f"{frozen}/journal"), "EIO")
expect(former.call(os.rename, f"{frozen}/journal", f"{frozen}/data"), "EIO")
mapper.start(store_and_sync)
mapper.start(os._exit, 0)
mapper.child.join()
assert mapper.child.exitcode == -signal.SIGBUS or mapper.result() == "EIO"
for mount in healthy, frozen:
    expect([Path(mount, name).read_text() for name in ("data", "journal", "mapped")], ["new", "old", "old"])
for _ in range(50):
    os.stat(f"{frozen}/journal")
    expect(reader.call(os.pread, cached, 3, 0), "EIO")

print("--- new descriptors work, and a mount that held no lock is not fenced", flush=True)
flusher.result()
for name, indexer in indexers.items():
    with open(f"{frozen}/{name}", "r+b", buffering=0) as index:
        expect(index.read(), b"new")
        index.write(b"er")
        os.fsync(index)
    expect(indexer.call(os.fsync, indexer.fd), "EIO")
    expect(Path(healthy, name).read_text(), "newer")
expect(former.call(os.close, former.fd), None)
former.fd = former.open(f"{frozen}/frozen")
for mount in frozen, idle:
    expect(holders[mount].lock("posix", WRITE), "EAGAIN")
    rivals[mount].kill()
    expect(holders[mount].lock("posix", WRITE, True), "ok")
    expect(holders[mount].call(os.write, holders[mount].fd, b"good"), 4)
expect(former.call(os.unlink, f"{frozen}/journal"), None)
