"""semantics.py A B LOCAL: locks through two mounts behave like locks in the local directory."""
import json
import mmap
import os
import random
import signal
import sys

from process import KINDS, READ, UNLOCK, WRITE, Process, conflict, expect, kill_all, listing, lock, quorumfs, until


def random_calls_match_the_kernel(a, b):
    rng = random.Random(1)
    pairs = [(Process(path), Process(f"{sys.argv[3]}/reference")) for path in (a, a, b)]
    results = set()
    for _ in range(400):
        ours, reference = rng.choice(pairs)
        extent = rng.randrange(12), rng.randrange(5)
        args = rng.choice(KINDS), rng.choice((READ, WRITE, UNLOCK, UNLOCK)), False, *extent
        expect(ours.call(conflict, ours.fd, READ, *extent) is None,
               reference.call(conflict, reference.fd, READ, *extent) is None)
        result = ours.lock(*args)
        expect(result, reference.lock(*args))
        results.add(result)
    expect(results, {"ok", "EAGAIN"})


def getlk_describes_the_holder(a, b):
    holder, other = Process(a), Process(b)
    expect(holder.lock("posix", WRITE, False, 10, 0), "ok")
    expect(holder.lock("posix", READ, False, 20, 5), "ok")
    pid = holder.pid if a == b else 0
    expect(other.call(conflict, other.fd, WRITE, 22, 1), (READ, 20, 5, pid))
    expect(other.call(conflict, other.fd, READ, 2**63 - 1, 1), (WRITE, 25, 0, pid))
    expect(holder.call(conflict, holder.fd, WRITE), None)


def close_releases_the_right_locks(a, b):
    for kind in KINDS:
        holder, other = Process(a + kind), Process(b + kind)
        expect(holder.lock(kind, WRITE), "ok")
        expect(holder.call(os.system, "true"), 0)
        expect(other.lock(kind, READ), "EAGAIN")
        holder.call(os.close, holder.open(a + kind))
        copy = holder.call(os.dup, holder.fd)
        if kind != "posix":
            holder.call(os.close, holder.fd)
        expect(other.lock(kind, READ), "ok" if kind == "posix" else "EAGAIN")
        holder.call(os.close, copy)
        expect(other.lock(kind, WRITE, True), "ok")


def waiters_are_served_in_order(a, b):
    for kind in KINDS:
        queue = [Process(path + kind) for path in (a, b, a, b)]
        expect(queue[0].lock(kind, READ), "ok")
        for process, mode in zip(queue[1:], (WRITE, READ, WRITE)):
            process.enqueue(kind, mode)
        while len(queue) > 1:
            expect([entry["pid"] for entry in listing() if entry["state"] == "waiting"], [p.pid for p in queue[1:]])
            queue.pop(0).kill()
            expect(queue[0].result(), "ok")


def signals_end_a_wait(a, b):
    for kind in KINDS:
        holder, interrupted, killed, stopped = (Process(path + kind) for path in (a, b, b, b))
        expect(holder.lock(kind, WRITE), "ok")
        for process in interrupted, killed, stopped:
            process.enqueue(kind, WRITE)
        os.kill(interrupted.pid, signal.SIGUSR1)
        expect(interrupted.result(), "EINTR")
        killed.kill()
        os.kill(stopped.pid, signal.SIGSTOP)
        os.waitid(os.P_PID, stopped.pid, os.WSTOPPED)
        os.kill(stopped.pid, signal.SIGCONT)
        expect(holder.lock(kind, UNLOCK), "ok")
        expect(stopped.result(), "ok")


def deadlock_is_reported(a, b):
    first, second = Process(a), Process(b)
    expect(first.call(lock, first.open(a + "2"), "posix", WRITE), "ok")
    expect(second.lock("posix", WRITE), "ok")
    first.enqueue("posix", WRITE)
    expect(second.call(lock, second.open(b + "2"), "posix", WRITE, True), "EDEADLK")
    expect(second.lock("posix", UNLOCK), "ok")
    expect(first.result(), "ok")


def locking_refreshes_mappings(a, b):
    with open(a, "w+b") as first, open(b, "r+b") as second:
        first.truncate(1)
        with mmap.mmap(first.fileno(), 1) as here, mmap.mmap(second.fileno(), 1) as there:
            for count, (file, mapping) in enumerate([(first, here), (second, there)] * 10):
                lock(file, "posix", WRITE, True)
                expect(mapping[0], count)
                mapping[0] += 1
                mapping.flush()
                lock(file, "posix", UNLOCK)


def commit_index():
    return max(member["commit"] for member in json.loads(quorumfs("status", "--json"))["members"])


def uncontended_locks_need_no_commit(a, _):
    process, holder = Process(a), Process(a + "2")
    expect(holder.lock("posix", WRITE), "ok")
    before = commit_index()
    expect(len(listing()), 1)  # It suspends delegations only while it runs.
    for kind in KINDS * 100:
        expect(process.lock(kind, WRITE), "ok")
        expect(process.lock(kind, UNLOCK), "ok")
    assert commit_index() - before < 30, "600 uncontended lock calls caused many commits"


def listing_names_the_holder(a, b):
    holder = Process(a)
    expect(holder.lock("posix", READ, False, 5, 10), "ok")
    [entry] = listing()
    expect([entry[key] for key in ("state", "kind", "mode", "start", "end", "pid", "path")],
           ["held", "fcntl", "read", 5, 14, holder.pid, os.path.basename(a)])
    assert os.path.dirname(a) in entry["mount"], entry
    odd = os.fsencode(b) + b"\n\xff"
    os.rename(b, odd)
    assert "path_base64" in listing()[0]
    _, row = quorumfs("locks").splitlines()
    expect(row.split()[:6], ["held", "fcntl", "read", "5", "14", str(holder.pid)])
    os.unlink(odd)
    until(lambda: listing()[0].get("path", "") is None)


def listing_spans_pages(a, _):
    deep = a + ("/" + "d" * 250) * 12
    os.makedirs(deep)
    holder = Process(deep + "/file")
    starts = list(range(0, 3000, 2))
    for start in starts:
        expect(holder.lock("posix", WRITE, False, start, 1), "ok")
    until(lambda: [entry.get("start") for entry in listing()] == starts)


def run(test, mount):
    name = f"{test.__name__}.{mount}"
    print("---", name, flush=True)
    test(f"{sys.argv[1]}/{name}", f"{sys.argv[mount]}/{name}")
    kill_all()
    until(lambda: not listing())


for shared in (random_calls_match_the_kernel, getlk_describes_the_holder, close_releases_the_right_locks,
               waiters_are_served_in_order, signals_end_a_wait, deadlock_is_reported, locking_refreshes_mappings):
    run(shared, 1)
    run(shared, 2)
for single in uncontended_locks_need_no_commit, listing_names_the_holder, listing_spans_pages:
    run(single, 2)
