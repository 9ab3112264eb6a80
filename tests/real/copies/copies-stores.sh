#!/usr/bin/env bash
# limit: 300
# A store of the leader is unmounted while the node runs. Nothing may give up a last copy on it, and writes continue.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
C=$(addr 1),$(addr 2),$(addr 3)
options=(--segment 256K --checkpoint 512K --trail 64K --no-defrag --new)
start() { node "$1" "${options[@]}" --cluster "$members" "${@:2}"; }
members=1=$(addr 1),2=$(addr 2),3=$(addr 3)
store_has() { [ "$(du -sk "$WORK/store" | cut -f1)" -ge "$1" ]; }
shows() { q status -C "$C" | grep -Eq -- "$1"; }
put_values() { for i in $(seq "$1" "$2"); do q kv -C "$C" --timeout 30s put "v$i" "@$WORK/value"; done; }
has_values() { for i in $(seq 8); do q kv -C "$C" --timeout "$1" get "v$i" | cmp -s - "$WORK/value" || return 1; done; }

mkdir -p "$D"/n{1,2,3} "$WORK/medium" "$WORK/store"
for n in 1 2 3; do mount -t tmpfs -o size=12M none "$D/n$n"; done
mount -t tmpfs -o size=64M none "$WORK/medium"
mount --bind "$WORK/medium" "$WORK/store"
start 1 --store "$WORK/store"
start 2
start 3
until_ok 30 q copies -C "$C" 1
head -c 1000000 /dev/urandom >"$WORK/value"
put_values 1 8
until_ok 60 store_has 4000
until_ok 30 shows "^  1 copy: 7.6M"
q transfer -C "$C" 1 >/dev/null

say "status does not advise deleting the files"
umount --lazy "$WORK/store"
until_ok 30 shows "has no reachable copy"
refute has_values 10s
expect 0 "The disk $WORK/store of node 1 may still hold this data" q status -C "$C"
refute grep -q "or delete them" <<<"$said"

say "the member stays until the disk is back"
expect 1 "node 1 .*stays a member.*no member that has the data is reachable" q member remove -C "$C" 1
grep -Eq "^  /?v[0-9] " <<<"$said" || die "no file is listed: $said"
for n in 2 3; do mount -o remount,size=24M "$D/n$n"; done # Local nodes count on only a third of their disks.
mount --bind "$WORK/medium" "$WORK/store"
until_ok 60 has_values 10s
until_ok 30 q status -C "$C" --check
expect 0 "node 1: removed" q member remove -C "$C" 1
end 1
C=$(addr 2),$(addr 3)
has_values 60s || die "data was lost with the member"
end 2
end 3

say "writes continue when the leader of a mirror with a witness loses its store"
C=$(addr 4),$(addr 5),$(addr 6)
members=4=$(addr 4),5=$(addr 5),6=$(addr 6)
mkdir "$D"/n{4,5,6}
mount -t tmpfs -o size=8M none "$D/n4"
mount -t tmpfs -o size=64M none "$WORK/store"
start 4 --store "$WORK/store"
start 5
start 6 --witness
put_values 1 12
until_ok 60 store_has 10000
q transfer -C "$C" 4 >/dev/null
umount --lazy "$WORK/store"
until_ok 30 shows "of file data has fewer than 2 copies"
until_ok 30 shows "^stuck: " # The node no longer waits for the data that it has lost.
sleep 2
put_values 13 16
has_values 60s || die "data was lost with the store"
for n in 4 5 6; do end $n; done

say "a lack of space that an unmounted store causes deletes no snapshot"
C=$(addr 7)
members=7=$C
mkdir "$D/n7"
mount -t tmpfs -o size=8M none "$D/n7"
mount -t tmpfs -o size=64M none "$WORK/store"
start 7 --store "$WORK/store"
until_ok 30 q copies -C "$C" auto
head -c 4000000 /dev/zero >"$WORK/large" # The data directory alone has no room for it.
q kv -C "$C" put large "@$WORK/large"
q kv -C "$C" delete large
put_values 1 12
until_ok 60 store_has 10000
q snapshot schedule -C "$C" --every 1s --keep 1000 --when-full delete >/dev/null
has_snapshot() { q snapshot list -C "$C" | grep -q ^every-; }
until_ok 30 has_snapshot
for i in 1 2; do q kv -C "$C" delete "v$i"; done
umount --lazy "$WORK/store"
n=0
is_refused() { n=$((n + 1)) && q kv -C "$C" put "new$n" "@$WORK/value" 2>&1 | grep -q "nearly full"; }
until_ok 60 is_refused
expect 0 "^retained: 1.9M" q snapshot list -C "$C"
