#!/usr/bin/env bash
# limit: 120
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
