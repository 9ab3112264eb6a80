#!/usr/bin/env bash
# limit: 400
# A replacement at the same address removes the old member first. It is interrupted there, and still restores the copies.
# shellcheck source=tests/real/lib/copies.sh
. "$TOP/tests/real/lib/copies.sh"
make_cluster node,size=700M node,size=700M node,size=700M witness,size=400M
seq -f "the important file %.0f" 5000 >"$M/important"
await "copies == 3 and member[4]['held_bytes'] == 0"
token=$(q token create -C "$C" --replace 3)
halt m3
disk 5 500M
join=(join "$token" --dir m5 --address "$(addr 3)" --data "$D/n5")

say "join is killed when it has removed the old member"
"$QFS" "${join[@]}" >first 2>&1 &
joining=$!
until grep -qs "node 3: removed" first; do kill -0 $joining || die "$(cat first)"; done
kill -9 $joining
exits_with 137 $joining
sleep 2 # The leader plans at least one round meanwhile.

say "the repeated command restores the third copy, although the new disk is smaller"
expect 0 "node 3: replaced" q "${join[@]}"
holds "copies == 3 and short_bytes == 0" || die "$(q copies -C "$C")"
grep -rqs "the important file 5000" "$D/n5"
