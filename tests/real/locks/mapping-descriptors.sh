#!/usr/bin/env bash
# The descriptors that a mount keeps to write mappings back pass stores on, and obstruct no upgrade, restart or umount.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
up --nodes 1
cd "$TOP/tests/real/locks"
first=$WORK/first
mkdir "$first"
mount_at --pidfile "$first.pid" --log "$first.log" "$D" "$first"
QUORUMFS_CLUSTER=$D FIRST=$first SECOND=$M python3 -m unittest -v mappings.KeptDescriptors

first=$WORK/limited
mkdir "$first"
setpriv --bounding-set -dac_read_search "$QFS" mount --pidfile "$first.pid" --log "$first.log" "$D" "$first"
QUORUMFS_CLUSTER=$D FIRST=$first SECOND=$M python3 -m unittest -v mappings.BorrowedDescriptors
