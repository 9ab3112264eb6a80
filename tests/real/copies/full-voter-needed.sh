#!/usr/bin/env bash
# limit: 300
# A voter's disk is full while writes continue, and then a second voter fails. Status advises only what helps.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
make_cluster --by-hand node,size=20M node,size=20M node,size=20M
full=$(follower)
stopped=$((6 - full - $(leader)))
reports() { q status -C "$C" >"$WORK/status" 2>&1 || true; grep -q "$1" "$WORK/status"; }

expect 1 "No space left" dd if=/dev/zero of="$D/n$full/other" bs=1M count=20
head -c 5M /dev/urandom >original
cp original "$M/file"
until_ok 30 reports "node $full has a full disk and cannot store new entries"
expect 1 "not ok to stop" q member ok-to-stop "$stopped" -C "$C"
end "$stopped"
until_ok 30 reports commits-stalled
for _ in $(seq 15); do
    sleep 1
    reports commits-stalled
    refute grep "to catch up" "$WORK/status"
    refute grep "Delete files" "$WORK/status"
done

rm "$D/n$full/other"
until_ok 30 cp original "$M/after"
cmp original "$M/file"
