#!/usr/bin/env bash
# release: 0.8.0
# needs: nothing
# Release 0.8.0 receives a checkpoint from an upgraded leader, and starts on one that has parity.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
OLD=$("$TOP/tests/real/old/build.sh" 0.8.0)
C="1=$(addr 1),2=$(addr 2),3=$(addr 3)"
start() { QFS=$1 node "$2" --cluster "$C" --new --segment 256K --checkpoint 64K --trail 0 --eager; }
# gives_all NODE lets 0.8.0 serve the files from that directory alone.
gives_all() {
    expect 0 "checkpoint at [1-9].*, intact" "$OLD" recover --from-survivor "$D/n$1" --address "$(addr "$1")" --yes
    QFS=$OLD node "$1" --segment 256K
    for file in files/*; do "$OLD" kv -C "$(addr "$1")" --timeout 60s get "$file" | cmp - "$file"; done
    end "$1"
}
for n in 1 2 3; do start "$OLD" $n; done
"$OLD" kv -C "$C" --timeout 60s put first 1
agree
for n in 1 2 3; do end $n; done
for n in 1 2; do start "$QFS" $n; done
mkdir files
for i in $(seq 30); do
    seq -f "<$i>%08g" 4000 >"files/$i"
    q kv -C "$C" --timeout 60s put "files/$i" "@files/$i"
done

say "a member of 0.8.0 catches up"
start "$OLD" 3
until_ok 60 grep "sending snapshot .* to member 3" "$D"/log/n[12]
agree
until_ok 60 q status -C "$C" --check
for n in 1 2 3; do end $n; done
gives_all 3

say "0.8.0 reads the file of an upgraded node, although only this release can repair it"
cp -a "$D/n1" damaged
for file in damaged/*ckpt*; do dd if=/dev/zero of="$file" bs=4K seek=1 count=1 conv=notrunc status=none; done
expect 1 "unusable|checkpoint at 0" "$OLD" recover --from-survivor damaged --address "$(addr 1)"
expect 0 "checkpoint at [1-9].*complete log" q backup --from-survivor damaged /dev/null
gives_all 1
