#!/usr/bin/env bash
# limit: 400
# tier: gate
# One of two storage machines loses its store, and the data so far fits on its system disk. Writes continue beyond that,
# no snapshot is deleted, and the second copies come back with the store.
# shellcheck source=tests/real/lib/copies.sh
. "$TOP/tests/real/lib/copies.sh"
make_cluster --by-hand node,size=24M,store=128M node,size=24M,store=128M witness,size=16M
q copies auto -C "$C"
q transfer 1 -C "$C"
put_files old 6
placed 2
q snapshot schedule -C "$C" --every 2s --keep 1000 --when-full delete
until_ok 30 compgen -G "$M/.snapshots/*/old/6"
rm -r "$M/old"

say "the store of node 2 is unmounted"
mkdir medium
mount --bind "$D/store2.1" medium
umount --lazy "$D/store2.1"
reports() { q status --check -C "$C" | grep -q "$1"; }
until_ok 30 reports "node 2 cannot use the disk"
put_files new 40
kept=("$M"/.snapshots/*/old)
diff -r old "${kept[0]}"

say "status names the obstacle, and gives no estimate"
until_ok 60 reports "the repair is stuck: .*too little free space"
expect 0 "^stuck: " q copies -C "$C"
refute grep -q " left" <<<"$said"
expect 1 "not ok to stop" q member ok-to-stop 1 -C "$C"

say "the store returns"
mount --bind medium "$D/store2.1"
q member ok-to-stop 1 -C "$C" --wait 120s
end 1
intact new
