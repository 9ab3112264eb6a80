#!/usr/bin/env bash
# limit: 200
# File data that a full voter has yet to fetch is no damage, so a scrub leaves no alarm behind.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
make_cluster --by-hand node,size=20M node,size=20M node,size=20M
full=$(follower)
reports() { q status -C "$C" | grep -q "$1"; }

until_ok 30 fills_up "$full"
sleep 2 # The leader learns of the shortage with a heartbeat.
head -c 3M /dev/urandom >"$M/file"
until_ok 30 reports "node $full needs .* more disk space"
expect 0 "node $full: checked .* 0 not repaired" within 60 "$QFS" scrub -C "$C"
reports "lacks .* of file data"

rm "$D/n$full/other"
healthy
