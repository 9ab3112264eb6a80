#!/usr/bin/env bash
# limit: 200
# After an election, a write on a full cluster waits up to 25 s for a silent mount to release deleted files.
# `mount --upgrade` outlasts that wait.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
make_cluster --by-hand node,size=40M node,size=40M node,size=40M
mount_cluster "$WORK/idle"
expect 1 'No space left' dd if=/dev/zero of="$M/filler" bs=256K status=none

touch "$WORK/idle"
kill -STOP "$(<idle.pid)"
former=$(leader)
end "$former"
run_node "$former" --cluster "$C"
rm "$M/filler"
dd if=/dev/zero of="$M/new" bs=256K count=40 status=none &
writer=$!
sleep 1
kill -0 $writer || die "the write did not wait for the silent mount"

expect 0 'is now served by' q mount --upgrade "$M"
grep 'after 20 seconds' "$D/log/mnt" || skip "this machine is too slow: the wait had less than 20 s left"
kill -CONT "$(<idle.pid)"
wait $writer || true
