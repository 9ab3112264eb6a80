#!/usr/bin/env bash
# limit: 400
# writeback: yes
# A lock protects a mapping between two mounts, also across an upgrade, a crash, a full volume and an eviction.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
up --nodes 1
mkdir "$WORK/first"
mount_at -o cache=16M --pidfile "$WORK/first.pid" --log "$WORK/first.log" "$D" "$WORK/first"
cd "$TOP/tests/real/locks"
# shellcheck disable=SC2086
QUORUMFS_CLUSTER=$D FIRST=$WORK/first SECOND=$M python3 -m unittest -v ${QFS_ONLY:-mappings}
