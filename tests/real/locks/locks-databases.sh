#!/usr/bin/env bash
# limit: 300
# writeback: long
# A WAL or LMDB database is open on one mount at a time, and moves without loss when that mount closes it or dies.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
/usr/bin/python3 -c 'import lmdb' || skip "python3-lmdb is not installed"
up
mkdir "$WORK"/{first,second,unguarded,restarted}
for mount in "$WORK/first" "$WORK/second"; do
    mount_at -o norestart --pidfile "$mount.pid" --log "$mount.log" "$D" "$mount"
done
mount_at -o nodbguard "$D" "$WORK/unguarded"
mount_at --pidfile "$WORK/restarted.pid" "$D" "$WORK/restarted"
QUORUMFS_CLUSTER=$D /usr/bin/python3 -B "$TOP/tests/real/locks/databases.py" "$WORK"/{first,second,unguarded,restarted}
