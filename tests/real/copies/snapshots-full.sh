#!/usr/bin/env bash
# limit: 300
# With --when-full delete, scheduled snapshots go before writes fail. Manual ones stay, and the error points to them.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/remedy.sh
. "$TOP/tests/real/lib/remedy.sh"
C=$(addr 1),$(addr 2),$(addr 3)
export QUORUMFS_CLUSTER=$C
for i in 1 2 3; do
    mkdir -p "$D/n$i"
    mount -t tmpfs -o size=48m none "$D/n$i"
    node $i --cluster "1=$(addr 1),2=$(addr 2),3=$(addr 3)" --new --segment 1M --trail 1M --checkpoint 2M
done
head -c 1000000 /dev/urandom >"$WORK/value"
put() { for i in $(seq "$1"); do q kv put "k$i" "@$WORK/value" --timeout 90s || return; done; }
has_scheduled() { q snapshot list | grep -q '^daily-'; }

put 25
q snapshot schedule --daily 1 --when-full delete
until_ok 30 has_scheduled
put 25 || die "a write failed although a scheduled snapshot could have been deleted"
refute has_scheduled
q status 2>&1 | grep -q "scheduled snapshots were deleted early" || die "status does not warn"

q snapshot create precious
expect 1 "snapshot list" put 25
q snapshot list | grep -q '^precious ' || die "a manual snapshot was deleted"
for i in 1 2 3; do mount -o remount,size=72m "$D/n$i"; done
until_ok 90 put 25
has_room() { [ "$(field "$(leader)" disk_full)" = 0 ]; }
until_ok 30 has_room
q status 2>&1 | grep -q "snapshots retain .* snapshot list" || die "status does not point to the snapshots on a nearly full disk"
q snapshot delete precious
put 5

say "a leader whose own disk cannot hold the reservations hands over and keeps the history"
for i in 1 2 3; do mount -o remount,size=200m "$D/n$i"; done
advises snapshots-deleted "Add space"
follow "status --clear"
resolved snapshots-deleted
mkdir "$M"
mount_at --pidfile "$WORK/m.pid" --log "$WORK/m.log" "$C" "$M"
until_ok 30 fallocate -l 40M "$M/reserved"
q snapshot schedule --weekly 1
until_ok 30 sh -c "'$QFS' snapshot list | grep -q '^weekly-'"
put 1
short=$(leader)
fallocate -l "$(($(df --output=avail "$D/n$short" | tail -1) - 30000))K" "$D/n$short/foreign"
has_weekly() { q snapshot list | grep -q '^weekly-'; }
has_noticed() { [ "$(field "$short" shortage_cause)" = others ]; }
until_ok 30 has_noticed
head -c 40M /dev/urandom >"$WORK/contents"
dd if="$WORK/contents" of="$M/reserved" bs=1M conv=notrunc,fsync status=none || die "the reserved space was refused"
cmp "$WORK/contents" "$M/reserved"
[ "$(leader)" != "$short" ] || die "the full node still leads"
has_weekly || die "a snapshot was deleted although the other nodes have space"
