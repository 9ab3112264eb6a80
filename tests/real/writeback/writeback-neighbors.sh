#!/usr/bin/env bash
# limit: 600
# PostgreSQL keeps running beside a write-back volume on the same mount, through a crash, a partition and a rescue. A
# shutdown waits for the volume's changes, and `verify` passes on both sides of its border.
# The shutdown stops every mount that has a record in /run, so the case needs its own.
# shellcheck source=tests/real/lib/net.sh
. "$TOP/tests/real/lib/net.sh"
PG_BIN=$(find /usr/lib/postgresql -maxdepth 2 -name bin | sort -V | tail -1)
[ -x "$PG_BIN/initdb" ] || die "initdb is not installed; run scripts/setup --tests"
chmod a+rx "$WORK/.." "$WORK"
up --nodes 1
q volume create -C "$D" --absolute /fast --writeback
mkdir "$M/plain"
second_mount
for side in fast plain; do q verify --time 2s --atomic-reads "$M/$side" "m2/$side"; done
expect 0 '"local_changes": [1-9]' q stats --json m2
umount m2
PG_BIN=$PG_BIN PYTHONPATH=$TOP/tests/real/restart:$TOP/tests/real/writeback:$PYTHONPATH /usr/bin/python3 -B -m unittest -v neighbors
