#!/usr/bin/env bash
# limit: 900
# writeback: long
# Many small files in one directory list, stat and delete correctly.
. "$TOP/tests/real/lib/lib.sh"
count=$(sized 3000 20000)
[ "${MOUNT_OPTIONS:-}" != writeback ] || count=20000     # more entries than one lease carries
up
python3 - "$M/d" "$count" <<'P'
import os, sys
d, count = sys.argv[1], int(sys.argv[2]); os.mkdir(d)
for i in range(count):
    fd = os.open(f"{d}/file-{i:05}", os.O_WRONLY | os.O_CREAT | os.O_EXCL); os.write(fd, b"%d\n" % i); os.close(fd)
names = os.listdir(d)
assert len(names) == count and set(names) == {f"file-{i:05}" for i in range(count)}, len(names)
assert sum(e.stat().st_size for e in os.scandir(d)) == sum(len(str(i)) + 1 for i in range(count))
for i in range(0, count, 97): assert open(f"{d}/file-{i:05}").read() == f"{i}\n"
n = 0
with os.scandir(d) as it:               # deleting while listing skips nothing
    for e in it: os.unlink(e.path); n += 1
assert n == count and os.listdir(d) == [], (n, len(os.listdir(d)))
os.rmdir(d)
P
sync "$M"
agree
no_files_left() { [ "$(field "$(leader)" files)" = 0 ]; }
until_ok 30 no_files_left # The mount releases unlinked files in the background.
down
