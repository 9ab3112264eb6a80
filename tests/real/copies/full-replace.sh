#!/usr/bin/env bash
# limit: 300
# While other programs fill all disks, an empty machine can replace a member. The others need no space for that.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
make_cluster --by-hand node,size=20M node,size=20M node,size=20M
head -c 3M /dev/urandom >data
cp data "$M/data"

is_reported() { q status -C "$C" | grep -q "writes fail"; }
while sleep 0.1; do take_free_space 1 2 3; done &
filler=$!
until_ok 30 is_reported
disk 4 40M
run_node 4 --join "$(addr 1)"
within 60 "$QFS" member replace 3 "4=$(addr 4)" -C "$C"
C=$(addr 1),$(addr 2),$(addr 4)
seats_are "$C" "1:voter 2:voter 4:voter"
has_all_copies() { q copies -C "$C" | grep -q "3 copies: 3.0M"; }
until_ok 30 has_all_copies
q kv -C "$C" get data | cmp - data
kill $filler
