#!/usr/bin/env bash
# limit: 300
# Defragmentation also spares the files of a second full voter, and of one that is off, even under a restarted leader.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
make_cluster --by-hand node,size=40M node,size=40M node,size=40M node,size=40M node,size=40M
rewritten_blocks() { echo $(($(field "$(leader)" defrag_bytes) / 4096)); }
has_rewritten_blocks() { [ "$(rewritten_blocks)" = "$1" ]; }
# The rewrite of a new file shows that the leader has looked at the older one too.
rewrites_only_new_file() {
    expected=$(($(rewritten_blocks) + 10))
    sleep 3 # The leader learns of the change from the next report.
    write_blocks "$1" 10
    until_ok 30 has_rewritten_blocks "$expected"
}
first=$(($(leader) % 5 + 1))
second=$((first % 5 + 1))

say "a second voter fills up"
until_ok 30 fills_up "$first"
sleep 3
write_blocks old 25
q snapshot create -C "$C" postpones
until_ok 30 fills_up "$second"
sleep 3
q snapshot delete -C "$C" postpones
rewrites_only_new_file a

say "the full voter is off"
rm "$D/n$first/other"
end "$second"
rewrites_only_new_file b

say "the leader has never heard from it"
for id in 1 2 3 4 5; do [ "$id" = "$second" ] || end "$id"; done
for id in 1 2 3 4 5; do [ "$id" = "$second" ] || run_node "$id"; done
until_ok 30 touch "$M/elected"
rewrites_only_new_file c

say "it returns with space"
rm "$D/n$second/other"
run_node "$second"
until_ok 30 has_rewritten_blocks $((expected + 25))
healthy
