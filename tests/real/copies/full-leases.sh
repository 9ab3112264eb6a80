#!/usr/bin/env bash
# limit: 300
# The leases of readers enlarge the metadata. They must not stop the log while another program keeps the disk full.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
make_cluster --by-hand node,size=20M
truncate -s 1000 "$M/shrinking"
mkdir "$M/d"
python3 -c 'import os, sys
for i in range(600): os.mknod(f"{sys.argv[1]}/f{i}")' "$M/d"
for n in 1 2 3; do mount_cluster "$WORK/other$n"; done

take_free_space 1
while sleep 0.1; do take_free_space 1; done &
filler=$!
is_reported() { q status -C "$C" | grep -q log-full; }
until_ok 30 is_reported
for n in 1 2 3; do [ "$(within 60 ls -l "other$n/d" | grep -c ' f')" = 600 ]; done
within 60 python3 -c 'import os, sys
for size in range(400, 0, -1): os.truncate(sys.argv[1], size)' "$M/shrinking"
kill $filler
