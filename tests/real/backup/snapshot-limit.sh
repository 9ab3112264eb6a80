#!/usr/bin/env bash
# tier: long
# limit: 400
# At the limit of manual snapshots, deleting one makes room, as the message advises.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
up >/dev/null
umount "$M"
export QUORUMFS_CLUSTER=$D
for i in $(seq 10000); do q snapshot create "filler$i" >/dev/null || break; done
expect 1 "delete one first" q snapshot create last
q snapshot delete filler1
q snapshot create last
expect 0 "^last " q snapshot list
down >/dev/null
