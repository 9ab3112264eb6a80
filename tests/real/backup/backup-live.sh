#!/usr/bin/env bash
# A backup is consistent while a write-back mount writes, compaction runs and the leader fails.
. "$TOP/tests/real/lib/lib.sh"
C=1=$(addr 1),2=$(addr 2),3=$(addr 3)
for n in 1 2 3; do node $n --cluster "$C" --new --checkpoint 2M --segment 2M --trail 2M; done
mkdir "$M"
q mount -o writeback --pidfile "$D/mnt.pid" --log "$D/log/mnt.log" "$C" "$M"
QUORUMFS_CLUSTER=$C python3 -B "$TOP/tests/real/backup/live.py"
