#!/usr/bin/env bash
# limit: 900
# needs: nothing
# Each kind of page of a surviving directory is zeroed or unreadable, and each file is removed. See survivor_damage.py.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
cc -D_GNU_SOURCE -shared -fPIC -o bad_sector.so "$TOP/tests/real/disks/bad_sector.c"
C="1=$(addr 1),2=$(addr 2),3=$(addr 3)"
mkdir files store
touch store/use-this-filesystem
start() {
    node 1 --cluster "$C" --new --segment 256K --trail 0 --store "$WORK/store" "$@"
    for n in 2 3; do node $n --cluster "$C" --new --segment 256K --trail 0 "$@"; done
}
stop() {
    agree
    sleep 1 # An idle log records its last batch as durable.
    for n in 1 2 3; do end $n; done
}
# put NAME LINES
put() {
    seq -f "<$1>%08g" "$2" >"files/$1"
    q kv -C "$C" --timeout 60s put "$1" "@files/$1"
}
start --checkpoint 256K
for i in $(seq 10 39); do put "old$i" 2000; done
until_ok 60 compgen -G "store/pay-*"
stop
start
for i in $(seq 10 19); do put "new$i" $((i % 3 * 900 + 1)); done
put paused 300
stop
start
put split 25000
put last 1
stop
python3 "$TOP/tests/real/disks/survivor_damage.py" "$D" "$(sized 1 1000)"

say "a page of the log that scrub has repaired costs nothing"
rm -r "$D"/n[123]
for n in 1 2 3; do node $n --cluster "$C" --new --segment 256K; done
for name in before mended after; do put $name 2000; done
agree
IFS=: read -r file offset _ < <(grep -abHo '<mended>0000100' "$D"/n3/seg-*)
printf X | dd of="$file" bs=1 seek="$offset" conv=notrunc,fsync status=none
expect 0 " 1 repaired" q scrub -C "$C" --node 3
until_ok 60 compgen -G "$D/n3/ckpt-*"
stop
q backup --from-survivor "$D/n3" - | tar -xO mended | cmp - files/mended
