#!/usr/bin/env bash
# limit: 400
# writeback: long
# A leader dies, then mounts that hold locks are frozen or killed.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
up
mounts=("$WORK/frozen" "$WORK/idle" "$WORK/killed")
for mount in "${mounts[@]}"; do
    mkdir "$mount"
    mount_at -o norestart,pagecache --pidfile "$mount.pid" --log "$D/log/${mount##*/}" "$D" "$mount"
done
QUORUMFS_CLUSTER=$D python3 -B "$TOP/tests/real/locks/fencing.py" "$(pid_of "$(leader)")" "$M" "${mounts[@]}"
[ "$(cat "$D"/log/* | grep -c 'evicting session')" -ge 3 ] || die "the leader did not evict all three mounts"
grep -q 'lost its file locks' "$D/log/frozen" || die "the fenced mount logged nothing"
refute grep 'lost its file locks' "$D/log/idle"
up
agree
