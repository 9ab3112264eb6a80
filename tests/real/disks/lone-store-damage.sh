#!/usr/bin/env bash
# limit: 300
# tier: gate
# tsan: yes
# A lone node has to scan its store, in which runs of 64 KiB have destroyed the headers of every large batch. It loses
# only the data in those runs.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
C=1=$(addr 1) store=$WORK/store
filesystem "$store" 4G
start() { node 1 --cluster "$C" --new --store "$store" --segment 4M --checkpoint 1M --trail 1M; }
# outlines prints the file and the block of each outline whose batch has at least 64 pages.
outlines() {
    python3 - "$store"/pay-* <<'END'
import sys
for name in sys.argv[1:]:
    data = open(name, "rb").read()
    for at in range(0, len(data), 4096):
        if data[at + 8:at + 12] == b"QBAT" and int.from_bytes(data[at + 12:at + 16], "little") >= 64:
            print(name, at // 4096 - 1)
END
}
# The scan reads 16 MiB at a time, and a batch must cross that boundary.
has_moved() { outlines | awk '$2 > 6000 { found = 1 } END { exit !found }'; }

start
mount_cluster "$M"
head -c 48M /dev/urandom >original
dd if=original of="$M/file" bs=1M conv=fsync status=none
until_ok 60 has_moved
umount "$M"
end 1
outlines >runs
while read -r file block; do
    dd if=/dev/urandom of="$file" bs=4096 count=16 seek="$block" conv=notrunc status=none
done <runs
shred -n 1 -x "$D/n1/stores"

start
mount_cluster "$M"
python3 - "$M/file" original "$(wc -l <runs)" <<'END'
import os, sys
PART = 32768
fd, original, runs = os.open(sys.argv[1], os.O_RDONLY | os.O_DIRECT), open(sys.argv[2], "rb").read(), int(sys.argv[3])
parts = ""
for at in range(0, len(original), PART):
    try:
        assert os.pread(fd, PART, at) == original[at:at + PART]
        parts += "."
    except OSError:
        parts += "x"
assert 0 < parts.count("x") <= 3 * runs and "xxxxx" not in parts, parts
END
umount "$M"
end 1
