#!/usr/bin/env bash
# A removal waits until a slow member has stored the newest writes, unless it is forced.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
tuning=()
make_cluster --by-hand --no-mount node node node node node
q copies -C "$C" all
until_ok 30 q transfer -C "$C" 1
healthy
on_disk() { grep -rqa "$1" "$D/n2"; }

slow_node 2
for part in 1 2 3 4 5 6 7 8; do
    seq -f "part$part-%g" 80000 >value
    q kv -C "$(addr 1)" --timeout 60s put "part$part" @value
done
expect 3 "node 2 .*repeat the command later|node 5 .*still holds" q member remove -C "$C" 5 --timeout 4s
expect 0 "fewer copies" q member remove -C "$C" 4 --force
refute on_disk part8-7999
seats_are "$C" "1:voter 2:voter 3:voter 5:voter"

tc qdisc del dev lo root
q member remove -C "$C" 5
on_disk part8-7999
seats_are "$C" "1:voter 2:voter 3:voter"
