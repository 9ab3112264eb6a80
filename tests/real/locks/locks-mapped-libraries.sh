#!/usr/bin/env bash
# limit: 600
# writeback: yes
# tdb, and Berkeley DB under a lock file, keep all keys from two mounts while the leader dies and a mount is upgraded.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
/usr/bin/python3 -c 'import bsddb3, tdb' || skip "python3-bsddb3 or python3-tdb is not installed"
library() { /usr/bin/python3 "$TOP/tests/real/locks/mapped_libraries.py" "$@"; }
has_added() { [ "$(wc -l <"$WORK/a.keys")" -ge "$1" ] || ! kill -0 "$first"; }
up
second_mount
for name in tdb berkeley; do
    say "$name"
    mkdir "$M/$name"
    library "$name" "$M/$name" list >/dev/null
    library "$name" "$M/$name" add a "$WORK/$name.stop" >"$WORK/a.keys" &
    first=$!
    library "$name" "$WORK/m2/$name" add b "$WORK/$name.stop" >"$WORK/b.keys" &
    second=$!
    until_ok 60 has_added 50
    kill_node "$(leader)"
    until_ok 60 has_added $(($(wc -l <"$WORK/a.keys") + 50))
    up
    q mount --upgrade "$WORK/m2"
    until_ok 60 has_added $(($(wc -l <"$WORK/a.keys") + 50))
    touch "$WORK/$name.stop"
    wait $first
    wait $second
    [ "$(wc -l <"$WORK/b.keys")" -ge 20 ] || die "the second mount has hardly taken part"
    library "$name" "$M/$name" list | sort | diff - <(sort "$WORK/a.keys" "$WORK/b.keys")
done

say "tdb keeps every key that it has accepted on a full volume"
q volume create -C "$D" /small --size 256K
library tdb "$M/small" list
(cat /dev/urandom >"$M/small/filler") 2>/dev/null && die "the volume has no limit"
# A program ends with an error, or with SIGBUS if the other mount keeps pages.
library tdb "$M/small" add a "$WORK/never" >"$WORK/a.keys" &
first=$!
library tdb "$WORK/m2/small" add b "$WORK/full.stop" >"$WORK/b.keys" &
second=$!
has_stopped() { ! kill -0 $first || ! kill -0 $second; }
until_ok 120 has_stopped
touch "$WORK/never" "$WORK/full.stop"
wait $first $second || true
q volume set -C "$D" /small --size 64M
has_all_keys() { [ -z "$(library tdb "$M/small" list | sort | comm -13 - <(sort "$WORK/a.keys" "$WORK/b.keys"))" ]; }
until_ok 30 library tdb "$M/small" list
has_all_keys || die "a key is missing"
