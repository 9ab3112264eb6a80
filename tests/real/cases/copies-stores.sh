#!/usr/bin/env bash
# limit: 300
# The only copy of some data is on a store that is unmounted while its node runs. Nothing may give that copy up.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
C=$(addr 1),$(addr 2),$(addr 3)
options=(--segment 256K --checkpoint 512K --trail 64K --election 2s --no-defrag --new)
options+=(--cluster "1=$(addr 1),2=$(addr 2),3=$(addr 3)")
store_has() { [ "$(du -sk "$WORK/store" | cut -f1)" -ge "$1" ]; }
shows() { q status -C "$C" | grep -Eq -- "$1"; }
has_values() { for i in $(seq 8); do q kv -C "$C" --timeout "$1" get "v$i" | cmp -s - "$WORK/value" || return 1; done; }

mkdir -p "$D"/n{1,2,3} "$WORK/medium" "$WORK/store"
for n in 1 2 3; do mount -t tmpfs -o size=12M none "$D/n$n"; done
mount -t tmpfs -o size=64M none "$WORK/medium"
mount --bind "$WORK/medium" "$WORK/store"
node 1 "${options[@]}" --store "$WORK/store"
node 2 "${options[@]}"
node 3 "${options[@]}"
until_ok 30 q copies -C "$C" 1
head -c 1000000 /dev/urandom >"$WORK/value"
for i in $(seq 8); do q kv -C "$C" --timeout 60s put "v$i" "@$WORK/value"; done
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
expect 1 "node 1 stays a member.*no member that has the data is reachable" q member remove -C "$C" 1
grep -Eq "^  /?v[0-9] " <<<"$said" || die "no file is listed: $said"
mount --bind "$WORK/medium" "$WORK/store"
until_ok 60 has_values 10s
expect 0 "node 1: removed" q member remove -C "$C" 1
end 1
C=$(addr 2),$(addr 3)
has_values 60s || die "data was lost with the member"
