#!/usr/bin/env bash
# limit: 300
# A deleted file takes more metadata until every mount has released it. That must not stop the log while another program
# keeps the disk full.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
make_cluster --by-hand node,size=20M
truncate -s 1000 "$M/shrinking"
mkdir "$M/d"
python3 -c 'import os, sys
for i in range(600): os.mknod(f"{sys.argv[1]}/f{i}")' "$M/d"
for n in 1 2 3; do mount_cluster "$WORK/other$n"; done
python3 -c 'import os, signal, sys
files = [os.open(path, os.O_RDONLY) for path in sys.argv[1:]]
os.mknod("opened")
signal.pause()' "$M"/d/* &
reader=$!
until_ok 30 test -e opened
q snapshot create -C "$C" before

take_free_space 1
while sleep 0.1; do take_free_space 1; done &
filler=$!
expect 1 "No space left" within 60 python3 -c 'import os, sys
for path in sys.argv[1:]: os.unlink(path)' "$M"/d/*
kill $reader
exits_with 143 $reader
within 60 rm -r "$M/d"
q snapshot delete -C "$C" before
within 60 python3 -c 'import os, sys
for size in range(400, 0, -1): os.truncate(sys.argv[1], size)' "$M/shrinking"
kill $filler
