#!/usr/bin/env bash
# limit: 200
# A full voter cannot store rewritten data, so defragmentation leaves the files that it has alone until it has space.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
make_cluster --by-hand node,size=40M node,size=40M node,size=40M
full=$(follower)
has_rewritten_blocks() { [ "$(field "$(leader)" defrag_bytes)" = $(($1 * 4096)) ]; }

write_blocks old 20
q snapshot create -C "$C" postpones
until_ok 30 fills_up "$full"
sleep 3 # The leader learns of the shortage from the next report.
q snapshot delete -C "$C" postpones
write_blocks new 10
until_ok 30 has_rewritten_blocks 10

rm "$D/n$full/other"
until_ok 30 has_rewritten_blocks 30
healthy

say "no rewrite fills its spares while it stands in and restarts"
until_ok 30 fills_up "$full"
sleep 3
other=$((6 - full - $(leader)))
write_blocks third 10
end "$other"
for _ in $(seq 10); do
    end "$full"
    sleep 1.3 # The leader stays in office.
    run_node "$full"
done
has_rewritten_blocks 30
