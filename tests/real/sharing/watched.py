"""watched.py work|watch DIRECTORY COUNTER: one side of a history that lasts until the file `stop` exists.

Step N of the worker appends record N to a log, creates the file N and removes an earlier one. It then stores N in
COUNTER, which is a local file. A look must show every step that had finished before it, and none that had not begun."""
import itertools
import mmap
import os
import random
import sys
import time
from pathlib import Path

KEPT = 20
RECORD = 8


def records(first, last):
    return b"".join(b"%07d\n" % step for step in range(first, last + 1))


def work(top, finished):
    with open(top / "log", "ab", buffering=0) as log:
        for step in itertools.takewhile(lambda _: not os.path.exists("stop"), itertools.count(1)):
            log.write(records(step, step))
            (top / f"files/{step}").write_bytes(b"")
            if step > KEPT:
                (top / f"files/{step - KEPT}").unlink()
            finished[0] = step
            time.sleep(0.01)
        os.fsync(log.fileno())


def watch(top, finished):
    seen = 0
    with open(top / "log", "rb", buffering=0) as log:
        while not os.path.exists("stop"):
            before = finished[0]
            size = os.fstat(log.fileno()).st_size // RECORD
            tail = log.read(1 << 17)
            names = set(map(int, os.listdir(top / "files")))
            begun = finished[0] + 1
            last = seen + len(tail) // RECORD
            assert before <= size <= last <= begun, (before, size, last, begun)
            assert tail == records(seen + 1, last), (seen, tail)
            present, possible = range(max(begun - KEPT, 0) + 1, before + 1), range(before - KEPT + 1, begun + 1)
            assert set(present) <= names <= set(possible), (before, begun, sorted(names))
            seen = last
            print(seen, flush=True)
            time.sleep(random.choice((0.01, 0.5, 2)))


with open(sys.argv[3], "r+b") as counter:
    {"work": work, "watch": watch}[sys.argv[1]](Path(sys.argv[2]), memoryview(mmap.mmap(counter.fileno(), 8)).cast("Q"))
