#!/usr/bin/env bash
# No node gives back the space of the SSD cache in a data directory that is no longer used, so `leave` deletes the cache, and so
# does a command that moves the directory aside. Everything else stays.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
add_cache() {
    mkdir -p "$1/hot"
    head -c 1M /dev/zero >"$1/hot/hot-0001000000000007"
    echo mine >"$1/hot/notes"
}
only_cache_is_gone() {
    [ -z "$(find "$WORK" -name 'hot-*')" ] || die "the cache still takes space"
    grep -q mine "$1/hot/notes"
    [ -s "$1/meta" ]
}
init() { as_host host1 init --dir "$WORK/m1" --address "$(addr 1)" --no-mount --data "$1"; }

filesystem mount-point 300M
for pair in plain:plain.old1 mount-point:mount-point/data.old1; do
    data=$WORK/${pair%:*} aside=$WORK/${pair#*:}
    init "$data"
    add_cache "$data"
    q leave --dir "$WORK/m1" --force
    only_cache_is_gone "$data"

    add_cache "$data" # as after `leave` of an earlier release
    expect 0 "the earlier data is now in $aside" init "$data"
    only_cache_is_gone "$aside"
    q leave --dir "$WORK/m1" --force
done
