#!/usr/bin/env bash
# limit: 120
# tier: gate
# A cluster of one machine survives a truncated checkpoint and a bad block in its newest entries.
. "$TOP/tests/real/lib/lib.sh"
cd "$WORK"
start() { node 1 --cluster "1=$(addr 1)" --new --checkpoint 1M; }
one() { q "$@" -C "$(addr 1)"; }
store() {
    { echo "contents of $1" && head -c "$2" /dev/urandom; } >"$1"
    one kv put "$1" "@$1" --timeout 60s
}
has_twin() { ls "$D"/n1/twin-*; }

start
store early 2M
until_ok 30 has_twin
for name in before damaged after; do store $name 100K; done
end 1
truncate -s 4096 "$D"/n1/ckpt-*
IFS=: read -r file offset _ < <(grep -aHbo "contents of damaged" "$D"/n1/seg-*)
dd if=/dev/zero of="$file" bs=4096 count=1 seek=$((offset / 4096)) conv=notrunc status=none

start
for name in early before after; do one kv get $name --timeout 60s | cmp - $name; done
expect 1 'Input/output error' one kv get damaged
expect 1 'damaged \([34]\.[0-9]K\)' one scrub --list-damaged
store damaged 100K
one scrub
end 1

say "runs of 64 KiB over many small commits, and over the hard state"
start
for n in $(seq 20); do one kv put "small-$n-" "text $n"; done
end 1
IFS=: read -r file offset _ < <(grep -aHbo small-1- "$D"/n1/seg-*)
dd if=/dev/urandom of="$file" bs=4096 count=16 seek=$((offset / 4096)) conv=notrunc status=none
dd if=/dev/urandom of="$D/n1/meta" bs=4096 count=4 conv=notrunc status=none
start
for n in $(seq 20); do expect 0 "^text $n$" one kv get "small-$n-" --timeout 60s; done
end 1

say "segments that are too small for that cause a warning"
refute grep -r "needs a --segment" "$D/log"
node 1 --cluster "1=$(addr 1)" --segment 1M
until_ok 30 grep -r "needs a --segment of at least 4M" "$D/log"
end 1
